/* reserve.c - reservations: asked for, checked, held, ended. */
#include <stdio.h>

#include "agent/core/execution/reserve_priv.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/concurrency.h"
#include "agent/core/plan/cordon.h"
#include "agent/core/plan/guest_return.h"
#include "agent/core/sites/site_mapping.h"
#include "agent/core/state/state.h"
#include "proto/codec.h"

/* A domain still arriving when its reservation ends is looked at again after this. */
#define EXTENSION 10000
/* So long may the source of a post-copy that broke come back through the firewall. */
#define RECOVERY (3600 * 1000)
/* A request is checked for at most this long: the source asks again while the permit lives. */
#define CHECK_PATIENCE 15000
/* How long the destination waits for the source to resume a paused copy, and between retries. */
#define HANDOVER_PATIENCE 2000
/* The destination may resume a paused copy for this long. In so short a time, the VM cannot have
 * migrated on to a third host. */
#define HANDOVER_WINDOW 20000

struct reserve *reserve_new(const struct view *view, const struct state *state)
{
    struct reserve *r = xcalloc(1, sizeof *r);
    r->view = view;
    r->state = state;
    r->budget = budget_new("destination");
    return r;
}

static void hold_free(struct hold *h)
{
    skein__journal_record__free_unpacked(h->record, NULL);
    skein__vm_detail__free_unpacked(h->vm, NULL);
    skein__start_action__free_unpacked(h->action, NULL);
    confirm_free(h->confirm);
    free(h->asker);
    free(h->address_seal);
    free(h);
}

void reserve_free(struct reserve *r)
{
    if (r == NULL)
        return;
    for (size_t i = 0; i < r->n; i++)
        hold_free(r->holds[i]);
    budget_free(r->budget);
    reserve_start_free(r);
    reserve_look_free(r);
    free(r->holds);
    free(r);
}

static struct hold *hold_add(struct reserve *r)
{
    return *ARRAY_APPEND(r->holds, r->n, r->cap, xcalloc(1, sizeof(struct hold)));
}

void reserve_load(struct reserve *r, const Skein__JournalRecord *record)
{
    budget_load(r->budget, record);
    bool usable = record->acts_as_destination &&
                  record->state == SKEIN__JOURNAL_STATE__JOURNAL_RESERVED && record->plan != NULL &&
                  record->action != NULL && record->uuid != NULL && record->vm != NULL &&
                  record->from != NULL && record->to != NULL && record->permit != NULL &&
                  record->permit->id != NULL && record->reservation != NULL &&
                  strlen(record->reservation) == RESERVE_ID_DIGITS;
    if (!usable)
        return;
    struct hold *h = hold_add(r);
    h->state = HOLD_HELD;
    h->record = (Skein__JournalRecord *)codec_copy(&record->base);
    memcpy(h->id, record->reservation, sizeof h->id);
}

void reserve_role(struct reserve *r, uint64_t term)
{
    r->term = term;
}

/* A start reserves on its own host, and uses no migration link. */
static bool is_start(const Skein__JournalRecord *record)
{
    return strcmp(record->from, record->to) == 0;
}

/* It takes no capacity and delays nothing. It only answers the source's repeated requests, so it is
 * not journaled either. */
static bool is_preparation(const struct hold *h)
{
    return h->how.mode == MIGRATE_PREPARE;
}

static void journal_key(const Skein__JournalRecord *record, char *ret, size_t size)
{
    snprintf(ret, size, "destination:%s/%s", record->plan, record->action);
}

bool reserve_is_held(const struct hold *h)
{
    return h->state == HOLD_HELD || h->state == HOLD_EXPIRED;
}

static bool is_open(const struct step *s, const struct hold *h)
{
    return s->conf->firewall && h->record->source_addresses != NULL &&
           (h->state == HOLD_OPEN || reserve_is_held(h));
}

