/* table.h - tables like lsblk's, through libsmartcols. */
#ifndef SKEIN_AGENT_CTL_SHOW_TABLE_H
#define SKEIN_AGENT_CTL_SHOW_TABLE_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

struct table; /* opaque */

/* How a column shows the value at its path. */
enum table_unit {
    CELL_TEXT,
    CELL_STATE, /* a text in the colour of its meaning */
    CELL_LIST,  /* texts with commas between them */
    CELL_AGO,   /* a time, as "14 s ago" */
    /* The following units are aligned to the right. */
    CELL_NUMBER,
    CELL_COUNT, /* the length of a list */
    CELL_MILLI, /* a number with a fraction */
    CELL_MIB,
    CELL_MS,
};

/* A view is an array of columns. A column takes its cells from a path or from a function. */
struct table_column {
    const char *name; /* of the first column NULL: no headings */
    const char *path; /* in the row's object */
    enum table_unit unit;
    const char *absent; /* shown for a missing text or an empty list; NULL: "-" */
    const char *prefix; /* precedes each cell, such as "~" */
    int most;           /* bytes of a text that are shown; 0: all */
    /* With join, the cell combines the values of both paths. Without it, other is the path of a
     * text that replaces a missing one. join and cell return a text to be freed. */
    const char *other;
    char *(*join)(const char *value, const char *other);
    char *(*cell)(const json_t *row);

    bool left, right; /* the alignment, whatever the unit is */
    bool wide;        /* only with -o wide */
    bool cut;         /* shortened where the terminal is narrow */
    bool wrap;        /* or continued on the next line, if there is room for that */
};

/* Prints a line for each object of rows, which must be tidy (text.h). */
void table_show(FILE *to, const struct table_column *columns, size_t n, const json_t *rows,
                bool wide);

/* Prints one object with all columns, each on a line of its own. */
void table_show_one(FILE *to, const struct table_column *columns, size_t n, const json_t *row);

/* ---- line by line, for tables that are sorted, filtered or irregular ---- */

/* Columns marked wide are left out unless wide. columns is borrowed. */
struct table *table_new(const struct table_column *columns, size_t n, bool wide);
/* A line with the cells that the columns declare. */
void table_add(struct table *t, const json_t *row);
/* A line; cells are set by column number, those left out are empty. Text is copied. */
void table_line(struct table *t);
void table_set(struct table *t, size_t column, const char *text);
/* Colour by what a state's word means: good, bad, under way. */
void table_set_state(struct table *t, size_t column, const char *state);
/* Prints (nothing when there is no line) and frees. */
void table_print(struct table *t, FILE *to);

#endif
