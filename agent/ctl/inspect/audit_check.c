#include "agent/ctl/inspect/audit_check.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "proto/canon.h"
#include "proto/merkle.h"
#include "tls/pki/handles.h"
#include "tls/signed/checkpoint.h"

/* The first line of an export lists up to 10,000 checkpoints of up to 8 KiB. */
#define LINE_MAX_MIB 96
#define SCHEMAS "skein.audit" /* what all of them begin with */

#define NO_ROOT                                                                                    \
    "%s was not signed under any of the given root CAs. If a root CA was replaced, use --roots "   \
    "with a file that contains both the old and the new root CA"

/* A checkpoint known from somewhere: what a host signed of its log. */
struct known {
    struct checkpoint c;
    char *where;      /* owned; for the message */
    bool anchored;    /* kept outside the cluster */
    bool is_boundary; /* not a checkpoint, but the start of an export that omits archived records */
    bool is_met;      /* a log has been compared with it */
};

/* The log that is being read. */
struct section {
    bool open;
    struct checkpoint c;
    json_t *cosigned_by; /* owned */
    struct merkle_tree tree;
    json_t *blocks;    /* owned */
    uint64_t archived; /* records that the export omits */
    uint64_t good;     /* records before the first block that differs */
    bool differs;
};

struct check {
    const struct audit_check_args *args;
    msec now;
    struct anchor *machines; /* owned */
    struct anchor *revoked;  /* owned; the same with its list of revocations; NULL: none is given */
    struct cluster cluster;  /* name "": not known yet */
    struct known *known;     /* owned */
    size_t n_known, cap_known;
    struct section section;
    const char *file;
    unsigned line;
    json_t *logs, *proofs, *notes; /* owned */
    FILE *input;                   /* owned; what came by standard input, which is read twice */
};

static void check_done(struct check *k)
{
    for (size_t i = 0; i < k->n_known; i++)
        free(k->known[i].where);
    free(k->known);
    anchor_free(k->machines);
    anchor_free(k->revoked);
    json_decref(k->section.cosigned_by);
    json_decref(k->section.blocks);
    json_decref(k->logs);
    json_decref(k->proofs);
    json_decref(k->notes);
    if (k->input != NULL)
        fclose(k->input);
}

/* Each once. */
static void note(struct check *k, char *text)
{
    if (!json_list_contains(k->notes, text))
        json_array_append_new(k->notes, json_string(text));
    free(text);
}

/* ---- the roots ---- */

static int load_roots(struct check *k, struct err *err)
{
    struct stat st;
    const char *roots = k->args->roots;
    if (stat(roots, &st) < 0)
        return err_set(err, ERR_IO, "--roots %s: %s", roots, strerror(errno));
    if (!S_ISDIR(st.st_mode))
        return anchor_load(roots, NULL, &k->machines, err);
    _cleanup_(freep) char *pem = xasprintf("%s/machines.pem", roots);
    _cleanup_(freep) char *cluster = xasprintf("%s/cluster.json", roots);
    _cleanup_(freep) char *crl = xasprintf("%s/crl.pem", roots);
    if (stat(cluster, &st) == 0 && cluster_load(cluster, &k->cluster, err) < 0)
        return -(int)err->code;
    if (stat(crl, &st) == 0 && anchor_load(pem, crl, &k->revoked, err) < 0)
        return -(int)err->code;
    return anchor_load(pem, NULL, &k->machines, err);
}

/* The document's own word for its cluster, when nothing better is known; certificates carry the
 * name, signatures the UUID, so that a false word verifies nothing. */
