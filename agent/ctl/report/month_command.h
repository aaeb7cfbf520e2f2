/* month_command.h - skein report --month and --keep. */
#ifndef SKEIN_AGENT_CTL_REPORT_MONTH_COMMAND_H
#define SKEIN_AGENT_CTL_REPORT_MONTH_COMMAND_H

#include "agent/ctl/common/cli.h"

#define MONTH_KEPT "/var/lib/skein-report"
#define MONTH_RECORDED "/var/lib/skein/recorded"

struct month_args {
    bool given, keep;
    const char *month, *rows, *mail, *kept;
    const char *recorded[CLI_MANY_MAX + 1];
};

/* The exit status; CLI_GO where a plan's report is wanted instead. */
int month_command(const struct cli *cli, const struct month_args *args);

#endif
