#include "agent/ctl/power/enable_preview.h"

#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/saving.h"
#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/show/text.h"
#include "planner/core/constraints/spare_order.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOSTS_NAMED 4

/* ---- computing the estimate ---- */

static const char *find_setting(const json_t *config, const char *key)
{
    return text_of(json_find_object_by_string(json_at(config, "settings"), "key", key), "value");
}

/* Other policies in the replay have parameters of the same names, such as "zone". To be freed. */
static char *qualify(const char *text)
{
    bool is_qualified = text[strcspn(text, ".=")] == '.';
    return xasprintf("%s%s", is_qualified ? "" : POWER_POLICY ".", text);
}

static int replay(struct enabling *e, struct estimate_request request, struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    if (cli_call(e->steps.cli, "/v1/snapshot", NULL, &snapshot, err) < 0)
        return -(int)err->code;
    estimate_assume(snapshot, json_at(e->proposal, "assumed"));
    _cleanup_json_ json_t *stored = estimate_resume_vms(snapshot);
    request.stored = stored;
    estimate_week(snapshot, &request, &e->week, &(struct err){0});
    return estimate_night(snapshot, &request, &e->night, err);
}

void enable_preview_estimate(struct enabling *e, const char *const *typed)
{
    static const char *const policies[] = {POWER_POLICY, NULL};
    _cleanup_json_ json_t *config = fetch_optional(e->steps.cli, "/v1/config");
    _cleanup_json_ json_t *params = json_object();
    JSON_EACH_MEMBER (name, value, json_at(e->proposal, "params")) {
        _cleanup_(freep) char *qualified = qualify(name);
        json_object_set(params, qualified, value);
    }
    char *texts[CLI_MANY_MAX + 1] = {NULL};
    for (size_t i = 0; typed[i] != NULL; i++)
        texts[i] = qualify(typed[i]);
    const char *standby = find_setting(config, "energy.standby_watts");
    const struct estimate_request request = {
        .policies = policies,
        .params = params,
        .assumes_idle = true,
        .typed_params = (const char *const *)texts,
        .standby_watts = standby[0] != '\0' ? strtod(standby, NULL) : ENERGY_STANDBY_WATTS};
    energy_parse_price(find_setting(config, "energy.price"), &e->price);

    struct err err = {0};
    if (replay(e, request, &err) < 0)
        fprintf(stderr, "warning: cannot estimate the saving: %s\n", err.msg);
    for (size_t i = 0; texts[i] != NULL; i++)
        free(texts[i]);
}

/* ---- the saving ---- */

static void print_yearly_saving(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    double kwh = estimate_yearly_kwh(e->week);
    if (kwh <= 0)
        return;
    bool is_measured = json_path_is_true(e->week, "usual_load");
    if (is_measured)
        steps_print(s, "With the hours in standby by day, a year saves about %.0f kWh", kwh);
    else
        steps_print(s, "If the days are quiet too, a year saves up to %.0f kWh", kwh);
    if (e->price.per_kwh > 0)
        steps_print(s, " (%.0f%s%s)", kwh * e->price.per_kwh,
                    e->price.currency[0] != '\0' ? " " : "", e->price.currency);
    steps_print(s, ".\n");
    _cleanup_json_ json_t *surplus = estimate_list_surplus_hosts(e->week);
    _cleanup_(freep) char *names = json_join(surplus, ", ");
    if (is_measured && json_array_size(surplus) > 0)
        steps_print(
            s,
            "At this load, the VMs never need %s. Compared with switching a host off by hand,\n"
            "Skein adds the wake-up after a failure or under load.\n",
            names);
}

static void print_sleepers(const struct enabling *e, const json_t *hosts)
{
    _cleanup_(freep) char *names = json_join(hosts, ", ");
    bool lacks_bmcs = json_path_is_true(e->proposal, "lacks_bmcs");
    steps_print(&e->steps, "%s%zu of %d hosts %s sleep at night",
                lacks_bmcs ? "With BMCs or wake-on-LAN, " : "", json_array_size(hosts),
                e->model->n_hosts, lacks_bmcs ? "could" : "can");
    if (json_array_size(hosts) <= HOSTS_NAMED)
        steps_print(&e->steps, ": %s", names);
    steps_print(&e->steps, ".\n");
}

