#!/usr/bin/env bash
# The guide to placing and starting VMs on simulated hosts, with real virt-install (on libvirt's test driver) and Ansible;
# 50 concurrent placements, and a leader change.
# With SKEIN_TERRAFORM_PLUGINS, a directory that has the provider "external", real Terraform runs too.
#
# needs: simulated ansible-playbook curl virt-install
# duration: 46
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/guide.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "dc1", taken_at: "2026-11-22T12:00:00Z", seed: 1,
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", arch: "x86_64", cpu: {cores: 16, used_cores: 1, overcommit: 4, model: "EPYC-Milan"},
        temperature: {inlet_celsius: 24, cpu_celsius: 45, cpu_max_celsius: 90},
        memory: {total_mib: 65536, reserved_mib: 1024, used_mib: 2000}, migration_mbps: 10000, networks: ["br0"],
        storage: [{name: "vms", shared: true, free_mib: 900000, total_mib: 1000000}], machines: ["pc-q35-7.2", "q35"]}],
    vms: [["web1", "hv2", "running"], ["db1", "hv1", "running"], ["db2", "hv1", "stopped"]] | to_entries | map({name: .value[0],
        host: .value[1], state: .value[2], uuid: "00000000-0000-4000-8000-00000000000\(.key)",
        tags: (if .key > 0 then {role: "db"} else {} end), persistent: true, vcpus: 1, memory_mib: 512, cpu_used_cores: 0.2,
        memory_used_mib: 300, dirty_mib_s: 2, wset_mib: 50, storage: ["vms"], networks: ["br0"], machine: "pc-q35-7.2"})}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --snapshot "$SIM_FOLDER/fleet.json" --policies thermal_relief --https
check "and knows its VMs" wait_until 30 guests_known 2
echo hv1 >"$WORK/eye"

cluster=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
cp -r "$REPO/deploy/ansible/lookup_plugins" "${0%.sh}.d"/{imported.xml,place.yml} "$SIM_FOLDER"
for host in hv1 hv2 hv3 hv4; do cp "${0%.sh}.d/node.xml" "$SIM_FOLDER/$host.xml"; done
chmod -R a+rX "$SIM_FOLDER"/{lookup_plugins,*.xml,place.yml}
terminal() {
    (cd "$SIM_FOLDER" && as_user env PATH="${SKEIN_BUILD:-$REPO/build}/bin:$PATH" SKEIN_KEY="$PEOPLE/admin.key" HOME="$SIM_FOLDER" \
        LC_ALL=C.UTF-8 SKEIN_SOCKET="$cluster/hosts/hv4/agent.sock" SKEIN_URI_TEMPLATE="test://$SIM_FOLDER/{host}.xml" \
        LIBVIRT_DEFAULT_URI="test://$SIM_FOLDER/hv1.xml" CHECKPOINT_DISABLE=1 bash -c "$1")
}
check "self-approval is allowed" terminal \
    "skein roster set --directory '$cluster/pki' --one-person yes && skein cert publish --directory '$cluster/pki'"
check "a rule keeps the databases apart" terminal 'skein rule add --type anti-affinity --select role=db db-apart'

runs() { world | jq -e --arg vm "$1" '.guests[] | select(.name == $vm and .running == 1)'; }
runs_away_from() { runs "$1" && [ "$(guest_host "$1")" != "$2" ]; }
distinct_hosts() { [ "$("${@:2}" | grep -x 'hv[2-4]' | sort -u | wc -l)" = "$1" ]; }

open_pages docs/31-place.sh how-to/place-vm.md
check "a rule rejects a host" prints "RULE_ANTI_AFFINITY: rule db-apart" step "--tag role=db"
check "a reservation is released" prints "Released the capacity for cache1" step "--release"
check "and is no longer listed" prints "No capacity is reserved" terminal 'skein place --list'
for tags in 'env=prod,role=db' ' role = db ' 'home=hv1,hv2, role=db,'; do
    check "the rule sees --tag '$tags'" prints RULE_ANTI_AFFINITY terminal "skein place --like web1 --tag '$tags' --dry-run"
