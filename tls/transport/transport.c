#include "tls/transport/transport.h"

#include <sys/resource.h>
#include <zmq.h>

#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "tls/transport/transport_parts.h"

#define FLUSHED_LINKS_MAX 128 /* in one call, besides the links with priority */
#define SWEEP_MS 60000        /* old tombstones */
#define BLOCKED_RETRY_MS 20
#define LEAVE_MS 10000 /* for a new link in the place of one whose root has gone */
#define MAX_LINKS 1024
#define SPARE_FILES 64 /* what the process opens besides links */

#define SET_DEFAULT(setting, standard) ((setting) = (setting) != 0 ? (setting) : (standard))

static void fill_defaults(struct transport_conf *c)
{
    SET_DEFAULT(c->max_frame, 1u << 20);
    SET_DEFAULT(c->max_queue, 4u << 20);
    SET_DEFAULT(c->max_links, MAX_LINKS);
    SET_DEFAULT(c->max_dials, 32);
    SET_DEFAULT(c->handshake_ms, 10000);
    SET_DEFAULT(c->connect_ms, 3000);
    SET_DEFAULT(c->ping_ms, 2000);
    SET_DEFAULT(c->silence_ms, 10000);
    SET_DEFAULT(c->redial_min_ms, 250);
    SET_DEFAULT(c->redial_max_ms, 15000);
}

unsigned transport_links_fit(unsigned wanted)
{
    struct rlimit limit;
    SET_DEFAULT(wanted, MAX_LINKS);
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur == RLIM_INFINITY ||
        limit.rlim_cur >= (rlim_t)wanted + SPARE_FILES)
        return 0;
    return limit.rlim_cur > 2 * SPARE_FILES ? (unsigned)limit.rlim_cur - SPARE_FILES : SPARE_FILES;
}

/* Without file descriptors ZeroMQ stops accepting, and says nothing: keep below the limit. */
static void respect_file_limit(struct transport_conf *c)
{
    unsigned fits = transport_links_fit(c->max_links);
    if (fits == 0)
        return;
    log_warn(
        "mesh: the open file limit allows only %u connections instead of %u; raise LimitNOFILE",
        fits, c->max_links);
    c->max_links = fits;
}

static int check_conf(const struct transport_conf *c, struct err *err)
{
    if (c->max_frame > WIRE_FRAME_LIMIT)
        return err_set(err, ERR_INVALID,
                       "a maximum frame size of %zu bytes exceeds the limit of %u bytes",
                       c->max_frame, WIRE_FRAME_LIMIT);
    int rc = name_check("host", c->host, err);
    return rc < 0 || c->listen == NULL ? rc : address_check(c->listen, err);
}

static struct transport *copy_conf(const struct transport_conf *conf)
{
    struct transport *t = xcalloc(1, sizeof *t);
    t->conf = *conf;
    t->host = xstrdup(conf->host);
    t->listen = copy_or_null(conf->listen);
    t->directory = xstrdup(conf->directory);
    t->version = xasprintf("%.*s", NAME_SIZE - 1, conf->version != NULL ? conf->version : "");
    t->random = conf->seed ^ 0x9e3779b97f4a7c15u;
    fill_defaults(&t->conf);
    respect_file_limit(&t->conf);
    return t;
}

int transport_new(const struct transport_conf *conf, struct transport **ret, struct err *err)
{
    int rc = check_conf(conf, err);
    if (rc < 0)
        return rc;
    _cleanup_(transport_freep) struct transport *t = copy_conf(conf);
    if ((rc = creds_load(t->directory, &t->conf.cluster, t->host, transport_wall(t), &t->creds,
                         err)) < 0 ||
        (rc = socket_open(t, err)) < 0)
        return rc;
    *ret = TAKE_PTR(t);
    return 0;
}

void transport_free(struct transport *t)
{
    if (t == NULL)
        return;
    for (size_t i = 0; i < t->n_links; i++)
        link_free(t->links[i]);
    free(t->links);
    dials_free(t);
    routes_free(t);
    socket_close(t);
    creds_unref(t->creds);
    free(t->host);
    free(t->listen);
    free(t->directory);
    free(t->version);
    free(t);
}

msec transport_wall(const struct transport *t)
{
    return t->conf.wall != NULL ? t->conf.wall(t->conf.arg) : clock_wall();
}

