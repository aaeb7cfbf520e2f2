#include "planner/trace/csv.h"

#include <math.h>
#include <stdio.h>

#include "planner/core/model/model.h"
#include "proto/base/quantity.h"
#include "proto/canon.h"

#define STEP_MIN_MS 60000   /* finer samples are averaged; policies act on minutes */
#define VALUES_MAX 50000000 /* samples times VMs */
#define SAMPLES_MAX 200000
#define LOAD_MAX 1e6
#define EPOCH_SECONDS_MAX 1e11 /* a larger number counts milliseconds */
#define CORES_PER_VCPU_MAX 1.5 /* with QEMU's own threads, a VM uses more than its vCPUs */

struct row {
    char **fields;
    size_t n, cap;
};

struct reading {
    msec at;
    int vm;
    double load;
};

struct reader {
    char *at, separator;
    int line;
    struct row header, row;
    int time_column, vm_column, load_column; /* without a VM column, each column is a VM */
    enum load_unit unit;
    const json_t *vms;
    json_t *vm_index, *unknown_vms; /* {name or UUID: index}, {name: true} */
    struct reading *readings;
    size_t n, cap;
};

static void reader_done(struct reader *r)
{
    free(r->header.fields);
    free(r->row.fields);
    free(r->readings);
    json_decref(r->vm_index);
    json_decref(r->unknown_vms);
}

/* ---- fields ---- */

/* Unquotes the next field in place. Returns the character that ended it. */
static char read_field(struct reader *r)
{
    char *start = r->at += strspn(r->at, " "), *to = start;
    bool is_quoted = false;
    for (; *r->at != '\0' && *r->at != '\n' && (is_quoted || *r->at != r->separator); r->at++) {
        if (*r->at != '"')
            *to++ = *r->at;
        else if (is_quoted && r->at[1] == '"')
            *to++ = *r->at++;
        else
            is_quoted = !is_quoted;
    }
    char end = *r->at;
    r->at += end != '\0';
    while (to > start && (to[-1] == ' ' || to[-1] == '\r'))
        to--;
    *to = '\0';
    ARRAY_RESERVE(r->row.fields, r->row.cap, r->row.n + 1);
    r->row.fields[r->row.n++] = start;
    return end;
}

static char find_separator(const char *line, size_t len)
{
    if (memchr(line, '\t', len) != NULL)
        return '\t';
    return memchr(line, ';', len) != NULL ? ';' : ',';
}

/* Skips empty lines, comments and Excel's "sep=" line. Returns false at the end. */
static bool read_row(struct reader *r)
{
    while (*r->at != '\0') {
        size_t len = strcspn(r->at, "\n");
        r->line++;
        if (strspn(r->at, " \t\r,;") == len || r->at[0] == '#' || starts_with(r->at, "sep=")) {
            r->at += len + (r->at[len] != '\0');
            continue;
        }
        if (r->separator == '\0')
            r->separator = find_separator(r->at, len);
        r->row.n = 0;
        while (read_field(r) == r->separator)
            continue;
        return true;
    }
    return false;
}

static bool parse_time(const char *text, msec *ret)
{
    char *end;
    double number = strtod(text, &end);
    if (end == text || *end != '\0')
        return quantity_parse_time(text, (struct time_rules){0}, ret, &(struct err){0}) == 0;
    if (!(number >= 0 && number < EPOCH_SECONDS_MAX * 1000))
        return false;
    *ret = llround(number < EPOCH_SECONDS_MAX ? number * 1000 : number);
    return true;
}

/* ---- columns ---- */

/* Returns the first free column whose title contains one of the words, in their order, or -1. */
static int find_column(const struct reader *r, const char *const *words)
{
    for (; *words != NULL; words++)
        for (int i = 0; i < (int)r->header.n; i++)
            if (i != r->time_column && i != r->vm_column &&
                strcasestr(r->header.fields[i], *words) != NULL)
                return i;
    return -1;
}

#define FIND_COLUMN(r, ...) find_column(r, (const char *const[]){__VA_ARGS__, NULL})

static int take_header(struct reader *r, struct err *err)
{
    r->header = r->row;
    r->row = (struct row){0};
    r->time_column = r->vm_column = -1;
    for (size_t i = 1; i < r->header.n; i++)
        if (json_object_get(r->vm_index, r->header.fields[i]) != NULL) {
            r->time_column = 0;
            return 0;
        }
    int time_column = FIND_COLUMN(r, "time", "date");
    r->time_column = MAX(time_column, 0);
    r->vm_column = FIND_COLUMN(r, "vm", "domain", "guest", "uuid", "name", "instance");
    r->load_column =
        FIND_COLUMN(r, "load", "usage", "used", "util", "percent", "cpu", "cores", "value");
    if (r->header.n == 3 && r->time_column == 0 && (r->vm_column < 0 || r->load_column < 0)) {
        r->vm_column = 1;
        r->load_column = 2;
    }
    if (r->vm_column < 0 || r->load_column < 0)
        return err_set(err, ERR_INVALID,
                       "expected the columns time, vm and load, or a time and one column for each "
                       "VM of the snapshot");
    const char *title = r->header.fields[r->load_column];
    if (strcasestr(title, "hz") != NULL)
        return err_set(err, ERR_INVALID,
                       "the load is a frequency; export it in percent or in cores");
    if (strchr(title, '%') != NULL || strcasestr(title, "percent") != NULL ||
        strcasestr(title, "pct") != NULL)
        r->unit = LOAD_PERCENT;
    else if (strcasestr(title, "cores") != NULL)
        r->unit = LOAD_CORES;
    return 0;
}

