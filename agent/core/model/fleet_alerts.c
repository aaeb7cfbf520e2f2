/* fleet_alerts.c - the hosts' alerts: a policy sees those that a standing order lets in. */
#include "agent/core/model/reported.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/state.h"
#include "planner/core/model/fields_write.h"
#include "planner/core/model/model_fields.h"

static struct model_alert convert_alert(struct fleet_model *fleet, const Skein__Alert *alert,
                                        const struct moment *now)
{
    struct model_alert a = {.since = reported_time(in_world(now, alert->since_ms))};
    a.labels.items = arena_alloc(&fleet->arena, 0); /* known, even if there are none */
    for (size_t i = 0; i < alert->n_labels; i++)
        fleet_set_tag(fleet, &a.labels, alert->labels[i]->key,
                      reported_text(alert->labels[i]->value));
    a.name = model_tag(&a.labels, "alertname");
    if (a.name == NULL)
        a.name = "alert";
    return a;
}

json_t *snapshot_alert(const Skein__Alert *alert, const struct moment *now)
{
    _cleanup_(fleet_model_freep) struct fleet_model *scratch = fleet_model_new();
    const struct model_alert a = convert_alert(scratch, alert, now);
    return fields_write_json(model_alert_shape.fields, &a, NULL);
}

/* `known` keeps the answer for each sender and host, because a flood has few of them. */
static bool is_admitted(const struct state *state, const Skein__Alert *alert, const char *policy,
                        msec wall, json_t *known)
{
    _cleanup_(freep) char *key = xasprintf("%s\n%s", alert->person, alert->host);
    if (json_object_get(known, key) == NULL) {
        bool admits = state_admits_alerts(state, alert->person, alert->host, policy, wall);
        json_object_set_new_nocheck(known, key, json_boolean(admits));
    }
    return json_is_true(json_object_get(known, key));
}

void fleet_add_alerts(struct fleet_model *fleet, const struct state *state, const char *policy,
                      const struct moment *now)
{
    Skein__Alert *const *alerts = NULL;
    _cleanup_(json_decrefp) json_t *known = json_object();
    size_t n_alerts = state_alerts(state, &alerts);
    for (size_t i = 0; i < n_alerts; i++) {
        const Skein__Alert *alert = alerts[i];
        if (!state_alert_fires(alert, now->wall) ||
            !is_admitted(state, alert, policy, now->wall, known))
            continue;
        struct model_host *h = fleet_find_host(fleet, alert->host);
        if (h == NULL)
            continue;
        /* fleet_grow() would copy the list for each alert, because the labels grow in between. */
        int n = h->n_alerts;
        if ((n & (n - 1)) == 0) /* the capacity is a power of two */
            h->alerts = arena_copy_array(&fleet->arena, h->alerts, n, MAX(n, 1), sizeof *h->alerts);
        h->alerts[h->n_alerts++] = convert_alert(fleet, alert, now);
    }
}
