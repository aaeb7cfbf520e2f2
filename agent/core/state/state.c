#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"

#include "agent/core/state/batch.h"
#include "agent/core/state/disk_moves.h"
#include "agent/core/state/old_rules.h"
#include "proto/fence.pb-c.h"

/* A state without voters is a test's: it has the whole log. */
struct state *state_new(const struct node_conf *conf)
{
    struct state *st = xcalloc(1, sizeof *st);
    st->conf = conf;
    st->version = st->announced_version = CLUSTER_VERSION_0_7;
    st->admin = admin_new(state_has_whole_log(st) ? NULL : conf->host);
    st->library = library_new();
    st->rulebook = rulebook_new();
    st->settings = settings_new();
    st->tokens = tokens_new();
    st->ha = ha_new();
    st->timeline = timeline_new();
    st->signer_checks = json_object();
    return st;
}

void state_free(struct state *st)
{
    if (st == NULL)
        return;
    for (size_t i = 0; i < st->n_plans; i++)
        plan_free(st->plans[i]);
    free(st->plans);
    codec_free_message_list(st->requests, st->n_requests);
    codec_free_message_list(st->used, st->n_used);
    codec_free_message_list(st->heads, st->n_heads);
    codec_free_message_list(st->orders, st->n_orders);
    codec_free_message_list(st->power, st->n_power);
    codec_free_message_list(st->told, st->n_told);
    codec_free_message_list(st->acknowledgements, st->n_acknowledgements);
    codec_free_message_list(st->alerts, st->n_alerts);
    codec_free_message_list(st->reservations, st->n_reservations);
    codec_free_message_list(st->stopped_vms, st->n_stopped_vms);
    json_decref(st->signer_checks);
    batch_free(st->accepted);
    state_drop_roots(st);
    skein__fence_state__free_unpacked(st->fence, NULL);
    skein__roll__free_unpacked(st->roll, NULL);
    skein__night_record__free_unpacked(st->night, NULL);
    skein__cluster_record__free_unpacked(st->cluster, NULL);
    admin_free(st->admin);
    library_free(st->library);
    rulebook_free(st->rulebook);
    settings_free(st->settings);
    tokens_free(st->tokens);
    ha_free(st->ha);
    timeline_free(st->timeline);
    free(st);
}

/* ---- looking things up ---- */

struct plan *state_find_plan(const struct state *st, const char *id)
{
    return id != NULL ? FIND_POINTER_BY_TEXT(st->plans, st->n_plans, body->id, id) : NULL;
}

int state_need_plan(const struct state *st, const char *id, struct plan **ret, struct err *err)
{
    *ret = state_find_plan(st, id);
    if (*ret == NULL)
        return err_set(err, ERR_NOT_FOUND, "plan %s does not exist", id != NULL ? id : "(no ID)");
    return 0;
}

struct plan *state_plan(const struct state *st, const char *prefix)
{
    struct plan *found = NULL;
    size_t len = strlen(prefix);
    for (size_t i = 0; i < st->n_plans; i++) {
        if (strncmp(st->plans[i]->body->digest, prefix, len) != 0 || len == 0)
            continue;
        if (found != NULL)
            return NULL;
        found = st->plans[i];
    }
    return found;
}

size_t state_plans(const struct state *st, struct plan *const **ret)
{
    *ret = st != NULL ? st->plans : NULL;
    return st != NULL ? st->n_plans : 0;
}

struct plan *const *state_plans_begin(const struct state *st)
{
    static struct plan *const none[1];
    return st != NULL && st->plans != NULL ? st->plans : none;
}

struct plan *const *state_plans_end(const struct state *st)
{
    return state_plans_begin(st) + (st != NULL ? st->n_plans : 0);
}

bool state_next_running_item(const struct state *st, struct running_cursor *at)
{
    for (; st != NULL && at->plan_index < st->n_plans; at->plan_index++, at->next_item = 0) {
        at->plan = st->plans[at->plan_index];
        if (plan_state_running(at->plan->state) && at->next_item < at->plan->body->n_moves) {
            at->item = &at->plan->items[at->next_item++];
            return true;
        }
    }
    return false;
}

size_t state_requests(const struct state *st, Skein__RequestRecord *const **ret)
{
    *ret = st->requests;
    return st->n_requests;
}

Skein__RequestRecord *state_find_request(const struct state *st, const char *nonce)
{
    return nonce != NULL ? FIND_POINTER_BY_TEXT(st->requests, st->n_requests, nonce, nonce) : NULL;
}

const Skein__RequestRecord *state_request(const struct state *st, const char *nonce)
{
    return state_find_request(st, nonce);
}

bool state_request_open(const Skein__RequestRecord *r)
{
    return r->plan == NULL && r->message == NULL;
}

/* The newest permit with this id, and where it stands. */
const Skein__Permit *state_find_permit(const struct state *st, const char *id,
                                       const struct plan **ret_plan,
                                       const struct plan_item **ret_item)
{
    for (size_t i = st->n_plans; id != NULL && i-- > 0;) /* running plans are among the newest */
        for (size_t k = 0; k < st->plans[i]->body->n_moves; k++) {
            const struct plan_item *item = &st->plans[i]->items[k];
            if (item->permit == NULL || strcmp(item->permit->id, id) != 0)
                continue;
            *ret_plan = st->plans[i];
            *ret_item = item;
            return item->permit;
        }
    return NULL;
}

