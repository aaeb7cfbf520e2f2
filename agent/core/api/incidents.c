#include "agent/core/api/incidents.h"

#include "agent/core/api/reasons.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/progress/progress.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Returns a new list of the object's values. */
static json_t *list_values(const json_t *object)
{
    json_t *list = json_array();
    JSON_EACH_MEMBER (key, value, object)
        json_array_append(list, value);
    return list;
}

/* vms maps each UUID to the VM's fate, so a later fact replaces an earlier one. */
static void set_fate(json_t *vms, const char *uuid, const char *name, const char *host,
                     const char *fate)
{
    json_object_set_new(vms, uuid,
                        json_pack("{s:s, s:s, s:s, s:s}", "uuid", uuid, "name",
                                  name != NULL ? name : uuid, "host", host, "fate", fate));
}

static bool has_succeeded_since(const struct plan_item *item, msec since)
{
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
           (msec)item->report->ended_at_ms >= since;
}

static void add_to_summary(struct buf *summary, const char *words,
                           const struct progress_names *names)
{
    if (names->n > 0)
        buf_addf(summary, "%s%zu %s (%s)", summary->len > 0 ? "; " : "", names->n, words,
                 names->text);
}

/* Returns the fates in words, the worst first. `powered_off` is a set of hosts, or NULL. */
static json_t *summarize(const json_t *vms, const json_t *powered_off)
{
    static const struct {
        const char *fate, *words;
    } fates[] = {{"stopped", "shut down by Skein"},
                 {"exposed", "in hot air"},
                 {"unprotected", "not protected"},
                 {"to-restart", "waiting for a restart"},
                 {"safe", "safe"}};

    _cleanup_(buf_done) struct buf summary = {0};
    for (size_t i = 0; i < ARRAY_SIZE(fates); i++) {
        struct progress_names names = {0};
        JSON_EACH_MEMBER (uuid, vm, vms)
            if (json_path_equals(vm, "fate", fates[i].fate))
                progress_add_name(&names, text_of(vm, "name"));
        add_to_summary(&summary, fates[i].words, &names);
    }
    if (summary.len == 0)
        buf_adds(&summary, "none");
    struct progress_names hosts = {0};
    JSON_EACH_MEMBER (name, host, powered_off)
        progress_add_name(&hosts, name);
    add_to_summary(&summary, "of the hosts powered off by Skein", &hosts);
    return api_text(summary.data);
}

/* ---- a cooling failure ---- */

struct cooling {
    json_t *hosts; /* the set of hosts in hot air */
    json_t *vms, *powered_off;
    msec since;
};

static void note_response(const struct api_context *c, struct cooling *cooling,
                          const struct plan_move *m)
{
    if (m->type == PLAN_STANDBY)
        json_object_set_new(cooling->powered_off, m->to, json_string(m->to));
    if (m->type == PLAN_WAKE)
        json_object_del(cooling->powered_off, m->to);
    if (m->type != PLAN_MIGRATE && !plan_move_stops(m))
        return;

    /* The VM's present state decides, because a user may have stopped or started it since. */
    const struct view_host *host = NULL;
    const Skein__VmDetail *vm = view_vm(c->view, m->uuid, &host);
    bool runs = vm != NULL && vm->state == SKEIN__VM_STATE__VM_RUNNING;
    if (plan_move_stops(m) && !runs)
        set_fate(cooling->vms, m->uuid, m->vm, m->from, "stopped");
    else if (runs && json_object_get(cooling->hosts, host->name) == NULL)
        set_fate(cooling->vms, m->uuid, m->vm, host->name, "safe");
}

static void note_remaining_vms(struct cooling *cooling, const struct view_host *host)
{
    for (size_t i = 0; i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        /* The source of a migration can still list a VM that has left. */
        if (vm->state != SKEIN__VM_STATE__VM_STOPPED &&
            json_object_get(cooling->vms, vm->uuid) == NULL)
            set_fate(cooling->vms, vm->uuid, vm->name, host->name, "exposed");
    }
}

