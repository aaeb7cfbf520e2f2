/* fence_probe.c - looks for signs of life on a host whose agent is unreachable.
 *
 * The kernel of a hung host may still accept TCP connections, so the probe starts a TLS handshake
 * with libvirt, and only a response counts. The probe needs no libvirt client, which a witness does
 * not have. Nothing is authenticated, because a forged response can only prevent a power-off. */
#include "agent/io/hypervisor/fence_driver.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/host/network/reach.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "tls/transport/knock.h"

#define TARGETS_MAX 4

enum target_state {
    TARGET_CONNECTING,
    TARGET_ACCEPTED, /* by the kernel; libvirt has not responded */
    TARGET_RESPONDED,
    TARGET_REFUSED,
    TARGET_UNREACHABLE,
};

struct targets {
    struct pollfd fds[TARGETS_MAX]; /* the descriptor is negative once the state is final */
    enum target_state states[TARGETS_MAX];
    size_t n;
};

static void settle(struct targets *t, size_t i, enum target_state state)
{
    close(t->fds[i].fd);
    t->fds[i].fd = -1;
    t->states[i] = state;
}

static void connect_to(struct targets *t, const char *name, const char *port)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV}, *list = NULL;
    if (getaddrinfo(name, port, &hints, &list) != 0)
        return;
    for (const struct addrinfo *a = list; a != NULL && t->n < TARGETS_MAX; a = a->ai_next) {
        int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        if (fd < 0)
            continue;
        size_t i = t->n++;
        t->fds[i] = (struct pollfd){.fd = fd, .events = POLLOUT};
        t->states[i] = TARGET_CONNECTING;
        if (connect(fd, a->ai_addr, a->ai_addrlen) < 0 && errno != EINPROGRESS)
            settle(t, i, errno == ECONNREFUSED ? TARGET_REFUSED : TARGET_UNREACHABLE);
    }
    freeaddrinfo(list);
}

static void advance(struct targets *t, size_t i)
{
    int status = 0;
    socklen_t len = sizeof status;
    bool connecting = t->states[i] == TARGET_CONNECTING;
    if (connecting &&
        (getsockopt(t->fds[i].fd, SOL_SOCKET, SO_ERROR, &status, &len) < 0 || status != 0)) {
        settle(t, i, status == ECONNREFUSED ? TARGET_REFUSED : TARGET_UNREACHABLE);
    } else if (!connecting || !knock_send(t->fds[i].fd)) {
        settle(t, i, TARGET_RESPONDED);
    } else {
        t->states[i] = TARGET_ACCEPTED;
        t->fds[i].events = POLLIN;
    }
}

static bool any_is(const struct targets *t, enum target_state state)
{
    return ARRAY_CONTAINS(t->states, t->n, state);
}

static void wait_for_libvirt(struct targets *t, msec timeout)
{
    msec end = clock_mono() + timeout;
    while (!any_is(t, TARGET_RESPONDED) &&
           (any_is(t, TARGET_CONNECTING) || any_is(t, TARGET_ACCEPTED))) {
        msec left = end - clock_mono();
        if (left <= 0 || (poll(t->fds, t->n, (int)left) < 0 && errno != EINTR))
            break;
        for (size_t i = 0; i < t->n; i++)
            if (t->fds[i].fd >= 0 && t->fds[i].revents != 0)
                advance(t, i);
    }
    for (size_t i = 0; i < t->n; i++)
        if (t->fds[i].fd >= 0)
            close(t->fds[i].fd);
}

static void probe_guests(const struct fence_call *call, struct fence_result *ret)
{
    char *guests[FENCE_GUESTS_MAX];
    enum reach results[FENCE_GUESTS_MAX];
    for (size_t i = 0; i < call->n_guests; i++)
        guests[i] = (char *)(uintptr_t)call->guests[i];
    reach_ask(guests, call->n_guests, call->timeout, results);
    for (size_t i = 0; i < call->n_guests; i++)
        if (results[i] == REACH_ACCEPTED || results[i] == REACH_REFUSED)
            snprintf(ret->alive, sizeof ret->alive, "one of its VMs responds at %s", guests[i]);
}

int fence_probe(const char *host, const char *port, const struct fence_call *call,
                struct fence_result *ret, struct err *err)
{
    struct targets targets = {0};
    for (size_t i = 0; i < call->n_addresses; i++)
        connect_to(&targets, call->addresses[i], port);
    if (targets.n == 0)
        connect_to(&targets, host, port);
    if (targets.n == 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "cannot check whether libvirt responds on %s, because the name does not "
                       "resolve",
                       host);
    wait_for_libvirt(&targets, call->timeout);
    ret->libvirt = any_is(&targets, TARGET_RESPONDED);
    if (ret->libvirt)
        snprintf(ret->alive, sizeof ret->alive, "its libvirt responds");
    /* VMs keep running while libvirt and the agent are both stopped, as during an upgrade. */
    else if (any_is(&targets, TARGET_REFUSED) && !any_is(&targets, TARGET_ACCEPTED))
        snprintf(ret->alive, sizeof ret->alive,
                 "its kernel responds, although libvirt is not listening");
    else if (call->n_guests > 0)
        probe_guests(call, ret);
    return 0;
}
