/* insider.c - a member that means no good, for the end-to-end tests: joins the mesh with a real
 * host's certificate and sends every peer that it is given frames of all kinds with senseless
 * contents, as fast as they are taken.
 *
 * usage: insider PKI HOST LISTEN SECONDS SEED ADDRESS...
 * Prints how many frames were sent, and how many came back.
 */
#include <poll.h>
#include <stdio.h>
#include <time.h>

#include "proto/base/version.h"
#include "proto/gossip.pb-c.h"
#include "proto/raft.pb-c.h"
#include "tests/lib/random_message.h"
#include "tls/transport/transport.h"

#define PEERS_MAX 16
#define BURST 20 /* frames a turn and peer */

static struct {
    char hosts[PEERS_MAX][NAME_SIZE];
    size_t n;
    unsigned long sent, received, links;
} it;

static msec clock_ms(clockid_t id)
{
    struct timespec ts;
    clock_gettime(id, &ts);
    return (msec)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

static _Noreturn void die(const struct err *err, const char *what)
{
    printf("insider: %s: %s\n", what, err->msg);
    exit(2);
}

static void joined(void *arg _unused_, const struct transport_peer *peer)
{
    it.links++;
    if (it.n < PEERS_MAX)
        snprintf(it.hosts[it.n++], NAME_SIZE, "%s", peer->host);
}

static void parted(void *arg _unused_, const char *host, const char *reason _unused_)
{
    for (size_t i = 0; i < it.n; i++)
        if (strcmp(it.hosts[i], host) == 0)
            memmove(it.hosts[i], it.hosts[--it.n], NAME_SIZE);
}

static void received(void *arg _unused_, const char *host _unused_, const uint8_t *bytes _unused_,
                     size_t len _unused_)
{
    it.received++;
}

static const char *text_for(struct random_message *r, const ProtobufCFieldDescriptor *f)
{
    static const char *const paths[] = {"/v1/status", "/v1/vms", "/v1/snapshot", "/v1/plans",
                                        "/v1/migrations"};
    if (strcmp(f->name, "path") == 0)
        return paths[rng_below(&r->rng, ARRAY_SIZE(paths))];
    if (strcmp(f->name, "method") == 0)
        return rng_below(&r->rng, 2) == 0 ? "GET" : "POST";
    if (strstr("host planner from to source destination reporter proposer", f->name) != NULL &&
        it.n > 0 && rng_below(&r->rng, 10) != 0)
        return it.hosts[rng_below(&r->rng, it.n)];
    return NULL;
}

static uint8_t *bytes_for(struct random_message *r, const ProtobufCFieldDescriptor *f,
                          size_t *ret_len)
{
    if (strcmp(f->name, "gossip") == 0)
        return random_packed(r, &skein__gossip_message__descriptor, ret_len);
    if (strcmp(f->name, "item") == 0)
        return random_packed(r, &skein__gossip_item__descriptor, ret_len);
    if (strcmp(f->name, "raft") == 0)
        return random_packed(r, &skein__raft_message__descriptor, ret_len);
    return NULL;
}

static void say(struct transport *t, struct random_message *r)
{
    struct err err;
    for (size_t i = 0; i < it.n * BURST; i++) {
        size_t len;
        _cleanup_(freep) uint8_t *bytes = random_packed(r, &skein__frame__descriptor, &len);
        it.sent += transport_send(t, it.hosts[i % it.n], bytes, len, &err) >= 0;
    }
}

/* Hosts that there are not, all at once. */
static void invent(struct transport *t, const char *host, unsigned n)
{
    Skein__GossipMessage m = SKEIN__GOSSIP_MESSAGE__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    struct err err = {0};
    size_t len;
    m.n_items = m.n_ages_ms = n;
    m.items = xcalloc(n, sizeof *m.items);
    m.ages_ms = xcalloc(n, sizeof *m.ages_ms);
    for (unsigned i = 0; i < n; i++) {
        Skein__GossipItem item = SKEIN__GOSSIP_ITEM__INIT;
        Skein__GossipMember member = SKEIN__GOSSIP_MEMBER__INIT;
        item.kind_case = SKEIN__GOSSIP_ITEM__KIND_MEMBER;
        item.member = &member;
        member.host = xasprintf("ghost%u", i);
        member.address = xasprintf("127.200.%u.%u:7440", i >> 8, i & 255);
        member.has_incarnation = member.has_epoch = 1;
        member.incarnation = (uint64_t)clock_ms(CLOCK_REALTIME);
        m.items[i] = xcalloc(1, sizeof *m.items[i]);
        skein__gossip_signed__init(m.items[i]);
        m.items[i]->has_item = 1;
        m.items[i]->item.data = codec_pack(&item.base, &m.items[i]->item.len);
    }
    frame.kind_case = SKEIN__FRAME__KIND_GOSSIP;
    m.has_flags = 1;
    m.flags = 4;
    frame.gossip.data = codec_pack(&m.base, &frame.gossip.len);
    uint8_t *bytes = codec_pack(&frame.base, &len);
    if (transport_send(t, host, bytes, len, &err) < 0)
        die(&err, "invent");
    printf("%u invented, %zu bytes\n", n, len);
}

int main(int argc, char **argv)
{
    if (argc < 7) {
        printf("insider: see the head of insider.c\n");
        return 2;
    }
    struct err err = {0};
    struct transport *t = NULL;
    struct transport_conf conf = {.host = argv[2],
                                  .listen = argv[3],
                                  .directory = argv[1],
                                  .version = skein_version,
                                  .incarnation = (uint64_t)clock_ms(CLOCK_REALTIME),
                                  .on_up = joined,
                                  .on_down = parted,
                                  .on_frame = received};
    struct random_message random = {
        .rng = {strtoull(argv[5], NULL, 10)}, .most = 2000, .text = text_for, .bytes = bytes_for};
    _cleanup_(freep) char *cluster = xasprintf("%s/cluster.json", argv[1]);
    if (cluster_load(cluster, &conf.cluster, &err) < 0)
        die(&err, cluster);
    if (transport_new(&conf, &t, &err) < 0)
        die(&err, "transport");
    for (int i = 6; i < argc; i++)
        if (transport_dial(t, argv[i], &err) < 0)
            die(&err, argv[i]);
    for (msec end = clock_ms(CLOCK_MONOTONIC) + 1000 * atol(argv[4]);
         clock_ms(CLOCK_MONOTONIC) < end;) {
        struct pollfd fd = {.fd = transport_fd(t), .events = POLLIN};
        if (!transport_pending(t))
            poll(&fd, 1, 5);
        transport_process(t, clock_ms(CLOCK_MONOTONIC), 64);
        transport_tick(t, clock_ms(CLOCK_MONOTONIC));
        if (getenv("INVENT") == NULL)
            say(t, &random);
        else if (it.n > 0 && it.sent == 0) {
            invent(t, it.hosts[0], (unsigned)atoi(getenv("INVENT")));
            it.sent++;
        }
    }
    transport_free(t);
    printf("%lu frames sent over %lu links, %lu came\n", it.sent, it.links, it.received);
    return it.sent > 0 ? 0 : 1;
}
