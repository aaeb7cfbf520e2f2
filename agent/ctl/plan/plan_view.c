#include "agent/ctl/plan/plan_view.h"

#include "agent/ctl/plan/action_settings.h"
#include "agent/ctl/plan/later_plans.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/rounding.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "agent/survey/domain_file.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* ---- one action ---- */

/* Returns "" if the policy requires none. */
static char *describe_required_approval(const json_t *body, const char *action)
{
    struct buf b = {0};
    JSON_EACH (one, json_object_get(body, "approvals_required")) {
        const char *why = text_of(one, "reason");
        if (json_path_equals(one, "action", action))
            buf_addf(&b, "needs the approval of %s%s%s", text_or(one, "approvers", "?"),
                     why[0] != '\0' ? ": " : "", why);
    }
    return buf_take(&b);
}

/* Both lists have the paths of files that leave their place on the host. */
static char *describe_originals(const struct buf *deleted, const struct buf *kept, const char *host)
{
    if (kept->len == 0)
        return xasprintf("deletes %s on %s", deleted->len > 0 ? deleted->data : "no file", host);
    return xasprintf("turns %s into a private copy that %s keeps for up to 30 days%s%s", kept->data,
                     host, deleted->len > 0 ? ", and deletes " : "", or_empty(deleted->data));
}

/* Describes the data that an action copies and deletes, or returns "". */
static char *describe_file_transfers(const json_t *action)
{
    const json_t *files = json_object_get(action, "files");
    int64_t mib = sum_at(files, "mib"), unchanged_mib = sum_at(files, "unchanged_mib");
    const char *reason = NULL;
    _cleanup_(buf_done) struct buf deleted = {0};
    _cleanup_(buf_done) struct buf kept = {0};
    _cleanup_(buf_done) struct buf spare = {0};
    JSON_EACH (file, files) {
        struct buf *fate = json_object_get(file, "unchanged_mib") != NULL ? &kept : &deleted;
        reason = text_or(file, "full_copy_reason", reason);
        if (json_path_is_true(file, "if_missing"))
            buf_addf(&spare, "; copies %s if needed", text_or(file, "path", "?"));
        if (json_path_is_true(file, "deleted"))
            buf_addf(fate, "%s%s", fate->len > 0 ? ", " : "", text_or(file, "path", "?"));
    }
    if (json_array_size(files) == 0)
        return xstrdup("");
    if (json_path_equals(action, "type", "prepare-copy"))
        return xasprintf("reads %s of disk data, and sends what %s does not have yet",
                         MIB_TEXT(mib), text_or(action, "to", "?"));
    if (unchanged_mib > 0)
        buf_addf(&spare, "; %s already has the other %s", text_or(action, "to", "?"),
                 MIB_TEXT(unchanged_mib));
    if (reason != NULL)
        buf_addf(&spare, "; all is sent, because %s", reason);
    bool is_incremental = json_path_equals(action, "parameters.copy_storage", "incremental");
    const char *bound = unchanged_mib > 0 ? "about " : "";
    _cleanup_(freep) char *fates =
        describe_originals(&deleted, &kept, text_or(action, "from", "?"));
    return xasprintf("copies %s%s of disk data, then %s%s", is_incremental ? "up to " : bound,
                     MIB_TEXT(mib - unchanged_mib), fates, or_empty(spare.data));
}

static void add_progress(struct buf *b, const json_t *progress)
{
    int64_t percent = number_at(progress, "percent");
    if (percent != QUANTITY_UNKNOWN)
        buf_addf(b, "  %lld %%", (long long)percent);
    if (number_at(progress, "remaining_mib") != QUANTITY_UNKNOWN)
        buf_addf(b, "  %s", MIB_TEXT(number_at(progress, "remaining_mib")));
    if (number_at(progress, "eta_ms") != QUANTITY_UNKNOWN) /* rounded up to whole seconds */
        buf_addf(b, ", ~%s", AGE_TEXT(sat_add(number_at(progress, "eta_ms"), 999)));
    if (number_at(progress, "remaining_mib") != QUANTITY_UNKNOWN)
        buf_adds(b, " left");
    if (milli_at(progress, "dirty_mib_s") > 0)
        buf_addf(b, "  dirty %s MiB/s", MILLI_TEXT(milli_at(progress, "dirty_mib_s")));
    if (text_at(progress, "phase") != NULL)
        buf_addf(b, "  %s", text_at(progress, "phase"));
}

