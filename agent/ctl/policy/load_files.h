/* load_files.h - reads the files of a trace, for skein policy backtest and skein survey. */
#ifndef SKEIN_AGENT_CTL_POLICY_LOAD_FILES_H
#define SKEIN_AGENT_CTL_POLICY_LOAD_FILES_H

#include "planner/trace/csv.h"

/* Declares the options that are stored in a struct csv_options. */
#define CSV_OPTIONS(o)                                                                             \
    OPTION("--load-unit UNIT", (o).load_unit,                                                      \
           "Read the load as cores, as percent or fraction of a VM's\nvCPUs, or as core-percent "  \
           "(100 is one "                                                                          \
           "core)"),                                                                               \
        OPTION("--load-column TITLE", (o).load_column,                                             \
               "For CSV: the title or number of the column with the CPU load"),                    \
        OPTION("--vm-column TITLE", (o).vm_column,                                                 \
               "For CSV: the column with the VM's name or UUID"),                                  \
        OPTION("--time-column TITLE", (o).time_column, "For CSV: the column with the time"),       \
        OPTION("--time-format FORMAT", (o).time_format,                                            \
               "For CSV: dmy, mdy, seconds, or days as in spreadsheets"),                          \
        OPTION("--time-zone ZONE", (o).time_zone,                                                  \
               "For CSV: the zone of times that name none (default: UTC,\nor in a survey, the "    \
               "zone of the night)"),                                                              \
        OPTION("--memory-column TITLE", (o).memory_column,                                         \
               "For CSV: the column with the memory in use, or none"),                             \
        OPTION("--memory-unit UNIT", (o).memory_unit, "For CSV: bytes, KiB, MiB, GiB or percent")

struct load_files {
    char **items;
    size_t n, cap;
};

void load_files_done(struct load_files *files);
/* Appends the directory's files that have this ending, and sorts all by the bytes of their names.
 */
int load_files_list(const char *dir, const char *ending, struct load_files *files, struct err *err);

/* Returns true for a CSV or TSV file, and for a directory that has such files but no snapshots. */
bool load_files_are_tables(const char *path);
/* Returns true if an option other than --load-unit is set. */
bool load_files_has_column_options(const struct csv_options *options);
/* Checks the values, and completes the options. */
int load_files_prepare_options(struct csv_options *options, struct err *err);
/* Reads a table, or all tables of a directory. */
int load_files_import(struct import *im, const char *path, const struct csv_options *options,
                      struct err *err);

#endif
