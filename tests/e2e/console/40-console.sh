#!/usr/bin/env bash
# `skein console` in a real browser, on simulated hosts: every page, every button, and who is not let in.
# One person comes through real ssh, the other looks at an agent that does not vote. Passkeys: 41-passkeys.sh.
#
# needs: simulated browser curl ssh
# duration: 55
# timeout: 2400
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/page.sh"
. "$(dirname "$0")/../lib/sshd.sh"
export HOSTS=4

echo 'record = { every_s = 2; };' >"$SIM_FOLDER/agent.extra"
check "a cluster comes up" sim_of_own --hosts 4 --guests 16 --policies thermal_relief --agent-config "$SIM_FOLDER/agent.extra"
export DRAINED=hv4
stall_migrations_from() { # HOST
    local guest
    for guest in $(world | jq -r --arg host "$1" '.guests[] | select(.host == $host) | .name'); do
        sim ctl fate "$guest" stuck || return 1
    done
}
export PEOPLE REPO SIM_FOLDER
export -f stall_migrations_from world sim record_crash as_user unprivileged
SOCKETS=$SIM_FOLDER/clusters/test/hosts
sshd_of_own
PATH=$SSH_PATH:$PATH

end() { kill "$1" 2>/dev/null || true; }
serve() { # PERSON HOST [OPTION...]: the address is in WORK/PERSON
    "$SKEIN" console --no-browser --socket "$SOCKETS/$2/agent.sock" --key "$PEOPLE/$1.key" "${@:3}" </dev/null >"$WORK/$1" &
    CONSOLE=$!
    at_exit end $!
    check "$1's console says its address" wait_until 30 grep -q '#key=' "$WORK/$1"
}
serve operator hv4
serve approver "$(planner_now)" --ssh "$SSH_TO"
APPROVER=$(cat "$WORK/approver") OPERATOR=$(cat "$WORK/operator")
export APPROVER OPERATOR

answers() { [ "$(curl -sS --max-time 10 -o /dev/null -w '%{http_code}' "${@:2}")" = "$1" ]; }
check "nothing is read without it" answers 401 "${APPROVER%#*}v1/status"
check "nothing is signed without it" answers 401 -d '{"type":"freeze"}' "${APPROVER%#*}console/sign"
check "nor by a name that leads here" answers 403 -H "Host: other.example" "${APPROVER%#*}"
is_small() {
    local bytes
    curl -fsS --fail-early --max-time 10 -H "Accept-Encoding: gzip" "${APPROVER%#*}"{index.html,icon.svg,style.css,main.js} >"$WORK/files" || return 1
    bytes=$(wc -c <"$WORK/files")
    echo "a browser downloads $bytes bytes"
    ((bytes < 200000))
}
check "the console's files are small" is_small

ssh_is_back() { ssh=$(pgrep -P "$CONSOLE" -x ssh) && [ "$ssh" != "$1" ] && [ -S "$TUNNEL" ]; }
FIRST_SSH=$(pgrep -P "$CONSOLE" -x ssh)
TUNNEL=$(grep -zo '^/tmp/skein-console-[^:]*' "/proc/$FIRST_SSH/cmdline" | tr -d '\0')
kill "$FIRST_SSH"
check "a connection that ends is made again" wait_until 30 ssh_is_back "$FIRST_SSH"

# shellcheck disable=SC2046
check "the policy gets a limit" wait_until 10 skein policy manual --param limit=75 thermal_relief --yes $(as admin)
sim ctl heat hv2 78 >/dev/null
{ cat "$REPO/policies/thermal_relief.lua" && echo "-- the next version"; } >"$SIM_FOLDER/thermal_relief.lua"
# shellcheck disable=SC2046
check "a version runs in shadow" wait_until 10 skein policy shadow "$SIM_FOLDER/thermal_relief.lua" $(as admin)
check "a host gets hot" wait_until 90 plan_waits
check "all is done on the page" page console heat back migrate work others place

has_history() { curl -sS --max-time 20 --unix-socket "$SOCKETS/hv4/agent.sock" http://skein/v1/history | jq -e '.points != [] and .missing == []'; }
check "who never planned has the history, too" has_history

refused() { ! record_crash timeout 60 "$SKEIN" console --no-browser "${@:2}" </dev/null >"$WORK/said" 2>&1 && grep "$1" "$WORK/said"; }
check "an account that ssh refuses is named" refused "cannot connect to stranger@" --ssh "stranger@${SSH_TO#*@}"
check "and a socket without an agent" refused "no agent answers at $SOCKETS/none" --ssh "$SSH_TO" --socket "$SOCKETS/none"
LAST_SSH=$(pgrep -P "$CONSOLE" -x ssh)
nothing_is_left() { [ ! -e "${TUNNEL%/*}" ] && ! grep -qs . "/proc/$LAST_SSH/cmdline"; }
kill "$CONSOLE"
check "ssh and its socket go with the console" wait_until 10 nothing_is_left
