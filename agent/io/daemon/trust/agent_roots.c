#include "agent/io/daemon/trust/agent_roots.h"

#include <stdio.h>

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "agent/io/certificates/local_removals.h"
#include "agent/io/certificates/revoker.h"
#include "agent/io/daemon/cluster/mesh.h"
#include "agent/io/daemon/trust/agent_audit.h"
#include "agent/io/effects/jobs.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tls/pki/file.h"
#include "tls/signed/succession.h"

/* What is written of others' roots: they are kept for ever, and anybody in the mesh can vary them.
 */
#define REFUSAL_EVERY_MS 60000
#define REFUSALS_AT_ONCE 20
#define WITHDRAWN_FILE "withdrawn.json" /* in the state directory */
#define WITHDRAWN_BYTES_MAX (WITHDRAWN_MAX * 64)
#define REMOVALS_FILE "local-removals.json" /* in the state directory */
#define REMOVALS_BYTES_MAX (8 << 20)

const struct trust_roots *agent_get_root_cas(const struct agent *a)
{
    const struct trust *trust = trust_of(a->trust);
    return trust->roots(trust);
}

/* ---- the hypervisor ---- */

static bool goes_to_revoked(void *arg, const struct hv_move *move)
{
    return revoked_names(arg, USE_LIBVIRT, move->to);
}

static void revoker_done(void *arg, const struct revoked *revoked, unsigned ended,
                         const struct err *err)
{
    struct agent *a = arg;
    if (err->code == ERR_OK)
        agent_pass_trust_settings_to_hypervisor(a);
    if (err->code != ERR_OK && strcmp(err->msg, a->roots.complaint) != 0)
        log_warn("the hypervisor does not enforce the new revocation list yet: %s", err->msg);
    snprintf(a->roots.complaint, sizeof a->roots.complaint, "%s",
             err->code != ERR_OK ? err->msg : "");
    if (revoked == NULL)
        return;
    unsigned aborted = jobs_abort_moves(a->jobs, goes_to_revoked, (void *)(uintptr_t)revoked);
    log_info("the hypervisor now enforces the new revocation list: closed %u sessions, aborted %u "
             "migrations",
             ended, aborted);
    agent_record(a, "revocations.held", "{s:I, s:i}", "revocations",
                 (json_int_t)agent_get_root_cas(a)->revocations, "sessions_ended", (int)ended);
}

static void open_revoker(struct agent *a)
{
    const struct config *config = a->config;
    if (!config_drives_libvirt(config) ||
        (config->tls_libvirt_crl[0] == '\0' && config->tls_qemu_crl[0] == '\0'))
        return;
    a->roots.revoker = revoker_open(&(struct revoker_conf){
        .loop = &a->loop,
        .state_dir = config->host_dir,
        .apply = hostd_is_connected() ? hostd_apply_crls : NULL,
        .libvirt_crl = config->tls_libvirt_crl,
        .qemu_crl = config->tls_qemu_crl,
        .arg = a,
        .done = revoker_done,
    });
}

static void tell_hypervisor(struct agent *a)
{
    if (a->roots.revoker != NULL)
        revoker_take(a->roots.revoker, agent_get_root_cas(a)->machines, agent_get_root_cas(a)->crl);
    else
        agent_pass_trust_settings_to_hypervisor(a);
}

/* ---- withdrawn access ---- */

/* Returns the set as the text of a JSON list, which the caller frees. */
static char *withdrawn_text(const struct agent *a)
{
    _cleanup_json_ json_t *list = succession_list(trust_withdrawn(a->trust));
    return json_dumps(list, JSON_COMPACT);
}

/* Returns true if the text has added to the set. */
static bool merge_withdrawn(struct agent *a, const void *text, size_t len)
{
    if (len == 0 || len > WITHDRAWN_BYTES_MAX)
        return false;
    _cleanup_json_ json_t *list = json_loadb(text, len, 0, NULL);
    return succession_merge(trust_withdrawn(a->trust), list);
}

