#!/usr/bin/env bash
# Every option that --help shows with a duration, size, time, number, tag or window takes the same spellings, and refuses an
# ambiguous value with the common reader's message. Files in a nearly right form get a message that names the cause.
#
# needs: simulated
# duration: 130
# covers: agent/ctl/common/ proto/base/
set -eu
. "$(dirname "$0")/../lib/lib.sh"

BIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
mkdir "$WORK/spellings" && cd "$WORK/spellings"
export SKEIN_CONFIG=/dev/null SKEIN_SOCKET=$PWD/no-agent.sock SKEIN_KEY=$PWD/id/people/admin.key
unset SKEIN_URL SKEIN_CONTEXT
"$BIN" init --cluster dc1 --directory id >/dev/null

# Sets KIND to: the reader's message, a value that causes it, the clean value, and its other spellings.
find_kind() { # OPTION PLACEHOLDER
    case "$1 $2" in
    --at\ TIME | --from\ TIME | --until\ TIME)
        KIND=('not a time like' 24.12.2026 2026-12-24T22:00:00Z '2026-12-24 22:00' '2026-12-24 23:00 Europe/Berlin') ;;
    *-ms\ * | *\ MS) KIND=('decimals with a point' '1,5s' 1500 1.5s ' 1500 MS ') ;;
    *\ TIME | *\ SECONDS | *\ DURATION) KIND=('decimals with a point' '1,5m' 90s 1m30s '1.5 Minutes' ' 90 sec ') ;;
    --days\ *) KIND=('decimals with a point' '1,5d' 14 2w '14 Days') ;;
    *-mib\ * | *\ MIB | *\ SIZE) KIND=('write G or GiB' 1GB 1024 1G '1 gib') ;;
    *\ TAGS | *\ KEY=VALUE | *\ KEY\[=VALUE\]) KIND=('several tags with commas' 'a=b c=d' 'a=b,c=d' ' a = b, c = d') ;;
    --windows\ *) KIND=('unknown time zone' '1:00-2:00 Mars' 'mon-fri 22:00-06:00' 'Monday - Friday 22:00 - 06:00 UTC') ;;
    *\ N) KIND=('number' many 1 ' 1 ' +1) ;;
    *) return 1 ;;
    esac
}

# The required words of a command, with values that name nothing but local files.
required_words() { # COMMAND HELP
    case $1 in
    migrate) echo "migrate aa aa" ;;
    tune) echo "tune aa" ;;
    survey) echo "survey --snapshot aa" ;;
    "rule add") echo "rule add --type keep --each owner aa" ;;
    *)
        sed -E '1!d; s/^usage: skein //; :a; s/\[[^][]*\]//; ta; s/ \|.*//; s/\.\.\.//g; s/\|[^ ]*//g' <<<"$2" |
            sed -E 's/\bTIME\b/1h/g; s/ N\b/ 1/g; s/ [A-Z][^ ]*/ aa/g'
        ;;
    esac
}

result_of() { timeout 20 "$BIN" "$@" </dev/null 2>&1 || echo "status $?"; }

tried=0 reached=0 wrong=0
try_option() { # OPTION WORD...
    local option=$1 clean got spelling
    shift
    clean=$(result_of "$@" "$option" "${KIND[2]}") got=$(result_of "$@" "$option" "${KIND[1]}")
    tried=$((tried + 1))
    if [ "$got" = "$clean" ]; then
        echo "not reached without a cluster: skein $* $option"
        return
    fi
    reached=$((reached + 1))
    [[ $got == *"${KIND[0]}"* ]] || { echo "WRONG: skein $* $option '${KIND[1]}': $got" && wrong=1; }
    for spelling in "${KIND[@]:3}"; do
        got=$(result_of "$@" "$option" "$spelling")
        [ "$got" = "$clean" ] || { echo "WRONG: skein $* $option '$spelling': $got" && wrong=1; }
    done
}

