/* csv.h - imports tables of VM load, as spreadsheets and monitoring tools export them. Pure.
 *
 * A table has the columns time, VM and load, or a time and one column for each VM, or a time and
 * the load of the VM after which its file is named. Rows and columns may come in any order. */
#ifndef SKEIN_PLANNER_TRACE_CSV_H
#define SKEIN_PLANNER_TRACE_CSV_H

#include "planner/trace/import.h"

/* Each text is the value of the option with that name, or NULL to detect it. */
struct csv_options {
    const char *time_column, *vm_column, *load_column, *memory_column;
    const char *time_format, *time_zone, *load_unit, *memory_unit;
    bool (*zone_offset)(const char *zone, int64_t at, int64_t *ret); /* see struct time_rules */
};

int csv_check_options(const struct csv_options *options, struct err *err);
/* True for the known units other than cores and percent. NULL is fine. */
bool csv_is_unit_of_tables_only(const char *load_unit);

struct csv_reading;

/* Begins as {.import = ..., .options = ...}. */
struct csv_import {
    struct import *import;
    const struct csv_options *options;
    struct csv_reading *readings;
    size_t n, cap;
    int load_unit; /* private: that of the readings so far */
};

void csv_import_done(struct csv_import *csv);
int csv_add_table(struct csv_import *csv, const char *path, const char *text, struct err *err);
/* Passes the readings of all tables to the import. */
int csv_finish(struct csv_import *csv, struct err *err);

#endif
