/* notifier.h - people hear when they are wanted: notices (agent/core/notices) go to the receivers
 * that the configuration names, each in a thread of its own, so that one that hangs holds up
 * nothing.
 *
 * The planner sends them, and has the voters keep what was taken. One surviving host reports that
 * there is no leader (agent/core/findings/quorum.h). Belongs to the loop thread. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_NOTIFIER_H
#define SKEIN_AGENT_IO_INTEGRATIONS_NOTIFIER_H

#include <stdio.h>
#include <uv.h>

#include "agent/core/node.h"
#include "agent/io/integrations/notifier_settings.h"

#define NOTIFIER_RECEIVERS_MAX 16

struct notifier; /* opaque */

/* Everything is borrowed. */
struct notifier_conf {
    uv_loop_t *loop;
    const struct notifier_settings *settings;
    const struct node_conf *host;
    struct node *node;
    json_t *const *summary; /* points to the night's summary while one is due; may be NULL */
    const struct routine_notices *routine; /* required with `summary` */
    void (*propose)(void *arg, const uint8_t *entry, size_t len);
    void *arg;
};

int notifier_check(const struct notifier_settings *settings, struct err *err);
/* Sends a test notification to each receiver whose name is a key of only (NULL: to all), and waits.
 * Returns [{"receiver", "kind", "delivered", "error"}]. settings were checked. */
json_t *notifier_test(const struct notifier_settings *settings, const char *cluster,
                      const char *host, const json_t *only, int timeout_ms);
/* Sends each receiver a notice that says that it is a trial, and waits; a line for each to out.
 * Removes the proxy variables from the environment, so call it only in a single-threaded process.
 */
int notifier_try(const struct notifier_settings *settings, const char *cluster, const char *host,
                 FILE *out, struct err *err);

/* NULL: there are no receivers. settings were checked. */
struct notifier *notifier_open(const struct notifier_conf *conf);
/* Adds a finding for each receiver whose last delivery failed. n may be NULL. */
void notifier_report(const struct notifier *n, Skein__HostChecks *checks);
/* What is under way is not waited for. NULL is fine. */
void notifier_close(struct notifier *n);

#endif
