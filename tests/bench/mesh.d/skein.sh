# shellcheck shell=bash disable=SC2034,SC2154 # names shared with mesh.sh
# skein.sh - agents of Skein on a simulated world, for mesh.sh.

export SKEIN_SIM=mesh SKEIN_SIM_ROOT=$MESH_DIR/sim
state=$SKEIN_SIM_ROOT/$SKEIN_SIM
PROGRAM=mesh
# shellcheck source=deploy/labs/shared.d/process.sh
. "$repo/deploy/labs/shared.d/process.sh"

sim() { "$repo/deploy/sim" "$@" >&2; }
begin() {
    sim up --hosts "$agents" --guests $((agents * 4))
    mapfile -t hosts <"$state/names"
}
finish() { sim down; }
status_of() { SKEIN_SOCKET=$state/hosts/$1/agent.sock timeout 10 "$SKEIN_BUILD/bin/skein" status -o json; }
sees() { # five of them
    local i
    for ((i = 0; i < 5; i++)); do status_of "${hosts[i * agents / 5]}" 2>/dev/null | jq .mesh.members; done
}
pid_of() { recorded "$state/hosts/$1/agent"; }
gone() { ! pid_of "$1" >/dev/null; }
revive() {
    within 60 gone "$1" || fail "$1 does not end" # it may still be saying goodbye
    sim agent start "$1"
}

# A goodbye: the agent is told to stop.
tell() { kill -TERM "$(pid_of "$1")"; }
heard() { told "member $1 has left"; }
buried() { told "member $1 is dead"; }
deaths() { told " is dead"; }
told() { { grep -hF "$1" "$state"/hosts/*/agent.log || :; } | cut -d ' ' -f 1 | date -f - +%s%3N; }

summaries() { # by ten of them, so that asking is no load
    local i some=$((agents < 10 ? agents : 10))
    for ((i = 0; i < some; i++)); do
        status_of "${hosts[i * agents / some]}"
    done | jq -n --argjson share "$agents" '[inputs | .mesh.summaries] | add / length * $share | floor'
}
reigns() {
    grep -H "this host is the leader" "$state"/hosts/*/agent.log | sed -E 's|.*/([^/]+)/agent.log:([^ ]+) .*|\2 \1|' |
        while read -r when host; do echo "$(date -d "$when" +%s%3N) $host"; done
}
