/* admin_image.c - all orders for the state's image, and for those who do not vote. */
#include "agent/core/orders/admin_priv.h"
#include "agent/core/orders/admin_vms.h"
#include "agent/core/orders/roll.h"
#include "agent/core/orders/scheduled_drain.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"

void admin_image(const struct admin *a, Skein__StateImage *m)
{
    m->hosts = messages_copy(a->hosts, a->n_hosts, &m->n_hosts);
    m->freezes = messages_copy(a->freezes, a->n_freezes, &m->n_freezes);
    m->holds = messages_copy(a->holds.items, a->holds.n, &m->n_holds);
    m->exceptions = messages_copy(a->exceptions.items, a->exceptions.n, &m->n_exceptions);
    m->releases = messages_copy(a->releases.items, a->releases.n, &m->n_releases);
}

static bool vote_is_whole(const Skein__Vote *v)
{
    return v != NULL && v->has_envelope && v->person != NULL && v->key != NULL &&
           v->reason != NULL && v->has_at_ms;
}

static int restore_host(struct admin *a, const Skein__HostAdmin *r, struct err *err)
{
    bool whole =
        r->host != NULL && r->has_state && r->has_since_ms && vote_is_whole(r->vote) &&
        (r->cordon == NULL || vote_is_whole(r->cordon)) &&
        (r->state == UP || r->state == CORDONED || r->state == DRAINING || r->state == MAINTENANCE);
    for (size_t i = 0; whole && i < r->n_departures; i++)
        whole = r->departures[i]->uuid != NULL && r->departures[i]->vm != NULL;
    for (size_t i = 0; whole && i < r->n_fallbacks; i++)
        whole = r->fallbacks[i]->uuid != NULL && r->fallbacks[i]->vm != NULL &&
                r->fallbacks[i]->fallback != NULL;
    if (!whole || admin_find_host(a, r->host) != NULL || a->n_hosts >= ADMIN_HOSTS_MAX)
        return err_set(err, ERR_INVALID, "the stored record of host %s is invalid",
                       r->host != NULL ? r->host : "without a name");
    size_t i = admin_host_place(a, r->host);
    ARRAY_INSERT(a->hosts, a->n_hosts, a->cap_hosts, i, CODEC_COPY(r));
    return 0;
}

static int restore_freeze(struct admin *a, const Skein__Freeze *f, struct err *err)
{
    if (f->id == NULL || !f->has_since_ms || !f->has_until_ms || !vote_is_whole(f->vote) ||
        a->n_freezes > ADMIN_FREEZES_MAX) /* the shutdown freeze may exceed the limit by one */
        return err_set(err, ERR_INVALID, "freezes[%zu]", a->n_freezes);
    ARRAY_APPEND(a->freezes, a->n_freezes, a->cap_freezes, CODEC_COPY(f));
    return 0;
}

static int restore_hold(struct holds *l, const Skein__Hold *h, struct err *err)
{
    if (h->uuid == NULL || h->vm == NULL || !h->has_since_ms || !h->has_until_ms ||
        !vote_is_whole(h->vote) || admin_find_hold(l, h->uuid) != NULL || l->n >= ADMIN_HOLDS_MAX)
        return err_set(err, ERR_INVALID,
                       "the stored record of a VM's hold or exception is invalid");
    admin_add_hold(l, CODEC_COPY(h));
    return 0;
}

