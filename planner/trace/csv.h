/* csv.h - a trace from a table of CPU loads, as spreadsheets and monitoring tools export it. Pure.
 *
 * The table has the columns time, VM and load, or else a time and one column for each VM. Rows may
 * come in any order. A VM keeps its load until its next row. */
#ifndef SKEIN_PLANNER_TRACE_CSV_H
#define SKEIN_PLANNER_TRACE_CSV_H

#include "planner/trace/trace.h"

enum load_unit {
    LOAD_UNKNOWN, /* follows from the header or the values */
    LOAD_CORES,
    LOAD_PERCENT, /* of the VM's vCPUs */
};

struct load_table {
    char *text;       /* NUL-terminated; is modified */
    const char *name; /* for messages */
    enum load_unit unit;
};

/* The snapshot provides the hosts and VMs. Assumptions and omissions are appended to warnings. */
int trace_from_csv(const struct load_table *table, const char *snapshot, size_t len,
                   json_t *warnings, struct trace **ret, struct err *err);

#endif
