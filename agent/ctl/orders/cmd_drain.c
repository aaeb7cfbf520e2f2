/* skein drain: a signed order to empty hosts, what stands in its way, and how far it is. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/drain_schedule.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/orders/host_order.h"
#include "agent/ctl/orders/site_drain.h"
#include "agent/ctl/plan/plan_series.h"
#include "agent/ctl/plan/wait.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/failure_domain.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define DEADLINE_MAX_S (30 * 86400)
#define CONCURRENCY_MAX 1000
#define FIRST_PLAN_MS 45000 /* how long a drain without --wait waits for its first plan */

struct drain_args {
    struct sign_args sign;
    struct wait_args wait;
    const char *domain, *concurrency, *deadline, *at, *windows;
    json_t *schedule; /* borrowed; NULL: the drain starts now */
    struct drain_fallbacks fallbacks;
    struct site_drain_args site;
    bool follow, list, include_shut_off, deletes_copies;
    int n_concurrency, deadline_s;
};

static int check_args(const struct cli *cli, struct drain_args *a)
{
    if (a->sign.dry_run + a->follow + a->list > 1)
        return cli_usage(cli, "specify only one of --dry-run, --follow and --list");
    if (a->include_shut_off && (a->follow || a->list))
        return cli_usage(cli, "--include-shut-off cannot be used with --follow or --list");
    if (a->list)
        return a->domain == NULL && cli->n_operands == 0
                   ? 0
                   : cli_usage(cli, "--list cannot be used with hosts or --domain");
    if ((a->domain != NULL) == (cli->n_operands > 0))
        return cli_usage(cli, "specify either hosts or --domain");
    if (cli_number(cli, "--concurrency", a->concurrency, CONCURRENCY_MAX, &a->n_concurrency) != 0 ||
        cli_quantity(cli, "--deadline", a->deadline, UNIT_SECONDS, DEADLINE_MAX_S,
                     &a->deadline_s) != 0)
        return 2;
    return drain_fallbacks_check(cli, &a->fallbacks);
}

/* The names are borrowed from *ret_doc or from the command line; the array is the caller's. */
static int find_hosts(const struct cli *cli, const struct drain_args *a, json_t **ret_doc,
                      struct drain_hosts *ret, struct err *err)
{
    ret->names = xcalloc(HOST_ORDER_MAX, sizeof *ret->names);
    for (int k = 0; k < cli->n_operands; k++)
        if (!drain_names(ret, cli->operands[k]))
            ret->names[ret->n++] = cli->operands[k];
    if (a->domain == NULL)
        return 0;
    int rc = cli_call(cli, "/v1/hosts", NULL, ret_doc, err);
    if (rc < 0)
        return rc;
    JSON_EACH (host, json_object_get(*ret_doc, "hosts")) {
        const char *name = text_at(host, "name");
        if (name == NULL ||
            !failure_domain_is_within(text_or(host, "failure_domain", ""), a->domain))
            continue;
        if (ret->n == HOST_ORDER_MAX)
            return err_set(
                err, ERR_LIMIT,
                "more than %d hosts are in the failure domain %.64s; list the hosts by name",
                HOST_ORDER_MAX, a->domain);
        ret->names[ret->n++] = name;
    }
    if (ret->n == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no host is in the failure domain \"%.64s\"; try: skein host list -o wide",
                       a->domain);
    return 0;
}

static json_t *command_of(const struct drain_args *a, const struct drain_hosts *hosts)
{
    json_t *o = host_order("drain", (char *const *)(uintptr_t)hosts->names, hosts->n);
    if (o != NULL && a->n_concurrency > 0)
        json_object_set_new(o, "concurrency", json_integer(a->n_concurrency));
    if (o != NULL && a->deadline_s > 0)
        json_object_set_new(o, "deadline_seconds", json_integer(a->deadline_s));
    if (o != NULL && a->fallbacks.all != NULL)
        json_object_set_new(o, "fallback", json_string(a->fallbacks.all));
    if (o != NULL && json_array_size(a->fallbacks.vms) > 0)
        json_object_set(o, "fallbacks", a->fallbacks.vms);
    if (o != NULL && a->deletes_copies)
        json_object_set_new(o, "delete_copies", json_true());
    return o;
}

