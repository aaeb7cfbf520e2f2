/* drain_follow.c - watching a drain: its hosts, its plans one after another, what stays. */
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/show/vm_outcomes.h"
#include "proto/base/clock.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/local_hold.h"

#define STUCK_MS 20000   /* nothing moves, nothing is planned: what stays cannot move for now */
#define PLANNED_MS 45000 /* for a plan to come */

struct watch {
    const struct cli *cli;
    const struct drain_hosts *hosts;
    struct self_approval *approval; /* NULL: plans wait for an approver */
    FILE *to;
    json_t *plans;                  /* ids seen; owned */
    char plan[64];                  /* that is shown now */
    char offered[64];               /* the last plan that approval has dealt with */
    struct plan_follower *follower; /* of it; owned */
    char *said;                     /* last line about the hosts; owned */
    msec idle_since;                /* mono; 0: something goes on */
    msec backup_since;              /* monotonic start of the wait for a backup; 0: not waiting */
};

/* ---- what is seen in one look ---- */

struct seen {
    json_t *records; /* of our hosts; owned */
    size_t vms, arriving, moving, blocked, plans, shut_off;
    bool taken_back;  /* a host of ours is not being drained */
    size_t bound;     /* of those VMs: may not be skipped */
    const char *plan; /* the oldest plan that has not ended: id ... */
    const char *state;
    const char *backup;      /* describes the backup that a VM waits for; NULL if none */
    const char *silent_host; /* its VMs cannot be listed; NULL if there is none */
    const char
        *unconfirmed_host; /* it looks empty, but has not reported since the order; or NULL */
};

/* Is the drain done without this VM, if it cannot move? */
static bool may_stay(const json_t *record, const json_t *vm)
{
    const char *own = drain_fallback_of(json_object_get(record, "fallbacks"), text_of(vm, "uuid"));
    return strcmp(own != NULL ? own : text_of(record, "fallback"), "skip") == 0;
}

static void add_record(struct seen *s, json_t *record)
{
    const json_t *plans = json_object_get(record, "plans");
    const char *state = text_of(record, "state");
    json_array_append(s->records, record);
    s->vms += json_array_size(json_object_get(record, "vms"));
    size_t unlisted = (size_t)MAX(number_at(record, "unlisted"), 0);
    s->vms += unlisted;
    s->bound += unlisted;
    bool is_silent =
        json_path_is_true(record, "hypervisor_silent") || json_path_is_true(record, "offline");
    if (unlisted > 0 && is_silent)
        s->silent_host = text_of(record, "host");
    else if (unlisted > 0 && json_is_false(json_at(record, "confirmed")))
        s->unconfirmed_host = text_of(record, "host");
    s->blocked += json_array_size(json_object_get(record, "blocked"));
    s->shut_off += json_array_size(json_object_get(record, "shut_off"));
    s->moving += (size_t)MAX(number_at(record, "moving"), 0);
    s->plans += json_array_size(plans);
    JSON_EACH (vm, json_object_get(record, "vms")) {
        s->bound += !may_stay(record, vm);
        s->arriving += json_path_is_true(vm, "arrives");
    }
    JSON_EACH (vm, json_object_get(record, "blocked"))
        if (json_path_equals(vm, "code", "BACKUP"))
            s->backup = text_or(vm, "message", "a VM is being backed up");
    s->taken_back =
        s->taken_back || (strcmp(state, "draining") != 0 && strcmp(state, "maintenance") != 0);
    const json_t *plan = json_array_get(plans, json_array_size(plans) - 1);
    if (plan != NULL && s->plan == NULL) {
        s->plan = text_of(plan, "id");
        s->state = text_of(plan, "state");
    }
}

static int look(struct watch *w, struct seen *s, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    *s = (struct seen){.records = json_array()};
    int rc = cli_call(w->cli, "/v1/maintenance", NULL, &doc, err);
    if (rc < 0)
        return rc;
    text_tidy_json(&doc);
    JSON_EACH (record, json_object_get(doc, "hosts"))
        if (drain_names(w->hosts, text_of(record, "host")))
            add_record(s, record);
    s->taken_back = s->taken_back || json_array_size(s->records) < w->hosts->n;
    return 0;
}

static void seen_done(struct seen *s)
{
    json_decref(s->records);
}

/* ---- what is said ---- */

static void say(struct watch *w, const char *line)
{
    if (text_is(w->said, line))
        return;
    replace_copy(&w->said, line);
    fprintf(w->to, "%s\n", line);
    fflush(w->to);
}

/* The plan that runs, move by move. */
static void show_plan(struct watch *w, const char *id)
{
    struct err err;
    _cleanup_json_ json_t *doc = NULL;
    if (strcmp(w->plan, id) != 0) {
        plan_follower_free(w->follower);
        w->follower = plan_follower_new(w->to);
        snprintf(w->plan, sizeof w->plan, "%s", id);
    }
    if (cli_http_get_json(w->cli, &doc, &err, "/v1/plans/%s", id) < 0)
        return;
    text_tidy_json(&doc);
    plan_follower_show(w->follower, doc);
}

