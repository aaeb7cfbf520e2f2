# shellcheck shell=bash disable=SC2034 # variables for the tests
# lib.sh - what end-to-end tests share. A test is a bash script with `set -eu` that sources this:
#
#   check NAME CMD...       one result: "ok 1 - NAME", or "not ok" with what CMD printed; the test goes on
#   fails CMD...            true when CMD fails (and false when it is killed or cannot be run)
#   exits STATUS CMD...     true when it ends with that status
#   prints TEXT CMD...      true when CMD succeeds and prints TEXT somewhere
#   omits TEXT CMD...       true when CMD succeeds and prints TEXT nowhere
#   CMD... | has REGEX      true when a line is so; the whole is read: who stops early ends its CMD by SIGPIPE, and a
#                           pipe whose part failed has failed (pipefail)
#   lacks REGEX FILE...     true when no line of these files is so; a file that is missing or empty proves nothing
#   wait_until SECONDS CMD...   true as soon as CMD is; three times as long is waited, for the sake of shared machines
#   within SECONDS CMD...       the same for what is promised: not a second longer
#   at_exit CMD...          done when the test ends, however it ends; last come, first done
#   note TEXT               a line of diagnostics
#   skip_test REASON        end the script with status 77, unless a check has failed
#
# The plan ("1..N") comes last; the exit status is 1 when a check failed or the script broke off.
# A test script (NN-name.sh) fails if it ends without any check, or if skein crashed under record_crash.
set -euo pipefail
export SKEIN_CONFIG=/dev/null # never the user's own client configuration
# By default, a sanitizer exits with status 1, which a check would take for a refusal.
export ASAN_OPTIONS=abort_on_error=1${ASAN_OPTIONS:+:$ASAN_OPTIONS} UBSAN_OPTIONS=abort_on_error=1${UBSAN_OPTIONS:+:$UBSAN_OPTIONS}

E2E=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
REPO=$(cd "$E2E/../.." && pwd)
lab() { record_crash "$REPO/deploy/lab" "$@"; }

_checks=0 _failed=0 _cleanups=() _skip_reason=""
WORK=$(mktemp -d)
at_exit() { _cleanups=("$(printf '%q ' "$@")" "${_cleanups[@]}"); }

note() { printf '# %s\n' "$@"; }

# record_crash PROGRAM ARGUMENT...: run a program. If it runs skein and crashes, the script fails at its end.
# A negation, a pipe or a retry would otherwise hide the crash.
record_crash() {
    local status=0
    "$@" || status=$?
    case $status in
    132 | 134 | 135 | 136 | 139) # SIGILL, SIGABRT, SIGBUS, SIGFPE and SIGSEGV
        [[ " $* " != *[[:space:]/]skein\ * ]] || echo "skein crashed with status $status: $*" >>"$WORK/.crashes"
        ;;
    esac
    return "$status"
}

skip_test() {
    _skip_reason=$1
    exit 0
}

# Sets `status` to that of the command, which runs in a subshell and under `set -e`, also inside functions: that is
# lost in `if`, `!`, `&&` and `||`, so never run a check's command in one of those.
_run() {
    set +e
    (
        set -e
        "$@"
    )
    status=$?
    set -e
}

check() {
    local name=$1 status
    shift
    _checks=$((_checks + 1))
    _run "$@" >"$WORK/.output" 2>&1 </dev/null
    if ((status == 0)); then
        echo "ok $_checks - $name"
    else
        echo "not ok $_checks - $name"
        _failed=$((_failed + 1))
        sed 's/^/# /' "$WORK/.output"
    fi
}

fails() {
    local status
    _run "$@"
    ((status > 0 && status < 126))
}

# exits STATUS CMD...
exits() {
    local status want=$1
    shift
    _run "$@"
    [ "$status" = "$want" ] || { echo "exit status $status, not $want" && return 1; }
}

prints() {
    local text=$1 status
    shift
    _run "$@" >"$WORK/.printed" 2>&1
    cat "$WORK/.printed"
    ((status == 0)) && grep -qF -- "$text" "$WORK/.printed"
}

# is_refused_with TEXT CMD...: the command fails, and prints TEXT. wait_until may wait for the right
# message, but a success of the command ends the wait, because that success is the fault.
is_refused_with() {
    local text=$1 status
    shift
    _run "$@" >"$WORK/.printed" 2>&1
    cat "$WORK/.printed"
    ((status != 0)) || { echo "the command has succeeded" && touch "$WORK/.false-success" && return 1; }
    ((status < 126)) && grep -qF -- "$text" "$WORK/.printed"
}

omits() {
    local text=$1 status
    shift
    _run "$@" >"$WORK/.printed" 2>&1
    cat "$WORK/.printed"
    ((status == 0)) && ! grep -qF -- "$text" "$WORK/.printed"
}

has() {
    local text
    text=$(cat)
    grep -q "$@" <<<"$text"
}

lacks() {
    local regex=$1 file
    shift
    for file in "$@"; do
        [ -s "$file" ] || { echo "$file: nothing is in it" && return 1; }
    done
    exits 1 grep -HE -- "$regex" "$@"
}

wait_until() { within $(($1 * 3)) "${@:2}"; }

# The command may print what it likes: only the last attempt's words are shown.
within() {
    local end=$((SECONDS + $1)) status attempts=0
    shift
    rm -f "$WORK/.false-success"
    while :; do
        _run "$@" >"$WORK/.waited" 2>&1
        ((status != 0)) || return 0
        ((SECONDS < end)) || break
        [ ! -e "$WORK/.false-success" ] || break
        # An attempt takes about 50 ms of CPU time, and several scripts wait at the same time.
        if ((++attempts <= 3)); then sleep 0.2; else sleep 0.7; fi
    done
    cat "$WORK/.waited"
    return 1
}

# Where the script breaks off: the last command that failed.
_broke=
set -E
trap '[ "${FUNCNAME[0]-}" = _run ] || _broke="line $LINENO: $BASH_COMMAND"' ERR

_finish() {
    local status=$? command
    trap - EXIT ERR
    # The clean-up must finish although the run is interrupted and the reader of the output is gone.
    trap '' TERM PIPE
    set +e
    if [ -e "$WORK/.crashes" ]; then
        _checks=$((_checks + 1)) _failed=$((_failed + 1))
        echo "not ok $_checks - skein does not crash"
        sed 's/^/# /' "$WORK/.crashes"
    fi
    for command in "${_cleanups[@]}"; do
        eval "$command" || note "at the end failed: $command"
    done
    rm -rf "$WORK"
    if ((status != 0)); then
        echo "Bail out! the script broke off with status $status${_broke:+ at $_broke}"
        exit 1
    fi
    echo "1..$_checks"
    ((_failed == 0)) || exit 1
    [ -z "$_skip_reason" ] || { echo "$_skip_reason" && exit 77; }
    ((_checks > 0)) || [[ ${0##*/} != [0-9]* ]] || { echo "Bail out! the script ran no check" && exit 1; }
    exit 0
}
trap _finish EXIT
trap 'exit 130' INT TERM PIPE # without a trap, SIGPIPE after another signal skips the clean-up
