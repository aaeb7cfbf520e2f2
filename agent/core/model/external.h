/* external.h - numbers from PromQL queries, for the cluster, its hosts and its VMs. Pure.
 *
 * The setting external.SCOPE.NAME holds a query. The shell runs the queries, and keeps the results
 * in node_conf.external as {SETTING: {"expires": monotonic ms, "values": {SUBJECT: thousandths}}}.
 * A subject is a host's name, a VM's UUID or name, or "" for the cluster. */
#ifndef SKEIN_AGENT_CORE_MODEL_EXTERNAL_H
#define SKEIN_AGENT_CORE_MODEL_EXTERNAL_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

#define EXTERNAL_PREFIX "external."

enum external_scope { EXTERNAL_CLUSTER, EXTERNAL_HOST, EXTERNAL_VM };

/* The NAME within a setting's key, or NULL if the key does not have the form above. */
const char *external_name(const char *key, enum external_scope *ret_scope);

/* Reads the "data" of a response from Prometheus's /api/v1/query into new "values".
 * A sample that is not finite, or is beyond 1e12, is null. */
int external_read(enum external_scope scope, const json_t *data, json_t **ret, struct err *err);

struct fleet_model;
struct view;

/* Returns a copy of `series` (from external_read()) in which each series is also keyed by host name
 * or VM UUID. Sets *problem if a series matches nothing while a host or VM has no value. Other
 * unmatched series are ignored, because Prometheus may monitor other machines too. The text of
 * *problem is meant to follow the query's name. */
json_t *external_map_metrics_to_hosts_or_vms(enum external_scope scope, json_t *series,
                                             const struct view *view, struct err *problem);

/* Adds the results that have not expired to the fleet, its hosts and its VMs. */
void external_put(struct fleet_model *fleet, json_t *results, msec mono);

#endif
