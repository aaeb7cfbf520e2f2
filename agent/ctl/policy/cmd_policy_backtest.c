/* skein policy backtest: what policies would have done over a recorded time. */
#include <libgen.h>
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/backtest.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/policy/load_files.h"
#include "agent/ctl/policy/policy_prompt.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define SAMPLES_MAX ((size_t)64 << 10) /* of a PlanetLab file; the real ones have about 1 KiB */

static void options_done(struct backtest_options *o)
{
    json_decref(o->params);
}

/* ---- reading the trace */

/* Reads the recorded snapshots into a trace. The caller frees *ret, even after a failure. */
static int read_recorded(const struct backtest_options *o, struct trace **ret, struct err *err)
{
    _cleanup_(load_files_done) struct load_files names = {0};
    int rc = load_files_list(o->trace, ".json", &names, err);
    for (size_t i = 0; i < names.n && rc == 0; i++) {
        _cleanup_(freep) char *text = NULL;
        size_t len;
        rc = file_read_text(names.items[i], SNAPSHOT_MAX, &text, &len, err);
        if (rc == 0)
            rc = trace_recorded_add(ret, text, len, names.items[i], &(int){0}, err);
    }
    return rc;
}

/* The day that the folder is named after, 20110303; else 2011-03-03, the first of the traces. */
static msec day_of(const char *dir)
{
    _cleanup_(freep) char *copy = xstrdup(dir);
    const char *name = basename(copy);
    char text[TIME_TEXT_SIZE] = "2011-03-03T00:00:00Z";
    msec start = 0;
    if (strlen(name) == 8 && strspn(name, "0123456789") == 8)
        snprintf(text, sizeof text, "%.4s-%.2s-%.2sT00:00:00Z", name, name + 4, name + 6);
    if (time_parse(text, &start, NULL) < 0)
        time_parse("2011-03-03T00:00:00Z", &start, NULL);
    return start;
}

/* *ret_unmoved: the day without moves, where it begins otherwise. */
static int read_planetlab(const struct backtest_options *o, struct trace **ret,
                          struct trace **ret_unmoved, struct err *err)
{
    _cleanup_(load_files_done) struct load_files names = {0};
    int rc = load_files_list(o->trace, "", &names, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) int(*percent)[PLANETLAB_SAMPLES] = xcalloc(names.n, sizeof *percent);
    size_t longer = 0;
    for (size_t i = 0; i < names.n && rc >= 0; i++) {
        _cleanup_(freep) char *text = NULL;
        size_t len;
        rc = file_read_text(names.items[i], SAMPLES_MAX, &text, &len, err);
        if (rc == 0)
            rc = planetlab_parse(text, len, names.items[i], percent[i], err);
        longer += rc > 0;
    }
    if (rc < 0)
        return rc;
    if (longer > 0)
        fprintf(stderr,
                "warning: only the first day (%d values) is replayed, but %zu of the files are "
                "longer; put each day into its own directory\n",
                PLANETLAB_SAMPLES, longer);
    const int(*all)[PLANETLAB_SAMPLES] = (const int(*)[PLANETLAB_SAMPLES])percent;
    int n = (int)names.n;
    msec day = day_of(o->trace);
    if (!o->cloudsim) {
        *ret = trace_planetlab(all, n, day, o->memory_counts);
        return 0;
    }
    rc = trace_cloudsim(all, n, day, CLOUDSIM_LEAST_WATTS, ret, err);
    return rc < 0 ? rc : trace_cloudsim(all, n, day, CLOUDSIM_FIRST_FIT, ret_unmoved, err);
}

static int read_csv(const struct cli *cli, const struct backtest_options *o, struct trace **ret,
                    json_t **ret_report, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    _cleanup_(import_done) struct import im = {0};
    size_t len;
    if (policy_read_snapshot(cli, o->snapshot, NULL, &snapshot, &len, err) < 0 ||
        import_init(&im, snapshot, len, err) < 0 ||
        load_files_import(&im, o->trace, &o->table, err) < 0)
        return -(int)err->code;
    return import_finish(&im, ret, ret_report, err) < 0 ? err_wrap(err, "%s", o->trace) : 0;
}

