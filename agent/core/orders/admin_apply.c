/* admin_apply.c - what people order, put into force. */
#include <stdio.h>

#include "agent/core/orders/admin_priv.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

Skein__HostState admin_state_after(enum admin_verb verb)
{
    return verb == ADMIN_CORDON        ? CORDONED
           : verb == ADMIN_DRAIN       ? DRAINING
           : verb == ADMIN_MAINTENANCE ? MAINTENANCE
                                       : UP;
}

Skein__HostAdmin *admin_add_host(struct admin *a, const char *host)
{
    size_t i = admin_host_place(a, host);
    Skein__HostAdmin r = SKEIN__HOST_ADMIN__INIT;
    r.host = (char *)host;
    return *ARRAY_INSERT(a->hosts, a->n_hosts, a->cap_hosts, i, CODEC_COPY(&r));
}

void admin_drop_host(struct admin *a, const char *host)
{
    size_t i = admin_host_place(a, host);
    if (i < a->n_hosts && strcmp(a->hosts[i]->host, host) == 0)
        messages_remove(a->hosts, &a->n_hosts, i);
}

static int check_host(const struct admin *a, const char *host, enum admin_verb verb,
                      struct err *err)
{
    const Skein__HostAdmin *r = admin_find_host(a, host);
    bool drains = admin_drains(a, host);
    if (r == NULL && (verb == ADMIN_UNCORDON || verb == ADMIN_RESTORE))
        return err_set(
            err, ERR_CONFLICT,
            "%s is not cordoned, drained or in maintenance; if it is in standby, try: %s", host,
            SHELL("skein host wake %s", host));
    if (verb == ADMIN_UNCORDON && drains)
        return err_set(err, ERR_CONFLICT, "%s is %s; try: %s, which returns the drained VMs, or %s",
                       host, admin_state_name(r->state), SHELL("skein restore %s", host),
                       SHELL("skein restore --no-return %s", host));
    if (verb == ADMIN_CORDON && r != NULL && r->state == CORDONED)
        return err_set(err, ERR_EXISTS, "%s is cordoned already by %s", host, r->vote->person);
    if (verb == ADMIN_MAINTENANCE && r != NULL && r->state == MAINTENANCE)
        return err_set(err, ERR_EXISTS, "%s is in maintenance already by %s", host,
                       r->vote->person);
    return 0;
}

/* All hosts of the command, or none. */
static int check_hosts(const struct admin *a, const struct admin_command *c, struct err *err)
{
    for (size_t i = 0; i < c->n_hosts; i++)
        if (check_host(a, c->hosts[i], c->verb, err) < 0)
            return -(int)err->code;
    return 0;
}

static int check_room(const struct admin *a, const struct admin_command *c, bool with_reserves,
                      struct err *err)
{
    /* Older voters have no reserve, and also count the hosts that already have a record. */
    size_t n_new = 0;
    for (size_t i = 0; i < c->n_hosts; i++)
        n_new += !with_reserves || admin_find_host(a, c->hosts[i]) == NULL;
    size_t limit = shared_limit_max(SHARED_CORDONS, !with_reserves || c->verb == ADMIN_DRAIN);
    if (n_new == 0 || a->n_hosts + n_new <= limit)
        return 0;
    return err_set(err, ERR_LIMIT,
                   "the limit of %zu cordoned, draining or maintenance hosts is reached; return "
                   "some to service first (skein restore)",
                   limit);
}

void admin_set_drain(Skein__HostAdmin *r, const struct admin_command *c)
{
    bool drain = c->verb == ADMIN_DRAIN;
    replace_copy(&r->drain, drain ? c->nonce : NULL);
    drain_fallbacks_store_in_host_record(drain ? &c->fallbacks : NULL, r);
    r->has_concurrency = drain && c->concurrency > 0;
    r->concurrency = c->concurrency;
    r->has_deadline_ms = drain && c->deadline > 0;
    r->deadline_ms = (uint64_t)c->deadline;
}

