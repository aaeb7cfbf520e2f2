/* live.c - reads the configuration of the running cluster. Any role can make these requests. */
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/config/configuration.h"
#include "proto/json_write.h"

#define LOADING_WAIT_MS 10000

static int fetch_settings(const struct cli *cli, struct live_cluster *live, struct err *err)
{
    if (cli_call(cli, "/v1/config", NULL, &live->settings, err) < 0)
        return -(int)err->code;
    if (json_path_is_true(live->settings, "partial"))
        return err_set(err, ERR_UNAVAILABLE, "the leader is unreachable; try: skein status");
    JSON_EACH (setting, json_at(live->settings, "settings"))
        if (json_path_equals(setting, "source", "cluster"))
            json_object_set(live->config.items[CONFIG_SETTING], text_of(setting, "key"),
                            json_at(setting, "value"));
    return 0;
}

static int fetch_tags(const struct cli *cli, struct live_cluster *live, struct err *err)
{
    if (tag_catalog_load(cli, &live->catalog, err) < 0 ||
        tag_catalog_add_signed(cli, &live->catalog, NULL, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (setting, row, live->catalog.rows)
        if (json_path_equals(row, "source", "signed"))
            json_object_set(live->config.items[CONFIG_TAG], setting, json_at(row, "value"));
    return 0;
}

/* Fetches /v1/NAME, and returns its member of the same name. */
static int fetch_list(const struct cli *cli, const char *name, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    int rc = cli_http_get_json(cli, &response, err, "/v1/%s", name);
    *ret = json_incref(json_at(response, name));
    return rc;
}

static int fetch_rules(const struct cli *cli, struct live_cluster *live, struct err *err)
{
    if (fetch_list(cli, "rules", &live->rules, err) < 0)
        return -(int)err->code;
    /* A suspension with an end belongs to an incident, not to the configuration. */
    JSON_EACH (record, live->rules)
        configuration_add_rule(&live->config, text_of(record, "name"), json_at(record, "rule"),
                               text_at(record, "until") == NULL ? text_at(record, "mode") : NULL);
    return 0;
}

static bool has_loaded_policies(const json_t *response, const void *unused _unused_)
{
    return !json_path_is_true(response, "loading");
}

/* Waits for a new cluster's first policies, which would otherwise appear as drift later. */
static int fetch_policy_list(const struct cli *cli, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *response = NULL;
    const struct wait_loop loop = {.limit = LOADING_WAIT_MS};
    int rc =
        wait_for_response(loop, cli, "/v1/policies", has_loaded_policies, NULL, &response, err);
    *ret = json_incref(json_at(response, "policies"));
    return response != NULL ? 0 : rc;
}

static int fetch_policies(const struct cli *cli, struct live_cluster *live, struct err *err)
{
    _cleanup_json_ json_t *list = NULL;
    if (fetch_list(cli, "orders", &live->orders, err) < 0 || fetch_policy_list(cli, &list, err) < 0)
        return -(int)err->code;
    JSON_EACH (policy, list) {
        _cleanup_json_ json_t *record = NULL;
        const char *name = text_of(policy, "name");
        if (!consists_of(name, LETTERS DIGITS "_-", SIZE_MAX)) /* it becomes a file's name */
            return err_set(err, ERR_INVALID, "the agent lists a policy with an invalid name");
        if (cli_http_get_json(cli, &record, err, "/v1/policies/%s", name) < 0)
            return -(int)err->code;
        json_put_string(record, "name", name);
        json_object_set(live->policies, name, record);
        configuration_add_policy_record(&live->config, record, live->orders);
    }
    return 0;
}

int live_cluster_fetch(const struct cli *cli, struct live_cluster *ret, struct err *err)
{
    _cleanup_json_ json_t *ha = NULL;
    *ret = (struct live_cluster){.policies = json_object()};
    configuration_init(&ret->config);
    /* No host has the name "-", so the last response lists no VMs. */
    if (fetch_rules(cli, ret, err) < 0 || fetch_settings(cli, ret, err) < 0 ||
        fetch_tags(cli, ret, err) < 0 || fetch_policies(cli, ret, err) < 0 ||
        cli_call(cli, "/v1/status", NULL, &ret->status, err) < 0 ||
        cli_call(cli, "/v1/ha?host=-", NULL, &ha, err) < 0)
        return -(int)err->code;
    configuration_set_ha(&ret->config, json_at(ha, "consent"));
    /* A consent that is no longer accepted differs from every file, so that it is signed again. */
    if (text_at(ha, "consent.problem") != NULL)
        json_put_string(json_at(ret->config.items[CONFIG_HA], CONFIG_HA_ITEM), "problem",
                        text_at(ha, "consent.problem"));
    return 0;
}

void live_cluster_done(struct live_cluster *live)
{
    configuration_done(&live->config);
    tag_catalog_done(&live->catalog);
    json_decref(live->status);
    json_decref(live->settings);
    json_decref(live->rules);
    json_decref(live->orders);
    json_decref(live->policies);
}

const char *live_cluster_vm_name(const struct live_cluster *live, const char *uuid)
{
    const char *name = text_or(json_object_get(live->catalog.subjects, uuid), "name", uuid);
    _cleanup_(freep) char *word = xasprintf("vm/%s", name);
    return json_path_equals(json_object_get(live->catalog.subjects, word), "id", uuid) ? name
                                                                                       : uuid;
}

json_t *live_cluster_name_vms(const struct live_cluster *live, const json_t *rule)
{
    json_t *copy = json_deep_copy(rule), *vms = json_at(copy, "vms");
    JSON_EACH_AT (i, uuid, json_at(rule, "vms"))
        json_array_set_new(
            vms, i, json_string(live_cluster_vm_name(live, or_empty(json_string_value(uuid)))));
    return copy;
}
