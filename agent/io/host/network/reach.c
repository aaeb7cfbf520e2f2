#include "agent/io/host/network/reach.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/errqueue.h> /* wants time.h */

#include "proto/base/clock.h"
#include "proto/base/endpoint.h"
#include "proto/base/names.h"
#include "proto/base/util.h"

/* The last part of the handshake is held back, for 200 ms, and a reset takes its place. */
static void keep_half_open(int fd)
{
    const struct linger none = {.l_onoff = 1};
    setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &(int){0}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &none, sizeof none);
}

/* Negative: nobody is to be waited for. */
static int begin(const char *text, enum reach *ret)
{
    union endpoint a;
    socklen_t len = endpoint_read(text, &a);
    int fd = len > 0 ? socket(a.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
    if (fd < 0)
        return -1;
    bool six = a.any.sa_family == AF_INET6;
    setsockopt(fd, six ? IPPROTO_IPV6 : IPPROTO_IP, six ? IPV6_RECVERR : IP_RECVERR, &(int){1},
               sizeof(int));
    keep_half_open(fd);
    if (connect(fd, &a.any, len) < 0 && errno != EINPROGRESS) {
        *ret = REACH_BARRED; /* by this host's own routes or rules */
        close(fd);
        return -1;
    }
    return fd;
}

/* Did an ICMP message end it? What a host itself refuses, it resets. */
static bool was_barred(int fd)
{
    char control[256];
    struct msghdr m = {.msg_control = control, .msg_controllen = sizeof control};
    if (recvmsg(fd, &m, MSG_ERRQUEUE | MSG_DONTWAIT) < 0)
        return false;
    for (struct cmsghdr *c = CMSG_FIRSTHDR(&m); c != NULL; c = CMSG_NXTHDR(&m, c)) {
        struct sock_extended_err why;
        bool of_ip = (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_RECVERR) ||
                     (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_RECVERR);
        if (!of_ip)
            continue;
        memcpy(&why, CMSG_DATA(c), sizeof why);
        if (why.ee_origin == SO_EE_ORIGIN_ICMP || why.ee_origin == SO_EE_ORIGIN_ICMP6)
            return true;
    }
    return false;
}

static enum reach outcome(int fd)
{
    int status = 0;
    socklen_t len = sizeof status;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &status, &len) < 0 || status == ETIMEDOUT)
        return REACH_SILENT;
    if (status == 0)
        return REACH_ACCEPTED;
    return status == ECONNREFUSED && !was_barred(fd) ? REACH_REFUSED : REACH_BARRED;
}

bool reach_host_responds(const char *address, char *const *probed, const enum reach *results,
                         size_t n)
{
    _cleanup_(freep) char *host = address_extract_host(address);
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *other = address_extract_host(probed[i]);
        if (strcmp(host, other) == 0 &&
            (results[i] == REACH_ACCEPTED || results[i] == REACH_REFUSED))
            return true;
    }
    return false;
}

void reach_ask(char *const *addresses, size_t n, msec patience, enum reach *ret)
{
    struct pollfd fds[REACH_MAX];
    msec end = clock_mono() + patience;
    size_t waiting = 0;
    for (size_t i = 0; i < n; i++)
        ret[i] = REACH_SILENT;
    n = MIN(n, (size_t)REACH_MAX);
    for (size_t i = 0; i < n; i++) {
        fds[i] = (struct pollfd){.fd = begin(addresses[i], &ret[i]), .events = POLLOUT};
        waiting += fds[i].fd >= 0;
    }
    for (msec left; waiting > 0 && (left = end - clock_mono()) > 0;) {
        if (poll(fds, n, (int)left) < 0 && errno != EINTR)
            break;
        for (size_t i = 0; i < n; i++) {
            if (fds[i].fd < 0 || fds[i].revents == 0)
                continue;
            ret[i] = outcome(fds[i].fd);
            close(fds[i].fd);
            fds[i].fd = -1;
            waiting--;
        }
    }
    for (size_t i = 0; i < n; i++)
        if (fds[i].fd >= 0)
            close(fds[i].fd);
}
