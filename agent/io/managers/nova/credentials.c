/* credentials.c - converts both file formats to {cloud: {key: text}}, with the keys of clouds.yaml.
 * An openrc is one cloud without a name. */
#include "agent/io/managers/nova/credentials.h"

#include <ctype.h>
#include <strings.h>

#include "agent/setup/yaml_json.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define BLANKS " \t"
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

/* The shell word that begins at p, without its quotes. Returns JSON's null if only a shell could
 * evaluate the word. */
static json_t *shell_word(const char *p)
{
    _cleanup_(buf_done) struct buf value = {0};
    char quote = *p == '"' || *p == '\'' ? *p++ : '\0';
    bool plain = quote == '\0';
    for (; *p != '\0'; p++) {
        if (quote == '"' && p[0] == '\\' && p[1] != '\0' && strchr("\"\\$`", p[1]) != NULL)
            p++;
        else if (*p == quote || (plain && strchr(BLANKS ";", *p) != NULL))
            break;
        else if (quote != '\'' && strchr("$`", *p) != NULL)
            return json_null();
        buf_add(&value, p, 1);
    }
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
    json_t *value = shell_word(line + n + 1);
    line[n] = '\0';
    for (char *p = line; *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    json_object_set_new(json_put_object(clouds, ""), line + 3, value);
}

static void read_openrc(const char *text, json_t *clouds)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    char *rest = NULL;
    for (char *line = strtok_r(copy, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest))
        read_assignment(line + strspn(line, BLANKS), clouds);
}

/* Copies the settings of one level. Keys under `auth` take precedence over keys beside `auth`. */
static void add_settings(json_t *to, json_t *level)
{
    json_t *const parts[] = {level, json_object_get(level, "auth")};
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
        JSON_EACH_MEMBER (key, value, parts[i])
            if (!json_is_null(value))
                json_object_set(to, key, value);
}

/* As in openstacksdk, the `values` of a region apply only if region_name selects that region. */
static json_t *settings_of(json_t *cloud)
{
    json_t *settings = json_object();
    add_settings(settings, cloud);
    JSON_EACH (region, json_object_get(cloud, "regions"))
        if (json_path_equals(region, "name", json_string_by_key(cloud, "region_name")))
            add_settings(settings, json_object_get(region, "values"));
    return settings;
}

static int read_clouds_yaml(const char *text, json_t *clouds, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (yaml_json_read(text, "clouds.yaml", &doc, err) < 0)
        return -ERR_INVALID;
    JSON_EACH_MEMBER (name, cloud, json_object_get(doc, "clouds"))
        if (json_is_object(cloud))
            json_object_set_new(clouds, name, settings_of(cloud));
    return 0;
}

static int choose(json_t *clouds, const char *name, const json_t **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    bool named = name != NULL && name[0] != '\0';
    JSON_EACH_MEMBER (key, cloud, clouds) {
        if (key[0] == '\0' || (named ? strcmp(key, name) == 0 : json_object_size(clouds) == 1)) {
            *ret = cloud;
            return 0;
        }
        buf_addf(&names, "%s%.40s", names.len > 0 ? ", " : "", key);
    }
    if (names.len == 0)
        return err_set(err, ERR_INVALID,
                       "the file is neither a clouds.yaml (with the key `clouds:`) nor "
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
        const char *value = json_string_by_key(cloud, keys[i].key);
        const json_t *given = json_object_get(cloud, keys[i].key);
        if (given != NULL && !json_is_string(given))
            return err_set(err, ERR_INVALID,
                           "%s must be a plain string; write the literal value in the file",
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
    _cleanup_json_ json_t *clouds = json_object();
    _cleanup_(nova_credentials_done) struct nova_credentials c = {0};
    const json_t *chosen = NULL;
    read_openrc(text, clouds);
    if (json_object_size(clouds) == 0 && read_clouds_yaml(text, clouds, err) < 0)
        return -ERR_INVALID;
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
