#include "tls/signed/envelope.h"

#include <stdio.h>

#include "proto/canon.h"
#include "tls/pki/handles.h"
#include "tls/signed/batch_tree.h"

#define CERTIFICATE_MAX 16384

static int check_command(const json_t *command, struct err *err)
{
    if (!is_nonempty(text_at(command, "type")))
        return err_set(err, ERR_INVALID,
                       "envelope: command must be an object with a \"type\" field");
    return 0;
}

static bool is_until_revoked(const json_t *command)
{
    return (json_path_equals(command, "type", "order") ||
            json_path_equals(command, "type", "ha-enable")) &&
           json_path_is_true(command, "until_revoked");
}

static int check_lifetime(msec lifetime, struct err *err)
{
    if (lifetime <= 0 || lifetime > ENVELOPE_LIFETIME_MAX)
        return err_set(
            err, ERR_INVALID,
            "envelope: invalid lifetime of %lld s: expected more than 0 and at most %lld s",
            (long long)(lifetime / 1000), (long long)(ENVELOPE_LIFETIME_MAX / 1000));
    return 0;
}

static json_t *payload_json(const json_t *command, const struct cluster *cluster, msec now,
                            msec lifetime, const uint8_t nonce[ENVELOPE_NONCE_SIZE])
{
    char hex[2 * ENVELOPE_NONCE_SIZE + 1];
    msec end = is_until_revoked(command) ? ENVELOPE_NEVER : now + lifetime;
    hex_encode(nonce, ENVELOPE_NONCE_SIZE, hex);
    return json_pack("{s:s, s:s, s:s, s:s, s:o}", "cluster", cluster->uuid, "nonce", hex,
                     "issued_at", TIME_TEXT(now), "expires_at", TIME_TEXT(end), "command",
                     json_deep_copy(command));
}

int envelope_sign(const json_t *command, const struct identity *identity,
                  const struct cluster *cluster, msec now, msec lifetime,
                  const uint8_t nonce[ENVELOPE_NONCE_SIZE], char **ret, struct err *err)
{
    _cleanup_json_ json_t *payload = NULL, *doc = NULL;
    _cleanup_(freep) char *signature = NULL, *text = NULL;
    size_t len;
    int rc;
    if ((rc = check_command(command, err)) < 0 || (rc = check_lifetime(lifetime, err)) < 0)
        return rc;
    payload = payload_json(command, cluster, now, lifetime, nonce);
    if ((rc = signature_make(identity, ENVELOPE_SCHEMA, payload, &signature, err)) < 0)
        return rc;
    doc = json_pack("{s:s, s:O, s:s, s:s}", "schema", ENVELOPE_SCHEMA, "payload", payload,
                    "certificate", identity_certificate(identity), "signature", signature);
    if ((rc = canon_dump(doc, &text, &len, err)) < 0)
        return rc;
    if (len > ENVELOPE_MAX)
        return err_set(err, ERR_LIMIT, "envelope: larger than %d bytes", ENVELOPE_MAX);
    *ret = TAKE_PTR(text);
    return 0;
}

int envelope_sign_batch(const json_t *commands, const struct identity *identity,
                        const struct cluster *cluster, msec now, const msec *lifetimes,
                        const uint8_t *nonces, char **ret, struct err *err)
{
    _cleanup_json_ json_t *list = json_array(), *digests = json_array(), *root = NULL;
    _cleanup_(freep) char *signature = NULL;
    char digest[HASH_HEX_SIZE];
    size_t len;
    if (json_array_size(commands) == 0)
        return err_set(err, ERR_INVALID, "envelope: a batch must have a command");
    JSON_EACH_AT (i, command, commands) {
        if (check_lifetime(lifetimes[i], err) < 0)
            return -(int)err->code;
        _cleanup_json_ json_t *payload =
            payload_json(command, cluster, now, lifetimes[i], nonces + i * ENVELOPE_NONCE_SIZE);
        if (check_command(command, err) < 0 ||
            canon_digest(ENVELOPE_SCHEMA, payload, digest, err) < 0)
            return -(int)err->code;
        json_array_append_new(digests, json_string(digest));
        json_array_append_new(list,
                              json_pack("{s:s, s:O, s:s}", "schema", ENVELOPE_SCHEMA, "payload",
                                        payload, "certificate", identity_certificate(identity)));
    }
    _cleanup_json_ json_t *positions = batch_tree_list_positions(digests);
    if (batch_tree_get_signed_document(json_string_value(json_array_get(digests, 0)),
                                       json_array_get(positions, 0), &root, err) < 0 ||
        signature_make(identity, BATCH_SCHEMA, root, &signature, err) < 0)
        return -(int)err->code;
    JSON_EACH_AT (i, envelope, list) {
        json_object_set(envelope, "batch", json_array_get(positions, i));
        json_object_set_new(envelope, "signature", json_string(signature));
    }
    return canon_dump(list, ret, &len, err);
}

void envelope_done(struct envelope *e)
{
    json_decref(e->command);
    *e = (struct envelope){0};
}

