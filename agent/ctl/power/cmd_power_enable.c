/* skein power enable: the estimate, the voters, the wake tests and the policy, in one command. */
#include <math.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/power/commands.h"
#include "agent/ctl/power/forecast.h"
#include "agent/ctl/power/local_disks.h"
#include "agent/ctl/power/votes.h"
#include "agent/ctl/power/wake_tests.h"
#include "agent/ctl/show/text.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/clock.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define VOTERS_TIMEOUT_MS 180000
#define REPORTS_MS 8000 /* for each host to observe itself and report to the leader */
#define PREVIEWS_MAX 32 /* each takes a planning run; the other tests count as the mean */

struct enable_args {
    struct sign_args sign;
    struct policy_params typed;
    const char *from, *to, *zone, *voters;
    bool copy_disks, dry_run, verbose;
};

struct enabling {
    struct steps steps;
    json_t *status;
    json_t *settings; /* the NAME=VALUE texts to pass to the policy */
    json_t *params;   /* the policy's resulting parameters, as far as they concern the schedule */
    struct model *model;
    int voters_now, voters;
    json_t *disks;      /* from power_local_disks_list(), or NULL */
    bool allows_copies; /* the user has agreed to copy them */
    json_t *preferred;  /* from power_votes_choose() */
    bool is_automatic;  /* the policy already is */
    struct power_forecast forecast;
    json_t *night; /* from estimate_night(); NULL if that has failed */
    json_t *week;  /* from estimate_week(); likewise */
    struct energy_price price;
    bool lacks_bmcs; /* no host could enter standby without further BMCs, which `night` assumes */
    json_t *pinned;  /* {HOST: why it cannot be emptied} */
    struct wake_test_preview previewed; /* the sum over n_previewed hosts */
    int n_previewed;
};

static void enabling_done(struct enabling *e)
{
    json_decref(e->status);
    json_decref(e->settings);
    json_decref(e->params);
    json_decref(e->pinned);
    json_decref(e->preferred);
    json_decref(e->disks);
    json_decref(e->night);
    json_decref(e->week);
    model_free(e->model);
}

/* ---- the policy's parameters ---- */

static void add_setting(struct enabling *e, const char *name, const char *value)
{
    if (value != NULL)
        json_array_append_new(e->settings, json_sprintf("%s=%s", name, value));
}

/* Checks the parameters now, because the policy is activated only after hours of tests. Returns the
 * exit status. */
static int prepare_policy(struct enabling *e, const struct enable_args *a, struct err *err)
{
    _cleanup_json_ json_t *record = NULL;
    _cleanup_(policy_params_done) struct policy_params params = {0};
    _cleanup_(policy_version_done) struct policy_version version = {0};
    _cleanup_(freep) char *local_zone = estimate_find_local_zone();
    if (order_limits_record(e->steps.cli, POWER_POLICY, &record, err) < 0)
        return cli_failed(err);
    e->params = json_pack("{s:s, s:s, s:s}", "from", "22:00", "to", "05:30", "zone", "UTC");
    json_object_update(e->params, json_at(record, "active.params"));
    e->is_automatic = json_path_equals(record, "mode", "auto");
    bool has_zone = json_at(record, "active.params.zone") != NULL || e->is_automatic;
    for (const char *const *text = a->typed.texts; *text != NULL; text++) {
        json_array_append_new(e->settings, json_string(*text));
        has_zone = has_zone || starts_with(*text, "zone=");
    }
    add_setting(e, "from", a->from);
    add_setting(e, "to", a->to);
    add_setting(e, "zone", a->zone != NULL || has_zone ? a->zone : local_zone);
    if (json_array_size(e->settings) > CLI_MANY_MAX)
        return cli_usage(e->steps.cli, "too many parameters");
    JSON_EACH_AT (i, setting, e->settings)
        params.texts[i] = json_string_value(setting);
    if (policy_params_take(e->steps.cli, &params) != 0)
        return 2;
    if (order_limits_version(record, POWER_POLICY, &params, &version, err) < 0)
        return cli_failed(err);
    json_object_update(e->params, params.all);
    text_tidy_json(&e->params);
    return 0;
}

