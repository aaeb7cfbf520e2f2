#include "agent/ctl/commands.h"

#include <locale.h>
#include <stdio.h>

#include "agent/ctl/certificates/cmd_cert.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/completion/complete.h"
#include "agent/ctl/fence/cmd_fence.h"
#include "agent/ctl/orders/cmd_cluster.h"
#include "agent/ctl/orders/ha.h"
#include "agent/ctl/plan/cmd_plan_offline.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/power/commands.h"
#include "proto/base/util.h"
#include "proto/base/version.h"

#define EXIT_STATUS                                                                                \
    "Exit status: 0 success, 1 refused or failed, 2 usage error, 3 not supported on this "         \
    "system.\n"

int cmd_summary(int argc, char **argv);
int cmd_alarm_list(int argc, char **argv);
int cmd_alarm_acknowledge(int argc, char **argv);
int cmd_alarm_unacknowledge(int argc, char **argv);
int cmd_api(int argc, char **argv);
int cmd_vm_show(int argc, char **argv);
int cmd_vm_spread(int argc, char **argv);
int cmd_vm_tag(int argc, char **argv);
int cmd_vm_holds(int argc, char **argv);
int cmd_vm_release(int argc, char **argv);
int cmd_host_show(int argc, char **argv);
int cmd_host_remove(int argc, char **argv);

static CLI_PLAIN_COMMAND(cmd_version, (.name = "version", .formats = CLI_JSON),
                         "usage: skein version [-o json]\n\n"
                         "Print the version of this program.\n",
                         EXAMPLES("  skein version\n"))
{
    if (cli->format == CLI_JSON)
        printf("{\"version\": \"%s\"}\n", skein_version);
    else
        printf("skein %s\n", skein_version);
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
    {"why", UNLISTED, cmd_why},
    {"report", UNLISTED, cmd_report},
};

static int cmd_plan(int argc, char **argv)
{
    return commands_run("skein plan", plan_commands, ARRAY_SIZE(plan_commands),
                        "See also: skein why PLAN, skein report PLAN\n", argc, argv);
}

static const struct command vm_commands[] = {
    {"list", "List VMs with their hosts and resource usage", cmd_vms},
    {"show", "Show a VM's host, state, tags and holds", cmd_vm_show},
    {"spread", "Spread the VMs evenly over the hosts, once", cmd_vm_spread},
    {"place", "Choose the best host for a new VM", cmd_place},
    {"start", "Start a VM, or a new VM with its tags, on the best host", cmd_start},
    {"tag", "List, set or remove the tags of VMs", cmd_vm_tag},
    {"hold", "Pin a VM to its host for a limited time", cmd_hold},
    {"holds", "List every hold and cooldown with its source", cmd_vm_holds},
    {"release", "End all holds and cooldowns of a VM", cmd_vm_release},
    {"except", "Let a VM migrate without a disk lock or TLS", cmd_except},
    {"tune", "Find the best migration settings for a VM", cmd_tune},
    {"why", UNLISTED, cmd_why},
    {"history", UNLISTED, cmd_history},
    {"migrate", UNLISTED, cmd_migrate},
    {"doctor", UNLISTED, cmd_doctor},
};

static int run_vm(int argc, char **argv)
{
    return commands_run(
        "skein vm", vm_commands, ARRAY_SIZE(vm_commands),
        "See also: skein migrate VM, skein why VM, skein history VM, skein doctor VM HOST\n", argc,
        argv);
}

static bool asks_for_help(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0;
}

/* Runs skein host add. A host is required, because skein setup alone would set up this machine. */
static int host_add(int argc, char **argv)
{
    if (argc > 1 && !asks_for_help(argv[argc - 1]))
        return cmd_setup(argc, argv);
    fputs("usage: skein host add [OPTION]... HOST...\n\n"
          "Add libvirt hosts to the cluster of the current context, over SSH. This command is\n"
          "skein setup for a cluster that exists, and takes the same options.\n\n"
          "Examples:\n"
          "  skein host add hv4\n"
          "  skein host add hv4 && skein vm spread\n",
          argc > 1 ? stdout : stderr);
    return argc > 1 ? 0 : 2;
}

