#!/usr/bin/env bash
# A site drain on real libvirt: two sites of two hosts, a round-trip time of 40 ms, a budget of 100 Mbit/s, and twelve guests
# that write to local disks. The duration is compared with the data and with the forecast. Four more guests then move while
# the link is cut and the leader is killed. Nightly only.
#
# needs: lab
# duration: 900
# timeout: 3000
# runs: nightly
# shellcheck disable=SC2046,SC2016 # `as` prints several words; eval expands its argument
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$E2E/lib/lab.sh"
# shellcheck source=tests/e2e/lib/mesh.sh
. "$E2E/lib/mesh.sh"

IMAGES=/var/lib/libvirt/images GUESTS=${GUESTS:-12} DISK_MIB=${DISK_MIB:-256} ROUND_TRIP_MS=${ROUND_TRIP_MS:-40} BUDGET_MBIT=100
ALL_GUESTS=$((GUESTS + 4))
agents_of_own 4
LAB_STATE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB
read -r lab_pid _ <"$LAB_STATE/init"
in_net() { nsenter -t "$lab_pid" -n "$@"; }
skein() { skein_on hv3 "$@"; }

# delay_network BRIDGE PORT_PREFIX: hv3 and hv4 move to a second bridge, half a round trip away. The link is not throttled, so
# that any traffic beyond the budget shows.
delay_network() {
    in_net ip -batch - <<END
link add name far-$2 up type bridge
tuntap add dev near-$2 mode tap
tuntap add dev tap-$2 mode tap
link set near-$2 master $1 txqueuelen 10000 up
link set tap-$2 master far-$2 txqueuelen 10000 up
link set $2-hv3 master far-$2
link set $2-hv4 master far-$2
END
    nsenter -t "$lab_pid" -n "${SKEIN_BUILD:-$REPO/build}/tests/delay-line" "near-$2" "tap-$2" $((ROUND_TRIP_MS / 2)) &
    at_exit kill $!
}
set_link() { for prefix in mesh mig; do in_net ip link set "tap-$prefix" "$1"; done; }

# add_guest N: its disk holds random data after the 4 KiB that the guest writes. The disk of g3 also has a hole of 1 GiB, and g4
# has a small second disk.
add_guest() {
    local name=g$1 host=hv$(($1 % 2 + 1))
    lab guest add "$name" --host "$host" --memory 64 --wset 16 --witness
    virsh_on "$host" blockresize "$name" vda "${DISK_MIB}M"
    dd if=/dev/urandom of="$LAB_STATE/shared/$name.raw" bs=1M seek=1 count=$((DISK_MIB - 1)) conv=notrunc status=none
    virsh_on "$host" blockcopy "$name" vda "$IMAGES/$name.raw" --format raw --transient-job --wait --pivot
    rm "$LAB_STATE/shared/$name.raw"
    [ "$name" != g3 ] || virsh_on "$host" blockresize "$name" vda "$((DISK_MIB + 1024))M"
    if [ "$name" = g4 ]; then
        lab exec "$host" dd if=/dev/urandom of="$IMAGES/$name.second" bs=1M count=8 status=none
        virsh_on "$host" attach-disk "$name" "$IMAGES/$name.second" vdb --subdriver raw --cache none --live
    fi
    data_digest "$name" "$host" >"$WORK/$name.digest"
}
add_guests() { for n in $(seq "$1" "$2"); do add_guest "$n" >/dev/null; done; }
data_digest() { lab exec "$2" sh -c "tail -q -c +4097 $IMAGES/$1.* | cksum"; }
host_of() { lab guest list | awk -v name="$1" '$1 == name { print $2 }'; }

# A guest appends a line to its disk if it restarts, or if the disk has lost its latest write.
arrived_intact() {
    local n host
    for n in $(seq "$1"); do
        host=$(host_of "g$n")
        echo "g$n is on $host"
        [[ $host == hv[34] ]] && [ "$(data_digest "g$n" "$host")" = "$(cat "$WORK/g$n.digest")" ] &&
            [ "$(lab exec "$host" head -c 4096 "$IMAGES/g$n.raw" | tr -d '\0' | wc -l)" = 1 ] && wait_until 10 beats_on "g$n" || return 1
    done
}

