#include "planner/trace/import.h"

#include <math.h>
#include <stdio.h>

#include "planner/core/constraints/lower.h"
#include "planner/core/model/model.h"
#include "proto/base/format.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define VALUES_MAX 100000000 /* samples times VMs; each takes up to 12 bytes */
#define SAMPLES_MAX 200000
#define BRIDGED_MS 900000
#define OWN_INTERVAL_MAX_MS 3600000 /* of a VM that is measured less often than the others */
#define OVERHEAD_CORES 2            /* that QEMU's own threads can add to the vCPUs */
#define EXCESSIVE_SHARE 0.05        /* of a VM's readings; fewer impossible ones are glitches */
#define NAMES_SHOWN 5
#define NOTE_MAX 1024

/* ---- the fleet ---- */

void import_forget_recent_events(json_t *snapshot)
{
    json_object_del(snapshot, "history");
    json_object_del(snapshot, "decision_state");
    JSON_EACH (host, json_object_get(snapshot, "hosts")) {
        json_object_del(json_object_get(host, "power"), "woken_at");
        json_object_del(json_object_get(host, "power"), "written_mib");
    }
    JSON_EACH (vm, json_object_get(snapshot, "vms")) {
        json_object_del(vm, "last_move");
        json_object_del(vm, "moves_24h");
        json_object_del(vm, "hold_until");
    }
}

json_t *import_get_vm(const struct import *im, int vm)
{
    return json_array_get(json_object_get(im->trace->base, "vms"), (size_t)vm);
}

int import_find_vm(const struct import *im, const char *name, const char *host)
{
    const json_t *index = json_object_get(im->vm_index, name);
    if (index == NULL)
        return IMPORT_UNKNOWN_VM;
    if (json_integer_value(index) == IMPORT_AMBIGUOUS_VM && host != NULL) {
        _cleanup_(freep) char *qualified = xasprintf("%s/%s", host, name);
        if (json_object_get(im->vm_index, qualified) != NULL)
            index = json_object_get(im->vm_index, qualified);
    }
    return (int)json_integer_value(index);
}

static void index_vm(struct import *im, int vm)
{
    const json_t *doc = import_get_vm(im, vm);
    const char *name = text_at(doc, "name");
    if (name != NULL) {
        _cleanup_(freep) char *qualified = xasprintf("%s/%s", text_of(doc, "host"), name);
        bool is_taken = json_object_get(im->vm_index, name) != NULL;
        json_put_integer(im->vm_index, name, is_taken ? IMPORT_AMBIGUOUS_VM : vm);
        json_put_integer(im->vm_index, qualified, vm);
    }
    json_put_integer(im->vm_index, text_at(doc, "uuid"), vm);
}

int import_init(struct import *im, const char *snapshot, size_t len, struct err *err)
{
    _cleanup_(model_freep) struct model *validated = NULL;
    struct trace *t = xcalloc(1, sizeof *t);
    *im = (struct import){t, json_object(), json_object(), json_array()};
    if (model_parse(snapshot, len, &validated, err) < 0 ||
        canon_parse(snapshot, len, "snapshot", &t->base, err) < 0)
        return -(int)err->code;
    import_forget_recent_events(t->base);
    if (!json_is_array(json_at(t->base, "vms")))
        json_object_set_new(t->base, "vms", json_array());
    t->n_hosts = (int)json_array_size(json_at(t->base, "hosts"));
    t->n_vms = (int)json_array_size(json_at(t->base, "vms"));
    for (int vm = 0; vm < t->n_vms; vm++)
        index_vm(im, vm);
    return 0;
}

void import_done(struct import *im)
{
    trace_free(im->trace);
    json_decref(im->vm_index);
    json_decref(im->unmatched);
    json_decref(im->notes);
}

void import_add_vm(struct import *im, json_t *vm)
{
    REQUIRE(im->trace->used == NULL);
    if (json_array_append_new(json_at(im->trace->base, "vms"), vm) == 0)
        index_vm(im, im->trace->n_vms++);
}

void import_add_unmatched(struct import *im, const char *name)
{
    if (json_object_get(im->unmatched, name) != NULL)
        return;
    _cleanup_(freep) char *valid = text_label(name, NOTE_MAX);
    json_put_flag(im->unmatched, valid, true);
}

