/* summary_text.h - phrases for a response of GET /v1/summary, which skein summary and the morning
 * notification share. Pure. The caller frees each result. */
#ifndef SKEIN_PROTO_SUMMARY_TEXT_H
#define SKEIN_PROTO_SUMMARY_TEXT_H

#include <jansson.h>

char *summary_describe_saving(const json_t *summary); /* "4.2 kWh (1.26 EUR), from ..." */
/* Returns NULL if the summary has neither an estimate nor a missed night. */
char *summary_compare_with_estimate(const json_t *summary);
char *summary_describe_migrations(const json_t *summary); /* "12 succeeded, 1 failed" */
char *summary_describe_all(const json_t *summary);        /* one line, most important first */
/* Describes one item of "automatic_plans", as in "balance: 2 plans, 7 migrations". */
char *summary_describe_plans(const json_t *policy);

#endif
