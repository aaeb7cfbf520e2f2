/* agent_effects.c - effects out: the hands of the performer. */
#include "agent/core/state/state.h"
#include "agent/io/base/background.h"
#include "agent/io/consensus/voter_groups.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/api/agent_places.h"
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/host/agent_start_gate.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/effects/evaluate.h"
#include "agent/io/effects/jobs.h"
#include "agent/io/effects/performer.h"
#include "agent/io/effects/recorder.h"
#include "agent/io/http/http.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

static void do_send(struct agent *a, struct effect *e)
{
    struct err err = {0};
    int rc = e->gossip ? transport_send(mesh_get_transport(a->mesh), e->key, e->data, e->len, &err)
                       : mesh_send_soon(a->mesh, e->key, e->data, e->len, &err);
    if (rc < 0)
        log_debug("nothing sent to %s: %s", e->key, err.msg);
}

struct proposal {
    struct agent *agent;
    uint64_t token;
};

static void proposed(void *arg, uint64_t index, const struct err *err)
{
    _cleanup_(freep) struct proposal *p = arg;
    struct event event = {.kind = EVENT_PROPOSED, .token = p->token, .index = index};
    if (err != NULL)
        event.err = *err;
    agent_step(p->agent, &event);
}

/* A proposal that is refused at once is answered from the loop, like the others. */
struct refusal {
    struct proposal *proposal;
    struct err err;
    uv_timer_t timer;
};

static void refusal_due(uv_timer_t *timer)
{
    struct refusal *r = timer->data;
    proposed(r->proposal, 0, &r->err);
    uv_close((uv_handle_t *)timer, background_free_handle_data);
}

static void do_propose(struct agent *a, struct effect *e)
{
    struct err err = {0};
    struct proposal *p = xcalloc(1, sizeof *p);
    *p = (struct proposal){a, e->token};
    if (a->council == NULL)
        err_set(&err, ERR_NOT_LEADER, "%s is not a voter yet", a->config->host);
    else if (voter_groups_propose(a->council, e->data, e->len, proposed, p, &err) >= 0)
        return;
    struct refusal *r = xcalloc(1, sizeof *r);
    r->proposal = p;
    r->err = err;
    uv_timer_init(&a->loop, &r->timer);
    r->timer.data = r;
    uv_timer_start(&r->timer, refusal_due, 0, 0);
}

static void do_answer(struct agent *a, struct effect *e)
{
    if (!gate_socket_answered(a->gate_socket, e->token, e->data, e->len) &&
        !agent_issuer_answered(a, e->token, e->status, e->data, e->len) &&
        !places_answered(a->places, e->token, e->status, e->data, e->len))
        http_answer(a->http, e->token, e->status, e->data, e->len);
}

/* Returns the stored command that skein-hostd may require for the job, or NULL. */
static const Skein__Vote *find_evidence(const struct agent *a, const struct hv_job *job)
{
    if (job->action != NULL && job->move.how.plain) {
        Skein__Hold *const *exceptions;
        size_t n = admin_exceptions(state_admin(node_state(a->node)), &exceptions);
        const Skein__Hold *exception = FIND_POINTER_BY_TEXT(exceptions, n, uuid, job->move.uuid);
        return exception != NULL ? exception->vote : NULL;
    }
    if (job->action != NULL || job->kind == HV_FENCE || job->kind == HV_FORGET)
        return node_get_ha_enable_command(a->node);
    return NULL;
}

static void do_job(struct agent *a, struct effect *e)
{
    const Skein__Vote *evidence = hostd_is_connected() ? find_evidence(a, e->job) : NULL;
    if (evidence != NULL && e->job->command == NULL)
        hv_job_attach_signed_command(e->job, &evidence->envelope, (msec)evidence->at_ms);
    jobs_submit(a->jobs, e->job);
}

