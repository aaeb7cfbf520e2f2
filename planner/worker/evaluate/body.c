/* evaluate/body.c - the plan's body, with what was refused. */
#include <stdio.h>

#include "planner/core/plan/plan_doc.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/speed_limit.h"
#include "planner/worker/api/tzdata.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/json_read.h"

#define RULES_NAMED 3 /* maximum number of rules named in a plan's reason */

static struct planner_refusal policy_refusal(int vm, int host, const char *code,
                                             const char *message)
{
    struct planner_refusal x = {
        .vm = vm, .host = host, .why = {.code = FIT_POLICY, .amount = QUANTITY_UNKNOWN}};
    snprintf(x.code, sizeof x.code, "%s", code);
    snprintf(x.why.message, sizeof x.why.message, "%s", message);
    return x;
}

/* These pairs, as far as their VMs stay and nothing is said of them yet. */
static void add_refused(struct evaluation *e, const struct pair *pairs, size_t n)
{
    struct planner_result *r = e->result;
    if (n == 0)
        return;
    r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + n, sizeof *r->refusals);
    _cleanup_(freep) bool *moves = xcalloc((size_t)e->model->n_vms, sizeof *moves);
    for (int i = 0; i < r->n_actions; i++)
        if (is_move(&r->actions[i]))
            moves[r->actions[i].vm] = true;
    for (int i = 0; i < r->n_refusals; i++) /* the search has said it of these */
        if (r->refusals[i].vm != MODEL_NONE)
            moves[r->refusals[i].vm] = true;
    for (size_t i = 0; i < n; i++) {
        const struct pair *p = &pairs[i];
        bool emptied = r->before[p->host].vms > 0 && r->after[p->host].vms == 0;
        if (moves[p->vm] || emptied) /* it was refused in a plan that was given up */
            continue;
        moves[p->vm] = true; /* its first refusal is that of the move that was planned */
        r->refusals[r->n_refusals++] =
            policy_refusal(p->vm, p->host, p->verdict.code, p->verdict.message);
    }
}

/* No advice to make room on a host, or to offer it, that the policy refused as a whole. */
static void drop_vain_advice(struct planner_result *r, const struct api_refusal *said, int n)
{
    for (int i = 0; i < r->n_refusals; i++)
        for (int k = 0; k < n; k++) {
            struct planner_refusal *x = &r->refusals[i];
            if (said[k].host == MODEL_NONE || said[k].vm != MODEL_NONE || x->vm == MODEL_NONE ||
                x->nearest != said[k].host)
                continue;
            x->why.relax[0] = '\0';
            x->why.unit = x->why.subject = NULL;
            x->why.amount = QUANTITY_UNKNOWN;
        }
}

/* What the policy said with c:refuse() stands before what the search found. */
static void add_refusals(struct evaluation *e)
{
    int n;
    const struct api_refusal *said = api_refusals(e->api, &n);
    struct planner_result *r = e->result;
    add_refused(e, e->refused, e->n_refused);
    add_refused(e, e->guarded, (size_t)e->n_guarded);
    if (n == 0)
        return;
    drop_vain_advice(r, said, n);
    r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + (size_t)n, sizeof *r->refusals);
    memmove(r->refusals + n, r->refusals, (size_t)r->n_refusals * sizeof *r->refusals);
    for (int i = 0; i < n; i++)
        r->refusals[i] = policy_refusal(said[i].vm, said[i].host, said[i].code, said[i].message);
    r->n_refusals += n;
}

/* What a guard refused may be why nothing was found. */
static void name_guard(struct evaluation *e)
{
    struct planner_result *r = e->result;
    if (e->n_guarded == 0 || strstr(r->reason, " guards: ") != NULL)
        return;
    sandbox_text(r->reason, sizeof r->reason, "%s (%s)", r->reason, e->guarded[0].verdict.message);
}

