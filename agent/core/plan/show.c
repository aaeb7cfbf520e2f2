/* plan/show.c - a plan as JSON: the document, the line of a list, the report. */
#include "agent/core/base/hv.h"
#include "agent/core/base/trust.h"
#include "agent/core/plan/failure.h"
#include "agent/core/plan/origin.h"
#include "agent/core/plan/plan.h"
#include "planner/core/model/rekey.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static json_t *text_json(const char *text)
{
    return text != NULL && text[0] != '\0' ? json_string(text) : json_null();
}

static const char *role_name(unsigned roles)
{
    return (roles & TRUST_ADMIN) != 0      ? "admin"
           : (roles & TRUST_APPROVER) != 0 ? "approver"
           : (roles & TRUST_OPERATOR) != 0 ? "operator"
                                           : "viewer";
}

static json_t *vote_json(const Skein__Vote *v)
{
    return json_pack("{s:s, s:s, s:s, s:o, s:o, s:o, s:o}", "person", v->person, "role",
                     role_name(v->roles), "verdict", v->verdict, "at", canon_time(v->at_ms),
                     "expires_at", canon_time(v->expires_at_ms), "reason", text_json(v->reason),
                     "ticket", text_json(v->ticket));
}

json_t *plan_signer(const Skein__Vote *v)
{
    _cleanup_json_ json_t *envelope =
        json_loadb((const char *)v->envelope.data, v->envelope.len, 0, NULL);
    json_t *certificate = json_object_get(envelope, "certificate");
    return certificate != NULL ? json_incref(certificate) : json_null();
}

static json_t *votes_json(const struct plan *p, const char *verdict)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->n_votes; i++)
        if (verdict == NULL || strcmp(p->votes[i]->verdict, verdict) == 0)
            json_array_append_new(list, vote_json(p->votes[i]));
    return list;
}

/* What came of one action: measured figures are null until they are known. */
static json_t *result_json(const struct plan_item *i)
{
    const Skein__ActionReport none = SKEIN__ACTION_REPORT__INIT;
    const Skein__ActionReport *r = i->report != NULL ? i->report : &none;
    json_t *o =
        json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:o, s:o}", "action", i->move->id, "state",
                  plan_action_name(plan_item_state(i)), "code", text_json(r->code), "message",
                  text_json(r->message), "reporter", text_json(r->reporter), "evidence",
                  text_json(r->evidence), "started_at", canon_time(r->started_at_ms), "ended_at",
                  plan_action_ended(plan_item_state(i)) ? canon_time(r->ended_at_ms) : json_null());
    json_object_set_new(o, "downtime_ms",
                        r->has_downtime_ms ? json_integer(r->downtime_ms) : json_null());
    json_object_set_new(o, "transferred_mib",
                        r->has_transferred_mib ? json_integer((json_int_t)r->transferred_mib)
                                               : json_null());
    if (r->has_saved_mib)
        json_object_set_new(o, "saved_mib", json_integer(sat_signed(r->saved_mib)));
    bool measured = r->started_at_ms != 0 && r->ended_at_ms >= r->started_at_ms &&
                    plan_action_ended(plan_item_state(i));
    json_object_set_new(o, "duration_ms",
                        measured ? json_integer((json_int_t)(r->ended_at_ms - r->started_at_ms))
                                 : json_null());
    return o;
}

static json_t *results_json(const struct plan *p)
{
    json_t *list = json_array();
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (p->items[i].report != NULL || p->items[i].permit != NULL)
            json_array_append_new(list, result_json(&p->items[i]));
    return list;
}

static json_t *health_json(const struct plan *p)
{
    const char *text = p->put->health;
    json_t *health = text != NULL ? json_loads(text, JSON_REJECT_DUPLICATES, NULL) : NULL;
    return health != NULL ? health : json_null();
}

static void set_life(const struct plan *p, json_t *o)
{
    json_object_set_new(o, "id", json_string(p->body->id));
    json_object_set_new(o, "state", json_string(plan_state_name(p->state)));
    json_object_set_new(o, "state_reason", text_json(p->reason));
    json_object_set_new(o, "author", text_json(p->put->author));
    json_put_string(o, "rolls_back", plan_rolls_back(p));
    json_object_set_new(o, "origins", plan_origins_json(p));
    json_object_set_new(o, "made_at", canon_time((uint64_t)p->made_at));
    json_object_set_new(o, "changed_at", canon_time((uint64_t)p->changed_at));
    json_object_set_new(o, "expires_at", canon_time(p->put->expires_at_ms));
    json_object_set_new(o, "made_in_term", json_integer((json_int_t)p->made_in_term));
}