static const struct command host_commands[] = {
    {"list", "List hosts with their load and temperatures", cmd_hosts},
    {"show", "Show a host's state, load, tags and VMs", cmd_host_show},
    {"add", "Add hosts to the cluster", host_add},
    {"remove", "Remove a host from the cluster", cmd_host_remove},
    {"tag", "List, set or remove the tags of hosts", cmd_host_tag},
    {"cordon", "Stop placing VMs on a host", cmd_cordon},
    {"uncordon", "Allow VMs on a cordoned host again", cmd_uncordon},
    {"maintenance", "Put a drained host into maintenance mode", cmd_maintenance},
    {"wake", "Wake a host from standby", cmd_host_wake},
    {"standby", "Put an empty host into standby", cmd_host_standby},
    {"drill", "Test that a host wakes from standby", cmd_drill},
    {"why", UNLISTED, cmd_why},
    {"history", UNLISTED, cmd_history},
    {"doctor", UNLISTED, cmd_doctor},
    {"drain", UNLISTED, cmd_drain},
    {"restore", UNLISTED, cmd_restore},
};

static int cmd_host(int argc, char **argv)
{
    return commands_run(
        "skein host", host_commands, ARRAY_SIZE(host_commands),
        "See also: skein drain HOST, skein restore HOST, skein why HOST, skein doctor HOST\n", argc,
        argv);
}

static const struct command alarm_commands[] = {
    {"list", "List all findings, the most urgent first", cmd_alarm_list},
    {"acknowledge", "Acknowledge an alarm for a time", cmd_alarm_acknowledge},
    {"unacknowledge", "End an acknowledgement early", cmd_alarm_unacknowledge},
    {"ack", UNLISTED, cmd_alarm_acknowledge},
};

static int cmd_alarm(int argc, char **argv)
{
    static const char examples[] =
        "\nExamples:\n"
        "  skein alarm list\n"
        "  skein alarm acknowledge PART_FAILED hv3 --for 3d --comment \"fan ordered\"\n";
    return commands_run("skein alarm", alarm_commands, ARRAY_SIZE(alarm_commands), examples, argc,
                        argv);
}

/* All top-level commands, in the order in which skein help all lists them. */
static const struct command commands[] = {
    {NULL, "Look", NULL},
    {"status", "Show health, plans and running migrations", cmd_status},
    {"alarm", "List or acknowledge alarms", cmd_alarm},
    {"check", "Check the health for Nagios, Icinga or Zabbix", cmd_health_check},
    {"why", "Explain a VM, host, plan, policy or rule", cmd_why},
    {"history", "Show who changed what, when and why", cmd_history},
    {"summary", "Show what happened last night, and what it saved", cmd_summary},
    {"console", "Open the web console", cmd_console},
    {"top", "Show a live view of the busiest hosts and VMs", cmd_top},
    {"events", "Show or follow cluster events", cmd_events},
    {"report", "Report on a plan or on a month", cmd_report},
    {NULL, "Act", NULL},
    {"migrate", "Migrate a VM to another host", cmd_migrate},
    {"drain", "Migrate all VMs off a host", cmd_drain},
    {"restore", "Return a host to service and migrate its VMs back", cmd_restore},
    {"roll", "Patch or reboot hosts in a rolling update", cmd_roll},
    {"vacate", "Drain the local host before it shuts down", cmd_vacate},
    {"freeze", "Stop new migrations, fencing and restarts in the whole cluster", cmd_freeze},
    {"cluster", "Back up, restore, shut down or start the whole cluster", cmd_cluster},
    {"unfreeze", "End a freeze", cmd_unfreeze},
    {NULL, "Manage", NULL},
    {"vm", "List, place, start, tag, hold or release VMs", run_vm},
    {"host", "List, add, remove, tag, cordon or wake hosts", cmd_host},
    {"rule", "Manage placement rules, such as anti-affinity", cmd_rule},
    {"policy", "Switch, pause, write and test policies", cmd_policy},
    {"plan", "List, show, approve, reject or cancel plans", cmd_plan},
    {"user", "Add, remove, renew or list users", cmd_user},
    {NULL, "Set up", NULL},
    {"survey", "Assess libvirt hosts without installing anything", cmd_survey},
    {"setup", "Install and configure Skein on hosts", cmd_setup},
    {"ha", "Restart the VMs of failed hosts (high availability)", cmd_ha},
    {"bmc", "Describe the hosts' BMCs, for power saving, sensors and fencing", cmd_bmc},
    {"power", "Power off spare hosts at night", cmd_power},
    {"fence", "Configure and test the devices that power off failed hosts", cmd_fence},
    {"config", "Change cluster-wide settings, or apply a configuration file", cmd_config},
    {"context", "List or switch the clusters that this client uses", cmd_context},
    {"api", "Send a request to the REST API, and sign it if necessary", cmd_api},
    {NULL, "Troubleshoot", NULL},
    {"doctor", "Check a host, or find out why a VM cannot migrate", cmd_doctor},
    {"cooling", "Show the cooling zones, and whether their VMs could leave", cmd_cooling},
    {"sensors", "Show this machine's temperature and power sensors", cmd_sensors},
    {"leftovers", "List or release files that migrations have left on hosts", cmd_leftovers},
    {"copies", "List, prepare or delete the disk copies that speed up moves", cmd_copies},
    {"support-bundle", "Collect logs and diagnostics for the cluster or a plan",
     cmd_support_bundle},
    {"recover", "Replace the voters after a permanent loss of quorum", cmd_recover},
    {"version", "Print the version", cmd_version},
    {NULL, "Secure", NULL},
    {"init", "Create the root CAs and first admin of a new cluster", cmd_init},
    {"token", "Manage the tokens with which hosts join", cmd_token},
    {"join", "Join this host to a cluster with a token", cmd_join},
    {"cert", "Issue, list, renew and revoke certificates", cmd_cert},
    {"roster", "Manage users and approval rules", cmd_roster},
    {"order", "Approve a policy's plans automatically for a limited time", cmd_order},
    {"audit", "List, verify and export the audit log", cmd_audit},
    {"place", UNLISTED, cmd_place}, /* copies of the Ansible lookup plugin run this name */
};

