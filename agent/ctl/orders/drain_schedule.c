#include "agent/ctl/orders/drain_schedule.h"

#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/windows.h"
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/base/window.h"
#include "proto/json_write.h"

#define MINUTE_MS ((msec)60000)
#define DAY_MS (1440 * MINUTE_MS)
#define AHEAD_MAX_DAYS 30 /* a signature lasts at most 31 days */

static bool is_open(const json_t *windows, msec at)
{
    JSON_EACH (text, windows) {
        struct window window;
        if (window_parse(json_string_value(text), &window, &(struct err){0}) == 0 &&
            window_open(&window, 1, at))
            return true;
    }
    return windows == NULL;
}

int drain_schedule_read(const char *at, const char *windows, json_t *schedule, struct err *err)
{
    msec now = args_now() / 1000 * 1000, start = now, latest = now + AHEAD_MAX_DAYS * DAY_MS;
    if (at != NULL && duration_parse_next_time(at, now, &start, err) < 0)
        return err_wrap(err, "--at");
    if (start < now)
        return err_set(err, ERR_INVALID, "--at: %s is in the past", TIME_TEXT(start));
    if (windows_from_option(windows, schedule, err) < 0)
        return err_wrap(err, "--windows");
    while (start <= latest && !is_open(json_at(schedule, "windows"), start))
        start += MINUTE_MS - start % MINUTE_MS;
    if (start > latest)
        return err_set(err, ERR_LIMIT, "a scheduled drain must start within %d days",
                       AHEAD_MAX_DAYS);
    json_put_string(schedule, "type", "drain-schedule");
    return json_put_string(schedule, "start_at", TIME_TEXT(start));
}

static void print_schedule(const json_t *drain, const char *id)
{
    _cleanup_(freep) char *hosts = json_join(json_at(drain, "hosts"), ", ");
    local_time_printf(stdout, "The drain of %s is scheduled for %s. To cancel it, run: %s\n", hosts,
                      text_of(drain, "start_at"), SHELL("skein order remove %s", id));
}

/* The hosts can gain VMs until the start, so the work gets at least a day. */
static msec lifetime_of_work(const json_t *preview)
{
    int64_t mib = sum_at(json_at(preview, "moves"), "mib");
    return MAX(lifetime_for_work(0, number_at(preview, "ms"), mib), DAY_MS);
}

/* Returns the waiting schedule that an unchanged command repeats. */
static const json_t *find_schedule(const json_t *orders, const json_t *command)
{
    JSON_EACH (order, orders)
        if (json_is_false(json_at(order, "started")) &&
            json_list_contains(json_at(order, "hosts"),
                               json_string_value(json_array_get(json_at(command, "hosts"), 0))) &&
            time_at(order, "start_at") == time_at(command, "start_at"))
            return order;
    return NULL;
}

static void print_result(const struct cli *cli, json_t *command, const char *digest, bool changed)
{
    _cleanup_(freep) char *id = xasprintf("%.12s", digest);
    json_put_string(command, "order", id);
    json_put_flag(command, "changed", changed);
    if (cli->format == CLI_JSON) {
        cli_print_json(command);
        return;
    }
    if (!changed)
        puts("The schedule is unchanged.");
    print_schedule(command, id);
}

int drain_schedule_submit(const struct cli *cli, const struct sign_args *sign, json_t *drain,
                          json_t *schedule, const json_t *preview, struct err *err)
{
    _cleanup_json_ json_t *command = drain, *answer = NULL, *orders = NULL;
    _cleanup_(sign_closep) struct signer *signer = NULL;
    json_object_update(command, schedule);
    if (sign_open(cli, sign, &signer, err) < 0 || cli_get(cli, "/v1/orders", &orders, err) < 0)
        return -(int)err->code;
    const json_t *earlier = find_schedule(json_at(orders, "orders"), command);
    if (earlier != NULL && sign->lifetime == NULL && command_is_unchanged(cli, signer, command)) {
        print_result(cli, command, text_of(earlier, "id"), false);
        return 0;
    }
    if (command_preview_unsigned(cli, command, err) < 0)
        return -(int)err->code;
    drain_print_preview(cli_text_stream(cli), preview, !sign->yes, cli->format == CLI_WIDE);
    if (!sign->yes && !isatty(STDIN_FILENO))
        return err_set(err, ERR_CANCELLED,
                       "cannot ask for confirmation without a terminal; use --yes");
    if (!sign->yes &&
        !confirm("Drain at %s, without further approvals?", text_of(command, "start_at")))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    msec needed = time_at(command, "start_at") - args_now() + lifetime_of_work(preview);
    if (sign_post_for(cli, signer, needed, json_incref(command), "/v1/orders", &answer, err) < 0)
        return -(int)err->code;
    print_result(cli, command, text_of(answer, "order"), true);
    return 0;
}

void drain_schedule_print_all(const struct cli *cli)
{
    _cleanup_json_ json_t *response = NULL;
    cli_get(cli, "/v1/orders", &response, &(struct err){0});
    JSON_EACH (order, json_at(response, "orders"))
        if (json_is_false(json_at(order, "started")))
            print_schedule(order, text_of(order, "id"));
}
