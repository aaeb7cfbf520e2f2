/* admin_take.c - hosts that are drained for a while, and are then as they were before: by a roll,
 * or because they shut down. What people order of such a host meanwhile replaces that. */
#include "agent/core/orders/admin_priv.h"
#include "proto/codec.h"

static void set_order(Skein__HostAdmin *r, Skein__HostState state, Skein__Vote *vote,
                      const char *why, msec at)
{
    skein__vote__free_unpacked(r->vote, NULL);
    r->vote = vote;
    replace_copy(&r->drain, why);
    CODEC_SET(r, state, state);
    CODEC_SET(r, since_ms, (uint64_t)at);
}

/* Returns a record that has only the mark of a failed update, if the old one had it. */
static Skein__HostAdmin *reset_host(struct admin *a, const char *host)
{
    const Skein__HostAdmin *old = admin_find_host(a, host);
    bool update_has_failed = old != NULL && old->update_has_failed;
    admin_drop_host(a, host);
    Skein__HostAdmin *r = admin_add_host(a, host);
    r->has_update_has_failed = r->update_has_failed = update_has_failed;
    return r;
}

void admin_take(struct admin *a, const char *host, const Skein__Vote *vote, const char *why,
                const struct fallbacks *fallbacks, msec at)
{
    Skein__HostAdmin *r = admin_find_host(a, host);
    Skein__Vote *cordon = r != NULL && r->state == CORDONED ? TAKE_PTR(r->vote) : NULL;
    r = reset_host(a, host);
    r->cordon = cordon;
    drain_fallbacks_store_in_host_record(fallbacks, r);
    set_order(r, DRAINING, CODEC_COPY(vote), why, at);
}

void admin_note_unwatched_script(struct admin *a, const char *host)
{
    Skein__HostAdmin *r = admin_find_host(a, host);
    if (r != NULL && r->state != UP)
        CODEC_SET(r, script_may_run, true);
}

void admin_mark_failed_update(struct admin *a, const char *host, bool has_failed)
{
    Skein__HostAdmin *r = admin_find_host(a, host);
    if (r != NULL && r->state != UP)
        r->has_update_has_failed = r->update_has_failed = has_failed;
}

bool admin_is_taken(const struct admin *a, const char *host, const char *why)
{
    const Skein__HostAdmin *r = admin_find_host(a, host);
    return r != NULL && r->drain != NULL && strcmp(r->drain, why) == 0;
}

void admin_give_back(struct admin *a, const char *host, const char *why)
{
    if (!admin_is_taken(a, host, why))
        return;
    Skein__Vote *cordon = TAKE_PTR(admin_find_host(a, host)->cordon);
    if (cordon != NULL)
        set_order(reset_host(a, host), CORDONED, cordon, NULL, (msec)cordon->at_ms);
    else
        admin_drop_host(a, host);
}

void admin_take_for_shutdown(struct admin *a, const char *host, msec at)
{
    const struct command_by by = {.person = "its shutdown", .key = "", .reason = ""};
    Skein__Vote nobody = command_vote(ADMIN_SHUTDOWN, &by, &(ProtobufCBinaryData){0}, at);
    admin_take(a, host, &nobody, ADMIN_SHUTDOWN, NULL, at);
}

int admin_shutdown(struct admin *a, const Skein__HostShutdown *m, msec at, struct err *err)
{
    if (m->host == NULL || !admin_is_host_name(m->host))
        return err_set(err, ERR_INVALID, "the shutdown record has no valid host name");
    if (m->begins ? admin_drains(a, m->host) : !admin_is_taken(a, m->host, ADMIN_SHUTDOWN))
        return err_set(err, ERR_STALE, "%s is %s", m->host,
                       admin_state_name(admin_host_state(a, m->host)));
    if (m->begins && a->n_hosts >= ADMIN_HOSTS_MAX)
        return err_set(err, ERR_LIMIT,
                       "the limit of %zu cordoned, draining or maintenance hosts is reached",
                       a->n_hosts);
    if (m->begins)
        admin_take_for_shutdown(a, m->host, at);
    else
        admin_give_back(a, m->host, ADMIN_SHUTDOWN);
    return 0;
}