static void load_withdrawn(struct agent *a)
{
    _cleanup_(freep) char *text = NULL;
    struct err ignored; /* the peers have the same set */
    if (file_read_in_dir(a->config->state_dir, WITHDRAWN_FILE, WITHDRAWN_BYTES_MAX, &text,
                         &ignored) == 0)
        merge_withdrawn(a, text, strlen(text));
    a->roots.saved_withdrawn = withdrawn_text(a);
}

static void save_withdrawn(struct agent *a)
{
    _cleanup_(freep) char *text = withdrawn_text(a);
    struct err err;
    if (strcmp(text, or_empty(a->roots.saved_withdrawn)) == 0)
        return;
    if (file_write_world_readable_in_dir(a->config->state_dir, WITHDRAWN_FILE, text, &err) < 0)
        log_err(&err, "cannot save the record of removed users");
    else
        replace_copy(&a->roots.saved_withdrawn, text);
}

/* ---- removals that the voters have not accepted ---- */

static void save_removals(const struct agent *a)
{
    _cleanup_(freep) char *text = json_dumps(a->roots.removals, JSON_COMPACT);
    struct err err;
    if (file_write_world_readable_in_dir(a->config->state_dir, REMOVALS_FILE, text, &err) < 0)
        log_err(&err, "cannot save the record of this host's removals");
}

static void compare_removals(struct agent *a, const struct trust_roots *agreed)
{
    if (local_removals_compare(a->roots.removals, agreed))
        save_removals(a);
}

/* Call this whenever the host's documents may have changed. */
static void note_removals(struct agent *a)
{
    const struct trust_roots *own = agent_get_root_cas(a);
    const struct trust_roots *agreed = state_roots(node_state(a->node));
    if (!local_removals_note(a->roots.removals, own, clock_wall()))
        return;
    if (agreed != NULL)
        local_removals_compare(a->roots.removals, agreed);
    save_removals(a);
}

static void load_removals(struct agent *a)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *record = NULL;
    struct err ignored; /* there is none at the first start */
    if (file_read_in_dir(a->config->state_dir, REMOVALS_FILE, REMOVALS_BYTES_MAX, &text,
                         &ignored) == 0)
        record = json_loads(text, 0, NULL);
    a->roots.removals = json_is_object(record) ? TAKE_PTR(record) : json_object();
    /* Files may have been installed while the agent was stopped. */
    note_removals(a);
}

/* ---- life ---- */

void agent_open_roots(struct agent *a)
{
    a->roster_followed = trust_roster(a->trust)->version;
    a->roots.refusals = (struct pace){.every = REFUSAL_EVERY_MS, .burst = REFUSALS_AT_ONCE};
    load_withdrawn(a);
    load_removals(a);
    open_revoker(a);
    tell_hypervisor(a);
    a->roots.is_open = true;
}

/* ---- peers ---- */

static bool holds_agreed(const struct agent *a)
{
    const struct trust_roots *agreed = state_roots(node_state(a->node));
    return agreed != NULL && agreed->digest == agent_get_root_cas(a)->digest;
}

void agent_roots_tell(struct agent *a, const char *host)
{
    Skein__Frame frame = SKEIN__FRAME__INIT;
    struct err err;
    frame.kind_case = SKEIN__FRAME__KIND_ROOTS;
    frame.roots = state_roots_message(agent_get_root_cas(a));
    char *withdrawn = withdrawn_text(a); /* the message frees it */
    CODEC_SET(frame.roots, withdrawn,
              ((ProtobufCBinaryData){strlen(withdrawn), (uint8_t *)withdrawn}));
    CODEC_SET(frame.roots, agreed, holds_agreed(a));
    if (host == NULL && frame.roots->agreed)
        a->roots.told_agreed = agent_get_root_cas(a)->digest;
    if (host == NULL)
        agent_audit_tell_all(a->audit, &frame);
    else
        mesh_send(a->mesh, host, &frame, &err);
    skein__roots__free_unpacked(frame.roots, NULL);
}

