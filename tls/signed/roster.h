/* roster.h - who may do what: the people of a cluster, signed by its admins.
 *   {"schema": "skein.roster/1",
 *    "body": {"cluster": UUID, "version": N, "threshold": N, "issued_at": TIME,
 *             "people": [{"name": NAME, "roles": [ROLE...], "key": HEX}...],
 *             "gates": [RULE...], "roots": {"machines": HEX, "people": HEX},
 *             "passkeys": [{"person": NAME, "id": TEXT, "key": BASE64, "rp": DOMAIN}...]},
 *    "signatures": [{"certificate": PEM, "signature": BASE64}...]}
 * Signatures are over "skein.roster/1" NUL canonical(body). A version is valid when threshold
 * distinct admins named in it signed it, and, when it follows another, threshold distinct admins
 * of that other did so too: nobody makes himself an admin. The first version needs the former
 * alone. People are sorted by name; names and keys are unique. gates (proto/gates.h) may be absent:
 * which approvals plans need is changed as the roster is, by a threshold of admins and nobody else.
 * So are the roots: roots names the documents (roots_digest) that are believed from this version
 * on; absent: those of the first day, which cannot change. passkeys (absent: none) sign for their
 * person as the key does; they are sorted by id, and end with the person.
 * To recover from a lost key, a signature of the user root CA counts as one admin of the previous
 * version. It never counts as an admin of the new version.
 * Pure: bytes, root and time are arguments. */
#ifndef SKEIN_TLS_SIGNED_ROSTER_H
#define SKEIN_TLS_SIGNED_ROSTER_H

#include <stdbool.h>

#include "proto/base/units.h"
#include "proto/gates.h"
#include "tls/pki/anchor.h"
#include "tls/pki/identity.h"
#include "tls/signed/passkey.h"

#define ROSTER_SCHEMA "skein.roster/1"
#define ROSTER_MAX (1 << 20) /* bytes of a document: some two thousand people */

enum role {
    ROLE_VIEWER = 1 << 0,
    ROLE_OPERATOR = 1 << 1,
    ROLE_APPROVER = 1 << 2,
    ROLE_ADMIN = 1 << 3,
};

typedef unsigned roles; /* a set of enum role */

/* Parses a list such as "approver,operator". ERR_INVALID names the word that is no role, and the
 * nearest. */
int roles_parse(const char *text, roles *ret, struct err *err);
json_t *roles_json(roles set); /* a list of names; new reference */

struct roster_person {
    char name[NAME_SIZE];
    char key[HASH_HEX_SIZE]; /* SPKI SHA-256 */
    roles roles;             /* never empty */
};

struct roster {
    char cluster[UUID_SIZE];
    uint64_t version;   /* from 1 */
    unsigned threshold; /* admins' signatures that a version needs */
    msec issued_at;
    char digest[HASH_HEX_SIZE];   /* of the body; set when a document is parsed */
    struct roster_person *people; /* owned; sorted by name */
    size_t n_people;
    json_t *gates_json;       /* owned; as it is signed; NULL: absent */
    struct gate_rules *gates; /* owned; never NULL in a roster that was verified */
    char machines_root[HASH_HEX_SIZE], people_root[HASH_HEX_SIZE]; /* documents; "": absent */
    struct passkey *passkeys;                                      /* owned; sorted by id */
    size_t n_passkeys;
    struct subject signer; /* set by roster_verify: the signer whose certificate expires first */
    bool recovered;        /* set by roster_verify: the user root CA key has signed too */
};

/* Are these the documents that it names, if it names any? */
bool roster_names_roots(const struct roster *roster, const char *machines, const char *people);

void roster_free(struct roster *roster);
DEFINE_CLEANUP(struct roster, roster_free)

/* Check a document and take it apart. people: the people root with its revocations; previous: the
 * version it follows (NULL: trust it on its own, as the first one or one kept on disk).
 * Signers' certificates must be valid at now when it follows another, else at its issued_at: a
 * kept roster outlives its signers' certificates. */
int roster_verify(const char *bytes, size_t len, const struct anchor *people,
                  const struct cluster *cluster, const struct roster *previous, msec now,
                  struct roster **ret, struct err *err);

/* What a document says, whoever signed it: for one that waits for signatures; proves nothing. */
int roster_peek(const char *bytes, size_t len, struct roster **ret, struct err *err);

/* NULL when nobody has that key, or that name. Borrowed. */
const struct roster_person *roster_by_key(const struct roster *roster, const char *key);
const struct roster_person *roster_by_name(const struct roster *roster, const char *name);

/* Returns the passkey with this ID, or NULL. */
const struct passkey *roster_passkey(const struct roster *roster, const char *id);

/* An invited user has only passkeys. The roster requires a unique key digest, so such a user gets a
 * placeholder that no certificate can match. */
void roster_make_placeholder_key(const char *name, char ret[HASH_HEX_SIZE]);
bool roster_person_has_key(const struct roster_person *person);

/* Returns the response of GET /v1/users, as a new reference. */
json_t *roster_users_json(const struct roster *roster);

/* Who of the roster a subject is, by name and key together; borrowed. ERR_DENIED: nobody. */
int roster_admit(const struct roster *roster, const struct subject *subject,
                 const struct roster_person **ret, struct err *err);

/* Add or replace (by name) a person. ERR_CONFLICT when another has that key. */
int roster_set(struct roster *roster, const struct roster_person *person, struct err *err);
/* Takes the passkey over, also in the place of one with its id. ERR_NOT_FOUND when the roster does
 * not name its person; ERR_CONFLICT when another person has it. */
int roster_set_passkey(struct roster *roster, struct passkey *passkey, struct err *err);
/* Whose passkey signed this challenge? assertion: see passkey.h. people: the root, by whose list a
 * person's certificates are revoked: passkeys do not count any more when one was after the roster
 * was signed, since what was lost may have been both; the next roster says which are left. *ret is
 * borrowed; ret_key tells distinct signers apart. ERR_DENIED, ERR_UNAUTHENTICATED, ERR_INVALID. */
int roster_judge_passkey(const struct roster *roster, const struct anchor *people,
                         const json_t *assertion, const uint8_t challenge[HASH_SIZE],
                         const struct roster_person **ret, char ret_key[HASH_HEX_SIZE],
                         struct err *err);
/* By its id, or by a beginning of it that only one has. ERR_NOT_FOUND, ERR_CONFLICT. */
int roster_remove_passkey(struct roster *roster, const char *id, struct err *err);
/* ERR_NOT_FOUND when nobody has that name. Passkeys go with their person. */
int roster_remove(struct roster *roster, const char *name, struct err *err);

/* These gate rules (NULL: none) with or without the word that one person suffices (proto/gates.h).
 * New reference. */
json_t *roster_one_person(const json_t *gates, bool suffices);

/* Returns a copy of a changed roster as it will be read, with its digest. Fails if it is invalid.
 */
int roster_complete(const struct roster *roster, struct roster **ret, struct err *err);

/* The document that states roster, with one signature; to be freed. issued_at and version are as
 * they stand in it. roster_cosign adds another to a document (it does not check it). */
int roster_sign(const struct roster *roster, const struct identity *admin, char **ret,
                struct err *err);
int roster_cosign(const char *bytes, size_t len, const struct identity *admin, char **ret,
                  struct err *err);

#endif
