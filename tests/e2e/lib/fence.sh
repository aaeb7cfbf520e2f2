# shellcheck shell=bash
# fence.sh - fencing in a lab, with the real fence_ipmilan and a simulated BMC for each host. Source lib.sh and lab.sh first.

lab_state() { echo "$(readlink -m "${SKEIN_LAB_ROOT:-/var/lib/skein-lab}")/$SKEIN_LAB"; }

# admin_on HOST ARGUMENTS...: a signed skein command.
admin_on() { lab exec "$1" skein "${@:2}" --key "$(lab_state)/people/admin.key" --yes; }

# shows HOST JQ ARGUMENTS...: the command's JSON output satisfies the expression.
shows() {
    lab exec "$1" skein "${@:3}" -o json >"$WORK/shown.json" || [ -s "$WORK/shown.json" ]
    jq -e "$2" "$WORK/shown.json" >/dev/null || { jq -c . "$WORK/shown.json" && return 1; }
}

# finding HOST CODE TEXT: skein status has that finding, with TEXT in its message.
finding() { shows "$1" "any(.health[]; .code == \"SKEIN_$2\" and (.message | contains(\"$3\")))" status; }

# add_bmc FENCER HOST [BMC_OF [NAME]]: adds the BMC of BMC_OF (default: HOST) as a device of HOST.
add_bmc() {
    local of=${3:-$2}
    lab exec "$1" skein fence add --name "${4:-bmc}" --password-file - "$2" fence_ipmilan \
        "ip=10.77.0.$((100 + ${of#hv}))" username=fencer lanplus=1 cipher=3 <<<lab-secret
}

# power_offs HOST: the number of power-off commands that its BMC has received.
power_offs() { grep -sc "set power 0" "$(lab_state)/hosts/$1/bmc/orders" || [ $? = 1 ] || echo 0; }
power_offs_are() { [ "$(power_offs "$1")" = "$2" ]; }

has_power() { [ -e "$(lab_state)/hosts/$1/init" ]; }

# settled HOST: every host is up, no loss is open, and every VM is running and protected.
settled() {
    shows "$1" 'all(.hosts[]; .state == "up" and .hypervisor_ok)' host list
    shows "$1" 'all(.hosts[]; .loss == null) and (.vms | length) > 0 and all(.vms[]; .protected and .availability == "running")' \
        ha status
}
