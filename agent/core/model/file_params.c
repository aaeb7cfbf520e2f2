#include "agent/core/model/file_params.h"

#include "agent/core/orders/admin.h"
#include "planner/core/model/settings.h"
#include "proto/canon.h"
#include "proto/json_read.h"

const json_t *file_params_get_all(const struct node_conf *conf, const struct state *state)
{
    if (state == NULL || state_cluster_version(state) >= CLUSTER_VERSION_0_8)
        return NULL;
    return conf->policy_params;
}

static json_t *find_params(const json_t *list, const char *policy)
{
    return json_object_get(json_find_object_by_string(list, "name", policy), "params");
}

json_t *file_params_get(const struct node_conf *conf, const struct state *state, const char *policy)
{
    return find_params(file_params_get_all(conf, state), policy);
}

json_t *file_params_list_unstored(const struct node_conf *conf, const struct state *state,
                                  const char *policy)
{
    const Skein__PolicyRecord *record = library_find(state_library(state), policy);
    _cleanup_json_ json_t *stored = NULL;
    if (record != NULL && record->active != NULL)
        settings_read((const char *)record->active->source.data, record->active->source.len,
                      &stored, NULL, &(struct err){0});

    json_t *unstored = json_object();
    JSON_EACH_MEMBER (key, value, find_params(conf->policy_params, policy))
        if (json_object_get(stored, key) == NULL)
            json_object_set(unstored, key, value);
    return unstored;
}

bool file_params_policy_runs(const struct state *state, const char *policy)
{
    if (strcmp(policy, ADMIN_DRAIN_POLICY) == 0) /* it runs without a stored version too */
        return true;
    const Skein__PolicyRecord *record = library_find(state_library(state), policy);
    return record != NULL && record->active != NULL && record->switched_to == NULL;
}

/* Returns the checksum of the parameters in the host's file, or NULL if it reports none. */
static const char *get_reported_checksum(const struct view_host *host)
{
    if (host == NULL || host->capability == NULL || host->capability->checks == NULL)
        return NULL;
    const Skein__HostChecks *checks = host->capability->checks;
    const Skein__Tag *setting =
        FIND_POINTER_BY_TEXT(checks->settings, checks->n_settings, key, "policies.params");
    return setting == NULL || text_is(setting->value, "none") ? NULL : setting->value;
}

bool file_params_differ_on(const struct node_conf *conf, const struct view *view,
                           const struct view_host *host)
{
    const char *checksum = get_reported_checksum(host);
    return checksum != NULL &&
           !text_is(get_reported_checksum(view_find(view, conf->host)), checksum);
}

bool file_params_delay_upgrade(const struct node_conf *conf, const struct view *view,
                               const struct state *state)
{
    FOR_EACH_VIEW_HOST (host, view)
        if (file_params_differ_on(conf, view, host))
            return true;
    JSON_EACH (item, file_params_get_all(conf, state)) {
        const char *policy = text_of(item, "name");
        _cleanup_json_ json_t *unstored = file_params_list_unstored(conf, state, policy);
        if (json_object_size(unstored) > 0 && file_params_policy_runs(state, policy))
            return true;
    }
    return false;
}
