#include "tls/authority/authority.h"

#include <dirent.h>
#include <errno.h>
#include <gnutls/crypto.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "tls/authority/authority_priv.h"
#include "tls/authority/lineage.h"
#include "tls/pki/anchor.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/layout.h"
#include "tls/pki/roots.h"

/* Agents replace a list as soon as a newer one is published, so an earlier expiry would only stop
 * migrations until somebody fetches the offline root keys. */
#define CRL_DAYS PKI_ROOT_DAYS
#define CRL_MAX (4 << 20)
#define ROOTS_MAX (64 << 10)

int authority_record(const char *directory, gnutls_x509_crt_t crt, struct err *err)
{
    char serial[SERIAL_SIZE];
    pki_serial(crt, serial);
    _cleanup_(freep) char *name = xasprintf("issued/%s.pem", serial);
    _cleanup_(freep) char *pem = pki_crt_pem(crt);
    return file_write_world_readable_in_dir(directory, name, pem, err);
}

/* NAME.pem, with what stands behind it, and NAME.key in directory. */
static int put_person(const char *directory, const char *name, const struct pki_pair *pair,
                      const char *behind, const char *passphrase, struct err *err)
{
    _cleanup_(freep) char *crt = xasprintf("%s.pem", name), *key = xasprintf("%s.key", name);
    _cleanup_(freep) char *own = pki_crt_pem(pair->crt), *both = xasprintf("%s%s", own, behind);
    int rc = pair->key == NULL ? 0
                               : pki_key_save(directory, key, pair->key, passphrase, FILE_KEY_MODE,
                                              FILE_ANY_GROUP, err);
    return rc < 0 ? rc : file_write_world_readable_in_dir(directory, crt, both, err);
}

/* Both roots' lists in one file, as all that read lists take it. */
static int sign_crl(const struct pki_root *machines, const struct pki_root *people,
                    const char *previous, gnutls_x509_crt_t revoke, bool revoke_person, msec now,
                    char **ret, struct err *err)
{
    _cleanup_(freep) char *a = NULL, *b = NULL;
    int rc;
    if ((rc = pki_crl(machines, previous, revoke_person ? NULL : revoke, CRL_DAYS, now, &a, err)) <
            0 ||
        (rc = pki_crl(people, previous, revoke_person ? revoke : NULL, CRL_DAYS, now, &b, err)) < 0)
        return rc;
    *ret = xasprintf("%s%s", a, b);
    return 0;
}

static char *ask_given(void *user, const char *path _unused_)
{
    return user != NULL ? xstrdup(user) : NULL;
}

static int first_roster(const char *directory, const struct cluster *cluster, const char *admin,
                        const char *passphrase, bool one_person, msec now, struct err *err)
{
    _cleanup_(identity_freep) struct identity *id = NULL;
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *gates = one_person ? roster_one_person(NULL, true) : NULL;
    int rc =
        authority_load_admin(directory, admin, ask_given, (void *)(uintptr_t)passphrase, &id, err);
    if (rc < 0)
        return rc;
    struct roster_person first = {.roles = ROLE_ADMIN};
    snprintf(first.name, sizeof first.name, "%s", admin);
    snprintf(first.key, sizeof first.key, "%s", identity_key(id));
    struct roster roster = {.version = 1, .threshold = 1, .issued_at = now, .gates_json = gates};
    memcpy(roster.cluster, cluster->uuid, sizeof roster.cluster);
    roster.people = &first;
    roster.n_people = 1;
    if ((rc = roster_sign(&roster, id, &text, err)) < 0)
        return rc;
    return file_write_world_readable_in_dir(directory, "roster.json", text, err);
}

static int create_admin(const char *directory, const struct cluster *cluster,
                        const struct pki_root *people, const char *admin, const char *passphrase,
                        msec now, struct err *err)
{
    _cleanup_(pki_pair_done) struct pki_pair pair = {0};
    _cleanup_(freep) char *home = xasprintf("%s/people", directory);
    struct pki_request request = {.use = USE_PERSON, .name = admin, .days = PKI_LEAF_DAYS};
    int rc;
    if ((rc = file_make_directory(home, 0700, err)) < 0 ||
        (rc = pki_issue(people, cluster, &request, now, &pair, err)) < 0 ||
        (rc = put_person(home, admin, &pair, "", passphrase, err)) < 0)
        return rc;
    return authority_record(directory, pair.crt, err);
}