all_options_agree() {
    local command help option placeholder words
    while read -ra command; do
        # These commands change the machine on which they run.
        [[ ${command[0]} =~ ^(setup|join|init|recover)$ ]] && continue
        help=$("$BIN" "${command[@]}" --help)
        read -ra words < <(required_words "${command[*]}" "$help")
        while read -r option placeholder; do
            if find_kind "$option" "$placeholder"; then try_option "$option" "${words[@]}"; fi
        done < <(sed -nE 's/^ +(-[a-z], )?(--[a-z-]+) ([A-Z][^ ,]*).*/\2 \3/p' <<<"$help")
    done < <(sed -nE 's/^#+ skein ([a-z].*)/\1/p' "$REPO/docs/reference/cli.md")
    echo "$reached of $tried options were reached"
    ((wrong == 0 && reached >= 90 && 3 * reached >= 2 * tried))
}
check "all options of a kind take the same spellings" all_options_agree

says() { prints "$1" result_of "${@:2}"; } # TEXT ARGUMENT...
cat >snapshot.json <<'END'
{ "schema": "skein.snapshot/1",
  "hosts": [ { "name": "a", "state": "up", "failure_domain": "dc1/r1", "cpu": {"cores": 8}, "memory": {"total_mib": 8192} },
             { "name": "b", "state": "up", "failure_domain": "dc1/r1/ ", "cpu": {"cores": 8}, "memory": {"total_mib": 8192} },
             { "name": "c", "state": "up", "failure_domain": "dc1/r2", "cpu": {"cores": 8}, "memory": {"total_mib": 8192} } ],
  "vms": [ { "name": "db1", "host": "a", "state": "running", "vcpus": 1, "memory_mib": 512, "tags": {"role": "db"} },
           { "name": "db2", "host": "b", "state": "running", "vcpus": 1, "memory_mib": 512, "tags": {"role": "db"} } ],
  "rules": [ { "name": "apart", "type": "anti-affinity", "scope": "failure_domain", "select": {"role": "db"} } ] }
END
check "two spellings of a rack are one rack" says '-> c' plan make --snapshot snapshot.json --policy "$REPO/policies/enforce_rules.lua"
jq '.taken_at = "2026-11-22 12:00:00Z"' snapshot.json >spaced.json
check "a space can replace the T of a time" says '-> c' plan make --snapshot spaced.json --drain a
sed 's,dc1/r2,DC1/R1,' snapshot.json >capitals.json
check "racks that differ only in case are reported" says 'differ only in case' plan make --snapshot capitals.json --drain a
check "a drain needs no taken_at" says '-> c' plan make --snapshot snapshot.json --policy "$REPO/policies/maintenance_drain.lua" --drain a

echo "<domain><name>x</name><memory>1024</memory><metadata><vm xmlns='https://skein.dev/domain/1'><tag/></vm></metadata></domain>" >vm.xml
check "skein place reports unreadable metadata" says 'warning: metadata <tag>' place --snapshot snapshot.json --xml vm.xml

echo '[{"name": "restarts", "classes": ["recovery"]}]' >gates.json
check "an approval rule can name the class recovery" "$BIN" roster set --directory id --key "$SKEIN_KEY" --gates gates.json

printf 'local x\xc2\xa0= 1\n' >policy.lua
check "a no-break space in a policy is named" says 'no-break space' policy check policy.lua

mkdir trace && seq 290 | sed 's/.*/10/' >trace/vm
check "a trace of more than one day is reported" says 'only the first day' policy backtest alert_relief --trace trace --format planetlab

mkdir config && printf '\xff\xfea\0' >config/current
unset SKEIN_SOCKET
SKEIN_CONFIG=$PWD/config check "an unreadable current context is not ignored" says 'UTF-16' host list
# shellcheck disable=SC2046
check "too many hosts give the limit" says 'at most 256' roll start --dry-run $(seq -f h%g 257)
