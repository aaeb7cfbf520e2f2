#include "agent/core/permits/verify.h"

#include <stdio.h>

#include "agent/core/ha/restart.h"
#include "agent/core/orders/storage.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/cache.h"

static int check_permit_form(const Skein__Permit *p, struct err *err)
{
    if (p == NULL)
        return err_set(err, ERR_INVALID, "there is no permit");
    const char *const texts[] = {p->id, p->plan, p->digest, p->action, p->source, p->destination};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
        if (texts[i] == NULL || texts[i][0] == '\0')
            return err_set(err, ERR_INVALID, "the permit is incomplete");
    if (p->expires_at_ms > INT64_MAX || p->issued_at_ms >= p->expires_at_ms ||
        p->expires_at_ms - p->issued_at_ms > STATE_PERMIT_MAX_MS)
        return err_set(err, ERR_INVALID, "permit %s: its issue and expiry times are invalid",
                       p->id);
    return 0;
}

static int check_permit_time(const struct step *s, const Skein__Permit *p, struct err *err)
{
    msec wall = s->now.wall;
    if (wall >= (msec)p->expires_at_ms)
        return err_set(err, ERR_EXPIRED, "permit %s expired %lld ms ago", p->id,
                       (long long)(wall - (msec)p->expires_at_ms));
    if ((msec)p->issued_at_ms - wall > s->conf->clock_skew_limit)
        return err_set(err, ERR_DENIED,
                       "permit %s was issued %lld ms in the future: the hosts' clocks differ",
                       p->id, (long long)((msec)p->issued_at_ms - wall));
    return 0;
}

static int check_move(const struct plan_body *body, const Skein__Permit *p,
                      const struct plan_move **ret, struct err *err)
{
    if (strcmp(body->digest, p->digest) != 0 || strcmp(body->id, p->plan) != 0)
        return err_set(
            err, ERR_DENIED,
            "permit %s is for plan %s (%.12s), which does not match the supplied plan %s", p->id,
            p->plan, p->digest, body->id);
    const struct plan_move *move = plan_body_move(body, p->action);
    if (move == NULL)
        return err_set(err, ERR_DENIED, "plan %s has no action %s", body->id, p->action);
    if (!plan_move_permits(move, p->source, p->destination))
        return err_set(
            err, ERR_DENIED,
            "permit %s allows a migration from %s to %s, but the action is from %s to %s", p->id,
            p->source, p->destination, move->from, move->to);
    *ret = move;
    return 0;
}

/* The VM as its host sees it; tags that are not known must not open a gate that asks for them. */
static int find_facts(const struct step *s, const struct plan_body *body,
                      const Skein__Permit *permit, const struct verify_facts *known,
                      struct gate_facts *ret, struct err *err)
{
    const struct gate_rules *rules = trust_gates(s->conf->trust);
    const struct plan_move *move = plan_body_move(body, permit->action);
    *ret = (struct gate_facts){.vm = known->vm,
                               .host = known->host != NULL ? known->host : s->conf->own->capability,
                               .orders = known->orders,
                               .one_person = true}; /* by its own roster */
    if (move != NULL && plan_move_is_power(move))
        return 0;
    if (ret->vm == NULL && known->view != NULL && move != NULL)
        ret->vm = view_vm_on(known->view, s->conf->host, move->uuid);
    if (move != NULL && move->type == PLAN_START && known->vm == NULL)
        return 0; /* the reservation repeats this check with the tags of the VM's definition */
    for (size_t i = 0; rules != NULL && ret->vm == NULL && i < rules->n; i++)
        if (rules->rules[i].n_tags > 0)
            return err_set(
                err, ERR_UNAVAILABLE,
                "plan %s: approval rule %s depends on VM tags, but this host does not know the VM",
                body->id, rules->rules[i].name);
    return 0;
}

/* Adds the approval rules that apply through signed tags; names holds their borrowed names. */
static void add_tagged_rules(const struct step *s, struct gate_facts *facts, char *names[GATES_MAX])
{
    const struct gate_rules *rules = trust_gates(s->conf->trust);
    const char *host =
        facts->host != NULL && facts->host->host != NULL ? facts->host->host : s->conf->host;
    facts->rules = names;
    for (size_t i = 0; rules != NULL && i < MIN(rules->n, (size_t)GATES_MAX); i++)
        if (tags_vm_matches(s->conf->settings, &rules->rules[i], facts->vm) &&
            tags_host_matches(s->conf->settings, &rules->rules[i], host, facts->host))
            names[facts->n_rules++] = rules->rules[i].name;
}

/* By its own metadata, or because somebody moved it here by hand: what no planner may forget. */
static int check_hold(const struct step *s, const struct admin *orders,
                      const struct plan_body *body, const Skein__VmDetail *vm, struct err *err)
{
    if (vm == NULL || !vm->has_hold_until_ms || plan_class_goes_over_holds(body->class))
        return 0;
    /* A manual migration does not keep a VM on a hot host. */
    struct reported_holds holds = admin_get_vm_hold_expiry_times(orders, vm, s->now.wall);
    uint64_t ends = holds.metadata_ms;
    if (strcmp(body->class, "thermal") != 0)
        ends = MAX(ends, holds.moved_ms);
    if ((msec)MIN(ends, (uint64_t)INT64_MAX) <= moment_world(&s->now))
        return 0;
    return err_set(err, ERR_DENIED, "plan %s: VM %s is held until %s", body->id,
                   vm->name != NULL ? vm->name : vm->uuid,
                   TIME_TEXT((msec)MIN(ends, (uint64_t)TIME_MAX)));
}

