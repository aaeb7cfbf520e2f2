# shellcheck shell=bash
# witness.sh - the independent witness of the high availability tests. Source lib.sh and lab.sh first.
#
# A guest from `lab guest add NAME ... --witness` writes its boot ID and a counter to its disk five times per second
# (deploy/labs/lab.d/guest/witness.c). These functions read the disk directly, without libvirt or Skein.
# With `--disk network`, no lock protects the disk, so only Skein prevents a second copy.

# witness_log GUEST: one line "BOOT_ID COUNT" for each uninterrupted series of writes, oldest first.
witness_log() {
    local lab=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB disk
    disk=$lab/nbd/$1.raw
    [ -e "$disk" ] || disk=$lab/shared/$1.raw
    head -c 4096 "$disk" | tr -d '\0'
}

# never_ran_twice GUEST...: each guest has written, and no two copies of it have written in turn.
never_ran_twice() {
    local guest
    for guest in "$@"; do
        witness_log "$guest" | awk -v guest="$guest" '{ print guest, $0 } seen[$1]++ { twice = 1 } END { exit twice || !NR }' || return 1
    done
}

# booted TIMES GUEST...: each guest has written under exactly that many boot IDs, one after the other.
booted() {
    local guest
    never_ran_twice "${@:2}" || return 1
    for guest in "${@:2}"; do
        [ "$(witness_log "$guest" | wc -l)" = "$1" ] || return 1
    done
}

log_differs() { [ "$(witness_log "$1")" != "$2" ]; }

# is_writing GUEST: a copy of the guest is running now.
is_writing() { wait_until 1 log_differs "$1" "$(witness_log "$1")"; }

# is_not_writing GUEST: no copy of the guest writes for one second.
is_not_writing() {
    local before
    before=$(witness_log "$1")
    sleep 1
    ! log_differs "$1" "$before"
}
