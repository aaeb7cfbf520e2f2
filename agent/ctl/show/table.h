/* table.h - tables like lsblk's, through libsmartcols. */
#ifndef SKEIN_AGENT_CTL_SHOW_TABLE_H
#define SKEIN_AGENT_CTL_SHOW_TABLE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

struct table; /* opaque */

/* The format in which a column shows its value. */
enum table_unit {
    CELL_TEXT,
    CELL_STATE, /* text, coloured according to the state */
    CELL_LIST,  /* a comma-separated list */
    CELL_AGO,   /* a time, as "14 s ago" */
    /* The following units are aligned to the right. */
    CELL_NUMBER,
    CELL_COUNT, /* the length of a list */
    CELL_MILLI, /* a number with a fraction */
    CELL_MIB,
    CELL_MS,
};

/* A table is defined by an array of columns. Cells come from a JSON path or from a function. */
struct table_column {
    const char *name; /* of the first column NULL: no headings */
    const char *path; /* path of the value in the row's JSON object */
    enum table_unit unit;
    const char *absent; /* shown for a missing text or an empty list; NULL: "-" */
    const char *prefix; /* precedes each cell, such as "~" */
    int most;           /* maximum bytes of text to show; 0: no limit */
    /* `other` is a second JSON path. If join() is set, it combines both values. Otherwise `other`
     * is used if `path` has no text. join() and cell() return text that the caller frees. */
    const char *other;
    char *(*join)(const char *value, const char *other);
    char *(*cell)(const json_t *row);

    bool left, right; /* override the unit's default alignment */
    bool wide;        /* only with -o wide */
    bool optional;    /* only with -o wide if all its cells are empty or "-" */
    bool captured;    /* scripts select it by position, so it is optional only on a terminal */
    bool cut;         /* shortened where the terminal is narrow */
    bool wrap;        /* or continued on the next line, if there is room for that */
};

/* Prints one line for each object in rows, whose strings must already be sanitised (text.h). */
void table_print_all(FILE *to, const struct table_column *columns, size_t n, const json_t *rows,
                     bool wide);

/* Prints one object with all columns, each on a line of its own. */
void table_print_details(FILE *to, const struct table_column *columns, size_t n, const json_t *row);

/* ---- line by line, for tables that are sorted, filtered or irregular ---- */

/* Columns marked wide are left out unless wide. columns is borrowed. */
struct table *table_new(const struct table_column *columns, size_t n, bool wide);
/* Adds a row, with cells taken from the JSON object as the columns specify. */
void table_add_row(struct table *t, const json_t *row);
/* A line; cells are set by column number, those left out are empty. Text is copied. */
void table_line(struct table *t);
void table_set(struct table *t, size_t column, const char *text);
/* Colour by what a state's word means: good, bad, under way. */
void table_set_state(struct table *t, size_t column, const char *state);
/* Prints (nothing when there is no line) and frees. */
void table_print(struct table *t, FILE *to);

/* compare gets pointers to the json_t pointers, as from qsort(). */
void table_sort_rows(json_t *list, int (*compare)(const void *a, const void *b));

#endif
