# previous.sh - keeps the packages that a build replaces, because a downgrade needs them.

# keep_previous FILE...: moves each file that exists into the subdirectory "previous" beside it.
keep_previous() {
    local file
    for file in "$@"; do
        [ -e "$file" ] || continue
        mkdir -p "${file%/*}/previous"
        mv -f "$file" "${file%/*}/previous"
    done
}
