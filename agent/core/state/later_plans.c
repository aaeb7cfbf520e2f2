#include "agent/core/state/later_plans.h"

#include "agent/core/state/state_priv.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/plan_classes.h"

static bool has_vote(const struct plan *p, const Skein__Vote *vote)
{
    for (size_t i = 0; i < p->n_votes; i++) {
        const ProtobufCBinaryData *envelope = &p->votes[i]->envelope;
        if (envelope->len == vote->envelope.len &&
            memcmp(envelope->data, vote->envelope.data, envelope->len) == 0)
            return true;
    }
    return false;
}

/* Cancelling, rejecting or rolling back any of an approval's plans ends that approval. So does a
 * plan in which nothing has succeeded. */
static bool was_stopped(const struct state *st, const Skein__Vote *vote)
{
    FOR_EACH_PLAN (p, st) {
        const struct plan *undone = state_find_plan(st, plan_rolls_back(p));
        if (undone != NULL && has_vote(undone, vote))
            return true;
        if (!has_vote(p, vote))
            continue;
        if (p->state == SKEIN__PLAN_STATE__PLAN_FAILED ||
            FIND_POINTER_BY_TEXT(p->votes, p->n_votes, verdict, gate_verb_name(GATE_CANCEL)) !=
                NULL ||
            FIND_POINTER_BY_TEXT(p->votes, p->n_votes, verdict, gate_verb_name(GATE_REJECT)) !=
                NULL)
            return true;
    }
    return false;
}

/* A drain or a restore that was ordered after the approval is another operation. */
static bool is_same_operation(const struct state *st, const struct later_plans *scope,
                              const struct plan *p, const Skein__Vote *vote)
{
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const struct plan_move *m = &p->body->moves[i];
        const Skein__HostAdmin *order = admin_host(st->admin, later_plans_get_host(scope, m));
        if (m->type == PLAN_MIGRATE && (order == NULL || order->since_ms > vote->at_ms))
            return false;
    }
    return true;
}

static bool extends_to(const struct state *st, const Skein__Vote *vote, const struct plan *p,
                       msec wall)
{
    if (!vote->has_command || strcmp(vote->verdict, gate_verb_name(GATE_APPROVE)) != 0 ||
        (msec)vote->expires_at_ms <= wall || has_vote(p, vote))
        return false;
    _cleanup_json_ json_t *member =
        json_loadb((const char *)vote->command.data, vote->command.len, 0, NULL);
    struct later_plans scope;
    struct err err;
    return later_plans_read(member, &scope, &err) == 0 && later_plans_cover(&scope, p->body) &&
           is_same_operation(st, &scope, p, vote) && !was_stopped(st, vote);
}

static const Skein__Vote *find_approval(const struct state *st, const struct plan *earlier,
                                        const struct plan *p, msec wall)
{
    bool has_run = earlier->state == SKEIN__PLAN_STATE__PLAN_SUCCEEDED ||
                   earlier->state == SKEIN__PLAN_STATE__PLAN_PARTIAL;
    if (!has_run || !plan_state_waits(p->state) || p->n_votes >= GATE_VOTES_MAX - 1 ||
        strcmp(earlier->body->policy_digest, p->body->policy_digest) != 0)
        return NULL;
    for (size_t i = 0; i < earlier->n_votes; i++)
        if (extends_to(st, earlier->votes[i], p, wall))
            return earlier->votes[i];
    return NULL;
}

const struct plan *state_find_plan_with_approval_for(const struct state *st, const struct plan *p,
                                                     msec wall)
{
    FOR_EACH_PLAN_NEWEST_FIRST (earlier, st)
        if (find_approval(st, earlier, p, wall) != NULL)
            return earlier;
    return NULL;
}

json_t *state_describe_return(const struct state *st, const struct plan *p)
{
    if (strcmp(p->body->class, "restore") != 0)
        return NULL;
    const Skein__HostAdmin *home = admin_host(st->admin, p->body->moves[p->body->n_moves - 1].to);
    if (home == NULL || home->state != SKEIN__HOST_STATE__HOST_UP)
        return NULL;
    _cleanup_json_ json_t *hosts = json_array();
    size_t n_vms = 0;
    Skein__HostAdmin *const *all_hosts = NULL;
    size_t n_all_hosts = admin_hosts(st->admin, &all_hosts);
    for (size_t i = 0; i < n_all_hosts; i++) {
        Skein__HostAdmin *host = all_hosts[i];
        if (host->n_departures == 0 || host->vote == NULL ||
            !codec_equal(&host->vote->base, &home->vote->base))
            continue;
        json_array_append_new(hosts, json_string(host->host));
        n_vms += host->n_departures;
    }
    if (json_array_size(hosts) <= 1 && n_vms <= PLAN_RETURN_MOVES_MAX)
        return NULL;
    return json_pack("{s:O, s:I, s:I}", "hosts", hosts, "migrations", (json_int_t)n_vms, "plans",
                     (json_int_t)((n_vms + p->body->n_moves - 1) / p->body->n_moves));
}

int state_extend_approval(struct state *st, const struct plan *earlier, const char *plan,
                          struct err *err)
{
    struct plan *p;
    struct err incomplete;
    if (state_need_plan(st, plan, &p, err) < 0)
        return -(int)err->code;
    const Skein__Vote *approval = find_approval(st, earlier, p, st->last.at);
    if (approval == NULL)
        return err_set(err, ERR_DENIED, "no approval of plan %s covers plan %s", earlier->body->id,
                       p->body->id);
    Skein__Vote *copy = CODEC_COPY(approval);
    copy->rollback = 0; /* it was signed for one digest */
    state_add_vote(p, copy);
    st->last.kind = STATE_APPROVAL;
    st->last.verb = GATE_APPROVE;
    st->last.from = st->last.to = p->state;
    set_text(st->last.plan, sizeof st->last.plan, p->body->id);
    set_text(st->last.who, sizeof st->last.who, copy->person);
    snprintf(st->last.reason, sizeof st->last.reason, "included in the approval of plan %s",
             earlier->body->id);
    if (state_judge(st, p, st->last.at, &incomplete) == 0)
        state_set(st, p, SKEIN__PLAN_STATE__PLAN_APPROVED, st->last.reason);
    return 0;
}
