#include "agent/core/execution/start_gate.h"

#include <stdio.h>

#include "agent/core/base/boot_list.h"
#include "agent/core/execution/boot_starts.h"
#include "agent/core/execution/late_copies.h"
#include "agent/core/execution/obsolete.h"
#include "agent/core/execution/parking.h"
#include "agent/core/ha/single_copy.h"
#include "proto/base/texts.h"

#define PROTECTED_TIMEOUT 10000 /* outlasts an election */
#define OTHER_TIMEOUT 2000 /* for unprotected VMs, and until the agent has reached the voters */
/* A VM that has just stopped on another host counts as a writer until that host has reported. */
#define WRITER_TIMEOUT 5000
#define WRITER_RETRY 500
#define STORE_RETRY 5000
#define STORE_CHECK 60000 /* a hook that was deleted is installed again */
#define LIST_EVERY 250
#define LIST_BYTES_PER_MS 500 /* a voter's list of 50,000 VMs is compared every 4 s */

struct request {
    uint64_t token, claim;
    char uuid[UUID_SIZE];
    bool incoming;
    bool needs_grant; /* the VM is refused if the voters do not answer */
    msec deadline_mono;
    struct disk_keys disks;
    struct err writer; /* the last refusal because a disk has another writer; ERR_OK: none */
    msec retry_mono;
};

/* skein-hostd removes the gate only for a signed "ha-disable". That command can be missing, for
 * example under a leader of version 0.4.0. The gate then stays, but must not list any VM. */
enum removal {
    REMOVAL_NOT_REFUSED,
    REMOVAL_REFUSED, /* the next job empties the list */
    REMOVAL_DEFERRED /* the list is empty, and the removal is retried now and then */
};

struct start_gate {
    msec others_mono; /* until then, only a change of this host's own VMs renews the list */
    const struct view *view;
    const struct state *state;
    struct reporter *reporter;
    struct obsolete obsolete;
    struct late_copies late;
    struct boot_starts boot;
    struct parking parking;
    struct request *requests;
    size_t n, cap;

    uint64_t job;       /* HV_GATE; 0: none is running */
    char *own;          /* the reporter's list, as the last job had it; owned */
    char *stored;       /* the complete list of the last job; NULL: it removed the gate; owned */
    char *boot_guarded; /* of the last job that had this list; owned */
    bool has_booted;    /* a job has ended, so the hook defers no more starts */
    msec store_mono;    /* when the job is repeated although nothing has changed */
    msec list_mono;     /* when the lists are next compared */
    struct err failure; /* of the last job */
    enum removal removal;
};

struct start_gate *start_gate_new(const struct view *view, const struct state *state,
                                  struct reporter *reporter)
{
    struct start_gate *g = xcalloc(1, sizeof *g);
    g->view = view;
    g->state = state;
    g->reporter = reporter;
    return g;
}

void start_gate_free(struct start_gate *g)
{
    if (g == NULL)
        return;
    free(g->obsolete.copies);
    free(g->late.items);
    free(g->boot.vms);
    parking_done(&g->parking);
    for (size_t i = 0; i < g->n; i++)
        disk_keys_done(&g->requests[i].disks);
    free(g->requests);
    free(g->own);
    free(g->stored);
    free(g->boot_guarded);
    free(g);
}

/* ---- the hook's questions ---- */

static void answer(struct step *s, uint64_t token, const char *uuid, const char *refusal)
{
    if (refusal != NULL)
        effect_audit(s, "ha.start_refused", "{s:s, s:s}", "uuid", uuid, "reason", refusal);
    effect_answer(s, token, 200, json_pack("{s:s*}", "refusal", refusal));
}

static bool is_known_as_protected(const struct start_gate *g, const char *uuid)
{
    const Skein__VmRecord *own = reporter_record(g->reporter, uuid);
    const Skein__VmRecord *replicated = ha_vm(state_ha(g->state), uuid);
    return (own != NULL && own->protect) || (replicated != NULL && replicated->protect);
}

static bool is_known_to_run_elsewhere(const struct start_gate *g, const char *uuid,
                                      const char *host)
{
    const struct ha *ha = state_ha(g->state);
    return ha_consent(ha) != NULL && single_copy_find_other_holder(ha_vm(ha, uuid), host) != NULL;
}

