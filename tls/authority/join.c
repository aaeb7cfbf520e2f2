#include "tls/authority/join.h"

#include <stdio.h>

#include "proto/base/texts.h"
#include "proto/canon.h"
#include "tls/authority/join_token.h"
#include "tls/pki/anchor.h"
#include "tls/pki/handles.h"
#include "tls/pki/identity.h"
#include "tls/pki/pki.h"
#include "tls/pki/roots.h"
#include "tls/signed/roster.h"

#define REQUEST_SCHEMA "skein.join/1"
#define ANSWER_SCHEMA "skein.joined/1"
#define NEW_KEY_SCHEMA "skein.new-key/1"
#define NEW_KEY_LABEL "new key: "
#define ADDRESS_MAX 63 /* "[IPv6]:PORT" */
#define RSA_MIN 3072
#define RSA_MAX 4096 /* more is work for whoever checks it, and nothing else */

/* ---- requests: who asks ---- */

static int make_csr(gnutls_x509_privkey_t key, char **ret, struct err *err)
{
    _cleanup_(crq_freep) gnutls_x509_crq_t crq = NULL;
    _cleanup_(datum_done) gnutls_datum_t out = {0};
    int rc;
    if ((rc = gnutls_x509_crq_init(&crq)) < 0 || (rc = gnutls_x509_crq_set_version(crq, 1)) < 0 ||
        (rc = gnutls_x509_crq_set_key(crq, key)) < 0 ||
        (rc = gnutls_x509_crq_sign2(crq, key, GNUTLS_DIG_SHA256, 0)) < 0 ||
        (rc = gnutls_x509_crq_export2(crq, GNUTLS_X509_FMT_PEM, &out)) < 0)
        return tls_error(err, rc, "cannot create a certificate request");
    *ret = xasprintf("%.*s", (int)out.size, (char *)out.data);
    return 0;
}

/* New; NULL when there is nothing in it. */
static json_t *present_json(char *const present[JOIN_USES])
{
    json_t *o = NULL;
    for (enum identity_use use = 0; present != NULL && use < JOIN_USES; use++) {
        if (present[use] == NULL)
            continue;
        if (o == NULL)
            o = json_object();
        json_object_set_new(o, use_name(use), json_string(present[use]));
    }
    return o;
}

/* Replaces the request's secret with the token's proof and a signature over all other members. */
static int sign_request(json_t *doc, const char *secret, struct err *err)
{
    char proof[HASH_HEX_SIZE], signature[JOIN_SIGNATURE_SIZE];
    _cleanup_(freep) char *text = NULL;
    int rc = join_token_derive_proof(secret, proof, err);
    if (rc < 0)
        return rc;
    json_object_set_new(doc, "proof", json_string(proof));
    if ((rc = canon_dump(doc, &text, NULL, err)) < 0 ||
        (rc = join_token_sign(secret, text, signature, err)) < 0)
        return rc;
    json_object_set_new(doc, "signature", json_string(signature));
    return 0;
}

int join_request_write(const char *host, const char *secret,
                       const gnutls_x509_privkey_t keys[JOIN_USES], char *const present[JOIN_USES],
                       char **ret, struct err *err)
{
    _cleanup_json_ json_t *requests = json_object();
    for (enum identity_use use = 0; use < JOIN_USES; use++) {
        _cleanup_(freep) char *csr = NULL;
        int rc = keys[use] != NULL ? make_csr(keys[use], &csr, err) : 0;
        if (rc < 0)
            return rc;
        if (csr != NULL)
            json_object_set_new(requests, use_name(use), json_string(csr));
    }
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:O, s:o*}", "schema", REQUEST_SCHEMA, "host", host, "requests",
                  requests, "present", present_json(present));
    if (doc == NULL)
        return err_set(err, ERR_INVALID, "the host name is not valid UTF-8");
    if (secret != NULL && sign_request(doc, secret, err) < 0)
        return -(int)err->code;
    return canon_dump(doc, ret, NULL, err);
}

/* ---- requests: who is asked ---- */

void join_request_done(struct join_request *request)
{
    for (size_t i = 0; i < JOIN_USES; i++) {
        pubkey_freep(&request->keys[i]);
        request->keys[i] = NULL;
        free(TAKE_PTR(request->present[i]));
    }
}

