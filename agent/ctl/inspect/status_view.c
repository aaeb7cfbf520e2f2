#include "agent/ctl/inspect/status_view.h"

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/inspect/health_view.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "planner/core/site_report.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

/* Lines of each list; with the fixed lines at most 24. */
#define MOVES_LINES 5
#define WAITING_LINES 3
#define MANAGED_NAMES 6
#define IDLE_BYTES 120 /* maximum length shown of one policy's outcome */

/* "3 up, 1 offline" */
static char *counts_text(const json_t *counts)
{
    struct buf b = {0};
    JSON_EACH_MEMBER (key, value, counts)
        buf_addf(&b, "%s%lld %s", b.len > 0 ? ", " : "", (long long)json_integer_value(value), key);
    if (b.len == 0)
        buf_adds(&b, "none");
    return buf_take(&b);
}

static const char *describe_absence(const json_t *voter)
{
    if (json_path_is_true(voter, "standby"))
        return "(standby)";
    return json_path_is_true(voter, "maintenance") ? "(maintenance)" : "(down)";
}

/* A voter in maintenance raises no alarm, so this line is the only sign of the risk. */
static void print_missing_margin(FILE *to, const json_t *status)
{
    _cleanup_(buf_done) struct buf needed = {0};
    bool has_maintenance = false;
    JSON_EACH (voter, json_at(status, "voters")) {
        has_maintenance |= json_path_is_true(voter, "maintenance");
        if (json_path_is_true(voter, "up"))
            buf_addf(&needed, "%s%s", needed.len > 0 ? ", " : "", text_of(voter, "host"));
    }
    if (has_maintenance && json_path_is_true(status, "quorum_lacks_margin"))
        fprintf(to, "         no further host may fail: the quorum needs all of %s\n", needed.data);
}

static void print_voters(FILE *to, const json_t *status)
{
    size_t up = 0;
    const json_t *voters = json_object_get(status, "voters");
    _cleanup_(buf_done) struct buf names = {0};
    JSON_EACH (voter, voters) {
        bool is_up = json_path_is_true(voter, "up");
        up += is_up;
        buf_addf(&names, " %s", text_or(voter, "host", "?"));
        if (!is_up)
            buf_adds(&names, describe_absence(voter));
    }
    const char *planner = text_at(status, "planner.host");
    fprintf(to, "leader   %s", planner != NULL ? planner : "none");
    if (planner != NULL)
        fprintf(to, " (term %lld)", (long long)number_at(status, "planner.term"));
    fprintf(to, ";  voters %zu of %zu up:%s\n", up, json_array_size(voters), or_empty(names.data));
    print_missing_margin(to, status);
}

/* Of simulated hosts alone: what time it is there. */
static void print_world(FILE *to, const json_t *status)
{
    const json_t *world = json_object_get(status, "world");
    const json_t *speed = json_object_get(world, "speed");
    if (json_is_number(speed))
        local_time_printf(to, "world    simulated: the time is %s, running at %g times real time\n",
                          text_or(world, "at", "?"), json_number_value(speed));
    else if (world != NULL)
        fputs("world    simulated; the simulated time is not known yet\n", to);
}

/* Prints nothing if all hosts run the same version. */
static void print_versions(FILE *to, const json_t *versions)
{
    if (json_array_size(versions) < 2)
        return;
    fputs("versions", to);
    JSON_EACH_AT (i, row, versions) {
        long long others = (long long)json_integer_at_path(row, "hosts") - 1;
        fprintf(to, "%s %s on %s", i > 0 ? "," : "", text_of(row, "version"),
                text_of(row, "first_host"));
        if (others > 0)
            fprintf(to, " and %lld more", others);
    }
    fputs(";  try: skein host list -o wide\n", to);
}

static void print_head(FILE *to, const json_t *status)
{
    _cleanup_(freep) char *hosts = counts_text(json_object_get(status, "hosts"));
    _cleanup_(freep) char *plans = counts_text(json_object_get(status, "plans"));
    fprintf(to, "cluster  %s, seen from %s;  health ", text_or(status, "cluster", "?"),
            text_or(status, "host", "?"));
    health_print_verdict(to, status);
    fputc('\n', to);
    print_world(to, status);
    print_voters(to, status);
    fprintf(to, "hosts    %s;  VMs %lld\n", hosts, (long long)number_at(status, "vms"));
    if (number_at(status, "hosts.draining") > 0)
        fputs("         to see the drain progress, run: skein drain --list\n", to);
    print_versions(to, json_at(status, "versions"));
    fprintf(to, "plans    %s%s\n", plans,
            json_path_is_true(status, "one_person") ? ";  users may approve their own plans" : "");
    if (json_path_is_true(status, "stale"))
        fputs("         without a leader, the plans and migrations shown may be out of date\n", to);
}

