/* skein roll: hosts are emptied in turn, and each runs a program, under one signature. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/preview.h"
#include "agent/ctl/common/windows.h"
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/roll.h"
#include "agent/ctl/plan/wait.h"
#include "agent/ctl/show/text.h"
#include "proto/base/failure_domain.h"
#include "proto/canon.h"

#define HOSTS_MAX 256
#define N_PLUS_MAX 7
#define DAY_S 86400
#define PROGRAM_MS ((msec)15 * 60000) /* assumed for one run of the program, with a reboot */

/* ---- start ---- */

struct start_args {
    struct sign_args sign;
    struct wait_args wait;
    const char *program, *domain, *parallel, *n_plus, *windows, *timeout, *away, *settle;
    struct drain_fallbacks fallbacks;
    bool force;
};

static int put_time(json_t *command, const char *key, const char *option, const char *text,
                    struct err *err)
{
    int64_t seconds;
    int rc = text != NULL ? duration_parse(option, text, DAY_S, &seconds, err) : 0;
    if (text != NULL && rc == 0)
        json_object_set_new(command, key, json_integer(seconds));
    return rc;
}

/* All but the hosts. */
static int put_terms(const struct start_args *a, json_t *command, struct err *err)
{
    int parallel = 1, n_plus = 0;
    if ((a->parallel != NULL &&
         args_number("--parallel", a->parallel, HOSTS_MAX, &parallel, err) < 0) ||
        (a->n_plus != NULL && strcmp(a->n_plus, "0") != 0 &&
         args_number("--n-plus", a->n_plus, N_PLUS_MAX, &n_plus, err) < 0) ||
        put_time(command, "timeout_seconds", "--timeout", a->timeout, err) < 0 ||
        put_time(command, "away_seconds", "--away", a->away, err) < 0 ||
        put_time(command, "settle_seconds", "--settle", a->settle, err) < 0)
        return -(int)err->code;
    json_object_set_new(command, "parallel", json_integer(parallel));
    json_object_set_new(command, "n_plus", json_integer(n_plus));
    if (windows_from_option(a->windows, command, err) < 0)
        return -(int)err->code;
    if (a->program != NULL && json_object_set_new(command, "program", json_string(a->program)) < 0)
        return err_set(err, ERR_INVALID, "--program is not UTF-8");
    return 0;
}

/* Those that are named, whatever their state; else those that can have a turn. */
static int choose_hosts(const struct cli *cli, const struct start_args *a, const json_t *snapshot,
                        json_t *names, struct err *err)
{
    json_t *known = json_object_get(snapshot, "hosts");
    for (int k = 0; k < cli->n_operands; k++)
        if (json_find_object_by_string(known, "name", cli->operands[k]) == NULL)
            return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                           cli->operands[k]);
    JSON_EACH (host, known) {
        const char *name = text_or(host, "name", ""), *state = text_or(host, "state", "unknown");
        if ((cli->n_operands > 0 && !texts_contain_n(cli->operands, cli->n_operands, name)) ||
            (a->domain != NULL &&
             !failure_domain_is_within(text_or(host, "failure_domain", ""), a->domain)))
            continue;
        if (cli->n_operands > 0 || strcmp(state, "up") == 0 || strcmp(state, "cordoned") == 0 ||
            strcmp(state, "standby") == 0)
            json_array_append(names, json_object_get(host, "name"));
        else if (strcmp(state, "unknown") == 0)
            return err_set(err, ERR_UNAVAILABLE,
                           "the state of %s is not known yet; try again, or name the hosts", name);
        else
            fprintf(stderr, "skipping host %s, whose state is %s\n", name, state);
    }
    if (json_array_size(names) > HOSTS_MAX)
        return err_set(err, ERR_LIMIT,
                       "a rolling update can include at most %d hosts; select fewer with --domain",
                       HOSTS_MAX);
    return json_array_size(names) > 0
               ? 0
               : err_set(err, ERR_NOT_FOUND,
                         "no hosts match this rolling update; try: skein host list -o wide");
}

