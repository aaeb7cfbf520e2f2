/* fleet_vms.c - the fleet's VMs, and where they are. */
#include "agent/core/base/arena_message.h"
#include "agent/core/fleet/occupancy.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/second_copy.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/held_vms.h"
#include "agent/core/model/reported.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/spread_request.h"
#include "agent/core/orders/storage.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/plan/work.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/state.h"
#include "agent/core/state/timeline.h"
#include "planner/core/model/drain_fallback.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"
#include "proto/codec.h"

#define DAY_MS ((msec)24 * 3600 * 1000)

/* What a host is heard to say, it may have seen so long before. */
#define SEEN_BEFORE_MS ((msec)3000)

static enum vm_state state_of(const Skein__VmDetail *vm)
{
    static const enum vm_state states[] = {
        [SKEIN__VM_STATE__VM_RUNNING] = VM_RUNNING,
        [SKEIN__VM_STATE__VM_PAUSED] = VM_PAUSED,
        [SKEIN__VM_STATE__VM_STOPPED] = VM_STOPPED,
        [SKEIN__VM_STATE__VM_CRASHED] = VM_CRASHED,
    };

    return vm->has_state && (size_t)vm->state < ARRAY_SIZE(states) ? states[vm->state] : VM_UNKNOWN;
}

static void put_blockers(struct fleet_model *fleet, struct model_vm *o, const Skein__VmDetail *vm,
                         const struct state *state, const struct moment *now)
{
    const struct settings *settings = state != NULL ? state_settings(state) : NULL;
    const struct admin *orders = state != NULL ? state_admin(state) : NULL;
    o->blockers = reported_texts(vm->blockers, vm->n_blockers);
    if (vm->unlocked && vm->postcopy_allowed &&
        (orders == NULL || !admin_excepts(orders, vm->uuid, ADMIN_WITHOUT_DISK_LOCK, now->wall)))
        o->postcopy_allowed = TRI_NO; /* a handover needs pre-copy */
    if (vm->unlocked && !vm->carried && vm->state == SKEIN__VM_STATE__VM_RUNNING &&
        storage_allows_migration_without_locks(settings, NULL, vm, now->wall))
        o->paused_handover = TRI_YES;
    if (!vm->unlocked || storage_allows_migration_without_locks(settings, orders, vm, now->wall))
        return;
    fleet_append_text(fleet, &o->blockers, storage_describe_missing_disk_locks(settings, vm));
}

/* ---- what the shared state tells of moves ---- */

struct moved {
    const char *uuid;             /* borrowed from the state's plans, as move */
    const struct plan_move *move; /* the newest ... */
    msec ended;                   /* ... and its end: wall, of hosts */
    uint64_t last_ms;
    uint64_t human_ms;    /* ... that a person asked for by name; 0: none */
    const char *human_to; /* the destination of that manual migration */
    bool resumes_hold;    /* the newest move is a manual migration, or the return after a drain */
    unsigned within_day;
};

struct history {
    struct moved *items; /* one a move until sorted out, then one a VM, sorted */
    size_t n, cap;
};

DEFINE_TEXT_ORDER(by_uuid, struct moved, .uuid)

static void history_add(struct history *h, const struct plan *plan, const struct moment *now)
{
    bool human = strcmp(plan->body->class, "user") == 0 && !spread_request_caused(plan);
    bool resumes_hold = human || work_kind_of(plan->body) == WORK_RESTORE;
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const Skein__ActionReport *report = plan->items[i].report;
        if (report == NULL || report->state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED ||
            plan->items[i].move->type != PLAN_MIGRATE)
            continue;
        ARRAY_RESERVE(h->items, h->cap, h->n + 1);
        uint64_t ended = in_world(now, report->ended_at_ms);
        bool recent = sat_sub(moment_world(now), (msec)ended) < DAY_MS;
        h->items[h->n++] = (struct moved){.uuid = plan->items[i].move->uuid,
                                          .move = plan->items[i].move,
                                          .ended = (msec)report->ended_at_ms,
                                          .last_ms = ended,
                                          .human_ms = human ? ended : 0,
                                          .human_to = plan->items[i].move->to,
                                          .resumes_hold = resumes_hold,
                                          .within_day = recent};
    }
}

