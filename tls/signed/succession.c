#include "tls/signed/succession.h"

#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define MEMBER_LENGTH 32 /* hexadecimal digits */
#define REMEDY                                                                                     \
    "run skein roster reset (0.7.0 or later), or copy roster.json and crl.pem from "               \
    "/etc/pki/skein on a host; then repeat the change"

struct member {
    char name[HASH_HEX_SIZE];
};

/* Names one right of a key's owner. `role` is 0 for the right to use the key or passkey at all. */
static struct member member_of(const char *key, roles role)
{
    struct member member;
    _cleanup_(freep) char *text = xasprintf("%s %u", key, role);
    hash_domain_hex("skein.withdrawn/1", text, strlen(text), member.name);
    member.name[MEMBER_LENGTH] = '\0';
    return member;
}

static void withdraw(json_t *withdrawn, const char *key, roles role)
{
    const struct member member = member_of(key, role);
    json_object_set_new(withdrawn, member.name, json_true());
    if (json_object_size(withdrawn) > WITHDRAWN_MAX)
        json_object_del(withdrawn, json_object_iter_key(json_object_iter(withdrawn)));
}

static bool is_withdrawn(const json_t *withdrawn, const char *key, roles role)
{
    const struct member member = member_of(key, role);
    return json_object_get(withdrawn, member.name) != NULL;
}

static bool has_passkey(const struct roster *roster, const struct passkey *passkey)
{
    const struct passkey *same = roster_passkey(roster, passkey->id);
    return same != NULL && strcmp(same->digest, passkey->digest) == 0;
}

void succession_record(json_t *withdrawn, const struct roster *before, const struct roster *after)
{
    for (size_t i = 0; i < before->n_people; i++) {
        const struct roster_person *old = &before->people[i];
        const struct roster_person *kept = roster_by_key(after, old->key);
        /* An invited user has the same placeholder after a new invitation, but another passkey. */
        if (kept == NULL && roster_person_has_key(old))
            withdraw(withdrawn, old->key, 0);
        for (roles role = ROLE_VIEWER; kept != NULL && role <= ROLE_ADMIN; role <<= 1)
            if ((old->roles & ~kept->roles & role) != 0)
                withdraw(withdrawn, old->key, role);
    }
    for (size_t i = 0; i < before->n_passkeys; i++)
        if (!has_passkey(after, &before->passkeys[i]))
            withdraw(withdrawn, before->passkeys[i].digest, 0);
}

bool succession_merge(json_t *withdrawn, const json_t *list)
{
    size_t before = json_object_size(withdrawn);
    JSON_EACH (item, list) {
        const char *name = or_empty(json_string_value(item));
        if (is_hex(name, MEMBER_LENGTH) && json_object_size(withdrawn) < WITHDRAWN_MAX)
            json_object_set_new(withdrawn, name, json_true());
    }
    return json_object_size(withdrawn) > before;
}

json_t *succession_list(const json_t *withdrawn)
{
    json_t *list = json_array();
    JSON_EACH_MEMBER (name, unused, withdrawn)
        json_array_append_new(list, json_string(name));
    return list;
}

/* ---- differences ---- */

static char *roles_text(roles set)
{
    _cleanup_json_ json_t *list = roles_json(set);
    return json_join(list, ",");
}

static void describe_users(const struct roster *before, const struct roster *after, json_t *list)
{
    for (size_t i = 0; i < before->n_people; i++)
        if (roster_by_name(after, before->people[i].name) == NULL)
            json_array_append_new(list, json_sprintf("removes user %s", before->people[i].name));
    for (size_t i = 0; i < after->n_people; i++) {
        const struct roster_person *new = &after->people[i];
        const struct roster_person *old = roster_by_name(before, new->name);
        _cleanup_(freep) char *names = roles_text(new->roles);
        if (old == NULL) {
            json_array_append_new(list, json_sprintf("adds user %s (%s)", new->name, names));
            continue;
        }
        if (strcmp(old->key, new->key) != 0)
            json_array_append_new(list, json_sprintf("replaces the key of %s", new->name));
        if (old->roles != new->roles)
            json_array_append_new(list,
                                  json_sprintf("sets the roles of %s to %s", new->name, names));
    }
}

