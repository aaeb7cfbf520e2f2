/* api/windows.c - refuses time windows with a zone until every agent can evaluate them. */
#include "agent/core/api/api_priv.h"

int api_check_windows(const struct api_context *c, const struct window *windows, size_t n,
                      struct err *err)
{
    if (!window_has_zone(windows, n))
        return 0;
    /* Any host may be a source or destination, which evaluates the windows itself. */
    for (size_t i = 0; i < view_count(c->view); i++) {
        const struct view_host *h = view_at(c->view, i);
        if (view_reachable(h) && h->capability != NULL &&
            h->capability->speaks < WINDOW_ZONES_SINCE)
            return err_set(err, ERR_UNAVAILABLE,
                           "the agent on %s does not support time zones in windows; upgrade the "
                           "agent, or give the windows in UTC",
                           h->name);
    }
    if (!view_voters_speak(c->view, c->step->conf, WINDOW_ZONES_SINCE))
        return err_set(err, ERR_UNAVAILABLE,
                       "not all voters are known to support time zones in windows; start or "
                       "upgrade their agents, or give the windows in UTC");
    return 0;
}
