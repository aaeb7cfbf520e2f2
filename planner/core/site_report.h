/* site_report.h - what the forecast and the report of a site drain share. Pure. */
#ifndef SKEIN_PLANNER_CORE_SITE_REPORT_H
#define SKEIN_PLANNER_CORE_SITE_REPORT_H

#include <jansson.h>

/* A pause removes the order, so later hints do not know the drain's options. */
#define SITE_DRAIN_OPTIONS_HINT "(add any --together and --wave-size again)"

/* Sums up the migrations in the document's "waves" that are planned or have succeeded, and sets
 * "vms" and `key`, which is "predicted" or "measured". */
void site_report_add_totals(json_t *doc, const char *key);

/* Returns the command line that starts or resumes this order. The caller frees it. */
char *site_drain_format_command(const json_t *order);

#endif
