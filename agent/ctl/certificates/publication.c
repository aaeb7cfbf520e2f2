#include "agent/ctl/certificates/publication.h"

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/finding.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/trust_digest.h"
#include "tls/authority/lineage.h"
#include "tls/pki/file.h"
#include "tls/pki/revoked.h"

#define WAIT_REACHABLE_S 60
#define RETRY_MS 6000
#define QUIET_MS 5000 /* a change that spreads faster than this prints no progress */

void publication_done(struct publication *p)
{
    json_decref(TAKE_PTR(p->issued));
    free(TAKE_PTR(p->crl));
}

/* An agent refuses HTTPS requests for a moment while it replaces its certificate, and an election
 * takes a moment too. Publishing the same documents twice is harmless. */
static int call_with_retries(const struct identity_dir *dir, const char *path, const char *body,
                             json_t **ret, struct err *err)
{
    const struct wait_loop loop = {.outage = RETRY_MS};
    if (dir->cli->url == NULL && !dir->is_connected)
        return cli_call(dir->cli, path, body, ret, err);
    return wait_call(loop, dir->cli, path, body, ret, err);
}

/* ---- sending ---- */

static int post(const struct publication *p, const struct authority *a, const json_t *ancestors,
                struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:s, s:s, s:s, s:O}", "machines", a->machines_document, "people", a->people_document,
        "crl", a->crl, "roster", a->roster_text, "ancestors", ancestors);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    bool is_forced = p->is_forced || (p->without != NULL && p->without[0] != NULL);
    return call_with_retries(p->dir, is_forced ? "/v1/roots?force=1" : "/v1/roots", text, &answer,
                             err);
}

/* The agents cannot always tell whether a roster of unknown origin undoes a removal. */
static void warn_of_unknown_origin(const struct identity_dir *dir, const struct authority *a,
                                   const json_t *ancestors)
{
    _cleanup_json_ json_t *held = fetch_optional(dir->cli, "/v1/users");
    int64_t oldest = (int64_t)(a->roster->version - json_array_size(ancestors));
    if (held == NULL || number_at(held, "roster_version") >= oldest)
        return;
    for (size_t i = 0; i < a->roster->n_people; i++) {
        const struct roster_person *p = &a->roster->people[i];
        _cleanup_json_ json_t *own = roles_json(p->roles);
        _cleanup_(freep) char *names = json_join(own, ",");
        const json_t *user = json_find_object_by_string(json_at(held, "users"), "key", p->key);
        if (!json_equal(json_at(user, "roles"), own))
            fprintf(stderr,
                    "warning: this roster gives user %s (%s) access that the cluster's roster does "
                    "not; if that undoes a removal, remove the user again\n",
                    p->name, names);
    }
}

static int send_documents(const struct publication *p, const struct authority *a, struct err *err)
{
    _cleanup_json_ json_t *ancestors = lineage_get_ancestors(a);
    /* An admin with a recovered key may publish, but cannot read anything yet. */
    if (p->dir->is_connected)
        warn_of_unknown_origin(p->dir, a, ancestors);
    return post(p, a, ancestors, err);
}

/* Restores the roster that this command started from. Returns true if it did. A change of the root
 * CAs has also moved their keys, and stays. */
static bool take_back(const struct identity_dir *dir, const struct authority *a)
{
    _cleanup_(roster_freep) struct roster *first = NULL;
    struct err ignored;
    if (strcmp(dir->first_roster, a->roster_text) == 0 ||
        roster_peek(dir->first_roster, strlen(dir->first_roster), &first, &ignored) < 0)
        return false;
    if (strcmp(first->people_root, a->roster->people_root) != 0)
        return false;
    return file_write_world_readable_in_dir(dir->path, "roster.json", dir->first_roster,
                                            &ignored) == 0;
}

