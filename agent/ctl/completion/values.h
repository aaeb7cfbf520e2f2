/* values.h - the values that can replace a placeholder of the help, such as VM or TYPE. */
#ifndef SKEIN_AGENT_CTL_COMPLETION_VALUES_H
#define SKEIN_AGENT_CTL_COMPLETION_VALUES_H

#include "agent/ctl/common/cli.h"

struct placeholder {
    const char *path;   /* the command, such as "rule add" */
    const char *option; /* the option whose value it is, or "" for an operand */
    const char *name;   /* such as "HOST", or a literal value such as "json" */
};

/* Returns true if a file name can replace the placeholder. */
bool values_include_files(const struct placeholder *p);

/* Adds the values that need no agent to an object, which maps each value to its description. */
void values_add_local(const struct placeholder *p, json_t *values);

/* Adds the values that the cluster has. Adds nothing if the agent does not respond. */
void values_add_from_cluster(const struct cli *cli, const struct placeholder *p, json_t *values);

#endif
