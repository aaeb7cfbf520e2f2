/* authority_roots.c - other roots take the place of the present ones: prepared beside them
 * (*.next.*), put into force by the roster that names them, and alone once the old ones are
 * retired. Whatever is cut short is finished when the directory is opened next. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "proto/canon.h"
#include "tls/authority/authority_priv.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/roots.h"

#define DOCUMENT_MAX (64 << 10) /* what agents read of it; some thirty issuers */

static const char *const kinds[] = {"machines", "people"};

static char *path_of(const char *directory, const char *kind, const char *end)
{
    return xasprintf("%s/%s.%s", directory, kind, end);
}

/* ---- into force ---- */

static int take(const char *from, const char *to, struct err *err)
{
    return rename(from, to) == 0 ? 0 : err_set(err, ERR_IO, "%s: %s", from, strerror(errno));
}

/* The key first, and the one before it kept; the document, by whose absence this is over, last.
 * Keys that lie elsewhere meanwhile: authority_load_root(). */
static int settle(const char *directory, const char *kind, const char *digest, struct err *err)
{
    _cleanup_(freep) char *next = path_of(directory, kind, "next.pem"),
                          *next_key = path_of(directory, kind, "next.key"),
                          *document = path_of(directory, kind, "pem"),
                          *key = path_of(directory, kind, "key"),
                          *old_key = path_of(directory, kind, "old.key"), *text = NULL;
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    char own[HASH_HEX_SIZE];
    int rc;
    if (!file_exists(next))
        return 0;
    if ((rc = file_read(next, DOCUMENT_MAX, &text, NULL, err)) < 0 ||
        (rc = roots_read(text, &roots, err)) < 0)
        return rc;
    roots_digest(text, own);
    if (strcmp(own, digest) != 0)
        return 0;
    if (file_exists(next_key) && file_exists(key) &&
        ((!file_exists(old_key) && (rc = take(key, old_key, err)) < 0) ||
         (rc = take(next_key, key, err)) < 0))
        return rc;
    if (roots.n == 1 && unlink(old_key) < 0 && errno != ENOENT)
        return err_set(err, ERR_IO, "%s: %s", old_key, strerror(errno));
    return take(next, document, err);
}

int authority_settle_roots(const char *directory, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/roster.json", directory), *text = NULL;
    _cleanup_(roster_freep) struct roster *roster = NULL;
    size_t len;
    int rc;
    if ((rc = file_read(path, ROSTER_MAX, &text, &len, err)) < 0 ||
        (rc = roster_peek(text, len, &roster, err)) < 0 ||
        (rc = settle(directory, kinds[ROOT_MACHINES], roster->machines_root, err)) < 0)
        return rc;
    return settle(directory, kinds[ROOT_PEOPLE], roster->people_root, err);
}

static bool is_alone(const char *document)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    struct err err;
    return file_read(document, DOCUMENT_MAX, &text, NULL, &err) == 0 &&
           roots_read(text, &roots, &err) == 0 && roots.n == 1;
}

/* The keys may have been elsewhere while the last admin signed for new roots; put back, they have
 * the names of before. One that is still away is not replaced: who puts it back would put it over
 * the new one. */
int authority_load_root(const char *directory, enum pki_root_kind kind, const struct pki_keys *keys,
                        struct pki_root *ret, struct err *err)
{
    _cleanup_(freep) char *key = path_of(directory, kinds[kind], "key"),
                          *next_key = path_of(directory, kinds[kind], "next.key"),
                          *old_key = path_of(directory, kinds[kind], "old.key"),
                          *document = path_of(directory, kinds[kind], "pem");
    struct err other = {0};
    int rc = pki_root_load(directory, kind, "key", keys, ret, err);
    if (rc != -ERR_CONFLICT && rc != -ERR_NOT_FOUND)
        return rc;
    if (!file_exists(next_key) || pki_root_load(directory, kind, "next.key", keys, ret, &other) < 0)
        return file_exists(key) || !file_exists(document)
                   ? rc
                   : err_set(err, ERR_NOT_FOUND,
                             "%s is missing; if the root CA keys are stored elsewhere, copy them "
                             "back to run this command",
                             key);
    if (rc == -ERR_NOT_FOUND)
        return 0;
    if (!is_alone(document) && !file_exists(old_key) && (rc = take(key, old_key, err)) < 0)
        return rc;
    return take(next_key, key, err);
}

