/* agent_trust.c - what changes while the agent runs of whom it believes and as whom it speaks:
 * roots, revocations and roster, certificates that are renewed; and who has to know. */
#include "agent/core/api/api.h"
#include "agent/core/leader/revocation_check.h"
#include "agent/core/state/state.h"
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
#include "proto/trust_digest.h"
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
    bool is_news = a->roots.is_open && a->node_conf->trust_digest != own->digest;
    a->node_conf->trust_number = own->roster_version + own->revocations;
    a->node_conf->trust_digest = own->digest;
    a->node_conf->renewed = !is_superseded(a);
    if (is_news && !a->stopping)
        agent_step(a, &(struct event){.kind = EVENT_CHANGED});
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

/* New root CAs restart the HTTPS server, which must not happen inside one of its requests. */
static int install(struct agent *a, const struct trust_roots *roots, struct err *err)
{
    a->in_roots_request = true;
    int rc = agent_install_newer_cas_and_roster(a, "an API client", roots, err);
    a->in_roots_request = false;
    return rc;
}

/* Returns true if the list revokes the leader, or a voter while there is no leader. A stolen host
 * must not be able to delay its own revocation. */
static bool is_urgent_revocation(const struct agent *a, const char *crl)
{
    const struct trust_roots *own = agent_get_root_cas(a);
    const char *leader = node_planner(a->node);
    _cleanup_(revoked_done) struct revoked revoked = {0};
    struct err ignored;
    if (strcmp(crl, own->crl) == 0 ||
        revoked_since(own->machines, crl, own->crl, &revoked, &ignored) < 0)
        return false;
    if (leader[0] != '\0')
        return revoked_names(&revoked, USE_AGENT, leader);
    for (size_t i = 0; i < a->node_conf->n_voters; i++)
        if (revoked_names(&revoked, USE_AGENT, a->node_conf->voters[i]))
            return true;
    return false;
}

static bool accepts_own_signature(const struct agent *a, const struct trust *judge, msec wall)
{
    static const uint8_t digest[HASH_SIZE] = {0};
    const struct trust *own = trust_of(a->trust);
    _cleanup_(freep) char *signature = NULL;
    struct err ignored;
    if (own->sign_as_host(own, a->config->host, digest, wall, &signature, &ignored) < 0)
        return false;
    return judge->verify_host(judge, a->config->host, digest, signature, strlen(signature), wall,
                              &ignored) == 0;
}

/* The hosts renew their certificates with the same issuer, so this host stands for the others. */
static int check_issuer_is_unused(const struct agent *a, const struct trust_roots *roots, msec wall,
                                  struct err *err)
{
    const struct trust *own = trust_of(a->trust);
    const char *serial = a->node_conf->own->capability->certificate_serial;
    struct trust *next;
    struct err invalid;
    if (serial != NULL && revoked_has_serial(roots->crl, serial)) /* the user has named this host */
        return 0;
    if (own->follow(own->arg, roots, NULL, wall, &next, &invalid) < 0)
        return 0;
    bool locks_out = accepts_own_signature(a, own, wall) && !accepts_own_signature(a, next, wall);
    own->drop(next);
    if (!locks_out)
        return 0;
    return err_set(err, ERR_DENIED,
                   "nothing was published, because %s and probably the other hosts still use "
                   "certificates of a revoked issuer, so the cluster would lose its quorum; first "
                   "run skein setup with all hosts, or run: skein cert publish --force",
                   a->config->host);
}

/* An urgent revocation does not reach the leader, so this host checks it. */
static int check_revocations(const struct agent *a, const Skein__ApiCall *call,
                             const struct trust_roots *roots, struct err *err)
{
    _cleanup_(freep) char *force = api_query_text(or_empty(call->query), "force");
    msec wall = clock_wall();
    if (text_is(force, "1") || strcmp(roots->crl, agent_get_root_cas(a)->crl) == 0)
        return 0;
    if (check_issuer_is_unused(a, roots, wall, err) < 0)
        return -(int)err->code;
    return revocation_check_definitions(trust_of(a->trust), node_view(a->node),
                                        state_ha(node_state(a->node)), roots, wall, err);
}

enum { FOR_LEADER = 1 };

/* Applies a publication that cannot go through the leader. Returns FOR_LEADER for any other. The
 * documents are signed, so whoever may connect to this agent may send them. */
static int publish_here(struct agent *a, const Skein__ApiCall *call, struct err *err)
{
    _cleanup_(publication_done) struct publication p = {0};
    const struct trust *own = trust_of(a->trust);
    if (api_read_publication(call->body.data, call->body.len, &p, err) < 0 ||
        check_revocations(a, call, &p.roots, err) < 0)
        return -(int)err->code;
    bool is_urgent = is_urgent_revocation(a, p.roots.crl);
    if (is_urgent) {
        struct trust_roots next = *agent_get_root_cas(a);
        next.crl = p.roots.crl;
        if (own->check_successor(own, own, &next, NULL, err) < 0 || install(a, &next, err) < 0)
            return -(int)err->code;
    }
    /* A request that changes nothing more needs no leader. */
    bool is_held = trust_digest(p.roots.roster, p.roots.crl) == agent_get_root_cas(a)->digest;
    if (is_held && (is_urgent || node_planner(a->node)[0] == '\0'))
        return 0;
    return FOR_LEADER;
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

/* A roster that was installed as a file can have the version of another that the voters hold. Only
 * a change that is derived from theirs can succeed. */
static const struct trust_roots *documents_to_derive_from(const struct agent *a)
{
    const struct trust_roots *own = agent_get_root_cas(a);
    const struct trust_roots *agreed = state_roots(node_state(a->node));
    if (agreed == NULL || agreed->roster_version != own->roster_version)
        return own;
    return strcmp(agreed->roster, own->roster) != 0 ? agreed : own;
}

static json_t *documents_json(const struct agent *a)
{
    const struct trust_roots *own = documents_to_derive_from(a);
    json_t *doc = api_publication_answer(own);
    json_object_update_new(doc,
                           json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "cluster_uuid",
                                     trust_cluster(a->trust)->uuid, "machines", own->machines,
                                     "people", own->people, "crl", own->crl, "roster", own->roster,
                                     "digest", json_sprintf(TRUST_DIGEST_FORMAT, own->digest)));
    return doc;
}

bool agent_roots_call(struct agent *a, uint64_t token, const Skein__ApiCall *call)
{
    struct err err = {0};
    bool is_get = strcmp(call->method, "GET") == 0;
    if (strcmp(call->path, "/v1/users") == 0 && is_get) {
        http_json_answer(a->http, token, 200, roster_users_json(trust_roster(a->trust)));
        return true;
    }
    if (strcmp(call->path, "/v1/roots") != 0)
        return false;
    if (is_get) {
        http_json_answer(a->http, token, 200, documents_json(a));
        return true;
    }
    if (strcmp(call->method, "POST") != 0)
        return false;
    int rc = publish_here(a, call, &err);
    if (rc < 0)
        http_json_err(a->http, token, &err, api_status_of(err.code));
    else if (rc == 0)
        http_json_answer(a->http, token, 200, api_publication_answer(agent_get_root_cas(a)));
    return rc != FOR_LEADER;
}