/* An exponent as large as the modulus makes one check of a signature take a tenth of a second. */
static bool has_small_exponent(gnutls_pubkey_t key)
{
    _cleanup_(datum_done) gnutls_datum_t m = {0}, e = {0};
    return gnutls_pubkey_export_rsa_raw2(key, &m, &e, GNUTLS_EXPORT_FLAG_NO_LZ) == 0 && e.size <= 4;
}

static int check_key(gnutls_pubkey_t key, enum identity_use use, struct err *err)
{
    unsigned bits = 0;
    gnutls_ecc_curve_t curve = GNUTLS_ECC_CURVE_INVALID;
    int algorithm = gnutls_pubkey_get_pk_algorithm(key, &bits);
    if (use == USE_AGENT) {
        if (algorithm != GNUTLS_PK_ECDSA ||
            gnutls_pubkey_export_ecc_raw2(key, &curve, NULL, NULL, 0) < 0 ||
            curve != GNUTLS_ECC_CURVE_SECP256R1)
            return err_set(err, ERR_INVALID, "expected an ECDSA key on the P-256 curve");
    } else if (algorithm != GNUTLS_PK_RSA || bits < RSA_MIN || bits > RSA_MAX ||
               !has_small_exponent(key)) {
        return err_set(err, ERR_INVALID, "expected an RSA key of %d to %d bits", RSA_MIN, RSA_MAX);
    }
    return 0;
}

