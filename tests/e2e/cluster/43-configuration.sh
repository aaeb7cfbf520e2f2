#!/usr/bin/env bash
# A cluster is driven from files and scripts: skein config apply, repeated commands, the Ansible role, the manual's API
# client, a scheduled drain, and a support bundle without a quorum.
#
# needs: simulated ansible-playbook
# duration: 40
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/guide.sh"

jq -n '{schema: "skein.snapshot/1", cluster: "dc1", taken_at: "2026-11-22T12:00:00Z", seed: 1,
    hosts: [range(1; 5) | {name: "hv\(.)", state: "up", cpu: {cores: 16}, memory: {total_mib: 65536}, migration_mbps: 10000}],
    vms: [["db1", "hv1"], ["db2", "hv2"], ["web1", "hv3"], ["web2", "hv4"]] | to_entries | map({name: .value[0], host: .value[1],
        uuid: "00000000-0000-4000-8000-00000000000\(.key)", state: "running", persistent: true, vcpus: 1,
        memory_mib: (512 * (.key + 1)), cpu_used_cores: 0.2, dirty_mib_s: 2})}' >"$SIM_FOLDER/fleet.json"
chmod 644 "$SIM_FOLDER/fleet.json"
check "a cluster starts" sim_of_own --https --snapshot "$SIM_FOLDER/fleet.json" --speed 10 --evaluate 1
check "and knows its VMs" wait_until 30 guests_known 4

cluster=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
url=https://127.$(<"$cluster/net").0.1:7443 ca=$cluster/hosts/hv1/pki/skein/machines.pem
export PATH=${SKEIN_BUILD:-$REPO/build}/bin:$PATH SKEIN_CONFIG=/dev/null SKEIN_KEY=$PEOPLE/admin.key
export SKEIN_SOCKET=$cluster/hosts/hv4/agent.sock SMTP_PASSWORD=s3cret no_proxy='*'
cd "$WORK"
skein() { record_crash command skein "$@"; }
as_viewer() { skein --url "$url" --tls-ca "$ca" --tls-cert "$PEOPLE/viewer.pem" --tls-key "$PEOPLE/viewer.key" "$@"; }
terminal() { bash -c "$1"; }
example() { sed -n "/^\`\`\`$1/,/^\`\`\`\$/{//!p}" "$REPO/docs/how-to/$2"; } # LANGUAGE PAGE
gives() { # STATUS TEXT COMMAND...
    local status=0
    "${@:3}" >said 2>&1 || status=$?
    cat said
    [ $status = "$1" ] && grep -F -- "$2" said && lacks s3cret said
}
unchanged() { skein "$@" -o json | jq -e '.changed == false'; }

# ---- the file ----

example yaml configuration-in-git.md >skein.yaml
skein config export >empty.yaml
refused() { # SED TEXT: the error names the line that the edit changes
    sed "$1" skein.yaml >bad.yaml
    gives 1 "$2" skein config apply --yes bad.yaml
    grep -F "bad.yaml, line $(cmp skein.yaml bad.yaml | sed 's/.* //'):" said
}
check "a misspelt setting is refused" refused s/limits.total/limits.totl/ 'did you mean limits.total'
check "also in a dry run" gives 1 'did you mean limits.total' skein config set --dry-run limits.totl 4
check "which reads no secret" gives 0 'Set notices.smtp_password to (hidden)' skein config set --dry-run notices.smtp_password -
check "a wrong duration is refused" refused s/4h/soon/ plans.lifetime_s
check "a repeated key is refused" refused s/plans.lifetime_s/limits.total/ repeated
check "a wrong range is refused" refused 's/1:4/1..4/' 'hv[1:3]'
check "a tag without an effect is refused" refused s/never/no/ standby=never
check "also for storage" refused 's/standby: never/storage.served: no/' storage.served=ignore
check "an unknown VM is refused" refused 's/db1, db2/db1, db9/' 'no VM "db9"'
check "a wrong rule type is refused" refused s/anti-affinity/apart/ apart
check "a misspelt parameter is refused" refused s/from:/form:/ form
check "a limit out of range is refused" refused 's/hour: 20/hour: 2000/' moves_per_hour
check "a missing secret is refused" refused s/SMTP_PASSWORD/ABSENT/ 'ABSENT is not set'
check "a second document is refused" refused 's/^ha:/---\nha:/' 'second document'
sed -n '/^tags:/,$p' skein.yaml >part.yaml
check "an operator cannot activate policies" gives 1 'no role' skein config apply --yes --key "$PEOPLE/operator.key" part.yaml
check "none of these has changed anything" skein config diff --prune empty.yaml

