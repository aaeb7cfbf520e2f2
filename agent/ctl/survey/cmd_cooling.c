/* skein cooling: the air of each zone, and whether its VMs could leave in time. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/policy/policy_prompt.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/survey/survey_policy.h"
#include "agent/ctl/survey/survey_text.h"
#include "planner/core/advice.h"
#include "planner/core/model/thermal_model.h"
#include "proto/base/failure_domain.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define ZONES_MAX 100
#define HOSTS_SHOWN 20

static int forecast_zones(const struct model *m, const json_t *zones, json_t *ret, struct err *err)
{
    bool shows_progress = isatty(STDERR_FILENO);
    JSON_EACH_AT (i, zone, zones) {
        json_t *forecast = NULL;
        if (shows_progress)
            fprintf(stderr, "Planning evacuation %zu of %zu", i + 1, json_array_size(zones));
        const struct plan_request request = {.kind = PLAN_KIND_COOLING,
                                             .zone = json_string_value(zone)};
        int rc = survey_make_drain_plan(m, &request, &forecast, err);
        if (shows_progress)
            fputs("\r\033[K", stderr);
        if (rc < 0)
            return rc;
        json_array_append_new(ret, forecast);
    }
    return 0;
}

static bool has_host_in_zone(const struct model *m, const json_t *hosts, const char *zone)
{
    JSON_EACH (name, hosts) {
        int h = model_find_host(m, or_empty(json_string_value(name)));
        if (h != MODEL_NONE && failure_domain_is_within(host_cooling_zone(&m->hosts[h]), zone))
            return true;
    }
    return false;
}

/* Adds the agent's finding of a cooling failure, and for each zone the approval rules whose time
 * windows can delay its evacuation. */
static int add_status(const struct cli *cli, const struct model *m, json_t *doc, struct err *err)
{
    _cleanup_json_ json_t *status = NULL;
    if (cli_call(cli, "/v1/status", NULL, &status, err) < 0)
        return -(int)err->code;
    const json_t *failure =
        json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_COOLING_FAILURE");
    json_put_text(doc, "cooling_failure", text_at(failure, "message"));
    JSON_EACH (zone, json_at(doc, "zones")) {
        json_t *rules = json_put_array(zone, "window_rules");
        json_put_flag(zone, "cooling_failed",
                      has_host_in_zone(m, json_at(failure, "hosts"), text_of(zone, "zone")));
        JSON_EACH (window, json_at(status, "evacuation_windows")) {
            const json_t *hosts = json_at(window, "hosts");
            if (hosts == NULL || has_host_in_zone(m, hosts, text_of(zone, "zone")))
                json_array_append_new(rules, json_string(text_of(window, "rule")));
        }
    }
    return 0;
}

static bool is_selected(const struct cli *cli, const struct model_host *h)
{
    for (int i = 0; i < cli->n_operands; i++)
        if (failure_domain_is_within(host_cooling_zone(h), cli->operands[i]))
            return true;
    return cli->n_operands == 0;
}

static json_t *list_hosts(const struct cli *cli, const struct model *m)
{
    json_t *list = json_array();
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        if (is_selected(cli, h))
            json_array_append_new(list,
                                  json_pack("{s:s, s:s?, s:s, s:o?, s:b, s:o, s:o}", "name",
                                            h->name, "zone", host_cooling_zone(h), "state",
                                            thermal_state_names[h->thermal.state], "reason",
                                            json_string(h->thermal.reason), "hot_air",
                                            h->thermal.air == THERMAL_AIR_HOT, "inlet_celsius",
                                            json_milli(h->inlet_celsius), "cpu_limit_celsius",
                                            json_milli(host_cpu_limit(h))));
    }
    return list;
}

static char *inlet_cell(const json_t *zone)
{
    const json_t *celsius = json_at(zone, "inlet_celsius");
    return json_is_number(celsius) ? xasprintf("%.0f °C", json_number_value(celsius))
                                   : xstrdup("-");
}

static char *state_cell(const json_t *zone)
{
    if (json_path_is_true(zone, "cooling_failed"))
        return xstrdup("cooling failed");
    bool is_unmeasured = !json_is_number(json_at(zone, "inlet_celsius"));
    return xstrdup(is_unmeasured && json_path_equals(zone, "state", "ok") ? "unknown"
                                                                          : text_of(zone, "state"));
}

