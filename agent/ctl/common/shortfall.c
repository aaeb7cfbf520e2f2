#include "agent/ctl/common/shortfall.h"

#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define SHOWN_MAX 5

json_t *ha_risk_list_warnings(const json_t *outcome, const char *change)
{
    const json_t *shortfalls = json_object_get(outcome, "shortfalls");
    size_t n = json_array_size(shortfalls);
    json_t *list = json_array();
    for (size_t i = 0; i < MIN(n, (size_t)SHOWN_MAX); i++) {
        const json_t *s = json_array_get(shortfalls, i);
        json_array_append_new(list, json_sprintf("%s, %s cannot be restarted if %s fails: %s",
                                                 change, text_of(s, "vm"), text_of(s, "host"),
                                                 text_of(s, "reason")));
    }
    if (n > SHOWN_MAX)
        json_array_append_new(
            list, json_sprintf("%s, %zu more VMs cannot be restarted if their host fails", change,
                               n - SHOWN_MAX));
    return list;
}

void ha_risk_print_warnings(FILE *to, const json_t *outcome, const char *change)
{
    _cleanup_json_ json_t *warnings = ha_risk_list_warnings(outcome, change);
    JSON_EACH (warning, warnings)
        text_print_line(to, "warning: %s", json_string_value(warning));
}

/* Does not fall back to a local worker, because only the leader knows the earlier risks. */
json_t *ha_risk_fetch_preview(const struct cli *cli, const char *member, const json_t *value)
{
    _cleanup_json_ json_t *request = json_pack("{s:s, s:O}", "kind", "restart", member, value);
    _cleanup_(freep) char *body = json_dumps(request, JSON_COMPACT);
    json_t *outcome = NULL;
    struct err ignored;
    if (body != NULL)
        cli_call(cli, "/v1/previews", body, &outcome, &ignored);
    return outcome;
}

int ha_risk_refuse(const json_t *outcome, const char *change, struct err *err)
{
    ha_risk_print_warnings(stderr, outcome, change);
    return err_set(err, ERR_CAPACITY,
                   "protected VMs would be at risk; to accept that, add --force");
}

int ha_risk_check_rule(const struct cli *cli, const json_t *rule, bool is_accepted, struct err *err)
{
    _cleanup_json_ json_t *outcome = ha_risk_fetch_preview(cli, "rule", rule);
    if (!is_accepted && json_array_size(json_object_get(outcome, "shortfalls")) > 0)
        return ha_risk_refuse(outcome, "with this rule", err);
    ha_risk_print_warnings(stderr, outcome, "with this rule");
    return 0;
}
