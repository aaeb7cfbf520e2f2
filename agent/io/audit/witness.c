/* witness.c - the notary's other side: a voter cosigns another host's head when that log only goes
 * on from all that it has seen of it. What it has seen is on the disk before it says so. */
#include <stdio.h>

#include "agent/io/audit/notary_priv.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/codec.h"

#define HOSTS_MAX 10000
#define VALUE_SIZE (8 + HASH_SIZE) /* size, big endian, and root */
#define KEY "witness/"             /* and the host's name */

static struct seen *add_seen(struct witness *w, const char *host)
{
    struct seen *seen = ARRAY_APPEND(w->items, w->n, w->cap, (struct seen){0});
    snprintf(seen->host, sizeof seen->host, "%s", host);
    return seen;
}

static int load_seen(void *arg, const char *key, const void *value, size_t len)
{
    const uint8_t *bytes = value;
    if (len != VALUE_SIZE)
        return 0;
    struct seen *seen = add_seen(arg, key + strlen(KEY));
    for (int i = 0; i < 8; i++)
        seen->size = seen->size << 8 | bytes[i];
    memcpy(seen->root, bytes + 8, HASH_SIZE);
    return 0;
}

/* All at the start: nobody who asks later waits for the disk, nor this host for who holds it. */
int witness_load(struct witness *w, struct store *store, struct err *err)
{
    return store_kv_load(store, KEY, load_seen, w, err);
}

static struct seen *seen_of(struct witness *w, const char *host)
{
    struct seen *seen = FIND_BY_TEXT(w->items, w->n, host, host);
    return seen == NULL && w->n < HOSTS_MAX ? add_seen(w, host) : seen;
}

static void answer(struct notary *n, const char *to, Skein__CosignAnswer *answer)
{
    Skein__AuditFrame frame = SKEIN__AUDIT_FRAME__INIT;
    frame.kind_case = SKEIN__AUDIT_FRAME__KIND_ANSWER;
    frame.answer = answer;
    n->conf.send(n->conf.arg, to, &frame);
}

static void refuse(struct notary *n, const char *to, uint64_t size, const struct seen *seen,
                   const struct err *err)
{
    Skein__CosignAnswer a = SKEIN__COSIGN_ANSWER__INIT;
    CODEC_SET(&a, size, size);
    a.code = (char *)err_name(err->code);
    a.message = (char *)err->msg;
    if (seen != NULL)
        CODEC_SET(&a, known_size, seen->size);
    answer(n, to, &a);
}

/* ---- judging ---- */

static int read_proof(const Skein__CosignAsk *ask, struct merkle_proof *ret, struct err *err)
{
    ret->n = 0;
    for (size_t i = 0; i < ask->n_proof; i++) {
        if (i == MERKLE_PROOF_MAX || ask->proof[i].len != HASH_SIZE)
            return err_set(err, ERR_INVALID, "the consistency proof is malformed");
        memcpy(ret->hashes[ret->n++], ask->proof[i].data, HASH_SIZE);
    }
    return 0;
}

static int judge(const struct checkpoint *c, const Skein__CosignAsk *ask, const struct seen *seen,
                 struct err *err)
{
    struct merkle_proof proof;
    int rc = read_proof(ask, &proof, err);
    if (rc < 0)
        return rc;
    if (c->size < seen->size)
        return err_set(err, ERR_CONFLICT,
                       "the audit log of %s has shrunk to %llu records; it previously had %llu",
                       c->host, (unsigned long long)c->size, (unsigned long long)seen->size);
    if (ask->from_size != seen->size)
        return err_set(err, ERR_STALE, "expected a consistency proof that starts at %llu records",
                       (unsigned long long)seen->size);
    if (!merkle_continues(seen->size, seen->root, c->size, c->root, &proof))
        return err_set(
            err, ERR_CONFLICT,
            "the audit log of %s is not a continuation of the %llu records that were seen earlier",
            c->host, (unsigned long long)seen->size);
    return 0;
}

/* ---- cosigning ---- */

struct cosigning {
    struct notary *notary;
    char host[NAME_SIZE];
    uint64_t size;
    char *checkpoint; /* owned */
    msec wall;
};

static void cosign(const struct cosigning *c, struct err *err)
{
    struct notary *n = c->notary;
    _cleanup_(freep) char *text = NULL;
    Skein__CosignAnswer a = SKEIN__COSIGN_ANSWER__INIT;
    if (cosignature_sign(c->checkpoint, strlen(c->checkpoint), n->conf.host, n->identity, c->wall,
                         &text, err) < 0)
        return;
    CODEC_SET(&a, size, c->size);
    CODEC_SET(&a, cosignature, (ProtobufCBinaryData){strlen(text), (uint8_t *)text});
    answer(n, c->host, &a);
}

static void stored(void *arg, const struct err *err)
{
    struct cosigning *c = arg;
    struct err own = {0};
    if (err == NULL)
        cosign(c, &own);
    if (own.code != ERR_OK)
        log_err(&own, "cannot cosign the audit checkpoint of %s", c->host);
    free(c->checkpoint);
    free(c);
}

static void remember(struct notary *n, struct moment now, struct seen *seen,
                     const struct checkpoint *c, const Skein__CosignAsk *ask)
{
    char key[NAME_SIZE + sizeof KEY];
    uint8_t value[VALUE_SIZE];
    struct err err = {0};
    seen->size = c->size;
    memcpy(seen->root, c->root, HASH_SIZE);
    for (int i = 0; i < 8; i++)
        value[i] = (uint8_t)(c->size >> (56 - 8 * i));
    memcpy(value + 8, c->root, HASH_SIZE);
    snprintf(key, sizeof key, KEY "%s", seen->host);
    struct cosigning *cosigning = xcalloc(1, sizeof *cosigning);
    *cosigning = (struct cosigning){.notary = n, .size = c->size, .wall = now.wall};
    memcpy(cosigning->host, seen->host, sizeof cosigning->host);
    cosigning->checkpoint = xasprintf("%.*s", (int)ask->checkpoint.len, ask->checkpoint.data);
    struct store_batch *batch = store_batch_new();
    store_kv_put(batch, key, value, sizeof value);
    if (store_submit(n->conf.store, batch, stored, cosigning, &err) < 0)
        stored(cosigning, &err);
}

static bool votes(const struct notary *n)
{
    return texts_contain_n(n->conf.voters, n->conf.n_voters, n->conf.host);
}

void witness_ask(struct notary *n, struct moment now, const char *from, const Skein__CosignAsk *ask)
{
    struct err err = {0};
    struct checkpoint c = {0};
    struct seen *seen = NULL;
    if (!votes(n))
        err_set(&err, ERR_DENIED, "%s is not a voter", n->conf.host);
    else if (checkpoint_verify((const char *)ask->checkpoint.data, ask->checkpoint.len, n->machines,
                               n->conf.cluster, now.wall, &c, NULL, NULL, &err) == 0 &&
             strcmp(c.host, from) != 0)
        err_set(&err, ERR_DENIED, "the checkpoint belongs to another host (%s)", c.host);
    else if (err.code == ERR_OK && (seen = seen_of(&n->witness, from)) == NULL)
        err_set(&err, ERR_LIMIT, "this voter already cosigns the maximum of %d audit logs",
                HOSTS_MAX);
    else if (err.code == ERR_OK && judge(&c, ask, seen, &err) == 0) {
        remember(n, now, seen, &c, ask);
        return;
    }
    if (err.code == ERR_CONFLICT && !seen->told) {
        seen->told = true;
        n->conf.conflict(n->conf.arg, from, err.msg);
    }
    refuse(n, from, c.size, seen, &err);
}