/* The output of skein help: at most 20 commands that a new user needs (tests/lint/help.sh). */
static const char first_screen[] =
    "usage: skein COMMAND [ARGUMENT]...\n"
    "\n"
    "Hosts run VMs. Rules say where a VM may run. Policies and users propose plans, and a plan\n"
    "runs when it is approved.\n"
    "\n"
    "Look:\n"
    "  status   Show the health, the plans that wait and the running migrations\n"
    "           To list or acknowledge alarms, run skein alarm\n"
    "  why      VM|HOST|PLAN|POLICY|RULE: explain why it moved, stays, waits or is awake\n"
    "  history  [VM|HOST] [--since 22:00|yesterday]: show who changed what, and what failed\n"
    "           For last night and its energy saving, run skein summary\n"
    "  console  Open the web console\n"
    "\n"
    "Act:\n"
    "  migrate  VM [HOST]: migrate a VM\n"
    "  drain    HOST: migrate all VMs off a host\n"
    "           To return the host to service and migrate its VMs back, run skein restore HOST\n"
    "  roll     start --program NAME: drain, patch and restore each host in turn\n"
    "  freeze   --for 1h: start no migration, wake-up or restart; skein unfreeze ends that early\n"
    "  cluster  backup | restore FILE | shutdown | start: back up or switch off the whole cluster\n"
    "\n"
    "Manage (each also has list, and show NAME):\n"
    "  vm       start --xml FILE [--tag KEY=VALUE] | start VM | place --xml FILE\n"
    "           tag VM... (KEY=VALUE | --remove KEY) | hold VM --for 2h | holds | release VM\n"
    "  host     add HOST | remove HOST | tag HOST KEY=VALUE | cordon HOST | maintenance HOST\n"
    "           wake HOST | standby HOST\n"
    "  rule     add NAME --type TYPE (--vms A,B | --select KEY=VALUE) [--hosts A,B]\n"
    "           set NAME (--must | --should | --off [--for 2h] | --on) | remove NAME\n"
    "           Types: anti-affinity, affinity, run-on, not-on and more\n"
    "  policy   (shadow | manual | auto) NAME|FILE.lua [--param KEY=VALUE] | off NAME | new NAME\n"
    "           pause: stop all policies, but not users or HA, until skein policy resume\n"
    "           Shipped: thermal_relief, night_consolidation, balance, enforce_rules and more\n"
    "  plan     approve PLAN | reject PLAN | cancel PLAN\n"
    "  user     add NAME --roles viewer|operator|approver|admin | remove NAME\n"
    "\n"
    "Set up:\n"
    "  survey   HOST...: assess libvirt hosts without installing anything\n"
    "  setup    HOST...: install Skein over SSH; with --undo, uninstall it\n"
    "  power    enable | status | pause --until TIME: power off spare hosts at night\n"
    "           First describe the hosts' BMCs with skein bmc add\n"
    "  ha       enable | status | confirm HOST: restart the VMs of failed hosts\n"
    "  config   show | set KEY VALUE; for notifications: set notices.to URL|mail:ADDRESS\n"
    "           (export | diff | apply) FILE: keep settings, tags, rules and policies in git\n"
    "\n"
    "In a script, confirm a change with --yes, and follow its plan to the end with --wait.\n"
    "Run \"skein COMMAND --help\" for the options of a command, and \"skein help all\" for all\n"
    "commands, such as fencing, reports and certificates.\n";