static void order_host(struct admin *a, const char *host, const struct admin_command *c,
                       const Skein__Vote *vote)
{
    Skein__HostAdmin *r = admin_find_host(a, host);
    Skein__HostState to = admin_state_after(c->verb);
    bool return_home = c->verb == ADMIN_RESTORE && !c->no_return && r->n_departures > 0;
    if (to == UP && !return_home) {
        admin_drop_host(a, host);
        return;
    }
    if (r == NULL)
        r = admin_add_host(a, host);
    skein__vote__free_unpacked(r->vote, NULL);
    r->vote = CODEC_COPY(vote);
    if (to == UP) {
        r->has_script_may_run = r->script_may_run = false;
        r->has_update_has_failed = r->update_has_failed = false;
    }
    CODEC_SET(r, state, to);
    CODEC_SET(r, since_ms, vote->at_ms);
    admin_set_drain(r, c);
}

static int apply_freeze(struct admin *a, const struct admin_command *c, const Skein__Vote *vote,
                        struct err *err)
{
    if (c->until <= (msec)vote->at_ms)
        return err_set(err, ERR_EXPIRED, "the freeze by %s has already expired", c->person);
    if (a->n_freezes >= ADMIN_FREEZES_MAX)
        return err_set(err, ERR_LIMIT, "the limit of %zu active freezes is reached", a->n_freezes);
    Skein__Freeze f = SKEIN__FREEZE__INIT;
    char id[ADMIN_ID_SIZE];
    snprintf(id, sizeof id, "%.*s", ADMIN_ID_SIZE - 1, c->nonce);
    f.id = id;
    f.has_keeps_ha = f.keeps_ha = c->keeps_ha;
    CODEC_SET(&f, since_ms, vote->at_ms);
    CODEC_SET(&f, until_ms, (uint64_t)c->until);
    f.vote = (Skein__Vote *)vote;
    ARRAY_APPEND(a->freezes, a->n_freezes, a->cap_freezes, CODEC_COPY(&f));
    return 0;
}

/* Its owner takes a freeze or hold back, or an admin. */
static bool may_take_back(const struct admin_command *c, const Skein__Vote *v)
{
    /* Admin only: `skein unfreeze` for another user's freeze */
    /* Admin only: `skein vm hold` and `skein vm release` for a VM that another user holds */
    return (c->roles & TRUST_ADMIN) != 0 || strcmp(c->person, v->person) == 0 ||
           strcmp(c->key, v->key) == 0;
}

static int apply_unfreeze(struct admin *a, const struct admin_command *c, struct err *err)
{
    size_t matching = 0;
    for (size_t i = 0; i < a->n_freezes; i++) {
        const Skein__Freeze *f = a->freezes[i];
        if (strncmp(f->id, c->id, strlen(c->id)) != 0)
            continue;
        if (f->shutdown)
            return err_set(err, ERR_CONFLICT, "the cluster is shut down; try: skein cluster start");
        matching++;
        if (!may_take_back(c, f->vote))
            return err_set(err, ERR_DENIED,
                           "freeze %s was set by %s; only that user or an admin can end it", f->id,
                           f->vote->person);
    }
    if (matching == 0)
        return err_set(err, ERR_NOT_FOUND,
                       c->id[0] == '\0' ? "nothing is frozen%s" : "there is no freeze %s", c->id);
    for (size_t i = a->n_freezes; i-- > 0;)
        if (starts_with(a->freezes[i]->id, c->id))
            messages_remove(a->freezes, &a->n_freezes, i);
    return 0;
}

