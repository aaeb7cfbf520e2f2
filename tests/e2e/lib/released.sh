# shellcheck shell=bash
# released.sh - the released versions, for upgrade tests. Each version is built once from its commit, and cached.
#
#   SKEIN_RELEASE    The selected release: "last" (the default), "unsupported" or a version.
#               The unsupported release is the newest one from which no rolling upgrade is possible.
#   released    Set `old` to a directory with the selected version's Debian packages, and its programs in bin.
#               Exit with 77 if this clone lacks the commit. SKEIN_RELEASED names an existing directory to use instead.
declare -A RELEASES=([0.1.0]=7271ced4fb7653080e2bd32f3316526f60fc995b [0.2.0]=1881526b42c479d27362cf454ff22b726d9ad5df
    [0.3.0]=779055b622e71433b680d55ac19cc713f37641f6 [0.4.0]=50ff3ea9c50941e7cf9115338ffc4c8fc0ed28c3
    [0.5.0]=5a1add15d90e770b578a7c2df65659563e52156d [0.6.0]=572680ced622001bfa2b755cb96dd94c79e96a1f
    [0.7.0]=c4ab298f4eabf4a64e84320fe69096fd21856c32)
RELEASES[last]=${RELEASES[0.7.0]}
RELEASES[unsupported]=${RELEASES[0.6.0]}
RELEASED=${RELEASES[${SKEIN_RELEASE:-last}]}

# No test measures these programs, so the build saves time with Ninja, precompiled headers, fast compression and no optimisation.
released_build() { # REPO WORK
    local package
    mkdir "$2/skein" "$2/made" "$2/made/bin"
    git -C "$1" archive "$RELEASED" | tar -x -C "$2/skein" &&
        mv "$2/skein/deploy/debian" "$2/skein/debian" &&
        sed -i 's/--buildsystem=cmake /--buildsystem=cmake+ninja /' "$2/skein/debian/rules" &&
        cat "$1/tests/lib/precompiled.cmake" >>"$2/skein/CMakeLists.txt" &&
        (cd "$2/skein" && DEB_BUILD_OPTIONS="noopt nostrip" DEB_CFLAGS_STRIP=-g \
            DPKG_DEB_COMPRESSOR_TYPE=gzip DPKG_DEB_COMPRESSOR_LEVEL=1 \
            "$1/tests/lib/background" 5 dpkg-buildpackage -b -us -uc "-j$(nproc)") || return 1
    for package in "$2"/*.deb; do dpkg -x "$package" "$2/root"; done
    mv "$2"/*.deb "$2/made" && mv "$2"/root/usr/{bin,sbin}/* "$2/made/bin" && mv "$2/root/usr/lib" "$2/made"
}

released() {
    local repo cache work
    old=${SKEIN_RELEASED-}
    [ -z "$old" ] || return 0
    repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
    cache=/var/tmp/skein-released.$(id -u)
    old=$cache/packages-$RELEASED
    [ ! -e "$old" ] || return 0
    git -C "$repo" cat-file -e "$RELEASED^{commit}" 2>/dev/null ||
        { echo "this clone has no commit $RELEASED (git fetch --unshallow)" && exit 77; }
    mkdir -p "$cache" && [ -O "$cache" ] && [ ! -L "$cache" ] || { echo "$cache is not ours" >&2 && exit 1; }
    (
        flock 9 # two tests may want it at once
        [ ! -e "$old" ] || exit 0
        echo "# building $RELEASED into $old"
        work=$(mktemp -d "$cache/work.XXXXXX")
        trap 'rm -rf "$work"' EXIT
        released_build "$repo" "$work" >"$work/log" 2>&1 || { tail -n 20 "$work/log" && exit 1; }
        chmod -R a+rX "$work/made"
        mv "$work/made" "$old"
    ) 9>"$old.lock" || exit 1
}
