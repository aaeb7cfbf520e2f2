/* skein power pause and skein power resume. */
#include "agent/ctl/common/consequences.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/power/commands.h"
#include "planner/core/energy.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define PAUSE_MAX_S ((int64_t)365 * 86400)

struct pause_args {
    struct sign_args sign;
    const char *until, *duration;
};

static int parse_end(const struct pause_args *a, msec *ret, struct err *err)
{
    msec now = clock_wall() / 1000 * 1000;
    int64_t seconds;
    if ((a->until == NULL) == (a->duration == NULL))
        return err_set(err, ERR_INVALID, "give either --until or --for, such as --until 08:00");
    if (a->duration != NULL) {
        if (duration_parse("--for", a->duration, PAUSE_MAX_S, &seconds, err) < 0)
            return -(int)err->code;
        *ret = now + seconds * 1000;
        return 0;
    }
    if (duration_parse_next_time(a->until, now, ret, err) < 0)
        return err_wrap(err, "--until");
    if (*ret <= now || *ret > now + PAUSE_MAX_S * 1000)
        return err_set(err, ERR_INVALID, "--until must be within the next 365 days");
    return 0;
}

/* Sets the end of the pause, or removes it if `until` is NULL. */
static int set_end(const struct cli *cli, struct sign_args sign, const char *until, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    json_t *command =
        json_pack("{s:s, s:{s:s?}}", "type", "config-set", "values", ENERGY_PAUSE_KEY, until);
    sign.yes = true;
    return sign_command(cli, &sign, command, "/v1/config", &response, err);
}

CLI_COMMAND(
    cmd_power_pause, struct pause_args, a, (.name = "power pause", .formats = CLI_JSON),
    "usage: skein power pause --until TIME | --for TIME\n\n"
    "Wake the hosts in standby, and keep all hosts awake until the given time. Power saving then\n"
    "resumes by itself. Balancing, thermal relief, drains and restarts keep working, and a "
    "cooling\n"
    "emergency can still power hosts off. A host stays in standby if it is cordoned, is in hot "
    "air\n"
    "or has the tag standby=keep. Requires the admin role.\n\n",
    OPTION("--until TIME", a.until, "the end, such as 08:00, \"mon 06:00\" or 2027-03-01"),
    OPTION("--for TIME", a.duration, "the duration, such as 12h or 3d"), SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein power pause --until 08:00    # skip the coming night\n"
             "  skein power pause --for 3d --reason \"month-end batch\"\n"))
{
    msec until = 0;
    int status = sign_check(cli, &a.sign);
    if (status != 0)
        return status;
    if (parse_end(&a, &until, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    _cleanup_json_ json_t *doc = json_pack("{s:s}", "paused_until", TIME_TEXT(until));
    if (set_end(cli, a.sign, text_of(doc, "paused_until"), err) < 0)
        return cli_failed(err);
    status = cli_print_result(cli, doc,
                              "Power saving is paused until %s. The hosts in standby wake now.\n"
                              "To end the pause early, run: skein power resume\n",
                              text_of(doc, "paused_until"));
    consequences_print(cli, RESTRICTION_POWER_PAUSE);
    return status;
}

CLI_COMMAND(cmd_power_resume, struct pause_args, a, (.name = "power resume", .formats = CLI_JSON),
            "usage: skein power resume\n\n"
            "End a pause of power saving early. Requires the admin role.\n\n",
            SIGNING_OPTIONS(a.sign), EXAMPLES("  skein power resume\n"))
{
    int status = sign_check(cli, &a.sign);
    if (status != 0)
        return status;
    if (set_end(cli, a.sign, NULL, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *doc = json_pack("{s:n}", "paused_until");
    return cli_print_result(cli, doc, "Power saving is no longer paused.\n");
}