static int read_csr(const char *pem, enum identity_use use, gnutls_pubkey_t *ret, struct err *err)
{
    _cleanup_(crq_freep) gnutls_x509_crq_t crq = NULL;
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    gnutls_datum_t in = datum_text(pem);
    int rc = gnutls_x509_crq_init(&crq);
    if (rc < 0)
        return tls_error(err, rc, "cannot read the certificate request");
    if ((rc = gnutls_x509_crq_import(crq, &in, GNUTLS_X509_FMT_PEM)) < 0 ||
        (rc = gnutls_pubkey_init(&key)) < 0 ||
        (rc = gnutls_pubkey_import_x509_crq(key, crq, 0)) < 0)
        return err_set(err, ERR_INVALID, "%s", gnutls_strerror(rc));
    if ((rc = check_key(key, use, err)) < 0)
        return rc;
    if (gnutls_x509_crq_verify(crq, 0) < 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the request is not signed by its own key");
    *ret = TAKE_PTR(key);
    return 0;
}

static int read_requests(const json_t *requests, struct join_request *r, struct err *err)
{
    size_t n = 0;
    for (enum identity_use use = 0; use < JOIN_USES; use++) {
        const char *pem = json_string_value(json_object_get(requests, use_name(use)));
        if (pem == NULL)
            continue;
        if (read_csr(pem, use, &r->keys[use], err) < 0)
            return err_wrap(err, "certificate request for %s", use_name(use));
        n++;
    }
    if (!json_is_object(requests) || json_object_size(requests) != n ||
        join_request_role(r) == NULL)
        return err_set(err, ERR_INVALID,
                       "requests: expected either agent alone, or agent, libvirt and qemu");
    return 0;
}

static int read_present(const json_t *present, struct join_request *r, struct err *err)
{
    size_t n = 0;
    for (enum identity_use use = 0; use < JOIN_USES; use++) {
        const char *pem = json_string_value(json_object_get(present, use_name(use)));
        if (pem == NULL)
            continue;
        r->present[use] = xstrdup(pem);
        n++;
    }
    if (present != NULL && (!json_is_object(present) || json_object_size(present) != n))
        return err_set(err, ERR_INVALID,
                       "the field \"present\" must contain the strings agent, libvirt and qemu");
    return 0;
}

/* Sets r->proof if a token has signed the request. A renewal has no proof. */
static int read_proof(json_t *doc, const char *proof, const char *signature, struct join_request *r,
                      struct err *err)
{
    if (proof == NULL && signature == NULL)
        return 0;
    if (proof == NULL || signature == NULL)
        return err_set(err, ERR_INVALID, "expected both a proof and a signature");
    _cleanup_json_ json_t *signed_part = json_copy(doc);
    _cleanup_(freep) char *text = NULL;
    json_object_del(signed_part, "signature");
    int rc = canon_dump(signed_part, &text, NULL, err);
    if (rc < 0 || (rc = join_token_verify(proof, text, signature, err)) < 0)
        return rc;
    snprintf(r->proof, sizeof r->proof, "%s", proof);
    return 0;
}

int join_request_read(const char *bytes, size_t len, struct join_request *ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(join_request_done) struct join_request r = {.proof = ""};
    const char *schema, *host, *proof = NULL, *signature = NULL;
    json_t *requests, *present = NULL;
    if (len > JOIN_REQUEST_MAX)
        return err_set(err, ERR_LIMIT, "the join request is larger than %u bytes",
                       JOIN_REQUEST_MAX);
    int rc = canon_parse(bytes, len, "request", &doc, err);
    if (rc < 0)
        return rc;
    if (json_unpack(doc, "{s:s, s:s, s:o, s?o, s?s, s?s !}", "schema", &schema, "host", &host,
                    "requests", &requests, "present", &present, "proof", &proof, "signature",
                    &signature) < 0 ||
        strcmp(schema, REQUEST_SCHEMA) != 0)
        return err_set(err, ERR_INVALID,
                       "expected schema " REQUEST_SCHEMA
                       " and only the fields host, proof, signature, requests and present");
    if ((rc = name_check("host", host, err)) < 0)
        return rc;
    if ((rc = read_proof(doc, proof, signature, &r, err)) < 0 ||
        (rc = read_requests(requests, &r, err)) < 0 || (rc = read_present(present, &r, err)) < 0)
        return rc;
    snprintf(r.host, sizeof r.host, "%s", host);
    hash_domain_hex(REQUEST_SCHEMA, bytes, len, r.digest);
    *ret = r;
    r = (struct join_request){.proof = ""};
    return 0;
}

static json_t *new_key_json(const uint8_t id[HASH_SIZE])
{
    char hex[HASH_HEX_SIZE];
    hash_hex(id, hex);
    return json_pack("{s:s}", "key", hex);
}

int join_sign_new_key_with_current_key(char **present, gnutls_x509_privkey_t present_key,
                                       gnutls_x509_privkey_t new_key, struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    _cleanup_(identity_freep) struct identity *signer = NULL;
    _cleanup_(freep) char *signature = NULL;
    uint8_t id[HASH_SIZE];
    size_t size = sizeof id;
    int rc = gnutls_x509_privkey_get_key_id(new_key, GNUTLS_KEYID_USE_SHA256, id, &size);
    if (rc < 0)
        return tls_error(err, rc, "cannot read the new key");
    _cleanup_json_ json_t *doc = new_key_json(id);
    if ((rc = chain_read(*present, &chain, err)) < 0 ||
        (rc = identity_from_pair(chain.crts[0], present_key, &signer, err)) < 0 ||
        (rc = signature_make(signer, NEW_KEY_SCHEMA, doc, &signature, err)) < 0)
        return rc;
    _cleanup_(freep) char *before = *present;
    *present = xasprintf("%s" NEW_KEY_LABEL "%s", before, signature);
    return 0;
}

int join_verify_new_key_signature(const struct join_request *r, enum identity_use use,
                                  gnutls_x509_crt_t present, struct err *err)
{
    uint8_t id[HASH_SIZE], present_id[HASH_SIZE];
    size_t size = HASH_SIZE, present_size = HASH_SIZE;
    int rc;
    if ((rc = gnutls_pubkey_get_key_id(r->keys[use], GNUTLS_KEYID_USE_SHA256, id, &size)) < 0 ||
        (rc = gnutls_x509_crt_get_key_id(present, GNUTLS_KEYID_USE_SHA256, present_id,
                                         &present_size)) < 0)
        return tls_error(err, rc, "cannot read the key");
    if (memcmp(id, present_id, sizeof id) == 0)
        return 0;
    const char *label = r->present[use] != NULL ? strstr(r->present[use], NEW_KEY_LABEL) : NULL;
    if (label == NULL)
        return err_set(err, ERR_DENIED,
                       "the new key is not signed by the current key; upgrade Skein on host %s",
                       r->host);
    _cleanup_json_ json_t *doc = new_key_json(id);
    return signature_check(present, NEW_KEY_SCHEMA, doc, label + strlen(NEW_KEY_LABEL), err);
}

const char *join_request_role(const struct join_request *r)
{
    bool libvirt = r->keys[USE_LIBVIRT] != NULL, qemu = r->keys[USE_QEMU] != NULL;
    if (r->keys[USE_AGENT] == NULL || libvirt != qemu)
        return NULL;
    return libvirt ? "host" : "agent";
}

/* ---- answers ---- */

char *join_answer_write(const struct join_answer *a)
{
    json_t *certificates = json_object();
    for (enum identity_use use = 0; use < JOIN_USES; use++)
        if (a->certificates[use] != NULL)
            json_object_set_new(certificates, use_name(use), json_string(a->certificates[use]));
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:{s:s, s:s}, s:o, s:s, s:s, s:s, s:s, s:s, s:O, s:O}", "schema", ANSWER_SCHEMA,
        "cluster", "name", a->cluster.name, "uuid", a->cluster.uuid, "certificates", certificates,
        "issuer", a->issuer, "machines", a->machines, "people", a->people, "crl", a->crl, "roster",
        a->roster, "peers", a->peers, "voters", a->voters);
    REQUIRE(doc != NULL);
    return json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
}

