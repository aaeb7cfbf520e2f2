#include "planner/trace/csv.h"

#include <math.h>

#include "planner/trace/csv_parts.h"
#include "proto/json_read.h"

#define REPEATS_MAX 0.4     /* share of the readings; two rows for every time make 0.5 */
#define STEP_MIN_SECONDS 60 /* finer samples are averaged; policies act on minutes */
#define LOAD_MAX 1e6
#define CORES_PER_VCPU_MAX 1.5  /* with QEMU's own threads, a VM uses more than its vCPUs */
#define CONFLICTS_MAX 0.1       /* share of the readings; a clock change also repeats some times */
#define UNIX_TIME_MIN 100000000 /* in 1973; a smaller time counts from the start of the trace */

static const struct {
    const char *description;
    double cores;
    bool is_per_vcpu;
} load_units[] = {
    [LOAD_CORES] = {"cores", 1, false},
    [LOAD_PERCENT] = {"a percentage of each VM's vCPUs", 0.01, true},
    [LOAD_CORE_PERCENT] = {"a percentage of one core", 0.01, false},
    [LOAD_FRACTION] = {"a fraction of each VM's vCPUs", 1, true},
    [LOAD_PER_MILLE] = {"thousandths of each VM's vCPUs", 0.001, true},
    [LOAD_MILLICORES] = {"millicores", 0.001, false},
};

/* A month of a large fleet has millions of these. */
struct csv_reading {
    uint32_t at; /* seconds since 1970 */
    int vm;
    float load, memory_mib; /* the memory is NAN if unknown */
};

struct table {
    struct csv_import *csv;
    struct csv_columns columns;
    struct csv_row row;
    enum time_format time_format;
    char *file_vm;     /* the file's name without its directory and extension */
    char *last_time;   /* the text of `at`, which many rows repeat */
    char *last_metric; /* already checked */
    uint32_t at;
    bool has_memory;
};

static void table_done(struct table *t)
{
    csv_columns_done(&t->columns);
    csv_row_done(&t->row);
    free(t->file_vm);
    free(t->last_time);
    free(t->last_metric);
}

void csv_import_done(struct csv_import *csv)
{
    free(csv->readings);
}

static int refuse_value(const char *option, const char *value, const char *valid, struct err *err)
{
    return err_set(err, ERR_INVALID, "%s \"%.40s\" is not known; use %s", option, value, valid);
}

int csv_check_options(const struct csv_options *o, struct err *err)
{
    if (o->load_unit != NULL && csv_find_load_unit(o->load_unit) == LOAD_UNKNOWN)
        return refuse_value("--load-unit", o->load_unit, "cores, percent, fraction or core-percent",
                            err);
    if (o->memory_unit != NULL && csv_find_memory_unit(o->memory_unit) == 0)
        return refuse_value("--memory-unit", o->memory_unit, "bytes, KiB, MiB, GiB or percent",
                            err);
    if (o->time_format != NULL && csv_find_time_format(o->time_format) == TIME_DETECT)
        return refuse_value("--time-format", o->time_format, "dmy, mdy, seconds or days", err);
    if (o->time_zone != NULL && !o->zone_offset(o->time_zone, 0, &(int64_t){0}))
        return refuse_value("--time-zone", o->time_zone, "a name such as Europe/Berlin", err);
    return 0;
}

bool csv_is_unit_of_tables_only(const char *load_unit)
{
    enum load_unit unit = csv_find_load_unit(or_empty(load_unit));
    return unit != LOAD_UNKNOWN && unit != LOAD_CORES && unit != LOAD_PERCENT;
}

/* ---- one table ---- */

static bool is_missing(const char *value)
{
    static const char *const words[] = {"",   "-",   "null", "none",     "nan",
                                        "na", "n/a", "#n/a", "undefined"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcasecmp(value, words[i]) == 0)
            return true;
    return false;
}