/* Adds the fallbacks to the command. VMs move during an update, so their hosts are not checked. */
static int put_fallbacks(const struct cli *cli, const struct start_args *a, json_t *command,
                         struct err *err)
{
    _cleanup_(drain_fallbacks_done) struct drain_fallbacks f = a->fallbacks;
    if (drain_fallbacks_find(cli, NULL, &f, err) < 0)
        return -(int)err->code;
    if (f.all != NULL)
        json_object_set_new(command, "fallback", json_string(f.all));
    if (json_array_size(f.vms) > 0)
        json_object_set(command, "fallbacks", f.vms);
    return 0;
}

static int check_fallbacks(const struct cli *cli, struct drain_fallbacks *f)
{
    for (const char **text = f->texts; *text != NULL; text++) {
        const char *equals = strrchr(*text, '=');
        if (strcmp(equals != NULL ? equals + 1 : *text, "skip") == 0)
            return cli_usage(cli, "--fallback skip is not possible, because the program runs only "
                                  "on an empty host; use --fallback restart, or omit the host");
    }
    return drain_fallbacks_check(cli, f);
}

static json_t *forecast_request(const json_t *command, json_t *hosts)
{
    static const char *const terms[] = {"parallel", "n_plus", "fallback", "fallbacks"};
    json_t *request = json_pack("{s:s, s:O}", "kind", "roll", "waiting", hosts);
    JSON_COPY_MEMBERS(request, command, terms);
    return request;
}

/* Gives the command its hosts, and returns the forecast in *ret. */
static int forecast(const struct cli *cli, const struct start_args *a, json_t *command,
                    json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL, *hosts = json_array(), *doc = NULL;
    int rc;
    if ((rc = cli_call(cli, "/v1/snapshot", NULL, &snapshot, err)) < 0 ||
        (rc = choose_hosts(cli, a, snapshot, hosts, err)) < 0 ||
        (rc = preview_fetch_plan(cli, forecast_request(command, hosts), &doc, err)) < 0)
        return rc;
    json_object_set(command, "hosts", hosts);
    text_tidy_json(&doc);
    *ret = json_incref(doc);
    if (cli->format != CLI_JSON || !a->sign.dry_run)
        roll_print_forecast(cli_text_stream(cli), doc);
    const json_t *blocked = json_object_get(doc, "blocked");
    size_t backups = 0;
    JSON_EACH (item, blocked)
        backups += strcmp(text_of(item, "code"), "BACKUP") == 0;
    if (a->sign.dry_run || a->force || backups == json_array_size(blocked))
        return 0;
    int64_t n_plus = number_at(command, "n_plus");
    if (n_plus > 0 && json_find_object_by_string(blocked, "code", "N_PLUS") != NULL)
        return err_set(err, ERR_CONFLICT,
                       "the cluster cannot keep an N+%lld reserve while a host is being updated; "
                       "%s --n-plus",
                       (long long)n_plus, n_plus == 1 ? "omit" : "lower or omit");
    return err_set(err, ERR_CONFLICT,
                   "some hosts cannot be drained; remove the obstacles above, list only the other "
                   "hosts, or use --force to start and wait. To shut a VM down for its host's "
                   "update, add --fallback VM=restart");
}

static int sign_roll(const struct cli *cli, const struct start_args *a, json_t *command,
                     const json_t *doc, json_t **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc = sign_open(cli, &a->sign, &signer, err);
    if (rc < 0)
        return rc;
    msec drains = MAX(number_at(doc, "ms"), 0);
    msec programs = (msec)json_array_size(json_object_get(doc, "waves")) * PROGRAM_MS;
    msec needed = lifetime_within_windows(lifetime_for_work(0, sat_add(drains, programs), 0),
                                          json_object_get(command, "windows"), args_now());
    needed = MAX(needed, (msec)a->sign.lifetime_default * 1000);
    sign_print_lifetime(cli_text_stream(cli), signer, needed, drains);
    return sign_post_for(cli, signer, needed, json_incref(command), "/v1/roll", ret, err);
}

static int start(const struct cli *cli, const struct start_args *a, json_t *command,
                 struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *answer = NULL;
    int rc;
    if ((rc = put_fallbacks(cli, a, command, err)) < 0 ||
        (rc = forecast(cli, a, command, &doc, err)) < 0)
        return rc;
    if (a->sign.dry_run) /* without a program, there is only the forecast */
        return dry_run_report(cli, &a->sign, a->program != NULL ? json_incref(command) : NULL, doc,
                              err);
    if ((rc = sign_roll(cli, a, command, doc, &answer, err)) < 0)
        return rc;
    if (a->wait.given)
        return roll_follow(cli, wait_limit_ms(&a->wait), err);
    return cli_print_result(cli, answer, "roll %.12s has started; try: skein roll show --follow\n",
                            text_or(answer, "roll", "?"));
}

