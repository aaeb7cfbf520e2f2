/* The commands skein host wake, skein host standby, and skein host drill (the wake test). */
#include <string.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/orders/host_order.h"
#include "agent/ctl/plan/plan_requests.h"
#include "agent/ctl/show/text.h"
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

/* All plans are approved together, so the hosts boot at the same time. */
static int wake_together(const struct cli *cli, const json_t *hosts, struct drill_args *a,
                         struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *steps = json_array();
    _cleanup_(freep) char *names = text_join_names(hosts, "name", TEXT_NAMES_SHOWN);
    int status = 0;
    if (sign_open(cli, &a->sign, &signer, err) < 0)
        return cli_failed(err);
    struct self_approval approval = self_approval_open(cli, signer, &a->sign, &a->wait);
    if (approval.enabled && approval.ask && !confirm("Wake %s as %s?", names, sign_name(signer))) {
        err_set(err, ERR_CANCELLED, "nothing was signed");
        return cli_failed(err);
    }
    JSON_EACH (host, hosts)
        plan_requests_add(steps, "/v1/power",
                          json_pack("{s:s, s:s}", "type", "wake", "host", text_of(host, "name")),
                          host);
    if (plan_requests_submit(&approval, steps, err) < 0)
        return cli_failed(err);
    self_approval_hint(&approval);
    a->wait.given = a->wait.given || approval.enabled;
    JSON_EACH (step, steps) {
        const char *error = text_at(step, "subject.error");
        if (error != NULL)
            text_print_line(stderr, "error: %s: %s", text_of(step, "subject.name"), error);
        if (error != NULL ||
            wait_answered(cli, json_at(step, "response"), !approval.enabled, &a->wait) != 0)
            status = 1;
    }
    return status;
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
    cmd_host_wake, struct drill_args, a,
    (.name = "host wake", .formats = CLI_JSON, .max = HOST_ORDER_MAX),
    "usage: skein host wake [--reason TEXT] [--yes] [--wait[=SECONDS]] HOST... | --all\n\n"
    "Wake hosts in standby or offline. Policies leave a host up for at least an hour\n"
    "(limits.min_up_s). To keep the host up for good, give it the tag standby=never. Requires\n"
    "the operator or admin role.\n\n" SELF_APPROVAL_HELP,
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    OPTION("--all", a.all, "wake all hosts in standby, each with its own plan"),
    EXAMPLES("  skein host wake --yes --wait hv4\n"))
{
    _cleanup_json_ json_t *response = NULL, *hosts = json_array();
    if (a.all == (cli->n_operands > 0))
        return cli_usage(cli, "specify either hosts or --all");
    if (wait_check(cli, &a.wait) != 0 || sign_check(cli, &a.sign) != 0)
        return 2;
    if (cli->n_operands == 1)
        return request(cli, "wake", cli->operands[0], &a, err);
    for (int i = 0; i < cli->n_operands; i++)
        json_array_append_new(hosts, json_pack("{s:o?}", "name", json_string(cli->operands[i])));
    if (a.all && cli_call(cli, "/v1/hosts?fields=name,state", NULL, &response, err) < 0)
        return cli_failed(err);
    JSON_EACH (host, json_at(response, "hosts"))
        if (json_path_equals(host, "state", "standby"))
            json_array_append(hosts, host);
    if (json_array_size(hosts) > 0)
        return wake_together(cli, hosts, &a, err);
    fputs("No host is in standby.\n", stderr);
    return 0;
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