/* Lists the passkeys that only `roster` has. */
static void describe_passkeys(const struct roster *roster, const struct roster *other,
                              const char *verb, json_t *list)
{
    for (size_t i = 0; i < roster->n_passkeys; i++) {
        const struct passkey *p = &roster->passkeys[i];
        if (!has_passkey(other, p))
            json_array_append_new(list,
                                  json_sprintf("%s passkey %.12s of %s", verb, p->id, p->person));
    }
}

static bool have_same_rules(const struct roster *a, const struct roster *b)
{
    if (json_array_size(a->gates_json) == 0)
        return json_array_size(b->gates_json) == 0;
    return json_equal(a->gates_json, b->gates_json) != 0;
}

json_t *succession_describe(const struct roster *before, const struct roster *after)
{
    json_t *list = json_array();
    describe_users(before, after, list);
    describe_passkeys(before, after, "removes", list);
    describe_passkeys(after, before, "adds", list);
    if (before->threshold != after->threshold)
        json_array_append_new(list, json_sprintf("sets the threshold to %u", after->threshold));
    if (!have_same_rules(before, after))
        json_array_append_new(list, json_string("changes the approval rules"));
    if (strcmp(before->people_root, after->people_root) != 0)
        json_array_append_new(list, json_string("changes the root CAs"));
    return list;
}

/* ---- the check ---- */

/* "skein user set" of any release makes exactly one change, and may give a role back. */
static bool is_single_change(const struct roster *current, const struct roster *next)
{
    _cleanup_json_ json_t *changes = succession_describe(current, next);
    return next->version == current->version + 1 && json_array_size(changes) == 1;
}

static int refuse_restoration(const struct roster *next, const char *what, const char *user,
                              struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "roster version %llu would restore %s %s, so it seems to come from an outdated "
                   "copy of the identity directory; " REMEDY,
                   (unsigned long long)next->version, what, user);
}

static int check_restores_nothing(const struct roster *current, const struct roster *next,
                                  const json_t *withdrawn, struct err *err)
{
    bool may_restore_roles = is_single_change(current, next);
    for (size_t i = 0; i < next->n_people; i++) {
        const struct roster_person *new = &next->people[i];
        const struct roster_person *old = roster_by_key(current, new->key);
        if (old == NULL && is_withdrawn(withdrawn, new->key, 0))
            return refuse_restoration(next, "the removed key of user", new->name, err);
        if (old == NULL || may_restore_roles)
            continue;
        for (roles role = ROLE_VIEWER; role <= ROLE_ADMIN; role <<= 1)
            if ((new->roles & ~old->roles &role) != 0 && is_withdrawn(withdrawn, new->key, role))
                return refuse_restoration(next, "a removed role of user", new->name, err);
    }
    for (size_t i = 0; i < next->n_passkeys; i++) {
        const struct passkey *p = &next->passkeys[i];
        if (!has_passkey(current, p) && is_withdrawn(withdrawn, p->digest, 0))
            return refuse_restoration(next, "a removed passkey of user", p->person, err);
    }
    return 0;
}

static int refuse_other_origin(const struct roster *current, const struct roster *next,
                               struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "roster version %llu was not derived from the cluster's version %llu, so it "
                   "comes from an outdated copy of the identity directory; " REMEDY,
                   (unsigned long long)next->version, (unsigned long long)current->version);
}

int succession_check(const struct roster *current, const struct roster *next,
                     const json_t *ancestors, const json_t *withdrawn, struct err *err)
{
    if (strcmp(current->digest, next->digest) == 0)
        return 0;
    if (next->version <= current->version)
        return refuse_other_origin(current, next, err);
    uint64_t distance = next->version - current->version;
    /* The ancestors do not reach back to the current version. */
    if (distance > json_array_size(ancestors))
        return check_restores_nothing(current, next, withdrawn, err);
    const char *ancestor = json_string_value(json_array_get(ancestors, (size_t)distance - 1));
    if (strcmp(or_empty(ancestor), current->digest) != 0)
        return refuse_other_origin(current, next, err);
    return 0;
}