static int check_unused(const char *directory, struct err *err)
{
    static const char *const names[] = {"machines.pem", "machines.key", "people.pem",
                                        "people.key",   "crl.pem",      "cluster.json",
                                        "roster.json",  "people",       "issued"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, names[i]);
        if (file_exists(path))
            return err_set(err, ERR_EXISTS, "%s already exists; nothing was changed", path);
    }
    return 0;
}

static int check_custody(const struct authority_custody *roots, struct err *err)
{
    static const char *const names[] = {"machines.key", "people.key"};
    for (size_t i = 0; roots->directory != NULL && i < ARRAY_SIZE(names); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", roots->directory, names[i]);
        if (file_exists(path))
            return err_set(err, ERR_EXISTS, "%s already exists; nothing was changed", path);
    }
    return roots->directory != NULL ? file_make_directory(roots->directory, 0700, err) : 0;
}

int authority_create(const char *directory, const struct cluster *cluster, const char *admin,
                     const char *passphrase, const struct authority_custody *roots, msec now,
                     struct err *err)
{
    _cleanup_(pki_root_done) struct pki_root machines = {0};
    _cleanup_(pki_root_done) struct pki_root people = {0};
    _cleanup_(freep) char *issued = xasprintf("%s/issued", directory);
    _cleanup_(freep) char *path = xasprintf("%s/cluster.json", directory), *crl = NULL;
    int rc;
    if ((rc = name_check("person", admin, err)) < 0 || (rc = check_unused(directory, err)) < 0 ||
        (rc = check_custody(roots, err)) < 0 ||
        (rc = file_make_directory(directory, 0700, err)) < 0 ||
        (rc = file_make_directory(issued, 0700, err)) < 0 ||
        (rc = pki_root_create(cluster, ROOT_MACHINES, PKI_ROOT_DAYS, now, &machines, err)) < 0 ||
        (rc = pki_root_create(cluster, ROOT_PEOPLE, PKI_ROOT_DAYS, now, &people, err)) < 0 ||
        (rc = pki_root_save(directory, roots->directory, &machines, roots->passphrase, err)) < 0 ||
        (rc = pki_root_save(directory, roots->directory, &people, roots->passphrase, err)) < 0 ||
        (rc = sign_crl(&machines, &people, NULL, NULL, false, now, &crl, err)) < 0 ||
        (rc = file_write_world_readable_in_dir(directory, "crl.pem", crl, err)) < 0 ||
        (rc = create_admin(directory, cluster, &people, admin, passphrase, now, err)) < 0 ||
        (rc = first_roster(directory, cluster, admin, passphrase, roots->one_person, now, err)) < 0)
        return rc;
    return cluster_save(path, cluster, err);
}

void authority_done(struct authority *a)
{
    pki_root_done(&a->machines);
    pki_root_done(&a->people);
    free(a->directory);
    free(a->machines_document);
    free(a->people_document);
    free(a->crl);
    free(a->roster_text);
    roster_free(a->roster);
    anchor_free(a->anchor);
    *a = (struct authority){0};
}

/* New roots say once more whom those before them revoked. */
static int load_lists(struct authority *a, msec now, struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *machines = NULL;
    _cleanup_(anchor_freep) struct anchor *people = NULL;
    _cleanup_(freep) char *machines_pem = pki_crt_pem(a->machines.crt),
                          *people_pem = pki_crt_pem(a->people.crt);
    int rc;
    if ((rc = file_read_in_dir(a->directory, "crl.pem", CRL_MAX, &a->crl, err)) < 0 ||
        (rc = anchor_new(machines_pem, a->crl, &machines, err)) < 0 ||
        (rc = anchor_new(people_pem, a->crl, &people, err)) < 0)
        return rc;
    if (a->machines.key == NULL ||
        (anchor_crl_number(machines) > 0 && anchor_crl_number(people) > 0))
        return 0;
    return authority_renew_crl(a, now, err);
}

