/* authority_roster.c - the next version of the roster: written by one admin, in force once enough
 * of the old and of the new have signed it, and until then beside the old one. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "tls/authority/authority_priv.h"
#include "tls/authority/authority_users.h"
#include "tls/authority/lineage.h"
#include "tls/pki/file.h"
#include "tls/pki/roots.h"

int authority_load_admin(const char *directory, const char *name, identity_passphrase ask,
                         void *user, struct identity **ret, struct err *err)
{
    _cleanup_(freep) char *crt = xasprintf("%s/people/%s.pem", directory, name);
    _cleanup_(freep) char *key = xasprintf("%s/people/%s.key", directory, name);
    return identity_load(crt, key, ask, user, ret, err);
}

static int choose_admin(const struct authority *a, const char *wanted, const char **ret,
                        struct err *err)
{
    const char *found = NULL;
    for (size_t i = 0; i < a->roster->n_people; i++) {
        const struct roster_person *p = &a->roster->people[i];
        _cleanup_(freep) char *key = xasprintf("%s/people/%s.key", a->directory, p->name);
        if ((p->roles & ROLE_ADMIN) == 0 || access(key, F_OK) != 0 ||
            (wanted != NULL && strcmp(wanted, p->name) != 0))
            continue;
        if (found != NULL)
            return err_set(err, ERR_CONFLICT,
                           "%s/people contains the keys of several admins; choose one with --admin",
                           a->directory);
        found = p->name;
    }
    if (found == NULL)
        return err_set(
            err, ERR_NOT_FOUND,
            "%s/people contains no key for %s%s; if the key is lost, see skein user recover --help",
            a->directory, wanted != NULL ? "the admin " : "an admin", wanted != NULL ? wanted : "");
    *ret = found;
    return 0;
}

int authority_open_admin(const struct authority *a, const struct admin_request *by,
                         struct identity **ret, struct err *err)
{
    const char *name = NULL;
    if (by->key != NULL)
        return identity_load(by->certificate, by->key, by->ask, by->user, ret, err);
    int rc = choose_admin(a, by->name, &name, err);
    return rc < 0 ? rc : authority_load_admin(a->directory, name, by->ask, by->user, ret, err);
}

static char *next_path(const struct authority *a)
{
    return xasprintf("%s/" AUTHORITY_NEXT_ROSTER, a->directory);
}

int authority_roster_free(const struct authority *a, struct err *err)
{
    _cleanup_(freep) char *path = next_path(a);
    if (!file_exists(path))
        return 0;
    return err_set(
        err, ERR_CONFLICT,
        "%s is still waiting for signatures; sign it with skein roster sign, or remove the file",
        path);
}

static int change_roster(struct roster *next, const struct roster_change *change, struct err *err)
{
    _cleanup_(passkey_done) struct passkey passkey = {0};
    int rc = 0;
    if (change->person != NULL)
        rc = roster_set(next, change->person, err);
    if (rc == 0 && change->remove != NULL)
        rc = roster_remove(next, change->remove, err);
    if (change->threshold > 0)
        next->threshold = change->threshold;
    if (rc == 0 && change->passkey != NULL &&
        (rc = passkey_read(change->passkey, &passkey, err)) == 0)
        rc = roster_set_passkey(next, &passkey, err);
    if (rc == 0 && change->remove_passkey != NULL)
        rc = roster_remove_passkey(next, change->remove_passkey, err);
    if (change->gates != NULL) {
        json_decref(next->gates_json);
        next->gates_json = json_incref((json_t *)(uintptr_t)change->gates);
    }
    if (change->machines_document != NULL) {
        roots_digest(change->machines_document, next->machines_root);
        roots_digest(change->people_document, next->people_root);
    }
    return rc;
}

static int check_enough_signers(const struct authority *a, const struct roster *next,
                                enum err_code code, struct err *err)
{
    unsigned signers = authority_count_signers(a, next);
    if (signers >= next->threshold)
        return 0;
    _cleanup_(freep) char *lower =
        signers > 0
            ? xasprintf(", or lower the threshold with skein roster set --threshold %u", signers)
            : xstrdup("");
    return err_set(err, code,
                   "nobody could change this roster again: its signature threshold is %u, but only "
                   "%u of its admins would have a valid certificate to sign with; first add an "
                   "admin with skein user add --roles admin NAME%s",
                   next->threshold, signers, lower);
}

/* Every signature on a roster is preceded by this check. */
static int review(const struct authority *a, const struct roster *next,
                  const struct identity *admin, struct err *err)
{
    if (check_enough_signers(a, next, ERR_CONFLICT, err) < 0)
        return -(int)err->code;
    return a->review != NULL ? a->review(a->review_arg, a, next, admin, err) : 0;
}

