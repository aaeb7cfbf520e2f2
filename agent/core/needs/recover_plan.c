/* needs/recover_plan.c - chooses hosts for the VMs of a recovery round, and proposes the plan. */
#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/planning/start_order.h"
#include "agent/core/state/cluster.h"

#define STARTS_MAX 500 /* in one plan */

static json_t *start_reason(const struct recovery_round *r, const struct restart_vm *vm)
{
    _cleanup_json_ json_t *reason = recovery_format_restart_reason(r, vm->record);
    const json_t *verdict = json_object_get(r->verdicts, vm->record->uuid);
    const char *objection = restart_verdict_get_objection(verdict, vm->host);
    if (r->verdicts != NULL && verdict == NULL && vm->chosen)
        return json_sprintf("%s; " RESTART_UNJUDGED, json_string_value(reason));
    if (objection[0] == '\0')
        return TAKE_PTR(reason);
    struct err line; /* limits the length of the policy's text, and keeps it printable */
    err_set(&line, ERR_POLICY, "%s; overrides %s", json_string_value(reason), objection);
    json_t *text = json_string(line.msg);
    return text != NULL ? text : TAKE_PTR(reason);
}

static json_t *start_action(const struct recovery_round *r, const struct restart_vm *vm,
                            size_t number)
{
    char digest[HASH_HEX_SIZE];
    const Skein__VmRecord *record = vm->record;
    ha_definition_digest(record->definition, digest);
    return json_pack("{s:o, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:o}", "id",
                     json_sprintf("s1-%zu", number), "type", "start", "vm", record->name, "uuid",
                     record->uuid, "from", record->host, "to", vm->host, "definition_digest",
                     digest, "down_since_ms", (json_int_t)record->down_since_ms, "reason",
                     start_reason(r, vm));
}

static json_t *list_actions(const struct recovery_round *r, const json_t *wake)
{
    json_t *actions = json_array();
    const json_t *waking = r->needs->recovery.waking;
    for (size_t i = 0; i < r->n_vms && json_array_size(actions) < STARTS_MAX; i++)
        if (r->vms[i].host != NULL && !r->vms[i].planned)
            json_array_append_new(actions,
                                  start_action(r, &r->vms[i], json_array_size(actions) + 1));
    JSON_EACH (item, wake)
        if (json_object_get(waking, json_string_value(item)) == NULL)
            json_array_append_new(actions,
                                  json_pack("{s:o, s:s, s:O, s:s}", "id",
                                            json_sprintf("s1-%zu", json_array_size(actions) + 1),
                                            "type", "wake", "host", item, "reason",
                                            "the running hosts cannot take all interrupted VMs"));
    return actions;
}

/* An approval rule for some VMs must not delay the others. Keeps the actions to which the same
 * rules apply, preferring the fewest rules, and leaves the rest to the next round. */
static void keep_actions_with_same_approvals(const struct recovery_round *r, json_t *actions)
{
    size_t n = json_array_size(actions);
    _cleanup_(freep) struct plan_move *moves = xcalloc(n + 1, sizeof *moves);
    JSON_EACH_AT (i, action, actions) {
        const char *host = text_of(action, "host"); /* of a wake action */
        moves[i] =
            (struct plan_move){.uuid = (char *)text_of(action, "uuid"),
                               .from = (char *)text_or(action, "from", host),
                               .to = (char *)text_or(action, "to", host),
                               .definition_digest = (char *)text_at(action, "definition_digest")};
    }
    const struct plan_body body = {
        .class = (char *)PLAN_CLASS_RECOVERY, .moves = moves, .n_moves = n};
    _cleanup_json_ json_t *rules_by_action = json_array();
    const json_t *fewest = NULL;
    for (size_t i = 0; i < n; i++) {
        json_t *rules = needs_list_approval_rules(r->state, r->view, &body, i);
        if (rules == NULL)
            return;
        json_array_append_new(rules_by_action, rules);
        if (fewest == NULL || json_array_size(rules) < json_array_size(fewest))
            fewest = rules;
    }
    for (size_t i = n; i-- > 0;)
        if (!json_equal(json_array_get(rules_by_action, i), fewest))
            json_array_remove(actions, i);
}

static int propose(const struct recovery_round *r, struct question *q, json_t *actions,
                   struct err *err)
{
    keep_actions_with_same_approvals(r, actions);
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
    if (canon_dump(doc, &text, &len, err) < 0)
        return -(int)err->code;
    json_array_clear(actions); /* before the next fork, after which each freed page is copied */
    if (plan_body_parse((const uint8_t *)text, len, &body, err) < 0)
        return -(int)err->code;
    planning_take_and_keep_snapshot(r->needs->planning, r->s, q);
    return needs_store_plan(r->needs, r->s, r->view, r->state, q,
                            &(struct evaluated){.body = text, .body_len = len}, body,
                            &(struct leader_origin){.key = RECOVERY_KEY, .author = "planner"}, err);
}

static void close_lost_hosts(const struct recovery_round *r, struct fleet_model *fleet)
{
    FOR_EACH_FLEET_HOST (host, fleet) {
        const struct view_host *h = view_find(r->view, host->name);
        if (!reports_are_recent(h, r->s))
            continue;
        bool is_at_risk = r->is_ahead && !view_reachable(h);
        if (is_at_risk || ha_is_lost(ha_host(state_ha(r->state), h->name)))
            host->state = HOST_OFFLINE;
    }
}

