# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# kubernetes.sh - etcd and the API server: their programs, keys and processes, and the ways in.
#
#   STATE/api/   address, ca.pem, server.*, accounts.key (signs tokens), admin.token, agent.token, kubeconfig;
#                `server` and `etcd` record the processes

# From 1.31 on the API server wants a newer etcd than Debian and conda-forge have.
KUBERNETES_PACKAGES=(kubernetes-server=1.30 kubernetes-client=1.30 etcd=3.4)
KUBERNETES=${SKEIN_KUBERNETES:-/var/cache/skein/kubernetes-1.30}
PATH=$KUBERNETES/bin:$PATH

is_installed() {
    type -P kube-apiserver >/dev/null && type -P kubectl >/dev/null && type -P etcd >/dev/null
}

cmd_install() {
    local conda
    ! is_installed || return 0
    conda=$(type -P micromamba || type -P conda) ||
        impossible "install micromamba or conda, or put kube-apiserver 1.30, kubectl and etcd on PATH"
    mkdir -p "$(dirname "$KUBERNETES")" 2>/dev/null && [ -w "$(dirname "$KUBERNETES")" ] ||
        impossible "cannot create $KUBERNETES: run this as root, or choose another directory with SKEIN_KUBERNETES"
    (
        flock 9
        is_installed ||
            "$conda" create -q -y -p "$KUBERNETES" --override-channels -c conda-forge "${KUBERNETES_PACKAGES[@]}" >&2
    ) 9>"$KUBERNETES.lock" || die "$conda could not install ${KUBERNETES_PACKAGES[*]}"
}

# api METHOD PATH [JSON]: as the administrator.
api() {
    curl -sS --fail-with-body --noproxy '*' --max-time 60 --cacert "$STATE/api/ca.pem" -X "$1" \
        -H @<(echo "Authorization: Bearer $(cat "$STATE/api/admin.token")") -H "Content-Type: application/json" \
        ${3:+--data-binary "$3"} "https://$(cat "$STATE/api/address")$2"
}

admin_kubectl() {
    no_proxy='*' NO_PROXY='*' kubectl --kubeconfig "$STATE/api/kubeconfig" --cache-dir "$STATE/api/cache" "$@"
}

cmd_kubectl() {
    need_up
    admin_kubectl "$@"
}

api_keys() {
    local at=$STATE/api ip=$1 key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30)
    openssl req -x509 "${key[@]}" -subj /CN=kubernetes -keyout "$at/ca.key" -out "$at/ca.pem"
    openssl req -x509 "${key[@]}" -subj /CN=kube-apiserver -keyout "$at/server.key" -out "$at/server.pem" \
        -CA "$at/ca.pem" -CAkey "$at/ca.key" -addext "subjectAltName=IP:$ip" -addext basicConstraints=CA:FALSE
    openssl genrsa -out "$at/accounts.key" 2048
    openssl rand -hex 24 >"$at/admin.token"
    echo "$(cat "$at/admin.token"),admin,admin,system:masters" >"$at/tokens.csv"
    echo "$ip:6443" >"$at/address"
    jq -n --arg server "https://$ip:6443" --arg ca "$at/ca.pem" --arg token "$at/admin.token" '{
        apiVersion: "v1", kind: "Config", "current-context": "lab",
        clusters: [{name: "lab", cluster: {server: $server, "certificate-authority": $ca}}],
        users: [{name: "admin", user: {tokenFile: $token}}],
        contexts: [{name: "lab", context: {cluster: "lab", user: "admin"}}]}' >"$at/kubeconfig"
}

# It asks for no credentials, so it listens on sockets in the cluster's own folder, which it names like addresses.
etcd_start() {
    start_in_background "$STATE/api/etcd" "$STATE/log/etcd" env -C "$STATE/api" etcd --data-dir data --logger zap \
        --listen-client-urls unix://etcd:1 --advertise-client-urls unix://etcd:1 --listen-peer-urls unix://etcd:2 \
        --initial-advertise-peer-urls unix://etcd:2 --initial-cluster default=unix://etcd:2
    wait_for_socket "$STATE/api/etcd:1" "$STATE/api/etcd" || die "etcd did not start: $(tail -n 1 "$STATE/log/etcd")"
}

# until_true WHAT CMD...: three minutes at most, as long as the API server lives.
until_true() {
    local end=$((SECONDS + 180))
    until "${@:2}" >"$STATE/log/last" 2>&1; do
        [ ! -s "$STATE/api/server" ] || recorded "$STATE/api/server" >/dev/null ||
            die "the API server exited: $(tail -n 1 "$STATE/log/api")"
        ((SECONDS < end)) || die "$1: $(tail -n 1 "$STATE/log/last")"
        sleep 0.5
    done
}

api_start() {
    local at=$STATE/api address
    address=$(cat "$at/address")
    ! recorded "$at/server" >/dev/null || die "the API server is already running"
    rm -f "$at/server"
    start_in_background "$at/server" "$STATE/log/api" env -C "$at" no_proxy='*' NO_PROXY='*' kube-apiserver \
        --etcd-servers unix://etcd:1 --bind-address "${address%:*}" --advertise-address "${address%:*}" \
        --secure-port "${address#*:}" --endpoint-reconciler-type none --service-cluster-ip-range 192.0.2.0/24 \
        --tls-cert-file server.pem --tls-private-key-file server.key --token-auth-file tokens.csv \
        --authorization-mode RBAC --anonymous-auth=false --service-account-issuer "https://$address" \
        --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
        --disable-admission-plugins TaintNodesByCondition # no controller would take its taint away
    until_true "the API server is not ready" api GET /readyz
}

cmd_api() {
    [[ $* =~ ^(start|stop)$ ]] || usage "api expects start or stop"
    need_up
    if [ "$1" = start ]; then api_start; else stop "$STATE/api/server"; fi
}

base64url() { basenc --base64url -w 0 | tr -d =; }

# The API server issues no token for less than ten minutes: this is one of its own, as it was two hours ago.
token_aged() {
    local header claims
    IFS=. read -r header claims _ <<<"$1"
    claims=$(jq -Rcj 'gsub("-"; "+") | gsub("_"; "/") | @base64d | fromjson |
        .iat -= 7200 | .nbf -= 7200 | .exp = .iat + 3600' <<<"$claims" | base64url)
    echo "$header.$claims.$(printf %s "$header.$claims" | openssl dgst -sha256 -sign "$STATE/api/accounts.key" | base64url)"
}

token_write() {
    local token
    token=$(api POST /api/v1/namespaces/skein/serviceaccounts/skein-agent/token '{"spec": {"expirationSeconds": 604800}}' |
        jq -re .status.token)
    [ "$1" = valid ] || token=$(token_aged "$token")
    echo "$token" >"$STATE/api/agent.fresh"
    mv "$STATE/api/agent.fresh" "$STATE/api/agent.token"
}

cmd_token() {
    [[ $* =~ ^(valid|expired)$ ]] || usage "token expects valid or expired"
    need_up
    token_write "$1"
}
