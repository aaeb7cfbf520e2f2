#include "agent/core/orders/admin_priv.h"
#include "agent/core/plan/cordon.h"
#include "agent/core/plan/guest_return.h"

#include "agent/core/orders/freeze.h"
#include "planner/core/model/drain_fallback.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

void admin_set_only(struct admin *a, const char *only)
{
    a->only = only;
}

struct admin *admin_new(const char *only)
{
    struct admin *a = xcalloc(1, sizeof *a);
    a->only = only;
    return a;
}

static bool knows(const struct admin *a, const char *host)
{
    return a->only == NULL || strcmp(a->only, host) == 0;
}

void admin_clear(struct admin *a)
{
    codec_free_message_list(a->hosts, a->n_hosts);
    codec_free_message_list(a->freezes, a->n_freezes);
    codec_free_message_list(a->holds.items, a->holds.n);
    codec_free_message_list(a->exceptions.items, a->exceptions.n);
    codec_free_message_list(a->releases.items, a->releases.n);
    *a = (struct admin){.only = a->only};
}

void admin_free(struct admin *a)
{
    if (a == NULL)
        return;
    admin_clear(a);
    free(a);
}

/* ---- asked ---- */

size_t admin_hosts(const struct admin *a, Skein__HostAdmin *const **ret)
{
    *ret = a->hosts;
    return a->n_hosts;
}

size_t admin_freezes(const struct admin *a, Skein__Freeze *const **ret)
{
    *ret = a->freezes;
    return a->n_freezes;
}

size_t admin_holds(const struct admin *a, Skein__Hold *const **ret)
{
    *ret = a->holds.items;
    return a->holds.n;
}

size_t admin_exceptions(const struct admin *a, Skein__Hold *const **ret)
{
    *ret = a->exceptions.items;
    return a->exceptions.n;
}

const Skein__HostAdmin *admin_host(const struct admin *a, const char *host)
{
    return admin_find_host(a, host);
}

Skein__HostState admin_host_state(const struct admin *a, const char *host)
{
    const Skein__HostAdmin *r = admin_find_host(a, host);
    return r != NULL ? r->state : UP;
}

const char *admin_state_name(Skein__HostState s)
{
    return s == CORDONED      ? "cordoned"
           : s == DRAINING    ? "draining"
           : s == MAINTENANCE ? "maintenance"
                              : "up";
}

bool admin_drains(const struct admin *a, const char *host)
{
    Skein__HostState s = admin_host_state(a, host);
    return s == DRAINING || s == MAINTENANCE;
}

const Skein__Freeze *admin_freeze(const struct admin *a, msec wall)
{
    for (size_t i = 0; i < a->n_freezes; i++)
        if ((msec)a->freezes[i]->until_ms > wall)
            return a->freezes[i];
    return NULL;
}

size_t admin_hold_place(const struct holds *l, const char *uuid)
{
    return LOWER_BOUND(i, l->n, strcmp(l->items[i]->uuid, uuid) < 0);
}

Skein__Hold *admin_find_hold(const struct holds *l, const char *uuid)
{
    size_t i = admin_hold_place(l, uuid);
    return i < l->n && strcmp(l->items[i]->uuid, uuid) == 0 ? l->items[i] : NULL;
}

/* Takes h. */
void admin_add_hold(struct holds *l, Skein__Hold *h)
{
    size_t i = admin_hold_place(l, h->uuid);
    ARRAY_INSERT(l->items, l->n, l->cap, i, h);
}

const Skein__Hold *admin_hold(const struct admin *a, const char *uuid, msec wall)
{
    const Skein__Hold *h = admin_find_hold(&a->holds, uuid);
    return h != NULL && (msec)h->until_ms > wall ? h : NULL;
}

const Skein__Hold *admin_find_last_hold_release(const struct admin *a, const char *uuid, msec wall)
{
    const Skein__Hold *h = a != NULL && uuid != NULL ? admin_find_hold(&a->releases, uuid) : NULL;
    return h != NULL && (msec)h->until_ms > wall ? h : NULL;
}