void start_gate_ask(struct start_gate *g, struct step *s, uint64_t token,
                    const Skein__ApiCall *call, bool has_leader)
{
    if (strcmp(call->method, "deferred") == 0) {
        boot_starts_add(&g->boot, call->path);
        return;
    }
    bool synced = reporter_is_synced(g->reporter);
    bool disabled = synced && reporter_consent(g->reporter) == NULL &&
                    reporter_consent_problem(g->reporter) == NULL;
    bool incoming = strcmp(call->method, "incoming") == 0;
    /* Only the voters know whether another host's VM is protected. This host may have been down, in
     * standby or cut off when the VM became protected. Another manager's VM is never protected. */
    bool may_be_protected = incoming && !disabled && strcmp(call->query, "managed") != 0;
    bool at_boot = strcmp(call->query, "boot") == 0;
    bool needs_grant = may_be_protected || at_boot || strcmp(call->query, "listed") == 0 ||
                       is_known_as_protected(g, call->path) ||
                       (!incoming && is_known_to_run_elsewhere(g, call->path, s->conf->host));
    if (!needs_grant && (disabled || !has_leader)) {
        answer(s, token, call->path, NULL);
        return;
    }
    msec timeout = needs_grant && synced ? PROTECTED_TIMEOUT : OTHER_TIMEOUT;
    ARRAY_RESERVE(g->requests, g->cap, g->n + 1);
    struct request *r = &g->requests[g->n++];
    *r = (struct request){.token = token,
                          .incoming = incoming,
                          .needs_grant = needs_grant,
                          .deadline_mono = s->now.mono + timeout};
    snprintf(r->uuid, sizeof r->uuid, "%s", call->path);
    if (incoming) {
        r->claim = reporter_claim(g->reporter, s, r->uuid, HA_CLAIM(INCOMING), 0);
        return;
    }
    if (at_boot) {
        r->claim = reporter_claim_boot_start(g->reporter, s, r->uuid);
        return;
    }
    if (call->body.len > 0) {
        _cleanup_(freep) char *keys = xasprintf("%.*s", (int)call->body.len, call->body.data);
        disk_keys_add_text(&r->disks, keys);
    }
    r->claim = reporter_claim_start(g->reporter, s, r->uuid, &r->disks);
}

/* Like reporter_claim_result(). The leader grants an unprotected VM to two hosts if they ask at the
 * same time. The record in its reply then shows the other holder. */
static int get_claim_result(const struct start_gate *g, const struct request *r, const char *host,
                            struct err *err)
{
    int granted = reporter_claim_result(g->reporter, r->claim, err);
    if (granted <= 0 || r->incoming || reporter_consent(g->reporter) == NULL)
        return granted;
    const Skein__VmRecord *vm = reporter_record(g->reporter, r->uuid);
    const char *holder = single_copy_find_other_holder(vm, host);
    if (holder != NULL)
        return err_set(err, ERR_CONFLICT, "VM %s may be running on %s", vm->name, holder);
    return granted;
}

static void wait_for_writer(const struct start_gate *g, struct step *s, struct request *r,
                            const struct err *refusal)
{
    if (r->writer.code == ERR_OK)
        r->deadline_mono = s->now.mono + WRITER_TIMEOUT;
    r->writer = *refusal;
    if (s->now.mono < r->retry_mono)
        return;
    r->retry_mono = s->now.mono + WRITER_RETRY;
    reporter_claim_end(g->reporter, r->claim);
    r->claim = reporter_claim_start(g->reporter, s, r->uuid, &r->disks);
}

/* True if the request has been answered. */
static bool decide(const struct start_gate *g, struct step *s, struct request *r)
{
    struct err err;
    int granted = get_claim_result(g, r, s->conf->host, &err);
    if (granted == -ERR_EXISTS) {
        wait_for_writer(g, s, r, &err);
        granted = 0;
    }
    if (granted == 0 && s->now.mono < r->deadline_mono)
        return false;
    if (granted == 0 && r->writer.code != ERR_OK)
        granted = err_set(&err, ERR_CONFLICT, "%s", r->writer.msg);
    bool is_held_elsewhere = granted < 0 && err.code == ERR_CONFLICT;
    if (granted == 0)
        err_set(&err, ERR_TIMEOUT,
                "%s cannot reach a quorum of voters, which must record the hosts on which "
                "the VM may run; to start the VM anyway, see --override-start-gate in "
                "skein-agent(8)",
                s->conf->host);
    bool passes = granted > 0 || (!r->needs_grant && !is_held_elsewhere);
    answer(s, r->token, r->uuid, passes ? NULL : err.msg);
    reporter_claim_end(g->reporter, r->claim);
    disk_keys_done(&r->disks);
    return true;
}

/* ---- the stored list ---- */

/* A voter also lists the protected VMs of other hosts, which a user might define on this host. */
static char *complete_list(const struct start_gate *g, const char *own)
{
    struct buf list = {0};
    buf_addf(&list, "%s\n", own);
    ha_list_protected(state_ha(g->state), &list);
    return buf_take(&list);
}