/* ---- the estimate ---- */

static bool has_host_without_driver(const struct model *m)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_UP && h->standby_allowed == TRI_UNKNOWN)
            return true;
    return false;
}

/* Directly after skein bmc add, the hosts have not reported their BMCs yet. */
static int fetch_model(struct wait_loop *loop, struct err *err _unused_)
{
    struct enabling *e = loop->arg;
    model_free(e->model);
    e->model = standby_fetch_cluster_snapshot(e->steps.cli);
    return e->model != NULL && !has_host_without_driver(e->model) ? WAIT_DONE : WAIT_PENDING;
}

static int fetch_cluster(struct enabling *e, struct err *err)
{
    const struct cli *cli = e->steps.cli;
    wait_run(&(struct wait_loop){.arg = e, .limit = REPORTS_MS}, fetch_model, &(struct err){0});
    if (e->model == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the leader has sent no snapshot; try: skein status");
    const json_t *n_plus = json_at(e->params, "n_plus");
    e->model->limits.n_plus = n_plus != NULL ? (int64_t)json_number_value(n_plus) : 1;
    _cleanup_json_ json_t *interrupted = wake_tests_list_interrupted(cli);
    for (struct model_host *h = e->model->hosts; h < e->model->hosts + e->model->n_hosts; h++) {
        if (!json_list_contains(interrupted, h->name))
            continue;
        /* The test's own drain is no obstacle. The leader checks the others before a standby. */
        h->state = HOST_UP;
        h->reserve_obstacle = NULL;
    }
    return cli_get(cli, "/v1/status", &e->status, err);
}

/* Another voter can sleep in its place. */
static void keep_connected_voter_awake(const struct enabling *e)
{
    for (struct model_host *h = e->model->hosts; h < e->model->hosts + e->model->n_hosts; h++) {
        if (h->voter != TRI_YES || h->can_wake == TRI_YES || h->reserve_obstacle != NULL)
            continue;
        if (wake_tests_depend_on_host(e->steps.cli, h->name))
            h->reserve_obstacle = "this command is connected to it";
    }
}

/* Keeps the hosts that cannot be emptied out of the estimate. */
static void preview_tests(struct enabling *e)
{
    bool may_release_voters = json_array_size(json_at(e->status, "voters")) > INSTALLED_VOTERS ||
                              sleeping_reserve_is_requested(e->params) ||
                              installed_choice_of_voters_matters(e->model);
    /* A host that an earlier run has left drained takes no VMs yet, which can block the others. */
    _cleanup_json_ json_t *interrupted = wake_tests_list_interrupted(e->steps.cli);
    e->pinned = json_object();
    for (int i = 0; i < e->model->n_hosts && e->n_previewed < PREVIEWS_MAX; i++) {
        struct model_host *h = &e->model->hosts[i];
        struct wake_test_preview one = {0};
        struct err why;
        bool keeps_vote = h->voter == TRI_YES && !may_release_voters;
        struct fit_refusal pin;
        if (keeps_vote)
            continue;
        if (h->stays_awake != NULL && h->can_wake != TRI_YES)
            json_object_set_new(e->pinned, h->name, json_string(h->stays_awake));
        if (!installed_host_may_sleep(h))
            continue;
        if (sleeping_reserve_host_has_pinned_vm(e->model, i, &pin)) {
            json_object_set_new(e->pinned, h->name,
                                json_sprintf("a VM cannot leave it: %s", pin.message));
            h->standby_allowed = TRI_NO;
            continue;
        }
        if (h->can_wake == TRI_YES)
            continue;
        if (wake_tests_preview(&e->steps, h->name, e->allows_copies, &one, &why) == 0) {
            e->previewed.migrations += one.migrations;
            e->previewed.duration = sat_add(e->previewed.duration, one.duration);
            e->n_previewed++;
        } else if (json_array_size(interrupted) == 0) {
            json_object_set_new(e->pinned, h->name, json_string(why.msg));
            h->standby_allowed = TRI_NO;
        }
    }
}

static int64_t scale_to_all_tests(const struct enabling *e, int64_t previewed)
{
    return sat_mul(previewed, e->forecast.untested) / MAX(e->n_previewed, 1);
}

static struct installation plan_installation(const struct enabling *e, int voters)
{
    return (struct installation){.voters = voters,
                                 .witnesses =
                                     MAX(e->voters_now - installed_count_voters(e->model), 0),
                                 .repeats_tests = true,
                                 .reserve_sleeps = sleeping_reserve_is_requested(e->params)};
}

static struct power_forecast forecast_with_voters(const struct enabling *e, int voters)
{
    const struct installation how = plan_installation(e, voters);
    return power_forecast_compute(e->model, &how, e->model->limits.n_plus);
}

/* --yes does not answer this question, because copies take disk space and can take hours. */
static void ask_about_local_disks(struct enabling *e, const struct enable_args *a)
{
    e->voters_now = (int)json_array_size(json_at(e->status, "voters"));
    const struct installation how = plan_installation(e, MIN(e->voters_now, INSTALLED_VOTERS));
    e->disks = power_local_disks_list(e->model, &how);
    e->allows_copies = a->copy_disks && power_local_disks_need_consent(e->model);
    if (a->copy_disks && e->model->storage_local == STORAGE_LOCAL_STAY)
        steps_print(&e->steps, "--copy-disks has no effect while " STORAGE_LOCAL_KEY " is stay.\n");
    if (e->disks != NULL) {
        _cleanup_(freep) char *text = power_local_disks_describe(e->disks);
        bool may_ask = !a->dry_run && !a->sign.yes && isatty(STDIN_FILENO);
        steps_print(&e->steps, "%s\n", text);
        if (!e->allows_copies && may_ask)
            e->allows_copies = confirm("Copy these disks?");
        else if (!e->allows_copies)
            steps_print(&e->steps, "To allow that, add --copy-disks.\n");
    }
    if (e->allows_copies)
        e->model->storage_local = STORAGE_LOCAL_POWER;
    e->steps.copies_disks = power_local_disks_are_copied(e->model);
}

/* More voters survive more failures, so their number falls only if that saves power. */
static void choose_voters(struct enabling *e, const char *option)
{
    e->voters = e->voters_now = (int)json_array_size(json_at(e->status, "voters"));
    e->forecast = forecast_with_voters(e, e->voters_now);
    int wanted = option != NULL ? option[0] - '0' : MIN(e->voters_now, INSTALLED_VOTERS);
    struct power_forecast fewer = forecast_with_voters(e, wanted);
    bool is_changing = e->voters_now % 2 == 0; /* an earlier run was interrupted */
    if (option != NULL || is_changing || fewer.asleep_idle > e->forecast.asleep_idle) {
        e->voters = wanted;
        e->forecast = fewer;
    }
    const struct installation how = plan_installation(e, e->voters);
    e->preferred = power_votes_choose(e->model, &how);
}

static void print_price_of_reserve(const struct steps *s, const struct power_forecast *f)
{
    if (f->slowest == NULL)
        return;
    _cleanup_(freep) char *delay =
        sleeping_reserve_describe_delay(f->slowest->name, f->slowest->wake_seconds);
    steps_print(s, "    %s\n", delay);
}

static void offer_sleeping_reserve(const struct enabling *e)
{
    struct installation how = plan_installation(e, MIN(e->voters, INSTALLED_VOTERS));
    if (how.reserve_sleeps)
        return;
    how.reserve_sleeps = true;
    struct power_forecast f = power_forecast_compute(e->model, &how, e->model->limits.n_plus);
    if (f.asleep_idle <= e->forecast.asleep_idle)
        return;
    steps_print(&e->steps,
                "With --param reserve=standby, %d of %d hosts could be in standby, and would wake "
                "after a failure.\n",
                f.asleep_idle, e->model->n_hosts);
    print_price_of_reserve(&e->steps, &f);
}

static bool runs_every_night(const json_t *params)
{
    return text_is(text_or(params, "days", "mon-sun"), "mon-sun");
}

static const char *find_setting(const json_t *config, const char *key)
{
    return text_of(json_find_object_by_string(json_at(config, "settings"), "key", key), "value");
}

/* The estimate only informs, so its failure does not stop the command. */
static void estimate_saving(struct enabling *e, const struct enable_args *a)
{
    static const char *const policies[] = {POWER_POLICY, NULL};
    _cleanup_json_ json_t *config = fetch_optional(e->steps.cli, "/v1/config"), *snapshot = NULL;
    const char *standby = find_setting(config, "energy.standby_watts");
    const struct estimate_request request = {
        .policies = policies,
        .params = e->params,
        .typed_params = a->typed.texts,
        .standby_watts = standby[0] != '\0' ? strtod(standby, NULL) : ENERGY_STANDBY_WATTS};
    struct installation how = plan_installation(e, e->voters);
    struct err err = {0};
    energy_parse_price(find_setting(config, "energy.price"), &e->price);
    e->lacks_bmcs = how.adds_bmcs =
        e->forecast.candidates == 0 && has_host_without_driver(e->model);
    if (e->lacks_bmcs && a->voters == NULL)
        how.voters = MIN(e->voters, INSTALLED_VOTERS);
    if (cli_call(e->steps.cli, "/v1/snapshot", NULL, &snapshot, &err) == 0) {
        estimate_assume_installed(snapshot, e->model, &how);
        estimate_week(snapshot, &request, &e->week, &(struct err){0});
        estimate_night(snapshot, &request, &e->night, &err);
    }
    if (e->night == NULL)
        fprintf(stderr, "warning: cannot estimate the saving: %s\n", err.msg);
}

static void print_yearly_saving(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    double kwh = estimate_yearly_kwh(e->week);
    if (kwh <= 0)
        return;
    steps_print(s, "With the hours in standby by day, a year saves about %.0f kWh", kwh);
    if (e->price.per_kwh > 0)
        steps_print(s, " (%.0f%s%s)", kwh * e->price.per_kwh,
                    e->price.currency[0] != '\0' ? " " : "", e->price.currency);
    steps_print(s, ".\n");
    _cleanup_json_ json_t *surplus = estimate_list_surplus_hosts(e->week);
    _cleanup_(freep) char *names = json_join(surplus, ", ");
    if (json_array_size(surplus) > 0)
        steps_print(
            s,
            "At this load, the VMs never need %s. Compared with switching a host off by hand,\n"
            "Skein adds the wake-up after a failure or under load.\n",
            names);
}

static void print_saving(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    double kwh = json_number_value(json_at(e->night, "kwh"));
    if (e->night == NULL)
        return;
    steps_print(s, "Expected saving at the %s load: %lld W, or %.1f kWh each night",
                json_path_is_true(e->night, "usual_load") ? "usual night" : "present",
                (long long)number_at(e->night, "watts"), kwh);
    if (json_path_is_true(e->night, "assumed"))
        steps_print(s, ", assuming %d W for a host without a power sensor",
                    ENERGY_ASSUMED_IDLE_WATTS);
    steps_print(s, ".\n");
    print_yearly_saving(e);
    if (json_path_is_true(e->night, "too_short"))
        steps_print(s, "This night is too short, because no host is emptied within last_start "
                       "(default: 90 minutes) of its end.\n");
}

static void print_estimate(const struct enabling *e)
{
    const struct power_forecast *f = &e->forecast;
    const struct steps *s = &e->steps;
    steps_print(s, "Up to %d of %d hosts can be in standby at night, and %d at the present load.\n",
                f->asleep_idle, e->model->n_hosts, f->asleep_now);
    print_saving(e);
    offer_sleeping_reserve(e);
    steps_print(s, "\nChanges:\n");
    if (e->voters != e->voters_now)
        steps_print(s,
                    "  - Use %d voters instead of %d, because voters stay awake. %d of them may "
                    "then fail.\n",
                    e->voters, e->voters_now, e->voters / 2);
    if (e->allows_copies)
        steps_print(s, "  - Set " STORAGE_LOCAL_KEY
                       " to power, which lets drains and this policy copy "
                       "local disks.\n");
    _cleanup_(freep) char *preferred = json_join(e->preferred, ", ");
    if (preferred[0] != '\0')
        steps_print(s, "  - Give the votes to %s, which cost the least to keep awake.\n",
                    preferred);
    if (sleeping_reserve_is_requested(e->params)) {
        steps_print(s, "  - Count hosts in standby towards the N+%lld reserve%s%s%s.\n",
                    (long long)e->model->limits.n_plus, f->voter != NULL ? ", and let voter " : "",
                    or_empty(f->voter), f->voter != NULL ? " sleep" : "");
        print_price_of_reserve(s, f);
    }
    long long migrations = scale_to_all_tests(e, e->previewed.migrations);
    if (f->untested > 0)
        steps_print(s,
                    "  - Test %d of the hosts%s, one at a time: drain, power off, "
                    "power on, restore.\n"
                    "    The tests take about %lld migration%s and %lld minutes.\n",
                    f->untested, f->voter != NULL ? "" : " without a vote", migrations,
                    migrations == 1 ? "" : "s",
                    (long long)scale_to_all_tests(e, e->previewed.duration) / 60000);
    steps_print(s, "  - Make " POWER_POLICY " automatic, ");
    if (!is_nonempty(text_at(e->params, "windows")) && !runs_every_night(e->params))
        steps_print(s, "on %s, ", text_of(e->params, "days"));
    if (is_nonempty(text_at(e->params, "windows")))
        steps_print(s, "during %s", text_of(e->params, "windows"));
    else
        steps_print(s, "from %s to %s", text_of(e->params, "from"), text_of(e->params, "to"));
    steps_print(s, " (%s).\n", text_of(e->params, "zone"));
    if (!json_path_is_true(e->params, "wake_all"))
        steps_print(s, "    Hosts then stay off, also by day, until they are needed.\n");
    if (f->untested > 0 && s->needs_approver)
        steps_print(s,
                    "Another user must approve the plans of each test, with skein plan approve.\n");
}

/* Returns a tested host that the leader keeps up at the moment, as for a backup, or NULL. Power
 * saving is then worth switching on although no host can enter standby yet. */
static const struct model_host *find_busy_host(const struct enabling *e)
{
    const struct model *m = e->model;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->voter == TRI_YES && !sleeping_reserve_is_requested(e->params))
            continue;
        if (h->can_wake == TRI_YES && h->stays_awake != NULL)
            return h;
    }
    return NULL;
}

