#include "agent/io/daemon/trust/agent_audit.h"

#include "agent/io/audit/api_audit.h"
#include "agent/io/audit/events.h"
#include "agent/io/audit/notary.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/integrations/publish.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/codec.h"

/* The leader is connected to every host, and records several events for each action. Beyond this
 * many frames or bytes in a second, it sends its events only to the voters. */
#define EVENT_FRAMES_PER_SECOND 2000
#define EVENT_BYTES_PER_SECOND (1u << 20)

struct agent_audit {
    msec event_second;                /* mono, in seconds */
    size_t event_frames, event_bytes; /* sent in that second */
    struct agent *agent;
    struct notary *notary;
    struct api_audit *api;
    struct events *events;
    struct moment now; /* of the last tick, frame or call */
    uint64_t seq;      /* of the last record that was told */
    char **peers;      /* linked; owned */
    size_t n_peers, cap_peers;
    bool stopped;
};

/* ---- out ---- */

static void send_frame(struct agent_audit *a, const char *host, const Skein__Frame *frame)
{
    struct err err = {0};
    if (!a->stopped && mesh_send(a->agent->mesh, host, frame, &err) < 0)
        log_debug("nothing sent to %s: %s", host, err.msg);
}

static void send_audit(void *arg, const char *host, Skein__AuditFrame *audit)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_AUDIT;
    frame.audit = audit;
    send_frame(arg, host, &frame);
}

static void propose_head(struct agent_audit *a, msec wall, const Skein__AuditHead *head)
{
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    size_t len;
    CODEC_SET(&entry, at_ms, (uint64_t)wall);
    entry.proposer = a->agent->config->host;
    entry.kind_case = SKEIN__ENTRY__KIND_HEAD;
    entry.head = (Skein__AuditHead *)(uintptr_t)head;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&entry.base, &len);
    agent_propose_raft_entry(a->agent, bytes, len);
}

static bool plans(const struct agent_audit *a)
{
    return strcmp(node_planner(a->agent->node), a->agent->config->host) == 0;
}

static void commit(void *arg, Skein__AuditHead *head)
{
    struct agent_audit *a = arg;
    Skein__AuditFrame frame = SKEIN__AUDIT_FRAME__INIT;
    if (plans(a)) {
        propose_head(a, a->now.wall, head);
    } else if (node_planner(a->agent->node)[0] != '\0') {
        frame.kind_case = SKEIN__AUDIT_FRAME__KIND_HEAD;
        frame.head = head;
        send_audit(a, node_planner(a->agent->node), &frame);
    }
}

static void publish_checkpoint(void *arg, const char *checkpoint)
{
    struct agent_audit *a = arg;
    const struct config *config = a->agent->config;
    if (!a->stopped)
        publish((const char *const *)config->audit_anchors, config->n_audit_anchors, checkpoint);
}

static void conflict(void *arg, const char *host, const char *message)
{
    struct agent_audit *a = arg;
    log_warn("audit: %s", message);
    if (!a->stopped)
        agent_record(a->agent, "audit.conflict", "{s:s, s:s}", "of", host, "reason", message);
}

void agent_audit_tell_all(struct agent_audit *a, const Skein__Frame *frame)
{
    for (size_t i = 0; i < a->n_peers; i++)
        send_frame(a, a->peers[i], frame);
}

static void send_event(struct agent_audit *a, const Skein__Frame *frame)
{
    msec second = agent_now().mono / 1000;
    if (second != a->event_second)
        a->event_frames = a->event_bytes = 0;
    a->event_second = second;
    a->event_bytes += a->n_peers * frame->event->record.len;
    bool is_for_all =
        a->event_frames < EVENT_FRAMES_PER_SECOND && a->event_bytes <= EVENT_BYTES_PER_SECOND;
    for (size_t i = 0; i < a->n_peers; i++)
        if (is_for_all || step_votes(a->agent->node_conf, a->peers[i]))
            send_frame(a, a->peers[i], frame);
    a->event_frames += a->n_peers;
}

/* ---- in ---- */

