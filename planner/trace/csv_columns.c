/* csv_columns.c - finds the header of a table, and what its columns mean.
 * Each role rates every title. The best column wins, and a tie is refused. */
#include <ctype.h>

#include "planner/trace/csv_parts.h"
#include "proto/base/quantity.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"

#define TITLE_ROWS_MAX 30 /* above the header */

#define TIME_WORDS "time timestamp date datetime epoch ts"
#define TIME_UNIT_WORDS                                                                            \
    "ms msec millis milliseconds us microseconds ns nanoseconds min minutes h hours"
#define USAGE_WORDS "load usage used use util utilization utilisation percent pct"
#define MEMORY_WORDS "memory mem ram rss"
#define SIZE_WORDS "capacity provisioned total count limit allocated configured size vcpus cpus"
#define OTHER_WORDS                                                                                \
    "disk net network io iops swap ready steal wait iowait idle free available temp temperature "  \
    "power watts"

/* ---- titles ---- */

static bool is_word_boundary(const char *title, const char *at)
{
    if (at == title || !isalpha((unsigned char)at[-1]) || !isalpha((unsigned char)at[0]))
        return true;
    /* As in cpuUsage and CPUUsage. */
    return isupper((unsigned char)at[0]) &&
           (islower((unsigned char)at[-1]) || islower((unsigned char)at[1]));
}

/* Spaces separate the words. */
static bool has_word(const char *title, const char *words)
{
    for (size_t len; (len = strcspn(words, " ")) > 0; words += len + (words[len] == ' '))
        for (const char *at = title; *at != '\0'; at++)
            if (strncasecmp(at, words, len) == 0 && is_word_boundary(title, at) &&
                is_word_boundary(title, at + len))
                return true;
    return false;
}

static bool says_percent(const char *title)
{
    return strchr(title, '%') != NULL || has_word(title, "percent percentage pct");
}

static bool says_frequency(const char *title)
{
    return strcasestr(title, "hz") != NULL;
}

enum load_unit csv_find_load_unit(const char *title)
{
    if (strcasecmp(title, "core-percent") == 0)
        return LOAD_CORE_PERCENT;
    if (strcasecmp(title, "fraction") == 0)
        return LOAD_FRACTION;
    if (has_word(title, "millicore millicores mcore mcores millicpu mcpu"))
        return LOAD_MILLICORES;
    if (strstr(title, "‰") != NULL || has_word(title, "permille mille"))
        return LOAD_PER_MILLE;
    if (says_percent(title))
        return LOAD_PERCENT;
    return has_word(title, "cores") ? LOAD_CORES : LOAD_UNKNOWN;
}

bool csv_names_other_metric(const char *text)
{
    return has_word(text, MEMORY_WORDS " " OTHER_WORDS);
}

double csv_find_memory_unit(const char *title)
{
    static const struct {
        const char *words;
        double mib;
    } units[] = {{"kb kib", 1.0 / 1024}, {"mb mib", 1}, {"gb gib", 1024}, {"bytes", 1.0 / 1048576}};

    for (size_t i = 0; i < ARRAY_SIZE(units); i++)
        if (has_word(title, units[i].words))
            return units[i].mib;
    return says_percent(title) ? CSV_PERCENT : 0;
}

static int rate_time(const char *title)
{
    return has_word(title, TIME_WORDS) && !has_word(title, "cpu zone");
}

static int rate_vm(const char *title)
{
    if (has_word(title, "host cluster metric cpu state " USAGE_WORDS " " MEMORY_WORDS))
        return 0;
    if (has_word(title, "vm vmname domain guest machine"))
        return has_word(title, "id uuid") ? 4 : 5;
    if (has_word(title, "uuid"))
        return 3;
    return has_word(title, "name") ? 2 : has_word(title, "instance hostname");
}

