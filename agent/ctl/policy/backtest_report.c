/* backtest_report.c - the results of a backtest, as text, JSON and a chart. */
#include <libgen.h>
#include <stdio.h>
#include <sys/resource.h>

#include "agent/ctl/common/output.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/policy/backtest.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/show/text.h"
#include "planner/trace/lr_mmt.h"
#include "planner/trace/picture.h"
#include "planner/worker/fork_server.h"
#include "proto/canon.h"

static double share(double part, double whole)
{
    return whole > 0 ? 100 * part / whole : 0;
}

static const char *host_name(const struct replay *r, int host)
{
    struct replay_host h;
    if (host < 0)
        return NULL;
    replay_host(r, host, &h);
    return h.name;
}

/* The highest CPU demand on any host, and the mean over time of the busiest host's demand. */
static json_t *busiest_host(const struct replay *r)
{
    int n, peak = 0;
    double sum = 0;
    const struct replay_row *rows = replay_rows(r, &n);
    for (int i = 0; i < n; i++) {
        sum += rows[i].busiest_pct;
        peak = rows[i].busiest_pct > rows[peak].busiest_pct ? i : peak;
    }
    return json_pack("{s:s?, s:f, s:o, s:f}", "name", host_name(r, rows[peak].busiest),
                     "peak_cpu_pct", rows[peak].busiest_pct, "at",
                     json_string(TIME_TEXT(rows[peak].at)), "mean_cpu_pct", sum / MAX(n, 1));
}

static json_t *moves_json(const struct replay *r)
{
    int n;
    const struct replay_move *moves = replay_moves(r, &n);
    json_t *list = json_array();
    for (int i = 0; i < n; i++)
        json_array_append_new(list, json_pack("{s:o, s:s, s:s?, s:s, s:s?, s:f}", "at",
                                              json_string(TIME_TEXT(moves[i].at)), "vm",
                                              moves[i].vm_name, "from", host_name(r, moves[i].from),
                                              "to", host_name(r, moves[i].to), "policy",
                                              moves[i].policy, "gib", moves[i].mib / 1024));
    return list;
}

static json_t *power_changes_json(const struct replay *r)
{
    int n;
    const struct replay_power_change *changes = replay_power_changes(r, &n);
    json_t *list = json_array();
    for (const struct replay_power_change *c = changes; c < changes + n; c++)
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:s?, s:s?, s:s?}", "at", TIME_TEXT(c->at),
                                        "type", plan_action_type_name(c->type), "vm", c->vm_name,
                                        "host", host_name(r, c->host), "policy", c->policy));
    return list;
}

static json_t *policies_json(const struct backtest *b, const struct replay *r)
{
    int n;
    const struct replay_move *moves = replay_moves(r, &n);
    json_t *list = json_array();
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        int count = 0, reversals = 0;
        double mib = 0;
        for (int i = 0; i < n; i++) {
            if (moves[i].policy == NULL || strcmp(moves[i].policy, p->name) != 0)
                continue;
            count++;
            reversals += moves[i].reverses;
            mib += moves[i].mib;
        }
        json_array_append_new(list, json_pack("{s:s, s:i, s:f, s:i, s:i}", "name", p->name,
                                              "migrations", count, "gib_moved", mib / 1024,
                                              "pingpongs", reversals, "errors", p->errors));
    }
    return list;
}

static json_t *list_unmet_wishes(const struct backtest *b)
{
    json_t *list = json_array();
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        JSON_EACH_MEMBER (subject, wish, p->unmet) {
            json_t *item = json_pack("{s:s}", "policy", p->name);
            json_object_update(item, wish);
            json_array_append_new(list, item);
        }
    }
    return list;
}

static json_t *figures(const struct replay *r)
{
    const struct replay_totals *s = replay_totals(r);
    double kwh = s->joules / 3.6e6, slatah = share(s->overloaded_s, s->active_s);
    double pdm = share(s->unmet_moving, s->asked), slav = slatah / 100 * pdm / 100;
    json_t *all = json_pack(
        "{s:f, s:I, s:f, s:f, s:f, s:f, s:f, s:f, s:I, s:I, s:f, s:f, s:f, s:o}", "kwh", kwh,
        "migrations", (json_int_t)s->migrations, "slatah_pct", slatah, "pdm_pct", pdm, "slav", slav,
        "esv", slav * kwh, "unmet_pct", share(s->unmet + s->unmet_moving, s->asked),
        "active_host_hours", s->active_s / 3600, "pingpongs", (json_int_t)s->pingpongs,
        "temperature_excursions", (json_int_t)s->excursions, "gib_moved", s->moved_mib / 1024,
        "overloaded_minutes", s->overloaded_s / 60, "overheated_minutes", s->overheated_s / 60,
        "busiest_host", busiest_host(r));
    json_object_update_new(all, json_pack("{s:f, s:I, s:i}", "standby_host_hours",
                                          s->standby_s / 3600, "wake_ups", (json_int_t)s->wakes,
                                          "most_power_changes", s->most_power_changes));
    json_object_set_new(all, "throttled_vm_minutes", json_real(s->throttled_vm_s / 60));
    json_object_set_new(all, "gib_written", json_real(s->written_mib / 1024));
    json_object_set_new(all, "shutdowns", json_integer(s->shutdowns));
    json_object_set_new(all, "starts", json_integer(s->starts));
    return all;
}

