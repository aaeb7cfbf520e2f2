# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# site.sh - the machines and what is between them. All of it lives below one process, in its namespaces.
#
#   STATE/init             the site's first process, as numbered outside (see `record`)
#   STATE/shared           /srv/vms of all machines
#   STATE/hosts/NAME/      suite, address; lower: its suite's root; upper, work, root: its layer over that; hwmon: its sensors
#   STATE/bin              the scripts that run inside, as they were at `up`

STATE=$(readlink -m "${SKEIN_MACHINES_ROOT:-/var/lib/skein-machines}")
NET=192.0.2

machines() {
    local file
    for file in "$STATE"/hosts/*/address; do
        [ ! -e "$file" ] || basename "$(dirname "$file")"
    done
}

address_of() {
    cat "$STATE/hosts/$1/address"
}

# --- control groups: each machine takes its own for the whole tree ---------------------------------------------------

group_root() {
    local at
    for at in /sys/fs/cgroup/unified /sys/fs/cgroup; do
        [ ! -e "$at/cgroup.procs" ] || { echo "$at" && return; }
    done
    return 1
}

# Of this STATE: another one has others.
group_of() {
    echo "$(group_root)/skein-$(cksum <<<"$STATE" | tr -d ' ')-$1"
}

# The machine's systemd, as numbered here.
machine_init() {
    local pid
    while read -r pid; do
        [ "$(sed -n 's/^NSpid:.*\t//p' "/proc/$pid/status" 2>/dev/null)" != 1 ] || { echo "$pid" && return; }
    done 2>/dev/null <"$(group_of "$1")/init.scope/cgroup.procs"
    return 1
}

# --- the site --------------------------------------------------------------------------------------------------------

site_up() {
    local top i
    ! recorded "$STATE/init" >/dev/null || return 0
    mkdir -p "$STATE"/{bin,hosts,export,shared/images}
    rm -f "$STATE/ready"
    cp "$HERE"/machines.d/inside-{site,machine,socket} "$STATE/bin"
    guest_build "$STATE/shared/guest.elf"
    setsid unshare --mount --net --pid --fork --kill-child "$STATE/bin/inside-site" "$STATE" "$NET" </dev/null >"$STATE/site.log" 2>&1 9>&- &
    top=$!
    disown "$top"
    for ((i = 0; i < 250; i++)); do
        [ ! -e "$STATE/ready" ] || break
        [ -e "/proc/$top" ] || break
        sleep 0.02
    done
    if [ ! -e "$STATE/ready" ] || ! i=$(only_child "$top"); then
        die "the site did not start: $(tail -n 1 "$STATE/site.log")"
    fi
    record "$STATE/init" "$i"
}

site_down() {
    local group
    stop "$STATE/init" # all machines are below it
    for group in "$(group_of '')"*; do
        [ ! -d "$group" ] || find "$group" -depth -type d -exec rmdir {} +
    done
    rm -rf --one-file-system "${STATE:?}"/{hosts,shared,export,bin,ssh,site.log,ready}
}

# --- a machine -------------------------------------------------------------------------------------------------------

# machine_files NAME [SUITE]: the first time; later it is what it was.
machine_files() {
    local own=$STATE/hosts/$1 n=101
    [ ! -e "$own/address" ] || return 0
    root_prepare "${2:-bookworm}"
    mkdir -p "$own"/{upper/etc,work,root}
    ln -sfn "$(root_of "${2:-bookworm}")" "$own/lower"
    echo "${2:-bookworm}" >"$own/suite"
    echo "$1" >"$own/upper/etc/hostname"
    [ -e "$STATE/ssh" ] || cp -a "$own/lower/root/.ssh" "$STATE/ssh" # the first one's key is that of all, of either suite
    install -d -m 700 "$own/upper/root"
    cp -a "$STATE/ssh" "$own/upper/root/.ssh"
    heat_files "$1"
    if [[ $1 =~ ^hv([1-9][0-9]?)$ ]]; then
        n=${BASH_REMATCH[1]}
    else
        while grep -qsx "$NET.$n" "$STATE"/hosts/*/address; do n=$((n + 1)); done
    fi
    echo "$NET.$n" >"$own/address"
}

# What a DNS says elsewhere, beside the line with 127.0.1.1 that Debian's installer writes.
machine_names() {
    local name other
    for name in $(machines); do
        {
            echo "127.0.0.1 localhost"
            echo "127.0.1.1 $name"
            for other in $(machines); do
                [ "$other" = "$name" ] || echo "$(address_of "$other") $other"
            done
        } >"$STATE/hosts/$name/names"
        # a running one sees it where it looks: its root is mounted over this folder
        if machine_init "$name" >/dev/null; then
            enter -n "$name" sh -c 'cat >/etc/hosts' <"$STATE/hosts/$name/names"
        else
            cp "$STATE/hosts/$name/names" "$STATE/hosts/$name/upper/etc/hosts"
        fi
    done
}

machine_start() {
    local own=$STATE/hosts/$1 init
    ! recorded "$own/socket" >/dev/null || return 0 # it runs, or is on its way: two mounts of one upper folder would ruin it
    init=$(recorded "$STATE/init")
    setsid nsenter -t "$init" -m -n -p -- "$STATE/bin/inside-socket" "$STATE" "$1" "$(group_of "$1")" </dev/null >"$own/log" 2>&1 9>&- &
    record "$own/socket" $!
    disown $!
}

machine_wait() {
    local i own=$STATE/hosts/$1
    for ((i = 0; i < 600; i++)); do
        [ ! -e "$own/socket" ] || recorded "$own/socket" >/dev/null || die "$1 did not start: $(tail -n 1 "$own/log")"
        case $( (enter -n "$1" systemctl is-system-running) 2>/dev/null) in
        running) return 0 ;;
        degraded) break ;;
        esac
        sleep 0.1
    done
    echo "machines: some systemd units failed on $1: $(enter -n "$1" systemctl --failed --no-legend 2>&1 | sed -n 1,3p)" >&2
}

# enter -n|"" NAME CMD...: "" keeps this computer's network.
enter() {
    local pid net=$1 name=$2
    pid=$(machine_init "$name") || die "$name is off"
    shift 2
    [ $# -gt 0 ] || set -- bash -l
    # shellcheck disable=SC2086 # an option or none
    nsenter -t "$pid" -m -u -i $net -p -C -- env -i HOME=/root USER=root TERM="${TERM:-dumb}" LANG=C.UTF-8 \
        DEBIAN_FRONTEND=noninteractive PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@"
}