static int take_load_unit(struct csv_import *csv, enum load_unit unit, struct err *err)
{
    if (unit == LOAD_UNKNOWN || csv->options->load_unit != NULL)
        return 0;
    if (csv->load_unit != LOAD_UNKNOWN && csv->load_unit != (int)unit)
        return err_set(err, ERR_INVALID,
                       "the load is given both as %s and as %s; choose one with --load-unit",
                       load_units[csv->load_unit].description, load_units[unit].description);
    csv->load_unit = (int)unit;
    return 0;
}

/* A fraction of a MiB is unusual, so "2,048" may well be a whole number. */
static bool may_group_thousands(const char *text, double unit)
{
    size_t digits = strspn(text, DIGITS);
    bool has_one_group =
        digits <= 3 && text[digits] == ',' && strspn(text + digits + 1, DIGITS ".,") == 3;
    return has_one_group && text[0] != '0' && unit > 0 && unit <= 1;
}

static int read_memory(struct table *t, struct csv_reading *reading, struct err *err)
{
    const char *text = csv_field(&t->row, t->columns.memory), *suffix;
    double value;
    if (is_missing(text))
        return 0;
    bool is_number = csv_parse_number(text, &value, &suffix);
    if (!is_number || (*suffix != '\0' && csv_find_memory_unit(suffix) == 0))
        return err_set(
            err, ERR_INVALID,
            "the memory \"%.40s\" is not a number; to ignore it, add --memory-column none", text);
    double unit = *suffix != '\0' ? csv_find_memory_unit(suffix) : t->columns.memory_unit;
    if (unit == 0)
        return 0; /* describe_table() reports this */
    if (may_group_thousands(text, unit))
        return err_set(
            err, ERR_INVALID,
            "the comma in the memory \"%.40s\" is ambiguous; export plain numbers, or add "
            "--memory-column none",
            text);
    if (unit == CSV_PERCENT)
        unit =
            json_number_value(json_at(import_get_vm(t->csv->import, reading->vm), "memory_mib")) /
            100;
    reading->memory_mib = (float)fmin(value * unit, IMPORT_VALUE_MAX);
    t->has_memory = true;
    return 0;
}

static int read_descriptions(struct table *t, struct err *err)
{
    const char *metric = csv_field(&t->row, t->columns.metric);
    const char *unit = csv_field(&t->row, t->columns.unit);
    if (!text_is(metric, t->last_metric)) {
        if (csv_names_other_metric(metric))
            return err_set(err, ERR_INVALID,
                           "the metric \"%.60s\" is not a CPU load; export only the CPU load",
                           metric);
        replace_copy(&t->last_metric, metric);
    }
    if (is_missing(unit) || t->csv->options->load_unit != NULL)
        return 0;
    enum load_unit found = csv_find_load_unit(unit);
    if (found == LOAD_UNKNOWN)
        return err_set(err, ERR_INVALID,
                       "cannot use a load in \"%.40s\"; export it in percent or in cores", unit);
    return take_load_unit(t->csv, found, err);
}

static int add_reading(struct table *t, int vm, const char *name, const char *load, struct err *err)
{
    struct csv_import *csv = t->csv;
    const char *suffix;
    double value;
    if (is_missing(load))
        return 0;
    if (vm == IMPORT_AMBIGUOUS_VM)
        return err_set(
            err, ERR_INVALID,
            "several VMs are named %.64s; write HOST/NAME, or choose a --vm-column with UUIDs",
            name);
    if (vm == IMPORT_UNKNOWN_VM) {
        import_add_unmatched(csv->import, name);
        return 0;
    }
    bool is_number = csv_parse_number(load, &value, &suffix) && value <= LOAD_MAX;
    if (!is_number || (*suffix != '\0' && csv_find_load_unit(suffix) == LOAD_UNKNOWN))
        return err_set(err, ERR_INVALID,
                       "the load of %.64s is not a number such as 1.5 or 40%%: \"%.40s\"", name,
                       load);
    struct csv_reading reading = {t->at, vm, (float)value, NAN};
    if (*suffix != '\0' && take_load_unit(csv, csv_find_load_unit(suffix), err) < 0)
        return -(int)err->code;
    if (read_descriptions(t, err) < 0 || read_memory(t, &reading, err) < 0)
        return -(int)err->code;
    ARRAY_APPEND(csv->readings, csv->n, csv->cap, reading);
    return 0;
}

