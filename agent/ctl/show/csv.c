#include "agent/ctl/show/csv.h"

#include <stdbool.h>
#include <string.h>

static bool begins_formula(const char *text)
{
    char first = text[strspn(text, " \"")];
    return first != '\0' && strchr("=+-@", first) != NULL;
}

/* An apostrophe makes a cell text. Where the list separator is a semicolon, spreadsheets begin a
 * cell behind each, within quotes too. */
void csv_put_text(FILE *to, const char *text)
{
    bool quoted = strpbrk(text, ",;\"") != NULL;
    fputs(quoted ? "\"" : "", to);
    for (const char *c = text; *c != '\0'; c++) {
        if ((c == text || c[-1] == ';') && begins_formula(c))
            fputc('\'', to);
        if (*c == '"')
            fputc('"', to);
        fputc(*c, to);
    }
    fputs(quoted ? "\"" : "", to);
}

void csv_put_value(FILE *to, const json_t *value)
{
    if (json_is_string(value))
        csv_put_text(to, json_string_value(value));
    else if (json_is_number(value))
        fprintf(to, "%.15g", json_number_value(value));
    else if (json_is_boolean(value))
        fputs(json_is_true(value) ? "true" : "false", to);
}