/* A job that lets its source's connections in, or no more. */
static struct hv_job firewall_job(const struct step *s, const struct hold *h, enum hv_kind kind)
{
    struct hv_job job = {.kind = kind};
    bool recovers = migrate_is_postcopy(h->how.mode);
    msec time = recovers ? RECOVERY : s->conf->reservation_lifetime + EXTENSION;
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", h->record->uuid);
    snprintf(job.move.vm, sizeof job.move.vm, "%s", h->record->vm);
    snprintf(job.move.sources, sizeof job.move.sources, "%s", h->record->source_addresses);
    job.move.timeout_ms = (uint32_t)time;
    return job;
}

/* Unless another one holds the same way open, or it may be needed to recover a post-copy: then its
 * time ends it. */
static void close_way(const struct reserve *r, struct step *s, const struct hold *h)
{
    if (!is_open(s, h) || migrate_is_postcopy(h->how.mode))
        return;
    for (size_t i = 0; i < r->n; i++)
        if (r->holds[i] != h && is_open(s, r->holds[i]) &&
            strcmp(r->holds[i]->record->source_addresses, h->record->source_addresses) == 0)
            return;
    struct hv_job job = firewall_job(s, h, HV_CLOSE);
    effect_job(s, OWNER_RESERVE, &job);
}

/* Forget it; what was journaled is taken out of the journal, unless it shall start with this host:
 * whether it has arrived or not, the hypervisor knows. */
static void hold_drop(struct reserve *r, struct step *s, struct hold *h, const char *why)
{
    effect_trace(s, "reserve %s/%s: dropped: %s", h->record->plan, h->record->action, why);
    char key[2 * HV_NAME_MAX + 32];
    journal_key(h->record, key, sizeof key);
    bool awaited_vm = reserve_is_held(h) && !is_preparation(h);
    if (awaited_vm && h->record->autostart)
        reserve_start(r, s, h, key);
    else if (awaited_vm)
        effect_journal(s, key, NULL);
    close_way(r, s, h);
    if (awaited_vm) {
        struct lately *l = &r->lately[r->next_lately++ % RESERVE_LATELY];
        snprintf(l->uuid, sizeof l->uuid, "%s", h->record->uuid);
        l->mono = s->now.mono;
    }
    for (size_t i = 0; i < r->n; i++)
        if (r->holds[i] == h) {
            r->holds[i] = r->holds[--r->n];
            break;
        }
    hold_free(h);
}

struct hold *reserve_find(const struct reserve *r, const char *plan, const char *action)
{
    for (size_t i = 0; i < r->n; i++)
        if (strcmp(r->holds[i]->record->plan, plan) == 0 &&
            strcmp(r->holds[i]->record->action, action) == 0)
            return r->holds[i];
    return NULL;
}

static struct hold *hold_by_job(const struct reserve *r, uint64_t job)
{
    for (size_t i = 0; i < r->n; i++)
        if (job != 0 && r->holds[i]->job == job)
            return r->holds[i];
    return NULL;
}

static void hold_job(struct step *s, struct hold *h, enum hv_kind kind)
{
    struct hv_job job = {.kind = kind};
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", h->record->uuid);
    snprintf(job.move.vm, sizeof job.move.vm, "%s", h->record->vm);
    snprintf(job.move.to, sizeof job.move.to, "%s", h->record->to);
    job.move.persistent = h->record->persistent;
    job.move.how = h->how;
    job.move.map = h->map;
    job.move.starts = is_start(h->record);
    if (kind == HV_ADMIT) {
        job.vm = (Skein__VmDetail *)codec_copy(&h->vm->base);
        job.action = CODEC_COPY(h->action);
    }
    h->job = effect_job(s, OWNER_RESERVE, &job);
    h->job_mono = s->now.mono;
}

/* ---- refusing and answering ---- */

static void answer_refused(struct reserve *r, struct step *s, const char *from, uint64_t id,
                           const Skein__Permit *permit, const struct err *err)
{
    verify_refused(&r->refusals, s, "reserve.refused", from, permit, err);
    effect_reply(s, from, id, NULL, err);
}

static void hold_refuse(struct reserve *r, struct step *s, struct hold *h, const struct err *err)
{
    if (h->request != 0)
        answer_refused(r, s, h->asker, h->request, h->record->permit, err);
    hold_drop(r, s, h, err->msg);
}

