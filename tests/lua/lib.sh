# Sourced by the scripts beside it: $1 is the program, $2 the source folder.
set -u
skein=$1 src=$2
policies=$src/policies snapshots=$src/tests/lua/snapshots
tmp=$(mktemp -d) && trap 'rm -rf "$tmp"' EXIT
failed=0

fail() {
    echo "FAILED: $*" >&2
    failed=1
}

# fails COMMAND...: the command fails, but does not crash
fails() {
    local status=0
    "$@" || status=$?
    ((status > 0 && status < 126))
}

# says TEXT ARGUMENT...: the output of skein has the text
says() {
    local said
    said=$("$skein" "${@:2}" 2>&1)
    [[ $said == *"$1"* ]] || fail "expected '$1' from ${*:2}, got: $said"
}

# make NAME POLICY SNAPSHOT [OPTION]...: the plan in $tmp/NAME.json
make() {
    local name=$1 policy=$2 snapshot=$3
    shift 3
    "$skein" plan make --policy "$policy" --snapshot "$snapshot" -o json "$@" >"$tmp/$name.json" ||
        fail "$name: plan make"
}

# get NAME FILTER: what jq says of the plan
get() {
    jq -r "$2" "$tmp/$1.json"
}

# is NAME FILTER WANT
is() {
    local got
    got=$(get "$1" "$2")
    [ "$got" = "$3" ] || fail "$1: $2 is '$got', wanted '$3'"
}

# edit FROM TO FILTER: another snapshot in $tmp/TO.snapshot
edit() {
    jq "$3" "$snapshots/$1.json" >"$tmp/$2.snapshot" || fail "edit $2"
}