static const char *describe_load(const json_t *night)
{
    if (json_path_is_true(night, "idle_load"))
        return "in a quiet night";
    return json_path_is_true(night, "usual_load") ? "at the usual night load"
                                                  : "at the present load";
}

static void print_saving(const struct enabling *e)
{
    const struct steps *s = &e->steps;
    const json_t *hosts = json_at(e->night, "hosts");
    const char *load = describe_load(e->night);
    if (e->night == NULL)
        return;
    if (json_array_size(hosts) == 0) {
        steps_print(s, "Expected saving %s: none.\n", load);
        if (json_path_is_true(e->night, "too_short"))
            steps_print(s, "This night is too short, because no host is emptied within last_start "
                           "(default: 90 minutes) of its end.\n");
        return;
    }
    print_sleepers(e, hosts);
    steps_print(s, "Expected saving %s: %lld W, or %.1f kWh each night", load,
                (long long)number_at(e->night, "watts"),
                json_number_value(json_at(e->night, "kwh")));
    if (json_path_is_true(e->night, "assumed"))
        steps_print(s, ", assuming %d W for a host without a power sensor",
                    ENERGY_ASSUMED_IDLE_WATTS);
    steps_print(s, ".\n");
    print_yearly_saving(e);
    if (json_path_is_true(e->night, "idle_load"))
        steps_print(s, "Skein has not measured a night yet, so repeat the command tomorrow for a "
                       "better estimate.\n");
}

static void print_ignored_preferences(const struct enabling *e)
{
    const struct model *m = e->model;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (e->night == NULL || !spare_order_host_is_chosen(h))
            continue;
        bool is_explained = json_object_get(json_at(e->proposal, "pinned_hosts"), h->name) != NULL;
        if (!is_explained && !json_list_contains(json_at(e->night, "hosts"), h->name))
            steps_print(&e->steps,
                        "%s stays awake despite standby=prefer; for the reason, run: %s\n", h->name,
                        SHELL("skein why %s", h->name));
    }
}

/* Prints a note or a change of the proposal. */
static void print_item(const struct enabling *e, const char *prefix, const json_t *item)
{
    FILE *to = cli_text_stream(e->steps.cli);
    text_print_line(to, "%s%s", prefix, text_of(item, "message"));
    JSON_EACH (detail, json_at(item, "details"))
        text_print_line(to, "    %s", json_string_value(detail));
}

void enable_preview_print_estimate(const struct enabling *e)
{
    JSON_EACH_MEMBER (host, reason, json_at(e->proposal, "pinned_hosts"))
        text_print_line(cli_text_stream(e->steps.cli), "%s stays awake, because %s", host,
                        json_string_value(reason));
    print_saving(e);
    print_ignored_preferences(e);
    _cleanup_json_ json_t *snapshot = fetch_optional(e->steps.cli, "/v1/snapshot");
    _cleanup_(freep) char *veto = standby_explain_policy_veto(snapshot);
    if (veto != NULL)
        steps_print(&e->steps, "The estimate ignores other policies. At present, %s.\n", veto);
    JSON_EACH (note, json_at(e->proposal, "notes"))
        print_item(e, "", note);
}

int enable_preview_explain_no_saving(const struct enabling *e)
{
    print_saving(e);
    JSON_EACH (note, json_at(e->proposal, "notes"))
        print_item(e, "", note);
    JSON_EACH_AT (i, line, json_at(e->proposal, "no_saving"))
        text_print_line(stderr, "%s%s", i == 0 ? "error: " : "  ", json_string_value(line));
    return 1;
}

void enable_preview_print_changes(const struct enabling *e)
{
    steps_print(&e->steps, "\nChanges:\n");
    JSON_EACH_MEMBER (sleeper, preferred, e->replaced)
        steps_print(&e->steps, "  - Wake %s, so that %s can sleep in its place.\n", sleeper,
                    json_string_value(preferred));
    JSON_EACH (change, json_at(e->proposal, "changes"))
        print_item(e, "  - ", change);
}