static Skein__Hold *hold_new(const struct admin_command *c, const Skein__Vote *vote)
{
    char *without[ADMIN_WITHOUT_COUNT];
    Skein__Hold h = SKEIN__HOLD__INIT;
    h.uuid = (char *)c->uuid;
    h.vm = (char *)(c->vm[0] != '\0' ? c->vm : c->uuid);
    CODEC_SET(&h, since_ms, vote->at_ms);
    CODEC_SET(&h, until_ms, (uint64_t)c->until);
    h.has_metadata_until_ms = c->metadata_until > 0;
    h.metadata_until_ms = (uint64_t)c->metadata_until;
    h.without = without;
    for (unsigned w = 0; w < ADMIN_WITHOUT_COUNT; w++)
        if ((c->without & 1u << w) != 0)
            without[h.n_without++] = (char *)(uintptr_t)admin_without_name(w);
    h.vote = (Skein__Vote *)vote;
    return CODEC_COPY(&h);
}

/* An exception as well: it replaces the one before it. */
static int apply_hold(struct holds *l, const struct admin_command *c, const Skein__Vote *vote,
                      struct err *err)
{
    const Skein__Hold *old = admin_find_hold(l, c->uuid);
    if (c->until <= (msec)vote->at_ms)
        return err_set(err, ERR_EXPIRED, "the %s by %s has already expired",
                       c->verb == ADMIN_HOLD ? "hold" : "exception", c->person);
    if (old != NULL && !may_take_back(c, old->vote))
        return err_set(err, ERR_EXISTS, "VM %s is held by %s already", c->vm, old->vote->person);
    if (old == NULL && l->n >= ADMIN_HOLDS_MAX)
        return err_set(err, ERR_LIMIT,
                       "the limit of %zu VMs with a hold or an exception is reached", l->n);
    if (old != NULL)
        messages_remove(l->items, &l->n, admin_hold_place(l, c->uuid));
    admin_add_hold(l, hold_new(c, vote));
    return 0;
}

static int apply_release(struct holds *l, const struct admin_command *c, struct err *err)
{
    const Skein__Hold *h = admin_find_hold(l, c->uuid);
    const char *vm = c->vm[0] != '\0' ? c->vm : c->uuid;
    if (h == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       c->verb == ADMIN_INCLUDE ? "VM %s has no exception"
                                                : "VM %s has no hold that a user has signed; "
                                                  "to end any other hold, use skein vm release",
                       vm);
    if (!may_take_back(c, h->vote))
        return err_set(err, ERR_DENIED,
                       "the hold on VM %s was set by %s; only that user or an admin can end it",
                       h->vm, h->vote->person);
    messages_remove(l->items, &l->n, admin_hold_place(l, c->uuid));
    return 0;
}

static int apply_release_all(struct admin *a, const struct admin_command *c,
                             const Skein__Vote *vote, struct err *err)
{
    const Skein__Hold *old = admin_find_hold(&a->releases, c->uuid);
    if (old == NULL && a->releases.n >= ADMIN_HOLDS_MAX)
        return err_set(err, ERR_LIMIT, "the limit of %zu recently released VMs is reached",
                       a->releases.n);
    if (admin_find_hold(&a->holds, c->uuid) != NULL && apply_release(&a->holds, c, err) < 0)
        return -(int)err->code;
    if (old != NULL)
        messages_remove(a->releases.items, &a->releases.n, admin_hold_place(&a->releases, c->uuid));
    admin_add_hold(&a->releases, hold_new(c, vote));
    return 0;
}

