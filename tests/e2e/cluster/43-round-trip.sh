#!/usr/bin/env bash
# The export of a randomly configured cluster gives another cluster the same configuration, and a second apply signs nothing.
#
# needs: simulated python3 openssl
# duration: 45
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/bmcs.sh"

in_target() { SKEIN_SIM=target "$@"; }
at_exit in_target sim_end
check "the source cluster starts" sim_of_own --hosts 3 --guests 6
check "the target cluster starts" in_target sim_of_own --hosts 3 --guests 6
check "the source knows its VMs" wait_until 30 guests_known 6
check "the target knows its VMs" in_target wait_until 30 guests_known 6

rounds=3
[ "${SKEIN_TEST_FORM-}" != nightly ] || rounds=30
mapfile -t seeds < <(seq "$rounds")
cd "$WORK"
check "$rounds random configurations are reproduced" python3 "$E2E/lib/configuration/round_trip.py" \
    "${SKEIN_BUILD:-$REPO/build}/bin/skein" "$REPO/docs/openapi.json" \
    "$SIM_FOLDER/clusters/${SKEIN_SIM:-test}" "$SIM_FOLDER/clusters/target" "${seeds[@]}"

# ---- modules and BMCs ----

export PATH=$WORK/bin:${SKEIN_BUILD:-$REPO/build}/bin:$PATH SKEIN_CONFIG=/dev/null no_proxy='*'
config() {
    local cluster=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
    SKEIN_SOCKET=$cluster/hosts/hv1/agent.sock SKEIN_KEY=$cluster/people/admin.key record_crash command skein config "$@"
}
mkdir -p bin bmc a/lib b/lib
for name in a b; do
    echo "return { most = 50 } -- $name" >$name/lib/sizes.lua
    printf '%s\n' 'local sizes = require "lib.sizes"' "local P = policy { name = '$name', api = 2 }" \
        'function P.limits() return { { max = sizes.most } } end' 'return P' >$name/$name.lua
done
# Simulated hosts have no sshd, so each job runs here, with a directory for each host.
cat >bin/ssh <<END
#!/usr/bin/env bash
[[ -z \${NO_SSH-} && \${*: -1} =~ /fence\ ([a-z]+) ]] || exit 255
exec skein bmc job --directory "$WORK/devices/\${SKEIN_SIM:-test}/\${*: -2:1}" "\${BASH_REMATCH[1]}"
END
printf '#!/bin/sh\necho power:1\n' >bmc/chassis
chmod +x bin/ssh bmc/chassis
[ "$(type -P ssh)" = "$WORK/bin/ssh" ]
address=127.$(<"$SIM_FOLDER/clusters/target/net").9.1
start_bmc redfish "$WORK/bmc" "$address" 8443
cat >more.yaml <<END
policies:
  a: {mode: manual, file: a/a.lua}
  b: {mode: manual, file: b/b.lua}
bmcs:
  hv3: {address: "redfish://$address:8443", username: fencer, password: {env: SKEIN_SECRET_BMC_HV3_PASSWORD}}
END
check "a BMC needs its secret" prints 'line 5: the BMC of hv3' exits 1 config apply --yes more.yaml
export SKEIN_SECRET_BMC_HV3_PASSWORD=lab-secret
check "a dry run shows its certificate" wait_until 10 prints fingerprint config apply --dry-run more.yaml
check "and stores nothing" test ! -e devices
check "it is applied, with two versions of one module" prints 'Applied 3 changes' config apply --yes more.yaml
check "once" config diff more.yaml
check "all are exported" config export --bmcs first/
check "without the password" exits 1 grep -r lab-secret first
check "a module is a file again" diff -r a/lib first/lib
check "the export applies to the target" in_target config apply --yes --force --prune first
check "which exports it" in_target config export --bmcs second/
check "identically" diff -r first second
sed -i s/lab-secret/old/ devices/target/hv2/hv3.conf
check "one outdated copy is drift" prints 'password: (hidden) -> (changed)' exits 1 in_target config diff first
NO_SSH=1 check "a user without SSH compares the rest" prints 'BMCs were not compared' in_target config diff first
echo 'bmcs: {}' >none.yaml
check "an omitted BMC stays" in_target config diff none.yaml
check "unless it is pruned" in_target config apply --yes --prune none.yaml
check "from all hosts" exits 1 grep -r fencer devices/target
