#include "agent/io/certificates/trust_store.h"

#include <stdio.h>

#include "agent/core/fleet/view.h"
#include "proto/trust_digest.h"
#include "tls/pki/anchor.h"
#include "tls/pki/file.h"
#include "tls/signed/envelope.h"
#include "tls/signed/roster.h"
#include "tls/signed/seal.h"
#include "tls/signed/succession.h"
#include "tls/signed/voucher.h"

#define PEM_MAX (64 << 10)
#define CRL_MAX (1 << 20)

/* The root CAs and the roster against which signed commands are verified. */
struct court {
    uint64_t number; /* unique in this process */
    struct cluster cluster;
    char *machines_pem, *people_pem, *crl, *text; /* owned; text: of the roster */
    struct anchor *machines, *people;             /* owned */
    struct roster *roster;                        /* owned */
    struct trust_roots roots;
};

/* The object behind trust.arg. In a store from follow(), only `own` and `trust` are set. */
struct trust_store {
    char *directory;
    struct cluster cluster;
    struct court *own;  /* of this host's files */
    json_t *withdrawn;  /* owned; see trust_withdrawn() */
    struct trust trust; /* over own: stays where it is when own is replaced */
    int (*keep)(const struct trust_roots *roots, struct err *err); /* NULL: write files directly */
};

_Static_assert((int)ROLE_VIEWER == (int)TRUST_VIEWER && (int)ROLE_OPERATOR == (int)TRUST_OPERATOR &&
                   (int)ROLE_APPROVER == (int)TRUST_APPROVER && (int)ROLE_ADMIN == (int)TRUST_ADMIN,
               "roles are the same bits in tls and in the cores");

/* ---- courts ---- */

static void court_free(struct court *c)
{
    if (c == NULL)
        return;
    anchor_free(c->machines);
    anchor_free(c->people);
    roster_free(c->roster);
    free(c->machines_pem);
    free(c->people_pem);
    free(c->crl);
    free(c->text);
    free(c);
}
DEFINE_CLEANUP(struct court, court_free)

static int check_follows(const struct court *c, const struct court *previous, struct err *err)
{
    if (anchor_crl_number(c->people) < anchor_crl_number(previous->people) ||
        anchor_crl_number(c->machines) < anchor_crl_number(previous->machines))
        return err_set(err, ERR_STALE,
                       "root CA update: the revocation list is older than the current one");
    return 0;
}

static bool names_own_roots(const struct court *c)
{
    return roster_names_roots(c->roster, c->machines_pem, c->people_pem);
}

/* Other roots come with a roster that names them, and that the admins of before signed as people of
 * the root of before: a new root speaks for nobody who brings it. */
static int check_roots(const struct court *c, const struct court *previous, msec at,
                       struct err *err)
{
    _cleanup_(roster_freep) struct roster *checked = NULL;
    if (!names_own_roots(c))
        return err_set(err, ERR_DENIED,
                       "root CA update: the root CAs differ from those listed in the roster");
    if (strcmp(c->people_pem, previous->people_pem) == 0 &&
        strcmp(c->machines_pem, previous->machines_pem) == 0)
        return 0;
    if (c->roster->machines_root[0] == '\0')
        return err_set(err, ERR_DENIED,
                       "root CA update: the root CAs differ from the current ones, and are not "
                       "listed in the roster");
    if (strcmp(previous->text, c->text) == 0) /* what was cut short is made whole */
        return 0;
    return roster_verify(c->text, strlen(c->text), previous->people, &c->cluster, previous->roster,
                         at, &checked, err);
}

/* The roster in force once more, or one that follows it. */
static int take_roster(struct court *c, const struct court *previous, msec at, struct err *err)
{
    bool same = previous != NULL && strcmp(previous->text, c->text) == 0;
    const struct roster *follows = previous != NULL && !same ? previous->roster : NULL;
    int rc = roster_verify(c->text, strlen(c->text), c->people, &c->cluster, follows, at,
                           &c->roster, err);
    return rc < 0 || previous == NULL ? rc : check_roots(c, previous, at, err);
}

