/* skein check: a plugin for Nagios, Icinga and Zabbix. */
#include <signal.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/inspect/check_line.h"
#include "proto/base/version.h"
#include "proto/canon.h"

#define TIMEOUT_MAX_S 3600

static bool has_printed_result;

static void time_out(int signal_number _unused_)
{
    static const char line[] = "SKEIN CRITICAL - no agent has answered within the timeout\n";
    ssize_t written _unused_ = write(STDOUT_FILENO, line, sizeof line - 1);
    _exit(CHECK_STATE_CRITICAL);
}

static int print_result(enum check_state state, char *line)
{
    puts(line);
    free(line);
    has_printed_result = true;
    return (int)state;
}

struct check_args {
    const char *timeout;
    bool version;
};

static CLI_COMMAND(
    run_check, struct check_args, a, (.name = "check"),
    "usage: skein check [--timeout TIME] [CONNECTION OPTION]...\n\n"
    "Check the cluster's health for Nagios, Icinga or Zabbix. Print one line with the most urgent\n"
    "alarm and performance data, and exit with one of these statuses:\n\n"
    "  0  OK: there is no alarm, or all alarms are acknowledged\n"
    "  1  WARNING: the health has a warning\n"
    "  2  CRITICAL: the health has an error, a host is down, the quorum is lost, or no agent "
    "answers\n"
    "  3  UNKNOWN: an election is in progress, or the check itself is not set up correctly\n\n"
    "The viewer role is sufficient.\n\n",
    OPTION_OR("-t, --timeout TIME", a.timeout, "30s",
              "report CRITICAL after this time (default: 30s)"),
    OPTION("-V, --version", a.version, "print the version of this program"),
    EXAMPLES("  skein check\n"
             "  skein check --url https://hv1:7443 --tls-ca machines.pem \\\n"
             "      --tls-cert nagios.pem --tls-key nagios.key\n"))
{
    _cleanup_json_ json_t *status = NULL;
    int64_t seconds;
    if (a.version) {
        printf("skein %s\n", skein_version);
        return 0;
    }
    if (duration_parse("--timeout", a.timeout, TIMEOUT_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    signal(SIGALRM, time_out);
    alarm((unsigned)seconds);
    int rc = cli_call(cli, "/v1/status", NULL, &status, err);
    alarm(0);
    if (rc < 0) {
        bool is_unreachable = err->code == ERR_UNAVAILABLE || err->code == ERR_TIMEOUT;
        enum check_state state = is_unreachable ? CHECK_STATE_CRITICAL : CHECK_STATE_UNKNOWN;
        return print_result(state, check_line_from_text(state, err->msg));
    }
    enum check_state state;
    char *line = check_line_from_status(status, &state);
    return print_result(state, line);
}

/* Other commands exit with 2 after a usage error, which a monitoring system reads as CRITICAL. */
int cmd_health_check(int argc, char **argv)
{
    int status = run_check(argc, argv);
    if (status == 0 || has_printed_result)
        return status;
    return print_result(
        CHECK_STATE_UNKNOWN,
        check_line_from_text(CHECK_STATE_UNKNOWN,
                             "invalid options or context; see: skein check --help"));
}