static void do_evaluate(struct agent *a, struct effect *e)
{
    const struct evaluation *question = e->evaluation;
    if (question->snapshot != NULL && !question->is_trial && question->request == NULL &&
        question->validate == NULL) {
        recorder_offer(a->recorder, (msec)uv_now(&a->loop), clock_wall(), question->snapshot,
                       question->snapshot_len);
        agent_archive_offer_snapshot(a, question->snapshot, question->snapshot_len);
    }
    evaluator_run(a->evaluator, e->token, TAKE_PTR(e->evaluation));
}

static void do_voters(struct agent *a, const struct effect *e)
{
    struct err err = {0};
    Skein__VoterGroups *said = NULL;
    if (a->council == NULL)
        return;
    if (e->data == NULL)
        voter_groups_begin_anew(a->council);
    else if (voter_history_unpack(e->data, e->len, &said, &err) < 0)
        log_err(&err, "voters");
    else
        voter_groups_hear(a->council, said);
    voter_history_free(said);
}

/* What is audited is what people want to see in the log: "move.started plan=... vm=...". */
static void do_audited(struct agent *a, const json_t *record)
{
    _cleanup_(buf_done) struct buf line = {0};
    agent_audit_recorded(a->audit, record);
    JSON_EACH_MEMBER (key, value, record) {
        bool shown_otherwise = strcmp(key, "event") == 0 || strcmp(key, "at") == 0 ||
                               strcmp(key, "host") == 0 || strcmp(key, "digest") == 0;
        if (shown_otherwise || json_is_null(value))
            continue;
        _cleanup_(freep) char *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
        buf_addf(&line, " %s=%s", key, text != NULL ? text : "?");
    }
    log_info("%s%s", text_at(record, "event"), line.len > 0 ? line.data : "");
}

static void perform(void *arg, struct effect *e)
{
    struct agent *a = arg;
    struct err err = {0};
    switch (e->kind) {
    case EFFECT_SEND:
        do_send(a, e);
        break;
    case EFFECT_DIAL:
        if (transport_dial(mesh_get_transport(a->mesh), e->key, &err) < 0)
            log_err(&err, "mesh");
        break;
    case EFFECT_UNDIAL:
        transport_undial(mesh_get_transport(a->mesh), e->key);
        break;
    case EFFECT_CLOSE:
        transport_close(mesh_get_transport(a->mesh), e->key, "the connection is no longer needed");
        break;
    case EFFECT_PROPOSE:
        do_propose(a, e);
        break;
    case EFFECT_ANSWER:
        do_answer(a, e);
        break;
    case EFFECT_JOB:
        do_job(a, e);
        break;
    case EFFECT_EVALUATE:
        do_evaluate(a, e);
        break;
    case EFFECT_VOTERS:
        do_voters(a, e);
        break;
    case EFFECT_YIELD:
        if (a->council != NULL && voter_groups_transfer(a->council, e->key, &err) < 0)
            log_debug("cannot transfer leadership to %s: %s", e->key, err.msg);
        break;
    case EFFECT_ROLL:
        agent_roll_asked(a, e->key, (const struct roll_task *)(const void *)e->data,
                         e->data + sizeof(struct roll_task), e->len - sizeof(struct roll_task));
        break;
    case EFFECT_NOTICE:
        log_info("%s", e->key);
        break;
    case EFFECT_TRACE:
        log_debug("%s", e->key);
        break;
    case EFFECT_AUDIT:
        do_audited(a, e->record);
        break;
    case EFFECT_JOURNAL: /* on the disk already */
    case EFFECT_SNAPSHOT:
        break;
    }
}

static void open_recorder(struct agent *a)
{
    _cleanup_(freep) char *directory = xasprintf("%s/recorded", a->config->state_dir);
    struct recorder_conf conf = {
        .directory = directory,
        .every = (msec)a->config->record_every_s * 1000,
        .bytes_max = (uint64_t)a->config->record_max_mib << 20,
        .age_max = (msec)a->config->record_days * 86400000,
    };
    a->recorder = recorder_new(&conf);
}

void agent_open_performer(struct agent *a)
{
    const struct performer_hands hands = {a, perform, agent_store_failed};
    open_recorder(a);
    a->performer = performer_new(a->store, &hands);
}