int power_policy_check(const struct settings *settings, const struct plan_body *body,
                       const struct plan_move *move, const Skein__VmDetail *vm, struct err *err)
{
    if (!plan_move_is_policy_power(body, move))
        return 0;
    if (move->definition != NULL || move->definition_digest != NULL)
        return err_set(err, ERR_DENIED, "policy %s may not define VM %s", body->policy, move->vm);
    if (vm == NULL)
        return err_set(err, ERR_UNAVAILABLE, "cannot read the tags of VM %s on %s", move->vm,
                       move->to);
    const char *allowed = tags_get_for_vm(settings, vm, TAG_POWER_POLICY);
    if (allowed == NULL || strcmp(allowed, body->policy) != 0)
        return err_set(err, ERR_DENIED, "policy %s may not %s VM %s: the VM lacks the tag %s=%s",
                       body->policy, move->type == PLAN_START ? "start" : "shut down", move->vm,
                       TAG_POWER_POLICY, body->policy);
    return 0;
}

/* Returns true if a user signed a request for the plan: a migration, rollback or site drain. */
static bool is_requested(const struct plan_body *body, const struct plan_move *move)
{
    if (body->policy[0] != '\0')
        return false;
    return strcmp(body->class, "user") == 0 || strcmp(body->class, "rollback") == 0 ||
           (strcmp(body->class, "drain") == 0 && move->how.between_sites);
}

int storage_check_settings_allow_migration(const struct step *s, const struct admin *orders,
                                           const struct plan_body *body,
                                           const struct plan_move *move, const Skein__VmDetail *vm,
                                           struct err *err)
{
    if (move->type != PLAN_MIGRATE)
        return 0;
    const struct storage_job job = {
        .class = body->class, .is_urgent = body->urgent, .asks_to_copy = true};
    enum storage_local rule = storage_get_local_disk_rule(s->conf->settings, vm);
    if (move->how.storage != MIGRATE_STORAGE_NONE && !is_requested(body, move) &&
        !storage_local_allows_copy(rule, &job))
        return err_set_cause(err, ERR_DENIED, "LOCAL_DISK",
                             "LOCAL_DISK: a plan of the class %s may not copy the disks of VM %s, "
                             "because " STORAGE_LOCAL_KEY " is %s",
                             body->class, move->vm, storage_local_disk_rule_to_string(rule));
    if (vm != NULL && vm->unlocked && strcmp(move->to, s->conf->host) == 0 &&
        !storage_allows_migration_without_locks(s->conf->settings, orders, vm, s->now.wall))
        return err_set_cause(err, ERR_DENIED, "NO_DISK_LOCK",
                             "NO_DISK_LOCK: no lock guards the disks of VM %s, and %s does not "
                             "allow that; try: " STORAGE_COMMAND_UNLOCKED,
                             move->vm, s->conf->host);
    return 0;
}

/* The approvals without the standing orders that this host knows to be revoked; to be freed. */
static ProtobufCBinaryData *without_revoked(const struct step *s, const ProtobufCBinaryData *all,
                                            size_t *n)
{
    const struct node_conf *conf = s->conf;
    ProtobufCBinaryData *kept = xcalloc(*n + 1, sizeof *kept);
    size_t given = *n;
    *n = 0;
    for (size_t i = 0; i < given; i++) {
        _cleanup_(trust_command_done) struct trust_command c = {0};
        struct err err;
        if (given > GATE_VOTES_MAX || !settings_has_revocations(conf->settings) ||
            command_open(conf->trust, conf->cluster_uuid, all[i].data, all[i].len, s->now.wall, &c,
                         &err) < 0 ||
            !settings_is_revoked(conf->settings, c.digest))
            kept[(*n)++] = all[i];
    }
    return kept;
}

