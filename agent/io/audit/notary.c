#include "agent/io/audit/notary_priv.h"

#include <stdio.h>
#include <string.h>

#include "agent/io/consensus/consensus.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/codec.h"
#include "tls/signed/voucher.h"

#define ROUND_MS 4000  /* a round's patience with voters that do not answer */
#define AGAIN_MS 1000  /* between two questions to one */
#define RETRY_MS 30000 /* after a round with too few cosignatures, when nothing is new */
#define TRIES 4
#define KEY_CHECKPOINT "checkpoint"

int notary_reload(struct notary *n, msec wall _unused_, struct err *err)
{
    const char *dir = n->conf.tls_directory;
    _cleanup_(freep) char *crt = xasprintf("%s/host.pem", dir),
                          *key = xasprintf("%s/host.key", dir);
    _cleanup_(freep) char *root = xasprintf("%s/machines.pem", dir);
    _cleanup_(freep) char *crl = xasprintf("%s/crl.pem", dir);
    _cleanup_(identity_freep) struct identity *identity = NULL;
    struct anchor *machines = NULL;
    int rc = identity_load(crt, key, NULL, NULL, &identity, err);
    if (rc < 0 || (rc = anchor_load(root, crl, &machines, err)) < 0)
        return rc;
    identity_free(n->identity);
    anchor_free(n->machines);
    n->identity = TAKE_PTR(identity);
    n->machines = machines;
    return 0;
}

/* What the last life signed: so that a log that was cut since is noticed by `audit verify`. */
static void load_latest(struct notary *n, msec wall)
{
    struct err err = {0};
    struct checkpoint c;
    void *text;
    size_t len;
    if (store_kv_get(n->conf.store, KEY_CHECKPOINT, &text, &len, &err) < 0)
        return;
    if (checkpoint_verify(text, len, n->machines, n->conf.cluster, wall, &c, NULL, NULL, &err) <
        0) {
        log_err(&err, "cannot load the audit log's last checkpoint");
        free(text);
        return;
    }
    n->latest = xrealloc(text, len + 1, 1);
    n->latest[len] = '\0';
    n->latest_size = c.size;
}

int notary_open(const struct notary_conf *conf, msec wall, struct notary **ret, struct err *err)
{
    struct notary *n = xcalloc(1, sizeof *n);
    n->conf = *conf;
    n->voters = xcalloc(MAX(conf->n_voters, (size_t)CONSENSUS_VOTERS_MAX), sizeof *n->voters);
    int rc = notary_reload(n, wall, err);
    if (rc < 0 || (rc = witness_load(&n->witness, conf->store, err)) < 0) {
        notary_free(n);
        return rc;
    }
    load_latest(n, wall);
    *ret = n;
    return 0;
}

/* Passes the text or the error to all waiting callers, and empties the list. */
static void serve(struct waiters *list, const struct err *err, const char *text)
{
    struct waiters taken = *list;
    *list = (struct waiters){0};
    for (size_t i = 0; i < taken.n; i++)
        taken.items[i].cb(taken.items[i].arg, err, text);
    free(taken.items);
}

void notary_free(struct notary *n)
{
    struct err err;
    if (n == NULL)
        return;
    err_set(&err, ERR_UNAVAILABLE, "the agent is stopping");
    serve(&n->waiters, &err, NULL);
    serve(&n->served, &err, NULL);
    identity_free(n->identity);
    anchor_free(n->machines);
    free(n->witness.items);
    free(n->voters);
    free(n->bare);
    free(n->text);
    free(n->latest);
    free(n);
}

const char *notary_checkpoint(const struct notary *n)
{
    return n->latest;
}

/* What the others had seen is not known of these; a round goes on with them. */
void notary_voters(struct notary *n, const char *const *voters, size_t n_voters)
{
    REQUIRE(n_voters <= CONSENSUS_VOTERS_MAX);
    n->conf.voters = voters;
    n->conf.n_voters = n_voters;
    memset(n->voters, 0, n_voters * sizeof *n->voters);
    n->cosigned = 0;
    if (!n->active)
        return;
    replace_copy(&n->text, n->bare);
}

int notary_vouch(const struct notary *n, const uint8_t group[HASH_SIZE], msec wall, uint8_t **ret,
                 size_t *ret_len, struct err *err)
{
    char *text = NULL;
    int rc = voucher_sign(group, n->conf.cluster, n->conf.host, n->identity, wall, &text, err);
    if (rc < 0)
        return rc;
    *ret = (uint8_t *)text;
    *ret_len = strlen(text);
    return 0;
}

int notary_seal(const struct notary *n, json_t *head, msec wall, struct err *err)
{
    return export_seal(head, n->identity, wall, err);
}

