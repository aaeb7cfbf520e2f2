/* health_view.h - the ranked list of findings as text. */
#ifndef SKEIN_AGENT_CTL_INSPECT_HEALTH_VIEW_H
#define SKEIN_AGENT_CTL_INSPECT_HEALTH_VIEW_H

#include <jansson.h>
#include <stdio.h>

/* Prints a phrase such as "OK" or "WARNING (2 acknowledged)". */
void health_print_verdict(FILE *to, const json_t *status);
/* Prints the top of the list, for the one screen of skein status. */
void health_print_brief(FILE *to, const json_t *status);
/* Prints every finding with its subject and its remedy. */
void health_print_all(FILE *to, const json_t *status);

#endif