static void warn_if_none_sleeps(const struct backtest *b, const struct model *first)
{
    bool consolidates = false;
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++)
        consolidates = consolidates || json_path_equals(p->manifest, "goal", "consolidate");
    _cleanup_(freep) char *why = standby_explain_why_no_host_qualifies(first);
    if (consolidates && !b->o->planetlab && why != NULL)
        fprintf(stderr,
                "warning: the replay takes its hosts from the first snapshot, in which %s\n"
                "Correct this, and use a trace that begins after the correction.\n",
                why);
}

/* Adds the maximum standby host-hours that the trace's load allows, for comparison. */
static int add_standby_bound(const struct backtest *b, const struct trace *t,
                             const struct replay *r, json_t *results, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) char *text = NULL;
    size_t len;
    int n;
    const struct replay_row *rows = replay_rows(r, &n);
    double hours = 0;
    _cleanup_json_ json_t *first = json_copy(t->base);
    json_object_set_new(first, "taken_at", json_string(TIME_TEXT(t->at[0])));
    if (canon_dump(first, &text, &len, err) < 0 || model_parse(text, len, &m, err) < 0)
        return -(int)err->code;
    for (int i = 0; i < n; i++) {
        msec lasts = i + 1 < n ? rows[i + 1].at - rows[i].at : t->last;
        hours += standby_compute_max_standby_hosts(m, (milli)(1000 * rows[i].asked)) *
                 (double)lasts / 3600000;
    }
    json_object_set_new(results, "standby_bound_host_hours", json_real(hours));
    warn_if_none_sleeps(b, m);
    return 0;
}

static double cpu_seconds(const struct backtest *b)
{
    double sum = 0;
    const int whose[] = {RUSAGE_SELF, RUSAGE_CHILDREN};
    fork_server_rest(b->stem); /* a worker counts only after it has ended */
    for (size_t i = 0; i < ARRAY_SIZE(whose); i++) {
        struct rusage u;
        getrusage(whose[i], &u);
        sum += (double)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) +
               (double)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) / 1e6;
    }
    return sum;
}

static const struct measure {
    const char *path, *title;
    int decimals; /* negative: in scientific notation */
} measures[] = {
    {"migrations", "moves", 0},
    {"gib_moved", "memory moved (GiB)", 0},
    {"gib_written", "disk data written (GiB)", 0},
    {"pingpongs", "moves reversed within a day", 0},
    {"unmet_pct", "unmet CPU demand (%)", 3},
    {"overloaded_minutes", "overloaded (host-minutes)", 0},
    {"busiest_host.mean_cpu_pct", "busiest host, mean (% CPU)", 0},
    {"busiest_host.peak_cpu_pct", "busiest host, peak (% CPU)", 0},
    {"temperature_excursions", "times above maximum temperature", 0},
    {"overheated_minutes", "overheated (host-minutes)", 0},
    {"throttled_vm_minutes", "throttled (VM-minutes)", 0},
    {"kwh", "energy (kWh)", 2},
    {"active_host_hours", "hosts in use (host-hours)", 1},
    {"standby_host_hours", "in standby (host-hours)", 1},
    {"wake_ups", "wake-ups", 0},
    {"shutdowns", "VM shutdowns", 0},
    {"starts", "VM starts", 0},
    {"most_power_changes", "max power changes per host/day", 0},
    {"slatah_pct", "SLATAH (% of time overloaded)", 2},
    {"pdm_pct", "PDM (% lost to migrations)", 3},
    {"esv", "ESV (energy x SLATAH x PDM)", -2},
};

static double value_at(const json_t *o, const char *path)
{
    return json_number_value(json_at(o, path));
}