static void answer_held(struct step *s, const struct hold *h, const char *from, uint64_t id)
{
    Skein__Reserved reserved = SKEIN__RESERVED__INIT;
    reserved.id = (char *)h->id;
    CODEC_SET(&reserved, expires_at_ms, h->record->reserved_until_ms);
    reserved.migration_address = (char *)s->conf->migration_address;
    reserved.migration_ports = (char *)s->conf->migration_ports;
    if (h->address_seal != NULL)
        CODEC_SET(&reserved, address_seal,
                  (ProtobufCBinaryData){strlen(h->address_seal), (uint8_t *)h->address_seal});
    Skein__Reply reply = SKEIN__REPLY__INIT;
    reply.kind_case = SKEIN__REPLY__KIND_RESERVED;
    reply.reserved = &reserved;
    effect_reply(s, from, id, &reply, NULL);
}

/* ---- a request ---- */

/* Under the same order, and not held yet. */
static unsigned count_pending(const struct reserve *r, const struct budget_order *order)
{
    unsigned n = 0;
    for (size_t i = 0; i < r->n; i++)
        n += order->order[0] != '\0' && !reserve_is_held(r->holds[i]) &&
             strcmp(r->holds[i]->order.order, order->order) == 0;
    return n;
}

static int check_request(const struct reserve *r, const Skein__Reserve *q, const struct step *s,
                         const char *from, struct budget_order *ret_order,
                         struct plan_body **ret_body, const struct plan_move **ret_move,
                         struct err *err)
{
    struct gate_verdict verdict;
    int rc = verify_action(s, &q->body, q->approvals, q->n_approvals, q->permit,
                           &(struct verify_facts){.vm = q->vm, .orders = state_admin(r->state)},
                           &verdict, ret_body, ret_move, err);
    if (rc < 0)
        return rc;
    *ret_order = budget_order_of(&verdict);
    if ((rc = budget_check(r->budget, ret_order, count_pending(r, ret_order), (*ret_body)->id,
                           (*ret_move)->id, &s->now, err)) < 0)
        return rc;
    if (strcmp(q->permit->destination, s->conf->host) != 0)
        return err_set(err, ERR_DENIED, "permit %s is for %s", q->permit->id,
                       q->permit->destination);
    if (strcmp(q->permit->source, from) != 0)
        return err_set(err, ERR_DENIED, "permit %s is for %s, not for %s", q->permit->id,
                       q->permit->source, from);
    if (q->vm == NULL || q->vm->uuid == NULL || strcmp(q->vm->uuid, (*ret_move)->uuid) != 0)
        return err_set(err, ERR_INVALID, "the request and the plan's action name different VMs");
    if (!reserve_size_known(q->vm))
        return err_set(err, ERR_INVALID, "the size of %s is not known", (*ret_move)->vm);
    const char *manager = s->conf->manager.name;
    if (q->vm->carried &&
        (manager == NULL || q->vm->manager == NULL || strcmp(manager, q->vm->manager) != 0))
        return err_set(err, ERR_INCOMPATIBLE,
                       "OTHER_MANAGER: %s does not belong to the manager of %s", s->conf->host,
                       (*ret_move)->vm);
    const char *sources = q->source_addresses;
    if (s->conf->firewall && (*ret_move)->type != PLAN_START &&
        (sources == NULL || strlen(sources) >= HV_NAME_MAX))
        return err_set(err, ERR_UNSUPPORTED,
                       "%s did not report its source addresses, which the firewall requires", from);
    const struct view_host *own = view_find(r->view, s->conf->host);
    const struct site_mapping_facts facts = {s->conf->settings, r->view, q->vm, q->vm->home,
                                             own != NULL ? own->capability : NULL};
    return site_mapping_verify(&facts, *ret_move, err);
}