struct reported_holds admin_get_vm_hold_expiry_times(const struct admin *a,
                                                     const Skein__VmDetail *vm, msec wall)
{
    struct reported_holds holds = {.metadata_ms = vm->has_hold_until_ms ? vm->hold_until_ms : 0};
    if (vm->has_own_hold_until_ms) {
        holds.moved_ms = holds.metadata_ms > vm->own_hold_until_ms ? holds.metadata_ms : 0;
        holds.metadata_ms = vm->own_hold_until_ms;
    }
    const Skein__Hold *release = admin_find_last_hold_release(a, vm->uuid, wall);
    if (release != NULL && release->metadata_until_ms == holds.metadata_ms)
        holds.metadata_ms = 0;
    if (release != NULL && release->since_ms >= vm->manual_move_ms)
        holds.moved_ms = 0;
    return holds;
}

bool admin_excepts(const struct admin *a, const char *uuid, enum admin_without what, msec wall)
{
    const Skein__Hold *h = admin_find_hold(&a->exceptions, uuid);
    return h != NULL && (msec)h->until_ms > wall &&
           texts_contain_n(h->without, h->n_without, admin_without_name(what));
}

static int check_hold(const struct admin *a, const struct plan_body *body,
                      const struct plan_move *m, msec made_at, msec wall, struct err *err)
{
    const Skein__Hold *h = admin_hold(a, m->uuid, wall);
    if (h == NULL || m->type == PLAN_PREPARE_COPY) /* a preparation does not disturb the VM */
        return 0;
    bool newer = made_at != 0 && (msec)h->since_ms > made_at;
    if (plan_move_overrides_holds(body, m) && !newer)
        return 0;
    return err_set(err, ERR_CANCELLED, "VM %s is held by %s until %s", m->vm, h->vote->person,
                   TIME_TEXT((msec)h->until_ms));
}

const char *admin_fallback_of(const Skein__HostAdmin *r, const char *uuid)
{
    const Skein__VmFallback *f = FIND_POINTER_BY_TEXT(r->fallbacks, r->n_fallbacks, uuid, uuid);
    return f != NULL ? f->fallback : NULL;
}

/* Apart from a VM's power policy, only the drain's own order lets a VM be stopped. */
static int check_stop(const struct admin *a, const struct plan_move *m, struct err *err)
{
    const Skein__HostAdmin *r = admin_find_host(a, m->from);
    if (!knows(a, m->from))
        return 0;
    const char *own = r != NULL ? admin_fallback_of(r, m->uuid) : NULL;
    const char *ordered = own != NULL ? own : r != NULL ? r->fallback : NULL;
    if (r == NULL || r->state != DRAINING ||
        !text_is(drain_fallback_get_action(ordered), plan_action_type_name(m->type)))
        return err_set(err, ERR_CANCELLED,
                       "no drain of %s orders that VM %s %s if it cannot be migrated", m->from,
                       m->vm, m->type == PLAN_SUSPEND ? "is saved" : "is shut down");
    return 0;
}

/* Returns true if the migration leaves a host that a continuing drain uses as a destination. */
static bool makes_room_for_drain(const struct admin *a, const struct plan_body *body,
                                 const struct plan_move *m)
{
    bool is_destination = false, continues = false;
    for (const struct plan_move *o = body->moves; o < body->moves + body->n_moves; o++) {
        if (o->type != PLAN_MIGRATE)
            continue;
        is_destination |= strcmp(o->to, m->from) == 0;
        continues |= !knows(a, o->from) || admin_drains(a, o->from);
    }
    return m->type == PLAN_MIGRATE && is_destination && continues;
}