/* CANCELLED is both a state and a code: it is said once. */
const char *plan_failure_code(const json_t *result)
{
    const char *code = text_at(result, "code");
    return code != NULL && strcmp(code, text_of(result, "state")) != 0 ? code : NULL;
}

static void add_measured(struct buf *b, const json_t *result)
{
    if (number_at(result, "duration_ms") != QUANTITY_UNKNOWN)
        buf_addf(b, "  %s", MS_TEXT(number_at(result, "duration_ms")));
    if (number_at(result, "downtime_ms") != QUANTITY_UNKNOWN)
        buf_addf(b, "  downtime %s", MS_TEXT(number_at(result, "downtime_ms")));
    if (plan_failure_code(result) != NULL)
        buf_addf(b, "  %s: %s", plan_failure_code(result), text_of(result, "message"));
    else if (text_at(result, "code") != NULL ||
             starts_with(text_of(result, "message"), "warning: "))
        buf_addf(b, "  %s", text_of(result, "message"));
    if (text_at(result, "code") != NULL && text_at(result, "evidence") != NULL)
        buf_addf(b, "; evidence: %s", text_at(result, "evidence"));
}

const char *plan_action_text(const json_t *doc, const json_t *action,
                             char ret[PLAN_ACTION_TEXT_SIZE])
{
    const char *id = text_of(action, "id");
    const json_t *result = json_find_object_by_string(json_at(doc, "results"), "action", id);
    const json_t *progress = json_object_get(json_object_get(doc, "progress"), id);
    _cleanup_(buf_done) struct buf b = {0};
    buf_adds(&b, text_of(result, "state"));
    add_measured(&b, result);
    if (progress != NULL)
        add_progress(&b, progress);
    snprintf(ret, PLAN_ACTION_TEXT_SIZE, "%s", b.data);
    return ret;
}

/* ---- the steps ---- */

struct view {
    FILE *to;
    const json_t *doc;
    bool wide;
    bool for_requester;    /* never with wide, which shows everything */
    const json_t *printed; /* see plan_view_for_requester() */
};

static const struct table_column move_columns[] = {
    {.name = NULL},
    {.name = "", .optional = true},
    {.name = "", .right = true, .optional = true},
    {.name = "", .right = true, .optional = true},
    {.name = "", .optional = true},
    {.name = "", .optional = true},
    {.name = "", .wrap = true, .optional = true},
};

enum { MOVE_VM, MOVE_WAY, MOVE_SIZE, MOVE_TIME, MOVE_PAUSE, MOVE_STATE, MOVE_REASON };

static void set_predictions(struct table *t, const json_t *action)
{
    char cell[TEXT_SPAN_SIZE + 16], span[TEXT_SPAN_SIZE];
    int64_t mib = number_at(action, "estimate.mib"), ms = number_at(action, "estimate.ms"),
            pause = number_at(action, "estimate.downtime_ms"),
            deadline = number_at(action, "parameters.deadline_s");
    if (mib > 0)
        table_set(t, MOVE_SIZE, MIB_TEXT(mib));
    snprintf(cell, sizeof cell, "%s%s", ms > 0 ? "~" : "", text_span(ms, deadline, span));
    if (ms > 0 || deadline > 0)
        table_set(t, MOVE_TIME, cell);
    snprintf(cell, sizeof cell, "downtime ~%s", MS_TEXT(pause));
    if (pause > 0)
        table_set(t, MOVE_PAUSE, cell);
}