/* A person who signs by a certificate of the old root alone is nobody where that has gone. */
int authority_check_next_roots(const struct authority *a, const char *text, msec now,
                               struct err *err)
{
    _cleanup_(freep) char *path = path_of(a->directory, kinds[ROOT_PEOPLE], "next.pem"),
                          *people = NULL;
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    _cleanup_(roster_freep) struct roster *checked = NULL;
    char digest[HASH_HEX_SIZE];
    int rc;
    if (!file_exists(path))
        return 0;
    if ((rc = file_read(path, DOCUMENT_MAX, &people, NULL, err)) < 0 ||
        (rc = roster_peek(text, strlen(text), &checked, err)) < 0)
        return rc;
    roots_digest(people, digest);
    if (strcmp(digest, checked->people_root) != 0)
        return 0;
    roster_free(TAKE_PTR(checked));
    if ((rc = anchor_new(people, a->crl, &anchor, err)) < 0)
        return rc;
    return roster_verify(text, strlen(text), anchor, &a->cluster, NULL, now, &checked, err);
}

/* ---- new ones ---- */

/* Every issuer's key gets a certificate below the new root. */
struct issuers {
    const struct authority *a;
    const struct pki_root *root;
    msec now;
    struct buf *document;
};

static int certify_issuer(void *arg, gnutls_x509_crt_t crt, struct err *err)
{
    const struct issuers *i = arg;
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    _cleanup_(crt_freep) gnutls_x509_crt_t fresh = NULL;
    _cleanup_(freep) char *there = NULL;
    char host[NAME_SIZE], digest[HASH_HEX_SIZE];
    size_t len = sizeof host;
    int rc;
    if (gnutls_x509_crt_get_basic_constraints(crt, NULL, NULL, NULL) <= 0 ||
        (msec)gnutls_x509_crt_get_expiration_time(crt) * 1000 <= i->now ||
        authority_has_revoked(i->a, crt))
        return 0;
    if ((rc = spki_digest(crt, digest, err)) < 0 ||
        (rc = roots_chain(i->document->data, digest, &there, err)) < 0 || there[0] != '\0')
        return rc;
    if ((rc = gnutls_x509_crt_get_subject_alt_name(crt, 0, host, &len, NULL)) < 0 ||
        (rc = gnutls_pubkey_init(&key)) < 0 || (rc = gnutls_pubkey_import_x509(key, crt, 0)) < 0)
        return tls_error(err, rc, "issuer");
    host[MIN(len, sizeof host - 1)] = '\0';
    if ((rc = pki_issuer_certify(i->root, &i->a->cluster, host, key, PKI_ISSUER_DAYS, i->now,
                                 &fresh, err)) < 0 ||
        (rc = authority_record(i->a->directory, fresh, err)) < 0)
        return rc;
    _cleanup_(freep) char *pem = pki_crt_pem(fresh);
    buf_adds(i->document, pem);
    return 0;
}

static int put(const struct authority *a, const char *kind, const char *end, const char *text,
               mode_t mode, struct err *err)
{
    _cleanup_(freep) char *path = path_of(a->directory, kind, end);
    if (strlen(text) >= DOCUMENT_MAX)
        return err_set(err, ERR_LIMIT, "%s: larger than the limit of %d KiB", path,
                       DOCUMENT_MAX >> 10);
    return file_write(path, text, strlen(text), mode, FILE_ANY_GROUP, err);
}

