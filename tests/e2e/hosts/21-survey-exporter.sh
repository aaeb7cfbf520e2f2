#!/usr/bin/env bash
# Prometheus and Debian's libvirt exporter watch real hosts. The survey's load agrees with libvirt across a migration and a restart.
#
# needs: lab curl prometheus prometheus-libvirt-exporter
# duration: 100
# covers: agent/ctl/survey/prometheus
set -eu
# shellcheck source=tests/e2e/lib/lib.sh
. "$(dirname "$0")/../lib/lib.sh"
# shellcheck source=tests/e2e/lib/lab.sh
. "$(dirname "$0")/../lib/lab.sh"

SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
export SKEIN_LAB=e2e21x-$$
moved=moved-$$ restarted=restarted-$$
STEP=10

lab_of_own 2
# The guests copy pages, so that their own load outweighs the start of QEMU.
for guest in "$moved" "$restarted"; do lab guest add "$guest" --host hv1 --memory 64 --contents /bin/bash --dirty 100; done

# These servers end with the lab.
for n in 1 2; do lab exec "hv$n" prometheus-libvirt-exporter --web.listen-address "10.77.0.$n:9177" >"$WORK/exporter$n.log" 2>&1 & done
lab exec hv1 tee /run/prometheus.yml >/dev/null <<'END'
scrape_configs: [{job_name: libvirt, scrape_interval: 1s, static_configs: [{targets: ["10.77.0.1:9177", "10.77.0.2:9177"]}]}]
END
lab exec hv1 prometheus --config.file /run/prometheus.yml --storage.tsdb.path /run/tsdb --web.listen-address 127.0.0.1:9090 \
    >"$WORK/prometheus.log" 2>&1 &
scrapes() { lab exec hv1 curl -fsS '127.0.0.1:9090/api/v1/query?query=libvirt_domain_info_virtual_cpus' | jq -e '.data.result | length == 2'; }
check "Prometheus sees the VMs" wait_until 30 scrapes

# count SIGN HOST VM: adds libvirt's counter to the VM's CPU time, or subtracts it
count() { virsh_on "$2" domstats --cpu-total "$3" | awk -F= -v sign="$1" -v vm="$3" '/cpu.time/ { print vm, sign * $2 / 1e9 }' >>"$WORK/counted"; }
wait_for_step() { sleep $((STEP - EPOCHSECONDS % STEP)) && date -ud "@$((EPOCHSECONDS / STEP * STEP))" +%FT%TZ; }

from=$(wait_for_step)
count -1 hv1 "$moved"
count -1 hv1 "$restarted"
sleep 25
count 1 hv1 "$moved"
migrate_by_virsh "$moved" hv1 hv2
count 1 hv1 "$restarted"
virsh_on hv1 destroy "$restarted" >/dev/null
virsh_on hv1 start "$restarted" >/dev/null
sleep 25
until=$(wait_for_step)
count 1 hv2 "$moved"
count 1 hv1 "$restarted"
sleep 1

survey() {
    lab exec hv1 "$SKEIN" survey qemu+tls://hv{1,2}/system --timeout 60 --prometheus 127.0.0.1:9090 --since "$from" --until "$until" \
        --step "${STEP}s" -o advice >"$WORK/advice.json"
}
check "the survey reads the history" survey
for guest in "$moved" "$restarted"; do
    counted=$(awk -v vm="$guest" '$1 == vm { sum += $2 } END { print sum }' "$WORK/counted")
    surveyed=$(jq ".history.import.core_seconds[\"$guest\"]" "$WORK/advice.json")
    note "$guest: libvirt counted $counted CPU seconds, and the survey $surveyed"
    # Nobody samples the first and the last moments of a QEMU process. A lost host or a missed reset would be half of the time.
    check "the load of ${guest%-*} agrees with libvirt" jq -ne "$surveyed / $counted - 1 | fabs < 0.2"
done