static int load_roots(struct authority *a, const struct pki_keys *keys, struct err *err)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    int rc;
    if ((rc = authority_settle_roots(a->directory, err)) < 0 ||
        (rc = authority_load_root(a->directory, ROOT_MACHINES, keys, &a->machines, err)) < 0 ||
        (rc = authority_load_root(a->directory, ROOT_PEOPLE, keys, &a->people, err)) < 0 ||
        (rc = file_read_in_dir(a->directory, "machines.pem", ROOTS_MAX, &a->machines_document,
                               err)) < 0 ||
        (rc = file_read_in_dir(a->directory, "people.pem", ROOTS_MAX, &a->people_document, err)) <
            0 ||
        (rc = roots_read(a->machines_document, &roots, err)) < 0)
        return rc;
    a->overlap = roots.n > 1;
    if (keys != NULL)
        a->keys = *keys;
    return 0;
}

/* Verifies the directory's roster against a revocation list, which may be NULL. */
static int verify_roster(const struct authority *a, const char *crl, msec now, struct roster **ret,
                         struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *people = NULL;
    if (anchor_new(a->people_document, crl, &people, err) < 0)
        return -(int)err->code;
    return roster_verify(a->roster_text, strlen(a->roster_text), people, &a->cluster, NULL, now,
                         ret, err);
}

static int load_roster(struct authority *a, enum revoked_signers signers, msec now, struct err *err)
{
    if (verify_roster(a, a->crl, now, &a->roster, err) == 0)
        return 0;
    if (verify_roster(a, NULL, now, &a->roster, err) < 0)
        return err_wrap(err, "%s/roster.json", a->directory);
    if (signers == REVOKED_SIGNERS_COUNT)
        return 0;
    return err_set(err, ERR_UNAUTHENTICATED,
                   "%s/roster.json is invalid, because crl.pem revokes an admin who signed it; to "
                   "take the cluster's roster, run: %s",
                   a->directory, SHELL("skein roster reset --directory %s", a->directory));
}

int authority_open(const char *directory, const struct pki_keys *keys, msec now,
                   struct authority *ret, struct err *err)
{
    return authority_load(directory, keys, REVOKED_SIGNERS_FAIL, now, ret, err);
}

int authority_load(const char *directory, const struct pki_keys *keys, enum revoked_signers signers,
                   msec now, struct authority *ret, struct err *err)
{
    _cleanup_(authority_done) struct authority a = {.directory = xstrdup(directory)};
    _cleanup_(freep) char *cluster = xasprintf("%s/cluster.json", directory);
    int rc;
    if (!file_exists(cluster))
        return err_set(
            err, ERR_NOT_FOUND,
            "%s is not an identity directory; name the cluster's identity directory with "
            "--directory",
            directory);
    if ((rc = cluster_load(cluster, &a.cluster, err)) < 0 || (rc = load_roots(&a, keys, err)) < 0 ||
        (rc = load_lists(&a, now, err)) < 0 ||
        (rc = file_read_in_dir(directory, "roster.json", ROSTER_MAX, &a.roster_text, err)) < 0 ||
        (rc = anchor_new(a.people_document, a.crl, &a.anchor, err)) < 0)
        return rc;
    if (load_roster(&a, signers, now, err) < 0)
        return -(int)err->code;
    *ret = a;
    a = (struct authority){0};
    return 0;
}

int authority_reload(struct authority *a, msec now, struct err *err)
{
    struct authority fresh;
    if (authority_open(a->directory, NULL, now, &fresh, err) < 0)
        return -(int)err->code;
    if (gnutls_x509_crt_equals(fresh.machines.crt, a->machines.crt) != 0) {
        fresh.machines.key = TAKE_PTR(a->machines.key);
        fresh.people.key = TAKE_PTR(a->people.key);
    }
    fresh.keys = a->keys;
    fresh.review = a->review;
    fresh.review_arg = a->review_arg;
    authority_done(a);
    *a = fresh;
    return 0;
}