/* VMs that somebody moves here past Skein: they take the link as any other. */
static unsigned count_by_hand(const struct reserve *r, const struct step *s)
{
    const struct view_host *own = view_find(r->view, s->conf->host);
    unsigned n = 0;
    for (size_t i = 0; own != NULL && i < own->n_vms; i++) {
        const Skein__VmDetail *vm = own->vms[i];
        n += vm->has_state && vm->state == SKEIN__VM_STATE__VM_INCOMING && vm->uuid != NULL &&
             !reserve_expected(r, vm->uuid, s->now.mono);
    }
    return n;
}

static int refuse_second_reservation(const Skein__JournalRecord *first, struct err *err)
{
    return err_set(err, ERR_CONFLICT, "%s already has a reservation on this host for action %s/%s",
                   first->vm, first->plan, first->action);
}

static int check_others(const struct reserve *r, const struct step *s, const struct plan_move *move,
                        struct err *err)
{
    const struct view_host *own = view_find(r->view, s->conf->host);
    unsigned by_hand = count_by_hand(r, s), inflow = by_hand;
    for (size_t i = 0; i < r->n; i++) {
        const Skein__JournalRecord *record = r->holds[i]->record;
        const Skein__VmDetail *here;
        /* A VM counts as arriving unless it is known to have arrived, or to have failed. */
        enum tri is_here = reports_recall_vm(own, record->uuid, &here);
        bool arrived = is_here == TRI_YES && reserve_takes_room(here) &&
                       here->state != SKEIN__VM_STATE__VM_INCOMING;
        bool has_failed = is_here == TRI_NO && r->holds[i]->was_incoming;
        if (strcmp(record->uuid, move->uuid) == 0) {
            bool replaces = move->definition_digest != NULL ||
                            (move->type == PLAN_MIGRATE && reserve_is_held(r->holds[i]));
            if (!replaces || is_start(record))
                return refuse_second_reservation(record, err);
            continue; /* end_earlier_migration() decides */
        }
        inflow += !arrived && !has_failed && !is_start(record) && !is_preparation(r->holds[i]);
    }
    unsigned overlap = move->how.link_mbps > 0; /* see driving/links.c */
    unsigned limit = concurrency_effective_limit(s->conf, s->conf->limit_inflow, &move->how);
    if (move->type == PLAN_MIGRATE && inflow >= limit + overlap)
        return err_set(err, ERR_LIMIT, "%u VMs are arriving on this host%s, and the limit is %u",
                       inflow, by_hand > 0 ? " (including manual migrations)" : "", limit);
    return 0;
}

static Skein__JournalRecord *record_new(const struct plan_body *body, const struct plan_move *move,
                                        const Skein__Reserve *q)
{
    Skein__JournalRecord record = SKEIN__JOURNAL_RECORD__INIT;
    record.has_state = record.has_acts_as_destination = 1;
    record.state = SKEIN__JOURNAL_STATE__JOURNAL_RESERVED;
    record.acts_as_destination = 1;
    record.plan = (char *)body->id;
    record.action = move->id;
    record.uuid = move->uuid;
    record.vm = move->vm;
    record.from = move->from;
    record.to = move->to;
    record.permit = q->permit;
    record.has_vcpus = record.has_memory_mib = record.has_persistent = 1;
    record.vcpus = q->vm->vcpus;
    record.memory_mib = q->vm->memory_mib;
    record.persistent = q->vm->persistent;
    CODEC_SET(&record, autostart, q->vm->persistent && q->vm->autostart);
    if (move->type != PLAN_PREPARE_COPY) /* it uses none of QEMU's ports */
        record.source_addresses = q->source_addresses;
    record.has_handover = record.handover = q->handover;
    return (Skein__JournalRecord *)codec_copy(&record.base);
}

static Skein__StartAction *evidence_new(const Skein__Reserve *q)
{
    Skein__StartAction start = SKEIN__START_ACTION__INIT;
    CODEC_SET(&start, body, q->body);
    start.n_approvals = q->n_approvals;
    start.approvals = q->approvals;
    start.permit = q->permit;
    return CODEC_COPY(&start);
}

static void hold_wait_for(struct hold *h, const char *from, uint64_t id)
{
    replace_copy(&h->asker, from);
    h->request = id;
}