const Skein__Permit *state_permit(const struct state *st, const char *permit_id,
                                  uint64_t *ret_term_committed)
{
    const struct plan *p;
    const struct plan_item *i;
    const Skein__Permit *permit = state_find_permit(st, permit_id, &p, &i);
    if (permit != NULL && ret_term_committed != NULL)
        *ret_term_committed = permit->term; /* apply_permit: no other gets in */
    return permit;
}

const struct admin *state_admin(const struct state *st)
{
    return st->admin;
}

const struct library *state_library(const struct state *st)
{
    return st->library;
}

const struct rulebook *state_rulebook(const struct state *st)
{
    return st->rulebook;
}

const struct settings *state_settings(const struct state *st)
{
    return st->settings;
}

const struct tokens *state_tokens(const struct state *st)
{
    return st->tokens;
}

void state_learn(struct state *st, const Skein__Bulletin *bulletin, msec wall)
{
    state_learn_cluster_version(st, bulletin->cluster_version);
    admin_learn(st->admin, bulletin, st->conf->trust, st->conf->cluster_uuid, wall);
}

uint64_t state_index(const struct state *st)
{
    return st->index;
}

uint64_t state_term(const struct state *st)
{
    return st->term;
}

const struct state_change *state_last(const struct state *st)
{
    return &st->last;
}

/* ---- applying ---- */

static bool may_delete(const struct state *st, const struct plan *p)
{
    if (!plan_state_ended(p->state))
        return false;
    return state_cluster_version(st) < CLUSTER_VERSION_0_8 || !disk_move_is_needed(st, p);
}

/* Old ended plans go, oldest first. */
static void retain(struct state *st)
{
    size_t ended = 0, bytes = 0, kept = 0;
    for (size_t i = 0; i < st->n_plans; i++)
        if (plan_state_ended(st->plans[i]->state)) {
            ended++;
            bytes += st->plans[i]->put->body.len;
        }
    for (size_t i = 0; i < st->n_plans; i++) {
        struct plan *p = st->plans[i];
        bool is_full = ended > STATE_ENDED_MAX || (bytes > STATE_ENDED_BYTES && ended > 1);
        if (is_full && may_delete(st, p)) {
            ended--;
            bytes -= p->put->body.len;
            timeline_keep_plan(st->timeline, p);
            plan_free(p);
            continue;
        }
        st->plans[kept++] = p;
    }
    st->n_plans = kept;
}

