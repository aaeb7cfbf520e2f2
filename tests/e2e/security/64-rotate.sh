#!/usr/bin/env bash
# Both roots are replaced under real libvirt and QEMU while a guest moves all the time: libvirtd serves its renewed
# certificate without a restart, QEMU moves guests by its own, and no move fails.
#
# needs: lab openssl python3
# duration: 90
# covers: agent/io/daemon/trust/agent_trust.c agent/io/certificates/ agent/io/libvirt/admin.c tls/authority/
# shellcheck disable=SC2046 # `as` prints several words on purpose
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/lab.sh"
. "$(dirname "$0")/../lib/mesh.sh"

HOSTS=(hv1 hv2 hv3)
agents_of_own ${#HOSTS[@]}
STATE=${SKEIN_LAB_ROOT:-/var/lib/skein-lab}/$SKEIN_LAB
SKEIN=${SKEIN_BUILD:-$REPO/build}/bin/skein

# ---- hv1 issues, all renew
"$SKEIN" cert issuer --directory "$STATE/pki" --host hv1 --out "$STATE/hosts/hv1/etc/pki/skein" >/dev/null
{ cat "$WORK/agent.extra" && echo 'issuer = { listen = "0.0.0.0:7444"; from = [ "hv1:7444" ]; };'; } >"$WORK/issuer.extra"
{ cat "$WORK/agent.extra" && echo 'issuer = { from = [ "hv1:7444" ]; };'; } >"$WORK/renews.extra"
lab agent stop
lab agent start hv1 --agent-config "$WORK/issuer.extra"
lab agent start hv2 hv3 --agent-config "$WORK/renews.extra"
check "a planner is there" wait_until 30 has_planner hv1
lab guest add walker --host hv1 --memory 64
check "the guest is known" wait_until 20 guests_seen 1 hv1

# ---- a guest that moves all the time
where() { lab guest list | awk '$1 == "walker" { print $2; exit }'; }
keep_moving() {
    local to plan
    while [ ! -e "$WORK/enough" ]; do
        for to in hv2 hv3 hv1; do
            [ ! -e "$WORK/enough" ] || break
            [ "$(where)" != "$to" ] || continue
            plan=$(skein_on hv1 migrate walker "$to" $(as operator) -o json 2>/dev/null | jq -r '.plan // .id // empty') || plan=
            [ -n "$plan" ] || { sleep 0.5 && continue; }
            if skein_on hv1 plan approve "$plan" --yes --wait=60 $(as approver) >"$WORK/moving" 2>&1; then
                echo "moved $to" >>"$WORK/moves"
            else
                echo "failed $to $plan $(plan_state "$plan" hv1): $(tail -n 1 "$WORK/moving")" >>"$WORK/moves"
            fi
        done
    done
}
touch "$WORK/moves"
keep_moving &
mover=$!
at_exit eval 'kill "$mover" 2>/dev/null || :'
moved() { [ "$(grep -c ^moved "$WORK/moves")" -ge "$1" ]; }
check "it moves" wait_until 90 moved 2

# ---- new roots
libvirtd_of() { lab exec "$1" cat /run/libvirtd.pid 2>/dev/null || lab exec "$1" pgrep -o -x libvirtd; }
served() { # HOST: what libvirtd shows to who calls it
    lab exec hv1 sh -c "openssl s_client -connect $1:16514 </dev/null 2>/dev/null" | openssl x509 -noout -serial
}
held() { openssl x509 -noout -serial -in "$STATE/hosts/$1/etc/pki/libvirt/servercert.pem"; }
serves_its_own() { [ "$(served "$1")" = "$(held "$1")" ]; }
check "libvirtd serves what its file holds" serves_its_own hv2
before=$(held hv2)
pids=$(for h in "${HOSTS[@]}"; do libvirtd_of "$h"; done)
# the authority's medium is put into hv1 for this, where an agent answers
AUTHORITY=$STATE/hosts/hv1/etc/pki/authority
cp -a "$STATE/pki" "$AUTHORITY"
rotate() { lab exec hv1 skein cert rotate-root --directory /etc/pki/authority "$@"; }
check "new roots, and everything renewed below them" rotate --wait 120
check "libvirt has another certificate" eval '[ "$(held hv2)" != "$before" ]'
for h in "${HOSTS[@]}"; do
    check "libvirtd of $h serves the renewed one" wait_until 10 serves_its_own "$h"
    check "and libvirt's own check has no complaint" lab exec "$h" virt-pki-validate
done
for person in admin approver operator; do cp "$AUTHORITY/people/$person.pem" "$PEOPLE/$person.pem"; done
seen=$(grep -c ^moved "$WORK/moves")
check "the guest moves by them" wait_until 90 moved $((seen + 2))

# ---- the old ones go
check "the old roots are retired" wait_until 60 rotate --retire
only_new() {
    local h file
    for h in "${HOSTS[@]}"; do
        for file in CA/cacert.pem qemu/ca-cert.pem; do
            openssl verify -CAfile "$AUTHORITY/machines.pem" "$STATE/hosts/$h/etc/pki/$file" || return 1
            [ "$(grep -c BEGIN "$STATE/hosts/$h/etc/pki/$file")" = 2 ] || return 1 # it, and the issuer
        done
    done
}
check "libvirt and QEMU believe the new one alone" only_new
seen=$(grep -c ^moved "$WORK/moves")
check "the guest goes on moving" wait_until 90 moved $((seen + 2))
touch "$WORK/enough"
wait "$mover" || note "the mover broke off"
note "$(grep -c ^moved "$WORK/moves") moves meanwhile"
grep ^failed "$WORK/moves" | sed 's/^/# /' || :
check "no move failed" eval '! grep -q ^failed "$WORK/moves"'
# libvirtd sends the byte 1 after it has accepted the client's certificate.
check "a reload waits for a slow TLS handshake" lab exec hv1 /usr/bin/python3 -c '
import socket, ssl, subprocess, time
context = ssl.create_default_context(cafile="/etc/pki/CA/cacert.pem")
context.load_cert_chain("/etc/pki/libvirt/clientcert.pem", "/etc/pki/libvirt/private/clientkey.pem")
plain = socket.create_connection(("hv1", 16514), timeout=10)
reload = subprocess.Popen(["skein-agent", "--libvirt-sessions"], stdin=subprocess.DEVNULL)
time.sleep(0.2)
assert context.wrap_socket(plain, server_hostname="hv1").recv(1) == bytes([1]) and reload.wait() == 0'
check "no libvirtd was restarted" eval '[ "$(for h in "${HOSTS[@]}"; do libvirtd_of "$h"; done)" = "$pids" ]'
check "the guest was started once, and never twice there" beats_on walker
check "no sanitizer complains" sanitizer_is_silent