json_t *plan_doc(const struct plan *p)
{
    json_t *body = NULL;
    struct err err;
    const char *bytes = (const char *)p->put->body.data;
    REQUIRE(canon_parse(bytes, p->put->body.len, "plan", &body, &err) == 0); /* parsed before */
    json_t *votes = votes_json(p, NULL);
    JSON_EACH_AT (i, vote, votes) /* so that a client can see which CA issued each certificate */
        json_object_set_new(vote, "certificate", plan_signer(p->votes[i]));
    json_t *o = json_pack("{s:s, s:s, s:o, s:o, s:o, s:o}", "schema", PLAN_SCHEMA, "digest",
                          p->body->digest, "body", body, "approvals", votes, "results",
                          results_json(p), "health", health_json(p));
    set_life(p, o);
    return o;
}

static void set_counts(const struct plan *p, json_t *o)
{
    static const struct {
        const char *key;
        Skein__ActionState state;
    } counts[] = {
        {"succeeded", SKEIN__ACTION_STATE__ACTION_SUCCEEDED},
        {"failed", SKEIN__ACTION_STATE__ACTION_FAILED},
        {"skipped", SKEIN__ACTION_STATE__ACTION_SKIPPED},
        {"cancelled", SKEIN__ACTION_STATE__ACTION_CANCELLED},
        {"unknown", SKEIN__ACTION_STATE__ACTION_UNKNOWN},
        {"needs_operator", SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR},
    };

    json_object_set_new(o, "actions", json_integer((json_int_t)p->body->n_moves));
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        json_put_integer(o, counts[i].key, (json_int_t)plan_count(p, counts[i].state));
}

json_t *plan_summary(const struct plan *p)
{
    json_t *o = json_pack("{s:s, s:s, s:o}", "class", p->body->class, "reason", p->body->reason,
                          "policy", text_json(p->body->policy));
    set_life(p, o);
    set_counts(p, o);
    json_object_set_new(o, "approvals", votes_json(p, "approve"));
    json_object_set_new(o, "vms", plan_vm_names(p));
    return o;
}

/* ---- the report ---- */

static void add_how(struct buf *b, const struct migration_choice *how)
{
    if (migrate_is_postcopy(how->mode)) /* a person switches with virsh migrate-postcopy */
        buf_adds(b, how->mode == MIGRATE_POSTCOPY ? " --postcopy"
                                                  : " --postcopy --postcopy-after-precopy");
    if (how->auto_converge)
        buf_adds(b, " --auto-converge");
    if (how->xbzrle)
        buf_adds(b, " --compressed --comp-methods xbzrle");
    if (how->zstd_level > 0)
        buf_addf(b, " --compressed --comp-methods zstd --comp-zstd-level %u", how->zstd_level);
    if (migration_uses_multifd(how))
        buf_addf(b, " --parallel --parallel-connections %u", MAX(how->parallel, 1u));
    /* virsh cannot copy the files of a shut-off VM. */
    if (how->storage != MIGRATE_STORAGE_NONE && !migration_is_verbatim_copy(how))
        buf_adds(b, how->storage == MIGRATE_STORAGE_ALL ? " --copy-storage-all"
                                                        : " --copy-storage-inc");
    if (how->disks[0] != '\0')
        shell_append_quoted_printf(b, " --migrate-disks %s", how->disks);
}

/* Appends the virsh migrate arguments. virsh's --bandwidth is in MiB/s. */
static void add_migration(struct buf *b, const struct plan_move *m)
{
    _cleanup_(freep) char *to = xasprintf("qemu+tls://%s/system", m->to);
    bool offline = m->how.mode == MIGRATE_OFFLINE;
    buf_adds(b, offline ? " migrate --p2p --offline" : " migrate --live --p2p");
    if (!offline)
        buf_adds(b, m->how.plain ? " --abort-on-error" : " --tls --abort-on-error");
    buf_adds(b, " --persistent --undefinesource");
    if (m->how.rdma) /* the destination's migration.address */
        buf_adds(b, " --migrateuri \"rdma://$ADDRESS\" --listen-address \"$ADDRESS\"");
    add_how(b, &m->how);
    if (m->how.bandwidth_mib_s > 0)
        buf_addf(b, " --bandwidth %u", m->how.bandwidth_mib_s);
    if (m->how.bandwidth_mib_s > 0 && migrate_is_postcopy(m->how.mode))
        buf_addf(b, " --postcopy-bandwidth %u", m->how.bandwidth_mib_s);
    shell_append_quoted_printf(b, " %s", shell_choose_vm_name_or_uuid(m->vm, m->uuid));
    shell_append_quoted_printf(b, " %s", to);
}

