/* skein vm tune VM HOST...: the VM moves there and back in several ways, and each is measured. */
#include <errno.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/vm_connections.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/tune/trial.h"
#include "agent/ctl/tune/tune_show.h"
#include "agent/ctl/tune/verdict.h"
#include "planner/core/model/way.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define HOSTS_MAX 8
#define WAYS_MAX 16
#define ROUNDS_MAX 10
#define TRIALS_MAX                                                                                 \
    100                /* with their ways home, two fifths of the plans that a cluster remembers   \
                        */
#define FAILURES_MAX 3 /* five would stop the moves of the whole fleet's policies */
#define FOR_S 3600
#define DEADLINE_S 600
#define DEFAULT_TIMES_MIB 16384 /* both defaults apply to each 16 GiB of the VM's memory */
#define HALVED_TIMES 4 /* at half the bandwidth: twice the time, and as much again for rounds */
#define HALVED_LEAST_S 30

struct tune_args {
    struct sign_args sign, approver;
    const char *tries[CLI_MANY_MAX + 1];
    const char *best, *rounds, *bandwidth, *downtime, *deadline, *span, *page, *ticket;
    bool dry_run;
};

/* What is to be tried. */
struct programme {
    struct migration_choice ways[WAYS_MAX];
    size_t n_ways;
    bool halves; /* the last way has half the bandwidth that the first move had */
    int rounds, bandwidth_mib_s, downtime_ms;
    int64_t deadline_s, for_s;
    const struct goal *goal;
    char *const *hosts;
    size_t n_hosts;
};

static size_t trials_of(const struct programme *p)
{
    return p->n_ways * p->n_hosts * (size_t)p->rounds;
}

/* ---- what was asked for ---- */

static int add_way(struct programme *p, const char *words, struct err *err)
{
    if (p->n_ways == WAYS_MAX)
        return err_set(err, ERR_LIMIT, "at most %d profiles can be tried", WAYS_MAX);
    int rc = way_read(words, &p->ways[p->n_ways], err);
    if (rc == 0 && p->ways[p->n_ways].zstd_level > 0)
        return err_set(
            err, ERR_UNSUPPORTED,
            "zstd cannot be tried; the planner chooses it, or set it in the tag " WAY_TAG);
    p->n_ways += rc == 0;
    return rc;
}

static int programme_read(const struct cli *cli, const struct tune_args *a, struct programme *p)
{
    struct err err;
    *p = (struct programme){.rounds = 1,
                            .deadline_s = DEADLINE_S,
                            .for_s = FOR_S,
                            .goal = goal_find(a->best != NULL ? a->best : "time"),
                            .hosts = cli->operands + 1,
                            .n_hosts = (size_t)cli->n_operands - 1};
    if (p->goal == NULL)
        return cli_usage(cli, "--best must be one of: time, pause, bytes, guest");
    if (cli_number(cli, "--rounds", a->rounds, ROUNDS_MAX, &p->rounds) != 0 ||
        cli_quantity(cli, "--bandwidth", a->bandwidth, UNIT_MIB, WAY_BANDWIDTH_MAX,
                     &p->bandwidth_mib_s) != 0 ||
        cli_quantity(cli, "--downtime", a->downtime, UNIT_MILLISECONDS, MIGRATION_PAUSE_MAX_MS,
                     &p->downtime_ms) != 0)
        return 2;
    if ((a->deadline != NULL && duration_parse("--deadline", a->deadline, MIGRATION_DEADLINE_MAX_S,
                                               &p->deadline_s, &err) < 0) ||
        (a->span != NULL &&
         duration_parse("--for", a->span, MIGRATION_DEADLINE_MAX_S, &p->for_s, &err) < 0))
        return cli_usage(cli, "%s", err.msg);
    for (size_t i = 0; a->tries[i] != NULL; i++)
        if (add_way(p, a->tries[i], &err) < 0)
            return cli_usage(cli, "--try: %s", err.msg);
    return 0;
}

static void add_usual_ways(struct programme *p, bool postcopy)
{
    static const char *const usual[] = {VERDICT_ORDINARY, "no-auto-converge",
                                        "xbzrle",         "parallel=4",
                                        "postcopy",       "postcopy-after-precopy"};
    struct err err;
    for (size_t i = 0; i < ARRAY_SIZE(usual); i++)
        if (postcopy || strstr(usual[i], "postcopy") == NULL)
            REQUIRE(add_way(p, usual[i], &err) == 0);
    REQUIRE(add_way(p, VERDICT_ORDINARY, &err) == 0);
    p->halves = true;
}