static int rate_load(const char *title)
{
    if (has_word(title, MEMORY_WORDS " " SIZE_WORDS " " OTHER_WORDS))
        return 0;
    bool names_cpu = strcasestr(title, "cpu") != NULL || has_word(title, "cores");
    bool names_usage = has_word(title, USAGE_WORDS) || says_percent(title);
    if (!names_cpu && !names_usage)
        return has_word(title, "value") ? 2 : 1;
    /* A frequency cannot be used, but it must still beat "CPU cores", which is then a size. */
    return 2 + 2 * (names_cpu + names_usage) - says_frequency(title);
}

static int rate_memory(const char *title)
{
    if (!has_word(title, MEMORY_WORDS) || has_word(title, SIZE_WORDS " " OTHER_WORDS))
        return 0;
    return 1 + (has_word(title, USAGE_WORDS " rss") || says_percent(title));
}

static int find_vm_in_part(const struct import *im, const char *text, size_t len)
{
    _cleanup_(freep) char *part = xasprintf("%.*s", (int)len, text);
    return import_find_vm(im, text_trim(part), NULL);
}

int csv_find_vm(const struct import *im, const char *text)
{
    int vm = import_find_vm(im, text, NULL);
    const char *domain = strstr(text, "domain=\"");
    if (vm != IMPORT_UNKNOWN_VM)
        return vm;
    for (const char *at = domain != NULL ? domain : text; (at = strstr(at, "=\"")) != NULL;) {
        at += 2;
        vm = find_vm_in_part(im, at, strcspn(at, "\""));
        if (vm != IMPORT_UNKNOWN_VM || domain != NULL)
            return vm;
    }
    const char *unit = strpbrk(text, "([%");
    if (unit == NULL || rate_load(unit) <= 1)
        return IMPORT_UNKNOWN_VM;
    return find_vm_in_part(im, text, (size_t)(unit - text));
}

/* ---- the header ---- */

static bool begins_with_digit(const char *text)
{
    return isdigit((unsigned char)text[0]);
}

/* A line such as "Date:,2026-11-03" above the table is not its header. */
static bool looks_like_header(const struct csv_import *csv, const struct csv_row *row)
{
    int n_titles = 0;
    bool names_time = false;
    for (int i = 0; i < row->n; i++) {
        const char *title = row->fields[i];
        bool is_vm = import_find_vm(csv->import, title, NULL) != IMPORT_UNKNOWN_VM;
        n_titles += is_vm || (title[0] != '\0' && !begins_with_digit(title));
        names_time |= (!is_vm && rate_time(title) > 0) || text_is(title, csv->options->time_column);
    }
    return names_time && n_titles >= 2;
}

static bool is_data_next(const struct csv_import *csv, struct csv_cursor cursor, char separator)
{
    _cleanup_(csv_row_done) struct csv_row row = {0};
    cursor.separator = separator;
    if (!csv_read_row(&cursor, &row) || looks_like_header(csv, &row))
        return false;
    for (int i = 0; i < row.n; i++)
        if (begins_with_digit(row.fields[i]))
            return true;
    return false;
}

static void read_header(const struct csv_import *csv, struct csv_cursor *cursor,
                        struct csv_row *header)
{
    const struct csv_cursor start = *cursor;
    bool is_found = false;
    for (int i = 0; i < TITLE_ROWS_MAX && !is_found && csv_read_row(cursor, header); i++)
        is_found = looks_like_header(csv, header) && is_data_next(csv, *cursor, header->separator);
    if (!is_found) {
        *cursor = start;
        csv_read_row(cursor, header);
    }
    char separator = header->separator;
    if (!is_found && begins_with_digit(csv_field(header, 0))) {
        /* Without a header, the titles are the columns' numbers. */
        _cleanup_(buf_done) struct buf titles = {0};
        for (int i = 0; i < header->n; i++)
            buf_addf(&titles, "column %d,", i + 1);
        csv_read_row(&(struct csv_cursor){.at = titles.data}, header);
        *cursor = start;
    }
    while (header->n > 0 && header->fields[header->n - 1][0] == '\0')
        header->n--;
    cursor->separator = separator;
}

/* ---- roles ---- */