static int learn_cluster(struct check *k, const json_t *doc, struct err *err)
{
    const char *name = json_string_value(json_object_get(doc, "cluster"));
    const char *uuid = json_string_value(json_object_get(doc, "cluster_uuid"));
    if (name == NULL || uuid == NULL || !uuid_is_valid(uuid) || name_check("cluster", name, err))
        return err_set(err, ERR_INVALID, "the document has no valid cluster name and UUID");
    if (k->cluster.name[0] == '\0') {
        snprintf(k->cluster.name, sizeof k->cluster.name, "%s", name);
        snprintf(k->cluster.uuid, sizeof k->cluster.uuid, "%s", uuid);
    }
    if (strcmp(k->cluster.uuid, uuid) != 0 || strcmp(k->cluster.name, name) != 0)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the document belongs to cluster %s (%s), not to %s (%s)", name, uuid,
                       k->cluster.name, k->cluster.uuid);
    return 0;
}

/* ---- what is signed ---- */

/* Does its certificate stand under none of the roots that are given? */
static bool is_of_other_root(const struct check *k, const json_t *checkpoint)
{
    _cleanup_(chain_done) struct chain chain = {0};
    const char *pem = text_at(checkpoint, "certificate");
    struct subject subject;
    struct err err = {0};
    return pem != NULL && chain_read(pem, &chain, &err) == 0 &&
           anchor_verify(k->machines, chain.crts, chain.n, k->cluster.name, USE_AGENT,
                         time_at(checkpoint, "body.at"), &subject, &err) < 0 &&
           err.code == ERR_UNAUTHENTICATED;
}

/* INT64_MAX: it is not, or no list is given. */
static msec revoked_at(const struct check *k, const json_t *signature)
{
    _cleanup_(chain_done) struct chain chain = {0};
    struct err err;
    if (k->revoked == NULL || chain_read(text_or(signature, "certificate", ""), &chain, &err) < 0)
        return INT64_MAX;
    return anchor_revoked_at(k->revoked, chain.crts, chain.n);
}

static bool is_anchored(const struct check *k, const struct checkpoint *c)
{
    for (size_t i = 0; i < k->n_known; i++) {
        const struct known *known = &k->known[i];
        if (known->anchored && known->c.size == c->size && strcmp(known->c.host, c->host) == 0 &&
            memcmp(known->c.root, c->root, HASH_SIZE) == 0)
            return true;
    }
    return false;
}

/* Hosts go, their logs stay: what was signed before its signer was revoked counts. But when that
 * was is the signer's own word, and its key may have been stolen since: so somebody else has to
 * have seen it in time, a cosigner that is not revoked or who keeps the anchors. */
static int check_revoked(const struct check *k, const json_t *doc, const struct checkpoint *c,
                         const struct checkpoint_witness *witnesses, size_t n, struct err *err)
{
    const json_t *cosignatures = json_object_get(doc, "cosignatures");
    msec end = revoked_at(k, doc);
    if (end <= c->at)
        return err_set(err, ERR_DENIED,
                       "checkpoint: signed at %s by %s, whose certificate was already revoked",
                       text_or(doc, "body.at", "?"), c->host);
    if (end == INT64_MAX || is_anchored(k, c))
        return 0;
    for (size_t i = 0; i < n; i++)
        if (witnesses[i].at < end && strcmp(witnesses[i].host, c->host) != 0 &&
            revoked_at(k, json_array_get(cosignatures, i)) == INT64_MAX)
            return 0;
    return err_set(err, ERR_DENIED,
                   "checkpoint: the certificate of %s has been revoked, and no other host confirms "
                   "that the checkpoint was signed before the revocation. Pass an externally "
                   "stored checkpoint with --anchors FILE",
                   c->host);
}

/* The others that saw it; of those that were revoked only what the anchors confirm. */
static json_t *cosigners(const struct check *k, const json_t *doc, const struct checkpoint *c,
                         const struct checkpoint_witness *witnesses, size_t n)
{
    const json_t *cosignatures = json_object_get(doc, "cosignatures");
    bool anchored = is_anchored(k, c);
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++) {
        msec end = revoked_at(k, json_array_get(cosignatures, i));
        if (strcmp(witnesses[i].host, c->host) != 0 &&
            (end == INT64_MAX || (anchored && witnesses[i].at < end)))
            json_array_append_new(list, json_string(witnesses[i].host));
    }
    return list;
}

