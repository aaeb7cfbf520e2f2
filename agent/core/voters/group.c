#include "agent/core/voters/group.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/order.h"
#include "proto/base/util.h"
#include "proto/codec.h"

/* Voters that a group of so many or more keeps: with fewer, one host would be a majority. */
#define LEAST 3

DEFINE_TEXT_ORDER(by_host, struct group_voter, .host)

static int check(const struct voter_group *g, struct err *err)
{
    if (g->n < 1 || g->n > GROUP_VOTERS_MAX || g->number < 1)
        return err_set(err, ERR_INVALID, "a voter group has %zu voters: expected 1 to %d", g->n,
                       GROUP_VOTERS_MAX);
    for (size_t i = 0; i < g->n; i++)
        if (g->voters[i].host[0] == '\0' ||
            (i > 0 && strcmp(g->voters[i - 1].host, g->voters[i].host) >= 0))
            return err_set(err, ERR_INVALID, "the voter names are empty, duplicated or not sorted");
    return 0;
}

int group_first(const char *const *hosts, size_t n, struct voter_group *ret, struct err *err)
{
    struct voter_group g = {.number = 1, .n = MIN(n, (size_t)GROUP_VOTERS_MAX + 1)};
    if (n > GROUP_VOTERS_MAX)
        return check(&g, err);
    for (size_t i = 0; i < n; i++)
        snprintf(g.voters[i].host, sizeof g.voters[i].host, "%s", hosts[i]);
    qsort(g.voters, n, sizeof g.voters[0], by_host);
    int rc = check(&g, err);
    if (rc >= 0)
        *ret = g;
    return rc;
}

const struct group_voter *group_find(const struct voter_group *g, const char *host)
{
    return FIND_BY_TEXT(g->voters, g->n, host, host);
}

bool group_has(const struct voter_group *g, const char *host, uint64_t store, bool held)
{
    const struct group_voter *v = group_find(g, host);
    return v != NULL && (v->store == 0 ? held : v->store == store);
}

/* ---- bytes ---- */

Skein__VoterGroup *group_message(const struct voter_group *g)
{
    Skein__VoterGroup *m = codec_new_message(&skein__voter_group__descriptor);
    CODEC_SET(m, number, g->number);
    if (g->number > 1) {
        m->has_previous = 1;
        m->previous.data = xmemdup(g->previous, sizeof g->previous);
        m->previous.len = sizeof g->previous;
    }
    m->voters = xcalloc(g->n, sizeof *m->voters);
    m->n_voters = g->n;
    for (size_t i = 0; i < g->n; i++) {
        m->voters[i] = codec_new_message(&skein__voter__descriptor);
        m->voters[i]->host = xstrdup(g->voters[i].host);
        m->voters[i]->has_store = g->voters[i].store != 0;
        m->voters[i]->store = g->voters[i].store;
    }
    if (g->reason[0] != '\0')
        m->reason = xstrdup(g->reason);
    m->has_index = m->has_term = g->index != 0;
    m->index = g->index;
    m->term = g->term;
    return m;
}

uint8_t *group_pack(const struct voter_group *g, size_t *ret_len)
{
    Skein__VoterGroup *m = group_message(g);
    uint8_t *bytes = codec_pack(&m->base, ret_len);
    skein__voter_group__free_unpacked(m, NULL);
    return bytes;
}

int group_read(const Skein__VoterGroup *m, struct voter_group *ret, struct err *err)
{
    struct voter_group g = {
        .number = m->number, .n = m->n_voters, .index = m->index, .term = m->term};
    if (m->n_voters > GROUP_VOTERS_MAX)
        return check(&g, err);
    if (m->has_previous != (g.number > 1) ||
        (m->has_previous && m->previous.len != sizeof g.previous))
        return err_set(err, ERR_INVALID,
                       "voter group %llu has an invalid reference to its predecessor",
                       (unsigned long long)g.number);
    if (m->has_previous)
        memcpy(g.previous, m->previous.data, sizeof g.previous);
    for (size_t i = 0; i < g.n; i++) {
        const Skein__Voter *v = m->voters[i];
        if (v->host == NULL || strlen(v->host) > GROUP_HOST_MAX)
            return err_set(err, ERR_INVALID, "a voter's name is missing or too long");
        snprintf(g.voters[i].host, sizeof g.voters[i].host, "%s", v->host);
        g.voters[i].store = v->store;
    }
    if (m->reason != NULL && strlen(m->reason) >= sizeof g.reason)
        return err_set(err, ERR_INVALID, "the reason for the voter change is too long (%zu bytes)",
                       strlen(m->reason));
    snprintf(g.reason, sizeof g.reason, "%s", m->reason != NULL ? m->reason : "");
    int rc = check(&g, err);
    if (rc >= 0)
        *ret = g;
    return rc;
}