void join_answer_done(struct join_answer *answer)
{
    json_decref(answer->doc);
    *answer = (struct join_answer){0};
}

/* They are shown to be put into a configuration: addresses with a port, hosts' names, no more. */
static bool are_addresses(const json_t *list)
{
    static const char chars[] = "0123456789abcdefABCDEF.:[]";
    JSON_EACH (item, list) {
        const char *text = json_string_value(item);
        if (text == NULL || strchr(text, ':') == NULL || !consists_of(text, chars, ADDRESS_MAX))
            return false;
    }
    return json_is_array(list);
}

static bool are_hosts(const json_t *list)
{
    JSON_EACH (item, list)
        if (!json_is_string(item) || name_check("host", json_string_value(item), NULL) < 0)
            return false;
    return json_is_array(list);
}

int join_answer_read(const char *bytes, size_t len, struct join_answer *ret, struct err *err)
{
    _cleanup_(join_answer_done) struct join_answer a = {0};
    const char *schema = "", *name = "", *uuid = "";
    json_t *certificates = NULL, *peers = NULL, *voters = NULL;
    a.doc = json_loadb(bytes, len, JSON_REJECT_DUPLICATES, NULL);
    if (json_unpack(a.doc, "{s:s, s:{s:s, s:s}, s:o, s:s, s:s, s:s, s:s, s:s, s:o, s:o}", "schema",
                    &schema, "cluster", "name", &name, "uuid", &uuid, "certificates", &certificates,
                    "issuer", &a.issuer, "machines", &a.machines, "people", &a.people, "crl",
                    &a.crl, "roster", &a.roster, "peers", &peers, "voters", &voters) < 0 ||
        strcmp(schema, ANSWER_SCHEMA) != 0 || !are_addresses(peers) || !are_hosts(voters) ||
        !uuid_is_valid(uuid))
        return err_set(err, ERR_INVALID, "the response is not a valid certificate issuer response");
    int rc = name_check("cluster", name, err);
    if (rc < 0)
        return rc;
    snprintf(a.cluster.name, sizeof a.cluster.name, "%s", name);
    snprintf(a.cluster.uuid, sizeof a.cluster.uuid, "%s", uuid);
    a.peers = peers;
    a.voters = voters;
    for (enum identity_use use = 0; use < JOIN_USES; use++)
        a.certificates[use] = json_string_value(json_object_get(certificates, use_name(use)));
    *ret = a;
    a.doc = NULL;
    return 0;
}

/* One certificate and nothing beside it: it will stand in files whose readers believe all of them.
 */
static int check_single(const char *pem, const char *what, struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {0};
    int rc = chain_read(pem, &chain, err);
    if (rc < 0 || chain.n == 1)
        return rc;
    return err_set(err, ERR_UNAUTHENTICATED, "%s: expected one certificate, found %u", what,
                   chain.n);
}

/* The root whose key has this digest; *ret is to be freed. Others may stand beside it where a
 * roster names the documents, which has to be verified by join_answer_check_people. */
