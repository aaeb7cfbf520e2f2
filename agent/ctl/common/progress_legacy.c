#include "agent/ctl/common/progress_legacy.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* Such a leader does not say that it has found no plan, so these times stand in for that. */
#define DRAIN_PLANNING_MS 45000
#define RETURN_PLANNING_MS 30000

static json_t *__attribute__((format(printf, 3, 4)))
make(const char *state, const char *code, const char *fmt, ...)
{
    struct err line; /* makes one line of valid UTF-8 */
    va_list ap;
    va_start(ap, fmt);
    err_setv(&line, ERR_UNAVAILABLE, fmt, ap);
    va_end(ap);
    return json_pack("{s:s, s:s, s:s, s:n, s:n}", "state", state, "code", code, "message", line.msg,
                     "remedy", "plan");
}

static json_t *make_for_names(const char *state, const char *code, const char *text,
                              const json_t *names)
{
    _cleanup_(freep) char *joined = text_join_first_names(names);
    return make(state, code, "%s (%zu): %s", text, json_array_size(names), joined);
}

static json_t *with_remedy(json_t *progress, const char *command)
{
    json_object_set_new(progress, "remedy", json_sprintf("run: %s", command));
    return progress;
}

static bool is_watched(const struct progress_watch *w, const char *host)
{
    return host != NULL && texts_contain_n(w->hosts, w->n_hosts, host);
}

/* Returns true if the code has been the given one for that long. */
static bool has_lasted(const struct progress_watch *w, msec unchanged, const char *code, msec time)
{
    return progress_has_code(w->progress, code) && unchanged >= time;
}

/* ---- plans and rolling updates ---- */

/* For a plan that has not ended, or for its summary. */
static json_t *describe_open_plan(const json_t *plan)
{
    const char *id = text_of(plan, "id"), *obstacle = text_at(plan, "gate.obstacle");
    json_t *progress;
    if (json_path_equals(plan, "state", "PENDING_APPROVAL") ||
        json_path_equals(plan, "state", "RECOMMENDED"))
        progress = with_remedy(make("blocked", "approval", "plan %s waits for an approval", id),
                               SHELL("skein plan approve %s", id));
    else if (obstacle != NULL)
        progress = make("waiting", obstacle, "%s", text_of(plan, "gate.message"));
    else
        progress = make("running", "running", "plan %s is %s", id, text_of(plan, "state"));
    json_put_string(progress, "plan", id);
    return progress;
}

json_t *progress_of_plan_document(const json_t *plan)
{
    json_t *sent = json_at(plan, "plan_progress");
    return json_is_object(sent) ? json_incref(sent) : describe_open_plan(plan);
}

json_t *progress_of_roll_document(const json_t *roll)
{
    const char *message = text_of(roll, "message");
    if (json_is_object(json_at(roll, "progress")))
        return json_incref(json_at(roll, "progress"));
    if (json_path_equals(roll, "state", "stopped") && !json_path_is_true(roll, "over"))
        return with_remedy(make("blocked", "roll-stopped", "%s", message), "skein roll resume");
    if (!json_path_is_true(roll, "over"))
        return make("running", "running", "%s", message);
    if (json_path_equals(roll, "state", "done"))
        return make("succeeded", "done", "%s", message);
    return make("failed", "cancelled", "%s", message);
}

/* ---- drains ---- */

/* The sum of the hosts' records in /v1/maintenance. Its pointers are borrowed from them. */
struct drain {
    size_t hosts, vms, arriving, blocked, moving;
    json_t *required; /* the names of the VMs that may not be skipped; owned */
    const json_t *plan;
    const char *backup, *silent_host, *assumed_host, *unconfirmed_host;
};

static void add_record(struct drain *d, const json_t *record)
{
    const json_t *plans = json_at(record, "plans");
    size_t unlisted = (size_t)MAX(number_at(record, "unlisted"), 0);
    d->hosts += json_path_equals(record, "state", "draining") ||
                json_path_equals(record, "state", "maintenance");
    d->vms += json_array_size(json_at(record, "vms")) + unlisted;
    d->blocked += json_array_size(json_at(record, "blocked"));
    d->moving += (size_t)MAX(number_at(record, "moving"), 0);
    if (d->plan == NULL)
        d->plan = json_array_get(plans, json_array_size(plans) - 1);
    bool is_silent =
        json_path_is_true(record, "hypervisor_silent") || json_path_is_true(record, "offline");
    bool is_unconfirmed = json_is_false(json_at(record, "confirmed"));
    if (is_silent && unlisted > 0)
        d->silent_host = text_of(record, "host");
    else if (is_silent && is_unconfirmed)
        d->assumed_host = text_of(record, "host");
    else if (is_unconfirmed || unlisted > 0)
        d->unconfirmed_host = text_of(record, "host");
    JSON_EACH (vm, json_at(record, "vms")) {
        const json_t *own =
            json_find_object_by_string(json_at(record, "fallbacks"), "uuid", text_of(vm, "uuid"));
        if (!json_path_equals(own != NULL ? own : record, "fallback", "skip"))
            json_array_append_new(d->required, json_string(text_or(vm, "vm", "?")));
        d->arriving += json_path_is_true(vm, "arrives");
    }
    const json_t *backup = json_find_object_by_string(json_at(record, "blocked"), "code", "BACKUP");
    if (backup != NULL)
        d->backup = text_or(backup, "message", "a VM is being backed up");
}

