/* constant.c - a trace in which the load of one snapshot never changes. */
#include "planner/core/model/model.h"
#include "planner/trace/trace.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Drops the plans in progress, which the replay would never finish, and the weekly load pattern. */
static void forget_expectations(json_t *snapshot)
{
    json_object_del(json_at(snapshot, "decision_state"), "waiting");
    json_object_del(json_at(snapshot, "decision_state"), "stopping");
    json_object_del(json_at(snapshot, "decision_state"), "order_budgets");
    json_object_del(snapshot, "reservations");
    json_t *rules = json_at(snapshot, "rules");
    for (size_t i = json_array_size(rules); i-- > 0;)
        if (starts_with(text_of(json_array_get(rules, i), "name"), MODEL_CLAIM))
            json_array_remove(rules, i);
    json_object_del(json_at(snapshot, "history"), "week");
    JSON_EACH (host, json_at(snapshot, "hosts"))
        json_object_del(json_at(host, "power"), "needed_for");
}

int trace_constant(const char *snapshot, size_t len, int n_samples, msec interval,
                   struct trace **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(trace_freep) struct trace *t = NULL;
    int n_added;
    if (model_parse(snapshot, len, &m, err) < 0 ||
        trace_recorded_add(&t, snapshot, len, "snapshot", &n_added, err) < 0)
        return -(int)err->code;
    forget_expectations(t->base);
    free(TAKE_PTR(t->warming));
    json_decref(TAKE_PTR(t->external));
    /* Unlike in a recording, a host without a state does not count as up. */
    JSON_EACH_AT (i, host, json_at(t->base, "hosts")) {
        int h = model_find_host(m, text_of(host, "name"));
        if (h != MODEL_NONE && m->hosts[h].state != HOST_STANDBY)
            t->ordered[i] = (uint8_t)m->hosts[h].state;
    }
    size_t n = (size_t)n_samples, hosts = (size_t)t->n_hosts, vms = (size_t)t->n_vms;
    t->n_samples = n_samples;
    t->last = interval;
    t->at = xrealloc(t->at, n, sizeof *t->at);
    t->used = xrealloc(t->used, n * vms + 1, sizeof *t->used);
    t->ordered = xrealloc(t->ordered, n * hosts + 1, sizeof *t->ordered);
    for (size_t i = 1; i < n; i++) {
        t->at[i] = t->at[i - 1] + interval;
        memcpy(t->used + i * vms, t->used, vms * sizeof *t->used);
        memcpy(t->ordered + i * hosts, t->ordered, hosts * sizeof *t->ordered);
    }
    *ret = TAKE_PTR(t);
    return 0;
}
