/* Items taken in and passed on; agreement on who there is (anti-entropy); what is missed. */
#include "agent/core/gossip/gossip_priv.h"
#include "proto/base/order.h"

#define EXPECT 32 /* items looked up together */

/* ---- passing on ---- */

/* Over every link but the one it came by: the shortest way to everybody, and many of them. */
void spread_rumour(struct gossip *g, const struct gossip_link *from, struct gossip_item *item,
                   msec born)
{
    for (size_t i = 0; i < g->n_links; i++)
        if (g->links[i] != from && gossip_link_is_mesh(g->links[i]))
            gossip_link_queue(g, g->links[i], item, born, true);
}

static void pass_on(struct gossip *g, const struct gossip_link *from, struct gossip_item *item,
                    msec born)
{
    if (item->urgent) {
        spread_rumour(g, from, item, born);
        return;
    }
    for (size_t i = 0; i < g->n_links; i++)
        if (g->links[i] != from && tree_link(g, g->links[i]))
            gossip_link_queue(g, g->links[i], item, born, false);
}

/* ---- two lives of one host ---- */

static struct clone *clone_find(const struct gossip *g, gossip_id id)
{
    return FIND_BY_VALUE(g->clones, g->n_clones, id, id);
}

bool spread_is_clone(const struct gossip *g, gossip_id id)
{
    const struct clone *c = clone_find(g, id);
    return c != NULL && g->now < c->until;
}

/* A life raises its incarnation to one more than another's when it hears of that: once after its
 * clock was set back, again and again when the other one lives. */
static void note_raise(struct gossip *g, gossip_id id)
{
    struct clone *c = clone_find(g, id);
    if (c == NULL) {
        c = ARRAY_APPEND(g->clones, g->n_clones, g->cap_clones, (struct clone){.id = id});
    } else if (g->now - c->at > CLONE_FOR) {
        c->raises = 0;
    }
    c->at = g->now;
    if (++c->raises > 1)
        c->until = g->now + CLONE_FOR;
    gossip_wake(g, g->now + CLONE_FOR);
}

/* ---- membership ---- */

static void announce(struct gossip *g, uint64_t incarnation, uint32_t epoch)
{
    gossip_own_renew(g, incarnation, epoch);
    member_set(g, members_find(g, g->id), g->own, NULL);
    spread_rumour(g, NULL, g->own, g->now);
}

/* It lives, whatever was said of it up to this epoch. */
static void refute(struct gossip *g, uint32_t epoch)
{
    if (epoch < GOSSIP_EPOCH_MAX)
        announce(g, g->own->incarnation, epoch + 1);
    else
        announce(g, g->own->incarnation + 1, 0);
}

void spread_return(struct gossip *g)
{
    refute(g, g->own->epoch);
}

/* Another life of this host speaks: say something newer than it. */
static void rise_above(struct gossip *g, uint64_t incarnation)
{
    g->raised_at = g->now;
    note_raise(g, g->id);
    announce(g, incarnation + 1, 0);
    members_tell(g, members_find(g, g->id));
}

/* Neighbours keep a link to the newest life alone, and say so to the others at each of their calls;
 * also while they have not noticed yet that a host whose clock was set back has died before. */
void spread_newer(struct gossip *g, uint64_t incarnation)
{
    if (!g->left && (clone_find(g, g->id) == NULL || g->now - g->raised_at >= CLONE_EVERY))
        rise_above(g, MAX(incarnation, g->own->incarnation));
}

static void answer_other_life(struct gossip *g, uint64_t incarnation)
{
    const struct clone *c = clone_find(g, g->id);
    if (c == NULL || c->raises <= 2 || g->now - g->raised_at >= CLONE_EVERY)
        rise_above(g, incarnation);
}