static int read_time(struct table *t, struct err *err)
{
    const char *text = csv_field(&t->row, t->columns.time);
    _cleanup_(freep) char *joined = NULL;
    if (t->columns.date != CSV_NONE)
        text = joined = xasprintf("%s %s", csv_field(&t->row, t->columns.date), text);
    if (text_is(text, t->last_time))
        return 0;
    replace_copy(&t->last_time, text);
    if (csv_parse_time(text, t->time_format, t->csv->options, &t->at, err) < 0)
        return -(int)err->code;
    /* The size of a Unix time shows its unit, even under a wrong title. */
    bool is_unit_guessed = t->csv->options->time_format == NULL && t->at < UNIX_TIME_MIN;
    if (is_unit_guessed && t->columns.may_not_count_seconds)
        return err_set(err, ERR_INVALID,
                       "\"%.60s\" does not seem to count seconds; export dates or seconds, or add "
                       "--time-format seconds if it does",
                       t->columns.header.fields[t->columns.time]);
    return 0;
}

static int take_row(struct table *t, struct err *err)
{
    const struct csv_columns *c = &t->columns;
    struct csv_row *row = &t->row;
    while (row->n > c->header.n && row->fields[row->n - 1][0] == '\0')
        row->n--;
    if (row->n != c->header.n)
        return err_set(err, ERR_INVALID, "expected %d fields, but found %d", c->header.n, row->n);
    if (text_is(row->fields[c->time], c->header.fields[c->time]))
        return 0; /* joined files repeat the header */
    if (read_time(t, err) < 0)
        return -(int)err->code;
    if (c->vms == NULL) {
        const char *name = c->vm != CSV_NONE ? row->fields[c->vm] : t->file_vm;
        return add_reading(t, csv_find_vm(t->csv->import, name), name, row->fields[c->load], err);
    }
    for (int i = 0; i < row->n; i++) {
        bool is_time = i == c->time || i == c->date;
        if (!is_time && add_reading(t, c->vms[i], c->header.fields[i], row->fields[i], err) < 0)
            return -(int)err->code;
    }
    return 0;
}

static int take_units_of_titles(struct table *t, struct err *err)
{
    const struct csv_columns *c = &t->columns;
    for (int i = 0; c->vms != NULL && i < c->header.n; i++) {
        const char *title = c->header.fields[i], *unit = strpbrk(title, "([%");
        bool is_more_than_name = c->vms[i] >= 0 && import_find_vm(t->csv->import, title, NULL) < 0;
        if (is_more_than_name &&
            take_load_unit(t->csv, csv_find_load_unit(or_empty(unit)), err) < 0)
            return -(int)err->code;
    }
    return take_load_unit(t->csv, c->load_unit, err);
}

static void describe_table(const struct table *t)
{
    const struct csv_columns *c = &t->columns;
    const char *zone = t->csv->options->time_zone;
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "time from \"%.60s\" (%s", c->header.fields[c->time],
             csv_describe_time_format(t->time_format));
    if (t->time_format != TIME_SECONDS)
        buf_addf(&text, ", by default in %s", zone != NULL ? zone : "UTC");
    if (c->vms != NULL)
        buf_adds(&text, "), CPU load from one column for each VM");
    else if (c->vm != CSV_NONE)
        buf_addf(&text, "), VM from \"%.60s\"", c->header.fields[c->vm]);
    else
        buf_adds(&text, "), VM from the file name");
    if (c->load != CSV_NONE)
        buf_addf(&text, ", CPU load from \"%.60s\"", c->header.fields[c->load]);
    if (t->has_memory)
        buf_addf(&text, ", memory from \"%.60s\"", c->header.fields[c->memory]);
    else if (c->memory != CSV_NONE && c->memory_unit == 0)
        buf_addf(&text, "; to replay \"%.60s\" too, add --memory-unit",
                 c->header.fields[c->memory]);
    import_add_note(t->csv->import, "Columns: %s.", text.data);
}

