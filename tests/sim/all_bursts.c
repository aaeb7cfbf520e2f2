/* all_bursts.c - users' scripts and a monitoring system fill the tables and queues of
 * plan/shared_limits.c, and keep them full. The checks of progress apply meanwhile, and check P14
 * requires that a full table refuses or drops nothing urgent. */
#include "agent/core/state/capacity.h"
#include "agent/core/state/replay_list.h"
#include "tests/sim/all.h"

#define BURST_NAME "burst"
#define REFILL_EVERY_MS 20000
#define SURPLUS 6          /* commands beyond the limit, and in each refill */
#define SCRIPT_USER "bert" /* also an approver, so the approvals then need the reserve */
#define MONITOR_USER "cora"
#define SCRIPT_LIFETIME_MS (15 * ALL_MINUTE_MS)
#define BATCH_MS 40 /* the voters commit a batch of commands in this time */
#define HOT_ALERT "HostHot"

/* ---- the rows of plan/shared_limits.c ---- */

/* A row is full if its table has reached the limit, or if routine work gets the refusal. */
static const struct {
    const char *table;     /* in state_visit_tables() */
    const char *refusal;   /* a part of the message */
    const char *exemption; /* why no script can fill it */
} rows[SHARED_LIMITS] = {
    [SHARED_PLANS] = {.table = "plans"},
    [SHARED_REQUESTS] = {.refusal = "64 requests are already waiting"},
    [SHARED_ORDERS] = {.refusal = "standing orders has been reached"},
    [SHARED_CORDONS] = {.exemption = "the API cordons only hosts that exist"},
    [SHARED_COMMANDS] = {.refusal = "too many signed commands"},
    [SHARED_CALLS] = {.refusal = "256 requests are already waiting"},
    [SHARED_PREVIEWS] = {.refusal = "previews are already waiting"},
    [SHARED_PROPOSALS] = {.exemption = "only the leader's own entries for hundreds of hosts count"},
    [SHARED_NOTICES] = {.exemption = "the I/O shell sends notifications"},
    [SHARED_ALERTS] = {.table = "alerts"},
};

const char *all_find_queue_exemption(enum shared_limit limit)
{
    return rows[limit].exemption;
}

static void note_table(void *arg, const struct table_usage *table)
{
    struct all_sim *all = arg;
    for (enum shared_limit limit = 0; limit < SHARED_LIMITS; limit++)
        if (text_is(rows[limit].table, table->name) && table->used >= table->limit)
            all->was_full[limit] = true;
}

void all_note_full_queue(struct sim *s, const struct effect *answer)
{
    for (enum shared_limit limit = 0; limit < SHARED_LIMITS && s->all->scripts != 0; limit++) {
        const char *text = rows[limit].refusal;
        if (text != NULL && memmem(answer->data, answer->len, text, strlen(text)) != NULL)
            s->all->was_full[limit] = true;
    }
}

/* ---- check P14 ---- */

static void require_no_limit(struct sim *s, const char *what, const json_t *answer)
{
    _cleanup_(freep) char *text = answer != NULL ? json_dumps(answer, JSON_COMPACT) : NULL;
    bool is_limit = strstr(or_empty(text), "are already waiting") != NULL;
    for (enum shared_limit limit = 0; limit < SHARED_LIMITS; limit++)
        is_limit |= rows[limit].refusal != NULL && strstr(or_empty(text), rows[limit].refusal);
    all_require(s, P_RESERVE, !is_limit, "%s is refused: %s", what, or_empty(text));
}

void all_check_reserve(struct sim *s, const json_t *command, const json_t *answer)
{
    static const char urgent[] = "drain site-drain approve cancel pause freeze unfreeze ha-confirm "
                                 "ha-restart cluster-shutdown cluster-start";
    const char *type = text_of(command, "type");
    if (s->all->scripts != 0 && list_has_word(urgent, ' ', type))
        require_no_limit(s, type, answer);
}

static bool has_hot_alert(const struct sim *s)
{
    Skein__Alert *const *alerts;
    for (size_t i = state_alerts(s->witness, &alerts); i-- > 0;)
        if (text_is(alerts[i]->labels[0]->value, HOT_ALERT))
            return state_alert_fires(alerts[i], all_wall(s));
    return false;
}

/* ---- the scripts, which do not wait for the answers ---- */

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

static void request_migrations(struct sim *s, int n)
{
    for (int attempts = 0, sent = 0; sent < n && attempts < n * s->n_vms; attempts++) {
        json_t *command = make_migration(s, s->all->n_burst_commands++);
        if (command == NULL)
            continue;
        people_command(s, command);
        sent++;
    }
}

/* The requests fill their own queue first, and then that of the open plans. */
static void fill_plans(struct sim *s)
{
    request_migrations(s, ROUTINE_PLANS_MAX + SURPLUS);
}

static void refill_plans(struct sim *s)
{
    int n_open = 0;
    FOR_EACH_PLAN (p, s->witness)
        n_open += !plan_state_ended(p->state);
    request_migrations(s, MAX(MIN(ROUTINE_PLANS_MAX - n_open, 4 * SURPLUS), 0) + 2);
}

static json_t *make_order(const struct sim *s, int number)
{
    json_t *order = all_make_order(s, ADMIN_DRAIN_POLICY);
    json_object_set_new(order, "name", json_sprintf(BURST_NAME "%d", number));
    json_object_del(order, "until_revoked"); /* such an order would replace the previous one */
    return order;
}