/* Adds a line below an action unless the text is empty, and frees the text. */
static void add_detail(struct table *t, char *text)
{
    if (text[0] != '\0') {
        table_line(t);
        table_set(t, MOVE_REASON, text);
    }
    free(text);
}

char *plan_describe_transfer(const char *remark, const json_t *parameters)
{
    _cleanup_(buf_done) struct buf b = {0};
    int64_t level = number_at(parameters, "zstd_level");
    int64_t connections = number_at(parameters, "parallel");
    if (level > 0)
        buf_addf(&b, "compresses memory with zstd level %lld", (long long)level);
    if (connections > 1)
        buf_addf(&b, "%s on %lld connections", level > 0 ? "" : "sends memory",
                 (long long)connections);
    if (text_at(parameters, "compression") != NULL)
        buf_adds(&b, "compresses resent pages with xbzrle");
    if (json_path_is_true(parameters, "rdma"))
        buf_adds(&b, "sends memory over RDMA, which bypasses the firewall");
    if (json_is_false(json_at(parameters, "tls")))
        buf_addf(&b, "%swithout TLS", b.len > 0 ? "; " : "");
    int64_t limit = number_at(parameters, "downtime_limit_ms"); /* only reports have this key */
    if (limit > 0 && number_at(parameters, "downtime_ms") > limit)
        buf_addf(&b, "%sexceeded the downtime limit of %s", b.len > 0 ? "; " : "", MS_TEXT(limit));
    return xasprintf("%s%s%s", remark, remark[0] != '\0' && b.len > 0 ? "; " : "",
                     or_empty(b.data));
}

/* Returns true if the preview has shown this migration, and the plan adds only its files. */
static bool was_previewed(const struct view *v, const json_t *action)
{
    const json_t *move =
        json_find_object_by_string(json_at(v->printed, "moves"), "uuid", text_of(action, "uuid"));
    if (move == NULL || !json_path_equals(action, "type", "migrate"))
        return false;
    /* The preview does not show that a hold, a cooldown or a policy is overridden. */
    if (json_at(action, "overrides") != NULL ||
        strstr(text_of(action, "reason"), "overrides") != NULL)
        return false;
    /* Nor does it show accepted losses, or whose approval a policy requires. */
    if (json_at(action, "parameters.accept_loss") != NULL)
        return false;
    if (json_array_size(json_at(v->doc, "body.approvals_required")) > 0)
        return false;
    return json_path_equals(move, "to", text_of(action, "to")) &&
           json_equal(json_at(move, "parameters"), json_at(action, "parameters"));
}

static void add_previewed_action(struct table *t, const json_t *action)
{
    _cleanup_(freep) char *files = describe_file_transfers(action);
    _cleanup_(freep) char *vm = xasprintf("  %s", text_or(action, "vm", "?"));
    if (files[0] == '\0')
        return;
    table_line(t);
    table_set(t, MOVE_VM, vm);
    table_set(t, MOVE_REASON, files);
}

