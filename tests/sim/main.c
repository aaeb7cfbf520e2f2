/* The simulation as a program. See --help. */
#include <ctype.h>
#include <errno.h>
#include <getopt.h>
#include <limits.h>
#include <time.h>

#include "planner/worker/api/policy.h"
#include "tests/sim/all.h"

static const char *const help =
    "usage: simulate [OPTION]...\n"
    "Runs a cluster in virtual time under faults, seed by seed, and checks the invariants.\n"
    "\n"
    "  --seed N        one seed alone; short for --from N --seeds 1\n"
    "  --from N        the first seed (1)\n"
    "  --seeds N       how many (100)\n"
    "  --hosts N       hosts of the cluster (3 to 6, or 2 to 9 with --all, by the seed)\n"
    "  --ha            with high availability: hosts fail, and their VMs are restarted\n"
    "  --days          two days with the shipped policies, standby, load, heat and failures\n"
    "  --all           every feature together, with checks of progress and truth\n"
    "  --bind[=CHECK]  no effect, because every check is binding\n"
    "  --cover         with --all: stop once every command has been accepted, and every member\n"
    "                  and setting has been drawn, or else fail\n"
    "  --check LIST    with --all: judge only these checks, such as P3,T8, beside the safety\n"
    "                  invariants; \"none\" selects no check\n"
    "  --keep-going    list every seed that fails, instead of stopping at the first\n"
    "  --scenario NAME play a written incident or regression test; \"incidents\",\n"
    "                  \"regressions\" and \"all\" play each one of these, and \"list\" names "
    "them\n"
    "  --quiet         inject no faults\n"
    "  --virtual N     seconds of faults (up to 120, by the seed, or 840 with --all)\n"
    "  --trace         print what happens\n"
    "  --twice[=N]     run each seed, or the first N, twice and compare the results\n"
    "  --need-variety  fail unless every kind of event has occurred at least once; with --all,\n"
    "                  unless every pair of features has overlapped and every queue was full\n"
    "\n"
    "Exit status: 0 nothing is broken, 1 something is, 2 wrong usage.\n";

struct options {
    struct sim_conf conf;
    uint64_t from, n, twice;
    const char *scenario;
    bool one, variety, cover, keeps_going;
    struct all_report report;
};

static int read_number(const char *text, uint64_t *ret)
{
    char *end;
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return errno != 0 || !isdigit((unsigned char)text[0]) || *end != '\0' ? -1 : 0;
}

static bool are_checks(const char *list)
{
    _cleanup_(freep) char *copy = xstrdup(list);
    char *rest = copy;
    for (const char *name = strsep(&rest, ","); name != NULL; name = strsep(&rest, ","))
        if (!all_is_check(name))
            return text_is(list, "none");
    return true;
}

static int check_options(const struct options *o, struct err *err)
{
    bool is_all = o->conf.report != NULL;
    int least_hosts = is_all ? 2 : 3, most_hosts = is_all ? ALL_HOSTS_MAX : SIM_HOSTS_MAX;
    if (o->conf.hosts != 0 && (o->conf.hosts < least_hosts || o->conf.hosts > most_hosts))
        return err_set(err, ERR_INVALID, "--hosts must be %d to %d", least_hosts, most_hosts);
    if (o->n == 0)
        return err_set(err, ERR_INVALID, "--seeds must be at least 1");
    if (o->cover && !is_all)
        return err_set(err, ERR_INVALID, "--cover requires --all");
    if (o->conf.hosts != 0 && o->scenario != NULL)
        return err_set(err, ERR_INVALID, "--hosts does not apply to a scenario");
    if (o->conf.checks == NULL)
        return 0;
    if (!is_all && o->scenario == NULL)
        return err_set(err, ERR_INVALID, "--check requires --all or --scenario");
    if (!are_checks(o->conf.checks))
        return err_set(
            err, ERR_INVALID,
            "--check: \"%s\" contains an unknown check; the report of --all lists the checks",
            o->conf.checks);
    return 0;
}

