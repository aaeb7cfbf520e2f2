#!/usr/bin/env bash
# 45-previews.sh and 47-answers.sh in Firefox, by keyboard at desktop width and with the mouse at phone width.
#
# needs: simulated browser firefox
# duration: 520
# timeout: 2400
# covers: tests/page/browser.mjs agent/console/page/dom.js agent/console/page/forms.js agent/console/page/style.css
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/page.sh"

FIREFOX=$(command -v firefox-esr || command -v firefox) || skip_test "there is no Firefox"
export FIREFOX
every_answer_in_both_widths
