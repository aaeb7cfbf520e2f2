#include "tls/signed/roster.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/sorted.h"
#include "proto/base/suggest.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "tls/pki/handles.h"
#include "tls/pki/roots.h"

#define PEOPLE_MAX 10000
#define SIGNATURES_MAX 64
#define PASSKEYS_MAX 1000

static const char *const role_names[] = {"viewer", "operator", "approver", "admin", NULL};

static roles role_of(const char *name)
{
    for (unsigned i = 0; role_names[i] != NULL; i++)
        if (strcmp(name, role_names[i]) == 0)
            return 1u << i;
    return 0;
}

static int unknown_role(const char *word, struct err *err)
{
    return err_set(err, ERR_INVALID, "unknown role \"%.40s\"%s", word,
                   SUGGEST(word, role_names, ": expected viewer, operator, approver or admin"));
}

int roles_parse(const char *text, roles *ret, struct err *err)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    roles set = 0;
    char *rest = copy;
    for (char *word; (word = strsep(&rest, ",")) != NULL;) {
        roles role = role_of(word);
        if (role == 0)
            return unknown_role(word, err);
        set |= role;
    }
    *ret = set;
    return 0;
}

void roster_free(struct roster *roster)
{
    if (roster == NULL)
        return;
    for (size_t i = 0; i < roster->n_passkeys; i++)
        passkey_done(&roster->passkeys[i]);
    free(roster->passkeys);
    free(roster->people);
    json_decref(roster->gates_json);
    gate_rules_free(roster->gates);
    free(roster);
}

const struct roster_person *roster_by_key(const struct roster *roster, const char *key)
{
    return FIND_BY_TEXT(roster->people, roster->n_people, key, key);
}

const struct roster_person *roster_by_name(const struct roster *roster, const char *name)
{
    return FIND_BY_TEXT(roster->people, roster->n_people, name, name);
}

void roster_make_placeholder_key(const char *name, char ret[HASH_HEX_SIZE])
{
    hash_domain_hex("skein.no-key/1", name, strlen(name), ret);
}

bool roster_person_has_key(const struct roster_person *person)
{
    char placeholder[HASH_HEX_SIZE];
    roster_make_placeholder_key(person->name, placeholder);
    return strcmp(person->key, placeholder) != 0;
}

static size_t position_of(const struct roster *roster, const char *name)
{
    return LOWER_BOUND(i, roster->n_people, strcmp(roster->people[i].name, name) < 0);
}

int roster_admit(const struct roster *roster, const struct subject *subject,
                 const struct roster_person **ret, struct err *err)
{
    const struct roster_person *person = roster_by_key(roster, subject->key);
    if (person == NULL || strcmp(person->name, subject->name) != 0)
        return err_set(err, ERR_DENIED, "%s is not in the roster with this key", subject->name);
    *ret = person;
    return 0;
}

int roster_set(struct roster *roster, const struct roster_person *person, struct err *err)
{
    const struct roster_person *other = roster_by_key(roster, person->key);
    if (other != NULL && strcmp(other->name, person->name) != 0)
        return err_set(err, ERR_CONFLICT, "%s and %s have the same key", other->name, person->name);
    size_t at = position_of(roster, person->name);
    if (at < roster->n_people && strcmp(roster->people[at].name, person->name) == 0) {
        roster->people[at] = *person;
        return 0;
    }
    roster->people = xrealloc(roster->people, roster->n_people + 1, sizeof *roster->people);
    memmove(&roster->people[at + 1], &roster->people[at],
            (roster->n_people - at) * sizeof *roster->people);
    roster->people[at] = *person;
    roster->n_people++;
    return 0;
}

static size_t passkey_position(const struct roster *roster, const char *id)
{
    return LOWER_BOUND(i, roster->n_passkeys, strcmp(roster->passkeys[i].id, id) < 0);
}

const struct passkey *roster_passkey(const struct roster *roster, const char *id)
{
    return FIND_BY_TEXT(roster->passkeys, roster->n_passkeys, id, id);
}

