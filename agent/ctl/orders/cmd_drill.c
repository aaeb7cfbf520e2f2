/* The commands skein host wake, skein host standby, and skein host drill (the wake test). */
#include <string.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/plan/wait.h"
#include "proto/canon.h"

struct drill_args {
    struct sign_args sign;
    struct wait_args wait;
    bool all;
};

/* Requests a plan for the host. */
static int request(const struct cli *cli, const char *type, const char *host, struct drill_args *a,
                   struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *answer = NULL;
    bool is_drill = strcmp(type, "drill") == 0;
    int rc;
    if ((rc = wait_check(cli, &a->wait)) != 0 || (rc = sign_check(cli, &a->sign)) != 0)
        return rc;
    if (sign_open(cli, &a->sign, &signer, err) < 0)
        return cli_failed(err);
    json_t *command = json_pack("{s:s, s:s}", "type", type, "host", host);
    if (command == NULL) {
        err_set(err, ERR_INVALID, "the host name is not valid UTF-8 text");
        return cli_failed(err);
    }
    if (sign_post(cli, signer, command, is_drill ? "/v1/drills" : "/v1/power", &answer, err) < 0)
        return cli_failed(err);
    struct self_approval approval = self_approval_open(cli, signer, &a->sign, &a->wait);
    return self_approve_request(&approval, answer, &a->wait);
}

CLI_COMMAND(
    cmd_drill, struct drill_args, a,
    (.name = "host drill", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein host drill [--key FILE] [--cert FILE] [--reason TEXT] [--wait[=SECONDS]] HOST\n\n"
    "Test that a host wakes from standby. Policies only put a host into standby after it has\n"
    "passed this test. If the host is already in standby, it is only woken. The host must run\n"
    "no VMs, and a voter needs reserve=standby. During a freeze, the test does not start.\n\n"
    "Requires the operator or admin role. skein power enable drains and tests all hosts. To test\n"
    "a host's fence devices instead, use skein fence drill.\n\n" SELF_APPROVAL_HELP,
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein drain --wait hv3 && skein host drill hv3\n"))
{
    return request(cli, "drill", cli->operands[0], &a, err);
}

CLI_COMMAND(
    cmd_host_wake, struct drill_args, a, (.name = "host wake", .formats = CLI_JSON, .max = 1),
    "usage: skein host wake [--reason TEXT] [--yes] [--wait[=SECONDS]] HOST | --all\n\n"
    "Wake a host in standby or offline. Policies leave the host up for at least an hour\n"
    "(limits.min_up_s). To keep the host up for good, give it the tag standby=never. Requires\n"
    "the operator or admin role.\n\n" SELF_APPROVAL_HELP,
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    OPTION("--all", a.all, "wake all hosts in standby, each with its own plan"),
    EXAMPLES("  skein host wake --yes --wait hv4\n"))
{
    _cleanup_json_ json_t *response = NULL;
    int status = 0;
    if (a.all == (cli->n_operands > 0))
        return cli_usage(cli, "specify either a host or --all");
    if (!a.all)
        return request(cli, "wake", cli->operands[0], &a, err);
    if (cli_call(cli, "/v1/hosts?fields=name,state", NULL, &response, err) < 0)
        return cli_failed(err);
    if (json_find_object_by_string(json_at(response, "hosts"), "state", "standby") == NULL)
        fputs("No host is in standby.\n", stderr);
    JSON_EACH (host, json_at(response, "hosts")) {
        if (!json_path_equals(host, "state", "standby"))
            continue;
        int rc = request(cli, "wake", text_of(host, "name"), &a, err);
        status = MAX(status, rc);
    }
    return status;
}

CLI_COMMAND(
    cmd_host_standby, struct drill_args, a,
    (.name = "host standby", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein host standby [--reason TEXT] [--yes] [--wait[=SECONDS]] HOST\n\n"
    "Put a host into standby. The host must run no VMs, and must have passed a wake test\n"
    "(skein host drill). A voter also needs reserve=standby; see skein power enable. Skein wakes "
    "the\n"
    "host when it is needed, unless the host has the tag standby=keep. Requires the operator or\n"
    "admin role.\n\n" SELF_APPROVAL_HELP,
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein host standby --yes --wait hv4\n"))
{
    return request(cli, "standby", cli->operands[0], &a, err);
}