static void history_make(struct history *h, const struct state *state, const struct moment *now)
{
    FOR_EACH_PLAN (p, state)
        history_add(h, p, now);
    if (h->n == 0)
        return;
    qsort(h->items, h->n, sizeof *h->items, by_uuid);
    size_t kept = 0;
    for (size_t i = 1; i < h->n; i++) {
        struct moved *at = &h->items[kept];
        if (strcmp(at->uuid, h->items[i].uuid) != 0) {
            h->items[++kept] = h->items[i];
            continue;
        }
        if (h->items[i].ended > at->ended) {
            at->move = h->items[i].move;
            at->ended = h->items[i].ended;
            at->resumes_hold = h->items[i].resumes_hold;
        }
        at->last_ms = MAX(at->last_ms, h->items[i].last_ms);
        if (h->items[i].human_ms > at->human_ms) {
            at->human_ms = h->items[i].human_ms;
            at->human_to = h->items[i].human_to;
        }
        at->within_day += h->items[i].within_day;
    }
    h->n = kept + 1;
}

static const struct moved *history_find(const struct history *h, const char *uuid)
{
    const struct moved key = {.uuid = uuid};
    return h->n > 0 ? bsearch(&key, h->items, h->n, sizeof *h->items, by_uuid) : NULL;
}

/* Sets "hold_until" from the VM's metadata, a user's hold or a recent manual migration, whichever
 * ends last. A manual migration counts only while the VM is on the host that the user chose,
 * and only a restore brings it back there with its hold.
 * `released` is the time at which a user last released the VM's holds, or 0. */
static void put_hold(struct model_vm *o, const char *host, uint64_t released,
                     const Skein__VmDetail *vm, const struct moved *moved,
                     const struct state *state, const struct moment *now)
{
    const struct admin *admin = state != NULL ? state_admin(state) : NULL;
    const Skein__Hold *hold =
        admin != NULL && vm->uuid != NULL ? admin_hold(admin, vm->uuid, now->wall) : NULL;
    struct reported_holds reported = admin_get_vm_hold_expiry_times(admin, vm, now->wall);
    uint64_t own = reported.metadata_ms, until = MAX(own, reported.moved_ms);
    if (hold != NULL)
        until = MAX(until, in_world(now, hold->until_ms));
    bool may_hold = moved != NULL && moved->resumes_hold && moved->human_ms > released;
    if (may_hold && strcmp(moved->human_to, host) == 0)
        until = MAX(until, moved->human_ms + SNAPSHOT_HUMAN_MS);
    o->hold_until = reported_time(MIN(until, (uint64_t)TIME_MAX));
    uint64_t world = (uint64_t)moment_world(now);
    o->hold_after_move = tri_if(hold == NULL && own <= world && until > world);
}

/* A migration outside Skein counts as the last one if no plan has moved the VM since. */
static void put_manual_move(struct model_vm *o, const char *host, const Skein__VmDetail *vm,
                            const struct moved *moved, const struct state *state,
                            const struct moment *now)
{
    const Skein__TimelineRecord *r =
        state != NULL ? timeline_manual_move(state_timeline(state), vm->uuid) : NULL;
    if (r == NULL || strcmp(r->to, host) != 0 || (moved != NULL && moved->ended > (msec)r->at_ms))
        return;
    o->last_move = reported_time(in_world(now, r->at_ms));
    o->previous_host = reported_text(r->host);
}

