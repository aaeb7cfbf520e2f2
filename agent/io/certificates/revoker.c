#include "agent/io/certificates/revoker.h"

#include <unistd.h>

#include "agent/io/base/background.h"
#include "proto/base/texts.h"
#include "tls/pki/beside.h"
#include "tls/pki/file.h"
#include "tls/pki/roots.h"

#define RETRY_MS 5000
#define RECHECK_MS 60000 /* other CAs publish their lists a few times a day at most */
#define CRL_MAX (1 << 20)
#define APPLIED "hypervisor-crl.pem" /* what libvirtd has, in the state directory */

/* One list on its way, in the thread. */
struct work {
    char *root, *crls, *applied, *libvirt_crl, *qemu_crl;
    int (*reload)(const struct revoked *revoked, unsigned *ret_ended, struct err *err);
    int (*apply)(struct revoked *ret, unsigned *ret_ended, struct err *err);
    struct revoked revoked; /* .list NULL: nothing is new */
    unsigned ended;
    bool is_recheck; /* of a list that is already in force */
    struct err err;
};

struct revoker {
    struct revoker_conf conf;  /* its strings are owned here */
    char *root, *crls;         /* the newest; NULL: none yet */
    bool waits;                /* it has not been given to a thread */
    struct background *errand; /* NULL: none runs */
    uv_timer_t retry;
};

static void work_drop(void *arg)
{
    struct work *w = arg;
    revoked_done(&w->revoked);
    free(w->root);
    free(w->crls);
    free(w->applied);
    free(w->libvirt_crl);
    free(w->qemu_crl);
    free(w);
}

/* ---- in the thread ---- */

/* Sets *ret to the new text of a file with lists, and leaves it NULL if the file is up to date or
 * its directory is missing. While the other CAs' file is unusable, their last lists stay. */
static int compose(const char *path, const char *ours, char **ret, struct err *err)
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        return 0;
    _cleanup_(freep) char *folder = xasprintf("%.*s", (int)(slash - path), path);
    if (access(folder, F_OK) < 0)
        return 0;
    _cleanup_(freep) char *link = xasprintf("%s" BESIDE_OTHERS_SUFFIX, path);
    _cleanup_(freep) char *before = NULL, *others = NULL, *all = NULL;
    int rc = file_read(path, CRL_MAX, &before, NULL, err);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    *err = (struct err){0};
    bool has_others = file_read(link, CRL_MAX, &others, NULL, NULL) == 0 && beside_has_list(others);
    if ((rc = beside_lists(has_others ? others : before, ours, &all, err)) < 0)
        return rc;
    if (!beside_lists_match(or_empty(before), all))
        *ret = TAKE_PTR(all);
    return 0;
}

static int put(const char *path, const char *text, struct err *err)
{
    return text != NULL ? file_write_world_readable(path, text, err) : 0;
}

/* The roots, and of what stands there the issuers that are still below one of them: libvirt and
 * QEMU judge their own certificates by this file alone. */
static int put_authorities(const char *crl, const char *name, const char *roots, struct err *err)
{
    const char *slash = strrchr(crl, '/');
    _cleanup_(freep) char *path = xasprintf("%.*s/%s", slash != NULL ? (int)(slash - crl) : 0, crl,
                                            name),
                          *before = NULL, *after = NULL;
    if (slash == NULL || !file_exists(path))
        return 0;
    int rc;
    if ((rc = file_read(path, CRL_MAX, &before, NULL, err)) < 0 ||
        (rc = roots_replace(before, roots, &after, err)) < 0 || strcmp(before, after) == 0)
        return rc;
    return file_write_world_readable(path, after, err);
}

static int carry_out(struct work *w, struct revoked *ret, struct err *err)
{
    _cleanup_(freep) char *older = NULL, *roots = NULL;
    _cleanup_(revoked_done) struct revoked r = {0};
    int rc = file_read(w->applied, CRL_MAX, &older, NULL, err);
    if (rc < 0 && rc != -ERR_NOT_FOUND)
        return rc;
    *err = (struct err){0};
    if ((rc = revoked_since(w->root, w->crls, older, &r, err)) < 0)
        return rc;
    if (r.list == NULL)
        return 0;
    if ((rc = roots_pem(w->root, &roots, err)) < 0)
        return rc;
    _cleanup_(freep) char *all = xasprintf("%s%s", r.list, roots);
    _cleanup_(freep) char *both = xasprintf("%s%s", r.list, r.issuers_list);
    _cleanup_(freep) char *libvirt = NULL, *qemu = NULL;
    if ((rc = compose(w->libvirt_crl, both, &libvirt, err)) < 0 ||
        (rc = compose(w->qemu_crl, both, &qemu, err)) < 0)
        return rc;
    if (text_is(older, all)) {
        if (libvirt == NULL && qemu == NULL)
            return 0;
        /* Another tool has changed a list. Without the roots, the record asks for a reload until
         * one has succeeded. */
        if ((rc = file_write(w->applied, r.list, strlen(r.list), 0600, FILE_ANY_GROUP, err)) < 0)
            return rc;
    }
    if ((rc = put_authorities(w->libvirt_crl, "cacert.pem", roots, err)) < 0 ||
        (rc = put_authorities(w->qemu_crl, "ca-cert.pem", roots, err)) < 0 ||
        (rc = put(w->libvirt_crl, libvirt, err)) < 0 || (rc = put(w->qemu_crl, qemu, err)) < 0 ||
        (rc = w->reload(&r, &w->ended, err)) < 0 ||
        (rc = file_write(w->applied, all, strlen(all), 0600, FILE_ANY_GROUP, err)) < 0)
        return rc;
    *ret = r;
    r = (struct revoked){0};
    return 0;
}

