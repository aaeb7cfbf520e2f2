#include "agent/ctl/common/standby.h"

#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* These are the lasting conditions of may_sleep() in planner/core/power.c. */
const char *standby_obstacle(const json_t *host)
{
    if (flag_at(host, "voter"))
        return "it is a voter, and voters stay awake";
    if (strcmp(text_of(host, "tags.standby"), "never") == 0)
        return "it has the tag standby=never";
    if (!flag_at(host, "power.standby_allowed"))
        return "its agent.conf does not allow standby (power.driver)";
    if (!flag_at(host, "power.can_wake"))
        return "no drill has shown that it wakes again";
    return NULL;
}

void standby_warn(const struct cli *cli, const char *policy)
{
    _cleanup_json_ json_t *doc = NULL;
    const json_t *host, *example = NULL;
    struct err ignored;
    size_t i;
    if (cli_get(cli, "/v1/hosts", &doc, &ignored) < 0)
        return;
    json_array_foreach(json_at(doc, "hosts"), i, host)
    {
        if (standby_obstacle(host) == NULL)
            return;
        if (example == NULL || flag_at(example, "voter"))
            example = host;
    }
    if (example != NULL)
        fprintf(stderr,
                "warning: no host can enter standby, so %s saves no power; %s: %s; try: %s\n",
                policy, text_of(example, "name"), standby_obstacle(example),
                SHELL("skein why %s", text_of(example, "name")));
}
