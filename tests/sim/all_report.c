/* all_report.c - violations, the coverage of the command table, and the overlaps of features. */
#include <stdarg.h>

#include "tests/lib/signed_samples.h"
#include "tests/sim/all.h"

#define CHECK_ROW(constant, name, text) {name, text},
#define FEATURE_NAME(constant, name, percent) name,

static const struct {
    const char *name, *text;
} checks[] = {ALL_CHECKS(CHECK_ROW)};

static const char *const feature_names[] = {ALL_FEATURES(FEATURE_NAME)};

/* ---- violations ---- */

void all_require(struct sim *s, enum all_check check, bool holds, const char *fmt, ...)
{
    s->all->judged[check] = true;
    if (holds || s->failed)
        return;
    if (s->conf.checks != NULL && !list_has_word(s->conf.checks, ',', checks[check].name))
        return;
    char text[ERR_MSG_MAX];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    sim_fail(s, "invariant %s is broken: %s", checks[check].name, text);
}

bool all_is_check(const char *name)
{
    return FIND_BY_TEXT(checks, ARRAY_SIZE(checks), name, name) != NULL;
}

bool all_watch(msec *clock, bool is_due, msec elapsed, msec limit)
{
    bool was_below = *clock < limit;
    *clock = is_due ? *clock + elapsed : 0;
    return was_below && *clock >= limit;
}

/* ---- overlaps: a feature counts while it is at work, not because it is enabled ---- */

static void find_active_plans(const struct sim *s, bool active[ALL_FEATURE_COUNT])
{
    FOR_EACH_PLAN (p, s->witness) {
        const struct plan_body *body = p->body;
        if (plan_state_ended(p->state) || p->state == ALL_PLAN(RECOMMENDED))
            continue;
        bool is_api_2 = text_is(body->policy, "home");
        active[WITH_REQUESTS] |= list_has_word("user rollback", ' ', body->class);
        active[WITH_DRAINS] |= list_has_word("drain restore", ' ', body->class);
        active[WITH_POLICIES] |= text_is(body->class, "optimise") && !is_api_2;
        active[WITH_API_2] |= is_api_2;
        active[WITH_HA] |= text_is(body->class, PLAN_CLASS_RECOVERY);
        if (s->all->gates != NULL)
            active[WITH_APPROVALS] |= gate_rule_concerns(&s->all->gates->rules[0], body, NULL);
    }
}

static void find_active_hosts(const struct sim *s, bool active[ALL_FEATURE_COUNT])
{
    for (int i = 0; i < s->n_hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        active[WITH_ROOMS] |= all_room_is_hot(all_get_room(s, i));
        active[WITH_HA] |= ha_is_lost(ha_host(state_ha(s->witness), h->name));
        active[WITH_STANDBY] |= h->asleep;
        active[WITH_SLEEPING_VOTER] |= h->asleep && all_is_voter(s, i);
        active[WITH_RETIRED] |= all_is_retired(s, i);
        active[WITH_REMOVALS] |= all_is_removed(s, i);
        active[WITH_VOTERS] |= !electors_know(s, h); /* it has missed a change of voters */
        active[WITH_VOTERS] |= all_is_voter(s, i) && s->ha->hosts[i].off; /* it is to be replaced */
        active[WITH_LOAD] |= days_get_demand(s, i) >= DAYS_HOST_MILLICORES;
        active[WITH_HOST_FAULTS] |= s->ha->hosts[i].off || h->hung_until > s->now;
        active[WITH_AGENT_FAULTS] |=
            all_is_powered(s, i) && !all_is_removed(s, i) && h->node == NULL;
        active[WITH_JOB_FAULTS] |=
            s->days->hosts[i].bmc != DAYS_BMC_WORKS && s->days->hosts[i].has_failed_today;
    }
}

static void find_active_vms(const struct sim *s, bool active[ALL_FEATURE_COUNT])
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct migration *m = &s->migrations[vm];
        bool was_stopped = s->ha->vms[vm].shut_down || s->ha->vms[vm].crashes > 0;
        active[WITH_HOLDS] |=
            admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL;
        active[WITH_GUESTS] |= was_stopped && ha_running_on(s, vm) < 0;
        active[WITH_OFFICE] |= s->all->vms[vm].is_resting && ha_running_on(s, vm) < 0;
        active[WITH_VM_KINDS] |= s->all->vms[vm].kind != KIND_SHARED_DISK;
        if (!m->active)
            continue;
        active[WITH_RULES] |= all_rules_select(s, vm);
        active[WITH_SITES] |= all_is_remote(s, m->from) != all_is_remote(s, m->to);
        active[WITH_JOB_FAULTS] |= m->fate != FATE_MOVES;
    }
}