/* The same action again: answer by what stands; true when that was it. */
static bool answer_known(const struct reserve *r, struct step *s, const char *from, uint64_t id,
                         const Skein__Permit *permit)
{
    struct hold *h = reserve_find(r, permit->plan, permit->action);
    if (h == NULL || strcmp(h->record->permit->id, permit->id) != 0 ||
        strcmp(h->record->from, from) != 0)
        return false;
    if (h->state == HOLD_HELD)
        answer_held(s, h, from, id);
    else
        hold_wait_for(h, from, id);
    return true;
}

/* While the hypervisor sets a preparation up, a newer request has to wait for that moment. */
static void drop_preparation(struct reserve *r, struct step *s, const char *uuid)
{
    for (size_t i = 0; i < r->n; i++) {
        struct hold *h = r->holds[i];
        if (is_preparation(h) && h->state != HOLD_ADMIT && strcmp(h->record->uuid, uuid) == 0) {
            hold_drop(r, s, h, "another action concerns the VM");
            return;
        }
    }
}

void reserve_request(struct reserve *r, struct step *s, const char *from, uint64_t id,
                     const Skein__Reserve *q)
{
    struct err err = {0};
    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan_move *move = NULL;
    struct budget_order order;
    if (check_request(r, q, s, from, &order, &body, &move, &err) < 0 ||
        verify_orders(s, r->state, body, move, q->permit, &err) < 0) {
        answer_refused(r, s, from, id, q->permit, &err);
        return;
    }
    if (answer_known(r, s, from, id, q->permit))
        return;
    /* A newer permit for the same action: what the old one got is given up and checked anew. */
    struct hold *old = reserve_find(r, body->id, move->id);
    if (old != NULL && old->state != HOLD_EXPIRED)
        hold_drop(r, s, old, "the reservation was requested again with another permit");
    drop_preparation(r, s, move->uuid);
    if (check_others(r, s, move, &err) < 0) {
        answer_refused(r, s, from, id, q->permit, &err);
        return;
    }
    struct hold *h = hold_add(r);
    h->state = HOLD_CONFIRM;
    step_random_hex(s, h->id, RESERVE_ID_DIGITS);
    h->record = record_new(body, move, q);
    h->action = evidence_new(q);
    h->order = order;
    h->how = move->how;
    if (move->map != NULL)
        h->map = *move->map;
    h->returns = plan_move_restarts_in_place(move);
    h->starts_defined_vm = plan_move_starts_defined_vm(move);
    h->is_guest_return = plan_is_guest_return(body);
    h->vm = (Skein__VmDetail *)codec_copy(&q->vm->base);
    hold_wait_for(h, from, id);
    h->deadline_mono =
        MIN(verify_get_start_deadline(s, body, move, q->permit), s->now.mono + CHECK_PATIENCE);
    h->confirm = confirm_new(s, OWNER_RESERVE, r->state, r->term, q->permit, h->deadline_mono);
    effect_trace(s, "reserve %s/%s: requested by %s", body->id, move->id, from);
}

static void hold_keep(struct reserve *reserve, struct step *s, struct hold *h)
{
    char key[2 * HV_NAME_MAX + 32];
    h->state = HOLD_HELD;
    h->since_mono = h->awaited_mono = s->now.mono;
    h->deadline_mono = s->now.mono + s->conf->reservation_lifetime;
    CODEC_SET(h->record, reserved_until_ms,
              (uint64_t)(s->now.wall + s->conf->reservation_lifetime));
    h->record->reservation = xstrdup(h->id);
    journal_key(h->record, key, sizeof key);
    reserve_start_forget(reserve, key);
    if (!is_preparation(h))
        effect_journal(s, key, h->record);
    const Skein__JournalRecord *r = h->record;
    budget_spend(reserve->budget, s, &h->order, r->plan, r->action);
    effect_audit(s, "reserve.granted", "{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "plan", r->plan,
                 "action", r->action, "vm", r->vm, "uuid", r->uuid, "from", r->from, "permit",
                 r->permit->id, "reservation", h->id);
    answer_held(s, h, h->asker, h->request);
    h->request = 0;
}

