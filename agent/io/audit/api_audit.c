#include "agent/io/audit/api_audit.h"

#include "agent/io/audit/archiver.h"
#include "agent/io/base/background.h"
#include "agent/io/http/json.h"
#include "agent/io/http/query.h"
#include "agent/io/store/audit_archive.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/signed/checkpoint.h"

#define LIST_LIMIT 100    /* entries when the caller names no limit */
#define EXPECT_MAX 2      /* own checkpoint, own head in the replicated state */
#define PART_RECORDS 8192 /* take about 50 ms to verify */

struct verification {
    uint64_t token;
    uint64_t after, limit; /* as in struct audit_part */
};

struct api_audit {
    struct api_audit_conf conf; /* its http: NULL when it is gone; the store may still answer */
    struct background *errand;  /* the verification that runs; NULL: none */
    struct archiver archiver;
    struct verification *verifying;              /* the waiting requests, ... */
    size_t n_verifying, cap_verifying, n_served; /* ... and how many get that which runs */
};

/* An answer that is owed; ends with it. */
struct waiting {
    struct api_audit *audit;
    uint64_t token;
    enum store_proof proof;
    uint64_t seq;  /* of the record to be proven, or the size to go on from */
    json_t *doc;   /* the answer so far */
    uint64_t size; /* of the checkpoint in it */
};

struct api_audit *api_audit_new(const struct api_audit_conf *conf)
{
    struct api_audit *a = xcalloc(1, sizeof *a);
    a->conf = *conf;
    archiver_init(&a->archiver, &a->conf);
    return a;
}

void api_audit_stop(struct api_audit *a)
{
    a->conf.http = NULL;
    background_end(TAKE_PTR(a->errand));
}

void api_audit_free(struct api_audit *a)
{
    if (a == NULL)
        return;
    free(a->verifying);
    free(a);
}

/* ---- answers ---- */

static struct waiting *wait_new(struct api_audit *a, uint64_t token)
{
    struct waiting *w = xcalloc(1, sizeof *w);
    w->audit = a;
    w->token = token;
    return w;
}

static void wait_free(struct waiting *w)
{
    json_decref(w->doc);
    free(w);
}
DEFINE_CLEANUP(struct waiting, wait_free)

/* ---- records ---- */

/* The record is JSON that this agent wrote; one that is not is shown as text. */
static json_t *entry_json(const struct store_audit_entry *e)
{
    char hash[HASH_HEX_SIZE];
    hash_hex(e->hash, hash);
    json_t *record = json_loads(e->record, 0, NULL);
    if (record == NULL)
        record = json_string(e->record);
    return json_pack("{s:I,s:s,s:s,s:o,s:s}", "seq", (json_int_t)e->seq, "at",
                     TIME_TEXT(e->at_wall), "hash", hash, "record", record, "text", e->record);
}

static void listed(void *arg, const struct err *err, const struct store_audit_entry *entries,
                   size_t n)
{
    _cleanup_(wait_freep) struct waiting *w = arg;
    if (err != NULL) {
        http_json_err(w->audit->conf.http, w->token, err, 500);
        return;
    }
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(list, entry_json(&entries[i]));
    http_json_answer(w->audit->conf.http, w->token, 200, json_pack("{s:o}", "entries", list));
}

static void list(struct api_audit *a, uint64_t token, const char *query)
{
    struct waiting *w = wait_new(a, token);
    struct err err = {0};
    uint64_t from = query_number(query, "from", 0),
             limit = query_number(query, "limit", LIST_LIMIT);
    if (from == 0) { /* the newest */
        uint8_t root[HASH_SIZE];
        uint64_t size;
        store_audit_head(a->conf.store, &size, root);
        from = size > limit ? size - limit + 1 : 1;
    }
    from = MAX(from, a->archiver.archived + 1);
    if (store_audit_list(a->conf.store, from, limit, listed, w, &err) < 0) {
        wait_free(w);
        http_json_err(a->conf.http, token, &err, 500);
    }
}

/* ---- verifying ---- */

/* Size and root of a checkpoint that was verified when it came: no need to do so again. */
static bool read_checkpoint(const char *text, size_t len, struct audit_expect *ret)
{
    _cleanup_json_ json_t *doc = NULL;
    if (canon_parse(text, len, "checkpoint", &doc, NULL) < 0)
        return false;
    const json_t *body = json_object_get(doc, "body");
    const char *root = json_string_value(json_object_get(body, "root"));
    json_int_t size = json_integer_value(json_object_get(body, "size"));
    ret->size = (uint64_t)size;
    return size >= 0 && root != NULL && hash_from_hex(root, ret->root);
}

