/* roll_show.c - a roll's forecast, and how far it is. */

#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/orders/roll.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define SILENT_MAX_MS (15 * 60000) /* the agent that is asked may be on the host that reboots */

static void print_waves(FILE *to, const json_t *forecast)
{
    static const struct table_column columns[] = {{.name = "TURN", .right = true},
                                                  {.name = "HOSTS", .wrap = true},
                                                  {.name = "MOVES", .right = true},
                                                  {.name = "DRAIN", .right = true}};
    size_t hosts = 0;
    const json_t *waves = json_object_get(forecast, "waves");
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH_AT (i, one, waves) {
        _cleanup_(freep) char *names = json_join(json_object_get(one, "hosts"), ", ");
        hosts += json_array_size(json_object_get(one, "hosts"));
        table_line(t);
        table_set(t, 0, NUMBER_TEXT((int64_t)i + 1));
        table_set(t, 1, names);
        table_set(t, 2, NUMBER_TEXT(number_at(one, "moves")));
        table_set(t, 3, MS_TEXT(number_at(one, "ms")));
    }
    table_print(t, to);
    long long vms = number_at(forecast, "vms"), moves = number_at(forecast, "moves");
    size_t turns = json_array_size(waves);
    fprintf(to,
            "%zu host%s, %lld VM%s, %lld move%s: about %s for the migrations, plus %zu run%s of "
            "the program\n",
            hosts, hosts == 1 ? "" : "s", vms, vms == 1 ? "" : "s", moves, moves == 1 ? "" : "s",
            MS_TEXT(number_at(forecast, "ms")), turns, turns == 1 ? "" : "s");
}

void roll_print_forecast(FILE *to, const json_t *forecast)
{
    if (json_array_size(json_object_get(forecast, "waves")) > 0)
        print_waves(to, forecast);
    else
        fputs("No host can be updated now.\n", to);
    plan_print_cautions(to, forecast);
    JSON_EACH (one, json_object_get(forecast, "stopped")) {
        bool is_saved = json_path_equals(one, "fallback", "suspend");
        bool restarts = json_path_equals(one, "fallback", "restart");
        fprintf(to, "VM %s will be %s on %s, and %s: %s\n", text_or(one, "vm", "?"),
                is_saved ? "saved" : "shut down", text_or(one, "host", "?"),
                restarts ? "started again after the host's update"
                         : "is not started again (unlike with --fallback restart)",
                text_or(one, "message", "?"));
    }
    JSON_EACH (one, json_object_get(forecast, "blocked")) {
        const char *vm = text_at(one, "vm");
        bool waits = json_path_equals(one, "code", "BACKUP");
        fprintf(to, "%s %s: %s%s%s%s: %s\n", text_or(one, "host", "?"),
                waits ? "is updated after a backup" : "cannot be drained", vm != NULL ? "VM " : "",
                vm != NULL ? vm : "", vm != NULL ? ": " : "", text_or(one, "code", "?"),
                text_or(one, "message", "?"));
        if (text_at(one, "relax") != NULL)
            fprintf(to, "  remedy: %s\n", text_at(one, "relax"));
    }
    fflush(to);
}

static const char *stage_of(const json_t *host)
{
    return json_path_is_true(host, "failed") ? "failed" : text_or(host, "stage", "?");
}

/* A message stands behind the host's name and its stage, which need not be said twice. */
static const char *without(const char *message, const char *word)
{
    size_t len = strlen(word);
    bool begins = strncmp(message, word, len) == 0 && strspn(message + len, ": ") > 0;
    return begins ? message + len + strspn(message + len, ": ") : message;
}

static const char *message_of(const json_t *host)
{
    return without(without(text_of(host, "message"), text_of(host, "host")), stage_of(host));
}

static void print_head(FILE *to, const json_t *roll)
{
    const char *state = text_or(roll, "state", "?"), *all = text_of(roll, "message"),
               *message = without(all, state);
    fprintf(to, "roll %s is %s%s%s\n", text_or(roll, "id", "?"), state,
            message != all       ? " "
            : message[0] != '\0' ? ": "
                                 : "",
            message);
}

static char *stage_cell(const json_t *host)
{
    return xstrdup(stage_of(host));
}

static char *message_cell(const json_t *host)
{
    return xstrdup(message_of(host));
}

static const struct table_column host_columns[] = {
    {"HOST", .path = "host", .absent = "?"},
    {"STAGE", .cell = stage_cell},
    {"SINCE", .path = "since", .unit = CELL_AGO, .right = true},
    {"MOVED", .path = "moves", .unit = CELL_NUMBER},
    {"VMS", .path = "vms", .unit = CELL_NUMBER},
    {"", .cell = message_cell, .wrap = true},
};

/* The leader's remedy names --skip if it would refuse a retry. */
static void print_ways_to_continue(FILE *to, const json_t *roll)
{
    const char *remedy = text_of(json_at(roll, "progress"), "remedy");
    if (strstr(remedy, "--skip") != NULL)
        fprintf(to, "to continue, %s", remedy);
    else
        fputs("to retry: skein roll resume; to skip the host: skein roll resume --skip", to);
    fputs("; to give up: skein roll cancel\n", to);
}

