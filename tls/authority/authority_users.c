#include "tls/authority/authority_users.h"

#include <stdio.h>

#include "proto/canon.h"
#include "tls/authority/authority_priv.h"
#include "tls/pki/file.h"
#include "tls/pki/handles.h"

void user_credentials_done(struct user_credentials *c)
{
    secret_freep(&c->key);
    free(c->certificate);
    *c = (struct user_credentials){0};
}

/* Records the certificate, and returns it as PEM. */
static int finish(const struct authority *a, gnutls_x509_crt_t crt, const char *name, roles set,
                  struct user_credentials *ret, struct err *err)
{
    _cleanup_(freep) char *behind = NULL, *own = pki_crt_pem(crt);
    int rc;
    if ((rc = spki_digest(crt, ret->person.key, err)) < 0 ||
        (rc = authority_behind(a->people.crt, a->people_document, &behind, err)) < 0 ||
        (rc = authority_record(a->directory, crt, err)) < 0)
        return rc;
    snprintf(ret->person.name, sizeof ret->person.name, "%s", name);
    ret->person.roles = set;
    ret->certificate = xasprintf("%s%s", own, behind);
    return 0;
}

int authority_certify_user(const struct authority *a, const struct person_request *request,
                           msec now, struct user_credentials *ret, struct err *err)
{
    _cleanup_(pki_pair_done) struct pki_pair pair = {0};
    int rc;
    if ((rc = authority_make_person(a, request, now, &pair, err)) < 0 ||
        (pair.key != NULL && (rc = pki_key_pem(pair.key, request->passphrase, &ret->key, err)) < 0))
        return rc;
    return finish(a, pair.crt, request->name, request->roles, ret, err);
}

/* ---- renewal ---- */

struct key_search {
    const struct authority *a;
    const char *digest;
    gnutls_pubkey_t key; /* owned; NULL: not found yet */
    bool revoked, has_unrevoked;
};

static int look_for_key(void *arg, gnutls_x509_crt_t crt, struct err *err)
{
    struct key_search *s = arg;
    char digest[HASH_HEX_SIZE];
    int rc = spki_digest(crt, digest, err);
    if (rc < 0 || strcmp(digest, s->digest) != 0)
        return rc;
    if (authority_has_revoked(s->a, crt))
        s->revoked = true;
    else
        s->has_unrevoked = true;
    if (s->key == NULL && ((rc = gnutls_pubkey_init(&s->key)) < 0 ||
                           (rc = gnutls_pubkey_import_x509(s->key, crt, 0)) < 0))
        return tls_error(err, rc, "cannot read the public key");
    return 0;
}

static bool can_sign(const struct authority *a, const struct roster_person *person)
{
    if ((person->roles & ROLE_ADMIN) == 0 || !roster_person_has_key(person))
        return false;
    struct key_search search = {.a = a, .digest = person->key};
    struct err ignored;
    authority_each_issued(a, look_for_key, &search, &ignored);
    pubkey_freep(&search.key);
    /* Another copy of the directory may have issued a certificate that this one lacks. */
    return !search.revoked || search.has_unrevoked;
}

unsigned authority_count_signers(const struct authority *a, const struct roster *roster)
{
    unsigned n = 0;
    for (size_t i = 0; i < roster->n_people; i++)
        n += can_sign(a, &roster->people[i]);
    return n;
}

int authority_renew_user(const struct authority *a, const char *name, int days, msec now,
                         struct user_credentials *ret, struct err *err)
{
    const struct roster_person *person = roster_by_name(a->roster, name);
    if (person == NULL)
        return err_set(err, ERR_NOT_FOUND, "user %.64s is not in the roster", name);
    struct key_search search = {.a = a, .digest = person->key};
    int rc = authority_each_issued(a, look_for_key, &search, err);
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = search.key;
    if (rc < 0)
        return rc;
    if (key == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s/issued contains no certificate for the key of %s",
                       a->directory, name);
    if (search.revoked)
        return err_set(err, ERR_DENIED,
                       "a certificate for the key of %s was revoked; remove the user, and add the "
                       "user again with a new key",
                       name);
    const struct pki_request request = {.use = USE_PERSON, .name = name, .days = days};
    _cleanup_(crt_freep) gnutls_x509_crt_t crt = NULL;
    _cleanup_(freep) char *path = xasprintf("%s/people/%s.pem", a->directory, name);
    if ((rc = pki_certify(&a->people, &a->cluster, &request, key, now, &crt, err)) < 0 ||
        (rc = finish(a, crt, name, person->roles, ret, err)) < 0)
        return rc;
    return file_write_world_readable(path, ret->certificate, err);
}

/* ---- recovery ---- */

int authority_recover_admin(struct authority *a, const struct roster_person *admin,
                            const struct admin_request *by, msec now, struct err *err)
{
    _cleanup_(identity_freep) struct identity *signer = NULL;
    _cleanup_(identity_freep) struct identity *root = NULL;
    _cleanup_(freep) char *text = NULL, *both = NULL;
    const struct roster_change change = {.person = admin};
    int rc;
    if ((rc = authority_roster_free(a, err)) < 0 ||
        (rc = authority_open_admin(a, by, &signer, err)) < 0 ||
        (rc = identity_from_pair(a->people.crt, a->people.key, &root, err)) < 0 ||
        (rc = authority_next_roster(a, &change, signer, now, &text, err)) < 0 ||
        (rc = roster_cosign(text, strlen(text), root, &both, err)) < 0)
        return rc;
    return authority_put_roster(a, both, now, err);
}

/* ---- revocation ---- */

int authority_adopt(const struct authority *a, const char *host, const char *pem, struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *machines = NULL;
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject claimed, checked;
    int rc;
    if ((rc = chain_read(pem, &chain, err)) < 0 ||
        (rc = subject_read(chain.crts[0], a->cluster.name, &claimed, err)) < 0 ||
        (rc = anchor_new(a->machines_document, NULL, &machines, err)) < 0)
        return rc;
    if (strcmp(claimed.name, host) != 0 ||
        anchor_verify(machines, chain.crts, chain.n, a->cluster.name, claimed.use,
                      claimed.not_after - 1000, &checked, err) < 0)
        return err_set(err, ERR_DENIED, "this is not a certificate of host %s", host);
    return authority_record(a->directory, chain.crts[0], err);
}

int authority_revoke_named(struct authority *a, const char *name, bool user, msec now,
                           unsigned *ret_n, struct err *err)
{
    _cleanup_json_ json_t *list = NULL;
    _cleanup_json_ json_t *serials = json_array();
    *ret_n = 0;
    if (authority_list(a, now, &list, err) < 0)
        return -(int)err->code;
    JSON_EACH (entry, list) {
        if (!json_path_equals(entry, "name", name) || !json_path_equals(entry, "status", "valid") ||
            json_path_equals(entry, "use", "root") ||
            json_path_equals(entry, "use", "person") != user)
            continue;
        if (!json_list_contains(serials, text_of(entry, "serial"))) /* it can be in two files */
            json_array_append(serials, json_object_get(entry, "serial"));
    }
    /* A refusal must not leave some of the certificates revoked. */
    if (authority_check_revocations(a, serials, now, err) < 0)
        return -(int)err->code;
    JSON_EACH (serial, serials) {
        if (authority_revoke(a, json_string_value(serial), now, err) < 0)
            return -(int)err->code;
        (*ret_n)++;
    }
    return 0;
}