static int court_new(const struct cluster *cluster, const struct trust_roots *roots,
                     const struct court *previous, msec at, struct court **ret, struct err *err)
{
    static _Atomic uint64_t n_courts;
    _cleanup_(court_freep) struct court *c = xcalloc(1, sizeof *c);
    c->number = ++n_courts;
    c->cluster = *cluster;
    c->machines_pem = xstrdup(roots->machines);
    c->people_pem = xstrdup(roots->people);
    c->crl = xstrdup(roots->crl);
    c->text = xstrdup(roots->roster);
    int rc;
    if ((rc = anchor_new(c->machines_pem, c->crl, &c->machines, err)) < 0 ||
        (rc = anchor_new(c->people_pem, c->crl, &c->people, err)) < 0 ||
        (previous != NULL && (rc = check_follows(c, previous, err)) < 0) ||
        (rc = take_roster(c, previous, at, err)) < 0)
        return rc;
    c->roots = (struct trust_roots){
        .machines = c->machines_pem,
        .people = c->people_pem,
        .crl = c->crl,
        .roster = c->text,
        .revocations = anchor_crl_number(c->machines) + anchor_crl_number(c->people),
        .roster_version = c->roster->version,
        .digest = trust_digest(c->text, c->crl),
    };
    *ret = TAKE_PTR(c);
    return 0;
}

/* ---- as agent/core/base/trust.h ---- */

static const struct court *court_of(const struct trust *trust)
{
    return ((const struct trust_store *)trust->arg)->own;
}

static int verify(void *arg, const uint8_t *bytes, size_t len, msec wall, struct trust_command *ret,
                  struct err *err)
{
    const struct court *c = ((const struct trust_store *)arg)->own;

    static _Thread_local struct {
        uint64_t court;
        struct envelope_memory memory;
    } last;
    struct envelope e = {0};
    if (last.court != c->number) {
        last.court = c->number;
        last.memory = (struct envelope_memory){0};
    }
    int rc = envelope_verify_with_memory((const char *)bytes, len, c->roster, c->people,
                                         &c->cluster, wall, &last.memory, &e, err);
    if (rc < 0)
        return rc;
    *ret = (struct trust_command){
        .roles = e.roles,
        .issued_at = e.issued_at,
        .expires_at = e.expires_at,
        .command = TAKE_PTR(e.command),
    };
    snprintf(ret->person, sizeof ret->person, "%s", e.person);
    snprintf(ret->key, sizeof ret->key, "%s", e.key);
    snprintf(ret->nonce, sizeof ret->nonce, "%s", e.nonce);
    snprintf(ret->digest, sizeof ret->digest, "%s", e.digest);
    envelope_done(&e);
    return 0;
}

static const struct trust_roots *get_roots(const struct trust *trust)
{
    return &court_of(trust)->roots;
}

static const struct gate_rules *get_gates(const struct trust *trust)
{
    return court_of(trust)->roster->gates;
}

static int verify_host(const struct trust *trust, const char *host, const uint8_t digest[HASH_SIZE],
                       const char *document, size_t len, msec wall, struct err *err)
{
    const struct court *c = court_of(trust);
    return voucher_verify(document, len, digest, host, c->machines, &c->cluster, wall, err);
}

static void drop(struct trust *trust)
{
    trust_close(trust->arg);
}

static int follow(void *arg, const struct trust_roots *roots, const struct trust *previous, msec at,
                  struct trust **ret, struct err *err)
{
    const struct trust_store *store = arg;
    struct court *c;
    int rc = court_new(&store->cluster, roots, previous != NULL ? court_of(previous) : NULL, at, &c,
                       err);
    if (rc < 0)
        return rc;
    struct trust_store *agreed = xcalloc(1, sizeof *agreed);
    agreed->own = c;
    agreed->trust = (struct trust){.arg = agreed,
                                   .verify = verify,
                                   .roots = get_roots,
                                   .gates = get_gates,
                                   .signer = store->trust.signer,
                                   .verify_host = verify_host};
    *ret = &agreed->trust;
    return 0;
}

