/* plan_print.c - a plan read from a file, for people. */
#include <stdio.h>

#include "agent/ctl/plan/cmd_plan_offline.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "proto/base/texts.h"

#define RULE_VMS_SHOWN 5

/* Print the line and empty the buffer. Names may contain control characters. */
static void put_line(FILE *to, struct buf *line)
{
    _cleanup_(freep) char *text = buf_take(line);
    _cleanup_(freep) char *escaped = text_escape(text);
    fprintf(to, "%s\n", escaped);
}

static const char *destination_of(const struct plan_action *a)
{
    if (a->type == PLAN_SHUTDOWN || a->type == PLAN_SUSPEND)
        return "(stays)";
    if (a->type == PLAN_COPY_STORAGE)
        return a->how.pool;
    return a->to != NULL ? a->to : "-";
}

static void print_detail(FILE *to, const char *text)
{
    struct buf line = {0};
    if (text == NULL || text[0] == '\0')
        return;
    buf_addf(&line, "        %s", text);
    put_line(to, &line);
}

static void print_action(FILE *to, const json_t *body, const struct plan_action *a,
                         size_t index_in_step)
{
    struct buf line = {0};
    if (a->host != NULL) {
        buf_addf(&line, "    %s %s: %s", plan_action_type_name(a->type), a->host, a->reason);
        put_line(to, &line);
        return;
    }
    _cleanup_(freep) char *route = text_route(a->from != NULL ? a->from : "-", destination_of(a));
    buf_addf(&line, "    %s %s  %s  (about %lld s, downtime %lld ms, %lld MiB",
             plan_action_type_name(a->type), a->vm, route,
             (long long)((a->estimate.ms + 999) / 1000), (long long)a->estimate.downtime_ms,
             (long long)a->estimate.mib);
    if (a->how.deadline_s > 0)
        buf_addf(&line, "; at most %u s", a->how.deadline_s);
    buf_adds(&line, ")");
    put_line(to, &line);
    print_detail(to, a->reason);
    const json_t *step = json_array_get(json_object_get(body, "steps"), (size_t)a->step);
    _cleanup_(freep) char *files = plan_describe_file_transfers(
        json_array_get(json_object_get(step, "actions"), index_in_step));
    print_detail(to, files);
    _cleanup_(freep) char *asks = plan_asks_of(body, a->id);
    print_detail(to, asks);
}

static void print_refused(FILE *to, const json_t *r)
{
    const char *vm = text_at(r, "vm"), *host = text_at(r, "host");
    const char *relax = text_or(r, "relax.text", "");
    struct buf line = {0};
    buf_addf(&line, "    %s%s%s%s%s: %s", or_empty(vm), vm != NULL && host != NULL ? " -> " : "",
             or_empty(host), vm != NULL || host != NULL ? "  " : "", text_or(r, "code", "?"),
             text_or(r, "message", ""));
    if (relax[0] != '\0')
        buf_addf(&line, " (%s)", relax);
    put_line(to, &line);
}

void plan_print_rules(FILE *to, const json_t *body, const char *indent)
{
    JSON_EACH (change, json_at(body, "predicted.rules")) {
        const json_t *vms = json_object_get(change, "vms");
        size_t n = json_array_size(vms);
        struct buf line = {0};
        buf_addf(&line, "%s%s the %s rule %s", indent, text_or(change, "effect", "changes"),
                 text_or(change, "enforcement", "?"), text_or(change, "rule", "?"));
        for (size_t k = 0; k < MIN(n, (size_t)RULE_VMS_SHOWN); k++)
            if (json_is_string(json_array_get(vms, k)))
                buf_addf(&line, "%s%s", k == 0 ? " by moving " : ", ",
                         json_string_value(json_array_get(vms, k)));
        if (n > RULE_VMS_SHOWN)
            buf_addf(&line, " and %zu more", n - RULE_VMS_SHOWN);
        put_line(to, &line);
    }
}

void plan_print_cautions(FILE *to, const json_t *body, const char *indent)
{
    JSON_EACH (caution, json_object_get(body, "cautions")) {
        const json_t *vms = json_object_get(caution, "vms");
        size_t n = json_array_size(vms);
        struct buf line = {0};
        buf_addf(&line, "%swarning: ", indent);
        for (size_t k = 0; k < MIN(n, (size_t)RULE_VMS_SHOWN); k++)
            buf_addf(&line, "%s%s", k > 0 ? ", " : "",
                     or_empty(json_string_value(json_array_get(vms, k))));
        if (n > RULE_VMS_SHOWN)
            buf_addf(&line, " and %zu more", n - RULE_VMS_SHOWN);
        buf_addf(&line, ": %s", text_of(caution, "text"));
        put_line(to, &line);
    }
}

void plan_print_note_if_search_cut_short(FILE *to, const json_t *body, const char *indent)
{
    static const char *const limits[][2] = {
        {"effort", "its limit of operations, so a better plan may exist"},
        {"pairs", "the limit of calls to filter and score, so a better plan may exist"},
        {"clock", "a time limit, so another run may give a different plan"}};
    for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
        if (strcmp(text_or(body, "stopped_by", ""), limits[i][0]) == 0)
            fprintf(to, "%sthe search stopped at %s\n", indent, limits[i][1]);
}

/* Returns true for the note about the speed, which every plan has. */
static bool is_routine(const json_t *note)
{
    return starts_with(or_empty(json_string_value(note)), "the speed is limited");
}

void plan_print_transfer_notes(FILE *to, const json_t *forecast, bool wide)
{
    if (number_at(forecast, "assumed_link_mbps") > 0)
        fprintf(to, "the forecast assumes a link of %lld Mbit/s; set migration.link_mbps\n",
                (long long)number_at(forecast, "assumed_link_mbps"));
    JSON_EACH (note, json_at(forecast, "transfer_notes")) {
        struct buf line = {0};
        if (!wide && is_routine(note))
            continue;
        buf_adds(&line, or_empty(json_string_value(note)));
        put_line(to, &line);
    }
}

static void print_unusual_transfer_notes(FILE *to, const json_t *body)
{
    JSON_EACH (note, json_at(body, "predicted.transfer_notes")) {
        const char *text = or_empty(json_string_value(note));
        struct buf line = {0};
        if (is_routine(note))
            continue;
        buf_addf(&line, "  %s", text);
        put_line(to, &line);
    }
}

void plan_print(FILE *to, const struct plan_doc *plan)
{
    struct buf line = {0};
    buf_addf(&line, "plan %s by %s (%s): %s", plan->id,
             plan->policy_name != NULL ? plan->policy_name : "hand", plan->class, plan->reason);
    put_line(to, &line);
    if (plan->n_actions == 0)
        fprintf(to, "  nothing to do\n");
    for (int i = 0, first = 0; i < plan->n_actions; i++) {
        if (i == 0 || plan->actions[i].step != plan->actions[i - 1].step) {
            fprintf(to, "  step %d\n", plan->actions[i].step + 1);
            first = i;
        }
        print_action(to, plan->body, &plan->actions[i], (size_t)(i - first));
    }
    plan_print_cautions(to, plan->body, "  ");
    print_unusual_transfer_notes(to, plan->body);
    plan_print_rules(to, plan->body, "  ");
    plan_print_note_if_search_cut_short(to, plan->body, "  ");
    const json_t *refused = json_object_get(plan->body, "refused");
    if (json_array_size(refused) > 0)
        fprintf(to, "  refused\n");
    JSON_EACH (item, refused)
        print_refused(to, item);
}
