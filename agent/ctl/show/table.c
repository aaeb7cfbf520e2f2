#include "agent/ctl/show/table.h"

#include <libsmartcols.h>
#include <limits.h>
#include <unistd.h>

#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"

#define WRAP_LEAST 24 /* a text in a narrower column is a ladder of words */
#define COLUMNS_MAX 24

struct table {
    struct libscols_table *table;
    struct libscols_line *line;
    const struct table_column *columns;
    size_t n;
    bool wide;
    size_t widths[COLUMNS_MAX]; /* of the longest cell, in characters */
    bool has_value[COLUMNS_MAX];
};

static bool has_colours(void)
{
    const char *no = getenv("NO_COLOR"), *term = getenv("TERM");
    return isatty(STDOUT_FILENO) && (no == NULL || no[0] == '\0') && term != NULL &&
           strcmp(term, "dumb") != 0;
}

struct table *table_new(const struct table_column *columns, size_t n, bool wide)
{
    struct table *t = xcalloc(1, sizeof *t);
    *t = (struct table){.table = scols_new_table(), .columns = columns, .n = n, .wide = wide};
    REQUIRE(t->table != NULL && n <= COLUMNS_MAX);
    scols_table_enable_colors(t->table, has_colours());
    scols_table_enable_noencoding(t->table, 1); /* the text is tidy already */
    if (columns[0].name == NULL) {
        scols_table_enable_noheadings(t->table, 1);
        scols_table_set_column_separator(t->table, "  ");
    }
    for (size_t i = 0; i < n; i++) {
        const struct table_column *c = &columns[i];
        bool right = c->right || (c->unit >= CELL_NUMBER && !c->left);
        if (wide || !c->wide)
            scols_table_new_column(t->table, c->name != NULL ? c->name : "", 0,
                                   (right ? SCOLS_FL_RIGHT : 0) | (c->cut ? SCOLS_FL_TRUNC : 0) |
                                       (c->wrap ? SCOLS_FL_WRAP : 0));
    }
    return t;
}

void table_line(struct table *t)
{
    t->line = scols_table_new_line(t->table, NULL);
    REQUIRE(t->line != NULL);
}

/* Where a column of ours stands among those shown; -1: not shown. */
static long shown(const struct table *t, size_t column)
{
    long at = 0;
    REQUIRE(column < t->n);
    if (t->columns[column].wide && !t->wide)
        return -1;
    for (size_t i = 0; i < column; i++)
        at += t->wide || !t->columns[i].wide;
    return at;
}

void table_set(struct table *t, size_t column, const char *text)
{
    long at = shown(t, column);
    if (at < 0)
        return;
    _cleanup_(freep) char *local = text != NULL ? local_time_convert(text) : NULL;
    scols_line_set_data(t->line, (size_t)at, local);
    t->widths[column] = MAX(t->widths[column], text_width(local));
    if (text_width(text) > 0 && strcmp(text, "-") != 0)
        t->has_value[column] = true;
}

static bool is_omitted_as_empty(const struct table *t, size_t column)
{
    if (t->columns[column].captured && !isatty(STDOUT_FILENO))
        return false;
    return t->columns[column].optional && !t->wide && !t->has_value[column];
}

void table_set_state(struct table *t, size_t column, const char *state)
{
    long at = shown(t, column);
    table_set(t, column, state);
    const char *color = text_state_color(state);
    if (at >= 0 && color != NULL)
        scols_cell_set_color(scols_line_get_cell(t->line, (size_t)at), color);
}

static char *format_value(const struct table_column *c, const json_t *row, const char *path)
{
    const json_t *value = json_at(row, path);
    const char *absent = c->absent != NULL ? c->absent : "-";
    switch (c->unit) {
    case CELL_LIST:
        return json_array_size(value) > 0 ? json_join(value, ", ") : xstrdup(absent);
    case CELL_AGO:
        return xstrdup(AGO_TEXT(time_at(row, path), clock_wall()));
    case CELL_NUMBER:
        return xstrdup(NUMBER_TEXT(number_at(row, path)));
    case CELL_COUNT:
        return xasprintf("%zu", json_array_size(value));
    case CELL_MILLI:
        return xstrdup(MILLI_TEXT(milli_at(row, path)));
    case CELL_MIB:
        return xstrdup(MIB_TEXT(number_at(row, path)));
    case CELL_MS:
        return xstrdup(MS_TEXT(number_at(row, path)));
    case CELL_TEXT:
    case CELL_STATE:
        break;
    }
    return xasprintf("%.*s", c->most > 0 ? c->most : INT_MAX, text_or(row, path, absent));
}