/* As the key before it is kept; *ret NULL: not encrypted. */
static int passphrase_for(const struct authority *a, const char *kind, char **ret, struct err *err)
{
    _cleanup_(freep) char *path = path_of(a->directory, kind, "key"), *text = NULL;
    int rc = file_read(path, DOCUMENT_MAX, &text, NULL, err);
    if (rc < 0 || strstr(text, "BEGIN ENCRYPTED PRIVATE KEY") == NULL)
        return rc;
    *ret = a->keys.ask != NULL ? a->keys.ask(a->keys.user, path) : NULL;
    return *ret != NULL ? 0
                        : err_set(err, ERR_UNAUTHENTICATED,
                                  "%s: a passphrase is required for the new root CA key", path);
}

static int put_key(const struct authority *a, const char *kind, const struct pki_root *root,
                   struct err *err)
{
    _cleanup_(secret_freep) char *passphrase = NULL, *key = NULL;
    int rc = passphrase_for(a, kind, &passphrase, err);
    if (rc < 0 || (rc = pki_key_pem(root->key, passphrase, &key, err)) < 0)
        return rc;
    return put(a, kind, "next.key", key, FILE_KEY_MODE, err);
}

/* The new root, the one before it, and what goes with them. */
static int make_next(const struct authority *a, enum pki_root_kind kind, msec now, char **ret,
                     struct err *err)
{
    const struct pki_root *old = kind == ROOT_MACHINES ? &a->machines : &a->people;
    _cleanup_(pki_root_done) struct pki_root root = {0};
    _cleanup_(crt_freep) gnutls_x509_crt_t bridge = NULL;
    _cleanup_(buf_done) struct buf document = {0};
    int rc;
    if ((rc = pki_root_create(&a->cluster, kind, PKI_ROOT_DAYS, now, &root, err)) < 0 ||
        (rc = pki_bridge(old, &root, &a->cluster, now, &bridge, err)) < 0)
        return rc;
    _cleanup_(freep) char *new_pem = pki_crt_pem(root.crt), *old_pem = pki_crt_pem(old->crt),
                          *bridge_pem = pki_crt_pem(bridge);
    buf_addf(&document, "%s%s%s", new_pem, old_pem, bridge_pem);
    struct issuers issuers = {.a = a, .root = &root, .now = now, .document = &document};
    if ((kind == ROOT_MACHINES &&
         (rc = authority_each_issued(a, certify_issuer, &issuers, err)) < 0) ||
        (rc = put_key(a, kinds[kind], &root, err)) < 0 ||
        (rc = put(a, kinds[kind], "next.pem", document.data, FILE_PUBLIC_MODE, err)) < 0)
        return rc;
    *ret = buf_take(&document);
    return 0;
}

int authority_replace_roots(struct authority *a, const struct admin_request *by, msec now,
                            struct err *err)
{
    _cleanup_(freep) char *machines = NULL, *people = NULL;
    int rc;
    if (a->overlap)
        return err_set(err, ERR_EXISTS,
                       "%s: the previous root CAs have not been retired yet; run skein cert "
                       "rotate-root --retire first",
                       a->directory);
    if ((rc = authority_roster_free(a, err)) < 0 ||
        (rc = make_next(a, ROOT_MACHINES, now, &machines, err)) < 0 ||
        (rc = make_next(a, ROOT_PEOPLE, now, &people, err)) < 0)
        return rc;
    struct roster_change change = {.machines_document = machines, .people_document = people};
    return authority_roster_change(a, &change, by, now, err);
}

/* ---- people ---- */

struct person {
    gnutls_pubkey_t key; /* owned; NULL: no certificate of his is known */
    bool renewed;
};

struct people {
    const struct authority *a;
    struct anchor *anchor; /* of the new root alone */
    const char *behind;    /* the old root CA's signature on the new one */
    msec now;
    struct person *of; /* as the roster has them */
};