/* A host that the objective wants awake, and that cannot be woken; NULL: none. */
static const struct model_host *unwakeable(const struct evaluation *e)
{
    for (int i = 0; e->objective.wake != NULL && i < e->model->n_hosts; i++) {
        const struct model_host *h = &e->model->hosts[i];
        if (e->objective.wake[i] && h->state == HOST_STANDBY && h->can_wake != TRI_YES)
            return h;
    }
    return NULL;
}

#define UNWAKEABLE                                                                                 \
    "%s is not woken: it has not passed a wake test (power.can_wake); power it on manually"

/* Why nothing is proposed although the trigger says that something should be. */
static void explain_nothing(struct evaluation *e)
{
    struct planner_result *r = e->result;
    if (r->n_actions > 0 || !e->triggered)
        return;
    /* If filter and score calls were skipped, the search may have missed a useful migration. */
    if (e->policy.pairs_not_asked > 0)
        sandbox_text(r->reason, sizeof r->reason,
                     "the search found no migration before it reached the limit of calls to filter "
                     "and score; raise policies.deadline_ms");
    if (unwakeable(e) != NULL)
        sandbox_text(r->reason, sizeof r->reason, UNWAKEABLE, unwakeable(e)->name);
    name_guard(e);
    int first = MIN((int)strlen(e->reason), 150), rest = 240 - first; /* of FIT_TEXT_MAX */
    sandbox_text(r->reason, sizeof r->reason, "%.*s; no moves: %.*s", first, e->reason, rest,
                 r->reason);
}

/* The core cuts texts to fit, perhaps within a character, which JSON does not hold. */
static void repair_texts(struct planner_result *r)
{
    sandbox_repair_text(r->reason);
    for (int i = 0; i < r->n_actions; i++) {
        sandbox_repair_text(r->actions[i].reason);
        for (int k = 0; k < r->actions[i].n_alternatives; k++)
            sandbox_repair_text(r->actions[i].alternatives[k].message);
    }
    for (int i = 0; i < r->n_refusals; i++) {
        sandbox_repair_text(r->refusals[i].why.message);
        sandbox_repair_text(r->refusals[i].why.relax);
    }
}

/* What is about the whole plan comes first. */
static void refuse_all(struct planner_result *r, const struct fit_refusal *why)
{
    r->refusals = xrealloc(r->refusals, (size_t)r->n_refusals + 1, sizeof *r->refusals);
    memmove(r->refusals + 1, r->refusals, (size_t)r->n_refusals++ * sizeof *r->refusals);
    r->refusals[0] = (struct planner_refusal){.vm = MODEL_NONE, .host = MODEL_NONE, .why = *why};
    snprintf(r->refusals[0].code, sizeof r->refusals[0].code, "%s", fit_code_name(why->code));
}

/* Does the plan take a VM off an urgent host, in a class that has an hourly bound? */
static bool is_urgent(const struct evaluation *e)
{
    const struct planner_result *r = e->result;
    if (e->objective.urgent == NULL || policy_overrides_holds(&e->policy))
        return false;
    for (int i = 0; i < r->n_actions; i++)
        if (is_move(&r->actions[i]) && e->objective.urgent[r->actions[i].from])
            return true;
    return false;
}

static bool copies_disks(const struct planner_result *r)
{
    for (int i = 0; i < r->n_actions; i++)
        if (is_move(&r->actions[i]) && r->actions[i].how.storage != MIGRATE_STORAGE_NONE)
            return true;
    return false;
}

void evaluation_add_refusals_and_explanations(struct evaluation *e)
{
    struct fit_refusal why;
    add_refusals(e);
    if (e->triggered && e->unguarded[0] != '\0') {
        fit_refuse(&why, FIT_GUARD_BROKEN, "%s", e->unguarded);
        refuse_all(e->result, &why);
    }
    if (e->triggered && (e->limited || e->allowance.left == 0)) {
        allowance_say(&e->allowance, &e->policy, &why);
        refuse_all(e->result, &why);
    }
    repair_texts(e->result);
    explain_nothing(e);
}

