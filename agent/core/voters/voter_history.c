#include "agent/core/voters/voter_history.h"

#include <string.h>

#include "proto/codec.h"

#define VOUCHERS_MAX (2 * GROUP_VOTERS_MAX) /* of those who voted before, and of its own voters */
#define VOUCHER_MAX 16384                   /* bytes: a signature and its certificates */

/* ---- bytes ---- */

Skein__VoterGroups *voter_history_new(const struct voter_group *g)
{
    Skein__VoterGroups *lineage = codec_new_message(&skein__voter_groups__descriptor);
    voter_history_add(lineage, g);
    return lineage;
}

void voter_history_free(Skein__VoterGroups *lineage)
{
    skein__voter_groups__free_unpacked(lineage, NULL);
}

uint8_t *voter_history_pack(const Skein__VoterGroups *lineage, size_t *ret_len)
{
    return codec_pack(&lineage->base, ret_len);
}

static int check_vouchers(const Skein__VoterGroup *g, struct err *err)
{
    if (g->n_vouchers > VOUCHERS_MAX)
        return err_set(err, ERR_LIMIT, "a voter group has too many signed confirmations (%zu)",
                       g->n_vouchers);
    for (size_t i = 0; i < g->n_vouchers; i++) {
        const Skein__Voucher *v = g->vouchers[i];
        if (v->host == NULL || !v->has_document || v->document.len > VOUCHER_MAX)
            return err_set(err, ERR_INVALID,
                           "a voter's signed confirmation must contain a host and a document");
    }
    return 0;
}

int voter_history_check(const Skein__VoterGroups *lineage, struct err *err)
{
    struct voter_group g;
    uint64_t before = 0;
    if (lineage->n_groups < 1 || lineage->n_groups > VOTER_HISTORY_MAX)
        return err_set(err, ERR_INVALID, "the voter history has an invalid number of groups (%zu)",
                       lineage->n_groups);
    for (size_t i = 0; i < lineage->n_groups; i++) {
        int rc = group_read(lineage->groups[i], &g, err);
        if (rc < 0 || (rc = check_vouchers(lineage->groups[i], err)) < 0)
            return rc;
        if (g.number <= before)
            return err_set(err, ERR_INVALID, "the groups in the voter history are out of order");
        before = g.number;
    }
    return 0;
}

int voter_history_unpack(const uint8_t *bytes, size_t len, Skein__VoterGroups **ret,
                         struct err *err)
{
    Skein__VoterGroups *lineage = NULL;
    int rc = codec_unpack(&skein__voter_groups__descriptor, "voter history", bytes, len,
                          (ProtobufCMessage **)&lineage, err);
    if (rc < 0)
        return rc;
    if ((rc = voter_history_check(lineage, err)) < 0) {
        voter_history_free(lineage);
        return rc;
    }
    *ret = lineage;
    return 0;
}

Skein__VoterGroups *voter_history_copy(const Skein__VoterGroups *lineage)
{
    return voter_history_since(lineage, 0);
}

bool voter_history_fits(const Skein__VoterGroups *lineage, size_t max)
{
    return skein__voter_groups__get_packed_size(lineage) <= max;
}

Skein__VoterGroups *voter_history_since(const Skein__VoterGroups *lineage, uint64_t number)
{
    return voter_history_part(lineage, number, SIZE_MAX, false);
}

Skein__VoterGroups *voter_history_part(const Skein__VoterGroups *lineage, uint64_t number,
                                       size_t max, bool newest)
{
    Skein__VoterGroups part = *lineage, *copy = NULL;
    struct err err;
    size_t len;
    while (part.n_groups > 1 &&
           (part.groups[0]->number < number || (newest && !voter_history_fits(&part, max)))) {
        part.groups++;
        part.n_groups--;
    }
    while (part.n_groups > 1 && !voter_history_fits(&part, max))
        part.n_groups--;
    _cleanup_(freep) uint8_t *bytes = voter_history_pack(&part, &len);
    REQUIRE(voter_history_unpack(bytes, len, &copy, &err) >= 0);
    return copy;
}

/* ---- its end ---- */

static const Skein__VoterGroup *last(const Skein__VoterGroups *lineage)
{
    return lineage->groups[lineage->n_groups - 1];
}

static void read_checked(const Skein__VoterGroup *m, struct voter_group *ret)
{
    struct err err;
    REQUIRE(group_read(m, ret, &err) >= 0);
}

void voter_history_newest(const Skein__VoterGroups *lineage, struct voter_group *ret)
{
    read_checked(last(lineage), ret);
}

void voter_history_add(Skein__VoterGroups *lineage, const struct voter_group *g)
{
    if (lineage->n_groups == VOTER_HISTORY_MAX) {
        skein__voter_group__free_unpacked(lineage->groups[0], NULL);
        memmove(lineage->groups, lineage->groups + 1,
                --lineage->n_groups * sizeof *lineage->groups);
    }
    ARRAY_PUSH(lineage->groups, lineage->n_groups, group_message(g));
}

void voter_history_drop(Skein__VoterGroups *lineage)
{
    REQUIRE(lineage->n_groups > 1);
    skein__voter_group__free_unpacked(lineage->groups[--lineage->n_groups], NULL);
}

/* ---- vouchers ---- */

static Skein__Voucher *voucher_of(const Skein__VoterGroup *g, const char *host)
{
    return FIND_POINTER_BY_TEXT(g->vouchers, g->n_vouchers, host, host);
}

bool voter_history_has_voucher(const Skein__VoterGroups *lineage, const char *host)
{
    return voucher_of(last(lineage), host) != NULL;
}