int roster_set_passkey(struct roster *roster, struct passkey *passkey, struct err *err)
{
    size_t at = passkey_position(roster, passkey->id);
    const struct passkey *same = roster_passkey(roster, passkey->id);
    if (roster_by_name(roster, passkey->person) == NULL)
        return err_set(err, ERR_NOT_FOUND, "user %s is not in the roster", passkey->person);
    if (same != NULL && strcmp(same->person, passkey->person) != 0)
        return err_set(err, ERR_CONFLICT, "%s and %s have the same passkey", same->person,
                       passkey->person);
    if (same != NULL) {
        passkey_done(&roster->passkeys[at]);
    } else {
        roster->passkeys =
            xrealloc(roster->passkeys, roster->n_passkeys + 1, sizeof *roster->passkeys);
        memmove(&roster->passkeys[at + 1], &roster->passkeys[at],
                (roster->n_passkeys - at) * sizeof *roster->passkeys);
        roster->n_passkeys++;
    }
    roster->passkeys[at] = *passkey;
    *passkey = (struct passkey){0};
    return 0;
}

int roster_judge_passkey(const struct roster *roster, const struct anchor *people,
                         const json_t *doc, const uint8_t challenge[HASH_SIZE],
                         const struct roster_person **ret, char ret_key[HASH_HEX_SIZE],
                         struct err *err)
{
    _cleanup_(assertion_done) struct assertion assertion = {0};
    int rc = assertion_read(doc, &assertion, err);
    if (rc < 0)
        return rc;
    const struct passkey *passkey = roster_passkey(roster, assertion.id);
    if (passkey == NULL)
        return err_set(err, ERR_DENIED, "this passkey is not in the roster");
    if (anchor_person_revoked_at(people, passkey->person) > roster->issued_at)
        return err_set(err, ERR_DENIED,
                       "a certificate of %s was revoked after the roster was signed; this user's "
                       "passkeys are rejected until a new roster is signed",
                       passkey->person);
    if ((rc = passkey_verify(passkey, &assertion, challenge, err)) < 0)
        return rc;
    *ret = roster_by_name(roster, passkey->person);
    memcpy(ret_key, passkey->digest, HASH_HEX_SIZE);
    return 0;
}

int roster_remove_passkey(struct roster *roster, const char *id, struct err *err)
{
    size_t at = passkey_position(roster, id), len = strlen(id);
    if (len == 0 || at == roster->n_passkeys || strncmp(roster->passkeys[at].id, id, len) != 0)
        return err_set(err, ERR_NOT_FOUND, "the roster has no passkey \"%.60s\"", id);
    if (roster->passkeys[at].id[len] != '\0' && at + 1 < roster->n_passkeys &&
        strncmp(roster->passkeys[at + 1].id, id, len) == 0)
        return err_set(err, ERR_CONFLICT,
                       "several passkey IDs begin with \"%.60s\"; give more of the ID", id);
    passkey_done(&roster->passkeys[at]);
    memmove(&roster->passkeys[at], &roster->passkeys[at + 1],
            (--roster->n_passkeys - at) * sizeof *roster->passkeys);
    return 0;
}

static void remove_passkeys(struct roster *roster, const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < roster->n_passkeys; i++)
        if (strcmp(roster->passkeys[i].person, name) == 0)
            passkey_done(&roster->passkeys[i]);
        else
            roster->passkeys[kept++] = roster->passkeys[i];
    roster->n_passkeys = kept;
}

int roster_remove(struct roster *roster, const char *name, struct err *err)
{
    size_t at = position_of(roster, name);
    if (at == roster->n_people || strcmp(roster->people[at].name, name) != 0)
        return err_set(err, ERR_NOT_FOUND, "user %s is not in the roster", name);
    memmove(&roster->people[at], &roster->people[at + 1],
            (--roster->n_people - at) * sizeof *roster->people);
    remove_passkeys(roster, name);
    return 0;
}

