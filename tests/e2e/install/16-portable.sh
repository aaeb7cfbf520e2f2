#!/usr/bin/env bash
# The portable archive surveys hosts over SSH from Debian testing and from AlmaLinux's glibc, as an ordinary user.
# It then sets up Debian 12 and 13 with the same portable .deb, and a guest migrates between them.
#
# needs: machines micromamba
# duration: 1200
# timeout: 7200
# runs: nightly
# shellcheck disable=SC2016 # the machines' variables
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/machines.sh"
. "$E2E/lib/portable.sh"

build_portable --arch amd64 --format archive --format deb
testing=$(unpacked_root minimal-testing testing amd64 base-files dash openssh-client tzdata)
micromamba create -q -y -p "$WORK/alma" --override-channels -c conda-forge sysroot_linux-64=2.34 libgcc
machines up hv1
machines up --suite trixie hv2
machines guest hv1 web1

on hv1 mkdir -p /root/{packages/portable,testing/opt/{skein,alma}}
tar -C "$PORTABLE" -cf - . | on hv1 tar -C /root/packages/portable -xf -
tar -C "$testing" -cf - . | on hv1 tar -C /root/testing -xf -
on hv1 sh -ec 'cd /root/testing
    tar -C opt/skein --strip-components 1 -xf ../packages/portable/skein-*-linux-x86_64.tar.gz
    echo anna:x:1000:1000::/home:/bin/sh >etc/passwd
    cp /etc/hosts etc
    cp -r /root/.ssh home
    chown -R 1000 home
    mount --rbind /dev dev
    mount -t proc proc proc'

skein_as_user() { on hv1 env HOME=/home chroot --userspec 1000:1000 /root/testing /opt/skein/bin/skein "$@"; }
surveys() {
    skein_as_user survey --timeout 60 root@hv1 root@hv2 --save /home/fleet.json -o json |
        jq -e '[.hosts[].libvirt | strings] as $versions | ($versions | unique | length) == 2 and .vms[0].name == "web1"'
}
check_archive() { # SYSTEM
    check "on $1, the archive surveys both hosts" surveys
    check "it tests a policy" skein_as_user policy test /opt/skein/share/skein/policies/spread_ha.lua
    on hv1 sh -ec 'cd /root/testing/home; mkdir -p trace; cp fleet.json "trace/$(date +%s).json"'
}
check_archive "Debian testing"

# ssh needs the newer glibc, so only Skein gets AlmaLinux's: its loader replaces the system's, and its libraries come first.
glibc=$WORK/alma/x86_64-conda-linux-gnu/sysroot/lib64
tar -chf - -C "$glibc" ld-linux-x86-64.so.2 lib{c.so.6,m.so.6,dl.so.2,pthread.so.0,resolv.so.2} -C "$WORK/alma/lib" libgcc_s.so.1 |
    on hv1 tar -C /root/testing/opt/alma -xf -
on hv1 sh -ec 'cd /root/testing
    cp --remove-destination opt/alma/* usr/lib64
    cp opt/alma/lib* opt/skein/lib/skein/private
    mv usr/bin/ssh usr/bin/ssh.real
    echo "#!/usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2 /bin/dash" >usr/bin/ssh
    echo "exec /usr/lib/x86_64-linux-gnu/ld-linux-x86-64.so.2 /usr/bin/ssh.real \"\$@\"" >>usr/bin/ssh
    chmod +x usr/bin/ssh'
check "the loader is that of glibc 2.34" prints 2.34 on hv1 chroot /root/testing /lib64/ld-linux-x86-64.so.2 --version
check_archive "AlmaLinux's glibc"
check "it runs a backtest on the two surveys" skein_as_user policy backtest balance --trace /home/trace

# The machines have no mirror during the setup, so apt downloads the dependencies beforehand.
download_dependencies() {
    (cd "$PORTABLE" && tar -cf - ./*_amd64.deb) | on "$1" tar -C /root -xf -
    apt_install "$1" "--download-only ./skein_*.deb ./skein-agent_*.deb"
}
check "both releases have the packages' dependencies" together "hv1 hv2" download_dependencies
desk() { on hv1 bash -c "cd /root; $1"; }
desk 'mkdir archive && tar -C archive --strip-components 1 -xf packages/portable/skein-*-linux-x86_64.tar.gz'
desk 'mkdir packages/13 && touch packages/{13,portable}/skein{,-agent}_1_riscv64.deb'
check "the setup installs the packages of the hosts' architecture" \
    prints "2 up" desk 'archive/bin/skein setup --cluster dc1 --packages packages --yes hv1 hv2'
check "the guest migrates from Debian 12 to 13" wait_until 30 desk 'skein migrate --yes --wait=120 web1 hv2'
check "and runs there" wait_until 10 beats hv2 web1

loads() { on hv2 sh -c 'cat "/proc/$(systemctl show -P MainPID "$1")/maps"' - "$1" | has "$2"; } # UNIT PATH
check "libvirt is the host's own" loads skein-hostd /usr/lib/x86_64-linux-gnu/libvirt.so
check "GnuTLS is the host's own" loads skein-agent /usr/lib/x86_64-linux-gnu/libgnutls.so
check "libraft is private" loads skein-agent /usr/lib/skein/private/libraft.so
check "each private library has a licence" on hv2 sh -ec 'cd /usr/share/skein
    for name in $(ls /usr/lib/skein/private); do test -s "$(grep "^$name" components.tsv | cut -f 5)"; done'
