#include "tls/pki/anchor.h"

#include <pthread.h>

#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/revoked.h"
#include "tls/pki/roots.h"

#define ROOT_MAX 65536
#define CRL_MAX (4 << 20)
#define ROOT_BUCKETS 1 /* of GnuTLS's table: roots of one kind have one name */

/* A list that is due to be replaced still says who is revoked; GnuTLS tells it by these, whatever
 * it is asked to overlook, and by others what is wrong with a signature. */
#define UNTIMELY                                                                                   \
    (unsigned)(GNUTLS_CERT_INVALID | GNUTLS_CERT_REVOCATION_DATA_SUPERSEDED |                      \
               GNUTLS_CERT_REVOCATION_DATA_ISSUED_IN_FUTURE)

struct anchor {
    gnutls_x509_trust_list_t list; /* owned, with the roots and their revocation lists, ... */
    gnutls_x509_crl_t crl;         /* ... of which this is the newest; NULL: none */
    struct chain roots;            /* the list's */
    msec next_update;
    uint64_t crl_number;
    uint8_t made_of[2][HASH_SIZE]; /* digests of its roots' text and of its lists' */
    unsigned others;               /* holders beyond the first; under the lock */
    struct anchor *next;           /* likewise */
};

/* Mesh, audit, this host's trust and the voters' all judge by the same roots. Parsed, these take
 * 35 kB, and more with each revocation; an anchor never changes, so equal ones are one. */
static pthread_mutex_t living_lock = PTHREAD_MUTEX_INITIALIZER;
static struct anchor *living;

static struct anchor *hold_equal(const struct anchor *wanted)
{
    pthread_mutex_lock(&living_lock);
    struct anchor *a = living;
    while (a != NULL && memcmp(a->made_of, wanted->made_of, sizeof a->made_of) != 0)
        a = a->next;
    if (a != NULL)
        a->others++;
    pthread_mutex_unlock(&living_lock);
    return a;
}

static void share(struct anchor *anchor)
{
    pthread_mutex_lock(&living_lock);
    anchor->next = living;
    living = anchor;
    pthread_mutex_unlock(&living_lock);
}

/* True for its last holder. */
static bool let_go(struct anchor *anchor)
{
    pthread_mutex_lock(&living_lock);
    bool last = anchor->others == 0;
    struct anchor **at = &living;
    while (*at != NULL && *at != anchor)
        at = &(*at)->next;
    if (!last)
        anchor->others--;
    else if (*at != NULL)
        *at = anchor->next;
    pthread_mutex_unlock(&living_lock);
    return last;
}

void anchor_free(struct anchor *anchor)
{
    if (anchor == NULL || !let_go(anchor))
        return;
    if (anchor->list != NULL)
        gnutls_x509_trust_list_deinit(anchor->list, 1);
    free(anchor);
}

/* Those of the document that signed themselves; they belong to the list. */
static int add_roots(struct anchor *anchor, const char *pem, struct err *err)
{
    int rc = roots_read(pem, &anchor->roots, err);
    if (rc < 0)
        return rc;
    rc = gnutls_x509_trust_list_add_cas(anchor->list, anchor->roots.crts, anchor->roots.n, 0);
    if (rc < (int)anchor->roots.n) {
        chain_done(&anchor->roots);
        return tls_error(err, rc, "cannot load the root CA certificate");
    }
    return 0;
}

/* Roots of one kind have one name: which of them signed, the number of its key says. */
static bool is_of_root(gnutls_x509_crl_t crl, gnutls_x509_crt_t root)
{
    uint8_t signer[64], own[64];
    size_t signer_len = sizeof signer, own_len = sizeof own;
    if (gnutls_x509_crl_check_issuer(crl, root) == 0)
        return false;
    return gnutls_x509_crl_get_authority_key_id(crl, signer, &signer_len, NULL) < 0 ||
           gnutls_x509_crt_get_subject_key_id(root, own, &own_len, NULL) < 0 ||
           (signer_len == own_len && memcmp(signer, own, own_len) == 0);
}