json_t *roster_one_person(const json_t *gates, bool suffices)
{
    json_t *list = json_array();
    JSON_EACH (rule, gates)
        if (!json_path_equals(rule, "name", GATES_ONE_PERSON))
            json_array_append(list, rule);
    if (suffices)
        json_array_append_new(list,
                              json_pack("{s:s, s:b}", "name", GATES_ONE_PERSON, "asked", true));
    return list;
}

json_t *roles_json(roles set)
{
    json_t *out = json_array();
    for (unsigned i = 0; role_names[i] != NULL; i++)
        if ((set & 1u << i) != 0)
            json_array_append_new(out, json_string(role_names[i]));
    return out;
}

static json_t *people_json(const struct roster *roster)
{
    json_t *people = json_array();
    for (size_t i = 0; i < roster->n_people; i++) {
        const struct roster_person *p = &roster->people[i];
        json_array_append_new(people, json_pack("{s:s, s:o, s:s}", "name", p->name, "roles",
                                                roles_json(p->roles), "key", p->key));
    }
    return people;
}

json_t *roster_users_json(const struct roster *roster)
{
    return json_pack("{s:I, s:i, s:b, s:o}", "roster_version", (json_int_t)roster->version,
                     "threshold", (int)roster->threshold, "one_person", roster->gates->one_person,
                     "users", people_json(roster));
}

static json_t *body_json(const struct roster *roster)
{
    json_t *body =
        json_pack("{s:s, s:I, s:I, s:s, s:o}", "cluster", roster->cluster, "version",
                  (json_int_t)roster->version, "threshold", (json_int_t)roster->threshold,
                  "issued_at", TIME_TEXT(roster->issued_at), "people", people_json(roster));
    if (roster->gates_json != NULL)
        json_object_set(body, "gates", roster->gates_json);
    if (roster->machines_root[0] != '\0')
        json_object_set_new(body, "roots",
                            json_pack("{s:s, s:s}", "machines", roster->machines_root, "people",
                                      roster->people_root));
    for (size_t i = 0; i < roster->n_passkeys; i++)
        json_array_append_new(json_put_array(body, "passkeys"), passkey_json(&roster->passkeys[i]));
    return body;
}

static int add_signature(json_t *doc, const struct identity *admin, struct err *err)
{
    _cleanup_(freep) char *signature = NULL;
    int rc = signature_make(admin, ROSTER_SCHEMA, json_object_get(doc, "body"), &signature, err);
    if (rc < 0)
        return rc;
    json_array_append_new(json_object_get(doc, "signatures"),
                          json_pack("{s:s, s:s}", "certificate", identity_certificate(admin),
                                    "signature", signature));
    return 0;
}

int roster_sign(const struct roster *roster, const struct identity *admin, char **ret,
                struct err *err)
{
    _cleanup_json_ json_t *doc = json_pack("{s:s, s:o, s:[]}", "schema", ROSTER_SCHEMA, "body",
                                           body_json(roster), "signatures");
    int rc = add_signature(doc, admin, err);
    return rc < 0 ? rc : canon_dump(doc, ret, NULL, err);
}

/* The document with its outer form checked: schema, body (an object), signatures (an array). */
static int parse_document(const char *bytes, size_t len, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (len > ROSTER_MAX)
        return err_set(err, ERR_LIMIT, "roster: larger than %d bytes", ROSTER_MAX);
    int rc = canon_parse(bytes, len, "roster", &doc, err);
    if (rc < 0)
        return rc;
    const char *schema;
    json_t *body, *signatures;
    if (json_unpack(doc, "{s:s, s:o, s:o !}", "schema", &schema, "body", &body, "signatures",
                    &signatures) < 0 ||
        !json_is_object(body) || !json_is_array(signatures))
        return err_set(err, ERR_INVALID,
                       "roster: expected only the fields schema, body and signatures");
    if (strcmp(schema, ROSTER_SCHEMA) != 0)
        return err_set(err, ERR_INVALID, "roster: unsupported schema \"%.60s\": expected \"%s\"",
                       schema, ROSTER_SCHEMA);
    *ret = TAKE_PTR(doc);
    return 0;
}

