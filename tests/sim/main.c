/* The simulation as a program. See --help. */
#include <errno.h>
#include <getopt.h>
#include <time.h>

#include "tests/sim/all.h"

static const char *const help =
    "usage: simulate [OPTION]...\n"
    "Runs a cluster in virtual time under faults, seed by seed, and checks the invariants.\n"
    "\n"
    "  --seed N        one seed alone\n"
    "  --from N        the first seed (1)\n"
    "  --seeds N       how many (100)\n"
    "  --hosts N       hosts of the cluster (3 to 6, by the seed)\n"
    "  --ha            with high availability: hosts fail, and their VMs are restarted\n"
    "  --days          two days with the shipped policies, standby, load, heat and failures\n"
    "  --all           every feature together, with checks of progress and truth\n"
    "  --bind[=CHECK]  no effect, because every check is binding\n"
    "  --cover         with --all: stop once every command has been accepted, or else fail\n"
    "  --scenario NAME play a scripted incident with high availability; \"all\" plays each one\n"
    "  --quiet         no faults\n"
    "  --virtual N     seconds of faults (10 to 120, by the seed)\n"
    "  --trace         print what happens\n"
    "  --twice[=N]     run each seed, or the first N, twice and compare the results\n"
    "  --need-variety  fail unless everything that may happen did\n"
    "\n"
    "Exit status: 0 nothing is broken, 1 something is, 2 wrong usage.\n";

struct options {
    struct sim_conf conf;
    uint64_t from, n, twice;
    const char *scenario;
    bool one, variety, cover;
    struct all_report report;
};

static int read_number(const char *text, uint64_t *ret)
{
    char *end;
    errno = 0;
    *ret = strtoull(text, &end, 10);
    return errno != 0 || end == text || *end != '\0' ? -1 : 0;
}

static int read_options(int argc, char **argv, struct options *o)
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
        {"help", no_argument, NULL, '?'},
        {NULL, 0, NULL, 0},
    };

    *o = (struct options){.from = 1, .n = 100};
    uint64_t number = 0;
    for (int c; (c = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (c == 'b')
            continue;
        if (c == 'A') {
            o->conf.report = &o->report;
            o->conf.ha = o->conf.days = true;
        }
        if (c == 'c')
            o->scenario = optarg;
        else if (optarg != NULL && read_number(optarg, &number) < 0)
            return -1;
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
            o->conf.hosts = (int)MIN(number, (uint64_t)SIM_HOSTS_MAX);
        } else if (c == 'v') {
            o->conf.chaos = (msec)number * 1000;
        }
        o->conf.quiet = o->conf.quiet || c == 'q';
        o->conf.trace = o->conf.trace || c == 't';
        o->conf.ha = o->conf.ha || c == 'a' || c == 'c' || c == 'd';
        o->conf.days = o->conf.days || c == 'd';
        o->variety = o->variety || c == 'y';
        o->cover = o->cover || c == 'C';
        if (c == '?')
            return -1;
    }
    return optind < argc || (o->conf.hosts != 0 && o->conf.hosts < 3) ? -1 : 0;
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
    else if (o->conf.report != NULL)
        printf(" --all");
    else if (o->conf.days)
        printf(" --days");
    else if (o->conf.ha)
        printf(" --ha");
    if (o->conf.hosts != 0)
        printf(" --hosts %d", o->conf.hosts);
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
    if (rc == 0 && twice)
        rc = sim_run(&o->conf, counts, &again, &err);
    if (rc == 0 && twice && hash != again)
        rc = err_set(&err, ERR_CONFLICT, "invariant 15 is broken: the second run went otherwise");
    if (rc < 0) {
        printf("seed %llu: %s\n", (unsigned long long)o->conf.seed, err.msg);
        print_replay(o, program);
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
    if (conf->report != NULL)
        return all_print_report(conf->report) || !variety ? 0 : -1;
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

static int run_seeds(struct options *o, struct sim_counts *counts, const char *program)
{
    for (uint64_t i = 0; i < o->n; i++) {
        o->conf.seed = o->from + i;
        if (run_one(o, counts, program) < 0)
            return -1;
        if (o->cover && all_find_uncovered_command(&o->report) == NULL)
            o->n = i + 1;
    }
    return 0;
}

/* Returns the exit status. */
static int run_scenarios(struct options *o, struct sim_counts *counts, const char *program)
{
    int status = 2;
    for (size_t i = 0; (o->conf.scenario = ha_scenario_at(i)) != NULL; i++) {
        if (strcmp(o->scenario, "all") != 0 && strcmp(o->scenario, o->conf.scenario->name) != 0)
            continue;
        o->conf.hosts = o->conf.scenario->hosts;
        if (run_seeds(o, counts, program) < 0)
            return 1;
        printf("ok: %s\n", o->conf.scenario->name);
        status = 0;
    }
    if (status != 0)
        fprintf(stderr, "there is no scenario \"%s\"; see tests/sim/ha_scenarios.c\n", o->scenario);
    return status;
}

int main(int argc, char **argv)
{
    struct options o;
    struct sim_counts counts = {0};
    if (read_options(argc, argv, &o) < 0) {
        fputs(help, stdout);
        return argc == 2 && strcmp(argv[1], "--help") == 0 ? 0 : 2;
    }
    double began = cpu_seconds();
    if (o.scenario != NULL)
        return run_scenarios(&o, &counts, argv[0]);
    if (run_seeds(&o, &counts, argv[0]) < 0)
        return 1;
    if (print_counts(&counts, o.n, cpu_seconds() - began, &o.conf, o.variety) < 0)
        return 1;
    const char *uncovered = o.cover ? all_find_uncovered_command(&o.report) : NULL;
    if (uncovered != NULL)
        printf("the command %s was never accepted; give it a recipe or an exemption in "
               "tests/sim/all_commands.c\n",
               uncovered);
    return uncovered != NULL;
}