/* xorshift64*: jitter wants no more. */
uint64_t transport_random(struct transport *t)
{
    t->random ^= t->random >> 12;
    t->random ^= t->random << 25;
    t->random ^= t->random >> 27;
    return (t->random * 2685821657736338717u) >> 16;
}

void transport_want(struct transport *t, msec at)
{
    t->deadline = MIN(t->deadline, at);
}

int transport_fd(const struct transport *t)
{
    int fd = -1;
    size_t len = sizeof fd;
    int rc = zmq_getsockopt(t->socket, ZMQ_FD, &fd, &len);
    REQUIRE(rc == 0);
    return fd;
}

static bool has_priority(const struct transport *t, const struct link *link)
{
    return t->conf.has_priority != NULL && t->conf.has_priority(t->conf.arg, link->peer.host);
}

/* What was queued for one peer since the last turn is one record, and one message of ZeroMQ's.
 * A broadcast to many hosts takes several calls, which continue at the next link. */
static void send_waiting(struct transport *t)
{
    size_t first = t->next_flush, n_flushed = 0;
    for (size_t i = 0; t->n_waiting > 0 && i < t->n_links; i++) {
        size_t at = (first + i) % t->n_links;
        struct link *link = t->links[at];
        if (!link->waits || link->failed ||
            (n_flushed >= FLUSHED_LINKS_MAX && !has_priority(t, link)))
            continue;
        link_flush(link);
        if (++n_flushed == FLUSHED_LINKS_MAX)
            t->next_flush = at + 1;
    }
}

bool transport_pending(struct transport *t)
{
    send_waiting(t);
    return t->more || t->n_waiting > 0 || t->n_failed > 0 || (!t->drained && socket_readable(t));
}

static void retry_blocked(struct transport *t)
{
    for (size_t i = 0; t->n_blocked > 0 && i < t->n_links; i++)
        if (t->links[i]->blocked && !t->links[i]->failed)
            link_flush(t->links[i]);
    if (t->n_blocked > 0)
        transport_want(t, t->now + BLOCKED_RETRY_MS);
}

bool transport_process(struct transport *t, msec now, unsigned budget)
{
    t->now = now;
    while (budget > 0 && socket_receive(t))
        budget--;
    retry_blocked(t);
    send_waiting(t);
    links_reap(t);
    t->more = t->n_inputs > 0 || (budget == 0 && socket_readable(t));
    return t->more;
}

/* A link whose peer's certificate has ended, or is not accepted any more. One that is of no root
 * any more was good when its root was: the link stays until a new one has taken its place. */
static void judge_link(struct link *link, msec wall)
{
    struct err err;
    if (link->state < LINK_GREETING || link->failed)
        return;
    int rc = wire_judge(link->wire, link->t->creds, wall, &err);
    if (rc == 0) {
        link->leave_at = 0;
    } else if (rc == -ERR_UNAUTHENTICATED && link->state == LINK_UP &&
               (link->leave_at == 0 || link->t->now < link->leave_at)) {
        if (link->leave_at == 0)
            link->leave_at = link->t->now + LEAVE_MS;
    } else {
        link->say_bye = true;
        link_fail_err(link, &err);
    }
}

/* Certificates that have ended, or whose links had time to be made anew; returns when the next one
 * will. */
static msec judge_ended(struct transport *t)
{
    msec wall = transport_wall(t), next = INT64_MAX;
    for (size_t i = 0; i < t->n_links; i++) {
        if (t->links[i]->state < LINK_GREETING || t->links[i]->failed)
            continue;
        msec left = wire_subject(t->links[i]->wire)->not_after - wall;
        if (t->links[i]->leave_at > 0)
            left = MIN(left, t->links[i]->leave_at - t->now);
        if (left <= 0)
            judge_link(t->links[i], wall);
        else
            next = MIN(next, t->now + left);
    }
    return next;
}

static void sweep(struct transport *t)
{
    if (t->now < t->next_sweep)
        return;
    t->next_sweep = t->now + SWEEP_MS;
    routes_sweep(t);
}

/* Called late, we were the slow one: nobody's silence is held against him for that time. */
static void forgive_own_stall(struct transport *t)
{
    msec late = t->now - t->deadline;
    if (t->deadline <= 0 || late < t->conf.ping_ms)
        return;
    for (size_t i = 0; i < t->n_links; i++) {
        t->links[i]->last_in += late;
        t->links[i]->born += late;
    }
}

