#include "agent/core/model/concurrency.h"

static unsigned own_bound(const struct node_conf *conf)
{
    if (conf->own == NULL || conf->own->capability == NULL)
        return 0;
    return conf->own->capability->drain_concurrency;
}

unsigned concurrency_get_lowest_host_max(const struct view *view, const struct node_conf *conf)
{
    unsigned lowest = own_bound(conf);
    for (size_t i = 0; lowest > 0 && i < view_count(view); i++) {
        const struct view_host *h = view_at(view, i);
        if (view_reachable(h) && h->capability != NULL)
            lowest = MIN(lowest, h->capability->drain_concurrency);
    }
    return lowest;
}

unsigned concurrency_effective_limit(const struct node_conf *conf, unsigned limit,
                                     const struct migration_choice *how)
{
    return MAX(limit, MIN(how->concurrent, own_bound(conf)));
}