# Each sample has the time before, the bytes with all headers, and the time after. A queueing discipline counts a packet when the
# packet enters the link; the interface counts it only when the delaying process gets the CPU.
sample_link() {
    exec nsenter -t "$lab_pid" -n bash -c 'while sleep 0.25; do
        before=$EPOCHREALTIME
        [[ $(tc -s qdisc show dev near-mig) =~ Sent\ ([0-9]+) ]] && echo "$before ${BASH_REMATCH[1]} $EPOCHREALTIME"
    done'
}
peak_mbit() { # over all intervals of one to two seconds
    awk '{ before[NR] = $1; bytes[NR] = $2
        for (i = NR - 1; i > 0 && $3 - before[i] < 2; i--)
            if ($3 - before[i] >= 1 && (rate = ($2 - bytes[i]) * 8e-6 / ($3 - before[i])) > peak) peak = rate
        } END { printf "%.1f\n", peak }' "$WORK/samples"
}
idle_gaps() { # the periods of 0.5 s or more since TIME in which the link carried less than a tenth of its budget
    awk -v since="$1" -v budget=$BUDGET_MBIT '
        function end_gap() { if (gap >= 0.5) printf "%.1f s ", gap; gap = 0 }
        NR > 1 && $1 > since { if (($2 - bytes) * 8e-6 / ($1 - time) < budget / 10) gap += $1 - time; else end_gap() }
        { time = $1; bytes = $2 } END { end_gap() }' "$WORK/samples"
}
link_mib() { awk 'END { print int($2 / 1048576) }' "$WORK/samples"; }
nothing_is_shaped() { ! lab exec "$1" sh -c 'ip -o link show type ifb; nft list tables netdev' | grep skein; }
report() { skein drain --site old --to-site new --report -o json; }
drain_is_done() { skein status -o json | jq -e '.site_drains[0].state == "done"'; }
a_guest_is_halfway() { skein status -o json | jq -e 'any(.in_flight[]; .percent > 30 and .percent < 80)'; }
holds() { jq -ne "$1"; }

delay_network mesh mesh
delay_network migration mig
in_net tc qdisc replace dev near-mig root pfifo limit 10000
# The lab inherits this machine's TCP congestion control. The hosts use Debian's default instead, unless CONGESTION names another.
for host in hv1 hv2; do lab exec $host ip route replace 10.78.0.0/24 dev eth1 congctl "${CONGESTION:-cubic}"; done
add_guests 1 "$GUESTS"
wait_until 60 guests_seen "$GUESTS" hv3
check "the sites are defined" wait_until 30 skein config set sites.old.hosts hv1,hv2 sites.new.hosts hv3,hv4 links.old.new.mbps $BUDGET_MBIT $(as admin)
sample_link >"$WORK/samples" &
at_exit kill $!

# ---- undisturbed
check "the forecast covers all guests" wait_until 60 eval 'skein drain --site old --to-site new --dry-run -o json |
    jq -e ".vms == $GUESTS and .predicted.mib > $GUESTS * $DISK_MIB"'
began=$EPOCHREALTIME
skein drain --site old --to-site new --yes -o json $(as admin) >"$WORK/forecast" 2>/dev/null
check "the drain ends" skein drain --site old --follow --wait=$((GUESTS * (DISK_MIB / 5 + 30)))
took=$(jq -n "($EPOCHREALTIME - $began) * 10 | round / 10")
forecast=$(jq '[.ends_at, .at] | map(sub("\\.[0-9]*"; "") | fromdate) | .[0] - .[1]' "$WORK/forecast")
note "the link idled for: $(idle_gaps "$began")"
mib=$(report | jq .measured.mib)
needed=$(jq -n "$mib * 83.88608 / $BUDGET_MBIT | round / 10")
note "took $took s; forecast $forecast s; $mib MiB need $needed s; $(link_mib) MiB with headers; busiest second $(peak_mbit) Mbit/s; load $(cut -d' ' -f2 /proc/loadavg)"
note "$(skein drain --site old --report)"
check "the guests have arrived with their data, without a restart" arrived_intact "$GUESTS"
check "the report has the amount of data that crossed the link" holds "$mib / $(link_mib) | . > 0.9 and . <= 1"
check "the budget was kept in every second" holds "$(peak_mbit) | . > $BUDGET_MBIT * 0.9 and . <= $BUDGET_MBIT"
check "the drain took at most 1.25 times what its data needs" holds "$took <= 1.25 * $needed"
check "the forecast was within 20 %" holds "$forecast / $took | . >= 0.8 and . <= 1.2"
check "the source disks are kept" wait_until 30 eval 'skein leftovers -o json |
    jq -e "[.leftovers[] | select(.kind == \"old-disk\" and (.path | endswith(\".raw\")))] | length == $GUESTS"'

# ---- with an outage
check "the drain is paused" skein drain --site old --pause $(as admin)
DISK_MIB=128
add_guests $((GUESTS + 1)) "$ALL_GUESTS"
wait_until 60 guests_seen "$ALL_GUESTS" hv3
check "the drain resumes" skein drain --site old --to-site new --yes $(as admin)
check "one guest of the wave has arrived" wait_until 120 eval 'report | jq -e ".vms > $GUESTS"'
check "another guest is halfway" wait_until 120 a_guest_is_halfway
leader=$(planner_seen_by hv3)
set_link down
lab kill "$leader" agent
sleep 120
lab start "$leader" agent
set_link up
check "the drain ends after the outage" wait_until 900 drain_is_done
note "$(skein drain --site old --report)"
check "all guests have arrived with their data, without a restart" arrived_intact "$ALL_GUESTS"
check "no finished migration was repeated" eval 'report | jq -e ".vms == $ALL_GUESTS and .migrations == .vms"'
check "the budget was still kept" holds "$(peak_mbit) <= $BUDGET_MBIT"
check "no traffic shaping remains" eval 'nothing_is_shaped hv1 && nothing_is_shaped hv2'