static int check_host(const struct cli *cli, const char *name, const json_t *vm, struct err *err)
{
    if (strcmp(name, text_or(vm, "host", "")) == 0)
        return err_set(err, ERR_CONFLICT,
                       "%s already runs on %s; specify other hosts as destinations",
                       text_or(vm, "name", "?"), name);
    return subject_check_host_exists(cli, name, err);
}

/* A host that is not up lets the VM go, and does not take it back. */
static int check_home(const json_t *hosts, const json_t *vm, struct err *err)
{
    JSON_EACH (host, hosts)
        if (json_path_equals(host, "name", text_of(vm, "host")) &&
            !json_path_equals(host, "state", "up"))
            return err_set(err, ERR_CONFLICT, "host %s is %s, so %s could not migrate back to it",
                           text_at(host, "name"), text_or(host, "state", "not up"),
                           text_or(vm, "name", "?"));
    return 0;
}

/* Completes the programme by what the VM is like, and refuses what cannot be tried. */
static int programme_fit(const struct cli *cli, struct programme *p, const json_t *vm,
                         struct err *err)
{
    _cleanup_json_ json_t *list = NULL;
    const char *name = text_or(vm, "name", "?");
    bool postcopy = json_is_true(json_object_get(vm, "postcopy_allowed"));
    if (strcmp(text_or(vm, "state", ""), "running") != 0)
        return err_set(err, ERR_CONFLICT, "%s is not running, so there is nothing to measure",
                       name);
    if (cli_call(cli, "/v1/hosts", NULL, &list, err) < 0 ||
        check_home(json_object_get(list, "hosts"), vm, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < p->n_hosts; i++)
        if (check_host(cli, p->hosts[i], vm, err) < 0)
            return -(int)err->code;
    for (size_t i = 0; i < p->n_ways; i++)
        if (migrate_is_postcopy(p->ways[i].mode) && !postcopy)
            return err_set(err, ERR_DENIED,
                           "%s does not allow post-copy (postcopy_allowed in its metadata)", name);
    if (p->n_ways == 0)
        add_usual_ways(p, postcopy);
    if (trials_of(p) > TRIALS_MAX)
        return err_set(err, ERR_LIMIT,
                       "%zu trials exceed the limit of %d; try fewer hosts or rounds", trials_of(p),
                       TRIALS_MAX);
    return 0;
}

static bool is_halved(const struct programme *p, size_t way)
{
    return p->halves && way == p->n_ways - 1;
}

static void scale_default_times(const struct tune_args *a, const json_t *vm, struct programme *p)
{
    int64_t factor = (MAX(number_at(vm, "memory_mib"), 1) - 1) / DEFAULT_TIMES_MIB + 1;
    if (a->deadline == NULL)
        p->deadline_s = MIN(sat_mul(DEADLINE_S, factor), MIGRATION_DEADLINE_MAX_S);
    if (a->span == NULL)
        p->for_s = MIN(sat_mul(FOR_S, factor), MIGRATION_DEADLINE_MAX_S);
}

static void forecast(FILE *to, const struct programme *p, const json_t *vm)
{
    char words[WAY_SIZE];
    _cleanup_(buf_done) struct buf line = {0};
    buf_addf(&line, "%s (%s) will migrate %zu time%s from %s to", text_or(vm, "name", "?"),
             MIB_TEXT(number_at(vm, "memory_mib")), trials_of(p), trials_of(p) == 1 ? "" : "s",
             text_or(vm, "host", "?"));
    for (size_t i = 0; i < p->n_hosts; i++)
        buf_addf(&line, "%s %s", i > 0 ? " or" : "", p->hosts[i]);
    text_tidy(line.data);
    fprintf(to, "%s and back, within %s; each trial is limited to %s:\n", line.data,
            MS_TEXT(p->for_s * 1000), MS_TEXT(p->deadline_s * 1000));
    for (size_t i = 0; i < p->n_ways; i++) {
        way_write(&p->ways[i], words);
        struct migration_choice how = p->ways[i];
        bool is_skipped =
            vm_choose_connections(vm, &how) && rekey_needs_one_connection(&p->ways[i]);
        fprintf(to, "  %s%s\n", is_halved(p, i) ? "half the bandwidth of the first" : words,
                is_skipped ? " (skipped: the VM is too large for one TLS connection)" : "");
    }
}

/* ---- the trials ---- */

static volatile sig_atomic_t interrupted;

static void on_signal(int number _unused_)
{
    static const char text[] =
        "\nmigrating the VM back before exiting (press Ctrl-\\ to leave it where it is)\n";
    int kept = errno;
    ssize_t written _unused_ = write(STDERR_FILENO, text, sizeof text - 1);
    interrupted = 1;
    errno = kept;
}

static void catch_signals(void)
{
    static const int ends[] = {SIGINT, SIGTERM, SIGHUP};
    const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++)
        sigaction(ends[i], &action, NULL);
    signal(SIGPIPE, SIG_IGN); /* a reader that has gone */
}