int verify_action(const struct step *s, const ProtobufCBinaryData *body,
                  const ProtobufCBinaryData *approvals, size_t n_approvals,
                  const Skein__Permit *permit, const struct verify_facts *known,
                  struct gate_verdict *ret_verdict, struct plan_body **ret_body,
                  const struct plan_move **ret_move, struct err *err)
{
    struct gate_verdict verdict = {0};
    struct gate_facts facts;
    char *tagged_rules[GATES_MAX];
    _cleanup_(plan_body_freep) struct plan_body *parsed = NULL;
    const struct plan_move *move = NULL;
    int rc = check_permit_form(permit, err);
    if (rc < 0 || (rc = plan_cache_parse(s->plans, body, s->now.mono, &parsed, err)) < 0 ||
        (rc = find_facts(s, parsed, permit, known, &facts, err)) < 0)
        return rc;
    add_tagged_rules(s, &facts, tagged_rules);
    size_t n_given = n_approvals;
    _cleanup_(freep) ProtobufCBinaryData *valid = without_revoked(s, approvals, &n_approvals);
    rc = gate_check_parsed(s->conf->trust, s->conf->cluster_uuid, parsed, valid, n_approvals,
                           &facts, s->now.wall, &verdict, err);
    if (ret_verdict != NULL)
        *ret_verdict = verdict;
    if (rc == -ERR_DENIED && n_approvals < n_given)
        snprintf(err->cause, sizeof err->cause, "%s", VERIFY_ORDER_REVOKED);
    if (rc < 0)
        return rc;
    if (!verdict.open)
        return err_set(err, ERR_DENIED, "the plan lacks the required approvals");
    rc = check_move(parsed, permit, &move, err);
    if (rc < 0)
        return rc;
    if (!known->signatures_only && ha_permit_uses_wall_clock(parsed, move) &&
        (rc = check_permit_time(s, permit, err)) < 0)
        return rc;
    /* That it began within a window is what the voters' majority says with the permit. */
    rc = gate_when(trust_gates(s->conf->trust), &facts, parsed, true, s->now.wall, err);
    if (rc < 0 || (rc = power_policy_check(s->conf->settings, parsed, move, facts.vm, err)) < 0)
        return rc;
    if (!known->signatures_only &&
        ((rc = check_hold(s, known->orders, parsed, facts.vm, err)) < 0 ||
         (rc = storage_check_settings_allow_migration(s, known->orders, parsed, move, facts.vm,
                                                      err)) < 0))
        return rc;
    *ret_move = move;
    *ret_body = TAKE_PTR(parsed);
    return 0;
}

bool verify_can_omit_body(const struct view *view, const char *host,
                          const ProtobufCBinaryData *body)
{
    const struct view_host *h = view_find(view, host);
    return body->len >= PLAN_LARGE_BYTES && h != NULL && h->capability != NULL &&
           h->capability->speaks >= VIEW_SPEAKS_PLAN_CACHE;
}

int verify_orders(const struct step *s, const struct state *state, const struct plan_body *body,
                  const struct plan_move *move, const Skein__Permit *permit, struct err *err)
{
    uint64_t term;
    int rc = admin_check_move(state_admin(state), body, move, 0, s->now.wall, err);
    if (rc == 0 && strcmp(move->from, s->conf->host) == 0 && !s->conf->shuts_down &&
        strcmp(body->policy, ADMIN_DRAIN_POLICY) == 0 &&
        admin_is_taken(state_admin(state), move->from, ADMIN_SHUTDOWN))
        return err_set(err, ERR_CANCELLED, "%s is not shutting down", move->from);
    if (rc == 0 || (s->conf->seated && state_permit(state, permit->id, &term) != NULL))
        return rc;
    /* This host has not seen the log up to the permit, so the order may have been lifted before it.
     * The action does not start, and the host is asked again for as long as the permit lasts. */
    return err_set(err, ERR_UNAVAILABLE,
                   "%s (according to the state known to %s; the leader will retry)", err->msg,
                   s->conf->host);
}

msec verify_start_by(const struct step *s, const Skein__Permit *permit)
{
    msec left = (msec)permit->expires_at_ms - s->now.wall;
    msec life = (msec)(permit->expires_at_ms - permit->issued_at_ms);
    return s->now.mono + MIN(left, life);
}

msec verify_get_start_deadline(const struct step *s, const struct plan_body *body,
                               const struct plan_move *move, const Skein__Permit *permit)
{
    if (ha_permit_uses_wall_clock(body, move))
        return verify_start_by(s, permit);
    return s->now.mono + (msec)(permit->expires_at_ms - permit->issued_at_ms);
}

void verify_refused(struct verify_refusals *r, struct step *s, const char *event, const char *from,
                    const Skein__Permit *permit, const struct err *err)
{
    const char *id = permit != NULL && permit->id != NULL ? permit->id : "";
    char key[sizeof r->seen[0]];
    snprintf(key, sizeof key, "%.40s %.20s %.32s", id, err_name(err->code), from);
    for (size_t i = 0; i < VERIFY_REFUSALS; i++)
        if (strcmp(r->seen[i], key) == 0)
            return;
    memcpy(r->seen[r->next++ % VERIFY_REFUSALS], key, sizeof key);
    const char *plan = permit != NULL && permit->plan != NULL ? permit->plan : "";
    const char *action = permit != NULL && permit->action != NULL ? permit->action : "";
    effect_audit(s, event, "{s:s, s:s, s:s, s:s, s:s, s:s}", "plan", plan, "action", action,
                 "permit", id, "from", from, "code", err_name(err->code), "reason", err->msg);
}

void verify_ask(struct step *s, enum owner owner, const char *host, Skein__Request *request,
                uint64_t *token)
{
    if (*token == 0) {
        *token = effect_request(s, owner, host, request);
        return;
    }
    request->has_id = 1;
    request->id = *token;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_REQUEST;
    frame.request = request;
    effect_send(s, host, &frame);
}
