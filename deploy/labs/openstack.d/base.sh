# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# base.sh - where a cloud's files are, and the way to its programs.
#
#   CACHE/root         the unpacked packages (deploy/install-packages)
#   CACHE/seed         migrated databases, Keystone's keys and the password, of which each cloud gets a copy
#   STATE/address      where it listens; STATE/hosts its computes; STATE/lab the folder of its lab, if it has one
#   STATE/run/SERVICE  the service's process (see `record`), STATE/log/SERVICE its output
#   STATE/images/      what the stand-in for Glance serves
# Its programs see STATE as /mnt.

CACHE=/var/cache/skein/openstack
# Not below /var/lib, of which a lab has its own. A link at its end is not followed: anybody could have made it.
ROOT=$(realpath -ms "${SKEIN_OPENSTACK_ROOT:-/var/tmp/skein-openstack}")
PATIENCE_S=240 # for a start, on a machine that is busy
declare -A PORT=([identity]=5000 [compute]=8774 [placement]=8778 [standins]=9292 [queue]=5672)

set_name() {
    [[ $1 =~ ^[a-z0-9][a-z0-9_.-]{0,40}$ ]] || usage "a cloud name may contain only a-z, 0-9, '_', '.' and '-', not '$1'"
    NAME=$1
    STATE=$ROOT/$NAME
}

need_up() {
    recorded "$STATE/run/database" >/dev/null || die "cloud '$NAME' is not up; see: openstack up --help"
}

hosts() {
    cat "$STATE/hosts"
}

is_host() {
    grep -qxF -- "$1" "$STATE/hosts"
}

on_lab() {
    [ -e "$STATE/lab" ]
}

# url identity|compute|placement|standins
url() {
    local -A version=([identity]=/v3 [compute]=/v2.1)
    echo "http://$(<"$STATE/address"):${PORT[$1]}${version[$1]-}"
}

# way_to [HOST]: sets `way` to the words that lead into the cloud's network, or into that host of its lab.
way_to() {
    local init
    way=()
    on_lab || return 0
    init=$(recorded "$(<"$STATE/lab")${1:+/hosts/$1}/init") || die "${1:-the lab} is not up"
    way=(nsenter -t "$init" -n)
    [ -z "${1-}" ] || way+=(-m -u -i -p setpriv --pdeathsig KILL) # nsenter waits outside, and is the one that is ended
}

# inside CMD...: one of the unpacked programs.
inside() {
    unshare --mount "$HERE/openstack.d/inside" "$CACHE" "$STATE" "$@"
}

sql() {
    inside mariadb --no-defaults --socket /mnt/database.sock --batch --skip-column-names -e "$1"
}

# json_wanted [-o json]
json_wanted() {
    [ $# -gt 0 ] || return 1
    [ "$*" = "-o json" ] || usage "the only option is -o json, not '$*'"
}
