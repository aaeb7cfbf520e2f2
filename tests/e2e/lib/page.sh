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

# trust_root FILE: Chromium trusts this CA certificate.
trust_root() {
    mkdir -p "$WORK/home/.pki/nssdb"
    certutil -d "sql:$WORK/home/.pki/nssdb" -N --empty-password
    certutil -d "sql:$WORK/home/.pki/nssdb" -A -t C,, -n skein -i "$1"
}

# All daily tasks and the table of 10,000 VMs, at desktop and phone width. FIREFOX selects that browser.
every_task_in_both_widths() {
    for WIDTH in 1400 390; do
        export WIDTH
        check "all daily tasks, $WIDTH pixels wide" env ALL_TASKS=1 "$E2E/console/40-daily.sh"
        check "the table of 10,000 VMs, $WIDTH pixels wide" page made_up table
    done
}

# What the console answers and signs, with the keyboard at desktop width, and with the mouse at phone width.
every_answer_in_both_widths() {
    local script
    for script in 45-previews 47-answers; do
        check "$script by keyboard, 1400 pixels wide" env WIDTH=1400 KEYBOARD=1 "$E2E/console/$script.sh"
        check "$script, 390 pixels wide" env WIDTH=390 "$E2E/console/$script.sh"
    done
}