static void fill_orders(struct sim *s)
{
    for (int i = 1; i <= ROUTINE_ORDERS_MAX + SURPLUS; i++)
        people_command(s, make_order(s, i));
}

static void fill_freezes(struct sim *s)
{
    for (int i = 0; i < ADMIN_FREEZES_MAX + SURPLUS; i++)
        people_command(s, json_pack("{s:s, s:i, s:b, s:s}", "type", "freeze", "seconds", 60,
                                    "keep_ha", true, "reason", BURST_NAME));
}

/* The voters accept this command any number of times. */
static void fill_calls(struct sim *s)
{
    int vm = 0;
    while (vm < s->n_vms - 1 && ha_running_on(s, vm) < 0)
        vm++;
    for (int i = 0; i < ROUTINE_CALLS_MAX + SURPLUS; i++)
        people_command_as(s, SCRIPT_USER, SCRIPT_LIFETIME_MS,
                          json_pack("{s:s, s:s}", "type", "release-all", "uuid", s->uuids[vm]));
}

/* One user's quota is the part of the table that one script can fill. */
static void fill_commands(struct sim *s)
{
    for (int sent = 0; sent <= REPLAY_SIGNER_MAX; sent += ROUTINE_CALLS_MAX) {
        fill_calls(s);
        sim_wait(s, BATCH_MS);
    }
}

static void fill_previews(struct sim *s)
{
    for (int i = 0; i < ROUTINE_PREVIEWS_MAX + SURPLUS; i++)
        all_post(s, "/v1/previews", NULL, NULL,
                 json_pack("{s:s, s:[{s:s, s:s}]}", "kind", "moves", "moves", "vm",
                           s->uuids[i % s->n_vms], "to", s->hosts[i % s->n_hosts].name));
    _cleanup_json_ json_t *drain = json_pack("{s:s, s:[s]}", "kind", "drain", "hosts", "hv1");
    _cleanup_json_ json_t *answer = all_post_and_wait(s, "/v1/previews", drain);
    require_no_limit(s, "the preview of a drain", answer);
}

/* Sends n alerts about one host, which differ in one label. */
static void send_alerts(struct sim *s, const char *name, int n)
{
    json_t *alerts = json_array();
    for (int i = 0; i < n; i++)
        json_array_append_new(alerts,
                              json_pack("{s:{s:s, s:s, s:o}}", "labels", "alertname", name, "host",
                                        "hv1", "disk", json_sprintf("%d", s->all->n_alerts++)));
    all_post(s, "/v1/alerts", "expire_seconds=1200", MONITOR_USER,
             json_pack("{s:o}", "alerts", alerts));
}

static void refill_alerts(struct sim *s)
{
    bool had_hot_alert = has_hot_alert(s);
    send_alerts(s, "DiskFilling", SURPLUS);
    sim_wait(s, BATCH_MS);
    all_require(s, P_RESERVE, has_hot_alert(s) || !had_hot_alert,
                "a flood of other alerts has displaced the alert " HOT_ALERT);
}

static void fill_alerts(struct sim *s)
{
    json_t *order = make_order(s, 0);
    json_object_set_new(order, "alerts_from", json_string(MONITOR_USER));
    json_object_del(order, "moves_per_hour");
    all_send(s, order);
    send_alerts(s, HOT_ALERT, 1);
    send_alerts(s, "DiskFilling", ROUTINE_ALERTS_MAX - 1);
    sim_wait(s, BATCH_MS);
}

/* A script that needs a standing order or an answer comes before those that would refuse it. */
static const struct script {
    const char *name;
    unsigned percent; /* of the bursts */
    void (*fill)(struct sim *s);
    void (*refill)(struct sim *s); /* NULL: the table stays full, or expires */
} scripts[] = {
    {"migrations", 70, fill_plans, refill_plans},
    {"alerts", 25, fill_alerts, refill_alerts},
    {"orders", 25, fill_orders, NULL},
    {"freezes", 20, fill_freezes, NULL},
    {"previews", 20, fill_previews, fill_previews},
    {"commands", 10, fill_commands, NULL},
    {"calls", 20, fill_calls, fill_calls},
};

/* ---- running them ---- */

static void start_script(struct sim *s, size_t index)
{
    SIM_TRACE(s, "a script begins to send %s", scripts[index].name);
    s->all->scripts |= 1u << index;
    scripts[index].fill(s);
    s->all->burst_sent_at = s->now;
}

void all_start_scripts(struct sim *s, const char *names)
{
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++)
        if (names == NULL || list_has_word(names, ' ', scripts[i].name))
            start_script(s, i);
}

void all_draw_burst(struct sim *s)
{
    if (s->all->scripts != 0 || !all_has_stable_leader(s))
        return;
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++)
        if (all_percent(s, scripts[i].percent))
            start_script(s, i);
}

void all_refill_queues(struct sim *s)
{
    state_visit_tables(s->witness, all_wall(s), note_table, s->all);
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++)
        if ((s->all->scripts & 1u << i) != 0 && scripts[i].refill != NULL)
            scripts[i].refill(s);
    s->all->burst_sent_at = s->now;
}

void all_continue_burst(struct sim *s)
{
    if (s->all->scripts != 0 && s->now - s->all->burst_sent_at >= REFILL_EVERY_MS)
        all_refill_queues(s);
}

bool all_is_burst_plan(const struct sim *s, const struct plan *p)
{
    if (s->all->scripts == 0 || !text_is(p->body->class, "user"))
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
