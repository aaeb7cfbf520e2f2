#!/usr/bin/env bash
# Random commands, faults and network partitions hit real agents, which must stay safe, make progress and report the truth.
#
# usage: 44-soak.sh [OPTION]...   (see --help)
#
# needs: simulated root ip python3
# duration: 150
# timeout: 7200
# build: sanitized
set -eu
[[ ! ${1-} =~ ^(-h|--help)$ ]] || exec python3 -B "$(dirname "$0")/../lib/soak/soak.py" --help
. "$(dirname "$0")/../lib/lib.sh"

if [ $# = 0 ] && [ "${SKEIN_TEST_FORM-}" = nightly ]; then
    set -- --minutes 60 --slack 2
elif [ $# = 0 ]; then
    set -- --seed 1 --hosts 4 --rounds 1 --steps 5 --slack 3
fi

# libzmq does not free a message that is still queued when an agent exits.
echo leak:libzmq >"$WORK/suppressions"
export LSAN_OPTIONS=suppressions=$WORK/suppressions PATH=$PATH:/usr/sbin:/sbin

# A private /run holds the hosts' files and network namespaces, and libfaketime leaves files in /dev/shm.
soak() {
    unshare --net --pid --fork --kill-child --mount-proc \
        bash -ec 'mount -t tmpfs -o mode=755 soak /run; mount -t tmpfs soak /dev/shm; "$@"; exit' soak \
        python3 -B "$E2E/lib/soak/soak.py" "$@" 2>&1 |
        (trap '' INT TERM && sed -u 's/^/# /') >&3 # an interrupted soak still prints its summary
}

note "to repeat this run: $0 $*"
check "the invariants hold" soak "$@" 3>&1