int roster_cosign(const char *bytes, size_t len, const struct identity *admin, char **ret,
                  struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc;
    if ((rc = parse_document(bytes, len, &doc, err)) < 0 ||
        (rc = add_signature(doc, admin, err)) < 0)
        return rc;
    return canon_dump(doc, ret, NULL, err);
}

static int parse_roles(const json_t *array, roles *ret, struct err *err)
{
    roles set = 0;
    JSON_EACH (item, array) {
        const char *word = or_empty(json_string_value(item));
        roles role = role_of(word);
        if (role == 0)
            return unknown_role(word, err);
        set |= role;
    }
    if (set == 0)
        return err_set(err, ERR_INVALID, "no roles");
    *ret = set;
    return 0;
}

static int parse_person(json_t *doc, struct roster *roster, struct err *err)
{
    const char *name, *key;
    json_t *list;
    uint8_t digest[HASH_SIZE];
    struct roster_person person = {0};
    if (json_unpack(doc, "{s:s, s:o, s:s !}", "name", &name, "roles", &list, "key", &key) < 0)
        return err_set(err, ERR_INVALID, "expected only the fields name, roles and key");
    int rc;
    if ((rc = name_check("person", name, err)) < 0 ||
        (rc = parse_roles(list, &person.roles, err)) < 0)
        return rc;
    if (!hash_from_hex(key, digest))
        return err_set(err, ERR_INVALID, "the key of %s must be 64 hexadecimal digits", name);
    size_t n = roster->n_people;
    if (n > 0 && strcmp(roster->people[n - 1].name, name) >= 0)
        return err_set(err, ERR_INVALID, "%s is listed twice or out of alphabetical order", name);
    snprintf(person.name, sizeof person.name, "%s", name);
    hash_hex(digest, person.key);
    return roster_set(roster, &person, err);
}

static int parse_people(const json_t *people, struct roster *roster, struct err *err)
{
    if (!json_is_array(people) || json_array_size(people) > PEOPLE_MAX)
        return err_set(err, ERR_INVALID, "roster: people must be a list of at most %d entries",
                       PEOPLE_MAX);
    JSON_EACH_AT (i, item, people)
        if (parse_person(item, roster, err) < 0)
            return err_wrap(err, "roster: user %zu", i + 1);
    return 0;
}

static size_t count_admins(const struct roster *roster)
{
    size_t n = 0;
    for (size_t i = 0; i < roster->n_people; i++)
        n += (roster->people[i].roles & ROLE_ADMIN) != 0;
    return n;
}

bool roster_names_roots(const struct roster *roster, const char *machines, const char *people)
{
    char digest[HASH_HEX_SIZE];
    if (roster->machines_root[0] == '\0')
        return true;
    roots_digest(machines, digest);
    if (strcmp(digest, roster->machines_root) != 0)
        return false;
    roots_digest(people, digest);
    return strcmp(digest, roster->people_root) == 0;
}

static int parse_roots(json_t *roots, struct roster *roster, struct err *err)
{
    const char *machines, *people;
    uint8_t a[HASH_SIZE], b[HASH_SIZE];
    if (roots == NULL)
        return 0;
    if (json_unpack(roots, "{s:s, s:s !}", "machines", &machines, "people", &people) < 0 ||
        !hash_from_hex(machines, a) || !hash_from_hex(people, b))
        return err_set(err, ERR_INVALID,
                       "roster: roots must contain the two digests \"machines\" and \"people\"");
    hash_hex(a, roster->machines_root);
    hash_hex(b, roster->people_root);
    return 0;
}

static int parse_passkeys(const json_t *list, struct roster *roster, struct err *err)
{
    if (list != NULL && (!json_is_array(list) || json_array_size(list) > PASSKEYS_MAX))
        return err_set(err, ERR_INVALID, "roster: passkeys must be a list of at most %d entries",
                       PASSKEYS_MAX);
    JSON_EACH_AT (i, item, list) {
        _cleanup_(passkey_done) struct passkey p = {0};
        int rc = passkey_read(item, &p, err);
        if (rc == 0 && i > 0 && strcmp(roster->passkeys[i - 1].id, p.id) >= 0)
            rc = err_set(err, ERR_INVALID, "listed twice or out of order");
        if (rc < 0 || (rc = roster_set_passkey(roster, &p, err)) < 0)
            return err_wrap(err, "roster: passkey %zu", i + 1);
    }
    return 0;
}