static void say_trial(const json_t *raw)
{
    _cleanup_json_ json_t *trial = text_sanitize_json_copy(raw);
    if (strcmp(text_or(trial, "state", ""), "SUCCEEDED") != 0)
        fprintf(stderr, "  %s: %s\n", text_or(trial, "state", "?"), text_or(trial, "message", ""));
    else
        fprintf(stderr, "  %s, downtime %s, copied %s; migrating back (%s)\n",
                MS_TEXT(number_at(trial, "duration_ms")), MS_TEXT(number_at(trial, "downtime_ms")),
                MIB_TEXT(number_at(trial, "transferred_mib")),
                SHELL("skein plan rollback %s", text_at(trial, "plan")));
}

/* Half the bandwidth that the first move had; false: none has succeeded. Where the guest writes
 * more than that, it is slowed ever more and in vain: so the move has a deadline of its own. */
static bool halve(const json_t *trials, struct migration_choice *way)
{
    JSON_EACH (trial, trials) {
        int64_t mib = number_at(trial, "transferred_mib"), ms = number_at(trial, "duration_ms");
        if (mib <= 0 || ms <= 0)
            continue;
        way->bandwidth_mib_s = (uint32_t)MIN(MAX(sat_mul(mib, 500) / ms, 1), WAY_BANDWIDTH_MAX);
        way->deadline_s = (uint32_t)MIN(MAX(ms / 1000 * HALVED_TIMES, HALVED_LEAST_S), UINT32_MAX);
        return true;
    }
    return false;
}

static struct migration_choice within_limits(const struct programme *p, struct migration_choice how)
{
    uint32_t most = (uint32_t)p->bandwidth_mib_s;
    if (most > 0 && (how.bandwidth_mib_s == 0 || how.bandwidth_mib_s > most))
        how.bandwidth_mib_s = most;
    how.downtime_ms = (uint32_t)p->downtime_ms;
    if (how.deadline_s == 0 || how.deadline_s > p->deadline_s)
        how.deadline_s = (uint32_t)p->deadline_s;
    return how;
}

static void stop(json_t *doc, const char *why)
{
    if (why != NULL && text_at(doc, "stopped") == NULL)
        json_object_set_new(doc, "stopped", json_string(why));
}

/* Round by round, so that what the guest does at a time falls on all ways alike. An error: the VM
 * is not at home. */
static int try_all(const struct tuning *t, const struct programme *p, json_t *doc, struct err *err)
{
    json_t *trials = json_object_get(doc, "trials");
    int failures = 0;
    for (size_t i = 0; i < trials_of(p); i++) {
        struct migration_choice way = p->ways[i % p->n_ways];
        const char *to = p->hosts[i / p->n_ways % p->n_hosts];
        char words[WAY_SIZE];
        stop(doc, failures >= FAILURES_MAX ? "too many migrations failed" : tuning_over(t));
        if (text_at(doc, "stopped") != NULL)
            break;
        if (is_halved(p, i % p->n_ways) && !halve(trials, &way))
            continue;
        way_write(&way, words);
        fprintf(stderr, "%zu of %zu: %s, to %s\n", i + 1, trials_of(p), words, to);
        json_t *trial = json_pack("{s:s, s:s}", "way", words, "to", to);
        json_array_append_new(trials, trial);
        struct migration_choice how = within_limits(p, way);
        if (vm_choose_connections(t->listed, &how) && rekey_needs_one_connection(&way)) {
            json_object_set_new(trial, "state", json_string("REFUSED"));
            json_object_set_new(trial, "message",
                                json_string("the VM is too large: " REKEY_REASON));
            say_trial(trial);
            continue;
        }
        if (trial_run(t, to, &how, trial, err) < 0)
            stop(doc, err->msg);
        say_trial(trial);
        failures += strcmp(text_at(trial, "state"), "FAILED") == 0;
        if (strcmp(text_at(trial, "state"), "CANCELLED") == 0)
            stop(doc, tuning_over(t));
        if (trial_go_home(t, trial, &how, err) < 0) {
            stop(doc, "the VM did not return to its original host");
            return -(int)err->code;
        }
    }
    return 0;
}