/* Adds the equivalent virsh command to an action that does not move the VM to another host. */
static void add_action_in_place(struct buf *b, const struct plan_move *m)
{
    if (m->type == PLAN_COPY_STORAGE)
        buf_adds(b, " blockcopy");
    else if (m->type == PLAN_SUSPEND)
        buf_adds(b, " managedsave --running");
    else
        buf_adds(b, m->type == PLAN_START ? " start" : " shutdown");
    shell_append_quoted_printf(b, " %s", shell_choose_vm_name_or_uuid(m->vm, m->uuid));
    if (m->type == PLAN_COPY_STORAGE)
        shell_append_quoted_printf(b, " %s --dest \"$FILE_IN_POOL\" --transient-job --wait --pivot",
                                   m->how.disks);
}

/* Returns the virsh command that would perform the same action. */
static json_t *virsh_json(const struct plan_move *m)
{
    _cleanup_(buf_done) struct buf b = {0};
    _cleanup_(freep) char *from = xasprintf("qemu+tls://%s/system", m->from);
    shell_append_quoted_printf(&b, "virsh -c %s", from);
    if (plan_move_is_in_place(m))
        add_action_in_place(&b, m);
    else
        add_migration(&b, m);
    return json_string(b.data);
}

/* Cause and remedy beside what failed. */
static json_t *failure_json(const struct plan_item *i)
{
    Skein__ActionState state = plan_item_state(i);
    bool failed = state == SKEIN__ACTION_STATE__ACTION_FAILED ||
                  state == SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR;
    bool invalid = i->report != NULL && text_is(i->report->cause, CAUSE_NO_LONGER_VALID);
    if ((!failed && !invalid) || i->report == NULL)
        return json_null();
    const struct failure *f = failure_of_report(i->report, i->move);
    return json_pack("{s:s, s:s, s:s}", "kind", f->kind, "cause", f->cause, "remedy", f->remedy);
}

/* Predictions are in the time of the hypervisors' world; what was measured is not. */
static msec real_ms(msec estimate, const struct hv_clock *clock)
{
    return clock == NULL || clock->speed_milli == 0
               ? estimate
               : sat_mul(estimate, 1000) / (msec)clock->speed_milli;
}

