/* agent_forwarded.c - requests that another agent has forwarded because only this host's shell can
 * answer them (agent/core/api/forward.c). They are served like the requests of an HTTP client. */
#include "agent/core/api/api.h"
#include "agent/core/api/peer_query.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/effects/performer.h"
#include "agent/io/http/doctor.h"
#include "agent/io/http/json.h"
#include "agent/io/http/query.h"

static struct forwarded_call *slot_of(struct agent *a, uint64_t token)
{
    return &a->forwarded[token % ARRAY_SIZE(a->forwarded)];
}

void agent_forwarded_answer(void *arg, uint64_t token, unsigned status, const void *body,
                            size_t len)
{
    struct agent *a = arg;
    struct forwarded_call *call = slot_of(a, token);
    if (call->token != token || a->stopping)
        return;
    struct effects effects = {0};
    struct step step = {.now = agent_now(), .conf = a->node_conf, .out = &effects};
    call->token = 0;
    api_answer_forwarded(&step, call->host, call->id, status, body, len);
    performer_take(a->performer, step.now.wall, &effects);
}

/* Another agent must not make this host's doctor connect to a host outside the cluster. */
static int check_destination(const struct agent *a, const char *query, struct err *err)
{
    const char *value = query_find(query, "to");
    if (value == NULL)
        return 0;
    _cleanup_(freep) char *to = xasprintf("%.*s", (int)strcspn(value, "&"), value);
    if (node_knows_host(a->node, to))
        return 0;
    return err_set(err, ERR_NOT_FOUND, "%s does not know the host \"%.64s\"", a->config->host, to);
}

bool agent_forwarded_frame(struct agent *a, const char *host, const Skein__Frame *frame)
{
    if (a->http == NULL || a->audit == NULL || frame->kind_case != SKEIN__FRAME__KIND_REQUEST ||
        frame->request->kind_case != SKEIN__REQUEST__KIND_API)
        return false;
    _cleanup_(freep) char *query = peer_query_read(frame->request->api);
    Skein__ApiCall received = *frame->request->api;
    const Skein__ApiCall *request = &received;
    received.query = query;
    bool reads_archive = agent_archive_accepts(a, request);
    if (!reads_archive && !api_is_per_host(request))
        return false;
    uint64_t token = HTTP_TOKEN_FORWARDED | ++a->n_forwarded;
    struct forwarded_call *call = slot_of(a, token); /* an unanswered old request times out */
    struct err err;
    *call = (struct forwarded_call){.token = token, .id = frame->request->id};
    snprintf(call->host, sizeof call->host, "%s", host);
    if (reads_archive) {
        agent_archive_answer(a, token, request);
        return true;
    }
    if (check_destination(a, request->query, &err) == 0) {
        if (agent_leftovers_call(a, token, request) || doctor_call(a->doctor, token, request) ||
            agent_handle_get_snapshot_request(a, token, request) ||
            agent_audit_call(a->audit, agent_now(), token, request))
            return true;
        err_set(&err, ERR_NOT_FOUND, "%s cannot answer this request", a->config->host);
    }
    http_json_err(a->http, token, &err, 503);
    return true;
}
