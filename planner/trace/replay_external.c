#include "planner/trace/replay_external.h"

#include "proto/canon.h"

static void take_values(json_t *of_kind, const char *id, const struct model_values *values)
{
    if (values->n == 0)
        return;
    json_t *object = json_object();
    for (int i = 0; i < values->n; i++)
        json_object_set_new(object, values->items[i].name, canon_milli(values->items[i].value));
    json_object_set_new(of_kind, id, object);
}

void trace_take_external(struct trace *t, const struct model *m)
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

void trace_put_external(const struct trace *t, int sample, const char *kind, const char *id,
                        json_t *object)
{
    if (t->external == NULL)
        return;
    const json_t *all = json_array_get(t->external, (size_t)MIN(sample, t->n_samples - 1));
    const json_t *values = json_object_get(json_object_get(all, kind), id);
    if (values != NULL)
        json_object_set_new(object, "external", json_deep_copy(values));
    else
        json_object_del(object, "external");
}
