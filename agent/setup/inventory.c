#include "agent/setup/inventory.h"

#include <ctype.h>

#include "agent/setup/inventory_limit.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define VARIABLE_BYTES_MAX 4096

static void host_done(struct inventory_host *h)
{
    free(h->name);
    free(h->address);
    free(h->user);
    free(h->port);
    free(h->key);
    free(h->options);
}

void inventory_done(struct inventory *inventory)
{
    for (size_t i = 0; i < inventory->n; i++)
        host_done(&inventory->hosts[i]);
    free(inventory->hosts);
    *inventory = (struct inventory){0};
}

/* ---- a host ---- */

/* Nothing that ssh, or a shell there, could take for something else. */
static int check_word(const char *what, const char *word, struct err *err)
{
    if (word[0] == '\0' || word[0] == '-' || strpbrk(word, " \t\r\n'\"`$;|&<>()\\") != NULL)
        return err_set(err, ERR_INVALID, "\"%.100s\" is not a valid %s", word, what);
    return 0;
}

/* Of "ssh://HOST" and libvirt's "qemu+ssh://HOST/system" the host alone. */
static void strip_uri(char *name)
{
    size_t from = starts_with(name, "ssh://") ? 6 : starts_with(name, "qemu+ssh://") ? 11 : 0;
    size_t len = strcspn(name + from, "/");
    const char *path = name + from + len;
    if (from == 0 || (path[0] != '\0' && strcmp(path, "/") != 0 && strcmp(path, "/system") != 0))
        return;
    memmove(name, name + from, len);
    name[len] = '\0';
}

/* "user@host:port" into its parts: what variables say goes before. Other URIs stay whole. */
static void take_apart(struct inventory_host *h)
{
    strip_uri(h->name);
    if (strstr(h->name, "://") != NULL)
        return;
    const char *at = strrchr(h->name, '@'), *from = at != NULL ? at + 1 : h->name;
    const char *colon = strrchr(from, ':');
    bool bracket = from[0] == '[', six = !bracket && colon != NULL && strchr(from, ':') != colon;
    bool port = colon != NULL && !six && colon[1] != '\0' &&
                colon[1 + strspn(colon + 1, "0123456789")] == '\0' &&
                (!bracket || colon[-1] == ']');
    if (at != NULL && h->user == NULL)
        h->user = strndup(h->name, (size_t)(at - h->name));
    if (port && h->port == NULL)
        h->port = xstrdup(colon + 1);
    size_t len = port ? (size_t)(colon - from) : strlen(from);
    char *name = bracket && len > 2 ? strndup(from + 1, len - 2) : strndup(from, len);
    free(h->name);
    h->name = name;
}

static bool is_same(const struct inventory_host *a, const struct inventory_host *b)
{
    return strcasecmp(a->name, b->name) == 0 &&
           (a->port == NULL || b->port == NULL || strcmp(a->port, b->port) == 0);
}

/* Adds the name to seen, and returns whether it was there, in any letter case. */
static bool was_seen(json_t *seen, const char *name)
{
    _cleanup_(freep) char *key = xstrdup(name);
    for (char *p = key; *p != '\0'; p++)
        *p = (char)tolower((unsigned char)*p);
    bool found = json_object_get(seen, key) != NULL;
    json_object_set_new_nocheck(seen, key, json_true());
    return found;
}

/* seen holds the names in to, which saves most searches for a duplicate. It may be NULL. */
static int add(struct inventory *to, json_t *seen, struct inventory_host *h, struct err *err)
{
    take_apart(h);
    bool may_repeat = seen == NULL || was_seen(seen, h->name);
    const char *address = h->address != NULL ? h->address : h->name;
    for (size_t i = 0; may_repeat && i < to->n; i++)
        if (is_same(&to->hosts[i], h)) { /* named twice */
            host_done(h);
            return 0;
        }
    if (to->n == INVENTORY_HOSTS_MAX)
        err_set(err, ERR_LIMIT, "the inventory has more than %d hosts", INVENTORY_HOSTS_MAX);
    else if (check_word("host", h->name, err) == 0 && check_word("address", address, err) == 0 &&
             (h->user == NULL || check_word("user", h->user, err) == 0) &&
             (h->port == NULL || check_word("port", h->port, err) == 0)) {
        ARRAY_APPEND(to->hosts, to->n, to->cap, *h);
        return 0;
    }
    host_done(h);
    return -(int)err->code;
}

int inventory_add(struct inventory *to, const char *word, struct err *err)
{
    return add(to, NULL, &(struct inventory_host){.name = xstrdup(word)}, err);
}

/* ---- variables ---- */

const char *const inventory_variables[INVENTORY_VARIABLES][3] = {
    {"ansible_ssh_host", "ansible_host", NULL},
    {"ansible_ssh_user", "ansible_user", NULL},
    {"ansible_ssh_port", "ansible_port", NULL},
    {"ansible_ssh_private_key_file", "ansible_private_key_file", NULL},
    {"ansible_ssh_common_args", NULL},
    {"ansible_ssh_extra_args", NULL},
    {"ansible_connection", NULL},
};