void import_add_note(struct import *im, const char *format, ...)
{
    char note[NOTE_MAX];
    FORMAT_ARGS(note, sizeof note, format);
    _cleanup_(freep) char *valid = text_label(note, NOTE_MAX);
    if (!json_list_contains(im->notes, valid))
        json_array_append_new(im->notes, json_string(valid));
}

/* ---- readings ---- */

int import_set_period(struct import *im, msec first, msec step, int64_t n_samples, struct err *err)
{
    struct trace *t = im->trace;
    if (n_samples > SAMPLES_MAX || n_samples * t->n_vms > VALUES_MAX)
        return err_set(err, ERR_LIMIT,
                       "the times from %s to %s make too many samples; use a shorter period or a "
                       "longer interval",
                       TIME_TEXT(first), TIME_TEXT(first + n_samples * step));
    trace_allocate_samples(t, first, step, (int)n_samples);
    return 0;
}

bool import_add_load(struct import *im, int sample, int vm, double cores)
{
    milli *used = &im->trace->used[trace_cell(im->trace, sample, vm)];
    bool had_load = *used != QUANTITY_UNKNOWN;
    *used = known_or_zero(*used) + llround(fmin(cores, IMPORT_VALUE_MAX) * 1000);
    return had_load;
}

void import_set_memory(struct import *im, int sample, int vm, double mib)
{
    struct trace *t = im->trace;
    if (t->memory_mib == NULL)
        t->memory_mib = xcalloc(trace_cell(t, t->n_samples, 1), sizeof *t->memory_mib);
    t->memory_mib[trace_cell(t, sample, vm)] = (float)fmin(fmax(mib, 1), IMPORT_VALUE_MAX);
}

/* ---- gaps ---- */

/* The readings of one VM, as sample numbers. */
struct span {
    int first, last; /* -1: it has none */
    int interval;    /* the least distance between two */
    int host;
};

static bool has_load(const struct trace *t, int sample, int vm)
{
    return t->used[trace_cell(t, sample, vm)] != QUANTITY_UNKNOWN;
}

static bool is_empty(const struct trace *t, int sample)
{
    for (int vm = 0; vm < t->n_vms; vm++)
        if (has_load(t, sample, vm))
            return false;
    return true;
}

static void trim_period(struct trace *t)
{
    int first = 0;
    while (t->n_samples > 0 && is_empty(t, t->n_samples - 1))
        t->n_samples--;
    while (first < t->n_samples && is_empty(t, first))
        first++;
    if (first == 0)
        return;
    t->n_samples -= first;
    size_t dropped = trace_cell(t, first, 0), kept = trace_cell(t, t->n_samples, 0);
    memmove(t->at, t->at + first, (size_t)t->n_samples * sizeof *t->at);
    memmove(t->used, t->used + dropped, kept * sizeof *t->used);
    if (t->memory_mib != NULL)
        memmove(t->memory_mib, t->memory_mib + dropped, kept * sizeof *t->memory_mib);
}

/* Also adds up the VM's CPU time, before any gap is filled. */
static struct span find_span(const struct trace *t, int vm, double *ret_core_seconds)
{
    struct span span = {-1, -1, (int)MAX(OWN_INTERVAL_MAX_MS / t->last, 1), 0};
    double cores = 0;
    for (int s = 0; s < t->n_samples; s++) {
        if (!has_load(t, s, vm))
            continue;
        if (span.first < 0)
            span.first = s;
        else
            span.interval = MIN(span.interval, s - span.last);
        span.last = s;
        cores += (double)t->used[trace_cell(t, s, vm)] / 1000;
    }
    *ret_core_seconds = cores * (double)t->last / 1000;
    return span;
}

static void bridge_short_gaps(struct trace *t, int vm, const struct span *span)
{
    int previous = span->first;
    for (int s = span->first + 1; s <= span->last; s++) {
        if (!has_load(t, s, vm))
            continue;
        int missing = s - previous - 1;
        bool is_short = missing < 2 * span->interval || missing * t->last <= BRIDGED_MS;
        for (int k = previous + 1; is_short && k < s; k++)
            t->used[trace_cell(t, k, vm)] = t->used[trace_cell(t, previous, vm)];
        previous = s;
    }
}

/* If a whole host is silent, its monitoring has probably failed. Taking its VMs for stopped would
 * invent free memory, and with it a saving. */