static int read_table(struct table *t, struct csv_cursor *cursor, struct err *err)
{
    struct csv_columns *c = &t->columns;
    size_t n_before = t->csv->n;
    if (csv_read_columns(t->csv, cursor, c, err) < 0 || take_units_of_titles(t, err) < 0)
        return -(int)err->code;
    t->time_format = csv_find_time_format(t->csv->options->time_format);
    if (t->time_format == TIME_DETECT)
        t->time_format = csv_detect_time_format(*cursor, c->date != CSV_NONE ? c->date : c->time);
    while (csv_read_row(cursor, &t->row))
        if (take_row(t, err) < 0)
            return -(int)err->code;
    if (t->csv->n > n_before)
        describe_table(t);
    return 0;
}

int csv_add_table(struct csv_import *csv, const char *path, const char *text, struct err *err)
{
    const char *slash = strrchr(path, '/');
    struct csv_cursor cursor = {.at = text};
    _cleanup_(table_done) struct table t = {.csv = csv,
                                            .file_vm = xstrdup(slash != NULL ? slash + 1 : path)};
    char *extension = strrchr(t.file_vm, '.');
    if (extension != NULL)
        *extension = '\0';
    return read_table(&t, &cursor, err) < 0 ? err_wrap(err, "%s:%d", path, cursor.line) : 0;
}

/* ---- all readings ---- */

static double vcpus_of(const struct csv_import *csv, int vm)
{
    return fmax(json_number_value(json_object_get(import_get_vm(csv->import, vm), "vcpus")), 1);
}

static int settle_load_unit(struct csv_import *csv, struct err *err)
{
    size_t n_above_vcpus = 0;
    if (csv->options->load_unit != NULL)
        csv->load_unit = (int)csv_find_load_unit(csv->options->load_unit);
    if (csv->load_unit != LOAD_UNKNOWN)
        return 0;
    for (const struct csv_reading *x = csv->readings; x < csv->readings + csv->n; x++)
        n_above_vcpus += x->load > CORES_PER_VCPU_MAX * vcpus_of(csv, x->vm);
    /* A few such values can be glitches, or come from a VM that has been made smaller. */
    if ((double)n_above_vcpus <= CONFLICTS_MAX * (double)csv->n)
        return err_set(
            err, ERR_INVALID,
            "the load has no unit, and could be cores or a percentage of each VM's vCPUs; "
            "add --load-unit cores or --load-unit percent, or --load-unit fraction if 1 means all "
            "vCPUs");
    csv->load_unit = LOAD_PERCENT;
    return 0;
}

