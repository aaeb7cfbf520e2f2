#include "agent/core/gossip/membership.h"

#include "agent/core/fleet/view_priv.h"
#include "agent/core/gossip/wire.h"

/* A host's clock may be ahead at its start, not by more than its certificate bears. Beyond, a life
 * is made up; if it were believed, the true one could not say anything newer. */
#define AHEAD_MAX ((msec)366 * 86400000)

struct peer { /* a link stands */
    gossip_id id;
    char *host; /* owned */
};

struct membership {
    struct view *view;
    struct gossip *gossip; /* made at the first event: it needs to know when that is */
    uint64_t seed;
    membership_news_cb on_news;
    void *arg;
    struct peer *peers;
    size_t n_peers, cap_peers;
};

struct membership *membership_new(struct view *view, uint64_t seed, membership_news_cb on_news,
                                  void *arg)
{
    struct membership *m = xcalloc(1, sizeof *m);
    m->view = view;
    m->seed = seed;
    m->on_news = on_news;
    m->arg = arg;
    return m;
}

void membership_free(struct membership *m)
{
    if (m == NULL)
        return;
    gossip_free(m->gossip);
    for (size_t i = 0; i < m->n_peers; i++)
        free(m->peers[i].host);
    free(m->peers);
    free(m);
}

/* A voter keeps its links to the other voters: raft's messages are not relayed. */
static struct gossip *gossip_of(struct membership *m, const struct step *s)
{
    const struct node_conf *c = s->conf;
    if (m->gossip != NULL)
        return m->gossip;
    bool votes = step_votes(c, c->host);
    const char *address = c->mesh_address != NULL ? c->mesh_address : "";
    const Skein__HostCapability *own = c->own->capability;
    const struct gossip_conf conf = {.host = c->host,
                                     .address = address,
                                     .domain = own != NULL ? own->failure_domain : NULL,
                                     .incarnation = c->incarnation,
                                     .seed = m->seed,
                                     .seeds = c->seeds,
                                     .n_seeds = c->n_seeds,
                                     .keep = c->voters,
                                     .n_keep = votes ? c->n_voters : 0,
                                     .summary_every = c->summary_every};
    m->gossip = gossip_new(&conf, s->now.mono);
    return m->gossip;
}

void membership_voters(struct membership *m, const struct step *s)
{
    const struct node_conf *c = s->conf;
    if (m->gossip != NULL)
        gossip_keep(m->gossip, c->voters, step_votes(c, c->host) ? c->n_voters : 0);
}

static const char *name_of(const struct membership *m, gossip_id id)
{
    struct gossip_member member;
    for (size_t i = 0; i < m->n_peers; i++)
        if (m->peers[i].id == id)
            return m->peers[i].host;
    return gossip_find(m->gossip, id, &member) ? member.item->name : NULL;
}

static void send_message(const struct membership *m, struct step *s, const struct gossip_effect *e)
{
    const char *host = name_of(m, e->host);
    Skein__Frame frame = SKEIN__FRAME__INIT;
    if (host == NULL)
        return;
    frame.kind_case = SKEIN__FRAME__KIND_GOSSIP;
    frame.gossip.data = gossip_wire_pack(e->message, &frame.gossip.len);
    effect_gossip(s, host, &frame);
    free(frame.gossip.data);
}

/* Whoever dies, leaves, or comes back: not everybody whom a new agent gets to know. */
static void tell_people(const struct membership *m, struct step *s, const struct gossip_effect *e)
{
    const struct view_host *known = view_find(m->view, e->item->name);
    bool was_gone = evidence_of(known)->gone, is_gone = e->state != GOSSIP_ALIVE;
    if (is_gone && !was_gone)
        effect_notice(s, "member %s %s", e->item->name,
                      e->state == GOSSIP_GONE_LEFT ? "has left" : "is dead");
    else if (was_gone && !is_gone)
        effect_notice(s, "member %s is reachable again", e->item->name);
    if (e->cloned && !view_is_cloned(known))
        effect_notice(s, "member %s is quarantined: two hosts are using its identity",
                      e->item->name);
}

static void member_changed(struct membership *m, struct step *s, const struct gossip_effect *e)
{
    const char *host = e->item->name;
    tell_people(m, s, e);
    if (strcmp(host, s->conf->host) != 0) {
        struct view_member member = {.gone = e->state != GOSSIP_ALIVE,
                                     .left = e->state == GOSSIP_GONE_LEFT,
                                     .suspected = e->suspected,
                                     .cloned = e->cloned,
                                     .failure_domain = e->item->domain};
        view_member(m->view, host, &member);
    }
    effect_trace(s, "member %s: state %d%s%s", host, (int)e->state,
                 e->suspected ? ", suspected" : "", e->cloned ? ", cloned" : "");
}