/* ret_cosigned NULL: it is to be held against a log, and proves none; revocations are the caller's.
 */
static int read_checkpoint(const struct check *k, const json_t *doc, struct checkpoint *ret,
                           json_t **ret_cosigned, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    struct checkpoint_witness witnesses[CHECKPOINT_COSIGNATURES_MAX];
    size_t len, n = 0;
    int rc;
    if (!json_is_object(doc))
        return err_set(err, ERR_INVALID, "a checkpoint is missing");
    if (is_of_other_root(k, doc))
        return err_set(err, ERR_UNAUTHENTICATED, NO_ROOT, "the checkpoint");
    if ((rc = canon_dump(doc, &text, &len, err)) < 0 ||
        (rc = checkpoint_verify(text, len, k->machines, &k->cluster, k->now, ret, witnesses, &n,
                                err)) < 0 ||
        ret_cosigned == NULL)
        return rc;
    if ((rc = check_revoked(k, doc, ret, witnesses, n, err)) == 0)
        *ret_cosigned = cosigners(k, doc, ret, witnesses, n);
    return rc;
}

/* What a host signed after it was revoked says nothing: the voters may have committed it before
 * they heard of that. */
static int know_doc(struct check *k, const json_t *doc, const char *where, bool anchored,
                    struct err *err)
{
    struct checkpoint c;
    int rc = read_checkpoint(k, doc, &c, NULL, err);
    if (rc < 0)
        return rc;
    if (revoked_at(k, doc) <= c.at) {
        note(k, xasprintf("ignored a checkpoint that %s signed after its certificate was revoked",
                          c.host));
        return 0;
    }
    ARRAY_APPEND(k->known, k->n_known, k->cap_known,
                 (struct known){.c = c, .where = xstrdup(where), .anchored = anchored});
    return 0;
}

/* The voters keep the head of a host that has gone, also when its root has gone since. Who puts
 * something in its place gains no more than who leaves it out. */
static int know_head(struct check *k, const json_t *head, const char *where, struct err *err)
{
    if (!is_of_other_root(k, head))
        return know_doc(k, head, where, false, err);
    note(k, xasprintf("ignored the latest checkpoint of %s: it was not signed under any of the "
                      "given root CAs",
                      text_or(head, "body.host", "?")));
    return 0;
}

/* The tree has another node: is it the one that the export says? */
static int see_node(void *arg, unsigned level, uint64_t index, const uint8_t hash[HASH_SIZE],
                    struct err *err _unused_)
{
    struct section *s = arg;
    char hex[HASH_HEX_SIZE];
    if (level != AUDIT_BLOCK_LEVEL || s->differs)
        return 0;
    hash_hex(hash, hex);
    const char *said =
        json_string_value(json_array_get(s->blocks, index - s->archived / AUDIT_BLOCK));
    s->differs = said == NULL || strcmp(said, hex) != 0;
    s->good = s->differs ? s->good : (index + 1) * AUDIT_BLOCK;
    return 0;
}

/* Where to look in a log that is not what was signed. */
static int add_place(const struct section *s, struct err *err)
{
    struct err what = *err;
    if (s->differs)
        return err_set(err, what.code, "%s; check records %" PRIu64 " to %" PRIu64, what.msg,
                       s->good + 1, s->good + AUDIT_BLOCK);
    return err_set(err, what.code, "%s; check the records from %" PRIu64 " on", what.msg,
                   s->good + 1);
}

