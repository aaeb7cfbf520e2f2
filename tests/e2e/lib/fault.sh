# shellcheck shell=bash
# fault.sh - faults at a chosen moment of a move, on real hypervisors. Source lib.sh, lab.sh and mesh.sh first.

# hooked_agents: makes $WORK/hooked, a build folder whose agents stop where their journal is told to; see journal-stop.c.
hooked_agents() {
    local real
    real=$(readlink -f "${SKEIN_BUILD:-$REPO/build}")
    mkdir -p "$WORK/hooked/bin"
    # Copies, because the agent's user may be unable to follow a link into the build directory.
    cp -r "$real/lib" "$real/tests/journal-stop.so" "$WORK/hooked"
    cp "$real"/bin/{skein,skein-hostd} "$WORK/hooked/bin"
    cp "$real/bin/skein-agent" "$WORK/hooked/bin/agent"
    # shellcheck disable=SC2016
    printf '%s\n' '#!/bin/sh' 'exec env "LD_PRELOAD=${0%/*}/../journal-stop.so" "${0%/*}/agent" "$@"' >"$WORK/hooked/bin/skein-agent"
    chmod +x "$WORK/hooked/bin/skein-agent"
}

# stop_at HOST ROLE STATE: the agent stops as soon as it has written that. stop_nowhere HOST
stop_at() {
    # shellcheck disable=SC2016
    lab exec "$1" sh -c 'rm -f /run/skein/stopped; echo "$1 $2" >/run/skein/stop-at' - "$2" "$3"
}

stop_nowhere() {
    lab exec "$1" rm -f /run/skein/stop-at /run/skein/stopped 2>/dev/null || :
}

stopped() { lab exec "$1" test -e /run/skein/stopped; }

# go_on HOST: a stopped agent continues, if it lives.
go_on() {
    # shellcheck disable=SC2016
    lab exec "$1" sh -c 'kill -CONT "$(cat /run/agent.pid)"' 2>/dev/null || :
    stop_nowhere "$1"
}

agent_lives() {
    # shellcheck disable=SC2016
    lab exec "$1" sh -c 'kill -0 "$(cat /run/agent.pid)"' 2>/dev/null
}

libvirtd_signal() { # HOST SIGNAL
    lab exec "$1" sh -c "kill -$2 \$(cat /run/libvirtd.pid)"
}

