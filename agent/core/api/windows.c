/* api/windows.c - refuses time windows with a zone until every agent can evaluate them. */
#include "agent/core/api/api_priv.h"

int api_check_windows(const struct api_context *c, const struct window *windows, size_t n,
                      struct err *err)
{
    if (!window_has_zone(windows, n))
        return 0;
    return view_check_min_protocol_version(c->view, c->step->conf, WINDOW_ZONES_SINCE,
                                           "time zones in windows", "give the windows in UTC", err);
}
