/* all_bursts.c - a user's script fills one of the cluster's queues, and keeps it full. */
#include "agent/core/plan/shared_limits.h"
#include "tests/sim/all.h"

#define BURST_NAME "burst"
#define REFILL_EVERY_MS 20000
#define SURPLUS 6 /* commands beyond the limit, and in each refill */

/* Each function makes the command with this number, or returns NULL. */

static json_t *make_migration(struct sim *s, int number)
{
    int vm = number % s->n_vms, from = ha_running_on(s, vm), first = all_draw(s, s->n_hosts);
    if (from < 0 || s->all->vms[vm].kind != KIND_SHARED_DISK)
        return NULL;
    for (int i = 0; i < s->n_hosts; i++) {
        int to = (first + i) % s->n_hosts;
        if (to != from && all_serves(s, to) && all_is_open(s, to) && all_is_well(s, to))
            return json_pack("{s:s, s:s, s:s}", "type", "migrate", "uuid", s->uuids[vm], "to",
                             s->hosts[to].name);
    }
    return NULL;
}

static json_t *make_order(struct sim *s, int number)
{
    json_t *order = all_make_order(s, ADMIN_DRAIN_POLICY);
    json_object_set_new(order, "name", json_sprintf(BURST_NAME "%d", number));
    return order;
}

static json_t *make_freeze(struct sim *s _unused_, int number _unused_)
{
    return json_pack("{s:s, s:i, s:b, s:s}", "type", "freeze", "seconds", 60, "keep_ha", true,
                     "reason", BURST_NAME);
}

static const struct all_burst {
    json_t *(*make)(struct sim *s, int number);
    int limit;
    bool refills;
} bursts[] = {
    /* The requests fill their own queue first, and then that of the open plans. */
    {make_migration, ROUTINE_PLANS_MAX, .refills = true},
    {make_migration, ROUTINE_PLANS_MAX, .refills = true},
    {make_migration, ROUTINE_PLANS_MAX, .refills = true},
    {make_order, ROUTINE_ORDERS_MAX, .refills = false},
    {make_freeze, ADMIN_FREEZES_MAX, .refills = false},
};

/* The script does not wait for the answers. */
static void send_commands(struct sim *s, int n)
{
    struct all_sim *all = s->all;
    for (int attempts = 0, sent = 0; sent < n && attempts < n * s->n_vms; attempts++) {
        json_t *command = all->burst->make(s, all->n_burst_commands++);
        if (command == NULL)
            continue;
        people_command(s, command);
        sent++;
    }
    all->burst_sent_at = s->now;
}

static void begin(struct sim *s, const struct all_burst *burst)
{
    SIM_TRACE(s, "a script sends %d commands", burst->limit + SURPLUS);
    s->all->burst = burst;
    send_commands(s, burst->limit + SURPLUS);
}

void all_begin_migration_burst(struct sim *s)
{
    begin(s, &bursts[0]);
}

void all_draw_burst(struct sim *s)
{
    if (s->all->burst == NULL && all_has_stable_leader(s))
        begin(s, &bursts[all_draw(s, ARRAY_SIZE(bursts))]);
}

void all_continue_burst(struct sim *s)
{
    const struct all_burst *burst = s->all->burst;
    if (burst == NULL || !burst->refills || s->now - s->all->burst_sent_at < REFILL_EVERY_MS)
        return;
    int n_open = 0;
    FOR_EACH_PLAN (p, s->witness)
        n_open += !plan_state_ended(p->state);
    send_commands(s, MAX(MIN(burst->limit - n_open, 4 * SURPLUS), 0) + 2);
}

bool all_is_burst_plan(const struct sim *s, const struct plan *p)
{
    if (s->all->burst == NULL || !text_is(p->body->class, "user"))
        return false;
    return p->body->moves[0].type == PLAN_MIGRATE && text_is(p->put->author, ALL_ADMIN);
}

void all_withdraw_burst(struct sim *s)
{
    _cleanup_json_ json_t *commands = json_array();
    _cleanup_(freep) struct order *order = xcalloc(1, sizeof *order);
    Skein__Vote *const *orders;
    struct err err;
    FOR_EACH_PLAN (p, s->witness)
        if (all_is_burst_plan(s, p) && plan_state_waits(p->state))
            json_array_append_new(commands, json_pack("{s:s, s:s, s:s}", "type", "cancel", "plan",
                                                      p->body->id, "digest", p->body->digest));
    for (size_t i = state_orders(s->witness, &orders); i-- > 0;)
        if (state_read_order(orders[i], order, &err) == 0 && starts_with(order->name, BURST_NAME))
            json_array_append_new(
                commands, json_pack("{s:s, s:s}", "type", "order-remove", "order", orders[i]->key));
    JSON_EACH (command, commands)
        all_send(s, json_incref(command));
}
