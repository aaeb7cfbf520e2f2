/* skein-agent: the peer that runs on every hypervisor host. */
#include <getopt.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/certificates/revoker.h"
#include "agent/io/config/check_values.h"
#include "agent/io/consensus/recover.h"
#include "agent/io/daemon/agent.h"
#include "agent/io/hostd/client.h"
#include "agent/io/hypervisor/start_gate.h"
#include "agent/io/integrations/notifier.h"
#include "agent/io/show_sensors.h"
#include "planner/worker/worker.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/base/version.h"

static const char help[] =
    "skein-agent - run the Skein agent on this host\n\n"
    "usage: skein-agent -c FILE [-n | --try-notices] [-d]\n"
    "       skein-agent -c FILE --recover ...   see: skein recover --help\n"
    "       skein-agent [-c FILE] --override-start-gate VM\n"
    "       skein-agent [-c FILE] --sensors     see: skein sensors --help\n\n"
    "  -c FILE        read this configuration file (default /etc/skein/agent.conf)\n"
    "  -n             check the configuration and the files that it names, then exit\n"
    "  --try-notices  send a test notification to each receiver in notices.to, then exit\n"
    "  --override-start-gate VM\n"
    "                 let libvirt start this protected VM once, without asking the voters;\n"
    "                 the audit log records the start. The VM must run on no other host\n"
    "  -d             log debug messages too\n"
    "  -V, --version  print the version and exit\n"
    "  -h, --help     print this help and exit\n\n"
    "The agent runs in the foreground and logs to stderr (to the journal under systemd).\n"
    "If " HOSTD_VARIABLE " is set, skein-hostd does all work that needs root.\n"
    "SIGHUP reloads the certificates, the revocation list and the roster.\n"
    "SIGTERM stops the agent. VMs and running migrations are not affected, and the agent\n"
    "resumes monitoring them when it starts again.\n\n"
    "examples:\n"
    "  skein-agent -n -c /etc/skein/agent.conf\n"
    "  skein-agent -c /etc/skein/agent.conf\n\n"
    "exit status: 0 success, 1 failure (the cause is printed), 2 usage error\n";

#define DEFAULT_CONFIG "/etc/skein/agent.conf"

/* Options without a short form. */
enum {
    OPT_RECOVER = 256,
    OPT_REASON,
    OPT_OUT,
    OPT_FROM,
    OPT_YES,
    OPT_SENSORS,
    OPT_NOTICES,
    OPT_OVERRIDE
};

/* Before there is a configuration, and for people who may not read it, too: path NULL is the usual
 * one. */
static int sensors_main(const char *path)
{
    struct config *config = NULL;
    struct err err = {0};
    int rc = 0;
    log_init("skein-agent", LOG_LEVEL_WARN);
    if (path != NULL || access(DEFAULT_CONFIG, R_OK) == 0)
        rc = config_load(path != NULL ? path : DEFAULT_CONFIG, &config, &err);
    if (rc >= 0)
        rc = show_sensors(config, &err);
    if (rc < 0)
        fprintf(stderr, "error: %s: %s\n", err_name(err.code), err.msg);
    config_free(config);
    return rc < 0 ? 1 : 0;
}

static char *user_name(void)
{
    const struct passwd *user = getpwuid(getuid());
    const char *sudo = getenv("SUDO_USER");
    return sudo != NULL ? xasprintf("%s (%s)", user != NULL ? user->pw_name : "?", sudo)
                        : xasprintf("%s", user != NULL ? user->pw_name : "?");
}

static int override_gate(const struct config *config, const char *vm, struct err *err)
{
    _cleanup_(freep) char *who = user_name();
    int rc = start_gate_override(config->host_dir, vm, who, err);
    if (rc == 0)
        printf("VM %s can pass the start gate once in the next 10 minutes.\n"
               "If the VM is also running on another host, a start can corrupt its disks.\n",
               vm);
    return rc;
}

static int recover_now(struct recover_conf *recover, const struct config *config, struct err *err)
{
    _cleanup_(freep) char *who = user_name();
    recover->config = config;
    recover->who = who;
    recover->wall = (msec)time(NULL) * 1000;
    return recover_run(recover, stdout, err);
}

/* glibc keeps up to 450 freed blocks for each thread, and never gives their pages back: 0.2 MB of
 * an agent at rest, more after work. Only the environment at a program's start turns that off, so
 * the agent starts itself once more; what it starts in turn does not inherit the setting. Tunables
 * of an operator's are kept, and so is a profiler (LD_PRELOAD), which would lose its program. */
