# shellcheck shell=bash
# page.sh - what tests in a browser share; the scripts are those of tests/page. Source lib.sh first.

CHROMIUM=${CHROMIUM:-$(command -v chromium || command -v chromium-browser || true)}
[ -n "$CHROMIUM" ] || { echo "not possible here: there is no chromium" && exit 1; }
SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
export CHROMIUM SKEIN
[ "${SKEIN_TEST_FORM-}" != nightly ] || export LIGHTHOUSE=1
"$REPO/tests/page/install"

# page SCRIPT STEP...: true when all that it tries holds. BROWSER_ON: the lab's host where it runs.
page() {
    local script=$REPO/tests/page/$1.mjs where=() limit=480
    shift
    [ -z "${LIGHTHOUSE-}" ] || limit=840
    [ -z "${BROWSER_ON-}" ] || where=(lab exec "$BROWSER_ON")
    "${where[@]}" env HOME="$WORK/home" timeout "$limit" "$(command -v node)" "$script" "$@" 2>&1 | tee -a "$WORK/pages"
}
