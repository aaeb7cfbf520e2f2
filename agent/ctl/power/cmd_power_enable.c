/* skein power enable: the voters, the wake tests and the policy, in one command. */
#include <math.h>

#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/common/storage_needs.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/power/commands.h"
#include "agent/ctl/power/enable_preview.h"
#include "agent/ctl/power/issuer.h"
#include "agent/ctl/power/replacements.h"
#include "agent/ctl/power/wake_tests.h"
#include "agent/ctl/setup/fleet.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define VOTERS_TIMEOUT_MS 180000
#define REPORTS_MS 8000 /* for each host to observe itself and report to the leader */

struct enable_args {
    struct sign_args sign;
    struct policy_params typed;
    const char *from, *to, *zone, *voters;
    bool copy_disks, dry_run, verbose;
};

static void enabling_done(struct enabling *e)
{
    json_decref(e->request);
    json_decref(e->proposal);
    json_decref(e->settings);
    json_decref(e->replaced);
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

/* Returns the exit status. *ret borrows its texts from e. */
static int read_params(const struct enabling *e, struct policy_params *ret)
{
    if (json_array_size(e->settings) > CLI_MANY_MAX)
        return cli_usage(e->steps.cli, "too many parameters");
    JSON_EACH_AT (i, setting, e->settings)
        ret->texts[i] = json_string_value(setting);
    return policy_params_take(e->steps.cli, ret);
}

/* Checks the parameters, on which the proposal depends. Returns the exit status. */
static int prepare_policy(struct enabling *e, const struct enable_args *a, struct err *err)
{
    _cleanup_json_ json_t *record = NULL;
    _cleanup_(policy_params_done) struct policy_params params = {0};
    _cleanup_(policy_version_done) struct policy_version version = {0};
    if (order_limits_record(e->steps.cli, POWER_POLICY, &record, err) < 0)
        return cli_failed(err);
    for (const char *const *text = a->typed.texts; *text != NULL; text++)
        json_array_append_new(e->settings, json_string(*text));
    add_setting(e, "from", a->from);
    add_setting(e, "to", a->to);
    add_setting(e, "zone", a->zone);
    if (read_params(e, &params) != 0)
        return 2;
    if (order_limits_version(record, POWER_POLICY, &params, &version, err) < 0)
        return cli_failed(err);
    json_object_set(e->request, "params", params.all);
    return 0;
}

/* ---- the leader's proposal ---- */

/* Directly after skein bmc add, the hosts have not reported their BMCs yet. */
static int fetch_model(struct wait_loop *loop, struct err *err _unused_)
{
    struct enabling *e = loop->arg;
    model_free(e->model);
    e->model = standby_fetch_cluster_snapshot(e->steps.cli);
    return e->model != NULL && !installed_lacks_drivers(e->model) ? WAIT_DONE : WAIT_PENDING;
}

static int post_request(const struct enabling *e, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *body = json_dumps(e->request, JSON_COMPACT);
    return wait_call((struct wait_loop){0}, e->steps.cli, "/v1/power/preview", body, ret, err);
}

static int fetch_proposal(struct enabling *e, const struct enable_args *a, struct err *err)
{
    const struct cli *cli = e->steps.cli;
    wait_run(&(struct wait_loop){.arg = e, .limit = REPORTS_MS}, fetch_model, &(struct err){0});
    if (e->model == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the leader has sent no snapshot; try: skein status");

    _cleanup_(freep) char *local_zone = estimate_find_local_zone();
    _cleanup_json_ json_t *reachable = fleet_list_ssh_hosts(power_issuer_get_directory(cli));
    json_put_text(e->request, "default_zone", local_zone);
    json_put_flag(e->request, "copy_disks", a->copy_disks);
    json_object_set_new(e->request, "connected_to", wake_tests_find_connected_host(cli));
    JSON_EACH_MEMBER (host, target, reachable)
        json_array_append_new(json_put_array(e->request, "ssh_hosts"), json_string(host));
    if (a->voters != NULL)
        json_object_set_new(e->request, "voters", json_integer(a->voters[0] - '0'));
    if (post_request(e, &e->proposal, err) < 0)
        return -(int)err->code;

    JSON_EACH_MEMBER (name, value, json_at(e->proposal, "added_params"))
        add_setting(e, name, json_string_value(value));
    e->steps.copies_disks = json_path_is_true(e->proposal, "copies_disks");
    e->steps.needs_approver = json_path_is_true(e->proposal, "needs_approver");
    return 0;
}

/* ---- the changes ---- */

static int count_voters(const struct enabling *e)
{
    return (int)json_integer_at_path(e->proposal, "voters");
}

static bool changes_voters(const struct enabling *e)
{
    return count_voters(e) != json_integer_at_path(e->proposal, "voters_before") ||
           json_array_size(json_at(e->proposal, "preferred_voters")) > 0;
}

static bool are_voters_ready(const struct enabling *e)
{
    _cleanup_json_ json_t *status = fetch_optional(e->steps.cli, "/v1/status");
    JSON_EACH (voter, json_at(status, "voters")) {
        if (!json_path_is_true(voter, "up") && !json_path_is_true(voter, "standby"))
            return false;
        if (json_list_contains(json_at(e->proposal, "without_vote"), text_of(voter, "host")))
            return false;
    }
    return json_array_size(json_at(status, "voters")) == (size_t)count_voters(e) &&
           text_at(status, "planner.host") != NULL;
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
                           count_voters(w->enabling));
    return loop->elapsed - w->unready_at >= REPORTS_MS ? WAIT_DONE : WAIT_PENDING;
}

/* One signature covers the rule for local disks, the voters, the estimate and the policy. The
 * policy puts no host into standby before its wake test, so the tests can follow. */
static int switch_on(const struct enabling *e, struct err *err)
{
    _cleanup_(policy_params_done) struct policy_params params = {0};
    _cleanup_json_ json_t *steps = json_array(), *values = json_object();
    if (read_params(e, &params) != 0)
        return err_set(err, ERR_INVALID, "the policy's parameters are not valid");
    json_object_update(values, json_at(e->proposal, "settings_command.values"));
    /* The morning summary compares each night with the estimate. */
    double kwh = json_number_value(json_at(e->night, "kwh"));
    if (kwh > 0 && !json_path_is_true(e->proposal, "lacks_bmcs"))
        json_object_set_new(values, ENERGY_ESTIMATE_KEY, json_sprintf("%.2f", kwh));
    batch_add_values(steps, values);
    storage_warn_if_copies_are_allowed(values);

    struct sign_args sign = e->steps.sign;
    sign.yes = true;
    steps_print(&e->steps, "==> Making " POWER_POLICY " automatic\n");
    return policy_automate_in_batch(e->steps.cli, &sign, POWER_POLICY, &params, steps, err);
}

static int test_hosts(const struct enabling *e, json_t *result, struct err *err)
{
    _cleanup_json_ json_t *renewed = NULL;
    if (changes_voters(e)) {
        steps_print(&e->steps, "==> Changing to %d voters\n", count_voters(e));
        struct voters_watch watch = {.enabling = e};
        if (wait_run(&(struct wait_loop){.arg = &watch}, watch_voters, err) < 0)
            return -(int)err->code;
        /* Among equal hosts, the leader may have kept other voters than the proposal has. */
        if (text_at(e->proposal, "sleeping_voter") != NULL && post_request(e, &renewed, err) < 0)
            return -(int)err->code;
    }
    const char *voter = text_at(renewed != NULL ? renewed : e->proposal, "sleeping_voter");
    return wake_tests_run(&e->steps, voter, result, err);
}

static int apply(const struct enabling *e, json_t *result, struct err *err)
{
    steps_print(&e->steps, "\n");
    if (cluster_is_upgrading(e->steps.cli))
        return err_set(err, ERR_CONFLICT, "finish the cluster's upgrade first; try: skein status");
    if (text_at(e->proposal, "obstacle") != NULL)
        return err_set(err, ERR_CONFLICT, "%s", text_at(e->proposal, "obstacle"));
    _cleanup_json_ json_t *sleepers = json_array();
    JSON_EACH_MEMBER (sleeper, preferred, e->replaced)
        json_array_append_new(sleepers, json_string(sleeper));
    if (steps_wake(&e->steps, sleepers, err) < 0)
        return -(int)err->code;
    if (power_issuer_hand_over(&e->steps, text_at(e->proposal, "issuer"),
                               text_at(e->proposal, "new_issuer"), err) < 0)
        return -(int)err->code;
    if (switch_on(e, err) < 0)
        return -(int)err->code;
    json_put_flag(result, "enabled", true);
    if (test_hosts(e, result, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *failed = json_join(json_at(result, "failed"), ", ");
    bool has_tested_host = json_array_size(json_at(result, "passed")) > 0 ||
                           json_path_is_true(e->proposal, "has_tested_host");
    _cleanup_json_ json_t *renewed = NULL; /* Skein itself may have repeated a test meanwhile */
    if (!has_tested_host && post_request(e, &renewed, err) < 0)
        return -(int)err->code;
    if (!has_tested_host && !json_path_is_true(renewed, "has_tested_host"))
        return err_set(
            err, ERR_CONFLICT,
            "no host has passed its wake test, so all stay awake; try: skein power status");
    steps_print(&e->steps, "\nPower saving is on. To follow it, run: skein power status\n");
    if (failed[0] != '\0')
        return err_set(err, ERR_CONFLICT,
                       "these hosts have not passed their wake test, and stay awake: %s", failed);
    return 0;
}

static json_t *describe(const struct enabling *e, bool dry_run)
{
    static const char *const proposed[] = {"voters_before",     "voters",       "preferred_voters",
                                           "sleeping_voter",    "new_issuer",   "params",
                                           "local_disks",       "pinned_hosts", "standby_hosts",
                                           "standby_hosts_now", "wake_tests",   "test_migrations",
                                           "test_seconds"};
    json_t *year_kwh = e->week != NULL ? json_real(round(estimate_yearly_kwh(e->week))) : NULL;
    json_t *result =
        json_pack("{s:o?, s:b, s:b, s:I, s:b, s:O?, s:O, s:[], s:[]}", "year_kwh", year_kwh,
                  "dry_run", dry_run, "enabled", false, "saving_watts",
                  (json_int_t)json_integer_at_path(e->night, "watts"), "watts_assumed",
                  json_path_is_true(e->night, "assumed"), "night_kwh", json_at(e->night, "kwh"),
                  "replaced_sleepers", e->replaced, "passed", "failed");
    JSON_COPY_MEMBERS(result, e->proposal, proposed);
    return result;
}

/* Returns the exit status. */
static int confirm_and_apply(const struct enabling *e, bool dry_run, json_t *result,
                             struct err *err)
{
    if (json_at(e->proposal, "no_saving") != NULL)
        return enable_preview_explain_no_saving(e);
    enable_preview_print_estimate(e);
    enable_preview_print_changes(e);

    const char *missing = text_at(e->proposal, "consent_options");
    if (dry_run && missing != NULL)
        steps_print(&e->steps, "To run the command with --yes, add %s.\n", missing);
    if (dry_run)
        return 0;
    if (e->steps.sign.yes && missing != NULL) {
        err_set(err, ERR_DENIED, "--yes alone does not allow all of these changes; add %s",
                missing);
        return cli_failed(err);
    }
    int status = sign_prompt_for_confirmation(e->steps.cli, &e->steps.sign,
                                              text_of(e->proposal, "question"));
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
    "It then makes the policy night_consolidation automatic, and tests that each spare host\n"
    "powers off and returns. VMs keep running. Requires the admin role.\n\n"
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
    OPTION("--verbose", a.verbose, "show each plan and migration"), KEY_OPTIONS(a.sign),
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
        .steps = {.cli = cli, .sign = a.sign, .verbose = a.verbose},
        .request = json_object(),
        .settings = json_array()};
    if ((status = prepare_policy(&e, &a, err)) != 0)
        return status;
    if (fetch_proposal(&e, &a, err) < 0)
        return err->code == ERR_INVALID ? cli_usage(cli, "%s", err->msg) : cli_failed(err);
    enable_preview_estimate(&e, a.typed.texts);
    e.replaced = power_replacements_list(e.model, json_at(e.night, "hosts"));
    _cleanup_json_ json_t *result = describe(&e, a.dry_run);
    status = confirm_and_apply(&e, a.dry_run, result, err);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    return status;
}