static bool was_stopped_by(const Skein__HostAdmin *drain, const char *uuid,
                           const struct state *state)
{
    const struct plan_move subject = {.type = PLAN_SHUTDOWN, .uuid = (char *)uuid};
    FOR_EACH_PLAN_NEWEST_FIRST (p, state) {
        if (p->made_at < (msec)drain->since_ms || work_kind_of(p->body) != WORK_DRAIN)
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (item, p, &subject)
            if (plan_move_stops(item->move) &&
                plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
                return true;
    }
    return false;
}

/* A host stays drained while it reboots, and libvirt's autostart then starts its VMs. */
static bool has_outlived_fallback(const Skein__HostAdmin *drain, const char *uuid,
                                  const struct state *state)
{
    const Skein__Roll *roll = state_roll(state);
    const Skein__RollHost *update = roll_host(roll, drain->host);
    /* The host was empty when its update began. */
    if (update != NULL && text_is(drain->drain, roll->id) && update->stage >= ROLL_STAGE(WORKS))
        return true;
    return was_stopped_by(drain, uuid, state);
}

/* Sets the fallback of this VM, if it differs from that of its host's drain. */
static void put_fallback(struct model_vm *o, const char *host, const Skein__VmDetail *vm,
                         const struct state *state)
{
    const Skein__HostAdmin *order = state != NULL ? admin_host(state_admin(state), host) : NULL;
    if (order == NULL || order->state != SKEIN__HOST_STATE__HOST_DRAINING || vm->uuid == NULL)
        return;
    const char *own = admin_fallback_of(order, vm->uuid);
    o->drain_fallback = reported_text(own);
    if (drain_fallback_stops(own != NULL ? own : order->fallback) &&
        has_outlived_fallback(order, vm->uuid, state))
        o->drain_fallback = "wait";
}

static struct model_vm *add_vm(struct fleet_model *fleet, const struct view_host *host,
                               const Skein__VmDetail *vm, const struct moved *moved,
                               const struct state *state, const struct moment *now)
{
    struct model_vm *o = fleet_put_vm(fleet, vm->uuid);
    o->name = reported_text(vm->name);
    o->home_name = host->name;
    o->state = state_of(vm);
    o->paused_by_user = tri_if(vm->paused_by_user);
    o->owner = reported_text(vm->owner);
    o->manager = reported_text(vm->carried ? NULL : vm->manager);
    o->priority = METRIC_GET(vm, priority);
    fleet_set_local_tags(fleet, &o->tags, vm->tags, vm->n_tags);
    if (state != NULL)
        fleet_set_signed_tags(fleet, &o->tags, state_settings(state), TAG_VM, vm->uuid);
    o->persistent = REPORTED_FLAG(vm, persistent);
    o->autostart = REPORTED_FLAG(vm, autostart);
    o->vcpus = METRIC_GET(vm, vcpus);
    o->memory_mib = METRIC_GET(vm, memory_mib);
#define X(member, wire, ...) o->member = METRIC_GET(vm, wire);
    VM_METRICS(X)
#undef X
    fleet_set_needs(fleet, o, vm);
    put_blockers(fleet, o, vm, state, now);
    uint64_t last = vm->has_last_move_ms ? vm->last_move_ms : 0;
    o->last_move = reported_time(moved != NULL ? MAX(last, moved->last_ms) : last);
    if (moved != NULL && strcmp(moved->move->to, host->name) == 0)
        o->previous_host = reported_text(moved->move->from);
    put_manual_move(o, host->name, vm, moved, state, now);
    o->moves_24h = moved != NULL ? moved->within_day : 0;
    const Skein__Hold *release = admin_find_last_hold_release(
        state != NULL ? state_admin(state) : NULL, vm->uuid, now->wall);
    uint64_t released = release != NULL ? in_world(now, release->since_ms) : 0;
    if (release != NULL && o->last_move <= (msec)released) { /* a release also ends the cooldown */
        o->last_move = QUANTITY_UNKNOWN;
        o->previous_host = NULL;
    }
    put_hold(o, host->name, released, vm, moved, state, now);
    put_fallback(o, host->name, vm, state);
    return o;
}

static void put_precedence(struct fleet_model *fleet, struct model_vm *vm,
                           const Skein__DesiredState *desired, const struct moment *now)
{
    _cleanup_(buf_done) struct buf policies = {0};
    for (size_t i = 0; i < desired->n_overrides; i++)
        buf_addf(&policies, "%s%s", i > 0 ? "," : "", desired->overrides[i]);
    if (policies.data != NULL)
        vm->runs_despite = fleet_copy_text(fleet, policies.data);
    if ((msec)desired->until_ms > now->wall)
        vm->runs_until = reported_time(in_world(now, desired->until_ms));
}

/* A policy can start only the VMs that it has shut down, and must respect a user's start. */
static void put_desired_states(struct fleet_model *fleet, const struct state *state,
                               const struct moment *now)
{
    for (struct governed_cursor at = {0}; state_next_governed_vm(state, &at);) {
        struct model_vm *vm = fleet_find_vm(fleet, at.vm->uuid);
        if (vm == NULL)
            continue;
        if (vm->state == VM_STOPPED)
            vm->stopped_by = desired_get_policy(&at.desired);
        else
            put_precedence(fleet, vm, &at.desired, now);
    }
}

/* ---- where they are ---- */

/* The first eight bytes as a number, so that a sort rarely reads the scattered texts. */
static uint64_t sort_prefix(const char *text)
{
    uint64_t prefix = 0;
    for (size_t i = 0; i < sizeof prefix; i++, text += *text != '\0')
        prefix = prefix << 8 | (unsigned char)*text;
    return prefix;
}

struct placed {
    const struct view_host *host;
    const Skein__VmDetail *vm;
    uint64_t prefix; /* sort_prefix() of its UUID */
};

/* Definitions that may be in the way of a VM. Both lists are usually short. */
struct obstacles {
    struct placed *stale; /* shut-off definitions of VMs that count on another host, by UUID */
    size_t n_stale, cap_stale;
    struct placed *nvram; /* VMs whose NVRAM path another VM uses, too */
    size_t n_nvram;
};

static void add_stale(struct obstacles *o, struct placed copy)
{
    if (copy.vm->state != SKEIN__VM_STATE__VM_STOPPED)
        return;
    ARRAY_APPEND(o->stale, o->n_stale, o->cap_stale, copy);
}

static int by_nvram_path(const void *a, const void *b)
{
    const struct placed *x = a, *y = b;
    int order = strcmp(x->vm->nvram_path, y->vm->nvram_path);
    return order != 0 ? order : strcmp(x->vm->uuid, y->vm->uuid);
}

static void find_nvram_conflicts(struct obstacles *o, const struct placed *vms, size_t n_vms)
{
    _cleanup_(freep) struct placed *all = xcalloc(n_vms + 1, sizeof *all);
    size_t n = 0;
    for (size_t i = 0; i < n_vms; i++)
        if (vms[i].vm->nvram_path != NULL)
            all[n++] = vms[i];
    qsort(all, n, sizeof *all, by_nvram_path);
    o->nvram = xcalloc(n + 1, sizeof *o->nvram);
    for (size_t i = 0; i < n; i++) {
        const char *path = all[i].vm->nvram_path;
        if ((i > 0 && strcmp(path, all[i - 1].vm->nvram_path) == 0) ||
            (i + 1 < n && strcmp(path, all[i + 1].vm->nvram_path) == 0))
            o->nvram[o->n_nvram++] = all[i];
    }
}

/* Adds a need that every host meets but this one (planner/core/constraints/needs.h). */
static void exclude_host(struct fleet_model *fleet, struct model_vm *object, const char *kind,
                         const char *of, const char *host)
{
    _cleanup_(freep) char *label = xstrdup(of != NULL ? of : "?");
    for (char *colon = label; (colon = strchr(colon, ':')) != NULL;)
        *colon = '?'; /* a colon would end the field */
    _cleanup_(freep) char *need = xasprintf("stale/%s@%s:%s", kind, label, host);
    fleet_append_text(fleet, &object->need_texts, need);
}

static void put_obstacles(struct fleet_model *fleet, struct model_vm *object,
                          const Skein__VmDetail *vm, const struct obstacles *o)
{
    size_t first = LOWER_BOUND(i, o->n_stale, strcmp(o->stale[i].vm->uuid, vm->uuid) < 0);
    for (size_t i = first; i < o->n_stale && strcmp(o->stale[i].vm->uuid, vm->uuid) == 0; i++) {
        const Skein__VmDetail *old = o->stale[i].vm;
        if (old->name != NULL && vm->name != NULL && strcmp(old->name, vm->name) != 0)
            exclude_host(fleet, object, "name", old->name, o->stale[i].host->name);
        else if (old->n_state_items > 0)
            exclude_host(fleet, object, "state", old->state_items[0], o->stale[i].host->name);
    }
    for (size_t i = 0; vm->nvram_path != NULL && i < o->n_nvram; i++) {
        const Skein__VmDetail *other = o->nvram[i].vm;
        if (other != vm && strcmp(other->nvram_path, vm->nvram_path) == 0)
            exclude_host(fleet, object, "nvram", other->name, o->nvram[i].host->name);
    }
}

/* Either copy may be the outdated one, so neither moves. The code keeps a drain from stopping it.
 */
static void put_second_copy(struct fleet_model *fleet, struct model_vm *object,
                            const struct placed *copy)
{
    const struct view_host *other = second_copy_find_host(copy->host, copy->vm->uuid);
    if (other == NULL)
        return;
    _cleanup_(freep) char *blocker =
        xasprintf("UNKNOWN_VM_STATE: the VM is active on both %s and %s; destroy the unwanted copy "
                  "(virsh destroy {vm})",
                  copy->host->name, other->name);
    fleet_append_text(fleet, &object->blockers, blocker);
}

static int by_vm_uuid(const void *a, const void *b)
{
    const struct placed *x = a, *y = b;
    if (x->prefix != y->prefix)
        return x->prefix < y->prefix ? -1 : 1;
    int order = strcmp(x->vm->uuid, y->vm->uuid);
    return order != 0 ? order : strcmp(x->host->name, y->host->name);
}

/* Returns the inventory's description of a VM, which lives as long as the fleet. */
static const Skein__VmDetail *recall_vm(struct fleet_model *fleet, const Skein__VmRecord *record)
{
    Skein__VmDetail *detail = remembered_detail(record);
    const Skein__VmDetail *copy = arena_copy_message(&fleet->arena, &detail->base);
    skein__vm_detail__free_unpacked(detail, NULL);
    return copy;
}

/* True if the inventory knows more about this copy than the host's last detail does. */
static bool is_outdated(const struct ha *ha, const struct view_host *host,
                        const Skein__VmDetail *vm)
{
    const Skein__VmRecord *record = ha_vm(ha, vm->uuid);
    if (record == NULL)
        return false;
    return strcmp(record->host, host->name) != 0 ||
           (record->state == HA_RECORD(RUNNING)) == (vm->state == SKEIN__VM_STATE__VM_STOPPED);
}

/* Every VM once, where its copy that counts is. */
static struct placed *place_vms(const struct view *view, const struct state *state,
                                struct fleet_model *fleet, struct obstacles *obstacles,
                                size_t *ret_n)
{
    struct placed *all = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        bool away = state != NULL && remembered_stands_in(host);
        Skein__VmRecord *const *records = NULL;
        size_t n_records = away ? ha_vms_of(state_ha(state), host->name, &records) : 0;
        for (size_t k = 0; k < n_records; k++) {
            const Skein__VmDetail *listed;
            if (strcmp(records[k]->host, host->name) != 0)
                continue;
            if (reports_recall_vm(host, records[k]->uuid, &listed) == TRI_YES &&
                !is_outdated(state_ha(state), host, listed))
                continue;
            const Skein__VmDetail *vm = recall_vm(fleet, records[k]);
            ARRAY_APPEND(all, n, cap, (struct placed){host, vm, sort_prefix(vm->uuid)});
        }
        for (size_t k = 0; k < host->n_vms; k++) {
            const Skein__VmDetail *vm = host->vms[k];
            if (vm->uuid == NULL || !uuid_is_valid(vm->uuid) || !view_counts(vm) ||
                (away && is_outdated(state_ha(state), host, vm)))
                continue;
            ARRAY_APPEND(all, n, cap, (struct placed){host, vm, sort_prefix(vm->uuid)});
        }
    }
    ARRAY_SORT(all, n, by_vm_uuid);
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        bool again = kept > 0 && all[kept - 1].prefix == all[i].prefix &&
                     strcmp(all[kept - 1].vm->uuid, all[i].vm->uuid) == 0;
        if (!again) {
            all[kept++] = all[i];
        } else if (view_prefers(all[i].vm, all[i].host, all[kept - 1].vm, all[kept - 1].host)) {
            add_stale(obstacles, all[kept - 1]);
            all[kept - 1] = all[i];
        } else {
            add_stale(obstacles, all[i]);
        }
    }
    find_nvram_conflicts(obstacles, all, kept);
    *ret_n = kept;
    return all;
}

