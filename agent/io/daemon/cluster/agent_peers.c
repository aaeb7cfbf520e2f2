/* agent_peers.c - links to the other hosts, and what comes over them. */
#include <zstd.h>

#include "agent/core/fleet/agent_versions.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/version.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/consensus/voter_groups.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/daemon/trust/agent_roots.h"
#include "agent/io/store/store.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"

#define REFUSED_EVERY_MS 1000 /* strangers at the port are logged at most once in this time */
#define SNAPSHOT_COPY_MAX (16u << 20) /* bytes of a snapshot that another host sends */

/* The cores ask their neighbours themselves; this is for links that stand for requests alone. */
#define PING_MS 5000
#define SILENCE_MS 15000

static bool may_join(void *arg, const struct transport_peer *peer, struct err *err)
{
    const struct agent *a = arg;
    return node_admit_peer(a->node, peer->host, peer->version, agent_now().mono, err) == 0;
}

void agent_close_outdated_links(struct agent *a)
{
    enum cluster_version version = state_cluster_version(node_state(a->node));
    if (a->mesh == NULL || a->version_of_links == version)
        return;
    a->version_of_links = version;
    /* Closing a link changes the view, so the hosts are collected first. */
    _cleanup_json_ json_t *outdated = json_object();
    FOR_EACH_VIEW_HOST (h, node_view(a->node)) {
        const char *runs = view_has_connection(h) ? agent_versions_get(h) : NULL;
        struct err why;
        if (runs != NULL && node_admit_peer(a->node, h->name, runs, agent_now().mono, &why) < 0)
            json_object_set_new(outdated, h->name, json_string(why.msg));
    }
    JSON_EACH_MEMBER (host, reason, outdated)
        transport_close(mesh_get_transport(a->mesh), host, json_string_value(reason));
}

static void peer_up(void *arg, const struct transport_peer *peer)
{
    struct agent *a = arg;
    log_info("linked to %s", peer->host);
    if (a->audit != NULL)
        agent_audit_peer(a->audit, peer->host, true);
    if (a->roots.is_open && a->mesh != NULL)
        agent_roots_tell(a, peer->host);
    agent_step(arg, &(struct event){.kind = EVENT_PEER_UP, .host = peer->host});
    node_set_peer_version(a->node, peer->host, peer->version);
    if (a->mesh != NULL)
        mesh_send_queued(a->mesh, peer->host);
}

static void peer_down(void *arg, const char *host, const char *reason)
{
    struct agent *a = arg;
    log_info("link to %s is down: %s", host, reason);
    if (a->audit != NULL)
        agent_audit_peer(a->audit, host, false);
    agent_step(arg, &(struct event){.kind = EVENT_PEER_DOWN, .host = host});
}

static void newer_life(void *arg, uint64_t incarnation)
{
    agent_step(arg, &(struct event){.kind = EVENT_NEWER, .incarnation = incarnation});
}

static void peer_refused(void *arg, const char *address, const struct err *err)
{
    struct agent *a = arg;
    msec now = (msec)uv_now(&a->loop);
    if (err->code == ERR_CANCELLED) /* this host's own doing: the other one is gone, or linked */
        return;
    a->refused++;
    if (a->refused_at != 0 && now - a->refused_at < REFUSED_EVERY_MS)
        return;
    log_warn("no link with %s: %s: %s (%u failures since the last report)", address,
             err_name(err->code), err->msg, a->refused);
    a->refused_at = now;
    a->refused = 0;
}

/* Of what a peer says and may not, or what makes no sense: a line a second, whatever it sends. */
static void drop_frame(struct agent *a, const char *host, const char *why)
{
    msec now = (msec)uv_now(&a->loop);
    a->dropped++;
    if (a->dropped_at != 0 && now - a->dropped_at < REFUSED_EVERY_MS)
        return;
    log_warn("dropped a frame from %s: %s (%u dropped since the last report)", host, why,
             a->dropped);
    a->dropped_at = now;
    a->dropped = 0;
}

