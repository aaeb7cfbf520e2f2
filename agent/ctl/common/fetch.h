/* fetch.h - GET requests for data that a command can do without, such as that of a warning. */
#ifndef SKEIN_AGENT_CTL_COMMON_FETCH_H
#define SKEIN_AGENT_CTL_COMMON_FETCH_H

#include "agent/ctl/common/cli.h"

/* Returns the agent's response as a new reference, or NULL after any error. The accessors of
 * proto/json_read.h treat NULL as an empty document. The text is not escaped for a terminal. */
static inline json_t *fetch_optional(const struct cli *cli, const char *path)
{
    json_t *doc = NULL;
    cli_call(cli, path, NULL, &doc, &(struct err){0});
    return doc;
}

#endif