int admin_restore(struct admin *a, const Skein__StateImage *m, struct err *err)
{
    admin_clear(a);
    for (size_t i = 0; i < m->n_hosts; i++)
        if (restore_host(a, m->hosts[i], err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < m->n_freezes; i++)
        if (restore_freeze(a, m->freezes[i], err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < m->n_holds; i++)
        if (restore_hold(&a->holds, m->holds[i], err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < m->n_releases; i++)
        if (restore_hold(&a->releases, m->releases[i], err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < m->n_exceptions; i++)
        if (restore_hold(&a->exceptions, m->exceptions[i], err) < 0)
            return -(int)err->code;
    return 0;
}

/* ---- for those who do not vote ---- */

static bool has_same_envelope(const Skein__Vote *a, const Skein__Vote *b)
{
    return a->at_ms == b->at_ms && a->envelope.len == b->envelope.len &&
           memcmp(a->envelope.data, b->envelope.data, a->envelope.len) == 0;
}

/* A bulletin must fit into one frame, so it has the envelope of several VMs only once. The votes of
 * the later VMs have no envelope, and their "digest" is the UUID of the VM whose vote has it. */
static Skein__Hold **copy_for_bulletin(const struct holds *list, size_t *ret_n)
{
    Skein__Hold **copies = xcalloc(list->n, sizeof(Skein__Hold *));
    for (size_t i = 0; i < list->n; i++) {
        Skein__Hold hold = *list->items[i];
        Skein__Vote vote = *hold.vote;
        size_t first = 0;
        while (!has_same_envelope(list->items[first]->vote, &vote))
            first++;
        if (first < i) {
            vote.has_envelope = false;
            vote.digest = list->items[first]->uuid;
        }
        hold.vote = &vote;
        copies[i] = CODEC_COPY(&hold);
    }
    *ret_n = list->n;
    return copies;
}

Skein__Bulletin *admin_bulletin(const struct admin *a, const char *host, uint64_t index)
{
    Skein__Bulletin *b = codec_new_message(&skein__bulletin__descriptor);
    CODEC_SET(b, index, index);
    size_t at = admin_host_place(a, host);
    b->hosts = messages_copy(a->hosts + at, admin_find_host(a, host) != NULL, &b->n_hosts);
    b->freezes = messages_copy(a->freezes, a->n_freezes, &b->n_freezes);
    b->holds = copy_for_bulletin(&a->holds, &b->n_holds);
    b->exceptions = messages_copy(a->exceptions.items, a->exceptions.n, &b->n_exceptions);
    b->releases = copy_for_bulletin(&a->releases, &b->n_releases);
    /* Who left is the planner's business, and may be long. */
    for (size_t i = 0; i < b->n_hosts; i++) {
        codec_free_message_list(TAKE_PTR(b->hosts[i]->departures), b->hosts[i]->n_departures);
        b->hosts[i]->n_departures = 0;
    }
    return b;
}

/* uuid selects one VM of a command that names several, and may be NULL. */
static int read_applied(const struct trust_command *c, msec at, const char *uuid,
                        struct admin_command *ret, struct err *err)
{
    if (text_is(command_type(c), SCHEDULED_DRAIN_TYPE))
        return scheduled_drain_read(c, at, ret, err);
    if (admin_read(c, ret, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *parts = admin_split_by_vm(c->command);
    json_t *part = uuid != NULL ? json_find_object_by_string(parts, "uuid", uuid) : NULL;
    return part != NULL ? admin_read_part(c, part, ret, err) : 0;
}

/* Did a person sign this, and was it valid when it was applied? */
static bool verifies(const Skein__Vote *v, const struct trust *trust, const char *cluster_uuid,
                     msec wall, const char *uuid, struct admin_command *ret)
{
    struct err err;
    _cleanup_(trust_command_done) struct trust_command c = {0};
    return vote_is_whole(v) && (msec)v->at_ms <= wall &&
           command_open(trust, cluster_uuid, v->envelope.data, v->envelope.len, (msec)v->at_ms, &c,
                        &err) == 0 &&
           read_applied(&c, (msec)v->at_ms, uuid, ret, &err) == 0 &&
           strcmp(ret->person, v->person) == 0;
}

/* Is that what the command says? */
static bool is_signed(const Skein__Hold *h, const struct admin_command *c)
{
    unsigned without = 0;
    for (size_t i = 0; i < h->n_without; i++)
        for (unsigned w = 0; w < ADMIN_WITHOUT_COUNT; w++)
            without |= strcmp(h->without[i], admin_without_name(w)) == 0 ? 1u << w : 0;
    return h->uuid != NULL && strcmp(h->uuid, c->uuid) == 0 && (msec)h->until_ms == c->until &&
           without == c->without && (msec)h->metadata_until_ms == c->metadata_until;
}

/* A drain for a shutdown, or for a roll that names the host. */
static void learn_taken(struct admin *a, const Skein__HostAdmin *r, const struct trust *trust,
                        const char *cluster_uuid, msec wall)
{
    struct err err;
    _cleanup_(freep) struct roll_command *c = xmalloc(sizeof *c);
    if (r->host == NULL || r->drain == NULL || r->state != DRAINING || !vote_is_whole(r->vote) ||
        a->n_hosts >= ADMIN_HOSTS_MAX)
        return;
    if (strcmp(r->drain, ADMIN_SHUTDOWN) == 0)
        admin_take_for_shutdown(a, r->host, (msec)r->since_ms);
    else if (roll_verify(r->vote, trust, cluster_uuid, wall, c, &err) == 0 &&
             c->verb == ROLL_START && roll_names(c->terms.hosts, r->host) &&
             strcmp(c->person, r->vote->person) == 0)
        admin_take(a, r->host, r->vote, c->id, roll_get_drain_fallbacks(&c->terms),
                   (msec)r->since_ms);
}

/* Grows with each revocation and each new roster. */
static uint64_t get_trust_version(const struct trust *trust)
{
    const struct trust_roots *roots = trust->roots != NULL ? trust->roots(trust) : NULL;
    return roots != NULL ? 1 + roots->revocations + roots->roster_version : 1;
}

static bool has_hold(const struct holds *list, const Skein__Hold *hold)
{
    const Skein__Hold *known = hold->uuid != NULL ? admin_find_hold(list, hold->uuid) : NULL;
    return known != NULL && codec_equal(&known->base, &hold->base);
}

/* Undoes copy_for_bulletin() for one hold. The result borrows from the list and from *vote. */
static Skein__Hold complete_hold(Skein__Hold *const *list, size_t i, Skein__Vote *vote)
{
    Skein__Hold hold = *list[i];
    if (hold.vote == NULL || hold.vote->digest == NULL)
        return hold;
    for (size_t k = 0; k < i; k++) {
        if (list[k]->vote == NULL || !text_is(list[k]->uuid, hold.vote->digest))
            continue;
        *vote = *list[k]->vote;
        hold.vote = vote;
        break;
    }
    return hold;
}

void admin_learn(struct admin *a, const Skein__Bulletin *b, const struct trust *trust,
                 const char *cluster_uuid, msec wall)
{
    struct err err;
    _cleanup_(freep) struct admin_command *c = xcalloc(1, sizeof *c);
    /* Verifying 1,000 signatures takes a second, so unchanged records are not verified again. */
    _cleanup_(admin_clear) struct admin verified = *a;
    *a = (struct admin){.only = a->only, .trust_version = get_trust_version(trust)};
    if (verified.trust_version != a->trust_version)
        admin_clear(&verified);
    for (size_t i = 0; i < b->n_hosts; i++)
        if (verifies(b->hosts[i]->vote, trust, cluster_uuid, wall, NULL, c) &&
            b->hosts[i]->host != NULL && texts_contain_n(c->hosts, c->n_hosts, b->hosts[i]->host) &&
            admin_state_after(c->verb) == b->hosts[i]->state &&
            restore_host(a, b->hosts[i], &err) == 0)
            /* Whether VMs may be stopped is in the command, not for the planner to say. */
            admin_set_drain(admin_find_host(a, b->hosts[i]->host), c);
        else
            learn_taken(a, b->hosts[i], trust, cluster_uuid, wall);
    for (size_t i = 0; i < b->n_freezes; i++)
        if (verifies(b->freezes[i]->vote, trust, cluster_uuid, wall, NULL, c) &&
            c->verb == ADMIN_FREEZE && (msec)b->freezes[i]->until_ms == c->until &&
            (b->freezes[i]->keeps_ha != 0) == c->keeps_ha)
            restore_freeze(a, b->freezes[i], &err);
    for (size_t i = 0; i < b->n_holds; i++) {
        Skein__Vote vote;
        const Skein__Hold h = complete_hold(b->holds, i, &vote);
        if (has_hold(&verified.holds, &h) ||
            (verifies(h.vote, trust, cluster_uuid, wall, h.uuid, c) && c->verb == ADMIN_HOLD &&
             is_signed(&h, c)))
            restore_hold(&a->holds, &h, &err);
    }
    for (size_t i = 0; i < b->n_releases; i++) {
        Skein__Vote vote;
        const Skein__Hold h = complete_hold(b->releases, i, &vote);
        if (has_hold(&verified.releases, &h) ||
            (verifies(h.vote, trust, cluster_uuid, wall, h.uuid, c) &&
             c->verb == ADMIN_RELEASE_ALL && is_signed(&h, c) && h.since_ms == h.vote->at_ms))
            restore_hold(&a->releases, &h, &err);
    }
    for (size_t i = 0; i < b->n_exceptions; i++)
        if (has_hold(&verified.exceptions, b->exceptions[i]) ||
            (verifies(b->exceptions[i]->vote, trust, cluster_uuid, wall, NULL, c) &&
             c->verb == ADMIN_EXCEPT && is_signed(b->exceptions[i], c)))
            restore_hold(&a->exceptions, b->exceptions[i], &err);
}
