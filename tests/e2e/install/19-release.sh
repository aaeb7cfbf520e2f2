#!/usr/bin/env bash
# deploy/release publishes a signed apt repository. A workstation installs Skein from the repository, skein setup installs
# the hosts from it, and the cluster migrates a VM. The nightly form builds a tagged commit twice and compares the packages.
#
# needs: machines gpg
# duration: 150
# timeout: 7200
# covers: deploy/release deploy/spdx deploy/version deploy/package agent/ctl/setup/fleet_packages.c
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/guide.sh"

HOSTS="hv1 hv2"
SITE=$WORK/site
desk() { on desk timeout --foreground 400 bash -ec "cd /root; $1"; }
terminal() { desk "${1//https:\/\/apt.example.org/http://192.0.2.101:8080}"; }
open_pages install/19-release.sh how-to/install.md

export GNUPGHOME=$WORK/gnupg
mkdir -m 700 "$GNUPGHOME"
at_exit gpgconf --kill gpg-agent
for name in release other; do gpg -q --batch --passphrase '' --quick-generate-key "$name@example.org" ed25519 sign; done

git clone -q "$REPO" "$WORK/clone"
version() { "$WORK/clone/deploy/version"; }
check "a development version names its commit" prints "+$(git -C "$WORK/clone" rev-parse --short=8 HEAD)" version
development=$(version)
git -C "$WORK/clone" tag -f "v${development%%~*}"
tagged=$(version)
check "a tagged commit has the release's version" test "$tagged" = "${development%%~*}"
check "the release is newer than its development versions" dpkg --compare-versions "$development" lt "$tagged"
echo >>"$WORK/clone/README.md"
check "a modified tree is no release" test "$(version)" = "$development.modified"

if [ "${SKEIN_TEST_FORM-}" = nightly ]; then
    release() { "$WORK/clone/deploy/release" --check --out "$SITE" "$@"; }
else
    release() { "$REPO/deploy/release" --check --out "$SITE" --built "${SKEIN_BUILD:-$REPO/build}" "$@"; }
fi
check "an unknown key is refused" exits 1 release --key missing@example.org
check "two builds are identical" prints "both builds are identical" release --key release@example.org
check "an existing release is not overwritten" exits 1 release --key release@example.org
check "the checksums are signed and correct" env -C "$SITE" sh -c 'gpg --verify SHA256SUMS.asc && sha256sum -c SHA256SUMS'
describes_packages() {
    jq -e --arg sum "$(sha256sum "$SITE"/pool/*/skein-agent_*.deb | cut -d' ' -f1)" '
        [.SPDXID, .packages[].SPDXID] as $ids | ($ids | unique | length) == ($ids | length) and
        [.relationships[] | .spdxElementId, .relatedSpdxElement] - $ids == [] and
        any(.packages[]; .name == "skein-agent" and .checksums[0].checksumValue == $sum) and
        any(.packages[]; .name == "libvirt-dev" and .versionInfo != null)' "$SITE"/*.spdx.json
}
check "the SPDX document describes the packages and their build" describes_packages

# shellcheck disable=SC2086 # words
check "machines start" machines up desk $HOSTS
# The machines reach no Debian mirror, so they receive the dependencies and a web server in advance.
dependencies() {
    local depends
    depends=$(for package in "$SITE"/pool/*/skein{,-agent}_*.deb; do dpkg-deb -f "$package" Depends Recommends; done |
        sed 's/^[A-Za-z]*: //; s/^skein ([^)]*), //' | paste -sd,)
    machines net "$1" apt-get satisfy -qq -y "$depends" busybox
    on "$1" sh -c 'rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*'
}
check "they have Skein's dependencies" together "desk $HOSTS" dependencies
tar -C "$WORK" --transform 's/^site/skein/' -cf - site | on desk tar -C /srv -xf -
gpg --armor --export other@example.org | on desk sh -c 'cat >/root/other.asc'
gpg --armor --export-secret-keys other@example.org | on desk sh -c 'cat >/root/secret.asc'
desk 'cp /srv/skein/skein.asc .'
on desk systemd-run --quiet --unit repository busybox httpd -f -p 192.0.2.101:8080 -h /srv
check "the workstation installs Skein with apt" wait_until 10 step "apt install -y skein"
check "the program has the package's version" desk '[ "$(skein version)" = "skein $(dpkg-query -Wf "\${Version}" skein)" ]'

refused() { fails terminal "skein setup --yes --repository https://apt.example.org/skein --repository-key $1 $HOSTS 2>&1"; }
check "a private key is refused" prints "only a public key" refused secret.asc
check "another key installs nothing" prints "cannot install Skein from" refused other.asc
check "and leaves no apt source" on hv1 sh -c '[ -z "$(ls /etc/apt/sources.list.d)" ] && ! dpkg -s skein'
desk 'sed -i "s/$/\r/" skein.asc' # as saved on Windows
check "a guest runs on hv1" machines guest hv1 web1
terminal() { desk "${1//https:\/\/apt.example.org/http://192.0.2.101:8080} --yes"; }
check "skein setup installs the hosts from the repository" prints "hosts    2 up" step "skein setup --cluster dc1 --repository"
check "the cluster migrates the guest" wait_until 20 desk "skein migrate --yes --wait=90 web1 hv2"
check "the guest runs on hv2" runs hv2 web1
