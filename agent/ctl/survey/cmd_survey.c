/* skein survey: a fleet looked at, with advice, and nothing installed or changed. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/hosts_file.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/common/recorded.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/survey/history.h"
#include "agent/ctl/survey/survey_hosts.h"
#include "agent/ctl/survey/survey_page.h"
#include "agent/ctl/survey/survey_policy.h"
#include "agent/ctl/survey/survey_storage.h"
#include "agent/ctl/survey/survey_text.h"
#include "agent/survey/collect.h"
#include "planner/core/advice.h"
#include "planner/core/common_cpu.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define HOSTS_MAX 1000
#define TIMEOUT_MAX 600 /* seconds */
#define EVERY_MAX 86400

struct options {
    const char *snapshot, *policy, *page, *save, *hosts, *inventory, *limit, *every, *to;
    const char *timeout_text;
    int timeout;
    struct survey_hosts of;
    struct history_args past;
    const struct history_options *history;
};

/* ---- a fleet ---- */

static void show_progress(size_t done, size_t of)
{
    fprintf(stderr, "\r%zu of %zu hosts%s", done, of, done == of ? "\r\033[K" : "");
    fflush(stderr);
}

static void show_stage(const char *stage)
{
    if (isatty(STDERR_FILENO))
        fprintf(stderr, "\r\033[K%s", stage);
}

static void show_assessed(size_t done, size_t of)
{
    _cleanup_(freep) char *stage =
        xasprintf("Simulating host failures and drains: host %zu of %zu", done + 1, of);
    show_stage(stage);
}

static int none_answered(const json_t *silent, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    size_t n = json_array_size(silent), shown = MIN(n, (size_t)3);
    buf_adds(&text, "no host answered");
    for (size_t i = 0; i < shown; i++)
        buf_addf(&text, "; %.64s: %.160s", text_or(json_array_get(silent, i), "host", "?"),
                 text_or(json_array_get(silent, i), "why", "?"));
    if (n > shown)
        buf_addf(&text, "; and %zu more", n - shown);
    return err_set(err, ERR_UNAVAILABLE, "%s; if the hosts are slow, raise --timeout", text.data);
}

static int look(const struct options *o, char **ret, size_t *ret_len, json_t **ret_silent,
                struct err *err)
{
    const struct collect how = {.hosts = o->of.words,
                                .names = o->of.names,
                                .n = o->of.n,
                                .patience = (msec)o->timeout * 1000,
                                .progress = isatty(STDERR_FILENO) ? show_progress : NULL};
    _cleanup_json_ json_t *snapshot = NULL;
    int rc = collect_fleet(&how, &snapshot, ret_silent, err);
    if (rc < 0)
        return rc;
    text_tidy_json(ret_silent);
    if (json_array_size(json_object_get(snapshot, "hosts")) == 0)
        return none_answered(*ret_silent, err);
    return canon_dump(snapshot, ret, ret_len, err);
}

/* ---- what to say of it ---- */

static int write_page(const char *path, const struct survey *s, struct err *err)
{
    FILE *f = output_open(path);
    if (f != NULL)
        survey_page(f, s);
    return output_close(f, path, err);
}

static void print_silent(FILE *to, const json_t *silent)
{
    JSON_EACH (one, silent)
        fprintf(to, "Not seen: %s (%s).\n", text_or(one, "host", "?"), text_or(one, "why", "?"));
}

/* For the command that would install. */
static char *hosts_as_typed(const struct cli *cli, const struct options *o)
{
    _cleanup_(buf_done) struct buf all = {0};
    const char *const named[][2] = {
        {"--inventory", o->inventory}, {"--hosts", o->hosts}, {"--limit", o->limit}};
    for (size_t i = 0; i < ARRAY_SIZE(named); i++)
        for (size_t k = 0; k < 2 && named[i][1] != NULL; k++)
            shell_append_quoted_printf(&all, " %s", named[i][k]);
    for (int i = 0; i < cli->n_operands; i++)
        shell_append_quoted_printf(&all, " %s", cli->operands[i]);
    if (all.len == 0)
        return xstrdup("HOST...");
    text_tidy(all.data);
    return xstrdup(all.data + 1);
}

