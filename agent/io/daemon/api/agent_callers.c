/* agent_callers.c - the API: its doors, who may come in, and who answers a call. */
#include <fnmatch.h>

#include "agent/core/api/api.h"
#include "agent/core/api/invitations.h"
#include "agent/io/certificates/local_removals.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/api/agent_console.h"
#include "agent/io/daemon/api/agent_places.h"
#include "agent/io/daemon/api/api_metrics.h"
#include "agent/io/daemon/archive/agent_archive.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/http/doctor.h"
#include "agent/io/http/http.h"
#include "agent/io/http/json.h"
#include "agent/io/store/store.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "tls/authority/join.h"
#include "tls/pki/file.h"

/* An answer that the store owes; ends with its callback. */
struct waiting {
    struct agent *agent;
    uint64_t token;
};

static void snapshot_got(void *arg, const struct err *err, const void *data, size_t len)
{
    _cleanup_(freep) struct waiting *w = arg;
    if (w->agent->stopping) /* the HTTP server has closed */
        return;
    if (err != NULL)
        http_json_err(w->agent->http, w->token, err, 500);
    else
        http_answer(w->agent->http, w->token, 200, data, len);
}

bool agent_handle_get_snapshot_request(struct agent *a, uint64_t token, const Skein__ApiCall *call)
{
    static const char prefix[] = "/v1/snapshots/";
    struct err err = {0};
    if (strcmp(call->method, "GET") != 0 || !starts_with(call->path, prefix))
        return false;
    struct waiting *w = xmemdup(&(struct waiting){a, token}, sizeof *w);
    if (store_snapshot_get(a->store, call->path + strlen(prefix), snapshot_got, w, &err) < 0)
        snapshot_got(w, &err, NULL, 0);
    return true;
}

/* Returns the roles that may make a request that is not signed, or 0 if every user may. For other
 * users, the core refuses the request, or leaves out what needs these roles. */
static roles roles_for_unsigned(const char *path)
{
    if (strcmp(path, "/v1/placements") == 0 || strcmp(path, "/v1/reservations/release") == 0)
        return ROLE_OPERATOR | ROLE_ADMIN;
    /* A VM's definition can contain secrets, and monitoring servers have the keys of viewers. */
    if (fnmatch("/v1/vms/*/definition", path, FNM_PATHNAME) == 0 ||
        fnmatch("/v1/plans/*", path, FNM_PATHNAME) == 0)
        return ROLE_OPERATOR | ROLE_APPROVER | ROLE_ADMIN;
    return strcmp(path, INVITATIONS_PATH) == 0 ? ROLE_ADMIN : 0;
}

/* Without a signature, the role of a user who connects over HTTPS is checked here. */
static bool may_only_read(const struct agent *a, const Skein__ApiCall *call)
{
    roles needed = roles_for_unsigned(call->path);
    if (call->guest == NULL || needed == 0)
        return false;
    const struct roster_person *user = roster_by_name(trust_roster(a->trust), call->guest);
    return user == NULL || (user->roles & needed) == 0;
}

static void api_called(void *arg, uint64_t token, const Skein__ApiCall *call)
{
    struct agent *a = arg;
    Skein__ApiCall restricted = *call;
    restricted.query = (char *)API_READ_ONLY;
    if (may_only_read(a, call))
        call = &restricted;
    if (api_is_for_other_host(a->node_conf, call))
        agent_step(a, &(struct event){.kind = EVENT_API, .token = token, .call = call});
    else if (agent_archive_accepts(a, call))
        agent_archive_answer(a, token, call);
    else if (!api_metrics_call(a->http, a->node, a->mesh, a->config, a->node_conf->settings,
                               &a->meter, &a->archive->energy, a->council, agent_now(), token,
                               call) &&
             !agent_handle_get_snapshot_request(a, token, call) &&
             !agent_roots_call(a, token, call) && !agent_settings_call(a, token, call) &&
             !agent_leftovers_call(a, token, call) && !doctor_call(a->doctor, token, call) &&
             !places_call(a->places, token, call) &&
             !agent_audit_call(a->audit, agent_now(), token, call))
        agent_step(a, &(struct event){.kind = EVENT_API, .token = token, .call = call});
}