static void keep_vms_of_silent_hosts(struct trace *t, int sample, const struct span *spans)
{
    _cleanup_(freep) bool *reports = xcalloc((size_t)t->n_hosts + 1, sizeof *reports);
    for (int vm = 0; vm < t->n_vms; vm++)
        reports[spans[vm].host] |= has_load(t, sample, vm);
    for (int vm = 0; vm < t->n_vms; vm++) {
        bool returns_later = sample < spans[vm].last;
        if (!reports[spans[vm].host] && returns_later && has_load(t, sample - 1, vm))
            t->used[trace_cell(t, sample, vm)] = 0;
    }
}

static const char *vm_name(const json_t *vm)
{
    return text_or(vm, "name", text_of(vm, "uuid"));
}

static void fill_gaps(struct import *im, json_t *report)
{
    struct trace *t = im->trace;
    _cleanup_(freep) struct span *spans = xcalloc((size_t)t->n_vms + 1, sizeof *spans);
    _cleanup_json_ json_t *host_numbers = json_object(); /* from 1; 0 is no host */
    JSON_EACH_AT (i, host, json_at(t->base, "hosts"))
        json_put_integer(host_numbers, text_of(host, "name"), i + 1);
    for (int vm = 0; vm < t->n_vms; vm++) {
        const json_t *doc = import_get_vm(im, vm);
        double core_seconds;
        spans[vm] = find_span(t, vm, &core_seconds);
        spans[vm].host =
            (int)json_integer_value(json_object_get(host_numbers, text_of(doc, "host")));
        bridge_short_gaps(t, vm, &spans[vm]);
        if (spans[vm].first >= 0)
            json_object_set_new(json_at(report, "core_seconds"), vm_name(doc),
                                json_real(core_seconds));
    }
    msec gaps = 0;
    t->is_gap = xcalloc((size_t)t->n_samples, sizeof *t->is_gap);
    for (int s = 1; s < t->n_samples; s++) {
        t->is_gap[s] = is_empty(t, s);
        gaps += t->is_gap[s] * t->last;
        keep_vms_of_silent_hosts(t, s, spans);
    }
    json_put_integer(report, "gap_seconds", gaps / 1000);
    for (int vm = 0; vm < t->n_vms; vm++) {
        const json_t *doc = import_get_vm(im, vm);
        if (spans[vm].first >= 0 || !trace_vm_is_active(doc))
            continue;
        trace_hold_load(t, vm);
        json_array_append_new(json_at(report, "without_load"), json_string(vm_name(doc)));
    }
}

/* ---- the report ---- */

static void note_names(struct import *im, const char *what, const json_t *names)
{
    _cleanup_(buf_done) struct buf text = {0};
    size_t n = json_array_size(names);
    for (size_t i = 0; i < MIN(n, (size_t)NAMES_SHOWN); i++)
        buf_addf(&text, "%s%.64s", i > 0 ? ", " : "", json_string_value(json_array_get(names, i)));
    if (n > NAMES_SHOWN)
        buf_addf(&text, " and %zu more", n - NAMES_SHOWN);
    if (n > 0)
        import_add_note(im, "%s: %s.", what, text.data);
}

/* Some exporters report a load of 0 for a shut-off VM. Such a VM must not take memory. */
static json_t *drop_zeros_of_shut_off_vms(struct trace *t)
{
    json_t *names = json_array();
    JSON_EACH_AT (vm, doc, json_at(t->base, "vms")) {
        bool has_zeros = false;
        for (int s = 0; s < t->n_samples && !trace_vm_is_active(doc); s++) {
            milli *used = &t->used[trace_cell(t, s, (int)vm)];
            if (*used != 0)
                continue;
            *used = QUANTITY_UNKNOWN;
            has_zeros = true;
        }
        if (has_zeros)
            json_array_append_new(names, json_string(vm_name(doc)));
    }
    return names;
}

static bool exceeds_vcpus(const struct trace *t, int vm, double vcpus)
{
    int n = 0, n_above = 0;
    for (int s = 0; s < t->n_samples; s++) {
        n += has_load(t, s, vm);
        n_above += (double)t->used[trace_cell(t, s, vm)] > 1000 * (vcpus + OVERHEAD_CORES);
    }
    return vcpus > 0 && n_above > EXCESSIVE_SHARE * n;
}