static json_t *move_json(const struct plan *p, const struct plan_item *i,
                         const struct hv_clock *clock)
{
    struct plan_move performed = *i->move;
    if (i->report != NULL && i->report->parallel > 0)
        rekey_use_connections(&performed.how, i->report->parallel);
    const struct plan_move *m = &performed;
    json_t *o = result_json(i);
    json_object_set_new(o, "type", json_string(plan_action_type_name(m->type)));
    json_object_set_new(o, "vm", json_string(m->vm));
    json_object_set_new(o, "uuid", json_string(m->uuid));
    json_object_set_new(o, "from", json_string(m->previous != NULL ? m->previous : m->from));
    json_object_set_new(o, "to", json_string(m->to));
    json_object_set_new(o, "step", json_integer(m->step));
    json_object_set_new(o, "reason", text_json(m->reason));
    json_object_set_new(o, "mode", json_string(migrate_mode_name(m->how.mode)));
    json_put_integer(o, "parallel", m->how.parallel);
    migration_write(&m->how, o);
    if (m->how.plain)
        json_object_set_new(o, "tls", json_false());
    if (m->how.downtime_ms > 0)
        json_put_integer(o, "downtime_limit_ms", m->how.downtime_ms);
    if (m->map != NULL)
        site_map_write(m->map, o);
    _cleanup_(freep) char *approvers = plan_approvers(p);
    json_object_set_new(o, "approvers", text_json(approvers));
    bool has_virsh = !plan_move_is_power(m) && m->type != PLAN_PREPARE_COPY;
    if (!has_virsh || (i->report != NULL && i->report->holder != NULL))
        json_object_set_new(o, "virsh", json_null()); /* there is none, or it is the manager's */
    else
        json_object_set_new(o, "virsh", virsh_json(m));
    json_object_set_new(o, "failure", failure_json(i));
    if (m->down_since > 0 && plan_item_state(i) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        json_put_integer(o, "outage_ms",
                         MAX((msec)i->report->ended_at_ms - m->down_since, (msec)0));
    json_object_set_new(o, "predicted",
                        json_pack("{s:I, s:I, s:I}", "duration_ms",
                                  (json_int_t)real_ms(m->estimate_ms, clock), "downtime_ms",
                                  (json_int_t)m->estimate_downtime_ms, "transferred_mib",
                                  (json_int_t)m->estimate_mib));
    return o;
}

/* Sums over the moves that were measured; what nobody measured is null. */
struct totals {
    uint64_t started_at, ended_at, downtime_max_ms, mib;
    bool downtime, transferred;
    msec predicted_ms, step_ms; /* of all steps before the one at hand; of it so far */
    unsigned step;
    uint64_t predicted_downtime_max_ms, predicted_mib;
};

static void add_up(struct totals *t, const struct plan_item *i, const struct hv_clock *clock)
{
    const Skein__ActionReport *r = i->report;
    if (i->move->step != t->step) { /* the actions of one step run at once */
        t->predicted_ms = sat_add(t->predicted_ms, t->step_ms);
        t->step_ms = 0;
        t->step = i->move->step;
    }
    t->step_ms = MAX(t->step_ms, real_ms(i->move->estimate_ms, clock));
    t->predicted_downtime_max_ms =
        MAX(t->predicted_downtime_max_ms, (uint64_t)i->move->estimate_downtime_ms);
    t->predicted_mib = (uint64_t)sat_add((int64_t)t->predicted_mib, (int64_t)i->move->estimate_mib);
    if (r == NULL)
        return;
    if (r->started_at_ms != 0 && (t->started_at == 0 || r->started_at_ms < t->started_at))
        t->started_at = r->started_at_ms;
    if (plan_action_ended(r->state))
        t->ended_at = MAX(t->ended_at, r->ended_at_ms);
    if (r->has_downtime_ms) {
        t->downtime = true;
        t->downtime_max_ms = MAX(t->downtime_max_ms, (uint64_t)r->downtime_ms);
    }
    if (r->has_transferred_mib) {
        t->transferred = true;
        t->mib = (uint64_t)sat_add((int64_t)t->mib, sat_signed(r->transferred_mib));
    }
}

static json_t *totals_json(const struct plan *p, const struct totals *t)
{
    bool timed = t->started_at != 0 && t->ended_at >= t->started_at;
    json_t *o = json_pack(
        "{s:o, s:o, s:o, s:{s:I, s:I, s:I}}", "duration_ms",
        timed ? json_integer((json_int_t)(t->ended_at - t->started_at)) : json_null(),
        "downtime_max_ms", t->downtime ? json_integer((json_int_t)t->downtime_max_ms) : json_null(),
        "transferred_mib", t->transferred ? json_integer((json_int_t)t->mib) : json_null(),
        "predicted", "duration_ms", (json_int_t)sat_add(t->predicted_ms, t->step_ms),
        "downtime_max_ms", (json_int_t)t->predicted_downtime_max_ms, "transferred_mib",
        (json_int_t)t->predicted_mib);
    set_counts(p, o);
    return o;
}

json_t *plan_report(const struct plan *p, const struct hv_clock *clock)
{
    struct totals totals = {0};
    json_t *moves = json_array();
    for (size_t i = 0; i < p->body->n_moves; i++) {
        add_up(&totals, &p->items[i], clock);
        json_array_append_new(moves, move_json(p, &p->items[i], clock));
    }
    /* Use the planner's longer prediction if the migrations of a step run one after another. */
    totals.step_ms =
        MAX(totals.step_ms, real_ms(p->body->makespan_ms, clock) - totals.predicted_ms);
    json_t *o = json_pack("{s:s, s:s, s:s, s:o, s:s, s:o, s:o}", "digest", p->body->digest, "class",
                          p->body->class, "why", p->body->reason, "policy",
                          text_json(p->body->policy), "snapshot_digest", p->body->snapshot_digest,
                          "approvals", votes_json(p, NULL), "moves", moves);
    set_life(p, o);
    json_object_set_new(o, "started_at", canon_time(totals.started_at));
    json_object_set_new(o, "ended_at",
                        plan_state_ended(p->state) ? canon_time(totals.ended_at) : json_null());
    json_object_set_new(o, "totals", totals_json(p, &totals));
    return o;
}
