# shellcheck shell=bash disable=SC2153 # PROGRAM is the sourcing script's name
# process.sh - errors, numbers, and processes that are found again: what the scripts of deploy share.

die() {
    echo "$PROGRAM: $*" >&2
    exit 1
}

usage() {
    echo "$PROGRAM: $*; see: $PROGRAM --help" >&2
    exit 2
}

impossible() {
    echo "$PROGRAM: not possible here: $*" >&2
    exit 3
}

# need COUNT OPTION: of COUNT arguments left, the option that is the first has a value.
need() {
    [ "$1" -gt 1 ] || usage "$2 expects a value"
}

is_number() {
    [[ $1 =~ ^(0|[1-9][0-9]{0,8})$ ]]
}

# first_line FILE: prints the first line without starting a process, or fails silently if the file is missing.
first_line() {
    local line
    { IFS= read -r line <"$1"; } 2>/dev/null && echo "$line"
}

# identify_process PID: sets `identity` to "PID START BOOT", which no later process has. START is in clock ticks since the boot.
# Every command checks several processes, so this function uses only builtins and no subshell.
identify_process() {
    local stat boot pid=$1
    identity=$pid
    { read -r stat <"/proc/$pid/stat"; } 2>/dev/null || return 1
    read -r boot </proc/sys/kernel/random/boot_id
    # shellcheck disable=SC2086 # the fields of stat
    set -- ${stat##*) }
    identity="$pid ${20} $boot"
}

# record FILE PID: writes the identity of the process, or only its PID if the process has already ended.
record() {
    local identity
    identify_process "$2" || :
    echo "$identity" >"$1"
}

# recorded FILE: the recorded process's number, if that very process still lives.
recorded() {
    local pid rest identity
    { read -r pid rest <"$1"; } 2>/dev/null || return 1
    identify_process "$pid" && [ "$identity" = "$pid $rest" ] || return 1
    echo "$pid"
}

# only_child PID: its first child, once there is one (5 s at most).
only_child() {
    local i children
    for ((i = 0; i < 250; i++)); do
        children=
        { read -r children <"/proc/$1/task/$1/children"; } 2>/dev/null || : # the line has no end
        if [ -n "$children" ]; then
            echo "${children%% *}"
            return
        fi
        [ -e "/proc/$1" ] || return 1
        sleep 0.02
    done
    return 1
}

# wait_gone PID: until it has ended (10 s at most).
wait_gone() {
    local i
    for ((i = 0; i < 500; i++)); do
        [ -e "/proc/$1" ] || return 0
        sleep 0.02
    done
    return 1
}

# stop FILE: ends the process that FILE records, if it lives.
stop() {
    local pid
    if pid=$(recorded "$1"); then
        kill -9 "$pid"
        wait_gone "$pid" || die "process $pid did not stop"
    fi
    rm -f "$1"
}

# take_lock FOLDER: held as descriptor 9 until the script ends. A folder that another has just removed is no longer the
# one to lock.
take_lock() {
    while :; do
        mkdir -p "$1"
        exec 9<"$1"
        flock -w 120 9 || die "another command has locked $1"
        [ /proc/self/fd/9 -ef "$1" ] && return
    done
}