/* Returns the hosts' records in /v1/maintenance as a new list, or NULL. */
static json_t *fetch_records(const struct cli *cli, const struct drain_hosts *hosts, bool waits)
{
    _cleanup_json_ json_t *doc = NULL;
    /* A drained leader hands over at about this time. */
    const struct wait_loop loop = {.outage = waits ? WAIT_OUTAGE_MS : 1};
    wait_call(loop, cli, "/v1/maintenance", NULL, &doc, &(struct err){0});
    json_t *records = doc != NULL ? json_array() : NULL;
    JSON_EACH (record, json_object_get(doc, "hosts"))
        if (drain_names(hosts, text_at(record, "host")))
            json_array_append(records, record);
    return records;
}

/* Lists the shut-off VMs that stay, unless the preview has listed them. */
static void print_shut_off(FILE *to, const json_t *records, const json_t *preview)
{
    _cleanup_json_ json_t *all = shut_off_of_records(records), *unlisted = json_array();
    JSON_EACH (vm, all)
        if (json_find_object_by_string(json_at(preview, "shut_off"), "uuid", text_of(vm, "uuid")) ==
            NULL)
            json_array_append(unlisted, vm);
    shut_off_print(to, unlisted);
}

static void print_success(const struct progress_watch *watch, const json_t *records)
{
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(records);
    if (progress_has_code(watch->progress, "assumed")) {
        _cleanup_(freep) char *line = progress_describe(watch->progress);
        fprintf(watch->to, "%s\n", line);
    }
    JSON_EACH (record, shown) {
        if (!progress_has_code(json_at(record, "progress"), "skipped"))
            continue;
        JSON_EACH (vm, json_at(record, "vms"))
            fprintf(watch->to, "%s was skipped, and stays on %s\n", text_of(vm, "vm"),
                    text_of(record, "host"));
    }
    for (size_t i = 0; i < watch->n_hosts; i++)
        fprintf(watch->to, "%s%s", i > 0 ? ", " : "", watch->hosts[i]);
    fprintf(watch->to, " %s drained\n", watch->n_hosts == 1 ? "is" : "are");
}

/* The caller frees the text. */
static char *describe_continuation(const struct progress_watch *watch)
{
    struct buf text = {0};
    buf_adds(&text, "the drain continues; try: skein drain --follow");
    for (size_t i = 0; i < watch->n_hosts; i++)
        buf_addf(&text, " %s", SHELL("%s", watch->hosts[i]));
    return buf_take(&text);
}

/* preview is NULL for a drain that this command has not started. */
static int follow(const struct drain_args *a, struct progress_watch *watch,
                  struct self_approval *approval, const json_t *preview, struct err *err)
{
    const struct cli *cli = watch->cli;
    const struct drain_hosts hosts = {(const char **)watch->hosts, watch->n_hosts};
    _cleanup_(plan_series_done) struct plan_series series = {.approval = approval, .side = "from"};
    _cleanup_(freep) char *continuation = describe_continuation(watch);
    struct wait_loop loop = {.limit = a->wait.given ? wait_limit_ms(&a->wait) : FIRST_PLAN_MS,
                             .continuation = continuation};
    msec deadline = wait_deadline(loop.limit);
    watch->gives_up = true;
    watch->is_enough = a->wait.given ? NULL : progress_is_planned;
    int rc = plan_series_wait(&series, watch, loop, err);
    /* Without --wait, the signed order is the result. */
    if (rc == -ERR_TIMEOUT && !a->wait.given && watch->progress != NULL)
        rc = 0;
    /* The last lines of a single successful plan have said what its report would. */
    bool is_reported = json_array_size(series.ids) == 1 && series.has_succeeded;
    if (a->wait.given && (!is_reported || cli->format == CLI_WIDE))
        drain_print_report(cli, series.ids, watch->to);
    if (rc == 0 && a->wait.given && a->include_shut_off)
        rc = shut_off_wait(cli, json_at(preview, "shut_off"), wait_time_left(deadline), watch->to,
                           err);
    loop.limit = wait_time_left(deadline);
    if (rc == 0 && a->wait.given && a->deletes_copies) /* the shut-off VMs have left copies too */
        rc = progress_watch_wait(watch, loop, err);