static int reload_users(struct agent *a, struct err *err)
{
    save_withdrawn(a);
    note_removals(a);
    tell_hypervisor(a);
    int rc = transport_reload(mesh_get_transport(a->mesh), err); /* disconnects revoked hosts */
    return rc < 0 ? rc : notary_reload(agent_audit_notary(a->audit), clock_wall(), err);
}

/* A peer repeats itself each time it is linked. */
static void refuse(struct agent *a, const char *from, const struct err *err)
{
    if (strcmp(err->msg, a->roots.refusal) == 0 ||
        !pace_take(&a->roots.refusals, (msec)uv_now(&a->loop)))
        return;
    snprintf(a->roots.refusal, sizeof a->roots.refusal, "%s", err->msg);
    log_warn("rejected the root CA and roster update from %s: %s: %s", from, err_name(err->code),
             err->msg);
    agent_record(a, "roots.refused", "{s:s, s:s, s:s}", "from", from, "code", err_name(err->code),
                 "reason", err->msg);
}

int agent_install_newer_cas_and_roster(struct agent *a, const char *from,
                                       const struct trust_roots *told, struct err *err)
{
    bool changed = false;
    int rc = trust_adopt(a->trust, told, clock_wall(), &changed, err);
    if (rc < 0)
        refuse(a, from, err);
    if (rc < 0 || !changed)
        return rc;
    struct err why = {0};
    log_info("applied the root CA and roster update from %s: roster version %llu, revocation list "
             "number %llu",
             from, (unsigned long long)agent_get_root_cas(a)->roster_version,
             (unsigned long long)agent_get_root_cas(a)->revocations);
    if (reload_users(a, &why) < 0)
        log_err(&why, "roots");
    agent_reload_after_root_ca_change(a);
    agent_roots_tell(a, NULL);
    return 0;
}

void agent_roots_follow_voters(struct agent *a)
{
    const struct trust_roots *agreed = state_roots(node_state(a->node));
    struct err err;
    if (agreed == NULL)
        return;
    agent_install_newer_cas_and_roster(a, "the voters", agreed, &err);
    compare_removals(a, agreed);
    /* A peer may have refused these documents before the voters accepted them. */
    if (a->mesh != NULL && holds_agreed(a) && a->roots.told_agreed != agreed->digest)
        agent_roots_tell(a, NULL);
}

static char *copy_as_text(const ProtobufCBinaryData *bytes)
{
    return xasprintf("%.*s", (int)bytes->len, bytes->data != NULL ? (char *)bytes->data : "");
}

void agent_roots_told(struct agent *a, const char *host, const Skein__Roots *roots)
{
    _cleanup_(freep) char *machines = copy_as_text(&roots->machines),
                          *people = copy_as_text(&roots->people);
    _cleanup_(freep) char *crl = copy_as_text(&roots->crl), *roster = copy_as_text(&roots->roster);
    struct err err;
    const struct trust_roots told = {
        .machines = machines, .people = people, .crl = crl, .roster = roster};
    if (!roots->agreed && trust_check_adoption(a->trust, &told, clock_wall(), &err) < 0)
        refuse(a, host, &err);
    else
        agent_install_newer_cas_and_roster(a, host, &told, &err);
    if (roots->agreed)
        compare_removals(a, &told);
    /* This host may have missed both the addition and the removal of a user. */
    if (merge_withdrawn(a, roots->withdrawn.data, roots->withdrawn.len))
        save_withdrawn(a);
}

int agent_roots_reload(struct agent *a, struct err *err)
{
    int rc = trust_reload(a->trust, clock_wall(), err);
    if (rc < 0)
        refuse(a, a->config->host, err);
    return rc < 0 ? rc : reload_users(a, err);
}