/* One that this host has not said yet: what it says next would not be newer to anybody. */
static void hear_own_summary(struct gossip *g, const struct gossip_item *item)
{
    bool said = g->own_news != NULL && g->own_news->incarnation == item->incarnation &&
                g->own_news->sequence >= item->sequence;
    if (!g->left && !said && item->incarnation == g->own->incarnation)
        answer_other_life(g, item->incarnation);
}

/* Somebody says something newer of this host than it said itself. */
static void hear_of_self(struct gossip *g, const struct gossip_item *item)
{
    uint64_t said = item_version(item) | (item->kind == GOSSIP_SUSPECT ? GOSSIP_GONE_DEAD : 0);
    if (g->left || said <= item_version(g->own))
        return;
    if (item->incarnation == g->own->incarnation) {
        g->stats.refutations++;
        refute(g, item->epoch);
        return;
    }
    answer_other_life(g, item->incarnation);
}

static void take_member(struct gossip *g, const struct gossip_link *from, struct gossip_item *item,
                        msec born)
{
    size_t place = members_find(g, item->host);
    bool raised = false;
    if (item->host == g->id) {
        hear_of_self(g, item);
        return;
    }
    if (place == NO_PLACE && g->n_members >= MEMBERS_MAX)
        return;
    if (place == NO_PLACE) {
        place = members_add(g, item, UNHEARD);
    } else {
        struct member *m = &g->members[place];
        if (item_version(item) <= member_version(m))
            return;
        raised = item->incarnation == m->item->incarnation + 1;
        if (raised)
            note_raise(g, item->host);
        if (item->incarnation > m->item->incarnation)
            avoid_drop(g, item->host); /* that was another life */
        links_address_changed(g, item);
        member_set(g, place, item, NULL);
        detect_settled(g, item->host);
    }
    if (g->members[place].hearing == HEARD)
        members_tell(g, place);
    /* The link may be that of its other life, which has to hear of it. */
    spread_rumour(g, raised ? NULL : from, item, born);
}

static void believe(struct gossip *g, size_t place, struct gossip_item *verdict)
{
    member_set(g, place, NULL, verdict);
    detect_settled(g, verdict->host);
    members_tell(g, place);
}

static void take_verdict(struct gossip *g, const struct gossip_link *from, struct gossip_item *item,
                         msec born)
{
    size_t place = members_find(g, item->host);
    if (item->host == g->id) {
        hear_of_self(g, item);
        return;
    }
    if (place == NO_PLACE || item_version(item) <= member_version(&g->members[place]))
        return;
    if (item->kind == GOSSIP_LEFT || g->members[place].hearing == UNHEARD)
        believe(g, place, item);
    else if (!detect_said(g, item))
        return;
    spread_rumour(g, from, item, born);
}

void spread_dead(struct gossip *g, struct gossip_item *item)
{
    gossip_item_ref(item); /* the suspicion's may be the last */
    believe(g, members_find(g, item->host), item);
    gossip_item_unref(item);
}

/* ---- summaries ---- */

static bool is_newer(const struct gossip_item *item, const struct gossip_item *than)
{
    if (than == NULL || item->incarnation != than->incarnation)
        return than == NULL || item->incarnation > than->incarnation;
    return item->sequence > than->sequence;
}

/* Of a life that has not said that it is there nothing is taken: the true one could not go beyond
 * an invented one. */
static void take_summary(struct gossip *g, const struct gossip_link *from, struct gossip_item *item,
                         msec born)
{
    size_t place = members_find(g, item->host);
    if (item->host == g->id)
        hear_own_summary(g, item);
    if (place == NO_PLACE || item->host == g->id)
        return;
    struct member *m = &g->members[place];
    if (item->incarnation != m->item->incarnation || !is_newer(item, m->news)) {
        g->stats.repeats++;
        return;
    }
    gossip_item_unref(m->news);
    m->news = gossip_item_ref(item);
    m->born = born;
    g->stats.summaries++;
    g->rate++;
    g->news_at = g->now;
    if (m->hearing != HEARD) {
        member_hear(g, place, HEARD);
        members_tell(g, place);
    }
    struct gossip_effect *e = gossip_effect(g, GOSSIP_NEWS, item->host);
    e->item = gossip_item_ref(item);
    e->born = born;
    pass_on(g, from, item, born);
}