static int explain_no_saving(const struct enabling *e)
{
    if (e->lacks_bmcs && json_array_size(json_at(e->night, "hosts")) > 0) {
        print_saving(e);
        fputs("error: no host can enter standby yet, because the hosts have no BMC; see: skein bmc "
              "add --help\n",
              stderr);
        return 1;
    }
    if (sleeping_reserve_is_requested(e->params))
        e->model->limits.reserve = SLEEPING_RESERVE_VALUE;
    _cleanup_(freep) char *why = standby_explain_why_no_host_qualifies(e->model);
    offer_sleeping_reserve(e);
    fflush(stdout);
    if (e->forecast.candidates > 0)
        fprintf(
            stderr,
            "error: no host can enter standby: the VMs and the N+%lld reserve need the memory or "
            "vCPUs of all hosts\n",
            (long long)e->model->limits.n_plus);
    else
        fprintf(stderr, "error: %s\n", or_empty(why));
    for (int i = 0; i < e->model->n_hosts && sleeping_reserve_is_requested(e->params); i++) {
        const struct model_host *h = &e->model->hosts[i];
        if (h->reserve_obstacle != NULL)
            fprintf(stderr, "%s cannot be a sleeping reserve, because %s\n", h->name,
                    h->reserve_obstacle);
    }
    if (has_host_without_driver(e->model))
        fputs("Some hosts have no BMC yet; see: skein bmc add --help\n", stderr);
    return 1;
}

