/* state/alerts.c - the alerts that fire. They are agreed on, for Alertmanager repeats one only
 * after hours: the next planner has to know it. */
#include "agent/core/state/state_priv.h"
#include "proto/base/texts.h"

/* Its end may never be told. Alertmanager's default repeat_interval is 4 h. */
#define UNHEARD_MS (5 * (msec)3600000)

size_t state_alerts(const struct state *st, Skein__Alert *const **ret)
{
    *ret = st->alerts;
    return st->n_alerts;
}

bool state_alert_fires(const Skein__Alert *alert, msec wall)
{
    msec lifetime = alert->expire_seconds > 0 ? (msec)alert->expire_seconds * 1000 : UNHEARD_MS;
    return sat_sub(wall, (msec)alert->heard_ms) < lifetime;
}

static bool admits(const struct order *o, const char *person, const char *host, const char *policy)
{
    return o->alerts_from[0] != '\0' && strcmp(o->alerts_from, person) == 0 &&
           (host == NULL || order_names_host(o, host)) &&
           (policy == NULL || strcmp(o->policy, policy) == 0);
}

/* Parsing every order for each of many alerts would stall the leader. The command is canonical. */
static bool may_admit_alerts(const Skein__Vote *order, msec wall)
{
    static const char member[] = "\"alerts_from\"";
    if ((msec)order->expires_at_ms <= wall || order->command.data == NULL)
        return false;
    return memmem(order->command.data, order->command.len, member, strlen(member)) != NULL;
}

bool state_admits_alerts(const struct state *st, const char *person, const char *host,
                         const char *policy, msec wall)
{
    struct order o;
    struct err err;
    for (size_t i = 0; i < st->n_orders; i++)
        if (may_admit_alerts(st->orders[i], wall) &&
            state_read_order(st->orders[i], &o, &err) == 0 && admits(&o, person, host, policy))
            return true;
    return false;
}

static int check(const Skein__Alert *a, struct err *err)
{
    bool whole = a->id != NULL && a->host != NULL && a->person != NULL &&
                 a->n_labels <= STATE_ALERT_LABELS_MAX;
    for (size_t i = 0; whole && i < a->n_labels; i++)
        whole = a->labels[i]->key != NULL && a->labels[i]->value != NULL;
    return whole ? 0
                 : err_set(err, ERR_INVALID,
                           "alert: a field is missing, or there are too many labels");
}

static size_t position_of(const struct state *st, const Skein__Alert *a)
{
    size_t i = 0;
    while (i < st->n_alerts &&
           (strcmp(st->alerts[i]->id, a->id) != 0 || strcmp(st->alerts[i]->person, a->person) != 0))
        i++;
    return i;
}

static Skein__Alert *add(struct state *st, const Skein__Alert *a)
{
    /* Older voters drop the oldest alert. Newer ones call drop_surplus() after the whole entry. */
    if (st->n_alerts == STATE_ALERTS_MAX && !st->last.with_reserves)
        messages_remove(st->alerts, &st->n_alerts, 0);
    return *ARRAY_APPEND(st->alerts, st->n_alerts, st->cap_alerts, CODEC_COPY(a));
}

/* ---- a full table ---- */

static const char *get_label(const Skein__Alert *a, const char *key)
{
    const Skein__Tag *label = FIND_POINTER_BY_TEXT(a->labels, a->n_labels, key, key);
    return label != NULL ? label->value : "";
}

/* The alerts of one group have the same sender, host and name, so a policy needs only one. */
struct alert_rank {
    size_t group;
    bool is_critical;
};

/* Fills in a rank for each alert, and the size of each group. */
static void rank_alerts(const struct state *st, struct alert_rank *ranks, size_t *group_sizes)
{
    _cleanup_(json_decrefp) json_t *groups = json_object();
    for (size_t i = 0; i < st->n_alerts; i++) {
        const Skein__Alert *a = st->alerts[i];
        _cleanup_(freep) char *key =
            xasprintf("%s\n%s\n%s", a->person, a->host, get_label(a, "alertname"));
        const json_t *known = json_object_get(groups, key);
        size_t group = known != NULL ? (size_t)json_integer_value(known) : i;
        json_object_set_new_nocheck(groups, key, json_integer((json_int_t)group));
        ranks[i] = (struct alert_rank){group, text_is(get_label(a, "severity"), "critical")};
        group_sizes[group]++;
    }
}

