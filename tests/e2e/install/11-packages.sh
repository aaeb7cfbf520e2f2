#!/usr/bin/env bash
# The Debian packages as people build them, without a complaint of lintian's. 12-handbook.sh installs and uses them.
#
# needs: machines lintian
# duration: 240
# timeout: 1800
# covers: deploy/debian/ deploy/package deploy/CMakeLists.txt deploy/man/
set -eu
. "$(dirname "$0")/../lib/lib.sh"

check "packages are built, and lintian finds nothing" "$REPO/deploy/package" --lint --out "$WORK/packages"
check "they have the programs, their unit and the policies" eval 'dpkg -c "$WORK"/packages/skein-agent_*.deb | has "/lib/systemd/system/skein-agent.service" &&
    dpkg -c "$WORK"/packages/skein-agent_*.deb | has "/usr/sbin/skein-agent" && dpkg -c "$WORK"/packages/skein_*.deb | has "thermal_relief.lua"'
# A laptop has no agent: what asks libvirt there comes with the commands.
needs_libvirtd() { dpkg-deb --field "$WORK"/packages/skein-agent_*.deb Depends Recommends | has -E 'libvirt-daemon(-system)?( |,|$)'; }
check "the agent's package does not install libvirtd" fails needs_libvirtd
check "a survey needs the commands' package only" eval 'dpkg -c "$WORK"/packages/skein_*.deb | has "/usr/lib/skein/skein-libvirt.so"'
manual_has() { dpkg-deb --fsys-tarfile "$WORK"/packages/skein_*.deb | tar -xO "./usr/share/doc/skein/html/$1" | has "$2"; }
check "the package has the manual" manual_has index.html search/search_index.js
check "and its search index" manual_has search/search_index.js host-passthrough