static int find_root(const struct join_answer *a, const char *document, const char *digest,
                     const char *what, char **ret, struct err *err)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    _cleanup_(roster_freep) struct roster *roster = NULL;
    struct err unused;
    int rc = roots_read(document, &roots, err);
    if (rc < 0)
        return rc;
    if (roster_peek(a->roster, strlen(a->roster), &roster, &unused) < 0 ||
        roster->machines_root[0] == '\0' || !roster_names_roots(roster, a->machines, a->people))
        rc = check_single(document, what, err);
    for (unsigned i = 0; rc == 0 && i < roots.n; i++)
        if (root_has_key(roots.crts[i], digest)) {
            *ret = pki_crt_pem(roots.crts[i]);
            return 0;
        }
    return rc < 0 ? rc
                  : err_set(err, ERR_UNAUTHENTICATED,
                            "the issuer's response contains an unexpected %s", what);
}

/* What will stand among the authorities of libvirt and QEMU: the issuer and what shows it. */
static int check_issuer(const struct join_answer *a, const struct anchor *anchor, msec now,
                        struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    int rc;
    if (a->issuer[0] == '\0')
        return 0;
    if ((rc = chain_read(a->issuer, &chain, err)) < 0 ||
        (rc = anchor_verify_issuer(anchor, chain.crts, chain.n, now, err)) < 0)
        return err_wrap(err, "issuer");
    return 0;
}

static int check_one(const struct join_answer *a, const struct anchor *anchor,
                     enum identity_use use, const char *host, gnutls_x509_privkey_t key, msec now,
                     struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {0};
    struct subject subject;
    uint8_t own[HASH_SIZE];
    size_t size = sizeof own;
    char hex[HASH_HEX_SIZE];
    if (a->certificates[use] == NULL)
        return err_set(err, ERR_INVALID, "missing from the issuer's response");
    _cleanup_(freep) char *pem = xasprintf("%s%s", a->certificates[use], a->issuer);
    int rc;
    if ((rc = check_single(a->certificates[use], "certificate", err)) < 0 ||
        (rc = chain_read(pem, &chain, err)) < 0 ||
        (rc = anchor_verify(anchor, chain.crts, chain.n, a->cluster.name, use, now, &subject,
                            err)) < 0)
        return rc;
    if (strcmp(subject.name, host) != 0)
        return err_set(err, ERR_CONFLICT, "issued for a different host (%s)", subject.name);
    if ((rc = gnutls_x509_privkey_get_key_id(key, GNUTLS_KEYID_USE_SHA256, own, &size)) < 0)
        return tls_error(err, rc, "key");
    hash_hex(own, hex);
    if (strcmp(hex, subject.key) != 0)
        return err_set(err, ERR_CONFLICT, "issued for a different key");
    return 0;
}

int join_answer_check(const struct join_answer *a, const char *root, const char *cluster,
                      const char *host, const gnutls_x509_privkey_t keys[JOIN_USES], msec now,
                      struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    _cleanup_(freep) char *pem = NULL;
    int rc;
    if (strcmp(a->cluster.name, cluster) != 0)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the issuer's response is for a different cluster (%s)", a->cluster.name);
    if ((rc = find_root(a, a->machines, root, "root CA for hosts", &pem, err)) < 0 ||
        (rc = anchor_new(pem, a->crl, &anchor, err)) < 0 ||
        (rc = check_issuer(a, anchor, now, err)) < 0)
        return rc;
    for (enum identity_use use = 0; use < JOIN_USES; use++)
        if (keys[use] != NULL && check_one(a, anchor, use, host, keys[use], now, err) < 0)
            return err_wrap(err, "certificate for %s", use_name(use));
    return 0;
}

int join_answer_check_people(const struct join_answer *a, const char *root, msec now,
                             struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    _cleanup_(roster_freep) struct roster *roster = NULL;
    _cleanup_(freep) char *pem = NULL;
    int rc;
    if ((rc = find_root(a, a->people, root, "root CA for users", &pem, err)) < 0 ||
        (rc = anchor_new(pem, a->crl, &anchor, err)) < 0)
        return rc;
    rc = roster_verify(a->roster, strlen(a->roster), anchor, &a->cluster, NULL, now, &roster, err);
    return rc < 0 ? err_wrap(err, "roster") : 0;
}
