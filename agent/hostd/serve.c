/* serve.c - handles the requests that the agent sends to skein-hostd (wire.h). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "agent/core/ha/signed.h"
#include "agent/core/orders/settings.h"
#include "agent/hostd/hostd.h"
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/issuer.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/revoker.h"
#include "agent/io/config/devices.h"
#include "agent/io/config/settings_file.h"
#include "agent/io/effects/roll_program.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/unapplied_edits.h"
#include "agent/io/http/doctor.h"
#include "agent/io/hypervisor/start_gate.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define SETTINGS_FILE "cluster-settings" /* in the ledger's directory */
#define ANCHOR_PREFIX "file:"

/* A request from the agent, and the reply that is being built. */
struct call {
    const struct hostd_message *in;
    struct hostd_message out;
    int file; /* file descriptor to send with the reply; -1: none */
};

static int malformed(struct err *err)
{
    return err_set(err, ERR_INVALID, "the request to skein-hostd is malformed");
}

static void put_json(struct call *c, const json_t *doc)
{
    _cleanup_(freep) char *text = doc != NULL ? json_dumps(doc, JSON_COMPACT) : NULL;
    hostd_message_set_string(&c->out, 0, text);
}

/* ---- jobs and scripts ---- */

static int serve_job(struct hostd *h, struct call *c, struct err *err)
{
    _cleanup_(hv_job_done) struct hv_job job = {0};
    _cleanup_(hv_result_done) struct hv_result result = {0};
    if (hostd_message_unpack_job(c->in, &job, err) < 0)
        return -(int)err->code;
    guard_authorize_and_run_job(&h->guard, &job, clock_wall(), &result);
    hostd_message_pack_job_result(&c->out, &result);
    return 0;
}

static int serve_roll(struct hostd *h, struct call *c, struct err *err)
{
    const struct roll_program_conf conf = roll_program_conf_from_agent_config(h->config);
    _cleanup_(decoded_freep) ProtobufCMessage *ask = NULL;
    struct hv_findings findings;
    struct roll_task task;
    struct err words;
    if (hostd_request_unpack_protobuf(c->in, 0, &skein__roll_ask__descriptor, &ask, err) < 0 ||
        ask == NULL || !hostd_message_unpack_findings(c->in, 1, &findings))
        return malformed(err);
    if (guard_verify_rolling_update(&h->guard, (const Skein__RollAsk *)ask, clock_wall(), &task,
                                    err) < 0)
        return err_wrap(err, "skein-hostd refuses the rolling update");
    if (hostd_message_get_string(c->in, 2) != NULL)
        err_set(&task.not_now, ERR_UNAVAILABLE, "%s", hostd_message_get_string(c->in, 2));
    Skein__RollAnswer answer = roll_program_look(&conf, &task, &findings, &words);
    hostd_message_set_bytes(&c->out, 0, &answer, sizeof answer);
    hostd_message_set_bytes(&c->out, 1, &words, sizeof words);
    return 0;
}

static int serve_gate_files(struct hostd *h, struct call *c, struct err *err _unused_)
{
    _cleanup_json_ json_t *files = start_gate_take_events(h->config->host_dir);
    JSON_EACH (uuid, json_object_get(files, "deferred"))
        ledger_record_deferred_start(h->guard.ledger, json_string_value(uuid));
    put_json(c, files);
    return 0;
}

/* ---- files ---- */

/* Returns the file's base name if the file is directly in the directory, and otherwise "". */
static const char *name_in(const char *directory, const char *path)
{
    size_t len = strlen(directory);
    bool is_in = starts_with(path, directory) && path[len] == '/' && !strchr(path + len + 1, '/');
    return is_in ? path + len + 1 : "";
}

