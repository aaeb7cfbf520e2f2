#!/usr/bin/env bash
# From the link of skein user invite to an approved plan, with the site's certificate on the agents and through nginx.
# An expired link, a used link and a substituted passkey are refused.
#
# needs: simulated browser nginx curl openssl
# duration: 70
# covers: agent/ctl/certificates/invitation agent/ctl/certificates/cmd_user.c agent/core/api/invitations
# covers: agent/io/http/site_certificate agent/console/page/invite.js agent/console/page/sign docs/how-to/console.md
set -eu
. "$(dirname "$0")/../lib/lib.sh"
. "$(dirname "$0")/../lib/sim.sh"
. "$(dirname "$0")/../lib/page.sh"

check "a cluster comes up" sim_of_own --hosts 3 --guests 6 --https
CLUSTER=$SIM_FOLDER/clusters/${SKEIN_SIM:-test}
NET=127.$(<"$CLUSTER/net").0
NAME=skein.example.org

new_certificate() { # FILE OPTION...
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-384 -nodes -days 30 -subj "/CN=$1" \
        -keyout "$WORK/$1.key" -out "$WORK/$1.pem" "${@:2}" 2>/dev/null
}
new_certificate site
new_certificate console -CA "$WORK/site.pem" -CAkey "$WORK/site.key" -addext basicConstraints=CA:FALSE \
    -addext "subjectAltName=DNS:*.example.org,DNS:hv1"
trust_root "$WORK/site.pem"

# ---- the site's certificate on hv1
install_with_key() {
    local directory
    directory=$(dirname "$(find "$CLUSTER/hosts/hv1" -name host.pem)")
    install -m 644 "$WORK/console.pem" "$directory/console.pem"
    install -m 644 "$1" "$directory/console.key"
    kill -HUP "$(cut -d' ' -f1 "$CLUSTER/hosts/hv1/agent")"
}
request() { curl -sS --noproxy '*' --cacert "$2" --resolve "$1:7443:$NET.1" "https://$1:7443$3" "${@:4}"; } # NAME CA PATH OPTION...
install_with_key "$WORK/site.key"
check "a key that does not match is reported" wait_until 20 prints "cannot use console.pem" skein status
install_with_key "$WORK/console.key"
check "the site's name gets the site's certificate" wait_until 20 request $NAME "$WORK/site.pem" /
check "the host's name keeps the cluster's certificate" request hv1 "$CLUSTER/pki/machines.pem" /
check "the alarm ends" wait_until 20 omits console.pem skein status
message='{"id": "ab", "state": "open"}'
check "a stranger cannot invite" prints UNAUTHENTICATED request $NAME "$WORK/site.pem" /v1/invitations -d "$message"
check "nor can an operator" prints "requires the admin role" request $NAME "$WORK/site.pem" /v1/invitations -d "$message" \
    --cert "$PEOPLE/operator.pem" --key "$PEOPLE/operator.key"

refuses() { prints "$1" eval "! skein user invite --directory '$CLUSTER/pki' $(as admin) ${*:2} 2>&1"; }
check "an invitation needs the console's address" refuses "config set notices.console" bob
check "which must have a DNS name" refuses "DNS name" --console "$NET.1:7443" bob
check "an invitation changes no roles" refuses "other roles" --roles admin viewer
check "the address is set" skein config set notices.console "https://$NAME:8443/" --key "$PEOPLE/admin.key"

# ---- nginx, as the manual configures it
check "the console's files are exported" skein console --export "$SIM_FOLDER/www"
cp "$CLUSTER/pki/machines.pem" "$WORK"
{
    echo "daemon off; master_process off; pid nginx.pid; events {} http { include /etc/nginx/mime.types; access_log off;"
    printf '%s_temp_path temp;\n' client_body proxy fastcgi uwsgi scgi
    sed -n '/^upstream skein/,/^```/p' "$REPO/docs/how-to/console.md" |
        sed "\$d; s/192\.0\.2/$NET/; s/listen 443/listen $NET.100:8443/; s|/etc/nginx|$WORK|; s|/var/www/skein|$SIM_FOLDER/www|"
    echo "}"
} >"$WORK/nginx.conf"
PATH=$PATH:/usr/sbin nginx -p "$WORK" -c nginx.conf -e "$WORK/nginx.log" &
at_exit kill $!

export CLUSTER REPO SIM_FOLDER WIDTH=390 RESOLVE="MAP $NAME:7443 $NET.1, MAP $NAME:8443 $NET.100"
export -f record_crash sim as_user unprivileged
check "users are invited, and attacks fail" page invitation direct expired substituted lateSubstitute foreignNonce proxy