static bool is_free(const struct csv_columns *c, int i)
{
    bool is_vm = c->vms != NULL && c->vms[i] != IMPORT_UNKNOWN_VM;
    bool has_role = i == c->date || i == c->time || i == c->vm || i == c->load || i == c->memory;
    return !is_vm && !has_role && c->header.fields[i][0] != '\0';
}

static int find_title(const struct csv_columns *c, const char *title)
{
    for (int i = 0; i < c->header.n; i++)
        if (strcasecmp(c->header.fields[i], title) == 0)
            return i;
    return CSV_NONE;
}

static int refuse_column(const struct csv_columns *c, const char *role, struct err *err)
{
    _cleanup_(buf_done) struct buf titles = {0};
    for (int i = 0; i < c->header.n; i++)
        buf_addf(&titles, "%s\"%.40s\"", i > 0 ? ", " : "", c->header.fields[i]);
    return err_set(err, ERR_INVALID, "cannot find the %s column; set --%s-column to one of: %s",
                   role, role, or_empty(titles.data));
}

/* Applies an option that has a title or a number. */
static int take_option(struct csv_columns *c, const char *role, const char *value, int *column,
                       struct err *err)
{
    int64_t number;
    if (value == NULL)
        return 0;
    *column = find_title(c, value);
    if (*column == CSV_NONE && quantity_parse_count(value, 1, c->header.n, &number))
        *column = (int)number - 1;
    return *column != CSV_NONE ? 0 : refuse_column(c, role, err);
}

static int detect(struct csv_columns *c, const char *role, int (*rate)(const char *title),
                  int *column, struct err *err)
{
    int best = CSV_NONE, rival = CSV_NONE, best_rating = 0;
    if (*column != CSV_NONE)
        return 0;
    for (int i = 0; i < c->header.n; i++) {
        int rating = is_free(c, i) ? rate(c->header.fields[i]) : 0;
        if (rating > best_rating) {
            best = i;
            best_rating = rating;
            rival = CSV_NONE;
        } else if (rating > 0 && rating == best_rating) {
            rival = i;
        }
    }
    if (rival != CSV_NONE)
        return err_set(
            err, ERR_INVALID,
            "both \"%.60s\" and \"%.60s\" could be the %s column; choose one with --%s-column",
            c->header.fields[best], c->header.fields[rival], role, role);
    *column = best;
    return 0;
}

static void detect_column_for_each_vm(const struct import *im, struct csv_columns *c)
{
    _cleanup_(freep) int *vms = xcalloc((size_t)c->header.n + 1, sizeof *vms);
    bool has_vms = false;
    for (int i = 0; i < c->header.n; i++) {
        vms[i] = csv_find_vm(im, c->header.fields[i]);
        has_vms |= vms[i] != IMPORT_UNKNOWN_VM;
    }
    if (has_vms)
        c->vms = TAKE_PTR(vms);
}

static int detect_time(struct csv_columns *c, struct err *err)
{
    if (c->time == CSV_NONE && find_title(c, "time") != CSV_NONE) {
        c->time = find_title(c, "time");
        c->date = find_title(c, "date");
    }
    if (detect(c, "time", rate_time, &c->time, err) < 0)
        return -(int)err->code;
    bool may_be_first = is_free(c, 0) || c->header.fields[0][0] == '\0';
    if (c->time == CSV_NONE && may_be_first)
        c->time = 0;
    return c->time != CSV_NONE ? 0 : refuse_column(c, "time", err);
}

/* If no title helps, the first row can show which column has the names. */
static void detect_vm_by_value(const struct import *im, struct csv_cursor cursor,
                               struct csv_columns *c)
{
    _cleanup_(csv_row_done) struct csv_row row = {0};
    csv_read_row(&cursor, &row);
    for (int i = 0; i < c->header.n && c->vm == CSV_NONE; i++) {
        const char *value = csv_field(&row, i);
        bool is_name = !consists_of(value, DIGITS, SIZE_MAX) && csv_find_vm(im, value) >= 0;
        bool is_usual_place = c->header.n == 3 && i == 1 && rate_load(c->header.fields[i]) == 1;
        if (is_free(c, i) && (is_name || is_usual_place))
            c->vm = i;
    }
}

