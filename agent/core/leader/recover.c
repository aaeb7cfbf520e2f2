/* leader/recover.c - makes the plans that restart interrupted VMs.
 *
 * A VM is due when the inventory allows its restart and no open plan starts it. The plans in the
 * replicated state are the only memory of earlier attempts, so a new leader continues where the old
 * one stopped. A failed start is not retried within its plan: the next plan avoids that host for a
 * while. A VM without a suitable host waits, and is planned again until a host can take it. */
#include <stdio.h>

#include "agent/core/fleet/restart_plan.h"
#include "agent/core/fleet/snapshot.h"
#include "agent/core/ha/restart.h"
#include "agent/core/leader/leader_priv.h"

#define KEY "recovery"
#define REPLAN_MS 1000 /* for VMs that wait; a snapshot costs more in a large fleet */
#define REPLAN_MS_PER_HOST 20
#define AVOID_FIRST_MS 2000 /* doubles with each failure of a VM on the same host */
#define AVOID_DOUBLINGS 6
#define RETURNING_MS 8000 /* a VM waits this long for its own host */
#define UNWAKEABLE_MS 600000
#define UNREPORTED_MS 10000 /* a host may not have reported a VM that it has just started */
#define PRIORITY_DEFAULT 50 /* as in the planner's model */
#define EXTRA_TICKS 8       /* per second */
#define STARTS_MAX 500      /* in one plan */

/* An action of a recovery plan. */
struct attempt {
    const struct plan_item *item;
    bool open;
    msec ended; /* wall */
};

struct round {
    struct leader *d;
    struct step *s;
    const struct view *view;
    const struct state *state;
    json_t *vetoes;           /* of the policies; owned; NULL: they have not been asked */
    struct attempt *attempts; /* sorted by UUID; wake actions come first */
    size_t n_attempts, cap_attempts;
    struct restart_vm *vms;
    size_t n_vms, cap_vms;
};

static void round_done(struct round *r)
{
    for (size_t i = 0; i < r->n_vms; i++) {
        skein__vm_definition__free_unpacked(r->vms[i].definition, NULL);
        json_decref(r->vms[i].excluded);
        free(r->vms[i].host);
    }
    free(r->vms);
    free(r->attempts);
    json_decref(r->vetoes);
}

/* ---- earlier attempts ---- */

static int by_uuid_and_time(const void *a, const void *b)
{
    const struct attempt *x = a, *y = b;
    int order = strcmp(x->item->move->uuid, y->item->move->uuid);
    return order != 0 ? order : (x->ended > y->ended) - (x->ended < y->ended);
}

static void collect_attempts(struct round *r)
{
    struct plan *const *plans;
    for (size_t i = state_plans(r->state, &plans); i-- > 0;) {
        const struct plan *p = plans[i];
        for (size_t k = 0; plan_class_is_recovery(p->body->class) && k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            ARRAY_RESERVE(r->attempts, r->cap_attempts, r->n_attempts + 1);
            r->attempts[r->n_attempts++] = (struct attempt){
                .item = item,
                .open = !plan_state_ended(p->state) && !plan_action_ended(plan_item_state(item)),
                .ended = item->report != NULL ? (msec)item->report->ended_at_ms : p->changed_at};
        }
    }
    if (r->n_attempts > 0)
        qsort(r->attempts, r->n_attempts, sizeof *r->attempts, by_uuid_and_time);
}

/* The attempts with this UUID are those from *ret to the returned index. */
static size_t find_attempts(const struct round *r, const char *uuid, size_t *ret)
{
    size_t low = 0, high = r->n_attempts;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(r->attempts[middle].item->move->uuid, uuid) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    while (high < r->n_attempts && strcmp(r->attempts[high].item->move->uuid, uuid) == 0)
        high++;
    *ret = low;
    return high;
}

static bool is_due(const struct round *r, const Skein__VmRecord *vm)
{
    struct err err;
    if (vm->definition == NULL || ha_check_restart(state_ha(r->state), vm, &err) < 0)
        return false;
    for (size_t i, end = find_attempts(r, vm->uuid, &i); i < end; i++)
        if (r->attempts[i].open)
            return false;
    return true;
}