/* Returns the flags with which the file may be opened for the agent, or -1 if it may not be. */
static int allowed_flags(const struct hostd *h, const char *path)
{
    static const char *const identity[] = {"host.key", "host.pem",    "machines.pem", "people.pem",
                                           "crl.pem",  "roster.json", "cluster.json", MEMBER_FILE};
    const struct config *c = h->config;
    const char *const named[] = {h->config_path, c->notices.smtp_password_file,
                                 c->manager_credentials};
    if (texts_contain_n(identity, ARRAY_SIZE(identity), name_in(c->tls_directory, path)) ||
        texts_contain_n(named, ARRAY_SIZE(named), path) ||
        ends_with(name_in(c->policies_directory, path), ".lua"))
        return O_RDONLY;
    _cleanup_(freep) char *anchor = xasprintf(ANCHOR_PREFIX "%s", path);
    if (texts_contain_n(c->audit_anchors, c->n_audit_anchors, anchor))
        return O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW;
    return -1;
}

static int serve_open(struct hostd *h, struct call *c, struct err *err)
{
    const char *path = hostd_message_get_string(c->in, 0);
    int flags = path != NULL ? allowed_flags(h, path) : -1;
    if (flags < 0)
        return err_set(err, ERR_DENIED, "the agent may not open this file");
    c->file = open(path, flags | O_CLOEXEC | O_NOCTTY, FILE_KEY_MODE);
    int error = c->file < 0 ? errno : 0;
    hostd_message_set_bytes(&c->out, 0, &error, sizeof error);
    return 0;
}

