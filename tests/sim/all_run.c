/* all_run.c - one seed: the set-up, a period of random commands and faults, and the way to rest. */
#include "agent/core/state/fence.h"
#include "tests/sim/all.h"

#define EVENING_HOUR 22
#define SET_UP_WAKE_MS 10000
#define SET_UP_LIMIT_MS (5 * ALL_MINUTE_MS)
#define CHAOS_MS (14 * ALL_MINUTE_MS)
#define LISTING_EVERY_MS 15000
#define PERCENT_OF_SETTINGS 20

/* For all_reseed(). Smaller numbers are the rows of the command table. */
enum { CHOICE_FAULT = ALL_COMMANDS_MAX, CHOICE_APPROVAL, CHOICE_SET_UP };

#define FEATURE_ROW(constant, name, percent) {name, percent},

void all_reseed(struct sim *s, uint64_t choice)
{
    struct rng *rng = &s->all->rng;
    rng->state = s->seed;
    rng->state = rng_next(rng) ^ s->all->step;
    rng->state = rng_next(rng) ^ choice;
    rng->state = rng_next(rng);
}

void all_make(struct sim *s)
{
    static const struct {
        const char *name;
        unsigned percent;
    } features[] = {ALL_FEATURES(FEATURE_ROW)};

    const struct all_scenario *scenario = s->conf.all_scenario;
    s->all = xcalloc(1, sizeof *s->all);
    all_reseed(s, 0);
    for (size_t i = 0; i < ARRAY_SIZE(features); i++) {
        s->all->has[i] = all_percent(s, features[i].percent);
        if (scenario != NULL)
            s->all->has[i] = list_has_word(scenario->features, ' ', features[i].name);
    }
    if (scenario != NULL) {
        s->n_hosts = scenario->hosts;
        s->n_voters = s->n_hosts >= 3 ? 3 : 1;
        s->n_vms = (int)strlen(scenario->vms);
    } else {
        all_draw_layout(s);
    }
    for (size_t i = 0; i < ARRAY_SIZE(features); i++)
        SIM_TRACE(s, "feature %s is %s", features[i].name, s->all->has[i] ? "on" : "off");
    s->ha->fences_per_hour = 1; /* the default */
    s->all->crash_restarts = HA_CRASH_RESTARTS - 1;
}

void all_free(struct all_sim *all)
{
    if (all == NULL)
        return;
    for (int i = 0; i < ALL_HOSTS_MAX; i++)
        json_decref(all->hosts[i].known_hosts);
    gate_rules_free(all->gates);
    json_decref(all->rules);
    json_decref(all->told);
    json_decref(all->answer);
    free(all->backup);
    free(all);
}

/* ---- time ---- */

static void check_step(struct sim *s, struct later *l)
{
    all_advance_world(s);
    all_advance_office(s);
    all_copy_rules(s);
    all_spread_revocations(s);
    all_check_progress(s);
    all_check_quorum(s);
    all_check_cancellations(s);
    all_note_stuck_vms(s);
    all_check_told(s);
    all_note_overlaps(s);
    l->again = ALL_STEP_MS;
}

void all_wait(struct sim *s)
{
    sim_wait(s, ALL_STEP_MS);
    all_check_drains(s);
    if (s->now - s->all->listed_at < LISTING_EVERY_MS || s->failed)
        return;
    s->all->listed_at = s->now;
    all_check_listings(s, LISTING_EVERY_MS);
}

/* ---- the set-up ---- */

static bool is_drill_or_standby(const struct plan_body *body)
{
    if (text_is(body->class, "user"))
        return body->moves[0].type == PLAN_STANDBY;
    return text_is(body->class, "drill");
}

static bool has_open_drill(const struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness)
        if (!plan_state_ended(p->state) && is_drill_or_standby(p->body))
            return true;
    return fence_drill_is_open(state_fence_drill(s->witness), all_wall(s));
}

void all_finish_drills(struct sim *s)
{
    for (msec until = s->now + SET_UP_LIMIT_MS; has_open_drill(s) && s->now < until;) {
        all_approve_plans(s, 100);
        sim_wait(s, ALL_STEP_MS);
    }
}

static void send_to_spare_voter(struct sim *s, const char *type)
{
    all_send(s, json_pack("{s:s, s:s}", "type", type, "host", s->hosts[ALL_SPARE_VOTER].name));
    all_finish_drills(s);
}

static void run_drills(struct sim *s)
{
    msec wake_ms = s->days->wake_ms;
    s->days->wake_ms = SET_UP_WAKE_MS;
    for (int i = s->n_voters; s->all->has[WITH_STANDBY] && i < s->n_hosts; i++)
        if (all_serves(s, i))
            all_send(s, json_pack("{s:s, s:s}", "type", "drill", "host", s->hosts[i].name));
    all_finish_drills(s);
    if (s->all->has[WITH_SLEEPING_VOTER])
        send_to_spare_voter(s, "drill");
    s->days->wake_ms = wake_ms;
    for (int i = 0; i < s->n_hosts; i++) {
        if (s->ha->hosts[i].bmc == BMC_NONE || all_is_retired(s, i))
            continue;
        sim_wait(s, 10000); /* the last drill may have hit the leader */
        all_send(s, json_pack("{s:s, s:s}", "type", "ha-drill", "host", s->hosts[i].name));
        all_finish_drills(s);
    }
}

