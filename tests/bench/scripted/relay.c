#include "tests/bench/scripted/relay.h"

#include "agent/core/gossip/membership.h"
#include "agent/core/gossip/wire.h"
#include "proto/codec.h"

#define RELAY_EVERY_MS 1000
#define ITEMS_PER_MESSAGE 200
#define DIALS_MAX 64 /* all hosts share an address, and a voter limits the handshakes of each */

struct membership {
    struct view *view;
    struct gossip_item *member; /* NULL before the first summary */
    bool has_failed;
};

/* Shared by all scripted hosts of the process. The first host is the relay. */
static struct {
    struct membership **hosts;
    size_t n_hosts, cap_hosts;
    json_t *addresses;
    json_t *dials; /* {"FROM TO": true} of the links that are not up yet */
    struct gossip_carried *queue;
    size_t n_queue, cap_queue;
    msec flush_at;
} relay;

void relay_add_address(const char *host, const char *address)
{
    if (relay.addresses == NULL) {
        relay.addresses = json_object();
        relay.dials = json_object();
    }
    json_object_set_new(relay.addresses, host, json_string(address));
}

static const char *get_address(const char *host)
{
    return json_string_value(json_object_get(relay.addresses, host));
}

static struct membership *find_host(gossip_id id)
{
    for (size_t i = 0; i < relay.n_hosts; i++)
        if (relay.hosts[i]->member != NULL && relay.hosts[i]->member->host == id)
            return relay.hosts[i];
    return NULL;
}

/* Takes the reference. */
static void enqueue(struct gossip_item *item)
{
    ARRAY_APPEND(relay.queue, relay.n_queue, relay.cap_queue, (struct gossip_carried){item, 0});
}

void relay_report_failure(const char *host)
{
    struct membership *m = find_host(gossip_id_of(host));
    REQUIRE(m != NULL);
    struct gossip_item *item =
        gossip_item_new(GOSSIP_DEAD, relay.hosts[0]->member->host, m->member->host);
    item->incarnation = m->member->incarnation;
    item->epoch = m->member->epoch;
    m->has_failed = true;
    enqueue(item);
}

/* A voter suspects a neighbour that answers late, and a higher epoch clears the suspicion. */
static void refute(const struct gossip_item *suspicion)
{
    struct membership *m = find_host(suspicion->host);
    if (m == NULL || m->has_failed || suspicion->epoch < m->member->epoch)
        return;
    struct gossip_item *old = m->member;
    m->member = gossip_item_new_member(old->name, old->address, old->domain, old->incarnation,
                                       suspicion->epoch + 1);
    gossip_item_unref(old);
    enqueue(gossip_item_ref(m->member));
}

static void send_items(const struct membership *m, struct step *s, const char *to,
                       struct gossip_carried *items, size_t n)
{
    bool is_relay = m == relay.hosts[0];
    const struct gossip_message message = {
        .mesh = is_relay, .parent = is_relay, .items = items, .n_items = n};
    Skein__Frame frame = SKEIN__FRAME__INIT;
    frame.kind_case = SKEIN__FRAME__KIND_GOSSIP;
    frame.gossip.data = gossip_wire_pack(&message, &frame.gossip.len);
    effect_gossip(s, to, &frame);
    free(frame.gossip.data);
}

static bool is_linked(const struct membership *m, const char *host)
{
    const struct view_host *peer = view_find(m->view, host);
    return view_has_connection(peer);
}

struct membership *membership_new(struct view *view, uint64_t seed _unused_,
                                  membership_news_cb on_news _unused_, void *arg _unused_)
{
    struct membership *m = xcalloc(1, sizeof *m);
    m->view = view;
    ARRAY_APPEND(relay.hosts, relay.n_hosts, relay.cap_hosts, m);
    return m;
}