/* Fails without an error code for --help, and for a mistake that getopt has already reported. */
static int read_options(int argc, char **argv, struct options *o, struct err *err)
{
    static const struct option options[] = {
        {"seed", required_argument, NULL, 's'},
        {"from", required_argument, NULL, 'f'},
        {"seeds", required_argument, NULL, 'n'},
        {"hosts", required_argument, NULL, 'h'},
        {"virtual", required_argument, NULL, 'v'},
        {"ha", no_argument, NULL, 'a'},
        {"days", no_argument, NULL, 'd'},
        {"scenario", required_argument, NULL, 'c'},
        {"quiet", no_argument, NULL, 'q'},
        {"trace", no_argument, NULL, 't'},
        {"twice", optional_argument, NULL, '2'},
        {"need-variety", no_argument, NULL, 'y'},
        {"all", no_argument, NULL, 'A'},
        {"bind", optional_argument, NULL, 'b'},
        {"cover", no_argument, NULL, 'C'},
        {"check", required_argument, NULL, 'k'},
        {"keep-going", no_argument, NULL, 'K'},
        {"help", no_argument, NULL, '?'},
        {NULL, 0, NULL, 0},
    };

    *o = (struct options){.from = 1, .n = 100};
    uint64_t number = 0;
    for (int c, index = 0; (c = getopt_long(argc, argv, "", options, &index)) != -1;) {
        if (c == 'b')
            continue;
        if (c == 'A') {
            o->conf.report = &o->report;
            o->conf.ha = o->conf.days = true;
        }
        if (c == 'c')
            o->scenario = optarg;
        else if (c == 'k')
            o->conf.checks = optarg;
        else if (optarg != NULL && read_number(optarg, &number) < 0)
            return err_set(err, ERR_INVALID, "--%s requires a whole number, not \"%s\"",
                           options[index].name, optarg);
        if (c == 's' || c == 'f')
            o->from = number;
        if (c == 's') {
            o->one = true;
            o->n = 1;
        } else if (c == 'n') {
            o->n = number;
        } else if (c == '2') {
            o->twice = optarg != NULL ? number : UINT64_MAX;
        } else if (c == 'h') {
            o->conf.hosts = (int)MIN(number, (uint64_t)INT_MAX);
        } else if (c == 'v') {
            o->conf.chaos = (msec)number * 1000;
        }
        o->conf.quiet = o->conf.quiet || c == 'q';
        o->conf.trace = o->conf.trace || c == 't';
        o->conf.ha = o->conf.ha || c == 'a' || c == 'c' || c == 'd';
        o->conf.days = o->conf.days || c == 'd';
        o->variety = o->variety || c == 'y';
        o->cover = o->cover || c == 'C';
        o->keeps_going = o->keeps_going || c == 'K';
        if (c == '?')
            return -1;
    }
    if (optind < argc)
        return err_set(err, ERR_INVALID, "unexpected argument \"%s\"", argv[optind]);
    return check_options(o, err);
}

static double cpu_seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void print_replay(const struct options *o, const char *program)
{
    printf("replay: %s --seed %llu --trace", program, (unsigned long long)o->conf.seed);
    if (o->conf.scenario != NULL)
        printf(" --scenario %s", o->conf.scenario->name);
    else if (o->conf.all_scenario != NULL)
        printf(" --scenario %s", o->conf.all_scenario->name);
    else if (o->conf.report != NULL)
        printf(" --all");
    else if (o->conf.days)
        printf(" --days");
    else if (o->conf.ha)
        printf(" --ha");
    if (o->conf.hosts != 0)
        printf(" --hosts %d", o->conf.hosts);
    if (o->conf.checks != NULL)
        printf(" --check %s", o->conf.checks);
    if (o->conf.chaos != 0)
        printf(" --virtual %lld", (long long)o->conf.chaos / 1000);
    puts(o->conf.quiet ? " --quiet" : "");
}

static int run_one(struct options *o, struct sim_counts *counts, const char *program)
{
    struct err err = {0};
    uint64_t hash = 0, again = 0;
    bool twice = o->conf.seed - o->from < o->twice;
    int rc = sim_run(&o->conf, counts, &hash, &err);
    if (rc == 0 && twice) {
        const struct all_report report = o->report; /* a seed counts only once */
        struct sim_counts ignored = {0};
        rc = sim_run(&o->conf, &ignored, &again, &err);
        o->report = report;
    }
    if (rc == 0 && twice && hash != again)
        rc = err_set(&err, ERR_CONFLICT, "invariant 15 is broken: the second run went otherwise");
    if (rc < 0) {
        printf("seed %llu: %s\n", (unsigned long long)o->conf.seed, err.msg);
        print_replay(o, program);
        fflush(stdout);
    }
    return rc;
}

