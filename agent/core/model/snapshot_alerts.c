/* snapshot_alerts.c - alerts in a snapshot: a policy sees those that a standing order lets in. */
#include "agent/core/model/snapshot_priv.h"
#include "agent/core/state/state.h"
#include "proto/json_write.h"

json_t *snapshot_alert(const Skein__Alert *alert, const struct moment *now)
{
    json_t *o = json_object(), *labels = json_object();
    for (size_t i = 0; i < alert->n_labels; i++)
        put_text(labels, alert->labels[i]->key, alert->labels[i]->value);
    put_text(o, "name", text_or(labels, "alertname", "alert"));
    put_time(o, "since", true, in_world(now, alert->since_ms));
    json_object_set_new(o, "labels", labels);
    return o;
}

void snapshot_put_alerts(json_t *snapshot, const struct state *state, const char *policy,
                         const struct moment *now)
{
    FOR_EACH_OF (Skein__Alert, alert, state_alerts, state) {
        if (!state_alert_fires(alert, now->wall) ||
            !state_admits_alerts(state, alert->person, alert->host, policy, now->wall))
            continue;
        json_t *host =
            json_find_object_by_string(json_object_get(snapshot, "hosts"), "name", alert->host);
        if (host != NULL)
            json_array_append_new(json_put_array(host, "alerts"), snapshot_alert(alert, now));
    }
}