int admin_check_move(const struct admin *a, const struct plan_body *body, const struct plan_move *m,
                     msec made_at, msec wall, struct err *err)
{
    const Skein__Freeze *f = admin_find_freeze_blocking_plan(a, body, wall);
    const Skein__HostAdmin *to = admin_find_host(a, m->to);
    if (f != NULL)
        return err_set(err, ERR_CANCELLED, "frozen by %s%s%s", f->vote->person,
                       f->vote->reason[0] != '\0' ? ": " : "", f->vote->reason);
    if (plan_move_stops(m) && !plan_move_is_policy_power(body, m) && check_stop(a, m, err) < 0)
        return -(int)err->code;
    if (to != NULL && to->state == SKEIN__HOST_STATE__HOST_CORDONED &&
        plan_move_restarts_in_place(m))
        return 0;
    if (m->type == PLAN_PREPARE_COPY && to != NULL && to->state != UP)
        return err_set(err, ERR_CANCELLED, "%s accepts no copies: it was set to %s by %s", m->to,
                       admin_state_name(to->state), to->vote->person);
    if (m->type == PLAN_COPY_STORAGE && strcmp(body->class, "user") != 0)
        return err_set(err, ERR_CANCELLED, "the disks of VM %s move only at a user's request",
                       m->vm);
    if (m->how.plain && !admin_excepts(a, m->uuid, ADMIN_WITHOUT_TLS, wall))
        return err_set(
            err, ERR_CANCELLED,
            "VM %s must migrate over TLS, unless an admin grants an exception (skein vm except)",
            m->vm);
    /* A silent guest returns to its drained host, and the drain then finds it another one. */
    if (to != NULL && to->state == DRAINING && plan_is_guest_return(body))
        return check_hold(a, body, m, made_at, wall, err);
    if (to != NULL && to->state == CORDONED && plan_move_starts_defined_vm(m))
        return check_hold(a, body, m, made_at, wall, err);
    if (to != NULL && to->state != UP && (m->type == PLAN_MIGRATE || m->type == PLAN_START))
        return err_set(err, ERR_CANCELLED, "%s accepts no VMs: it was set to %s by %s", m->to,
                       admin_state_name(to->state), to->vote->person);
    if (strcmp(body->policy, ADMIN_DRAIN_POLICY) == 0 && !plan_move_is_power(m) &&
        knows(a, m->from) && !admin_drains(a, m->from) && !makes_room_for_drain(a, body, m))
        return err_set(err, ERR_CANCELLED, "%s is not being drained any more", m->from);
    return check_hold(a, body, m, made_at, wall, err);
}

/* ---- as time goes by ---- */

void admin_hold_after(struct admin *a, const char *uuid, msec moment)
{
    Skein__Hold *h = admin_find_hold(&a->holds, uuid);
    if (h != NULL && (msec)h->since_ms <= moment)
        h->since_ms = (uint64_t)moment + 1;
}

msec admin_newest_hold(const struct admin *a)
{
    msec newest = 0;
    for (size_t i = 0; i < a->holds.n; i++)
        newest = MAX(newest, (msec)a->holds.items[i]->since_ms);
    return newest;
}

static void expire_holds(struct holds *l, msec at)
{
    for (size_t i = l->n; i-- > 0;)
        if ((msec)l->items[i]->until_ms <= at)
            messages_remove(l->items, &l->n, i);
}

static void end_invalid_holds(struct holds *l, vote_is_valid_fn *is_valid, void *arg)
{
    for (size_t i = l->n; i-- > 0;)
        if (!is_valid(arg, l->items[i]->vote))
            messages_remove(l->items, &l->n, i);
}

void admin_end_invalid(struct admin *a, vote_is_valid_fn *is_valid, void *arg)
{
    for (size_t i = a->n_freezes; i-- > 0;)
        if (!a->freezes[i]->shutdown && !is_valid(arg, a->freezes[i]->vote))
            messages_remove(a->freezes, &a->n_freezes, i);
    end_invalid_holds(&a->holds, is_valid, arg);
    end_invalid_holds(&a->exceptions, is_valid, arg);
}

void admin_expire(struct admin *a, msec at)
{
    for (size_t i = a->n_freezes; i-- > 0;)
        if ((msec)a->freezes[i]->until_ms <= at)
            messages_remove(a->freezes, &a->n_freezes, i);
    expire_holds(&a->holds, at);
    expire_holds(&a->exceptions, at);
    expire_holds(&a->releases, at);
}
