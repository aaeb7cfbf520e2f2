#include "agent/survey/collect.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/fleet/view.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/state.h"
#include "agent/survey/installed.h"
#include "agent/survey/look.h"
#include "planner/core/model/migration.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define AT_ONCE 48  /* each takes some MiB and, for a moment, a processor */
#define AT_LEAST 12 /* at once, however busy this machine is */
#define TICK_MS 50  /* between two beginnings beyond those; at most this late is a host given up */

struct fleet {
    const struct collect *how;
    struct target *targets;
    size_t begun, done;
    struct look looks[AT_ONCE];
    size_t of[AT_ONCE]; /* which target it looks at */
    struct view *view;
    json_t *silent;
};

static void add_silent(struct fleet *f, size_t i, const char *why)
{
    const char *name = f->targets[i].name != NULL ? f->targets[i].name : f->how->hosts[i];
    json_array_append_new(f->silent, json_pack("{s:s, s:s}", "host", name, "why", why));
}

/* ---- into the view ---- */

static const struct view_host *same_machine(const struct view *view, const char *uuid)
{
    for (size_t i = 0; i < view_count(view) && uuid != NULL; i++) {
        const struct view_host *h = view_at(view, i);
        const char *other = h->capability != NULL ? h->capability->hypervisor_uuid : NULL;
        if (other != NULL && strcmp(other, uuid) == 0)
            return h;
    }
    return NULL;
}

static int add_host(struct fleet *f, size_t i, Skein__HostDetail *detail, struct err *err)
{
    Skein__HostSummary *s = detail->summary;
    const char *name = f->targets[i].name;
    if (s == NULL || detail->capability == NULL || (name == NULL && s->host == NULL))
        return err_set(err, ERR_INVALID, "the host did not report its name");
    if (name != NULL)
        replace_copy(&s->host, name);
    const struct view_host *same = same_machine(f->view, detail->capability->hypervisor_uuid);
    if (same != NULL)
        return err_set(
            err, ERR_EXISTS,
            "this host has the same host UUID as another host, so Skein treats it as the same "
            "machine as %s. If they are separate machines, set a unique host_uuid in "
            "libvirtd.conf; otherwise libvirt refuses to migrate between them",
            same->name);
    if (view_find(f->view, s->host) != NULL)
        return err_set(err, ERR_EXISTS, "another host is also named %s", s->host);
    replace_copy(&detail->capability->host, s->host);
    s->has_state = s->has_incarnation = s->has_sequence = s->has_cpu_overcommit_milli = 1;
    s->state = SKEIN__HOST_STATE__HOST_UP;
    s->incarnation = s->sequence = 1;
    s->cpu_overcommit_milli = 1000 * INSTALLED_CPU_OVERCOMMIT;
    for (size_t k = 0; k < detail->n_vms; k++)
        if (detail->vms[k]->metadata_warning != NULL && detail->vms[k]->name != NULL)
            log_warn("VM %s on %s: %s", detail->vms[k]->name, s->host,
                     detail->vms[k]->metadata_warning);
    view_detail(f->view, detail, (struct moment){.mono = clock_mono(), .wall = clock_wall()},
                false);
    return 0;
}

/* ---- all of them ---- */

static void finish(struct fleet *f, struct look *l, size_t i)
{
    struct err err = {0};
    Skein__HostDetail *detail = NULL;
    int rc = look_end(l, f->how->patience, &detail, &err);
    if (rc == 0)
        rc = add_host(f, i, detail, &err);
    if (rc < 0)
        add_silent(f, i, err.msg);
    skein__host_detail__free_unpacked(detail, NULL);
    f->done++;
    if (f->how->progress != NULL)
        f->how->progress(f->done, f->how->n);
}

static int begin_next(struct fleet *f, size_t slot, struct err *err)
{
    f->of[slot] = f->begun++;
    return look_begin(&f->targets[f->of[slot]], f->how->patience, &f->looks[slot], err);
}