static char *format_cell(const struct table_column *c, const json_t *row)
{
    if (c->cell != NULL)
        return c->cell(row);
    REQUIRE(c->path != NULL);
    if (c->join != NULL) {
        _cleanup_(freep) char *value = format_value(c, row, c->path);
        _cleanup_(freep) char *other = format_value(c, row, c->other);
        return c->join(value, other);
    }
    if (c->other != NULL && text_at(row, c->path) == NULL)
        return format_value(c, row, c->other);
    return format_value(c, row, c->path);
}

void table_add_row(struct table *t, const json_t *row)
{
    table_line(t);
    for (size_t i = 0; i < t->n; i++) {
        if (shown(t, i) < 0)
            continue;
        _cleanup_(freep) char *value = format_cell(&t->columns[i], row);
        _cleanup_(freep) char *text =
            xasprintf("%s%s", or_empty(t->columns[i].prefix), or_empty(value));
        if (t->columns[i].unit == CELL_STATE)
            table_set_state(t, i, text);
        else
            table_set(t, i, text);
    }
}

void table_print_details(FILE *to, const struct table_column *columns, size_t n, const json_t *row)
{
    int width = 0;
    for (size_t i = 0; i < n; i++)
        width = MAX(width, (int)strlen(columns[i].name));
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *text = format_cell(&columns[i], row);
        fprintf(to, "%-*s  %s\n", width, columns[i].name, text[0] != '\0' ? text : "-");
    }
}

/* What the others leave of the terminal to the columns that wrap; 0: too little to read there. */
static size_t room_to_wrap(const struct table *t)
{
    size_t others = 0, least = 0, terminal = scols_table_get_termwidth(t->table);
    for (size_t i = 0; i < t->n; i++) {
        const struct table_column *c = &t->columns[i];
        size_t width = MAX(t->widths[i], text_width(c->name));
        if (shown(t, i) < 0 || is_omitted_as_empty(t, i))
            continue;
        others += c->wrap || c->cut ? 0 : width;
        least += c->wrap ? MIN(width, (size_t)WRAP_LEAST) : 0;
        others += 2; /* what separates them */
    }
    return others + least <= terminal ? terminal - others : 0;
}

/* The last column's text is continued between words, rather than where the line is full. */
static void wrap_words(struct table *t, size_t room)
{
    size_t last = (size_t)shown(t, t->n - 1);
    struct libscols_iter *lines = scols_new_iter(SCOLS_ITER_FORWARD);
    struct libscols_line *line;
    REQUIRE(lines != NULL);
    scols_column_set_wrapfunc(scols_table_get_column(t->table, last), scols_wrapnl_chunksize,
                              scols_wrapnl_nextchunk, NULL);
    while (scols_table_next_line(t->table, lines, &line) == 0) {
        const char *whole = scols_cell_get_data(scols_line_get_cell(line, last));
        _cleanup_(freep) char *text = xstrdup(whole != NULL ? whole : "");
        text_break(text, room);
        scols_line_set_data(line, last, text);
    }
    scols_free_iter(lines);
}

void table_print(struct table *t, FILE *to)
{
    size_t room = room_to_wrap(t), n_wrap = 0;
    for (size_t i = 0; i < t->n; i++)
        n_wrap += t->columns[i].wrap;
    for (size_t i = 0; i < t->n; i++)
        if (shown(t, i) >= 0 && is_omitted_as_empty(t, i))
            scols_column_set_flags(scols_table_get_column(t->table, (size_t)shown(t, i)),
                                   SCOLS_FL_HIDDEN);
    scols_table_set_stream(t->table, to);
    if (room == 0) /* the terminal breaks the lines */
        scols_table_set_termforce(t->table, SCOLS_TERMFORCE_NEVER);
    else if (n_wrap == 1 && t->columns[t->n - 1].wrap && isatty(fileno(to)))
        wrap_words(t, room);
    if (t->line != NULL)
        scols_print_table(t->table);
    fflush(to);
    scols_unref_table(t->table);
    free(t);
}

void table_print_all(FILE *to, const struct table_column *columns, size_t n, const json_t *rows,
                     bool wide)
{
    struct table *t = table_new(columns, n, wide);
    JSON_EACH (row, rows)
        table_add_row(t, row);
    table_print(t, to);
}

void table_sort_rows(json_t *list, int (*compare)(const void *a, const void *b))
{
    size_t n = json_array_size(list);
    _cleanup_(freep) json_t **items = xcalloc(n + 1, sizeof(json_t *));
    for (size_t i = 0; i < n; i++)
        items[i] = json_incref(json_array_get(list, i));
    qsort(items, n, sizeof(json_t *), compare);
    for (size_t i = 0; i < n; i++)
        json_array_set_new(list, i, items[i]);
}