static void hold_admit(struct reserve *r, struct step *s, struct hold *h, const struct room *room)
{
    struct err err = {0};
    if (h->returns) { /* a rebooted host takes its VMs back even beyond its overcommit limits */
        hold_keep(r, s, h);
        return;
    }
    if (reserve_check_room(r, room, h, &err) < 0) {
        hold_refuse(r, s, h, &err);
        return;
    }
    if (h->vm->carried) { /* all but the room is its manager's to check, and to tidy */
        hold_keep(r, s, h);
        return;
    }
    h->unknown_here = reserve_find_vm(room->vms, room->n_vms, h->record->uuid) == NULL;
    h->state = HOLD_ADMIT;
    hold_job(s, h, HV_ADMIT);
}

/* A source that fails forgets its reservation. The voters confirm a restart only if the VM runs
 * nowhere, so the earlier migration cannot arrive. A later migration only proves that the earlier
 * action has ended, so it waits until the hypervisor has confirmed that nothing is arriving. */
static int end_earlier_migration(struct reserve *r, struct step *s, const struct hold *later,
                                 struct err *err)
{
    for (size_t i = r->n; i-- > 0;) { /* from the end, as in reserve_tick() */
        struct hold *h = r->holds[i];
        if (h == later || is_start(h->record) || strcmp(h->record->uuid, later->record->uuid) != 0)
            continue;
        if (!is_start(later->record)) {
            h->deadline_mono = MIN(h->deadline_mono, s->now.mono);
            return refuse_second_reservation(h->record, err);
        }
        hold_drop(r, s, h, "the VM is restarted instead");
    }
    return 0;
}

/* Counted on what the hypervisor says now: what was observed a moment ago may lack a VM that has
 * arrived since and whose reservation is released. */
static void hold_confirmed(struct reserve *r, struct step *s, struct hold *h)
{
    struct err err = {0};
    if (end_earlier_migration(r, s, h, &err) < 0) {
        hold_refuse(r, s, h, &err);
        return;
    }
    confirm_free(TAKE_PTR(h->confirm));
    h->state = is_preparation(h) ? HOLD_ADMIT : HOLD_OBSERVE;
    hold_job(s, h, is_preparation(h) ? HV_ADMIT : HV_OBSERVE);
}

/* Only what this move has brought: a definition that was here before is its owner's. The hypervisor
 * refuses unless the VM is shut off. */
static void remove_leftover(struct step *s, const struct hold *h)
{
    const Skein__JournalRecord *r = h->record;
    struct hv_job job = {.kind = HV_TIDY};
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", r->uuid);
    snprintf(job.move.vm, sizeof job.move.vm, "%s", r->vm);
    effect_audit(s, "reserve.tidied", "{s:s, s:s, s:s, s:s, s:s}", "plan", r->plan, "action",
                 r->action, "vm", r->vm, "uuid", r->uuid, "from", r->from);
    effect_job(s, OWNER_RESERVE, &job);
}

void reserve_release(struct reserve *r, struct step *s, const char *from, uint64_t id,
                     const Skein__ReleaseReservation *q)
{
    for (size_t i = 0; i < r->n; i++) {
        struct hold *h = r->holds[i];
        if (q->id == NULL || strcmp(h->id, q->id) != 0 || strcmp(h->record->from, from) != 0)
            continue;
        if (q->left_behind && h->unknown_here && reserve_is_held(h))
            remove_leftover(s, h);
        if (q->discard_copies && reserve_is_held(h)) {
            struct hv_job job = {.kind = HV_DISK_TIDY};
            snprintf(job.move.uuid, sizeof job.move.uuid, "%s", h->record->uuid);
            effect_job(s, OWNER_RESERVE, &job);
        }
        hold_drop(r, s, h, q->reason != NULL ? q->reason : "released");
        break;
    }
    effect_reply(s, from, id, NULL, NULL); /* unknown is released too */
}