struct parts {
    json_t *payload;                     /* borrowed from the document */
    const char *certificate, *signature; /* likewise; NULL with a passkey */
    json_t *passkey;                     /* likewise; NULL with a certificate */
    json_t *batch;                       /* likewise; NULL if the command was signed alone */
};

static int parse_outer(const json_t *doc, struct parts *ret, struct err *err)
{
    const char *schema;
    *ret = (struct parts){0};
    if (json_unpack((json_t *)(uintptr_t)doc, "{s:s, s:o, s?s, s?s, s?o, s?o !}", "schema", &schema,
                    "payload", &ret->payload, "certificate", &ret->certificate, "signature",
                    &ret->signature, "passkey", &ret->passkey, "batch", &ret->batch) < 0 ||
        (ret->certificate == NULL) != (ret->signature == NULL) ||
        (ret->certificate == NULL) == (ret->passkey == NULL))
        return err_set(err, ERR_INVALID,
                       "envelope: expected only the fields schema, payload, and either certificate "
                       "and signature, or passkey");
    if (strcmp(schema, ENVELOPE_SCHEMA) != 0)
        return err_set(err, ERR_INVALID, "envelope: unsupported schema \"%.60s\": expected \"%s\"",
                       schema, ENVELOPE_SCHEMA);
    return 0;
}

static int check_times(const struct envelope *e, bool until_revoked, msec now, struct err *err)
{
    if (until_revoked && e->expires_at != ENVELOPE_NEVER)
        return err_set(err, ERR_INVALID,
                       "envelope: with \"until_revoked\", expires_at must be 9999-12-31T23:59:59Z");
    int rc = until_revoked ? 0 : check_lifetime(e->expires_at - e->issued_at, err);
    if (rc < 0)
        return rc;
    if (e->issued_at > now + ENVELOPE_SKEW)
        return err_set(err, ERR_EXPIRED,
                       "envelope: not valid yet: issued at %s; check that the clocks of the signer "
                       "and the agent are synchronised",
                       TIME_TEXT(e->issued_at));
    if (now >= e->expires_at)
        return err_set(err, ERR_EXPIRED, "envelope: expired at %s", TIME_TEXT(e->expires_at));
    return 0;
}

/* Numbers are signed with three decimals: what is acted on is what was signed, so the payload is
 * read from its canonical form. */
static int canonical_copy(json_t *payload, json_t **ret, char ret_digest[HASH_HEX_SIZE],
                          struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    int rc = canon_dump(payload, &text, &len, err);
    if (rc < 0)
        return rc;
    if (canon_is_same_after_parsing(payload))
        *ret = json_incref(payload);
    else if ((rc = canon_parse(text, len, "envelope", ret, err)) < 0)
        return rc;
    hash_domain_hex(ENVELOPE_SCHEMA, text, len, ret_digest);
    return 0;
}

static int parse_payload(json_t *raw, const struct cluster *cluster, msec now, struct envelope *e,
                         struct err *err)
{
    _cleanup_json_ json_t *payload = NULL;
    const char *uuid, *nonce, *issued_at, *expires_at;
    json_t *command;
    int rc = canonical_copy(raw, &payload, e->digest, err);
    if (rc < 0)
        return rc;
    if (json_unpack(payload, "{s:s, s:s, s:s, s:s, s:o !}", "cluster", &uuid, "nonce", &nonce,
                    "issued_at", &issued_at, "expires_at", &expires_at, "command", &command) < 0)
        return err_set(err, ERR_INVALID,
                       "envelope: payload: expected only the fields cluster, nonce, issued_at, "
                       "expires_at and command");
    if (strcmp(uuid, cluster->uuid) != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "envelope: signed for another cluster (%.40s)",
                       uuid);
    if (!is_hex(nonce, (size_t)2 * ENVELOPE_NONCE_SIZE))
        return err_set(err, ERR_INVALID, "envelope: the nonce must be %d hexadecimal digits",
                       2 * ENVELOPE_NONCE_SIZE);
    snprintf(e->nonce, sizeof e->nonce, "%s", nonce);
    if ((rc = check_command(command, err)) < 0)
        return rc;
    if (time_parse(issued_at, &e->issued_at, err) < 0)
        return err_wrap(err, "envelope: issued_at");
    if (time_parse(expires_at, &e->expires_at, err) < 0)
        return err_wrap(err, "envelope: expires_at");
    if ((rc = check_times(e, is_until_revoked(command), now, err)) < 0)
        return rc;
    e->command = json_incref(command);
    return 0;
}

static int admit(const struct roster_person *person, struct envelope *e)
{
    snprintf(e->person, sizeof e->person, "%s", person->name);
    e->roles = person->roles;
    return 0;
}

/* Verifies the certificate, and its signature of the document. */
static int check_signature(const struct parts *parts, const char *schema, const json_t *document,
                           const struct anchor *people, const struct cluster *cluster, msec now,
                           struct subject *ret, struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    if (chain_read(parts->certificate, &chain, err) < 0 ||
        anchor_verify(people, chain.crts, chain.n, cluster->name, USE_PERSON, now, ret, err) < 0)
        return -(int)err->code;
    return signature_check(chain.crts[0], schema, document, parts->signature, err);
}

