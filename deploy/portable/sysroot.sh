# shellcheck shell=bash disable=SC2154 # package-portable sets arch, triplet, work, sysroot and libdir
# sysroot.sh - Debian 12's libraries for one architecture, unpacked in a directory and adapted for a portable link.

# apt with its own state, so that it needs no privileges and does not change the machine's architectures.
sysroot_apt() {
    apt-get -qq -o "Dir::Etc::SourceList=$work/apt/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State=$work/apt" \
        -o Dir::State::status=/dev/null -o "Dir::Cache=$work/apt" -o "APT::Architecture=$arch" -o "APT::Architectures=$arch" \
        -o Acquire::Languages=none -o Debug::NoLocking=true -o "APT::Sandbox::User=$(id -un)" "$@"
}

sysroot_download() {
    local packages
    mkdir -p "$work"/apt/{lists,archives}/partial
    root_sources bookworm | sed 's,.*,[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] &,; s/.*/deb &\ndeb-src &/' \
        >"$work/apt/sources.list"
    [ -s "$work/apt/sources.list" ] || fail 3 "apt has no package lists of Debian 12; run apt-get update"
    mapfile -t packages < <(grep -oE '[a-z0-9.-]+-dev\b' deploy/debian/control)
    sysroot_apt update --error-on=any
    sysroot_apt install -y --download-only --no-install-recommends "${packages[@]}" libcurl4 libjs-dygraphs libstdc++-12-dev
    (cd "$work/apt" && sysroot_apt source --download-only libxml2)
}

# Also writes $work/owners, which has the line "FILE-NAME PACKAGE VERSION SOURCE-PACKAGE SOURCE-VERSION" for each file.
sysroot_unpack() {
    local package owner link
    mkdir -p "$sysroot/usr/lib"
    ln -s usr/lib "$sysroot/lib"
    for package in "$work"/apt/archives/*.deb; do
        # Large packages that the link does not use: interpreters, sanitizers, and ICU.
        [[ ! ${package##*/} =~ ^(lib)?(perl|python|icu|(a|hwa|l|t|ub)san) ]] || continue
        # shellcheck disable=SC2016 # fields of dpkg
        owner=$(dpkg-deb -W --showformat '${Package} ${Version} ${source:Package} ${source:Version}' "$package")
        dpkg-deb --fsys-tarfile "$package" | tar -xvf - --keep-directory-symlink -C "$sysroot" | sed "/\/$/d; s,.*/,,; s/$/ $owner/"
    done >"$work/owners"
    find "$sysroot" -type l -lname '/*' | while read -r link; do
        ln -sfnr "$sysroot$(readlink "$link")" "$link"
    done
}

# Every distribution has libcurl.so.4, but only Debian's and Ubuntu's have symbol versions. Linking against a stub without
# versions lets the programs use the host's libcurl, with its CA certificates and security updates.
sysroot_adapt_curl() {
    rm -f "$libdir/libcurl.so"
    "$triplet-nm" -D --defined-only "$libdir/libcurl.so.4" | sed -n 's/.* T \(curl_[a-z_]*\).*/void \1(void) {}/p' |
        "$triplet-gcc" -shared -fPIC -Wl,-soname,libcurl.so.4 -x c - -o "$libdir/libcurl.so"
}

# Debian's libzmq.so needs a newer libstdc++ than EL 9 has, and a private libstdc++ would also replace that of the host's libvirt.
sysroot_adapt_zmq() {
    rm -f "$libdir/libzmq.so"
    echo "INPUT(libzmq.a ../gcc/$triplet/12/libstdc++.a -lbsd -lsodium -lpgm -lnorm -l:libgssapi_krb5.so.2)" >"$libdir/libzmq.so"
}

# A host's libvirt uses libxml2.so.2 or libxml2.so.16, whose symbols a private shared copy would replace, so the link is static.
# The archive's own libvirt gets a shared copy. Debian's build is unsuitable for both, because its ICU needs glibc 2.36.
sysroot_adapt_xml() {
    local source=$work/libxml2
    rm -rf "$source" "$libdir"/libxml2.*
    dpkg-source --no-check --no-copy -x "$work"/apt/libxml2_*.dsc "$source" # apt has verified the files
    cmake -S "$source" -B "$source/build" "${toolchain[@]}" -DBUILD_SHARED_LIBS=OFF -DCMAKE_POSITION_INDEPENDENT_CODE=ON \
        -DLIBXML2_WITH_{FTP,HTTP,ICU,LZMA,MODULES,PROGRAMS,PYTHON,TESTS,ZLIB}=OFF
    cmake --build "$source/build"
    cp "$source/build/libxml2.a" "$libdir"
    cp "$source/build/libxml/xmlversion.h" "$sysroot/usr/include/libxml2/libxml"
    "$triplet-gcc" -shared -s -Wl,-z,relro,-z,now,-soname,libxml2.so.2 "-Wl,--version-script=$source/libxml2.syms" \
        -Wl,--whole-archive "$libdir/libxml2.a" -Wl,--no-whole-archive -lm -o "$libdir/libxml2.so.2"
}

sysroot_make() {
    if [ ! -e "$work/unpacked" ]; then
        rm -rf "$sysroot" "$work/apt"
        sysroot_download
        sysroot_unpack
        touch "$work/unpacked"
    fi
    if [ ! -e "$work/adapted" ]; then
        sysroot_adapt_curl
        sysroot_adapt_zmq
        sysroot_adapt_xml
        touch "$work/adapted"
    fi
}