/* Adds the names of the repaired rules to the plan's reason, as only the planner knows them. */
static void name_repaired_rules(json_t *body)
{
    _cleanup_(buf_done) struct buf names = {0};
    size_t n = 0;
    JSON_EACH (change, json_at(body, "predicted.rules")) {
        const char *effect = text_of(change, "effect");
        if (strcmp(effect, "repairs") != 0 && strcmp(effect, "improves") != 0)
            continue;
        if (n++ < RULES_NAMED)
            buf_addf(&names, "%s%s", n > 1 ? ", " : "", text_of(change, "rule"));
    }
    if (n > RULES_NAMED)
        buf_addf(&names, " and %zu more", n - RULES_NAMED);
    char reason[FIT_TEXT_MAX];
    sandbox_text(reason, sizeof reason, "%s: repairs %s", text_of(body, "reason"),
                 n > 0 ? names.data : "");
    if (n > 0)
        json_object_set_new(body, "reason", json_string(reason));
}

json_t *evaluation_describe_operation(const struct evaluation *e,
                                      const struct planner_result *whole)
{
    json_t *hosts = json_array();
    json_int_t migrations = 0, mib = 0;
    for (int i = 0; i < e->n_sources; i++)
        json_array_append_new(hosts, json_string(e->model->hosts[e->sources[i]].name));
    for (int i = 0; i < whole->n_actions; i++) {
        if (!is_move(&whole->actions[i]))
            continue;
        migrations++;
        mib = sat_add(mib, whole->actions[i].estimate.mib);
    }
    return json_pack("{s:o, s:I, s:I, s:I}", "hosts", hosts, "makespan_ms",
                     (json_int_t)whole->makespan_ms, "migrations", migrations, "mib", mib);
}

int evaluation_body(struct evaluation *e, json_t **ret, struct err *err)
{
    evaluation_add_refusals_and_explanations(e);
    struct plan_origin origin = {.policy_name = e->policy.name,
                                 .policy_digest = e->policy.digest,
                                 .tzdata = tzdata_version_used(),
                                 .class = e->policy.class,
                                 .reason = e->reason,
                                 .seed = e->seed,
                                 .approvals = e->approvals};
    int rc = plan_body_new(e->model, e->result, &origin, ret, err);
    if (rc == 0 && e->policy.goal == PLANNER_ENFORCE)
        name_repaired_rules(*ret);
    if (rc == 0 && is_urgent(e)) /* the leader does not hold it back for the hourly bound */
        json_object_set_new(*ret, "urgent", json_true());
    /* The hosts apply storage.local themselves, and do not know the policy's goal. */
    if (rc == 0 && e->model->saves_power && copies_disks(e->result))
        json_object_set_new(*ret, "saves_power", json_true());
    if (rc == 0 && e->model->policy_copies && copies_disks(e->result))
        json_object_set_new(*ret, "policy_copies", json_true());
    if (rc == 0 && e->operation != NULL)
        json_object_set(*ret, "operation", e->operation);
    if (rc == 0 && e->objective.is_emergency)
        json_object_set_new(*ret, "emergency", json_true());
    if (rc == 0 && (e->objective.stop != NULL || e->objective.start != NULL))
        json_object_set_new(*ret, "vm_power", json_true());
    return rc;
}

json_t *clean_json(const char *text)
{
    _cleanup_(freep) char *clean = sandbox_clean_text(text, strlen(text));
    return json_string(clean);
}

json_t *error_answer(const struct err *err)
{
    return json_pack("{s:{s:s, s:o}}", "error", "code", err_name(err->code), "message",
                     clean_json(err->msg));
}

/* "hosts[3].cpu: unknown key": what is said, without where. */
static const char *gist(const char *warning)
{
    const char *colon = strstr(warning, ": ");
    return colon != NULL ? colon : warning;
}

