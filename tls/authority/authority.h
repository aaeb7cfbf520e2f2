/* authority.h - the directory from which a cluster's identities come: both roots with their keys,
 * the revocation lists, the roster, the admins, and a copy of every certificate issued.
 *   machines.pem machines.key people.pem people.key crl.pem cluster.json roster.json
 *   roster.next.json        the next roster, while it lacks admins' signatures
 *   lineage.json            what the roster and the lists were derived from (lineage.h)
 *   people/NAME.{pem,key}   admins' own
 *   issued/SERIAL.pem       each certificate, for listing and revoking
 *   {machines,people}.next.{pem,key}  new roots, until a roster that names them is in force
 *   {machines,people}.old.key         those of the roots before, until these are retired
 * Keep it off the hosts. Writers lock the directory with flock(). Earlier releases do not, so a
 * write also fails with ERR_CONFLICT if the file has changed since it was read. */
#ifndef SKEIN_TLS_AUTHORITY_AUTHORITY_H
#define SKEIN_TLS_AUTHORITY_AUTHORITY_H

#include <jansson.h>
#include <sys/types.h>

#include "proto/base/units.h"
#include "tls/pki/pki.h"
#include "tls/signed/roster.h"

#define AUTHORITY_NEXT_ROSTER "roster.next.json"

/* How the roots' keys are kept, and what the first roster says. */
struct authority_custody {
    const char *passphrase; /* NULL: not encrypted */
    const char *directory;  /* they never come into the authority's; NULL: they stay there */
    bool one_person;        /* who asks for a plan may approve it */
};

/* ERR_EXISTS when the directory already holds one. passphrase (NULL: none) guards the admin's
 * key. */
int authority_create(const char *directory, const struct cluster *cluster, const char *admin,
                     const char *passphrase, const struct authority_custody *roots, msec now,
                     struct err *err);

struct authority {
    char *directory; /* owned */
    struct cluster cluster;
    struct pki_root machines, people;
    struct pki_keys keys;                      /* how they were opened; for their successors */
    char *machines_document, *people_document; /* owned: what is given to hosts (tls/pki/roots.h) */
    bool overlap;                              /* the roots before are believed too */
    char *crl;                                 /* owned: PEM of both roots' lists */
    char *roster_text;                         /* owned */
    struct roster *roster;                     /* owned; checked */
    struct anchor *anchor;                     /* owned: the people root */
    bool waits;                                /* the roster written last lacks signatures: ... */
    char lacks[256];                           /* ... how many */
    /* Called before `admin` signs any roster, and may refuse it. NULL: none. */
    int (*review)(void *arg, const struct authority *a, const struct roster *next,
                  const struct identity *admin, struct err *err);
    void *review_arg;
};

/* keys NULL: the roots' keys need not be there; whoever issues, revokes or replaces needs them. */
int authority_open(const char *directory, const struct pki_keys *keys, msec now,
                   struct authority *ret, struct err *err);
void authority_done(struct authority *a);
/* Reads the documents again, but not the root CA keys. Pointers into a->roster become invalid. */
int authority_reload(struct authority *a, msec now, struct err *err);
/* Returns the sum of the numbers of both revocation lists, as hosts report it. */
uint64_t authority_crl_number(const struct authority *a);

/* Three certificates and what a host needs to check others, laid out below out:
 *   CA/cacert.pem; libvirt/{servercert,clientcert}.pem, libvirt/private/{serverkey,clientkey}.pem;
 *   qemu/{ca-cert,server-cert,server-key,client-cert,client-key}.pem;
 *   skein/{machines.pem,people.pem,crl.pem,host.pem,host.key,roster.json,cluster.json}
 * qemu_group (FILE_ANY_GROUP: none) may read QEMU's keys. request->use is ignored. */
int authority_issue_host(const struct authority *a, const struct pki_request *request,
                         const char *out, gid_t qemu_group, msec now, struct err *err);

/* The agent's certificate and key alone, out/skein: for a host without libvirt, which a simulated
 * one is. */
