#!/usr/bin/env bash
# The portable agent runs on an emulated arm64 kernel. It joins simulated x86-64 hosts, leads them, and plans under seccomp.
# A snapshot gives the same moves on both architectures.
#
# needs: machines curl
# duration: 1200
# timeout: 7200
# runs: nightly
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/portable.sh"

# The downloads need the machine's network. The cluster then runs in a network of its own.
if [ $# = 0 ]; then
    "$REPO/deploy/install-packages" --profile arm64
    build_portable --arch arm64 --format deb
    root=$(unpacked_root minimal-arm64 bookworm arm64 busybox-static linux-image-cloud-arm64 tiny-initramfs socat tzdata \
        lib{curl4,jansson4,lz4-1,microhttpd12,protobuf-c1,seccomp2,smartcols1,sqlite3-0,stdc++6,uv1,yaml-0-2})
    check "the arm64 agent works" env "SKEIN_PORTABLE=$PORTABLE" "$E2E/isolate" "$0" "$root"
    exit
fi
root=$1
. "$E2E/lib/sim.sh"
CLUSTER=${PEOPLE%/*} NET=192.0.2

ip tuntap add arm mode tap
ip link set arm up
for n in 1 2; do ip address add $NET.$n/24 dev arm; done

# The cluster starts again on addresses that the emulated machine can reach. Emulation needs longer time limits.
sim up --hosts 3 --guests 12
sim agent kill
rm -r "$CLUSTER"/hosts/*/state
as_user sed -i -E "s/127\.[0-9]+\.0\./$NET./g; s/(election_timeout_ms =) 500/\1 5000/" "$CLUSTER"/hosts/*/agent.conf
as_user sed -i "s/^policies = {/& deadline_ms = 30000;/; s,$REPO/policies,/usr/share/skein/policies," "$CLUSTER/hosts/hv3/agent.conf"
socat TCP-LISTEN:7000,bind=$NET.1,fork "UNIX-CONNECT:$CLUSTER/world.sock" &
at_exit kill $!

make_initramfs() {
    local package
    mkdir -p "$WORK"/root/{dev,proc,sys,modules,"$CLUSTER"/hosts}
    for package in "$PORTABLE"/*_arm64.deb; do dpkg-deb -x "$package" "$WORK/root"; done
    (cd "$root" && cp -a --parents bin/busybox lib/ld-* {,usr/}lib/aarch64-linux-gnu/*.so* usr/bin/socat usr/share/zoneinfo "$WORK/root")
    find "$root/lib/modules" \( -name 'virtio*.ko' -o -name '*failover.ko' \) -exec cp -t "$WORK/root/modules" {} +
    cp -r "$CLUSTER/hosts/hv3" "$WORK/root/$CLUSTER/hosts"
    cat >"$WORK/root/init" <<END
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
for module in virtio_ring virtio virtio_mmio failover net_failover virtio_net; do insmod /modules/\$module.ko; done
ip link set lo up; ip link set eth0 up; ip address add $NET.3/24 dev eth0
socat UNIX-LISTEN:$CLUSTER/world.sock,fork TCP:$NET.1:7000 &
/usr/sbin/skein-agent -c $CLUSTER/hosts/hv3/agent.conf &
exec socat TCP-LISTEN:7001,fork EXEC:sh,nofork
END
    chmod +x "$WORK/root/init"
    (cd "$WORK/root" && find . | cpio --quiet -o -H newc) >"$WORK/initramfs"
}
make_initramfs
qemu-system-aarch64 -machine virt -cpu neoverse-n1 -m 1024 -nodefaults -display none -serial "file:$WORK/console" \
    -kernel "$root"/boot/vmlinuz-* -initrd "$WORK/initramfs" -append 'console=ttyAMA0 quiet cryptomgr.notests' \
    -netdev tap,id=net,ifname=arm,script=no,downscript=no -device virtio-net-device,netdev=net &
at_exit kill $!
at_exit tail -n 30 "$WORK/console"

on_arm() { socat -t 600 - TCP:$NET.3:7001 <<<"$1"; } # SCRIPT
has_started() { sleep 2 && on_arm "test -S $CLUSTER/hosts/hv3/agent.sock && uname -m" | has aarch64; }
wait_until 300 has_started
sim agent start hv1 hv2
echo hv1 >"$WORK/eye"

leads() { sleep 1 && [ "$(planner_now)" = hv3 ]; }
replace_leader() {
    local leader
    leader=$(planner_now)
    if [[ $leader = hv[12] ]]; then
        sim agent kill "$leader" # a clean stop would hand over to the other x86-64 host
        sleep 12 # two election timeouts
        sim agent start "$leader"
    fi
    leads
}
all_joined() { sleep 1 && grep 'this host is a voter' "$WORK/console" && guests_known 12; }
check "the arm64 agent joins the cluster" wait_until 60 all_joined
check "it leads the cluster" wait_until 60 replace_leader
check "all guests are known" wait_until 60 guests_known 12
snapshot=$(curl -fsS --unix-socket "$CLUSTER/hosts/hv1/agent.sock" http://localhost/v1/snapshot)

moves_of() { jq -ce '[.. | objects | select(.type? == "migrate") | [.vm, .from, .to]] | select(length > 0)'; }
plans_agree() { # OPTION...
    local here there
    here=$(skein plan make --snapshot - -o json "$@" <<<"$snapshot" | moves_of) || return 1
    there=$(on_arm "skein plan make --snapshot - -o json $* <<'END'"$'\n'"$snapshot"$'\nEND' | moves_of)
    diff <(echo "$here") <(echo "$there")
}
check "both architectures drain a host with the same moves" plans_agree --drain hv1
check "consolidation gives the same moves" plans_agree --mode consolidate
for example in hot-host:thermal_relief night:night_consolidation uneven:balance; do
    snapshot=$(<"$REPO/tests/lua/snapshots/${example%:*}.json")
    check "so does ${example#*:} on its example" plans_agree --policy "${example#*:}" --lua-ms 30000
done

# The worker runs a policy only after it has loaded its seccomp filter.
# shellcheck disable=SC2046 # several options
drains() {
    skein drain hv1 --yes $(as operator) && wait_until 40 plan_waits &&
        skein plan approve "$(<"$WORK/plan")" --yes --wait=180 $(as approver)
}
check "it plans and runs a drain" drains
check "with the drain policy" prints maintenance_drain skein plan list -o json
check "it still leads" leads
check "every guest runs once" all_guests_well
