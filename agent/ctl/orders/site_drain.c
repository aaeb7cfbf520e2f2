/* site_drain.c - skein drain --site: starts, follows, pauses and reports the drain of a site. */
#include "agent/ctl/orders/site_drain.h"

#include <unistd.h>

#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/common/preview.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "planner/core/site_report.h"
#include "planner/core/site_waves.h"
#include "proto/base/clock.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define DAY_S 86400
#define LIFETIME_S (30 * DAY_S)
#define FORECAST_EVERY_MS 5000 /* while following a drain that has no wave under way */
#define ENDING_MIB 100         /* the last migration is about to end if less data remains */
#define ENDING_POLL_MS 200

/* ---- the order ---- */

static int put_hosts(const json_t *snapshot, const char *site, json_t *order, const char *key,
                     struct err *err)
{
    const json_t *hosts = json_object_get(snapshot, "hosts");
    _cleanup_json_ json_t *names = json_array();
    JSON_EACH (host, hosts)
        if (json_path_equals(host, "site", site))
            json_array_append(names, json_object_get(host, "name"));
    if (site[0] == '\0' || json_array_size(names) == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no host is in site \"%.64s\"; skein status lists the sites, and skein "
                       "config set sites.NAME.hosts HOSTS defines one",
                       site);
    json_object_set(order, key, names);
    return 0;
}

static int check_tag(const json_t *snapshot, const char *key, struct err *err)
{
    JSON_EACH (vm, json_object_get(snapshot, "vms"))
        if (json_object_get(json_object_get(vm, "tags"), key) != NULL)
            return 0;
    return err_set(err, ERR_NOT_FOUND, "--together: no VM has the tag \"%.64s\"; try: skein vm tag",
                   key);
}

/* Adds the sites' current hosts to the order, and predicts the rest of the drain. */
static int forecast(const struct cli *cli, json_t *order, bool with_shut_off, json_t **ret,
                    struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    const char *site = text_of(order, "site"), *to_site = text_of(order, "to_site");
    bool checks_tag = text_at(order, "type") != NULL && text_at(order, "together") != NULL;
    const char *path = checks_tag ? "/v1/snapshot?fields=hosts,vms" : "/v1/snapshot?fields=hosts";
    if (cli_call(cli, path, NULL, &snapshot, err) < 0 ||
        put_hosts(snapshot, site, order, "hosts", err) < 0 ||
        put_hosts(snapshot, to_site, order, "to_hosts", err) < 0)
        return -(int)err->code;
    if (checks_tag && check_tag(snapshot, text_at(order, "together"), err) < 0)
        return -(int)err->code;
    return preview_fetch_plan(cli,
                              json_pack("{s:s, s:o, s:b}", "kind", "wave", "order",
                                        json_copy(order), "shut_off", with_shut_off),
                              ret, err);
}

static int not_drained(const char *site, struct err *err)
{
    return err_set(err, ERR_NOT_FOUND,
                   "site %.64s is not being drained; to start or resume, run: %s", site,
                   SHELL("skein drain --site %.64s --to-site SITE", site));
}

/* The forecast for the rest of a drain in the status. */
static int forecast_rest(const struct cli *cli, const json_t *drain, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *order = json_deep_copy(drain);
    return forecast(cli, order, false, ret, err);
}

/* ---- output ---- */

static int write_page(const char *path, const json_t *doc, struct err *err)
{
    FILE *file = output_open(path);
    if (file != NULL)
        site_write_page(file, doc);
    return output_close(file, path, err);
}