check "a viewer sees the drift" gives 1 '+ rule db-apart' as_viewer config diff skein.yaml
check "an error is not drift" gives 2 absent.yaml as_viewer config diff absent.yaml
check "a part of the file is applied" skein config apply --yes part.yaml
check "the rest follows" gives 0 'Applied 4 changes' skein config apply --yes skein.yaml
check "a viewer cannot test a secret" gives 0 'requires the admin role' as_viewer config diff skein.yaml
SMTP_PASSWORD=other check "a changed secret is drift" gives 1 '~ setting notices.smtp_password' skein config diff skein.yaml
{ printf '\xef\xbb\xbf---\r\n' && sed 's/$/  # note\r/; s/22:00/"22:00"/; s/: no}/: "no"}/' skein.yaml; } >saved.yaml
check "a BOM, CRLF, comments and quotes change nothing" unchanged config apply saved.yaml

skein cluster backup backup.json >/dev/null
skein history -o json >history.json
check "a repeated setting is unchanged" unchanged config set plans.lifetime_s 240m notices.smtp_password s3cret
check "a repeated tag is unchanged" unchanged vm tag db1 tier=gold
check "a repeated rule is unchanged" unchanged rule set db-apart --must
check "a repeated policy auto is unchanged" unchanged policy auto thermal_relief
check "a repeated policy manual is unchanged" unchanged policy manual enforce_rules
check "a repeated policy shadow is unchanged" unchanged policy shadow night_consolidation
check "a repeated ha enable is unchanged" unchanged ha enable --tag tier=gold
check "rule add keeps its status" gives 1 '"changed": false' skein rule add -o json --type anti-affinity --vms db1,db2 db-apart
check "an operator is still refused" gives 1 'no role' skein policy auto --key "$PEOPLE/operator.key" thermal_relief
check "the history has no new command" test "$(skein history -o json | grep -c admin)" = "$(grep -c admin history.json)"

check "a misspelt tag gives a warning" gives 0 'did you mean storage.local' skein vm tag web1 storage_local=stay
check "apply keeps that tag" unchanged config apply skein.yaml
check "--prune removes it" gives 0 '- tag vm/web1 storage_local' skein config apply --yes --prune skein.yaml
check "drains are manual in a backup" skein cluster backup before-drains.json
check "drains become automatic" skein policy auto --yes maintenance_drain
check "--prune does not end that" gives 1 'shutdown stops its VMs' skein config apply --yes --prune skein.yaml
check "nor does an earlier backup" gives 1 'add --force' skein cluster restore --yes --replace before-drains.json
check "until an admin accepts it" skein policy manual --yes --force maintenance_drain
check "and prunes again" skein config apply --yes --prune skein.yaml
check "a parameter changes" gives 0 '"changed": true' skein policy auto -o json --param limit=70 thermal_relief
printf '%s\n' 'policies: {thermal_relief: auto, night_consolidation: {params: {}}}' 'ha: {enabled: yes}' \
    'rules: {db-apart: {type: anti-affinity}}' >sparse.yaml
check "omitted modes, parameters, limits and fields stay" unchanged config apply sparse.yaml
echo 'policies: {night_consolidation: {params: {to: "06:00"}}}' >sparse.yaml
check "one parameter changes" gives 1 06:00 skein config diff sparse.yaml
check "and no other" lacks 'from:' said
check "a restore would undo that" gives 0 'limit: 70 -> (unset)' skein cluster restore --dry-run backup.json
check "and names the policy that stops" grep 'stops the automation of thermal_relief' said