static void add_action(struct table *t, const struct view *v, const json_t *action)
{
    const json_t *doc = v->doc;
    const char *type = text_or(action, "type", "?");
    char state[PLAN_ACTION_TEXT_SIZE];
    /* Most actions are migrations. Only a draft, which shows no progress, has room to say so. */
    bool is_bare =
        strcmp(type, "migrate") == 0 && !text_is(text_or(doc, "state", "DRAFT"), "DRAFT");
    _cleanup_(freep) char *vm = xasprintf("  %s%s%s", is_bare ? "" : type, is_bare ? "" : " ",
                                          text_or(action, "vm", text_or(action, "host", "?")));
    _cleanup_(freep) char *way = text_route(text_or(action, "from", "?"), text_to(action, "?"));
    const char *why = text_of(action, "reason");
    bool plain = json_is_false(json_at(action, "parameters.tls"));
    _cleanup_(freep) char *asks =
        describe_required_approval(json_object_get(doc, "body"), text_of(action, "id"));
    _cleanup_(freep) char *losses = json_join(json_at(action, "parameters.accept_loss"), ", ");
    _cleanup_(buf_done) struct buf reason = {0};
    if (losses[0] != '\0')
        buf_addf(&reason, "ACCEPTS LOSS OF %s ", losses);
    buf_adds(&reason, plain ? "NOT ENCRYPTED " : "");
    if (why[0] != '\0')
        buf_addf(&reason, "(%s)", why);
    if (asks[0] != '\0')
        buf_addf(&reason, " %s", asks);
    table_line(t);
    table_set(t, MOVE_VM, vm);
    table_set(t, MOVE_WAY, text_at(action, "to") != NULL ? way : text_of(action, "from"));
    set_predictions(t, action);
    table_set(t, MOVE_STATE, plan_action_text(doc, action, state));
    table_set(t, MOVE_REASON, reason.data);
    add_detail(t, describe_file_transfers(action));
    if (v->wide)
        add_detail(t, plan_describe_transfer("", json_at(action, "parameters")));
    add_detail(t, v->wide ? action_settings_list_all(action) : action_settings_describe(action));
}

/* Lists the elements of a new VM's definition that can give access to the host. The list is derived
 * here from the signed XML, so that neither the requester nor the leader can shorten it. */
static void view_host_access(FILE *to, const json_t *action)
{
    _cleanup_(freep) char *xml = xstrdup(text_of(action, "definition"));
    _cleanup_json_ json_t *found = json_array();
    struct err err;
    for (char *at = xml; (at = strstr(at, "\\u000")) != NULL; at++)
        if (at[5] != '\0' &&
            strchr("9ad", at[5]) != NULL) /* white space that was escaped for printing */
            memset(at, ' ', 6);
    if (xml[0] != '\0' && domain_list_host_access(xml, found, &err) < 0)
        json_array_append_new(found,
                              json_sprintf("UNKNOWN, so read the XML with -o json: %s", err.msg));
    text_tidy_json(&found);
    JSON_EACH_AT (i, element, found)
        fprintf(to, "%s    %s\n",
                i == 0 ? "  elements that give access to the host, unless they name a pool's file "
                         "or libvirt's emulator:\n"
                       : "",
                json_string_value(element));
}

static void view_steps(const struct view *v)
{
    const json_t *steps = json_at(v->doc, "body.steps");
    JSON_EACH_AT (i, step, steps) {
        struct table *t = table_new(move_columns, ARRAY_SIZE(move_columns), false);
        const json_t *actions = json_object_get(step, "actions");
        size_t n_listed = 0;
        JSON_EACH (action, actions) {
            if (was_previewed(v, action)) {
                add_previewed_action(t, action);
                continue;
            }
            add_action(t, v, action);
            n_listed++;
        }
        long long concurrent = number_at(json_array_get(actions, 0), "parameters.concurrent");
        if (v->wide && concurrent > 0)
            fprintf(v->to, "step %zu (at most %lld migrations at a time)\n", i + 1, concurrent);
        else if (v->wide || (json_array_size(steps) > 1 && n_listed > 0))
            fprintf(v->to, "step %zu\n", i + 1);
        table_print(t, v->to);
        JSON_EACH (action, actions)
            view_host_access(v->to, action);
    }
}

/* ---- hosts before and after ---- */

static char *change(const char *before, const char *after)
{
    return strcmp(before, after) == 0 ? xstrdup(after) : xasprintf("%s -> %s", before, after);
}

static const struct table_column host_columns[] = {
    {"HOST", .path = "host", .absent = "?"},
    {"VMS", .path = "before.vms", .unit = CELL_NUMBER, .other = "after.vms", .join = change,
     .left = true},
    {"MEMORY", .path = "before.memory_mib", .unit = CELL_MIB, .other = "after.memory_mib",
     .join = change, .left = true},
    {"VCPUS", .path = "before.vcpus", .unit = CELL_NUMBER, .other = "after.vcpus", .join = change,
     .left = true},
    {"CPU USED", .path = "before.used_cores", .unit = CELL_MILLI, .other = "after.used_cores",
     .join = change, .left = true, .optional = true},
};

