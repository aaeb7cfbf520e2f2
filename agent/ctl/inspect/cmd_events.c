/* skein events: what happens in the fleet, from the audit logs of this host and its peers. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/record.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define LIMIT_MAX 500 /* the agent keeps no more */

static void print_event(const struct cli *cli, json_t *event)
{
    if (cli->format == CLI_JSON) {
        json_dumpf(event, stdout, JSON_COMPACT | JSON_SORT_KEYS);
        putchar('\n');
    } else {
        _cleanup_json_ json_t *tidy = text_sanitize_json_copy(event);
        _cleanup_(freep) char *rest = record_details(json_object_get(tidy, "record"), true);
        local_time_printf(stdout, "%-24s %-12s %-20s %s\n", text_or(tidy, "record.at", "-"),
                          text_or(tidy, "host", "?"), text_or(tidy, "record.event", "?"), rest);
    }
    fflush(stdout);
}

static int came(void *arg, const char *data, struct err *err)
{
    _cleanup_json_ json_t *event = json_loads(data, JSON_REJECT_DUPLICATES, NULL);
    if (json_is_object(event))
        print_event(arg, event);
    if (ferror(stdout))
        return err_set(err, ERR_IO, "cannot write to standard output");
    return 0;
}

static int show_recent(const struct cli *cli, int limit, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_http_get_json(cli, &doc, err, "/v1/events/recent?limit=%d", limit);
    JSON_EACH (event, json_object_get(doc, "events"))
        print_event(cli, event);
    return rc;
}

struct events_args {
    bool follow;
    int limit;
};

CLI_COMMAND(
    cmd_events, struct events_args, a, (.name = "events", .formats = CLI_JSON),
    "usage: skein events [-f] [--limit N] [-o table|json] [--socket PATH]\n\n"
    "Show recent events from this host and the hosts that it is connected to. Events are audit\n"
    "records about plans, approvals, permits, migrations and refusals. An agent only has the\n"
    "events since it started; for a host's full history, use skein audit list.\n\n",
    OPTION("-f, --follow", a.follow, "keep running and show new events as they happen"),
    OPTION_NUMBER("-n, --limit N", a.limit, 20, LIMIT_MAX,
                  "show at most N past events (default: 20)"),
    HELP_ENTRY("-o json", "print one JSON object per line: {\"host\", \"seq\", \"record\"}"),
    EXAMPLES("  skein events -f\n"
             "  skein events -f -o json | jq -c 'select(.record.event | startswith(\"move.\"))'\n"))
{
    _cleanup_(freep) char *path = xasprintf("/v1/events?limit=%d", a.limit);
    int rc = a.follow ? cli_follow(cli, path, came, cli, err) : show_recent(cli, a.limit, err);
    return rc < 0 ? cli_failed(err) : 0;
}
