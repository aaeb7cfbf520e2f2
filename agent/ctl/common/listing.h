/* listing.h - commands that show a list from the agent, in any output format. */
#ifndef SKEIN_AGENT_CTL_COMMON_LISTING_H
#define SKEIN_AGENT_CTL_COMMON_LISTING_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/show/table.h"

struct listing {
    const char *route;
    const char *member;                 /* the list of objects in the response */
    const struct table_column *columns; /* -o name prints the path of the first column */
    size_t n;
    void (*footer)(const json_t *response); /* prints remarks below the table; may be NULL */
};

/* Returns the exit status. */
int listing_show(const struct cli *cli, const struct listing *listing);
/* Shows the object whose "name" is the first operand. noun is the word of its commands. */
int listing_show_one(const struct cli *cli, const struct listing *listing, const char *noun);

#endif