/* An attempt that a leader change has voided says nothing about its host. */
static bool counts_as_failure(const struct attempt *a, const Skein__VmRecord *vm)
{
    const Skein__ActionReport *report = a->item->report;
    return a->item->move->down_since == (msec)vm->down_since_ms &&
           (report == NULL || report->code == NULL || err_from_name(report->code) != ERR_STALE);
}

/* {host: reason} of the hosts on which the VM has recently failed to start. */
static json_t *hosts_to_avoid(const struct round *r, const Skein__VmRecord *vm)
{
    json_t *hosts = json_object();
    _cleanup_json_ json_t *failures = json_object();
    for (size_t i, end = find_attempts(r, vm->uuid, &i); i < end; i++) {
        const struct attempt *a = &r->attempts[i];
        const Skein__ActionReport *report = a->item->report;
        const char *host = a->item->move->to;
        if (!counts_as_failure(a, vm))
            continue;
        json_int_t before = json_integer_value(json_object_get(failures, host));
        if (report != NULL && report->code != NULL &&
            err_from_name(report->code) == ERR_INCOMPATIBLE)
            before =
                MAX(before, (json_int_t)AVOID_DOUBLINGS - 1); /* only an operator can fix that */
        json_object_set_new(failures, host, json_integer(before + 1));
        if (r->s->now.wall - a->ended < (msec)AVOID_FIRST_MS << MIN(before, AVOID_DOUBLINGS))
            json_object_set_new(hosts, host,
                                json_sprintf("the last start on %s failed: %s", host,
                                             report != NULL && report->message != NULL
                                                 ? report->message
                                                 : "its plan ended"));
    }
    return hosts;
}

