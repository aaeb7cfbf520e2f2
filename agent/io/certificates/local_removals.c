#include "agent/io/certificates/local_removals.h"

#include <stdio.h>

#include "agent/core/base/health_report.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "tls/pki/revoked.h"

#define GRACE_MS 10000 /* voters with a quorum accept a host's files well within this time */
#define FINDINGS_MAX 16

/* The record has the texts "roster" and "crl" that the host last held, and the list "removals":
 *   kind     "user", "role", "passkey" or "certificate"
 *   id       the user's key, the passkey's ID, or the certificate's serial number
 *   role     for the kind "role"
 *   about    the user's name, or the serial number
 *   what     a phrase for messages
 *   version  of the last roster that granted the access; 0 for a certificate
 *   at       wall time of the change
 *   missing  the voters have been seen to hold documents without the change */

static struct roster *parse_roster(const char *text)
{
    struct roster *roster = NULL;
    struct err ignored;
    roster_peek(text, strlen(text), &roster, &ignored);
    return roster;
}

/* ---- recording ---- */

/* Takes `what`. */
static json_t *add(json_t *list, const char *kind, const char *id, const char *about, json_t *what)
{
    json_t *entry =
        json_pack("{s:s, s:s, s:s, s:o}", "kind", kind, "id", id, "about", about, "what", what);
    json_array_append_new(list, entry);
    return entry;
}

static void add_user(json_t *list, const struct roster_person *old, const struct roster *after)
{
    const struct roster_person *kept = roster_by_key(after, old->key);
    if (kept == NULL) {
        bool has_new_key = roster_by_name(after, old->name) != NULL;
        add(list, "user", old->key, old->name,
            json_sprintf("%suser %s", has_new_key ? "the previous key of " : "", old->name));
        return;
    }
    for (roles role = ROLE_VIEWER; role <= ROLE_ADMIN; role <<= 1) {
        if ((old->roles & ~kept->roles & role) == 0)
            continue;
        _cleanup_json_ json_t *names = roles_json(role);
        const char *name = json_string_value(json_array_get(names, 0));
        json_t *entry = add(list, "role", old->key, old->name,
                            json_sprintf("the role %s of user %s", name, old->name));
        json_put_integer(entry, "role", role);
    }
}

static void add_roster_changes(json_t *list, const struct roster *before,
                               const struct roster *after)
{
    for (size_t i = 0; i < before->n_people; i++)
        add_user(list, &before->people[i], after);
    for (size_t i = 0; i < before->n_passkeys; i++) {
        const struct passkey *p = &before->passkeys[i];
        /* The entry for a removed user covers the user's passkeys. */
        if (roster_by_name(after, p->person) != NULL && roster_passkey(after, p->id) == NULL)
            add(list, "passkey", p->id, p->person,
                json_sprintf("the passkey %.12s of user %s", p->id, p->person));
    }
    JSON_EACH (entry, list)
        json_put_integer(entry, "version", before->version);
}

static void add_revocations(json_t *list, const char *root, const char *before, const char *after)
{
    _cleanup_(revoked_done) struct revoked revoked = {0};
    struct err ignored;
    if (revoked_since(root, after, before, &revoked, &ignored) < 0)
        return;
    for (size_t i = 0; i < revoked.n; i++) {
        char serial[2 * SERIAL_BYTES + 1];
        hex_encode_upper(revoked.serials[i], SERIAL_BYTES, serial);
        add(list, "certificate", serial, serial, json_sprintf("the certificate %s", serial));
    }
}

bool local_removals_note(json_t *record, const struct trust_roots *own, msec wall)
{
    if (json_path_equals(record, "roster", own->roster) &&
        json_path_equals(record, "crl", own->crl))
        return false;
    _cleanup_(roster_freep) struct roster *before = parse_roster(text_of(record, "roster"));
    _cleanup_(roster_freep) struct roster *after = parse_roster(own->roster);
    _cleanup_json_ json_t *changes = json_array();
    if (before == NULL || after == NULL || strcmp(before->cluster, after->cluster) != 0) {
        json_object_clear(record);
    } else {
        /* An older roster lacks users because it predates them. */
        if (after->version > before->version)
            add_roster_changes(changes, before, after);
        add_revocations(changes, own->machines, text_of(record, "crl"), own->crl);
        add_revocations(changes, own->people, text_of(record, "crl"), own->crl);
    }
    JSON_EACH (entry, changes)
        json_put_integer(entry, "at", wall);
    json_array_extend(json_put_array(record, "removals"), changes);
    json_object_set_new(record, "roster", json_string(own->roster));
    json_object_set_new(record, "crl", json_string(own->crl));
    return true;
}

/* ---- the voters' documents ---- */

static bool grants(const struct roster *roster, const char *crl, const json_t *entry)
{
    const char *id = text_of(entry, "id");
    if (json_path_equals(entry, "kind", "certificate"))
        return !revoked_has_serial(crl, id);
    if (json_path_equals(entry, "kind", "passkey"))
        return roster_passkey(roster, id) != NULL;
    const struct roster_person *user = roster_by_key(roster, id);
    if (user != NULL && json_path_equals(entry, "kind", "role"))
        return (user->roles & (roles)json_integer_at_path(entry, "role")) != 0;
    return user != NULL;
}

bool local_removals_compare(json_t *record, const struct trust_roots *agreed)
{
    json_t *list = json_at(record, "removals");
    if (json_array_size(list) == 0)
        return false;
    _cleanup_(roster_freep) struct roster *roster = parse_roster(agreed->roster);
    bool has_changed = false;
    for (size_t i = json_array_size(list); roster != NULL && i > 0; i--) {
        json_t *entry = json_array_get(list, i - 1);
        /* A voter that replays its log passes through rosters that predate the user. */
        if ((int64_t)roster->version < json_integer_at_path(entry, "version"))
            continue;
        if (!grants(roster, agreed->crl, entry)) {
            json_array_remove(list, i - 1);
            has_changed = true;
        } else if (!json_path_is_true(entry, "missing")) {
            json_object_set_new(entry, "missing", json_true());
            has_changed = true;
        }
    }
    return has_changed;
}

/* ---- consequences ---- */

int local_removals_admit(const json_t *record, const struct roster *own, const char *user,
                         struct err *err)
{
    const struct roster_person *person = roster_by_name(own, user);
    if (person == NULL)
        return 0;
    JSON_EACH (entry, json_at(record, "removals"))
        if (json_path_equals(entry, "kind", "user") && json_path_equals(entry, "id", person->key))
            return err_set(err, ERR_DENIED, "%s was removed from the roster on this host", user);
    return 0;
}

void local_removals_report(const json_t *record, msec wall, Skein__HostChecks *checks)
{
    size_t n = 0;
    JSON_EACH (entry, json_at(record, "removals")) {
        if (!json_path_is_true(entry, "missing") ||
            llabs(wall - json_integer_at_path(entry, "at")) < GRACE_MS)
            continue;
        if (json_path_equals(entry, "kind", "certificate"))
            health_report(checks, CHECK_REVOCATION_NOT_ACCEPTED, text_of(entry, "about"),
                          "%s was revoked on this host, but is still valid in the cluster",
                          text_of(entry, "what"));
        else
            health_report(checks, CHECK_REMOVAL_NOT_ACCEPTED, text_of(entry, "about"),
                          "%s was removed on this host, but is still in the cluster's roster",
                          text_of(entry, "what"));
        n++;
        if (n == FINDINGS_MAX)
            return;
    }
}
