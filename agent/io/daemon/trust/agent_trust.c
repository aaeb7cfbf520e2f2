/* agent_trust.c - what changes while the agent runs of whom it believes and as whom it speaks:
 * roots, revocations and roster, certificates that are renewed; and who has to know. */
#include "agent/core/api/api.h"
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/issuer.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/daemon/trust/agent_roots.h"
#include "agent/io/effects/performer.h"
#include "agent/io/http/http.h"
#include "agent/io/http/json.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tls/pki/pki.h"
#include "tls/pki/revoked.h"

void agent_watch_certificates(struct agent *a)
{
    Skein__HostCapability *own = a->node_conf->own->capability;
    msec end = 0;
    struct hostd_certificates found = {0};
    const char *whose;
    if (hostd_is_connected()) {
        found = hostd_get_certificate_status();
        whose = null_if_empty(found.ending);
        end = found.ends_at;
    } else {
        whose = ending_find(a->config, clock_wall(), &end);
    }
    replace_copy(&own->ending, whose);
    own->has_ending_at_ms = whose != NULL;
    own->ending_at_ms = (uint64_t)end;

    _cleanup_(freep) char *path = xasprintf("%s/host.pem", a->config->tls_directory);
    msec valid_from, valid_until;
    if (pki_certificate_life(path, &valid_from, &valid_until, NULL) == 0)
        CODEC_SET(own, certificate_expires_ms, (uint64_t)valid_until);
    free(own->certificate_serial);
    own->certificate_serial = serial_read(path);
}

/* Those who read the files of tls.directory for themselves. */
static int use_files(struct agent *a, struct err *err)
{
    struct err why = {0};
    if (a->issuer != NULL && issuer_reload(a->issuer, clock_wall(), &why) < 0)
        log_err(&why, "cannot reload the issuer's files; the previous ones stay in use");
    renewer_look(a->renewer);
    agent_checks_again(a);
    return agent_renew_http(a, err);
}

void agent_use_changed_files(struct agent *a)
{
    struct err err = {0};
    if (!a->files_changed || a->stopping)
        return;
    a->files_changed = false;
    if (use_files(a, &err) < 0)
        log_err(&err,
                "cannot load the new certificates; the API keeps presenting the previous ones");
}

/* Also a reason to sign the audit's head anew, by a certificate that is believed from now on. */
void agent_reload_after_root_ca_change(struct agent *a)
{
    struct effects effects = {0};
    struct step step = {.now = agent_now(), .conf = a->node_conf, .out = &effects};
    const struct trust_roots *own = agent_get_root_cas(a);
    const struct roster *roster = trust_roster(a->trust);
    effect_audit(&step, "roots.followed", "{s:I, s:I, s:s}", "roster_version",
                 (json_int_t)own->roster_version, "revocations", (json_int_t)own->revocations,
                 "roster_signer", roster->signer.name);
    if (roster->recovered && a->roster_followed != roster->version) {
        log_warn(
            "roster version %llu was signed with the user root CA key, to recover the admin %s",
            (unsigned long long)roster->version, roster->signer.name);
        effect_audit(&step, "roster.recovered", "{s:I, s:s, s:s}", "roster_version",
                     (json_int_t)roster->version, "who", roster->signer.name, "key",
                     roster->signer.key);
    }
    a->roster_followed = roster->version;
    agent_tidy_soon(a);
    performer_take(a->performer, step.now.wall, &effects);
    a->files_changed = true;
    if (!a->in_roots_request)
        agent_use_changed_files(a);
}

static bool is_superseded(void *arg)
{
    const struct agent *a = arg;
    if (hostd_is_connected())
        return hostd_get_certificate_status().superseded;
    return cert_has_outdated_root_ca(a->config, agent_get_root_cas(a)->machines, clock_wall());
}

void agent_pass_trust_settings_to_hypervisor(struct agent *a)
{
    const struct trust_roots *own = agent_get_root_cas(a);
    a->node_conf->trust_number = own->roster_version + own->revocations;
    a->node_conf->renewed = !is_superseded(a);
}

/* ---- renewal ---- */

void agent_read_again(struct agent *a)
{
    struct err err = {0};
    if (agent_roots_reload(a, &err) < 0 || use_files(a, &err) < 0) {
        log_err(&err, "reload failed; the old certificates and roster stay in use");
        return;
    }
    log_info("reloaded the certificates, the revocation list and the roster");
    agent_roots_tell(a, NULL);
}

