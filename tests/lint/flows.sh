#!/usr/bin/env bash
# Every flow in docs/development/flows.md has one test in the default run, and its other tests run in CI.
# Also checks that every end-to-end script has a valid header.
# The headers and tests/schedule.txt name only tests and paths that exist. A changed path selects the long tests that cover it.
# usage: flows.sh BUILD
set -euo pipefail
cd "$(dirname "$0")/../.."
bad=0
fail() { echo "flows: $*" && bad=1; }

# CTest writes a log in the build directory, which the running tests use. The lint therefore lists the tests from outside.
build=$(mktemp -d)
trap 'rm -rf "$build"' EXIT
echo "subdirs(\"$(readlink -f "$1")\")" >"$build/CTestTestfile.cmake"
tests() { ctest --test-dir "$build" -N | sed -n 's/.*Test *#[0-9]*: //p'; }
omitted() { tests/lib/schedule.py "$@" release="$build" asan="$build" | cut -f 1,2; } # reads the changed paths

all=$(tests)
long=$(omitted </dev/null)
# shellcheck disable=SC2016 # Markdown
mapfile -t flows < <(grep '^|' docs/development/flows.md | grep -oE '`[a-z0-9]+\.[^`]+`' | tr -d '`')
[ ${#flows[@]} -ge 12 ] || fail "docs/development/flows.md lists only ${#flows[@]} tests"
for test in "${flows[@]}"; do
    grep -qxF "$test" <<<"$all" || fail "$test does not exist"
    ! grep -qxF -e "release	$test" -e "asan	e2e.${test#e2e.}" <<<"$long" || fail "$test is a long test"
    ! grep -qsx '# runs: nightly' tests/e2e/*/"${test#e2e.}.sh" || fail "$test runs only with --nightly"
done

not_default=$(tests/lib/schedule.py --default release="$build" | cut -f 2)
while IFS='|' read -r _ flow test _; do
    test=${test//[ \`]/}
    grep -qxF "$test" <<<"$all" || fail "the flow '$flow' must name exactly one default test"
    ! grep -qxF "$test" <<<"$not_default" || fail "the default run omits $test"
done < <(grep '^|' docs/development/flows.md | sed 1,2d)
grep -qxF e2e.44-soak <<<"$not_default" || fail "the default run includes a script that belongs to no flow"
[[ $(grep -v '^#' tests/turn.txt) =~ ^([1-9]|1[0-6])$ ]] || fail "tests/turn.txt must contain a number from 1 to 16"

files=$(git ls-files)
while read -r pattern _ paths; do
    regex=${pattern#asan:}
    grep -qx -- "${regex//\*/.*}" <<<"$all" || fail "tests/schedule.txt: no test matches $pattern"
    for path in $paths; do
        grep -q "^$path" <<<"$files" || fail "tests/schedule.txt: no file name starts with $path"
    done
done < <(grep -vE '^(#|$)' tests/schedule.txt)

valid='^# (needs: (simulated|lab|machines)( [^ ]+)*|(duration|timeout): [1-9][0-9]*|covers: .+|build: sanitized|runs: (plain|on-change|nightly))$'
for script in tests/e2e/*/[0-9]*.sh; do
    [ -x "$script" ] || fail "$script is not executable"
    header=$(grep -E '^# (needs|duration|timeout|covers|build|runs):' "$script" || :)
    [[ $header == *"# needs:"* && $header == *"# duration:"* ]] || fail "$script must declare its needs and its duration"
    [[ $header != *"# runs: on-change"* || $header == *"# covers:"* ]] || fail "$script must declare the paths that it covers"
    ! grep -vE "$valid" <<<"$header" || fail "$script has an invalid header; see tests/README.md"
    for path in $(sed -n 's/^# covers: //p' <<<"$header"); do
        grep -q "^$path" <<<"$files" || fail "$script: no file name starts with $path"
    done
done

selects() { # PATH TESTS
    local selected
    selected=$(omitted --selected <<<"$1" | cut -f 2 | xargs)
    [ "$selected" = "$2" ] || fail "a change of $1 selects '$selected' instead of '$2'"
}
selects deploy/fence-ipmitool e2e.71-fence
selects agent/io/managers/drivers.c "e2e.42-nova e2e.44-kubevirt e2e.45-ovirt" # together, they exceed the budget
turns=$(for turn in {1..16}; do omitted --turn "$turn"; done | sort | uniq -c | awk '{ print $1 }' | sort -u)
[ "$turns" = 15 ] || fail "a long test is not in exactly one of the 16 turns"

[ $bad = 1 ] || echo "flows: ${#flows[@]} tests of flows run on every commit"
exit $bad