bool voter_history_vouch(Skein__VoterGroups *lineage, const char *host, const uint8_t *document,
                         size_t len)
{
    Skein__VoterGroup *g = lineage->groups[lineage->n_groups - 1];
    if (voucher_of(g, host) != NULL || g->n_vouchers == VOUCHERS_MAX)
        return false;
    Skein__Voucher *v = codec_new_message(&skein__voucher__descriptor);
    v->host = xstrdup(host);
    CODEC_SET(v, document, (ProtobufCBinaryData){len, xmemdup(document, len)});
    ARRAY_PUSH(g->vouchers, g->n_vouchers, v);
    return true;
}

bool voter_history_is_stale(const Skein__VoterGroups *lineage, const char *host,
                            const struct voter_history_judge *judge)
{
    const Skein__Voucher *v = voucher_of(last(lineage), host);
    struct voter_group g;
    uint8_t digest[HASH_SIZE];
    voter_history_newest(lineage, &g);
    group_digest(&g, digest);
    return v != NULL && !judge->holds(judge->arg, digest, host, v->document.data, v->document.len);
}

void voter_history_replace(Skein__VoterGroups *lineage, const char *host, const uint8_t *document,
                           size_t len)
{
    Skein__Voucher *v = voucher_of(last(lineage), host);
    REQUIRE(v != NULL);
    free(v->document.data);
    v->document = (ProtobufCBinaryData){len, xmemdup(document, len)};
}

static size_t wanted(const struct voter_group *by, uint64_t number)
{
    return number == 1 ? by->n : by->n / 2 + 1;
}

bool voter_history_vouched(const Skein__VoterGroups *lineage, const struct voter_group *by)
{
    const Skein__VoterGroup *g = last(lineage);
    size_t n = 0;
    for (size_t i = 0; i < by->n; i++)
        n += voucher_of(g, by->voters[i].host) != NULL;
    return n >= wanted(by, g->number);
}

/* Takes over what these voters say of the newest, until they are enough; or all of it. */
static bool adopt(Skein__VoterGroups *own, const Skein__VoterGroup *said,
                  const struct voter_group *by, bool all, const struct voter_history_judge *judge)
{
    struct voter_group g;
    uint8_t digest[HASH_SIZE];
    bool any = false;
    voter_history_newest(own, &g);
    group_digest(&g, digest);
    for (size_t i = 0; i < by->n && (all || !voter_history_vouched(own, by)); i++) {
        const char *host = by->voters[i].host;
        const Skein__Voucher *v = voucher_of(said, host);
        if (v != NULL && !voter_history_has_voucher(own, host) &&
            judge->holds(judge->arg, digest, host, v->document.data, v->document.len))
            any = voter_history_vouch(own, host, v->document.data, v->document.len) || any;
        const Skein__Voucher *held = voucher_of(last(own), host);
        if (v == NULL || held == NULL || codec_equal(&v->base, &held->base) ||
            !voter_history_is_stale(own, host, judge) ||
            !judge->holds(judge->arg, digest, host, v->document.data, v->document.len))
            continue;
        voter_history_replace(own, host, v->document.data, v->document.len);
        any = true;
    }
    return any;
}

bool voter_history_merge(Skein__VoterGroups *own, const Skein__VoterGroups *said,
                         const struct voter_history_judge *judge)
{
    struct voter_group newest, other;
    bool any = false;
    voter_history_newest(own, &newest);
    for (size_t i = 0; i < said->n_groups; i++) {
        if (said->groups[i]->number != newest.number)
            continue;
        read_checked(said->groups[i], &other);
        if (!group_same(&newest, &other))
            continue;
        any = adopt(own, said->groups[i], &newest, true, judge);
        if (own->n_groups < 2)
            continue;
        read_checked(own->groups[own->n_groups - 2], &other);
        any = adopt(own, said->groups[i], &other, true, judge) || any;
    }
    return any;
}

/* ---- following ---- */

static bool follow_one(Skein__VoterGroups *own, const Skein__VoterGroup *said,
                       const struct voter_history_judge *judge)
{
    struct voter_group now, next;
    struct err err;
    voter_history_newest(own, &now);
    read_checked(said, &next);
    if (group_check_next(&now, &next, &err) < 0)
        return false;
    voter_history_add(own, &next);
    adopt(own, said, &now, false, judge);
    if (voter_history_vouched(own, &now))
        return true;
    voter_history_drop(own);
    return false;
}

size_t voter_history_follow(Skein__VoterGroups *own, const Skein__VoterGroups *said,
                            const struct voter_history_judge *judge)
{
    size_t n = 0;
    for (size_t i = 0; i < said->n_groups; i++)
        if (said->groups[i]->number == last(own)->number + 1)
            n += follow_one(own, said->groups[i], judge);
    return n;
}

static bool same_hosts(const struct voter_group *a, const struct voter_group *b)
{
    bool same = a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++)
        same = strcmp(a->voters[i].host, b->voters[i].host) == 0;
    return same;
}

Skein__VoterGroups *voter_history_root(const struct voter_group *configured,
                                       const Skein__VoterGroups *said,
                                       const struct voter_history_judge *judge)
{
    struct voter_group g;
    for (size_t i = said->n_groups; i-- > 0;) {
        read_checked(said->groups[i], &g);
        if (!same_hosts(&g, configured))
            continue;
        Skein__VoterGroups *root = voter_history_new(&g);
        adopt(root, said->groups[i], &g, false, judge);
        bool vouched = voter_history_vouched(root, &g);
        bool majority = last(root)->n_vouchers > g.n / 2;
        size_t successors = vouched || majority ? voter_history_follow(root, said, judge) : 0;
        /* A founding voter's certificate may have been revoked since. A successor proves that the
         * first group was established, so a majority of its vouchers is then enough. */
        if (vouched || successors > 0)
            return root;
        voter_history_free(root);
    }
    return NULL;
}