static int parse_body(json_t *body, struct roster *roster, struct err *err)
{
    const char *cluster, *issued_at;
    json_int_t version, threshold;
    json_t *people, *gates = NULL, *roots = NULL, *passkeys = NULL;
    if (json_unpack(body, "{s:s, s:I, s:I, s:s, s:o, s?o, s?o, s?o !}", "cluster", &cluster,
                    "version", &version, "threshold", &threshold, "issued_at", &issued_at, "people",
                    &people, "gates", &gates, "roots", &roots, "passkeys", &passkeys) < 0)
        return err_set(err, ERR_INVALID,
                       "roster: body: expected only the fields cluster, version, threshold, "
                       "issued_at, people, gates, roots and passkeys");
    if (!uuid_is_valid(cluster))
        return err_set(err, ERR_INVALID, "roster: cluster is not a lower-case UUID");
    if (version < 1 || version > (json_int_t)CANON_NUMBER_MAX)
        return err_set(err, ERR_INVALID, "roster: version %" PRId64 " is out of range",
                       (int64_t)version);
    snprintf(roster->cluster, sizeof roster->cluster, "%s", cluster);
    roster->version = (uint64_t)version;
    int rc;
    if ((rc = time_parse(issued_at, &roster->issued_at, err)) < 0)
        return err_wrap(err, "roster: issued_at");
    if ((rc = parse_people(people, roster, err)) < 0 ||
        (rc = parse_roots(roots, roster, err)) < 0 ||
        (rc = parse_passkeys(passkeys, roster, err)) < 0 ||
        (rc = gate_rules_read(gates, &roster->gates, err)) < 0)
        return rc;
    roster->gates_json = json_incref(gates);
    size_t admins = count_admins(roster);
    if (threshold < 1 || (size_t)threshold > admins)
        return err_set(err, ERR_INVALID,
                       "roster: the signature threshold is %" PRId64
                       ", but must be between 1 and the number of admins (%zu)",
                       (int64_t)threshold, admins);
    roster->threshold = roster->gates->threshold = (unsigned)threshold;
    return canon_digest(ROSTER_SCHEMA, body, roster->digest, err);
}