/* Under a title such as "Value", other columns can say what each row measures. */
static void detect_descriptions(struct csv_columns *c)
{
    const char *load = c->header.fields[c->load];
    for (int i = 0; i < c->header.n; i++) {
        const char *title = c->header.fields[i];
        if (!is_free(c, i))
            continue;
        if (c->load_unit == LOAD_UNKNOWN && strcasecmp(title, "unit") == 0)
            c->unit = i;
        if (strcasestr(load, "cpu") == NULL && has_word(title, "metric field"))
            c->metric = i;
    }
}

static int detect_measurements(const struct csv_options *o, struct csv_columns *c, struct err *err)
{
    if (detect(c, "load", rate_load, &c->load, err) < 0)
        return -(int)err->code;
    for (int i = 0; c->load == CSV_NONE && i < c->header.n; i++)
        if (has_word(c->header.fields[i], "idle"))
            return err_set(err, ERR_INVALID, "\"%.60s\" is idle time; export the CPU usage instead",
                           c->header.fields[i]);
    if (c->load == CSV_NONE)
        return refuse_column(c, "load", err);
    if (says_frequency(c->header.fields[c->load]))
        return err_set(err, ERR_INVALID,
                       "the load is a frequency; export it in percent or in cores, or choose "
                       "another --load-column");
    c->load_unit = csv_find_load_unit(c->header.fields[c->load]);
    if (o->memory_column == NULL && detect(c, "memory", rate_memory, &c->memory, err) < 0)
        return -(int)err->code;
    c->memory_unit = csv_find_memory_unit(
        o->memory_unit != NULL ? o->memory_unit : csv_field(&c->header, c->memory));
    detect_descriptions(c);
    return 0;
}

int csv_read_columns(const struct csv_import *csv, struct csv_cursor *cursor, struct csv_columns *c,
                     struct err *err)
{
    const struct csv_options *o = csv->options;
    const char *memory = text_is(o->memory_column, "none") ? NULL : o->memory_column;
    c->date = c->time = c->vm = c->load = c->memory = c->unit = c->metric = CSV_NONE;
    read_header(csv, cursor, &c->header);
    if (cursor->line == 0 && c->header.n == 0)
        return err_set(err, ERR_INVALID, "the file is empty");
    if (c->header.n < 2)
        return err_set(err, ERR_INVALID,
                       "expected the columns time, vm and load, or a time and one column for each "
                       "VM, separated by commas, semicolons or tabs");
    if (take_option(c, "time", o->time_column, &c->time, err) < 0 ||
        take_option(c, "vm", o->vm_column, &c->vm, err) < 0 ||
        take_option(c, "load", o->load_column, &c->load, err) < 0 ||
        take_option(c, "memory", memory, &c->memory, err) < 0)
        return -(int)err->code;
    if (c->vm == CSV_NONE && c->load == CSV_NONE)
        detect_column_for_each_vm(csv->import, c);
    if (detect_time(c, err) < 0)
        return -(int)err->code;
    c->may_not_count_seconds = has_word(c->header.fields[c->time], TIME_UNIT_WORDS);
    if (c->vms != NULL)
        return 0;
    if (detect(c, "vm", rate_vm, &c->vm, err) < 0)
        return -(int)err->code;
    detect_vm_by_value(csv->import, *cursor, c);
    int rc = detect_measurements(o, c, err);
    /* The table may have one column for each VM, under names that the snapshot lacks. */
    if (rc < 0 && c->vm == CSV_NONE && c->load == CSV_NONE)
        return err_wrap(err, "no column has the exact name of a VM, such as \"%.40s\"",
                        text_of(import_get_vm(csv->import, 0), "name"));
    return rc;
}

void csv_columns_done(struct csv_columns *columns)
{
    csv_row_done(&columns->header);
    free(columns->vms);
}
