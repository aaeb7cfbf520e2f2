#include "agent/io/daemon/cluster/mesh.h"

#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/codec.h"

/* Messages taken in one turn of the loop: enough to keep up with any peer, few enough that timers
 * and other sockets are not kept waiting for more than some milliseconds. */
#define MESH_BUDGET 64
/* A host's report costs far more than other messages, so a turn also has a time limit, which is
 * checked after each batch. */
#define MESH_BUDGET_MS 20
#define MESH_BATCH 4

/* Frames that wait for a link. */
#define WAITING_FOR_MS 3000
#define WAITING_MAX 1024
#define WAITING_BYTES_MAX (8u << 20)

struct waiting {
    char *host;
    uint8_t *bytes;
    size_t len;
    msec until;
};

struct mesh {
    struct transport *transport;
    uv_loop_t *loop;
    uv_poll_t poll;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_idle_t idle;
    uv_timer_t timer;
    msec timer_at;           /* QUANTITY_UNKNOWN: not set */
    bool readable;           /* the socket's descriptor says that there may be something */
    struct waiting *waiting; /* in their order */
    size_t n_waiting, cap_waiting, waiting_bytes;
    unsigned open_handles;
};

static msec mono_now(const struct mesh *mesh)
{
    return (msec)uv_now(mesh->loop);
}

static void on_idle(uv_idle_t *idle)
{
    (void)idle; /* its being active is what counts: the loop does not sleep */
}

static void on_poll(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    struct mesh *mesh = poll->data;
    mesh->readable = true; /* check does the work */
}

static void on_timer(uv_timer_t *timer)
{
    struct mesh *mesh = timer->data;
    mesh->timer_at = QUANTITY_UNKNOWN;
    transport_tick(mesh->transport, mono_now(mesh));
}

/* Before sleeping: is there something after all, and when is the next thing due? */
static void on_prepare(uv_prepare_t *prepare)
{
    struct mesh *mesh = prepare->data;
    if (transport_pending(mesh->transport))
        uv_idle_start(&mesh->idle, on_idle);
    msec at = transport_deadline(mesh->transport);
    if (at == mesh->timer_at)
        return;
    mesh->timer_at = at;
    uv_timer_start(&mesh->timer, on_timer, (uint64_t)MAX(at - mono_now(mesh), (msec)0), 0);
}

static void on_check(uv_check_t *check)
{
    struct mesh *mesh = check->data;
    if (!mesh->readable && !uv_is_active((uv_handle_t *)&mesh->idle))
        return;
    mesh->readable = false;
    msec until = clock_mono() + MESH_BUDGET_MS;
    bool more = true;
    for (unsigned n = 0; more && n < MESH_BUDGET; n += MESH_BATCH) {
        more = transport_process(mesh->transport, mono_now(mesh), MESH_BATCH);
        if (clock_mono() >= until)
            break;
    }
    if (!more)
        uv_idle_stop(&mesh->idle);
}

/* ---- frames that wait for a link ---- */

static void waiting_drop(struct mesh *mesh, size_t i)
{
    struct waiting *w = &mesh->waiting[i];
    mesh->waiting_bytes -= w->len;
    free(w->host);
    free(w->bytes);
    memmove(w, w + 1, (mesh->n_waiting - i - 1) * sizeof *w);
    mesh->n_waiting--;
}

static void waiting_expire(struct mesh *mesh)
{
    while (mesh->n_waiting > 0 && mono_now(mesh) >= mesh->waiting[0].until)
        waiting_drop(mesh, 0);
}

void mesh_send_queued(struct mesh *mesh, const char *host)
{
    struct err err = {0};
    for (size_t i = 0; i < mesh->n_waiting;) {
        const struct waiting *w = &mesh->waiting[i];
        if (strcmp(w->host, host) != 0) {
            i++;
            continue;
        }
        if (transport_send(mesh->transport, host, w->bytes, w->len, &err) < 0)
            log_debug("nothing sent to %s: %s", host, err.msg);
        waiting_drop(mesh, i);
    }
}

int mesh_send_soon(struct mesh *mesh, const char *host, const uint8_t *bytes, size_t len,
                   struct err *err)
{
    if (transport_is_up(mesh->transport, host))
        return transport_send(mesh->transport, host, bytes, len, err);
    waiting_expire(mesh);
    if (mesh->n_waiting >= WAITING_MAX || mesh->waiting_bytes + len > WAITING_BYTES_MAX)
        return err_set(err, ERR_CAPACITY,
                       "%zu frames are already queued until their connections are established",
                       mesh->n_waiting);
    ARRAY_RESERVE(mesh->waiting, mesh->cap_waiting, mesh->n_waiting + 1);
    mesh->waiting[mesh->n_waiting++] = (struct waiting){
        .host = xstrdup(host),
        .bytes = xmemdup(bytes, len),
        .len = len,
        .until = mono_now(mesh) + WAITING_FOR_MS,
    };
    mesh->waiting_bytes += len;
    return 0;
}

static void handle_closed(uv_handle_t *handle)
{
    struct mesh *mesh = handle->data;
    if (--mesh->open_handles > 0)
        return;
    transport_free(mesh->transport);
    while (mesh->n_waiting > 0)
        waiting_drop(mesh, mesh->n_waiting - 1);
    free(mesh->waiting);
    free(mesh);
}

int mesh_open(uv_loop_t *loop, const struct transport_conf *conf, struct mesh **ret,
              struct err *err)
{
    struct mesh *mesh = xcalloc(1, sizeof *mesh);
    mesh->loop = loop;
    mesh->timer_at = QUANTITY_UNKNOWN;
    uv_update_time(loop);
    int rc = transport_new(conf, &mesh->transport, err);
    if (rc < 0) {
        free(mesh);
        return rc;
    }
    uv_poll_init(loop, &mesh->poll, transport_fd(mesh->transport));
    uv_prepare_init(loop, &mesh->prepare);
    uv_check_init(loop, &mesh->check);
    uv_idle_init(loop, &mesh->idle);
    uv_timer_init(loop, &mesh->timer);
    mesh->poll.data = mesh->prepare.data = mesh->check.data = mesh->idle.data = mesh->timer.data =
        mesh;
    mesh->open_handles = 5;
    uv_poll_start(&mesh->poll, UV_READABLE, on_poll);
    uv_prepare_start(&mesh->prepare, on_prepare);
    uv_check_start(&mesh->check, on_check);
    *ret = mesh;
    return 0;
}

struct transport *mesh_get_transport(const struct mesh *mesh)
{
    return mesh->transport;
}

int mesh_send(struct mesh *mesh, const char *host, const Skein__Frame *frame, struct err *err)
{
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&frame->base, &len);
    return transport_send(mesh->transport, host, bytes, len, err);
}

void mesh_close(struct mesh *mesh)
{
    uv_close((uv_handle_t *)&mesh->poll, handle_closed);
    uv_close((uv_handle_t *)&mesh->prepare, handle_closed);
    uv_close((uv_handle_t *)&mesh->check, handle_closed);
    uv_close((uv_handle_t *)&mesh->idle, handle_closed);
    uv_close((uv_handle_t *)&mesh->timer, handle_closed);
}
