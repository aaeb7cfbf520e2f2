/* prometheus.h - a client of the Prometheus query API. It sends one request at a time. */
#ifndef SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_H
#define SKEIN_AGENT_CTL_SURVEY_PROMETHEUS_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/survey/prometheus_answer.h"

struct prometheus_access {
    const char *url, *user, *password_file, *token_file, *ca, *cert, *key;
    const char *headers[CLI_MANY_MAX + 1];
};

struct prometheus;

/* Returns a copy of a command-line argument, or NULL for NULL. If the URL contains a password, this
 * warns, and overwrites the password in the argument, which all local users can read. */
char *prometheus_hide_password(const char *argument);

int prometheus_new(const struct prometheus_access *access, struct prometheus **ret,
                   struct err *err);
void prometheus_free(struct prometheus *p);
DEFINE_CLEANUP(struct prometheus, prometheus_free)

const char *prometheus_get_url(const struct prometheus *p); /* without credentials */
const json_t *prometheus_get_warnings(const struct prometheus *p);

/* Evaluates the query in parts that the server accepts. what names it in the progress line. */
int prometheus_query(struct prometheus *p, const char *what, const char *query,
                     struct prometheus_reader *reader, struct err *err);

/* Returns a metric that the query names but the server does not have, or NULL. To be freed. */
char *prometheus_find_unknown_metric(struct prometheus *p, const char *query);

#endif