/* What the planner decides from is kept by every voter, once it is what its digest says. */
static void keep_snapshot(struct agent *a, const char *host, const Skein__SnapshotCopy *copy)
{
    char digest[HASH_HEX_SIZE];
    struct err err = {0};
    if (copy->digest == NULL || !copy->has_data)
        return;
    unsigned long long len = ZSTD_getFrameContentSize(copy->data.data, copy->data.len);
    if (len > SNAPSHOT_COPY_MAX) /* also: not known, not zstd */
        return;
    _cleanup_(freep) char *text = xmalloc((size_t)len);
    if (ZSTD_decompress(text, (size_t)len, copy->data.data, copy->data.len) != (size_t)len)
        return;
    hash_domain_hex(SNAPSHOT_SCHEMA, text, (size_t)len, digest);
    if (strcmp(digest, copy->digest) != 0) {
        drop_frame(a, host, "the cluster snapshot does not match its digest");
        return;
    }
    struct store_batch *batch = store_batch_new();
    store_snapshot_put(batch, digest, clock_wall(), text, (size_t)len);
    if (store_submit(a->store, batch, NULL, NULL, &err) < 0)
        log_err(&err, "cannot store the cluster snapshot from %s", host);
}

static void raft_received(struct agent *a, const char *host, const ProtobufCBinaryData *bytes)
{
    struct err err = {0};
    if (a->council != NULL &&
        voter_groups_receive(a->council, host, bytes->data, bytes->len, &err) < 0)
        log_debug("rejected a Raft message from %s: %s", host, err.msg);
}

/* Asked before what is said is understood: these may be large, and only who plans says them. Raft's
 * messages are opaque until voter_groups_receive knows that a voter sent them. */
static bool may_say(const struct agent *a, const char *host, unsigned kind)
{
    bool planners = kind == SKEIN__FRAME__KIND_SNAPSHOT || kind == SKEIN__FRAME__KIND_BULLETIN ||
                    kind == SKEIN__FRAME__KIND_SOUGHT || kind == SKEIN__FRAME__KIND_SETTINGS;
    return !planners || strcmp(node_planner(a->node), host) == 0;
}

static void frame(void *arg, const char *host, const uint8_t *bytes, size_t len)
{
    struct agent *a = arg;
    _cleanup_(skein_frame_freep) Skein__Frame *frame = NULL;
    struct err err = {0};
    if (a->stopping || !may_say(a, host, codec_frame_kind(bytes, len)))
        return;
    if (codec_frame(bytes, len, &frame, &err) < 0)
        drop_frame(a, host, err.msg);
    else if (!may_say(a, host, frame->kind_case))
        drop_frame(a, host,
                   "the frame has an inconsistent type, or a type that only the leader may send");
    else if (frame->kind_case == SKEIN__FRAME__KIND_RAFT)
        raft_received(a, host, &frame->raft);
    else if (frame->kind_case == SKEIN__FRAME__KIND_SNAPSHOT)
        keep_snapshot(a, host, frame->snapshot);
    else if (frame->kind_case == SKEIN__FRAME__KIND_SETTINGS)
        agent_settings_received(a, frame->settings);
    else if (frame->kind_case == SKEIN__FRAME__KIND_ROOTS)
        agent_roots_told(a, host, frame->roots);
    else if (frame->kind_case == SKEIN__FRAME__KIND_AUDIT ||
             frame->kind_case == SKEIN__FRAME__KIND_EVENT)
        agent_audit_frame(a->audit, agent_now(), host, frame);
    else if (frame->kind_case == SKEIN__FRAME__KIND_ARCHIVE)
        agent_archive_receive(a, host, frame->archive);
    else if (!agent_forwarded_frame(a, host, frame))
        agent_step(a, &(struct event){.kind = EVENT_FRAME, .host = host, .frame = frame});
}

/* A late Raft message causes an election. */
static bool is_voter(void *arg, const char *host)
{
    const struct agent *a = arg;
    return step_votes(a->node_conf, host);
}

int agent_open_mesh(struct agent *a, struct err *err)
{
    const struct transport_conf conf = {
        .cluster = *trust_cluster(a->trust),
        .host = a->config->host,
        .listen = a->config->mesh_listen,
        .directory = a->config->tls_directory,
        .version = skein_version,
        .incarnation = a->incarnation,
        .seed = a->incarnation,
        .ping_ms = PING_MS,
        .silence_ms = SILENCE_MS,
        .arg = a,
        .on_up = peer_up,
        .on_down = peer_down,
        .on_frame = frame,
        .may_join = may_join,
        .on_refused = peer_refused,
        .on_newer = newer_life,
        .has_priority = is_voter,
    };
    return mesh_open(&a->loop, &conf, &a->mesh, err);
}
