#include <math.h>
#include <string.h>

#include "planner/core/constraints/lower.h"
#include "planner/core/model/model_sequence.h"
#include "planner/trace/heat.h"
#include "planner/trace/labels.h"
#include "planner/trace/measured.h"
#include "planner/trace/trace.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Temperature lags behind power, so smaller changes of their ratio say nothing about the fans. */
#define COOLING_TOLERANCE 0.2

static const char *vm_key(const json_t *vm)
{
    const char *uuid = json_string_value(json_object_get(vm, "uuid"));
    return uuid != NULL ? uuid : json_string_value(json_object_get(vm, "name"));
}

/* Returns the index in the model, or MODEL_NONE, of each VM of the trace. The caller frees it. */
static int *find_vms(const struct trace *t, const struct model *m)
{
    int *at = xcalloc((size_t)t->n_vms + 1, sizeof *at);
    JSON_EACH_AT (v, vm, json_at(t->base, "vms")) {
        const char *key = vm_key(vm);
        bool is_in_order = (int)v < m->n_vms && text_is(m->vms[v].id, key);
        at[v] = is_in_order ? (int)v : model_find_vm(m, key);
    }
    return at;
}

static int begin(struct trace **ret, const char *text, size_t len, const char *what,
                 struct err *err)
{
    json_t *base;
    int rc = canon_parse(text, len, what, &base, err);
    if (rc < 0)
        return rc;
    struct trace *t = xcalloc(1, sizeof *t);
    t->base = base;
    t->sequence = model_sequence_new();
    t->n_hosts = (int)json_array_size(json_object_get(base, "hosts"));
    t->n_vms = (int)json_array_size(json_object_get(base, "vms"));
    t->first_celsius_per_watt = xcalloc((size_t)t->n_hosts + 1, sizeof(double));
    *ret = t;
    return 0;
}

static void widen_samples(struct trace *t, int n_vms)
{
    milli *used = xcalloc((size_t)t->n_samples * (size_t)n_vms + 1, sizeof *used), *to = used;
    for (int s = 0; s < t->n_samples; s++)
        for (int v = 0; v < n_vms; v++)
            *to++ = v < t->n_vms ? t->used[trace_cell(t, s, v)] : QUANTITY_UNKNOWN;
    free(t->used);
    t->used = used;
    t->n_vms = n_vms;
}

/* Adds the snapshot's new VMs to the first snapshot, as stopped. Returns their number. */
static int add_new_vms(struct trace *t, const struct model *m, const int *in_model,
                       const char *text, size_t len)
{
    _cleanup_(freep) bool *is_known = xcalloc((size_t)m->n_vms + 1, sizeof *is_known);
    json_t *vms = json_put_array(t->base, "vms");
    int n_before = t->n_vms;
    for (int v = 0; v < n_before; v++)
        if (in_model[v] != MODEL_NONE)
            is_known[in_model[v]] = true;
    if (!ARRAY_CONTAINS(is_known, m->n_vms, false))
        return 0;
    _cleanup_json_ json_t *snapshot = json_loadb(text, len, 0, NULL);
    JSON_EACH (vm, json_at(snapshot, "vms")) {
        int at = model_find_vm(m, vm_key(vm));
        if (at == MODEL_NONE || is_known[at])
            continue;
        json_put_string(vm, "state", "stopped");
        if (json_find_object_by_string(json_at(t->base, "hosts"), "name", text_at(vm, "host")) ==
            NULL)
            json_object_del(vm, "host");
        json_array_append(vms, vm);
    }
    widen_samples(t, (int)json_array_size(vms));
    return t->n_vms - n_before;
}

/* An offline host's VMs appear with their last known load, which is no measurement. */
static milli find_measured_load(const struct model *m, const struct model_vm *vm)
{
    bool is_stale = vm->host != MODEL_NONE && m->hosts[vm->host].state == HOST_OFFLINE;
    return is_stale ? 0 : known_or_zero(vm->cpu_used_cores);
}

static void take_sample(struct trace *t, const struct model *m, const int *in_model)
{
    int sample = t->n_samples - 1;
    JSON_EACH_AT (v, doc, json_at(t->base, "vms")) {
        milli *used = &t->used[trace_cell(t, sample, (int)v)];
        int at = in_model[v];
        enum vm_state state = VM_STOPPED;
        if (at != MODEL_NONE)
            state = m->vms[at].state;
        else if (text_at(doc, "host") != NULL &&
                 model_find_host(m, text_of(doc, "host")) == MODEL_NONE)
            state = VM_UNKNOWN; /* its host has not answered this survey */
        bool was_active = sample > 0 && used[-t->n_vms] != QUANTITY_UNKNOWN;
        if (state == VM_RUNNING)
            *used = find_measured_load(m, &m->vms[at]);
        else if (state == VM_PAUSED || (state == VM_UNKNOWN && was_active))
            *used = 0; /* it keeps its memory */
        else
            *used = QUANTITY_UNKNOWN;
    }
}

