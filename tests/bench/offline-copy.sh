#!/usr/bin/env bash
# Moves a shut-off VM with a sparse disk between two lab hosts, and copies the same disk with rsync --sparse over SSH.
# Prints the elapsed time, the CPU time and the peak memory of both. Run it as root.
#
# usage: offline-copy.sh [DATA_MIB [DISK_GIB [MBIT]]]    (default: 1024 MiB of random data, spread over 20 GiB, on an unlimited link)
#
# `offline-copy.sh 2048 2 200` checks that a full disk crosses a slow link only once.
# Skein's time lasts from the request until the plan has ended. Its CPU time is that of its programs and libvirtd on both hosts.
# shellcheck disable=SC2046,SC2016 # `as` prints several words; the hosts' shells expand their scripts
set -eu
. "$(dirname "$0")/../e2e/lib/lib.sh"
. "$(dirname "$0")/../e2e/lib/lab.sh"
. "$(dirname "$0")/../e2e/lib/mesh.sh"

DATA_MIB=${1:-1024} DISK_GIB=${2:-20} MBIT=${3-}
DISK=/var/lib/libvirt/images/cold.raw
EXTENT_MIB=8

agents_of_own 2
on() { lab exec "$1" bash -ec "$2"; }

# Installing the server would open this machine to its network, so it is only unpacked, and listens inside the lab.
start_sshd() {
    local keys=/run/bench-ssh
    (cd "$WORK" && apt-get -qq -o APT::Sandbox::User=root download openssh-server)
    dpkg-deb --fsys-tarfile "$WORK"/openssh-server_*.deb | on hv2 "mkdir -p $keys /run/sshd; tar -xC $keys"
    ssh-keygen -q -t ed25519 -N '' -f "$WORK/key"
    on hv1 "mkdir $keys; umask 077; cat >$keys/key" <"$WORK/key"
    on hv2 "umask 077; cat >$keys/key; ssh-keygen -yf $keys/key >$keys/key.pub
        printf '%s\n' 'root:*:0:0::/:/bin/sh' 'sshd:*:65532:65534::/:/bin/false' >$keys/passwd
        unshare --mount sh -c 'mount --bind $keys/passwd /etc/passwd && $keys/usr/sbin/sshd -f /dev/null -h $keys/key \
            -o AuthorizedKeysFile=$keys/key.pub -o StrictModes=no -o PidFile=none'" <"$WORK/key"
    SSH="ssh -F none -i $keys/key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=error"
}

# cpu_ms NAMES: the CPU time of these programs on both hosts, including their children that have ended
cpu_ms() {
    local host
    for host in hv1 hv2; do on $host "for pid in \$(pgrep -x '$1'); do cat /proc/\$pid/stat; done"; done |
        awk -v tick="$(getconf CLK_TCK)" '{ sum += $14 + $15 + $16 + $17 } END { print int(sum * 1000 / tick) }'
}
peak_mib() { # HOST NAMES: the sum of these programs' peaks
    on "$1" "for pid in \$(pgrep -x '$2'); do cat /proc/\$pid/status; done" | awk '/^VmHWM/ { sum += $2 } END { print int(sum / 1024) }'
}
link_mib() { # sent and received by the source
    on hv1 'cat /proc/net/dev' | awk 'NR > 2 && $1 != "lo:" { sum += $2 + $10 } END { print int(sum / 1048576) }'
}
peaks() { echo "Skein on the source $(peak_mib hv1 'skein-.*'), the destination's libvirtd $(peak_mib hv2 libvirtd)"; }
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }

start_sshd
extents=$((DATA_MIB / EXTENT_MIB))
on hv1 "truncate -s ${DISK_GIB}G $DISK; head -c ${EXTENT_MIB}M /dev/urandom >/run/extent
    for ((i = 0; i < $extents; i++)); do
        dd if=/run/extent of=$DISK bs=1M seek=\$((i * $DISK_GIB * 1024 / $extents)) conv=notrunc status=none
    done; sync $DISK"
lab guest add cold --host hv1 --memory 64 --disk none >/dev/null
virsh_on hv1 "destroy cold; attach-disk cold $DISK vda --config"

for host in ${MBIT:+hv1 hv2}; do lab link "$host" "${MBIT}mbit"; done

cpu=$(cpu_ms sshd) began=$(now_ms)
client_s=$(on hv1 "TIMEFORMAT='%U %S'; time rsync --sparse -e '$SSH' $DISK hv2:$DISK" 2>&1)
on hv2 "sync $DISK" # Skein also waits for that
rsync_ms=$(($(now_ms) - began))
rsync_cpu_ms=$(($(cpu_ms sshd) - cpu + $(awk '{ print int(($1 + $2) * 1000) }' <<<"$client_s")))
on hv2 "rm $DISK"
wait_until 60 eval 'skein_on hv1 drain --dry-run --include-shut-off hv1 2>&1 | has "cold moves"'

DAEMONS='skein-.*|libvirtd'
before=$(peaks) link=$(link_mib) cpu=$(cpu_ms "$DAEMONS") began=$(now_ms)
plan=$(skein_on hv1 migrate -o json --copy-storage cold hv2 $(as operator) 2>/dev/null | jq -r .plan)
skein_on hv1 plan approve "$plan" --yes --wait=3600 $(as approver) >/dev/null
skein_ms=$(($(now_ms) - began)) skein_cpu_ms=$(($(cpu_ms "$DAEMONS") - cpu))

echo "$DATA_MIB MiB of data in $DISK_GIB GiB; the copy occupies $(on hv2 "du -m $DISK | cut -f1") MiB"
echo "rsync: $rsync_ms ms, CPU $rsync_cpu_ms ms"
link=$(($(link_mib) - link))
echo "Skein: $skein_ms ms, CPU $skein_cpu_ms ms, $link MiB on the link"
echo "peak memory in MiB before the copy: $before; after it: $(peaks)"
echo "ratio: $((skein_ms * 100 / rsync_ms)) %, CPU $((skein_cpu_ms * 100 / rsync_cpu_ms)) %"
check "the data cross the link once" test "$link" -le $((DATA_MIB * 115 / 100))
limit=150
[ -z "$MBIT" ] || limit=110
check "Skein takes at most $limit % of the time of rsync" test $((skein_ms * 100)) -le $((rsync_ms * limit))
