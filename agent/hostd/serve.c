/* serve.c - handles the requests that the agent sends to skein-hostd (wire.h). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "agent/core/ha/signed.h"
#include "agent/core/orders/settings.h"
#include "agent/hostd/hostd.h"
#include "agent/hostd/program.h"
#include "agent/io/certificates/ending.h"
#include "agent/io/certificates/issuer.h"
#include "agent/io/certificates/renewer.h"
#include "agent/io/certificates/revoker.h"
#include "agent/io/config/devices.h"
#include "agent/io/config/settings_file.h"
#include "agent/io/effects/roll_program.h"
#include "agent/io/host/boot.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/unapplied_edits.h"
#include "agent/io/hostd/job_codec.h"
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
    Skein__Hostd__Request *in;
    Skein__Hostd__Reply *out; /* owns its members */
    int file;                 /* file descriptor to send with the reply; -1: none */
};

static int malformed(struct err *err)
{
    return err_set(err, ERR_INVALID, "the request to skein-hostd is malformed");
}

/* Returns a NUL-terminated copy, which the caller frees. */
static char *copy_text(ProtobufCBinaryData bytes)
{
    char *text = xcalloc(1, bytes.len + 1);
    if (bytes.len > 0)
        memcpy(text, bytes.data, bytes.len);
    return text;
}

static void put_json(struct call *c, const json_t *doc)
{
    c->out->json = doc != NULL ? json_dumps(doc, JSON_COMPACT) : NULL;
}

/* ---- jobs and scripts ---- */

static void run_job(struct hostd *h, struct call *c)
{
    _cleanup_(hv_result_done) struct hv_result result = {0};
    guard_authorize_and_run_job(&h->guard, c->in, clock_wall(), &result);
    c->out->result = hostd_encode_result(&result);
}

int hostd_serve_roll(struct hostd *h, struct call *c, struct err *err)
{
    const struct roll_program_conf conf = roll_program_conf_from_agent_config(h->config);
    _cleanup_(decoded_freep) ProtobufCMessage *ask = NULL;
    struct hv_findings findings;
    struct roll_task task;
    struct err words;
    const Skein__Hostd__Roll *roll = c->in->roll;
    _cleanup_(freep) char *reason_to_wait = copy_text(roll->reason_to_wait);
    if (codec_unpack(&skein__roll_ask__descriptor, "rolling update", roll->ask.data, roll->ask.len,
                     &ask, err) < 0 ||
        hostd_decode_findings(roll->findings, &findings, err) < 0)
        return malformed(err);
    if (guard_verify_rolling_update(&h->guard, (const Skein__RollAsk *)ask, clock_wall(), &task,
                                    err) < 0)
        return err_wrap(err, "skein-hostd refuses the rolling update");
    if (roll->has_reason_to_wait)
        err_set(&task.not_now, ERR_UNAVAILABLE, "%s", reason_to_wait);
    CODEC_SET(c->out, roll_answer, roll_program_look(&conf, &task, &findings, &words));
    c->out->roll_message = hostd_encode_error(&words);
    return 0;
}

int hostd_serve_gate_files(struct hostd *h, struct call *c, struct err *err _unused_)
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
    static const char *const identity[] = {
        "host.key",    "host.pem",    "machines.pem", "people.pem",   "crl.pem",
        "roster.json", "console.pem", "console.key",  "cluster.json", MEMBER_FILE};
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

int hostd_serve_open(struct hostd *h, struct call *c, struct err *err)
{
    const char *path = c->in->open_file->path;
    int flags = allowed_flags(h, path);
    if (flags < 0)
        return err_set(err, ERR_DENIED, "the agent may not open this file");
    c->file = open(path, flags | O_CLOEXEC | O_NOCTTY, FILE_KEY_MODE);
    CODEC_SET(c->out, open_errno, c->file < 0 ? errno : 0);
    return 0;
}