/* Only agents report votes and wake tests, so a snapshot without either comes from a survey. */
static int assume_installation(struct backtest *b, struct trace *t, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(model_freep) struct model *m = NULL;
    size_t len;
    JSON_EACH (host, json_at(t->base, "hosts"))
        if (json_path_is_true(host, "voter") || json_is_boolean(json_at(host, "power.can_wake")))
            return 0;
    if (canon_dump(t->base, &text, &len, err) < 0 || model_parse(text, len, &m, err) < 0)
        return -(int)err->code;
    const struct installation how = {.adds_bmcs = true,
                                     .reserve_sleeps = sleeping_reserve_is_requested(b->o->params)};
    estimate_assume_installed(t->base, m, &how);
    b->assumes_installation = true;
    return 0;
}

static int backtest(const struct cli *cli, struct backtest_options *o, struct err *err)
{
    _cleanup_json_ json_t *stored = NULL;
    _cleanup_json_ json_t *notes = json_array();
    _cleanup_(backtest_done) struct backtest b = {.o = o, .notes = o->list_notes ? notes : NULL};
    _cleanup_(trace_freep) struct trace *t = NULL, *unmoved = NULL;
    _cleanup_(replay_freep) struct replay *r = NULL, *idle = NULL;
    _cleanup_json_ json_t *report = NULL;
    int rc = 0;
    worker_keep_freed_memory();
    if (o->csv)
        rc = read_csv(cli, o, &t, &report, err);
    else
        rc = o->planetlab ? read_planetlab(o, &t, &unmoved, err) : read_recorded(o, &t, err);
    b.import = report;
    if (rc == 0)
        rc = stored_policies_list(t->base, &stored, err);
    o->stored = stored;
    if (rc == 0)
        rc = backtest_load(&b, err);
    if (rc == 0 && !o->planetlab)
        rc = assume_installation(&b, t, err);
    if (rc == 0)
        rc = replay_new(t, &r, err);
    if (rc == 0)
        rc = replay_new(unmoved != NULL ? unmoved : t, &idle, err);
    if (rc == 0)
        rc = backtest_run(&b, r, t->n_samples, err);
    while (rc == 0 && !replay_ended(idle))
        replay_advance(idle);
    return rc < 0 ? rc : backtest_report(&b, t, r, idle, err);
}

/* ---- arguments */

static int one_of(const struct cli *cli, const char *option, const char *text, const char *yes,
                  const char *no, bool *ret)
{
    *ret = text_is(text, yes);
    return *ret || text == NULL || strcmp(text, no) == 0
               ? 0
               : cli_usage(cli, "%s \"%.20s\" is not known; use %s or %s", option, text, no, yes);
}

struct backtest_args {
    struct backtest_options options;
    const char *format, *memory, *seed;
};

