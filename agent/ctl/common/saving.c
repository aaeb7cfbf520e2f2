#include "agent/ctl/common/saving.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

struct model *standby_fetch_cluster_snapshot(const struct cli *cli)
{
    _cleanup_json_ json_t *snapshot = NULL;
    _cleanup_(freep) char *text = NULL;
    struct model *m = NULL;
    struct err ignored;
    size_t len;
    if (cli_call(cli, "/v1/snapshot", NULL, &snapshot, &ignored) < 0 ||
        canon_dump(snapshot, &text, &len, &ignored) < 0 || model_parse(text, len, &m, &ignored) < 0)
        return NULL;
    sleeping_reserve_mark_spare_voter(m);
    return m;
}

const char *standby_explain_why_not_allowed(const struct model_host *h)
{
    if (h->stays_awake != NULL)
        return h->stays_awake;
    if (h->standby_allowed == TRI_UNKNOWN)
        return "it has no BMC (skein bmc add) and no other power.driver";
    if (h->standby_allowed == TRI_NO)
        return "power.standby is \"never\" in its agent.conf";
    return "it has the tag standby=never";
}

char *standby_explain_why_no_host_qualifies(const struct model *m)
{
    static const char *const causes[STANDBY_OBSTACLES] = {
        [STANDBY_POSSIBLE] = "needed for the memory and vCPUs of the VMs and for the N+1 reserve",
        [STANDBY_OUT_OF_SERVICE] = "not in service",
        [STANDBY_VOTER] = "voters, which stay awake",
        [STANDBY_NOT_ALLOWED] =
            "with a duty, without a BMC or power.driver, or with standby set to never",
        [STANDBY_UNTESTED] = "without a wake test",
    };
    int counts[STANDBY_OBSTACLES] = {0};
    const char *first[STANDBY_OBSTACLES] = {NULL};
    if (standby_compute_max_standby_hosts(m, 0) >
        0) /* the argument 0 assumes no CPU load, as at night */
        return NULL;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        enum standby_obstacle obstacle = standby_find_cause(m, h);
        if (counts[obstacle]++ == 0)
            first[obstacle] = h->name;
    }
    struct buf text = {0};
    buf_adds(&text, "no host can enter standby:");
    for (int i = 0; i < STANDBY_OBSTACLES; i++) {
        if (counts[i] > 0)
            buf_addf(&text, "\n  %s: %s", causes[i], first[i]);
        if (counts[i] > 1)
            buf_addf(&text, " and %d more", counts[i] - 1);
        if (counts[i] > 0 && i == STANDBY_UNTESTED)
            buf_addf(&text, "; drain the host, then run: %s",
                     SHELL("skein host drill %s", first[i]));
        if (counts[i] > 3 && i == STANDBY_VOTER)
            buf_adds(&text, "; to use three voters, run: skein power enable --voters 3");
    }
    if (counts[STANDBY_VOTER] == 3 && m->n_hosts == 3 && m->limits.reserve == NULL)
        buf_adds(&text,
                 "\nThe cluster needs three voters. To let one of them sleep, run: skein power "
                 "enable --param reserve=standby\nOr add a witness, which is a small machine "
                 "without VMs: skein setup --witness NAME");
    return buf_take(&text);
}
