# shellcheck shell=bash disable=SC2034 # the caller reads "interrupted"
# interruptible.sh - run tests so that a signal ends them at once and leaves no lab running.

interrupted=""
CLEANUP_SECONDS=120 # for the scripts to take their labs and machines down

group_is_running() { pgrep --pgroup "$1" --runstates R,S,D >/dev/null; }

# interruptible COMMAND...: run the command in a process group of its own.
# After SIGINT, SIGTERM or SIGHUP, terminate the group, wait for its clean-up, and set "interrupted".
# CTest receives the signal together with its tests, so it does not record them as failed.
interruptible() {
    local group deadline status=0
    trap 'interrupted=1' INT TERM HUP
    set -m
    "$@" </dev/null &
    group=$!
    set +m
    # Bash runs a trap at once during "wait", but only after the end of any other command.
    [ -n "$interrupted" ] || wait "$group" || status=$?
    [ -n "$interrupted" ] || return "$status"
    kill -TERM -- "-$group" || :
    deadline=$((SECONDS + CLEANUP_SECONDS))
    while group_is_running "$group" && ((SECONDS < deadline)); do sleep 0.2 || :; done
}
