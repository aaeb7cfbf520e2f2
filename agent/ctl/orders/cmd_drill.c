/* skein drill HOST: a signed request that a host sleeps and wakes, which proves that it can. */
#include <stdio.h>
#include <string.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/plan/wait.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static int request(const struct cli *cli, const struct sign_args *args, json_t **ret,
                   struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc = sign_open(cli, args, &signer, err);
    if (rc < 0)
        return rc;
    json_t *command = json_pack("{s:s, s:s}", "type", "drill", "host", cli->operands[0]);
    if (command == NULL)
        return err_set(err, ERR_INVALID, "the host name is not valid UTF-8 text");
    return sign_post(cli, signer, command, "/v1/drills", ret, err);
}

struct drill_args {
    struct sign_args sign;
    struct wait_args wait;
};

CLI_COMMAND(
    cmd_drill, struct drill_args, a, (.name = "drill", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein drill [--key FILE] [--cert FILE] [--reason TEXT] [--wait[=SECONDS]] HOST\n\n"
    "Test that a host wakes from standby. Policies only put a host into standby after it has\n"
    "passed this test. If the host is already in standby, it is only woken. A voter or a host\n"
    "with running VMs cannot be put into standby.\n\n"
    "The command prints the ID of a plan, which needs approval. Requires the operator or admin\n"
    "role. To test a host's fence devices instead, use skein fence drill.\n\n",
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein drain --key olga.key --wait hv3 && skein drill --key olga.key hv3\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    int rc;
    if ((rc = wait_check(cli, &a.wait)) != 0 || (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if (request(cli, &a.sign, &answer, err) < 0)
        return cli_failed(err);
    return wait_answered(cli, answer, true, &a.wait);
}
