#include "planner/core/no_saving.h"

#include "planner/core/awake.h"
#include "planner/core/standby_bound.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define REASONS_MAX 8

/* Returns a new {MESSAGE: reason with "hosts"}. */
static json_t *group_hosts_by_reason(const struct model *m, int64_t n_plus)
{
    json_t *groups = json_object();
    for (int h = 0; h < m->n_hosts; h++) {
        if (m->hosts[h].state == HOST_STANDBY)
            continue;
        _cleanup_json_ json_t *reason = awake_find_obstacle(m, h);
        if (reason == NULL)
            reason = awake_find_lack_of_capacity(m, h, n_plus);
        if (reason == NULL)
            continue;
        const char *message = text_of(reason, "message");
        if (json_object_get(groups, message) == NULL)
            json_object_set(groups, message, reason);
        json_array_append_new(json_put_array(json_object_get(groups, message), "hosts"),
                              json_string(m->hosts[h].name));
    }
    return groups;
}

char *standby_describe_obstacles(const struct model *m, int64_t n_plus)
{
    _cleanup_json_ json_t *groups = group_hosts_by_reason(m, n_plus);
    struct buf text = {0};
    size_t n_lines = 0;
    buf_adds(&text, "no host can enter standby:");
    JSON_EACH_MEMBER (message, reason, groups) {
        const json_t *hosts = json_at(reason, "hosts");
        if (n_lines++ == REASONS_MAX) {
            buf_adds(&text, "\n  for the other hosts, run: skein power status");
            break;
        }
        buf_addf(&text, "\n  %s", json_string_value(json_array_get(hosts, 0)));
        if (json_array_size(hosts) > 1)
            buf_addf(&text, " and %zu more", json_array_size(hosts) - 1);
        buf_addf(&text, ": %s", message);
        if (text_at(reason, "remedy") != NULL)
            buf_addf(&text, "; %s", text_of(reason, "remedy"));
    }
    return buf_take(&text);
}

char *standby_explain_why_no_host_qualifies(const struct model *m)
{
    /* The argument 0 assumes no CPU load, as at night. */
    if (standby_compute_max_standby_hosts(m, 0) > 0)
        return NULL;
    return standby_describe_obstacles(m, MAX(m->limits.n_plus, (int64_t)1));
}