/* At this length of the open log: is its root what was signed of it elsewhere? */
static int meet_known(const struct check *k, struct err *err)
{
    const struct section *s = &k->section;
    uint8_t root[HASH_SIZE];
    bool computed = false;
    for (size_t i = 0; i < k->n_known; i++) {
        struct known *known = &k->known[i];
        if (known->c.size != s->tree.size || strcmp(known->c.host, s->c.host) != 0)
            continue;
        if (!known->is_boundary || s->tree.size > s->archived)
            known->is_met = true;
        if (!computed)
            merkle_root(&s->tree, root);
        computed = true;
        if (memcmp(root, known->c.root, HASH_SIZE) == 0)
            continue;
        err_set(err, ERR_CONFLICT,
                "the log of %s up to record %" PRIu64 " does not match the checkpoint that %s",
                s->c.host, s->tree.size, known->where);
        return add_place(s, err);
    }
    return 0;
}

/* A longer log was signed, at a time when this export claims a shorter one. */
static int check_ends(struct check *k, struct err *err)
{
    const struct section *s = &k->section;
    uint64_t longer = 0;
    for (size_t i = 0; i < k->n_known; i++) {
        const struct known *known = &k->known[i];
        if (strcmp(known->c.host, s->c.host) != 0 || known->c.size <= s->c.size)
            continue;
        if (known->c.at <= s->c.at)
            return err_set(err, ERR_CONFLICT,
                           "the log of %s ends after %" PRIu64
                           " records, but it already had %" PRIu64 " in the checkpoint that %s",
                           s->c.host, s->c.size, known->c.size, known->where);
        longer = MAX(longer, known->c.size);
    }
    if (longer > 0)
        note(k, xasprintf("%s: this export is not the latest; the log now has at least %" PRIu64
                          " records",
                          s->c.host, longer));
    return 0;
}

/* ---- a log ---- */

static int end_section(struct check *k, struct err *err)
{
    struct section *s = &k->section;
    uint8_t root[HASH_SIZE];
    char hex[HASH_HEX_SIZE], at[TIME_TEXT_SIZE];
    if (!s->open)
        return 0;
    s->open = false;
    merkle_root(&s->tree, root);
    if (s->tree.size != s->c.size) {
        err_set(err, ERR_CONFLICT,
                "the exported log of %s has %" PRIu64 " records, but its checkpoint has %" PRIu64
                ": records were %s",
                s->c.host, s->tree.size, s->c.size,
                s->tree.size < s->c.size ? "removed" : "inserted");
        return add_place(s, err);
    }
    if (memcmp(root, s->c.root, HASH_SIZE) != 0) {
        err_set(err, ERR_CONFLICT,
                "the log of %s does not match its signed checkpoint: a record was altered or moved",
                s->c.host);
        return add_place(s, err);
    }
    if (s->differs ||
        json_array_size(s->blocks) != s->tree.size / AUDIT_BLOCK - s->archived / AUDIT_BLOCK)
        return err_set(err, ERR_CONFLICT,
                       "the log of %s matches its signed checkpoint, but \"blocks\" in the first "
                       "line of the export was altered",
                       s->c.host);
    if (check_ends(k, err) < 0)
        return -(int)err->code;
    hash_hex(root, hex);
    time_format(s->c.at, at);
    json_array_append_new(k->logs, json_pack("{s:s, s:s, s:I, s:s, s:s, s:O}", "file", k->file,
                                             "host", s->c.host, "records", (json_int_t)s->c.size,
                                             "root", hex, "at", at, "cosigned_by", s->cosigned_by));
    return 0;
}

static int enough_cosigned(const struct check *k, const struct checkpoint *c,
                           const json_t *cosigned_by, struct err *err)
{
    if ((int)json_array_size(cosigned_by) >= k->args->cosigned)
        return 0;
    return err_set(
        err, ERR_DENIED,
        "the checkpoint of %s is cosigned by %zu other hosts, but --cosigned requires %d", c->host,
        json_array_size(cosigned_by), k->args->cosigned);
}