static void view_hosts(FILE *to, const json_t *doc, bool wide)
{
    const json_t *hosts = json_at(doc, "body.predicted.hosts");
    if (json_array_size(hosts) > 0)
        fputc('\n', to);
    table_print_all(to, host_columns, ARRAY_SIZE(host_columns), hosts, wide);
}

/* ---- what is not moved ---- */

static const struct table_column refusal_columns[] = {
    {.name = NULL}, {.name = ""}, {.name = ""}, {.name = "", .wrap = true}};

/* A refusal without a VM and a host concerns every VM. */
bool plan_view_concerns(const json_t *refusal, const char *vm)
{
    return vm == NULL || json_path_equals(refusal, "vm", vm) ||
           (text_at(refusal, "vm") == NULL && text_at(refusal, "host") == NULL);
}

static void add_refusal(struct table *t, const json_t *refusal)
{
    const char *relax = text_of(refusal, "relax.text"), *to = text_at(refusal, "host");
    const char *who = text_at(refusal, "vm");
    bool of_host = who == NULL && to != NULL; /* not of a move there */
    _cleanup_(freep) char *vm = xasprintf("  %s", who != NULL ? who : of_host ? to : "(more VMs)");
    _cleanup_(freep) char *host = of_host      ? xstrdup("itself")
                                  : to != NULL ? xasprintf("-> %s", to)
                                               : xstrdup("any host");
    _cleanup_(freep) char *why =
        xasprintf("%s%s%s%s", text_of(refusal, "message"),
                  relax[0] != '\0' ? " (possible if: " : "", relax, relax[0] != '\0' ? ")" : "");
    table_line(t);
    table_set(t, 0, vm);
    table_set(t, 1, host);
    table_set(t, 2, text_of(refusal, "code"));
    table_set(t, 3, why);
}

#define REFUSALS_SHOWN 10 /* of a plan; all of them with explain */

static size_t view_some_refusals(FILE *to, const json_t *doc, const char *vm, size_t limit)
{
    size_t n = 0;
    struct table *t = table_new(refusal_columns, ARRAY_SIZE(refusal_columns), false);
    JSON_EACH (refusal, json_at(doc, "body.refused"))
        if (plan_view_concerns(refusal, vm) && n++ < limit)
            add_refusal(t, refusal);
    if (n > 0)
        fprintf(to, "\nnot moved\n");
    table_print(t, to);
    return n;
}

void plan_view_refusals(FILE *to, const json_t *doc, const char *vm)
{
    if (view_some_refusals(to, doc, vm, SIZE_MAX) == 0)
        fprintf(to, "\nnothing was refused%s%s\n", vm != NULL ? " for " : "", vm != NULL ? vm : "");
}

/* ---- the frame ---- */

void plan_view_origins(FILE *to, const json_t *doc, const char *prefix)
{
    JSON_EACH (origin, json_object_get(doc, "origins")) {
        if (text_at(origin, "person") != NULL)
            fprintf(to, "%sordered by %s: %s\n", prefix, text_at(origin, "person"),
                    text_or(origin, "text", "?"));
        else
            fprintf(to, "%scaused by the %s\n", prefix, text_or(origin, "text", "?"));
    }
}

