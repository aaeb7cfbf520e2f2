/* csv_rows.c - splits a table into rows, fields and numbers. */
#include <math.h>

#include "planner/trace/csv_parts.h"
#include "proto/base/tidy.h"

#define COLUMNS_MAX 100000
#define ROW_LINES_MAX 200 /* bounds the search for the end of a stray quote */

void csv_row_done(struct csv_row *row)
{
    buf_done(&row->text);
    free(row->fields);
}

const char *csv_field(const struct csv_row *row, int column)
{
    return column >= 0 && column < row->n ? row->fields[column] : "";
}

/* The order matters: a semicolon can be padded with a tab, and a comma can be part of a number. */
static char find_separator(const char *line)
{
    for (const char *separator = ";\t|"; *separator != '\0'; separator++) {
        bool is_quoted = false;
        for (const char *at = line; *at != '\0'; at++) {
            is_quoted ^= *at == '"';
            if (*at == *separator && !is_quoted)
                return *separator;
        }
    }
    return ',';
}

/* Unquotes the field in place. Returns the next field, or NULL. Quotes within an unquoted field
 * stay, and so do the commas of a Prometheus label set. Sets *ret_is_open if the text ends within
 * the quotes. */
static char *cut_field(char *field, char separator, bool *ret_is_open)
{
    char *from = field + strspn(field, separator == '\t' ? " " : " \t"), *to = field;
    bool is_quoted = *from == '"', is_in_labels = false;
    for (from += is_quoted; *from != '\0'; from++) {
        if (is_quoted && *from == '"') {
            is_quoted = from[1] == '"';
            if (is_quoted)
                *to++ = *from++;
            continue;
        }
        if (*from == separator && !is_quoted && !is_in_labels)
            break;
        if (!is_quoted && *from == '{')
            is_in_labels = from[1 + strspn(from + 1, LETTERS DIGITS "_")] == '=';
        if (*from == '}')
            is_in_labels = false;
        *to++ = *from;
    }
    *ret_is_open = is_quoted;
    char *next = *from != '\0' ? from + 1 : NULL;
    *to = '\0';
    text_trim(field);
    return next;
}

/* Returns false if the text ends within a quoted field. */
static bool split_line(struct csv_row *row, const char *line, size_t len, char separator)
{
    row->text.len = 0;
    row->n = 0;
    buf_add(&row->text, line, len);
    row->separator = separator;
    if (separator == '\0')
        row->separator = find_separator(row->text.data);
    bool is_open = false;
    for (char *field = row->text.data; field != NULL && row->n < COLUMNS_MAX;
         field = cut_field(field, row->separator, &is_open))
        ARRAY_APPEND(row->fields, row->n, row->cap, field);
    return !is_open;
}

/* Moves to the next line, and returns the end of the text of the current one. */
static const char *skip_line(struct csv_cursor *cursor)
{
    const char *end = cursor->at + strcspn(cursor->at, "\r\n");
    cursor->line++;
    cursor->at = end + (*end == '\r');
    cursor->at += *cursor->at == '\n';
    return end;
}

/* Reads a row whose first line ends within quotes (RFC 4180, section 2.6). If the quotes are not
 * closed in time, the row remains that one line. */
static void read_quoted_lines(struct csv_cursor *cursor, struct csv_row *row, const char *line,
                              size_t len)
{
    struct csv_cursor ahead = *cursor;
    for (int n = 1; n < ROW_LINES_MAX && *ahead.at != '\0'; n++) {
        const char *start = ahead.at, *end = skip_line(&ahead);
        if (memchr(start, '"', (size_t)(end - start)) == NULL)
            continue;
        if (split_line(row, line, (size_t)(end - line), cursor->separator)) {
            *cursor = ahead;
            return;
        }
    }
    split_line(row, line, len, cursor->separator);
}

static bool consists_of_blanks(const char *from, const char *end)
{
    while (from < end && strchr(" \t,;\"\r\n", *from) != NULL)
        from++;
    return from == end;
}

bool csv_read_row(struct csv_cursor *cursor, struct csv_row *row)
{
    while (*cursor->at != '\0') {
        const char *line = cursor->at;
        size_t len = (size_t)(skip_line(cursor) - line);
        if (line[0] == '#' || starts_with(line, "sep="))
            continue;
        if (!split_line(row, line, len, cursor->separator))
            read_quoted_lines(cursor, row, line, len);
        bool is_blank = consists_of_blanks(line, cursor->at);
        if (!is_blank)
            return true;
    }
    return false;
}

bool csv_parse_number(const char *text, double *ret, const char **ret_suffix)
{
    char plain[64], *end;
    size_t len = strspn(text, DIGITS ".,'+-eE"), n = 0;
    const char *decimal = NULL;
    if (len == 0 || len >= sizeof plain)
        return false;
    /* The last mark is the decimal one, unless it occurs more than once. */
    for (const char *at = text; at < text + len; at++)
        if (*at == '.' || *at == ',')
            decimal = strchr(text, *at) == at ? at : NULL;
    for (const char *at = text; at < text + len; at++) {
        if (at == decimal)
            plain[n++] = '.';
        else if (strchr(".,'", *at) == NULL)
            plain[n++] = *at;
        else if (strspn(at + 1, DIGITS) != 3)
            return false;
    }
    plain[n] = '\0';
    *ret = strtod(plain, &end);
    *ret_suffix = text + len + strspn(text + len, " \u00a0\u202f");
    return end != plain && *end == '\0' && isfinite(*ret) && *ret >= 0;
}
