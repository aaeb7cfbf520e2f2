#include "agent/ctl/certificates/identity_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/wait_loop.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/authority/lineage.h"
#include "tls/pki/file.h"
#include "tls/signed/succession.h"

#define LOCK_WAIT_MS 120000 /* the other command may be waiting at a prompt */
#define LOCK_NOTICE_MS 2000
#define LOCK_RETRY_MS 50

struct lock_attempt {
    int fd;
    const char *path;
    bool is_announced;
};

static int try_lock(struct wait_loop *loop, struct err *err _unused_)
{
    struct lock_attempt *attempt = loop->arg;
    if (flock(attempt->fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
        return WAIT_DONE;
    if (!attempt->is_announced && loop->elapsed >= LOCK_NOTICE_MS) {
        fprintf(stderr, "waiting for another command that is changing %s\n", attempt->path);
        attempt->is_announced = true;
    }
    return WAIT_PENDING;
}

/* ---- the lock ---- */

/* Without a lock, as on some network file systems, a write still fails if its file has changed. */
static int lock(struct identity_dir *d, struct err *err)
{
    if (d->is_locked)
        return 0;
    int fd = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return 0; /* authority_open() explains it */
    struct lock_attempt attempt = {.fd = fd, .path = d->path};
    struct wait_loop loop = {.arg = &attempt, .limit = LOCK_WAIT_MS, .interval = LOCK_RETRY_MS};
    if (wait_run(&loop, try_lock, err) < 0) {
        close(fd);
        return err_set(err, ERR_TIMEOUT,
                       "another command is still changing %s; finish or interrupt it, and run "
                       "this command again",
                       d->path);
    }
    d->lock = fd;
    d->is_locked = true;
    return 0;
}

void identity_dir_unlock(struct identity_dir *d)
{
    if (d->is_locked)
        close(d->lock);
    d->is_locked = false;
}

/* ---- the cluster's copy ---- */

static int refuse_other_cluster(const struct authority *a, struct err *err)
{
    return err_set(err, ERR_CONFLICT,
                   "%s is the identity directory of cluster %s, but this command is connected to "
                   "another cluster; try: skein context list",
                   a->directory, a->cluster.name);
}

/* *ret is the response of GET /v1/roots. */
static int ask_cluster(const struct identity_dir *d, const struct authority *a, json_t **ret,
                       struct err *err)
{
    int rc = cli_call(d->cli, "/v1/roots", NULL, ret, err);
    if (rc < 0)
        return rc;
    if (!json_path_equals(*ret, "cluster_uuid", a->cluster.uuid))
        return refuse_other_cluster(a, err);
    return 0;
}

static int update_from_documents(struct identity_dir *d, struct authority *a, const json_t *doc,
                                 struct err *err)
{
    const struct authority_documents cluster = {.machines = text_of(doc, "machines"),
                                                .people = text_of(doc, "people"),
                                                .crl = text_of(doc, "crl"),
                                                .roster = text_of(doc, "roster")};
    _cleanup_(freep) char *crl = xstrdup(a->crl);
    uint64_t version = a->roster->version;
    enum lineage_state origin = lineage_get_state(a);
    if (authority_sync(a, &cluster, d->mode, args_now(), err) < 0)
        return -(int)err->code;
    if (a->roster->version > version) {
        fprintf(d->preview.to,
                "updated %s from roster version %llu to the cluster's version %llu\n", d->path,
                (unsigned long long)version, (unsigned long long)a->roster->version);
        d->was_outdated = origin == LINEAGE_UNKNOWN;
    }
    if (strcmp(crl, a->crl) != 0)
        fprintf(d->preview.to, "added the cluster's revocations to %s\n", d->path);
    return 0;
}

int identity_dir_update(struct identity_dir *d, struct authority *a, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = ask_cluster(d, a, &doc, err);
    d->is_connected = rc == 0;
    d->preview.cli = d->is_connected ? d->cli : NULL;
    if (rc < 0 && d->needs_cluster)
        return rc;
    *err = (struct err){0};
    if (!d->is_connected)
        return 0;
    return update_from_documents(d, a, doc, err);
}

void identity_dir_warn_of_waiting_roster(const struct authority *a)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(roster_freep) struct roster *waiting = NULL;
    struct err ignored;
    if (file_read_in_dir(a->directory, AUTHORITY_NEXT_ROSTER, ROSTER_MAX, &text, &ignored) < 0 ||
        roster_peek(text, strlen(text), &waiting, &ignored) < 0)
        return;
    _cleanup_json_ json_t *list = succession_describe(a->roster, waiting);
    _cleanup_(freep) char *changes = json_join(list, ", ");
    fprintf(stderr,
            "warning: roster version %llu (%s) is not in effect, because it needs the signature of "
            "another admin; run: %s; and then: %s\n",
            (unsigned long long)waiting->version, changes[0] != '\0' ? changes : "new signatures",
            SHELL("skein roster sign --directory %s --key FILE", a->directory),
            SHELL("skein cert publish --directory %s", a->directory));
}

/* ---- opening ---- */

int identity_dir_open(struct identity_dir *d, struct err *err)
{
    authority_done(&d->a);
    if (lock(d, err) < 0 ||
        authority_open_for_sync(d->path, d->keys, d->mode, args_now(), &d->a, err) < 0 ||
        identity_dir_update(d, &d->a, err) < 0)
        return -(int)err->code;
    d->a.review = roster_preview_change;
    d->a.review_arg = &d->preview;
    free(d->first_roster);
    d->first_roster = xstrdup(d->a.roster_text);
    return 0;
}

void identity_dir_done(struct identity_dir *d)
{
    identity_dir_unlock(d);
    authority_done(&d->a);
    free(TAKE_PTR(d->first_roster));
    json_decref(TAKE_PTR(d->preview.result));
}