/* ---- what comes back ---- */

static void expired_seen(struct reserve *r, struct step *s, struct hold *h,
                         const struct hv_result *result)
{
    bool arriving = result->seen.receives_disks ||
                    (result->seen.present && result->seen.state == SKEIN__VM_STATE__VM_INCOMING);
    bool waits = h->record->handover && hv_paused_by_user(&result->seen) &&
                 s->now.mono - h->awaited_mono < HANDOVER_WINDOW;
    if (result->err.code != ERR_OK || arriving || waits) { /* not known, or still coming */
        h->state = HOLD_HELD;
        h->deadline_mono = s->now.mono + EXTENSION;
        if (is_open(s, h)) {
            struct hv_job job = firewall_job(s, h, HV_OPEN);
            effect_job(s, OWNER_RESERVE, &job);
        }
        return;
    }
    hold_drop(r, s, h, result->seen.present ? "it has arrived" : "expired");
}

void reserve_hv(struct reserve *r, struct step *s, const struct hv_result *result)
{
    struct hold *h = hold_by_job(r, result->job);
    if (h == NULL) {
        if (!reserve_start_result(r, s, result))
            reserve_look_result(r, s, result);
        return;
    }
    h->job = 0;
    if (h->state == HOLD_ADMIT)
        replace_copy(&h->address_seal, result->address_seal);
    bool is_migration = !is_start(h->record) && !is_preparation(h);
    if (h->state == HOLD_EXPIRED) {
        expired_seen(r, s, h, result);
    } else if (result->err.code != ERR_OK) {
        hold_refuse(r, s, h, &result->err);
    } else if (h->state == HOLD_ADMIT && s->conf->firewall && is_migration) {
        struct hv_job job = firewall_job(s, h, HV_OPEN);
        h->state = HOLD_OPEN;
        h->job = effect_job(s, OWNER_RESERVE, &job);
        h->job_mono = s->now.mono;
    } else if (is_preparation(h) || h->state == HOLD_ADMIT || h->state == HOLD_OPEN) {
        hold_keep(r, s, h);
    } else if (h->state == HOLD_OBSERVE && result->detail != NULL) {
        Skein__HostDetail *d = step_own_detail(s, result->detail);
        hold_admit(r, s, h, &(struct room){d->summary, d->capability, d->vms, d->n_vms});
        skein__host_detail__free_unpacked(d, NULL);
    }
}

void reserve_reply(struct reserve *r, struct step *s, const char *from, const Skein__Reply *reply)
{
    for (size_t i = 0; i < r->n; i++) {
        struct hold *h = r->holds[i];
        if (h->confirm != NULL && confirm_reply(h->confirm, s, from, reply)) {
            reserve_tick(r, s);
            return;
        }
    }
}

static void tick_checking(struct reserve *r, struct step *s, struct hold *h)
{
    struct err err = {0};
    if (h->state == HOLD_CONFIRM) {
        enum confirm_outcome outcome = confirm_tick(h->confirm, s, r->state, r->term);
        if (outcome == CONFIRM_VALID)
            hold_confirmed(r, s, h);
        else if (confirm_why(h->confirm, outcome, &err) < 0)
            hold_refuse(r, s, h, &err);
        return;
    }
    if (s->now.mono >= h->deadline_mono) {
        err_set(&err, ERR_TIMEOUT, "the hypervisor of %s did not respond in time", s->conf->host);
        hold_refuse(r, s, h, &err);
    }
}

/* A record of an earlier life gets the time that it has left, never more than a whole one. */
static void hold_revive(struct step *s, struct hold *h)
{
    msec left = sat_sub(sat_signed(h->record->reserved_until_ms), s->now.wall);
    left = MAX((msec)0, MIN(left, s->conf->reservation_lifetime));
    h->since_mono = MAX(s->now.mono, (msec)1);
    h->deadline_mono = s->now.mono + left;
}

/* Resumes the paused copy from the destination, in case the source's agent has died. Returns false
 * if it is too late to do so safely (base/handover.h). */