uint64_t authority_crl_number(const struct authority *a)
{
    const char *const documents[] = {a->machines_document, a->people_document};
    uint64_t sum = 0;
    for (size_t i = 0; i < ARRAY_SIZE(documents); i++) {
        _cleanup_(anchor_freep) struct anchor *anchor = NULL;
        struct err ignored;
        if (anchor_new(documents[i], a->crl, &anchor, &ignored) == 0)
            sum += anchor_crl_number(anchor);
    }
    return sum;
}

int authority_check_unchanged(const struct authority *a, const char *name, const char *text,
                              struct err *err)
{
    _cleanup_(freep) char *stored = NULL;
    if (file_read_in_dir(a->directory, name, CRL_MAX, &stored, err) < 0)
        return -(int)err->code;
    if (strcmp(stored, text) != 0)
        return err_set(err, ERR_CONFLICT,
                       "another command has changed %s/%s meanwhile; run this command again",
                       a->directory, name);
    return 0;
}

int authority_behind(gnutls_x509_crt_t root, const char *document, char **ret, struct err *err)
{
    char key[HASH_HEX_SIZE];
    int rc = spki_digest(root, key, err);
    return rc < 0 ? rc : roots_chain(document, key, ret, err);
}

/* For each use that is wanted; the others stay as they are. */
static int issue_uses(const struct authority *a, const struct pki_request *request, bool agent_only,
                      const char *out, gid_t qemu_group, msec now, struct err *err)
{
    static const enum identity_use uses[] = {USE_LIBVIRT, USE_QEMU, USE_AGENT};

    _cleanup_(freep) char *behind = NULL;
    int rc = authority_behind(a->machines.crt, a->machines_document, &behind, err);
    if (rc < 0)
        return rc;
    struct layout layout = {
        .out = out,
        .qemu_group = qemu_group,
        .cluster = &a->cluster,
        .machines = a->machines_document,
        .people = a->people_document,
        .crl = a->crl,
        .roster = a->roster_text,
        .issuer = behind,
    };
    for (size_t i = agent_only ? 2 : 0; i < ARRAY_SIZE(uses); i++) {
        _cleanup_(pki_pair_done) struct pki_pair pair = {0};
        struct pki_request wanted = *request;
        wanted.use = uses[i];
        if ((rc = pki_issue(&a->machines, &a->cluster, &wanted, now, &pair, err)) < 0 ||
            (rc = authority_record(a->directory, pair.crt, err)) < 0)
            return rc;
        _cleanup_(freep) char *crt = pki_crt_pem(pair.crt);
        if ((rc = layout_put(&layout, uses[i], crt, pair.key, err)) < 0)
            return rc;
    }
    return layout_put_rest(&layout, err);
}

int authority_issue_host(const struct authority *a, const struct pki_request *request,
                         const char *out, gid_t qemu_group, msec now, struct err *err)
{
    return issue_uses(a, request, false, out, qemu_group, now, err);
}

int authority_issue_agent(const struct authority *a, const struct pki_request *request,
                          const char *out, msec now, struct err *err)
{
    return issue_uses(a, request, true, out, FILE_ANY_GROUP, now, err);
}

/* Its key stays on that host alone: what it signs is revoked by the root's list. */
int authority_make_issuer(const struct authority *a, const char *host, int days, const char *out,
                          msec now, struct err *err)
{
    _cleanup_(pki_root_done) struct pki_root issuer = {0};
    int rc;
    if ((rc = pki_issuer_create(&a->machines, &a->cluster, host, days, now, &issuer, err)) < 0 ||
        (rc = file_make_directory(out, 0755, err)) < 0 ||
        (rc = pki_key_save(out, "issuer.key", issuer.key, NULL, FILE_KEY_MODE, FILE_ANY_GROUP,
                           err)) < 0)
        return rc;
    _cleanup_(freep) char *own = pki_crt_pem(issuer.crt);
    if ((rc = file_write_world_readable_in_dir(out, "issuer.pem", own, err)) < 0)
        return rc;
    return authority_record(a->directory, issuer.crt, err);
}

