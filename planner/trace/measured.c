#include "planner/trace/measured.h"

#include <math.h>

#include "planner/trace/replay_parts.h"
#include "proto/canon.h"

static const struct metric {
    bool is_of_vms;
    size_t offset;
    int scale;
    const char *member, *group, *key;
} metrics[] = {

#define X(member, wire, type, group, key, ...)                                                     \
    {false, offsetof(struct model_host, member), METRIC_SCALE_##type, #member, #group, #key},
    HOST_METRICS(X)
#undef X
#define X(member, wire, type, group, key, ...)                                                     \
    {true, offsetof(struct model_vm, member), METRIC_SCALE_##type, #member, #group, #key},
        VM_METRICS(X)
#undef X
};

/* A host that has less than this share of its recorded demand has lost a VM that mattered. */
#define SAME_DEMAND 0.95

struct cpu_pressure {
    float percent;
    float demand; /* cores that the host's VMs used meanwhile */
};

struct measured {
    struct cpu_pressure **cpu_pressure; /* [sample][host] */
    /* [metric][sample][host or VM]; NAN is unknown. Weeks of samples make memory matter, so these
     * are floats, and a row without any known value is NULL. */
    float **rows[ARRAY_SIZE(metrics)];
    int *n_vms; /* [sample] the length of its rows, which grows as VMs appear */
    int n_samples;
};

static bool is_computed(const struct metric *metric)
{
    static const char *const of_hosts[] = {
        "used_cores", "used_mib",          "pressure_cpu", "cpu_celsius", "trend_celsius_per_min",
        "watts",      "throttled_percent", "fan_percent",  NULL};
    if (metric->is_of_vms)
        return strcmp(metric->member, "cpu_used_cores") == 0;
    return texts_contain(of_hosts, metric->member) || texts_contain(of_hosts, metric->key);
}

/* items[i] is the struct model_host or model_vm, or NULL. */
static float *read_row(const struct metric *metric, const void *const *items, int n)
{
    _cleanup_(freep) float *row = xcalloc((size_t)n + 1, sizeof *row);
    bool has_values = false;
    for (int i = 0; i < n; i++) {
        int64_t value = QUANTITY_UNKNOWN;
        if (items[i] != NULL)
            memcpy(&value, (const char *)items[i] + metric->offset, sizeof value);
        row[i] = value != QUANTITY_UNKNOWN ? (float)((double)value / metric->scale) : NAN;
        has_values = has_values || value != QUANTITY_UNKNOWN;
    }
    return has_values ? TAKE_PTR(row) : NULL;
}

static struct cpu_pressure read_cpu_pressure(const struct model *m, const struct model_host *h)
{
    milli demand = 0;
    for (int i = 0; i < h->n_vms; i++)
        demand = sat_add(demand, MAX(m->vms[h->vms[i]].cpu_used_cores, (milli)0));
    return (struct cpu_pressure){(float)MAX(h->pressure_cpu, (milli)0) / 1000,
                                 (float)demand / 1000};
}

void measured_add_sample(struct trace *t, const struct model *m, const int *in_model)
{
    _cleanup_(freep) const void **hosts = xcalloc((size_t)t->n_hosts + 1, sizeof *hosts);
    _cleanup_(freep) const void **vms = xcalloc((size_t)t->n_vms + 1, sizeof *vms);
    struct cpu_pressure *pressure = xcalloc((size_t)t->n_hosts + 1, sizeof *pressure);
    JSON_EACH_AT (i, doc, json_object_get(t->base, "hosts")) {
        int h = model_find_host(m, text_of(doc, "name"));
        hosts[i] = h >= 0 ? &m->hosts[h] : NULL;
        if (h >= 0)
            pressure[i] = read_cpu_pressure(m, &m->hosts[h]);
    }
    for (int v = 0; v < t->n_vms; v++)
        vms[v] = in_model[v] != MODEL_NONE ? &m->vms[in_model[v]] : NULL;
    if (t->measured == NULL)
        t->measured = xcalloc(1, sizeof *t->measured);
    int sample = t->measured->n_samples;
    ARRAY_PUSH(t->measured->n_vms, t->measured->n_samples, t->n_vms);
    t->measured->cpu_pressure =
        xrealloc(t->measured->cpu_pressure, (size_t)sample + 1, sizeof *t->measured->cpu_pressure);
    t->measured->cpu_pressure[sample] = pressure;
    for (size_t k = 0; k < ARRAY_SIZE(metrics); k++) {
        float **rows = xrealloc(t->measured->rows[k], (size_t)sample + 1, sizeof *rows);
        t->measured->rows[k] = rows;
        if (is_computed(&metrics[k]))
            rows[sample] = NULL;
        else if (metrics[k].is_of_vms)
            rows[sample] = read_row(&metrics[k], vms, t->n_vms);
        else
            rows[sample] = read_row(&metrics[k], hosts, t->n_hosts);
    }
}

void measured_free(struct measured *measured)
{
    if (measured == NULL)
        return;
    for (size_t k = 0; k < ARRAY_SIZE(metrics); k++) {
        for (int s = 0; s < measured->n_samples; s++)
            free(measured->rows[k][s]);
        free(measured->rows[k]);
    }
    for (int s = 0; s < measured->n_samples; s++)
        free(measured->cpu_pressure[s]);
    free(measured->cpu_pressure);
    free(measured->n_vms);
    free(measured);
}

/* An unknown value keeps the last known one: a host that was in standby during the recording may
 * be awake in the replay. */
static void write_value(json_t *doc, const struct metric *metric, float value)
{
    if (isnan(value))
        return;
    if (strcmp(metric->group, "top") != 0) {
        if (!json_is_object(json_object_get(doc, metric->group)))
            json_object_set_new(doc, metric->group, json_object());
        doc = json_object_get(doc, metric->group);
    }
    json_object_set_new(doc, metric->key, canon_milli(llround((double)value * 1000)));
}

static double number_or(const json_t *doc, const char *path, double fallback)
{
    const json_t *value = json_at(doc, path);
    return json_is_number(value) ? json_number_value(value) : fallback;
}

static void write_vm_row(struct replay *r, size_t k, const float *row)
{
    size_t value = k - (ARRAY_SIZE(metrics) - N_VM_VALUES);
    bool is_in_doc = !text_is(metrics[k].group, "top");
    for (int v = 0; v < r->t->measured->n_vms[r->sample]; v++) {
        if (isnan(row[v]))
            continue;
        milli now = llround((double)row[v] * 1000);
        if (is_in_doc && now != r->vms[v].values[value])
            write_value(fleet_edit_vm(&r->vms[v]), &metrics[k], row[v]);
        r->vms[v].values[value] = now;
    }
}

void measured_apply(struct replay *r)
{
    const struct trace *t = r->t;
    if (t->measured == NULL || r->sample >= t->measured->n_samples)
        return;
    for (size_t k = 0; k < ARRAY_SIZE(metrics); k++) {
        const float *row = t->measured->rows[k][r->sample];
        if (row != NULL && metrics[k].is_of_vms)
            write_vm_row(r, k, row);
        for (int h = 0; row != NULL && !metrics[k].is_of_vms && h < t->n_hosts; h++)
            write_value(r->hosts[h].doc, &metrics[k], row[h]);
    }
    /* The replay's own models depend on these two. */
    for (struct fleet_host *h = r->hosts; h < r->hosts + t->n_hosts; h++)
        h->inlet = number_or(h->doc, "temperature.inlet_celsius", h->inlet);
    for (struct fleet_vm *vm = r->vms; vm < r->vms + t->n_vms; vm++)
        if (vm->values[VM_VALUE(memory_used_mib)] != QUANTITY_UNKNOWN)
            fleet_set_vm_memory(r, vm, (double)vm->values[VM_VALUE(memory_used_mib)] / 1000);
}

double measured_get_cpu_pressure(const struct replay *r, int host)
{
    const struct fleet_host *h = &r->hosts[host];
    const struct measured *measured = r->t->measured;
    if (h->asked <= 0)
        return 0;
    double unmet = 100 * MAX(h->asked - h->cores, 0.0) / h->asked;
    if (measured == NULL || r->sample >= measured->n_samples)
        return unmet;
    struct cpu_pressure recorded = measured->cpu_pressure[r->sample][host];
    return h->asked >= SAME_DEMAND * recorded.demand ? MAX(unmet, (double)recorded.percent) : unmet;
}