/* Some VMs may have been made smaller since. If most exceed their vCPUs, the unit is wrong. */
static int check_loads(struct import *im, const json_t *report, struct err *err)
{
    _cleanup_json_ json_t *names = json_array();
    const json_t *measured = json_at(report, "core_seconds");
    JSON_EACH_AT (vm, doc, json_at(im->trace->base, "vms"))
        if (json_object_get(measured, vm_name(doc)) != NULL &&
            exceeds_vcpus(im->trace, (int)vm, json_number_value(json_at(doc, "vcpus"))))
            json_array_append_new(names, json_string(vm_name(doc)));
    if (2 * json_array_size(names) > json_object_size(measured))
        return err_set(
            err, ERR_INVALID,
            "the load of most VMs, such as %.64s, is far above their vCPUs; check --load-unit "
            "(cores, percent or core-percent), and that the values are rates and not counters",
            json_string_value(json_array_get(names, 0)));
    note_names(im, "With more load than their present vCPUs allow", names);
    return 0;
}

/* Missing readings look like stopped VMs, whose free memory raises the saving. */
static void note_stopped_vms(struct import *im, json_t *report)
{
    const struct trace *t = im->trace;
    _cleanup_json_ json_t *names = json_array();
    double n_all = 0, n_stopped = 0;
    JSON_EACH_AT (vm, doc, json_at(t->base, "vms")) {
        if (!trace_vm_is_active(doc))
            continue;
        int n = 0;
        for (int s = 0; s < t->n_samples; s++)
            n += !has_load(t, s, (int)vm);
        n_all += t->n_samples;
        n_stopped += n;
        if (n * t->last > BRIDGED_MS)
            json_array_append_new(names, json_string(vm_name(doc)));
    }
    json_put_integer(report, "stopped_pct", llround(100 * n_stopped / fmax(n_all, 1)));
    note_names(im, "Running now, but counted as stopped while they have no readings", names);
}

static void describe(struct import *im, const json_t *report)
{
    const struct trace *t = im->trace;
    import_add_note(im, "Period: %s to %s, in steps of %lld s, with load for %zu of %d VMs.",
                    text_of(report, "from"), text_of(report, "until"), (long long)t->last / 1000,
                    json_object_size(json_at(report, "core_seconds")), t->n_vms);
    if (number_at(report, "gap_seconds") > 0)
        import_add_note(im, "%.1f hours have no readings, and are not counted.",
                        (double)number_at(report, "gap_seconds") / 3600);
    note_names(im, "Left out, because they match no VM", json_at(report, "unmatched"));
    note_names(im, "Without readings, and so at their present load throughout",
               json_at(report, "without_load"));
}

int import_finish(struct import *im, struct trace **ret, json_t **ret_report, struct err *err)
{
    struct trace *t = im->trace;
    _cleanup_json_ json_t *shut_off = drop_zeros_of_shut_off_vms(t);
    trim_period(t);
    if (t->n_samples == 0 && json_object_size(im->unmatched) == 0)
        return err_set(err, ERR_INVALID, "found no load values");
    if (t->n_samples == 0)
        return err_set(err, ERR_INVALID,
                       "found no load for any VM of the snapshot; the names or UUIDs must match, "
                       "but the data has \"%.100s\", and the snapshot \"%.64s\"",
                       json_object_iter_key(json_object_iter(im->unmatched)),
                       vm_name(import_get_vm(im, 0)));
    _cleanup_json_ json_t *report = json_pack(
        "{s:s, s:s, s:I, s:i, s:{}, s:[], s:[], s:O}", "from", TIME_TEXT(t->at[0]), "until",
        TIME_TEXT(t->at[t->n_samples - 1] + t->last), "step_seconds", (json_int_t)t->last / 1000,
        "samples", t->n_samples, "core_seconds", "unmatched", "without_load", "notes", im->notes);
    JSON_EACH_MEMBER (name, unused, im->unmatched)
        json_array_append_new(json_at(report, "unmatched"), json_string(name));
    fill_gaps(im, report);
    describe(im, report);
    note_stopped_vms(im, report);
    note_names(im, "Shut off now, and counted as shut off while their load is 0", shut_off);
    if (check_loads(im, report, err) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(im->trace);
    *ret_report = TAKE_PTR(report);
    return 0;
}
