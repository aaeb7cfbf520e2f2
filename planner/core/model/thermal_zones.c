/* thermal_zones.c - the tree of cooling zones, with a summary of the inlet readings in each. */
#include <jansson.h>

#include "planner/core/model/thermal_priv.h"
#include "proto/base/failure_domain.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

static struct thermal_zone *add_zone(struct thermal_zones *zones, struct thermal_zone *parent)
{
    struct thermal_zone *zone = xcalloc(1, sizeof *zone);
    zone->parent = parent;
    zone->depth = parent != NULL ? parent->depth + 1 : 0;
    ARRAY_RESERVE(zones->all, zones->cap, zones->n + 1);
    zones->all[zones->n++] = zone;
    return zone;
}

/* `index` maps the paths to positions in zones->all. A host without a path is a zone of its own. */
static struct thermal_zone *find_or_add_zone(struct thermal_zones *zones, json_t *index,
                                             const char *typed_path)
{
    _cleanup_(freep) char *path = failure_domain_normalize(or_empty(typed_path));
    struct thermal_zone *zone = zones->all[0];
    if (path[0] == '\0')
        return add_zone(zones, zone);
    for (size_t len = 0; path[len] != '\0'; len += path[len] == '/') {
        len += strcspn(path + len, "/");
        const json_t *position = json_object_getn(index, path, len);
        if (position != NULL) {
            zone = zones->all[json_integer_value(position)];
        } else {
            json_object_setn_new_nocheck(index, path, len, json_integer((json_int_t)zones->n));
            zone = add_zone(zones, zone);
        }
    }
    return zone;
}

void thermal_zones_init(struct thermal_zones *zones, const struct thermal_host *hosts, size_t n)
{
    json_t *index = json_object();
    zones->of_host = xcalloc(n + 1, sizeof(struct thermal_zone *));
    add_zone(zones, NULL);
    for (size_t i = 0; i < n; i++)
        zones->of_host[i] = find_or_add_zone(zones, index, hosts[i].zone);
    json_decref(index);
}

void thermal_zones_done(struct thermal_zones *zones)
{
    for (size_t i = 0; i < zones->n; i++)
        free(zones->all[i]);
    free(zones->all);
    free(zones->of_host);
}

static void count_reading(struct thermal_zone *z, const struct thermal_air *air)
{
    z->n_measuring++;
    z->sum_celsius += air->celsius;
    z->sum_rise += air->celsius - air->baseline;
    if (!air->is_rising) {
        z->warmest_calm = MAX(z->warmest_calm, air->celsius);
        return;
    }
    z->n_rising++;
    z->n_climbing += air->trend >= AIR_CLEAR_TREND;
    z->n_cooling += air->trend <= -AIR_LEAST_TREND;
    if (!air->is_hot)
        return;
    if (z->n_alarms == 0 && z->parent != NULL)
        z->parent->n_alarmed_children++;
    z->n_alarms++;
    z->sum_alarms += air->celsius;
}

void thermal_zones_count(struct thermal_zones *zones, const struct thermal_host *hosts, size_t n)
{
    for (size_t i = 0; i < zones->n; i++) {
        struct thermal_zone *z = zones->all[i];
        *z = (struct thermal_zone){.parent = z->parent, .depth = z->depth};
    }
    for (size_t i = 0; i < n; i++)
        for (struct thermal_zone *z = zones->of_host[i]; z != NULL; z = z->parent) {
            if (thermal_slept_in_hot_air(&hosts[i])) {
                z->n_hot_sleepers++;
                z->n_recent_sleepers +=
                    hosts[i].left_hot_air ||
                    thermal_range_of(&hosts[i].inlet_past, THERMAL_SAMPLES).n > 0;
            }
            z->n_lost_in_heat += thermal_was_lost_in_hot_air(&hosts[i]);
            z->n_lost_rising += thermal_was_lost_in_rising_air(&hosts[i]);
            if (thermal_measures(&hosts[i]))
                count_reading(z, &hosts[i].air);
        }
}