int authority_issue_agent(const struct authority *a, const struct pki_request *request,
                          const char *out, msec now, struct err *err);

/* An intermediate below the machines' root, for an agent on that host that issues certificates
 * (skein join): OUT/issuer.{pem,key}. The key is not kept here. */
int authority_make_issuer(const struct authority *a, const char *host, int days, const char *out,
                          msec now, struct err *err);

/* Which admin signs: one with a key in the directory, or with a key of his own. */
struct admin_request {
    const char *name;              /* NULL: the only admin with a key here */
    const char *key, *certificate; /* both, or NULL */
    identity_passphrase ask;
    void *user;
};

struct person_request {
    const char *name;
    roles roles;
    int days;
    const char *passphrase;  /* for the new key; NULL: none */
    const char *public_key;  /* PEM of one made elsewhere, in a token; NULL: it is made here */
    struct admin_request by; /* who signs the roster */
};

/* OUT/NAME.{pem,key}, and the next version of the roster. */
int authority_issue_person(struct authority *a, const struct person_request *request,
                           const char *out, msec now, struct err *err);

/* The admin named, or the only one of the roster's whose key lies here. */
int authority_open_admin(const struct authority *a, const struct admin_request *by,
                         struct identity **ret, struct err *err);
/* Counts the admins of this roster who can sign another. Passkeys and revoked keys cannot. */
unsigned authority_count_signers(const struct authority *a, const struct roster *roster);
/* ERR_CONFLICT while a next version waits for signatures. */
int authority_roster_free(const struct authority *a, struct err *err);

/* Members that are NULL or 0 stay as they are. */
struct roster_change {
    const struct roster_person *person; /* added, or replaced by name */
    const char *remove;                 /* a person's name */
    const json_t *passkey;              /* added: tls/signed/passkey.h */
    const char *remove_passkey;         /* its id, or the beginning of it */
    unsigned threshold;
    const json_t *gates;                             /* the whole list of gate rules */
    const char *machines_document, *people_document; /* of the roots; both */
};

/* The next version of the roster, signed by one admin. In force at once where that suffices; else
 * it waits for authority_roster_sign (a->waits). Open the authority anew afterwards. */
int authority_roster_change(struct authority *a, const struct roster_change *change,
                            const struct admin_request *by, msec now, struct err *err);
int authority_roster_sign(struct authority *a, const struct admin_request *by, msec now,
                          struct err *err);

/* New roots beside the present ones: the next roster names them. Issuers get certificates below
 * them in the machines' document; the old ones stay believed until authority_retire. Both go on as
 * authority_roster_change does. ERR_EXISTS: they are there already, or wait for signatures.
 * ERR_CONFLICT: another roster waits. */
int authority_replace_roots(struct authority *a, const struct admin_request *by, msec now,
                            struct err *err);
/* The old ones are believed no more. ERR_NOT_FOUND: there are none. */
int authority_retire_roots(struct authority *a, const struct admin_request *by, msec now,
                           struct err *err);
/* Everybody of the roster whose certificate is of the old people's root gets one of the new, for
 * the same key: people/NAME.pem. Their names: a list, new reference. */
int authority_renew_people(const struct authority *a, msec now, json_t **ret, struct err *err);

/* Everything issued, and the roots: a list of {serial, use, name, not_before, not_after, status
 * (valid, expired, revoked), key}, times in RFC 3339. New reference. */
int authority_list(const struct authority *a, msec now, json_t **ret, struct err *err);
/* The same of one that an issuer made, by its file, added to the list. */
int authority_list_file(const struct authority *a, const char *path, msec now, json_t *list,
                        struct err *err);

/* Both of these functions update a->crl.
 * Sign the revocation lists again, with the same entries and a later expiry. */
int authority_renew_crl(struct authority *a, msec now, struct err *err);
/* Put a certificate on its root's list; ERR_EXISTS when it stands there already. which: the serial
 * number of one in issued/, or the file of one that an issuer made. */
int authority_revoke(struct authority *a, const char *which, msec now, struct err *err);

#endif