int notary_vouched(const struct notary *n, const uint8_t group[HASH_SIZE], const char *host,
                   const uint8_t *document, size_t len, msec wall, struct err *err)
{
    return voucher_verify((const char *)document, len, group, host, n->machines, n->conf.cluster,
                          wall, err);
}

/* ---- asking the voters ---- */

static bool is_self(const struct notary *n, size_t voter)
{
    return strcmp(n->conf.voters[voter], n->conf.host) == 0;
}

/* Others' cosignatures that make a head binding. */
static size_t needed(const struct notary *n)
{
    size_t majority = n->conf.n_voters / 2 + 1;
    for (size_t i = 0; i < n->conf.n_voters; i++)
        if (is_self(n, i))
            majority--;
    return majority;
}

static void send_ask(struct notary *n, size_t voter, const struct merkle_proof *proof)
{
    Skein__CosignAsk ask = SKEIN__COSIGN_ASK__INIT;
    Skein__AuditFrame frame = SKEIN__AUDIT_FRAME__INIT;
    ProtobufCBinaryData hashes[MERKLE_PROOF_MAX];
    CODEC_SET(&ask, checkpoint, (ProtobufCBinaryData){strlen(n->bare), (uint8_t *)n->bare});
    CODEC_SET(&ask, from_size, n->voters[voter].known);
    for (size_t i = 0; proof != NULL && i < proof->n; i++)
        hashes[i] = (ProtobufCBinaryData){HASH_SIZE, (uint8_t *)(uintptr_t)proof->hashes[i]};
    ask.proof = hashes;
    ask.n_proof = proof != NULL ? proof->n : 0;
    frame.kind_case = SKEIN__AUDIT_FRAME__KIND_ASK;
    frame.ask = &ask;
    n->conf.send(n->conf.arg, n->conf.voters[voter], &frame);
}

struct asking {
    struct notary *notary;
    size_t voter;
    uint64_t known, size;
};

static void proved(void *arg, const struct err *err, const struct merkle_proof *proof)
{
    _cleanup_(freep) struct asking *a = arg;
    struct notary *n = a->notary;
    if (a->voter >= n->conf.n_voters)
        return; /* others vote now */
    if (err != NULL)
        log_err(err, "cannot create the audit consistency proof for %s", n->conf.voters[a->voter]);
    else if (n->active && n->head.size == a->size && n->voters[a->voter].known == a->known)
        send_ask(n, a->voter, proof);
}

static void ask(struct notary *n, size_t voter)
{
    struct notary_voter *v = &n->voters[voter];
    struct err err = {0};
    if (is_self(n, voter) || v->done || v->tries >= TRIES)
        return;
    v->tries++;
    if (v->known == 0) {
        send_ask(n, voter, NULL);
        return;
    }
    struct asking *a = xcalloc(1, sizeof *a);
    *a = (struct asking){n, voter, v->known, n->head.size};
    if (store_audit_proof(n->conf.store, STORE_PROOF_CONSISTENCY, v->known, n->head.size, proved, a,
                          &err) < 0) {
        log_err(&err, "cannot create the audit consistency proof for %s", n->conf.voters[voter]);
        free(a);
    }
}

/* ---- rounds ---- */

static void keep(struct notary *n)
{
    struct store_batch *batch = store_batch_new();
    struct err err = {0};
    store_kv_put(batch, KEY_CHECKPOINT, n->text, strlen(n->text));
    if (store_submit(n->conf.store, batch, NULL, NULL, &err) < 0)
        log_err(&err, "cannot store the audit checkpoint");
}

static void commit(struct notary *n)
{
    Skein__AuditHead head = SKEIN__AUDIT_HEAD__INIT;
    head.host = (char *)n->conf.host;
    CODEC_SET(&head, size, n->head.size);
    CODEC_SET(&head, document, (ProtobufCBinaryData){strlen(n->bare), (uint8_t *)n->bare});
    n->conf.commit(n->conf.arg, &head);
    n->conf.publish(n->conf.arg, n->text);
}

static void finish(struct notary *n)
{
    n->active = false;
    n->latest_enough = n->cosigned >= needed(n);
    keep(n);
    if (n->latest_enough && n->head.size > 0)
        commit(n);
    free(n->latest);
    n->latest = TAKE_PTR(n->text);
    n->latest_size = n->head.size;
    free(TAKE_PTR(n->bare));
    serve(&n->served, NULL, n->latest);
}