static bool needs_approval(const struct seen *s)
{
    return s->plan != NULL &&
           (strcmp(s->state, "PENDING_APPROVAL") == 0 || strcmp(s->state, "RECOMMENDED") == 0);
}

static void say_seen(struct watch *w, const struct seen *s)
{
    bool waits = needs_approval(s);
    if (s->plan != NULL && !json_list_contains(w->plans, s->plan))
        json_array_append_new(w->plans, json_string(s->plan));
    bool other = w->plan[0] != '\0' && (s->plan == NULL || strcmp(s->plan, w->plan) != 0);
    if (other) { /* the end of the one that ran */
        show_plan(w, w->plan);
        w->plan[0] = '\0';
    }
    if (waits && w->approval != NULL && w->approval->enabled && strcmp(w->offered, s->plan) != 0) {
        if (self_approve_for_hosts(w->approval, s->plan, "from", w->hosts->names, w->hosts->n))
            snprintf(w->offered, sizeof w->offered, "%s", s->plan);
        return;
    }
    if (s->plan != NULL && !waits) {
        show_plan(w, s->plan);
        return;
    }
    if (s->unconfirmed_host != NULL && s->vms == 1)
        return; /* that VM is only assumed, and the report usually follows within a second */
    struct buf line = {0};
    buf_addf(&line, "%zu VM%s left", s->vms, s->vms == 1 ? "" : "s");
    if (s->arriving > 0)
        buf_addf(&line, ", %zu still arriving", s->arriving);
    if (s->blocked > 0)
        buf_addf(&line, ", %zu cannot move", s->blocked);
    if (s->shut_off > 0)
        buf_addf(&line, ", and %zu shut off", s->shut_off);
    if (waits)
        buf_addf(&line, "; plan %s waits for an approval; try: %s", s->plan,
                 SHELL("skein plan approve %s", s->plan));
    else if (s->silent_host != NULL)
        buf_addf(&line, " (an estimate, because the agent or hypervisor on %s is not responding)",
                 s->silent_host);
    else if (s->vms > s->blocked + s->arriving)
        buf_adds(&line, "; planning");
    else if (s->backup != NULL)
        buf_addf(&line, "; waiting for a backup (%s)", s->backup);
    say(w, line.data);
    buf_done(&line);
}

/* ---- is it over? ---- */

/* If the drain was waiting for a backup, adds that backup to the error message. */
static int name_backup(const struct seen *s, struct err *err)
{
    if (s->backup == NULL)
        return -(int)err->code;
    return err_wrap(err, "a backup has not finished (%s)", s->backup);
}

/* Returns true while the drain should keep waiting for a backup, which gets a longer timeout. */
static bool waits_for_backup(struct watch *w, const struct seen *s, msec limit, msec now)
{
    if (s->backup == NULL || s->bound == 0) {
        w->backup_since = 0;
        return false;
    }
    if (w->backup_since == 0)
        w->backup_since = now;
    return now - w->backup_since < MAX(limit, (msec)BACKUP_WAIT_MS);
}

static int stays(const struct seen *s, struct err *err)
{
    const char *silent_host = s->silent_host != NULL ? s->silent_host : s->unconfirmed_host;
    if (silent_host != NULL)
        return err_set(
            err, ERR_CONFLICT,
            "VMs may still be running on %s, whose agent or hypervisor is not responding. The "
            "drain continues when it responds; try: skein status",
            silent_host);
    _cleanup_(buf_done) struct buf names = {0};
    JSON_EACH (record, s->records)
        JSON_EACH (vm, json_object_get(record, "vms"))
            if (!may_stay(record, vm))
                buf_addf(&names, "%s%s", names.len > 0 ? ", " : "", text_or(vm, "vm", "?"));
    err_set(err, ERR_CONFLICT,
            "%zu VM%s cannot move for now: %.400s. The drain continues, and migrates the "
            "remaining VMs when possible; try: skein drain --dry-run",
            s->bound, s->bound == 1 ? "" : "s", names.data != NULL ? names.data : "?");
    return name_backup(s, err);
}

/* 1: over, and well; 0: not yet; negative: over otherwise. */
static int judge(struct watch *w, const struct seen *s, enum drain_until until, msec begun,
                 msec limit, struct err *err)
{
    bool quiet = s->moving == 0 && s->plans == 0;
    msec now = clock_mono();
    if (s->taken_back)
        return err_set(err, ERR_CANCELLED,
                       "the drain was stopped, or was never started; try: skein drain --list");
    if (s->vms == 0 && quiet)
        return 1;
    bool only_arrivals = s->vms > 0 && s->vms == s->arriving; /* nothing can be planned yet */
    if (until == DRAIN_PLANNED && (s->plans > 0 || only_arrivals || now - begun >= PLANNED_MS))
        return 1;
    if (!quiet) {
        w->idle_since = 0;
        return 0;
    }
    bool is_backing_up = until != DRAIN_PLANNED && waits_for_backup(w, s, limit, now);
    if (w->idle_since == 0 || is_backing_up)
        w->idle_since = now;
    /* All are known to be blocked; or nothing came of any planning for long. */
    bool known = s->blocked >= s->vms;
    if (known &&
        (until == DRAIN_PLANNED || (s->bound == 0 && now - w->idle_since >= FOLLOW_EVERY_MS)))
        return 1;
    if (now - w->idle_since < (known ? STUCK_MS : PLANNED_MS))
        return 0;
    return s->bound == 0 ? 1 : stays(s, err);
}