static void print_roll(FILE *to, const json_t *roll)
{
    size_t n = json_array_size(json_object_get(roll, "hosts")), updated = 0;
    _cleanup_(buf_done) struct buf turn = {0};
    JSON_EACH (host, json_object_get(roll, "hosts")) {
        const char *stage = text_of(host, "stage");
        updated += strcmp(stage, "done") == 0 && !json_path_is_true(host, "failed");
        if (turn.len > 0 || !list_has_word("draining working", ' ', stage))
            continue;
        if (json_path_is_true(host, "failed"))
            buf_addf(&turn, ", %s has failed", text_or(host, "host", "?"));
        else
            buf_addf(&turn, ", %s is %s", text_or(host, "host", "?"), stage);
    }
    if (n > 0)
        fprintf(to, "roll     %s: %zu of %zu hosts updated%s;  try: skein roll show\n",
                text_or(roll, "state", "?"), updated, n, or_empty(turn.data));
}

static void print_link(FILE *to, const json_t *link)
{
    static const char *const lists[] = {"windows", "networks", "pools", "replicated", "policies"};
    fprintf(to, "         link %s - %s: ", text_or(link, "a", "?"), text_or(link, "b", "?"));
    if (json_object_get(link, "round_trip_ms") != NULL)
        fprintf(to, "round trip %lld ms", (long long)number_at(link, "round_trip_ms"));
    else
        fputs("round trip not measured", to);
    if (json_object_get(link, "mbps") != NULL)
        fprintf(to, ";  budget %lld Mbit/s", (long long)number_at(link, "mbps"));
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        if (text_at(link, lists[i]) != NULL)
            fprintf(to, ";  %s %s", lists[i], text_at(link, lists[i]));
    fputc('\n', to);
}

static void print_sites(FILE *to, const json_t *status)
{
    JSON_EACH_AT (i, o, json_object_get(status, "sites"))
        fprintf(to, "%s%s: hosts %lld, voters %lld%s\n", i == 0 ? "sites    " : "         ",
                text_or(o, "name", "(no site)"), (long long)number_at(o, "hosts"),
                (long long)number_at(o, "voters"),
                json_path_is_true(o, "holds_quorum") ? ";  losing this site would cost the quorum"
                                                     : "");
    JSON_EACH (o, json_object_get(status, "site_links"))
        print_link(to, o);
    JSON_EACH (o, json_object_get(status, "site_warnings"))
        fprintf(to, "         warning: %s\n", json_is_string(o) ? json_string_value(o) : "?");
    JSON_EACH (o, json_object_get(status, "site_drains")) {
        fprintf(to, "drain    %s -> %s: %s, active VMs left %lld;  try: %s\n",
                text_or(o, "site", "?"), text_or(o, "to_site", "?"), text_or(o, "state", "?"),
                (long long)number_at(o, "vms_left"),
                SHELL("skein drain --site %s --report", text_or(o, "site", "?")));
        if (text_at(o, "next_window_at") != NULL)
            fprintf(to, "         the drain waits for the link's next time window, at %s\n",
                    LOCAL_TIMESTAMP(time_at(o, "next_window_at")));
        if (text_at(o, "obstacle") != NULL)
            fprintf(to, "         %s\n", text_at(o, "obstacle"));
        if (json_path_equals(o, "state", "paused"))
            fprintf(to, "         %s;  to resume: %s " SITE_DRAIN_OPTIONS_HINT "\n",
                    text_or(o, "reason", "the drain is paused"),
                    SHELL("skein drain --site %s --to-site %s", text_or(o, "site", "?"),
                          text_or(o, "to_site", "?")));
        if (json_path_equals(o, "state", "done"))
            fprintf(to, "         the site takes no new VMs until you end the drain: %s\n",
                    SHELL("skein drain --site %s --pause", text_or(o, "site", "?")));
    }
}

static void print_more(FILE *to, size_t n, size_t shown)
{
    if (n > shown)
        fprintf(to, "  and %zu more; try: skein status -o json\n", n - shown);
}