void spread_own(struct gossip *g, struct gossip_item *item)
{
    gossip_item_unref(g->own_news);
    g->own_news = item;
    size_t place = members_find(g, g->id);
    struct member *m = &g->members[place];
    gossip_item_unref(m->news);
    m->news = gossip_item_ref(item);
    m->born = g->now;
    if (!g->left)
        pass_on(g, NULL, item, g->now);
}

void spread_take(struct gossip *g, struct gossip_link *from, struct gossip_item *item, msec born)
{
    switch (item->kind) {
    case GOSSIP_SUMMARY:
        take_summary(g, from, item, born);
        break;
    case GOSSIP_MEMBER:
        take_member(g, from, item, born);
        break;
    case GOSSIP_SUSPECT:
        if (item->host == g->id)
            hear_of_self(g, item);
        else
            detect_suspect(g, from, item, born);
        break;
    case GOSSIP_DEAD:
    case GOSSIP_LEFT:
        take_verdict(g, from, item, born);
        break;
    }
}

/* ---- agreement on the membership ---- The one asks with 64 hashes; the other lists its members in
 * the buckets that differ; the one sends what is newer here and asks for what is newer there. */

static void give(struct gossip *g, struct gossip_link *l, const struct member *m)
{
    gossip_link_queue(g, l, m->item, g->now, true);
    if (m->news != NULL && m->news->incarnation == m->item->incarnation)
        gossip_link_queue(g, l, m->news, m->born, true);
    if (m->verdict != NULL)
        gossip_link_queue(g, l, m->verdict, g->now, true);
}

void spread_sync(struct gossip *g, struct gossip_link *l)
{
    struct gossip_message *m = gossip_link_message(g, l);
    m->digest = xmemdup(g->digest, sizeof g->digest);
    gossip_link_send(g, l, m);
}

static void list_member(struct gossip_message *m, const struct member *member)
{
    ARRAY_APPEND(m->list, m->n_list, m->cap_list,
                 (struct gossip_listed){member->item->host, member_version(member)});
}

static void answer_digest(struct gossip *g, struct gossip_link *l, const uint64_t *theirs)
{
    uint64_t differ = 0;
    for (unsigned b = 0; b < GOSSIP_BUCKETS; b++)
        if (g->digest[b] != theirs[b])
            differ |= (uint64_t)1 << b;
    if (differ == 0)
        return;
    struct gossip_message *m = gossip_link_message(g, l);
    m->listed = differ;
    for (size_t i = 0; i < g->n_members; i++)
        if ((differ >> (g->members[i].item->host >> 58) & 1) != 0 && member_is_told(&g->members[i]))
            list_member(m, &g->members[i]);
    gossip_link_send(g, l, m);
}

static void compare(struct gossip *g, struct gossip_link *l, const struct gossip_listed *listed,
                    struct gossip_message *back)
{
    size_t place = members_find(g, listed->id);
    const struct member *m = place != NO_PLACE ? &g->members[place] : NULL;
    /* Also request the record of a member that this host cannot reach, as it may have changed. */
    if (m == NULL || member_version(m) < listed->version || !member_is_told(m))
        ARRAY_APPEND(back->want, back->n_want, back->cap_want, listed->id);
    else if (member_version(m) > listed->version)
        give(g, l, m);
}

DEFINE_NUMBER_ORDER(by_id, struct gossip_listed, .id)

