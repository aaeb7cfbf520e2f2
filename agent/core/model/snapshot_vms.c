/* snapshot_vms.c - the snapshot's VMs, and where they are. */
#include "agent/core/fleet/remembered.h"
#include "agent/core/model/snapshot_priv.h"
#include "agent/core/orders/storage.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/state/state.h"
#include "agent/core/state/timeline.h"
#include "proto/base/order.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define DAY_MS ((msec)24 * 3600 * 1000)

/* What a host is heard to say, it may have seen so long before. */
#define SEEN_BEFORE_MS ((msec)3000)

static const char *vm_state_text(const Skein__VmDetail *vm)
{
    static const char *const names[] = {
        [SKEIN__VM_STATE__VM_RUNNING] = "running",
        [SKEIN__VM_STATE__VM_PAUSED] = "paused",
        [SKEIN__VM_STATE__VM_STOPPED] = "stopped",
        [SKEIN__VM_STATE__VM_CRASHED] = "crashed",
    };
    return vm->has_state && (size_t)vm->state < ARRAY_SIZE(names) ? names[vm->state] : NULL;
}

static void put_devices(json_t *o, const Skein__VmDetail *vm)
{
    if (vm->n_devices == 0)
        return;
    json_t *list = json_array();
    for (size_t i = 0; i < vm->n_devices; i++) {
        json_t *item = json_object();
        put_text(item, "type", vm->devices[i]->type);
        put_bool(item, "migratable", true, vm->devices[i]->migratable);
        json_array_append_new(list, item);
    }
    json_object_set_new(o, "devices", list);
}

void snapshot_put_needs(json_t *o, const Skein__VmDetail *vm, const json_t *like)
{
    put_text(o, "carrier", vm->carried ? vm->manager : NULL);
    share_texts(o, like, "storage", vm->storage, vm->n_storage);
    put_number(o, "local_disk_mib", vm->has_local_disk_mib, vm->local_disk_mib);
    share_texts(o, like, "networks", vm->networks, vm->n_networks);
    put_texts(o, "needs", vm->needs, vm->n_needs);
    put_bool(o, "managed_save",
             texts_contain_n(vm->state_items, vm->n_state_items, inventory_name(ITEM_MANAGED_SAVE)),
             true);
    put_text(o, "machine", vm->machine);
    put_text(o, "cpu_model", vm->cpu_model);
    share_texts(o, like, "cpu_features", vm->cpu_features, vm->n_cpu_features);
    if (vm->cpu_compared) /* none is an answer, too */
        json_object_set_new(o, "cpu_without", json_array());
    share_texts(o, like, "cpu_without", vm->cpu_without, vm->n_cpu_without);
    put_number(o, "hugepages_kib", vm->has_hugepages_kib, vm->hugepages_kib);
    put_devices(o, vm);
    put_number(o, "max_downtime_ms", vm->has_max_downtime_ms, vm->max_downtime_ms);
    put_bool(o, "postcopy_allowed", vm->has_postcopy_allowed, vm->postcopy_allowed);
}

static void put_blockers(json_t *o, const Skein__VmDetail *vm, const struct state *state,
                         const struct moment *now)
{
    const struct settings *settings = state != NULL ? state_settings(state) : NULL;
    const struct admin *orders = state != NULL ? state_admin(state) : NULL;
    put_texts(o, "blockers", vm->blockers, vm->n_blockers);
    if (vm->unlocked && vm->postcopy_allowed &&
        (orders == NULL || !admin_excepts(orders, vm->uuid, ADMIN_WITHOUT_DISK_LOCK, now->wall)))
        json_object_set_new(o, "postcopy_allowed", json_false()); /* a handover needs pre-copy */
    if (vm->unlocked && !vm->carried && vm->state == SKEIN__VM_STATE__VM_RUNNING &&
        storage_allows_migration_without_locks(settings, NULL, vm, now->wall)) {
        put_bool(o, "paused_handover", true, true);
        put_bool(o, "small_pages", vm->small_pages, true);
    }
    if (!vm->unlocked || storage_allows_migration_without_locks(settings, orders, vm, now->wall))
        return;
    json_array_append_new(json_put_array(o, "blockers"),
                          json_string(storage_describe_missing_disk_locks(settings, vm)));
}