done
check "tags that spaces separate are refused" exits 2 terminal "skein place --like web1 --tag 'env=prod role=db' --dry-run"
group() { terminal "skein place --like web1 --name g --count 2 -o json $1" | jq -er 'select(.reserved_seconds > 300) | .reservation'; }
keeps_reservation() { id=$(group "--reserve 10m") && [ "$(group "")" = "$id" ]; }
check "a repeated request keeps its reservation" keeps_reservation
check "a group is released by its name" prints "for g-2 on" terminal 'skein place --release g'
check "an operator cannot define a VM" is_refused_with DENIED terminal "skein vm start --xml imported.xml $(as operator)"
check "and the refused start holds no capacity" prints "No capacity is reserved" terminal 'skein place --list'
check "a snapshot can be piped" prints "Best host" terminal 'skein status --save - | skein place --snapshot - --like web1'
inert() { terminal "skein rule add $1 inert 2>&1 && skein rule remove inert"; }
check "a rule for each value of an unused tag is warned of" prints "applies to no VM" inert "--type anti-affinity --each tag:rol"
check "and so are two equal groups" prints "outside the first group" inert "--type separate --select role=db --apart-from role=db"
check "--each takes no value" fails inert "--type anti-affinity --each tag:role=db"
check "a group is spread" distinct_hosts 3 step "--count 3"
check "a snapshot is enough" prints "Best host: hv" step "--snapshot"
cat >"$SIM_FOLDER/night.lua" <<'END'
local P = policy { name = "night", api = 1, goal = "balance", class = "optimise", guards = true }
function P.trigger() return false end
function P.filter(c, _, host) return host.name == (c.utc.hour < 6 and "hv2" or "hv3") end
return P
END
chmod a+r "$SIM_FOLDER/night.lua"
at_time() { terminal "skein place --snapshot fleet.json --like web1 --policy night.lua -o name $1"; }
check "a policy sees the snapshot's time" prints hv3 at_time ""
check "or the time of --at" prints hv2 at_time "--at 2026-11-23T02:00:00Z"
check "a start that would break the rule is refused" exits 1 terminal 'skein vm start db2 --host hv1'
check "a shut-off VM starts" step "skein vm start db2"
check "on another host than db1" runs_away_from db2 hv1
check "a running VM is not started again" wait_until 10 is_refused_with "is not shut off" terminal 'skein vm start db2 --host hv1'
sed 's|<name>.*</name>|<name>twice</name>|' "$SIM_FOLDER/imported.xml" >"$SIM_FOLDER/twice.xml"
chmod a+r "$SIM_FOLDER/twice.xml"
check "a start waits for approval" terminal 'skein vm start --xml twice.xml -o json | jq -er .plan >pending'
new_vm_plan=$(<"$SIM_FOLDER/pending")
check "a second start of that VM is refused" is_refused_with "already starts VM twice" terminal 'skein vm start --xml twice.xml'
check "the plan holds the reservation" is_refused_with "holds this reservation" terminal 'skein place --release twice'
# shellcheck disable=SC2016 # expanded by the terminal
check "until it is cancelled" terminal 'skein plan cancel --yes "$(cat pending)"'
unreserved() { terminal "skein place --list >reserved && ! grep $1 reserved"; }
check "which ends the reservation" within 5 unreserved twice
check "a new VM is defined and started" step "skein vm start --xml"
check "and runs" runs web2
check "a migration waits for approval" terminal 'skein migrate web1 -o json | jq -er .plan >pending'
check "and its plan holds the destination" wait_until 10 prints "with plan" terminal 'skein place --list | grep web1'
check "a second choice for that VM is refused" is_refused_with "has already chosen a host" terminal 'skein migrate web1'
# shellcheck disable=SC2016 # expanded by the terminal
check "until the plan is cancelled" terminal 'skein plan cancel --yes "$(cat pending)"'
check "a rule keeps two VMs together" terminal \
    "skein migrate web2 $(guest_host web1) --yes --wait || :; skein rule add --type affinity --vms web1,web2 pair"
check "a viewer's request is refused after a host was chosen" prints DENIED exits 1 terminal "skein migrate web1 $(as viewer)"
check "and keeps no reservation" unreserved web1
check "a request with a list of disks is refused" fails terminal 'skein migrate --copy-storage --disks vda web1'
check "and keeps none either" unreserved web1
check "a request for one of them takes the other along" prints "web2 must migrate too" terminal 'skein migrate web1 2>&1 >pending'
# shellcheck disable=SC2016 # expanded by the terminal
check "and its plan is cancelled" terminal 'skein plan cancel --yes "$(cat pending)"'
check "the rule is removed" terminal 'skein rule remove pair'
check "a migration chooses its destination" step "skein migrate web1"
check "and the VM has moved" runs_away_from web1 hv2
check "virt-install creates a VM" prints "Domain creation completed" terminal \
    "virt-install --connect \"\$(skein vm place --name web3 --vcpus 2 --memory-mib 2048 --network br0 --pool vms -o uri)\" --name web3 \
        --vcpus 2 --memory 2048 --osinfo debian11 --import --disk vol=vms/web3.qcow2 --network bridge=br0 --graphics none --noautoconsole"
check "Ansible gets a host" prints "Create db3 on hv" terminal "ansible-playbook -i localhost, place.yml"
check "Ansible's lookup refuses a misspelt option" prints "has no option tag;" terminal \
    "sed 's/tags=/tag=/' place.yml >typo.yml && ! ansible-playbook -i localhost, typo.yml 2>&1"
check "and reserves nothing in a dry run" terminal \
    "sed \"s/'db3',/'db4', dry_run=true,/\" place.yml >dry.yml && ansible-playbook -i localhost, dry.yml && skein place --list >placements.txt && ! grep -w db4 placements.txt"