static double celsius_per_watt(const struct model_host *h, const json_t *first)
{
    double inlet = heat_first_inlet(first), power = (double)h->watts;
    if (h->inlet_celsius != QUANTITY_UNKNOWN)
        inlet = (double)h->inlet_celsius / 1000;
    if (!heat_follows_watts(first))
        power = heat_relative_power((double)h->used_cores, (double)h->cores);
    double rise = (double)h->cpu_celsius / 1000 - inlet;
    return h->cpu_celsius != QUANTITY_UNKNOWN && rise > 0 && power > 0 ? rise / power : NAN;
}

/* The replayed policies decide about standby, and cannot change these states. */
static bool is_imposed(enum host_state s)
{
    return s == HOST_CORDONED || s == HOST_DRAINING || s == HOST_MAINTENANCE ||
           s == HOST_QUARANTINE || s == HOST_OFFLINE;
}

/* What the sample does not say of a host stays as it was in the sample before. */
static void take_hosts(struct trace *t, const struct model *m)
{
    size_t hosts = (size_t)t->n_hosts, row = (size_t)(t->n_samples - 1) * hosts;
    t->ordered = xrealloc(t->ordered, row + hosts + 1, sizeof *t->ordered);
    t->warming = xrealloc(t->warming, row + hosts + 1, sizeof *t->warming);
    for (size_t h = 0; h < hosts; h++) {
        const json_t *doc = json_array_get(json_object_get(t->base, "hosts"), h);
        int at = model_find_host(m, json_string_value(json_object_get(doc, "name")));
        t->ordered[row + h] = row > 0 ? t->ordered[row + h - hosts] : (uint8_t)HOST_UP;
        t->warming[row + h] = row > 0 ? t->warming[row + h - hosts] : 1000;
        if (at == MODEL_NONE)
            continue;
        const struct model_host *host = &m->hosts[at];
        t->ordered[row + h] = (uint8_t)(is_imposed(host->state) ? host->state : HOST_UP);
        if (row == 0)
            t->first_celsius_per_watt[h] = celsius_per_watt(host, doc);
        double factor = celsius_per_watt(host, doc) / t->first_celsius_per_watt[h];
        if (!isnan(factor) && host->state != HOST_STANDBY)
            t->warming[row + h] =
                fabs(factor - 1) > COOLING_TOLERANCE ? llround(1000 * factor) : 1000;
    }
}

static void take_values(json_t *of_kind, const char *id, const struct model_values *values)
{
    if (values->n == 0)
        return;
    json_t *object = json_object();
    for (int i = 0; i < values->n; i++)
        json_object_set_new(object, values->items[i].name, canon_milli(values->items[i].value));
    json_object_set_new(of_kind, id, object);
}

/* Appends the external values of the trace's newest sample. */
static void take_external(struct trace *t, const struct model *m)
{
    _cleanup_json_ json_t *sample = json_pack("{s:{}, s:{}, s:{}}", "cluster", "hosts", "vms");
    take_values(json_object_get(sample, "cluster"), "", &m->external);
    for (int h = 0; h < m->n_hosts; h++)
        take_values(json_object_get(sample, "hosts"), m->hosts[h].name, &m->hosts[h].external);
    for (int v = 0; v < m->n_vms; v++)
        take_values(json_object_get(sample, "vms"), m->vms[v].id, &m->vms[v].external);
    if (t->external == NULL)
        t->external = json_array();
    /* Equal samples share their memory. */
    json_t *previous = json_array_get(t->external, json_array_size(t->external) - 1);
    json_array_append(t->external, json_equal(previous, sample) ? previous : sample);
}

int trace_recorded_add(struct trace **t, const char *text, size_t len, const char *what,
                       int *ret_added, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    const struct model_source source = {.text = text, .len = len, .needs_no_digest = true};
    int rc = *t != NULL ? model_sequence_parse((*t)->sequence, &source, &m, err)
                        : model_parse_shared(&source, NULL, &m, err);
    if (rc < 0)
        return err_wrap(err, "%s", what);
    if (*t != NULL && m->taken_at <= (*t)->at[(*t)->n_samples - 1])
        return err_set(err, ERR_INVALID, "%s: taken_at is not later than the snapshot before",
                       what);
    if (*t == NULL && (rc = begin(t, text, len, what, err)) < 0)
        return rc;
    struct trace *trace = *t;
    _cleanup_(freep) int *in_model = find_vms(trace, m);
    *ret_added = add_new_vms(trace, m, in_model, text, len);
    if (*ret_added > 0) {
        free(in_model);
        in_model = find_vms(trace, m);
    }
    size_t n = (size_t)++trace->n_samples;
    trace->at = xrealloc(trace->at, n, sizeof *trace->at);
    trace->used =
        xrealloc(trace->used, MAX(n * (size_t)trace->n_vms, (size_t)1), sizeof *trace->used);
    trace->at[n - 1] = m->taken_at;
    trace->last = n > 1 ? trace->at[n - 1] - trace->at[n - 2] : 60000;
    take_hosts(trace, m);
    take_external(trace, m);
    measured_add_sample(trace, m, in_model);
    labels_add_sample(trace, m, text, len);
    take_sample(trace, m, in_model);
    return 0;
}