static bool is_less_important(const struct alert_rank *a, const struct alert_rank *b,
                              const size_t *group_sizes)
{
    size_t size_a = group_sizes[a->group], size_b = group_sizes[b->group];
    /* The last alert of a group outranks every alert that only repeats another one. */
    if ((size_a > 1) != (size_b > 1))
        return size_a > 1;
    if (a->is_critical != b->is_critical)
        return b->is_critical;
    return size_a > size_b;
}

/* Among alerts of equal importance, the oldest is dropped first. */
static void drop_surplus(struct state *st)
{
    if (st->n_alerts <= STATE_ALERTS_MAX)
        return;
    _cleanup_(freep) struct alert_rank *ranks = xcalloc(st->n_alerts, sizeof *ranks);
    _cleanup_(freep) size_t *group_sizes = xcalloc(st->n_alerts, sizeof *group_sizes);
    rank_alerts(st, ranks, group_sizes);
    while (st->n_alerts > STATE_ALERTS_MAX) {
        size_t least = 0;
        for (size_t i = 1; i < st->n_alerts; i++)
            if (is_less_important(&ranks[i], &ranks[least], group_sizes))
                least = i;
        group_sizes[ranks[least].group]--;
        messages_remove(st->alerts, &st->n_alerts, least);
        memmove(&ranks[least], &ranks[least + 1], (st->n_alerts - least) * sizeof *ranks);
    }
}

/* ---- log entries and images ---- */

static void take(struct state *st, const Skein__Alert *a)
{
    size_t i = position_of(st, a);
    if (i < st->n_alerts && a->resolved)
        messages_remove(st->alerts, &st->n_alerts, i);
    if (a->resolved)
        return;
    if (i < st->n_alerts) {
        st->alerts[i]->heard_ms = (uint64_t)st->last.at;
        st->alerts[i]->has_expire_seconds = a->has_expire_seconds;
        st->alerts[i]->expire_seconds = a->expire_seconds;
        return;
    }
    Skein__Alert *fresh = add(st, a);
    fresh->has_since_ms = fresh->has_heard_ms = 1;
    fresh->since_ms = fresh->heard_ms = (uint64_t)st->last.at;
    size_t len = strlen(st->last.about);
    if (len + strlen(a->host) + 2 < sizeof st->last.about)
        snprintf(st->last.about + len, sizeof st->last.about - len, "%s%s", len > 0 ? " " : "",
                 a->host);
    set_text(st->last.who, sizeof st->last.who, a->person);
    st->last.repeated = false;
}

int state_apply_alerts(struct state *st, const Skein__AlertsPut *put, struct err *err)
{
    if (put->n_alerts > STATE_ALERTS_MAX)
        return err_set(err, ERR_LIMIT, "more than %d alerts in one update", STATE_ALERTS_MAX);
    for (size_t i = 0; i < put->n_alerts; i++) {
        const Skein__Alert *a = put->alerts[i];
        if (check(a, err) < 0)
            return -(int)err->code;
        if (!state_admits_alerts(st, a->person, a->host, NULL, st->last.at))
            return err_set(err, ERR_DENIED,
                           "no standing order allows %s to send alerts about host %s", a->person,
                           a->host);
    }
    for (size_t i = st->n_alerts; i-- > 0;)
        if (!state_alert_fires(st->alerts[i], st->last.at))
            messages_remove(st->alerts, &st->n_alerts, i);
    st->last.kind = STATE_ALERTS;
    st->last.repeated = true;
    for (size_t i = 0; i < put->n_alerts; i++)
        take(st, put->alerts[i]);
    drop_surplus(st);
    return 0;
}

int state_alerts_restore(struct state *st, const Skein__StateImage *m, struct err *err)
{
    for (size_t i = 0; i < m->n_alerts; i++) {
        if (check(m->alerts[i], err) < 0)
            return err_wrap(err, "alerts[%zu]", i);
        add(st, m->alerts[i]);
    }
    drop_surplus(st);
    return 0;
}
