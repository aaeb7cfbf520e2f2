#include "agent/io/managers/nova/access.h"

#include <stdio.h>
#include <time.h>

#include "agent/io/integrations/rest.h"
#include "proto/json_read.h"

#define LIFE_UNSAID_MS (10 * 60 * 1000) /* a sixth of Keystone's default; a 401 renews it, too */

static char *without_last_slashes(const char *url)
{
    char *copy = xstrdup(url);
    for (size_t n = strlen(copy); n > 0 && copy[n - 1] == '/'; n--)
        copy[n - 1] = '\0';
    return copy;
}

char *nova_token_url(const char *auth_url)
{
    _cleanup_(freep) char *root = without_last_slashes(auth_url);
    char *last = strrchr(root, '/');
    if (last != NULL && (strcmp(last, "/v3") == 0 || strcmp(last, "/v2.0") == 0))
        *last = '\0';
    return xasprintf("%s/v3/auth/tokens", root);
}

json_t *nova_token_request(const struct nova_credentials *c)
{
    return json_pack("{s:{s:{s:[s], s:{s:s, s:s}}}}", "auth", "identity", "methods",
                     "application_credential", "application_credential", "id", c->id, "secret",
                     c->secret);
}

static int endpoint_in(const json_t *catalog, const struct nova_credentials *c, const char **ret,
                       struct err *err)
{
    const char *interface = c->interface != NULL ? c->interface : "public";
    const json_t *found = NULL;
    _cleanup_(buf_done) struct buf offered = {0};
    bool several = false;
    JSON_EACH (service, catalog) {
        if (!json_path_equals(service, "type", "compute"))
            continue;
        JSON_EACH (e, json_object_get(service, "endpoints")) {
            buf_addf(&offered, "%s%.20s in %.40s", offered.len > 0 ? ", " : "",
                     json_string_by_key(e, "interface"), json_string_by_key(e, "region_id"));
            if (!json_path_equals(e, "interface", interface) ||
                (c->region != NULL && !json_path_equals(e, "region_id", c->region)))
                continue;
            several |= found != NULL &&
                       !json_path_equals(e, "region_id", json_string_by_key(found, "region_id"));
            found = found != NULL ? found : e;
        }
    }
    if (offered.len == 0)
        return err_set(err, ERR_NOT_FOUND, "Keystone's catalog has no service of type compute");
    if (found == NULL || several)
        return err_set(err, ERR_NOT_FOUND,
                       "Keystone's catalog lists these Nova endpoints: %.600s; choose one with "
                       "interface and region_name in the credentials file",
                       offered.data);
    *ret = json_string_by_key(found, "url");
    return 0;
}

int nova_grant_read(const json_t *answer, const struct nova_credentials *c, struct nova_grant *ret,
                    struct err *err)
{
    const json_t *token = json_object_get(answer, "token");
    const char *url = c->endpoint;
    if (url == NULL && endpoint_in(json_object_get(token, "catalog"), c, &url, err) < 0)
        return -ERR_NOT_FOUND;
    msec issued, expires, life = LIFE_UNSAID_MS;
    if (time_parse(json_string_by_key(token, "issued_at"), &issued, NULL) == 0 &&
        time_parse(json_string_by_key(token, "expires_at"), &expires, NULL) == 0 &&
        expires > issued)
        life = expires - issued;
    *ret = (struct nova_grant){.endpoint = without_last_slashes(url), .renew_after = life / 3 * 2};
    snprintf(ret->user, sizeof ret->user, "%s",
             json_string_by_key(json_object_get(token, "user"), "id"));
    return 0;
}

char *nova_versions_url(const char *endpoint)
{
    const char *version = strstr(endpoint, "/v2.1/");
    return xasprintf("%.*s/", (int)(version ? (size_t)(version - endpoint) + 5 : strlen(endpoint)),
                     endpoint);
}

/* Of "2.N"; -1: it is none. */
static long minor_of(const char *text)
{
    char *end;
    if (strncmp(text, "2.", 2) != 0)
        return -1;
    long minor = strtol(text + 2, &end, 10);
    return end > text + 2 && *end == '\0' ? minor : -1;
}

int nova_version_newest(const json_t *answer, struct err *err)
{
    const json_t *version = json_object_get(answer, "version");
    long least = minor_of(json_string_by_key(version, "min_version"));
    long most = minor_of(json_string_by_key(version, "version"));
    if (least < 0 || most < 0)
        return err_set(err, ERR_UNSUPPORTED,
                       "Nova's endpoint reports no microversions; its URL must end in /v2.1");
    if (most < NOVA_OLDEST || least > NOVA_NEWEST)
        return err_set(
            err, ERR_UNSUPPORTED,
            "Nova offers microversions 2.%ld to 2.%ld, but Skein needs one from 2.%d to 2.%d",
            least, most, NOVA_OLDEST, NOVA_NEWEST);
    return (int)MIN(most, 9999L);
}

msec nova_date(const char *header)
{
    struct tm tm = {0};
    if (header == NULL || strptime(header, "%a, %d %b %Y %H:%M:%S GMT", &tm) == NULL)
        return 0;
    return MAX((msec)timegm(&tm), 0) * 1000;
}

/* {"conflictingRequest": {"message": ...}}: the outer name differs from status to status. */
static const char *message_in(const json_t *body)
{
    const json_t *inner = json_object_iter_value(json_object_iter((json_t *)body));
    return json_string_by_key(json_is_object(inner) ? inner : body, "message");
}

int nova_refusal(const char *who, long status, const json_t *body, struct err *err)
{
    enum err_code code = status == 406 ? ERR_UNSUPPORTED : rest_status_code(status);
    const char *hint = "";
    if (status == 401)
        hint = " (the application credential is wrong or expired, or its access rules forbid this "
               "request)";
    else if (status == 403)
        hint = " (the application credential needs the admin role)";
    else if (status / 100 == 3)
        hint = " (redirects are not followed)";
    const char *message = message_in(body);
    return err_set(err, code, "%s returned status %ld%s%.*s%s", who, status, message[0] ? ": " : "",
                   (int)strcspn(message, "\r\n"), message, hint);
}
