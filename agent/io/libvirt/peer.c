/* libvirt/peer.c - connections to libvirt on other hosts. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/libvirt/libvirt.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "tls/transport/relay.h"

#define CONNECT_PATIENCE 3000 /* of a look at another host, until its libvirtd accepts */
/* A drain reuses a connection for this long after the TLS handshake checked the certificates. */
#define REUSE_SECONDS 20
#define KEEPALIVE_SECONDS 2
#define KEEPALIVE_COUNT 3

char *libvirt_peer_uri(const struct libvirt *lv, const char *host)
{
    const char *at = strstr(lv->peer_uri, "HOST");
    return xasprintf("%.*s%s%s", (int)(at - lv->peer_uri), lv->peer_uri, host, at + 4);
}

static int connect_error(const char *host, const char *why, struct err *err)
{
    return err_set(err, ERR_UNAVAILABLE, "libvirt at %s is not responding: %s", host, why);
}

/* Returns the connected socket, or a negative code. */
static int try_connect(const struct addrinfo *a, const char *host, struct err *err)
{
    int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0), status = 0;
    socklen_t len = sizeof status;
    if (fd < 0)
        return connect_error(host, strerror(errno), err);
    struct pollfd p = {.fd = fd, .events = POLLOUT};
    if (connect(fd, a->ai_addr, a->ai_addrlen) < 0 && errno != EINPROGRESS)
        status = errno;
    else if (poll(&p, 1, CONNECT_PATIENCE) == 0)
        status = ETIMEDOUT;
    else
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &status, &len);
    if (status == 0)
        return fd;
    close(fd);
    return connect_error(host, strerror(status), err);
}

/* Returns a socket that is connected to libvirt's TLS port, or a negative code. */
static int connect_to_tls_port(const char *host, struct err *err)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    int rc = getaddrinfo(host, LIBVIRT_TLS_PORT, &hints, &list);
    if (rc != 0)
        return connect_error(host, gai_strerror(rc), err);
    struct err last = {0};
    rc = try_connect(list, host, &last);
    for (const struct addrinfo *a = list->ai_next; rc < 0 && a != NULL; a = a->ai_next)
        rc = try_connect(a, host, &last); /* a dual-stack host may listen on only one address */
    freeaddrinfo(list);
    return rc < 0 ? err_set(err, last.code, "%s", last.msg) : rc;
}

/* libvirt itself would wait for minutes for a host that is switched off, here and, when it
 * migrates, in libvirtd, where nothing can be aborted before it is connected. */
int libvirt_check_reachable(const struct libvirt *lv, const char *host, struct err *err)
{
    if (strncmp(lv->peer_uri, "qemu+tls://HOST/", 16) != 0)
        return 0; /* another port or transport: unknown to us */
    _cleanup_(closep) int fd = connect_to_tls_port(host, err);
    return MIN(fd, 0);
}

/* `fd` is connected to libvirt on that host, and is taken. */
static int open_through_relay(int fd, const char *host, virConnectPtr *ret, struct err *err)
{
    _cleanup_(freep) char *socket_name = NULL;
    if (relay_start(fd, host, LIBVIRT_PKI_DIRECTORY, &socket_name, err) < 0)
        return err_wrap(err, "connecting to libvirt on %s", host);
    _cleanup_(freep) char *uri = xasprintf("qemu+unix:///system?socket=%s", socket_name);
    *ret = virConnectOpen(uri);
    if (*ret == NULL)
        return libvirt_error(err, "connecting to libvirt on %s", host);
    virConnectSetKeepAlive(*ret, KEEPALIVE_SECONDS, KEEPALIVE_COUNT);
    return 0;
}

/* ---- reuse ---- */

/* A connection that callers may use in turn. The entry holds one reference to it. */
struct reusable {
    struct reusable *next;
    char *uri;
    virConnectPtr conn;
    bool is_in_use;
};

static pthread_mutex_t reuse_lock = PTHREAD_MUTEX_INITIALIZER;
static struct reusable *reusables;

/* Runs in its own thread, because closing a connection waits for the other host. */
static void *expire(void *arg)
{
    struct reusable *r = arg, **at = &reusables;
    sleep(REUSE_SECONDS);
    pthread_mutex_lock(&reuse_lock);
    while (*at != r)
        at = &(*at)->next;
    *at = r->next;
    pthread_mutex_unlock(&reuse_lock);
    virConnectClose(r->conn);
    free(r->uri);
    free(r);
    return NULL;
}

static void allow_reuse(virConnectPtr conn, const char *uri)
{
    pthread_t thread;
    _cleanup_(freep) struct reusable *r = xcalloc(1, sizeof *r);
    pthread_mutex_lock(&reuse_lock);
    if (pthread_create(&thread, NULL, expire, r) == 0) {
        pthread_detach(thread);
        virConnectRef(conn);
        *r = (struct reusable){reusables, xstrdup(uri), conn, .is_in_use = true};
        reusables = TAKE_PTR(r);
    }
    pthread_mutex_unlock(&reuse_lock);
}

/* Returns a new reference to an idle connection, or NULL. */
static virConnectPtr reuse(const char *uri)
{
    virConnectPtr conn = NULL;
    pthread_mutex_lock(&reuse_lock);
    for (struct reusable *r = reusables; r != NULL && conn == NULL; r = r->next) {
        if (r->is_in_use || strcmp(r->uri, uri) != 0 || virConnectIsAlive(r->conn) != 1)
            continue;
        r->is_in_use = true;
        conn = r->conn;
        virConnectRef(conn);
    }
    pthread_mutex_unlock(&reuse_lock);
    return conn;
}