static void renewed(void *arg, const struct err *err)
{
    struct agent *a = arg;
    if (err->code != ERR_OK) {
        log_warn("cannot renew this host's certificates yet: %s: %s", err_name(err->code),
                 err->msg);
        return;
    }
    agent_record(a, "certificates.renewed", "{}");
    if (!a->stopping)
        agent_read_again(a);
}

static bool is_migrating(void *arg)
{
    const struct agent *a = arg;
    const struct view_host *own = node_own_host(a->node);
    return own != NULL && own->summary != NULL && own->summary->in_flight > 0;
}

static int reloaded_by_hostd(struct err *err _unused_)
{
    return 0;
}

int agent_open_renewer(struct agent *a, struct err *err)
{
    if (a->effective->n_issuer_from == 0)
        return 0;
    struct renewer_conf conf = {.loop = &a->loop,
                                .config = a->effective,
                                .arg = a,
                                .done = renewed,
                                .superseded = is_superseded,
                                .migrating = is_migrating};
    if (hostd_is_connected()) {
        conf.renew = hostd_renew_certs;
        conf.reload = reloaded_by_hostd;
    }
    return renewer_open(&conf, &a->renewer, err);
}

/* ---- who brings new ones ---- */

/* They prove themselves: whoever may speak to this agent may bring them. */
static int take_roots(struct agent *a, const Skein__ApiCall *call, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    struct trust_roots roots = {.revocations = 0};
    int rc = canon_parse((const char *)call->body.data, call->body.len, "roots", &doc, err);
    if (rc < 0)
        return rc;
    if (json_unpack(doc, "{s:s, s:s, s:s, s:s !}", "machines", &roots.machines, "people",
                    &roots.people, "crl", &roots.crl, "roster", &roots.roster) < 0)
        return err_set(
            err, ERR_INVALID,
            "the request must contain only the string fields machines, people, crl and roster");
    /* New root CAs restart the HTTPS server, which must not happen inside one of its requests. */
    a->in_roots_request = true;
    rc = agent_install_newer_cas_and_roster(a, "an API client", &roots, err);
    a->in_roots_request = false;
    return rc;
}

/* An admin whose key was replaced is not in this agent's roster yet, and has to deliver the roster
 * that lists the new key. A valid user certificate is enough for that request alone. */
bool agent_admits_roots(void *arg, void *session, const char *method, const char *path)
{
    const struct agent *a = arg;
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    _cleanup_(anchor_freep) struct anchor *users = NULL;
    struct subject subject;
    struct err err;
    return strcmp(method, "POST") == 0 && strcmp(path, "/v1/roots") == 0 &&
           chain_of_peer(session, &chain, &err) == 0 &&
           anchor_new(agent_get_root_cas(a)->people, agent_get_root_cas(a)->crl, &users, &err) ==
               0 &&
           anchor_verify(users, chain.crts, chain.n, trust_cluster(a->trust)->name, USE_PERSON,
                         clock_wall(), &subject, &err) == 0;
}

static json_t *users_json(const struct roster *roster)
{
    json_t *users = json_array();
    for (size_t i = 0; i < roster->n_people; i++) {
        const struct roster_person *p = &roster->people[i];
        json_array_append_new(users, json_pack("{s:s, s:o, s:s}", "name", p->name, "roles",
                                               roles_json(p->roles), "key", p->key));
    }
    return json_pack("{s:I, s:i, s:b, s:o}", "roster_version", (json_int_t)roster->version,
                     "threshold", (int)roster->threshold, "one_person", roster->gates->one_person,
                     "users", users);
}

bool agent_roots_call(struct agent *a, uint64_t token, const Skein__ApiCall *call)
{
    struct err err = {0};
    if (strcmp(call->path, "/v1/users") == 0 && strcmp(call->method, "GET") == 0) {
        http_json_answer(a->http, token, 200, users_json(trust_roster(a->trust)));
        return true;
    }
    if (strcmp(call->path, "/v1/roots") != 0 || strcmp(call->method, "POST") != 0)
        return false;
    if (take_roots(a, call, &err) < 0) {
        http_json_err(a->http, token, &err, api_status_of(err.code));
        return true;
    }
    const struct trust_roots *own = agent_get_root_cas(a);
    http_json_answer(a->http, token, 200,
                     json_pack("{s:I, s:I}", "roster_version", (json_int_t)own->roster_version,
                               "revocations", (json_int_t)own->revocations));
    return true;
}