/* ---- the changes ---- */

static bool are_voters_ready(const struct enabling *e)
{
    _cleanup_json_ json_t *status = fetch_optional(e->steps.cli, "/v1/status");
    JSON_EACH (voter, json_at(status, "voters"))
        if (!json_path_is_true(voter, "up") && !json_path_is_true(voter, "standby"))
            return false;
    return json_array_size(json_at(status, "voters")) == (size_t)e->voters &&
           text_at(status, "planner.host") != NULL &&
           power_votes_have_moved(status, e->model, e->preferred);
}

struct voters_watch {
    const struct enabling *enabling;
    msec unready_at; /* the last time, since the wait began */
};

/* The new voters elect a leader, which then needs the reports of all hosts. */
static int watch_voters(struct wait_loop *loop, struct err *err)
{
    struct voters_watch *w = loop->arg;
    if (!are_voters_ready(w->enabling))
        w->unready_at = loop->elapsed;
    if (w->unready_at > VOTERS_TIMEOUT_MS)
        return wait_failed(err, ERR_TIMEOUT,
                           "the cluster does not have %d working voters yet; try: skein status",
                           w->enabling->voters);
    return loop->elapsed - w->unready_at >= REPORTS_MS ? WAIT_DONE : WAIT_PENDING;
}

static int set_voters(const struct enabling *e, struct err *err)
{
    if (e->voters == e->voters_now && json_array_size(e->preferred) == 0)
        return 0;
    if (e->voters != e->voters_now)
        steps_print(&e->steps, "==> Changing to %d voters\n", e->voters);
    else
        steps_print(&e->steps, "==> Moving the votes\n");
    if (power_votes_prefer(&e->steps, e->model, e->preferred, err) < 0)
        return -(int)err->code;
    if (e->voters != e->voters_now &&
        !steps_run(&e->steps, cmd_config,
                   json_pack("[s, s, s, o]", "config", "set", "raft.wanted",
                             json_sprintf("%d", e->voters))))
        return err_set(err, ERR_UNAVAILABLE, "cannot set the number of voters");
    struct voters_watch watch = {.enabling = e};
    return wait_run(&(struct wait_loop){.arg = &watch}, watch_voters, err);
}

