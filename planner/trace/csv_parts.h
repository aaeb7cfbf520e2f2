/* csv_parts.h - the rows, columns and times of a table, for the files of the CSV import. */
#ifndef SKEIN_PLANNER_TRACE_CSV_PARTS_H
#define SKEIN_PLANNER_TRACE_CSV_PARTS_H

#include "planner/trace/csv.h"
#include "proto/base/texts.h"

/* ---- csv_rows.c ---- */

struct csv_cursor {
    const char *at;
    char separator; /* 0: detect it in each row */
    int line;
};

struct csv_row {
    struct buf text; /* holds the fields */
    char **fields;
    int n;
    size_t cap;
    char separator;
};

void csv_row_done(struct csv_row *row);
/* Skips empty lines, comments and Excel's "sep=" line. Returns false at the end. */
bool csv_read_row(struct csv_cursor *cursor, struct csv_row *row);
/* Returns "" for a column that the row lacks. */
const char *csv_field(const struct csv_row *row, int column);
/* Accepts a decimal comma and grouped thousands. *ret_suffix is the text after the number. */
bool csv_parse_number(const char *text, double *ret, const char **ret_suffix);

/* ---- csv_columns.c ---- */

#define CSV_NONE (-1)
#define CSV_PERCENT (-1.0) /* as a memory unit: of the VM's size */

enum load_unit {
    LOAD_UNKNOWN,
    LOAD_CORES,
    LOAD_PERCENT,      /* of the VM's vCPUs */
    LOAD_CORE_PERCENT, /* of one core, as in top */
    LOAD_FRACTION,     /* of the VM's vCPUs, as in Grafana's raw data */
    LOAD_PER_MILLE,    /* of the VM's vCPUs */
    LOAD_MILLICORES,
};

struct csv_columns {
    struct csv_row header;
    int date, time, vm, load, memory; /* or CSV_NONE; date only if the time has two columns */
    int *vms;                         /* if each VM has a column: import_find_vm() of each title */
    int unit, metric;                 /* or CSV_NONE; they describe a load whose title does not */
    bool may_not_count_seconds;       /* the time's title names another unit */
    enum load_unit load_unit;
    double memory_unit; /* in MiB, or CSV_PERCENT; 0: unknown */
};

void csv_columns_done(struct csv_columns *columns);
/* Reads the header, and leaves the cursor before the first row of data. */
int csv_read_columns(const struct csv_import *csv, struct csv_cursor *cursor,
                     struct csv_columns *columns, struct err *err);
/* Also finds the VM in texts such as {domain="web1"} and "web1 (%)". */
int csv_find_vm(const struct import *im, const char *text);
enum load_unit csv_find_load_unit(const char *title);
bool csv_names_other_metric(const char *text);
double csv_find_memory_unit(const char *title);

/* ---- csv_time.c ---- */

enum time_format { TIME_DETECT, TIME_SECONDS, TIME_DAYS, TIME_DMY, TIME_MDY };

/* Returns TIME_DETECT for NULL or an unknown name. */
enum time_format csv_find_time_format(const char *name);
/* Examines the column's values from the cursor on. Returns TIME_DETECT if none decides it. */
enum time_format csv_detect_time_format(struct csv_cursor cursor, int column);
const char *csv_describe_time_format(enum time_format format);
int csv_parse_time(const char *text, enum time_format format, const struct csv_options *options,
                   uint32_t *ret_seconds, struct err *err);

#endif
