#include "tls/authority/authority_sync.h"

#include <unistd.h>

#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/authority/authority_priv.h"
#include "tls/authority/lineage.h"
#include "tls/pki/file.h"
#include "tls/pki/roots.h"

enum outcome {
    KEEP,  /* the directory's document is the cluster's, or is derived from it */
    TAKE,  /* the cluster's document replaces the directory's */
    MERGE, /* each revocation list has something that the other lacks */
};

/* ---- revocation lists ---- */

/* Both lists of a crl.pem, verified against the directory's root CAs. */
struct lists {
    struct anchor *machines, *people;
};

static void lists_done(struct lists *l)
{
    anchor_free(l->machines);
    anchor_free(l->people);
}

static int lists_read(const struct authority *a, const char *crl, struct lists *l, struct err *err)
{
    int rc = anchor_new(a->machines_document, crl, &l->machines, err);
    return rc < 0 ? rc : anchor_new(a->people_document, crl, &l->people, err);
}

static bool lists_follow(const struct lists *next, const struct lists *previous)
{
    return anchor_crl_follows(next->machines, previous->machines) &&
           anchor_crl_follows(next->people, previous->people);
}

/* The next list copies the entries of every list in the file, so all of them must be verified. */
static bool has_only_verified_lists(const char *crl, const struct lists *l)
{
    static const char begin[] = "-----BEGIN";
    size_t n = 0;
    for (const char *at = strstr(crl, begin); at != NULL; at = strstr(at + 1, begin))
        n++;
    return n == 2 && anchor_crl_number(l->machines) > 0 && anchor_crl_number(l->people) > 0;
}

static int compare_crls(const struct authority *a, const char *crl, enum outcome *ret,
                        struct err *err)
{
    _cleanup_(lists_done) struct lists own = {0};
    _cleanup_(lists_done) struct lists held = {0};
    *ret = KEEP;
    if (strcmp(a->crl, crl) == 0)
        return 0;
    if (lists_read(a, a->crl, &own, err) < 0 || lists_read(a, crl, &held, err) < 0)
        return err_wrap(err, "cannot verify the cluster's revocation list");
    /* Hosts take a list only if its number is higher than that of their own. */
    uint64_t held_number = anchor_crl_number(held.machines) + anchor_crl_number(held.people);
    bool is_ahead = lists_follow(&own, &held) && authority_crl_number(a) > held_number;
    if (!is_ahead)
        *ret = lists_follow(&held, &own) ? TAKE : MERGE;
    if (*ret != KEEP && !has_only_verified_lists(crl, &held))
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the cluster's revocation list is not signed by the root CAs in %s",
                       a->directory);
    return 0;
}

static int refuse_merge(const struct authority *a, struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "another copy of the identity directory has changed the revocation list too; to "
                   "merge both lists, run: %s; then repeat this command",
                   SHELL("skein cert renew-crl --directory %s", a->directory));
}

/* ---- rosters ---- */

static int refuse_conflict(const struct authority *a, const struct roster *held, struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "%s has roster changes that were not derived from the cluster's version %llu, "
                   "and that would undo other changes; discard them with %s, and make them again",
                   a->directory, (unsigned long long)held->version,
                   SHELL("skein roster reset --directory %s", a->directory));
}

/* Returns true if a roster other than the cluster's is waiting for signatures. */
static bool has_other_waiting(const struct authority *a, const struct roster *held)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(roster_freep) struct roster *waiting = NULL;
    struct err ignored;
    if (file_read_in_dir(a->directory, AUTHORITY_NEXT_ROSTER, ROSTER_MAX, &text, &ignored) < 0)
        return false;
    return roster_peek(text, strlen(text), &waiting, &ignored) < 0 ||
           strcmp(waiting->digest, held->digest) != 0;
}

static int compare_rosters(const struct authority *a, const struct roster *held, enum outcome *ret,
                           struct err *err)
{
    const struct roster *own = a->roster;
    *ret = KEEP;
    if (strcmp(own->digest, held->digest) == 0)
        return 0;
    if (held->version == own->version)
        return refuse_conflict(a, held, err);
    if (held->version > own->version) {
        if (lineage_get_state(a) == LINEAGE_UNPUBLISHED || has_other_waiting(a, held))
            return refuse_conflict(a, held, err);
        *ret = TAKE;
        return 0;
    }
    /* If the ancestors do not reach back to the cluster's version, the agents decide. */
    _cleanup_json_ json_t *ancestors = lineage_get_ancestors(a);
    const char *ancestor =
        json_string_value(json_array_get(ancestors, (size_t)(own->version - held->version - 1)));
    if (ancestor != NULL && strcmp(ancestor, held->digest) != 0)
        return refuse_conflict(a, held, err);
    return 0;
}

static bool has_same_newest_root(const char *document, gnutls_x509_crt_t own)
{
    _cleanup_(chain_done) struct chain roots = {.n = 0};
    struct err ignored;
    return roots_read(document, &roots, &ignored) == 0 &&
           gnutls_x509_crt_equals(roots.crts[0], own) != 0;
}

static int check_root_cas(const struct authority *a, const struct authority_documents *cluster,
                          struct err *err)
{
    if (has_same_newest_root(cluster->machines, a->machines.crt) &&
        has_same_newest_root(cluster->people, a->people.crt))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "%s does not have the root CAs that the cluster uses; replace it with the copy "
                   "in which skein cert rotate-root last succeeded",
                   a->directory);
}

