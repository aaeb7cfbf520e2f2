#include "agent/ctl/commands.h"

#include <locale.h>
#include <stdio.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/fence/cmd_fence.h"
#include "agent/ctl/orders/ha.h"
#include "agent/ctl/plan/cmd_plan_offline.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "proto/base/util.h"

static CLI_PLAIN_COMMAND(cmd_version, (.name = "version", .formats = CLI_JSON),
                         "usage: skein version [-o json]\n\n"
                         "Print the version of this program.\n",
                         EXAMPLES("  skein version\n"))
{
    if (cli->format == CLI_JSON)
        printf("{\"version\": \"%s\"}\n", SKEIN_VERSION);
    else
        printf("skein %s\n", SKEIN_VERSION);
    return 0;
}

static const struct command plan_commands[] = {
    {NULL, "Review plans", NULL},
    {"list", "List plans, newest first", cmd_plan_list},
    {"show", "Show a plan's actions, reasons and progress", cmd_plan_show},
    {"explain", "Explain why a plan chose these migrations", cmd_plan_explain},
    {NULL, "Control plans", NULL},
    {"approve", "Approve a plan, so that it can run", cmd_plan_approve},
    {"reject", "Reject a plan, so that it never runs", cmd_plan_reject},
    {"cancel", "Cancel a plan", cmd_plan_cancel},
    {"pause", "Stop a plan from starting new migrations", cmd_plan_pause},
    {"resume", "Resume a paused plan", cmd_plan_resume},
    {"rollback", "Migrate a plan's VMs back to their original hosts", cmd_plan_rollback},
    {NULL, "Compute and check plans", NULL},
    {"replay", "Recompute a plan from its stored inputs", cmd_plan_replay},
    {"make", "Make a plan from a cluster snapshot file", cmd_plan_make},
    {"verify", "Check a plan file with the independent checker", cmd_plan_verify},
    {"fit", "Calculate how many more VMs of a given size fit", cmd_plan_fit},
};

int cmd_plan(int argc, char **argv)
{
    return commands_run("skein plan", plan_commands, ARRAY_SIZE(plan_commands), NULL, argc, argv);
}

static const struct command commands[] = {
    {NULL, "View the cluster", NULL},
    {"status", "Show health, plans and running migrations", cmd_status},
    {"hosts", "List hosts with their load and temperatures", cmd_hosts},
    {"vms", "List VMs with their hosts and resource usage", cmd_vms},
    {"leftovers", "List or release files that migrations have left on hosts", cmd_leftovers},
    {"top", "Show a live view of the busiest hosts and VMs", cmd_top},
    {"history", "Show who moved which VM, when and why", cmd_history},
    {"events", "Show or follow cluster events", cmd_events},
    {"console", "Open the web console", cmd_console},
    {NULL, "Place and migrate VMs", NULL},
    {"place", "Choose the best host for a new VM", cmd_place},
    {"start", "Start a VM on the best host", cmd_start},
    {"migrate", "Request the migration of a VM", cmd_migrate},
    {"plan", "List, show, approve, reject or cancel plans", cmd_plan},
    {"report", "Report on a plan or on a month", cmd_report},
    {"hold", "Pin a VM to its host for a limited time", cmd_hold},
    {"freeze", "Stop new migrations, fencing and restarts in the whole cluster", cmd_freeze},
    {"unfreeze", "End a freeze", cmd_unfreeze},
    {NULL, "Maintain hosts", NULL},
    {"drain", "Migrate all VMs off a host", cmd_drain},
    {"restore", "Return a host to service and migrate its VMs back", cmd_restore},
    {"cordon", "Stop placing VMs on a host", cmd_cordon},
    {"uncordon", "Allow VMs on a cordoned host again", cmd_uncordon},
    {"maintenance", "Put a drained host into maintenance mode", cmd_maintenance},
    {"roll", "Patch or reboot hosts in a rolling update", cmd_roll},
    {"vacate", "Drain the local host before it shuts down", cmd_vacate},
    {"drill", "Test that a host wakes from standby", cmd_drill},
    {"ha", "Restart the VMs of failed hosts (high availability)", cmd_ha},
    {"fence", "Configure and test the devices that power off failed hosts", cmd_fence},
    {NULL, "Automate placement", NULL},
    {"policy", "Check, test and activate policies", cmd_policy},
    {"order", "Approve a policy's plans automatically (standing orders)", cmd_order},
    {"tag", "List, set or remove the tags of hosts and VMs", cmd_tag},
    {"rule", "Manage placement rules, such as anti-affinity", cmd_rule},
    {NULL, "Troubleshoot", NULL},
    {"doctor", "Check a host, or find out why a VM cannot migrate", cmd_doctor},
    {"sensors", "Show this machine's temperature and power sensors", cmd_sensors},
    {"tune", "Find the best migration settings for a VM", cmd_tune},
    {"except", "Let a VM migrate without a disk lock or TLS", cmd_except},
    {"support-bundle", "Collect logs and diagnostics for a plan", cmd_support_bundle},
    {"recover", "Replace the voters after a permanent loss of quorum", cmd_recover},
    {NULL, "Install and secure", NULL},
    {"survey", "Assess libvirt hosts without installing anything", cmd_survey},
    {"setup", "Install and configure Skein on hosts", cmd_setup},
    {"context", "List or switch the clusters that this client uses", cmd_context},
    {"user", "Add, remove, renew or list users", cmd_user},
    {"host", "Wake a host, put it into standby, or remove it", cmd_host},
    {"init", "Create the root CAs and first admin of a new cluster", cmd_init},
    {"token", "Manage the tokens with which hosts join", cmd_token},
    {"join", "Join this host to a cluster with a token", cmd_join},
    {"cert", "Issue, list, renew and revoke certificates", cmd_cert},
    {"roster", "Manage users and approval rules", cmd_roster},
    {"config", "Show or change cluster-wide settings, such as notifications", cmd_config},
    {"audit", "List, verify and export the audit log", cmd_audit},
    {"version", "Print the version", cmd_version},
};

int ctl_main(int argc, char **argv)
{
    static const char footer[] =
        "\n"
        "Global options, before or after the command:\n"
        "  --context NAME  use this context instead of the current one (SKEIN_CONTEXT)\n"
        "  --socket PATH   the agent's socket (SKEIN_SOCKET; default: " CLI_SOCKET ")\n"
        "  --url URL       connect to a remote agent over HTTPS (SKEIN_URL); without a context,\n"
        "                  also give --tls-cert, --tls-key and --tls-ca, see skein(1)\n"
        "  -o FORMAT       the output format: table, wide, name or json\n"
        "\n"
        "Exit status: 0 success, 1 refused or failed, 2 usage error, 3 not supported on this "
        "system.\n";
    /* Texts are UTF-8 wherever they are shown: in the C locale libsmartcols would never find the
     * end of a column that holds a character of several bytes. */
    setlocale(LC_CTYPE, "C.UTF-8");
    if (argc > 1 && strcmp(argv[1], "--version") == 0)
        argv[1] = (char *)"version";
    return commands_run("skein", commands, ARRAY_SIZE(commands), footer, argc, argv);
}