static json_t *describe_drain(const struct progress_watch *w, msec unchanged, const struct drain *d)
{
    const char *plural = d->vms == 1 ? "" : "s";
    bool has_stalled = has_lasted(w, unchanged, "planning", DRAIN_PLANNING_MS);
    if (d->hosts < w->n_hosts)
        return with_remedy(
            make("failed", "not-ordered", "the drain was stopped, or was never started"),
            "skein drain --list");
    if (d->plan != NULL)
        return describe_open_plan(d->plan);
    if (d->moving > 0)
        return make("running", "running", "%zu VM%s left, %zu still arriving", d->vms, plural,
                    d->arriving);
    if (d->silent_host != NULL)
        return make("blocked", "host-silent",
                    "VMs may still be running on %s, whose agent or hypervisor is not responding",
                    d->silent_host);
    if (d->unconfirmed_host != NULL && has_lasted(w, unchanged, "unconfirmed", DRAIN_PLANNING_MS))
        return make("failed", "host-silent", "%s has not confirmed that it is empty",
                    d->unconfirmed_host);
    if (d->unconfirmed_host != NULL)
        return make("waiting", "unconfirmed", "%s has not confirmed yet that it is empty",
                    d->unconfirmed_host);
    if (d->vms == 0 && d->assumed_host != NULL)
        return make("succeeded", "assumed", "%s does not respond, but had no VMs", d->assumed_host);
    if (d->vms == 0)
        return make("succeeded", "done", "the hosts are drained");
    bool are_refused = d->blocked >= d->vms;
    if (json_array_size(d->required) == 0) {
        /* At the first look, the refusals may belong to an earlier order. */
        if (has_stalled || (are_refused && w->progress != NULL))
            return make("succeeded", "skipped", "the hosts are drained, except for skipped VMs");
    } else if (d->backup != NULL) {
        return make("waiting", "backup", "a backup has not finished (%s)", d->backup);
    } else if (are_refused || has_stalled) {
        return with_remedy(make_for_names(are_refused ? "blocked" : "failed", "unmovable",
                                          "VMs that cannot move for now", d->required),
                           "skein drain --dry-run");
    }
    return make("waiting", "planning", "%zu VM%s left; planning", d->vms, plural);
}