static const char footer[] =
    "\n"
    "Global options, before or after the command:\n"
    "  --context NAME  use this context instead of the current one (SKEIN_CONTEXT)\n"
    "  --socket PATH   the agent's socket (SKEIN_SOCKET; default: " CLI_SOCKET ")\n"
    "  --url URL       connect to a remote agent over HTTPS (SKEIN_URL); without a context,\n"
    "                  also give --tls-cert, --tls-key and --tls-ca, see skein(1)\n"
    "  -o FORMAT       the output format: table, wide, name or json\n"
    "\n" EXIT_STATUS;

/* Suggests the whole command for a verb without its noun, such as skein cordon. Returns true if it
 * has printed a suggestion. */
static bool suggest_noun(const char *verb)
{
    static const struct noun {
        const char *name;
        const struct command *verbs;
        size_t n_verbs;
    } nouns[] = {
        {"vm", vm_commands, ARRAY_SIZE(vm_commands)},
        {"host", host_commands, ARRAY_SIZE(host_commands)},
        {"plan", plan_commands, ARRAY_SIZE(plan_commands)},
    };

    size_t found = 0;
    for (const struct noun *noun = nouns; noun < nouns + ARRAY_SIZE(nouns); noun++) {
        if (commands_find(noun->verbs, noun->n_verbs, verb) == NULL)
            continue;
        if (found == 0)
            fprintf(stderr, "skein: unknown command \"%s\"; did you mean ", verb);
        fprintf(stderr, "%s\"%s %s\"", found > 0 ? " or " : "", noun->name, verb);
        found++;
    }
    if (found > 0)
        fputs("?\n", stderr);
    return found > 0;
}

/* Suggests the command for a word that is not its verb. Returns true if it has printed one. */
static bool suggest_command(const char *typed)
{
    static const struct suggestion {
        const char *word, *command;
    } suggestions[] = {
        {"vms", "vm list"},
        {"hosts", "host list"},
        {"explain", "why"},
        {"backup", "cluster backup"},
    };

    const struct suggestion *found =
        FIND_BY_TEXT(suggestions, ARRAY_SIZE(suggestions), word, typed);
    if (found != NULL)
        fprintf(stderr, "skein: unknown command \"%s\"; did you mean \"%s\"?\n", typed,
                found->command);
    return found != NULL;
}

static int dispatch(int argc, char **argv)
{
    int word = cli_leading(argc, argv) + 1;
    bool is_unknown = word < argc && !commands_accept(commands, ARRAY_SIZE(commands), argv[word]);
    if (is_unknown && (suggest_command(argv[word]) || suggest_noun(argv[word])))
        return 2;
    return commands_run("skein", commands, ARRAY_SIZE(commands), footer, argc, argv);
}

/* Runs skein help. "skein help vm start" is equivalent to "skein vm start --help". */
static int help(int n, char **words)
{
    char *argv[] = {(char *)"skein", NULL, NULL, NULL, NULL};
    int argc = 1;
    if (n == 0 || words[0][0] == '-') {
        fputs(first_screen, stdout);
        fputs(EXIT_STATUS, stdout);
        return 0;
    }
    for (int i = 0; strcmp(words[0], "all") != 0 && i < MIN(n, 2); i++)
        argv[argc++] = words[i];
    argv[argc++] = (char *)"--help";
    return dispatch(argc, argv);
}

int ctl_main(int argc, char **argv)
{
    /* Texts are UTF-8 wherever they are shown: in the C locale libsmartcols would never find the
     * end of a column that holds a character of several bytes. */
    setlocale(LC_CTYPE, "C.UTF-8");
    if (argc > 2 && strcmp(argv[1], "__complete") == 0)
        return complete_print_candidates(dispatch, argc - 2, argv + 2);
    int word = cli_leading(argc, argv) + 1;
    if (word < argc && (strcmp(argv[word], "help") == 0 || asks_for_help(argv[word])))
        return help(argc - word - 1, argv + word + 1);
    if (argc > 1 && strcmp(argv[1], "--version") == 0)
        argv[1] = (char *)"version";
    return dispatch(argc, argv);
}
