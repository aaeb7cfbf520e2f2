#include "agent/io/certificates/renewer.h"

#include "agent/core/base/health_report.h"
#include "agent/core/base/renew.h"
#include "agent/io/base/background.h"
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/issuer_probe.h"
#include "proto/base/clock.h"
#include "proto/base/hash.h"
#include "proto/base/util.h"
#include "tls/pki/pki.h"

#define LOOK_MAX_MS (3600 * (msec)1000) /* clocks are set, files replaced by hand: look again */
#define LOOK_MIN_MS 1000
#define OUTAGE_MS                                                                                  \
    (15 * (msec)60000) /* a shorter one, such as the issuer's reboot, is not reported */

/* One renewal on its way, in the thread. */
struct work {
    char *out, *from; /* owned */
    msec now;
    int (*renew)(const struct renewal *r, struct err *err);
    int (*reload)(struct err *err);
    struct err err;
};

struct renewer {
    struct renewer_conf conf;
    char *out; /* owned: the folder above tls.directory */
    struct renew when;
    size_t next;               /* which issuer is asked */
    struct background *errand; /* NULL: none runs */
    uv_timer_t timer;
    struct issuer_probe probe;
    msec failing_since; /* wall; 0: no renewal is failing */
    struct err failure;
};

static void work_drop(void *arg)
{
    struct work *w = arg;
    free(w->out);
    free(w->from);
    free(w);
}

/* ---- in the thread ---- */

static void work_run(void *arg)
{
    struct work *w = arg;
    struct err err = {0};
    const struct renewal renewal = {.out = w->out, .from = w->from, .now = w->now};
    if (renewer_renew_and_reload(&renewal, w->renew, w->reload, &err) < 0)
        w->err = err;
}

/* ---- on the loop ---- */

static void look(struct renewer *r);

static bool is_superseded(const struct renewer *r)
{
    return r->conf.superseded != NULL && r->conf.superseded(r->conf.arg);
}

/* An issuer that has nothing below the newest root yet is asked again, as one that refuses. */
static void concluded(struct renewer *r, const struct err *err)
{
    r->failure = *err;
    if (err->code == ERR_OK)
        r->failing_since = 0;
    else if (r->failing_since == 0)
        r->failing_since = r->conf.wall();
    if (err->code == ERR_OK && !is_superseded(r)) {
        r->when.failures = 0;
    } else {
        r->when.failures++;
        r->when.tried_at = r->conf.wall();
        r->next++;
    }
    r->conf.done(r->conf.arg, err);
    look(r);
}

static void work_done(void *arg, void *work)
{
    const struct work *w = work;
    concluded(arg, &w->err);
}

static void start(struct renewer *r)
{
    const struct config *c = r->conf.config;
    struct work *w = xcalloc(1, sizeof *w);
    w->out = xstrdup(r->out);
    w->from = xstrdup(issuer_address(c, r->next % c->n_issuer_from));
    w->now = r->conf.wall();
    w->renew = r->conf.renew;
    w->reload = r->conf.reload;
    const struct background_conf conf = {
        .run = work_run, .drop = work_drop, .done = work_done, .arg = r, .loop = r->conf.loop};
    struct err err = {0};
    if (background_start(&conf, w, &r->errand, &err) < 0)
        concluded(r, &err);
}

static int read_times(struct renewer *r, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/host.pem", r->conf.config->tls_directory);
    if (!is_superseded(r))
        r->when.superseded_at = 0;
    else if (r->when.superseded_at == 0)
        r->when.superseded_at = r->conf.wall();
    return pki_certificate_life(path, &r->when.not_before, &r->when.not_after, err);
}

static bool waits_for_migration(const struct renewer *r)
{
    return r->conf.migrating != NULL && renew_can_be_postponed(&r->when, r->conf.wall()) &&
           r->conf.migrating(r->conf.arg);
}

static void on_timer(uv_timer_t *timer)
{
    struct renewer *r = timer->data;
    struct err err = {0};
    if (r->errand != NULL)
        return;
    if (read_times(r, &err) < 0)
        concluded(r, &err);
    else if (r->conf.wall() >= renew_at(&r->when) && !waits_for_migration(r))
        start(r);
    else
        look(r);
}

/* Sets when it is looked next. */
static void look(struct renewer *r)
{
    msec wait = renew_at(&r->when) - r->conf.wall();
    wait = MAX(LOOK_MIN_MS, MIN(wait, LOOK_MAX_MS));
    uv_timer_start(&r->timer, on_timer, (uint64_t)wait, 0);
}

void renewer_look(struct renewer *r)
{
    if (r != NULL)
        uv_timer_start(&r->timer, on_timer, 0, 0);
}

void renewer_report(struct renewer *r, Skein__HostChecks *checks)
{
    if (r == NULL)
        return;
    struct renew first_try = r->when; /* an operator may have renewed the certificates since */
    first_try.failures = 0;
    msec wall = r->conf.wall();
    const struct issuer_probe *p = &r->probe;
    issuer_probe_tick(&r->probe, r->conf.config, wall);
    if (r->failing_since != 0 && r->when.tried_at - r->failing_since >= OUTAGE_MS &&
        wall >= renew_at(&first_try))
        health_report(checks, CHECK_ISSUER_UNAVAILABLE, "issuer",
                      "the renewal of the host's certificates fails: %s", r->failure.msg);
    else if (p->failing_since != 0 && p->failed_at - p->failing_since >= OUTAGE_MS)
        health_report(checks, CHECK_ISSUER_UNAVAILABLE, "issuer",
                      "no certificate issuer in issuer.from responds: %s", p->failure.msg);
}

static uint64_t seed_of(const char *host)
{
    uint8_t hash[HASH_SIZE];
    uint64_t seed;
    hash_domain("skein.renew/1", host, strlen(host), hash);
    memcpy(&seed, hash, sizeof seed);
    return seed;
}

int renewer_open(const struct renewer_conf *conf, struct renewer **ret, struct err *err)
{
    const char *directory = conf->config->tls_directory, *slash = strrchr(directory, '/');
    if (slash == NULL || slash == directory || strcmp(slash, "/skein") != 0)
        return err_set(err, ERR_INVALID,
                       "issuer.from: tls.directory \"%s\" must be a directory named \"skein\" next "
                       "to the certificate directories of libvirt and QEMU",
                       directory);
    struct renewer *r = xcalloc(1, sizeof *r);
    r->conf = *conf;
    r->out = cert_get_pki_directory(conf->config);
    r->when.seed = seed_of(conf->config->host);
    if (r->conf.wall == NULL)
        r->conf.wall = clock_wall;
    if (r->conf.renew == NULL)
        r->conf.renew = renew;
    if (r->conf.reload == NULL)
        r->conf.reload = renewer_reload_libvirt;
    uv_timer_init(conf->loop, &r->timer);
    r->timer.data = r;
    uv_timer_start(&r->timer, on_timer, LOOK_MIN_MS, 0);
    *ret = r;
    return 0;
}

static void handle_closed(uv_handle_t *handle)
{
    struct renewer *r = handle->data;
    free(r->out);
    free(r);
}

void renewer_close(struct renewer *r)
{
    if (r == NULL)
        return;
    background_end(TAKE_PTR(r->errand));
    issuer_probe_done(&r->probe);
    uv_close((uv_handle_t *)&r->timer, handle_closed);
}