static void give_unlisted(struct gossip *g, struct gossip_link *l, uint64_t listed,
                          const struct gossip_listed *sorted, size_t n)
{
    for (size_t i = 0; i < g->n_members; i++) {
        struct gossip_listed key = {g->members[i].item->host, 0};
        if ((listed >> (key.id >> 58) & 1) == 0 || !member_is_told(&g->members[i]))
            continue;
        if (n == 0 || bsearch(&key, sorted, n, sizeof *sorted, by_id) == NULL)
            give(g, l, &g->members[i]);
    }
}

/* Each of them once, however often it is listed. */
static void answer_list(struct gossip *g, struct gossip_link *l, const struct gossip_message *m)
{
    struct gossip_message *back = gossip_link_message(g, l);
    _cleanup_(freep) struct gossip_listed *sorted =
        m->n_list > 0 ? xmemdup(m->list, m->n_list * sizeof *m->list) : NULL;
    ARRAY_SORT(sorted, m->n_list, by_id);
    for (size_t i = 0; i < m->n_list; i++)
        if (i == 0 || sorted[i].id != sorted[i - 1].id)
            compare(g, l, &sorted[i], back);
    give_unlisted(g, l, m->listed, sorted, m->n_list);
    if (back->n_want > 0)
        gossip_link_send(g, l, back);
    else
        gossip_message_free(back);
}

static void answer_want(struct gossip *g, struct gossip_link *l, const struct gossip_message *m)
{
    size_t given = 0; /* who wants the same again and again gets no more than there is */
    for (size_t i = 0; i < m->n_want && given < g->n_members; i++) {
        size_t place = members_find(g, m->want[i]);
        if (place == NO_PLACE)
            continue;
        give(g, l, &g->members[place]);
        given++;
    }
}

/* ---- what is missed ---- */

static void answer_pull(struct gossip *g, struct gossip_link *l, const struct gossip_message *m)
{
    size_t given = 0;
    for (size_t i = 0; i < m->n_pull && given < g->n_members; i++) {
        size_t place = members_find(g, m->pull[i]);
        const struct member *member = place != NO_PLACE ? &g->members[place] : NULL;
        if (member == NULL || member->news == NULL || member->news->sequence <= m->pull_sequence[i])
            continue;
        gossip_link_queue(g, l, member->news, member->born, true);
        given++;
    }
}

static bool is_overdue(const struct gossip *g, const struct member *m)
{
    if (m->verdict != NULL || m->item->host == g->id || detect_suspected(g, m->item->host))
        return false;
    return m->hearing != SILENT &&
           (m->news == NULL || g->now - m->born > g->conf.summary_every + 5 * ROUND_EVERY / 2);
}

/* From any neighbour but the parent, who would have sent them. */
static struct gossip_link *somebody(struct gossip *g, bool not_parent)
{
    size_t n = g->n_links, from = n > 0 ? gossip_random(g) % n : 0;
    struct gossip_link *parent = NULL;
    for (size_t i = 0; i < n; i++) {
        struct gossip_link *l = g->links[(from + i) % n];
        if (!gossip_link_is_mesh(l) || !l->heard || l->asked_at != 0)
            continue;
        if (not_parent && l->id == g->parent)
            parent = l;
        else
            return l;
    }
    return parent;
}

/* What is overdue. */
static void pull_missing(struct gossip *g)
{
    struct gossip_link *l = g->now - g->pulled_at >= 1000 ? somebody(g, true) : NULL;
    if (l == NULL)
        return;
    struct gossip_message *m = NULL;
    size_t from = g->n_members > 0 ? gossip_random(g) % g->n_members : 0;
    for (size_t i = 0; i < g->n_members && (m == NULL || m->n_pull < PULL_MAX); i++) {
        const struct member *member = &g->members[(from + i) % g->n_members];
        if (!is_overdue(g, member))
            continue;
        if (m == NULL)
            m = gossip_link_message(g, l);
        ARRAY_RESERVE(m->pull, m->cap_pull, m->n_pull + 1);
        ARRAY_RESERVE(m->pull_sequence, m->cap_pull_sequence, m->n_pull + 1);
        bool known = member->news != NULL && member->news->incarnation == member->item->incarnation;
        m->pull[m->n_pull] = member->item->host;
        m->pull_sequence[m->n_pull++] = known ? member->news->sequence : 0;
    }
    if (m == NULL)
        return;
    g->pulled_at = g->now;
    g->stats.pulls += m->n_pull;
    gossip_link_send(g, l, m);
}

