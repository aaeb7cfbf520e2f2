#include "agent/core/permits/standby_approval.h"

#include "agent/core/permits/verify.h"
#include "proto/base/texts.h"
#include "proto/plan_classes.h"

int standby_approval_check_rules(const struct step *s, struct err *err)
{
    const struct gate_rules *rules = trust_gates(s->conf->trust);
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *rule = &rules->rules[i];
        if (rule->classes != NULL && gate_rule_names_class(rule, PLAN_CLASS_WAKE))
            return err_set(err, ERR_DENIED, "the approval rule %s restricts wake-ups", rule->name);
    }
    return 0;
}

int standby_approval_verify(const struct step *s, const Skein__StartAction *action,
                            const char *host, struct err *err)
{
    if (action == NULL || action->permit == NULL)
        return err_set(err, ERR_DENIED, "the job has no approved standby");
    if (standby_approval_check_rules(s, err) < 0)
        return -(int)err->code;

    /* A standby outlasts its approval. The settings list the standing orders that have been revoked
     * since, and revoking an order must not keep a host off. */
    struct node_conf conf = *s->conf;
    struct step then = *s;
    conf.settings = NULL;
    then.conf = &conf;
    then.now.wall = (msec)MIN(action->permit->issued_at_ms, (uint64_t)TIME_MAX);

    _cleanup_(plan_body_freep) struct plan_body *body = NULL;
    const struct plan_move *move;
    const struct verify_facts known = {.signatures_only = true};
    if (verify_signed_action(&then, &action->body, action->approvals, action->n_approvals,
                             action->permit, &known, NULL, &body, &move, err) < 0)
        return -(int)err->code;
    if (move->type != PLAN_STANDBY || !text_is(move->to, host))
        return err_set(err, ERR_DENIED, "action %s of plan %s is not a standby of %s", move->id,
                       body->id, host);
    return 0;
}