/* ---- all of it ---- */

static int show(const struct cli *cli, json_t *doc, FILE *page, struct err *err)
{
    _cleanup_json_ json_t *tidy = text_sanitize_json_copy(doc);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        (cli->format == CLI_HTML ? tune_page : tune_text)(stdout, tidy);
    if (page != NULL)
        tune_page(page, tidy);
    return page != NULL && (fflush(page) != 0 || ferror(page))
               ? err_set(err, ERR_IO, "--page: cannot write the file: %m")
               : 0;
}

static int tune(const struct tuning *t, const struct programme *p, FILE *page, struct err *err)
{
    struct err away = {0};
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:s, s:o, s:n, s:[]}", "vm", t->vm, "uuid", t->uuid, "home", t->home,
                  "started_at", canon_time((uint64_t)args_now()), "stopped", "trials");
    catch_signals();
    bool at_home = try_all(t, p, doc, &away) == 0;
    json_object_set_new(doc, "at_home", json_boolean(at_home));
    verdict_add(doc, p->goal);
    int rc = show(t->cli, doc, page, err);
    if (!at_home) {
        *err = away;
        return -(int)err->code;
    }
    if (rc == 0 && text_at(doc, "stopped") != NULL)
        return err_set(err, ERR_CANCELLED, "not all trials ran: %s", text_at(doc, "stopped"));
    if (rc == 0 && text_at(doc, "best") == NULL)
        return err_set(err, ERR_CONFLICT, "no profile succeeded in every trial; try: %s",
                       SHELL("skein doctor %s %s", t->uuid, p->hosts[0]));
    return rc;
}

static int run(const struct cli *cli, const struct tune_args *a, struct programme *p,
               struct err *err)
{
    _cleanup_(freep) char *reason = NULL;
    _cleanup_(sign_closep) struct signer *asker = NULL, *approver = NULL;
    _cleanup_json_ json_t *vms = NULL;
    _cleanup_(fclosep) FILE *page = NULL;
    const json_t *vm = NULL;
    if (cli_call(cli, "/v1/vms", NULL, &vms, err) < 0 ||
        vm_find(json_object_get(vms, "vms"), cli->operands[0], &vm, err) < 0)
        return -(int)err->code;
    /* A command that was killed may have left the VM on one of the destinations. */
    bool is_away = texts_contain_n(p->hosts, p->n_hosts, text_of(vm, "host"));
    _cleanup_json_ json_t *unfinished = is_away ? trial_find_unfinished(cli, vm) : NULL;
    if (unfinished != NULL) {
        text_print_line(stderr, "an interrupted trial has left the VM on %s; it returns first",
                        text_of(vm, "host"));
        json_object_set(json_unconst(vm), "host", json_at(unfinished, "host"));
    }
    if (programme_fit(cli, p, vm, err) < 0)
        return -(int)err->code;
    scale_default_times(a, vm, p);
    forecast(a->dry_run ? stdout : stderr, p, vm);
    if (a->dry_run)
        return 0;
    struct sign_args sign = a->sign;
    sign.reason = reason = xasprintf(TRIAL_REASON "%s%s", text_of(vm, "host"),
                                     sign.reason != NULL ? ": " : "", or_empty(sign.reason));
    if (sign_open(cli, &sign, &asker, err) < 0 ||
        (a->approver.key != NULL && sign_open(cli, &a->approver, &approver, err) < 0))
        return -(int)err->code;
    if (!a->sign.yes && !confirm("start the trials?"))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    if (a->page != NULL && (page = output_open(a->page)) == NULL)
        return err_set(err, ERR_IO, "--page %s: %m", a->page);
    const struct tuning t = {.cli = cli,
                             .asker = asker,
                             .approver = approver,
                             .ticket = a->ticket,
                             .vm = text_or(vm, "name", ""),
                             .uuid = text_or(vm, "uuid", ""),
                             .home = text_or(vm, "host", ""),
                             .listed = vm,
                             .interrupted = &interrupted,
                             .until = clock_mono() + p->for_s * 1000};
    if (unfinished != NULL && trial_go_home(&t, unfinished, &p->ways[0], err) < 0)
        return -(int)err->code;
    return tune(&t, p, page, err);
}