/* results: the document of -o json. */
static void print_measures(const json_t *results)
{
    const json_t *columns[] = {results, json_at(results, "lr_mmt"), json_at(results, "no_moves")};
    printf("%-32s %12s%s %12s\n", "",
           json_array_size(json_at(results, "policies")) > 1 ? "policies" : "policy",
           columns[1] != NULL ? "   LR-MMT 1.2" : "", "no moves");
    for (const struct measure *m = measures; m < measures + ARRAY_SIZE(measures); m++) {
        printf("%-32s", m->title);
        for (size_t i = 0; i < ARRAY_SIZE(columns); i++)
            if (columns[i] != NULL)
                printf(m->decimals < 0 ? " %12.*e" : " %12.*f", abs(m->decimals),
                       value_at(columns[i], m->path));
        printf("\n");
    }
    if (text_at(results, "busiest_host.name") != NULL)
        printf("\nThe busiest host was %s, with a CPU demand of %.0f %% at %s.\n",
               text_at(results, "busiest_host.name"),
               value_at(results, "busiest_host.peak_cpu_pct"), text_at(results, "busiest_host.at"));
}

static void print_saving(const json_t *results)
{
    double hours = value_at(results, "standby_host_hours");
    double bound = value_at(results, "standby_bound_host_hours");
    double kwh = value_at(results, "no_moves.kwh") - value_at(results, "kwh");
    /* The bound leaves headroom and a reserve, which a policy can give up. */
    if (bound > 0 && hours >= bound + 0.1)
        printf("Hosts were in standby for %.1f host-hours, and the moves saved %.2f kWh.\n"
               "Only %.1f host-hours leave the usual headroom%s, %s.\n",
               hours, kwh, bound, value_at(results, "shutdowns") > 0 ? " without shutdowns" : "",
               value_at(results, "overloaded_minutes") > 0 ? "so check the overload above"
                                                           : "but no host was overloaded");
    else if (bound > 0)
        printf("Hosts were in standby for %.1f of at most %.1f host-hours (%.0f %%), and the moves "
               "saved %.2f kWh.\n",
               hours, bound, share(MIN(hours, bound), bound), kwh);
    if (bound > 0 && json_path_is_true(results, "installation_assumed"))
        puts("The hosts have no agents, so the replay assumes the voters and wake tests of skein "
             "power enable.");
    if (value_at(results, "power.assumed") > 0)
        printf("The power of %.0f of the hosts was not measured, and is assumed to be %d W when "
               "idle.\n",
               value_at(results, "power.assumed"), ENERGY_ASSUMED_IDLE_WATTS);
}

static void print_policies(const json_t *results)
{
    const json_t *policies = json_at(results, "policies");
    if (json_array_size(policies) > 1) {
        printf("\n%-24s %8s %10s %9s\n", "POLICY", "MOVES", "GIB", "REVERSALS");
        JSON_EACH (one, policies)
            printf("%-24s %8.0f %10.0f %9.0f\n", text_at(one, "name"), value_at(one, "migrations"),
                   value_at(one, "gib_moved"), value_at(one, "pingpongs"));
    }
}

static void print_move(const json_t *move)
{
    printf("%s  %s  %s -> %s  (%g GiB, %s)\n", text_at(move, "at"), text_at(move, "vm"),
           text_or(move, "from", "-"), text_at(move, "to"), value_at(move, "gib"),
           text_or(move, "policy", "-"));
}

static void print_power_change(const json_t *change)
{
    const char *vm = text_at(change, "vm"), *host = text_or(change, "host", "-");
    printf("%s  %s  %s", text_at(change, "at"), vm != NULL ? vm : host, text_at(change, "type"));
    if (vm != NULL)
        printf(" on %s", host);
    printf("  (%s)\n", text_or(change, "policy", "for a VM of the trace"));
}

/* Merges the two lists by time. Their entries are in the same order as the replay's. */
static void print_actions(const struct replay *r, const json_t *results)
{
    int n_moves, n_changes;
    const struct replay_move *moves = replay_moves(r, &n_moves);
    const struct replay_power_change *changes = replay_power_changes(r, &n_changes);
    if (json_at(results, "moves") == NULL || n_moves + n_changes == 0)
        return;
    putchar('\n');
    for (int m = 0, c = 0; m < n_moves || c < n_changes;) {
        if (c == n_changes || (m < n_moves && moves[m].at <= changes[c].at))
            print_move(json_array_get(json_at(results, "moves"), (size_t)m++));
        else
            print_power_change(json_array_get(json_at(results, "power_changes"), (size_t)c++));
    }
}