static int evaluate_all(const struct options *o, const struct history_options *saving,
                        const struct survey_input *in, json_t **ret, struct err *err)
{
    const struct advice_hooks hooks = {.plan = survey_make_drain_plan, .progress = show_assessed};
    _cleanup_json_ json_t *advice = NULL, *balance = NULL, *night = NULL, *own = NULL,
                          *history = NULL;
    int rc;
    if (in->model->taken_at == QUANTITY_UNKNOWN) /* the policies need a date */
        in->model->taken_at = (msec)time(NULL) * 1000;
    show_stage("Simulating host failures and drains");
    if ((rc = advice_make(in->model, &hooks, &advice, err)) < 0)
        return rc;
    show_stage("Evaluating the policy balance");
    if ((rc = survey_balance(in, &balance, err)) < 0)
        return rc;
    show_stage("Estimating the saving");
    if ((rc = survey_night(in, &saving->installation, &saving->request, &night, err)) < 0)
        return rc;
    show_stage("Evaluating your policy");
    if (o->policy != NULL && (rc = survey_policy(o->policy, in, &own, err)) < 0)
        return rc;
    if (history_is_requested(&o->past) &&
        history_replay(saving, in, json_at(advice, "stuck"), &history, err) < 0)
        return -(int)err->code;
    json_object_update_new(advice, json_pack("{s:O, s:O, s:O*, s:O*}", "balance", balance, "night",
                                             night, "policy", own, "history", history));
    *ret = TAKE_PTR(advice);
    return 0;
}

static int make_advice(const struct options *o, const struct survey_input *given, json_t **ret,
                       struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(model_freep) struct model *assumed = NULL;
    size_t len = 0;
    struct history_options saving = *o->history;
    /* skein power enable offers to copy local disks, without which their hosts save nothing. */
    saving.installation.copies_disks = survey_lacks_local_disk_setting(given->model);
    if (survey_add_missing_storage_settings(given, &text, &len, err) < 0 ||
        (text != NULL && model_parse(text, len, &assumed, err) < 0) ||
        evaluate_all(o, &saving, text != NULL ? &(struct survey_input){text, len, assumed} : given,
                     ret, err) < 0)
        return -(int)err->code;
    json_object_set_new(*ret, "storage",
                        survey_summarize_storage_setting_needs(given->model, *ret));
    json_object_update_new(
        *ret, json_pack("{s:o*}", "common_cpu", common_cpu_recommend_baseline_model(given->model)));
    return 0;
}

static void print_history(const json_t *history)
{
    if (history == NULL) {
        puts(SURVEY_ONE_MOMENT);
        return;
    }
    _cleanup_json_ json_t *lines = json_pack("[s]", "");
    json_array_extend(lines, json_at(history, "import.notes"));
    history_say_power(history, lines);
    json_array_append_new(lines, json_string(""));
    history_say_verdict(history, lines);
    history_say_other_reserve(history, lines);
    history_say_effects(history, lines);
    history_say_limit(history, lines);
    JSON_EACH (line, lines)
        puts(json_string_value(line));
}

static int advise(const struct cli *cli, const struct options *o, const char *text, size_t len,
                  const json_t *silent, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_json_ json_t *advice = NULL, *sentences = NULL;
    _cleanup_json_ json_t *uris = survey_hosts_uris(&o->of);
    _cleanup_(freep) char *hosts = hosts_as_typed(cli, o);
    show_stage("Reading the snapshot");
    int rc = model_parse(text, len, &m, err);
    if (rc == 0)
        rc = make_advice(o, &(struct survey_input){text, len, m}, &advice, err);
    show_stage("");
    if (rc < 0)
        return rc;
    if (cli->format == CLI_ADVICE)
        cli_print_json(advice);
    text_tidy_json(&advice);
    text_tidy_json(&uris);
    sentences = survey_sentences(advice);
    if (cli->format == CLI_TABLE) {
        JSON_EACH (one, sentences)
            puts(json_string_value(one));
        if (o->snapshot == NULL)
            puts(SURVEY_UNSEEN);
        print_history(json_object_get(advice, "history"));
    }
    const struct survey s = {.model = m,
                             .advice = advice,
                             .sentences = sentences,
                             .silent = silent,
                             .uris = uris,
                             .hosts = hosts};
    return o->page != NULL ? write_page(o->page, &s, err) : 0;
}

static int survey(const struct cli *cli, const struct options *o, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *silent = NULL;
    size_t len;
    int rc = o->snapshot != NULL ? file_read_text(o->snapshot, SNAPSHOT_MAX, &text, &len, err)
                                 : look(o, &text, &len, &silent, err);
    if (rc == 0 && o->save != NULL)
        rc = output_write(o->save, text, len, err);
    if (rc == 0 && cli->format == CLI_JSON)
        fwrite(text, 1, len, stdout);
    if (rc == 0 && (cli->format != CLI_JSON || o->page != NULL))
        rc = advise(cli, o, text, len, silent, err);
    if (rc == 0)
        print_silent(cli->format == CLI_TABLE ? stdout : stderr, silent);
    if (rc == 0 && cli->format == CLI_TABLE && o->page == NULL)
        puts("For details on each host and the command for each move, add --page fleet.html");
    return rc;
}

/* ---- again and again ---- */