static void define_sites(struct sim *s)
{
    _cleanup_(buf_done) struct buf remote = {0}, local = {0};
    for (int i = 0; i < s->n_hosts; i++) {
        struct buf *list = all_is_remote(s, i) ? &remote : &local;
        buf_addf(list, "%s%s", list->len > 0 ? "," : "", s->hosts[i].name);
    }
    all_send(s,
             json_pack("{s:s, s:{s:s, s:s, s:s}}", "type", "config-set", "values", "sites.a.hosts",
                       remote.data, "sites.b.hosts", local.data, "links.a.b.mbps", "10000"));
}

/* Lists the hosts that get VMs. Some hosts may be crowded, and others empty. */
static int draw_homes(struct sim *s, int ret[ALL_HOSTS_MAX])
{
    int n_used = (int)all_between(s, 2, s->n_hosts), first = all_draw(s, s->n_hosts), n = 0;
    if (s->all->is_mostly_asleep || (s->all->has[WITH_STANDBY] && all_percent(s, 60)))
        first = 0; /* the hosts that do not vote are the empty ones */
    if (s->all->is_mostly_asleep)
        n_used = s->n_voters - s->all->has[WITH_WITNESS];
    /* A policy can put a host into standby during the drills. */
    for (int i = 0; i < s->n_hosts && n < n_used; i++) {
        int host = (first + i) % s->n_hosts;
        if (all_serves(s, host) && !s->hosts[host].asleep && !all_is_spare_voter(s, host))
            ret[n++] = host;
    }
    return n;
}

static void create_vms(struct sim *s)
{
    int homes[ALL_HOSTS_MAX], n_homes = draw_homes(s, homes);
    REQUIRE(n_homes > 0);
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_scenario *scenario = s->conf.all_scenario;
        int host = scenario != NULL ? scenario->vms[vm] - '1' : homes[vm % n_homes];
        s->days->demand[vm] = all_between(s, 100, 500);
        if (s->all->vms[vm].is_spare)
            world_set(s, host, vm,
                      (struct dom){.present = true,
                                   .persistent = true,
                                   .state = SKEIN__VM_STATE__VM_STOPPED});
        else if (!s->all->vms[vm].is_unborn)
            days_start_vm(s, host, vm);
    }
}

static void configure(struct sim *s)
{
    if (s->all->has[WITH_SITES])
        define_sites(s);
    if (s->all->has[WITH_HA])
        all_try_command(s, "ha-enable");
    json_t *values = all_draw_settings(s, s->all->has[WITH_SETTINGS] ? PERCENT_OF_SETTINGS : 0);
    if (s->all->has[WITH_VM_KINDS] && all_percent(s, 60))
        json_object_set_new(values, "storage.local", json_string("drain"));
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:o}", "type", "config-set", "values", values);
    if (json_object_size(values) > 0)
        all_send(s, json_incref(command));
}

static void set_up(struct sim *s)
{
    sim_wait(s, 10000);
    configure(s);
    all_retire_hosts(s);
    run_drills(s);
    all_reseed(s, CHOICE_SET_UP);
    create_vms(s);
    sim_wait(s, 10000);
    for (int i = s->n_voters; s->all->is_mostly_asleep && i < s->n_hosts; i++)
        if (all_serves(s, i))
            all_send(s, json_pack("{s:s, s:s}", "type", "standby", "host", s->hosts[i].name));
    if (s->all->is_mostly_asleep)
        all_finish_drills(s);
    if (s->all->has[WITH_SLEEPING_VOTER])
        send_to_spare_voter(s, "standby");
    days_skip_to_hour(s, EVENING_HOUR);
    sim_wait(s, 10000);
    all_reseed(s, CHOICE_SET_UP + 1);
    for (size_t i = 0; i < s->days->n_policies; i++)
        if (all_percent(s, 70) || s->conf.all_scenario != NULL)
            all_send(s, all_make_order(s, s->days->names[i]));
    if (s->all->has[WITH_OFFICE] && s->conf.all_scenario == NULL)
        all_draw_office_hours(s);
    s->ha->ready = true;
}

static void play_chaos(struct sim *s)
{
    msec until = s->now + (s->conf.chaos != 0 ? s->conf.chaos : CHAOS_MS);
    while (!s->failed && s->now < until) {
        s->all->step++;
        all_draw_command(s);
        all_continue_burst(s);
        all_reseed(s, CHOICE_APPROVAL);
        all_approve_plans(s, 20);
        all_reseed(s, CHOICE_FAULT);
        if (!s->conf.quiet)
            all_draw_fault(s);
        all_wait(s);
    }
}

void all_run(struct sim *s)
{
    sim_later(s, 0, -1, check_step);
    set_up(s);
    if (s->conf.all_scenario != NULL)
        s->conf.all_scenario->play(s);
    else
        play_chaos(s);
    all_heal(s);
    all_come_to_rest(s);
    all_add_to_report(s);
}
