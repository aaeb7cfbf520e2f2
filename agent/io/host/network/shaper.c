#include "agent/io/host/network/shaper.h"

#include <inttypes.h>
#include <net/if.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>

#include "agent/io/base/command_run.h"
#include "planner/core/model/sites.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"

#define COMMAND_TIMEOUT_MS 5000
#define OUTPUT_MAX 16384
/* A hash assigns each connection to a lane. The kernel's own fair queueing disciplines would do the
 * same, but not every kernel has them. */
#define LANES 64u
/* The packets keep the class as their priority. The handle is therefore unusual, and the low bits
 * of the class are 0, which is the normal priority. */
#define QDISC "5e1:"
#define LANE QDISC "%x0"
#define MBPS_MAX 999999999u /* the device name has room for nine digits */
#define DEVICE_PREFIX "skein-"
#define DEVICE DEVICE_PREFIX "%" PRIu32
#define TABLE_PREFIX "skein_link_%" PRIu32 "_"
#define INTERFACE_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

/* A device must not be deleted while another thread adds a rule that leads to it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* output has OUTPUT_MAX bytes. */
static int run(const char *const *argv, const char *input, char *output, struct err *err)
{
    int status;
    if (command_run(argv, input, COMMAND_TIMEOUT_MS, output, OUTPUT_MAX, &status, err) < 0)
        return -(int)err->code;
    if (status != 0)
        return err_set(err, ERR_IO, "%s: %.*s", argv[0], (int)strcspn(output, "\n"), output);
    return 0;
}

/* Runs a script of nft, ip or tc. */
static int run_script(const char *program, const char *script, struct err *err)
{
    char output[OUTPUT_MAX];
    const char *argv[] = {program, strcmp(program, "nft") == 0 ? "-f" : "-batch", "-", NULL};
    return run(argv, script, output, err);
}

static int find_interface(const char *address, char ret[IF_NAMESIZE], struct err *err)
{
    char output[OUTPUT_MAX];
    if (run((const char *[]){"ip", "-o", "route", "get", address, NULL}, NULL, output, err) < 0)
        return -(int)err->code;
    const char *at = strstr(output, " dev ");
    if (at == NULL || sscanf(at, " dev %15s", ret) != 1 ||
        !consists_of(ret, INTERFACE_CHARACTERS, SIZE_MAX))
        return err_set(err, ERR_UNSUPPORTED, "cannot find the interface that leads to %s", address);
    return 0;
}

static char *table_name(const struct shaper_flow *flow)
{
    return xasprintf(TABLE_PREFIX "%s", flow->mbps, flow->uuid);
}

/* The table is added first, so that the script also works if there is none. */
static char *deletion_script(const struct shaper_flow *flow)
{
    _cleanup_(freep) char *table = table_name(flow);
    return xasprintf("add table netdev %s\ndelete table netdev %s\n", table, table);
}

/* One chain for each address that QEMU may connect to. The priority lets the lower budget win over
 * a rule that an earlier run of the agent has left. */
static int add_chains(const struct shaper_flow *flow, struct buf *script, struct err *err)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    unsigned n = 0;
    long long lifetime_s = flow->lifetime / 1000 + 1;
    if (!consists_of(flow->ports, DIGITS "-", SIZE_MAX))
        return err_set(err, ERR_UNSUPPORTED, "the migration ports of %s are unknown", flow->host);
    int rc = getaddrinfo(flow->host, NULL, &hints, &list);
    if (rc != 0)
        return err_set(err, ERR_UNAVAILABLE, "cannot resolve %s: %s", flow->host, gai_strerror(rc));
    err_set(err, ERR_UNAVAILABLE, "%s has no address", flow->host);
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
        char address[NI_MAXHOST], interface[IF_NAMESIZE];
        bool is_ipv6 = a->ai_family == AF_INET6;
        rc = getnameinfo(a->ai_addr, a->ai_addrlen, address, sizeof address, NULL, 0,
                         NI_NUMERICHOST);
        if (rc != 0 || find_interface(address, interface, err) < 0)
            continue; /* QEMU cannot use an address without a route either */
        buf_addf(script, "set to%u { type %s; flags timeout; elements = { %s timeout %llds }; }\n",
                 n, is_ipv6 ? "ipv6_addr" : "ipv4_addr", address, lifetime_s);
        buf_addf(script,
                 "chain to%u { type filter hook egress device \"%s\" priority %" PRIu32 ";\n"
                 "%s daddr @to%u tcp dport %s meta priority set jhash tcp sport mod %u map {",
                 n, interface, flow->mbps, is_ipv6 ? "ip6" : "ip", n, flow->ports, LANES);
        for (unsigned lane = 0; lane < LANES; lane++)
            buf_addf(script, " %u : " LANE ",", lane, lane + 1);
        buf_addf(script, " } fwd to \"" DEVICE "\"; }\n", flow->mbps);
        n++;
    }
    freeaddrinfo(list);
    if (n == 0)
        return -(int)err->code;
    *err = (struct err){0};
    return 0;
}

