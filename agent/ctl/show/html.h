/* html.h - pages that load nothing from anywhere, for a browser and for paper. */
#ifndef SKEIN_AGENT_CTL_SHOW_HTML_H
#define SKEIN_AGENT_CTL_SHOW_HTML_H

#include <stdio.h>

/* style: more rules than those that all pages share; they may use its colours. */
void html_begin(FILE *to, const char *title, const char *style);
void html_end(FILE *to);
/* Names and messages come from anywhere: text stays text. */
void html_put(FILE *to, const char *text);
/* Prints the markup, replacing each %s with an HTML-escaped argument. Only %s is supported. Put a
 * name in <bdi>, so that right-to-left text does not reorder the text around the name. */
void html_printf(FILE *to, const char *markup, ...) __attribute__((format(printf, 2, 3)));

#endif