static int look_at_person(void *arg, gnutls_x509_crt_t crt, struct err *err)
{
    const struct people *p = arg;
    const struct roster *roster = p->a->roster;
    char key[HASH_HEX_SIZE];
    struct subject unused;
    struct err why;
    int rc = spki_digest(crt, key, err);
    const struct roster_person *who = rc == 0 ? roster_by_key(roster, key) : NULL;
    if (who == NULL || authority_has_revoked(p->a, crt))
        return rc;
    struct person *person = &p->of[who - roster->people];
    person->renewed = person->renewed || anchor_verify(p->anchor, &crt, 1, p->a->cluster.name,
                                                       USE_PERSON, p->now, &unused, &why) == 0;
    if (person->key == NULL && ((rc = gnutls_pubkey_init(&person->key)) < 0 ||
                                (rc = gnutls_pubkey_import_x509(person->key, crt, 0)) < 0))
        return tls_error(err, rc, "cannot read the key of %s", who->name);
    return 0;
}

static int certify_person(const struct people *p, const char *name, gnutls_pubkey_t key,
                          struct err *err)
{
    const struct authority *a = p->a;
    struct pki_request request = {.use = USE_PERSON, .name = name, .days = PKI_LEAF_DAYS};
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    _cleanup_(freep) char *path = xasprintf("%s/people/%s.pem", a->directory, name);
    int rc = pki_certify(&a->people, &a->cluster, &request, key, p->now, &crt, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *pem = pki_crt_pem(crt), *both = xasprintf("%s%s", pem, p->behind);
    rc = file_write_world_readable(path, both, err);
    return rc < 0 ? rc : authority_record(a->directory, crt, err);
}

int authority_renew_people(const struct authority *a, msec now, json_t **ret, struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *anchor = NULL;
    _cleanup_(freep) char *root = pki_crt_pem(a->people.crt), *behind = NULL;
    _cleanup_json_ json_t *names = json_array();
    int rc;
    if ((rc = anchor_new(root, a->crl, &anchor, err)) < 0 ||
        (rc = authority_behind(a->people.crt, a->people_document, &behind, err)) < 0)
        return rc;
    _cleanup_(freep) struct person *of = xcalloc(a->roster->n_people, sizeof *of);
    struct people people = {.a = a, .anchor = anchor, .behind = behind, .now = now, .of = of};
    rc = authority_each_issued(a, look_at_person, &people, err);
    for (size_t i = 0; i < a->roster->n_people; i++) {
        _cleanup_(pubkey_freep) gnutls_pubkey_t key = of[i].key;
        const char *name = a->roster->people[i].name;
        if (rc < 0 || key == NULL)
            continue;
        if (!of[i].renewed)
            rc = certify_person(&people, name, key, err);
        json_array_append_new(names, json_string(name));
    }
    if (rc == 0)
        *ret = TAKE_PTR(names);
    return rc;
}

/* ---- the old ones go ---- */

int authority_retire_roots(struct authority *a, const struct admin_request *by, msec now,
                           struct err *err)
{
    int rc;
    if (!a->overlap)
        return err_set(err, ERR_NOT_FOUND, "%s: there are no previous root CAs to retire",
                       a->directory);
    _cleanup_(freep) char *machines = pki_crt_pem(a->machines.crt),
                          *people = pki_crt_pem(a->people.crt);
    if ((rc = authority_roster_free(a, err)) < 0 ||
        (rc = put(a, kinds[ROOT_MACHINES], "next.pem", machines, FILE_PUBLIC_MODE, err)) < 0 ||
        (rc = put(a, kinds[ROOT_PEOPLE], "next.pem", people, FILE_PUBLIC_MODE, err)) < 0)
        return rc;
    struct roster_change change = {.machines_document = machines, .people_document = people};
    return authority_roster_change(a, &change, by, now, err);
}