static void begin(struct notary *n, struct moment now)
{
    struct err err = {0};
    n->begun = n->again = now.mono;
    n->head = (struct checkpoint){.at = now.wall};
    snprintf(n->head.host, sizeof n->head.host, "%s", n->conf.host);
    store_audit_head(n->conf.store, &n->head.size, n->head.root);
    if (checkpoint_sign(&n->head, n->conf.cluster, n->identity, &n->bare, &err) < 0) {
        log_err(&err, "cannot sign the audit checkpoint");
        serve(&n->waiters, &err, NULL);
        return;
    }
    n->text = xstrdup(n->bare);
    n->cosigned = 0;
    n->active = true;
    n->served = n->waiters;
    n->waiters = (struct waiters){0};
    for (size_t i = 0; i < n->conf.n_voters; i++) {
        n->voters[i].tries = 0;
        n->voters[i].done = false;
        ask(n, i);
    }
}

static bool is_due(const struct notary *n, msec now)
{
    uint64_t size;
    uint8_t root[HASH_SIZE];
    store_audit_head(n->conf.store, &size, root);
    if (n->waiters.n > 0 || n->begun == 0) /* at the start too: the log may be an older one */
        return true;
    if (now - n->begun < n->conf.every)
        return false;
    return size > n->latest_size || (!n->latest_enough && now - n->begun >= RETRY_MS);
}

void notary_tick(struct notary *n, struct moment now)
{
    if (n->active) {
        if (n->cosigned >= needed(n) || now.mono - n->begun >= ROUND_MS) {
            finish(n);
        } else if (now.mono - n->again >= AGAIN_MS) {
            n->again = now.mono;
            for (size_t i = 0; i < n->conf.n_voters; i++)
                ask(n, i);
        }
    }
    if (!n->active && is_due(n, now.mono))
        begin(n, now);
}

/* The newest checkpoint is of the log as it is: whoever reads often makes no rounds of it, which
 * the voters and the anchors keep. */
static bool is_fresh(const struct notary *n, msec now)
{
    uint64_t size;
    uint8_t root[HASH_SIZE];
    store_audit_head(n->conf.store, &size, root);
    return n->latest_enough && n->latest_size == size && now - n->begun < n->conf.every;
}

void notary_fresh(struct notary *n, struct moment now, notary_done_cb cb, void *arg)
{
    if (!n->active && is_fresh(n, now.mono)) {
        cb(arg, NULL, n->latest);
        return;
    }
    ARRAY_APPEND(n->waiters.items, n->waiters.n, n->waiters.cap, (struct waiter){cb, arg});
    notary_tick(n, now);
}

/* ---- what voters say ---- */

static void complain(struct notary *n, size_t voter, const char *message)
{
    struct notary_voter *v = &n->voters[voter];
    v->done = true;
    if (v->complained)
        return;
    v->complained = true;
    n->conf.conflict(n->conf.arg, n->conf.host, message);
}

static void refused(struct notary *n, size_t voter, const Skein__CosignAnswer *answer)
{
    struct notary_voter *v = &n->voters[voter];
    enum err_code code = err_from_name(answer->code);
    _cleanup_(freep) char *text =
        xasprintf("%s refuses to cosign this host's audit log: %s", n->conf.voters[voter],
                  answer->message != NULL ? answer->message : answer->code);
    if (code == ERR_STALE && answer->has_known_size && answer->known_size <= n->head.size) {
        v->known = answer->known_size;
        ask(n, voter);
    } else if (code == ERR_STALE || code == ERR_CONFLICT) {
        complain(n, voter, text);
    } else {
        log_warn("%s", text);
        v->done = true;
    }
}

static void answered(struct notary *n, struct moment now, const char *from,
                     const Skein__CosignAnswer *answer)
{
    struct err err = {0};
    char *text = NULL;
    size_t i = texts_index_n(n->conf.voters, n->conf.n_voters, from);
    if (!n->active || i == n->conf.n_voters || answer->size != n->head.size || n->voters[i].done)
        return;
    if (answer->code != NULL) {
        refused(n, i, answer);
        return;
    }
    if (checkpoint_cosigned(n->text, strlen(n->text), (const char *)answer->cosignature.data,
                            answer->cosignature.len, n->machines, n->conf.cluster, now.wall, &text,
                            &err) < 0) {
        log_err(&err, "cannot use the audit cosignature from %s", from);
        return;
    }
    free(n->text);
    n->text = text;
    n->cosigned++;
    n->voters[i].done = true;
    n->voters[i].complained = false;
    n->voters[i].known = n->head.size;
    if (n->cosigned >= needed(n))
        notary_tick(n, now);
}

void notary_frame(struct notary *n, struct moment now, const char *from,
                  const Skein__AuditFrame *frame)
{
    if (frame->kind_case == SKEIN__AUDIT_FRAME__KIND_ASK)
        witness_ask(n, now, from, frame->ask);
    else if (frame->kind_case == SKEIN__AUDIT_FRAME__KIND_ANSWER)
        answered(n, now, from, frame->answer);
}
