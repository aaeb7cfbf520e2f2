# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# drill.sh - bad days to practise on (docs/how-to/failure-drills.md). A drill makes a lab of three hosts, lets a move of guest db1 from
# hv1 to hv2 go wrong, shows what an operator sees and does, and fills in the post-mortem form with what was measured.
# It fails where something else happens than the page says.
#
# A drill is a function drill_NAME. It sets `failed` to the plan that went wrong, and `found`, `cause`, `hindered` and
# `change` to its answers in the form; what `does` ran is the answer to what was done by hand.

DRILLS=(timeout host-dies certificate)
DRILL_PATIENCE=240 # seconds for any one thing, on a machine that has others to do

self() { "$HERE/lab" --lab "$LAB" "$@"; }
step() { printf '\n== %s\n' "$*"; }
clock() { date -u +%H:%M:%S; }

# on HOST COMMAND...: as its operator, among the people's keys
on() { self exec "$1" env -C "$STATE/people" "${@:2}"; }

# sees HOST COMMAND...: the command and what it says; a doctor that finds something fails.
sees() {
    printf '%s# %s\n' "$1" "${*:2}"
    on "$@" 2>&1 | tee "$STATE/seen" || :
}

saw() { grep -q -- "$1" "$STATE/seen" || die "the drill failed: the output does not contain \"$1\""; }

# does HOST COMMAND...: the same for a remedy, which must succeed.
does() {
    printf '%s# %s\n' "$1" "${*:2}"
    by_hand "on $1: \`${*:2}\`"
    on "$@" 2>&1 | tee "$STATE/seen"
}

by_hand() { echo "- $(clock) $*" >>"$STATE/by-hand"; }

# awaits WHAT COMMAND...
awaits() {
    local end=$((SECONDS + DRILL_PATIENCE))
    until "${@:2}" >"$STATE/awaited" 2>&1; do
        ((SECONDS < end)) || die "the drill timed out waiting for $1: $(tail -n 1 "$STATE/awaited")"
        sleep 0.5
    done
}

# says FILTER ARGUMENTS...: skein's answer on hv1 is so.
says() { on hv1 skein "${@:2}" -o json | jq -e "$1"; }
plan_ended() { says '.ended_at != null or (.state | test("^(SUCCEEDED|FAILED|CANCELLED)$"))' report "$1"; }
beat() { self guest counter db1 -o json | jq -r ".$1"; }

# moves sees|does OPTION...: db1 is asked to hv2, and somebody else approves; sets plan.
moves() {
    "$1" hv1 skein migrate --key operator.key "${@:2}" db1 hv2
    plan=$(grep -Ex '[0-9a-f]{12}' "$STATE/seen") || die "the drill failed: no plan was created"
    "$1" hv1 skein plan approve --key approver.key --yes "$plan" | sed -n '1p; $p'
}

ends_as() {
    awaits "the end of plan $plan" plan_ended "$plan"
    sees hv1 skein report "$plan"
    saw "^plan $plan  $1"
}

# drill_guest OPTION...: of `guest add`
drill_guest() {
    self guest add db1 --host hv1 "$@"
    awaits "the leader to see db1" says '.partial == false and any(.vms[]; .state == "running")' vms
    awaits "three hosts to be up" says '[.hosts[] | select(.state == "up" and .hypervisor_ok)] | length == 3' hosts
}

drill_timeout() {
    step "The migration link of hv1 is limited to 2 MiB/s; db1 dirties 10 MiB/s and has a deadline of 20 s"
    drill_guest --memory 96 --dirty 10 --wset 70
    self link hv1 16mbit --net migration
    moves sees --deadline 20s
    step "Symptoms"
    ends_as FAILED
    saw "deadline"
    failed=$plan
    found="The operator noticed at $(clock): the plan ended as FAILED, and \`skein report\` showed that the deadline was missed."
    step "What to do: compare the link's bandwidth with the VM's dirty rate, fix the link, and request the migration again"
    does hv1 tc qdisc show dev eth1
    saw "rate 16Mbit"
    by_hand "the bandwidth limit was removed from the link"
    self link hv1 up --net migration
    moves does
    ends_as SUCCEEDED
    cause="A limit of 16 Mbit/s had been left on the migration link of hv1. db1 had 70 MiB in use and dirtied 10 MiB/s, so the migration could not finish in 20 s."
    hindered="The planner used the link's nominal speed, so it predicted a short migration and accepted the deadline."
    change="Before the next maintenance, the network's owner checks all hosts for such limits, and the VM's owner measures db1 with \`skein vm tune\`."
}

drill_host-dies() {
    local died
    step "hv2 loses power while it is receiving db1"
    drill_guest --memory 96 --dirty 1 --wset 80
    moves sees --bandwidth 4
    awaits "the migration of db1 to start" says 'any(.progress[]; .transferred_mib > 0)' plan show "$plan"
    self kill hv2 power --silent
    died=$(clock)
    echo "$died hv2 is off"
    step "Symptoms"
    awaits "hv2 to be reported offline" says '.hosts[] | select(.name == "hv2") | .state == "offline"' hosts
    found="hv2 lost power at $died; \`skein host list\` showed it as offline at $(clock)."
    awaits "the migration to fail" says '.moves[0].state | test("^(FAILED|NEEDS_OPERATOR)$")' report "$plan"
    failed=$plan
    sees hv1 skein status
    saw hv2
    sees hv1 skein report "$plan"
    step "What to do: check that db1 is running on hv1, do not start a second copy, and power hv2 on"
    does hv1 virsh domstate db1
    saw running
    by_hand "hv2 was switched on"
    self start hv2 power
    awaits "hv2 to be back" says '.hosts[] | select(.name == "hv2") | .state == "up" and .hypervisor_ok' hosts
    awaits "the end of plan $plan" plan_ended "$plan"
    moves does
    ends_as SUCCEEDED
    cause="hv2 lost power during pre-copy. The switchover had not happened, so the VM kept running on hv1."
    hindered="A host that loses power does not close its connections, so hv1 had to wait for a timeout."
    change="The hardware's owner finds out why hv2 lost power. Until then, hv2 is cordoned (\`skein host cordon hv2\`)."
}