int publication_send(struct publication *p, struct err *err)
{
    struct identity_dir *dir = p->dir;
    _cleanup_(authority_done) struct authority a = {0};
    struct err ignored; /* the directory may be read-only */
    if (authority_open(dir->path, NULL, args_now(), &a, err) < 0)
        return -(int)err->code;
    /* The cluster may have changed while the command waited at a prompt. */
    int rc = identity_dir_update(dir, &a, err);
    if (rc == 0)
        rc = send_documents(p, &a, err);
    if (rc == -ERR_CONFLICT && take_back(dir, &a))
        return err_set(err, ERR_STALE,
                       "nothing was changed, because the cluster holds another roster or "
                       "revocation list than this change was derived from; run the command again, "
                       "or copy roster.json and crl.pem from /etc/pki/skein on a host first");
    if (rc < 0)
        return rc;
    lineage_mark_roster_published(&a, a.roster, &ignored);
    free(dir->first_roster);
    dir->first_roster = xstrdup(a.roster_text);
    p->number = (int64_t)(a.roster->version + authority_crl_number(&a));
    snprintf(p->digest, sizeof p->digest, TRUST_DIGEST_FORMAT, trust_digest(a.roster_text, a.crl));
    publication_done(p);
    p->crl = xstrdup(a.crl);
    return authority_list(&a, args_now(), &p->issued, err);
}

/* ---- waiting ---- */

/* What one look at the hosts shows. */
struct seen {
    size_t hosts, hold, renewed;
    bool has_sleepers;       /* that lack the update */
    struct buf lacking, old; /* names, with why */
    struct buf skipped;      /* likewise; they lack the update, and are not waited for */
};

static void seen_done(struct seen *s)
{
    buf_done(&s->lacking);
    buf_done(&s->old);
    buf_done(&s->skipped);
}

static void add(struct buf *to, const char *name, const char *why)
{
    buf_addf(to, "%s%s%s", to->len > 0 ? ", " : "", name, why);
}

/* A host whose certificates are all revoked never reports again. */
static bool is_revoked(const struct publication *p, const char *host)
{
    bool revoked = false;
    JSON_EACH (one, p->issued) {
        if (!json_path_equals(one, "name", host) || !json_path_equals(one, "use", "agent"))
            continue;
        if (json_path_equals(one, "status", "valid"))
            return false;
        revoked = revoked || json_path_equals(one, "status", "revoked");
    }
    return revoked;
}

static bool holds(const struct publication *p, const json_t *host)
{
    const char *digest = text_at(host, "trust.digest");
    int64_t number = json_integer_at_path(host, "trust.number");
    if (digest == NULL) /* the host has not reported yet */
        return false;
    if (number <= p->number)
        return strcmp(digest, p->digest) == 0;
    /* A later publication, which must be derived from this one, has overtaken it. */
    _cleanup_json_ json_t *newest = fetch_optional(p->dir->cli, "/v1/roots");
    return json_path_equals(newest, "digest", digest);
}

static int look(const struct publication *p, struct seen *s, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = call_with_retries(p->dir, "/v1/hosts", NULL, &doc, err);
    if (rc < 0)
        return rc;
    text_tidy_json(&doc);
    JSON_EACH (host, json_object_get(doc, "hosts")) {
        const char *name = text_or(host, "name", "?");
        bool alive = json_path_is_true(host, "alive");
        const char *why = alive ? "" : " (unreachable)";
        bool is_in_standby = json_path_equals(host, "state", "standby");
        if (is_in_standby)
            why = " (in standby)";
        if (p->without != NULL && texts_contain(p->without, name))
            continue;
        const char *serial = text_at(host, "trust.certificate_serial");
        if (serial != NULL && revoked_has_serial(p->crl, serial))
            continue;
        if (!alive && is_revoked(p, name))
            continue;
        bool has_update = holds(p, host);
        if (!alive && p->reachable_only) {
            if (!has_update)
                add(&s->skipped, name, why);
            continue;
        }
        bool renewed = has_update && json_path_is_true(host, "trust.renewed");
        s->hosts++;
        s->has_sleepers |= is_in_standby && !has_update;
        s->hold += has_update;
        s->renewed += renewed;
        if (!has_update)
            add(&s->lacking, name, why);
        if (!renewed)
            add(&s->old, name, why);
    }
    return 0;
}

