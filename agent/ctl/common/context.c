#include "agent/ctl/common/context.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>

#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define SCHEMA "skein.context/1"
#define DOCUMENT_MAX (256 << 10)

static char home[PATH_MAX];

void context_enable(void)
{
    const char *own = null_if_empty(getenv("SKEIN_CONFIG")),
               *xdg = null_if_empty(getenv("XDG_CONFIG_HOME"));
    const char *user = null_if_empty(getenv("HOME"));
    home[0] = '\0';
    if (own != NULL)
        snprintf(home, sizeof home, "%s", strcmp(own, "/dev/null") != 0 ? own : "");
    else if (xdg != NULL)
        snprintf(home, sizeof home, "%s/skein", xdg);
    else if (user != NULL)
        snprintf(home, sizeof home, "%s/.config/skein", user);
}

const char *context_home(void)
{
    return home[0] != '\0' ? home : NULL;
}

static int require_home(struct err *err)
{
    if (home[0] != '\0')
        return 0;
    return err_set(err, ERR_NOT_FOUND,
                   "there is no directory for the client configuration; set SKEIN_CONFIG to a "
                   "directory");
}

void context_free(struct context *c)
{
    if (c == NULL)
        return;
    free(c->name);
    free(c->directory);
    free(c->ca);
    free(c->certificate);
    free(c->key);
    json_decref(c->doc);
    free(c);
}

const char *context_text(const struct context *c, const char *member)
{
    return text_or(c->doc, member, "");
}

/* Takes doc. */
static struct context *from_document(const char *directory, json_t *doc)
{
    struct context *c = xcalloc(1, sizeof *c);
    const char *slash = strrchr(directory, '/'), *user = text_or(doc, "user", "");
    const char *key = text_at(doc, "key");
    c->name = xstrdup(slash != NULL ? slash + 1 : directory);
    c->directory = xstrdup(directory);
    c->doc = doc;
    c->ca = xasprintf("%s/machines.pem", directory);
    c->certificate = xasprintf("%s/%s.pem", directory, user);
    c->key = key != NULL ? xstrdup(key) : xasprintf("%s/%s.key", directory, user);
    return c;
}

/* ---- reading ---- */

static int check_document(const json_t *doc, struct err *err)
{
    const json_t *servers = json_object_get(doc, "servers");
    if (strcmp(text_or(doc, "schema", ""), SCHEMA) != 0)
        return err_set(err, ERR_INVALID, "the schema is not " SCHEMA);
    if (!uuid_is_valid(text_or(doc, "cluster_uuid", "")) || !json_is_array(servers))
        return err_set(err, ERR_INVALID, "cluster_uuid or servers is missing");
    JSON_EACH_AT (i, server, servers)
        if (strncmp(text_or(server, "url", ""), "https://", 8) != 0)
            return err_set(err, ERR_INVALID, "the URL of server %zu must start with https://",
                           i + 1);
    int rc = name_check("cluster", text_or(doc, "cluster", ""), err);
    return rc < 0 ? rc : name_check("user", text_or(doc, "user", ""), err);
}

int context_read(const char *directory, struct context **ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/context.json", directory), *text = NULL;
    _cleanup_json_ json_t *doc = NULL;
    size_t len;
    int rc;
    if ((rc = file_read_text(path, DOCUMENT_MAX, &text, &len, err)) < 0 ||
        (rc = canon_parse(text, len, path, &doc, err)) < 0)
        return rc;
    if (check_document(doc, err) < 0)
        return err_wrap(err, "%s", path);
    *ret = from_document(directory, TAKE_PTR(doc));
    return 0;
}

/* Reads the name of the current context. *ret stays NULL if there is none. */
static int read_current(char **ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/current", home), *name = NULL;
    struct err why;
    if (home[0] == '\0')
        return 0;
    /* Report an invalid file instead of using the local agent, which may be in another cluster. */
    if (file_read_text(path, DOCUMENT_MAX, &name, NULL, &why) < 0)
        return why.code == ERR_INVALID ? err_set(err, why.code, "%s", why.msg) : 0;
    text_trim(name);
    name[strcspn(name, " \t\r\n")] = '\0';
    if (name[0] != '\0')
        *ret = TAKE_PTR(name);
    return 0;
}

char *context_current(void)
{
    char *name = NULL;
    read_current(&name, NULL);
    return name;
}

static bool exists(const char *name)
{
    _cleanup_(freep) char *path = xasprintf("%s/contexts/%s/context.json", home, name);
    return file_exists(path);
}

int context_open(const char *name, struct context **ret, struct err *err)
{
    _cleanup_(freep) char *current = NULL;
    int rc = name == NULL ? read_current(&current, err) : 0;
    if (rc < 0)
        return rc;
    if (name == NULL && current == NULL) {
        *ret = NULL;
        return 0;
    }
    if (name == NULL)
        name = current;
    if ((rc = require_home(err)) < 0 || (rc = name_check("context", name, err)) < 0)
        return rc;
    if (!exists(name))
        return err_set(err, ERR_NOT_FOUND, "%s has no context \"%s\"; try: skein context list",
                       home, name);
    _cleanup_(freep) char *directory = xasprintf("%s/contexts/%s", home, name);
    return context_read(directory, ret, err);
}

json_t *context_names(void)
{
    _cleanup_(freep) char *path = xasprintf("%s/contexts", home);
    struct dirent **entries = NULL;
    json_t *names = json_array();
    int n = home[0] != '\0' ? scandir(path, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < n; i++) {
        if (entries[i]->d_name[0] != '.' && exists(entries[i]->d_name))
            json_array_append_new(names, json_string(entries[i]->d_name));
        free(entries[i]);
    }
    free(entries);
    return names;
}

