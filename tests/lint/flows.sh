#!/usr/bin/env bash
# Every test in docs/development/flows.md and every script on simulated hosts runs on every commit.
# tests/schedule.txt names only tests and paths that exist, and a changed path selects the long tests that cover it.
# usage: flows.sh BUILD
set -euo pipefail
cd "$(dirname "$0")/../.."
bad=0
fail() { echo "flows: $*" && bad=1; }

# CTest writes a log in the build directory, which the running tests use. The lint therefore lists the tests from outside.
build=$(mktemp -d)
trap 'rm -rf "$build"' EXIT
echo "subdirs(\"$(readlink -f "$1")\")" >"$build/CTestTestfile.cmake"
tests() { ctest --test-dir "$build" -N "$@" | sed -n 's/.*Test *#[0-9]*: //p'; }
omitted() { tests/lib/schedule.py "$@" release="$build" asan="$build" | cut -f 1,2; } # reads the changed paths

all=$(tests)
long=$(omitted </dev/null)
# shellcheck disable=SC2016 # Markdown
mapfile -t flows < <(grep '^|' docs/development/flows.md | grep -oE '`[a-z0-9]+\.[^`]+`' | tr -d '`')
[ ${#flows[@]} -ge 12 ] || fail "docs/development/flows.md lists only ${#flows[@]} tests"
# The two browser scripts only repeat 40-daily in each browser and width, so they may be long tests.
for test in "${flows[@]}" $(tests -L simulated -FA '.*' | grep -vxE 'e2e.42-(chromium|firefox)'); do
    grep -qxF "$test" <<<"$all" || fail "$test does not exist"
    ! grep -qxF -e "release	$test" -e "asan	e2e.${test#e2e.}" <<<"$long" || fail "$test is a long test in tests/schedule.txt"
    ! grep -qsF 'runs only with --nightly' tests/e2e/*/"${test#e2e.}.sh" || fail "$test runs only with --nightly"
done

files=$(git ls-files)
while read -r pattern _ paths; do
    regex=${pattern#asan:}
    grep -qx -- "${regex//\*/.*}" <<<"$all" || fail "tests/schedule.txt: no test matches $pattern"
    for path in $paths; do
        grep -q "^$path" <<<"$files" || fail "tests/schedule.txt: no file name starts with $path"
    done
done < <(grep -vE '^(#|$)' tests/schedule.txt)

selected=$(comm -23 <(sort <<<"$long") <(omitted <<<deploy/fence-ipmitool | sort))
[ "$selected" = "release	e2e.71-fence" ] || fail "a change of deploy/fence-ipmitool selects '$selected' instead of e2e.71-fence"
turns=$(for turn in {1..8}; do omitted --turn "$turn"; done | sort | uniq -c | awk '{ print $1 }' | sort -u)
[ "$turns" = 7 ] || fail "a long test is not in exactly one of the eight turns"

[ $bad = 1 ] || echo "flows: ${#flows[@]} tests of flows run on every commit"
exit $bad
