# shellcheck shell=bash disable=SC2154 # package-portable sets work, sysroot and libdir
# bundle.sh - adds shared libraries and their licences to an installed tree, as libraries.txt directs.

LIBRARIES=deploy/portable/libraries.txt
PRIVATE=lib/skein/private
# The newest symbol versions of EL 9.
NEWEST_VERSIONS=(GLIBC_2.34 GLIBCXX_3.4.29 CXXABI_1.3.13)

elf_files() { # PATH...
    local file
    find "$@" -type f | sort | while read -r file; do
        if cmp -s -n 4 "$file" <(printf '\177ELF'); then echo "$file"; fi
    done
}

needed_by() { readelf -d "$@" | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p'; }
origin_of() { awk -v name="$1" '$1 == name { print $2 }' $LIBRARIES; }

# bundle_needs archive|package PREFIX FILE: copies what FILE needs, and what those libraries need.
bundle_needs() {
    local kind=$1 prefix=$2 name
    for name in $(needed_by "$3"); do
        [ ! -e "$prefix/$PRIVATE/$name" ] || continue
        case $kind:$(origin_of "$name") in
        *:system | package:host) continue ;;
        package:) fail 1 "${3##*/} needs $name; add it to $LIBRARIES" ;;
        esac
        install -D -m 644 "$libdir/$name" "$prefix/$PRIVATE/$name"
        bundle_needs "$kind" "$prefix" "$libdir/$name"
    done
}

check_symbol_versions() { # FILE
    local required allowed newest
    required=$(readelf -V "$1" | sed -n 's/.*Name: \([^ ]*\) .*Version:.*/\1/p')
    for allowed in "${NEWEST_VERSIONS[@]}"; do
        newest=$(printf '%s\n' "$required" "$allowed" | grep "^${allowed%_*}_" | sort -V | tail -n 1)
        [ "$newest" = "$allowed" ] || fail 1 "${1##*/} needs $newest, but the oldest supported system has $allowed"
    done
}

# list_components PREFIX FILE-NAME...: writes the list and the licences of the bundled libraries and of these compiled-in files.
list_components() {
    local prefix=$1 licences=$1/share/skein/licences name owner package version source source_version
    shift
    mkdir -p "$licences"
    cp -rL /usr/share/common-licenses "$licences" # to which Debian's copyright files refer
    {
        echo "# These components are from Debian 12. To get the source of one there, run: apt-get source SOURCE"
        echo "# libxml2 is rebuilt from that source, without ICU, compression and network access."
        printf '# FILE\tPACKAGE\tVERSION\tSOURCE\tLICENCE\n'
        for name in "$prefix/$PRIVATE"/* "$@"; do
            owner=$(awk -v name="${name##*/}" '$1 == name { print; exit }' "$work/owners")
            [ -n "$owner" ] || fail 1 "no package contains ${name##*/}"
            read -r name package version source source_version <<<"$owner"
            cp "$sysroot/usr/share/doc/$package/copyright" "$licences/$package"
            printf '%s\t%s\t%s\t%s\t%s\n' "$name" "$package" "$version" "$source=$source_version" "licences/$package"
        done
    } >"$prefix/share/skein/components.tsv"
}

bundle() { # archive|package PREFIX COMPILED-IN-FILE...
    local file
    elf_files "$2" | while read -r file; do bundle_needs "$1" "$2" "$file"; done
    elf_files "$2" | while read -r file; do check_symbol_versions "$file"; done
    list_components "${@:2}"
}

# debian_depends PATH...: prints the Depends field for the programs and libraries there.
debian_depends() {
    local files
    mapfile -t files < <(elf_files "$@")
    needed_by "${files[@]}" |
        awk 'NR == FNR { needed[$1]; next } $1 in needed && NF > 2 { $1 = $2 = ""; print substr($0, 2) }' - $LIBRARIES |
        sort -u | paste -sd,
}