int audit_read_archived_tree(const json_t *head, struct merkle_tree *ret, struct err *err)
{
    const json_t *peaks = json_at(head, "archived.peaks");
    int64_t records = json_integer_at_path(head, "archived.records");
    bool is_valid = records >= 0 && records <= json_integer_at_path(head, "checkpoint.body.size");
    size_t n = 0;
    *ret = (struct merkle_tree){.size = (uint64_t)records};
    for (unsigned level = 0; level < 63 && is_valid; level++) {
        if ((ret->size >> level & 1) == 0)
            continue;
        const char *hex = json_string_value(json_array_get(peaks, n++));
        is_valid = hex != NULL && hash_from_hex(hex, ret->peaks[level]);
    }
    return is_valid ? 0 : err_set(err, ERR_INVALID, "\"archived\" in the export is malformed");
}

static int begin_section(struct check *k, const json_t *doc, struct err *err)
{
    struct section *s = &k->section;
    const char *host = json_string_value(json_object_get(doc, "host"));
    json_decref(s->cosigned_by);
    json_decref(s->blocks);
    *s = (struct section){.blocks = json_incref(json_object_get(doc, "blocks"))};
    if (learn_cluster(k, doc, err) < 0 ||
        read_checkpoint(k, json_object_get(doc, "checkpoint"), &s->c, &s->cosigned_by, err) < 0)
        return -(int)err->code;
    if (host == NULL || strcmp(host, s->c.host) != 0)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the export is for host %s, but its checkpoint is for %s",
                       host != NULL ? host : "?", s->c.host);
    if (audit_read_archived_tree(doc, &s->tree, err) < 0)
        return -(int)err->code;
    s->good = s->archived = s->tree.size;
    if (s->archived > 0 && meet_known(k, err) < 0)
        return -(int)err->code;
    s->open = true;
    return enough_cosigned(k, &s->c, s->cosigned_by, err);
}

static int take_record(struct check *k, const char *line, size_t len, struct err *err)
{
    struct section *s = &k->section;
    uint8_t leaf[HASH_SIZE];
    if (!s->open)
        return err_set(err, ERR_INVALID,
                       "a record appears before any checkpoint: the file is not an audit export, "
                       "or its first line is missing");
    merkle_leaf(line, len, leaf);
    if (merkle_append(&s->tree, leaf, see_node, s, err) < 0)
        return -(int)err->code;
    return meet_known(k, err);
}

/* ---- proofs ---- */

static int read_path(const json_t *doc, struct merkle_proof *ret, struct err *err)
{
    const json_t *path = json_object_get(doc, "proof");
    size_t n = json_array_size(path);
    ret->n = 0;
    for (size_t i = 0; i < n; i++) {
        const char *hex = json_string_value(json_array_get(path, i));
        if (i == MERKLE_PROOF_MAX || hex == NULL || !hash_from_hex(hex, ret->hashes[i]))
            return err_set(err, ERR_INVALID, "the proof is malformed");
        ret->n++;
    }
    return json_is_array(path) ? 0 : err_set(err, ERR_INVALID, "the proof is missing");
}

static int begin_proof(struct check *k, const json_t *doc, struct checkpoint *ret,
                       struct merkle_proof *proof, struct err *err)
{
    json_t *cosigned_by = NULL;
    if (learn_cluster(k, doc, err) < 0 ||
        read_checkpoint(k, json_object_get(doc, "checkpoint"), ret, &cosigned_by, err) < 0)
        return -(int)err->code;
    int rc = enough_cosigned(k, ret, cosigned_by, err);
    json_decref(cosigned_by);
    return rc < 0 ? rc : read_path(doc, proof, err);
}

static int take_inclusion(struct check *k, const json_t *doc, struct err *err)
{
    struct checkpoint c;
    struct merkle_proof proof;
    uint8_t leaf[HASH_SIZE];
    const char *record = json_string_value(json_object_get(doc, "record"));
    json_int_t seq = json_integer_value(json_object_get(doc, "seq"));
    if (begin_proof(k, doc, &c, &proof, err) < 0)
        return -(int)err->code;
    if (record == NULL || seq < 1)
        return err_set(err, ERR_INVALID, "the proof has no \"record\" or \"seq\" field");
    merkle_leaf(record, strlen(record), leaf);
    if (!merkle_includes(leaf, (uint64_t)seq - 1, c.size, &proof, c.root))
        return err_set(err, ERR_CONFLICT, "record %lld is not in the log that %s signed",
                       (long long)seq, c.host);
    json_array_append_new(k->proofs, json_pack("{s:s, s:I, s:s}", "host", c.host, "seq",
                                               (json_int_t)seq, "record", record));
    return 0;
}