CLI_COMMAND(
    cmd_tune, struct tune_args, a,
    (.name = "vm tune", .formats = CLI_JSON | CLI_HTML, .min = 2, .max = 1 + HOSTS_MAX),
    "usage: skein vm tune [--key FILE] [--approver-key FILE] [--try PROFILE]... [--best GOAL]\n"
    "                     [--rounds N] [--bandwidth MIB] [--downtime MS] [--deadline TIME]\n"
    "                     [--for TIME] [--page FILE] [--dry-run] [-o table|json|html] VM "
    "HOST...\n\n"
    "Find the best migration settings for a running VM. The command migrates the VM to each HOST\n"
    "and back with several profiles. For each outbound migration, it measures the time, the\n"
    "downtime, the data transferred and the guest's slowdown. It then prints the best profile,\n"
    "and the VM metadata that selects this profile.\n\n"
    "The VM is migrated back after each trial, even if you press Ctrl-C. Every migration is a\n"
    "plan that needs approval. The command approves it with --approver-key, or with your key if\n"
    "users may approve their own plans. Otherwise, it waits for an approver.\n\n",
    OPTION("--try PROFILE", a.tries,
           "try only this profile (repeatable): a comma-separated list of\n"
           "precopy, postcopy, postcopy-after-precopy, no-auto-converge,\n"
           "xbzrle, parallel=N and bandwidth=MIB. The default profiles are\n"
           "precopy, no-auto-converge, xbzrle, parallel=4, half the bandwidth\n"
           "of the first trial, and post-copy if the VM allows it"),
    OPTION("--best GOAL", a.best,
           "what to minimise: time (the default), pause (downtime), bytes, or\n"
           "guest (the time that the guest loses)"),
    OPTION("--rounds N", a.rounds, "try each profile N times per host (default: 1)"),
    OPTION("--bandwidth MIB", a.bandwidth, "limit each trial to this many MiB/s"),
    OPTION("--downtime MS", a.downtime, "limit the downtime of each trial"),
    OPTION("--deadline TIME", a.deadline,
           "limit the duration of each trial (default: 10m per 16 GiB)"),
    OPTION("--for TIME", a.span, "start no more trials after this time (default: 1h per 16 GiB)"),
    OPTION("--page FILE", a.page, "also write an HTML report with charts"),
    OPTION("--dry-run", a.dry_run, "show the trials without running them"),
    OPTION("--approver-key FILE", a.approver.key,
           "approve each migration with this second user's key"),
    OPTION("--approver-cert FILE", a.approver.certificate,
           "that user's certificate (default: next to the key)"),
    OPTION("--ticket TEXT", a.ticket, "the change ticket, if an approval rule requires one"),
    KEY_OPTIONS(a.sign),
    HELP_TEXT("\n"
              "The exit status is 0 if all trials ran, at least one profile works, and the VM is "
              "back on\n"
              "its original host.\n"),
    EXAMPLES(
        "  skein vm tune --key olga.key --page db1.html db1 hv3\n"
        "  skein vm tune --key olga.key --approver-key anna.key --bandwidth 200 --for 30m db1 "
        "hv3 hv4\n"
        "  skein vm tune --key olga.key --try precopy --try xbzrle,bandwidth=50 --best bytes db1 "
        "hv3\n"))
{
    struct programme p;
    a.sign.reason = "skein vm tune";
    int rc;
    if ((rc = programme_read(cli, &a, &p)) != 0 ||
        (!a.dry_run && (rc = sign_check(cli, &a.sign)) != 0))
        return rc;
    if (a.dry_run && cli->format != CLI_TABLE)
        return cli_usage(cli, "--dry-run cannot be used with -o");
    if (a.approver.certificate != NULL && a.approver.key == NULL)
        return cli_usage(cli, "--approver-cert requires --approver-key");
    if (!a.sign.yes && !a.dry_run && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    a.approver.reason = a.sign.reason;
    a.approver.lifetime = a.sign.lifetime;
    return run(cli, &a, &p, err) < 0 ? cli_failed(err) : 0;
}