void all_note_overlaps(struct sim *s)
{
    bool active[ALL_FEATURE_COUNT] = {
        [WITH_WITNESS] = true,
        [WITH_SETTINGS] = settings_count(state_settings(s->witness)) > 0,
        [WITH_BURSTS] = s->all->scripts != 0,
        [WITH_ROLLS] = !roll_is_over(state_roll(s->witness)),
        [WITH_SHUTDOWN] = state_get_cluster_shutdown_or_start(s->witness) != NULL,
        [WITH_PARTITIONS] = network_has_cuts(s->net, s->now),
    };
    find_active_plans(s, active);
    find_active_hosts(s, active);
    find_active_vms(s, active);
    for (int a = 0; a < ALL_FEATURE_COUNT; a++) {
        active[a] &= s->all->has[a];
        for (int b = 0; b <= a; b++)
            s->all->overlapped[a][b] |= active[a] && active[b];
    }
}

/* ---- the report ---- */

void all_add_to_report(const struct sim *s)
{
    struct all_report *report = s->conf.report;
    for (int i = 0; i < ALL_CHECK_COUNT; i++)
        report->judged[i] += s->all->judged[i];
    report->n_incomplete += s->all->has_search_given_up;
    for (int i = 0; i < SHARED_LIMITS; i++)
        report->filled[i] += s->all->was_full[i];
    for (int a = 0; a < ALL_FEATURE_COUNT; a++)
        for (int b = 0; b <= a; b++)
            report->overlaps[a][b] += s->all->overlapped[a][b];
}

void all_list_uncovered(const struct all_report *report, struct buf *ret)
{
    const struct command_row *row;
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++)
        if (report->accepted[i] == 0 && all_find_exemption(row->type) == NULL)
            buf_addf(ret, "the command %s was never accepted; see tests/sim/all_commands.c\n",
                     row->type);
    all_list_undrawn_members(report, ret);
    all_list_undrawn_settings(report, ret);
}

static void print_checks(const struct all_report *report)
{
    puts("\nSeeds in which each check applied:");
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
        printf("%-4s %4u  %s\n", checks[i].name, report->judged[i], checks[i].text);
}

static void print_commands(const struct all_report *report)
{
    const struct command_row *row;
    puts("\nCommands that were drawn and accepted:");
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++)
        if (all_find_exemption(row->type) == NULL)
            printf("%s %u  ", row->type, report->accepted[i]);
    putchar('\n');
    for (size_t i = 0; (row = signed_row(i)) != NULL; i++)
        if (all_find_exemption(row->type) != NULL)
            printf("%s is exempt: %s\n", row->type, all_find_exemption(row->type));
}

static bool print_queues(const struct all_report *report)
{
    bool were_all_full = true;
    puts("\nSeeds in which each table or queue was full:");
    for (enum shared_limit limit = 0; limit < SHARED_LIMITS; limit++) {
        const char *exemption = all_find_queue_exemption(limit);
        printf("%4u  %s%s%s\n", report->filled[limit], shared_limit_get(limit)->content,
               exemption != NULL ? "; exempt, because " : "", or_empty(exemption));
        were_all_full &= report->filled[limit] > 0 || exemption != NULL;
    }
    return were_all_full;
}

/* A voter sleeps only in a small cluster, which has no second site. */
static bool can_overlap(enum all_feature a, enum all_feature b)
{
    return a != WITH_SLEEPING_VOTER || b != WITH_SITES;
}

static bool print_overlaps(const struct all_report *report)
{
    int n_pairs = 0, n_overlapped = 0;
    puts("\nSeeds in which two features were at work at the same time (the columns are in the "
         "order of the rows):");
    for (int a = 0; a < ALL_FEATURE_COUNT; a++) {
        for (int b = 0; b < a; b++) {
            printf("%4u ", report->overlaps[a][b]);
            n_pairs += can_overlap(a, b);
            n_overlapped += report->overlaps[a][b] > 0;
        }
        printf(" %s (%u)\n", feature_names[a], report->overlaps[a][a]);
    }
    printf("%d of %d possible pairs have overlapped\n", n_overlapped, n_pairs);
    return n_overlapped == n_pairs;
}

bool all_print_report(const struct all_report *report)
{
    print_checks(report);
    printf("Seeds in which a search for a placement gave up: %u\n", report->n_incomplete);
    print_commands(report);
    all_print_exempt_settings();
    bool were_all_full = print_queues(report);
    return print_overlaps(report) && were_all_full;
}