struct context *context_find(const char *cluster_uuid, const char *user)
{
    _cleanup_json_ json_t *names = context_names();
    _cleanup_(freep) char *current = context_current();
    if (current != NULL)
        json_array_insert_new(names, 0, json_string(current));
    JSON_EACH (name, names) {
        _cleanup_(context_freep) struct context *c = NULL;
        struct err err;
        if (context_open(json_string_value(name), &c, &err) == 0 && c != NULL &&
            strcmp(context_text(c, "cluster_uuid"), cluster_uuid) == 0 &&
            (user == NULL || strcmp(context_text(c, "user"), user) == 0))
            return TAKE_PTR(c);
    }
    return NULL;
}

/* ---- writing ---- */

static int write_text(const char *path, const char *text, struct err *err)
{
    return text == NULL
               ? 0
               : file_write(path, text, strlen(text), FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
}

int context_use(const char *name, struct err *err)
{
    _cleanup_(context_freep) struct context *c = NULL;
    _cleanup_(freep) char *path = xasprintf("%s/current", home), *line = xasprintf("%s\n", name);
    int rc = context_open(name, &c, err);
    return rc < 0 ? rc : write_text(path, line, err);
}

struct context *context_new_in(const char *directory, const struct cluster *cluster,
                               const char *user)
{
    return from_document(directory, json_pack("{s:s, s:s, s:s, s:s, s:[]}", "schema", SCHEMA,
                                              "cluster", cluster->name, "cluster_uuid",
                                              cluster->uuid, "user", user, "servers"));
}

int context_new(const char *name, const struct cluster *cluster, const char *user,
                struct context **ret, struct err *err)
{
    _cleanup_(freep) char *chosen = xstrdup(name != NULL ? name : cluster->name);
    int rc;
    if ((rc = require_home(err)) < 0 || (rc = name_check("context", chosen, err)) < 0)
        return rc;
    if (name != NULL && exists(name))
        return err_set(err, ERR_EXISTS, "context %s already exists; choose another name", name);
    for (unsigned n = 2; exists(chosen); n++) {
        free(chosen);
        chosen = xasprintf("%.50s-%u", cluster->name, n);
    }
    _cleanup_(freep) char *directory = xasprintf("%s/contexts/%s", home, chosen);
    *ret = context_new_in(directory, cluster, user);
    return 0;
}

int context_save(const struct context *c, const char *ca, const char *certificate, const char *key,
                 struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/context.json", c->directory);
    _cleanup_(freep) char *key_path = xasprintf("%s/%s.key", c->directory, context_text(c, "user"));
    _cleanup_(freep) char *json = json_dumps(c->doc, JSON_INDENT(2));
    _cleanup_(freep) char *text = xasprintf("%s\n", json);
    int rc;
    if ((rc = file_make_directory(c->directory, 0700, err)) < 0 ||
        (key != NULL &&
         (rc = file_write_key(key_path, key, FILE_KEY_MODE, FILE_ANY_GROUP, err)) < 0) ||
        (rc = write_text(c->certificate, certificate, err)) < 0 ||
        (rc = write_text(c->ca, ca, err)) < 0)
        return rc;
    return write_text(path, text, err);
}

void context_set_path(struct context *c, const char *member, const char *path)
{
    _cleanup_(freep) char *absolute = realpath(path, NULL);
    json_object_set_new(c->doc, member, json_string(absolute != NULL ? absolute : path));
}

/* ---- servers ---- */

void context_add_server(struct context *c, const char *host, const char *url)
{
    json_t *servers = json_object_get(c->doc, "servers");
    json_t *same = (json_t *)(uintptr_t)json_find_object_by_string(servers, "url", url);
    if (same != NULL && host != NULL)
        json_object_set_new(same, "host", json_string(host));
    if (same == NULL && json_find_object_by_string(servers, "host", host) == NULL &&
        json_array_size(servers) < CONTEXT_SERVERS_MAX)
        json_array_append_new(servers, json_pack("{s:s*, s:s}", "host", host, "url", url));
}

void context_remove_server(struct context *c, const char *host)
{
    json_t *servers = json_object_get(c->doc, "servers");
    for (size_t i = json_array_size(servers); i-- > 0;)
        if (strcmp(text_or(json_array_get(servers, i), "host", ""), host) == 0)
            json_array_remove(servers, i);
}

/* An agent that has just started or is cut off knows few hosts. Its list removes nothing. */
static bool is_complete(const json_t *hosts)
{
    JSON_EACH (host, hosts)
        if (json_is_true(json_object_get(host, "planner")))
            return true;
    return false;
}

void context_learn(struct context *c, const json_t *hosts)
{
    json_t *servers = json_object_get(c->doc, "servers");
    size_t n = is_complete(hosts) ? json_array_size(servers) : 0;
    while (n-- > 1) { /* the first server has just answered */
        const json_t *server = json_array_get(servers, n);
        const char *name = text_at(server, "host");
        const json_t *host = json_find_object_by_string(hosts, "name", name);
        const char *url = text_at(host, "api_url");
        bool moved = url != NULL && strcmp(url, text_or(server, "url", "")) != 0;
        if (name != NULL && (host == NULL || moved))
            json_array_remove(servers, n);
    }
    JSON_EACH (host, hosts) {
        const char *url = text_or(host, "api_url", "");
        if (json_is_true(json_object_get(host, "alive")) && strncmp(url, "https://", 8) == 0)
            context_add_server(c, text_at(host, "name"), url);
    }
}