msec transport_tick(struct transport *t, msec now)
{
    t->now = now;
    forgive_own_stall(t);
    t->deadline = INT64_MAX;
    sweep(t);
    msec next = MIN(t->next_sweep, judge_ended(t));
    for (size_t i = 0; i < t->n_links; i++)
        next = MIN(next, link_tick(t->links[i]));
    retry_blocked(t);
    send_waiting(t);
    links_reap(t);
    next = MIN(next, dials_tick(t));
    transport_want(t, next);
    return t->deadline;
}

msec transport_deadline(const struct transport *t)
{
    return t->deadline;
}

int transport_dial(struct transport *t, const char *address, struct err *err)
{
    int rc = address_check(address, err);
    if (rc == 0 && dial_find(t, address) == NULL)
        dial_add(t, address);
    return rc;
}

void transport_undial(struct transport *t, const char *address)
{
    struct dial *dial = dial_find(t, address);
    if (dial != NULL)
        dial_remove(t, dial);
}

void transport_close(struct transport *t, const char *host, const char *reason)
{
    for (size_t i = 0; i < t->n_links; i++) {
        struct link *link = t->links[i]; /* a draining one must not step in */
        if (link->failed || link->state < LINK_UP || strcmp(link->peer.host, host) != 0)
            continue;
        link->say_bye = true;
        link_fail(link, ERR_CANCELLED, "%s", reason);
    }
}

int transport_send(struct transport *t, const char *host, const void *bytes, size_t len,
                   struct err *err)
{
    struct link *link = link_current(t, host);
    if (link == NULL || link->failed)
        return err_set(err, ERR_UNAVAILABLE, "there is no connection to %s", host);
    if (len > t->conf.max_frame)
        return err_set(err, ERR_LIMIT, "cannot send a frame of %zu bytes: the limit is %zu bytes",
                       len, t->conf.max_frame);
    return link_send(link, bytes, len, err);
}

bool transport_is_up(const struct transport *t, const char *host)
{
    const struct link *link = link_current(t, host);
    return link != NULL && !link->failed;
}

/* Links that show an older certificate of this end are made anew, whoever dialled them. */
static void renew_links(struct transport *t)
{
    size_t n = t->n_links; /* new ones are not looked at */
    for (size_t i = 0; i < n; i++) {
        struct link *link = t->links[i];
        if (link->state == LINK_UP && !link->failed &&
            (link->leave_at > 0 || !wire_shows(link->wire, t->creds)))
            dial_renew(link);
    }
}

int transport_reload(struct transport *t, struct err *err)
{
    struct creds *creds;
    msec wall = transport_wall(t);
    int rc = creds_load(t->directory, &t->conf.cluster, t->host, wall, &creds, err);
    if (rc < 0)
        return rc;
    creds_unref(t->creds);
    t->creds = creds;
    for (size_t i = 0; i < t->n_links; i++)
        judge_link(t->links[i], wall);
    renew_links(t);
    return 0;
}

static struct transport_link describe(const struct link *link)
{
    struct transport_link out = {.state = link->state,
                                 .peer = link->peer,
                                 .expires_wall = QUANTITY_UNKNOWN,
                                 .rtt_ms = link->rtt,
                                 .frames_out = link->frames_out,
                                 .bytes_out = link->bytes_out};
    memcpy(out.address, link->address, sizeof out.address);
    if (link->wire != NULL)
        out.queued = wire_queued(link->wire);
    if (link->state >= LINK_GREETING) {
        const struct subject *subject = wire_subject(link->wire);
        memcpy(out.key, subject->key, sizeof out.key);
        out.expires_wall = subject->not_after;
    }
    return out;
}

void transport_links(const struct transport *t,
                     bool (*visit)(void *arg, const struct transport_link *link), void *arg)
{
    for (size_t i = 0; i < t->n_links; i++) {
        struct transport_link link = describe(t->links[i]);
        if (!t->links[i]->failed && !visit(arg, &link))
            return;
    }
}

void transport_validity(const struct transport *t, msec *ret_certificate, msec *ret_crl)
{
    *ret_certificate = t->creds->own.not_after;
    *ret_crl = anchor_crl_next_update(t->creds->machines);
}
