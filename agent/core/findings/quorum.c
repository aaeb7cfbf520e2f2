#include "agent/core/findings/quorum.h"

#include <string.h>

bool quorum_reaches(const struct view *view, const struct node_conf *conf, const char *host,
                    struct moment now)
{
    const struct view_host *h = view_find(view, host);
    if (strcmp(host, conf->host) == 0)
        return true;
    return h != NULL && view_reachable(h) &&
           (view_linked(h) || view_silence(h, now) <= conf->stale_after);
}

size_t quorum_count_reachable_voters(const struct view *view, const struct node_conf *conf,
                                     struct moment now)
{
    size_t up = 0;
    for (size_t i = 0; i < conf->n_voters; i++)
        up += quorum_reaches(view, conf, conf->voters[i], now);
    return up;
}

bool quorum_is_lost(const struct view *view, const struct node_conf *conf, const char *leader,
                    struct moment now)
{
    return !quorum_reaches(view, conf, leader, now) &&
           quorum_count_reachable_voters(view, conf, now) <= conf->n_voters / 2;
}

bool quorum_reports_loss(const struct view *view, const struct node_conf *conf, const char *leader,
                         struct moment now)
{
    if (leader[0] != '\0' && !quorum_is_lost(view, conf, leader, now))
        return false;
    for (size_t i = 0; i < conf->n_voters; i++)
        if (quorum_reaches(view, conf, conf->voters[i], now))
            return strcmp(conf->voters[i], conf->host) == 0;
    FOR_EACH_VIEW_HOST (h, view)
        if (strcmp(h->name, conf->host) < 0 && quorum_reaches(view, conf, h->name, now))
            return false;
    return true;
}