static void view_head(const struct view *v)
{
    const json_t *doc = v->doc;
    const char *policy = text_at(doc, "body.policy.name");
    fprintf(v->to, "plan %s  %s  (%s%s%s)\n", text_or(doc, "id", "?"),
            text_or(doc, "state", "DRAFT"), text_or(doc, "body.class", "?"),
            policy != NULL ? ", " : "", or_empty(policy));
    if (!v->for_requester || !json_path_equals(doc, "body.class", "user"))
        rounding_print(v->to, v->wide, "why: %s\n", text_or(doc, "body.reason", "-"));
    /* Several origins mean that the plan also does the work of another request. */
    if (!v->for_requester || json_array_size(json_at(doc, "origins")) > 1)
        plan_view_origins(v->to, doc, "");
    if (!v->for_requester && text_at(doc, "made_at") != NULL)
        rounding_print(v->to, v->wide, "made %s by %s; expires %s\n", text_at(doc, "made_at"),
                       text_or(doc, "author", "?"), text_or(doc, "expires_at", "never"));
    if (text_at(doc, "state_reason") != NULL)
        fprintf(v->to, "now: %s\n", text_at(doc, "state_reason"));
}

/* Returns true for the signed request from which the plan has its author and its reason. */
static bool repeats_head(const json_t *doc, const json_t *vote)
{
    if (strcmp(text_verdict(vote), "requested") != 0)
        return false;
    return json_path_equals(vote, "person", text_of(doc, "author")) &&
           strstr(text_of(doc, "body.reason"), text_of(vote, "reason")) != NULL;
}

static void view_approvals(const struct view *v)
{
    FILE *to = v->to;
    const json_t *doc = v->doc;
    JSON_EACH (vote, json_object_get(doc, "approvals"))
        if (v->wide || !repeats_head(doc, vote))
            rounding_print(to, v->wide, "%s by %s (%s) at %s%s%s\n", text_verdict(vote),
                           text_or(vote, "person", "?"), text_or(vote, "role", "?"),
                           text_or(vote, "at", "?"), text_at(vote, "reason") != NULL ? ": " : "",
                           text_of(vote, "reason"));
    int64_t needed = number_at(doc, "gate.needed"), given = number_at(doc, "gate.approvals");
    bool requester_suffices = v->for_requester && needed == 1;
    if (needed != QUANTITY_UNKNOWN && given < needed && !requester_suffices)
        fprintf(to, "approvals: %lld of %lld\n", (long long)given, (long long)needed);
    const char *gate = text_at(doc, "gate.message");
    if (gate != NULL && (json_array_size(json_at(doc, "gate.rules")) > 0 ||
                         json_array_size(json_at(doc, "body.approvals_required")) > 0))
        fprintf(to, "gate: %s\n", gate);
    else if (gate != NULL && text_at(doc, "gate.obstacle") == NULL &&
             !ends_with(gate, " approvals")) /* the count is shown above */
        fprintf(to, "waiting: %s\n", gate);
    if (text_at(doc, "gate.delay.until") != NULL)
        fprintf(to, "cannot start before %s, because %s\n",
                LOCAL_TIMESTAMP(time_at(doc, "gate.delay.until")),
                text_of(doc, "gate.delay.reason"));
}

/* What whoever approves it should know. */
static void view_warnings(FILE *to, const json_t *doc)
{
    JSON_EACH (warning, json_at(doc, "impact.warnings"))
        fprintf(to, "warning: %s\n", text_of(warning, "message"));
    JSON_EACH (fact, json_object_get(doc, "differs"))
        fprintf(to, "changed since the plan was made: %s\n", json_string_value(fact));
}

/* A plan can list several refusals for one VM, one for each destination. */
static size_t count_left_behind(const json_t *doc)
{
    _cleanup_json_ json_t *names = json_object();
    JSON_EACH (refusal, json_at(doc, "body.refused"))
        if (text_at(refusal, "vm") != NULL)
            json_object_set_new(names, text_at(refusal, "vm"), json_true());
    return json_object_size(names);
}