/* A VM on a missing host is left out, because that host may never return. */
static void account_for_cluster_start(const struct recovery_round *r, struct fleet_model *fleet)
{
    _cleanup_json_ json_t *uuids = recovery_list_vms_of_cluster_start(r);
    JSON_EACH_MEMBER (uuid, unused, uuids) {
        struct model_vm *vm = fleet_find_vm(fleet, uuid);
        const struct model_host *host = vm != NULL ? fleet_find_host(fleet, vm->home_name) : NULL;
        if (host != NULL && host->state != HOST_OFFLINE && vm->state == VM_STOPPED)
            vm->state = VM_RUNNING;
    }
}

/* Removes the VMs that are only expected to fail, so that they are not reported as waiting. */
static void drop_expected(struct recovery_round *r)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->n_vms; i++) {
        if (!r->vms[i].expected) {
            r->vms[kept++] = r->vms[i];
            continue;
        }
        json_decref(r->vms[i].excluded);
        free(r->vms[i].host);
    }
    r->n_vms = kept;
}

/* Delays the VMs whose dependencies are not ready. The capacity chosen for them stays free. */
static void apply_start_order(struct recovery_round *r)
{
    const struct start_order_context c = {.order = r->needs->planning->start_order,
                                          .step = r->s,
                                          .view = r->view,
                                          .state = r->state,
                                          .is_coming = state_vm_starts_with_cluster};
    for (struct restart_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
        struct err why;
        if (vm->planned ||
            start_order_check_dependencies_ready(&c, vm->record, vm->definition->vm, &why) == 0 ||
            vm->host == NULL)
            continue;
        free(TAKE_PTR(vm->host));
        vm->chosen = false;
        vm->why = why;
    }
}

struct fleet_model *recovery_take_snapshot(const struct recovery_round *r, struct question *q,
                                           struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        fleet_build(r->view, r->state, r->s, q->seed);
    planning_add_guards(r->needs->planning, r->state, fleet->terms);
    planning_drop_back_off(fleet->terms);
    close_lost_hosts(r, fleet);
    account_for_cluster_start(r, fleet);
    restart_plan_prepare(fleet, state_settings(r->state), r->vms, r->n_vms);
    if (snapshot_text(fleet, r->view, r->s->now, &q->snapshot, &q->snapshot_len, err) < 0)
        return NULL;
    hash_domain_hex(SNAPSHOT_SCHEMA, q->snapshot, q->snapshot_len, q->snapshot_digest);
    return TAKE_PTR(fleet);
}

/* Both rounds are sorted by priority, and `all` has further VMs. */
static void copy_choices(struct recovery_round *r, const struct recovery_round *all)
{
    size_t next = 0;
    for (size_t i = 0; i < all->n_vms && next < r->n_vms; i++) {
        const struct restart_vm *choice = &all->vms[i];
        struct restart_vm *vm = &r->vms[next];
        if (choice->definition != vm->definition)
            continue;
        replace_copy(&vm->host, choice->host);
        vm->chosen = choice->chosen;
        vm->awaits_room = choice->awaits_room;
        vm->why = choice->why;
        next++;
    }
}

static int choose_hosts(struct recovery_round *r, const void *terms, struct err *err)
{
    _cleanup_(recovery_release_roundp) struct recovery_round *all = recovery_new_scratch_round(r);
    recovery_add_vms_of_just_failed_hosts(all);
    recovery_sort_vms_by_priority(all);
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        recovery_take_snapshot(all, &r->question, err);
    if (fleet == NULL)
        return -(int)err->code;
    int rc = restart_plan_place(fleet, r->question.snapshot_digest, all->vms, all->n_vms, terms,
                                &r->shortage, err);
    copy_choices(r, all);
    return rc;
}

static int check_hosts(struct recovery_round *r, const void *input _unused_,
                       struct err *err _unused_)
{
    const struct question *q = &r->question;
    restart_plan_check(q->snapshot, q->snapshot_len, q->snapshot_digest, r->vms, r->n_vms);
    recovery_check_plan_to_free_capacity(r);
    return 0;
}

static void on_hosts_checked(struct recovery_round *r, const struct err *failure)
{
    struct err err = *failure;
    _cleanup_json_ json_t *actions = list_actions(r, r->shortage.wake);
    if (err.code == ERR_OK && json_array_size(actions) > 0)
        propose(r, &r->question, actions, &err);
    if (err.code == ERR_OK && r->shortage.room != NULL)
        recovery_propose_plan_to_free_capacity(r, &r->question, r->shortage.room);
    recovery_end_round(r, &err);
}

static void on_hosts_chosen(struct recovery_round *r, const struct err *failure)
{
    drop_expected(r);
    if (failure->code != ERR_OK) {
        recovery_end_round(r, failure);
        return;
    }
    apply_start_order(r);
    recovery_run_task(r, check_hosts, NULL, on_hosts_checked);
}

void recovery_propose_restart_plan(struct recovery_round *r)
{
    r->question.seed = step_random(r->s) % UINT32_MAX;
    size_t n_due = 0;
    for (size_t i = 0; i < r->n_vms; i++)
        n_due += !r->vms[i].planned && !r->vms[i].expected;
    if (n_due == 0) {
        drop_expected(r);
        recovery_end_round(r, &(struct err){0});
        return;
    }
    recovery_postpone_vms_awaiting_capacity(r);
    recovery_sort_vms_by_priority(r);
    _cleanup_json_ json_t *unwakeable = recovery_list_unwakeable_hosts(r);
    _cleanup_json_ json_t *immobile = recovery_list_unmovable_vms(r);
    const struct restart_terms terms = {.tag_rules = json_object_get(r->vetoes, RESTART_TAG_RULES),
                                        .unwakeable = unwakeable,
                                        .immobile = immobile,
                                        .verdicts = r->verdicts};
    recovery_run_task(r, choose_hosts, &terms, on_hosts_chosen);
}
