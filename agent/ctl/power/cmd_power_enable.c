/* skein power enable: the voters, the wake tests and the policy, in one command. */
#include <math.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/power/commands.h"
#include "agent/ctl/power/enable_preview.h"
#include "agent/ctl/power/local_disks.h"
#include "agent/ctl/power/replacements.h"
#include "agent/ctl/power/votes.h"
#include "agent/ctl/power/wake_tests.h"
#include "agent/ctl/setup/fleet.h"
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

static void enabling_done(struct enabling *e)
{
    json_decref(e->status);
    json_decref(e->settings);
    json_decref(e->params);
    json_decref(e->pinned);
    json_decref(e->replaced);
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

/* ---- the choices ---- */

/* Directly after skein bmc add, the hosts have not reported their BMCs yet. */
static int fetch_model(struct wait_loop *loop, struct err *err _unused_)
{
    struct enabling *e = loop->arg;
    model_free(e->model);
    e->model = standby_fetch_cluster_snapshot(e->steps.cli);
    return e->model != NULL && !enabling_lacks_drivers(e) ? WAIT_DONE : WAIT_PENDING;
}

/* The estimate is for the nights after the pause. */
static void assume_end_of_pause(struct enabling *e)
{
    _cleanup_json_ json_t *power = fetch_optional(e->steps.cli, "/v1/power");
    e->is_paused = text_at(power, "paused_until") != NULL;
    JSON_EACH (host, json_at(power, "hosts")) {
        int h = model_find_host(e->model, text_of(host, "host"));
        if (h == MODEL_NONE || !json_path_is_true(host, "kept_by_pause"))
            continue;
        e->model->hosts[h].standby_allowed = TRI_YES;
        e->model->hosts[h].stays_awake = NULL;
    }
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
    assume_end_of_pause(e);
    power_replacements_assume_voter_wakes(e->model);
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

static struct power_forecast forecast_with_voters(const struct enabling *e, int voters)
{
    const struct installation how = enabling_plan_installation(e, voters);
    return power_forecast_compute(e->model, &how, e->model->limits.n_plus);
}

static bool has_host_with_driver(const struct model *m)
{
    return FIND_BY_VALUE(m->hosts, m->n_hosts, standby_allowed, TRI_YES) != NULL;
}

static bool chooses_reserve(const struct enable_args *a)
{
    for (const char *const *text = a->typed.texts; *text != NULL; text++)
        if (starts_with(*text, "reserve=") || starts_with(*text, POWER_POLICY ".reserve="))
            return true;
    return false;
}

/* If the answer is unknown, restarts may be affected. */
static bool is_any_vm_protected(const struct cli *cli)
{
    _cleanup_json_ json_t *ha = fetch_optional(cli, "/v1/ha");
    JSON_EACH (vm, json_at(ha, "vms"))
        if (json_path_is_true(vm, "protected"))
            return true;
    return ha == NULL;
}

/* Without a host that has no vote, only a sleeping reserve saves anything. */
static void propose_reserve(struct enabling *e, const struct enable_args *a)
{
    const struct model *m = e->model;
    if (chooses_reserve(a) || sleeping_reserve_is_requested(e->params))
        return;
    if (m->n_hosts > INSTALLED_VOTERS || installed_count_voters(m) < m->n_hosts)
        return;
    e->proposes_reserve = true;
    add_setting(e, "reserve", SLEEPING_RESERVE_VALUE);
    json_put_string(e->params, "reserve", SLEEPING_RESERVE_VALUE);
}

static void propose_issuer(struct enabling *e)
{
    struct installation how = enabling_plan_installation(e, MIN(e->voters_now, INSTALLED_VOTERS));
    how.copies_disks = power_local_disks_need_consent(e->model);
    _cleanup_json_ json_t *reachable =
        fleet_list_ssh_hosts(power_issuer_get_directory(e->steps.cli));
    e->issuer = power_issuer_plan(e->model, &how, reachable);
}

/* Proposes copies of local disks only if no host can sleep without them. */
static void propose_copies(struct enabling *e, const struct enable_args *a)
{
    struct model *m = e->model;
    struct installation how = enabling_plan_installation(e, MIN(e->voters_now, INSTALLED_VOTERS));
    how.adds_bmcs = !has_host_with_driver(m);
    if (a->copy_disks && m->storage_local == STORAGE_LOCAL_STAY)
        steps_print(&e->steps, "--copy-disks has no effect while " STORAGE_LOCAL_KEY " is stay.\n");
    e->disks = power_local_disks_list(m, &how);
    if (power_local_disks_need_consent(m)) {
        bool saves_without = power_forecast_any_host_sleeps(m, &how, m->limits.n_plus);
        e->proposes_copies = !saves_without && !a->copy_disks && e->disks != NULL;
        e->allows_copies = a->copy_disks || e->proposes_copies;
        /* If copies would not help either, the refusal must not blame the disks. */
        if (e->allows_copies || !saves_without)
            m->storage_local = STORAGE_LOCAL_POWER;
    }
    e->steps.copies_disks = power_local_disks_are_copied(m);
}

/* More voters survive more failures, so their number falls only if that saves power. */
static void choose_voters(struct enabling *e, const char *option)
{
    e->voters = e->voters_now;
    e->forecast = forecast_with_voters(e, e->voters_now);
    int wanted = option != NULL ? option[0] - '0' : MIN(e->voters_now, INSTALLED_VOTERS);
    struct power_forecast fewer = forecast_with_voters(e, wanted);
    bool is_changing = e->voters_now % 2 == 0; /* an earlier run was interrupted */
    if (option != NULL || is_changing || fewer.asleep_idle > e->forecast.asleep_idle) {
        e->voters = wanted;
        e->forecast = fewer;
    }
    const struct installation how = enabling_plan_installation(e, e->voters);
    e->preferred = power_votes_choose(e->model, &how);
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
    struct installation how = enabling_plan_installation(e, e->voters);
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

/* The morning summary compares each night with it. */
static void store_estimate(const struct enabling *e)
{
    double kwh = json_number_value(json_at(e->night, "kwh"));
    if (kwh <= 0 || e->lacks_bmcs)
        return;
    if (!steps_run(&e->steps, cmd_config,
                   json_pack("[s, s, s, o]", "config", "set", ENERGY_ESTIMATE_KEY,
                             json_sprintf("%.2f", kwh))))
        fputs("warning: the summary will not compare the saving with this estimate\n", stderr);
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
    if (e->is_paused && e->forecast.untested > 0)
        return err_set(err, ERR_CONFLICT,
                       "no host can take its wake test during a pause; run: skein power resume");
    if (e->allows_copies &&
        !steps_run(&e->steps, cmd_config,
                   json_pack("[s, s, s, s]", "config", "set", STORAGE_LOCAL_KEY, "power")))
        return err_set(err, ERR_UNAVAILABLE, "cannot set " STORAGE_LOCAL_KEY);
    _cleanup_json_ json_t *sleepers = json_array();
    JSON_EACH_MEMBER (sleeper, preferred, e->replaced)
        json_array_append_new(sleepers, json_string(sleeper));
    if (steps_wake(&e->steps, sleepers, err) < 0)
        return -(int)err->code;
    if (power_issuer_hand_over(&e->steps, e->issuer, err) < 0)
        return -(int)err->code;
    if (set_voters(e, err) < 0 || test_hosts(e, result, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *failed = json_join(json_at(result, "failed"), ", ");
    if (!has_tested_host(e, result))
        return err_set(err, ERR_CONFLICT,
                       "no host has passed its wake test; try: skein power status");
    if (make_policy_automatic(e, err) < 0)
        return -(int)err->code;
    store_estimate(e);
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
        (json_int_t)enabling_scale_to_all_tests(e, e->previewed.migrations), "test_seconds",
        (json_int_t)enabling_scale_to_all_tests(e, e->previewed.duration) / 1000, "passed",
        "failed");
}

/* Copies take hours and disk space, and a sleeping reserve delays restarts, so --yes alone allows
 * neither. Returns the options that a script must add, or NULL. */
static const char *find_missing_consent(const struct enabling *e)
{
    bool delays_restarts = e->proposes_reserve && e->has_protected_vms;
    if (delays_restarts && e->proposes_copies)
        return "--copy-disks --param reserve=standby";
    if (delays_restarts)
        return "--param reserve=standby";
    return e->proposes_copies ? "--copy-disks" : NULL;
}

/* Returns the exit status. */
static int confirm_and_apply(const struct enabling *e, bool dry_run, json_t *result,
                             struct err *err)
{
    const struct model_host *busy = find_busy_host(e);
    if (e->forecast.asleep_idle == 0 && (busy == NULL || e->forecast.candidates > 0))
        return enable_preview_explain_no_saving(e);
    enable_preview_print_estimate(e);
    if (busy != NULL)
        steps_print(
            &e->steps,
            "The estimate omits hosts that must stay up now, such as %s; see: skein power status\n",
            busy->name);
    enable_preview_print_changes(e);

    const char *missing = find_missing_consent(e);
    if (dry_run && missing != NULL)
        steps_print(&e->steps, "To run the command with --yes, add %s.\n", missing);
    if (dry_run)
        return 0;
    if (e->steps.sign.yes && missing != NULL) {
        err_set(err, ERR_DENIED, "--yes alone does not allow all of these changes; add %s",
                missing);
        return cli_failed(err);
    }
    _cleanup_(freep) char *question = e->forecast.voter != NULL && e->forecast.candidates == 1
                                          ? xasprintf("Let %s sleep at night?", e->forecast.voter)
                                          : xstrdup("Switch power saving on?");
    int status = sign_prompt_for_confirmation(e->steps.cli, &e->steps.sign, question);
    if (status != 0 || apply(e, result, err) == 0)
        return status;
    status = cli_failed(err);
    fputs("To continue, correct the cause and run the same command again.\n", stderr);
    return status;
}

CLI_COMMAND(
    cmd_power_enable, struct enable_args, a, (.name = "power enable", .formats = CLI_JSON),
    "usage: skein power enable [--dry-run] [--from TIME] [--to TIME] [--zone ZONE] [OPTION]...\n\n"
    "Switch power saving on. The command shows the expected saving and the changes, and asks "
    "once.\n"
    "It then tests that each spare host powers off and returns, and makes the policy\n"
    "night_consolidation automatic. VMs keep running. Requires the admin role.\n\n"
    "In a cluster of three hosts, one host sleeps, and wakes if another fails. The command sets\n"
    "the parameter reserve=standby for that, which also lets a larger cluster spare one more "
    "host.\n"
    "Restarts of protected VMs then wait for a boot, so if you have any, --yes needs that "
    "option.\n\n"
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
             "  skein power enable --yes --copy-disks --param reserve=standby\n"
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
    e.voters_now = (int)json_array_size(json_at(e.status, "voters"));
    e.has_protected_vms = is_any_vm_protected(cli);
    keep_connected_voter_awake(&e);
    propose_reserve(&e, &a);
    propose_issuer(&e);
    propose_copies(&e, &a);
    preview_tests(&e);
    choose_voters(&e, a.voters);
    if (e.voters > e.voters_now)
        return cli_usage(cli,
                         "the cluster has %d voters; to add more, use skein config set raft.wanted",
                         e.voters_now);
    enable_preview_estimate(&e, a.typed.texts, a.voters != NULL);
    e.replaced = power_replacements_list(e.model, json_at(e.night, "hosts"));
    _cleanup_json_ json_t *result = describe(&e, a.dry_run);
    json_object_set(result, "replaced_sleepers", e.replaced);
    json_object_set(result, "preferred_voters", e.preferred);
    if (e.disks != NULL)
        json_object_set(result, "local_disks", e.disks);
    json_put_text(result, "new_issuer", e.issuer.to);
    json_put_text(result, "sleeping_voter", e.forecast.voter);
    status = confirm_and_apply(&e, a.dry_run, result, err);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    return status;
}