void membership_tick(struct membership *m, struct step *s)
{
    if (s->now.mono < membership_deadline(m))
        return;
    relay.flush_at = s->now.mono + RELAY_EVERY_MS;
    for (size_t v = 0; v < s->conf->n_voters; v++) {
        if (!is_linked(m, s->conf->voters[v])) {
            membership_reach(m, s, s->conf->voters[v]);
            return; /* every voter must receive every item */
        }
    }
    for (size_t v = 0; v < s->conf->n_voters; v++)
        for (size_t i = 0; i < relay.n_queue; i += ITEMS_PER_MESSAGE)
            send_items(m, s, s->conf->voters[v], relay.queue + i,
                       MIN(relay.n_queue - i, (size_t)ITEMS_PER_MESSAGE));
    while (relay.n_queue > 0)
        gossip_item_unref(relay.queue[--relay.n_queue].item);
}

msec membership_deadline(const struct membership *m)
{
    return m == relay.hosts[0] ? relay.flush_at : INT64_MAX;
}

void membership_frame(struct membership *m, struct step *s, const char *from,
                      const ProtobufCBinaryData *bytes)
{
    _cleanup_(gossip_message_freep) struct gossip_message *message = NULL;
    struct err err;
    REQUIRE(gossip_wire_unpack(bytes->data, bytes->len, INT64_MAX, &message, &err) == 0);
    if (message->ping)
        send_items(m, s, from, NULL, 0);
    for (size_t i = 0; m == relay.hosts[0] && i < message->n_items; i++) {
        struct gossip_item *item = message->items[i].item;
        if (item->kind == GOSSIP_SUSPECT || item->kind == GOSSIP_DEAD)
            refute(item);
        if (item->by == gossip_id_of(from)) /* the voters need not be each other's neighbours */
            enqueue(gossip_item_ref(item));
    }
}

void membership_tell(struct membership *m, struct step *s, const Skein__HostSummary *summary,
                     bool urgent)
{
    const struct node_conf *conf = s->conf;
    if (m->member == NULL) {
        m->member =
            gossip_item_new_member(conf->host, conf->mesh_address,
                                   conf->own->capability->failure_domain, conf->incarnation, 0);
        enqueue(gossip_item_ref(m->member));
        for (size_t v = 0; v < conf->n_voters; v++)
            view_member(m->view, conf->voters[v], &(struct view_member){0});
    }
    Skein__HostSummary current = *summary; /* a scripted host observes its VMs only rarely */
    CODEC_SET(&current, observed_at_ms, (uint64_t)s->now.wall);
    enqueue(gossip_wire_summary(&current, urgent));
}

void membership_reach(struct membership *m, struct step *s, const char *host)
{
    if (is_linked(m, host) || (m != relay.hosts[0] && json_object_size(relay.dials) >= DIALS_MAX))
        return;
    _cleanup_(freep) char *link = xasprintf("%s %s", s->conf->host, host);
    json_object_set_new(relay.dials, link, json_true());
    effect_dial(s, EFFECT_DIAL, get_address(host));
}

void membership_peer(struct membership *m _unused_, struct step *s, const char *host, bool up)
{
    if (!up)
        return;
    _cleanup_(freep) char *link = xasprintf("%s %s", s->conf->host, host);
    json_object_del(relay.dials, link);
    effect_dial(s, EFFECT_UNDIAL, get_address(host));
}

uint64_t membership_incarnation(const struct membership *m _unused_, const struct node_conf *conf)
{
    return conf->incarnation;
}

size_t membership_alive(const struct membership *m _unused_)
{
    return json_object_size(relay.addresses);
}

void membership_stats(const struct membership *m, struct gossip_stats *ret)
{
    *ret = (struct gossip_stats){.alive = membership_alive(m)};
}

/* Scripted hosts are never cloned, never vote or leave, and exist until the process ends. */

bool membership_cloned(const struct membership *m _unused_, const struct node_conf *conf _unused_)
{
    return false;
}

void membership_newer(struct membership *m _unused_, struct step *s _unused_,
                      uint64_t incarnation _unused_)
{
}

void membership_used(struct membership *m _unused_, struct step *s _unused_,
                     const char *host _unused_)
{
}

void membership_voters(struct membership *m _unused_, const struct step *s _unused_)
{
}

void membership_leave(struct membership *m _unused_, struct step *s _unused_)
{
}

void membership_return(struct membership *m _unused_, struct step *s _unused_)
{
}

void membership_free(struct membership *m _unused_)
{
}