int admin_apply(struct admin *a, const struct admin_command *c, const ProtobufCBinaryData *envelope,
                msec at, bool with_reserves, struct err *err)
{
    const Skein__Vote vote = command_vote(admin_verb_name(c->verb), COMMAND_BY(c), envelope, at);
    switch (c->verb) {
    case ADMIN_CORDON:
    case ADMIN_UNCORDON:
    case ADMIN_DRAIN:
    case ADMIN_MAINTENANCE:
    case ADMIN_RESTORE:
        if (check_hosts(a, c, err) < 0 || check_room(a, c, with_reserves, err) < 0)
            return -(int)err->code;
        for (size_t i = 0; i < c->n_hosts; i++)
            order_host(a, c->hosts[i], c, &vote);
        return 0;
    case ADMIN_FREEZE:
        return apply_freeze(a, c, &vote, err);
    case ADMIN_UNFREEZE:
        return apply_unfreeze(a, c, err);
    case ADMIN_HOLD:
        return apply_hold(&a->holds, c, &vote, err);
    case ADMIN_RELEASE:
        return apply_release(&a->holds, c, err);
    case ADMIN_RELEASE_ALL:
        return apply_release_all(a, c, &vote, err);
    case ADMIN_EXCEPT:
        return apply_hold(&a->exceptions, c, &vote, err);
    case ADMIN_INCLUDE:
        return apply_release(&a->exceptions, c, err);
    }
    return err_set(err, ERR_UNSUPPORTED, "this version of Skein does not support the command");
}

/* ---- who left, who came home ---- */

static size_t find_departure(const Skein__HostAdmin *r, const char *uuid)
{
    return FIND_POINTER_INDEX_BY_TEXT(r->departures, r->n_departures, uuid, uuid);
}

static void forget_departure(struct admin *a, Skein__HostAdmin *home, size_t i)
{
    messages_remove(home->departures, &home->n_departures, i);
    if (home->n_departures == 0 && home->state == UP)
        admin_drop_host(a, home->host);
}

/* A VM that left another drained host before keeps that one as its home. */
static bool is_away(const struct admin *a, const char *uuid)
{
    for (size_t i = 0; i < a->n_hosts; i++)
        if (find_departure(a->hosts[i], uuid) < a->hosts[i]->n_departures)
            return true;
    return false;
}

static void note_departure(struct admin *a, const struct plan_move *m, bool leaving)
{
    Skein__HostAdmin *r = admin_find_host(a, m->from);
    bool leaves = r != NULL && admin_drains(a, m->from) && !is_away(a, m->uuid) &&
                  r->n_departures < ADMIN_DEPARTURES_MAX;
    if (!leaves)
        return;
    Skein__Departure d = SKEIN__DEPARTURE__INIT;
    d.uuid = m->uuid;
    d.vm = m->vm;
    d.has_leaving = d.leaving = leaving;
    ARRAY_PUSH(r->departures, r->n_departures, CODEC_COPY(&d));
}

void admin_moved(struct admin *a, const struct plan *p, const struct plan_move *m)
{
    Skein__HostAdmin *home = admin_find_host(a, m->to);
    size_t i = home != NULL ? find_departure(home, m->uuid) : 0;
    if (home != NULL && i < home->n_departures)
        forget_departure(a, home, i);
    if (work_kind_of(p->body) == WORK_DRAIN)
        note_departure(a, m, false);
}

void admin_note_takeover(struct admin *a, const struct plan *p, const struct plan_move *m)
{
    if (work_of(p->body)->approval != APPROVAL_REQUEST)
        note_departure(a, m, false);
}

void admin_leaves(struct admin *a, const struct plan *p, const struct plan_move *m)
{
    if (work_kind_of(p->body) == WORK_DRAIN)
        note_departure(a, m, true);
}

void admin_confirm_departure(struct admin *a, const struct plan_move *m)
{
    Skein__HostAdmin *home = admin_find_host(a, m->from);
    size_t i = home != NULL ? find_departure(home, m->uuid) : 0;
    if (home != NULL && i < home->n_departures)
        home->departures[i]->has_leaving = home->departures[i]->leaving = false;
}

void admin_stayed(struct admin *a, const struct plan_move *m)
{
    Skein__HostAdmin *home = admin_find_host(a, m->from);
    size_t i = home != NULL ? find_departure(home, m->uuid) : 0;
    if (home != NULL && i < home->n_departures && home->departures[i]->leaving)
        forget_departure(a, home, i);
}