    _cleanup_json_ json_t *records = NULL;
    if (a->wait.given || cli->format == CLI_JSON)
        records = fetch_records(cli, &hosts, rc == 0);
    if (a->wait.given && !a->include_shut_off)
        print_shut_off(watch->to, records, preview);
    command_print_warnings(watch->warnings);
    if (rc == 0 && a->wait.given)
        print_success(watch, records);
    if (cli->format == CLI_JSON && records != NULL)
        cli_print_json(records);
    return rc;
}

/* Takes ownership of the command. A refusal is reported when the command is sent. */
static void print_effects(const struct cli *cli, json_t *command, FILE *to)
{
    _cleanup_json_ json_t *commands = json_pack("[o]", command), *previews = NULL;
    if (command_list_previews(cli, NULL, commands, NULL, &previews, &(struct err){0}) == 0)
        command_print_previews(to, previews);
}

static int start(const struct cli *cli, struct drain_args *a, const struct drain_hosts *hosts,
                 struct progress_watch *watch, const json_t *preview, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    FILE *to = watch->to;
    json_t *shut_off = a->include_shut_off ? json_object_get(preview, "shut_off") : NULL;
    int rc = sign_open(cli, &a->sign, &signer, err);
    if (rc < 0)
        return rc;
    struct self_approval approval = self_approval_open(cli, signer, &a->sign, &a->wait);
    bool ask = approval.enabled && approval.ask;
    drain_print_preview(to, preview, ask, cli->format == CLI_WIDE);
    if (a->deletes_copies)
        print_effects(cli, command_of(a, hosts), to);
    command_print_warnings(json_at(preview, "warnings"));
    _cleanup_json_ json_t *printed = text_sanitize_json_copy(preview);
    if (!ask)
        json_object_del(printed, "moves");
    approval.printed = printed;
    if (ask) {
        int64_t forecast = number_at(preview, "ms");
        msec needed = lifetime_for_work(0, forecast, sum_at(json_at(preview, "moves"), "mib"));
        sign_print_lifetime(to, signer, needed, forecast);
        approval.announced = sign_get_lifetime(signer, needed);
    }
    if (ask && !confirm("Start the drain and approve its plans as %s?", sign_name(signer)))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    /* The preview has found every host, so their names are valid UTF-8. */
    rc = shut_off_submit(&approval, shut_off, "/v1/maintenance", command_of(a, hosts), to, err);
    if (rc < 0)
        return rc;
    self_approval_hint(&approval);
    a->wait.given = a->wait.given || approval.enabled;
    return follow(a, watch, &approval, preview, err);
}

static int drain(const struct cli *cli, struct drain_args *a, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *preview = NULL;
    struct drain_hosts hosts = {0};
    int rc = find_hosts(cli, a, &doc, &hosts, err);
    _cleanup_(freep) const char **names _unused_ = hosts.names;
    _cleanup_(progress_watch_done) struct progress_watch watch = {.cli = cli,
                                                                  .kind = "drain",
                                                                  .hosts = hosts.names,
                                                                  .n_hosts = hosts.n,
                                                                  .to = cli_text_stream(cli)};
    if (rc == 0 && a->follow)
        return follow(a, &watch, NULL, NULL, err);
    if (rc < 0 || (rc = drain_fallbacks_find(cli, &hosts, &a->fallbacks, err)) < 0 ||
        (rc = drain_preview(cli, &hosts, (unsigned)a->n_concurrency, &a->fallbacks,
                            a->include_shut_off, &preview, err)) < 0)
        return rc;
    a->deletes_copies = a->include_shut_off && !cluster_is_upgrading(cli);
    if (a->schedule != NULL && !a->sign.dry_run)
        return drain_schedule_submit(cli, &a->sign, command_of(a, &hosts), a->schedule, preview,
                                     err);
    if (a->schedule != NULL)
        local_time_printf(stderr, "note: the drain would start at %s; the preview is for now\n",
                          text_of(a->schedule, "start_at"));
    if (!a->sign.dry_run)
        return start(cli, a, &hosts, &watch, preview, err);
    if (cli->format != CLI_JSON)
        drain_print_preview(stdout, preview, true, cli->format == CLI_WIDE);
    command_print_warnings(json_at(preview, "warnings"));
    progress_watch_warn(&watch);
    json_t *command = command_of(a, &hosts);
    json_object_update(command, a->schedule);
    return dry_run_report(cli, &a->sign, command, preview, err);
}