static int take_consistency(struct check *k, const json_t *doc, struct err *err)
{
    struct checkpoint c;
    struct merkle_proof proof;
    json_int_t from = json_integer_value(json_object_get(doc, "from"));
    bool found = false;
    if (begin_proof(k, doc, &c, &proof, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < k->n_known; i++) {
        const struct known *known = &k->known[i];
        if (strcmp(known->c.host, c.host) != 0 || known->c.size != (uint64_t)from)
            continue;
        found = true;
        if (!merkle_continues(known->c.size, known->c.root, c.size, c.root, &proof))
            return err_set(
                err, ERR_CONFLICT,
                "the log of %s does not continue from the checkpoint that %s at %lld records",
                c.host, known->where, (long long)from);
    }
    if (!found)
        return err_set(
            err, ERR_NOT_FOUND,
            "no checkpoint of %s with %lld records was given; pass one with --anchors FILE", c.host,
            (long long)from);
    json_array_append_new(k->proofs, json_pack("{s:s, s:I, s:I}", "host", c.host, "from",
                                               (json_int_t)from, "size", (json_int_t)c.size));
    return 0;
}

/* ---- lines ---- */

static int take_line(struct check *k, const char *line, size_t len, struct err *err)
{
    _cleanup_json_ json_t *doc = json_loadb(line, len, JSON_REJECT_DUPLICATES, NULL);
    const char *schema = text_at(doc, "schema");
    if (schema == NULL)
        return take_record(k, line, len, err);
    if (end_section(k, err) < 0)
        return -(int)err->code;
    if (strcmp(schema, EXPORT_SCHEMA) == 0)
        return begin_section(k, doc, err);
    if (strcmp(schema, "skein.audit-proof/1") == 0)
        return take_inclusion(k, doc, err);
    if (strcmp(schema, "skein.audit-consistency/1") == 0)
        return take_consistency(k, doc, err);
    return err_set(err, ERR_INVALID, "unsupported schema \"%.60s\"", schema);
}

/* Nothing in an export's first line can be altered or left out: its host signed all of it. */
static int check_seal(const struct check *k, const json_t *doc, struct err *err)
{
    const json_t *seal = json_object_get(doc, "seal");
    struct subject subject;
    if (is_of_other_root(k, seal))
        return err_set(err, ERR_UNAUTHENTICATED, NO_ROOT, "the export");
    int rc = export_seal_check(doc, k->machines, &k->cluster, k->now, &subject, err);
    if (rc < 0)
        return rc;
    if (strcmp(subject.name, text_or(doc, "host", "")) != 0)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the export is signed by %s, but claims to be from %s", subject.name,
                       text_or(doc, "host", "?"));
    if (revoked_at(k, seal) <= time_at(seal, "body.at"))
        return err_set(err, ERR_DENIED,
                       "exported at %s by %s, whose certificate was already revoked",
                       text_or(seal, "body.at", "?"), subject.name);
    return 0;
}

/* The archive that has the omitted records must arrive at the tree from which the export starts. */
static int know_boundary(struct check *k, const json_t *doc, struct err *err)
{
    struct merkle_tree tree;
    if (audit_read_archived_tree(doc, &tree, err) < 0)
        return -(int)err->code;
    struct known start = {.c = {.size = tree.size, .at = time_at(doc, "checkpoint.body.at")},
                          .where = xasprintf("%s starts from", k->file),
                          .is_boundary = true};
    snprintf(start.c.host, sizeof start.c.host, "%s", text_of(doc, "host"));
    merkle_root(&tree, start.c.root);
    ARRAY_APPEND(k->known, k->n_known, k->cap_known, start);
    return 0;
}