/* NULL: of none. */
static gnutls_x509_crt_t root_of(gnutls_x509_crl_t crl, const struct chain *roots)
{
    for (unsigned i = 0; i < roots->n; i++)
        if (is_of_root(crl, roots->crts[i]))
            return roots->crts[i];
    return NULL;
}

/* The list now owns the crl when *added. */
static int add_crl(struct anchor *anchor, gnutls_x509_crl_t crl, gnutls_x509_crt_t root,
                   bool *added, struct err *err)
{
    unsigned status = 0;
    int rc = gnutls_x509_crl_verify(crl, &root, 1, 0, &status);
    if (rc < 0 || (status & ~UNTIMELY) != 0)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the revocation list is not signed by its root CA");
    time_t next = gnutls_x509_crl_get_next_update(crl);
    if (next != (time_t)-1)
        anchor->next_update = (msec)next * 1000;
    bool newest = anchor->crl == NULL || crl_number(crl) >= anchor->crl_number;
    anchor->crl_number = MAX(anchor->crl_number, crl_number(crl));
    if ((rc = gnutls_x509_trust_list_add_crls(anchor->list, &crl, 1, 0, 0)) < 0)
        return tls_error(err, rc, "cannot load the revocation list");
    if (newest)
        anchor->crl = crl;
    *added = true;
    return 0;
}

static int add_crls(struct anchor *anchor, const char *pem, struct err *err)
{
    gnutls_datum_t in = datum_text(pem);
    gnutls_x509_crl_t *lists;
    unsigned n;
    int rc = gnutls_x509_crl_list_import2(&lists, &n, &in, GNUTLS_X509_FMT_PEM, 0);
    if (rc < 0)
        return tls_error(err, rc, "cannot read the revocation list");
    rc = 0;
    for (unsigned i = 0; i < n; i++) {
        bool added = false;
        gnutls_x509_crt_t root = root_of(lists[i], &anchor->roots);
        if (rc == 0 && root != NULL)
            rc = add_crl(anchor, lists[i], root, &added, err);
        if (!added)
            gnutls_x509_crl_deinit(lists[i]);
    }
    gnutls_free(lists);
    return rc;
}

int anchor_new(const char *roots, const char *crls, struct anchor **ret, struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *anchor = xcalloc(1, sizeof *anchor);
    hash_sha256(roots, strlen(roots), anchor->made_of[0]);
    if (crls != NULL)
        hash_sha256(crls, strlen(crls), anchor->made_of[1]);
    struct anchor *equal = hold_equal(anchor);
    if (equal != NULL) {
        *ret = equal;
        return 0;
    }
    anchor->next_update = QUANTITY_UNKNOWN;
    int rc = gnutls_x509_trust_list_init(&anchor->list, ROOT_BUCKETS);
    if (rc < 0)
        return tls_error(err, rc, "cannot create the trust list");
    if ((rc = add_roots(anchor, roots, err)) < 0)
        return rc;
    if (crls != NULL && (rc = add_crls(anchor, crls, err)) < 0)
        return rc;
    share(anchor);
    *ret = TAKE_PTR(anchor);
    return 0;
}

int anchor_load(const char *root_path, const char *crl_path, struct anchor **ret, struct err *err)
{
    _cleanup_(freep) char *root = NULL, *crl = NULL;
    int rc;
    if ((rc = file_read(root_path, ROOT_MAX, &root, NULL, err)) < 0 ||
        (crl_path != NULL && (rc = file_read(crl_path, CRL_MAX, &crl, NULL, err)) < 0))
        return rc;
    rc = anchor_new(root, crl, ret, err);
    return rc < 0 ? err_wrap(err, "%s", root_path) : 0;
}

bool anchor_is_root(const struct anchor *anchor, gnutls_x509_crt_t crt)
{
    return gnutls_x509_crt_equals(anchor->roots.crts[0], crt) != 0;
}

uint64_t anchor_crl_number(const struct anchor *anchor)
{
    return anchor->crl_number;
}