int authority_next_roster(const struct authority *a, const struct roster_change *change,
                          const struct identity *admin, msec now, char **ret, struct err *err)
{
    _cleanup_(roster_freep) struct roster *next = NULL;
    int rc = roster_peek(a->roster_text, strlen(a->roster_text), &next, err);
    if (rc < 0)
        return rc;
    next->version++;
    next->issued_at = now;
    _cleanup_(roster_freep) struct roster *complete = NULL;
    if (change_roster(next, change, err) < 0)
        return -(int)err->code;
    if (roster_complete(next, &complete, err) < 0) {
        /* If too few admins are the cause, this replaces the message with one that has advice. */
        check_enough_signers(a, next, err->code, err);
        return -(int)err->code;
    }
    if (review(a, complete, admin, err) < 0)
        return -(int)err->code;
    if (roster_sign(next, admin, ret, err) < 0 ||
        authority_check_unchanged(a, "roster.json", a->roster_text, err) < 0)
        return -(int)err->code;
    return lineage_add_roster(a, complete, err);
}

int authority_put_roster(struct authority *a, const char *text, msec now, struct err *err)
{
    _cleanup_(roster_freep) struct roster *checked = NULL;
    _cleanup_(freep) char *next = next_path(a),
                          *current = xasprintf("%s/roster.json", a->directory);
    int rc =
        roster_verify(text, strlen(text), a->anchor, &a->cluster, a->roster, now, &checked, err);
    if (rc == 0)
        rc = authority_check_next_roots(a, text, now, err);
    a->waits = rc < 0 && err->code == ERR_UNAUTHENTICATED; /* of this cluster, and well signed */
    if (a->waits)
        snprintf(a->lacks, sizeof a->lacks, "%s", err->msg);
    if (rc < 0 && !a->waits)
        return rc;
    *err = (struct err){0};
    if (authority_check_unchanged(a, "roster.json", a->roster_text, err) < 0)
        return -(int)err->code;
    rc = file_write_world_readable(a->waits ? next : current, text, err);
    if (rc == 0 && !a->waits && unlink(next) < 0 && errno != ENOENT)
        return err_set(err, ERR_IO, "%s: %s", next, strerror(errno));
    return rc < 0 || a->waits ? rc : authority_settle_roots(a->directory, err);
}

static int check_admin(const struct roster *roster, const struct identity *id, struct err *err)
{
    const struct roster_person *p = roster_by_key(roster, identity_key(id));
    /* Admin only: changes of the roster with `skein user` and `skein roster` */
    if (p == NULL || (p->roles & ROLE_ADMIN) == 0)
        return err_set(err, ERR_DENIED, "%s is not an admin in this roster",
                       p != NULL ? p->name : "the key's owner");
    return 0;
}

/* Signatures of admins of the roster in force count, and those of admins of the next. */
static int check_signer(const struct authority *a, const struct roster *waiting,
                        const struct identity *id, struct err *err)
{
    struct err unused;
    return check_admin(waiting, id, &unused) == 0 ? 0 : check_admin(a->roster, id, err);
}

int authority_check_admin(const struct authority *a, const struct admin_request *by,
                          struct err *err)
{
    _cleanup_(identity_freep) struct identity *admin = NULL;
    int rc;
    if ((rc = authority_roster_free(a, err)) < 0 ||
        (rc = authority_open_admin(a, by, &admin, err)) < 0)
        return rc;
    return check_admin(a->roster, admin, err);
}

int authority_roster_change(struct authority *a, const struct roster_change *change,
                            const struct admin_request *by, msec now, struct err *err)
{
    _cleanup_(identity_freep) struct identity *admin = NULL;
    _cleanup_(gate_rules_freep) struct gate_rules *rules = NULL;
    _cleanup_(freep) char *text = NULL;
    int rc;
    if ((rc = authority_roster_free(a, err)) < 0 ||
        (change->gates != NULL && (rc = gate_rules_read(change->gates, &rules, err)) < 0) ||
        (rc = authority_open_admin(a, by, &admin, err)) < 0 ||
        (rc = check_admin(a->roster, admin, err)) < 0 ||
        (rc = authority_next_roster(a, change, admin, now, &text, err)) < 0)
        return rc;
    return authority_put_roster(a, text, now, err);
}

int authority_roster_sign(struct authority *a, const struct admin_request *by, msec now,
                          struct err *err)
{
    _cleanup_(identity_freep) struct identity *admin = NULL;
    _cleanup_(freep) char *path = next_path(a), *text = NULL, *both = NULL;
    _cleanup_(roster_freep) struct roster *waiting = NULL;
    int rc;
    if (!file_exists(path))
        return err_set(err, ERR_NOT_FOUND, "%s: no roster is waiting for signatures", path);
    if ((rc = file_read(path, ROSTER_MAX, &text, NULL, err)) < 0 ||
        (rc = authority_open_admin(a, by, &admin, err)) < 0 ||
        (rc = roster_peek(text, strlen(text), &waiting, err)) < 0 ||
        (rc = check_signer(a, waiting, admin, err)) < 0 ||
        (rc = review(a, waiting, admin, err)) < 0 ||
        (rc = roster_cosign(text, strlen(text), admin, &both, err)) < 0)
        return rc;
    return authority_put_roster(a, both, now, err);
}
