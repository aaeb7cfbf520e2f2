#!/usr/bin/env bash
# Hosts renew their certificates while the issuer replaces its own certificate, which drops its connections.
#
# needs: simulated libfaketime node
# duration: 40
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$E2E/lib/sim.sh"
. "$E2E/lib/unattended.sh"

rotate() { tool cert rotate --from "$(address_of hv1):7444" --directory "$STATE/hosts/$1/pki"; } # HOST

# The issuer alternates between two certificates. The growing delay makes it reload at each stage of a request.
rotate_during_reloads() {
    local i
    cp -a "$STATE/hosts/hv1/pki" "$WORK/pki0"
    rotate hv1
    cp -a "$STATE/hosts/hv1/pki" "$WORK/pki1"
    for ((i = 0; i < 12; i++)); do
        cp -a "$WORK/pki$((i % 2))/." "$STATE/hosts/hv1/pki"
        (sleep "$((i * 5))e-3" && kill -HUP "$(cut -d ' ' -f 1 "$STATE/hosts/hv1/agent")") &
        rotate hv2
        wait $!
        sleep 0.5 # stays below the issuer's rate limit
    done
}

check "a cluster is set up" unattended_cluster "$REPO/policies"
check "every renewal succeeds" rotate_during_reloads