static int compare_times(const void *a, const void *b)
{
    const uint32_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static int compare_readings(const void *a, const void *b)
{
    const struct csv_reading *x = a, *y = b;
    return x->vm != y->vm ? x->vm - y->vm : compare_times(&x->at, &y->at);
}

/* Such rows usually belong to different metrics, whose mean would be meaningless. */
static int refuse_conflicts(const struct csv_import *csv, struct err *err)
{
    size_t n = 0;
    for (const struct csv_reading *x = csv->readings + 1; x < csv->readings + csv->n; x++) {
        n += compare_readings(x, x - 1) == 0 && x->load != x[-1].load;
        if ((double)n > CONFLICTS_MAX * (double)csv->n)
            return err_set(
                err, ERR_INVALID,
                "%.64s has different loads for the same time, such as %s; export only the "
                "CPU load, or choose another --time-column or --vm-column",
                text_of(import_get_vm(csv->import, x->vm), "name"), TIME_TEXT((msec)x->at * 1000));
    }
    return 0;
}

/* Exports that overlap repeat some rows. If most are repeated, they may be parts of the load. */
static int check_repeats(const struct csv_import *csv, struct err *err)
{
    size_t n = 0;
    for (const struct csv_reading *x = csv->readings + 1; x < csv->readings + csv->n; x++)
        n += compare_readings(x, x - 1) == 0;
    if ((double)n > REPEATS_MAX * (double)csv->n)
        return err_set(err, ERR_INVALID,
                       "%zu of %zu readings repeat a VM and a time; add them up if they are for "
                       "single vCPUs, remove the copies, or choose another --time-column",
                       n, csv->n);
    if (n > 0)
        import_add_note(csv->import, "Readings that repeat a VM and a time, and are averaged: %zu.",
                        n);
    return 0;
}

/* Returns the median time between two readings of a VM. The readings must be sorted. */
static int64_t find_step(const struct csv_import *csv)
{
    _cleanup_(freep) uint32_t *gaps = xcalloc(csv->n, sizeof *gaps);
    size_t n = 0;
    for (const struct csv_reading *x = csv->readings + 1; x < csv->readings + csv->n; x++)
        if (x->vm == x[-1].vm && x->at > x[-1].at)
            gaps[n++] = x->at - x[-1].at;
    qsort(gaps, n, sizeof *gaps, compare_times);
    return MAX((int64_t)gaps[n > 0 ? (n - 1) / 2 : 0], STEP_MIN_SECONDS);
}

static int find_sample(int64_t at, int64_t first, int64_t step)
{
    return (int)((at - first + step / 2) / step);
}

static double cores_per_unit(const struct csv_import *csv, int vm)
{
    double cores = load_units[csv->load_unit].cores;
    return load_units[csv->load_unit].is_per_vcpu ? cores * vcpus_of(csv, vm) : cores;
}

static void add_means(const struct csv_import *csv, int64_t first, int64_t step)
{
    for (const struct csv_reading *x = csv->readings, *end = x + csv->n; x < end;) {
        int vm = x->vm, sample = find_sample(x->at, first, step), n = 0;
        double sum = 0;
        for (; x < end && x->vm == vm && find_sample(x->at, first, step) == sample; x++, n++) {
            sum += x->load;
            if (!isnan(x->memory_mib))
                import_set_memory(csv->import, sample, vm, x->memory_mib);
        }
        import_add_load(csv->import, sample, vm, sum / n * cores_per_unit(csv, vm));
    }
}

int csv_finish(struct csv_import *csv, struct err *err)
{
    int64_t first = INT64_MAX, last = 0;
    if (csv->n == 0)
        return 0; /* import_finish() explains this */
    for (size_t i = 0; i < csv->n; i++) {
        first = MIN(first, (int64_t)csv->readings[i].at);
        last = MAX(last, (int64_t)csv->readings[i].at);
    }
    if (last > first && last - first < STEP_MIN_SECONDS)
        return err_set(err, ERR_INVALID,
                       "all times lie within one minute; check --time-column and --time-format");
    qsort(csv->readings, csv->n, sizeof *csv->readings, compare_readings);
    int64_t step = find_step(csv);
    if (refuse_conflicts(csv, err) < 0 || check_repeats(csv, err) < 0 ||
        settle_load_unit(csv, err) < 0 ||
        import_set_period(csv->import, first * 1000, step * 1000,
                          find_sample(last, first, step) + 1, err) < 0)
        return -(int)err->code;
    import_add_note(csv->import, "The CPU load is read as %s.",
                    load_units[csv->load_unit].description);
    add_means(csv, first, step);
    return 0;
}