/* Is a processor here idle? ssh's handshakes are work, and a look that waits for a processor would
 * count as a host that does not answer. */
static bool has_room(void)
{
    FILE *f = fopen("/proc/loadavg", "re");
    if (f == NULL)
        return true;
    char word[32] = "";
    bool known = fscanf(f, "%*s %*s %*s %31s", word) == 1;
    long runnable = strtol(word, NULL, 10);
    fclose(f);
    return !known || runnable <= sysconf(_SC_NPROCESSORS_ONLN); /* we are one of them */
}

static int look_at_all(struct fleet *f, struct err *err)
{
    while (f->done < f->how->n) {
        struct pollfd waits[AT_ONCE];
        size_t most = MAX((size_t)AT_LEAST, f->begun - f->done + has_room());
        for (size_t k = 0; k < AT_ONCE; k++) {
            struct look *l = &f->looks[k];
            if (l->pid == 0 && f->begun < MIN(f->how->n, f->done + most) &&
                begin_next(f, k, err) < 0)
                return -(int)err->code;
            waits[k] = (struct pollfd){.fd = l->pid != 0 ? l->fd : -1, .events = POLLIN};
        }
        poll(waits, AT_ONCE, TICK_MS);
        for (size_t k = 0; k < AT_ONCE; k++)
            if (f->looks[k].pid != 0 && look_take(&f->looks[k]))
                finish(f, &f->looks[k], f->of[k]);
    }
    return 0;
}

/* A leader would keep these hosts out of standby (agent/core/planning/departure.h). */
static void mark_storage_servers(const struct view *view, json_t *snapshot)
{
    JSON_EACH (host, json_at(snapshot, "hosts")) {
        const Skein__HostCapability *c = view_find(view, text_of(host, "name"))->capability;
        if (c->n_serves == 0)
            continue;
        _cleanup_json_ json_t *update =
            json_pack("{s:{s:b, s:o}}", "power", "standby_allowed", false, "stays_awake",
                      json_sprintf("it serves %s storage", c->serves[0]));
        json_object_update_recursive(host, update);
    }
}

/* As an agent would that has no configuration of its own. */
static json_t *freeze(const struct view *view)
{
    const struct node_conf conf = {.cluster = "survey",
                                   .host = "",
                                   .limit_total = 5,
                                   .limit_inflow = 1,
                                   .limit_outflow = 2,
                                   .stale_after = 3600000};
    struct effects out = {0};
    const struct step s = {
        .now = {.mono = clock_mono(), .wall = clock_wall()}, .conf = &conf, .out = &out};
    struct state *state = state_new(&conf);
    json_t *snapshot = snapshot_make(view, state, &s, 1);
    /* A survey has no agents that report their drain concurrency, so use the agents' default. */
    json_object_set_new(json_object_get(snapshot, "limits"), "drain_concurrency",
                        json_integer(MIGRATION_CONCURRENT_MAX));
    mark_storage_servers(view, snapshot);
    state_free(state);
    effects_clear(&out);
    return snapshot;
}

int collect_fleet(const struct collect *how, json_t **ret_snapshot, json_t **ret_silent,
                  struct err *err)
{
    struct fleet f = {.how = how, .targets = xcalloc(how->n + 1, sizeof *f.targets)};
    int rc = look_prepare(err);
    for (size_t i = 0; i < how->n && rc == 0; i++) {
        rc = target_read(how->hosts[i], &f.targets[i], err);
        if (rc == 0 && how->names != NULL && how->names[i] != NULL)
            replace_copy(&f.targets[i].name, how->names[i]);
    }
    f.view = view_new();
    f.silent = json_array();
    if (rc == 0)
        rc = look_at_all(&f, err);
    if (rc == 0) {
        *ret_snapshot = freeze(f.view);
        *ret_silent = json_incref(f.silent);
    }
    for (size_t i = 0; i < how->n; i++)
        target_done(&f.targets[i]);
    free(f.targets);
    view_free(f.view);
    json_decref(f.silent);
    return rc;
}