/* How many should have come since the last look? Few hosts are looked at one by one; with many, a
 * shortfall is looked for by the count. */
static void watch_rate(struct gossip *g)
{
    if (g->now < g->next_rate)
        return;
    size_t expected = (g->n_alive - 1) * 2 * ROUND_EVERY / (size_t)g->conf.summary_every;
    bool few = g->n_alive < 64;
    g->next_rate = g->now + 2 * ROUND_EVERY;
    if (few || g->rate * 10 < expected * 7)
        pull_missing(g);
    g->rate = 0;
}

/* Who is heard no more, though no watcher could say so: it never was, or all of them went with it.
 * Not when it may be this host that hears nobody. */
static void pass_over_silent(struct gossip *g)
{
    msec every = g->conf.summary_every;
    if (g->now - g->news_at > 2 * every || g->now - g->stalled_at < 3 * every)
        return;
    for (size_t i = 0; i < g->n_members; i++) {
        const struct member *m = &g->members[i];
        if (m->verdict == NULL && m->hearing != SILENT && m->item->host != g->id &&
            g->now - MAX(m->born, g->began) > SILENT_AFTER * every &&
            gossip_link_find(g, m->item->host) == NULL)
            member_hear(g, i, SILENT);
    }
}

/* Those who are taken for dead may live on the other side of a cut, those who left may be back
 * among hosts that we do not know, and so may a seed. In the whole cluster one call at a time, on
 * average. */
static void call_others(struct gossip *g)
{
    g->next_rejoin = g->now + REJOIN_EVERY;
    if (gossip_random(g) % g->n_alive != 0)
        return;
    links_call_stranger(g);
    size_t from = gossip_random(g) % g->n_members;
    for (size_t i = 0; i < g->n_members; i++) {
        const struct member *m = &g->members[(from + i) % g->n_members];
        if (member_counts(m) || (m->verdict == NULL && m->news == NULL))
            continue; /* or never heard: who knows whether there is such a host */
        links_demand(g, m->item->host);
        return;
    }
}

void spread_tick(struct gossip *g)
{
    watch_rate(g);
    if (g->now >= g->next_scan) {
        g->next_scan = g->now + SCAN_EVERY;
        pass_over_silent(g);
        pull_missing(g);
    }
    if (g->now >= g->next_sync) {
        struct gossip_link *l = somebody(g, false);
        g->next_sync = g->now + SYNC_EVERY;
        if (l != NULL)
            spread_sync(g, l);
    }
    if (g->now >= g->next_rejoin)
        call_others(g);
    for (size_t i = 0; i < g->n_clones; i++)
        if (g->clones[i].until != 0 && g->now >= g->clones[i].until) {
            g->clones[i].until = 0;
            members_tell(g, members_find(g, g->clones[i].id));
        }
    gossip_wake(g, MIN(g->next_rate, g->next_sync));
}

/* ---- a message ---- */

void spread_message(struct gossip *g, struct gossip_link *l, const struct gossip_message *m)
{
    for (size_t i = 0; i < m->n_items; i++) {
        if (i % EXPECT == 0)
            members_expect(g, &m->items[i], MIN(m->n_items - i, (size_t)EXPECT));
        spread_take(g, l, m->items[i].item, g->now - m->items[i].age);
    }
    if (m->digest != NULL)
        answer_digest(g, l, m->digest);
    if (m->n_list > 0 || m->listed != 0)
        answer_list(g, l, m);
    answer_want(g, l, m);
    answer_pull(g, l, m);
}