void roll_print(FILE *to, const json_t *roll)
{
    _cleanup_(freep) char *windows = json_join(json_object_get(roll, "windows"), ", ");
    print_head(to, roll);
    fprintf(to, "program %s, signed by %s until %s%s%s; %lld moves so far\n",
            text_or(roll, "program", "?"), text_or(roll, "person", "?"),
            LOCAL_TIMESTAMP(time_at(roll, "expires_at")), windows[0] != '\0' ? ", within " : "",
            windows, (long long)number_at(roll, "moves"));
    table_print_all(to, host_columns, ARRAY_SIZE(host_columns), json_at(roll, "hosts"), false);
    if (json_path_equals(roll, "state", "stopped"))
        print_ways_to_continue(to, roll);
    else
        progress_print_obstacle(to, json_at(roll, "progress"));
}

static bool differs(const json_t *a, const json_t *b, const char *key)
{
    return !json_equal(json_object_get(a, key), json_object_get(b, key));
}

/* before may be NULL. */
static void print_news(FILE *to, const json_t *before, const json_t *roll)
{
    JSON_EACH_AT (i, host, json_object_get(roll, "hosts")) {
        const json_t *was = json_array_get(json_object_get(before, "hosts"), i);
        const char *message = message_of(host);
        if (differs(was, host, "since") || (differs(was, host, "message") && message[0] != '\0'))
            fprintf(to, "%s: %s%s%s\n", text_or(host, "host", "?"), stage_of(host),
                    message[0] != '\0' ? ": " : "", message);
    }
    if (differs(before, roll, "state") || differs(before, roll, "message"))
        print_head(to, roll);
    fflush(to);
}

static int outcome(const struct cli *cli, const json_t *doc, bool has_succeeded, struct err *err)
{
    const json_t *roll = json_object_get(doc, "roll");
    if (!has_succeeded)
        return err_set(err, ERR_CONFLICT, "the roll is %s: %s; try: skein roll show",
                       text_or(roll, "state", "?"), text_of(roll, "message"));
    if (cli->format != CLI_JSON)
        printf("%lld moves\n", (long long)number_at(roll, "moves"));
    if (number_at(roll, "moves") > 0)
        fputs("hint: to spread the VMs evenly over the hosts again, run: skein vm spread\n",
              stderr);
    return 0;
}

struct roll_watch {
    struct progress_watch progress;
    json_t *doc; /* the last response; owned */
};

static int watch_roll(struct wait_loop *loop, struct err *err)
{
    struct roll_watch *w = loop->arg;
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(w->progress.cli, "/v1/roll", NULL, &doc, err);
    const json_t *turn =
        json_find_object_by_string(json_at(w->doc, "roll.hosts"), "stage", "working");
    /* The script may restart the agent that is asked, so the usual remedy does not apply. */
    if (rc < 0 && turn != NULL && starts_with(err->msg, "no agent answers"))
        return err_set(err, err->code, "this agent is away during the update of %s",
                       text_of(turn, "host"));
    if (rc < 0)
        return w->doc == NULL ? WAIT_FAILED : rc;
    text_tidy_json(&doc);
    const json_t *roll = json_at(doc, "roll"), *before = json_at(w->doc, "roll");
    if (!json_is_object(roll))
        return wait_failed(err, ERR_NOT_FOUND,
                           "no rolling update has been started; try: skein roll start --help");
    if (before != NULL && !json_path_equals(roll, "id", text_of(before, "id")))
        return wait_failed(err, ERR_CONFLICT,
                           "another rolling update has replaced this one, so its result is "
                           "unknown; try: skein history");
    print_news(w->progress.to, before, roll);
    json_decref(w->doc);
    w->doc = json_incref(doc);
    json_decref(w->progress.progress);
    const json_t *progress = w->progress.progress = json_incref(json_at(roll, "progress"));
    if (progress_has_state(progress, "running"))
        return wait_pending(err, "the rolling update has not ended");
    if (!progress_is_held_up(progress) || progress_has_code(progress, "roll-stopped"))
        return WAIT_DONE;
    /* The hosts' stages show the routine steps. */
    if (text_at(progress, "remedy") != NULL && !progress_has_code(progress, "concurrency"))
        progress_watch_print(&w->progress);
    return wait_pending(err, "%s", text_of(progress, "message"));
}

int roll_follow(const struct cli *cli, msec limit, struct err *err)
{
    struct roll_watch w = {.progress = {.cli = cli, .to = cli_text_stream(cli)}};
    struct wait_loop loop = {.arg = &w,
                             .limit = limit,
                             .is_prompt = true,
                             .outage = SILENT_MAX_MS,
                             .notices = w.progress.to,
                             .continuation =
                                 "the rolling update continues; try: skein roll show --follow"};
    int rc = wait_run(&loop, watch_roll, err);
    if (cli->format == CLI_JSON && w.doc != NULL)
        cli_print_json(w.doc);
    if (rc == 0)
        rc = outcome(cli, w.doc, progress_has_state(w.progress.progress, "succeeded"), err);
    progress_watch_done(&w.progress);
    json_decref(w.doc);
    return rc;
}
