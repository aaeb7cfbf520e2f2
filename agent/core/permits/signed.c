/* signed.c - verifies an action against the signatures of its plan and the approval rules. */
#include <stdio.h>

#include "agent/core/ha/restart.h"
#include "agent/core/orders/tags.h"
#include "agent/core/permits/verify.h"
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

void verify_add_tagged_rules(const struct step *s, struct gate_facts *facts, bool is_vm_unknown,
                             char *names[GATES_MAX])
{
    const struct gate_rules *rules = trust_gates(s->conf->trust);
    const char *host =
        facts->host != NULL && facts->host->host != NULL ? facts->host->host : s->conf->host;
    facts->rules = names;
    for (size_t i = 0; rules != NULL && i < MIN(rules->n, (size_t)GATES_MAX); i++)
        if ((is_vm_unknown || tags_vm_matches(s->conf->settings, &rules->rules[i], facts->vm)) &&
            tags_host_matches(s->conf->settings, &rules->rules[i], host, facts->host))
            names[facts->n_rules++] = rules->rules[i].name;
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

int verify_signed_action(const struct step *s, const ProtobufCBinaryData *body,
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
    verify_add_tagged_rules(s, &facts, false, tagged_rules);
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
    *ret_move = move;
    *ret_body = TAKE_PTR(parsed);
    return 0;
}