/* mode is "auto" or "manual". */
static bool set_policy(const struct enabling *e, const char *mode)
{
    struct steps lasting = e->steps;
    json_t *words = json_pack("[s, s, s]", "policy", mode, POWER_POLICY);
    JSON_EACH (setting, e->settings)
        json_array_append_new(words, json_sprintf("--param=%s", json_string_value(setting)));
    lasting.sign.lifetime = NULL;
    return steps_run(&lasting, cmd_policy, words);
}

/* The leader lets a voter sleep, even for a test, only once the policy has the parameter. */
static int test_hosts(const struct enabling *e, json_t *result, struct err *err)
{
    if (e->forecast.voter == NULL)
        return wake_tests_run(&e->steps, NULL, result, err);
    _cleanup_json_ json_t *status = NULL;
    if (steps_fetch(&e->steps, "/v1/status", &status, err) < 0)
        return -(int)err->code;
    /* Among equal hosts, the leader may have kept other voters than the forecast has. */
    for (struct model_host *h = e->model->hosts; h < e->model->hosts + e->model->n_hosts; h++) {
        bool votes = json_find_object_by_string(json_at(status, "voters"), "host", h->name) != NULL;
        h->voter = votes ? TRI_YES : TRI_NO;
    }
    struct installation how = plan_installation(e, e->voters);
    how.witnesses = e->voters - installed_count_voters(e->model);
    const char *voter = power_forecast_compute(e->model, &how, e->model->limits.n_plus).voter;
    if (!set_policy(e, e->is_automatic ? "auto" : "manual"))
        return err_set(err, ERR_UNAVAILABLE, "cannot set the parameters of the policy");
    return wake_tests_run(&e->steps, voter, result, err);
}