static int record_once(const struct options *o, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_json_ json_t *silent = NULL;
    char name[RECORDED_NAME_SIZE];
    size_t len;
    recorded_name((msec)time(NULL) * 1000, name);
    _cleanup_(freep) char *path = xasprintf("%s/%s", o->to, name);
    if (look(o, &text, &len, &silent, err) < 0) { /* the next time, perhaps */
        fprintf(stderr, "%s\n", err->msg);
        return 0;
    }
    print_silent(stderr, silent);
    int rc = file_write(path, text, len, FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
    if (rc == 0 && puts(path) >= 0)
        fflush(stdout);
    return rc;
}

/* Until it is interrupted. */
static int record(const struct options *o, int64_t every, struct err *err)
{
    int rc = file_make_directory(o->to, 0755, err);
    for (time_t next = time(NULL); rc == 0; next = MAX(next + every, time(NULL))) {
        while (time(NULL) < next)
            sleep((unsigned)(next - time(NULL)));
        rc = record_once(o, err);
    }
    return rc;
}

/* ---- the command ---- */

static int choose_hosts(const struct cli *cli, struct options *o, struct err *err)
{
    _cleanup_(inventory_done) struct inventory listed = {0};
    for (int i = 0; i < cli->n_operands; i++)
        survey_hosts_add(&o->of, cli->operands[i]);
    if (o->hosts == NULL && o->inventory == NULL)
        return 0;
    int rc = hosts_file_read(o->hosts, o->inventory, o->limit, &listed, err);
    return rc < 0 ? rc : survey_hosts_add_all(&o->of, &listed, err);
}

/* 0, or 2: said. */
static int check_usage(const struct cli *cli, const struct options *o)
{
    bool hosts = cli->n_operands > 0 || o->hosts != NULL || o->inventory != NULL;
    if (o->snapshot == NULL && !hosts)
        return cli_usage(cli, "name at least one host, or give --snapshot");
    if (o->snapshot != NULL && hosts)
        return cli_usage(cli, "give either hosts or a --snapshot");
    if (o->limit != NULL && o->inventory == NULL)
        return cli_usage(cli, "--limit requires --inventory");
    if ((o->every == NULL) != (o->to == NULL) || (o->every != NULL && !hosts))
        return cli_usage(cli, "--every and --to must be given together, with at least one host");
    if (o->every != NULL && (o->page != NULL || o->save != NULL || o->policy != NULL))
        return cli_usage(cli, "--every cannot be combined with --page, --save or --policy");
    if (history_is_requested(&o->past) && o->every != NULL)
        return cli_usage(cli, "--every cannot be combined with --prometheus or --trace");
    if (history_is_requested(&o->past) && cli->format == CLI_JSON && o->page == NULL)
        return cli_usage(
            cli, "-o json prints only the snapshot; to get the saving as JSON, use -o advice");
    if (o->policy != NULL && cli->format == CLI_JSON && o->page == NULL)
        return cli_usage(cli, "-o json prints only the snapshot; to get the result of --policy as "
                              "JSON, use -o advice");
    return 0;
}

CLI_COMMAND(
    cmd_survey, struct options, o,
    (.name = "survey", .formats = CLI_JSON | CLI_ADVICE, .max = HOSTS_MAX),
    "usage: skein survey [OPTION]... HOST...\n"
    "       skein survey [OPTION]... --hosts FILE | --inventory FILE [--limit GROUP]\n"
    "       skein survey --every TIME --to DIR HOST...\n"
    "       skein survey --snapshot FILE [--page FILE] [-o FORMAT]\n\n"
    "Inspect hosts over ssh and a read-only libvirt connection. Nothing is installed or changed.\n"
    "Report load and temperature, whether the fleet survives a host failure, which VMs cannot "
    "move\n"
    "and why, and how long a drain takes. Show the moves that the shipped policy balance would "
    "make,\n"
    "and the energy that skein power enable would save. With --prometheus or --trace, replay the\n"
    "fleet's own history to find that saving.\n\n"
    "  HOST                hv1, anna@hv1:2222, or a libvirt URI; your ssh configuration applies\n",
    OPTION("--hosts FILE", o.hosts,
           "Read hosts from FILE, one or more per line: [user@]host[:port]"),
    OPTION("-i, --inventory FILE", o.inventory,
           "Read hosts from an Ansible inventory (INI or YAML)"),
    OPTION("--limit GROUP", o.limit, "Use only these groups and hosts of the inventory"),
    OPTION("--timeout SECONDS", o.timeout_text, "Wait this long for each host (default: 10)"),
    OPTION("--policy FILE", o.policy, "Also show what this policy would do"),
    OPTION("--page FILE", o.page, "Also write the full report as one HTML page"),
    OPTION("--save FILE", o.save, "Also save the snapshot"),
    OPTION("--every TIME", o.every,
           "Take a snapshot at this interval, such as 5m, until interrupted"),
    OPTION("--to DIR", o.to, "With --every: save the snapshots in DIR, for skein policy backtest"),
    OPTION("--snapshot FILE", o.snapshot,
           "Survey this snapshot instead of hosts; - is standard input"),
    OPTION("--prometheus URL", o.past.access.url,
           "Replay the load that this server has from a libvirt exporter"),
    OPTION("--since TIME", o.past.since,
           "Start the replay this long ago, or at this date (default: 30d)"),
    OPTION("--until TIME", o.past.until,
           "End the replay this long ago, or at this date (default: now)"),
    OPTION("--step TIME", o.past.step, "Average the load over this interval (default: 5m)"),
    OPTION("--match LABELS", o.past.load.match,
           "Read only the libvirt series with these labels, such as dc=\"a\""),
    OPTION("--query PROMQL", o.past.load.cpu_query,
           "Use this query for each VM's CPU load, by default in cores"),
    OPTION("--memory-query PROMQL", o.past.load.memory_query,
           "Use this query for each VM's memory use, in bytes"),
    OPTION("--power-query PROMQL", o.past.load.power_query,
           "Use this query for each host's power, in watts"),
    OPTION("--prometheus-user NAME", o.past.access.user, "Log in as this user"),
    OPTION("--prometheus-password-file FILE", o.past.access.password_file,
           "Read the user's password from FILE"),
    OPTION("--prometheus-token-file FILE", o.past.access.token_file,
           "Log in with the bearer token in FILE"),
    OPTION("--prometheus-header HEADER", o.past.access.headers,
           "Send this HTTP header; may be repeated"),
    OPTION("--prometheus-ca FILE", o.past.access.ca, "Trust this CA certificate"),
    OPTION("--prometheus-cert FILE", o.past.access.cert, "Log in with this client certificate"),
    OPTION("--prometheus-key FILE", o.past.access.key, "Read the certificate's key from FILE"),
    OPTION("--trace PATH", o.past.trace,
           "Replay the load in a CSV file, or in a directory of them"),
    CSV_OPTIONS(o.past.csv),
    OPTION("--price PRICE", o.past.price, "The price of one kWh (default: \"0.25 EUR\")"),
    OPTION("--zone ZONE", o.past.zone, "The time zone of the night (default: this machine's)"),
    OPTION("--voters N", o.past.voters,
           "Assume 3, 5 or 7 voters (default: as many as in the snapshot, or else 3)"),
    OPTION("--standby-watts N", o.past.standby_watts,
           "The power of a host in standby (default: 5)"),
    OPTION("--replay POLICY", o.past.policies,
           "Estimate with this policy; may be repeated\n"
           "(default: night_consolidation and balance)"),
    OPTION("--param NAME=VALUE", o.past.params,
           "Set a parameter of those policies, such as from=20:00"),
    HELP_ENTRY("-o json", "Print the snapshot, which all offline commands accept"),
    HELP_ENTRY("-o advice", "Print the report as JSON"),
    EXAMPLES(
        "  skein survey hv1 hv2 hv3 --page fleet.html\n"
        "  skein survey hv1 hv2 hv3 hv4 --prometheus http://prometheus:9090 --page saving.html\n"
        "  skein survey --snapshot fleet.json --trace load.csv --price \"0.30 EUR\"\n"
        "  skein survey --inventory /etc/ansible/hosts --limit hypervisors --save fleet.json\n"
        "  skein survey --snapshot fleet.json -o advice\n"
        "  skein survey --snapshot fleet.json --policy spread_ha\n"
        "  skein survey hv1 hv2 -o json | skein policy eval --snapshot - policies/balance.lua\n"
        "  skein survey --every 5m --to week hv1 hv2 hv3\n"))
{
    _cleanup_(freep) char *url = prometheus_hide_password(o.past.access.url);
    o.past.access.url = url;
    o.timeout = 10;
    int rc = cli_quantity(cli, "--timeout", o.timeout_text, UNIT_SECONDS, TIMEOUT_MAX, &o.timeout);
    if (rc != 0 || (rc = check_usage(cli, &o)) != 0)
        return rc;
    _cleanup_(history_options_done) struct history_options history = {0};
    if ((rc = history_read_options(cli, &o.past, &history)) != 0)
        return rc;
    o.history = &history;
    int64_t every = 0;
    rc = o.every != NULL ? duration_parse("--every", o.every, EVERY_MAX, &every, err) : 0;
    if (rc == 0)
        rc = choose_hosts(cli, &o, err);
    if (rc == 0)
        rc = every > 0 ? record(&o, every, err) : survey(cli, &o, err);
    survey_hosts_done(&o.of);
    return rc < 0 ? cli_failed(err) : 0;
}