/* open: the hosts that are being woken. Otherwise those whose wake action has recently failed. */
static json_t *hosts_with_wake(const struct round *r, bool open)
{
    json_t *hosts = json_object();
    for (size_t i, end = find_attempts(r, "", &i); i < end; i++) {
        const struct attempt *a = &r->attempts[i];
        bool failed = !a->open &&
                      plan_item_state(a->item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                      r->s->now.wall - a->ended < UNWAKEABLE_MS;
        if (open ? a->open : failed)
            json_object_set_new(hosts, a->item->move->to, json_true());
    }
    return hosts;
}

/* ---- the VMs of this round ---- */

static struct restart_vm *add_vm(struct round *r, const Skein__VmRecord *record)
{
    ProtobufCMessage *m = NULL;
    struct err err;
    if (record == NULL || record->definition == NULL ||
        host_signed_peek(record->definition, &skein__vm_definition__descriptor, &m, &err) < 0)
        return NULL;
    if (((Skein__VmDefinition *)m)->vm == NULL) {
        decoded_free(m);
        return NULL;
    }
    ARRAY_RESERVE(r->vms, r->cap_vms, r->n_vms + 1);
    r->vms[r->n_vms] =
        (struct restart_vm){.record = record, .definition = (Skein__VmDefinition *)m};
    return &r->vms[r->n_vms++];
}

/* A host that has rebooted takes its own VMs back, as it would with autostart. */
static bool can_stay(const struct round *r, const struct restart_vm *vm)
{
    const char *name = vm->record->host;
    const struct view_host *h = view_find(r->view, name);
    return h != NULL && !h->gone && h->summary != NULL && h->summary->hypervisor_ok &&
           h->summary->state <= SKEIN__HOST_STATE__HOST_CORDONED &&
           admin_host_state(state_admin(r->state), name) <= SKEIN__HOST_STATE__HOST_CORDONED &&
           view_fresh(h, r->s->now, r->d->conf->stale_after) &&
           !ha_is_lost(ha_host(state_ha(r->state), name)) &&
           json_object_get(vm->excluded, name) == NULL;
}

/* A host's statement can reach the leader before the news that the host is up again. */
static bool home_is_returning(const struct round *r, const struct restart_vm *vm)
{
    const char *name = vm->record->host;
    const struct view_host *h = view_find(r->view, name);
    bool is_seen = h != NULL && !h->gone && h->summary != NULL && h->summary->hypervisor_ok &&
                   view_fresh(h, r->s->now, r->d->conf->stale_after);
    return !is_seen && h != NULL && !ha_is_lost(ha_host(state_ha(r->state), name)) &&
           json_object_get(vm->excluded, name) == NULL;
}

static void add_due_vms(struct round *r)
{
    Skein__VmRecord *const *down;
    msec since =
        r->d->recovery.returning_since != 0 ? r->d->recovery.returning_since : r->s->now.mono;
    r->d->recovery.returning_since = 0;
    for (size_t i = 0, n = ha_down_vms(state_ha(r->state), &down); i < n; i++) {
        struct restart_vm *vm = is_due(r, down[i]) ? add_vm(r, down[i]) : NULL;
        if (vm == NULL)
            continue;
        vm->excluded = hosts_to_avoid(r, down[i]);
        vm->unwanted = json_object_get(r->vetoes, down[i]->uuid);
        if (can_stay(r, vm))
            vm->host = xstrdup(down[i]->host);
        if (!home_is_returning(r, vm))
            continue;
        r->d->recovery.returning_since = since;
        if (r->s->now.mono - since < RETURNING_MS) { /* a later round takes the VM */
            skein__vm_definition__free_unpacked(vm->definition, NULL);
            json_decref(vm->excluded);
            r->n_vms--;
        }
    }
}

/* The VMs that earlier plans are starting take capacity, and count for the rules. */
static void add_starting_vms(struct round *r)
{
    const char *last = "";
    for (size_t i = 0; i < r->n_attempts; i++) {
        const struct attempt *a = &r->attempts[i];
        const struct plan_move *m = a->item->move;
        const Skein__VmRecord *record = ha_vm(state_ha(r->state), m->uuid);
        bool is_new = plan_item_state(a->item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                      r->s->now.wall - a->ended < UNREPORTED_MS && record != NULL &&
                      ha_holder(record, m->to) != NULL;
        struct restart_vm *vm =
            (a->open || is_new) && strcmp(m->uuid, last) != 0 && view_find(r->view, m->to) != NULL
                ? add_vm(r, record)
                : NULL;
        if (vm == NULL)
            continue;
        vm->host = xstrdup(m->to);
        vm->planned = true;
        last = m->uuid;
    }
}

static uint32_t priority_of(const struct restart_vm *vm)
{
    const Skein__VmDetail *detail = vm->definition->vm;
    return detail->has_priority ? detail->priority : PRIORITY_DEFAULT;
}

static int by_priority(const void *a, const void *b)
{
    const struct restart_vm *x = a, *y = b;
    if (priority_of(x) != priority_of(y))
        return priority_of(x) > priority_of(y) ? -1 : 1;
    return strcmp(x->record->uuid, y->record->uuid);
}

/* ---- the plan ---- */

static json_t *proof_text(const struct round *r, const Skein__VmRecord *vm)
{
    const Skein__VmInterruption *last =
        vm->n_interruptions > 0 ? vm->interruptions[vm->n_interruptions - 1] : NULL;
    const char *host = last != NULL ? last->host : vm->host;
    const Skein__HostRecord *h = ha_host(state_ha(r->state), host);
    const char *by = h != NULL && h->proof != NULL && h->proof->by != NULL ? h->proof->by : "?";
    Skein__ProofKind proof = last != NULL ? last->proof : HA_PROOF(REQUEST);
    if (last == NULL)
        return json_sprintf("the VM was interrupted on %s, and no host holds it", host);
    if (proof == HA_PROOF(REBOOT))
        return json_sprintf("%s reported that it has rebooted and does not run the VM", host);
    if (proof == HA_PROOF(OPERATOR))
        return json_sprintf("%s confirmed that %s is powered off", by, host);
    if (proof == HA_PROOF(FENCE))
        return json_sprintf("%s verified with a fence device that %s is fenced", by, host);
    if (proof == HA_PROOF(LEASE))
        return json_sprintf("%s is lost, and a storage lease guards the VM", host);
    return json_string("an operator requested the restart, and no host holds the VM");
}

static json_t *start_action(const struct round *r, const struct restart_vm *vm, size_t number)
{
    char digest[HASH_HEX_SIZE];
    const Skein__VmRecord *record = vm->record;
    ha_definition_digest(record->definition, digest);
    return json_pack("{s:o, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:o}", "id",
                     json_sprintf("s1-%zu", number), "type", "start", "vm", record->name, "uuid",
                     record->uuid, "from", record->host, "to", vm->host, "definition_digest",
                     digest, "down_since_ms", (json_int_t)record->down_since_ms, "reason",
                     proof_text(r, record));
}

static json_t *list_actions(const struct round *r, const json_t *wake)
{
    json_t *actions = json_array();
    _cleanup_json_ json_t *waking = hosts_with_wake(r, true);
    for (size_t i = 0; i < r->n_vms && json_array_size(actions) < STARTS_MAX; i++)
        if (r->vms[i].host != NULL && !r->vms[i].planned)
            json_array_append_new(actions,
                                  start_action(r, &r->vms[i], json_array_size(actions) + 1));
    for (size_t i = 0; i < json_array_size(wake); i++)
        if (json_object_get(waking, json_string_value(json_array_get(wake, i))) == NULL)
            json_array_append_new(
                actions, json_pack("{s:o, s:s, s:O, s:s}", "id",
                                   json_sprintf("s1-%zu", json_array_size(actions) + 1), "type",
                                   "wake", "host", json_array_get(wake, i), "reason",
                                   "the running hosts cannot take all interrupted VMs"));
    return actions;
}

static int propose(const struct round *r, const struct question *q, json_t *actions,
                   struct err *err)
{
    const json_t *first = json_array_get(actions, 0);
    _cleanup_(freep) char *reason = xasprintf("restart of interrupted VMs: %s",
                                              json_string_value(json_object_get(first, "reason")));
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:s, s:s, s:I, s:{s:n, s:n}, s:[{s:O}], s:[]}", "class", PLAN_CLASS_RECOVERY,
        "reason", reason, "snapshot_digest", q->snapshot_digest, "seed", (json_int_t)q->seed,
        "policy", "name", "digest", "steps", "actions", actions, "refused");
    _cleanup_(freep) char *text = NULL;
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    size_t len;
    if (canon_dump(doc, &text, &len, err) < 0 ||
        plan_body_parse((const uint8_t *)text, len, &body, err) < 0)
        return -(int)err->code;
    leader_put_plan(r->d, r->s, r->view, r->state, q,
                    &(struct evaluated){.body = text, .body_len = len}, body,
                    &(struct leader_origin){.key = KEY, .author = "planner"});
    return 0;
}