static int admit(void *arg, void *session, char ret_name[NAME_SIZE], struct err *err)
{
    const struct agent *a = arg;
    struct api_client guest;
    int rc = trust_guest(a->trust, session, clock_wall(), &guest, err);
    if (rc == 0)
        rc = local_removals_admit(a->roots.removals, trust_roster(a->trust), guest.name, err);
    if (rc < 0)
        return rc;
    memcpy(ret_name, guest.name, sizeof guest.name);
    agent_checks_user(a, &guest);
    return 0;
}

static int admit_cookie(void *arg, const char *cookie, char ret_name[NAME_SIZE], struct err *err)
{
    const struct agent *a = arg;
    int rc = console_admit(a->console, cookie, clock_wall(), ret_name, err);
    if (rc != 0)
        return rc;
    return local_removals_admit(a->roots.removals, trust_roster(a->trust), ret_name, err);
}

static bool needs_no_sign_in(const char *path)
{
    return console_serves(path) || strcmp(path, INVITATION_CLAIM_PATH) == 0;
}

static void anyone_called(void *arg, uint64_t token, const char *guest, const Skein__ApiCall *call)
{
    struct agent *a = arg;
    if (console_serves(call->path))
        console_call(a->console, a->http, token, guest, clock_wall(), call);
    else
        agent_step(a, &(struct event){.kind = EVENT_API, .token = token, .call = call});
}

int agent_renew_http(struct agent *a, struct err *err)
{
    _cleanup_(http_tls_done) struct http_tls tls = {0};
    _cleanup_(http_tls_done) struct http_tls hosts = {0};
    int rc;
    http_judge(a->http);
    if ((rc = http_tls_read(a->config->tls_directory, &tls, err)) < 0 ||
        (rc = http_tls_read_hosts(a->config->tls_directory, &hosts, err)) < 0 ||
        (rc = http_renew(a->http, HTTP_PEOPLE, &tls, err)) < 0)
        return rc;
    return http_renew(a->http, HTTP_HOSTS, &hosts, err);
}

static int start_http(struct agent *a, struct err *err)
{
    _cleanup_(http_tls_done) struct http_tls tls = {0};
    _cleanup_(http_tls_done) struct http_tls hosts = {0};
    struct http_conf conf = {
        .loop = &a->loop,
        .socket = a->config->api_socket,
        .listen = a->config->api_listen,
        .tls = &tls,
        .hosts_listen = a->config->issuer_listen,
        .hosts_tls = &hosts,
        .hosts_body_max = JOIN_REQUEST_MAX,
        .on_host = agent_host_asks,
        .arg = a,
        .admit = admit,
        .admit_request = agent_admits_roots,
        .admit_cookie = admit_cookie,
        .is_open = needs_no_sign_in,
        .on_anyone = anyone_called,
        .methods = api_methods,
        .on_call = api_called,
        .on_forwarded = agent_forwarded_answer,
    };
    int rc = 0;
    if (agent_open_issuer(a, err) < 0) {
        log_err(err, "cannot start the certificate issuer, so hosts cannot join or renew "
                     "certificates through this host");
        conf.hosts_listen = "";
    }
    if (conf.listen[0] != '\0')
        rc = http_tls_read(a->config->tls_directory, &tls, err);
    if (rc >= 0 && conf.hosts_listen[0] != '\0')
        rc = http_tls_read_hosts(a->config->tls_directory, &hosts, err);
    return rc < 0 ? rc : http_open(&conf, &a->http, err);
}

struct doctor_conf agent_doctor_conf(const struct agent *a)
{
    struct doctor_conf conf = doctor_conf_from_agent_config(a->config);
    conf.inflow = a->node_conf->limit_inflow;
    conf.jobs = a->jobs;
    conf.http = a->http;
    conf.node = a->node;
    if (hostd_is_connected()) {
        conf.host_findings = hostd_run_doctor_checks;
        conf.hung_mount = hostd_get_hung_mount;
    }
    return conf;
}

int agent_open_http(struct agent *a, struct err *err)
{
    _cleanup_(freep) char *directory = xstrdup(a->config->api_socket);
    char *slash = strrchr(directory, '/');
    int rc = 0;
    a->console = console_new(a->trust, a->config->host);
    if (slash != NULL && slash != directory) {
        *slash = '\0';
        rc = file_make_directory(directory, 0755, err);
    }
    if (rc >= 0)
        rc = start_http(a, err);
    if (rc < 0)
        return rc;
    a->places = places_open(a);
    const struct doctor_conf doctor = agent_doctor_conf(a);
    a->doctor = doctor_new(&doctor);
    return 0;
}