static bool has_listed_since(const struct view_host *host, const struct moved *moved,
                             const struct moment *now)
{
    msec seen = now->wall - view_time_since(host, VIEW_LISTED_VMS, *now);
    return seen >= moved->ended + SEEN_BEFORE_MS;
}

/* A host says what it saw a moment ago: a VM that has left it since, as the voters agreed, is where
 * it went. */
static const struct view_host *where_now(const struct view *view, const struct placed *vm,
                                         const struct moved *moved, const struct moment *now)
{
    const struct view_host *there = moved != NULL ? view_find(view, moved->move->to) : NULL;
    const Skein__VmDetail *listed;
    if (there == NULL || strcmp(vm->host->name, moved->move->from) != 0)
        return vm->host;
    if (has_listed_since(vm->host, moved, now))
        return vm->host;
    /* The VM has left the destination again, and may have returned to a host that is now silent. */
    if (has_listed_since(there, moved, now) &&
        reports_recall_vm(there, vm->vm->uuid, &listed) == TRI_NO)
        return vm->host;
    return there;
}

void fleet_add_vms(struct fleet_model *fleet, const struct view *view, const struct state *state,
                   const struct moment *now, const char *only)
{
    struct history h = {0};
    history_make(&h, state, now);
    size_t n;
    struct obstacles obstacles = {0};
    _cleanup_(freep) struct placed *vms = place_vms(view, state, fleet, &obstacles, &n);
    for (size_t i = 0; i < n; i++) {
        const struct moved *moved = history_find(&h, vms[i].vm->uuid);
        const struct view_host *host = where_now(view, &vms[i], moved, now);
        if (only != NULL && strcmp(host->name, only) != 0)
            continue;
        struct model_vm *vm = add_vm(fleet, host, vms[i].vm, moved, state, now);
        put_obstacles(fleet, vm, vms[i].vm, &obstacles);
        put_second_copy(fleet, vm, &vms[i]);
    }
    put_desired_states(fleet, state, now);
    free(obstacles.stale);
    free(obstacles.nvram);
    free(h.items);
}