echo '[{hosts: localhost, gather_facts: false, tasks: [import_role: {name: skein, tasks_from: config}]}]' >play.yml
play() { HOME=$WORK LC_ALL=C.UTF-8 ANSIBLE_ROLES_PATH=$REPO/deploy/ansible/roles ansible-playbook play.yml -e "skein_config=$WORK/skein.yaml skein_config_prune=true" "$@" </dev/null; }
check "Ansible shows the difference" gives 0 'limit: 70 -> (unset)' play --check --diff
check "and applies it" gives 0 changed=1 play
check "once" gives 0 changed=0 play --check

# ---- scripts ----

check "VMs are filtered and sorted" test "$(skein vm list --name 'db*' --state running --sort memory -o csv | cut -d, -f1,6 | xargs)" = \
    'name,memory_mib db2,1024 db1,512'
check "VMs are filtered by a tag's key" test "$(skein vm list --tag backup -o name)" = db1
check "why takes a noun" prints db1 skein why vm db1
check "and a policy's file name with a dash" omits 'never switched on' skein why thermal-relief.lua
check "a rule has a history" prints rule-add skein history --since yesterday db-apart
for vm in db1 db2; do skein vm hold --for 1h "$vm" >/dev/null; done
check "two VMs are released" prints 'db2 is released' skein vm release db1 db2
open_pages cluster/43-configuration.sh how-to/configuration-in-git.md how-to/use-api.md
check "the manual's export applies" step 'config export'
check "skein api signs" step 'skein api'
check "a wrong member is named" gives 1 '"hosts"? (HTTP status 400)' skein api POST /v1/maintenance '{"type": "drain", "host": "hv3"}'
check "so is a missing type" gives 1 'no "type"' skein api POST /v1/maintenance '{"hosts": ["hv3"]}'
check "and a wrong parameter" gives 1 'limit must be a whole number (HTTP status 400)' skein api GET '/v1/audit?limit=x'
check "also for the events" gives 1 'limit must be a whole number (HTTP status 400)' skein api GET '/v1/events/recent?limit=x'
example python use-api.md >drain.py
check "the manual's client drains a host" timeout 120 /usr/bin/python3 drain.py "$url" "$ca" "$PEOPLE/operator" "$PEOPLE/approver" hv3
check "its VM has left" test "$(guest_host web1)" != hv3

is_empty() { world | jq -e --arg h "$1" 'all(.guests[]; .host != $h)'; }
day=$(LC_ALL=C date -ud '+3 days' +%a)
check "a drain is scheduled for a window" skein drain --yes --windows "$day 06:00-08:00" hv2
check "a repeated schedule is unchanged" unchanged drain --windows "$day 06:00-08:00" hv2
check "another time replaces it" gives 0 'this replaces' skein drain --yes --at +2d hv2
check "so one schedule remains" test "$(skein order list | grep -c drain-schedule)" = 1
check "the status shows it" prints 'scheduled a drain of hv2' skein why SKEIN_DRAIN_SCHEDULED
check "the list shows it" prints 'drain of hv2 is scheduled' skein drain --list
check "a drain is scheduled for a time" skein drain --yes --at "$(date -ud '+5 seconds' +%FT%TZ)" hv4
check "it runs without a further approval" wait_until 40 is_empty hv4
check "the other drain still waits" guest_on db2 hv2
check "the host returns" skein restore --no-return hv4
check "which ends its schedule" omits hv4 skein order list

sim agent stop hv1 hv2 hv3 >/dev/null
printf '%s\n' 'host = "hv4"; # s3cret' 'notices = { to = ["s3cret"]; smtp = "smtp://a:s3cret@b"; };' 'password = s3cret' >agent.conf
check "a bundle needs no quorum" skein support-bundle --config agent.conf --to bundle
check "it has the settings" grep -F notices.smtp_password bundle/hv4-config.json
check "and agent.conf" grep -F 'host = "hv4"' bundle/hv4-agent.conf
check "but no secret" exits 1 grep -r s3cret bundle