void group_digest(const struct voter_group *g, uint8_t ret[HASH_SIZE])
{
    size_t len;
    _cleanup_(freep) uint8_t *bytes = group_pack(g, &len);
    hash_domain("skein.voters/1", bytes, len, ret);
}

/* Of what the digest covers; asked often. */
bool group_same(const struct voter_group *a, const struct voter_group *b)
{
    bool same = a->number == b->number && a->n == b->n && a->index == b->index &&
                (a->index == 0 || a->term == b->term) && strcmp(a->reason, b->reason) == 0 &&
                (a->number <= 1 || memcmp(a->previous, b->previous, sizeof a->previous) == 0);
    for (size_t i = 0; same && i < a->n; i++)
        same = a->voters[i].store == b->voters[i].store &&
               strcmp(a->voters[i].host, b->voters[i].host) == 0;
    return same;
}

/* ---- the next one ---- */

int group_next(const struct voter_group *g, const char *add, uint64_t store, const char *remove,
               const char *reason, struct voter_group *ret, struct err *err)
{
    struct voter_group next = {.number = g->number + 1};
    group_digest(g, next.previous);
    for (size_t i = 0; i < g->n; i++)
        if (remove == NULL || strcmp(g->voters[i].host, remove) != 0)
            next.voters[next.n++] = g->voters[i];
    if (add != NULL && next.n == GROUP_VOTERS_MAX)
        return err_set(err, ERR_LIMIT,
                       "cannot add a voter: the maximum of %zu voters has been reached", next.n);
    if (add != NULL) {
        snprintf(next.voters[next.n].host, sizeof next.voters[next.n].host, "%s", add);
        next.voters[next.n++].store = store;
    }
    qsort(next.voters, next.n, sizeof next.voters[0], by_host);
    snprintf(next.reason, sizeof next.reason, "%.190s", reason);
    int rc = check(&next, err) < 0 ? -ERR_INVALID : group_check_next(g, &next, err);
    if (rc >= 0)
        *ret = next;
    return rc;
}

int group_fill(const struct voter_group *g, const uint64_t stores[GROUP_VOTERS_MAX],
               struct voter_group *ret, struct err *err)
{
    struct voter_group next = *g;
    next.number++;
    next.index = next.term = 0;
    group_digest(g, next.previous);
    for (size_t i = 0; i < g->n; i++)
        if (g->voters[i].store == 0)
            next.voters[i].store = stores[i];
    snprintf(next.reason, sizeof next.reason, "their stores are known now");
    int rc = group_check_next(g, &next, err);
    if (rc >= 0)
        *ret = next;
    return rc;
}

/* Is it the same voter, before a change and after it? Its store may be known only now. */
static bool is_same(const struct group_voter *before, const struct group_voter *after)
{
    return before != NULL && after != NULL && (before->store == after->store || before->store == 0);
}

int group_check_next(const struct voter_group *g, const struct voter_group *next, struct err *err)
{
    uint8_t digest[HASH_SIZE];
    group_digest(g, digest);
    if (next->number != g->number + 1 || memcmp(next->previous, digest, sizeof digest) != 0)
        return err_set(err, ERR_CONFLICT, "the new voter group is not the successor of group %llu",
                       (unsigned long long)g->number);
    size_t gone = 0, come = 0, filled = 0;
    for (size_t i = 0; i < g->n; i++)
        gone += !is_same(&g->voters[i], group_find(next, g->voters[i].host));
    for (size_t i = 0; i < next->n; i++) {
        const struct group_voter *v = &next->voters[i], *before = group_find(g, v->host);
        come += !is_same(before, v);
        filled += is_same(before, v) && before->store != v->store;
        if (v->store == 0 && !is_same(before, v))
            return err_set(err, ERR_INVALID, "the store ID of voter %s is unknown", v->host);
    }
    /* A pair may shrink, which completes the only voter's handover. Three voters never become a
     * pair, so they cannot become one voter either. */
    if (next->n < LEAST && g->n >= LEAST)
        return err_set(err, ERR_INVALID,
                       "cannot shrink to %zu of %zu voters: with fewer than %d, a single host "
                       "could control the cluster",
                       next->n, g->n, LEAST);
    if (gone > 1 || come > 1 || gone + come + filled == 0)
        return err_set(
            err, ERR_INVALID,
            "the change removes %zu voters and adds %zu; voters must change one at a time", gone,
            come);
    return 0;
}
