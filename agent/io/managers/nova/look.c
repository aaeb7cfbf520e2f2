#include "agent/io/managers/nova/look.h"

#include "agent/io/managers/nova/server.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define PAGE 500                       /* Nova gives fewer where its max_limit is lower */
#define ENTRIES_MAX 100000             /* of a list */
#define ALL_EVERY_MS (10 * 60 * 1000L) /* for what left no trace: a cell that was away, a purge */
#define GROUPS_EVERY_MS 8000L          /* looks come every second or two around a move */
#define OVERLAP_MS                                                                                 \
    60000 /* Nova's services stamp a change by their own clocks, before they commit */

/* Replaces *list. */
static int read_list(struct nova_talk *t, const char *path, const char *name, json_t **list,
                     struct err *err)
{
    json_t *fresh;
    int rc = nova_get_member(t, path, name, &fresh, err);
    if (rc < 0)
        return rc;
    json_decref(*list);
    *list = fresh;
    return 0;
}

static int too_many(const char *what, struct err *err)
{
    return err_set(err, ERR_LIMIT, "Nova lists more than %d %s", ENTRIES_MAX, what);
}

/* The link to the next page is not followed: behind a proxy it names the wrong host. */
static int read_servers(struct nova_talk *t, const char *filter, json_t *servers, struct err *err)
{
    char marker[UUID_SIZE] = "";
    for (size_t n = 0; n <= ENTRIES_MAX;) {
        _cleanup_(freep) char *path = xasprintf("/servers/detail?all_tenants=1&limit=%d%s%s%s",
                                                PAGE, filter, marker[0] ? "&marker=" : "", marker);
        _cleanup_json_ json_t *page = NULL;
        int rc = nova_get(t, path, &page, err);
        if (rc < 0)
            return rc;
        const json_t *list = json_object_get(page, "servers");
        if (!json_is_array(list))
            return err_set(err, ERR_UNAVAILABLE, "Nova's response has no \"servers\" list");
        nova_books_enter(servers, list);
        const char *last =
            json_string_by_key(json_array_get(list, json_array_size(list) - 1), "id");
        if (json_array_size(json_object_get(page, "servers_links")) == 0 || !uuid_is_valid(last))
            return 0;
        memcpy(marker, last, sizeof marker);
        n += json_array_size(list);
    }
    return too_many("servers", err);
}

static int update_servers(struct nova_look *l, struct nova_talk *t, struct err *err)
{
    if (l->date > OVERLAP_MS && t->began < l->all_due) {
        _cleanup_(freep) char *filter =
            xasprintf("&changes-since=%s", TIME_TEXT(l->date - OVERLAP_MS));
        return read_servers(t, filter, l->books.servers, err);
    }
    _cleanup_json_ json_t *all = json_object();
    int rc = read_servers(t, "", all, err);
    if (rc < 0)
        return rc;
    json_decref(l->books.servers);
    l->books.servers = TAKE_PTR(all);
    l->all_due = t->began + ALL_EVERY_MS;
    return 0;
}

/* This list has no links, and max_limit is not told: only an empty page is surely the last. */
static int read_groups(struct nova_talk *t, json_t **groups, struct err *err)
{
    _cleanup_json_ json_t *all = json_array();
    while (json_array_size(all) <= ENTRIES_MAX) {
        _cleanup_(freep) char *path =
            xasprintf("/os-server-groups?all_projects=1&offset=%zu", json_array_size(all));
        _cleanup_json_ json_t *page = NULL;
        int rc = nova_get_member(t, path, "server_groups", &page, err);
        if (rc < 0)
            return rc;
        if (json_array_size(page) == 0) {
            json_decref(*groups);
            *groups = TAKE_PTR(all);
            return 0;
        }
        json_array_extend(all, page);
    }
    return too_many("server groups", err);
}

/* One member in a cell that is away fails the whole list. Then the last one serves: Nova's
 * scheduler keeps to the groups in any case. */
static int update_groups(struct nova_look *l, struct nova_talk *t, struct err *err)
{
    if (t->began < l->groups_due)
        return 0;
    int rc = read_groups(t, &l->books.groups, err);
    if (rc < 0 && (rc != -ERR_UNAVAILABLE || l->books.groups == NULL))
        return rc;
    if (read_list(t, "/os-aggregates", "aggregates", &l->books.aggregates, err) < 0)
        return -(int)err->code;
    l->groups_due = t->began + GROUPS_EVERY_MS;
    return 0;
}

/* Only to say where busy servers go. */
static int update_migrations(struct nova_look *l, struct nova_talk *t, struct err *err)
{
    JSON_EACH_MEMBER (id, server, l->books.servers)
        if (nova_server_busy(server) != NULL)
            return read_list(t,
                             t->version >= NOVA_PAGED_MIGRATIONS ? "/os-migrations?limit=200"
                                                                 : "/os-migrations?status=running",
                             "migrations", &l->books.migrations, err);
    return 0;
}

int nova_look(struct nova_look *l, struct nova_talk *t, Skein__ManagerFacts **ret, struct err *err)
{
    /* First what only admins may read: to others Nova lists their own, without a word. */
    if (read_list(t, NOVA_SERVICES, "services", &l->books.services, err) < 0)
        return -(int)err->code;
    msec date = t->date;
    if (update_servers(l, t, err) < 0)
        return -(int)err->code;
    l->date = date;
    if (update_groups(l, t, err) < 0 || update_migrations(l, t, err) < 0)
        return -(int)err->code;
    *ret = nova_books_facts(&l->books);
    return 0;
}

void nova_look_done(struct nova_look *l)
{
    json_decref(l->books.services);
    json_decref(l->books.groups);
    json_decref(l->books.aggregates);
    json_decref(l->books.migrations);
    json_decref(l->books.servers);
    *l = (struct nova_look){0};
}