/* Agents of earlier versions cannot start VMs. */
static void close_old_hosts(const struct round *r, json_t *snapshot)
{
    const json_t *hosts = json_object_get(snapshot, "hosts");
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        json_t *host = json_array_get(hosts, i);
        const struct view_host *h =
            view_find(r->view, json_string_value(json_object_get(host, "name")));
        if (h == NULL || !view_fresh(h, r->s->now, r->d->conf->stale_after) ||
            snapshot_sleeps(h, r->state, r->s))
            continue;
        if (h->gone || ha_is_lost(ha_host(state_ha(r->state), h->name)))
            json_object_set_new(host, "state", json_string("offline"));
        else if (h->capability != NULL && h->capability->speaks < VIEW_SPEAKS_HA)
            json_object_set_new(host, "state", json_string("cordoned"));
    }
}

static int make_plan(struct round *r, struct err *err)
{
    static const char *const sets[] = {"hosts", "vms", "rules", NULL};
    uint8_t hash[HASH_SIZE];
    _cleanup_(leader_question_done) struct question q = {.seed = step_random(r->s) % UINT32_MAX};
    _cleanup_json_ json_t *snapshot = snapshot_make(r->view, r->state, r->s, q.seed);
    _cleanup_json_ json_t *unwakeable = hosts_with_wake(r, false), *wake = json_array();
    leader_guards(r->d, r->state, snapshot);
    leader_drop_back_off(snapshot);
    close_old_hosts(r, snapshot);
    restart_plan_prepare(snapshot, r->vms, r->n_vms);
    if (canon_dump_sets(snapshot, sets, &q.snapshot, &q.snapshot_len, err) < 0 ||
        restart_plan_place(q.snapshot, q.snapshot_len, r->vms, r->n_vms,
                           json_object_get(r->vetoes, RESTART_TAG_RULES), unwakeable, wake,
                           err) < 0)
        return -(int)err->code;
    hash_domain(SNAPSHOT_SCHEMA, q.snapshot, q.snapshot_len, hash);
    hash_hex(hash, q.snapshot_digest);
    if (r->vetoes == NULL &&
        leader_recovery_ask(r->d, r->s, r->view, r->state, &q, r->vms, r->n_vms))
        return 0;
    restart_plan_check(q.snapshot, q.snapshot_len, q.snapshot_digest, r->vms, r->n_vms);
    _cleanup_json_ json_t *actions = list_actions(r, wake);
    return json_array_size(actions) > 0 ? propose(r, &q, actions, err) : 0;
}