static void print_moves(FILE *to, const json_t *status)
{
    const json_t *moves = json_object_get(status, "in_flight");
    if (json_array_size(moves) > 0)
        fputs("moving\n", to);
    JSON_EACH_AT (i, move, moves) {
        if (i >= MOVES_LINES)
            continue;
        _cleanup_(freep) char *action = text_action(move, 0);
        fprintf(to, "  %s%s  %s",
                json_path_equals(move, "type", "prepare-copy") ? "prepare-copy " : "", action,
                text_or(move, "state", "?"));
        if (number_at(move, "percent") != QUANTITY_UNKNOWN)
            fprintf(to, "  %lld %%", (long long)number_at(move, "percent"));
        if (number_at(move, "eta_ms") != QUANTITY_UNKNOWN)
            fprintf(to, "  ~%s", MS_TEXT(number_at(move, "eta_ms")));
        fprintf(to, "  (plan %s)\n", text_or(move, "plan", "?"));
    }
    print_more(to, json_array_size(moves), MOVES_LINES);
}

static void print_waiting(FILE *to, const json_t *status)
{
    const json_t *waiting = json_object_get(status, "waiting");
    if (json_array_size(waiting) > 0)
        fputs("waiting for an approval\n", to);
    JSON_EACH_AT (i, plan, waiting) {
        if (i < WAITING_LINES)
            fprintf(to, "  %s  %lld move%s: %s; try: %s\n", text_or(plan, "id", "?"),
                    (long long)number_at(plan, "actions"),
                    number_at(plan, "actions") == 1 ? "" : "s", text_or(plan, "reason", "-"),
                    SHELL("skein plan approve %s", text_or(plan, "id", "?")));
    }
    print_more(to, json_array_size(waiting), WAITING_LINES);
}

/* "run by others, and left alone: web1 (OpenStack Nova), db1 (Pacemaker)" */
static void print_managed(FILE *to, const json_t *status)
{
    const json_t *list = json_object_get(status, "managed_elsewhere");
    JSON_EACH_AT (i, vm, list) {
        if (i < MANAGED_NAMES)
            fprintf(to, "%s%s (%s)",
                    i == 0 ? "managed by other software, not migrated by Skein: " : ", ",
                    text_or(vm, "vm", "?"), text_or(vm, "manager", "?"));
    }
    if (json_array_size(list) > MANAGED_NAMES)
        fprintf(to, ", and %zu more", json_array_size(list) - MANAGED_NAMES);
    if (json_array_size(list) > 0)
        fputc('\n', to);
}

/* Prints why no plan is running, with one line for each policy if there are several. */
static void print_idle(FILE *to, const json_t *status)
{
    const json_t *policies = json_at(status, "policies");
    const char *idle = text_of(status, "idle_reason");
    const char *first = text_of(json_array_get(policies, 0), "name");
    size_t len = strlen(first);
    if (json_array_size(policies) < 2 || strncmp(idle, first, len) != 0 || idle[len] != ':') {
        if (idle[0] != '\0')
            fprintf(to, "idle: %s\n", idle);
        return;
    }
    JSON_EACH (policy, policies) {
        _cleanup_(freep) char *outcome = xstrdup(text_or(policy, "outcome", "not evaluated yet"));
        bool is_long = strlen(outcome) > IDLE_BYTES;
        text_cut(outcome, IDLE_BYTES);
        fprintf(to, "idle: %s: %s", text_of(policy, "name"), outcome);
        if (is_long)
            fprintf(to, "...; try: %s", SHELL("skein why %s", text_of(policy, "name")));
        fputc('\n', to);
    }
}

static void print_last(FILE *to, const json_t *status)
{
    const json_t *last = json_object_get(status, "last_plan");
    print_idle(to, status);
    if (json_is_object(last))
        fprintf(to, "last plan %s  %s  %s: %s\n", text_or(last, "id", "?"),
                text_or(last, "state", "?"), AGO_TEXT(time_at(last, "changed_at"), args_now()),
                text_or(last, "reason", "-"));
}

static void print_ha(FILE *to, const json_t *status)
{
    char at_risk[TEXT_SIZE] = "";
    if (number_at(status, "ha.at_risk") > 0)
        snprintf(at_risk, sizeof at_risk, " (%lld at risk)",
                 (long long)number_at(status, "ha.at_risk"));
    if (json_path_is_true(status, "ha.enabled"))
        fprintf(
            to,
            "high availability: %lld VM%s protected%s, %lld unprotected, %lld down, %lld on lost "
            "hosts\n",
            (long long)number_at(status, "ha.protected"),
            number_at(status, "ha.protected") == 1 ? "" : "s", at_risk,
            (long long)number_at(status, "ha.unprotected"), (long long)number_at(status, "ha.down"),
            (long long)number_at(status, "ha.on_lost_hosts"));
}

void status_print(FILE *to, const json_t *status)
{
    print_head(to, status);
    print_sites(to, status);
    print_roll(to, json_object_get(status, "roll"));
    health_print_brief(to, status);
    print_ha(to, status);
    print_moves(to, status);
    print_waiting(to, status);
    print_managed(to, status);
    print_last(to, status);
}