static void print_zones(const json_t *zones)
{
    static const struct table_column columns[] = {
        {"ZONE", .path = "zone"},
        {"STATE", .cell = state_cell},
        {"INLET", .cell = inlet_cell, .right = true},
        {"EVACUATION", .cell = survey_describe_evacuation}};
    if (json_array_size(zones) == 0) {
        puts("No host has a zone. To set one, run: skein host tag HOST "
             "failure_domain=dc1/room2/rack3");
        return;
    }
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH (zone, zones)
        table_add_row(t, zone);
    table_print(t, stdout);
    JSON_EACH (zone, zones) {
        const char *name = text_of(zone, "zone");
        const json_t *stay = json_array_get(json_at(zone, "stays"), 0);
        size_t n_staying = json_array_size(json_at(zone, "stays"));
        if (stay != NULL)
            printf("%s: %s%s would stay: %s\n", name, text_of(stay, "vm"),
                   n_staying > 1 ? ", for example," : "", text_of(stay, "message"));
        JSON_EACH (rule, json_at(zone, "window_rules"))
            printf("%s: the time window of approval rule %s can delay an evacuation; to prevent "
                   "that, give the rule classes other than thermal\n",
                   name, json_string_value(rule));
        if (!json_is_number(json_at(zone, "inlet_celsius")))
            printf("%s: no running host has an inlet sensor, so a failure would go unnoticed\n",
                   name);
        if (json_path_is_true(zone, "has_quorum") && json_array_size(zones) > 1)
            printf("%s: most voters are here, so Skein stops acting if these hosts power off\n",
                   name);
    }
}

static void print_hosts(const json_t *hosts)
{
    size_t n = 0;
    JSON_EACH (host, hosts)
        if (!json_path_equals(host, "state", "ok") && n++ < HOSTS_SHOWN)
            printf("%s%s is %s: %s\n", n == 1 ? "\n" : "", text_of(host, "name"),
                   text_of(host, "state"), text_of(host, "reason"));
    if (n > HOSTS_SHOWN)
        printf("%zu more hosts are not ok; -o json lists them all\n", n - HOSTS_SHOWN);
}

CLI_COMMAND(
    cmd_cooling, const char *, snapshot, (.name = "cooling", .formats = CLI_JSON, .max = ZONES_MAX),
    "usage: skein cooling [--snapshot FILE] [-o json] [ZONE]...\n\n"
    "Show the inlet air of each cooling zone, and every host whose thermal state is not ok.\n"
    "For each zone, check whether its VMs would fit elsewhere if it lost its cooling, and how\n"
    "long the evacuation would take. Nothing is changed.\n\n"
    "A zone is a failure domain or a leading part of one, unless a host has the tag cooling_zone.\n"
    "The default is the largest zones that do not contain all hosts.\n\n",
    OPTION("--snapshot FILE", snapshot,
           "use this snapshot instead of the cluster; - is standard input"),
    EXAMPLES("  skein cooling\n"
             "  skein cooling dc1/room2/rack3\n"
             "  skein cooling --snapshot fleet.json -o json\n"))
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (policy_read_snapshot(cli, snapshot, NULL, &text, &len, err) < 0 ||
        model_parse(text, len, &m, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *zones =
        cli->n_operands == 0 ? advice_list_cooling_zones(m) : json_array();
    for (int i = 0; i < cli->n_operands; i++)
        if (json_array_append_new(zones, json_string(cli->operands[i])) < 0)
            return cli_usage(cli, "a zone must be valid UTF-8");
    _cleanup_json_ json_t *doc = json_pack("{s:[], s:o}", "zones", "hosts", list_hosts(cli, m));
    if (forecast_zones(m, zones, json_object_get(doc, "zones"), err) < 0)
        return cli_failed(err);
    if (snapshot == NULL && add_status(cli, m, doc, err) < 0)
        return cli_failed(err);
    if (cli_print_or_tidy(cli, &doc))
        return 0;
    if (text_at(doc, "cooling_failure") != NULL)
        printf("The cooling has failed: %s\n\n", text_at(doc, "cooling_failure"));
    print_zones(json_at(doc, "zones"));
    print_hosts(json_at(doc, "hosts"));
    return 0;
}