/* ---- rows ---- */

static int add_reading(struct reader *r, msec at, const char *vm, char *load, struct err *err)
{
    static const char *const missing[] = {"",    "-",  "null", "NULL",      "NaN",
                                          "nan", "NA", "N/A",  "undefined", NULL};
    const json_t *index = json_object_get(r->vm_index, vm);
    if (index == NULL)
        json_object_set_new(r->unknown_vms, vm, json_true());
    if (index == NULL || texts_contain(missing, load))
        return 0;
    char *comma = strchr(load, ','), *end;
    if (comma != NULL)
        *comma = '.';
    double value = strtod(load, &end);
    if (end == load || end[strspn(end, " %")] != '\0' || !(value >= 0 && value <= LOAD_MAX))
        return err_set(err, ERR_INVALID, "the load of %.64s is not a number such as 1.5 or 40%%",
                       vm);
    if (strchr(end, '%') != NULL)
        r->unit = LOAD_PERCENT;
    ARRAY_APPEND(r->readings, r->n, r->cap,
                 (struct reading){at, (int)json_integer_value(index), value});
    return 0;
}

static int take_row(struct reader *r, struct err *err)
{
    char **fields = r->row.fields;
    size_t expected = r->header.n > 0 ? r->header.n : 3;
    msec at;
    while (r->row.n > expected && fields[r->row.n - 1][0] == '\0')
        r->row.n--;
    if (r->row.n != expected)
        return err_set(err, ERR_INVALID, "expected %zu fields, but found %zu", expected, r->row.n);
    if (!parse_time(fields[r->time_column], &at))
        return err_set(
            err, ERR_INVALID,
            "cannot read the time; use a form such as 2026-11-24 23:05:00, or seconds since 1970");
    if (r->vm_column >= 0)
        return add_reading(r, at, fields[r->vm_column], fields[r->load_column], err);
    for (size_t i = 1; i < expected; i++)
        if (add_reading(r, at, r->header.fields[i], fields[i], err) < 0)
            return -(int)err->code;
    return 0;
}

static int read_rows(struct reader *r, const char *name, struct err *err)
{
    for (bool is_first = true; read_row(r); is_first = false) {
        bool is_header = is_first && strspn(r->row.fields[0], DIGITS) == 0;
        if ((is_header ? take_header(r, err) : take_row(r, err)) < 0)
            return err_wrap(err, "%s:%d", name, r->line);
    }
    if (r->n == 0)
        return err_set(err, ERR_INVALID,
                       "%s has no load for any VM of the snapshot; the names or UUIDs must match",
                       name);
    return 0;
}

/* ---- the trace ---- */

static double vcpus_of(const struct reader *r, int vm)
{
    return fmax(json_number_value(json_at(json_array_get(r->vms, (size_t)vm), "vcpus")), 1);
}

static enum load_unit guess_unit(const struct reader *r, json_t *warnings)
{
    bool is_percent = false;
    for (size_t i = 0; i < r->n && !is_percent; i++)
        is_percent = r->readings[i].load > CORES_PER_VCPU_MAX * vcpus_of(r, r->readings[i].vm);
    json_array_append_new(
        warnings,
        json_sprintf("the load has no unit, and is read as %s; to change that, use --load-unit",
                     is_percent ? "a percentage of each VM's vCPUs" : "cores"));
    return is_percent ? LOAD_PERCENT : LOAD_CORES;
}

