#include "agent/core/arbiter/saturation.h"

#include <stdio.h>

#include "proto/base/sorted.h"

#define UPDATE_EVERY_MS 1000
#define CPU_PERCENT 95
/* The measured use excludes the host's own processes, so a lower use counts under high pressure. */
#define CPU_UNDER_PRESSURE_PERCENT 85
#define CPU_PRESSURE_PERCENT 50
#define MEMORY_PRESSURE_PERCENT 25
#define HYSTERESIS_PERCENT 5

#define CONFIRMED_MS 20000      /* in the hypervisors' time */
#define CONFIRMED_REAL_MS 10000 /* also in a fast simulation, reports and plans take real time */
/* Policies wait for reports after a surge. This bounds the waiting in a large, busy cluster. */
#define SURGE_EVERY_MS 60000
#define REPORTED_MS 20000 /* by then, both hosts of a migration have reported their new load */

static enum saturation_kind classify(const Skein__HostSummary *summary, bool was_saturated)
{
    uint64_t margin = was_saturated ? HYSTERESIS_PERCENT : 0;
    if (summary->cores == 0)
        return SATURATION_NONE;
    uint64_t used = (uint64_t)summary->used_millicores / 10 / summary->cores + margin;
    if (used >= CPU_PERCENT)
        return SATURATION_CPU;
    if (used >= CPU_UNDER_PRESSURE_PERCENT &&
        summary->pressure_cpu_milli / 1000 + margin >= CPU_PRESSURE_PERCENT)
        return SATURATION_CPU;
    if (summary->vms > 0 &&
        summary->pressure_memory_milli / 1000 + margin >= MEMORY_PRESSURE_PERCENT)
        return SATURATION_MEMORY;
    return SATURATION_NONE;
}

/* A restarted agent cannot know how long a host has been saturated. It assumes the worst, because
 * the health must not turn OK only because the leader has restarted. */
static bool may_have_missed_start(const struct saturation *saturation, const struct step *s,
                                  const struct view *view)
{
    if (s->now.mono - saturation->first_update > s->conf->stale_after)
        return false;
    FOR_EACH_VIEW_HOST (host, view)
        if (host->summary != NULL && host->summary->has_incarnation &&
            sat_sub(s->now.wall, (msec)host->summary->incarnation) > SATURATION_LASTING_MS)
            return true;
    return false;
}

/* A VM that migrates from one saturated host to another has had no relief. The destination can
 * report its load after the plan has ended, and after the source has recovered. */
static msec get_duration_of_arrivals(const struct saturation *saturation, const struct step *s,
                                     const struct state *state, const char *host)
{
    msec longest = 0;
    FOR_EACH_PLAN (p, state) {
        if (!plan_state_running(p->state) && sat_sub(s->now.wall, p->changed_at) > REPORTED_MS)
            continue;
        for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
            if (item->permit == NULL || item->move->type != PLAN_MIGRATE ||
                strcmp(item->move->to, host) != 0)
                continue;
            const struct saturated_host *source = saturation_find(saturation, item->move->from);
            longest = MAX(longest, source != NULL ? source->duration : saturation->ended_duration);
        }
    }
    return longest;
}

static struct saturated_host begin_saturation(struct saturation *saturation, const struct step *s,
                                              const struct view *view, const char *name)
{
    struct saturated_host host = {.began = s->now.mono};
    snprintf(host.name, sizeof host.name, "%s", name);
    if (may_have_missed_start(saturation, s, view))
        host.duration = SATURATION_LASTING_MS;
    if (saturation->surge_began == 0 || s->now.mono - saturation->surge_began >= SURGE_EVERY_MS)
        saturation->surge_began = s->now.mono;
    return host;
}

void saturation_update(struct saturation *saturation, const struct step *s, const struct view *view,
                       const struct state *state)
{
    msec elapsed = s->now.mono - saturation->last_update;
    if (elapsed < UPDATE_EVERY_MS)
        return;
    if (saturation->last_update == 0)
        saturation->first_update = s->now.mono;
    saturation->last_update = s->now.mono;
    if (s->now.mono - saturation->ended_at > REPORTED_MS)
        saturation->ended_duration = 0;

    struct saturated_host *hosts = NULL;
    size_t n_hosts = 0, capacity = 0;
    FOR_EACH_VIEW_HOST (host, view) {
        if (host->summary == NULL)
            continue;
        const struct saturated_host *known = saturation_find(saturation, host->name);
        /* The VMs keep running while a host's agent restarts and has no measurements. */
        bool is_measured = host->summary->has_used_millicores;
        if (!view_was_heard_within(host, s->now,
                                   known != NULL ? SATURATION_LASTING_MS : s->conf->stale_after))
            continue;
        enum saturation_kind kind = classify(host->summary, known != NULL);
        if (!is_measured && known != NULL)
            kind = known->kind;
        if (kind == SATURATION_NONE && known != NULL) {
            saturation->ended_duration = MAX(saturation->ended_duration, known->duration);
            saturation->ended_at = s->now.mono;
        }
        if (kind == SATURATION_NONE)
            continue;
        struct saturated_host entry;
        if (known != NULL) {
            entry = *known;
            entry.duration = sat_add(entry.duration, hv_clock_span(&s->now.clock, elapsed));
        } else {
            entry = begin_saturation(saturation, s, view, host->name);
        }
        if (entry.duration < SATURATION_LASTING_MS) {
            msec inherited = get_duration_of_arrivals(saturation, s, state, host->name);
            entry.duration = MAX(entry.duration, inherited);
        }
        entry.kind = kind;
        ARRAY_APPEND(hosts, n_hosts, capacity, entry);
    }
    free(saturation->hosts);
    saturation->hosts = hosts;
    saturation->n_hosts = n_hosts;
}

void saturation_done(struct saturation *saturation)
{
    free(saturation->hosts);
}

const struct saturated_host *saturation_find(const struct saturation *saturation, const char *host)
{
    size_t at = LOWER_BOUND(i, saturation->n_hosts, strcmp(saturation->hosts[i].name, host) < 0);
    if (at == saturation->n_hosts || strcmp(saturation->hosts[at].name, host) != 0)
        return NULL;
    return &saturation->hosts[at];
}

bool saturation_is_confirmed(const struct saturated_host *host, const struct step *s)
{
    return host != NULL && host->duration >= CONFIRMED_MS &&
           s->now.mono - host->began >= CONFIRMED_REAL_MS;
}

msec saturation_get_reports_due(const struct saturation *saturation, const struct step *s)
{
    if (saturation->surge_began == 0)
        return 0;
    return saturation->surge_began + s->conf->observe_every + s->conf->detail_every;
}