bool anchor_crl_follows(const struct anchor *next, const struct anchor *previous)
{
    if (next->crl_number < previous->crl_number)
        return false;
    _cleanup_json_ json_t *missing = crl_entries(previous->crl), *kept = crl_entries(next->crl);
    JSON_EACH_MEMBER (serial, unused, kept)
        json_object_del(missing, serial);
    return json_object_size(missing) == 0;
}

msec anchor_crl_next_update(const struct anchor *anchor)
{
    return anchor->next_update;
}

int spki_digest(gnutls_x509_crt_t crt, char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    _cleanup_(datum_done) gnutls_datum_t der = {0};
    int rc;
    if ((rc = gnutls_pubkey_init(&key)) < 0 || (rc = gnutls_pubkey_import_x509(key, crt, 0)) < 0 ||
        (rc = gnutls_pubkey_export2(key, GNUTLS_X509_FMT_DER, &der)) < 0)
        return tls_error(err, rc, "cannot read the public key");
    hash_sha256_hex(der.data, der.size, ret);
    return 0;
}

/* Exactly one URI: with two, what reads the first and what reads the last would differ. */
static int read_uri(gnutls_x509_crt_t crt, char ret[URI_SIZE], struct err *err)
{
    bool found = false;
    for (unsigned i = 0;; i++) {
        char name[512];
        size_t len = sizeof name;
        int type = gnutls_x509_crt_get_subject_alt_name(crt, i, name, &len, NULL);
        if (type == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
            break;
        if (type < 0)
            return tls_error(err, type,
                             "cannot read subject alternative name %u of the certificate", i);
        if (type != GNUTLS_SAN_URI)
            continue;
        if (found)
            return err_set(err, ERR_UNAUTHENTICATED, "certificate has more than one URI");
        if (len >= URI_SIZE || memchr(name, '\0', len) != NULL)
            return err_set(err, ERR_UNAUTHENTICATED, "certificate has a malformed URI");
        memcpy(ret, name, len);
        ret[len] = '\0';
        found = true;
    }
    return found ? 0 : err_set(err, ERR_UNAUTHENTICATED, "certificate has no URI");
}

msec anchor_person_revoked_at(const struct anchor *anchor, const char *name)
{
    return revoked_by(anchor->crl, USE_PERSON, name);
}

int subject_read(gnutls_x509_crt_t crt, const char *cluster, struct subject *ret, struct err *err)
{
    struct subject s = {0};
    char uri[URI_SIZE];
    int rc;
    if ((rc = read_uri(crt, uri, err)) < 0 ||
        (rc = uri_parse(uri, cluster, &s.use, s.name, err)) < 0 ||
        (rc = spki_digest(crt, s.key, err)) < 0)
        return rc;
    s.not_before = (msec)gnutls_x509_crt_get_activation_time(crt) * 1000;
    s.not_after = (msec)gnutls_x509_crt_get_expiration_time(crt) * 1000;
    *ret = s;
    return 0;
}

static int check_time(gnutls_x509_crt_t crt, msec now, struct err *err)
{
    msec from = (msec)gnutls_x509_crt_get_activation_time(crt) * 1000;
    msec to = (msec)gnutls_x509_crt_get_expiration_time(crt) * 1000;
    if (now < from)
        return err_set(err, ERR_EXPIRED,
                       "certificate is not valid before %s; check this host's clock",
                       TIME_TEXT(from));
    if (now >= to)
        return err_set(err, ERR_EXPIRED, "certificate expired at %s", TIME_TEXT(to));
    return 0;
}

static int check_usage(gnutls_x509_crt_t crt, enum identity_use use, struct err *err)
{
    unsigned usage = 0;
    if (gnutls_x509_crt_get_basic_constraints(crt, NULL, NULL, NULL) > 0)
        return err_set(err, ERR_DENIED,
                       "expected a certificate of type %s, but got a CA certificate",
                       use_name(use));
    if (gnutls_x509_crt_get_key_usage(crt, &usage, NULL) < 0 ||
        (usage & GNUTLS_KEY_DIGITAL_SIGNATURE) == 0)
        return err_set(err, ERR_DENIED, "the certificate's key usage does not allow signing");
    if (!gnutls_x509_crt_check_key_purpose(crt, GNUTLS_KP_TLS_WWW_CLIENT, 0) ||
        (use != USE_PERSON && !gnutls_x509_crt_check_key_purpose(crt, GNUTLS_KP_TLS_WWW_SERVER, 0)))
        return err_set(err, ERR_DENIED, "the certificate's key purpose does not match type %s",
                       use_name(use));
    return 0;
}

/* GnuTLS looks for a certificate in the list of who signed it. The newest root's list is for all
 * below it and below the roots before it: serial numbers are of 80 random bits, whoever gave them.
 */
msec anchor_revoked_at(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n)
{
    msec first = INT64_MAX;
    for (unsigned i = 0; anchor->crl != NULL && i < n; i++)
        first = MIN(first, crl_when(anchor->crl, chain[i]));
    return first;
}

static int check_chain(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n,
                       msec now, struct err *err)
{
    unsigned status = 0;
    int rc = gnutls_x509_trust_list_verify_crt2(
        anchor->list, (gnutls_x509_crt_t *)(uintptr_t)chain, n, NULL, 0,
        GNUTLS_VERIFY_DISABLE_TIME_CHECKS | GNUTLS_VERIFY_DO_NOT_ALLOW_SAME, &status, NULL);
    if (rc < 0)
        return tls_error(err, rc, "certificate");
    if ((status & GNUTLS_CERT_REVOKED) != 0 || anchor_revoked_at(anchor, chain, n) != INT64_MAX)
        return err_set(err, ERR_DENIED, "certificate revoked");
    if (status != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "certificate not signed by the cluster's root CA");
    for (unsigned i = 0; i < n; i++)
        if ((rc = check_time(chain[i], now, err)) < 0)
            return rc;
    return 0;
}

int anchor_verify(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n,
                  const char *cluster, enum identity_use use, msec now, struct subject *ret,
                  struct err *err)
{
    if (n == 0)
        return err_set(err, ERR_UNAUTHENTICATED, "no certificate");
    struct subject s;
    int rc;
    if ((rc = check_chain(anchor, chain, n, now, err)) < 0 ||
        (rc = subject_read(chain[0], cluster, &s, err)) < 0)
        return rc;
    if (s.use != use)
        return err_set(err, ERR_DENIED,
                       "got the %s certificate of %s, but expected a certificate of type %s",
                       use_name(s.use), s.name, use_name(use));
    if ((rc = check_usage(chain[0], use, err)) < 0)
        return rc;
    *ret = s;
    return 0;
}

/* The old root's word for one that is believed itself is no more than that. */
static bool is_of_known_key(const struct anchor *anchor, gnutls_x509_crt_t crt)
{
    char own[HASH_HEX_SIZE], root[HASH_HEX_SIZE];
    struct err err;
    for (unsigned i = 0; i < anchor->roots.n; i++)
        if (spki_digest(crt, own, &err) == 0 &&
            spki_digest(anchor->roots.crts[i], root, &err) == 0 && strcmp(own, root) == 0)
            return true;
    return false;
}

int anchor_verify_issuer(const struct anchor *anchor, const gnutls_x509_crt_t *chain, unsigned n,
                         msec now, struct err *err)
{
    for (unsigned i = 0; i < n; i++) {
        int rc = i > 0 && is_of_known_key(anchor, chain[i])
                     ? 0
                     : check_chain(anchor, chain + i, n - i, now, err);
        if (rc < 0)
            return rc;
        if (gnutls_x509_crt_get_basic_constraints(chain[i], NULL, NULL, NULL) <= 0)
            return err_set(err, ERR_DENIED, "the certificate is not a CA certificate");
    }
    return n > 0 ? 0 : err_set(err, ERR_UNAUTHENTICATED, "no certificate");
}
