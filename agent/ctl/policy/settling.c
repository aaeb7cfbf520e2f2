#include "agent/ctl/policy/settling.h"

#include <stdio.h>

#include "agent/ctl/common/saving.h"
#include "agent/ctl/policy/settling_days.h"
#include "agent/ctl/show/text.h"
#include "planner/trace/unrest.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define SAMPLES_PER_HOUR 6 /* several in each cooldown, and at least one in a VM's history */
#define HOUR_MS ((msec)3600000)
#define FURTHER_PERIODS_MAX 3
#define WISHES_SHOWN 8 /* of one policy; the JSON output has all */

/* ---- the report ---- */

static bool is_operand(const struct backtest *b, const struct backtest_policy *p)
{
    return ARRAY_CONTAINS(b->o->paths, b->o->n_paths, p->path);
}

static void report_unmet_wishes(const struct backtest_policy *p, json_t *report)
{
    json_t *warnings = json_at(report, "warnings");
    size_t n = 0;
    JSON_EACH_MEMBER (subject, wish, p->unmet) {
        int minutes = (int)json_integer_at_path(wish, "samples") * 60 / SAMPLES_PER_HOUR;
        const char *text = text_of(wish, "text"), *from = text_of(wish, "from");
        json_array_append_new(json_at(report, "unmet"),
                              json_pack("{s:s, s:s, s:s, s:i}", "policy", p->name, "text", text,
                                        "from", from, "minutes", minutes));
        if (n++ < WISHES_SHOWN)
            json_array_append_new(warnings,
                                  json_sprintf("policy %s is blocked: %s (for %d h %02d min, first "
                                               "at %s)",
                                               p->name, text, minutes / 60, minutes % 60, from));
    }
    if (n > WISHES_SHOWN)
        json_array_append_new(warnings, json_sprintf("policy %s has %zu more unmet wishes; to list "
                                                     "them, add -o json",
                                                     p->name, n - WISHES_SHOWN));
}

static void report_policies(const struct backtest *b, const json_t *snapshot, json_t *report)
{
    json_t *names = json_at(report, "policies"), *warnings = json_at(report, "warnings");
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        json_array_append_new(names, json_string(p->name));
        if (p->last_error[0] != '\0')
            json_array_append_new(is_operand(b, p) ? json_at(report, "errors") : warnings,
                                  json_sprintf("policy %s fails: %s", p->name, p->last_error));
        report_unmet_wishes(p, report);
        if (!is_operand(b, p) || p->last_body == NULL)
            continue;
        json_array_extend(warnings, p->last_hints);
        if (json_object_size(p->unmet) == 0)
            json_array_append_new(json_at(report, "notes"),
                                  json_sprintf("Last evaluation of %s: %s", p->name,
                                               text_of(p->last_body, "reason")));
    }
    JSON_EACH (p, json_at(snapshot, "decision_state.active"))
        if (!json_list_contains(names, text_of(p, "name")))
            json_array_append_new(
                warnings, json_sprintf("the snapshot lacks the source of the active policy %s; "
                                       "name its file too, or use --cluster",
                                       text_of(p, "name")));
}

static void report_moves(const struct trace *t, const struct replay *r, json_t *list)
{
    int n;
    const struct replay_move *moves = replay_moves(r, &n);
    for (int i = 0; i < n; i++) {
        struct replay_host from, to;
        replay_host(r, moves[i].from, &from);
        replay_host(r, moves[i].to, &to);
        json_array_append_new(list, json_pack("{s:i, s:s?, s:s, s:s, s:s}", "minute",
                                              (int)((moves[i].at - t->at[0]) / 60000), "policy",
                                              moves[i].policy, "vm", moves[i].vm_name, "from",
                                              from.name, "to", to.name));
    }
}

static int count_moves(const json_t *report, const char *vm)
{
    int n = 0;
    JSON_EACH (move, json_at(report, "moves"))
        n += json_path_equals(move, "vm", vm);
    return n;
}

/* With a long cooldown, a conflict is too slow for unrest_find(). It shows in a VM that has moved,
 * and that a basic policy wants to move again. After a single move, that is only a suspicion. */
static void report_postponed_moves(const struct backtest_policy *p, json_t *report)
{
    const char *vm = NULL;
    int most = 0;
    if (json_list_contains(json_at(p->manifest, "hooks"), "trigger"))
        return;
    JSON_EACH (refusal, json_at(p->last_body, "refused")) {
        if (!json_path_equals(refusal, "code", "COOLDOWN"))
            continue;
        int n = count_moves(report, text_of(refusal, "vm"));
        if (n > most) {
            most = n;
            vm = text_of(refusal, "vm");
        }
    }
    if (vm != NULL)
        json_array_append_new(
            json_at(report, most > 1 ? "conflicts" : "warnings"),
            json_sprintf("only its cooldown keeps %s from moving %s again", p->name, vm));
}