/* Ordered by size. */
static size_t expectations(const struct api_audit *a, struct audit_expect ret[EXPECT_MAX])
{
    const char *latest = notary_checkpoint(a->conf.notary);
    Skein__AuditHead *const *heads;
    size_t n = 0, n_heads = state_heads(a->conf.state, &heads);
    if (latest != NULL && read_checkpoint(latest, strlen(latest), &ret[n]))
        ret[n++].who = "this host signed last";
    for (size_t i = 0; i < n_heads; i++) {
        if (strcmp(heads[i]->host, a->conf.host) == 0 &&
            read_checkpoint((const char *)heads[i]->document.data, heads[i]->document.len, &ret[n]))
            ret[n++].who = "the voters committed";
    }
    if (n == 2 && ret[0].size > ret[1].size) {
        struct audit_expect first = ret[1];
        ret[1] = ret[0];
        ret[0] = first;
    }
    return n;
}

/* A long log takes seconds: it is read in a thread, once for all who ask meanwhile. */
struct audit_work {
    char *path; /* owned */
    struct audit_expect expect[EXPECT_MAX];
    size_t n;
    struct audit_part part;
    struct audit_verdict verdict;
    struct err err; /* code ERR_OK: intact */
};

static void work_run(void *arg)
{
    struct audit_work *w = arg;
    struct err err = {0};
    if (audit_verify_part(w->path, &w->part, w->expect, w->n, &w->verdict, &err) < 0)
        w->err = err;
}

static void work_drop(void *arg)
{
    struct audit_work *w = arg;
    free(w->path);
    free(w);
}

static json_t *verdict_json(const struct audit_work *w)
{
    char root[HASH_HEX_SIZE];
    bool intact = w->err.code == ERR_OK;
    hash_hex(w->verdict.root, root);
    json_t *body = json_pack("{s:b,s:I,s:s,s:i}", "intact", intact, "entries",
                             (json_int_t)w->verdict.entries, "root", root, "signed", (int)w->n);
    hash_hex(w->part.previous_root, root);
    json_object_set_new(body, "total", json_integer((json_int_t)w->part.total));
    json_object_set_new(body, "archived", json_integer((json_int_t)w->part.archived));
    if (w->part.limit > 0)
        json_object_set_new(body, "previous_root", json_string(root));
    if (!intact) {
        json_object_set_new(body, "broken_seq", json_integer((json_int_t)w->verdict.broken_seq));
        json_object_set_new(body, "message", json_string(w->err.msg));
    }
    return body;
}

/* Those who came first, with what was found, or why nothing was. */
static void answer_verifying(struct api_audit *a, const struct audit_work *w, const struct err *err)
{
    for (size_t i = 0; i < a->n_served; i++)
        if (err->code != ERR_OK && err->code != ERR_CONFLICT)
            http_json_err(a->conf.http, a->verifying[i].token, err, 500);
        else
            http_json_answer(a->conf.http, a->verifying[i].token, 200, verdict_json(w));
    a->n_verifying -= a->n_served;
    memmove(a->verifying, a->verifying + a->n_served, a->n_verifying * sizeof *a->verifying);
    a->n_served = 0;
}

static void verify_next(struct api_audit *a);

static void on_verified(void *arg, void *work)
{
    const struct audit_work *w = work;
    answer_verifying(arg, w, &w->err);
    verify_next(arg);
}

static void verify_next(struct api_audit *a)
{
    struct err err = {0};
    const struct background_conf conf = {
        .run = work_run, .drop = work_drop, .done = on_verified, .arg = a, .loop = a->conf.loop};
    if (a->errand != NULL || a->n_verifying == 0)
        return;
    struct audit_work *w = xcalloc(1, sizeof *w);
    w->path = xstrdup(a->conf.path);
    w->n = expectations(a, w->expect);
    w->part = (struct audit_part){.after = a->verifying[0].after, .limit = a->verifying[0].limit};
    a->n_served = 1;
    while (a->n_served < a->n_verifying && a->verifying[a->n_served].after == w->part.after &&
           a->verifying[a->n_served].limit == w->part.limit)
        a->n_served++;
    if (background_start(&conf, w, &a->errand, &err) < 0) {
        a->n_served = a->n_verifying;
        answer_verifying(a, NULL, &err);
    }
}

