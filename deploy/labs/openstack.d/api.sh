# shellcheck shell=bash disable=SC2034,SC2153,SC2154 # names shared by the parts
# api.sh - calls to the cloud, and who may make them.

# http CURL_ARGUMENT...
http() {
    local way
    way_to
    "${way[@]}" curl --disable --silent --show-error --noproxy '*' --max-time 120 -H 'Content-Type: application/json' "$@"
}

# log_in USER: prints a token for the project admin. All users have the same password.
log_in() {
    jq -n --arg user "$1" --rawfile password "$STATE/password" '{auth: {
        identity: {methods: ["password"], password: {user: {name: $user, domain: {id: "default"}, password: $password}}},
        scope: {project: {name: "admin", domain: {id: "default"}}}}}' |
        http --fail --data @- --output /dev/null --write-out '%header{x-subject-token}' "$(url identity)/auth/tokens?nocatalog"
}

# call_with TOKEN SERVICE METHOD PATH [JSON]: sets `answer` and `code`.
call_with() {
    answer=$(http -H @<(echo "X-Auth-Token: $1") -H 'OpenStack-API-Version: compute 2.87, placement 1.36' -X "$3" \
        ${5:+--data-raw "$5"} --write-out '%{http_code}' "$(url "$2")$4") || die "$2 is not responding"
    code=${answer: -3}
    answer=${answer%???}
}

# call SERVICE METHOD PATH [JSON]: as the administrator, whose token is kept as long as it is taken.
call() {
    local answer code=401
    [ ! -s "$STATE/token" ] || call_with "$(<"$STATE/token")" "$@"
    if [ "$code" = 401 ]; then
        log_in admin >"$STATE/token.$BASHPID" || die "Keystone returned no token"
        mv "$STATE/token.$BASHPID" "$STATE/token"
        call_with "$(<"$STATE/token")" "$@"
    fi
    ((code < 400)) || die "$2 $3: $code $answer"
    [ -z "$answer" ] || echo "$answer"
}

cmd_api() {
    local to=compute
    if [ "${1-}" = --to ]; then
        [[ ${2-} =~ ^(compute|placement|identity)$ ]] || usage "--to must be compute, placement or identity"
        to=$2
        shift 2
    fi
    (($# == 2 || $# == 3)) && [[ $1 =~ ^(GET|POST|PUT|PATCH|DELETE)$ && $2 == /* ]] || usage "api expects METHOD /PATH [JSON]"
    call "$to" "$@"
}

# The user skein, an administrator, and its application credential in the two forms that Horizon hands out.
credential_make() {
    local user project role answer code id secret
    user=$(call identity POST /users "{\"user\": {\"name\": \"skein\", \"password\": \"$(<"$STATE/password")\"}}" | jq -r .user.id)
    project=$(call identity GET '/projects?name=admin' | jq -r '.projects[0].id')
    role=$(call identity GET '/roles?name=admin' | jq -r '.roles[0].id')
    call identity PUT "/projects/$project/users/$user/roles/$role"
    call_with "$(log_in skein)" identity POST "/users/$user/application_credentials" '{"application_credential": {"name": "skein"}}'
    [ "$code" = 201 ] || die "Keystone did not create the application credential: $code $answer"
    read -r id secret < <(jq -r '.application_credential | "\(.id) \(.secret)"' <<<"$answer")
    echo "$user" >"$STATE/user"
    cat >"$STATE/clouds.yaml" <<END
clouds:
  openstack:
    auth:
      auth_url: $(url identity)
      application_credential_id: "$id"
      application_credential_secret: "$secret"
    region_name: "RegionOne"
    interface: "public"
    identity_api_version: 3
    auth_type: "v3applicationcredential"
END
    cat >"$STATE/openrc" <<END
export OS_AUTH_TYPE=v3applicationcredential
export OS_AUTH_URL=$(url identity)
export OS_IDENTITY_API_VERSION=3
export OS_REGION_NAME="RegionOne"
export OS_INTERFACE=public
export OS_APPLICATION_CREDENTIAL_ID=$id
export OS_APPLICATION_CREDENTIAL_SECRET=$secret
END
}

need_token_life() {
    is_number "$1" && (($1 >= 5)) || usage "a token's lifetime must be at least 5 seconds, not '$1'"
}

cmd_tokens() {
    case "$#:${1-}" in
    1:revoke) # Setting a user's password does that, to all tokens up to the end of this second.
        call identity PATCH "/users/$(<"$STATE/user")" "{\"user\": {\"password\": \"$(<"$STATE/password")\"}}" >/dev/null
        sleep 1
        ;;
    2:life)
        need_token_life "$2"
        config_keystone "$2" >"$STATE/etc/keystone.conf"
        service_stop keystone
        service_start keystone
        ;;
    *) usage "tokens expects revoke, or life SECONDS" ;;
    esac
}