static int check_crl_successor(const struct court *current, const struct trust_roots *next,
                               struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *machines = NULL;
    _cleanup_(anchor_freep) struct anchor *people = NULL;
    if (strcmp(current->crl, next->crl) == 0)
        return 0;
    if (anchor_new(next->machines, next->crl, &machines, err) < 0 ||
        anchor_new(next->people, next->crl, &people, err) < 0)
        return -(int)err->code;
    bool is_newer =
        anchor_crl_number(machines) + anchor_crl_number(people) > current->roots.revocations;
    if (is_newer && anchor_crl_follows(machines, current->machines) &&
        anchor_crl_follows(people, current->people))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "the revocation list was not derived from the cluster's, so it comes from an "
                   "outdated copy of the identity directory; merge both lists with skein cert "
                   "renew-crl (0.7.0 or later), or copy crl.pem from /etc/pki/skein on a host and "
                   "repeat the revocation");
}

static int check_successor(const struct trust *own, const struct trust *current,
                           const struct trust_roots *next, const json_t *ancestors, struct err *err)
{
    const struct trust_store *store = own->arg;
    const struct court *c = court_of(current);
    _cleanup_(roster_freep) struct roster *roster = NULL;
    if (roster_peek(next->roster, strlen(next->roster), &roster, err) < 0 ||
        succession_check(c->roster, roster, ancestors, store->withdrawn, err) < 0)
        return -(int)err->code;
    return check_crl_successor(c, next, err);
}

static bool own_signer(const struct trust *trust, struct trust_signer *ret)
{
    const struct roster *roster = court_of(trust)->roster;
    const struct subject *s = &roster->signer;
    const struct roster_person *person = roster_by_name(roster, s->name);
    *ret = (struct trust_signer){s->name, s->not_before, s->not_after};
    return person != NULL && (person->roles & ROLE_ADMIN) != 0;
}

/* ---- this host's files ---- */

/* The key is read for each signature, so that a renewed certificate is used immediately. */
static int sign_as_host(const struct trust *trust, const char *host,
                        const uint8_t digest[HASH_SIZE], msec wall, char **ret, struct err *err)
{
    const struct trust_store *store = trust->arg;
    _cleanup_(freep) char *crt = xasprintf("%s/host.pem", store->directory);
    _cleanup_(freep) char *key = xasprintf("%s/host.key", store->directory);
    _cleanup_(identity_freep) struct identity *identity = NULL;
    int rc = identity_load(crt, key, NULL, NULL, &identity, err);
    return rc < 0 ? rc : voucher_sign(digest, &store->cluster, host, identity, wall, ret, err);
}

/* Saves the root CAs, the CRL and the roster, so that they survive a restart. The root CAs are
 * written first, because the other files cannot be verified without them. */
static int keep_all(const struct trust_store *store, const struct court *c, struct err *err)
{
    int rc;
    if (store->keep != NULL)
        return store->keep(&c->roots, err);
    if ((rc = file_write_world_readable_in_dir(store->directory, "machines.pem", c->machines_pem,
                                               err)) < 0 ||
        (rc = file_write_world_readable_in_dir(store->directory, "people.pem", c->people_pem,
                                               err)) < 0 ||
        (rc = file_write_world_readable_in_dir(store->directory, "crl.pem", c->crl, err)) < 0)
        return rc;
    return file_write_world_readable_in_dir(store->directory, "roster.json", c->text, err);
}

/* Takes c. */
static void replace_own(struct trust_store *store, struct court *c)
{
    if (store->own != NULL)
        succession_record(store->withdrawn, store->own->roster, c->roster);
    court_free(store->own);
    store->own = c;
}

static int verify_new_roster(const struct court *c, const struct court *own, msec wall,
                             struct err *err)
{
    _cleanup_(roster_freep) struct roster *checked = NULL;
    if (!names_own_roots(c))
        return err_set(err, ERR_CONFLICT,
                       "the roster lists different root CAs; install the matching machines.pem and "
                       "people.pem");
    return roster_verify(c->text, strlen(c->text), c->people, &c->cluster, own->roster, wall,
                         &checked, err);
}

