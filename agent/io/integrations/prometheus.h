/* prometheus.h - runs the queries for external values (agent/core/model/external.h).
 *
 * Each query runs in a thread of its own, and nothing waits for it. The functions belong to the
 * loop thread. No message contains the token, or more of the URL than the server's name. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_PROMETHEUS_H
#define SKEIN_AGENT_IO_INTEGRATIONS_PROMETHEUS_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/units.h"
#include "proto/skein.pb-c.h"

#define PROMETHEUS_URL "prometheus.url"
#define PROMETHEUS_TOKEN "prometheus.token"
#define PROMETHEUS_INTERVAL "prometheus.interval_s"

/* Is the key under "prometheus." or "external."? */
bool prometheus_is_setting(const char *key);
/* Checks such a key, and its value unless that is NULL. */
int prometheus_check_setting(const char *key, const char *value, struct err *err);

struct prometheus; /* opaque */
struct view;

struct prometheus *prometheus_new(void);
void prometheus_free(struct prometheus *p); /* does not wait for running queries; NULL is fine */

/* Collects the queries that have finished, and starts those that are due. Call it every few
 * seconds. settings: the cluster settings, or NULL to forget all queries and results. */
void prometheus_poll(struct prometheus *p, json_t *settings, msec mono);

/* For node_conf.external. The object lives as long as p. */
json_t *prometheus_results(const struct prometheus *p);

/* Matches new series to the view's hosts and VMs, and adds a finding for each query that has failed
 * or does not match. `leads` must be true only on the leader, which alone knows all VMs. */
void prometheus_report(struct prometheus *p, const struct view *view, bool leads,
                       Skein__HostChecks *checks);

#endif