static int apply_policy_hooks(struct state *st, const Skein__PolicyHooks *record, struct err *err)
{
    if (state_require_cluster_version(st, CLUSTER_VERSION_0_8, "a record of hooks", err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_POLICY_FACTS;
    return library_record_hooks(st->library, record, err);
}

static int apply_policy_memory(struct state *st, const Skein__PolicyMemory *record, struct err *err)
{
    if (state_require_cluster_version(st, CLUSTER_VERSION_0_8, "a policy's memory", err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_POLICY_FACTS;
    return library_record_memory(st->library, record, err);
}

static int apply_policy(struct state *st, const Skein__PolicyPut *put, struct err *err)
{
    if (library_put(st->library, put, st->last.at, err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_POLICY;
    set_text(st->last.about, sizeof st->last.about, put->name);
    set_text(st->last.digest, sizeof st->last.digest,
             library_find(st->library, put->name)->active->digest);
    return 0;
}

static int apply_shutdown(struct state *st, const Skein__HostShutdown *m, struct err *err)
{
    if (admin_shutdown(st->admin, m, st->last.at, err) < 0)
        return -(int)err->code;
    st->last.kind = STATE_SHUTDOWN;
    set_text(st->last.about, sizeof st->last.about, m->host);
    return 0;
}

static int apply(struct state *st, const Skein__Entry *entry, struct err *err)
{
    switch (entry->kind_case) {
    case SKEIN__ENTRY__KIND_PLAN:
        return state_apply_put(st, entry->plan, err);
    case SKEIN__ENTRY__KIND_CHANGE:
        return state_apply_change(st, entry->change, err);
    case SKEIN__ENTRY__KIND_ENVELOPE:
        if (batch_is_entry(entry))
            return batch_try(st, &entry->envelope->envelope, err);
        return state_apply_envelope(st, entry->envelope, err);
    case SKEIN__ENTRY__KIND_PERMIT:
        return state_apply_permit(st, entry->permit, err);
    case SKEIN__ENTRY__KIND_REPORT:
        return state_apply_report(st, entry->report, err);
    case SKEIN__ENTRY__KIND_MANUAL_MOVE:
        return state_apply_manual_move(st, entry->manual_move, err);
    case SKEIN__ENTRY__KIND_DELETED_COPIES:
        return state_apply_deleted_copies(st, entry->deleted_copies, err);
    case SKEIN__ENTRY__KIND_CLOSE:
        return state_apply_close(st, entry->close, err);
    case SKEIN__ENTRY__KIND_ORDER_USE:
        return state_apply_order_use(st, entry->order_use, err);
    case SKEIN__ENTRY__KIND_ROOTS:
        return state_apply_roots(st, entry->roots, err);
    case SKEIN__ENTRY__KIND_POLICY:
        return apply_policy(st, entry->policy, err);
    case SKEIN__ENTRY__KIND_TOKEN_USE:
        return state_apply_token_use(st, entry->token_use, err);
    case SKEIN__ENTRY__KIND_VOTERS:
        return state_apply_voters(st, entry->voters, err);
    case SKEIN__ENTRY__KIND_HEAD:
        return state_apply_head(st, entry->head, err);
    case SKEIN__ENTRY__KIND_FENCE:
        return state_apply_fence(st, entry->fence, err);
    case SKEIN__ENTRY__KIND_TOLD:
        return state_apply_told(st, entry->told, err);
    case SKEIN__ENTRY__KIND_ALARM_CHANGE:
        return state_apply_alarm_change(st, entry->alarm_change, err);
    case SKEIN__ENTRY__KIND_ALERTS:
        return state_apply_alerts(st, entry->alerts, err);
    case SKEIN__ENTRY__KIND_RESERVATIONS:
        return state_apply_reservations(st, entry->reservations, err);
    case SKEIN__ENTRY__KIND_ROLL:
        return state_apply_roll_step(st, entry->roll, err);
    case SKEIN__ENTRY__KIND_SHUTDOWN:
        return apply_shutdown(st, entry->shutdown, err);
    case SKEIN__ENTRY__KIND_STATEMENT:
        return state_apply_statement(st, entry, err);
    case SKEIN__ENTRY__KIND_LOST:
        return state_apply_lost(st, entry, err);
    case SKEIN__ENTRY__KIND_HOST_CHANGES:
        return state_apply_host_changes(st, entry->host_changes, err);
    case SKEIN__ENTRY__KIND_CLUSTER_STEP:
        return state_apply_shutdown_or_start_progress(st, entry->cluster_step, err);
    case SKEIN__ENTRY__KIND_FORGET_STOPPED_VMS:
        return state_0_7_forget_stopped_vms(st, entry->forget_stopped_vms, err);
    case SKEIN__ENTRY__KIND_CLUSTER_VERSION:
        return state_apply_cluster_version(st, entry->cluster_version, err);
    case SKEIN__ENTRY__KIND_POLICY_HOOKS:
        return apply_policy_hooks(st, entry->policy_hooks, err);
    case SKEIN__ENTRY__KIND_NIGHT:
        return state_apply_night(st, entry->night, err);
    case SKEIN__ENTRY__KIND_POLICY_MEMORY:
        return apply_policy_memory(st, entry->policy_memory, err);
    case SKEIN__ENTRY__KIND_RELEASES:
        return state_apply_releases(st, entry->releases, err);
    case SKEIN__ENTRY__KIND__NOT_SET:
    case _SKEIN__ENTRY__KIND__CASE_IS_INT_SIZE:
        break;
    }
    return err_set(err, ERR_UNSUPPORTED,
                   "this version of Skein does not support the log entry's type");
}

int state_apply(struct state *st, const Skein__Entry *entry, uint64_t index, uint64_t term,
                struct err *err)
{
    return state_apply_part(st, entry, NULL, index, term, err);
}

int state_apply_part(struct state *st, const Skein__Entry *entry, const struct trust_command *part,
                     uint64_t index, uint64_t term, struct err *err)
{
    bool had_large_tables = st->has_large_tables;
    int rc;
    /* A new voter replays the log, and must apply each entry by the version at that place. */
    st->announced_version = CLUSTER_VERSION_0_7;
    st->index = index;
    st->last = (struct state_change){.index = index, .term = term};
    if (term < st->term)
        rc = err_set(err, ERR_STALE,
                     "a log entry of term %llu follows an entry of the later term %llu",
                     (unsigned long long)term, (unsigned long long)st->term);
    else if (!entry->has_at_ms || entry->at_ms == 0 || entry->at_ms > INT64_MAX / 2)
        rc = err_set(err, ERR_INVALID, "a log entry has no valid timestamp");
    else {
        st->term = term;
        st->last.at = (msec)entry->at_ms;
        old_rules_select(st, entry);
        state_expire_backup_upload(st);
        rc = part != NULL ? state_apply_opened(st, part, entry->envelope, err)
                          : apply(st, entry, err);
    }
    if (rc < 0) {
        st->has_large_tables = had_large_tables;
        st->last.kind = STATE_REFUSED;
        st->last.err = *err;
        return rc;
    }
    if (entry->has_speed_milli)
        st->speed_milli = entry->speed_milli;
    old_rules_accept(st, entry);
    state_note_change(st);
    retain(st);
    return 0;
}

msec state_timer(const struct state *st, msec duration)
{
    return timer_at_speed(st->speed_milli, duration);
}
