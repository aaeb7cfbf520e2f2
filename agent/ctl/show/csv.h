/* csv.h - cells for spreadsheets (RFC 4180). */
#ifndef SKEIN_AGENT_CTL_SHOW_CSV_H
#define SKEIN_AGENT_CTL_SHOW_CSV_H

#include <jansson.h>
#include <stdio.h>

/* The text must be sanitised (text.h). A spreadsheet never takes it for a formula. */
void csv_put_text(FILE *to, const char *text);
/* Writes a string, number or boolean. Any other value gives an empty cell. */
void csv_put_value(FILE *to, const json_t *value);

#endif