CLI_COMMAND(
    cmd_policy_backtest, struct backtest_args, a,
    (.name = "policy backtest", .formats = CLI_JSON, .max = INT_MAX),
    "usage: skein policy backtest POLICY... --trace DIR|FILE.csv [OPTION]...\n\n"
    "Replay recorded load with one or more policies in control, and compare the result with\n"
    "making no moves. The replay models migration time, power and CPU temperature.\n"
    "Several policies run together as in a cluster: guards apply, and a plan that only optimises\n"
    "gives way to a conflicting plan. Every plan counts as approved.\n\n"
    "  POLICY              A Lua file, or the name of a policy, with the recorded parameters\n",
    OPTION("--trace DIR", a.options.trace,
           "Read the load from DIR: snapshots named NAME.json (recorded), or one\n"
           "file of 288 percentages per VM (planetlab). A CSV file has the columns\n"
           "time, VM and load, or a time and one column per VM. DIR can also have\n"
           "a file VM.csv for each VM"),
    OPTION("--format FORMAT", a.format,
           "recorded (default), planetlab, or csv (default for FILE.csv)"),
    OPTION("--snapshot FILE", a.options.snapshot,
           "For csv: take the hosts and VMs from FILE (default: the running cluster)"),
    CSV_OPTIONS(a.options.table),
    OPTION("--memory MODE", a.memory,
           "For planetlab: ignore memory as the published model does (ignore, the\n"
           "default), or count it on hosts that are large enough (count)"),
    OPTION("--cloudsim", a.options.cloudsim,
           "For planetlab: measure as CloudSim 3.0.3 does, and compare with its\n"
           "LR-MMT heuristic"),
    OPTION("--seed N", a.seed, "Use this seed instead of the snapshot's"),
    OPTION("--param NAME=VALUE", a.options.typed_params,
           "Set a parameter in every policy that has it. Write POLICY.NAME=VALUE\n"
           "to set it in one policy"),
    OPTION("--moves", a.options.list_moves,
           "List every move, shutdown, start, standby and wake-up"),
    OPTION("--notes", a.options.list_notes,
           "List each value of c:note when it is new or has changed"),
    OPTION("--svg FILE", a.options.svg,
           "Write a chart of hosts in use, load, power and moves over time"),
    HELP_ENTRY("-o json", "Print the results as JSON"),
    EXAMPLES(
        "  skein policy backtest policies/night_consolidation.lua --trace recorded/2026-11-28\n"
        "  skein policy backtest balance thermal_relief --trace week --param balance.max_moves=10 "
        "--moves\n"
        "  skein policy backtest mine.lua --trace 20110303 --format planetlab --svg day.svg -o "
        "json\n"
        "  skein policy backtest policies/consolidation.lua --trace 20110303 --format planetlab "
        "--cloudsim\n"))
{
    _cleanup_(options_done) struct backtest_options o = a.options;
    int rc;
    o.csv = o.snapshot != NULL || load_files_are_tables(or_empty(o.trace));
    if (a.format != NULL)
        o.csv = text_is(a.format, "csv");
    o.planetlab = text_is(a.format, "planetlab");
    if (a.format != NULL && !o.csv && !o.planetlab && !text_is(a.format, "recorded"))
        return cli_usage(cli, "--format \"%.20s\" is not known; use csv, recorded or planetlab",
                         a.format);
    bool has_csv_options =
        o.snapshot != NULL || o.table.load_unit != NULL || load_files_has_column_options(&o.table);
    if (!o.csv && has_csv_options)
        return cli_usage(cli,
                         "--snapshot and the options for columns and units are for --format csv");
    if (load_files_prepare_options(&o.table, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if ((rc = one_of(cli, "--memory", a.memory, "count", "ignore", &o.memory_counts)) != 0 ||
        (rc = cli_seed(cli, a.seed, &o.has_seed, &o.seed)) != 0)
        return rc;
    for (size_t i = 0; o.typed_params[i] != NULL; i++)
        if ((rc = cli_param(cli, o.typed_params[i], &o.params)) != 0)
            return rc;
    if (cli->n_operands == 0)
        return cli_usage(cli, "name at least one policy");
    if (o.trace == NULL)
        return cli_usage(cli, "--trace is missing");
    if (o.cloudsim && a.format == NULL && !o.csv)
        o.planetlab = true;
    if (o.cloudsim && (!o.planetlab || o.memory_counts))
        return cli_usage(cli, "--cloudsim is for --format planetlab, and ignores memory");
    o.paths = cli->operands;
    o.n_paths = cli->n_operands;
    o.json = cli->format == CLI_JSON;
    return backtest(cli, &o, err) < 0 ? cli_failed(err) : 0;
}