/* With the key made here, or the public half of one that stays where it was made: pair.key NULL. */
int authority_make_person(const struct authority *a, const struct person_request *request, msec now,
                          struct pki_pair *ret, struct err *err)
{
    struct pki_request wanted = {.use = USE_PERSON, .name = request->name, .days = request->days};
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    if (request->public_key == NULL)
        return pki_issue(&a->people, &a->cluster, &wanted, now, ret, err);
    gnutls_datum_t pem = datum_text(request->public_key);
    int rc = gnutls_pubkey_init(&key);
    if (rc < 0 || (rc = gnutls_pubkey_import(key, &pem, GNUTLS_X509_FMT_PEM)) < 0)
        return tls_error(err, rc, "cannot read the public key of %s", request->name);
    return pki_certify(&a->people, &a->cluster, &wanted, key, now, &ret->crt, err);
}

int authority_issue_person(struct authority *a, const struct person_request *request,
                           const char *out, msec now, struct err *err)
{
    _cleanup_(pki_pair_done) struct pki_pair pair = {0};
    _cleanup_(identity_freep) struct identity *admin = NULL;
    _cleanup_(freep) char *text = NULL, *behind = NULL;
    struct roster_person person = {.roles = request->roles};
    _cleanup_(freep) char *key = xasprintf("%s/%s.key", out, request->name);
    int rc;
    if (request->public_key == NULL && file_exists(key))
        return err_set(
            err, ERR_EXISTS,
            "%s already exists, and keys are never overwritten; to renew the certificate, run: %s",
            key, SHELL("skein user renew %s", request->name));
    if ((rc = authority_open_admin(a, &request->by, &admin, err)) < 0 ||
        (rc = authority_roster_free(a, err)) < 0 ||
        (rc = authority_make_person(a, request, now, &pair, err)) < 0 ||
        (rc = spki_digest(pair.crt, person.key, err)) < 0)
        return rc;
    snprintf(person.name, sizeof person.name, "%s", request->name);
    struct roster_change change = {.person = &person};
    if ((rc = authority_next_roster(a, &change, admin, now, &text, err)) < 0 ||
        (rc = file_make_directory(out, 0700, err)) < 0 ||
        (rc = authority_behind(a->people.crt, a->people_document, &behind, err)) < 0 ||
        (rc = put_person(out, request->name, &pair, behind, request->passphrase, err)) < 0 ||
        (rc = authority_record(a->directory, pair.crt, err)) < 0)
        return rc;
    return authority_put_roster(a, text, now, err);
}

bool authority_has_revoked(const struct authority *a, gnutls_x509_crt_t crt)
{
    gnutls_datum_t in = datum_text(a->crl);
    gnutls_x509_crl_t *lists;
    unsigned n;
    if (gnutls_x509_crl_list_import2(&lists, &n, &in, GNUTLS_X509_FMT_PEM, 0) < 0)
        return false;
    bool revoked = false;
    for (unsigned i = 0; i < n; i++) {
        revoked = revoked || crl_names(lists[i], crt);
        gnutls_x509_crl_deinit(lists[i]);
    }
    gnutls_free(lists);
    return revoked;
}

static json_t *entry_json(gnutls_x509_crt_t crt, const char *use, const char *name, const char *key,
                          bool revoked, msec now)
{
    char serial[SERIAL_SIZE];
    msec from = (msec)gnutls_x509_crt_get_activation_time(crt) * 1000;
    msec to = (msec)gnutls_x509_crt_get_expiration_time(crt) * 1000;
    const char *validity = now >= to ? "expired" : "valid";
    pki_serial(crt, serial);
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "serial", serial, "use", use, "name",
                     name, "key", key, "not_before", TIME_TEXT(from), "not_after", TIME_TEXT(to),
                     "status", revoked ? "revoked" : validity);
}

static bool is_authority(gnutls_x509_crt_t crt)
{
    return gnutls_x509_crt_get_basic_constraints(crt, NULL, NULL, NULL) > 0;
}

/* An issuer has no URI: it is nobody's identity. */
static int read_issued(const struct authority *a, gnutls_x509_crt_t crt, struct subject *ret,
                       struct err *err)
{
    size_t len = sizeof ret->name;
    if (!is_authority(crt))
        return subject_read(crt, a->cluster.name, ret, err);
    *ret = (struct subject){.use = USE_COUNT};
    int rc = gnutls_x509_crt_get_subject_alt_name(crt, 0, ret->name, &len, NULL);
    if (rc < 0 || len >= sizeof ret->name)
        return err_set(err, ERR_INVALID, "the issuer's certificate has no valid host name");
    ret->name[len] = '\0';
    return spki_digest(crt, ret->key, err);
}