static bool device_exists(uint32_t mbps)
{
    _cleanup_(freep) char *name = xasprintf(DEVICE, mbps);
    return if_nametoindex(name) != 0;
}

/* The rate leaves a part of one second's budget. The bucket holds half of that part, and the other
 * half is for the last packet, which may overdraw the bucket. */
static int add_device(uint32_t mbps, struct err *err)
{
    uint64_t budget = (uint64_t)mbps * 1000000 / 8, rate = budget / 100 * SITE_SHAPED_PERCENT;
    _cleanup_(freep) char *device = xasprintf(DEVICE, mbps);
    _cleanup_(freep) char *add =
        xasprintf("link add name %s up txqueuelen 1000 type ifb\n", device);
    _cleanup_(freep) char *ceiling = xasprintf(
        "ceil %" PRIu64 "bps cburst %" PRIu64 " quantum 16384", rate, (budget - rate) / 2);
    _cleanup_(buf_done) struct buf classes = {0};
    if (!device_exists(mbps)) {
        if (run_script("ip", add, err) < 0)
            return -(int)err->code;
        buf_addf(&classes, "qdisc add dev %s root handle " QDISC " htb default 10\n", device);
    }
    buf_addf(&classes,
             "class replace dev %s parent " QDISC " classid " QDISC "1 htb rate %" PRIu64
             "bps burst %" PRIu64 " %s\n",
             device, rate, (budget - rate) / 2, ceiling);
    /* A lane borrows nearly all of its rate from the common bucket. */
    for (unsigned lane = 0; lane < LANES; lane++)
        buf_addf(&classes,
                 "class replace dev %s parent " QDISC "1 classid " LANE " htb rate %" PRIu64
                 "bps %s\n",
                 device, lane + 1, rate / LANES / 2, ceiling);
    return run_script("tc", classes.data, err);
}

static bool may_have_table(const char *prefix)
{
    char output[OUTPUT_MAX];
    struct err err;
    if (run((const char *[]){"nft", "list", "tables", "netdev", NULL}, NULL, output, &err) < 0)
        return err.code != ERR_NOT_FOUND;
    return strstr(output, prefix) != NULL;
}

static void remove_unused_device(uint32_t mbps)
{
    struct err err;
    _cleanup_(freep) char *prefix = xasprintf(TABLE_PREFIX, mbps);
    _cleanup_(freep) char *script = xasprintf("link delete dev " DEVICE "\n", mbps);
    if (device_exists(mbps) && !may_have_table(prefix) && run_script("ip", script, &err) < 0)
        log_warn("cannot delete the network device " DEVICE ": %s", mbps, err.msg);
}

int shaper_add(const struct shaper_flow *flow, struct err *err)
{
    _cleanup_(buf_done) struct buf script = {0};
    _cleanup_(freep) char *table = table_name(flow), *deletion = deletion_script(flow);
    if (flow->mbps > MBPS_MAX)
        return err_set(err, ERR_LIMIT, "the budget is above %u Mbit/s", MBPS_MAX);
    buf_addf(&script, "%stable netdev %s {\n", deletion, table);
    if (add_chains(flow, &script, err) < 0)
        return -(int)err->code;
    buf_adds(&script, "}\n");
    pthread_mutex_lock(&lock);
    int rc = add_device(flow->mbps, err);
    if (rc == 0)
        rc = run_script("nft", script.data, err);
    if (rc < 0)
        remove_unused_device(flow->mbps);
    pthread_mutex_unlock(&lock);
    return rc;
}

int shaper_restore(const struct shaper_flow *flow, struct err *err)
{
    _cleanup_(freep) char *table = table_name(flow);
    if (device_exists(flow->mbps) && may_have_table(table))
        return 0;
    return shaper_add(flow, err) < 0 ? -(int)err->code : 1;
}

void shaper_remove(const struct shaper_flow *flow)
{
    struct err err;
    _cleanup_(freep) char *script = deletion_script(flow);
    pthread_mutex_lock(&lock);
    if (run_script("nft", script, &err) < 0)
        log_warn("cannot remove the bandwidth limit of VM %s: %s", flow->uuid, err.msg);
    remove_unused_device(flow->mbps);
    pthread_mutex_unlock(&lock);
}

void shaper_remove_stale(const char *uuid)
{
    struct if_nameindex *list = if_nameindex();
    for (const struct if_nameindex *i = list; i != NULL && i->if_name != NULL; i++) {
        struct shaper_flow flow = {.uuid = uuid};
        size_t prefix = strlen(DEVICE_PREFIX);
        if (strncmp(i->if_name, DEVICE_PREFIX, prefix) != 0 ||
            !consists_of(i->if_name + prefix, DIGITS, SIZE_MAX))
            continue;
        flow.mbps = (uint32_t)strtoul(i->if_name + prefix, NULL, 10);
        _cleanup_(freep) char *table = table_name(&flow);
        if (may_have_table(table))
            shaper_remove(&flow);
    }
    if (list != NULL)
        if_freenameindex(list);
}
