/* fleet_known.c - the hosts that the fleet has already: a further one is told to them, too, as they
 * have to know its name. */
#include <stdio.h>

#include "agent/ctl/setup/fleet_priv.h"
#include "proto/json_write.h"

void fleet_remember(struct fleet *f)
{
    json_t *ways = json_put_object(f->notes, "ssh");
    for (size_t i = 0; i < f->n; i++) {
        const struct inventory_host *h = f->hosts[i].to;
        json_object_set_new(ways, f->hosts[i].name,
                            json_pack("{s:s, s:s*, s:s*, s:s*, s:s*, s:s*}", "name", h->name,
                                      "address", h->address, "user", h->user, "port", h->port,
                                      "key", h->key, "options", h->options));
    }
}

static struct inventory_host host_of(const json_t *way)
{
    return (struct inventory_host){.name = xstrdup(text_of(way, "name")),
                                   .address = copy_or_null(text_at(way, "address")),
                                   .user = copy_or_null(text_at(way, "user")),
                                   .port = copy_or_null(text_at(way, "port")),
                                   .key = copy_or_null(text_at(way, "key")),
                                   .options = copy_or_null(text_at(way, "options"))};
}

void fleet_recall_ways(const json_t *notes, struct inventory *hosts)
{
    for (struct inventory_host *h = hosts->hosts; h < hosts->hosts + hosts->n; h++) {
        const json_t *way = json_object_get(json_object_get(notes, "ssh"), h->name);
        if (way == NULL || h->address != NULL || h->user != NULL || h->port != NULL ||
            h->key != NULL || h->options != NULL)
            continue;
        free(h->name);
        *h = host_of(way);
    }
}

void fleet_fill_ssh_settings(const char *directory, struct inventory *hosts)
{
    _cleanup_json_ json_t *notes = NULL;
    struct err ignored; /* the user's SSH configuration then applies */
    if (directory[0] != '\0' && fleet_read_notes(directory, &notes, &ignored) == 0)
        fleet_recall_ways(notes, hosts);
}

void fleet_recall(const json_t *notes, struct inventory *hosts)
{
    JSON_EACH_MEMBER (name, way, json_object_get(notes, "ssh")) {
        bool given = false;
        for (size_t i = 0; i < hosts->n; i++)
            given = given || strcmp(hosts->hosts[i].name, name) == 0 ||
                    strcmp(hosts->hosts[i].name, text_of(way, "name")) == 0;
        if (given || json_object_get(json_object_get(notes, "hosts"), name) == NULL)
            continue;
        ARRAY_RESERVE(hosts->hosts, hosts->cap, hosts->n + 1);
        hosts->hosts[hosts->n++] = host_of(way);
    }
}

static void leave_out(struct fleet *f, struct ssh_task *tasks, size_t i)
{
    json_decref(f->hosts[i].facts);
    ssh_task_done(&tasks[i]);
    f->n--;
    f->given -= i < f->given;
    memmove(&f->hosts[i], &f->hosts[i + 1], (f->n - i) * sizeof *f->hosts);
    memmove(&tasks[i], &tasks[i + 1], (f->n - i) * sizeof *tasks);
    f->hosts[f->n] = (struct fleet_host){.to = NULL};
    tasks[f->n] = (struct ssh_task){.host = NULL};
}

/* By a name and an address, say: it gives the same answer twice, but for where ssh arrived. */
static bool is_twice(const struct fleet *f, size_t i)
{
    for (size_t k = 0; k < i && f->hosts[i].facts != NULL; k++) {
        const json_t *a = f->hosts[k].facts, *b = f->hosts[i].facts;
        if (json_equal(json_object_get(a, "name"), json_object_get(b, "name")) &&
            json_equal(json_object_get(a, "addresses"), json_object_get(b, "addresses")))
            return true;
    }
    return false;
}

void fleet_leave_out(struct fleet *f, struct ssh_task *tasks)
{
    for (size_t i = f->n; i-- > 0;) {
        bool silent = i >= f->given && tasks[i].status != 0;
        if (silent)
            fprintf(stderr,
                    "warning: skipping %s: %s; run skein setup again when the host is reachable\n",
                    tasks[i].host->name, ssh_complaint(&tasks[i]));
        if (silent || is_twice(f, i))
            leave_out(f, tasks, i);
    }
}

void fleet_retire_issuer(json_t *notes)
{
    const json_t *known = json_object_get(notes, "hosts");
    const char *name = text_of(notes, "issuer");
    if (json_object_get(known, name) == NULL)
        return;
    json_t *retired = json_put_array(notes, "retired_issuers");
    _cleanup_(freep) char *by_address =
        fleet_with_port(json_string_by_key(known, name), SETTINGS_ISSUER_PORT);
    json_array_append_new(retired, json_string(by_address));
    json_array_append_new(retired, json_sprintf("%s:" SETTINGS_ISSUER_PORT, name));
}

void fleet_forget_host(json_t *notes, const char *name)
{
    if (json_path_equals(notes, "issuer", name))
        fleet_retire_issuer(notes);
    json_object_del(json_object_get(notes, "hosts"), name);
}

/* Voters and issuer stay while any host does: the others' configuration names them. */
void fleet_forget(json_t *notes, const struct inventory *hosts)
{
    const char *name;
    json_t *address, *known = json_object_get(notes, "hosts");
    void *next;
    json_object_foreach_safe(known, next, name, address)
    {
        const json_t *way = json_object_get(json_object_get(notes, "ssh"), name);
        bool gone = false;
        for (size_t i = 0; i < hosts->n; i++) {
            const char *said = hosts->hosts[i].name;
            gone =
                gone || strcmp(said, text_of(way, "name")) == 0 ||
                strcmp(said, json_string_by_key(known, name)) == 0 ||
                (strcspn(said, ".") == strlen(name) && strncasecmp(said, name, strlen(name)) == 0);
        }
        if (gone)
            fleet_forget_host(notes, name);
    }
    if (json_object_size(known) == 0) {
        json_array_clear(json_object_get(notes, "voters"));
        json_object_del(notes, "issuer");
        json_object_del(notes, "retired_issuers");
    }
}