/* A host could send any roster, so admins that the directory knows must have signed it. */
static int verify_roster(const struct authority *a, const struct authority_documents *cluster,
                         const struct roster *held, const char *crl, msec now, struct err *err)
{
    _cleanup_(anchor_freep) struct anchor *people = NULL;
    _cleanup_(roster_freep) struct roster *checked = NULL;
    struct roster known = *a->roster;
    known.version = 0;
    bool has_same_roots = strcmp(cluster->machines, a->machines_document) == 0 &&
                          strcmp(cluster->people, a->people_document) == 0;
    if (!has_same_roots && (held->machines_root[0] == '\0' ||
                            !roster_names_roots(held, cluster->machines, cluster->people)))
        return err_set(err, ERR_UNAUTHENTICATED, "the cluster's roster lists other root CAs");
    if (anchor_new(a->people_document, crl, &people, err) < 0)
        return -(int)err->code;
    if (roster_verify(cluster->roster, strlen(cluster->roster), people, &a->cluster, &known,
                      MIN(now, held->issued_at), &checked, err) == 0)
        return 0;
    return err_set(
        err, ERR_UNAUTHENTICATED,
        "the cluster's roster version %llu is not signed by enough of the admins that %s "
        "knows and has not revoked; if you trust a host, copy roster.json and crl.pem "
        "from its /etc/pki/skein, and repeat the change",
        (unsigned long long)held->version, a->directory);
}

/* Root CAs that another copy has retired are replaced as if this copy had retired them. */
static int take_roster(const struct authority *a, const struct authority_documents *cluster,
                       const struct roster *held, struct err *err)
{
    _cleanup_(freep) char *waiting = xasprintf("%s/" AUTHORITY_NEXT_ROSTER, a->directory);
    const char *directory = a->directory;
    if (strcmp(cluster->people, a->people_document) != 0) {
        if (file_write_world_readable_in_dir(directory, "machines.next.pem", cluster->machines,
                                             err) < 0 ||
            file_write_world_readable_in_dir(directory, "people.next.pem", cluster->people, err) <
                0)
            return -(int)err->code;
    }
    if (file_write_world_readable_in_dir(directory, "roster.json", cluster->roster, err) < 0)
        return -(int)err->code;
    unlink(waiting);
    if (lineage_mark_roster_published(a, held, err) < 0)
        return -(int)err->code;
    return authority_settle_roots(directory, err);
}

/* ---- both ---- */

int authority_open_for_sync(const char *directory, const struct pki_keys *keys,
                            enum authority_sync_mode mode, msec now, struct authority *ret,
                            struct err *err)
{
    enum revoked_signers signers =
        mode == SYNC_DISCARD_CHANGES ? REVOKED_SIGNERS_COUNT : REVOKED_SIGNERS_FAIL;
    return authority_load(directory, keys, signers, now, ret, err);
}

int authority_sync(struct authority *a, const struct authority_documents *cluster,
                   enum authority_sync_mode mode, msec now, struct err *err)
{
    _cleanup_(roster_freep) struct roster *held = NULL;
    enum outcome roster = TAKE, crl = KEEP;
    struct err ignored; /* a directory that is up to date may be read-only */
    if (roster_peek(cluster->roster, strlen(cluster->roster), &held, err) < 0)
        return err_wrap(err, "the agent sent an invalid document");
    if (held->version >= a->roster->version || mode == SYNC_DISCARD_CHANGES) {
        if (check_root_cas(a, cluster, err) < 0)
            return -(int)err->code;
    }
    if (mode == SYNC_KEEP_CHANGES && compare_rosters(a, held, &roster, err) < 0)
        return -(int)err->code;
    if (compare_crls(a, cluster->crl, &crl, err) < 0)
        return -(int)err->code;
    /* A merge needs a roster without conflicts, so a reset must not wait for the merge. */
    bool can_merge = a->machines.key != NULL;
    if (crl == MERGE && !can_merge && mode == SYNC_KEEP_CHANGES)
        return refuse_merge(a, err);

    bool is_same_roster = strcmp(held->digest, a->roster->digest) == 0;
    /* The same content can have other signatures, and the hosts compare whole documents. */
    if (is_same_roster && strcmp(cluster->roster, a->roster_text) != 0)
        roster = TAKE;
    if (roster == TAKE) {
        /* Only the newest of several lists counts, so each is applied on its own. */
        if (verify_roster(a, cluster, held, a->crl, now, err) < 0)
            return -(int)err->code;
        if (crl != KEEP && verify_roster(a, cluster, held, cluster->crl, now, err) < 0)
            return -(int)err->code;
        if (take_roster(a, cluster, held, err) < 0)
            return -(int)err->code;
    } else if (is_same_roster) {
        lineage_mark_roster_published(a, held, &ignored);
    }

    _cleanup_(freep) char *both = xasprintf("%s%s", a->crl, cluster->crl);
    if (crl == MERGE && can_merge && authority_write_crl(a, both, NULL, now, err) < 0)
        return -(int)err->code;
    if (crl == TAKE &&
        file_write_world_readable_in_dir(a->directory, "crl.pem", cluster->crl, err) < 0)
        return -(int)err->code;
    return authority_reload(a, now, err);
}
