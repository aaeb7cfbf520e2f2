#include "agent/io/managers/ovirt/access.h"

#include <strings.h>

#include "agent/io/integrations/rest.h"

#define HTTPS "https://"
#define ROOT "/ovirt-engine"
#define BLANKS " \t\r"
#define UTF8_BOM "\xef\xbb\xbf"

static const char *skip_prefix(const char *text, const char *prefix)
{
    return strncasecmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : text;
}

int ovirt_base_url(const char *configured, char **ret, struct err *err)
{
    const char *server = skip_prefix(configured, HTTPS);
    size_t n = strcspn(server, "/?#");
    const char *path = server + n;
    bool known_path = path[strspn(path, "/")] == '\0' || skip_prefix(path, ROOT) != path;
    if (server == configured || n == 0 || memchr(server, '@', n) != NULL || !known_path)
        return err_set(err, ERR_INVALID,
                       "manager.url must be the HTTPS URL of the oVirt engine, such as "
                       "https://engine.example.org/ovirt-engine/api");
    *ret = xasprintf(HTTPS "%.*s" ROOT, (int)n, server);
    return 0;
}

/* The value if the line is "KEY = VALUE", else NULL. Modifies the line. */
static const char *value_of(char *line, const char *key)
{
    const char *start = skip_prefix(skip_prefix(line + strspn(line, BLANKS), "export "), "ovirt_");
    const char *after = skip_prefix(start, key);
    const char *sign = after + strspn(after, BLANKS);
    if (after == start || (sign[0] != '=' && sign[0] != ':'))
        return NULL;
    char *value = line + (sign + 1 - line) + strspn(sign + 1, BLANKS);
    size_t n = strlen(value);
    while (n > 0 && strchr(BLANKS, value[n - 1]) != NULL)
        n--;
    bool quoted = n >= 2 && (value[0] == '"' || value[0] == '\'') && value[n - 1] == value[0];
    value[n - quoted] = '\0';
    return value + quoted;
}

int ovirt_login_form(const char *text, char **ret, struct err *err)
{
    static const char *const keys[] = {"username", "password"};
    const char *values[] = {NULL, NULL};
    _cleanup_(freep) char *copy = xstrdup(skip_prefix(text, UTF8_BOM));
    char *rest = NULL;
    for (char *line = strtok_r(copy, "\n", &rest); line != NULL; line = strtok_r(NULL, "\n", &rest))
        for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
            const char *value = value_of(line, keys[i]);
            if (value != NULL && values[i] != NULL)
                return err_set(err, ERR_INVALID, "\"%s\" is set twice; keep one engine's settings",
                               keys[i]);
            if (value != NULL)
                values[i] = value;
        }
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (values[i] == NULL || values[i][0] == '\0')
            return err_set(err, ERR_INVALID, "the line \"%s = ...\" is missing", keys[i]);
    if (strchr(values[0], '@') == NULL)
        return err_set(err, ERR_INVALID,
                       "the username must include the login profile, such as skein@internal, or "
                       "skein@internalsso with Keycloak");
    struct buf form = {0};
    buf_adds(&form, "grant_type=password&scope=ovirt-app-api");
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        buf_addf(&form, "&%s=", keys[i]);
        buf_add_url_encoded(&form, values[i], "");
    }
    *ret = buf_take(&form);
    return 0;
}

static bool is_token(const char *text)
{
    const unsigned char *c = (const unsigned char *)text;
    while (*c > ' ' && *c < 0x7f)
        c++;
    return text[0] != '\0' && *c == '\0';
}

int ovirt_token_read(long status, const json_t *body, char **ret, struct err *err)
{
    const char *token = text_of(body, "access_token");
    if (status == 200 && is_token(token)) {
        *ret = xstrdup(token);
        return 0;
    }
    /* The service has two error formats: error_code and error, or error and error_description. */
    bool legacy = !json_path_equals(body, "error_code", "");
    const char *code = text_of(body, legacy ? "error_code" : "error");
    const char *text = text_of(body, legacy ? "error" : "error_description");
    if (strcmp(code, "access_denied") == 0 || strcmp(code, "invalid_grant") == 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the oVirt engine rejected the login (%.120s)",
                       text);
    return err_set(err, ERR_UNAVAILABLE, "the oVirt engine issued no token (status %ld)%s%s",
                   status, text[0] != '\0' ? ": " : "", text);
}

int ovirt_fault(long status, const json_t *body, struct err *err)
{
    /* A failed action contains its fault. A failed query is the fault. */
    const json_t *fault = json_object_get(body, "fault");
    if (fault == NULL)
        fault = body;
    const char *text = text_of(fault, json_path_equals(fault, "detail", "") ? "reason" : "detail");
    size_t n = strlen(text);
    if (n >= 2 && text[0] == '[' && text[n - 1] == ']') {
        text++;
        n -= 2;
    }
    int shown = (int)MIN(n, (size_t)300);
    if (status == 403 || strstr(text, "insufficient permissions") != NULL)
        return err_set(err, ERR_DENIED,
                       "the oVirt engine denied access (%.*s); give Skein's user an administrator "
                       "role that can migrate VMs and change a host's status",
                       shown, text);
    return err_set(err, rest_status_code(status), "the oVirt engine returned status %ld%s%.*s",
                   status, n > 0 ? ": " : "", shown, text);
}