struct listing {
    const struct authority *a;
    msec now;
    json_t *out;
};

static int list_one(const struct listing *l, gnutls_x509_crt_t crt, bool revoked, struct err *err)
{
    struct subject s;
    int rc = read_issued(l->a, crt, &s, err);
    if (rc < 0)
        return rc;
    const char *use = s.use < USE_COUNT ? use_name(s.use) : "issuer";
    json_array_append_new(l->out, entry_json(crt, use, s.name, s.key, revoked, l->now));
    return 0;
}

static int list_issued(void *arg, gnutls_x509_crt_t crt, struct err *err)
{
    const struct listing *l = arg;
    return list_one(l, crt, authority_has_revoked(l->a, crt), err);
}

static int is_certificate(const struct dirent *entry)
{
    size_t len = strlen(entry->d_name);
    return len > 4 && strcmp(entry->d_name + len - 4, ".pem") == 0;
}

int authority_each_issued(const struct authority *a,
                          int (*each)(void *arg, gnutls_x509_crt_t crt, struct err *err), void *arg,
                          struct err *err)
{
    _cleanup_(freep) char *home = xasprintf("%s/issued", a->directory);
    struct dirent **entries;
    int rc = 0, n = scandir(home, &entries, is_certificate, alphasort);
    if (n < 0)
        return err_set(err, ERR_IO, "%s: %s", home, strerror(errno));
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", home, entries[i]->d_name);
        _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
        if (rc == 0 && (rc = crt_load(path, &crt, err)) == 0 && (rc = each(arg, crt, err)) < 0)
            err_wrap(err, "%s", path);
        free(entries[i]);
    }
    free(entries);
    return rc;
}

static int list_roots(const char *document, const char *name, msec now, json_t *out,
                      struct err *err)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    char key[HASH_HEX_SIZE];
    int rc = roots_read(document, &roots, err);
    for (unsigned i = 0; rc == 0 && i < roots.n; i++)
        if ((rc = spki_digest(roots.crts[i], key, err)) == 0)
            json_array_append_new(out, entry_json(roots.crts[i], "root", name, key, false, now));
    return rc;
}

int authority_list(const struct authority *a, msec now, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *out = json_array();
    struct listing listing = {.a = a, .now = now, .out = out};
    int rc;
    if ((rc = list_roots(a->machines_document, "machines", now, out, err)) < 0 ||
        (rc = list_roots(a->people_document, "people", now, out, err)) < 0 ||
        (rc = authority_each_issued(a, list_issued, &listing, err)) < 0)
        return rc;
    *ret = TAKE_PTR(out);
    return 0;
}

/* Nothing counts any more that a revoked issuer has made. */
struct made {
    const struct authority *a;
    gnutls_x509_crt_t crt;
    bool by_revoked;
};

static int look_who_made(void *arg, gnutls_x509_crt_t crt, struct err *err _unused_)
{
    struct made *m = arg;
    m->by_revoked =
        m->by_revoked || (is_authority(crt) && gnutls_x509_crt_check_issuer(m->crt, crt) != 0 &&
                          authority_has_revoked(m->a, crt));
    return 0;
}

int authority_list_file(const struct authority *a, const char *path, msec now, json_t *list,
                        struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    int rc = crt_load(path, &crt, err);
    if (rc < 0)
        return rc;
    const struct listing listing = {.a = a, .now = now, .out = list};
    struct made made = {.a = a, .crt = crt, .by_revoked = authority_has_revoked(a, crt)};
    if ((rc = authority_each_issued(a, look_who_made, &made, err)) < 0)
        return rc;
    rc = list_one(&listing, crt, made.by_revoked, err);
    return rc < 0 ? err_wrap(err, "%s", path) : 0;
}

struct serial_search {
    const char *serial;
    char *pem; /* owned; NULL: not found */
};