static int show(const struct cli *cli, const struct site_drain_args *a, const json_t *doc,
                bool is_result, struct err *err)
{
    if (is_result && cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        site_print(cli_text_stream(cli), doc);
    if (!is_result || cli->format != CLI_JSON)
        shut_off_print(cli_text_stream(cli), json_object_get(doc, "shut_off"));
    return a->page != NULL ? write_page(a->page, doc, err) : 0;
}

static int show_report(const struct cli *cli, const struct site_drain_args *a, const json_t *drain,
                       const json_t *rest, struct err *err)
{
    _cleanup_json_ json_t *waves = NULL, *report = json_deep_copy(rest);
    if (cli_http_get_json(cli, &waves, err, "/v1/waves?site=%s&to_site=%s", text_of(rest, "site"),
                          text_of(rest, "to_site")) < 0)
        return -(int)err->code;
    json_put_string(report, "kind", "report");
    json_put_integer(report, "vms_left",
                     number_at(rest, "vms") +
                         (json_int_t)json_array_size(json_at(rest, "blocked")));
    json_object_del(report, "ends_at");
    json_object_del(report, "mappings");
    json_object_update(report, waves);
    if (json_is_object(json_object_get(drain, "forecast")))
        json_object_set(report, "signed_forecast", json_object_get(drain, "forecast"));
    return show(cli, a, report, true, err);
}

static int report(const struct cli *cli, const struct site_drain_args *a, struct err *err)
{
    _cleanup_json_ json_t *status = NULL, *rest = NULL;
    if (cli_call(cli, "/v1/status", NULL, &status, err) < 0)
        return -(int)err->code;
    const json_t *drain =
        json_find_object_by_string(json_at(status, "site_drains"), "site", a->site);
    _cleanup_json_ json_t *named = json_pack("{s:s, s:s}", "site", a->site, "to_site", a->to_site);
    if (named != NULL && !json_path_equals(drain, "to_site", a->to_site))
        drain = named;
    if (drain == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "site %.64s is not being drained; add --to-site to report on an earlier "
                       "drain",
                       a->site);
    if (forecast_rest(cli, drain, &rest, err) < 0)
        return -(int)err->code;
    if (json_path_equals(drain, "state", "stopped"))
        text_print_line(cli_text_stream(cli), "The drain has stopped: %s",
                        text_or(drain, "reason", "?"));
    return show_report(cli, a, drain, rest, err);
}

/* ---- following ---- */

static bool can_progress(const json_t *rest)
{
    JSON_EACH (item, json_object_get(rest, "blocked"))
        if (json_path_is_true(item, "temporary"))
            return true;
    /* An empty forecast proves nothing, because it lacks the VMs of hosts that do not report. */
    return json_array_size(json_object_get(rest, "waves")) > 0 ||
           json_array_size(json_object_get(rest, "blocked")) == 0;
}

static char *progress_line(const json_t *status, const json_t *drain, const json_t *rest)
{
    const json_t *moving = json_object_get(status, "in_flight");
    const json_t *next = json_array_get(json_object_get(rest, "waves"), 0);
    struct buf line = {0};
    buf_addf(&line, "active VMs left in %s: %lld", text_or(drain, "site", "?"),
             (long long)number_at(drain, "vms_left"));
    if (text_at(drain, "reason") != NULL)
        buf_addf(&line, "; %s", text_at(drain, "reason"));
    else if (next != NULL && time_at(next, "starts_at") > time_at(rest, "at"))
        buf_addf(&line, "; the next wave starts at %s",
                 LOCAL_TIMESTAMP(time_at(next, "starts_at")));
    else if (next == NULL && json_array_size(json_at(rest, "blocked")) == 0)
        buf_adds(&line, "; waiting for all hosts to report that they are empty");
    JSON_EACH (m, moving) {
        buf_addf(&line, "; %s -> %s", text_or(m, "vm", "?"), text_or(m, "to", "?"));
        if (number_at(m, "percent") >= 10)
            buf_addf(&line, " %lld %%", (long long)number_at(m, "percent") / 10 * 10);
    }
    _cleanup_(freep) char *raw = buf_take(&line);
    return text_escape(raw);
}

struct follower {
    const struct cli *cli;
    const char *site;
    json_t *status, *rest; /* owned */
    char *line;            /* owned; printed last */
    msec forecast_at;
    msec ending_until; /* ENDING_POLL_MS applies until this monotonic time */
};

static void follower_done(struct follower *f)
{
    json_decref(f->status);
    json_decref(f->rest);
    free(f->line);
}

/* The wait is done when the drain can make no further progress. */
static int look(struct wait_loop *loop, struct err *err)
{
    struct follower *f = loop->arg;
    const struct cli *cli = f->cli;
    const char *site = f->site;
    json_decref(TAKE_PTR(f->status));
    if (cli_call(cli, "/v1/status", NULL, &f->status, err) < 0)
        return -(int)err->code;
    if (json_path_is_true(f->status, "stale"))
        return wait_pending(err, "the drain has not ended"); /* an election, or a link outage */
    const json_t *drain =
        json_find_object_by_string(json_at(f->status, "site_drains"), "site", site);
    if (drain == NULL)
        return not_drained(site, err);
    if (json_path_equals(drain, "state", "paused"))
        return err_set(
            err, ERR_NOT_FOUND,
            "the drain is paused%s%s; to resume, run: %s " SITE_DRAIN_OPTIONS_HINT,
            text_at(drain, "reason") != NULL ? ", because " : "", text_of(drain, "reason"),
            SHELL("skein drain --site %s --to-site %s", site, text_or(drain, "to_site", "SITE")));
    bool is_running = json_path_equals(drain, "state", "running");
    bool is_idle = text_at(drain, "reason") == NULL && clock_mono() >= f->forecast_at;
    if (!is_running || is_idle) {
        json_decref(TAKE_PTR(f->rest));
        f->forecast_at = clock_mono() + FORECAST_EVERY_MS;
        if (forecast_rest(cli, drain, &f->rest, err) < 0)
            return -(int)err->code;
        if (!is_running || !can_progress(f->rest))
            return WAIT_DONE;
    }
    int64_t mib = number_at(json_array_get(json_at(f->status, "in_flight"), 0), "remaining_mib");
    if (number_at(drain, "vms_left") <= 1 && mib >= 0 && mib < ENDING_MIB)
        f->ending_until = clock_mono() + WAIT_INTERVAL_MS;
    loop->interval = clock_mono() < f->ending_until ? ENDING_POLL_MS : WAIT_INTERVAL_MS;
    char *line = progress_line(f->status, drain, f->rest);
    if (f->line == NULL || strcmp(f->line, line) != 0)
        fprintf(cli_text_stream(cli), "%s\n", line);
    fflush(cli_text_stream(cli));
    free(f->line);
    f->line = line;
    return wait_pending(err, "the drain has not ended");
}

static int follow(const struct cli *cli, const struct site_drain_args *a, msec limit,
                  struct err *err)
{
    _cleanup_(follower_done) struct follower f = {.cli = cli, .site = a->site};
    _cleanup_(freep) char *continuation =
        xasprintf("the drain continues; try: %s", SHELL("skein drain --site %s --follow", a->site));
    struct wait_loop loop = {
        .arg = &f, .limit = limit, .notices = cli_text_stream(cli), .continuation = continuation};
    if (wait_run(&loop, look, err) < 0)
        return -(int)err->code;
    const json_t *drain =
        json_find_object_by_string(json_at(f.status, "site_drains"), "site", a->site);
    if (show_report(cli, a, drain, f.rest, err) < 0)
        return -(int)err->code;
    if (json_path_equals(drain, "state", "stopped"))
        return err_set(err, ERR_CONFLICT, "the drain has stopped: %s",
                       text_or(drain, "reason", "?"));
    if (json_array_size(json_object_get(f.rest, "blocked")) > 0)
        return err_set(err, ERR_CONFLICT,
                       "some VMs cannot leave site %s; the drain moves them as soon as they can",
                       a->site);
    return 0;
}

/* ---- signing ---- */

/* A typing error in the settings leaves VMs out of the forecast, or a link without a budget. */
static void warn_of_settings(const struct cli *cli)
{
    _cleanup_json_ json_t *status = NULL;
    struct err ignored;
    if (cli_get(cli, "/v1/status", &status, &ignored) < 0)
        return;
    const json_t *warnings = json_object_get(status, "site_warnings");
    const json_t *sites = json_object_get(status, "sites");
    JSON_EACH (warning, warnings)
        if (json_is_string(warning))
            fprintf(stderr, "warning: %s\n", json_string_value(warning));
    JSON_EACH (site, sites)
        if (text_at(site, "name") == NULL)
            fputs("warning: some hosts are in no site; see: skein host list -o wide\n", stderr);
}

static int start(const struct cli *cli, const struct site_drain_args *a,
                 const struct sign_args *sign, const struct wait_args *wait, json_t *order,
                 struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    warn_of_settings(cli);
    if (forecast(cli, order, a->include_shut_off, &doc, err) < 0 ||
        show(cli, a, doc, false, err) < 0)
        return -(int)err->code;
    if (sign->dry_run)
        return dry_run_report(cli, sign, json_incref(order), doc, err);
    int64_t seconds = (time_at(doc, "ends_at") - time_at(doc, "at")) / 1000;
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (sign_open(cli, sign, &signer, err) < 0)
        return -(int)err->code;
    sign_print_lifetime(cli_text_stream(cli), signer, (msec)LIFETIME_S * 1000, seconds * 1000);
    if (!sign->yes &&
        !confirm("Move these VMs from %s to %s, without further approvals?", a->site, a->to_site))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    json_object_set_new(order, "forecast",
                        json_pack("{s:I, s:I, s:I, s:I}", "waves",
                                  (json_int_t)json_array_size(json_object_get(doc, "waves")), "vms",
                                  (json_int_t)number_at(doc, "vms"), "mib",
                                  (json_int_t)number_at(doc, "predicted.mib"), "seconds",
                                  (json_int_t)seconds));
    _cleanup_json_ json_t *moving = json_array();
    JSON_EACH (vm, json_at(doc, "shut_off"))
        if (text_at(vm, "to") != NULL)
            json_array_append(moving, vm);
    struct self_approval approval = self_approval_open(cli, signer, sign, wait);
    FILE *to = cli_text_stream(cli);
    if (shut_off_submit(&approval, moving, "/v1/orders", json_incref(order), to, err) < 0)
        return -(int)err->code;
    if (wait->given && shut_off_wait(cli, moving, wait_limit_ms(wait), to, err) < 0)
        return -(int)err->code;
    if (wait->given)
        return follow(cli, a, wait_limit_ms(wait), err);
    return cli_print_result(cli, doc, "The drain has started; try: %s\n",
                            SHELL("skein drain --site %s --follow", a->site));
}

/* Each start adds an order, and the newest one counts. A pause removes all of them. */
static int pause_drain(const struct cli *cli, const struct site_drain_args *a,
                       const struct sign_args *sign, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *status = NULL, *removed = json_array();
    _cleanup_json_ json_t *steps = json_array();
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (cli_call(cli, "/v1/orders", NULL, &doc, err) < 0 ||
        cli_call(cli, "/v1/status", NULL, &status, err) < 0 ||
        sign_open(cli, sign, &signer, err) < 0)
        return -(int)err->code;
    const json_t *orders = json_object_get(doc, "orders"), *newest = NULL;
    JSON_EACH (order, orders) {
        if (!text_is(text_at(order, "site"), a->site))
            continue;
        batch_add_order_removal(steps, order);
        json_array_append(removed, json_object_get(order, "id"));
        newest = order;
    }
    if (json_array_size(removed) == 0)
        return not_drained(a->site, err);
    if (batch_post(cli, signer, steps, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *result = json_pack("{s:s, s:O}", "site", a->site, "removed", removed);
    _cleanup_(freep) char *resume = site_drain_format_command(newest);
    text_tidy(resume);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    else if (json_path_equals(
                 json_find_object_by_string(json_at(status, "site_drains"), "site", a->site),
                 "state", "done"))
        printf("The drain of %s has ended, and the site accepts new VMs again.\n", a->site);
    else
        printf("The drain of %s is paused; a running migration finishes. To resume, run: %s\n",
               a->site, resume);
    return 0;
}

/* ---- the command ---- */

static int check_args(const struct cli *cli, const struct site_drain_args *a,
                      const struct sign_args *sign, bool starts)
{
    if (a->site == NULL)
        return cli_usage(cli, "--site is missing: name the site to drain");
    if (a->follow + a->pause + a->report > 1)
        return cli_usage(cli, "specify only one of --follow, --pause and --report");
    if (sign->dry_run && (a->follow || a->report))
        return cli_usage(cli, "--dry-run cannot be used with --follow or --report");
    if (starts && a->to_site == NULL)
        return cli_usage(cli, "--to-site is missing: name the site that receives the VMs");
    if (a->to_site != NULL && strcmp(a->site, a->to_site) == 0)
        return cli_usage(cli, "--site and --to-site must name different sites");
    if (!starts && (a->wave_size != NULL || a->together != NULL || a->include_shut_off))
        return cli_usage(
            cli, "--wave-size, --together and --include-shut-off apply only when a drain starts");
    return 0;
}

int site_drain_run(const struct cli *cli, const struct site_drain_args *a, struct sign_args *sign,
                   const struct wait_args *wait)
{
    struct err err = {0};
    bool starts = !a->follow && !a->pause && !a->report;
    int wave_size = SITE_WAVE_SIZE, rc = check_args(cli, a, sign, starts);
    if (rc != 0 || (rc = wait_check(cli, wait)) != 0 ||
        (rc = cli_number(cli, "--wave-size", a->wave_size, SITE_WAVE_SIZE_MAX, &wave_size)) != 0)
        return rc;
    if (starts) {
        sign->lifetime_default = LIFETIME_S;
        sign->lifetime_max = LIFETIME_S + DAY_S;
    }
    if ((a->pause || (starts && !sign->dry_run)) && (rc = sign_check(cli, sign)) != 0)
        return rc;
    if (starts && !sign->dry_run && !sign->yes && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    _cleanup_json_ json_t *order =
        json_pack("{s:s, s:s, s:s*, s:i, s:s*}", "type", SITE_DRAIN_TYPE, "site", a->site,
                  "to_site", a->to_site, "wave_size", wave_size, "together", a->together);
    if (order == NULL || (starts && text_at(order, "to_site") == NULL))
        return cli_usage(cli, "the names of the sites and the tag must be UTF-8 text");
    if (starts)
        rc = start(cli, a, sign, wait, order, &err);
    else if (a->follow)
        rc = follow(cli, a, wait_limit_ms(wait), &err);
    else
        rc = a->pause ? pause_drain(cli, a, sign, &err) : report(cli, a, &err);
    return rc < 0 ? cli_failed(&err) : 0;
}