static int fetch_drain(const struct progress_watch *w, msec unchanged, json_t **ret,
                       struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *required = json_array();
    struct drain d = {.required = required};
    if (cli_call(w->cli, "/v1/maintenance", NULL, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (record, json_at(doc, "hosts"))
        if (is_watched(w, text_at(record, "host")))
            add_record(&d, record);
    *ret = describe_drain(w, unchanged, &d);
    return 0;
}

/* ---- restores ---- */

static const json_t *find_return_plan(const struct progress_watch *w, const json_t *plans)
{
    JSON_EACH (plan, plans) {
        bool is_ours = json_array_size(json_at(plan, "origins")) == 0;
        JSON_EACH (origin, json_at(plan, "origins"))
            is_ours = is_ours || is_watched(w, text_at(origin, "host"));
        if (is_ours && json_path_equals(plan, "class", "restore") &&
            !plan_has_ended(text_of(plan, "state")))
            return plan;
    }
    return NULL;
}

static int fetch_restore(const struct progress_watch *w, msec unchanged, json_t **ret,
                         struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *plans = NULL, *away = json_array(), *held = json_array();
    if (cli_call(w->cli, "/v1/maintenance", NULL, &doc, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *holds = vm_find_holds(w->cli);
    JSON_EACH (record, json_at(doc, "hosts")) {
        if (!is_watched(w, text_at(record, "host")))
            continue;
        JSON_EACH (vm, json_at(record, "away"))
            json_array_append_new(json_object_get(holds, text_of(vm, "uuid")) != NULL ? held : away,
                                  json_string(text_or(vm, "vm", "?")));
    }
    if (json_array_size(away) > 0 && cli_call(w->cli, "/v1/plans", NULL, &plans, err) < 0)
        return -(int)err->code;
    const json_t *plan = find_return_plan(w, json_at(plans, "plans"));
    if (json_array_size(away) + json_array_size(held) == 0)
        *ret = make("succeeded", "done", "the hosts are in service");
    else if (json_array_size(away) == 0)
        *ret = with_remedy(make_for_names("succeeded", "held", "held VMs do not return", held),
                           "skein vm release VM");
    else if (plan != NULL)
        *ret = describe_open_plan(plan);
    else if (has_lasted(w, unchanged, "planning", RETURN_PLANNING_MS))
        *ret =
            with_remedy(make_for_names("failed", "unmovable",
                                       "the hosts are in service, but VMs cannot return now", away),
                        "skein doctor VM HOST");
    else
        *ret = make_for_names("waiting", "planning", "VMs that have not returned yet", away);
    return 0;
}

/* ---- maintenance and removals ---- */

/* Returns true if a watched host votes, and the cluster has at most voters_max voters. */
static bool has_vote(const struct progress_watch *w, const json_t *status, size_t voters_max)
{
    const json_t *voters = json_at(status, "voters");
    JSON_EACH (voter, voters)
        if (json_array_size(voters) <= voters_max && is_watched(w, text_at(voter, "host")))
            return true;
    return false;
}

static bool has_successor(const struct progress_watch *w)
{
    _cleanup_json_ json_t *doc = fetch_optional(w->cli, "/v1/hosts");
    JSON_EACH (host, json_at(doc, "hosts"))
        if (json_path_equals(host, "state", "up") && !is_watched(w, text_at(host, "name")))
            return true;
    return false;
}

static int fetch_membership(const struct progress_watch *w, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *status = NULL, *hosts = NULL;
    bool is_removal = text_is(w->kind, "removal");
    if (cli_call(w->cli, "/v1/status", NULL, &status, err) < 0)
        return -(int)err->code;
    if (is_removal && cli_call(w->cli, "/v1/hosts", NULL, &hosts, err) < 0)
        return -(int)err->code;
    bool hands_over = has_vote(w, status, SIZE_MAX);
    if (!is_removal)
        hands_over = has_vote(w, status, 2) && has_successor(w);
    /* A handover ends when the new voters have elected a leader. */
    if (progress_has_code(w->progress, "handover") && text_at(status, "planner.host") == NULL)
        hands_over = true;
    if (hands_over)
        *ret = make("waiting", "handover", "another host is taking over the vote");
    else if (json_find_object_by_string(json_at(hosts, "hosts"), "name", w->hosts[0]) != NULL)
        *ret = make("waiting", "member", "%s is still a member of the cluster", w->hosts[0]);
    else
        *ret = make("succeeded", "done", "the cluster does not need the host");
    return 0;
}

/* ---- the whole cluster ---- */

static bool is_active(const json_t *vm)
{
    return json_path_equals(vm, "state", "running") || json_path_equals(vm, "state", "paused");
}

/* A shutdown ends without all confirmations if it was forced. A leader before 0.6.0 lists no hosts,
 * but its VM records show what is left. */
static json_t *describe_ended_shutdown(const json_t *cluster)
{
    _cleanup_json_ json_t *hosts = json_array();
    JSON_EACH_MEMBER (host, reason, json_at(cluster, "unconfirmed_hosts"))
        json_array_append_new(hosts, json_string(host));
    bool lists_hosts = json_at(cluster, "unconfirmed_hosts") != NULL;
    JSON_EACH (vm, json_at(cluster, "vms"))
        if (!lists_hosts && json_path_is_true(vm, "running") &&
            !json_list_contains(hosts, text_of(vm, "host")))
            json_array_append(hosts, json_at(vm, "host"));
    if (json_array_size(hosts) == 0)
        return make("succeeded", "done", "the cluster is down");
    _cleanup_(freep) char *names = json_join(hosts, ", ");
    return make("failed", "incomplete",
                "the shutdown has ended, but VMs may still be running; before you shut down the "
                "storage, check that these hosts are off: %s",
                names);
}

static json_t *describe_shutdown(const json_t *cluster, const json_t *vms)
{
    _cleanup_json_ json_t *pending = json_array();
    if (json_path_equals(cluster, "stage", "down"))
        return describe_ended_shutdown(cluster);
    if (!json_path_equals(cluster, "stage", "stopping"))
        return make("failed", "cancelled",
                    "a user has cancelled the shutdown with skein cluster start");
    JSON_EACH (vm, vms)
        if (is_active(vm))
            json_array_append(pending, json_at(vm, "name"));
    JSON_EACH_MEMBER (host, reason, json_at(cluster, "unconfirmed_hosts"))
        json_array_append_new(pending,
                              json_sprintf("host %s (%s)", host, json_string_value(reason)));
    return make_for_names("waiting", "guests", "VMs and hosts that have not stopped", pending);
}

/* After a cancelled shutdown, a running guest may still shut down, so the leader keeps it listed. A
 * protected VM that was already down at the shutdown must run as well. */
static json_t *describe_start(const json_t *cluster, const json_t *vms, const json_t *stopped_vms)
{
    _cleanup_json_ json_t *awaited = json_object(), *pending = json_array(), *down = json_array();
    if (json_path_equals(cluster, "stage", "stopping") ||
        json_path_equals(cluster, "stage", "down"))
        return make("failed", "not-ordered", "a user has shut the cluster down again");
    JSON_EACH (vm, stopped_vms)
        json_object_set(awaited, text_of(vm, "uuid"), json_at(vm, "name"));
    JSON_EACH (vm, vms) {
        bool is_down = json_path_equals(vm, "availability", "down");
        if (is_down && json_path_is_true(vm, "protected"))
            json_object_set(awaited, text_of(vm, "uuid"), json_at(vm, "name"));
        else if (is_down)
            json_array_append(down, json_at(vm, "name"));
        else if (is_active(vm) && !json_path_equals(vm, "availability", "unknown"))
            json_object_del(awaited, text_of(vm, "uuid"));
    }
    JSON_EACH (vm, json_at(cluster, "vms"))
        json_object_set(awaited, text_of(vm, "uuid"), json_at(vm, "name"));
    JSON_EACH_MEMBER (uuid, name, awaited)
        json_array_append(pending, name);
    if (json_array_size(pending) > 0)
        return make_for_names("waiting", "guests", "VMs that have not started yet", pending);
    if (json_array_size(down) > 0)
        return with_remedy(
            make_for_names("failed", "incomplete",
                           "the cluster has started, but unprotected VMs are still down", down),
            "skein vm start VM, or skein ha acknowledge");
    return make("succeeded", "done", "the cluster has started");
}

static int fetch_cluster(const struct progress_watch *w, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *cluster = NULL, *doc = NULL;
    if (cli_call(w->cli, "/v1/cluster", NULL, &cluster, err) < 0)
        return -(int)err->code;
    /* The hosts power off as soon as the cluster is down. */
    if (!json_path_equals(cluster, "stage", "down") &&
        cli_call(w->cli, "/v1/vms", NULL, &doc, err) < 0)
        return -(int)err->code;
    if (text_is(w->kind, "shutdown"))
        *ret = describe_shutdown(cluster, json_at(doc, "vms"));
    else
        *ret = describe_start(cluster, json_at(doc, "vms"), w->stopped_vms);
    return 0;
}

/* ---- all kinds ---- */

int progress_legacy_fetch(const struct progress_watch *w, msec unchanged, json_t **ret,
                          struct err *err)
{
    if (text_is(w->kind, "drain"))
        return fetch_drain(w, unchanged, ret, err);
    if (text_is(w->kind, "restore"))
        return fetch_restore(w, unchanged, ret, err);
    if (text_is(w->kind, "maintenance") || text_is(w->kind, "removal"))
        return fetch_membership(w, ret, err);
    return fetch_cluster(w, ret, err);
}

json_t *progress_legacy_fetch_warnings(const struct progress_watch *w)
{
    _cleanup_json_ json_t *doc = fetch_optional(w->cli, "/v1/hosts"), *status = NULL;
    json_t *warnings = json_array();
    JSON_EACH (host, json_at(doc, "hosts"))
        if (json_path_equals(host, "state", "offline") && is_watched(w, text_at(host, "name")))
            json_array_append_new(
                warnings, make("", "host-silent",
                               "%s is unreachable, so Skein cannot see VMs that have started since "
                               "its last report; run virsh list on it before you power it off",
                               text_of(host, "name")));
    if (text_is(w->kind, "maintenance"))
        status = fetch_optional(w->cli, "/v1/status");
    if (has_vote(w, status, 2) && !has_successor(w))
        json_array_append_new(warnings,
                              make("", "no-successor",
                                   "no other host can take over as the voter, so the cluster has "
                                   "no leader while this host is off; VMs keep running"));
    return warnings;
}