int hostd_serve_mark_member(struct hostd *h, struct call *c _unused_, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" MEMBER_FILE, h->config->tls_directory);
    const char *uuid = h->guard.conf.cluster_uuid;
    return file_write(path, uuid, strlen(uuid), FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
}

/* ---- the roster and the settings ---- */

int hostd_serve_roots(struct hostd *h, struct call *c, struct err *err)
{
    _cleanup_(freep) char *machines = copy_text(c->in->save_roots->machines);
    _cleanup_(freep) char *people = copy_text(c->in->save_roots->people);
    _cleanup_(freep) char *crl = copy_text(c->in->save_roots->crl);
    _cleanup_(freep) char *roster = copy_text(c->in->save_roots->roster);
    const struct trust_roots told = {
        .machines = machines, .people = people, .crl = crl, .roster = roster};
    bool changed;
    guard_lock_and_reload_roster(&h->guard);
    int rc = trust_adopt(h->guard.store, &told, clock_wall(), &changed, err);
    guard_unlock(&h->guard);
    return rc;
}

/* Verifies the cluster settings and updates skein-hostd's copy, which keeps all revocations. */
int hostd_serve_settings(struct hostd *h, struct call *c, struct err *err)
{
    const struct node_conf *conf = &h->guard.conf;
    _cleanup_(freep) char *path = xasprintf("%s/" SETTINGS_FILE, h->guard.ledger);
    guard_lock_and_reload_roster(&h->guard);
    int rc = settings_learn(h->settings, c->in->save_settings->settings, conf->trust,
                            conf->cluster_uuid, clock_wall(), err);
    if (rc != -ERR_STALE && settings_file_save(path, h->settings, &h->settings_base, err) < 0)
        rc = -(int)err->code;
    guard_unlock(&h->guard);
    return rc;
}

int hostd_serve_consent(struct hostd *h, struct call *c, struct err *err)
{
    return guard_record_ha_enable_command(&h->guard, c->in->record_consent->command, clock_wall(),
                                          err);
}

static int load_settings(struct hostd *h, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/" SETTINGS_FILE, h->guard.ledger);
    h->guard.conf.settings = h->settings = settings_new();
    int rc = settings_file_load(path, h->settings, &h->settings_base, err);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

/* ---- certificates ---- */

int hostd_serve_revoke(struct hostd *h, struct call *c, struct err *err)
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
    Skein__Hostd__Revocations *found = codec_new_message(&skein__hostd__revocations__descriptor);
    found->ended_sessions = ended;
    found->list = TAKE_PTR(revoked.list);
    found->unmarked = revoked.unmarked;
    found->serials.len = revoked.n * SERIAL_BYTES;
    found->serials.data = (void *)TAKE_PTR(revoked.serials);
    c->out->revocations = found;
    return 0;
}

int hostd_serve_renew(struct hostd *h, struct call *c, struct err *err)
{
    _cleanup_(freep) char *from = copy_text(c->in->renew->issuer);
    return renewer_renew_certs(h->config, from, err);
}

int hostd_serve_sign(struct hostd *h, struct call *c, struct err *err)
{
    const struct issuer_conf conf = {.config = h->config, .trust = h->guard.store};
    const Skein__Hostd__Sign *sign = c->in->sign;
    _cleanup_(freep) char *request = sign->has_request ? copy_text(sign->request) : NULL;
    _cleanup_(freep) char *peer = sign->has_peer ? copy_text(sign->peer) : NULL;
    _cleanup_json_ json_t *result = NULL, *spent = NULL;
    if (sign->has_spent)
        spent = json_loadb((char *)sign->spent.data, sign->spent.len, JSON_REJECT_DUPLICATES, NULL);
    const struct issuer_order order = {.reloads = sign->reloads,
                                       .request = request,
                                       .len = sign->request.len,
                                       .spent = spent,
                                       .peer = peer};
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

int hostd_serve_certificates(struct hostd *h, struct call *c, struct err *err _unused_)
{
    const struct trust *trust = h->guard.conf.trust;
    Skein__Hostd__Certificates *found = codec_new_message(&skein__hostd__certificates__descriptor);
    const char *whose = ending_find(h->config, clock_wall(), &found->ends_at);
    found->ending = xstrdup(or_empty(whose));
    guard_lock_and_reload_roster(&h->guard);
    found->superseded =
        cert_has_outdated_root_ca(h->config, trust->roots(trust)->machines, clock_wall());
    guard_unlock(&h->guard);
    c->out->certificates = found;
    return 0;
}

/* ---- health checks of the host ---- */

int hostd_serve_doctor(struct hostd *h, struct call *c, struct err *err _unused_)
{
    struct doctor_conf conf = doctor_conf_from_agent_config(h->config);
    struct hv_findings findings;
    conf.inflow = c->in->doctor->inflow;
    conf.files_limit = c->in->doctor->files_limit;
    doctor_host(&conf, clock_wall(), &findings);
    c->out->findings = hostd_encode_findings(&findings);
    return 0;
}

int hostd_serve_checks(struct hostd *h, struct call *c, struct err *err _unused_)
{
    Skein__HostChecks *checks = codec_new_message(&skein__host_checks__descriptor);
    unapplied_edits_add_findings(h->config->host_dir, checks);
    c->out->checks = checks;
    return 0;
}

int hostd_serve_hung_mount(struct hostd *h _unused_, struct call *c, struct err *err _unused_)
{
    char path[HV_NAME_MAX];
    if (mounts_hung(c->in->get_hung_mount->index, path, sizeof path))
        c->out->hung_mount = xstrdup(path);
    return 0;
}

/* ---- request dispatch ---- */

/* main.c has answered the first Hello. */
int hostd_serve_hello(struct hostd *h _unused_, struct call *c _unused_, struct err *err)
{
    return err_set(err, ERR_CONFLICT, "another agent is already using skein-hostd");
}

void hostd_send_error(int fd, const struct err *err)
{
    Skein__Hostd__Reply reply = SKEIN__HOSTD__REPLY__INIT;
    reply.error = hostd_encode_error(err);
    hostd_send(fd, &reply.base, -1);
    skein__hostd__error__free_unpacked(reply.error, NULL);
}

static int dispatch(struct hostd *h, struct call *c, struct err *err)
{
    const struct operation *operation = operation_find(c->in->operation_case);
    if (operation == NULL)
        return malformed(err);
    if (operation->serve != NULL)
        return operation->serve(h, c, err);
    run_job(h, c);
    return 0;
}

void hostd_serve_request(struct hostd *h, int fd)
{
    struct call c = {.out = codec_new_message(&skein__hostd__reply__descriptor), .file = -1};
    struct err err = {0};
    hostd_set_job_connection(fd);
    if (hostd_receive_request(fd, &c.in, &err) < 0 || dispatch(h, &c, &err) < 0)
        hostd_send_error(fd, &err);
    else
        hostd_send(fd, &c.out->base, c.file);
    hostd_request_free(c.in);
    hostd_reply_free(c.out);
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
    if (config_parse(h->config_path, &h->config, err) < 0 ||
        trust_open(h->config->tls_directory, clock_wall(), &g->store, err) < 0)
        return -(int)err->code;
    log_init("skein-hostd", config_log_level(h->config));
    pthread_mutex_init(&g->lock, NULL);
    g->ledger = xasprintf("%s/" HOSTD_LEDGER, h->config->host_dir);
    g->state_dir = h->config->host_dir;
    g->boot = boot_identity();
    g->proofs = &guard_address_proofs;
    g->conf = (struct node_conf){.host = h->config->host,
                                 .cluster_uuid = trust_cluster(g->store)->uuid,
                                 .own = own_detail(h->config),
                                 .trust = trust_of(g->store)};
    if (file_make_directory(g->ledger, 0700, err) < 0 || load_settings(h, err) < 0)
        return -(int)err->code;
    return config_open_hypervisor(h->config, &hypervisor_in_hostd, NULL, &g->hv, err);
}
