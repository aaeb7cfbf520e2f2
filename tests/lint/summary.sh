#!/usr/bin/env bash
# The summary of tests/run tells passed, flaky, skipped and failed tests apart. This lint uses real CTest output.
set -euo pipefail
tests=$(dirname "$(readlink -f "$0")")/..
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/results"

script() { printf '#!/usr/bin/env bash\n. %q\n%s\n' "$tests/e2e/lib/lib.sh" "$2" >"$work/$1"; }
script 1-skips.sh 'skip_test "no device is available"'
script 2-fails-then-skips.sh 'check broken false; skip_test "no device is available"'
script 3-checks-nothing.sh 'exit 0'
cat >"$work/CTestTestfile.cmake" <<'END'
add_test(stable true)
add_test(partial echo "[  SKIPPED ] needs_root")
add_test(broken false)
add_test(unreliable sh -c "! mkdir tried")
add_test(missing /no/such/program)
add_test(skips bash 1-skips.sh)
add_test(fails-then-skips bash 2-fails-then-skips.sh)
add_test(checks-nothing bash 3-checks-nothing.sh)
set_tests_properties(skips fails-then-skips checks-nothing PROPERTIES SKIP_RETURN_CODE 77)
END
ctest --test-dir "$work" -j 2 --repeat until-pass:2 --output-junit "$work/results/release.all.xml" >"$work/results/release.all.log" 2>&1 || :
printf 'asan\tlong\tnot selected\n' >"$work/results/omitted"
touch "$work/results/asan.build.log" # a stage that ended without a report

if "$tests/lib/summary.py" "$work/results" >"$work/summary"; then
    echo "summary: the exit status is 0 although tests failed"
    exit 1
fi
sed -n '/^Skipped tests/,$p' "$work/summary" | diff -u - <(
    cat <<'END'
Skipped tests:
    no device is available:
        skips
    not selected:
        long (asan)

Skipped parts of passed tests:
    partial: needs_root

FLAKY tests, which passed only on their second try. Find the cause in the output above:
    unreliable

FAILED tests:
    broken
    checks-nothing
    fails-then-skips
    missing
    stage asan.build

3 passed, 5 failed, 2 skipped
END
)

# ---- a nightly run in two parts, after an interrupted invocation in which "stable" passed and "broken" failed
rm -r "$work/results"
mkdir -p "$work/results/earlier/1"
printf 'add_test(%s)\n' 'broken test -e fixed' 'other true' 'stable mkdir ran-once' 'third true' >"$work/CTestTestfile.cmake"
ctest --test-dir "$work" -R 'broken|stable' >"$work/results/earlier/1/release.all.log" 2>&1 || :
touch "$work/fixed"
run_part() {
    "$tests/lib/nightly.py" --part "$1" "$work/results" unlisted "release=$work" >"$work/results/omitted"
    ctest --test-dir "$work" -E "^($(cut -f2 "$work/results/omitted" | paste -sd '|'))\$" \
        --output-junit "$work/results/release.all.xml" >"$work/results/release.all.log"
    "$tests/lib/summary.py" "$work/results" | sed -n '/^Skipped tests/,$p' | tr -s ' \n' ' '
    mkdir "$work/results/earlier/part-${1%/*}"
    mv "$work"/results/release.* "$work/results/earlier/part-${1%/*}"
}
flaky="FLAKY tests, which passed only on their second try. Find the cause in the output above: broken"
diff <(run_part 1/2) <(printf %s "Skipped tests: part 2/2 has not run: other, third $flaky 2 passed, 0 failed, 2 skipped ")
diff <(run_part 2/2) <(printf %s "Skipped tests: part 1/2 has not run: unlisted $flaky 4 passed, 0 failed, 1 skipped ")

# ---- a signal in the middle of two stages, one of which runs in the background with a lower priority
rm -r "$work/results"
mkdir "$work/results" "$work/background"
# The script's output has no reader, as after the end of CTest.
script 4-lab.sh 'take_down() { note "the last lines of a log"; sleep 0.3; rm lab; }
    at_exit take_down; exec > >(true) 2>&1; wait $!; touch lab; sleep 600'
printf 'add_test(%s)\n' 'first true' 'lab bash 4-lab.sh' >"$work/CTestTestfile.cmake"
echo 'add_test(long flock . sh -c "touch started; sleep 600")' >"$work/background/CTestTestfile.cmake"
stages() {
    "$tests/lib/background" 5 ctest --test-dir "$work/background" >/dev/null &
    ctest --test-dir "$work" --repeat until-pass:2 --output-junit "$work/results/release.all.xml" | tee "$work/results/release.all.log"
}
. "$tests/lib/interruptible.sh"
(until [ -e "$work/lab" ] && [ -e "$work/background/started" ]; do sleep 0.1; done && kill -TERM $$) &
interruptible stages >/dev/null
[ ! -e "$work/lab" ] || { echo "summary: an interrupted script left its lab running" && exit 1; }
flock --wait 10 "$work/background" true || { echo "summary: a background test survived the interruption" && exit 1; }
diff <("$tests/lib/nightly.py" "$work/results" unlisted "release=$work") <(printf 'release\tfirst\tpassed in an earlier invocation\n')
diff <("$tests/lib/summary.py" "$work/results" | tail -n 4) <(printf 'FAILED tests:\n    stage release.all\n\n1 passed, 1 failed, 0 skipped\n')
