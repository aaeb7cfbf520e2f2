/* listing.h - commands that show a list from the agent, in any output format. */
#ifndef SKEIN_AGENT_CTL_COMMON_LISTING_H
#define SKEIN_AGENT_CTL_COMMON_LISTING_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/show/table.h"

struct listing {
    const char *route;
    const char *member;                 /* name of the response member that holds the list */
    const struct table_column *columns; /* -o name prints only the first column's value */
    size_t n;
    void (*footer)(const json_t *response); /* prints remarks below the table; may be NULL */
};

/* Returns the exit status. */
int listing_print_all(const struct cli *cli, const struct listing *listing);
/* Shows the object whose "name" is the first operand. noun is the command group, like "rule". */
int listing_print_one(const struct cli *cli, const struct listing *listing, const char *noun);

#endif
