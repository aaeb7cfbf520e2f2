#!/usr/bin/env bash
# PromQL results from a real Prometheus reach the snapshot and the policies. A server that hangs delays nothing, is a health
# finding, and its values become nil.
#
# needs: simulated curl prometheus python3
# duration: 25
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

STATE=$SIM_FOLDER/clusters/${SKEIN_SIM:-test} BIN=${SKEIN_BUILD:-$REPO/build}/bin/skein
port=$(python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
echo 'global: {}' >"$WORK/prometheus.yml"
prometheus --config.file="$WORK/prometheus.yml" --storage.tsdb.path="$WORK/tsdb" --web.listen-address="127.0.0.1:$port" \
    >"$WORK/prometheus.log" 2>&1 </dev/null &
server=$!
at_exit kill -KILL $server

config() { skein config "$@" $(as admin); }
refused() { ! "${@:2}" 2>"$WORK/refused" && grep -F -- "$1" "$WORK/refused"; } # TEXT COMMAND...
snapshot() { curl -sS --fail --max-time 5 --unix-socket "$STATE/hosts/hv1/agent.sock" http://skein/v1/snapshot; }
snapshot_has() { snapshot | jq -e "$1"; }
finding() { skein status -o json | jq -e --arg m "$1" 'any(.health[]; .code == "SKEIN_QUERY_FAILS" and (.message | contains($m)))'; }
no_finding() { skein status -o json | jq -e 'all(.health[]; .code != "SKEIN_QUERY_FAILS")'; }
series() { echo "label_replace(vector($1), \"$2\", \"$3\", \"\", \"\")"; } # VALUE LABEL TEXT

check "a cluster of two hosts starts" sim_of_own --hosts 2 --guests 4
export EYE=hv1
check "Prometheus starts" wait_until 60 curl -sf "http://127.0.0.1:$port/-/ready"
vm=$(snapshot | jq -r '.vms[0].name')

check "a key without a scope is refused" refused "external.cluster.NAME" config set external.price 'vector(1)'
check "so is a URL without a scheme" refused "base URL" config set prometheus.url "127.0.0.1:$port"
check "the server and the queries are set" config set prometheus.url "http://127.0.0.1:$port/" prometheus.interval_s 5s \
    prometheus.token s3cret external.cluster.price '0 - 1.25' external.cluster.infinite '1 / 0' \
    external.host.carbon "$(series 400 instance hv1.example.org:9100) or $(series 30 host hv2)" \
    external.vm.latency "$(series 0.5 domain "$vm")" external.cluster.broken 'sum(' \
    external.cluster.several "$(series 1 a x) or $(series 2 a y)" external.host.elsewhere "$(series 1 host other)" \
    external.vm.misspelt no_such_metric
check "the token is hidden" eval '! skein config show | grep s3cret'
check "the values reach the snapshot" wait_until 30 snapshot_has \
    '.external == {price: -1.25} and [.hosts[].external.carbon] == [400, 30] and [.vms[].external.latency | values] == [0.5]'

cat >"$WORK/reader.lua" <<END
local P = policy { name = "reader", api = 1 }
function P.trigger(c)
    return false, ("read %s %s %s"):format(c.external.price, c:host("hv2").external.carbon, c:vm("$vm").external.latency)
end
return P
END
policy_reads() { snapshot | "$BIN" policy eval --snapshot - "$WORK/reader.lua" | grep -F "read $1"; }
check "a policy reads them" policy_reads "-1.25 30.0 0.5"
check "a syntax error is a finding" wait_until 20 finding "parse error"
check "so are several series for one value" wait_until 20 finding "several series"
check "and series that match no host" wait_until 20 finding "no host of the cluster"
check "and an empty result" wait_until 20 finding "external.vm.misspelt returns no series"
check "the faulty queries are removed" config unset external.cluster.broken external.cluster.several external.host.elsewhere external.vm.misspelt
check "the findings end" wait_until 20 no_finding

kill -STOP $server
check "the values of a hanging server become nil" wait_until 30 policy_reads "nil nil nil"
check "the hanging server is a finding" wait_until 20 finding "cannot get external.cluster.price"
kill -CONT $server
check "the values return" wait_until 30 policy_reads "-1.25 30.0 0.5"

# The same cluster accepts rules for groups, and its snapshots stay valid.
rule() { skein rule add "$@" $(as operator); }
check "a rule for each tag value is added" rule --type anti-affinity --each tag:service replicas
check "and one for each owner" rule --type affinity --each owner --should together
check "and one for two groups" rule --type separate --select env=prod --apart-from env=test environments
check "and one for a missing tag" rule --type not-on --without gpu --select-hosts gpu=yes --should gpu-last
check "a separate rule needs its second group" refused "apart_from" rule --type separate --select env=prod half
check "the list describes the groups" eval 'skein rule list | grep -F "for each owner"'
check "policies still run" policy_reads ""