int publication_list_unrenewed(const struct publication *p, struct buf *names, struct err *err)
{
    _cleanup_(seen_done) struct seen s = {.hosts = 0};
    int rc = look(p, &s, err);
    if (s.old.len > 0)
        add(names, s.old.data, "");
    return rc;
}

struct watch {
    const struct publication *publication;
    enum publication_goal goal;
    char *printed; /* the last line; owned */
};

static int watch_hosts(struct wait_loop *loop, struct err *err)
{
    struct watch *w = loop->arg;
    const struct publication *p = w->publication;
    FILE *to = p->dir->preview.to;
    _cleanup_(seen_done) struct seen s = {.hosts = 0};
    if (look(p, &s, err) < 0)
        return WAIT_FAILED;
    const struct buf *missing = w->goal == HOSTS_HAVE_RENEWED ? &s.old : &s.lacking;
    _cleanup_(freep) char *line =
        w->goal == HOSTS_HAVE_RENEWED
            ? xasprintf("%zu of %zu hosts have the update, %zu have renewed their certificates",
                        s.hold, s.hosts, s.renewed)
            : xasprintf("%zu of %zu hosts have the update", s.hold, s.hosts);
    bool quiet =
        p->reachable_only && w->printed == NULL && (loop->elapsed < QUIET_MS || missing->len == 0);
    if (!quiet && !text_is(w->printed, line)) {
        fprintf(to, "%s%s%s\n", line, missing->len > 0 ? "; waiting for: " : "",
                missing->len > 0 ? missing->data : "");
        replace_copy(&w->printed, line);
    }
    if (loop->looks == 0 && s.has_sleepers)
        fputs("hosts in standby receive the update when they wake; to wake them now, run: "
              "skein host wake --all\n",
              to);
    fflush(to);
    if (missing->len > 0)
        return wait_pending(err, "still waiting for %s", missing->data);
    if (s.skipped.len > 0)
        fprintf(stderr,
                "warning: the change is not in effect on %s; a host receives it when it "
                "returns; to wait for that, run: %s\n",
                s.skipped.data, SHELL("skein cert publish --directory %s", p->dir->path));
    return WAIT_DONE;
}

int publication_wait(const struct publication *p, enum publication_goal goal, struct err *err)
{
    struct watch w = {.publication = p, .goal = goal};
    struct wait_loop loop = {.arg = &w,
                             .limit = MAX((msec)p->seconds * 1000, (msec)1),
                             .continuation = "run the same command again to continue"};
    identity_dir_unlock(p->dir);
    int rc = wait_run(&loop, watch_hosts, err);
    free(w.printed);
    if (rc < 0)
        return rc;
    identity_dir_warn_of_waiting_roster(&p->dir->a);
    finding_warn(p->dir->cli, "SKEIN_APPROVAL_RULE_UNMATCHED", NULL);
    return 0;
}

int publication_run(struct identity_dir *dir, const char *without, struct err *err)
{
    const char *const hosts[] = {without, NULL};
    _cleanup_(publication_done) struct publication p = {
        .dir = dir, .without = hosts, .reachable_only = true, .seconds = WAIT_REACHABLE_S};
    int rc = publication_send(&p, err);
    if (rc == 0)
        rc = publication_wait(&p, HOSTS_HOLD_DOCUMENTS, err);
    if (rc == 0 || rc == -ERR_STALE)
        return rc;
    return err_wrap(err,
                    "the change is saved in %s, but is not in effect on all hosts (run skein cert "
                    "publish to try again)",
                    dir->path);
}