static json_t *describe_cooling_failure(const struct api_context *c)
{
    _cleanup_json_ json_t *hosts = json_object(), *vms = json_object(), *off = json_object();
    struct cooling cooling = {hosts, vms, off, TIME_MAX};
    fleet_update_thermal(c->view, c->state, c->step);
    FOR_EACH_VIEW_HOST (host, c->view) {
        const struct view_thermal *t = view_thermal_of(host, false);
        if (t == NULL || t->hot_since == 0)
            continue;
        json_put_string(hosts, host->name, host->name);
        cooling.since = MIN(cooling.since, t->hot_since);
    }
    if (json_object_size(hosts) == 0)
        return json_null();

    FOR_EACH_PLAN (p, c->state)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (has_succeeded_since(i, cooling.since) &&
                json_object_get(hosts, i->move->from) != NULL)
                note_response(c, &cooling, i->move);
    FOR_EACH_VIEW_HOST (host, c->view)
        if (json_object_get(hosts, host->name) != NULL)
            note_remaining_vms(&cooling, host);
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "since", canon_time((uint64_t)cooling.since),
                     "hosts", list_values(hosts), "powered_off", list_values(off), "vms",
                     list_values(vms), "summary", summarize(vms, off));
}

/* ---- failed hosts ---- */

static void note_restarts(const struct api_context *c, const char *host, msec since, json_t *vms)
{
    FOR_EACH_PLAN (p, c->state) {
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            const struct plan_move *m = i->move;
            if (m->type == PLAN_START && text_is(m->previous, host) &&
                has_succeeded_since(i, since))
                set_fate(vms, m->uuid, m->vm, m->to, "safe");
        }
    }
}

static json_t *describe_failed_host(const struct api_context *c, const struct view_host *host)
{
    const struct ha *ha = state_ha(c->state);
    const Skein__HostRecord *record = ha_host(ha, host->name);
    bool is_lost = record != NULL && ha_is_lost(record);
    _cleanup_json_ json_t *vms = json_object();
    Skein__VmRecord *const *records;
    for (size_t i = 0, n = ha_vms_of(ha, host->name, &records); i < n; i++) {
        const Skein__VmRecord *vm = records[i];
        if (text_is(vm->host, host->name) && vm->state != HA_RECORD(STOPPED))
            set_fate(vms, vm->uuid, vm->name, vm->host, vm->protect ? "to-restart" : "unprotected");
    }
    if (is_lost)
        note_restarts(c, host->name, (msec)record->lost_at_ms, vms);
    if (!is_lost && json_object_size(vms) == 0) /* such as a host in standby */
        return NULL;

    msec silence = view_silence(host, c->step->now);
    return json_pack("{s:s, s:o, s:b, s:o, s:o}", "host", host->name, "last_seen_at",
                     silence >= 0 ? canon_time((uint64_t)(c->step->now.wall - silence))
                                  : json_null(),
                     "proven", is_lost && ha_is_proven_lost(record), "vms", list_values(vms),
                     "summary", summarize(vms, NULL));
}

json_t *api_show_incidents(const struct api_context *c)
{
    json_t *failed = json_array();
    FOR_EACH_VIEW_HOST (host, c->view) {
        json_t *failure =
            remembered_host(host, c->step->conf) ? describe_failed_host(c, host) : NULL;
        if (failure != NULL)
            json_array_append_new(failed, failure);
    }
    /* Only the leader knows the VMs of the running hosts, and only a voter those of the others. */
    return json_pack("{s:o, s:o, s:b}", "cooling",
                     api_leads(c) ? describe_cooling_failure(c) : json_null(), "failed_hosts",
                     failed, "partial", !api_leads(c));
}

/* ---- for skein why ---- */

void incidents_explain_cooling(const struct api_context *c, const char *host, json_t *answer)
{
    _cleanup_json_ json_t *cooling = describe_cooling_failure(c);
    if (json_is_null(cooling))
        return;
    if (host == NULL || json_list_contains(json_at(cooling, "hosts"), host))
        reasons_add(answer, "incident", NULL, "VMs in this cooling failure: %s.",
                    text_of(cooling, "summary"));
}

void incidents_explain_failed_host(const struct api_context *c, const char *name, json_t *answer)
{
    const struct view_host *host = view_find(c->view, name);
    if (host == NULL || !remembered_host(host, c->step->conf))
        return;
    _cleanup_json_ json_t *failure = describe_failed_host(c, host);
    if (failure != NULL)
        reasons_add(answer, "incident", NULL, "VMs that ran on %s: %s.", name,
                    text_of(failure, "summary"));
}
