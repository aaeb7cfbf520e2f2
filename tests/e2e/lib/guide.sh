# shellcheck shell=bash
# guide.sh - runs the command blocks of tutorials and how-to guides as they are written. Source lib.sh first.
#
#   open_pages TEST PAGE...   selects the blocks that pages below docs/ assign to tests/e2e/TEST (see handbook.awk)
#   step WORDS                runs the next block, which must contain WORDS; a block that fails stays the next one
#   all_steps_run             true if no block is left
#   lua_files PAGE DIRECTORY  saves the page's Lua blocks that start with "-- file: NAME"
#
# The test defines `terminal SCRIPT`, which runs a bash script where the reader would type it.

open_pages() {
    rm -rf "$WORK/blocks"
    mkdir "$WORK/blocks"
    (cd "$REPO/docs" && awk -v OUT="$WORK/blocks" -v TEST="$1" -f "$E2E/lib/handbook.awk" "${@:2}")
    echo 1 >"$WORK/step" # a file, because each check runs in a subshell
    : >"$WORK/exports"
}

next_block() { printf '%s/blocks/%03d' "$WORK" "$(cat "$WORK/step")"; }
all_steps_run() { [ "$(cat "$WORK/step")" -gt 1 ] && [ ! -e "$(next_block)" ]; }

# Prints a block as a script, with the variables of earlier blocks, and with the IDs that a reader would look up.
as_typed() {
    cat "$WORK/exports" - <<'END'
set -e
newest_plan() { skein plan list -o json | jq -r '.plans | max_by(.made_at).id'; }
newest_order() { skein order list -o json | jq -r '.orders[-1].id'; }
waiting_plan() {
    for _ in $(seq 120); do
        skein plan list | awk '$2 == "PENDING_APPROVAL" { id = $1 } END { if (id == "") exit 1; print id }' && return
        sleep 0.5
    done
}
END
    # skein doctor exits with 1 if it has a finding, such as a test machine without NTP.
    # shellcheck disable=SC2016 # expanded by the script
    tail -n +2 "$1" | sed -e '/approve PLAN/s/PLAN/$(waiting_plan)/' -e 's/\bPLAN\b/$(newest_plan)/' \
        -e 's/^skein doctor[^#]*/& || [ $? = 1 ] /' -e 's/\bORDER\b/$(newest_order)/' -e "s/\bSERIAL\b/${SERIAL-}/" \
        -e "s#/usr/share/skein/policies#$REPO/policies#"
}

step() {
    local file
    file=$(next_block)
    cat "$file"
    grep -qF -- "$1" "$file" || { echo "the next block of the page does not contain: $1" && return 1; }
    terminal "$(as_typed "$file")" </dev/null
    grep '^export ' "$file" >>"$WORK/exports" || :
    echo $(($(cat "$WORK/step") + 1)) >"$WORK/step"
}

lua_files() { awk -v OUT="$2" -f "$E2E/lib/lua-files.awk" "$REPO/docs/$1"; }