static void work_run(void *arg)
{
    struct work *w = arg;
    struct err err = {0};
    int rc =
        w->apply != NULL ? w->apply(&w->revoked, &w->ended, &err) : carry_out(w, &w->revoked, &err);
    if (rc < 0)
        w->err = err;
}

static struct work *work_new(const struct revoker_conf *conf, const char *roots, const char *crls)
{
    struct work *w = xcalloc(1, sizeof *w);
    w->root = xstrdup(roots);
    w->crls = xstrdup(crls);
    w->applied = xasprintf("%s/" APPLIED, conf->state_dir);
    w->libvirt_crl = xstrdup(conf->libvirt_crl);
    w->qemu_crl = xstrdup(conf->qemu_crl);
    w->reload = conf->reload != NULL ? conf->reload : revoker_reload_libvirt;
    w->apply = conf->apply;
    return w;
}

int revoker_apply_crls_to_libvirt(const struct revoker_conf *conf, const char *roots,
                                  const char *crls, struct revoked *ret, unsigned *ret_ended,
                                  struct err *err)
{
    struct work *w = work_new(conf, roots, crls);
    int rc = carry_out(w, ret, err);
    *ret_ended = w->ended;
    work_drop(w);
    return rc;
}

/* ---- on the loop ---- */

static void again(struct revoker *r);
static void work_done(void *arg, void *work);

static void start(struct revoker *r)
{
    struct work *w = work_new(&r->conf, r->root, r->crls);
    const struct background_conf conf = {
        .run = work_run, .drop = work_drop, .done = work_done, .arg = r, .loop = r->conf.loop};
    struct err err;
    w->is_recheck = !r->waits;
    if (background_start(&conf, w, &r->errand, &err) < 0)
        again(r);
    else
        r->waits = false;
}

static void retry_due(uv_timer_t *timer)
{
    struct revoker *r = timer->data;
    if (r->errand == NULL)
        start(r);
}

static void again(struct revoker *r)
{
    r->waits = true;
    uv_timer_start(&r->retry, retry_due, (uint64_t)r->conf.retry_after, 0);
}

static void work_done(void *arg, void *work)
{
    struct revoker *r = arg;
    const struct work *w = work;
    bool well = w->err.code == ERR_OK;
    if (!well)
        again(r);
    else
        uv_timer_start(&r->retry, retry_due, (uint64_t)r->conf.recheck_after, 0);
    bool is_new = well && w->revoked.list != NULL;
    if (!w->is_recheck || is_new || !well)
        r->conf.done(r->conf.arg, is_new ? &w->revoked : NULL, w->ended, &w->err);
    if (r->waits && well) /* a newer one came meanwhile */
        start(r);
}

struct revoker *revoker_open(const struct revoker_conf *conf)
{
    struct revoker *r = xcalloc(1, sizeof *r);
    r->conf = *conf;
    r->conf.state_dir = xstrdup(conf->state_dir);
    r->conf.libvirt_crl = xstrdup(conf->libvirt_crl);
    r->conf.qemu_crl = xstrdup(conf->qemu_crl);
    if (r->conf.retry_after == 0)
        r->conf.retry_after = RETRY_MS;
    if (r->conf.recheck_after == 0)
        r->conf.recheck_after = RECHECK_MS;
    uv_timer_init(conf->loop, &r->retry);
    r->retry.data = r;
    return r;
}

void revoker_take(struct revoker *r, const char *root, const char *crls)
{
    replace_copy(&r->root, root);
    replace_copy(&r->crls, crls);
    r->waits = true;
    if (r->errand == NULL)
        start(r);
}

static void handle_closed(uv_handle_t *handle)
{
    struct revoker *r = handle->data;
    free(r->root);
    free(r->crls);
    free((char *)(uintptr_t)r->conf.state_dir);
    free((char *)(uintptr_t)r->conf.libvirt_crl);
    free((char *)(uintptr_t)r->conf.qemu_crl);
    free(r);
}

void revoker_close(struct revoker *r)
{
    if (r == NULL)
        return;
    background_end(TAKE_PTR(r->errand));
    uv_close((uv_handle_t *)&r->retry, handle_closed);
}
