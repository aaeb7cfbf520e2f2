/* difference.h - what must change so that the cluster has a configuration. */
#ifndef SKEIN_AGENT_CTL_CONFIG_DIFFERENCE_H
#define SKEIN_AGENT_CTL_CONFIG_DIFFERENCE_H

#include "agent/ctl/config/configuration.h"

enum secret_handling {
    SECRETS_SKIP,    /* a secret that cannot be compared counts as unchanged */
    SECRETS_REPLACE, /* it is set again, and a new setting's secret must be available */
};

struct difference {
    const struct live_cluster *live;
    const struct configuration *wanted;
    bool prunes;
    enum secret_handling secrets;

    /* The results of difference_compute(). */
    json_t *changes[CONFIG_KINDS]; /* item: its new value without secrets, or null to remove it */
    json_t *uncompared;            /* setting: why its secret was not compared */
    size_t n_changes;
    size_t n_kept; /* the items that pruning would remove */
};

/* Also has the agent validate the settings. */
int difference_compute(const struct cli *cli, struct difference *d, struct err *err);
void difference_done(struct difference *d);

/* Returns {"changed", "changes": [{"kind", "name", "action", "before", "after"}], ...}. */
json_t *difference_to_json(const struct difference *d);
/* Returns one line for each changed value, safe for a terminal; to be freed. */
char *difference_to_text(const struct difference *d);

/* steps.c: returns the commands in the order of sending, as [{"route", "command", "kind", "item"}].
 * After any of them, a new difference leads to the same final configuration. */
json_t *difference_list_steps(const struct difference *d);

#endif