/* First reading: what all the files, and the anchors, say was signed. */
static int learn_line(struct check *k, const char *line, size_t len, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (memmem(line, len, SCHEMAS, strlen(SCHEMAS)) == NULL)
        return 0; /* a record: of no interest yet */
    doc = json_loadb(line, len, JSON_REJECT_DUPLICATES, NULL);
    if (text_at(doc, "schema") == NULL || !starts_with(text_at(doc, "schema"), SCHEMAS))
        return 0;
    if (learn_cluster(k, doc, err) < 0 ||
        (strcmp(text_at(doc, "schema"), EXPORT_SCHEMA) == 0 && check_seal(k, doc, err) < 0))
        return -(int)err->code;
    const char *host = json_string_value(json_object_get(doc, "host"));
    _cleanup_(freep) char *where = xasprintf("the voters committed (according to the export of %s)",
                                             host != NULL ? host : "?");
    JSON_EACH_AT (i, head, json_object_get(doc, "heads"))
        if (know_head(k, head, where, err) < 0)
            return err_wrap(err, "heads[%zu]", i);
    bool has_archives =
        json_path_equals(doc, "schema", EXPORT_SCHEMA) && json_object_get(doc, "archived") != NULL;
    return has_archives ? know_boundary(k, doc, err) : 0;
}

static int learn_anchor(struct check *k, const char *line, size_t len, struct err *err)
{
    _cleanup_json_ json_t *doc = json_loadb(line, len, JSON_REJECT_DUPLICATES, NULL);
    return know_doc(k, doc, "was anchored", true, err);
}

static FILE *keep_input(void)
{
    char chunk[16384];
    FILE *f = tmpfile();
    for (size_t n; f != NULL && (n = fread(chunk, 1, sizeof chunk, stdin)) > 0;)
        if (fwrite(chunk, 1, n, f) < n) {
            fclose(f);
            return NULL;
        }
    return f;
}

/* "-": to be read from its beginning each time; k keeps it. */
static FILE *open_file(struct check *k, const char *path)
{
    if (strcmp(path, "-") != 0)
        return fopen(path, "re");
    if (k->input == NULL)
        k->input = keep_input();
    if (k->input != NULL)
        rewind(k->input);
    return k->input;
}

/* Replaces the content of line with the next line, without its newline. Returns 1, or 0 at the end
 * of the file. Fails with ERR_IO or ERR_LIMIT. */
static int read_line(FILE *file, struct buf *line, struct err *err)
{
    char chunk[4096];
    size_t n = 0;
    int c;
    line->len = 0;
    while ((c = getc_unlocked(file)) != EOF && c != '\n') {
        chunk[n++] = (char)c;
        if (n < sizeof chunk)
            continue;
        buf_add(line, chunk, n);
        n = 0;
        if (line->len > (size_t)LINE_MAX_MIB << 20)
            return err_set(err, ERR_LIMIT, "the line is longer than %d MiB", LINE_MAX_MIB);
    }
    buf_add(line, chunk, n);
    if (ferror(file))
        return err_set(err, ERR_IO, "cannot read the line: %m");
    if (canon_check_size(line->data, line->len, "the line", err) < 0)
        return -ERR_LIMIT;
    return c != EOF || line->len > 0;
}

static int each_line(struct check *k, const char *path,
                     int (*take)(struct check *k, const char *line, size_t len, struct err *err),
                     struct err *err)
{
    _cleanup_(buf_done) struct buf line = {0};
    FILE *f = open_file(k, path);
    int rc = f != NULL ? 0 : err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    k->file = path;
    k->line = 0;
    while (rc >= 0 && (rc = read_line(f, &line, err)) != 0) {
        k->line++;
        if (rc > 0)
            rc = take(k, line.data, line.len, err);
    }
    if (rc < 0 && f != NULL)
        err_wrap(err, "%s:%u", path, k->line);
    if (f != NULL && f != k->input)
        fclose(f);
    return rc;
}

