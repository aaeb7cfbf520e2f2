#include "agent/core/state/recovery.h"

#include "agent/core/ha/whole.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/state_priv.h"
#include "proto/canon.h"

#define REASON "recovered"

uint8_t *recovery_pack_entry(size_t n_voters, msec wall, size_t *ret_len)
{
    Skein__VoterGroup group = SKEIN__VOTER_GROUP__INIT;
    group.reason = (char *)REASON;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    CODEC_SET(&entry, at_ms, (uint64_t)wall);
    /* If this host is the only voter, all voters run this version, whatever the log says. */
    entry.has_with_reserves = entry.with_reserves = n_voters == 1;
    entry.kind_case = SKEIN__ENTRY__KIND_VOTERS;
    entry.voters = &group;
    return codec_pack(&entry.base, ret_len);
}

bool recovery_is_marked_by(const Skein__VoterGroup *group)
{
    return !group->has_number && text_is(group->reason, REASON);
}

static void add_unless_removed(const struct state *st, json_t *hosts, const char *host)
{
    if (!state_host_is_removed(st, host))
        json_array_append_new(hosts, json_string(host));
}

/* Lists each host on which a VM may be running. A host without VMs may be absent from the
 * inventory, and a host may have no record if voters before 0.6.0 wrote the log. */
static json_t *list_members(const struct state *st)
{
    json_t *hosts = json_array();
    Skein__HostRecord *const *known = NULL;
    size_t n_known = ha_hosts(st->ha, &known);
    for (size_t i = 0; i < n_known; i++)
        add_unless_removed(st, hosts, known[i]->host);
    for (size_t i = 0; i < st->n_power; i++)
        if (ha_host(st->ha, st->power[i]->host) == NULL)
            add_unless_removed(st, hosts, st->power[i]->host);
    return hosts;
}

int state_apply_recovery(struct state *st, struct err *err)
{
    if (!state_follows_0_7_rules(st))
        return err_set(err, ERR_UNSUPPORTED,
                       "restarts cannot wait for all hosts after this recovery, because a voter "
                       "may be older than Skein 0.7.0");
    _cleanup_json_ json_t *hosts = list_members(st);
    ha_distrust_inventory(st->ha, hosts, state_ha_time(st));
    st->last.kind = STATE_CLUSTER; /* without a stage, because skein recover has audited it */
    return 0;
}