static int make_policy_automatic(const struct enabling *e, struct err *err)
{
    steps_print(&e->steps, "==> Making " POWER_POLICY " automatic\n");
    return set_policy(e, "auto")
               ? 0
               : err_set(err, ERR_UNAVAILABLE, "cannot make the policy automatic");
}

static bool has_tested_host(const struct enabling *e, const json_t *result)
{
    if (json_array_size(json_at(result, "passed")) > 0 || find_busy_host(e) != NULL)
        return true;
    if (e->forecast.untested < e->forecast.candidates)
        return true;
    /* Skein itself may have repeated a test since the forecast. */
    _cleanup_(model_freep) struct model *m = standby_fetch_cluster_snapshot(e->steps.cli);
    for (int i = 0; m != NULL && i < m->n_hosts; i++)
        if (standby_find_obstacle(&m->hosts[i]) == STANDBY_POSSIBLE)
            return true;
    return false;
}

static int apply(const struct enabling *e, json_t *result, struct err *err)
{
    steps_print(&e->steps, "\n");
    if (e->allows_copies &&
        !steps_run(&e->steps, cmd_config,
                   json_pack("[s, s, s, s]", "config", "set", STORAGE_LOCAL_KEY, "power")))
        return err_set(err, ERR_UNAVAILABLE, "cannot set " STORAGE_LOCAL_KEY);
    if (set_voters(e, err) < 0 || test_hosts(e, result, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *failed = json_join(json_at(result, "failed"), ", ");
    if (!has_tested_host(e, result))
        return err_set(err, ERR_CONFLICT,
                       "no host has passed its wake test; try: skein power status");
    if (make_policy_automatic(e, err) < 0)
        return -(int)err->code;
    json_put_flag(result, "enabled", true);
    steps_print(&e->steps, "\nPower saving is on. To follow it, run: skein power status\n");
    if (failed[0] != '\0')
        return err_set(err, ERR_CONFLICT,
                       "these hosts have not passed their wake test, and stay awake: %s", failed);
    return 0;
}

static json_t *describe(const struct enabling *e, bool dry_run)
{
    const struct power_forecast *f = &e->forecast;
    json_t *year_kwh = e->week != NULL ? json_real(round(estimate_yearly_kwh(e->week))) : NULL;
    return json_pack(
        "{s:o?, s:b, s:b, s:i, s:i, s:i, s:i, s:i, s:I, s:b, s:O?, s:O, s:O, s:I, s:I, s:[], s:[]}",
        "year_kwh", year_kwh, "dry_run", dry_run, "enabled", false, "voters_before", e->voters_now,
        "voters", e->voters, "wake_tests", f->untested, "standby_hosts", f->asleep_idle,
        "standby_hosts_now", f->asleep_now, "saving_watts",
        (json_int_t)json_integer_at_path(e->night, "watts"), "watts_assumed",
        json_path_is_true(e->night, "assumed"), "night_kwh", json_at(e->night, "kwh"), "params",
        e->params, "pinned_hosts", e->pinned, "test_migrations",
        (json_int_t)scale_to_all_tests(e, e->previewed.migrations), "test_seconds",
        (json_int_t)scale_to_all_tests(e, e->previewed.duration) / 1000, "passed", "failed");
}

/* Returns the exit status. */
static int confirm_and_apply(const struct enabling *e, bool dry_run, json_t *result,
                             struct err *err)
{
    JSON_EACH_MEMBER (host, reason, e->pinned)
        steps_print(&e->steps, "%s stays awake, because %s\n", host, json_string_value(reason));
    const struct model_host *busy = find_busy_host(e);
    if (e->forecast.asleep_idle == 0 && (busy == NULL || e->forecast.candidates > 0))
        return explain_no_saving(e);
    if (busy != NULL)
        steps_print(
            &e->steps,
            "The estimate omits hosts that must stay up now, such as %s; see: skein power status\n",
            busy->name);
    _cleanup_(freep) char *veto = standby_fetch_policy_veto(e->steps.cli);
    if (veto != NULL)
        steps_print(&e->steps, "The estimate ignores policies. At present, %s.\n", veto);
    print_estimate(e);
    if (dry_run)
        return 0;
    int status =
        sign_prompt_for_confirmation(e->steps.cli, &e->steps.sign, "Switch power saving on?");
    if (status != 0 || apply(e, result, err) == 0)
        return status;
    status = cli_failed(err);
    fputs("To continue, correct the cause and run the same command again.\n", stderr);
    return status;
}

CLI_COMMAND(
    cmd_power_enable, struct enable_args, a, (.name = "power enable", .formats = CLI_JSON),
    "usage: skein power enable [--dry-run] [--from TIME] [--to TIME] [--zone ZONE] [OPTION]...\n\n"
    "Switch power saving on. The command shows the expected saving and asks once. It then sets\n"
    "the number of voters, tests that each other host powers off and returns, and makes the "
    "policy\n"
    "night_consolidation automatic. VMs keep running. Requires the admin role.\n\n"
    "With --param reserve=standby, hosts in standby count as the N+1 reserve, and one voter may\n"
    "sleep. This lets a cluster of three hosts save power, but restarts then wait for a boot.\n\n"
    "First describe the BMCs with skein bmc add. Run the command again to resume it, to test new\n"
    "hosts, or to change the hours. skein power disable is its opposite.\n\n",
    OPTION("--from TIME", a.from, "the start of the night (default: 22:00)"),
    OPTION("--to TIME", a.to, "the end of the night (default: 05:30)"),
    OPTION("--zone ZONE", a.zone, "the time zone (default: the policy's, or else this machine's)"),
    OPTION("--param NAME=VALUE", a.typed.texts, "set another parameter of the policy (repeatable)"),
    OPTION("--voters N", a.voters, "use 3, 5 or 7 voters (default: 3 if that saves more power)"),
    OPTION("--copy-disks", a.copy_disks,
           "copy local disks to empty a host (default: ask, or no with --yes)"),
    OPTION("--dry-run", a.dry_run, "show the saving and the changes, without changing anything"),
    OPTION("--verbose", a.verbose, "show each plan and migration"), SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein power enable --dry-run\n"
             "  skein power enable --param reserve=standby\n"
             "  skein power enable --from 20:00 --to 06:00 --zone Europe/Berlin\n"))
{
    if (a.voters != NULL && !consists_of(a.voters, "357", 1))
        return cli_usage(cli, "--voters must be 3, 5 or 7");
    int status = a.dry_run ? sign_check_values(cli, &a.sign) : sign_check(cli, &a.sign);
    if (status != 0)
        return status;
    _cleanup_(enabling_done) struct enabling e = {
        .steps = {.cli = cli, .sign = a.sign, .verbose = a.verbose}, .settings = json_array()};
    if ((status = prepare_policy(&e, &a, err)) != 0)
        return status;
    if (fetch_cluster(&e, err) < 0)
        return cli_failed(err);
    e.steps.needs_approver = !json_path_is_true(e.status, "one_person");
    keep_connected_voter_awake(&e);
    ask_about_local_disks(&e, &a);
    preview_tests(&e);
    choose_voters(&e, a.voters);
    if (e.voters > e.voters_now)
        return cli_usage(cli,
                         "the cluster has %d voters; to add more, use skein config set raft.wanted",
                         e.voters_now);
    estimate_saving(&e, &a);
    _cleanup_json_ json_t *result = describe(&e, a.dry_run);
    json_object_set(result, "preferred_voters", e.preferred);
    if (e.disks != NULL)
        json_object_set(result, "local_disks", e.disks);
    json_put_text(result, "sleeping_voter", e.forecast.voter);
    status = confirm_and_apply(&e, a.dry_run, result, err);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    return status;
}