enum libvirt_peer_use libvirt_peer_use_for(const struct hv_move *move)
{
    return move->how.concurrent > 0 || move->how.between_sites ? LIBVIRT_PEER_REUSE
                                                               : LIBVIRT_PEER_ASK;
}

/* ---- begin, end ---- */

static int peer_reserve(struct libvirt *lv, const char *host, const char *key, size_t *ret_slot,
                        struct err *err)
{
    size_t slot = LIBVIRT_LOOKS;
    bool twice = false;
    pthread_mutex_lock(&lv->lock);
    for (size_t i = 0; i < LIBVIRT_LOOKS; i++) {
        if (lv->looking[i] == NULL)
            slot = i;
        else
            twice = twice || strcmp(lv->looking[i], key) == 0;
    }
    if (!twice && slot < LIBVIRT_LOOKS)
        lv->looking[slot] = xstrdup(key);
    pthread_mutex_unlock(&lv->lock);
    *ret_slot = slot;
    if (twice)
        return err_set(err, ERR_UNAVAILABLE,
                       "an earlier request to libvirt on %s has not returned yet", host);
    return slot < LIBVIRT_LOOKS
               ? 0
               : err_set(err, ERR_LIMIT, "too many connections to libvirt on other hosts");
}

int libvirt_peer_begin(struct libvirt *lv, const char *host, const char *key,
                       enum libvirt_peer_use use, struct libvirt_peer *ret, struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    _cleanup_(freep) char *uri = libvirt_peer_uri(lv, host);
    if (peer_reserve(lv, host, key, &peer.slot, err) < 0)
        return -(int)err->code;
    peer.lv = lv;
    peer.conn = use == LIBVIRT_PEER_REUSE ? reuse(uri) : NULL;
    if (peer.conn == NULL) {
        if (libvirt_check_reachable(lv, host, err) < 0)
            return -(int)err->code;
        peer.conn = use == LIBVIRT_PEER_LOOK ? virConnectOpenReadOnly(uri) : virConnectOpen(uri);
        if (peer.conn == NULL)
            return libvirt_error(err, "connecting to %s", uri);
        virConnectSetKeepAlive(peer.conn, KEEPALIVE_SECONDS, KEEPALIVE_COUNT);
        if (use == LIBVIRT_PEER_REUSE)
            allow_reuse(peer.conn, uri);
    }
    *ret = peer;
    peer.lv = NULL;
    return 0;
}

/* Between sites, the traffic to that address is shaped for QEMU alone (migration/site_link.h). */
static bool sends_files_to_migration_address(const struct libvirt *lv, const struct hv_move *move)
{
    return move->migration_address[0] != '\0' && !move->how.between_sites &&
           strcmp(lv->peer_uri, LIBVIRT_PEER_URI) == 0;
}

int libvirt_peer_check_for_files(const struct libvirt *lv, const struct hv_move *move,
                                 struct err *err)
{
    if (!sends_files_to_migration_address(lv, move))
        return 0;
    _cleanup_(closep) int fd = connect_to_tls_port(move->migration_address, err);
    return MIN(fd, 0);
}

/* Takes `fd`, which is a connected socket or a negative code. */
static int begin_relayed(struct libvirt *lv, int fd, const char *host, const char *key,
                         struct libvirt_peer *ret, struct err *err)
{
    _cleanup_(libvirt_peer_end) struct libvirt_peer peer = {0};
    if (fd < 0 || peer_reserve(lv, host, key, &peer.slot, err) < 0) {
        closep(&fd);
        return -(int)err->code;
    }
    peer.lv = lv;
    if (open_through_relay(fd, host, &peer.conn, err) < 0)
        return -(int)err->code;
    *ret = peer;
    peer.lv = NULL;
    return 0;
}

int libvirt_peer_begin_for_streams(struct libvirt *lv, const char *host, const char *key,
                                   struct libvirt_peer *ret, struct err *err)
{
    if (strcmp(lv->peer_uri, LIBVIRT_PEER_URI) != 0) /* the relay knows only the default */
        return libvirt_peer_begin(lv, host, key, LIBVIRT_PEER_ASK, ret, err);
    return begin_relayed(lv, connect_to_tls_port(host, err), host, key, ret, err);
}

int libvirt_peer_begin_for_files(struct libvirt *lv, const struct hv_move *move, const char *key,
                                 struct libvirt_peer *ret, struct err *err)
{
    if (sends_files_to_migration_address(lv, move)) {
        struct err refusal;
        int fd = connect_to_tls_port(move->migration_address, &refusal);
        if (fd >= 0)
            return begin_relayed(lv, fd, move->to, key, ret, err);
        /* A firewall may open only QEMU's ports on that network. */
        log_warn("VM %s: its files go to the host name %s instead of the migration network: %s",
                 move->vm, move->to, refusal.msg);
    }
    return libvirt_peer_begin_for_streams(lv, move->to, key, ret, err);
}

void libvirt_peer_end(struct libvirt_peer *peer)
{
    struct libvirt *lv = TAKE_PTR(peer->lv);
    if (lv == NULL)
        return;
    pthread_mutex_lock(&reuse_lock);
    for (struct reusable *r = reusables; r != NULL; r = r->next)
        r->is_in_use = r->is_in_use && r->conn != peer->conn;
    pthread_mutex_unlock(&reuse_lock);
    if (peer->conn != NULL)
        virConnectClose(peer->conn);
    pthread_mutex_lock(&lv->lock);
    free(TAKE_PTR(lv->looking[peer->slot]));
    pthread_mutex_unlock(&lv->lock);
}