void agent_audit_recorded(struct agent_audit *a, const json_t *record)
{
    _cleanup_(freep) char *text = json_dumps(record, JSON_COMPACT | JSON_SORT_KEYS);
    Skein__AuditEvent event = SKEIN__AUDIT_EVENT__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    size_t len = strlen(text);
    CODEC_SET(&event, seq, ++a->seq);
    CODEC_SET(&event, record, (ProtobufCBinaryData){len, (uint8_t *)text});
    frame.kind_case = SKEIN__FRAME__KIND_EVENT;
    frame.event = &event;
    if (len <= EVENTS_RECORD_MAX)
        send_event(a, &frame);
    events_add(a->events, a->agent->config->host, a->seq, text, len);
}

/* A host commits its own head alone; whether it is sound its readers verify. */
static void head_received(struct agent_audit *a, struct moment now, const char *host,
                          const Skein__AuditHead *head)
{
    if (text_is(head->host, host) && plans(a))
        propose_head(a, now.wall, head);
}

void agent_audit_frame(struct agent_audit *a, struct moment now, const char *host,
                       const Skein__Frame *frame)
{
    a->now = now;
    if (frame->kind_case == SKEIN__FRAME__KIND_EVENT)
        events_add(a->events, host, frame->event->seq, (const char *)frame->event->record.data,
                   frame->event->record.len);
    else if (frame->audit->kind_case == SKEIN__AUDIT_FRAME__KIND_HEAD)
        head_received(a, now, host, frame->audit->head);
    else
        notary_frame(a->notary, now, host, frame->audit);
}

void agent_audit_peer(struct agent_audit *a, const char *host, bool up)
{
    for (size_t i = 0; i < a->n_peers; i++)
        if (strcmp(a->peers[i], host) == 0) {
            free(a->peers[i]);
            a->peers[i] = a->peers[--a->n_peers];
            break;
        }
    if (!up)
        return;
    ARRAY_APPEND(a->peers, a->n_peers, a->cap_peers, xstrdup(host));
}

void agent_audit_tick(struct agent_audit *a, struct moment now)
{
    a->now = now;
    notary_tick(a->notary, now);
    events_tick(a->events, now.mono);
}

bool agent_audit_call(struct agent_audit *a, struct moment now, uint64_t token,
                      const Skein__ApiCall *call)
{
    a->now = now;
    return events_call(a->events, token, call) || api_audit_call(a->api, now, token, call);
}

/* ---- opening and closing ---- */

static void record_event(void *agent, const char *event, json_t *fields)
{
    agent_record(agent, event, "o", fields);
}

static int open_notary(struct agent_audit *a, msec wall, struct err *err)
{
    const struct config *config = a->agent->config;
    struct notary_conf conf = {
        .store = a->agent->store,
        .cluster = trust_cluster(a->agent->trust),
        .host = config->host,
        .tls_directory = config->tls_directory,
        .voters = (const char *const *)config->raft_voters,
        .n_voters = config->n_raft_voters,
        .every = (msec)config->audit_checkpoint_s * 1000,
        .arg = a,
        .send = send_audit,
        .commit = commit,
        .publish = publish_checkpoint,
        .conflict = conflict,
    };
    return notary_open(&conf, wall, &a->notary, err);
}

int agent_audit_open(struct agent *agent, struct agent_audit **ret, struct err *err)
{
    struct agent_audit *a = xcalloc(1, sizeof *a);
    uint8_t root[HASH_SIZE];
    a->agent = agent;
    a->events = events_new(agent->http);
    store_audit_head(agent->store, &a->seq, root);
    int rc = open_notary(a, clock_wall(), err);
    if (rc < 0) {
        agent_audit_free(a);
        return rc;
    }
    struct api_audit_conf api = {
        .loop = &agent->loop,
        .store = agent->store,
        .path = agent->store_path,
        .http = agent->http,
        .notary = a->notary,
        .cluster = trust_cluster(agent->trust),
        .host = agent->config->host,
        .node = agent->node_conf,
        .record = record_event,
        .arg = agent,
        .state = node_state(agent->node),
    };
    a->api = api_audit_new(&api);
    *ret = a;
    return 0;
}

struct notary *agent_audit_notary(const struct agent_audit *a)
{
    return a->notary;
}

void agent_audit_stop(struct agent_audit *a)
{
    a->stopped = true;
    api_audit_stop(a->api);
}

void agent_audit_free(struct agent_audit *a)
{
    if (a == NULL)
        return;
    texts_free(a->peers, a->n_peers);
    notary_free(a->notary); /* answers those who wait */
    api_audit_free(a->api);
    events_free(a->events);
    free(a);
}
