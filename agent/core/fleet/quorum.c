#include "agent/core/fleet/quorum.h"

#include <string.h>

static bool reaches(const struct view *view, const struct node_conf *conf, const char *host)
{
    const struct view_host *h = view_find(view, host);
    return strcmp(host, conf->host) == 0 || (h != NULL && view_reachable(h));
}

bool quorum_is_lost(const struct view *view, const struct node_conf *conf, const char *leader)
{
    size_t up = 0;
    for (size_t i = 0; i < conf->n_voters; i++)
        up += reaches(view, conf, conf->voters[i]);
    return !reaches(view, conf, leader) && up <= conf->n_voters / 2;
}

bool quorum_reports_loss(const struct view *view, const struct node_conf *conf, const char *leader)
{
    if (leader[0] != '\0' && !quorum_is_lost(view, conf, leader))
        return false;
    for (size_t i = 0; i < conf->n_voters; i++)
        if (reaches(view, conf, conf->voters[i]))
            return strcmp(conf->voters[i], conf->host) == 0;
    for (size_t i = 0; i < view_count(view); i++) {
        const struct view_host *h = view_at(view, i);
        if (view_reachable(h) && strcmp(h->name, conf->host) < 0)
            return false;
    }
    return true;
}