static void view_sum(FILE *to, const json_t *doc, const json_t *actions)
{
    size_t steps = json_array_size(json_at(doc, "body.steps")), moves = json_array_size(actions);
    const char *word = "move";
    int64_t mib = sum_at(actions, "estimate.mib");
    JSON_EACH (action, actions)
        word = text_is_move(action) ? word : "action";
    int64_t span = number_at(doc, "body.predicted.makespan_ms");
    fprintf(to, "%zu %s%s in %zu step%s", moves, word, moves == 1 ? "" : "s", steps,
            steps == 1 ? "" : "s");
    if (mib > 0)
        fprintf(to, ", %s", MIB_TEXT(mib));
    if (span > 0)
        fprintf(to, ", ~%s", MS_TEXT(span));
    size_t refused = count_left_behind(doc);
    if (refused > 0)
        fprintf(to, "; %zu not moved", refused);
    fputc('\n', to);
}

static void view_plan(const struct view *v)
{
    FILE *to = v->to;
    const json_t *doc = v->doc, *body = json_object_get(doc, "body");
    _cleanup_json_ json_t *actions = plan_list_actions(body);
    /* The line of a single action is its own summary. */
    bool has_totals = v->wide || (json_array_size(actions) != 1 && v->printed == NULL);
    view_head(v);
    view_steps(v);
    if (has_totals)
        view_sum(to, doc, actions);
    plan_print_transfer_notes(to, json_at(body, "predicted"), v->wide);
    plan_print_cautions(to, body);
    plan_print_rules(to, body);
    plan_print_note_if_search_cut_short(to, body);
    view_approvals(v);
    view_warnings(to, doc);
    plan_print_later_plans(to, doc);
    if (v->wide)
        fprintf(to, "digest %s\n", text_or(doc, "digest", "?"));
    if (has_totals && !v->for_requester)
        view_hosts(to, doc, v->wide);
    bool lists_all = v->wide || text_at(doc, "state") == NULL; /* no agent can explain a draft */
    size_t refused = view_some_refusals(to, doc, NULL, lists_all ? SIZE_MAX : REFUSALS_SHOWN);
    if (!lists_all && refused > REFUSALS_SHOWN)
        fprintf(to, "  and %zu more; try: %s\n", refused - REFUSALS_SHOWN,
                SHELL("skein plan explain %s", text_of(doc, "id")));
}

void plan_view(FILE *to, const json_t *doc, bool wide)
{
    view_plan(&(struct view){.to = to, .doc = doc, .wide = wide});
}

static void remove_equal_elements(json_t *list, const json_t *others)
{
    JSON_EACH (other, others)
        for (size_t i = json_array_size(list); i-- > 0;)
            if (json_equal(json_array_get(list, i), other))
                json_array_remove(list, i);
}

/* Removes the warnings, notes and refusals that a preview has shown from a plan's body. */
static void remove_previewed(json_t *body, const json_t *printed)
{
    json_t *predicted = json_object_get(body, "predicted"),
           *refused = json_object_get(body, "refused");
    remove_equal_elements(json_object_get(body, "cautions"), json_at(printed, "cautions"));
    remove_equal_elements(json_object_get(predicted, "transfer_notes"),
                          json_at(printed, "transfer_notes"));
    if (json_at(printed, "assumed_link_mbps") != NULL)
        json_object_del(predicted, "assumed_link_mbps");
    if (json_equal(json_at(body, "stopped_by"), json_at(printed, "stopped_by")))
        json_object_del(body, "stopped_by");
    for (size_t i = json_array_size(refused); i-- > 0;) {
        const char *vm = text_of(json_array_get(refused, i), "vm");
        if (json_find_object_by_string(json_at(printed, "blocked"), "vm", vm) != NULL)
            json_array_remove(refused, i);
    }
}

void plan_view_for_requester(FILE *to, const json_t *doc, bool wide, const json_t *printed)
{
    if (wide) {
        plan_view(to, doc, true);
        return;
    }
    _cleanup_json_ json_t *rest = json_deep_copy(doc);
    remove_previewed(json_object_get(rest, "body"), printed);
    view_plan(&(struct view){.to = to, .doc = rest, .for_requester = true, .printed = printed});
}