/* allow and limits outrank the fitness of a host, so they can overload it. */
static void report_overload(const struct replay *r, json_t *warnings)
{
    struct replay_host host;
    int n;
    const struct replay_row *rows = replay_rows(r, &n);
    if (n == 0 || rows[n - 1].busiest < 0 || rows[n - 1].busiest_pct <= 100)
        return;
    replay_host(r, rows[n - 1].busiest, &host);
    json_array_append_new(warnings,
                          json_sprintf("%s ends up overloaded, with a CPU demand of %.0f %%",
                                       host.name, rows[n - 1].busiest_pct));
}

static int report_lost_saving(const struct backtest *b, struct replay *r, json_t *warnings,
                              struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    bool consolidates = false;
    size_t len;
    for (int i = 0; i < b->n_policies; i++)
        consolidates |= json_path_equals(b->policies[i].manifest, "goal", "consolidate");
    if (!consolidates || replay_totals(r)->standby_s > 0)
        return 0;
    if (replay_snapshot(r, &text, &len, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *snapshot = json_loadb(text, len, 0, NULL);
    _cleanup_(freep) char *why = standby_explain_policy_veto(snapshot);
    if (why != NULL)
        json_array_append_new(warnings, json_string(why));
    return 0;
}

/* ---- the periods ---- */

struct settling {
    const struct settling_request *request;
    json_t *snapshot, *effects;
    json_t *idle;    /* warnings about what has had no effect so far */
    msec next;       /* when a policy does something that no period has shown; 0: never */
    char policy[64]; /* that policy */
};

static void settling_done(struct settling *s)
{
    json_decref(s->snapshot);
    json_decref(s->effects);
    json_decref(s->idle);
}

static int make_report(const struct backtest *b, const struct trace *t, struct replay *r, int hours,
                       json_t **ret, struct err *err)
{
    int n_standbys;
    replay_standbys(r, &n_standbys);
    json_t *conflicts = unrest_find(r);
    _cleanup_json_ json_t *report =
        json_pack("{s:i, s:I, s:I, s:i, s:o, s:[], s:[], s:[], s:[], s:[], s:[]}", "standbys",
                  n_standbys, "shutdowns", (json_int_t)replay_totals(r)->shutdowns, "starts",
                  (json_int_t)replay_totals(r)->starts, "hours", hours, "conflicts", conflicts,
                  "policies", "errors", "warnings", "notes", "moves", "unmet");
    report_policies(b, t->base, report);
    report_moves(t, r, json_at(report, "moves"));
    for (int i = 0; i < b->n_policies && json_array_size(conflicts) == 0; i++)
        report_postponed_moves(&b->policies[i], report);
    report_overload(r, json_at(report, "warnings"));
    if (report_lost_saving(b, r, json_at(report, "warnings"), err) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(report);
    return 0;
}

/* Lists what the given policies have not done yet, and looks for a time at which one does. */
static int look_ahead(struct settling *s, const struct backtest *b, struct replay *r, bool searches,
                      struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (replay_snapshot(r, &text, &len, err) < 0)
        return -(int)err->code;
    json_array_clear(s->idle);
    s->next = 0;
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        if (!is_operand(b, p))
            continue;
        settling_warn_of_idle_parts(b, p, s->idle);
        if (!searches || s->next != 0)
            continue;
        s->next = settling_find_active_time(b, p, text, len, replay_now(r));
        snprintf(s->policy, sizeof s->policy, "%s", p->name);
    }
    return 0;
}

/* Each period begins with the cluster as the snapshot shows it. */
static int simulate(struct settling *s, msec from, bool searches, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    struct backtest_options options = *s->request->policies;
    options.runs_active = true;
    _cleanup_(backtest_done) struct backtest b = {.o = &options, .effects = s->effects};
    _cleanup_(trace_freep) struct trace *t = NULL;
    _cleanup_(replay_freep) struct replay *r = NULL;
    int hours = s->request->hours;
    size_t len;
    json_object_set_new(s->snapshot, "taken_at", json_string(TIME_TEXT(from)));
    /* The history then ends at the new time, too. */
    json_object_del(json_at(s->snapshot, "history"), "until");
    json_object_del(json_at(s->snapshot, "history.day"), "until");
    if (canon_dump(s->snapshot, &text, &len, err) < 0 ||
        trace_constant(text, len, hours * SAMPLES_PER_HOUR, HOUR_MS / SAMPLES_PER_HOUR, &t, err) <
            0)
        return -(int)err->code;
    json_object_del(t->base, "guards"); /* the backtest adds the versions that it runs */
    if (backtest_load(&b, err) < 0 || replay_new(t, &r, err) < 0 ||
        backtest_run(&b, r, t->n_samples, err) < 0 || look_ahead(s, &b, r, searches, err) < 0)
        return -(int)err->code;
    return make_report(&b, t, r, hours, ret, err);
}

static void add_period(json_t *report, const json_t *period, msec from, msec offset,
                       const char *policy, bool acts)
{
    static const char *const lists[] = {"errors", "warnings"};
    static const char *const counts[] = {"standbys", "shutdowns", "starts"};
    json_array_append_new(
        json_at(report, "further_periods"),
        json_pack("{s:s, s:s, s:b}", "from", TIME_TEXT(from), "policy", policy, "acts", acts));
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        JSON_EACH (text, json_at(period, lists[i]))
            if (!json_list_contains(json_at(report, lists[i]), json_string_value(text)))
                json_array_append(json_at(report, lists[i]), text);
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++)
        json_integer_set(json_at(report, counts[i]), json_integer_at_path(report, counts[i]) +
                                                         json_integer_at_path(period, counts[i]));
    json_array_extend(json_at(report, "unmet"), json_at(period, "unmet"));
    JSON_EACH (text, json_at(period, "conflicts"))
        json_array_append_new(
            json_at(report, "conflicts"),
            json_sprintf("from %s on: %s", TIME_TEXT(from), json_string_value(text)));
    JSON_EACH (move, json_at(period, "moves")) {
        json_integer_set(json_at(move, "minute"),
                         json_integer_at_path(move, "minute") + offset / 60000);
        json_array_append(json_at(report, "moves"), move);
    }
}

int settling_run(const struct settling_request *request, json_t **ret, struct err *err)
{
    _cleanup_(settling_done) struct settling s = {.request = request,
                                                  .snapshot = json_incref(request->snapshot),
                                                  .effects = json_object(),
                                                  .idle = json_array()};
    _cleanup_json_ json_t *report = NULL;
    msec first = request->has_at ? request->at : time_at(request->snapshot, "taken_at");
    if (simulate(&s, first, !request->has_at, &report, err) < 0)
        return -(int)err->code;
    json_object_set_new(report, "from", json_string(TIME_TEXT(first)));
    json_object_set_new(report, "further_periods", json_array());
    for (int n = 1; s.next != 0; n++) {
        _cleanup_json_ json_t *period = NULL;
        _cleanup_(freep) char *policy = xstrdup(s.policy);
        msec from = s.next - request->hours * HOUR_MS / 2; /* the hours before set the scene */
        size_t n_idle = json_array_size(s.idle);
        size_t n_effects = json_object_size(json_object_get(s.effects, policy));
        if (simulate(&s, from, n < FURTHER_PERIODS_MAX, &period, err) < 0)
            return -(int)err->code;
        /* The search continues from a period's end, but a period begins with the snapshot. */
        bool acts = json_object_size(json_object_get(s.effects, policy)) > n_effects ||
                    json_array_size(json_at(period, "errors")) > 0;
        add_period(report, period, from, from - first, policy, acts);
        if (json_array_size(s.idle) == n_idle) /* the next search would find the same again */
            break;
    }
    json_array_extend(json_at(report, "warnings"), s.idle);
    json_object_set_new(report, "settles",
                        json_boolean(json_array_size(json_at(report, "conflicts")) == 0));
    *ret = TAKE_PTR(report);
    return 0;
}

static void print_period(const json_t *period)
{
    const char *from = text_of(period, "from"), *policy = text_of(period, "policy");
    if (json_path_is_true(period, "acts"))
        printf("Also simulated from %s on, because %s acts then.\n", from, policy);
    else
        printf("Also simulated from %s on, but %s did nothing new.\n"
               "It seems to depend on earlier events, such as those in c.memory, so try a longer "
               "--duration.\n",
               from, policy);
}

void settling_print(const json_t *report)
{
    _cleanup_json_ json_t *clean = text_sanitize_json_copy(report);
    _cleanup_(freep) char *names = json_join(json_at(clean, "policies"), ", ");
    size_t n = json_array_size(json_at(clean, "moves"));
    bool settles = json_path_is_true(clean, "settles");
    int n_standbys = (int)json_integer_at_path(clean, "standbys");
    JSON_EACH (error, json_at(clean, "errors"))
        fprintf(stderr, "error: %s\n", json_string_value(error));
    JSON_EACH (warning, json_at(clean, "warnings"))
        fprintf(stderr, "warning: %s\n", json_string_value(warning));
    printf("\nSimulated for %d hours at a constant load: %s\n",
           (int)json_integer_at_path(clean, "hours"), names);
    JSON_EACH (period, json_at(clean, "further_periods"))
        print_period(period);
    puts("Not simulated: other days (see --at), drains, failures, and changes of the load or of "
         "external values.");
    JSON_EACH (note, json_at(clean, "notes"))
        puts(json_string_value(note));
    if (n_standbys > 0)
        printf("Hosts enter standby %d time%s.\n", n_standbys, n_standbys == 1 ? "" : "s");
    if (json_integer_at_path(clean, "shutdowns") + json_integer_at_path(clean, "starts") > 0)
        printf("VM shutdowns: %d, starts: %d.\n", (int)json_integer_at_path(clean, "shutdowns"),
               (int)json_integer_at_path(clean, "starts"));
    printf("The policies %s, and make %zu migration%s.\n", settles ? "settle" : "do not settle", n,
           n == 1 ? "" : "s");
    JSON_EACH (conflict, json_at(clean, "conflicts"))
        printf("  %s\n", json_string_value(conflict));
    if (!settles)
        puts("Put a lasting requirement into allow, limits or a placement rule, which all policies "
             "obey.\nLet only one policy decide on a host's standby.\nTo list the migrations, add "
             "-o json.");
}
