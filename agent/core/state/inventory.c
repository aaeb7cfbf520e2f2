/* state/inventory.c - the log entries of the VM inventory and of high availability. */
#include "agent/core/state/state_priv.h"

const struct ha *state_ha(const struct state *st)
{
    return st->ha;
}

void state_tidy(struct state *st)
{
    ha_tidy(st->ha);
}

struct ha_time state_ha_time(const struct state *st)
{
    return (struct ha_time){st->index, st->last.at};
}

int state_apply_statement(struct state *st, const Skein__HostSigned *m, struct err *err)
{
    const struct trust *trust;
    _cleanup_(decoded_freep) ProtobufCMessage *statement = NULL;
    if (state_trust(st, &trust, err) < 0 ||
        host_signed_open(trust, m, &skein__host_statement__descriptor, st->last.at, &statement,
                         err) < 0)
        return -(int)err->code;
    st->last.repeated = !ha_is_lost(ha_host(st->ha, m->host));
    bool was_packed = ha_is_packed(st->ha);
    if (ha_apply_statement(st->ha, m->host, (const Skein__HostStatement *)statement,
                           state_ha_time(st), err) < 0)
        return -(int)err->code;
    if (was_packed)
        ha_pack_again(st->ha);
    st->last.kind = STATE_INVENTORY;
    set_text(st->last.about, sizeof st->last.about, m->host);
    return 0;
}

static void add_about(struct state *st, const char *name)
{
    size_t len = strlen(st->last.about);
    snprintf(st->last.about + len, sizeof st->last.about - len, "%s%s", len > 0 ? ", " : "", name);
}

int state_apply_lost(struct state *st, const Skein__HostsLost *m, struct err *err)
{
    for (size_t i = 0; i < m->n_hosts; i++)
        if (ha_open_loss(st->ha, m->hosts[i], state_ha_time(st)))
            add_about(st, m->hosts[i]);
    if (st->last.about[0] == '\0')
        return err_set(err, ERR_STALE, "the entry opens no new loss");
    st->last.kind = STATE_LOST;
    return 0;
}

int state_apply_ha(struct state *st, const struct trust_command *t, const Skein__EnvelopePut *put,
                   struct err *err)
{
    _cleanup_(ha_command_done) struct ha_command c = {0};
    if (ha_command_read(t, &c, err) < 0 ||
        (c.verb == HA_DRILL
             ? state_begin_fence_drill(st, &c, &put->envelope, err)
             : ha_apply_command(st->ha, &c, &put->envelope, state_ha_time(st), err)) < 0)
        return -(int)err->code;
    st->last.kind = STATE_HA;
    st->last.ha = c.verb;
    set_text(st->last.about, sizeof st->last.about, c.host);
    set_text(st->last.reason, sizeof st->last.reason, c.reason);
    for (size_t i = 0; i < c.n_uuids; i++)
        add_about(st, c.uuids[i]);
    for (size_t i = 0; i < c.consent.n_tags; i++)
        add_about(st, c.consent.tags[i]);
    return 0;
}
