/* agent_checks.c - what this host reports to the leader (HostChecks): its settings, the users'
 * certificates that it has seen, and problems with receivers, issuers and the revocation list. */
#include "agent/core/base/health_report.h"
#include "agent/io/agent_priv.h"
#include "agent/io/base/clock.h"
#include "agent/io/base/state_file.h"
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/integrations/notifier.h"
#include "proto/canon.h"

#define REPORT_MS 3000 /* as often as the host is observed */
#define FILES_MS 60000 /* between two readings of the certificates */
#define USERS_FILE "users.json"
#define USERS_MAX 256 /* in a report */

struct agent_checks {
    uv_timer_t timer;
    bool started;
    msec files_read_at;  /* wall; 0: they must be read again */
    msec crl_expires_at; /* 0: not soon */
    json_t *users;       /* the name to [not before, not after] of the newest certificate */
};

void agent_checks_user(const struct agent *a, const struct api_client *user)
{
    json_t *users = a->checks->users;
    if (json_integer_value(json_array_get(json_object_get(users, user->name), 1)) >=
        user->not_after)
        return;
    json_object_set_new(
        users, user->name,
        json_pack("[I, I]", (json_int_t)user->not_before, (json_int_t)user->not_after));
    state_file_write(a->config->state_dir, USERS_FILE, users);
}

static void report_users(const struct agent *a, Skein__HostChecks *checks)
{
    const char *name;
    json_t *life;
    checks->users = xcalloc(json_object_size(a->checks->users), sizeof(Skein__UserCertificate *));
    json_object_foreach(a->checks->users, name, life)
    {
        if (checks->n_users == USERS_MAX || roster_by_name(trust_roster(a->trust), name) == NULL)
            continue;
        Skein__UserCertificate *u = xmalloc(sizeof *u);
        skein__user_certificate__init(u);
        u->person = xstrdup(name);
        u->has_since_ms = u->has_expires_at_ms = 1;
        u->since_ms = (uint64_t)json_integer_value(json_array_get(life, 0));
        u->expires_at_ms = (uint64_t)json_integer_value(json_array_get(life, 1));
        checks->users[checks->n_users++] = u;
    }
}

static void report_crl(const struct agent_checks *c, msec wall, Skein__HostChecks *checks)
{
    char at[TIME_TEXT_SIZE];
    if (c->crl_expires_at == 0)
        return;
    time_format(c->crl_expires_at, at);
    health_report(checks, CHECK_CRL_EXPIRES, "crl",
                  c->crl_expires_at > wall
                      ? "the certificate revocation list expires at %s; after that, no migration "
                        "can start"
                      : "the certificate revocation list expired at %s, so no migration can start",
                  at);
}

/* The date decides, not a timer, because a clock can be stepped and a host can be in standby. */
static void read_files(struct agent *a, msec wall)
{
    struct agent_checks *c = a->checks;
    if (llabs(wall - c->files_read_at) < FILES_MS)
        return;
    if (c->files_read_at != 0 && llabs(wall - c->files_read_at) > (msec)2 * FILES_MS)
        renewer_look(a->renewer);
    c->files_read_at = wall;
    c->crl_expires_at = ending_of_crl(a->config, wall);
    agent_watch_certificates(a);
}

static void report(struct agent *a)
{
    Skein__HostCapability *own = a->node_conf->own->capability;
    Skein__HostChecks *checks = xmalloc(sizeof *checks);
    msec wall = clock_wall();
    skein__host_checks__init(checks);
    read_files(a, wall);
    agent_settings_report(a, checks);
    notifier_report(a->notifier, checks);
    renewer_report(a->renewer, checks);
    report_crl(a->checks, wall, checks);
    report_users(a, checks);
    if (own->checks != NULL)
        skein__host_checks__free_unpacked(own->checks, NULL);
    own->checks = checks;
}

void agent_checks_again(struct agent *a)
{
    a->checks->files_read_at = 0;
    report(a);
}

void agent_open_checks(struct agent *a)
{
    a->checks = xcalloc(1, sizeof *a->checks);
    _cleanup_json_ json_t *known = state_file_read(a->config->state_dir, USERS_FILE);
    a->checks->users = json_is_object(known) ? TAKE_PTR(known) : json_object();
    report(a);
}

static void on_timer(uv_timer_t *timer)
{
    report(timer->data);
}

void agent_start_checks(struct agent *a)
{
    struct agent_checks *c = a->checks;
    uv_timer_init(&a->loop, &c->timer);
    c->timer.data = a;
    c->started = true;
    uv_timer_start(&c->timer, on_timer, REPORT_MS, REPORT_MS);
}

void agent_stop_checks(struct agent *a)
{
    if (a->checks != NULL && a->checks->started)
        uv_close((uv_handle_t *)&a->checks->timer, NULL);
}

void agent_free_checks(struct agent *a)
{
    if (a->checks != NULL)
        json_decref(a->checks->users);
    free(TAKE_PTR(a->checks));
}