int roster_complete(const struct roster *roster, struct roster **ret, struct err *err)
{
    _cleanup_json_ json_t *body = body_json(roster);
    _cleanup_(roster_freep) struct roster *copy = xcalloc(1, sizeof *copy);
    if (parse_body(body, copy, err) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(copy);
    return 0;
}

/* Keys of those whose signatures hold, each once. */
struct signers {
    char keys[SIGNATURES_MAX][HASH_HEX_SIZE];
    size_t n;
    bool root; /* the user root CA is among them */
    struct subject first_to_expire;
    struct err skipped; /* why the last one not counted was not; code ERR_OK: all were */
};

static int check_signature(json_t *entry, const json_t *body, const struct anchor *people,
                           const char *cluster, msec at, struct signers *signers, struct err *err)
{
    const char *pem, *signature;
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    struct subject subject;
    if (json_unpack(entry, "{s:s, s:s !}", "certificate", &pem, "signature", &signature) < 0)
        return err_set(err, ERR_INVALID, "expected only the fields certificate and signature");
    int rc = chain_read(pem, &chain, err);
    if (rc < 0)
        return rc;
    if (chain.n == 1 && anchor_is_root(people, chain.crts[0])) {
        if (signature_check(chain.crts[0], ROSTER_SCHEMA, body, signature, err) < 0)
            return err_wrap(err, "the user root CA");
        signers->root = true;
        return 0;
    }
    /* A signer who has expired or been revoked since does not count; the others may suffice. */
    if (anchor_verify(people, chain.crts, chain.n, cluster, USE_PERSON, at, &subject,
                      &signers->skipped) < 0)
        return 0;
    if ((rc = signature_check(chain.crts[0], ROSTER_SCHEMA, body, signature, err)) < 0)
        return err_wrap(err, "signer %s", subject.name);
    if (signers->n == 0 || subject.not_after < signers->first_to_expire.not_after)
        signers->first_to_expire = subject;
    if (!texts_contain_n(signers->keys, signers->n, subject.key))
        memcpy(signers->keys[signers->n++], subject.key, HASH_HEX_SIZE);
    return 0;
}

static int check_signatures(const json_t *doc, const struct anchor *people, const char *cluster,
                            msec at, struct signers *signers, struct err *err)
{
    const json_t *list = json_object_get(doc, "signatures"), *body = json_object_get(doc, "body");
    if (json_array_size(list) > SIGNATURES_MAX)
        return err_set(err, ERR_LIMIT, "roster: more than %d signatures", SIGNATURES_MAX);
    JSON_EACH_AT (i, item, list) {
        int rc = check_signature(item, body, people, cluster, at, signers, err);
        if (rc < 0)
            return err_wrap(err, "roster: signature %zu", i + 1);
    }
    return 0;
}

static int check_threshold(const struct roster *roster, const struct signers *signers,
                           bool root_counts, struct err *err)
{
    unsigned n = root_counts && signers->root;
    for (size_t i = 0; i < signers->n; i++) {
        const struct roster_person *p = roster_by_key(roster, signers->keys[i]);
        n += p != NULL && (p->roles & ROLE_ADMIN) != 0;
    }
    if (n < roster->threshold)
        return err_set(
            err, ERR_UNAUTHENTICATED,
            "roster: signed by %u of the admins in roster version %" PRIu64 ", but requires %u%s%s",
            n, roster->version, roster->threshold,
            signers->skipped.code != ERR_OK ? "; not counted: " : "", signers->skipped.msg);
    return 0;
}

static int check_succession(const struct roster *roster, const struct roster *previous,
                            const struct cluster *cluster, struct err *err)
{
    if (strcmp(roster->cluster, cluster->uuid) != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "roster: belongs to another cluster (%s)",
                       roster->cluster);
    if (previous != NULL && roster->version <= previous->version)
        return err_set(err, ERR_STALE,
                       "roster: version %" PRIu64 " is not newer than the current version %" PRIu64,
                       roster->version, previous->version);
    return 0;
}

int roster_peek(const char *bytes, size_t len, struct roster **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(roster_freep) struct roster *roster = xcalloc(1, sizeof *roster);
    int rc;
    if ((rc = parse_document(bytes, len, &doc, err)) < 0 ||
        (rc = parse_body(json_object_get(doc, "body"), roster, err)) < 0)
        return rc;
    *ret = TAKE_PTR(roster);
    return 0;
}

int roster_verify(const char *bytes, size_t len, const struct anchor *people,
                  const struct cluster *cluster, const struct roster *previous, msec now,
                  struct roster **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(roster_freep) struct roster *roster = xcalloc(1, sizeof *roster);
    struct signers signers = {.n = 0};
    int rc;
    if ((rc = parse_document(bytes, len, &doc, err)) < 0 ||
        (rc = parse_body(json_object_get(doc, "body"), roster, err)) < 0 ||
        (rc = check_succession(roster, previous, cluster, err)) < 0)
        return rc;
    msec at = previous != NULL ? now : MIN(now, roster->issued_at);
    if ((rc = check_signatures(doc, people, cluster->name, at, &signers, err)) < 0 ||
        (rc = check_threshold(roster, &signers, false, err)) < 0 ||
        (previous != NULL && (rc = check_threshold(previous, &signers, true, err)) < 0))
        return rc;
    roster->signer = signers.first_to_expire;
    roster->recovered = signers.root;
    *ret = TAKE_PTR(roster);
    return 0;
}