static CLI_COMMAND(
    cmd_roll_start, struct start_args, a,
    (.name = "roll start", .formats = CLI_JSON, .max = HOSTS_MAX),
    "usage: skein roll start --program NAME [--wait[=SECONDS]] [OPTION]... [HOST]...\n"
    "       skein roll start --dry-run [OPTION]... [HOST]...\n\n"
    "Start a rolling update to patch or reboot hosts. Each host in turn is drained, runs a\n"
    "program, and returns to service when it is healthy. The update stops if a host fails or\n"
    "stays unreachable. Without HOST, it covers all hosts that are up, cordoned or in standby.\n"
    "Hosts in standby are woken first.\n\n"
    "Requires the admin role, because your signature approves all drains by maintenance_drain.\n"
    "By default, the signature lasts four times the forecast, and at least 1 day, or 8 days with\n"
    "--windows. The maximum is 31 days.\n\n",
    OPTION("--program NAME", a.program,
           "run /etc/skein/hooks/roll/NAME, which root must install on each\n"
           "host; it may reboot the host. If NAME.needed exists and exits with\n"
           "77, the host is skipped. If NAME.well exists, it must exit with 0\n"
           "before the host accepts VMs"),
    OPTION("--domain DOMAIN", a.domain, "update the hosts of this failure domain"),
    OPTION("--parallel N", a.parallel,
           "update up to N hosts of one failure domain at a time, if capacity\n"
           "allows (default: 1)"),
    OPTION("--n-plus N", a.n_plus,
           "keep enough capacity for N hosts to fail besides those that are\n"
           "being updated (default: 0)"),
    OPTION("--windows LIST", a.windows,
           "start drains and programs only within these time windows,\n"
           "such as \"sun 01:00-05:00 Europe/Berlin\" (default: UTC)"),
    OPTION("--timeout TIME", a.timeout,
           "how long a drain may make no progress, and how long the program\n"
           "and the health check may take (default: 1h)"),
    OPTION("--away TIME", a.away, "how long a host may be unreachable (default: 15m)"),
    OPTION("--settle TIME", a.settle, "how long a host must stay healthy (default: 10s)"),
    OPTION("--fallback WHAT", a.fallbacks.texts,
           "what to do with VMs that cannot migrate: wait (the default),\n"
           "restart (shut down, and start after the host's update), or\n"
           "shutdown or suspend (to disk), after which they stay off.\n"
           "VM=WHAT sets the fallback of one VM (repeatable)"),
    OPTION("--dry-run", a.sign.dry_run, "print the forecast without starting the update"),
    OPTION("--force", a.force, "start even if some hosts cannot be drained now; they go last"),
    OPTION_MAYBE("--wait[=SECONDS]", a.wait.given, a.wait.seconds,
                 "follow the update; the exit status is 0 only if it completes"),
    KEY_OPTIONS(a.sign),
    EXAMPLES("  skein roll start --dry-run\n"
             "  skein roll start --program patch --wait\n"
             "  skein roll start --program patch --n-plus 1 --windows \"sun 01:00-05:00\" --key "
             "admin.key\n"
             "  skein roll start --program firmware --timeout 3h --away 1h --wait "
             "hv1 hv2\n"))
{
    _cleanup_json_ json_t *command = json_pack("{s:s}", "type", "roll");
    a.sign.lifetime_max = 31 * DAY_S;
    int rc = wait_check(cli, &a.wait);
    if (rc != 0 || (rc = check_fallbacks(cli, &a.fallbacks)) != 0)
        return rc;
    if (a.program == NULL && !a.sign.dry_run)
        return cli_usage(
            cli, "--program is missing: specify the name of a program in /etc/skein/hooks/roll");
    if (a.domain != NULL && cli->n_operands > 0)
        return cli_usage(cli, "specify either hosts or --domain, not both");
    if (put_terms(&a, command, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    a.sign.lifetime_default = (a.windows != NULL ? 8 : 1) * DAY_S;
    if (!a.sign.dry_run && (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    return start(cli, &a, command, err) < 0 ? cli_failed(err) : 0;
}

/* ---- show ---- */

static CLI_COMMAND(
    cmd_roll_show, bool, follow, (.name = "roll show", .formats = CLI_JSON, .column = 26),
    "usage: skein roll show [--follow] [-o json]\n\n"
    "Show the state of the latest rolling update and the progress of each host.\n\n",
    OPTION("-f, --follow", follow,
           "follow the update until it ends or stops; the exit status is 0\n"
           "only if it completes"),
    EXAMPLES("  skein roll show\n"
             "  skein roll show -o json | jq -r '.roll.hosts[] | select(.failed) | .host'\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    if (follow)
        return roll_follow(cli, 0, err) < 0 ? cli_failed(err) : 0;
    if (cli_get(cli, "/v1/roll", &doc, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (json_is_object(json_object_get(doc, "roll")))
        roll_print(stdout, json_object_get(doc, "roll"));
    else
        puts("no rolling update has been started; try: skein roll start --dry-run");
    return 0;
}

/* ---- pause, resume, cancel ---- */

static int steer(const struct cli *cli, const struct sign_args *sign, const char *type, bool skip,
                 struct err *err)
{
    _cleanup_json_ json_t *before = NULL, *answer = NULL, *after = NULL;
    if (cli_get(cli, "/v1/roll", &before, err) == 0 && text_at(before, "roll.id") == NULL)
        err_set(err, ERR_NOT_FOUND, "no rolling update has been started");
    if (text_at(before, "roll.id") == NULL)
        return cli_failed(err);
    json_t *command = json_pack("{s:s, s:s, s:o*}", "type", type, "roll",
                                text_at(before, "roll.id"), "skip", skip ? json_true() : NULL);
    if (sign_command(cli, sign, command, "/v1/roll", &answer, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    else if (cli_get(cli, "/v1/roll", &after, err) == 0)
        roll_print(stdout, json_object_get(after, "roll"));
    return 0;
}

struct resume_args {
    struct sign_args sign;
    bool skip;
};

static CLI_COMMAND(
    cmd_roll_pause, struct sign_args, sign, (.name = "roll pause", .formats = CLI_JSON),
    "usage: skein roll pause [OPTION]...\n\n"
    "Pause the rolling update, so that no further host starts. A host that is being drained\n"
    "returns to service. A program that is already running is allowed to finish.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein roll pause --reason \"storage is slow\"\n"))
{
    return steer(cli, &sign, "roll-pause", false, err);
}

static CLI_COMMAND(
    cmd_roll_resume, struct resume_args, a, (.name = "roll resume", .formats = CLI_JSON),
    "usage: skein roll resume [--skip] [OPTION]...\n\n"
    "Resume a paused or stopped rolling update. A program that failed runs again. If a host timed\n"
    "out, its timeout restarts, but its program does not run a second time.\n\n",
    OPTION("--skip", a.skip,
           "skip the host that failed; if its program had started, the host\n"
           "stays drained until you run skein restore --force"),
    SIGNED_BY(a.sign),
    EXAMPLES("  skein roll resume\n"
             "  skein roll resume --skip --reason \"hv4 needs a new mainboard\"\n"))
{
    return steer(cli, &a.sign, "roll-resume", a.skip, err);
}

static CLI_COMMAND(
    cmd_roll_cancel, struct sign_args, sign, (.name = "roll cancel", .formats = CLI_JSON),
    "usage: skein roll cancel [OPTION]...\n\n"
    "Cancel the rolling update. A program that is already running is allowed to finish. A host\n"
    "whose program failed stays drained until you run skein restore --force.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein roll cancel\n"))
{
    return steer(cli, &sign, "roll-cancel", false, err);
}

int cmd_roll(int argc, char **argv)
{
    static const struct command commands[] = {
        {"start", "Drain each host in turn and run a program on it", cmd_roll_start},
        {"show", "Show the progress of the rolling update", cmd_roll_show},
        {"pause", "Pause the rolling update", cmd_roll_pause},
        {"resume", "Resume after a pause or a failure", cmd_roll_resume},
        {"cancel", "Cancel the rolling update", cmd_roll_cancel},
    };
    return commands_run("skein roll", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