int trust_reload(struct trust_store *store, msec wall, struct err *err)
{
    _cleanup_(freep) char *machines = NULL, *people = NULL, *crl = NULL, *roster = NULL;
    _cleanup_(court_freep) struct court *c = NULL;
    int rc;
    if ((rc = file_read_in_dir(store->directory, "machines.pem", PEM_MAX, &machines, err)) < 0 ||
        (rc = file_read_in_dir(store->directory, "people.pem", PEM_MAX, &people, err)) < 0 ||
        (rc = file_read_in_dir(store->directory, "crl.pem", CRL_MAX, &crl, err)) < 0 ||
        (rc = file_read_in_dir(store->directory, "roster.json", ROSTER_MAX, &roster, err)) < 0)
        return rc;
    const struct trust_roots roots = {
        .machines = machines, .people = people, .crl = crl, .roster = roster};
    if (court_new(&store->cluster, &roots, NULL, wall, &c, err) < 0)
        return err_wrap(err, "%s", store->directory);
    const struct court *own = store->own;
    if (own != NULL && check_successor(&store->trust, &store->trust, &roots, NULL, err) < 0) {
        /* The files would otherwise take effect at the next start. */
        struct err ignored;
        if (store->keep == NULL)
            keep_all(store, own, &ignored);
        return err_wrap(err, "%s", store->directory);
    }
    if (own != NULL && strcmp(own->text, c->text) != 0 && verify_new_roster(c, own, wall, err) < 0)
        return err_wrap(err, "%s/roster.json", store->directory);
    replace_own(store, TAKE_PTR(c));
    return 0;
}

/* Of what this host and another hold, the newer; roots go with the roster that names them. */
static struct trust_roots newest(const struct court *own, const struct court *theirs)
{
    struct trust_roots next = own->roots;
    bool newer = theirs->roots.roster_version > own->roots.roster_version;
    if (theirs->roots.revocations > own->roots.revocations)
        next.crl = theirs->crl;
    if (newer)
        next.roster = theirs->text;
    /* The same roster, too: files of which not all were written before an end. */
    if (newer || (strcmp(own->text, theirs->text) == 0 && !names_own_roots(own))) {
        next.machines = theirs->machines_pem;
        next.people = theirs->people_pem;
    }
    return next;
}

static bool holds(const struct court *own, const struct trust_roots *told)
{
    if (strcmp(told->crl, own->crl) != 0 || strcmp(told->roster, own->text) != 0)
        return false;
    return strcmp(told->machines, own->machines_pem) == 0 &&
           strcmp(told->people, own->people_pem) == 0;
}

int trust_check_adoption(const struct trust_store *store, const struct trust_roots *told, msec wall,
                         struct err *err)
{
    _cleanup_(court_freep) struct court *theirs = NULL;
    if (holds(store->own, told))
        return 0;
    if (court_new(&store->cluster, told, NULL, wall, &theirs, err) < 0)
        return -(int)err->code;
    const struct trust_roots next = newest(store->own, theirs);
    return check_successor(&store->trust, &store->trust, &next, NULL, err);
}

json_t *trust_withdrawn(const struct trust_store *store)
{
    return store->withdrawn;
}

int trust_adopt(struct trust_store *store, const struct trust_roots *told, msec wall,
                bool *ret_changed, struct err *err)
{
    const struct court *own = store->own;
    _cleanup_(court_freep) struct court *theirs = NULL, *c = NULL;
    *ret_changed = false;
    if (holds(own, told))
        return 0;
    int rc = court_new(&store->cluster, told, NULL, wall, &theirs, err); /* for its numbers */
    if (rc < 0)
        return rc;
    struct trust_roots next = newest(own, theirs);
    if (next.crl == own->crl && next.roster == own->text && next.machines == own->machines_pem)
        return 0;
    if ((rc = court_new(&store->cluster, &next, own, wall, &c, err)) < 0 ||
        (rc = keep_all(store, c, err)) < 0)
        return rc;
    replace_own(store, TAKE_PTR(c));
    *ret_changed = true;
    return 0;
}

