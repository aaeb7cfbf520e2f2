# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# host.sh - an emulated host and its BMC.
#
#   STATE/hosts/NAME/   disk: an overlay on the image; console: the serial log; monitor.in: QEMU's monitor; qemu: its process
#   STATE/hosts/NAME/bmc/   the files of ipmi_sim; cpu, inlet: the temperatures that the BMC reports

HOST_MIB=2048
BOOT_TIMEOUT=1200 # seconds; a boot takes about 80 s of CPU time

# These kernel options reduce the work of the emulator.
FAST_KERNEL=(quiet no_timer_check tsc=reliable mitigations=off norandmaps init_on_alloc=0 nowatchdog cryptomgr.notests)

is_host() {
    [[ $1 =~ ^hv[1-9]$ ]]
}

is_on() { # NAME
    recorded "$STATE/hosts/$1/qemu" >/dev/null
}

# bmc_sensor NUMBER ENTITY LABEL FILE WARNING CRITICAL: the ipmi_sim commands for a temperature sensor that reads FILE.
# The record is a full sensor record (IPMI 2.0, section 43.1).
bmc_sensor() {
    local number=$1 entity=$2 label=$3 file=$4 warning=$5 critical=$6 record
    read -ra record <<<"0x20 0 $number $entity 1 0x7f 0x68 1 1 0 0 0 0 0x18 0x18 0 1 0 0 1 0 0 0 0 0 0 0 0 0 0xff 0 0xff \
        $critical $warning 0 0 0 1 1 0 0 0 $((0xc0 + ${#label})) $(printf %s "$label" | od -An -tu1)"
    cat <<END
main_sdr_add 0x20 $number 0 0x51 1 ${#record[@]} ${record[*]}
sensor_add 0x20 0 $number 1 1 poll 1000 file "$file"
sensor_set_threshold 0x20 0 $number readable 011000 0 $critical $warning 0 0 0
sensor_set_event_support 0x20 0 $number enable scanning per-state 000000000000000 000000000000000 000000000000000 000000000000000
END
}

# The BMC of hvN is reachable in-band through QEMU's KCS device, and over the network at NET.20N.
host_bmc() {
    local name=$1 own=$STATE/hosts/$1/bmc n=${1#hv}
    ! recorded "$own/pid" >/dev/null || return 0
    bmc_files "$own" "$NET.20$n" "$HERE/kvm-lab.d/bmc-chassis $STATE $name"
    echo "  serial 15 127.0.0.1 910$n codec VM" >>"$own/lan.conf"
    echo "$HEAT_CPU" >"$own/cpu"
    echo "$HEAT_INLET" >"$own/inlet"
    {
        bmc_sensor 1 7 "Inlet Temp" "$own/inlet" 35 42
        bmc_sensor 2 3 "Temp" "$own/cpu" 85 100
    } | sed -i '/^mc_add/r /dev/stdin' "$own/commands"
    daemon "$own/pid" ipmi_sim -n -c "$own/lan.conf" -f "$own/commands" -s "$own/state"
}

host_create() {
    local name=$1 own=$STATE/hosts/$1 n=${1#hv}
    [ ! -e "$own/disk" ] || return 0
    mkdir -p "$own"
    in_site ip -batch - <<END
tuntap add tap-$name mode tap
link set tap-$name master lan up
address add $NET.20$n/24 dev lan
END
    mkfifo "$own/monitor.in"
    touch "$own/monitor.out"
    qemu-img create -q -f qcow2 -F raw -b "$STATE/image" "$own/disk"
}

host_start() {
    local name=$1 own=$STATE/hosts/$1 n=${1#hv}
    daemon "$own/qemu" qemu-system-x86_64 -name "$name" -uuid "6b766d00-0000-4000-8000-00000000000$n" -nodefaults -display none \
        -accel tcg -cpu EPYC,svm=on,npt=on -m $HOST_MIB \
        -kernel "$STATE/vmlinuz" -initrd "$STATE/initrd.img" \
        -append "root=/dev/vda rw console=ttyS0 net.ifnames=0 systemd.hostname=$name ${FAST_KERNEL[*]}" \
        -drive "if=virtio,cache=unsafe,file=$own/disk" -device virtio-rng-pci \
        -nic "tap,ifname=tap-$name,script=no,downscript=no,model=virtio-net-pci,mac=52:54:77:00:00:0$n" \
        -chardev "socket,id=kcs,host=127.0.0.1,port=910$n,reconnect=1" \
        -device ipmi-bmc-extern,id=bmc,chardev=kcs -device isa-ipmi-kcs,bmc=bmc \
        -chardev "file,id=serial,append=on,path=$own/console" -serial chardev:serial -monitor "pipe:$own/monitor"
}

host_ssh() { # NAME COMMAND...
    machines in desk ssh "$1" "$(printf '%q ' "${@:2}")"
}

host_wait() {
    local name=$1 deadline=$((SECONDS + BOOT_TIMEOUT))
    until host_ssh "$name" mountpoint -q /srv/vms </dev/null 2>/dev/null; do
        is_on "$name" || die "$name has stopped; see $STATE/hosts/$name/qemu.log"
        ((SECONDS < deadline)) || die "$name has not mounted /srv/vms after $BOOT_TIMEOUT s; see $STATE/hosts/$name/console"
        sleep 2
    done
    host_ssh "$name" udevadm settle --timeout $BOOT_TIMEOUT </dev/null # udev loads the drivers of KVM and the BMC
}

host_stop() {
    stop "$STATE/hosts/$1/qemu"
    machines in desk ssh -O exit "$1" 2>/dev/null || : # the shared connection would wait for the host
}
