#!/usr/bin/env bash
# tests/run lists a test as flaky only if the test fails first and passes on its retry. This uses real ctest output.
set -euo pipefail
filter=$(dirname "$(readlink -f "$0")")/../lib/flaky.awk
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cat >"$work/CTestTestfile.cmake" <<'END'
add_test(stable true)
add_test(broken false)
add_test(unreliable sh -c "! mkdir tried")
END
found=$({ ctest --test-dir "$work" -j 2 --repeat until-pass:2 2>/dev/null || true; } | awk -v build=b -f "$filter")
[ "$found" = "unreliable (b)" ] || { echo "flaky: expected 'unreliable (b)', but found '$found'" && exit 1; }