static int compare_times(const void *a, const void *b)
{
    const msec *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static int compare_readings(const void *a, const void *b)
{
    const struct reading *x = a, *y = b;
    return x->vm != y->vm ? x->vm - y->vm : compare_times(&x->at, &y->at);
}

/* Returns the median time between two readings of a VM. The readings must be sorted. */
static msec find_step(const struct reader *r)
{
    _cleanup_(freep) msec *gaps = xcalloc(r->n, sizeof *gaps);
    size_t n = 0;
    for (const struct reading *x = r->readings + 1; x < r->readings + r->n; x++)
        if (x->vm == x[-1].vm && x->at > x[-1].at)
            gaps[n++] = x->at - x[-1].at;
    qsort(gaps, n, sizeof *gaps, compare_times);
    return MAX(gaps[n > 0 ? (n - 1) / 2 : 0], (msec)STEP_MIN_MS);
}

/* Fills in a VM's loads from its readings, which begin at *next. Returns false if it has none. */
static bool fill_vm(const struct reader *r, struct trace *t, int vm, size_t *next)
{
    const json_t *doc = json_array_get(r->vms, (size_t)vm);
    double factor = r->unit == LOAD_PERCENT ? 10 * vcpus_of(r, vm) : 1000;
    bool has_readings = *next < r->n && r->readings[*next].vm == vm;
    milli load =
        has_readings ? llround(r->readings[*next].load * factor) : milli_at(doc, "cpu_used_cores");
    for (int s = 0; s < t->n_samples; s++) {
        double sum = 0;
        int n = 0;
        for (; *next < r->n && r->readings[*next].vm == vm &&
               r->readings[*next].at + t->last / 2 < t->at[s] + t->last;
             n++)
            sum += r->readings[(*next)++].load;
        if (n > 0)
            load = llround(sum / n * factor);
        t->used[(size_t)s * (size_t)t->n_vms + (size_t)vm] =
            json_path_equals(doc, "state", "running") ? load : QUANTITY_UNKNOWN;
    }
    return has_readings;
}

static int fill_trace(struct reader *r, struct trace *t, json_t *warnings, struct err *err)
{
    msec first = INT64_MAX, last = 0;
    for (size_t i = 0; i < r->n; i++) {
        first = MIN(first, r->readings[i].at);
        last = MAX(last, r->readings[i].at);
    }
    qsort(r->readings, r->n, sizeof *r->readings, compare_readings);
    t->last = find_step(r);
    int64_t n_samples = (last - first + t->last / 2) / t->last + 1;
    if (n_samples > SAMPLES_MAX || n_samples * t->n_vms > VALUES_MAX)
        return err_set(err, ERR_LIMIT,
                       "the times from %s to %s make too many samples; export a shorter period or "
                       "a longer interval",
                       TIME_TEXT(first), TIME_TEXT(last));
    t->n_samples = (int)n_samples;
    t->at = xcalloc((size_t)n_samples, sizeof *t->at);
    t->used = xcalloc((size_t)n_samples * (size_t)t->n_vms, sizeof *t->used);
    for (int s = 0; s < t->n_samples; s++)
        t->at[s] = first + s * t->last;
    size_t next = 0;
    int n_constant = 0;
    for (int v = 0; v < t->n_vms; v++)
        n_constant += !fill_vm(r, t, v, &next);
    if (n_constant > 0)
        json_array_append_new(
            warnings, json_sprintf("%d of the snapshot's VMs have no row, and keep a constant load",
                                   n_constant));
    if (json_object_size(r->unknown_vms) > 0)
        json_array_append_new(
            warnings,
            json_sprintf("the snapshot lacks %zu of the table's VMs, such as %s; they are left out",
                         json_object_size(r->unknown_vms),
                         json_object_iter_key(json_object_iter(r->unknown_vms))));
    return 0;
}

/* The snapshot is usually newer than the table, so its cooldowns and holds would never end. */
static void forget_recent_events(json_t *snapshot)
{
    json_object_del(snapshot, "history");
    json_object_del(snapshot, "decision_state");
    JSON_EACH (host, json_object_get(snapshot, "hosts"))
        json_object_del(json_object_get(host, "power"), "woken_at");
    JSON_EACH (vm, json_object_get(snapshot, "vms")) {
        json_object_del(vm, "last_move");
        json_object_del(vm, "moves_24h");
        json_object_del(vm, "hold_until");
    }
}

int trace_from_csv(const struct load_table *table, const char *snapshot, size_t len,
                   json_t *warnings, struct trace **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *validated = NULL;
    _cleanup_(trace_freep) struct trace *t = xcalloc(1, sizeof *t);
    if (model_parse(snapshot, len, &validated, err) < 0 ||
        canon_parse(snapshot, len, "snapshot", &t->base, err) < 0)
        return -(int)err->code;
    forget_recent_events(t->base);
    _cleanup_(reader_done) struct reader r = {.at = table->text,
                                              .vm_column = 1,
                                              .load_column = 2,
                                              .vms = json_object_get(t->base, "vms"),
                                              .vm_index = json_object(),
                                              .unknown_vms = json_object()};
    t->n_hosts = (int)json_array_size(json_object_get(t->base, "hosts"));
    t->n_vms = (int)json_array_size(r.vms);
    JSON_EACH_AT (i, vm, r.vms) {
        json_object_set_new(r.vm_index, text_at(vm, "name"), json_integer((json_int_t)i));
        json_object_set_new(r.vm_index, text_at(vm, "uuid"), json_integer((json_int_t)i));
    }
    if (read_rows(&r, table->name, err) < 0)
        return -(int)err->code;
    if (table->unit != LOAD_UNKNOWN)
        r.unit = table->unit;
    if (r.unit == LOAD_UNKNOWN)
        r.unit = guess_unit(&r, warnings);
    if (fill_trace(&r, t, warnings, err) < 0)
        return err_wrap(err, "%s", table->name);
    *ret = TAKE_PTR(t);
    return 0;
}