static bool completes_handover(struct step *s, struct hold *h)
{
    msec left = h->awaited_mono + HANDOVER_WINDOW - s->now.mono;
    if (h->awaited_mono == 0 || left <= 0)
        return false;
    if (h->handover_mono == 0)
        h->handover_mono = s->now.mono + HANDOVER_PATIENCE;
    if (s->now.mono < h->handover_mono)
        return true;
    struct hv_job job = {.kind = HV_HANDOVER, .begin_by_mono = s->now.mono + HANDOVER_PATIENCE};
    job.move.arrived = true;
    job.move.persistent = h->record->persistent;
    job.move.timeout_ms = (uint32_t)left;
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", h->record->uuid);
    snprintf(job.move.vm, sizeof job.move.vm, "%s", h->record->vm);
    snprintf(job.move.to, sizeof job.move.to, "%s", h->record->from);
    effect_job(s, OWNER_RESERVE, &job);
    h->handover_mono = s->now.mono + HANDOVER_PATIENCE;
    return true;
}

static bool has_arrived(const struct reserve *r, struct step *s, struct hold *h)
{
    const struct view_host *own = view_find(r->view, s->conf->host);
    msec listed = s->now.mono - view_time_since(own, VIEW_LISTED_VMS, s->now);
    if (own == NULL || listed <= h->since_mono)
        return false;
    const Skein__VmDetail *vm = reserve_find_vm(own->vms, own->n_vms, h->record->uuid);
    if (vm == NULL || !vm->has_state ||
        (vm->state != SKEIN__VM_STATE__VM_RUNNING && !vm->paused_by_user)) {
        if (vm != NULL && vm->state == SKEIN__VM_STATE__VM_INCOMING)
            h->was_incoming = true;
        /* Never reopen an expired handover window, because the paused copy may be stale. */
        if (h->awaited_mono != 0 && listed - h->awaited_mono < HANDOVER_WINDOW)
            h->awaited_mono = listed;
        return false;
    }
    return !(vm->paused_by_user && h->record->handover && completes_handover(s, h));
}

static void tick_held(struct reserve *r, struct step *s, struct hold *h)
{
    if (h->since_mono == 0)
        hold_revive(s, h);
    if (has_arrived(r, s, h)) {
        hold_drop(r, s, h, "it has arrived");
        return;
    }
    bool over = h->state == HOLD_HELD && s->now.mono >= h->deadline_mono;
    if (over && is_preparation(h)) {
        hold_drop(r, s, h, "expired");
        return;
    }
    bool lost = h->state == HOLD_EXPIRED && s->now.mono - h->job_mono >= RESERVE_JOB_PATIENCE;
    if (over || lost) {
        h->state = HOLD_EXPIRED;
        hold_job(s, h, HV_LOOK);
    }
}

void reserve_tick(struct reserve *r, struct step *s)
{
    for (size_t i = r->n; i-- > 0;) { /* from the end: dropping puts the last into the place */
        struct hold *h = r->holds[i];
        if (reserve_is_held(h))
            tick_held(r, s, h);
        else
            tick_checking(r, s, h);
    }
    reserve_look_tick(r, s);
    reserve_start_tick(r, s);
}

bool reserve_expected(const struct reserve *r, const char *uuid, msec now)
{
    for (size_t i = 0; i < r->n; i++)
        if (reserve_is_held(r->holds[i]) && !is_preparation(r->holds[i]) &&
            strcmp(r->holds[i]->record->uuid, uuid) == 0)
            return true;
    for (size_t i = 0; i < RESERVE_LATELY; i++)
        if (strcmp(r->lately[i].uuid, uuid) == 0 && now - r->lately[i].mono < RESERVE_LATELY_MS)
            return true;
    return false;
}

bool reserve_waits(const struct reserve *r)
{
    return r->n > 0 || r->n_looks > 0 || r->n_starts > 0;
}

size_t reserve_count(const struct reserve *r)
{
    size_t n = 0;
    for (size_t i = 0; i < r->n; i++)
        n += !is_preparation(r->holds[i]);
    return n;
}