query='{"name": "web4", "vcpus": "2", "memory_mib": "2048"}'
check "Terraform's protocol has a URI" prints '"uri": "test://' terminal "skein vm place --terraform <<<'$query'"
if [ -n "${SKEIN_TERRAFORM_PLUGINS-}" ]; then
    install -m 644 /dev/stdin "$SIM_FOLDER/main.tf" <<'END'
data "external" "web4" {
  program = ["skein", "vm", "place", "--terraform"]
  query   = { name = "web4", vcpus = 2, memory_mib = 2048, tags = "role=web,ha=shop", reserve = "10m" }
}

output "uri" { value = data.external.web4.result.uri }
END
    check "Terraform gets a URI" prints 'uri = "test://' terminal \
        "terraform init -plugin-dir='$SKEIN_TERRAFORM_PLUGINS' && terraform apply -auto-approve -no-color"
fi
# imported.xml is the unmodified output of virt-v2v 2.2.0 for the minimal Windows image of libguestfs's test suite.
check "the XML of virt-v2v is placed" prints "Best host: hv" step "imported.xml"
check "every block has run" all_steps_run

status_over_https() { # USER ROUTE BODY
    curl -s -o /dev/null -w '%{http_code}' --noproxy '*' --cacert "$cluster/pki/machines.pem" --cert "$PEOPLE/$1.pem" --key "$PEOPLE/$1.key" \
        --resolve "hv4:$(grep -o '127[0-9.]*:7443' "$cluster/hosts/hv4/agent.conf" | awk -F: '{ print $2 ":" $1 }')" \
        -H 'Content-Type: application/json' -d "$3" "https://hv4:7443/v1/$2"
}
check "a viewer may ask" prints 200 status_over_https viewer placements '{"like": "web1", "reserve_seconds": 0}'
check "but may not reserve" prints 403 status_over_https viewer placements '{"like": "web1", "reserve_seconds": 1}'
check "or release" prints 403 status_over_https viewer reservations/release '{"reservation": "web3"}'
plan_over_https() { # USER: the plan that was to define the VM "twice"
    "${SKEIN_BUILD:-$REPO/build}/bin/skein" --url "https://$(grep -o '127[0-9.]*:7443' "$cluster/hosts/hv4/agent.conf")" \
        --tls-ca "$cluster/pki/machines.pem" --tls-cert "$PEOPLE/$1.pem" --tls-key "$PEOPLE/$1.key" plan show -o json "$new_vm_plan"
}
check "an approver reads the XML in a new VM's plan" prints "<domain" plan_over_https approver
check "a viewer reads that plan" prints definitions_withheld plan_over_https viewer
check "but not its XML" omits "<domain" plan_over_https viewer
check "an operator may reserve" prints 200 status_over_https operator placements '{"like": "web1", "reserve_seconds": 1}'

# Each host has capacity for two VMs of 24 GiB, and the rule allows one database on each.
race() {
    terminal "for i in \$(seq 50); do skein place $1 -o name 2>/dev/null & done; wait" | sort | uniq -c | awk '{ printf "%s ", $1 } END { print "." }'
}
check "50 concurrent requests break no rule" prints "1 ." race "--vcpus 1 --memory-mib 256 --tag role=db"
check "and leave no host for another database" exits 1 terminal 'skein place --like db1'
check "the error names the cause" is_refused_with "(RULE_ANTI_AFFINITY on 4 hosts)" terminal 'skein place --like db1'
# shellcheck disable=SC2016 # expanded by the terminal
check "the short reservations are released" terminal 'for id in $(skein place --list -o name); do skein place --release $id || :; done'
check "50 concurrent requests overbook no host" prints "2 2 2 2 ." race "--vcpus 1 --memory-mib 24576 --reserve 10m"
leader=$(planner_now)
check "the leader's agent is killed" sim agent kill "$leader"
check "and starts again" sim agent start "$leader"
check "the next leader has the reservations" wait_until 30 prints "8" terminal 'skein place --list | grep -c " 24576 MiB"'
all_ranked() { [ "$(terminal 'skein place --vcpus 1 --memory-mib 1 --dry-run -o json' | jq '.ranking | length')" = 4 ]; }
check "all hosts have reported to that leader" wait_until 30 all_ranked
check "and the capacity is not given out again" is_refused_with "no host can take" terminal 'skein place --vcpus 1 --memory-mib 24576'
# shellcheck disable=SC2016 # expanded by the terminal
check "all remaining memory is reserved" terminal 'for mib in 8192 2048 512; do while skein place --vcpus 1 --memory-mib $mib --reserve 10m -o name; do :; done; done'
other=$(hosts_named | grep -vx "$(guest_host web1)" | sed -n 1p)
check "a migration respects the reservations" is_refused_with "MEMORY" terminal "skein migrate web1 $other"