static int serve_mark_member(struct hostd *h, struct call *c _unused_, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" MEMBER_FILE, h->config->tls_directory);
    const char *uuid = h->guard.conf.cluster_uuid;
    return file_write(path, uuid, strlen(uuid), FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
}

/* ---- the roster and the settings ---- */

static int serve_roots(struct hostd *h, struct call *c, struct err *err)
{
    const struct trust_roots told = {.machines = hostd_message_get_string(c->in, 0),
                                     .people = hostd_message_get_string(c->in, 1),
                                     .crl = hostd_message_get_string(c->in, 2),
                                     .roster = hostd_message_get_string(c->in, 3)};
    bool changed;
    if (told.machines == NULL || told.people == NULL || told.crl == NULL || told.roster == NULL)
        return malformed(err);
    guard_lock_and_reload_roster(&h->guard);
    int rc = trust_adopt(h->guard.store, &told, clock_wall(), &changed, err);
    guard_unlock(&h->guard);
    return rc;
}

/* Verifies the cluster settings and updates skein-hostd's copy, which keeps all revocations. */
static int serve_settings(struct hostd *h, struct call *c, struct err *err)
{
    const struct node_conf *conf = &h->guard.conf;
    _cleanup_(decoded_freep) ProtobufCMessage *offered = NULL;
    _cleanup_(freep) char *path = xasprintf("%s/" SETTINGS_FILE, h->guard.ledger);
    if (hostd_request_unpack_protobuf(c->in, 0, &skein__settings__descriptor, &offered, err) < 0 ||
        offered == NULL)
        return malformed(err);
    guard_lock_and_reload_roster(&h->guard);
    int rc = settings_learn(h->settings, (const Skein__Settings *)offered, conf->trust,
                            conf->cluster_uuid, clock_wall(), err);
    if (rc != -ERR_STALE && settings_file_save(path, h->settings, &h->settings_base, err) < 0)
        rc = -(int)err->code;
    guard_unlock(&h->guard);
    return rc;
}

static int serve_consent(struct hostd *h, struct call *c, struct err *err)
{
    _cleanup_(decoded_freep) ProtobufCMessage *vote = NULL;
    if (hostd_request_unpack_protobuf(c->in, 0, &skein__vote__descriptor, &vote, err) < 0)
        return malformed(err);
    return guard_record_ha_enable_command(&h->guard, (const Skein__Vote *)vote, clock_wall(), err);
}

static int load_settings(struct hostd *h, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" SETTINGS_FILE, h->guard.ledger);
    h->guard.conf.settings = h->settings = settings_new();
    int rc = settings_file_load(path, h->settings, &h->settings_base, err);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

/* ---- certificates ---- */

static int serve_revoke(struct hostd *h, struct call *c, struct err *err)
{
    const struct trust *trust = h->guard.conf.trust;
    const struct revoker_conf conf = {.state_dir = h->config->host_dir,
                                      .libvirt_crl = h->config->tls_libvirt_crl,
                                      .qemu_crl = h->config->tls_qemu_crl};
    _cleanup_(revoked_done) struct revoked revoked = {0};
    unsigned ended = 0;
    if (!config_drives_libvirt(h->config))
        return malformed(err);
    guard_lock_and_reload_roster(&h->guard);
    _cleanup_(freep) char *roots = xstrdup(trust->roots(trust)->machines);
    _cleanup_(freep) char *crl = xstrdup(trust->roots(trust)->crl);
    guard_unlock(&h->guard);
    int rc = revoker_apply_crls_to_libvirt(&conf, roots, crl, &revoked, &ended, err);
    if (rc < 0 || revoked.list == NULL)
        return rc;
    hostd_message_set_bytes(&c->out, 0, &ended, sizeof ended);
    hostd_message_set_string(&c->out, 1, revoked.list);
    hostd_message_set_bytes(&c->out, 2, &revoked.unmarked, sizeof revoked.unmarked);
    hostd_message_set_bytes(&c->out, 3, revoked.serials, revoked.n * SERIAL_BYTES);
    return 0;
}

static int serve_renew(struct hostd *h, struct call *c, struct err *err)
{
    const char *from = hostd_message_get_string(c->in, 0);
    return from != NULL ? renewer_renew_certs(h->config, from, err) : malformed(err);
}

static int serve_sign(struct hostd *h, struct call *c, struct err *err)
{
    const struct issuer_conf conf = {.config = h->config, .trust = h->guard.store};
    const char *text = hostd_message_get_string(c->in, 2);
    _cleanup_json_ json_t *result = NULL, *spent = NULL;
    if (text != NULL)
        spent = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    const struct issuer_order order = {.reloads = hostd_message_get_string(c->in, 0) != NULL,
                                       .request = hostd_message_get_string(c->in, 1),
                                       .len = c->in->parts[1].len,
                                       .spent = spent,
                                       .peer = hostd_message_get_string(c->in, 3)};
    if (h->config->issuer_listen[0] == '\0')
        return err_set(err, ERR_DENIED, "this host is not a certificate issuer");
    guard_lock_and_reload_roster(&h->guard);
    int rc = h->issuer == NULL ? issuer_open(&conf, clock_wall(), &h->issuer, err) : 0;
    if (rc == 0)
        rc = issuer_sign_certs(h->issuer, &order, clock_wall(), &result, err);
    guard_unlock(&h->guard);
    put_json(c, result);
    return rc;
}

static int serve_certificates(struct hostd *h, struct call *c, struct err *err _unused_)
{
    const struct trust *trust = h->guard.conf.trust;
    struct hostd_certificates found;
    memset(&found, 0, sizeof found);
    const char *whose = ending_find(h->config, clock_wall(), &found.ends_at);
    snprintf(found.ending, sizeof found.ending, "%s", whose != NULL ? whose : "");
    guard_lock_and_reload_roster(&h->guard);
    found.superseded =
        cert_has_outdated_root_ca(h->config, trust->roots(trust)->machines, clock_wall());
    guard_unlock(&h->guard);
    hostd_message_set_bytes(&c->out, 0, &found, sizeof found);
    return 0;
}

/* ---- health checks of the host ---- */

static int serve_doctor(struct hostd *h, struct call *c, struct err *err)
{
    struct doctor_conf conf = doctor_conf_from_agent_config(h->config);
    struct hv_findings findings;
    if (!hostd_message_get_bytes(c->in, 0, &conf.inflow, sizeof conf.inflow) ||
        !hostd_message_get_bytes(c->in, 1, &conf.files_limit, sizeof conf.files_limit))
        return malformed(err);
    doctor_host(&conf, clock_wall(), &findings);
    hostd_message_set_bytes(&c->out, 0, &findings, sizeof findings);
    return 0;
}

static int serve_checks(struct hostd *h, struct call *c, struct err *err _unused_)
{
    Skein__HostChecks *checks = codec_new_message(&skein__host_checks__descriptor);
    unapplied_edits_add_findings(h->config->host_dir, checks);
    hostd_message_pack_protobuf(&c->out, 0, checks);
    skein__host_checks__free_unpacked(checks, NULL);
    return 0;
}

static int serve_hung_mount(struct hostd *h _unused_, struct call *c, struct err *err)
{
    char path[HV_NAME_MAX];
    size_t index;
    if (!hostd_message_get_bytes(c->in, 0, &index, sizeof index))
        return malformed(err);
    if (mounts_hung(index, path, sizeof path))
        hostd_message_set_string(&c->out, 0, path);
    return 0;
}

/* ---- request dispatch ---- */

void hostd_send_error(int fd, const struct err *err)
{
    _cleanup_(hostd_message_done) struct hostd_message reply = {.call = HOSTD_FAILED};
    hostd_message_set_bytes(&reply, 0, err, sizeof *err);
    hostd_send(fd, &reply, -1);
}

void hostd_serve_request(struct hostd *h, int fd, const struct hostd_message *request)
{
    static int (*const handlers[HOSTD_CALLS])(struct hostd *, struct call *, struct err *) = {
        [HOSTD_JOB] = serve_job,
        [HOSTD_OPEN] = serve_open,
        [HOSTD_MARK_MEMBER] = serve_mark_member,
        [HOSTD_ROOTS] = serve_roots,
        [HOSTD_SETTINGS] = serve_settings,
        [HOSTD_REVOKE] = serve_revoke,
        [HOSTD_RENEW] = serve_renew,
        [HOSTD_SIGN] = serve_sign,
        [HOSTD_CERTIFICATES] = serve_certificates,
        [HOSTD_ROLL] = serve_roll,
        [HOSTD_GATE_FILES] = serve_gate_files,
        [HOSTD_DOCTOR] = serve_doctor,
        [HOSTD_CHECKS] = serve_checks,
        [HOSTD_HUNG_MOUNT] = serve_hung_mount,
        [HOSTD_CONSENT] = serve_consent,
    };
    struct call c = {.in = request, .out.call = HOSTD_DONE, .file = -1};
    struct err err = {0};
    int rc;
    if (request->call == HOSTD_HELLO)
        rc = err_set(&err, ERR_CONFLICT, "another agent is already using skein-hostd");
    else
        rc = request->call < HOSTD_CALLS ? handlers[request->call](h, &c, &err) : malformed(&err);
    if (rc < 0)
        hostd_send_error(fd, &err);
    else
        hostd_send(fd, &c.out, c.file);
    hostd_message_done(&c.out);
    closep(&c.file);
}

/* Builds a description of this host with only its tags, on which approval rules can depend. */
static Skein__HostDetail *own_detail(const struct config *config)
{
    Skein__HostDetail *own = codec_new_message(&skein__host_detail__descriptor);
    Skein__HostCapability *cap = own->capability =
        codec_new_message(&skein__host_capability__descriptor);
    cap->tags = xcalloc(config->n_tags + 1, sizeof(Skein__Tag *));
    for (; cap->n_tags < config->n_tags; cap->n_tags++)
        cap->tags[cap->n_tags] =
            codec_new_tag(config->tags[cap->n_tags].key, config->tags[cap->n_tags].value);
    return own;
}

int hostd_init_server(struct hostd *h, struct err *err)
{
    struct guard *g = &h->guard;
    if (config_load(h->config_path, &h->config, err) < 0 ||
        trust_open(h->config->tls_directory, clock_wall(), &g->store, err) < 0)
        return -(int)err->code;
    log_init("skein-hostd", config_log_level(h->config));
    pthread_mutex_init(&g->lock, NULL);
    g->ledger = xasprintf("%s/" HOSTD_LEDGER, h->config->host_dir);
    g->conf = (struct node_conf){.host = h->config->host,
                                 .cluster_uuid = trust_cluster(g->store)->uuid,
                                 .own = own_detail(h->config),
                                 .trust = trust_of(g->store)};
    if (file_make_directory(g->ledger, 0700, err) < 0 || load_settings(h, err) < 0)
        return -(int)err->code;
    return config_open_hypervisor(h->config, NULL, &g->hv, err);
}
