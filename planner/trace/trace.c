#include "planner/trace/trace.h"

#include "planner/core/constraints/lower.h"
#include "planner/core/model/model_sequence.h"
#include "planner/trace/labels.h"
#include "planner/trace/measured.h"
#include "proto/json_read.h"

void trace_free(struct trace *t)
{
    if (t == NULL)
        return;
    json_decref(t->base);
    json_decref(t->external);
    measured_free(t->measured);
    labels_free(t->labels);
    model_sequence_free(t->sequence);
    free(t->at);
    free(t->used);
    free(t->memory_mib);
    free(t->is_gap);
    free(t->warming);
    free(t->ordered);
    free(t->first_celsius_per_watt);
    free(t);
}

bool trace_vm_is_active(const json_t *vm)
{
    return json_path_equals(vm, "state", "running") || json_path_equals(vm, "state", "paused");
}

void trace_allocate_samples(struct trace *t, msec first, msec step, int n_samples)
{
    size_t n_cells = trace_cell(t, n_samples, 0);
    t->n_samples = n_samples;
    t->last = step;
    t->at = xcalloc((size_t)n_samples + 1, sizeof *t->at);
    t->used = xcalloc(n_cells + 1, sizeof *t->used);
    for (int s = 0; s < n_samples; s++)
        t->at[s] = first + s * step;
    for (size_t i = 0; i < n_cells; i++)
        t->used[i] = QUANTITY_UNKNOWN;
}

void trace_hold_load(struct trace *t, int vm)
{
    const json_t *doc = json_array_get(json_at(t->base, "vms"), (size_t)vm);
    milli load = known_or_zero(milli_at(doc, "cpu_used_cores"));
    if (!trace_vm_is_active(doc))
        load = QUANTITY_UNKNOWN;
    for (int s = 0; s < t->n_samples; s++)
        t->used[trace_cell(t, s, vm)] = load;
}