static char *vms_cell(const json_t *record)
{
    size_t unlisted = (size_t)MAX(number_at(record, "unlisted"), 0);
    return xasprintf("%zu", json_array_size(json_at(record, "vms")) + unlisted);
}

static const struct table_column list_columns[] = {
    {"HOST", .path = "host", .absent = "?"},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"VMS", .cell = vms_cell, .right = true},
    {"MOVING", .path = "moving", .unit = CELL_NUMBER},
    {"STUCK", .path = "blocked", .unit = CELL_COUNT},
    {"MOVED", .path = "away", .unit = CELL_COUNT},
    {"UNTIL", .path = "deadline"},
    {"BY", .path = "person", .absent = "?"},
    {"SINCE", .path = "since"},
    {"REASON", .path = "reason", .absent = "", .wrap = true},
};

/* What was ordered of which hosts, and how far that is: a table, or the records with -o json. */
static int drain_list(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_call(cli, "/v1/maintenance", NULL, &doc, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *records = json_incref(json_at(doc, "hosts"));
    if (cli_print_or_tidy(cli, &records))
        return 0;
    table_print_all(stdout, list_columns, ARRAY_SIZE(list_columns), records, false);
    JSON_EACH (record, records) {
        if (text_at(record, "progress.state") == NULL)
            continue; /* a cordoned host */
        _cleanup_(freep) char *line = progress_describe(json_at(record, "progress"));
        printf("%s: %s\n", text_of(record, "host"), line);
    }
    _cleanup_json_ json_t *shut_off = shut_off_of_records(records);
    shut_off_print(stdout, shut_off);
    drain_schedule_print_all(cli);
    return 0;
}

static bool concerns_site(const struct site_drain_args *a)
{
    return a->site != NULL || a->to_site != NULL || a->wave_size != NULL || a->together != NULL ||
           a->page != NULL || a->pause || a->report;
}

static int drain_site(const struct cli *cli, struct drain_args *a)
{
    if (a->site.site != NULL &&
        (cli->n_operands > 0 || a->domain != NULL || a->concurrency != NULL ||
         a->deadline != NULL || a->fallbacks.texts[0] != NULL || a->list))
        return cli_usage(cli, "--site cannot be used with hosts, --domain, --concurrency, "
                              "--deadline, --fallback or --list");
    a->site.follow = a->follow;
    a->site.include_shut_off = a->include_shut_off;
    return site_drain_run(cli, &a->site, &a->sign, &a->wait);
}

CLI_COMMAND(
    cmd_drain, struct drain_args, a,
    (.name = "drain", .formats = CLI_JSON | CLI_WIDE, .max = HOST_ORDER_MAX),
    "usage: skein drain [--wait[=SECONDS]] [OPTION]... HOST...\n"
    "       skein drain --domain DOMAIN [OPTION]...\n"
    "       skein drain --dry-run HOST...\n"
    "       skein drain --follow HOST...\n"
    "       skein drain --list [-o json]\n"
    "       skein drain --site SITE --to-site SITE [--dry-run] [OPTION]...\n"
    "       skein drain --site SITE --follow | --report | --pause\n\n"
    "Migrate all VMs off the hosts, and stop placing VMs on them. The command first lists the VMs\n"
    "that cannot migrate; these VMs do not delay the others. Requires the operator or admin role,\n"
    "except with --dry-run, --follow and --list.\n\n" SELF_APPROVAL_HELP
    "A drain continues across agent restarts and leader changes, until you run skein restore or\n"
    "skein host cordon. If you drain a host again, the new options replace all earlier ones.\n"
    "A fallback never forces a VM off, and does not apply to a temporary obstacle such as a "
    "limit.\n\n",
    KEY_OPTIONS(a.sign),
    OPTION("--domain DOMAIN", a.domain,
           "drain every host in this failure domain, such as dc1/room2/rack7"),
    OPTION("--at TIME", a.at,
           "start later, such as \"sat 06:00\" (in local time by default).\n"
           "This approves the plans in advance, and requires the admin role"),
    OPTION("--windows LIST", a.windows,
           "like --at, but start when one of these time windows is open,\n"
           "such as \"sat 22:00-06:00 Europe/Berlin\" (in UTC by default)"),
    OPTION("--concurrency N", a.concurrency, "run at most N migrations of this drain at a time"),
    OPTION("--deadline TIME", a.deadline,
           "raise a health warning if the drain takes longer than TIME"),
    OPTION("--fallback WHAT", a.fallbacks.texts,
           "what to do with VMs that cannot migrate: wait until they can (the\n"
           "default), skip them, or stop them after all migrations. restart\n"
           "starts them again when you restore the host; after shutdown or\n"
           "suspend (to disk), they stay off"),
    HELP_ENTRY("--fallback VM=WHAT", "override the fallback for one VM (repeatable)"),
    OPTION("--include-shut-off", a.include_shut_off,
           "also migrate the VMs that are shut off, for example to retire the\n"
           "hosts; each gets its own plan, which copies its local disks. The\n"
           "hosts delete their kept copies. By default, these VMs stay and\n"
           "are listed"),
    OPTION("--dry-run", a.sign.dry_run, "show which VMs can migrate, without starting a drain"),
    OPTION_MAYBE("--wait[=SECONDS]", a.wait.given, a.wait.seconds,
                 "wait until no remaining VM can migrate; the exit status is 0 only\n"
                 "if the hosts are empty, apart from skipped VMs"),
    OPTION("--follow", a.follow, "wait for a drain that is already in progress"),
    OPTION("--list", a.list,
           "list the hosts that are cordoned, draining or in maintenance,\n"
           "and restored hosts whose VMs have not returned yet.\n"
           "STUCK counts the VMs that cannot migrate, and MOVED those that\n"
           "skein restore will migrate back"),
    WIDE_PLAN_ENTRY,
    HELP_ENTRY("-o json", "print the final state of the hosts, or the preview of a dry run"),
    HELP_TEXT("\n"
              "With --site, move all VMs and their local disks to another site, in waves. The "
              "signature of\n"
              "an admin approves all waves for 30 days. To resume a drain, start it again.\n"),
    OPTION("--site SITE", a.site.site, "the site to drain"),
    OPTION("--to-site SITE", a.site.to_site, "the site that receives the VMs"),
    OPTION("--wave-size N", a.site.wave_size, "move up to N VMs in each wave (default: 10)"),
    OPTION("--together TAG", a.site.together,
           "move VMs with the same value of this tag in one wave"),
    OPTION("--page FILE", a.site.page, "also write the forecast or the report as an HTML page"),
    OPTION("--report", a.site.report, "compare the predictions with the results so far"),
    OPTION("--pause", a.site.pause,
           "start no further migration, or end a finished drain; requires the\n"
           "approver or admin role"),
    EXAMPLES("  skein drain --dry-run hv3\n"
             "  skein drain --reason \"new DIMM\" --wait hv3\n"
             "  skein drain --at \"sat 06:00\" hv3\n"
             "  skein drain --follow hv3\n"
             "  skein drain --domain dc1/r7 --concurrency 5 --wait=7200\n"
             "  skein drain --fallback skip --fallback gpu1=restart hv3\n"
             "  skein drain --include-shut-off --wait hv3\n"
             "  skein drain --site ams --to-site fra --dry-run --page forecast.html\n"
             "  skein drain --site ams --to-site fra --together app --wait\n"))
{
    _cleanup_json_ json_t *schedule = json_object();
    if (a.at != NULL || a.windows != NULL) {
        if (concerns_site(&a.site) || a.follow || a.list || a.wait.given || a.include_shut_off)
            return cli_usage(cli, "--at and --windows cannot be used with --site, --follow, "
                                  "--list, --wait or --include-shut-off");
        if (drain_schedule_read(a.at, a.windows, schedule, err) < 0)
            return cli_usage(cli, "%s", err->msg);
        a.schedule = schedule;
    }
    if (concerns_site(&a.site))
        return drain_site(cli, &a);
    int rc;
    if ((rc = check_args(cli, &a)) != 0 || (rc = wait_check(cli, &a.wait)) != 0 ||
        (!a.sign.dry_run && !a.follow && !a.list && (rc = sign_check(cli, &a.sign)) != 0))
        return rc;
    a.wait.given = a.wait.given || a.follow;
    rc = a.list ? drain_list(cli, err) : drain(cli, &a, err);
    drain_fallbacks_done(&a.fallbacks);
    return rc < 0 ? cli_failed(err) : 0;
}