static int follow(struct watch *w, enum drain_until until, msec limit, json_t **ret,
                  struct err *err)
{
    msec begun = clock_mono(), answered = begun;
    for (;;) {
        _cleanup_(seen_done) struct seen s;
        int rc = look(w, &s, err);
        if (rc < 0 && (!follow_may_pass(err) || clock_mono() - answered > FOLLOW_PATIENCE_MS))
            return rc;
        if (rc < 0) {
            _cleanup_(freep) char *line = xasprintf("waiting: %s", err->msg);
            say(w, line);
        } else {
            answered = clock_mono();
            if (!s.taken_back)
                say_seen(w, &s);
            json_decref(*ret);
            *ret = json_incref(s.records);
            if ((rc = judge(w, &s, until, begun, limit, err)) != 0)
                return MIN(rc, 0);
        }
        if (limit > 0 && clock_mono() - begun >= limit) {
            if (rc < 0)
                return err_set(err, ERR_TIMEOUT,
                               "the drain's progress is unknown after %lld s, because the agent "
                               "does not answer; try: skein drain --list",
                               (long long)limit / 1000);
            if (s.unconfirmed_host != NULL)
                return err_set(
                    err, ERR_TIMEOUT,
                    "%s has not confirmed after %lld s that it is empty; the drain continues",
                    s.unconfirmed_host, (long long)limit / 1000);
            bool waits = needs_approval(&s);
            err_set(err, ERR_TIMEOUT, "%zu VMs are left after %lld s; the drain continues%s", s.vms,
                    (long long)limit / 1000, waits ? " when its plan has been approved" : "");
            return waits ? -ERR_TIMEOUT : name_backup(&s, err);
        }
        follow_pause();
    }
}

void drain_warn_of_offline_hosts(const struct cli *cli, const struct drain_hosts *hosts)
{
    _cleanup_json_ json_t *doc = fetch_optional(cli, "/v1/hosts");
    JSON_EACH (host, json_at(doc, "hosts"))
        if (json_path_equals(host, "state", "offline") && drain_names(hosts, text_at(host, "name")))
            fprintf(stderr,
                    "warning: %s is unreachable, so Skein cannot see VMs that have started since "
                    "its last report; run virsh list on it before you power it off\n",
                    text_of(host, "name"));
}

int drain_follow(const struct cli *cli, const struct drain_hosts *hosts,
                 struct self_approval *approval, enum drain_until until, msec limit, FILE *to,
                 json_t **ret, json_t **ret_plans, struct err *err)
{
    struct watch w = {
        .cli = cli, .hosts = hosts, .approval = approval, .to = to, .plans = json_array()};
    *ret = NULL;
    int rc = follow(&w, until, limit, ret, err);
    drain_warn_of_offline_hosts(cli, hosts);
    plan_follower_free(w.follower);
    free(w.said);
    *ret_plans = w.plans;
    return rc;
}

/* ---- the report ---- */

static const struct table_column columns[] = {
    {"VM", .path = "vm", .absent = "?"},
    {"FROM", .path = "from", .absent = "?"},
    {"TO", .cell = text_to_cell},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"TOOK", .path = "duration_ms", .unit = CELL_MS},
    {"PAUSE", .path = "downtime_ms", .unit = CELL_MS},
    {"COPIED", .path = "transferred_mib", .unit = CELL_MIB},
    {"REMARK", .path = "message", .absent = "", .wrap = true},
};

void drain_print_report(const struct cli *cli, const json_t *plans, FILE *to)
{
    _cleanup_json_ json_t *actions = json_array();
    size_t n = 0;
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH (plan, plans) {
        struct err err;
        _cleanup_json_ json_t *report = NULL;
        if (cli_http_get_json(cli, &report, &err, "/v1/plans/%s/report", json_string_value(plan)) <
                0 ||
            json_path_equals(report, "state", "SUPERSEDED"))
            continue;
        n++;
        text_tidy_json(&report);
        JSON_EACH (move, json_object_get(report, "moves")) {
            json_array_append(actions, move);
            table_add_row(t, move);
        }
    }
    table_print(t, to);
    _cleanup_(freep) char *outcomes = vm_outcomes_describe(actions);
    if (outcomes != NULL)
        fprintf(to, "\n%s by %zu plan%s\n", outcomes, n, n == 1 ? "" : "s");
}