static void keep_list_stored(struct start_gate *g, struct step *s)
{
    if (g->job != 0 || s->now.mono < g->list_mono || !reporter_is_synced(g->reporter))
        return;
    _cleanup_(freep) char *own = reporter_gate_list(g->reporter, s->conf->host), *list = NULL;
    if (own == NULL)
        return;
    _cleanup_(freep) char *guarded = reporter_list_boot_guarded(g->reporter);
    bool is_same =
        texts_equal(own, g->own) && (guarded == NULL || texts_equal(guarded, g->boot_guarded));
    if (is_same && s->now.mono < g->others_mono)
        return;
    if (reporter_consent(g->reporter) != NULL || own[0] != '\0') {
        list = complete_list(g, own);
        g->list_mono = s->now.mono + LIST_EVERY;
        g->others_mono = s->now.mono + (msec)(strlen(list) / LIST_BYTES_PER_MS);
        g->removal = REMOVAL_NOT_REFUSED;
    } else if (g->removal == REMOVAL_REFUSED) {
        list = xstrdup("\n");
    }
    if (is_same && texts_equal(list, g->stored) && s->now.mono < g->store_mono)
        return;
    struct hv_job job = {
        .kind = HV_GATE, .definition = copy_or_null(list), .boot_guarded = copy_or_null(guarded)};
    const Skein__Vote *disable = reporter_get_ha_disable_command(g->reporter);
    if (list == NULL && disable != NULL)
        hv_job_attach_signed_command(&job, &disable->envelope, (msec)disable->at_ms);
    g->job = effect_job(s, OWNER_GATE, &job);
    free(g->own);
    free(g->stored);
    g->own = TAKE_PTR(own);
    g->stored = TAKE_PTR(list);
    if (guarded != NULL)
        replace_copy(&g->boot_guarded, guarded);
}

static void list_stored(struct start_gate *g, struct step *s, const struct err *err)
{
    g->job = 0;
    g->has_booted = g->has_booted || err->code != ERR_DENIED;
    if (err->code == ERR_OK) {
        bool is_installed = g->stored != NULL || is_nonempty(g->boot_guarded);
        reporter_gate_stored(g->reporter, g->own);
        g->store_mono = is_installed ? s->now.mono + STORE_CHECK : INT64_MAX;
        if (g->removal == REMOVAL_REFUSED)
            g->removal = REMOVAL_DEFERRED;
    } else if (err->code == ERR_DENIED && g->stored == NULL && g->removal == REMOVAL_NOT_REFUSED) {
        g->removal = REMOVAL_REFUSED;
    } else {
        if (err->code == ERR_INCOMPATIBLE) /* libvirt cannot run the gate */
            reporter_gate_stored(g->reporter, NULL);
        g->store_mono = s->now.mono + (g->removal == REMOVAL_DEFERRED ? STORE_CHECK : STORE_RETRY);
        if (strcmp(err->msg, g->failure.msg) != 0)
            effect_notice(s, "cannot update the start gate: %s", err->msg);
    }
    g->failure = *err;
}

/* ---- events ---- */

void start_gate_tick(struct start_gate *g, struct step *s)
{
    for (size_t i = g->n; i-- > 0;)
        if (decide(g, s, &g->requests[i]))
            g->requests[i] = g->requests[--g->n];
    keep_list_stored(g, s);
    obsolete_tick(&g->obsolete, s, g->view, g->reporter);
    late_copies_tick(&g->late, s, g->reporter);
    parking_advance_cluster_shutdown(&g->parking, s, g->reporter);
    if (g->has_booted)
        boot_starts_tick(&g->boot, s, g->reporter);
}

void start_gate_hv(struct start_gate *g, struct step *s, const struct hv_result *result)
{
    if (result->job == g->job)
        list_stored(g, s, &result->err);
    else if (!boot_starts_hv(&g->boot, s, g->reporter, result) &&
             !late_copies_hv(&g->late, s, g->reporter, result) &&
             !parking_on_shutdown_job_result(&g->parking, s, result))
        obsolete_hv(&g->obsolete, s, result);
}

const char *start_gate_get_boot_denial(const struct start_gate *g)
{
    if (g->stored != NULL || g->failure.code != ERR_INCOMPATIBLE)
        return NULL;
    /* A VM that is only checked keeps its autostart, and late_copies.h stops an old copy. */
    _cleanup_(freep) char *guarded = boot_list_select(g->boot_guarded, false);
    return guarded != NULL ? g->failure.msg : NULL;
}

bool start_gate_is_stopping_vms(const struct start_gate *g)
{
    return parking_is_stopping(&g->parking, g->reporter);
}

bool start_gate_waits(const struct start_gate *g)
{
    return g->n > 0 || g->boot.n > 0 || g->parking.index != 0 || g->obsolete.n > 0;
}