/* Returns true if fleet_add_vms() places this active copy's VM on another host, and no migration
 * explains that. */
static bool is_hidden(const struct view *view, const struct state *state, const struct placed *copy,
                      const struct moment *now)
{
    const struct view_host *placed_on = NULL;
    struct history h = {0};
    bool is_active = copy->vm->state == SKEIN__VM_STATE__VM_RUNNING ||
                     copy->vm->state == SKEIN__VM_STATE__VM_PAUSED;
    if (!is_active || view_vm(view, copy->vm->uuid, &placed_on) == NULL || placed_on == copy->host)
        return false;
    history_make(&h, state, now);
    bool is_here = where_now(view, copy, history_find(&h, copy->vm->uuid), now) == copy->host;
    free(h.items);
    return is_here;
}

bool fleet_may_omit_vms(const struct view *view, const struct state *state, const struct step *s,
                        const char *name)
{
    const struct view_host *host = view_find(view, name);
    for (size_t i = 0; host != NULL && !remembered_stands_in(host) && i < host->n_vms; i++)
        if (is_hidden(view, state, &(struct placed){.host = host, .vm = host->vms[i]}, &s->now))
            return true;
    return occupancy_is_unlisted(view, state, s, name);
}

json_t *fleet_list_held_departures(const struct view *view, const struct state *state,
                                   const struct moment *now, const Skein__HostAdmin *order)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    struct history h = {0};
    json_t *held = json_object();
    history_make(&h, state, now);
    for (size_t i = 0; i < order->n_departures; i++) {
        const char *uuid = order->departures[i]->uuid;
        const struct view_host *host = NULL;
        const Skein__VmDetail *reported = view_vm(view, uuid, &host);
        if (reported == NULL)
            continue;
        const struct model_vm *vm =
            add_vm(fleet, host, reported, history_find(&h, uuid), state, now);
        if (vm->hold_until != QUANTITY_UNKNOWN && vm->hold_until > moment_world(now))
            json_object_set_new(held, uuid, json_true());
    }
    free(h.items);
    return held;
}