int trust_open(const char *directory, msec wall, struct trust_store **ret, struct err *err)
{
    struct trust_store *store = xcalloc(1, sizeof *store);
    _cleanup_(freep) char *cluster = xasprintf("%s/cluster.json", directory);
    store->directory = xstrdup(directory);
    store->withdrawn = json_object();
    store->trust = (struct trust){.arg = store,
                                  .verify = verify,
                                  .follow = follow,
                                  .check_successor = check_successor,
                                  .drop = drop,
                                  .roots = get_roots,
                                  .gates = get_gates,
                                  .signer = own_signer,
                                  .sign_as_host = sign_as_host,
                                  .verify_host = verify_host};
    int rc = cluster_load(cluster, &store->cluster, err);
    if (rc >= 0)
        rc = trust_reload(store, wall, err);
    if (rc < 0) {
        trust_close(store);
        return rc;
    }
    *ret = store;
    return 0;
}

void trust_set_save_callback(struct trust_store *store,
                             int (*keeper)(const struct trust_roots *roots, struct err *err))
{
    store->keep = keeper;
}

int trust_open_address_seal(const struct trust_store *store, const char *seal, const char *host,
                            msec wall, char **ret, struct err *err)
{
    return seal_open_address(seal, host, store->own->machines, &store->cluster, wall, ret, err);
}

int trust_verify_vm_definition_signature(const struct trust_store *store,
                                         const Skein__VmDefinition *definition, msec wall,
                                         struct err *err)
{
    return seal_verify_definition(definition, store->own->machines, &store->cluster, wall, err);
}

int trust_guest(const struct trust_store *store, void *session, msec wall, struct api_client *ret,
                struct err *err)
{
    const struct court *c = store->own;
    _cleanup_(chain_done) struct chain chain = {0};
    struct subject subject;
    const struct roster_person *person;
    int rc;
    if ((rc = chain_of_peer(session, &chain, err)) < 0 ||
        (rc = anchor_verify(c->people, chain.crts, chain.n, store->cluster.name, USE_PERSON, wall,
                            &subject, err)) < 0 ||
        (rc = roster_admit(c->roster, &subject, &person, err)) < 0)
        return rc;
    *ret = (struct api_client){.not_before = subject.not_before, .not_after = subject.not_after};
    snprintf(ret->name, sizeof ret->name, "%s", person->name);
    return 0;
}

const struct roster *trust_roster(const struct trust_store *store)
{
    return store->own->roster;
}

int trust_passkey(const struct trust_store *store, const json_t *assertion,
                  const uint8_t challenge[HASH_SIZE], char ret_name[NAME_SIZE], struct err *err)
{
    const struct court *c = store->own;
    const struct roster_person *person;
    char key[HASH_HEX_SIZE];
    int rc = roster_judge_passkey(c->roster, c->people, assertion, challenge, &person, key, err);
    if (rc == 0)
        snprintf(ret_name, NAME_SIZE, "%s", person->name);
    return rc;
}

int trust_member(const struct trust_store *store, const struct chain *chain, enum identity_use use,
                 msec wall, struct subject *ret, struct err *err)
{
    return anchor_verify(store->own->machines, chain->crts, chain->n, store->cluster.name, use,
                         wall, ret, err);
}

int trust_issuer(const struct trust_store *store, const struct chain *issuer, msec wall,
                 struct err *err)
{
    return anchor_verify_issuer(store->own->machines, issuer->crts, issuer->n, wall, err);
}

void trust_close(struct trust_store *store)
{
    if (store == NULL)
        return;
    court_free(store->own);
    json_decref(store->withdrawn);
    free(store->directory);
    free(store);
}

const struct trust *trust_of(const struct trust_store *store)
{
    return &store->trust;
}

const struct cluster *trust_cluster(const struct trust_store *store)
{
    return &store->cluster;
}