/* Each VM that begins to wait is audited once. failure: of the whole round, or ERR_OK. */
static void note_waiting(const struct round *r, const struct err *failure)
{
    json_t *waiting = json_object();
    for (size_t i = 0; i < r->n_vms; i++) {
        const struct restart_vm *vm = &r->vms[i];
        const char *why = failure->code != ERR_OK ? failure->msg : vm->why.msg;
        if (vm->planned || (vm->host != NULL && failure->code == ERR_OK))
            continue;
        json_object_set_new(waiting, vm->record->uuid, json_string(why));
        if (json_object_get(r->d->recovery.waiting, vm->record->uuid) == NULL)
            effect_audit(r->s, "ha.restart_waits", "{s:s, s:s, s:s}", "vm", vm->record->name,
                         "uuid", vm->record->uuid, "reason", why);
    }
    json_decref(r->d->recovery.waiting);
    r->d->recovery.waiting = waiting;
}

/* True if a VM is due that the last round has not found waiting. */
static bool has_news(const struct round *r)
{
    Skein__VmRecord *const *down;
    for (size_t i = ha_down_vms(state_ha(r->state), &down); i-- > 0;)
        if (json_object_get(r->d->recovery.waiting, down[i]->uuid) == NULL && is_due(r, down[i]))
            return true;
    return false;
}

void leader_recover(struct leader *d, struct step *s, const struct view *view,
                    const struct state *state)
{
    _cleanup_(round_done) struct round r = {.d = d, .s = s, .view = view, .state = state};
    Skein__VmRecord *const *down;
    struct err err = {0};
    bool is_time = s->now.mono >= d->recovery.next;
    if (ha_consent(state_ha(state)) == NULL || ha_down_vms(state_ha(state), &down) == 0) {
        json_decref(TAKE_PTR(d->recovery.waiting));
        json_decref(TAKE_PTR(d->recovery.vetoes));
        d->recovery.returning_since = 0;
        return;
    }
    if (!is_time && d->recovery.vetoes != NULL)
        return;
    if ((!is_time && d->recovery.index == state_index(state)) || leader_busy(d, KEY) ||
        !leader_knows_fleet(d, s, view))
        return;
    d->recovery.index = state_index(state);
    collect_attempts(&r);
    if (!is_time && !has_news(&r))
        return;
    d->recovery.next = s->now.mono + REPLAN_MS + (msec)view_count(view) * REPLAN_MS_PER_HOST;
    r.vetoes = TAKE_PTR(d->recovery.vetoes);
    add_due_vms(&r);
    if (r.n_vms > 0 && admin_freeze(state_admin(state), s->now.wall) != NULL) {
        err_set(&err, ERR_DENIED,
                "the cluster is frozen; to restart the VM, an admin or the "
                "author of the freeze must run: skein unfreeze");
    } else if (r.n_vms > 0) {
        add_starting_vms(&r);
        qsort(r.vms, r.n_vms, sizeof *r.vms, by_priority);
        make_plan(&r, &err);
    }
    note_waiting(&r, &err);
}

/* The entries that lead from a proof to the first permits follow each other at once. After that,
 * the regular ticks keep up, and cost less in a large recovery. */
bool leader_is_recovering(struct leader *d, const struct step *s, const struct state *state)
{
    Skein__VmRecord *const *down;
    if (!d->leads || ha_consent(state_ha(state)) == NULL ||
        ha_down_vms(state_ha(state), &down) == 0)
        return false;
    if (s->now.mono >= d->recovery.hurried_at + REPLAN_MS) {
        d->recovery.hurried_at = s->now.mono;
        d->recovery.hurried = 0;
    }
    return d->recovery.hurried++ < EXTRA_TICKS;
}

const char *leader_restart_waits(const struct leader *d, const char *uuid)
{
    return d->leads ? json_string_value(json_object_get(d->recovery.waiting, uuid)) : NULL;
}
