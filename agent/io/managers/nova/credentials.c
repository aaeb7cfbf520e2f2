/* credentials.c - both forms are brought to {cloud: {key: text}}, with the keys of clouds.yaml; an
 * openrc is one cloud without a name. Of YAML the block form with a value a line is read, which is
 * what Horizon, Kolla and DevStack write: the agent does without a YAML library. */
#include "agent/io/managers/nova/credentials.h"

#include <ctype.h>
#include <strings.h>

#include "agent/io/managers/nova/member.h"

#define BLANKS " \t"
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* The character after p stands for itself. */
static bool is_escape(const char *p, char quote, bool shell)
{
    if (quote == '"')
        return p[0] == '\\' && p[1] != '\0' && strchr("\"\\$`", p[1]) != NULL;
    return !shell && quote == '\'' && p[0] == '\'' && p[1] == '\'';
}

/* The value that begins at p, without quotes and comment. JSON's null: it would take a shell, or
 * all of YAML, to say what it is. */
static json_t *value_at(const char *p, bool shell)
{
    _cleanup_(buf_done) struct buf value = {0};
    char quote = *p == '"' || *p == '\'' ? *p++ : '\0';
    bool plain = quote == '\0';
    if (plain && !shell && *p != '\0' && strchr("&*|>!{[", *p) != NULL)
        return json_null();
    for (; *p != '\0'; p++) {
        if (is_escape(p, quote, shell))
            p++;
        else if (*p == quote || (plain && shell && strchr(BLANKS ";", *p) != NULL) ||
                 (plain && *p == '#' && strchr(BLANKS, p[-1]) != NULL))
            break;
        else if (shell && quote != '\'' && strchr("$`", *p) != NULL)
            return json_null();
        buf_add(&value, p, 1);
    }
    while (plain && value.len > 0 && strchr(BLANKS, value.data[value.len - 1]) != NULL)
        value.len--;
    json_t *text =
        plain || *p == quote ? json_stringn(value.len > 0 ? value.data : "", value.len) : NULL;
    return text != NULL ? text : json_null();
}

/* [export] OS_NAME=value */
static void read_assignment(char *line, json_t *clouds)
{
    if (strncmp(line, "export", 6) == 0)
        line += 6 + strspn(line + 6, BLANKS);
    size_t n = strspn(line, WORD);
    if (strncmp(line, "OS_", 3) != 0 || line[n] != '=')
        return;
    json_t *value = value_at(line + n + 1, true);
    line[n] = '\0';
    for (char *p = line; *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    if (json_object_get(clouds, "") == NULL)
        json_object_set_new(clouds, "", json_object());
    json_object_set_new(json_object_get(clouds, ""), line + 3, value);
}

struct place {
    bool in_clouds;
    size_t indent; /* of the clouds' names; 0: none was seen */
    json_t *cloud; /* borrowed */
};

/* key: value. What stands below a cloud's name belongs to it at any depth, so `auth` is no level.
 */
static void read_pair(char *line, size_t indent, struct place *at, json_t *clouds)
{
    char *colon = strchr(line, ':');
    if (colon == NULL || line[0] == '-')
        return;
    *colon = '\0';
    line += strspn(line, "\"'");
    line[strcspn(line, "\"'")] = '\0';
    if (indent == 0) {
        *at = (struct place){.in_clouds = strcmp(line, "clouds") == 0};
    } else if (at->in_clouds && (at->indent == 0 || indent <= at->indent)) {
        at->indent = indent;
        json_object_set_new(clouds, line, json_object());
        at->cloud = json_object_get(clouds, line);
    } else if (at->cloud != NULL) {
        json_object_set_new(at->cloud, line,
                            value_at(colon + 1 + strspn(colon + 1, BLANKS), false));
    }
}

static json_t *clouds_of(const char *text)
{
    json_t *clouds = json_object();
    struct place at = {0};
    _cleanup_(freep) char *copy = xstrdup(text);
    char *rest = NULL;
    for (char *line = strtok_r(copy, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest)) {
        size_t indent = strspn(line, BLANKS);
        line += indent;
        if (line[0] == '#')
            continue;
        if (line[strcspn(line, ":=")] == '=')
            read_assignment(line, clouds);
        else
            read_pair(line, indent, &at, clouds);
    }
    return clouds;
}

static int choose(json_t *clouds, const char *name, const json_t **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    const char *key;
    json_t *cloud;
    bool named = name != NULL && name[0] != '\0';
    json_object_foreach(clouds, key, cloud)
    {
        if (key[0] == '\0' || (named ? strcmp(key, name) == 0 : json_object_size(clouds) == 1)) {
            *ret = cloud;
            return 0;
        }
        buf_addf(&names, "%s%.40s", names.len > 0 ? ", " : "", key);
    }
    if (names.len == 0)
        return err_set(err, ERR_INVALID,
                       "the file is neither a clouds.yaml (`clouds:`, then one key per line) nor "
                       "an openrc (`export OS_AUTH_URL=...`)");
    if (named)
        return err_set(err, ERR_INVALID, "the file has no cloud \"%.40s\"; it has %s", name,
                       names.data);
    return err_set(err, ERR_INVALID,
                   "the file has several clouds (%s): choose one with manager.cloud", names.data);
}

static int take(const json_t *cloud, struct nova_credentials *c, struct err *err)
{
    const struct {
        const char *key;
        char **to;
        bool needed;
    } keys[] = {
        {"application_credential_id", &c->id, true},
        {"application_credential_secret", &c->secret, true},
        {"auth_url", &c->auth_url, true},
        {"region_name", &c->region, false},
        {"interface", &c->interface, false},
        {"endpoint_type", &c->interface, false}, /* its older name */
        {"cacert", &c->ca, false},
        {"compute_endpoint_override", &c->endpoint, false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        const char *value = member_text(cloud, keys[i].key);
        if (json_is_null(json_object_get(cloud, keys[i].key)))
            return err_set(
                err, ERR_INVALID,
                "%s must be a plain string on one line; write the literal value in the file",
                keys[i].key);
        if (value[0] == '\0' && keys[i].needed)
            return err_set(err, ERR_INVALID,
                           "the file has no %s%s: create a credential with `openstack application "
                           "credential create skein`",
                           keys[i].key,
                           json_object_get(cloud, "password") ? " (passwords are not used)" : "");
        if (value[0] != '\0' && *keys[i].to == NULL)
            *keys[i].to = xstrdup(value);
    }
    return 0;
}

int nova_credentials_read(const char *text, const char *cloud, struct nova_credentials *ret,
                          struct err *err)
{
    _cleanup_json_ json_t *clouds = clouds_of(text);
    _cleanup_(nova_credentials_done) struct nova_credentials c = {0};
    const json_t *chosen = NULL;
    if (choose(clouds, cloud, &chosen, err) < 0 || take(chosen, &c, err) < 0)
        return -ERR_INVALID;
    for (char *p = c.interface; p != NULL && *p != '\0'; p++) /* "internalURL" */
        *p = strcasecmp(p, "url") == 0 ? '\0' : (char)tolower((unsigned char)*p);
    *ret = c;
    c = (struct nova_credentials){0};
    return 0;
}

void nova_credentials_done(struct nova_credentials *c)
{
    if (c->secret != NULL)
        explicit_bzero(c->secret, strlen(c->secret));
    free(c->auth_url);
    free(c->id);
    free(c->secret);
    free(c->region);
    free(c->interface);
    free(c->ca);
    free(c->endpoint);
    *c = (struct nova_credentials){0};
}