# certificates_expire HOST: those that libvirt and QEMU show there; certificates_return HOST
certificates_expire() {
    local state=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB own key cert
    own=$state/hosts/$1/etc/pki
    printf '%s\n' "cn = $1" "dns_name = $1" "dns_name = $1-mig" "ip_address = 10.77.0.${1#hv}" "ip_address = 10.78.0.${1#hv}" \
        tls_www_server tls_www_client signing_key encryption_key \
        'activation_date = "2020-01-01 00:00:00"' 'expiration_date = "2020-02-01 00:00:00"' >"$WORK/expired"
    for cert in libvirt/servercert libvirt/clientcert qemu/server-cert qemu/client-cert; do
        key=$own/${cert%/*}/private/serverkey.pem
        [ -e "$key" ] || key=$own/qemu/server-key.pem
        cp -p "$own/$cert.pem" "$own/$cert.valid"
        certtool --generate-certificate --template "$WORK/expired" --load-privkey "$key" \
            --load-ca-certificate "$state/pki/machines.pem" --load-ca-privkey "$state/pki/machines.key" \
            --outfile "$own/$cert.pem" 2>/dev/null
    done
}

certificates_return() {
    local file
    for file in "${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB/hosts/$1/etc/pki"/{libvirt,qemu}/*.valid; do
        mv "$file" "${file%.valid}.pem"
    done
}

# database_held HOST: as by a backup, until it is killed
database_held() {
    lab exec "$1" sh -c 'sqlite3 "$(find /var/lib/skein -name skein.db)" ".timeout 60000" "BEGIN EXCLUSIVE" ".shell sleep 60" \
        </dev/null >/dev/null 2>&1 9>&- & echo $! >/run/skein/backup.pid'
}

# What an operator does with his own virsh, in the middle of it; a hypervisor may refuse him.
operator_does() { # abort|destroy|migrate GUEST FROM ELSEWHERE
    case $1 in
    abort) virsh_on "$3" domjobabort "$2" ;;
    destroy) virsh_on "$3" destroy "$2" ;;
    migrate) migrate_by_virsh "$2" "$3" "$4" ;;
    esac >/dev/null 2>&1 || :
}

# fault_begin FAULT SOURCE DESTINATION GUEST ELSEWHERE, fault_end FAULT: what the names say. Sets hurt to the hosts that
# are hit.
fault_begin() {
    local what=${1#*-} host
    case $1 in
    source-*) hurt=$2 ;;
    destination-*) hurt=$3 ;;
    both-*) hurt="$2 $3" ;;
    operator-*)
        hurt=$2
        operator_does "$what" "$4" "$2" "$5" &
        return 0
        ;;
    esac
    for host in $hurt; do
        case $what in
        agent | hostd | libvirtd | power) lab kill "$host" "$what" ;;
        daemons) lab kill "$host" agent && lab kill "$host" libvirtd ;;
        qemu) lab exec "$host" pkill -KILL -f "guest=$4," || : ;; # it may not be there yet, or no more
        power-silent | power-dead) lab kill "$host" power --silent ;;
        link) lab link "$host" down ;;
        link-mesh | link-migration) lab link "$host" down --net "${what#link-}" ;;
        deaf | mute) lab link "$host" "$what" ;;
        slow) lab link "$host" 4mbit ;;
        hang*) libvirtd_signal "$host" STOP ;;
        disk) lab exec "$host" sh -c 'cat /dev/zero >/var/lib/skein/ballast' 2>/dev/null || : ;;
        certificate) certificates_expire "$host" ;;
        backup) database_held "$host" ;;
        esac
    done
}

fault_end() {
    local what=${1#*-} host
    [[ $1 != operator-* ]] || what=operator
    for host in $hurt; do
        case $what in
        agent | libvirtd) lab start "$host" "$what" ;;
        hostd) wait_until 5 fails agent_lives "$host" && lab start "$host" agent ;; # the agent ends with it
        daemons) lab start "$host" libvirtd && lab start "$host" agent ;;
        power*) lab start "$host" power ;;
        link* | deaf | mute | slow) lab link "$host" up ;;
        hang*) libvirtd_signal "$host" CONT ;;
        disk)
            lab exec "$host" rm /var/lib/skein/ballast
            agent_lives "$host" || lab start "$host" agent # as the service manager does
            ;;
        certificate) certificates_return "$host" ;;
        backup) lab exec "$host" sh -c 'kill $(cat /run/skein/backup.pid)' ;;
        operator) wait ;;
        qemu) ;;
        esac
    done
}

# rows_of GUEST: "HOST STATE" of every definition and running copy, from all hosts' libvirt.
rows_of() {
    lab guest list | awk -v g="$1" '$1 == g { host = $2; sub(/^[^ ]+ +[^ ]+ +/, ""); sub(/ +$/, ""); print host, $0 }'
}

# start_again HOST GUEST: starts a guest that is shut off. After a power loss, Skein may be faster.
start_again() { virsh_on "$1" start "$2" >/dev/null || wait_until 20 guest_is "$2" "$1"; }

# ---- facts for the checker of invariants (tests/README.md)

# domain_facts GUEST UUID HOST...: where libvirt of each of these hosts has it
domain_facts() {
    local name=$1 uuid=$2 host all defined state now
    shift 2
    now=$(date +%s%3N)
    for host in "$@"; do
        all=$(virsh_on "$host" list --all) || return 1
        defined=$(virsh_on "$host" list --all --persistent --name)
        state=$(awk -v n="$name" '$2 == n { sub(/^ *[^ ]+ +[^ ]+ +/, ""); print }' <<<"$all")
        case $state in
        "") state=absent ;;
        "shut off"*) state=stopped ;;
        *) state=${state%% *} ;;
        esac
        jq -cn --arg h "$host" --arg vm "$uuid" --arg s "$state" --argjson at "$now" \
            --argjson p "$(grep -qx "$name" <<<"$defined" && echo true || echo false)" \
            '{fact: "domain", at: $at, host: $h, vm: $vm, what: $s, persistent: $p}'
    done
}

# act_facts PLAN UUID FROM TO HOST...: what the audits of these hosts say of that plan, in order of time. The domains are
# to be told before the last end: a line "HERE" marks the place.
act_facts() {
    local plan=$1 uuid=$2 from=$3 to=$4 host
    shift 4
    for host in "$@"; do
        skein_on "$host" audit list --limit 500 -o json | jq -c --arg p "$plan" '.entries[].record | select(.plan == $p)'
    done | jq -cs --arg plan "$plan" --arg vm "$uuid" --arg from "$from" --arg to "$to" '
        def of: {plan: $plan, action: .action};
        def outcome: {"move.succeeded": "succeeded", "move.undone": "failed", "move.failed": "failed",
            "move.skipped": "skipped", "move.cancelled": "cancelled", "move.returned": "returned",
            "needs.operator": "needs-operator"}[.event];
        # A whole second has no fraction, and its "Z" would sort after the "." of later times in that second.
        sort_by(.at | rtrimstr("Z")) | map(
            if .event == "permit.issued" then of + {fact: "permit", permit, term, attempt}
            elif .event == "move.started" and (has("reporter") | not) then of + {fact: "started", host: $from, vm: $vm, to: $to, permit}
            elif outcome != null and (has("reporter") | not) then of + {fact: "ended", host: .host, what: outcome}
            elif outcome != null then of + {fact: "reported", what: outcome}
            else empty end)
        # A planner that dies as it hears that a move came back may leave no record of that: the next attempt tells.
        | reduce .[] as $f ([]; . + (if $f.fact == "permit" and $f.attempt > 1 and
                ([.[] | select(.fact == "permit" or .what == "returned")] | last | .fact) == "permit"
            then [{fact: "reported", plan: $f.plan, action: $f.action, what: "returned"}] else [] end) + [$f])
        | (map(.fact == "ended") | rindex(true)) as $last
        | {fact: "plan", plan: $plan, what: "user", person: "operator"},
          {fact: "action", plan: $plan, action: "s1-1", vm: $vm, from: $from, to: $to, step: 0},
          (to_entries[] | if .key == $last then "HERE" else empty end,
              if .value.fact == "ended" then {fact: "job-ended", vm: $vm} else empty end, .value),
          (if $last == null then "HERE" else empty end)'
}
