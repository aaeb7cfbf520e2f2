/* skein recover: other voters, when most of those that were are lost. The work is done by the
 * agent's own program, which knows its store; here is the word for it. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/agent_program.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "proto/base/util.h"

struct recover_args {
    const char *config, *out, *from, *reason;
    bool yes;
};

CLI_COMMAND(
    cmd_recover, struct recover_args, a, (.name = "recover"),
    "usage: skein recover [-c CONFIG] [--out FILE | --from FILE] [--yes --reason TEXT]\n\n"
    "Replace the voters after the cluster has permanently lost its quorum. Run the command on a\n"
    "host whose agent is stopped. The new voters are taken from raft.voters in CONFIG (default:\n"
    "/etc/skein/agent.conf). The recovery is recorded in the host's audit log.\n"
    "The file of --out contains the cluster's secrets, and is created with mode 600.\n\n"
    "Without --yes, the command only shows the state of this host's Raft log and the planned\n"
    "changes.\n\n",
    OPTION("--out FILE", a.out, "also write the Raft log to FILE, for the other new voters"),
    OPTION("--from FILE", a.from, "use the Raft log that another new voter wrote"),
    OPTION("--yes", a.yes, "perform the recovery"),
    OPTION("--reason TEXT", a.reason, "the reason to record in the audit log"),
    HELP_TEXT(
        "\n"
        "Follow these steps in order:\n"
        "  1. Power off the lost voters and remove their state directories.\n"
        "  2. Stop all remaining agents. VMs keep running.\n"
        "  3. Run skein recover on each remaining voter. Choose the voter with the highest term,\n"
        "     and among those the one with the highest entry.\n"
        "  4. Set raft.voters in every agent.conf. The voters may be the same as before.\n"
        "  5. On the chosen voter:       skein recover --out log.db --yes --reason \"...\"\n"
        "  6. On every other new voter:  skein recover --from log.db --yes --reason \"...\"\n"
        "  7. Start all agents, and check the interrupted plans with skein plan list.\n"
        "  8. With high availability, run skein ha confirm for each host that is powered off.\n\n"
        "The surviving log may lack the last migrations. Protected VMs therefore restart only\n"
        "after every host has reported or is confirmed to be off (SKEIN_RESTORE_WAITS).\n\n"
        "If no voter survives, start the agents and use skein cluster restore. If the voters then\n"
        "report that they cannot vote, stop all agents, delete the files\n"
        "/var/lib/skein/agent/consensus.db* on every host, and start the agents again.\n"),
    OPTION_OR("-c, --config FILE", a.config, "/etc/skein/agent.conf", NULL),
    EXAMPLES("  skein recover\n"
             "  skein recover --out log.db --yes --reason \"fire in rack 7\"\n"))
{
    if (a.out != NULL && a.from != NULL)
        return cli_usage(cli, "--out cannot be used with --from");
    if (a.yes && a.reason == NULL)
        return cli_usage(cli, "--yes requires --reason TEXT, which is recorded in the audit log");
    _cleanup_(freep) char *program = agent_program();
    if (program == NULL)
        return 3;
    const char *args[12] = {program, "--recover", "-c", a.config};
    const char *const options[][2] = {{"--out", a.out}, {"--from", a.from}, {"--reason", a.reason}};
    size_t n = 4;
    for (size_t i = 0; i < ARRAY_SIZE(options); i++)
        for (size_t k = 0; k < 2 && options[i][1] != NULL; k++)
            args[n++] = options[i][k];
    args[n] = a.yes ? "--yes" : NULL;
    execv(program, (char *const *)(uintptr_t)args);
    perror("error: skein-agent");
    return 3;
}