static void verify(struct api_audit *a, uint64_t token, const char *query)
{
    struct verification request = {token, query_number(query, "after", 0),
                                   query_find(query, "after") != NULL ? PART_RECORDS : 0};
    ARRAY_APPEND(a->verifying, a->n_verifying, a->cap_verifying, request);
    verify_next(a);
}

/* ---- with a fresh checkpoint ---- */

static json_t *heads_json(const struct api_audit *a)
{
    json_t *list = json_array();
    Skein__AuditHead *const *heads = NULL;
    size_t n_heads = state_heads(a->conf.state, &heads);
    for (size_t i = 0; i < n_heads; i++) {
        json_t *doc =
            json_loadb((const char *)heads[i]->document.data, heads[i]->document.len, 0, NULL);
        if (doc != NULL)
            json_array_append_new(list, doc);
    }
    return list;
}

static json_t *proof_json(const struct merkle_proof *proof)
{
    char hex[HASH_HEX_SIZE];
    json_t *path = json_array();
    for (size_t i = 0; i < proof->n; i++) {
        hash_hex(proof->hashes[i], hex);
        json_array_append_new(path, json_string(hex));
    }
    return path;
}

static void proved(void *arg, const struct err *err, const struct merkle_proof *proof)
{
    _cleanup_(wait_freep) struct waiting *w = arg;
    if (err != NULL) {
        http_json_err(w->audit->conf.http, w->token, err, 500);
        return;
    }
    json_object_set_new(w->doc, "proof", proof_json(proof));
    http_json_answer(w->audit->conf.http, w->token, 200, TAKE_PTR(w->doc));
}

static void prove(struct waiting *wait)
{
    _cleanup_(wait_freep) struct waiting *w = wait;
    struct err err = {0};
    uint64_t from = w->proof == STORE_PROOF_INCLUSION ? w->seq - 1 : w->seq;
    if (store_audit_proof(w->audit->conf.store, w->proof, from, w->size, proved, w, &err) < 0)
        http_json_err(w->audit->conf.http, w->token, &err, 500);
    else
        w = NULL;
}

static void record_found(void *arg, const struct err *err, const struct store_audit_entry *entries,
                         size_t n)
{
    struct waiting *w = arg;
    struct err none;
    if (err == NULL && n == 0) {
        err_set(&none, ERR_NOT_FOUND, "audit record %llu does not exist",
                (unsigned long long)w->seq);
        err = &none;
    } else if (err == NULL && entries[0].seq != w->seq) {
        err_set(&none, ERR_NOT_FOUND,
                "audit record %llu is no longer on this host; look in its archives",
                (unsigned long long)w->seq);
        err = &none;
    }
    if (err != NULL) {
        http_json_err(w->audit->conf.http, w->token, err, 500);
        wait_free(w);
        return;
    }
    json_object_set_new(w->doc, "record", json_string(entries[0].record));
    json_object_set_new(w->doc, "seq", json_integer((json_int_t)w->seq));
    prove(w);
}

/* {"schema", "cluster", "cluster_uuid", "checkpoint"} of what is being made. */
static int begin_doc(struct waiting *w, const char *schema, const char *checkpoint, struct err *err)
{
    struct audit_expect head;
    const struct cluster *cluster = w->audit->conf.cluster;
    json_t *doc = NULL;
    if (!read_checkpoint(checkpoint, strlen(checkpoint), &head))
        return err_set(err, ERR_INTERNAL, "the audit checkpoint is malformed");
    int rc = canon_parse(checkpoint, strlen(checkpoint), "checkpoint", &doc, err);
    if (rc < 0)
        return rc;
    w->size = head.size;
    w->doc =
        json_pack("{s:s, s:s, s:s, s:s, s:o}", "schema", schema, "cluster", cluster->name,
                  "cluster_uuid", cluster->uuid, "host", w->audit->conf.host, "checkpoint", doc);
    return 0;
}

