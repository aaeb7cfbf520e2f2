#include "agent/core/model/silent_moves.h"

#include "agent/core/model/connectivity.h"
#include "agent/core/plan/guest_return.h"
#include "proto/base/cause.h"
#include "proto/base/texts.h"

static bool has_migrated(const struct plan_item *item)
{
    return item->move->type == PLAN_MIGRATE &&
           plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
}

static bool undoes_migrations(const struct plan *p)
{
    return plan_is_guest_return(p->body) || work_kind_of(p->body) == WORK_ROLLBACK;
}

static bool was_refused(const struct plan *p)
{
    return p->state == SKEIN__PLAN_STATE__PLAN_REJECTED ||
           p->state == SKEIN__PLAN_STATE__PLAN_CANCELLED;
}

/* ---- the return ---- */

bool silent_moves_needs_return(const struct state *state, const char *uuid)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        for (size_t i = p->body->n_moves; i-- > 0;) {
            const struct plan_item *item = &p->items[i];
            if (item->move->type != PLAN_MIGRATE || !text_is(item->move->uuid, uuid))
                continue;
            if (has_migrated(item))
                return text_is(item->report->cause, CAUSE_GUEST_SILENT) && !undoes_migrations(p);
            if (undoes_migrations(p) && !plan_state_ended(p->state))
                return false;
            if (plan_is_guest_return(p->body) && was_refused(p))
                return false;
        }
    }
    return false;
}

/* A drain only needs the guest to run elsewhere, whereas a cordon forbids every arrival. */
bool silent_moves_host_takes_guests_back(const struct state *state, const struct view_host *source)
{
    Skein__HostState ordered = admin_host_state(state_admin(state), source->name);
    if (ordered != SKEIN__HOST_STATE__HOST_DRAINING)
        return ordered == SKEIN__HOST_STATE__HOST_UP;
    if (state_cluster_version(state) < CLUSTER_VERSION_0_8)
        return false;
    return view_reachable(source) && source->summary != NULL && !source->summary->shuts_down;
}

static bool has_open_return(const struct state *state, const char *uuid)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (!plan_state_ended(p->state) && plan_is_guest_return(p->body) &&
            FIND_BY_TEXT(p->body->moves, p->body->n_moves, uuid, uuid) != NULL)
            return true;
    return false;
}

const Skein__VmDetail *silent_moves_find_due_guest(const struct view *view,
                                                   const struct state *state, const char *host,
                                                   msec wall)
{
    const struct view_host *source = view_find(view, host);
    if (source == NULL || source->capability == NULL ||
        !silent_moves_host_takes_guests_back(state, source))
        return NULL;
    for (size_t i = 0; i < source->capability->n_silent_guests; i++) {
        const Skein__SilentGuest *guest = source->capability->silent_guests[i];
        const Skein__VmDetail *vm = connectivity_silent_vm(view, guest, wall);
        if (vm == NULL)
            continue;
        if (silent_moves_needs_return(state, guest->uuid) || has_open_return(state, guest->uuid))
            return vm;
    }
    return NULL;
}

const struct plan *silent_moves_find_waiting_return(const struct state *state, const char *uuid)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (plan_state_waits(p->state) && plan_is_guest_return(p->body) &&
            FIND_BY_TEXT(p->body->moves, p->body->n_moves, uuid, uuid) != NULL)
            return p;
    return NULL;
}

bool silent_moves_is_return_obsolete(const struct view *view, const struct plan *p, msec wall)
{
    if (!plan_is_guest_return(p->body))
        return false;
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++)
        if (connectivity_is_reported_silent(view_find(view, m->to), view, m->uuid, wall))
            return false;
    return true;
}

/* ---- after the return ---- */

/* Returns false if the later migration ends what is known about the silent one. */
static bool follow(struct silent_move *silent, const struct plan *p, const struct plan_move *later)
{
    if (silent->is_undone)
        return !text_is(later->to, silent->move->to) ||
               !inventory_has(later->how.accepted, ITEM_NETWORKS);
    if (!text_is(later->uuid, silent->move->uuid))
        return true;
    silent->is_undone = undoes_migrations(p);
    return silent->is_undone;
}

struct silent_move *silent_moves_list_undone(const struct state *state, msec wall, size_t *ret_n)
{
    struct silent_move *list = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_PLAN (p, state) {
        for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
            if (!has_migrated(item))
                continue;
            for (size_t i = n; i-- > 0;)
                if (!follow(&list[i], p, item->move))
                    list[i] = list[--n];
            if (text_is(item->report->cause, CAUSE_GUEST_SILENT) &&
                sat_sub(wall, p->changed_at) <= CONNECTIVITY_SILENCE_MS)
                ARRAY_APPEND(list, n, cap, (struct silent_move){.move = item->move});
        }
    }
    for (size_t i = n; i-- > 0;)
        if (!list[i].is_undone)
            list[i] = list[--n];
    *ret_n = n;
    return list;
}
