/* leader/shutdown.c - a host that says that it shuts down is drained, until it says so no more. */
#include <stdio.h>

#include "agent/core/leader/leader_priv.h"
#include "agent/core/state/cluster.h"

void leader_shutdowns(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state)
{
    const struct admin *admin = state_admin(state);
    if (s->now.mono < d->shutdowns_at)
        return;
    d->shutdowns_at = s->now.mono + LEADER_EXPLAIN_MS;
    FOR_EACH_VIEW_HOST (h, view) {
        Skein__HostShutdown m = SKEIN__HOST_SHUTDOWN__INIT;
        char key[LEADER_KEY_SIZE];
        if (h->summary == NULL || h->gone || !view_fresh(h, s->now, d->conf->stale_after))
            continue;
        CODEC_SET(&m, begins, h->summary->shuts_down && !state_cluster_is_shut_down(state));
        if (m.begins ? admin_drains(admin, h->name)
                     : !admin_is_taken(admin, h->name, ADMIN_SHUTDOWN))
            continue;
        snprintf(key, sizeof key, "shutdown %.140s", h->name);
        if (leader_busy(d, key) || !view_voters_speak(view, d->conf, VIEW_SPEAKS_ROLLS))
            continue;
        m.host = (char *)(uintptr_t)h->name;
        leader_propose(d, s, key, LEADER_ENTRY(SHUTDOWN, shutdown, &m));
    }
}
