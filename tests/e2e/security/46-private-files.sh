#!/usr/bin/env bash
# The commands that write files run with the umask 000. No file that other users can read may contain a private key, a join
# token, a secret setting or the cluster's state.
#
# needs: simulated openssl fence_ipmilan
# duration: 30
# covers: agent/ctl/common/output agent/ctl/certificates/ agent/ctl/config/ agent/ctl/fence/ agent/ctl/power/ agent/ctl/report/ agent/io/store/db tls/pki/file
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/bmcs.sh"

SECRET=secret-Zq7Zq7Zq7Zq7
check "a cluster starts" sim_of_own --hosts 3 --guests 3
EYE=hv1
CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
PKI=$CLUSTER/pki OUT=$SIM_FOLDER/out
check "and knows its VMs" wait_until 30 guests_known 3
as_user mkdir "$OUT"

# run ARGUMENT...: runs skein in the directory OUT, with its output in a new file there.
run() {
    # shellcheck disable=SC2016 # the inner shell
    as_user env HOME="$OUT" SKEIN_CONFIG="$OUT/config" SKEIN_SOCKET="$CLUSTER/hosts/hv1/agent.sock" \
        sh -c 'umask 000; cd "$HOME" && "$@" >"stdout.$$"' - "${SKEIN_BUILD:-$REPO/build}/bin/skein" "$@"
}
signed() { run "$@" $(as admin); }
offline() { run "$@" --directory "$OUT/identity"; }

check "a secret is set" wait_until 20 signed config set --yes prometheus.token "$SECRET"
check "init" offline init --cluster other --admin ada
check "cert issue for a host" offline cert issue --host hv9 --dns hv9 --out hv9
check "cert issuer" offline cert issuer --host hv9 --out issuer
check "cert issue for a user" offline cert issue --person eve --roles viewer --out eve
check "user add" signed user add --directory "$PKI" --out bob bob
check "user renew" signed user renew --directory "$PKI" --out renewed bob
check "context import" run context import bob
check "token create" signed token create --host hv9 --root "$PKI/machines.pem" -o json

NET=127.$(<"$CLUSTER/net")
ISSUER=$CLUSTER/hosts/hv2/issuer
run cert issuer --directory "$PKI" --host hv2 --out "$ISSUER"
run cert issue --directory "$PKI" --host hv2 --dns hv2 --ip "$NET.0.2" --agent-only --out "$CLUSTER/hosts/hv2/pki"
echo "issuer = { listen = \"$NET.0.2:7444\"; cert = \"$ISSUER/issuer.pem\"; key = \"$ISSUER/issuer.key\"; };" >>"$CLUSTER/hosts/hv2/agent.conf"
sim agent stop hv2
sim agent start hv2
join() { skein token create --host hv8 --dns hv8 --root "$PKI/machines.pem" $(as admin) | run join - --from "$NET.0.2:7444" --host hv8 --out joined; }
check "join" wait_until 30 join

mkdir "$WORK/bmc"
printf '#!/bin/sh\necho power:1\n' >"$WORK/bmc/chassis"
chmod +x "$WORK/bmc/chassis"
start_bmc redfish "$WORK/bmc" "$NET.9.1" 8443
with_password() { run "$@" --password-file - --directory "$OUT/devices" <<<lab-secret; }
check "bmc add" wait_until 10 with_password bmc add --yes --local --user fencer "hv2=redfish://$NET.9.1:8443"
check "fence add" with_password fence add --no-check hv3 fence_ipmilan "ip=$NET.9.2" username=fencer

check "cluster backup" signed cluster backup backup.json
check "cluster backup to standard output" signed cluster backup -
check "config export" run config export exported
check "status --save" run status --save snapshot.json
check "support-bundle" run support-bundle
check "audit export" run audit export
check "the agents stop" sim agent stop hv1 hv2 hv3
check "recover" run recover -c "$CLUSTER/hosts/hv1/agent.conf" --out log.db --yes --reason test

# install/20-small-fleet.sh checks the files of skein setup, which needs whole machines.
# list_secret_files [TEST OF find]...
list_secret_files() {
    find "$OUT" "$CLUSTER" -type f "$@" -exec grep -lsaE -e "$SECRET" -e lab-secret -e 'PRIVATE KEY-----' -e '"skein\.backup/' -e 'skein1:[a-z]*:' {} +
}
leaks_nothing() { ! list_secret_files -perm /044 | grep .; }
for file in log.db joined/ devices/hv2.conf devices/hv3.conf; do
    check "the search finds the secret in $file" prints "$OUT/$file" list_secret_files
done
check "no other user can read one" leaks_nothing
