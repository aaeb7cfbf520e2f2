#include "agent/io/certificates/issuer_probe.h"

#include <strings.h>

#include "proto/base/texts.h"
#include "tls/authority/ask.h"
#include "tls/pki/file.h"

#define PROBE_MS 600000
#define RETRY_MS 60000
#define TIMEOUT_MS 10000
#define PEM_MAX (4u << 20)
#define RESPONSE_MAX 4096

struct work {
    char *directory, *cluster, **addresses;
    size_t n;
    msec wall;
    struct err err;
};

/* This host's own issuer is asked where it listens: on Debian a host's own name is 127.0.1.1. */
const char *issuer_address(const struct config *c, size_t i)
{
    const char *from = c->issuer_from[i];
    size_t n = strlen(c->host);
    if (strncasecmp(from, c->host, n) != 0 || from[n] != ':' || c->issuer_listen == NULL ||
        c->issuer_listen[0] == '\0' || starts_with(c->issuer_listen, "0.0.0.0:") ||
        starts_with(c->issuer_listen, "[::]:"))
        return from;
    return c->issuer_listen;
}

/* Issuers of all versions reply NOT_FOUND to this path, after a handshake that authenticates them
 * as it would for a renewal. */
static void work_run(void *arg)
{
    struct work *w = arg;
    _cleanup_(freep) char *machines = NULL, *crl = NULL;
    if (file_read_in_dir(w->directory, "machines.pem", PEM_MAX, &machines, &w->err) < 0 ||
        file_read_in_dir(w->directory, "crl.pem", PEM_MAX, &crl, &w->err) < 0)
        return;
    for (size_t i = 0; i < w->n; i++) {
        const struct ask question = {.address = w->addresses[i],
                                     .cluster = w->cluster,
                                     .machines = machines,
                                     .crl = crl,
                                     .now = w->wall,
                                     .patience = TIMEOUT_MS};
        _cleanup_(freep) char *response = NULL;
        size_t len;
        int rc = ask(&question, "/v1/probe", "{}", RESPONSE_MAX, &response, &len, &w->err);
        if (rc == 0 || rc == -ERR_NOT_FOUND) {
            w->err.code = ERR_OK;
            return;
        }
    }
}

static void work_free(void *arg)
{
    struct work *w = arg;
    texts_free(w->addresses, w->n);
    free(w->directory);
    free(w->cluster);
    free(w);
}

static void start(struct issuer_probe *p, const struct config *config, msec wall)
{
    const struct background_conf conf = {.run = work_run, .drop = work_free};
    struct work *w = xcalloc(1, sizeof *w);
    struct err err;
    w->directory = xstrdup(config->tls_directory);
    w->cluster = xstrdup(config->cluster);
    w->wall = p->started_at = wall;
    w->addresses = xcalloc(config->n_issuer_from, sizeof *w->addresses);
    for (; w->n < config->n_issuer_from; w->n++)
        w->addresses[w->n] = xstrdup(issuer_address(config, w->n));
    background_start(&conf, w, &p->running, &err);
}

void issuer_probe_tick(struct issuer_probe *p, const struct config *config, msec wall)
{
    const struct work *w = p->running != NULL ? background_result(p->running) : NULL;
    if (w != NULL) {
        p->failure = w->err;
        p->failed_at = p->started_at;
        if (w->err.code == ERR_OK)
            p->failing_since = 0;
        else if (p->failing_since == 0)
            p->failing_since = p->started_at;
        background_end(TAKE_PTR(p->running));
    }
    if (p->running == NULL &&
        llabs(wall - p->started_at) >= (p->failing_since != 0 ? RETRY_MS : PROBE_MS))
        start(p, config, wall);
}

void issuer_probe_done(struct issuer_probe *p)
{
    background_end(TAKE_PTR(p->running));
}
