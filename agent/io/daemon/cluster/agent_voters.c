/* agent_voters.c - the voters' agreement: what they agreed on, and who of them plans. */
#include "agent/core/state/state.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/consensus/voter_groups.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/cluster/agent_backups.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/node_conf.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/daemon/trust/agent_roots.h"
#include "agent/io/effects/child_tasks.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/util.h"
#include "proto/codec.h"

static void follow_agreed(struct agent *a)
{
    if (!a->stopping && a->roots.is_open)
        agent_roots_follow_voters(a);
    agent_write_cluster_membership_file(a);
}

static int raft_send(void *arg, const char *host, const uint8_t *bytes, size_t len)
{
    struct agent *a = arg;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_RAFT;
    frame.raft = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)bytes, .len = len};
    struct err err;
    return mesh_send(a->mesh, host, &frame, &err);
}

static bool applied(void *arg, uint64_t index, uint64_t term, const void *bytes, size_t len,
                    struct voter_group *ret_next)
{
    struct agent *a = arg;
    _cleanup_(skein_entry_freep) Skein__Entry *entry = NULL;
    struct err err = {0};
    if (codec_entry(bytes, len, &entry, &err) < 0) {
        log_err(&err, "cannot decode log entry %llu",
                (unsigned long long)index); /* the same on every voter */
        return false;
    }
    agent_step(
        arg, &(struct event){.kind = EVENT_APPLIED, .index = index, .term = term, .entry = entry});
    if (entry->kind_case == SKEIN__ENTRY__KIND_ROOTS)
        follow_agreed(arg);
    if (entry->kind_case == SKEIN__ENTRY__KIND_ENVELOPE ||
        entry->kind_case == SKEIN__ENTRY__KIND_FENCE)
        a->backups.due = 0;
    const struct voter_group *next = state_next_group(node_state(a->node));
    if (next == NULL || next->index != index)
        return false;
    *ret_next = *next;
    return true;
}

static void role_changed(void *arg, uint64_t term, bool is_leader, const char *leader)
{
    struct agent *a = arg;
    const char *name = is_leader ? a->config->host : leader != NULL ? leader : "";
    log_info("term %llu: %s", (unsigned long long)term,
             is_leader         ? "this host is the leader"
             : name[0] != '\0' ? name
                               : "no leader is known");
    agent_step(a, &(struct event){.kind = EVENT_ROLE, .term = term, .leader = name});
}

static int state_bytes(void *arg, void **ret, size_t *ret_len, struct err *err _unused_)
{
    struct agent *a = arg;
    *ret = node_image(a->node, ret_len);
    return 0;
}

static int pack_state_image(void *node, struct buf *result, struct err *err _unused_)
{
    result->data = (char *)node_image(node, &result->len);
    result->cap = result->len;
    return 0;
}

static bool start_state_image(void *arg, consensus_snapshot_cb *done, void *done_arg)
{
    struct agent *a = arg;
    struct err ignored; /* the image is then packed on the main loop */
    return !a->stopping && child_tasks_start(a->children, TASK_TIMEOUT_MAX_MS, pack_state_image,
                                             a->node, done, done_arg, &ignored) == 0;
}

static int state_replace(void *arg, uint64_t index, const void *bytes, size_t len, struct err *err)
{
    Skein__StateImage *image = NULL;
    int rc = codec_image(bytes, len, &image, err);
    if (rc < 0)
        return rc;
    agent_step(arg, &(struct event){.kind = EVENT_RESTORED, .index = index, .image = image});
    const struct agent *a = arg;
    bool refused = !a->stopping && state_index(node_state(a->node)) != image->index;
    skein__state_image__free_unpacked(image, NULL);
    if (refused) /* a voter that continued would silently have another state than the others */
        return err_set(err, ERR_INVALID,
                       "the snapshot is invalid; start the agent with -d to see the cause");
    follow_agreed(arg);
    return 0;
}

static void consensus_failed(void *arg, const struct err *err)
{
    agent_fail(arg, err, "consensus with the other voters failed");
}

/* At the start, too: where the voters may be replaced, the node is told who they are. */
static void group_changed(void *arg, const struct voter_groups *council)
{
    struct agent *a = arg;
    const struct voter_group *group = voter_groups_group(council);
    struct node_conf *conf = a->node_conf;
    if (a->config->raft_replace_after_s == 0)
        return;
    bool same = group_same(&conf->group, group) && conf->seated == voter_groups_votes(council) &&
                conf->begins == voter_groups_is_new(council);
    node_conf_voters(conf, council);
    if (same)
        return; /* but more vouch for it */
    log_info("voter group %llu: this host %s", (unsigned long long)group->number,
             voter_groups_votes(council)    ? "is a voter"
             : voter_groups_is_new(council) ? "is waiting for the other initial voters"
                                            : "is not a voter");
    notary_voters(agent_audit_notary(a->audit), conf->voters, conf->n_voters);
    agent_step(a, &(struct event){.kind = EVENT_VOTERS});
}

static int vouch(void *arg, const uint8_t digest[HASH_SIZE], uint8_t **ret, size_t *ret_len,
                 struct err *err)
{
    struct agent *a = arg;
    return notary_vouch(agent_audit_notary(a->audit), digest, clock_wall(), ret, ret_len, err);
}

static bool vouched(void *arg, const uint8_t digest[HASH_SIZE], const char *host,
                    const uint8_t *document, size_t len)
{
    struct agent *a = arg;
    struct err err = {0};
    if (notary_vouched(agent_audit_notary(a->audit), digest, host, document, len, clock_wall(),
                       &err) >= 0)
        return true;
    log_err(&err, "voters");
    return false;
}

int agent_open_council(struct agent *a, struct err *err)
{
    struct voter_groups_conf conf = {
        .cluster = trust_cluster(a->trust)->uuid,
        .self = a->config->host,
        .first = (const char *const *)a->config->raft_voters,
        .n_first = a->config->n_raft_voters,
        .replaces = a->config->raft_replace_after_s > 0,
        .election_timeout_ms = (unsigned)a->config->raft_election_timeout_ms,
        /* Rarer than the library's habit of ten: each wakes every voter, which mostly rests. */
        .heartbeat_ms = (unsigned)a->config->raft_election_timeout_ms / 5,
    };
    struct voter_groups_callbacks callbacks = {
        .arg = a,
        .send = raft_send,
        .on_apply = applied,
        .on_role = role_changed,
        .snapshot = state_bytes,
        .start_snapshot = start_state_image,
        .restore = state_replace,
        .on_fail = consensus_failed,
        .on_group = group_changed,
        .vouch = vouch,
        .vouched = vouched,
    };
    return voter_groups_open(&conf, a->consensus_store, &a->loop, &callbacks, &a->council, err);
}
