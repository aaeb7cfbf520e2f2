#!/usr/bin/env bash
# The commands that write files run with the umask 000. No file that other users can read may contain a private key, a join
# token, a secret setting or the cluster's state.
#
# needs: simulated
# duration: 20
# covers: agent/ctl/common/output agent/ctl/certificates/ agent/ctl/config/ agent/ctl/report/ agent/io/store/db tls/pki/file
# shellcheck disable=SC2046
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"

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
check "cluster backup" signed cluster backup backup.json
check "cluster backup to standard output" signed cluster backup -
check "config export" run config export exported
check "status --save" run status --save snapshot.json
check "support-bundle" run support-bundle
check "audit export" run audit export
check "the agents stop" sim agent stop hv1 hv2 hv3
check "recover" run recover -c "$CLUSTER/hosts/hv1/agent.conf" --out log.db --yes --reason test

# list_secret_files [TEST OF find]...
list_secret_files() {
    find "$OUT" "$CLUSTER" -type f "$@" -exec grep -lsaE -e "$SECRET" -e 'PRIVATE KEY-----' -e '"skein\.backup/' -e 'skein1:[a-z]*:' {} +
}
leaks_nothing() { ! list_secret_files -perm /044 | grep .; }
check "the search finds the secrets" prints "$OUT/log.db" list_secret_files
check "no other user can read one" leaks_nothing
