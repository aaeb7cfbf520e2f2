# shellcheck shell=bash
# portable.sh - the artefacts of deploy/package-portable, for tests. Source lib.sh first.
#
# SKEIN_PORTABLE names a directory that already has them. Otherwise the tests share one incremental build.
PORTABLE=${SKEIN_PORTABLE:-$WORK/portable}

build_portable() { # OPTION...
    [ -n "${SKEIN_PORTABLE-}" ] ||
        "$REPO/deploy/package-portable" --work "${SKEIN_BUILD:-$REPO/build}/portable-tests" --out "$PORTABLE" "$@"
}

# unpacked_root NAME SUITE ARCHITECTURE PACKAGE...: prints a cached directory with these packages and their dependencies.
# No script of a package runs, so it works for any architecture.
unpacked_root() (
    # shellcheck source=deploy/labs/shared.d/root.sh
    . "$REPO/deploy/labs/shared.d/root.sh"
    # shellcheck source=deploy/portable/sysroot.sh
    . "$REPO/deploy/portable/sysroot.sh"
    set -e
    # shellcheck disable=SC2034 # for sysroot_apt
    work=$ROOTS/$1 arch=$3
    if [ "$(cat "$work/ready" 2>/dev/null)" != "$*" ]; then
        rm -rf --one-file-system "$work"
        mkdir -p "$work"/apt/{lists,archives}/partial
        root_sources "$2" | sed -n "s,.* $2 main$,deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] &,p" >"$work/apt/sources.list"
        sysroot_apt update
        sysroot_apt install -y --download-only --no-install-recommends "${@:4}"
        for package in "$work"/apt/archives/*.deb; do dpkg-deb -x "$package" "$work/root"; done
        rm -r "$work/apt"
        echo "$*" >"$work/ready"
    fi >&2
    echo "$work/root"
)
