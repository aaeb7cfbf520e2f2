/* estimate_pace.c - decides when the policies are evaluated in the replay of a long history.
 *
 * Evaluating every sample of a month would take ten minutes for 500 VMs, and most evaluations find
 * nothing to do. The policies are therefore asked hourly, when the night begins, after a plan, and
 * when a host becomes busy. The last two draw on a budget, because a large fleet always has a busy
 * host. Skein reacts sooner than this, so the replay overstates the CPU shortage. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/policy/estimate_parts.h"
#include "planner/core/model/policy_text.h"
#include "planner/trace/replay_state.h"

#define BUSY_SHARE 0.85
#define DAILY_BUDGET_MIN 16.0 /* evaluations */
#define DAILY_VMS 8000.0      /* evaluations times VMs; a small fleet can afford more */
#define REPEAT_MS 900000      /* while a host stays busy */

enum strain { CALM, BUSY, SHORT_OF_CPU };

struct pace {
    enum strain *seen; /* [host] the lowest since the last evaluation */
    msec asked_at;
    bool was_night, has_planned;
    double budget, daily_budget;
};

struct strains {
    enum strain worst, worst_new;
};

static enum strain find_strain(const struct replay *r, int index)
{
    struct replay_host host;
    replay_host(r, index, &host);
    if (host.asked > host.cores)
        return SHORT_OF_CPU;
    return host.asked > BUSY_SHARE * host.cores ? BUSY : CALM;
}

static struct strains observe(struct pace *pace, struct replay *r, int n_hosts)
{
    struct strains strains = {CALM, CALM};
    replay_update_hosts(r);
    for (int h = 0; h < n_hosts; h++) {
        enum strain strain = find_strain(r, h);
        strains.worst = MAX(strains.worst, strain);
        if (strain > pace->seen[h])
            strains.worst_new = MAX(strains.worst_new, strain);
        pace->seen[h] = MIN(pace->seen[h], strain);
    }
    return strains;
}

/* Half of the budget is reserved for real shortages. */
static bool is_worth_budget(const struct pace *pace, struct strains strains, msec now)
{
    bool is_urgent =
        strains.worst_new == SHORT_OF_CPU || (strains.worst == SHORT_OF_CPU && pace->has_planned);
    bool stays_busy = strains.worst != CALM && now - pace->asked_at >= REPEAT_MS;
    if (is_urgent)
        return pace->budget >= 1;
    return pace->budget >= pace->daily_budget / 2 &&
           (pace->has_planned || strains.worst_new == BUSY || stays_busy);
}

/* By day, the night's policy only corrects what packing has caused. A fleet that cannot spare a
 * host would otherwise spend two thirds of its replay on evaluations that propose nothing. */
static bool is_policy_idle(const struct estimator *e, bool is_night)
{
    int n_standbys;
    if (is_night || !e->packs_only_at_night)
        return false;
    replay_standbys(e->replay, &n_standbys);
    return n_standbys == 0 && replay_totals(e->replay)->migrations == 0;
}

static int ask_if_due(struct estimator *e, struct pace *pace, int n_hosts, struct err *err)
{
    msec now = replay_now(e->replay);
    struct strains strains = observe(pace, e->replay, n_hosts);
    bool is_night = estimator_is_night(e, now);
    bool is_routine = now - pace->asked_at >= ESTIMATE_HOUR_MS || (is_night && !pace->was_night);
    pace->was_night = is_night;
    if (!is_routine && !is_worth_budget(pace, strains, now))
        return 0;
    pace->budget -= !is_routine;
    pace->asked_at = now;
    for (int h = 0; h < n_hosts; h++)
        pace->seen[h] = find_strain(e->replay, h);
    int rc = is_policy_idle(e, is_night) ? 0 : estimator_ask_all(e, err);
    bool is_unrelieved = rc == 0 && strains.worst == SHORT_OF_CPU;
    if (is_unrelieved && e->balancer != NULL && pace->budget >= 0) {
        pace->budget--;
        rc = estimator_ask(e, e->balancer, err);
    }
    pace->has_planned = rc > 0;
    return rc;
}

static bool reads_day(const struct backtest *b)
{
    for (const struct backtest_policy *p = b->policies; p < b->policies + b->n_policies; p++)
        if (policy_text_reads_day(p->name, p->source, p->len))
            return true;
    return false;
}

int estimator_run(struct estimator *e, const struct trace *t, struct err *err)
{
    _cleanup_(freep) enum strain *seen = xcalloc((size_t)t->n_hosts + 1, sizeof *seen);
    double daily = MAX(DAILY_VMS / MAX(t->n_vms, 1), DAILY_BUDGET_MIN);
    struct pace pace = {.seen = seen, .budget = daily, .daily_budget = daily};
    bool shows_progress = e->request->stage != NULL && isatty(STDERR_FILENO);
    bool keeps_day = reads_day(&e->backtest);
    for (int sample = 0; !replay_ended(e->replay); sample++) {
        bool may_ask = !replay_is_in_gap(e->replay) && !replay_busy(e->replay);
        if (may_ask && ask_if_due(e, &pace, t->n_hosts, err) < 0)
            return -(int)err->code;
        if (shows_progress && pace.asked_at == replay_now(e->replay))
            fprintf(stderr, "\r\033[K%s: %d %%", e->request->stage, 100 * sample / t->n_samples);
        if (keeps_day)
            replay_extend_day(e->replay);
        replay_advance(e->replay);
        pace.budget = MIN(pace.budget + daily * (double)t->last / ESTIMATE_DAY_MS, daily);
    }
    return 0;
}