/* The parts of a batch differ only in their paths to the signed root. */
static int check_batch_signature(const struct parts *parts, const char *digest,
                                 const struct anchor *people, const struct cluster *cluster,
                                 msec now, struct verified_batch *known, struct subject *ret,
                                 struct err *err)
{
    _cleanup_json_ json_t *root = NULL;
    char question[HASH_HEX_SIZE];
    if (batch_tree_get_signed_document(digest, parts->batch, &root, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *inputs =
        json_pack("[O, s, s]", root, parts->certificate, parts->signature);
    if (canon_digest(BATCH_SCHEMA, inputs, question, err) < 0)
        return -(int)err->code;
    if (known->at == now && strcmp(known->question, question) == 0) {
        *ret = known->signer;
        return 0;
    }
    if (check_signature(parts, BATCH_SCHEMA, root, people, cluster, now, ret, err) < 0)
        return -(int)err->code;
    *known = (struct verified_batch){.at = now, .signer = *ret};
    memcpy(known->question, question, sizeof question);
    return 0;
}

/* A passkey signs the payload's digest, or that of the root if the command is part of a batch. */
static int get_challenge(const struct parts *parts, const char *digest, uint8_t ret[HASH_SIZE],
                         struct err *err)
{
    _cleanup_json_ json_t *root = NULL;
    char of_root[HASH_HEX_SIZE];
    if (parts->batch != NULL) {
        if (batch_tree_get_signed_document(digest, parts->batch, &root, err) < 0 ||
            canon_digest(BATCH_SCHEMA, root, of_root, err) < 0)
            return -(int)err->code;
        digest = of_root;
    }
    REQUIRE(hash_from_hex(digest, ret));
    return 0;
}

static int check_signer(const struct parts *parts, const struct roster *roster,
                        const struct anchor *people, const struct cluster *cluster, msec now,
                        struct verified_batch *known, struct envelope *e, struct err *err)
{
    struct subject subject;
    const struct roster_person *person;
    int rc;
    if ((e->passkey = parts->passkey != NULL)) {
        uint8_t challenge[HASH_SIZE];
        if ((rc = get_challenge(parts, e->digest, challenge, err)) < 0 ||
            (rc = roster_judge_passkey(roster, people, parts->passkey, challenge, &person, e->key,
                                       err)) < 0)
            return rc;
        return admit(person, e);
    }
    if (strlen(parts->certificate) > CERTIFICATE_MAX)
        return err_set(err, ERR_LIMIT, "certificate larger than %d bytes", CERTIFICATE_MAX);
    if (parts->batch != NULL)
        rc = check_batch_signature(parts, e->digest, people, cluster, now, known, &subject, err);
    else
        rc = check_signature(parts, ENVELOPE_SCHEMA, parts->payload, people, cluster, now, &subject,
                             err);
    if (rc < 0 || (rc = roster_admit(roster, &subject, &person, err)) < 0)
        return rc;
    memcpy(e->key, subject.key, sizeof e->key);
    return admit(person, e);
}

int envelope_verify(const char *bytes, size_t len, const struct roster *roster,
                    const struct anchor *people, const struct cluster *cluster, msec now,
                    struct envelope *ret, struct err *err)
{
    return envelope_verify_with_memory(bytes, len, roster, people, cluster, now,
                                       &(struct envelope_memory){0}, ret, err);
}

int envelope_verify_with_memory(const char *bytes, size_t len, const struct roster *roster,
                                const struct anchor *people, const struct cluster *cluster,
                                msec now, struct envelope_memory *memory, struct envelope *ret,
                                struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(envelope_done) struct envelope e = {0};
    struct parts parts;
    if (len > ENVELOPE_MAX)
        return err_set(err, ERR_LIMIT, "envelope: larger than %d bytes", ENVELOPE_MAX);
    int rc;
    if ((rc = canon_parse(bytes, len, "envelope", &doc, err)) < 0 ||
        (rc = parse_outer(doc, &parts, err)) < 0 ||
        (rc = parse_payload(parts.payload, cluster, now, &e, err)) < 0)
        return rc;
    bool lasts = is_until_revoked(e.command);
    struct verified_batch *known = lasts ? &memory->as_issued : &memory->as_now;
    if (check_signer(&parts, roster, people, cluster, lasts ? e.issued_at : now, known, &e, err) <
        0)
        return err_wrap(err, "envelope");
    /* After a renewal, the revoked certificate is not the one in the envelope. Revocation lists
     * have a resolution of one second. */
    if (lasts && anchor_person_revoked_at(people, e.person) >= e.issued_at / 1000 * 1000)
        return err_set(err, ERR_DENIED,
                       "envelope: a certificate of %s was revoked after the order was signed",
                       e.person);
    *ret = e;
    e = (struct envelope){0};
    return 0;
}