static void print_notes(const json_t *notes)
{
    if (json_array_size(notes) > 0)
        putchar('\n');
    JSON_EACH (note, notes) {
        _cleanup_(freep) char *number =
            json_dumps(json_at(note, "value"), JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
        printf("%s  %s = %s  (%s)\n", text_at(note, "at"), text_of(note, "key"),
               text_or(note, "value", or_empty(number)), text_of(note, "policy"));
    }
}

static void print_ratios(const json_t *with, const json_t *other)
{
    static const char *const what[][2] = {
        {"kwh", "energy"}, {"migrations", "moves"}, {"esv", "ESV"}, {"unmet_pct", "unmet demand"}};
    printf("\nRatio of the policy to LR-MMT:");
    for (size_t i = 0; i < ARRAY_SIZE(what); i++) {
        double whole = value_at(other, what[i][0]);
        printf("%s %s ", i > 0 ? "," : "", what[i][1]);
        if (whole > 0)
            printf("%.3f", value_at(with, what[i][0]) / whole);
        else
            printf("-");
    }
    printf("\n");
}

static void print_text(const struct trace *t, const json_t *results)
{
    printf("%s: %d hosts, %d VMs, %d samples\n", text_or(results, "day", "?"), t->n_hosts, t->n_vms,
           t->n_samples);
    JSON_EACH (note, json_at(results, "import.notes"))
        puts(json_string_value(note));
    print_measures(results);
    print_saving(results);
    if (json_at(results, "lr_mmt") != NULL) {
        print_ratios(results, json_at(results, "lr_mmt"));
        printf("CloudSim removes a VM that is idle in two samples in a row: %.0f of %d VMs on this "
               "day.\n",
               value_at(results, "vms_ended"), t->n_vms);
    }
    print_policies(results);
}

static int write_picture(const char *path, const char *title, const struct replay *r,
                         struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);
    int n;
    if (to == NULL)
        abort();
    const struct replay_row *rows = replay_rows(r, &n);
    picture_write(to, title, rows, n);
    fclose(to);
    return output_write(path, text, len, err);
}

/* The figures of the published heuristic on the same day. */
static int add_lr_mmt(const struct trace *t, const struct replay *r, json_t *results,
                      struct err *err)
{
    _cleanup_(replay_freep) struct replay *other = NULL;
    int rc = replay_new(t, &other, err);
    if (rc < 0)
        return rc;
    lr_mmt_live(t, other);
    json_object_set_new(results, "lr_mmt", figures(other));
    json_object_set_new(results, "vms_ended", json_integer(replay_totals(r)->vms_gone));
    return 0;
}

/* Returns the number of failed evaluations. */
static int warn_of_errors(const struct backtest *b)
{
    int errors = 0;
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++) {
        errors += p->errors;
        if (p->errors > 0)
            fprintf(stderr, "warning: the policy %s failed %d times; the last error was: %s\n",
                    p->name, p->errors, p->last_error);
    }
    return errors;
}

int backtest_report(const struct backtest *b, const struct trace *t, const struct replay *r,
                    const struct replay *idle, struct err *err)
{
    const struct backtest_options *o = b->o;
    _cleanup_(freep) char *copy = xstrdup(o->trace);
    char *day = basename(copy);
    text_tidy(day);
    _cleanup_json_ json_t *results = figures(r);
    _cleanup_(freep) char *title =
        xasprintf("%s%s over %s: %.2f kWh, %ld moves", b->policies[0].name,
                  b->n_policies > 1 ? " and others" : "", day, value_at(results, "kwh"),
                  replay_totals(r)->migrations);
    int rc = o->svg != NULL ? write_picture(o->svg, title, r, err) : 0;
    if (rc == 0)
        rc = add_standby_bound(b, t, r, results, err);
    if (rc == 0 && o->cloudsim)
        rc = add_lr_mmt(t, r, results, err);
    if (rc < 0)
        return rc;
    json_object_set_new(results, "unmet", list_unmet_wishes(b));
    if (b->notes != NULL)
        json_object_set(results, "notes", b->notes);
    if (o->list_moves) {
        json_object_set_new(results, "moves", moves_json(r));
        json_object_set_new(results, "power_changes", power_changes_json(r));
    }
    json_object_update_new(results,
                           json_pack("{s:s, s:i, s:i, s:f, s:i, s:o, s:o}", "day", day, "hosts",
                                     t->n_hosts, "vms", t->n_vms, "cpu_seconds", cpu_seconds(b),
                                     "policy_errors", warn_of_errors(b), "no_moves", figures(idle),
                                     "policies", policies_json(b, r)));
    json_object_update_new(results, json_pack("{s:O*, s:o, s:b}", "import", b->import, "power",
                                              estimate_count_power_sources(t->base),
                                              "installation_assumed", b->assumes_installation));
    if (o->json) {
        _cleanup_(freep) char *text =
            json_dumps(results, JSON_COMPACT | JSON_SORT_KEYS | JSON_REAL_PRECISION(6));
        puts(text);
        return 0;
    }
    text_tidy_json(&results);
    print_text(t, results);
    print_actions(r, results);
    print_notes(json_at(results, "notes"));
    JSON_EACH (wish, json_at(results, "unmet"))
        fprintf(stderr, "warning: policy %s is blocked: %s (in %d of %d samples, first at %s)\n",
                text_of(wish, "policy"), text_of(wish, "text"),
                (int)json_integer_at_path(wish, "samples"), t->n_samples, text_of(wish, "from"));
    return 0;
}
