/* way.c - where the destination's QEMU is to receive, and whether anything gets
 * there from here. */
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>

#include "agent/io/host/network/reach.h"
#include "agent/io/libvirt/libvirt.h"
#include "proto/base/texts.h"

#define PATIENCE 3500 /* ms: TCP's third try is within it */
#define ADDRESS_MAX 80

/* The addresses of that name with that port, as QEMU would try them; NULL where there is none. */
static char **look_up(const char *name, unsigned port, size_t *ret_n, int *ret_rc)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    char host[ADDRESS_MAX], **found = xcalloc(REACH_MAX, sizeof *found);
    *ret_n = 0;
    *ret_rc = getaddrinfo(name, NULL, &hints, &list);
    for (const struct addrinfo *a = list; a != NULL && *ret_n < REACH_MAX; a = a->ai_next)
        if (getnameinfo(a->ai_addr, a->ai_addrlen, host, sizeof host, NULL, 0, NI_NUMERICHOST) == 0)
            found[(*ret_n)++] =
                xasprintf(a->ai_family == AF_INET6 ? "[%s]:%u" : "%s:%u", host, port);
    if (list != NULL)
        freeaddrinfo(list);
    return found;
}

/* One of them is enough: QEMU takes the first that accepts it. It listens only later, so that to be
 * refused by the host itself is all that is to be had. */
static int check_port(const char *name, unsigned port, const char *to, struct err *err)
{
    enum reach came[REACH_MAX];
    size_t n;
    int rc;
    bool open = false;
    char **addresses = look_up(name, port, &n, &rc);
    reach_ask(addresses, n, PATIENCE, came);
    for (size_t i = 0; i < n; i++)
        open = open || came[i] == REACH_REFUSED || came[i] == REACH_ACCEPTED;
    if (n == 0)
        err_set(err, ERR_UNAVAILABLE, "cannot resolve \"%s\", the migration address of %s: %s",
                name, to, gai_strerror(rc));
    else if (!open)
        err_set(err, ERR_UNAVAILABLE, "%s, the migration address of %s, %s", addresses[0], to,
                came[0] == REACH_SILENT ? "is not responding (packets are dropped)"
                                        : "is closed by a firewall, or has no route");
    texts_free(addresses, n);
    return open ? 0 : -(int)err->code;
}

/* libvirt there takes the first port of its range that is free; and one more where disks are
 * copied. */
int libvirt_check_ports(const struct hv_move *move, virConnectPtr there, struct err *err)
{
    unsigned first, last;
    _cleanup_(freep) char *name = move->migration_address[0] != '\0'
                                      ? xstrdup(move->migration_address)
                                  : there != NULL ? virConnectGetHostname(there)
                                                  : NULL;
    if (name == NULL || move->how.rdma ||
        sscanf(move->migration_ports, "%5u-%5u", &first, &last) != 2)
        return 0; /* not known, or not TCP */
    bool two = move->how.storage != MIGRATE_STORAGE_NONE && first < last;
    int rc = check_port(name, first, move->to, err);
    return rc == 0 && two ? check_port(name, first + 1, move->to, err) : rc;
}