/* Passes an event to the gossip core, and performs its effects. May be called recursively. */
static void feed(struct membership *m, struct step *s, const struct gossip_event *event)
{
    struct gossip_out out = {0};
    gossip_step(gossip_of(m, s), event, s->now.mono, &out);
    for (size_t i = 0; i < out.n; i++) {
        const struct gossip_effect *e = &out.items[i];
        switch (e->kind) {
        case GOSSIP_SEND:
            send_message(m, s, e);
            break;
        case GOSSIP_DIAL:
            effect_dial(s, EFFECT_DIAL, e->address);
            break;
        case GOSSIP_UNDIAL:
            effect_dial(s, EFFECT_UNDIAL, e->address);
            break;
        case GOSSIP_CLOSE:
            if (name_of(m, e->host) != NULL)
                effect_dial(s, EFFECT_CLOSE, name_of(m, e->host));
            break;
        case GOSSIP_NEWS:
            m->on_news(m->arg, s, e->item->summary, MAX(s->now.mono - e->born, (msec)0));
            /* Its bytes are what is passed on. */
            skein__host_summary__free_unpacked(TAKE_PTR(e->item->summary), NULL);
            break;
        case GOSSIP_CHANGE:
            member_changed(m, s, e);
            break;
        }
    }
    gossip_out_done(&out);
}

void membership_tick(struct membership *m, struct step *s)
{
    feed(m, s, &(struct gossip_event){.kind = GOSSIP_TICK});
}

static void peer_drop(struct membership *m, const char *host)
{
    for (size_t i = 0; i < m->n_peers; i++)
        if (strcmp(m->peers[i].host, host) == 0) {
            free(m->peers[i].host);
            m->peers[i--] = m->peers[--m->n_peers];
        }
}

void membership_peer(struct membership *m, struct step *s, const char *host, bool up)
{
    struct gossip_event event = {.kind = up ? GOSSIP_LINK_UP : GOSSIP_LINK_DOWN,
                                 .host = gossip_id_of(host)};
    if (up)
        ARRAY_APPEND(m->peers, m->n_peers, m->cap_peers, (struct peer){event.host, xstrdup(host)});
    feed(m, s, &event);
    if (!up)
        peer_drop(m, host);
}

static uint64_t latest(const struct step *s)
{
    return (uint64_t)(MAX(s->now.wall, (msec)0) + AHEAD_MAX);
}

void membership_frame(struct membership *m, struct step *s, const char *from,
                      const ProtobufCBinaryData *bytes)
{
    _cleanup_(gossip_message_freep) struct gossip_message *message = NULL;
    struct err err = {0};
    if (gossip_wire_unpack(bytes->data, bytes->len, latest(s), &message, &err) < 0) {
        effect_trace(s, "gossip of %s dropped: %s", from, err.msg);
        return;
    }
    feed(m, s,
         &(struct gossip_event){
             .kind = GOSSIP_MESSAGE, .host = gossip_id_of(from), .message = message});
}

void membership_newer(struct membership *m, struct step *s, uint64_t incarnation)
{
    if (incarnation <= latest(s))
        feed(m, s, &(struct gossip_event){.kind = GOSSIP_NEWER, .incarnation = incarnation});
}

void membership_tell(struct membership *m, struct step *s, const Skein__HostSummary *summary,
                     bool urgent)
{
    feed(m, s,
         &(struct gossip_event){.kind = GOSSIP_TELL, .item = gossip_wire_summary(summary, urgent)});
}

void membership_used(struct membership *m, struct step *s, const char *host)
{
    feed(m, s, &(struct gossip_event){.kind = GOSSIP_USED, .host = gossip_id_of(host)});
}

void membership_reach(struct membership *m, struct step *s, const char *host)
{
    feed(m, s, &(struct gossip_event){.kind = GOSSIP_DEMAND, .host = gossip_id_of(host)});
}

void membership_leave(struct membership *m, struct step *s)
{
    feed(m, s, &(struct gossip_event){.kind = GOSSIP_LEAVE});
}

void membership_return(struct membership *m, struct step *s)
{
    feed(m, s, &(struct gossip_event){.kind = GOSSIP_RETURN});
}

uint64_t membership_incarnation(const struct membership *m, const struct node_conf *conf)
{
    return m->gossip != NULL ? gossip_own(m->gossip)->incarnation : conf->incarnation;
}

bool membership_cloned(const struct membership *m, const struct node_conf *conf)
{
    struct gossip_member own;
    return m->gossip != NULL && gossip_find(m->gossip, gossip_id_of(conf->host), &own) &&
           own.cloned;
}

void membership_stats(const struct membership *m, struct gossip_stats *ret)
{
    if (m->gossip != NULL)
        gossip_stats(m->gossip, ret);
    else
        *ret = (struct gossip_stats){.alive = 1};
}

size_t membership_alive(const struct membership *m)
{
    struct gossip_stats stats;
    membership_stats(m, &stats);
    return stats.alive;
}

msec membership_deadline(const struct membership *m)
{
    return m->gossip != NULL ? gossip_deadline(m->gossip) : 0;
}