/* The first of these names that is set; NULL: none is. */
static int variable(const char *host, const json_t *variables, const char *const *names, char **ret,
                    struct err *err)
{
    for (; *names != NULL; names++) {
        const json_t *v = json_object_get(variables, *names);
        const char *text = json_string_value(v);
        if (v == NULL || json_is_null(v) || (text != NULL && text[0] == '\0'))
            continue;
        if (text != NULL && strstr(text, "{{") != NULL)
            return err_set(err, ERR_UNSUPPORTED,
                           "variable %s of %s is a template, which only a playbook can expand; use "
                           "Skein's Ansible role, or replace the template with its value",
                           *names, host);
        if (text == NULL)
            return err_set(err, ERR_UNSUPPORTED,
                           "variable %s of %s must be a plain string or number", *names, host);
        if (json_string_length(v) > VARIABLE_BYTES_MAX)
            return err_set(err, ERR_LIMIT, "variable %s of %s is longer than %d bytes", *names,
                           host, VARIABLE_BYTES_MAX);
        *ret = xstrdup(text);
        return 0;
    }
    return 0;
}

static int take_host(const char *name, const json_t *variables, struct inventory *to, json_t *seen,
                     struct err *err)
{
    struct inventory_host h = {.name = xstrdup(name)};
    _cleanup_(freep) char *one = NULL, *other = NULL;
    char **values[] = {&h.address, &h.user, &h.port, &h.key, &one, &other};
    /* A template in this variable is no error, because SSH may work regardless. */
    const char *connection = json_string_value(json_object_get(variables, "ansible_connection"));
    h.is_local = text_is(connection, "local") || text_is(connection, "ansible.builtin.local");
    for (size_t i = 0; i < ARRAY_SIZE(values); i++) {
        if (variable(name, variables, inventory_variables[i], values[i], err) < 0) {
            host_done(&h);
            return -(int)err->code;
        }
    }
    if (one != NULL || other != NULL)
        h.options = xasprintf("%s %s", or_empty(one), or_empty(other));
    return add(to, seen, &h, err);
}

static int nothing_chosen(const json_t *groups, const char *what, const char *only, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    JSON_EACH_MEMBER (name, g, groups)
        if (strcmp(name, "_meta") != 0 && strcmp(name, "ungrouped") != 0)
            buf_addf(&names, "%s %s", names.len > 0 ? "," : "", name);
    if (only == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s contains no hosts", what);
    return err_set(err, ERR_NOT_FOUND,
                   "%s: no host matches \"%.100s\"; the inventory's groups are:%s", what, only,
                   names.len > 0 ? names.data : " none");
}

static int take_all(json_t *groups, const char *only, struct inventory *to, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL, *seen = json_object();
    _cleanup_(inventory_limit_freep) struct inventory_limit *limit = NULL;
    if (inventory_resolve(groups, &hosts, err) < 0 || inventory_limit_new(only, &limit, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (name, host, hosts) {
        struct inventory_host bare = {.name = xstrdup(name)};
        take_apart(&bare);
        bool chosen = inventory_limit_admits(limit, bare.name, json_object_get(host, "groups"));
        host_done(&bare);
        if (chosen && take_host(name, json_object_get(host, "vars"), to, seen, err) < 0)
            return -(int)err->code;
    }
    return inventory_limit_check(limit, groups, to->n > 0, err);
}

/* Text that is pasted from a web page often has no-break spaces. A lone CR ends a line. */
static char *with_plain_spaces(const char *text)
{
    char *copy = xstrdup(text), *to = copy;
    for (const char *p = text; *p != '\0'; p++) {
        bool no_break = p[0] == '\xc2' && p[1] == '\xa0';
        *to++ = *p;
        if (p[0] == '\r' && p[1] != '\n')
            to[-1] = '\n';
        if (no_break) {
            to[-1] = ' ';
            p++;
        }
    }
    *to = '\0';
    return copy;
}

/* YAML begins with "---", "{", "- " or a key; nobody's host ends with a colon. */
static bool is_yaml(const char *text)
{
    for (const char *line = text; *line != '\0';) {
        size_t n = strcspn(line, "\r\n#"), blank = strspn(line, " \t");
        const char *next = line + strcspn(line, "\n");
        while (n > blank && isspace((unsigned char)line[n - 1]))
            n--;
        if (n > blank && !isspace((unsigned char)line[blank]) && line[blank] != ';')
            return starts_with(line, "---") || line[blank] == '{' ||
                   starts_with(line + blank, "- ") ||
                   line[blank + strcspn(line + blank, " \t\r\n#") - 1] == ':';
        line = next + (*next == '\n');
    }
    return false;
}

int inventory_read(const char *text, const char *what, const char *only, struct inventory *ret,
                   struct err *err)
{
    _cleanup_json_ json_t *groups = NULL;
    _cleanup_(inventory_done) struct inventory found = {0};
    _cleanup_(freep) char *clean = with_plain_spaces(text);
    int rc = is_yaml(clean) ? inventory_read_yaml(clean, what, &groups, err)
                            : inventory_read_ini(clean, what, &groups, err);
    if (rc < 0)
        return rc;
    if (take_all(groups, only, &found, err) < 0)
        return err_wrap(err, "%s", what);
    if (found.n == 0)
        return nothing_chosen(groups, what, only, err);
    *ret = found;
    found = (struct inventory){0};
    return 0;
}