/* What is said of many hosts or VMs alike is said once. */
static json_t *snapshot_warnings(const struct model *m)
{
    json_t *list = json_array();
    for (int i = 0; i < m->n_warnings; i++) {
        int before = 0, behind = 0;
        for (int k = 0; k < m->n_warnings && before == 0; k++)
            if (k != i && strcmp(gist(m->warnings[k]), gist(m->warnings[i])) == 0)
                *(k < i ? &before : &behind) += 1;
        if (before > 0)
            continue;
        _cleanup_(freep) char *s = sandbox_clean_text(m->warnings[i], strlen(m->warnings[i]));
        json_array_append_new(list, behind == 0
                                        ? json_string(s)
                                        : json_sprintf("%s (and %d more like it)", s, behind));
    }
    return list;
}

/* Hosts that packing leaves empty, and of which nobody has said that they may sleep and can wake.
 */
static void warn_of_sleepless(const struct evaluation *e, json_t *list)
{
    const struct model_host *first = NULL;
    int n = 0;
    if (e->objective.goal != PLANNER_CONSOLIDATE || !e->triggered || e->result == NULL)
        return;
    for (int i = 0; i < e->model->n_hosts; i++) {
        const struct model_host *h = &e->model->hosts[i];
        if (h->state == HOST_UP && e->result->after[i].vms == 0 && h->standby_allowed != TRI_NO &&
            h->can_wake != TRI_NO && (h->standby_allowed != TRI_YES || h->can_wake != TRI_YES)) {
            first = first != NULL ? first : h;
            n++;
        }
    }
    if (first == NULL)
        return;
    char text[SANDBOX_TEXT_MAX];
    sandbox_text(
        text, sizeof text,
        "%s%s will be empty but not enter standby, because the snapshot does not set power.%s",
        first->name, n > 1 ? " and others" : "",
        first->standby_allowed != TRI_YES ? "standby_allowed" : "can_wake");
    json_array_append_new(list, json_string(text));
}

/* Guests that write faster than the policy's `migration` lets their moves send. */
static void warn_of_endless(const struct evaluation *e, json_t *list)
{
    if (e->result == NULL || !e->policy.has[HOOK_MIGRATION])
        return;
    for (int i = 0; i < e->result->n_actions; i++) {
        const struct planner_action *a = &e->result->actions[i];
        char text[SANDBOX_TEXT_MAX];
        if (!is_move(a) || predict_converges(e->model, a, 1))
            continue;
        sandbox_text(
            text, sizeof text,
            "%s writes memory too fast for a migration at up to %u MiB/s with a downtime of %u "
            "ms: %s; raise these limits, or allow post-copy",
            vm_label(&e->model->vms[a->vm]),
            speed_lower_limit(a->how.bandwidth_mib_s, speed_link_mib_s(e->model, a->from, a->to)),
            a->how.downtime_ms,
            a->how.auto_converge
                ? "the migration can finish only if auto-converge throttles the guest"
                : "the migration may never finish");
        json_array_append_new(list, json_string(text));
    }
}

json_t *evaluation_warnings(const struct evaluation *e)
{
    char text[SANDBOX_TEXT_MAX];
    json_t *list = snapshot_warnings(e->model);
    warn_of_sleepless(e, list);
    warn_of_endless(e, list);
    if (unwakeable(e) != NULL) {
        sandbox_text(text, sizeof text, UNWAKEABLE, unwakeable(e)->name);
        json_array_append_new(list, json_string(text));
    }
    if (e->objective.zero_moves) {
        sandbox_text(text, sizeof text,
                     "%s: max_moves = 0 means no limit; to make no moves, return {} from `sources`",
                     e->req->policy_name);
        json_array_append_new(list, json_string(text));
    }
    if (e->hooks.beyond != 0) {
        sandbox_text(text, sizeof text,
                     "%s: score returned %.6g: scores are clamped to the range 0 to 100",
                     e->req->policy_name, e->hooks.beyond);
        json_array_append_new(list, json_string(text));
    }
    return list;
}