static int print_counts(const struct sim_counts *c, uint64_t seeds, double cpu,
                        const struct sim_conf *conf, bool variety)
{
    bool missing = false;
    printf("%llu seeds, %.1f s of CPU, %.1f virtual hours, %.0f virtual seconds a second of CPU\n",
           (unsigned long long)seeds, cpu, (double)c->virtual_ms / 3.6e6,
           (double)c->virtual_ms / 1000 / cpu);
    if (conf->report != NULL) {
        if (all_print_report(conf->report) || !variety)
            return 0;
        puts("--need-variety: some features have never overlapped, or some queue was never full");
        return -1;
    }
#define X(name)                                                                                    \
    printf("%s %llu  ", #name, (unsigned long long)c->name);                                       \
    if (variety && c->name == 0) {                                                                 \
        printf("(NEVER)  ");                                                                       \
        missing = true;                                                                            \
    }
    if (conf->days) {
        SIM_DAYS_COUNTS(X)
    } else if (conf->ha) {
        SIM_HA_COUNTS(X)
    } else {
        SIM_COUNTS(X)
    }
#undef X
    putchar('\n');
    return missing ? -1 : 0;
}

static bool is_covered(const struct all_report *report)
{
    _cleanup_(buf_done) struct buf missing = {0};
    all_list_uncovered(report, &missing);
    return missing.len == 0;
}

/* Returns the number of seeds that have failed. */
static unsigned run_seeds(struct options *o, struct sim_counts *counts, const char *program)
{
    unsigned n_failed = 0;
    for (uint64_t i = 0; i < o->n && (n_failed == 0 || o->keeps_going); i++) {
        o->conf.seed = o->from + i;
        n_failed += run_one(o, counts, program) < 0;
        if (o->cover && is_covered(&o->report))
            o->n = i + 1;
    }
    return n_failed;
}

/* Selects the scenario with this index, and returns its name. NULL: there are no more. */
static const char *select_scenario(struct options *o, size_t index)
{
    size_t n_incidents = 0;
    while (ha_scenario_at(n_incidents) != NULL)
        n_incidents++;
    o->conf.scenario = ha_scenario_at(index);
    if (o->conf.scenario != NULL) {
        o->conf.hosts = o->conf.scenario->hosts;
        return o->conf.scenario->name;
    }
    o->conf.all_scenario = all_scenario_at(index - n_incidents);
    o->conf.report = &o->report;
    o->conf.days = true;
    o->conf.hosts = 0;
    return o->conf.all_scenario != NULL ? o->conf.all_scenario->name : NULL;
}

/* Returns the exit status. */
static int run_scenarios(struct options *o, struct sim_counts *counts, const char *program)
{
    const char *name;
    unsigned n_played = 0, n_failed = 0;
    for (size_t i = 0; (name = select_scenario(o, i)) != NULL; i++) {
        const char *group = o->conf.scenario != NULL ? "incidents" : "regressions";
        if (text_is(o->scenario, "list")) {
            printf("%-12s %s\n", group, name);
            n_played++;
            continue;
        }
        if (!text_is(o->scenario, "all") && !text_is(o->scenario, group) &&
            !text_is(o->scenario, name))
            continue;
        bool has_failed = run_seeds(o, counts, program) > 0;
        printf("%s: %s\n", has_failed ? "FAILED" : "ok", name);
        n_played++;
        n_failed += has_failed;
    }
    if (n_played > 0)
        return n_failed > 0;
    fprintf(stderr, "there is no scenario \"%s\"; see --scenario list\n", o->scenario);
    return 2;
}

int main(int argc, char **argv)
{
    struct options o;
    struct sim_counts counts = {0};
    struct err err = {0};
    if (read_options(argc, argv, &o, &err) < 0) {
        if (err.code != ERR_OK)
            fprintf(stderr, "simulate: %s; see --help\n", err.msg);
        else
            fputs(help, stdout);
        return err.code == ERR_OK && text_is(argv[optind - 1], "--help") ? 0 : 2;
    }
    if (o.conf.days || o.scenario != NULL)
        policy_compile_shipped(); /* as the worker does, and not again for each evaluation */
    double began = cpu_seconds();
    if (o.scenario != NULL)
        return run_scenarios(&o, &counts, argv[0]);
    unsigned n_failed = run_seeds(&o, &counts, argv[0]);
    if (n_failed > 0 && !o.keeps_going)
        return 1;
    if (print_counts(&counts, o.n, cpu_seconds() - began, &o.conf, o.variety) < 0)
        return 1;
    _cleanup_(buf_done) struct buf missing = {0};
    if (o.cover)
        all_list_uncovered(&o.report, &missing);
    fputs(or_empty(missing.data), stdout);
    if (n_failed > 0)
        printf("%u of %llu seeds have failed\n", n_failed, (unsigned long long)o.n);
    return n_failed > 0 || missing.len > 0;
}