static int read_all(struct check *k, char *const *files, int n_files, struct err *err)
{
    int rc = load_roots(k, err);
    for (int i = 0; rc >= 0 && i < n_files; i++)
        rc = each_line(k, files[i], learn_line, err);
    if (rc >= 0 && k->args->anchors != NULL)
        rc = each_line(k, k->args->anchors, learn_anchor, err);
    for (int i = 0; rc >= 0 && i < n_files; i++) {
        rc = each_line(k, files[i], take_line, err);
        if (rc >= 0 && (rc = end_section(k, err)) < 0)
            err_wrap(err, "%s", files[i]);
    }
    return rc;
}

/* ---- logs that are not there ---- */

static bool named_before(const struct check *k, size_t i)
{
    for (size_t j = 0; j < i; j++)
        if (k->known[j].c.size > 0 && strcmp(k->known[j].c.host, k->known[i].c.host) == 0)
            return true;
    return false;
}

/* Who takes away a host's whole log alters no other: but the others' exports tell of its head. */
static int check_absent(struct check *k, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    for (size_t i = 0; i < k->n_known && json_array_size(k->logs) > 0; i++)
        if (k->known[i].c.size > 0 &&
            json_find_object_by_string(k->logs, "host", k->known[i].c.host) == NULL &&
            !named_before(k, i))
            buf_addf(&names, "%s%s", names.len > 0 ? ", " : "", k->known[i].c.host);
    if (names.len == 0)
        return 0;
    if (k->args->all)
        return err_set(err, ERR_NOT_FOUND,
                       "--all requires the audit logs of these additional hosts: %s", names.data);
    note(k, xasprintf("the logs of these hosts were not given, although they have records: %s",
                      names.data));
    return 0;
}

static bool has_unmet_anchor_before(const struct check *k, const struct checkpoint *start)
{
    for (size_t i = 0; i < k->n_known; i++) {
        const struct known *known = &k->known[i];
        if (known->anchored && !known->is_met && known->c.size > 0 && known->c.size < start->size &&
            strcmp(known->c.host, start->host) == 0)
            return true;
    }
    return false;
}

/* A host must not escape its anchors by claiming that the anchored records are archived. */
static int check_archives(struct check *k, struct err *err)
{
    for (size_t i = 0; i < k->n_known; i++) {
        const struct checkpoint *start = &k->known[i].c;
        if (!k->known[i].is_boundary || k->known[i].is_met)
            continue;
        if (k->args->all || has_unmet_anchor_before(k, start))
            return err_set(err, ERR_NOT_FOUND,
                           "%s also requires the archive of %s that has record %" PRIu64,
                           k->args->all ? "--all" : "--anchors", start->host, start->size);
        note(k, xasprintf("%s: the archive with the records up to %" PRIu64
                          " was not given, so they were not verified",
                          start->host, start->size));
    }
    return 0;
}

int audit_check(const struct audit_check_args *args, char *const *files, int n_files, msec now,
                json_t **ret, struct err *err)
{
    _cleanup_(check_done) struct check k = {.args = args, .now = now};
    k.logs = json_array();
    k.proofs = json_array();
    k.notes = json_array();
    int rc = read_all(&k, files, n_files, err);
    if (rc < 0 || (rc = check_archives(&k, err)) < 0 || (rc = check_absent(&k, err)) < 0)
        return rc;
    if (json_array_size(k.logs) + json_array_size(k.proofs) == 0)
        return err_set(err, ERR_INVALID, "%s contains no audit log or proof to verify", files[0]);
    *ret = json_pack("{s:b, s:O, s:O, s:O}", "intact", 1, "logs", k.logs, "proofs", k.proofs,
                     "notes", k.notes);
    return 0;
}