static void put_load(json_t *o, const Skein__VmDetail *vm)
{
    put_number(o, "vcpus", vm->has_vcpus, vm->vcpus);
    put_number(o, "memory_mib", vm->has_memory_mib, vm->memory_mib);
#define X(member, wire, type, group, key, ...)                                                     \
    put_metric(o, #group, #key, METRIC_GET(vm, wire), METRIC_SCALE_##type);
    VM_METRICS(X)
#undef X
}

/* ---- what the shared state tells of moves ---- */

struct moved {
    const char *uuid;             /* borrowed from the state's plans, as move */
    const struct plan_move *move; /* the newest ... */
    msec ended;                   /* ... and its end: wall, of hosts */
    uint64_t last_ms;
    uint64_t human_ms;    /* ... that a person asked for by name; 0: none */
    const char *human_to; /* the destination of that manual migration */
    unsigned within_day;
};

struct history {
    struct moved *items; /* one a move until sorted out, then one a VM, sorted */
    size_t n, cap;
};

DEFINE_TEXT_ORDER(by_uuid, struct moved, .uuid)

static void history_add(struct history *h, const struct plan *plan, const struct moment *now)
{
    bool human = strcmp(plan->body->class, "user") == 0;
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
 * ends last. A manual migration counts only while the VM is on the host that the user chose.
 * `released` is the time at which a user last released the VM's holds, or 0. */
static void put_hold(json_t *o, const char *host, uint64_t released, const Skein__VmDetail *vm,
                     const struct moved *moved, const struct state *state, const struct moment *now)
{
    const struct admin *admin = state != NULL ? state_admin(state) : NULL;
    const Skein__Hold *hold =
        admin != NULL && vm->uuid != NULL ? admin_hold(admin, vm->uuid, now->wall) : NULL;
    struct reported_holds reported = admin_get_vm_hold_expiry_times(admin, vm, now->wall);
    uint64_t own = reported.metadata_ms, until = MAX(own, reported.moved_ms);
    if (hold != NULL)
        until = MAX(until, in_world(now, hold->until_ms));
    if (moved != NULL && moved->human_ms > released && strcmp(moved->human_to, host) == 0)
        until = MAX(until, moved->human_ms + SNAPSHOT_HUMAN_MS);
    put_time(o, "hold_until", true, MIN(until, (uint64_t)TIME_MAX));
    uint64_t world = (uint64_t)moment_world(now);
    put_bool(o, "hold_after_move", hold == NULL && own <= world && until > world, true);
}

/* A migration outside Skein counts as the last one if no plan has moved the VM since. */
static void put_manual_move(json_t *o, const char *host, const Skein__VmDetail *vm,
                            const struct moved *moved, const struct state *state,
                            const struct moment *now)
{
    const Skein__TimelineRecord *r =
        state != NULL ? timeline_manual_move(state_timeline(state), vm->uuid) : NULL;
    if (r == NULL || strcmp(r->to, host) != 0 || (moved != NULL && moved->ended > (msec)r->at_ms))
        return;
    put_time(o, "last_move", true, in_world(now, r->at_ms));
    json_object_del(o, "previous_host");
    put_text(o, "previous_host", r->host);
}

/* What the drain of its host orders of this VM alone. */
static void put_fallback(json_t *o, const char *host, const Skein__VmDetail *vm,
                         const struct state *state)
{
    const Skein__HostAdmin *order = state != NULL ? admin_host(state_admin(state), host) : NULL;
    if (order != NULL && order->state == SKEIN__HOST_STATE__HOST_DRAINING && vm->uuid != NULL)
        put_text(o, "drain_fallback", admin_fallback_of(order, vm->uuid));
}

static json_t *vm_object(const struct view_host *host, const Skein__VmDetail *vm,
                         const struct moved *moved, const json_t *like, const struct state *state,
                         const struct moment *now)
{
    json_t *o = json_object();
    put_text(o, "name", vm->name);
    put_text(o, "uuid", vm->uuid);
    put_text(o, "host", host->name);
    put_text(o, "state", vm_state_text(vm));
    put_bool(o, "paused_by_user", vm->paused_by_user, true);
    put_text(o, "owner", vm->owner);
    put_text(o, "manager", vm->carried ? NULL : vm->manager);
    put_number(o, "priority", vm->has_priority, vm->priority);
    put_tags(o, vm->tags, vm->n_tags);
    put_bool(o, "persistent", vm->has_persistent, vm->persistent);
    put_bool(o, "autostart", vm->has_autostart, vm->autostart);
    put_load(o, vm);
    snapshot_put_needs(o, vm, like);
    put_blockers(o, vm, state, now);
    uint64_t last = vm->has_last_move_ms ? vm->last_move_ms : 0;
    put_time(o, "last_move", true, moved != NULL ? MAX(last, moved->last_ms) : last);
    if (moved != NULL && strcmp(moved->move->to, host->name) == 0)
        put_text(o, "previous_host", moved->move->from);
    put_manual_move(o, host->name, vm, moved, state, now);
    put_number(o, "moves_24h", true, moved != NULL ? moved->within_day : 0);
    const Skein__Hold *release = admin_find_last_hold_release(
        state != NULL ? state_admin(state) : NULL, vm->uuid, now->wall);
    uint64_t released = release != NULL ? in_world(now, release->since_ms) : 0;
    if (release != NULL &&
        time_at(o, "last_move") <= (msec)released) { /* a release also ends the cooldown */
        json_object_del(o, "last_move");
        json_object_del(o, "previous_host");
    }
    put_hold(o, host->name, released, vm, moved, state, now);
    put_fallback(o, host->name, vm, state);
    return o;
}

/* last: {UUID: {"at", "policy"}}, without "policy" unless a policy shut the VM down. */
static void note_attempt(json_t *last, const struct plan_body *body, const struct plan_item *item)
{
    const struct plan_move *move = item->move;
    Skein__ActionState result = plan_item_state(item);
    if ((!plan_move_stops(move) && move->type != PLAN_START) ||
        (result != SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
         result != SKEIN__ACTION_STATE__ACTION_FAILED))
        return;
    json_int_t at = (json_int_t)item->report->ended_at_ms;
    if (at < json_integer_value(json_object_get(json_object_get(last, move->uuid), "at")))
        return;
    bool by_policy = plan_move_stops(move) && plan_move_is_policy_power(body, move);
    json_object_set_new(
        last, move->uuid,
        json_pack("{s:I, s:s*}", "at", at, "policy", by_policy ? body->policy : NULL));
}

/* Adds "stopped_by" to the shut-off VMs, so that a policy can start only the VMs that it shut down.
 * The last attempt of a stored plan to stop or start the VM decides. A failed shutdown counts,
 * because a guest can finish after the timeout. A failed start counts, so it is not repeated. */
static void put_stopped_by(const struct state *state, json_t *vms)
{
    _cleanup_json_ json_t *last = json_object();
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++)
            note_attempt(last, p->body, &p->items[k]);
    for (size_t i = 0; json_object_size(last) > 0 && i < json_array_size(vms); i++) {
        json_t *vm = json_array_get(vms, i);
        const char *uuid = json_string_value(json_object_get(vm, "uuid"));
        if (uuid == NULL || !json_path_equals(vm, "state", "stopped"))
            continue;
        json_t *policy = json_object_get(json_object_get(last, uuid), "policy");
        if (policy != NULL)
            json_object_set(vm, "stopped_by", policy);
    }
}

/* ---- where they are ---- */

struct placed {
    const struct view_host *host;
    const Skein__VmDetail *vm;
    uint64_t prefix; /* sort_prefix() of its UUID */
};

/* Definitions that may be in the way of a VM. Both lists are usually short. */
struct obstacles {
    struct placed *stale; /* shut-off definitions of VMs that count on another host */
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
static void exclude_host(json_t *object, const char *kind, const char *of, const char *host)
{
    _cleanup_(freep) char *label = xstrdup(of != NULL ? of : "?");
    for (char *colon = label; (colon = strchr(colon, ':')) != NULL;)
        *colon = '?'; /* a colon would end the field */
    json_array_append_new(json_put_array(object, "needs"),
                          json_sprintf("stale/%s@%s:%s", kind, label, host));
}

static void put_obstacles(json_t *object, const Skein__VmDetail *vm, const struct obstacles *o)
{
    for (size_t i = 0; i < o->n_stale; i++) {
        const Skein__VmDetail *old = o->stale[i].vm;
        if (strcmp(old->uuid, vm->uuid) != 0)
            continue;
        if (old->name != NULL && vm->name != NULL && strcmp(old->name, vm->name) != 0)
            exclude_host(object, "name", old->name, o->stale[i].host->name);
        else if (old->n_state_items > 0)
            exclude_host(object, "state", old->state_items[0], o->stale[i].host->name);
    }
    for (size_t i = 0; vm->nvram_path != NULL && i < o->n_nvram; i++) {
        const Skein__VmDetail *other = o->nvram[i].vm;
        if (other != vm && strcmp(other->nvram_path, vm->nvram_path) == 0)
            exclude_host(object, "nvram", other->name, o->nvram[i].host->name);
    }
}

static int by_vm_uuid(const void *a, const void *b)
{
    const struct placed *x = a, *y = b;
    if (x->prefix != y->prefix)
        return x->prefix < y->prefix ? -1 : 1;
    int order = strcmp(x->vm->uuid, y->vm->uuid);
    return order != 0 ? order : strcmp(x->host->name, y->host->name);
}

/* Details that were made from the inventory's records. */
struct recalled {
    Skein__VmDetail **items; /* owned */
    size_t n, cap;
};

static void recalled_done(struct recalled *r)
{
    codec_free_message_list(r->items, r->n);
}

/* True if the inventory knows more about this copy than the host's last detail does. */
static bool is_outdated(const struct ha *ha, const struct view_host *host,
                        const Skein__VmDetail *vm)
{
    const Skein__VmRecord *record = vm != NULL ? ha_vm(ha, vm->uuid) : NULL;
    if (record == NULL)
        return vm == NULL;
    return strcmp(record->host, host->name) != 0 ||
           (record->state == HA_RECORD(RUNNING)) == (vm->state == SKEIN__VM_STATE__VM_STOPPED);
}

static void recall_vms(const struct view *view, const struct ha *ha, const struct view_host *host,
                       struct recalled *r)
{
    FOR_EACH_OF (Skein__VmRecord, vm, ha_vms_of, ha, host->name) {
        if (strcmp(vm->host, host->name) != 0 ||
            !is_outdated(ha, host, view_vm_on(view, host->name, vm->uuid)))
            continue;
        ARRAY_APPEND(r->items, r->n, r->cap, remembered_detail(vm));
    }
}

/* Every VM once, where its copy that counts is. */
static struct placed *place_vms(const struct view *view, const struct state *state,
                                struct recalled *recalled, struct obstacles *obstacles,
                                size_t *ret_n)
{
    struct placed *all = NULL;
    size_t n = 0, cap = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        bool away = state != NULL && remembered_is_away(host);
        size_t first = recalled->n;
        if (away)
            recall_vms(view, state_ha(state), host, recalled);
        ARRAY_RESERVE(all, cap, n + recalled->n - first);
        for (size_t k = first; k < recalled->n; k++)
            all[n++] =
                (struct placed){host, recalled->items[k], sort_prefix(recalled->items[k]->uuid)};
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

/* A host says what it saw a moment ago: a VM that has left it since, as the voters agreed, is where
 * it went. */
static const struct view_host *where_now(const struct view *view, const struct placed *vm,
                                         const struct moved *moved, const struct moment *now)
{
    const struct view_host *there = moved != NULL ? view_find(view, moved->move->to) : NULL;
    msec seen = now->wall - (now->mono - vm->host->detail_mono);
    bool left = there != NULL && strcmp(vm->host->name, moved->move->from) == 0 &&
                seen < moved->ended + SEEN_BEFORE_MS;
    return left ? there : vm->host;
}

/* Reading the reports in this order causes far fewer cache misses. */
static int by_address(const void *a, const void *b)
{
    uintptr_t x = (uintptr_t)((const struct placed *)a)->vm;
    uintptr_t y = (uintptr_t)((const struct placed *)b)->vm;
    return (x > y) - (x < y);
}

static void hand_over(const struct state *state, const struct vm_batches *to, json_t *list)
{
    if (state != NULL) {
        tags_add_to_list(state_settings(state), TAG_VM, list);
        put_stopped_by(state, list);
    }
    to->take(to->arg, list);
    json_array_clear(list);
}

void snapshot_vms_in_batches(const struct view *view, const struct state *state,
                             const struct moment *now, const char *only,
                             const struct vm_batches *to)
{
    struct history h = {0};
    history_make(&h, state, now);
    size_t n;
    struct obstacles obstacles = {0};
    _cleanup_(recalled_done) struct recalled recalled = {0};
    _cleanup_(freep) struct placed *vms = place_vms(view, state, &recalled, &obstacles, &n);
    _cleanup_json_ json_t *list = json_array();
    if (to->any_order && n > 0)
        qsort(vms, n, sizeof *vms, by_address);
    for (size_t i = 0; i < n; i++) {
        const struct moved *moved = history_find(&h, vms[i].vm->uuid);
        const struct view_host *host = where_now(view, &vms[i], moved, now);
        if (only != NULL && strcmp(host->name, only) != 0)
            continue;
        const json_t *last = json_array_get(list, json_array_size(list) - 1); /* or NULL */
        json_t *object = vm_object(host, vms[i].vm, moved, last, state, now);
        put_obstacles(object, vms[i].vm, &obstacles);
        json_array_append_new(list, object);
        if (json_array_size(list) == to->size)
            hand_over(state, to, list);
    }
    hand_over(state, to, list);
    free(obstacles.stale);
    free(obstacles.nvram);
    free(h.items);
}

static void collect(void *all, json_t *batch)
{
    json_array_extend(all, batch);
}

json_t *snapshot_vms(const struct view *view, const struct state *state, const struct moment *now,
                     const char *only)
{
    const struct vm_batches all = {.size = SIZE_MAX, .take = collect, .arg = json_array()};
    snapshot_vms_in_batches(view, state, now, only, &all);
    return all.arg;
}
