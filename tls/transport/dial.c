#include <stdio.h>

#include "proto/base/texts.h"
#include "tls/transport/transport_parts.h"

#define STEADY_MS 10000   /* a link that held so long was a success: back off anew after it */
#define STARTS_PER_TICK 8 /* pacing: a thousand at once time out together */
#define PACE_MS 20
#define SELF_MS 600000 /* an address that was this host itself: hardly ever changes */

struct dial *dial_find(const struct transport *t, const char *address)
{
    return FIND_POINTER_BY_TEXT(t->dials, t->n_dials, address, address);
}

void dial_add(struct transport *t, const char *address)
{
    struct dial *dial = xcalloc(1, sizeof *dial);
    snprintf(dial->address, sizeof dial->address, "%s", address);
    dial->at = t->now;
    ARRAY_APPEND(t->dials, t->n_dials, t->cap_dials, dial);
    transport_want(t, t->now);
}

void dial_remove(struct transport *t, struct dial *dial)
{
    if (dial->link != NULL) {
        dial->link->dial = NULL;
        if (dial->link->state != LINK_UP && dial->link->state != LINK_DRAINING)
            link_fail(dial->link, ERR_CANCELLED, "the connection is no longer needed");
    }
    for (size_t i = 0; i < t->n_dials; i++)
        if (t->dials[i] == dial)
            t->dials[i] = t->dials[--t->n_dials];
    free(dial);
}

void dials_free(struct transport *t)
{
    for (size_t i = 0; i < t->n_dials; i++)
        free(t->dials[i]);
    free(t->dials);
}

static msec jitter(struct transport *t, msec range)
{
    return range > 0 ? (msec)(transport_random(t) % (uint64_t)range) : 0;
}

static void wait_until(struct transport *t, struct dial *dial, msec at)
{
    dial->state = DIAL_WAITING;
    dial->link = NULL;
    dial->at = at;
    transport_want(t, at);
}

/* Half fixed, half random, doubling: peers of a host that returns do not all come at once. */
static msec backoff(struct transport *t, unsigned failures)
{
    msec range = t->conf.redial_min_ms;
    for (unsigned i = 0; i < failures && range < t->conf.redial_max_ms; i++)
        range *= 2;
    range = MIN(range, t->conf.redial_max_ms);
    return range / 2 + jitter(t, range / 2 + 1);
}

void dial_park(struct link *link)
{
    if (link->dial == NULL)
        return;
    link->dial->state = DIAL_PARKED;
    link->dial->link = NULL;
    link->dial->failures = 0;
    link->dial = NULL;
}

void dial_ended(struct link *link)
{
    struct transport *t = link->t;
    struct dial *dial = link->dial;
    if (dial == NULL)
        return;
    link->dial = NULL;
    if (link->why.code == ERR_CONFLICT && link->state == LINK_HANDSHAKING) {
        wait_until(t, dial, t->now + SELF_MS);
        return;
    }
    if (link->state == LINK_UP && t->now - link->since >= STEADY_MS)
        dial->failures = 0;
    wait_until(t, dial, t->now + backoff(t, dial->failures));
    dial->failures++;
}

void dials_wake(struct transport *t, const char *host)
{
    for (size_t i = 0; i < t->n_dials; i++)
        if (t->dials[i]->state == DIAL_PARKED && strcmp(t->dials[i]->host, host) == 0)
            wait_until(t, t->dials[i], t->now + backoff(t, 0));
}

static void start(struct transport *t, struct dial *dial)
{
    struct err err;
    uint32_t route;
    if (socket_connect(t, dial->address, false, &route, &err) < 0) {
        if (t->conf.on_refused != NULL)
            t->conf.on_refused(t->conf.arg, dial->address, &err);
        wait_until(t, dial, t->now + backoff(t, dial->failures++));
        return;
    }
    dial->state = DIAL_BUSY;
    dial->link = link_new(t, true, route, dial->address);
    dial->link->dial = dial;
}

/* The link that was dialled at this address, whoever wanted it then: two would share an endpoint,
 * were it not for twins. */
static struct link *link_there(const struct transport *t, const char *address, bool twin)
{
    for (size_t i = 0; i < t->n_links; i++)
        if (t->links[i]->dialled && t->links[i]->twin == twin &&
            strcmp(t->links[i]->address, address) == 0)
            return t->links[i];
    return NULL;
}

/* One that was not wanted any more and still stands serves again. */
static bool adopt(struct dial *dial, struct link *link)
{
    if (link == NULL || link->failed || link->state != LINK_UP || link->dial != NULL)
        return false;
    snprintf(dial->host, sizeof dial->host, "%s", link->peer.host);
    dial->state = DIAL_BUSY;
    dial->link = link;
    link->dial = dial;
    return true;
}

void dial_renew(struct link *link)
{
    struct transport *t = link->t;
    struct err err;
    uint32_t route;
    const char *address = link->dialled ? link->address : link->peer.listen;
    bool twin = link_there(t, address, false) != NULL;
    if (address[0] == '\0' || (twin && link_there(t, address, true) != NULL) ||
        socket_connect(t, address, twin, &route, &err) < 0)
        return;
    struct link *anew = link_new(t, true, route, address);
    anew->renewed = link->renewed + 1;
    anew->twin = twin;
}

static msec try_one(struct transport *t, struct dial *dial, unsigned *started)
{
    if (t->now < dial->at)
        return dial->at;
    if (dial->host[0] != '\0' && link_current(t, dial->host) != NULL) {
        dial->state = DIAL_PARKED;
        return INT64_MAX;
    }
    /* A new leader dials every host, and the search below reads every link. */
    if (*started >= STARTS_PER_TICK || t->n_busy >= t->conf.max_dials)
        return t->now + PACE_MS;
    struct link *there = link_there(t, dial->address, false);
    if (adopt(dial, there) || adopt(dial, link_there(t, dial->address, true)))
        return INT64_MAX;
    if (t->n_links >= t->conf.max_links || there != NULL)
        return t->now + PACE_MS;
    start(t, dial);
    ++*started;
    return t->now + PACE_MS;
}

msec dials_tick(struct transport *t)
{
    msec next = INT64_MAX;
    unsigned started = 0;
    for (size_t i = 0; i < t->n_dials; i++)
        if (t->dials[i]->state == DIAL_WAITING)
            next = MIN(next, try_one(t, t->dials[i], &started));
    return next;
}
