#include "agent/ctl/plan/wait.h"

#include <stdio.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define WAIT_MAX_S (7 * 86400)

static int limit_of(const struct wait_args *args, int *ret, struct err *err)
{
    *ret = 0;
    return args_quantity("--wait", args->seconds, UNIT_SECONDS, WAIT_MAX_S, ret, err);
}

int wait_check(const struct cli *cli, const struct wait_args *args)
{
    struct err err;
    int seconds;
    return limit_of(args, &seconds, &err) < 0 ? cli_usage(cli, "%s", err.msg) : 0;
}

msec wait_limit_ms(const struct wait_args *args)
{
    struct err err;
    int seconds;
    return limit_of(args, &seconds, &err) < 0 ? 0 : (msec)seconds * 1000;
}

int plan_check_success(const json_t *doc, struct err *err)
{
    const char *id = text_of(doc, "id");
    if (json_path_equals(doc, "state", "SUCCEEDED")) {
        if (!progress_has_state(json_at(doc, "plan_progress"), "failed"))
            return 0;
        _cleanup_(freep) char *why = progress_describe(json_at(doc, "plan_progress"));
        return err_set(err, ERR_CONFLICT, "%s", why);
    }
    _cleanup_(freep) char *state = text_state_of(doc);
    return err_set(err, json_path_equals(doc, "state", "CANCELLED") ? ERR_CANCELLED : ERR_CONFLICT,
                   "plan %s ended as %s; try: %s", id, state, SHELL("skein report %s", id));
}

int wait_for_plan(const struct cli *cli, const char *id, const struct wait_args *args)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err;
    bool json = cli->format == CLI_JSON;
    int rc = plan_follow(cli, id, json ? stderr : stdout, wait_limit_ms(args), &doc, &err);
    if (json && doc != NULL)
        cli_print_json(doc);
    if (rc < 0)
        return cli_failed(&err);
    if (args->wanted != NULL && json_path_equals(doc, "state", args->wanted))
        return 0;
    return plan_check_success(doc, &err) < 0 ? cli_failed(&err) : 0;
}

int wait_answered(const struct cli *cli, const json_t *answer, bool approval,
                  const struct wait_args *args)
{
    struct err err = {0};
    const char *plan = text_or(answer, "plan", "");
    if (plan[strspn(plan, "0123456789abcdef")] != '\0' || plan[0] == '\0') {
        err_set(&err, ERR_INTERNAL, "the agent's response has no plan ID");
        return cli_failed(&err);
    }
    if (cli->format == CLI_JSON && !args->given)
        cli_print_json(answer);
    else if (cli->format != CLI_JSON)
        puts(plan);
    if (approval)
        fprintf(stderr, "the plan is waiting for approval; try: %s\n",
                SHELL("skein plan show %s", plan));
    return args->given ? wait_for_plan(cli, plan, args) : 0;
}