# QEMU's certificate for incoming migrations: the same key and authority, and a date in the past.
expire_certificate() {
    local own=$STATE/hosts/$1/etc/pki/qemu
    printf '%s\n' "cn = $1" "dns_name = $1" "ip_address = $(migration_ip "$1")" tls_www_server signing_key encryption_key \
        'activation_date = "2020-01-01 00:00:00"' 'expiration_date = "2021-01-01 00:00:00"' >"$STATE/expired"
    certtool --generate-certificate --template "$STATE/expired" --load-privkey "$own/server-key.pem" \
        --load-ca-certificate "$STATE/pki/machines.pem" --load-ca-privkey "$STATE/pki/machines.key" \
        --outfile "$own/server-cert.pem" 2>"$STATE/log/certtool" || die "certtool: $(tail -n 1 "$STATE/log/certtool")"
}

drill_certificate() {
    step "The certificate that QEMU on hv2 uses for incoming migrations has expired"
    drill_guest --memory 64 --dirty 1 --wset 8
    expire_certificate hv2
    moves sees
    step "Symptoms"
    ends_as FAILED
    failed=$plan
    sees hv1 skein status
    sees hv2 skein doctor
    saw CERTIFICATE_OLD
    found="The operator noticed at $(clock): the plan ended as FAILED, and \`skein doctor\` on hv2 named the expired file."
    step "What to do: reissue the host's certificates from the identity directory, and install QEMU's certificates on hv2"
    does hv3 skein cert issue --directory ../pki --host hv2 --dns hv2 --ip "$(mesh_ip hv2)" --ip "$(migration_ip hv2)" --out ../hv2
    does hv2 cp -r ../hv2/qemu /etc/pki/
    sees hv2 skein doctor
    ! grep -q CERTIFICATE_OLD "$STATE/seen" || die "the drill failed: the certificate is still reported as expired"
    moves does
    ends_as SUCCEEDED
    cause="/etc/pki/qemu/server-cert.pem of hv2 had expired. Its certificates were issued by hand, and nothing renewed them."
    hindered="The agents' own certificates were valid, so hv2 was listed as up. VMs already on hv2 would not have been affected."
    change="This week, an admin sets up a certificate issuer (\`issuer.from\`), so that the agents renew their hosts' certificates."
}

# The form of `skein support-bundle`, from standard input, with an answer below each question.
drill_form() {
    local line answers
    answers=("db1 was never down: it was started once, ran in one copy, and the longest gap between two of its heartbeats (five a second) was $(beat longest_gap_ms) ms."
        "$found" "$cause" "$(<"$STATE/by-hand")" "$hindered" "$change")
    while IFS= read -r line; do
        echo "${line/#"## To be answered"/"## Answers"}"
        [[ $line == "### "* ]] || continue
        printf '\n%s\n' "${answers[0]}"
        answers=("${answers[@]:1}")
    done | cat -s
}

drill_end() {
    local to=$1 host
    step "Afterwards"
    self guest list
    [ "$(self guest list -o json | jq -r 'map("\(.host) \(.state)") | join(",")')" = "hv2 running" ] ||
        die "db1 is not running on hv2 only"
    (($(beat starts) == 1 && $(beat overlaps) == 0)) || die "db1 was restarted, or ran on two hosts: $(self guest counter db1)"
    for host in hv1 hv2; do
        on "$host" skein support-bundle --to ../bundle "$failed" >>"$STATE/log/bundle" 2>&1
        cp "$STATE/hosts/$host/var/log/skein/agent.log" "$to/$host-agent.txt" # there is no journal here
    done
    on hv1 tar -C ../bundle -c . | tar -C "$to" -x --no-overwrite-dir # what hosts write there stays in the lab
    on hv1 cat ../bundle/post-mortem.md | drill_form >"$to/post-mortem.md"
    echo "The drill succeeded. The completed post-mortem is in $to/post-mortem.md"
}

cmd_drill() {
    local name=${1-} to="" keep="" build=() plan failed found cause hindered change
    [[ $name != *" "* && " ${DRILLS[*]} " == *" $name "* ]] || usage "drill expects one of: ${DRILLS[*]}"
    shift
    while [ $# -gt 0 ]; do
        case $1 in
        --to | --build) need $# "$1" ;;&
        --to) to=$2 && shift 2 ;;
        --build) build=(--build "$2") && shift 2 ;;
        --keep) keep=1 && shift ;;
        *) usage "drill: unknown argument '$1'" ;;
        esac
    done
    [ "$LAB" != lab ] || set_lab "drill-$name" # beside the one that people work in
    ! lab_init >/dev/null || die "lab '$LAB' is already up, but a drill creates its own lab; try: lab --lab $LAB down"
    command -v certtool >/dev/null || impossible "missing: certtool (deploy/install-packages --profile lab installs it)"
    to=${to:-drill-$name}
    mkdir -p "$to"
    step "Creating a lab of three hosts: $LAB"
    [ -n "$keep" ] || trap 'self down' EXIT
    trap 'exit 1' INT TERM
    self up --hosts 3 --agents "${build[@]}"
    "drill_$name"
    drill_end "$to"
    [ -z "$keep" ] || echo "The lab is still up. To remove it, run: lab --lab $LAB down"
}