static void do_without_thread_caches(char **argv)
{
    static const char name[] = "GLIBC_TUNABLES", none[] = "glibc.malloc.tcache_count=0";
    const char *set = getenv(name);
    if ((set != NULL && strcmp(set, none) != 0) || getenv("LD_PRELOAD") != NULL)
        return;
    _cleanup_(freep) char *program = set == NULL ? realpath("/proc/self/exe", NULL) : NULL;
    if (program != NULL && getauxval(AT_SECURE) == 0 && setenv(name, none, 1) == 0)
        execv(program, argv); /* failing, it runs as it is */
    unsetenv(name);
}

struct args {
    const char *path;     /* NULL: the usual one */
    const char *override; /* a VM, or NULL */
    struct recover_conf recover;
    bool recovers, sensors, notices, check, debug;
};

/* The exit status, or -1: go on. */
static int take_option(struct args *a, int c)
{
    switch (c) {
    case 'c':
        a->path = optarg;
        return -1;
    case 'n':
        a->check = true;
        return -1;
    case 'd':
        a->debug = true;
        return -1;
    case OPT_RECOVER:
        a->recovers = true;
        return -1;
    case OPT_REASON:
        a->recover.reason = optarg;
        return -1;
    case OPT_OUT:
        a->recover.out = optarg;
        return -1;
    case OPT_FROM:
        a->recover.from = optarg;
        return -1;
    case OPT_YES:
        a->recover.apply = true;
        return -1;
    case OPT_SENSORS:
        a->sensors = true;
        return -1;
    case OPT_NOTICES:
        a->notices = true;
        return -1;
    case OPT_OVERRIDE:
        a->override = optarg;
        return -1;
    case 'V':
        printf("skein-agent %s\n", skein_version);
        return 0;
    case 'h':
        fputs(help, stdout);
        return 0;
    default:
        fputs("try: skein-agent --help\n", stderr);
        return 2;
    }
}

static int run(struct args *a)
{
    struct config *config = NULL;
    struct err err = {0};
    if (a->sensors)
        return sensors_main(a->path);
    a->path = a->path != NULL ? a->path : DEFAULT_CONFIG;
    bool serves = !a->recovers && !a->notices && !a->check && a->override == NULL;
    log_init("skein-agent", LOG_LEVEL_WARN);
    int rc = serves && getenv(HOSTD_VARIABLE) != NULL ? hostd_connect(&err) : 0;
    if (rc >= 0)
        rc = config_load(a->path, &config, &err);
    if (rc >= 0 &&
        hostd_is_connected()) /* take the ports from skein-hostd, which can read qemu.conf */
        replace_copy(&config->migration_ports, hostd_get_migration_ports());
    if (rc >= 0 && a->override != NULL) {
        rc = override_gate(config, a->override, &err);
    } else if (rc >= 0) {
        log_init("skein-agent", a->debug ? LOG_LEVEL_DEBUG : config_log_level(config));
        config_log_warnings(config);
        rc = a->recovers ? recover_now(&a->recover, config, &err)
             : a->notices
                 ? notifier_try(&config->notices, config->cluster, config->host, stdout, &err)
             : a->check ? agent_check(config, &err)
                        : agent_run(config, &err);
    }
    if (rc < 0)
        fprintf(stderr, "error: %s: %s\n", err_name(err.code), err.msg);
    else if (a->check)
        printf("%s: the configuration is valid\n", a->path);
    config_free(config);
    return rc < 0 ? 1 : 0;
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"help", no_argument, NULL, 'h'},
        {"version", no_argument, NULL, 'V'},
        {"recover", no_argument, NULL, OPT_RECOVER},
        {"reason", required_argument, NULL, OPT_REASON},
        {"out", required_argument, NULL, OPT_OUT},
        {"from", required_argument, NULL, OPT_FROM},
        {"yes", no_argument, NULL, OPT_YES},
        {"sensors", no_argument, NULL, OPT_SENSORS},
        {"try-notices", no_argument, NULL, OPT_NOTICES},
        {"override-start-gate", required_argument, NULL, OPT_OVERRIDE},
        {0}};
    struct args args = {0};
    worker_main_if_asked(argc, argv);
    revoker_main_if_asked(argc, argv);
    start_gate_main_if_asked(argc, argv);
    for (int c; (c = getopt_long(argc, argv, "c:ndVh", options, NULL)) != -1;) {
        int status = take_option(&args, c);
        if (status >= 0)
            return status;
    }
    if (optind < argc) {
        fprintf(stderr, "error: unexpected argument \"%s\"; try: skein-agent --help\n",
                argv[optind]);
        return 2;
    }
    if (!args.recovers && !args.sensors && !args.notices && !args.check)
        do_without_thread_caches(argv);
    return run(&args);
}
