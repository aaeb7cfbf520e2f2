/* agent_archive_sync.c - each keeper of the archive pulls the changes of the other keepers. A lost
 * message needs no handling, because the next pull repeats the request. */
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "proto/base/log.h"
#include "proto/codec.h"

bool agent_archive_is_keeper(const struct agent *a, const char *host)
{
    if (step_votes(a->node_conf, host))
        return true;
    if (a->node_conf->n_voters != 1)
        return false;
    FOR_EACH_VIEW_HOST (other, node_view(a->node))
        if (!step_votes(a->node_conf, other->name))
            return strcmp(other->name, host) == 0;
    return false;
}

struct exchange {
    struct agent *agent;
    char peer[HV_NAME_MAX];
    Skein__ArchiveSync *received, *to_send; /* owned; each may be NULL */
};

static void make_request(struct archive *archive, void *data)
{
    struct exchange *x = data;
    struct err err = {0};
    int64_t position = archive_get_peer_position(archive, x->peer);
    if (archive_db_check(archive->db, &err) < 0)
        return;
    x->to_send = codec_new_message(&skein__archive_sync__descriptor);
    CODEC_SET(x->to_send, after, position);
}

static void make_response(struct archive *archive, void *data)
{
    struct exchange *x = data;
    x->to_send = archive_db_read_changes(archive->db, x->received->after);
    if (x->to_send->last == x->to_send->after)
        skein__archive_sync__free_unpacked(TAKE_PTR(x->to_send), NULL);
}

static void apply_response(struct archive *archive, void *data)
{
    const struct exchange *x = data;
    if (archive_apply_changes(archive, x->peer, x->received) && x->received->more)
        make_request(archive, data);
}

static void finish_exchange(void *data)
{
    _cleanup_(freep) struct exchange *x = data;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    struct err err = {0};
    frame.kind_case = SKEIN__FRAME__KIND_ARCHIVE;
    frame.archive = x->to_send;
    if (x->to_send != NULL && !x->agent->stopping &&
        mesh_send(x->agent->mesh, x->peer, &frame, &err) < 0)
        log_debug("cannot synchronise the archive with %s: %s", x->peer, err.msg);
    skein__archive_sync__free_unpacked(x->received, NULL);
    skein__archive_sync__free_unpacked(x->to_send, NULL);
}

static void submit(struct agent *a, const char *peer, const Skein__ArchiveSync *received,
                   void (*run)(struct archive *archive, void *data))
{
    if (archive_queue_is_busy(a->archive->queue))
        return;
    struct exchange *x = xcalloc(1, sizeof *x);
    x->agent = a;
    x->received = received != NULL ? CODEC_COPY(received) : NULL;
    snprintf(x->peer, sizeof x->peer, "%s", peer);
    archive_queue_submit(a->archive->queue, (struct archive_job){run, finish_exchange, x});
}

void agent_archive_pull(struct agent *a)
{
    FOR_EACH_VIEW_HOST (host, node_view(a->node))
        if (!view_is_own(host) && view_linked(host) && agent_archive_is_keeper(a, host->name))
            submit(a, host->name, NULL, make_request);
}

void agent_archive_receive(struct agent *a, const char *host, const Skein__ArchiveSync *message)
{
    if (agent_archive_is_keeper(a, host) && agent_archive_is_keeper(a, a->config->host))
        submit(a, host, message, message->has_last ? apply_response : make_response);
}