/* peaks is the Merkle tree over the w->seq archived records, or NULL if there are none. */
static void seal_export(void *arg, const struct err *err, const struct merkle_proof *peaks)
{
    _cleanup_(wait_freep) struct waiting *w = arg;
    struct err own = {0};
    if (w->audit->conf.http == NULL)
        return;
    if (err == NULL && peaks != NULL)
        json_object_set_new(
            w->doc, "archived",
            json_pack("{s:I, s:o}", "records", (json_int_t)w->seq, "peaks", proof_json(peaks)));
    if (err == NULL && notary_seal(w->audit->conf.notary, w->doc, clock_wall(), &own) == 0)
        http_json_answer(w->audit->conf.http, w->token, 200, TAKE_PTR(w->doc));
    else
        http_json_err(w->audit->conf.http, w->token, err != NULL ? err : &own, 500);
}

static void export_fresh(void *arg, const struct err *err, const char *text)
{
    struct waiting *w = arg;
    struct err own = {0};
    if (err != NULL || begin_doc(w, EXPORT_SCHEMA, text, &own) < 0) {
        seal_export(w, err != NULL ? err : &own, NULL);
        return;
    }
    json_object_set_new(w->doc, "heads", heads_json(w->audit));
    w->seq = w->audit->archiver.archived;
    /* The proof for the last record of a log consists of the peaks of the tree before it. */
    if (w->seq == 0)
        seal_export(w, NULL, NULL);
    else if (store_audit_proof(w->audit->conf.store, STORE_PROOF_INCLUSION, w->seq, w->seq + 1,
                               seal_export, w, &own) < 0)
        seal_export(w, &own, NULL);
}

static void proof_fresh(void *arg, const struct err *err, const char *text)
{
    struct waiting *w = arg;
    bool inclusion = w->proof == STORE_PROOF_INCLUSION;
    struct err own = {0};
    if (err == NULL && begin_doc(w, inclusion ? "skein.audit-proof/1" : "skein.audit-consistency/1",
                                 text, &own) == 0) {
        if (!inclusion) {
            json_object_set_new(w->doc, "from", json_integer((json_int_t)w->seq));
            prove(w);
            return;
        }
        if (store_audit_list(w->audit->conf.store, w->seq, 1, record_found, w, &own) == 0)
            return;
    }
    http_json_err(w->audit->conf.http, w->token, err != NULL ? err : &own, 500);
    wait_free(w);
}

static void with_proof(struct api_audit *a, struct moment now, uint64_t token, const char *query,
                       enum store_proof proof)
{
    struct waiting *w = wait_new(a, token);
    struct err err;
    const char *key = proof == STORE_PROOF_INCLUSION ? "seq" : "from";
    w->proof = proof;
    w->seq = query_number(query, key, 0);
    if (w->seq == 0 || w->seq > MERKLE_SIZE_MAX) {
        err_set(&err, ERR_INVALID, "parameter \"%s\" is missing: expected a number of at least 1",
                key);
        http_json_err(a->conf.http, token, &err, 500);
        wait_free(w);
        return;
    }
    notary_fresh(a->conf.notary, now, proof_fresh, w);
}

static int check_numbers(const char *query, struct err *err)
{
    static const char *const keys[] = {"from", "limit", "after", "seq"};
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (query_check_number(query, keys[i], err) < 0)
            return -ERR_INVALID;
    return 0;
}

bool api_audit_call(struct api_audit *a, struct moment now, uint64_t token,
                    const Skein__ApiCall *call)
{
    if (strcmp(call->method, "POST") == 0 && strcmp(call->path, "/v1/audit/archive") == 0) {
        archiver_call(&a->archiver, now.wall, token, call);
        return true;
    }
    if (strcmp(call->method, "GET") != 0)
        return false;
    struct err err;
    if (starts_with(call->path, "/v1/audit") && check_numbers(call->query, &err) < 0)
        http_json_err(a->conf.http, token, &err, 400);
    else if (strcmp(call->path, "/v1/audit") == 0)
        list(a, token, call->query);
    else if (strcmp(call->path, "/v1/audit/verify") == 0)
        verify(a, token, call->query);
    else if (strcmp(call->path, "/v1/audit/export") == 0)
        notary_fresh(a->conf.notary, now, export_fresh, wait_new(a, token));
    else if (strcmp(call->path, "/v1/audit/proof") == 0)
        with_proof(a, now, token, call->query, STORE_PROOF_INCLUSION);
    else if (strcmp(call->path, "/v1/audit/consistency") == 0)
        with_proof(a, now, token, call->query, STORE_PROOF_CONSISTENCY);
    else
        return false;
    return true;
}