static int match_serial(void *arg, gnutls_x509_crt_t crt, struct err *err _unused_)
{
    struct serial_search *search = arg;
    char serial[SERIAL_SIZE];
    pki_serial(crt, serial);
    if (search->pem == NULL && strcmp(serial, search->serial) == 0)
        search->pem = pki_crt_pem(crt);
    return 0;
}

/* A file that was copied from an issuer is not named after its serial number. */
static int find_by_serial(const struct authority *a, const char *serial, gnutls_x509_crt_t *ret,
                          struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/issued/%s.pem", a->directory, serial);
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct serial_search search = {.serial = serial};
    int rc = file_exists(path) ? 0 : authority_each_issued(a, match_serial, &search, err);
    _cleanup_(freep) char *pem = search.pem;
    if (rc < 0)
        return rc;
    if (pem == NULL)
        return crt_load(path, ret, err);
    if ((rc = chain_read(pem, &chain, err)) < 0)
        return rc;
    *ret = chain.crts[--chain.n];
    return 0;
}

/* What stands in issued/, by its number, or what an issuer below the root made, by its file. */
static int find_revoked(const struct authority *a, const char *which, gnutls_x509_crt_t *ret,
                        struct err *err)
{
    if (consists_of(which, DIGITS "ABCDEF", SIZE_MAX))
        return find_by_serial(a, which, ret, err);
    if (!file_exists(which))
        return err_set(
            err, ERR_INVALID,
            "\"%.60s\" is neither a serial number (see \"skein cert list\") nor a certificate file",
            which);
    return crt_load(which, ret, err);
}

int authority_write_crl(struct authority *a, const char *previous, gnutls_x509_crt_t revoke,
                        msec now, struct err *err)
{
    _cleanup_(freep) char *crl = NULL;
    struct subject s = {.use = USE_COUNT};
    if (revoke != NULL && read_issued(a, revoke, &s, err) < 0)
        return -(int)err->code;
    if (sign_crl(&a->machines, &a->people, previous, revoke, s.use == USE_PERSON, now, &crl, err) <
            0 ||
        authority_check_unchanged(a, "crl.pem", a->crl, err) < 0)
        return -(int)err->code;
    if (file_write_world_readable_in_dir(a->directory, "crl.pem", crl, err) < 0)
        return -(int)err->code;
    free(a->crl);
    a->crl = TAKE_PTR(crl);
    return 0;
}

int authority_renew_crl(struct authority *a, msec now, struct err *err)
{
    return authority_write_crl(a, a->crl, NULL, now, err);
}

int authority_check_revocations(const struct authority *a, const json_t *which, msec now,
                                struct err *err)
{
    _cleanup_(freep) char *crl = xstrdup(a->crl);
    JSON_EACH (one, which) {
        _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
        _cleanup_(roster_freep) struct roster *checked = NULL;
        _cleanup_(freep) char *longer = NULL;
        struct subject s;
        if (find_revoked(a, json_string_value(one), &crt, err) < 0 ||
            read_issued(a, crt, &s, err) < 0)
            return -(int)err->code;
        if (s.use != USE_PERSON)
            continue;
        if (sign_crl(&a->machines, &a->people, crl, crt, true, now, &longer, err) < 0)
            return -(int)err->code;
        replace_copy(&crl, longer);
        if (verify_roster(a, crl, now, &checked, err) < 0)
            return err_set(err, ERR_CONFLICT,
                           "%s signed the current roster, which would become invalid; another "
                           "admin must first run: %s; to keep the user, sign the roster without "
                           "this certificate instead: skein roster set --resign",
                           s.name, SHELL("skein user remove %s", s.name));
    }
    return 0;
}

int authority_revoke(struct authority *a, const char *which, msec now, struct err *err)
{
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    if (find_revoked(a, which, &crt, err) < 0)
        return -(int)err->code;
    if (authority_has_revoked(a, crt))
        return err_set(err, ERR_EXISTS, "%s is already revoked", which);
    _cleanup_json_ json_t *list = json_pack("[o]", json_string_nocheck(which));
    if (authority_check_revocations(a, list, now, err) < 0)
        return -(int)err->code;
    return authority_write_crl(a, a->crl, crt, now, err);
}
