#include "agent/ctl/report/month_hosts.h"

#include "agent/ctl/show/text.h"
#include "proto/base/order.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define READING_MS (15 * 60000) /* readings are kept every ten minutes, a little late at times */

enum sign { SENT_TO_SLEEP, SEEN_ASLEEP, WOKEN, SEEN_AWAKE }; /* of one moment, in this order */

struct moment {
    msec at;
    enum sign sign;
};

struct day {
    milli cpu_celsius, inlet_celsius; /* the highest */
    bool at_limit;
    msec asleep;
    bool is_archived; /* the archive has provided `asleep` and `saved_wh` */
    milli saved_wh;
};

struct host {
    char *name;
    struct day days[MONTH_DAYS_MAX];
    struct moment *moments;
    size_t n, cap;
    milli curve_watts, least_watts; /* idle by its newest curve; the lowest that was measured */
    msec curve_at;
    int wake_ups; /* number of wake-ups in this month */
    bool present; /* something is known of it in this month */
};

struct bound {
    msec at;
    int hosts;
};

struct month_hosts {
    struct bound *bounds;
    size_t n_bounds, cap_bounds;
    struct month month;
    json_t *places; /* name -> index in hosts */
    struct host *hosts;
    size_t n, cap;
    bool read[MONTH_DAYS_MAX];
};

struct month_hosts *month_hosts_new(const struct month *month)
{
    struct month_hosts *m = xcalloc(1, sizeof *m);
    m->month = *month;
    m->places = json_object();
    return m;
}

void month_hosts_free(struct month_hosts *m)
{
    if (m == NULL)
        return;
    for (size_t i = 0; i < m->n; i++) {
        free(m->hosts[i].name);
        free(m->hosts[i].moments);
    }
    free(m->hosts);
    free(m->bounds);
    json_decref(m->places);
    free(m);
}

/* ---- what is known ---- */

static struct host *host_of(struct month_hosts *m, const char *name)
{
    const json_t *place = json_object_get(m->places, name);
    if (place != NULL)
        return &m->hosts[json_integer_value(place)];
    json_object_set_new(m->places, name, json_integer((json_int_t)m->n));
    struct host *h = ARRAY_APPEND(m->hosts, m->n, m->cap,
                                  (struct host){.name = xstrdup(name),
                                                .curve_watts = QUANTITY_UNKNOWN,
                                                .least_watts = QUANTITY_UNKNOWN});
    for (size_t i = 0; i < MONTH_DAYS_MAX; i++)
        h->days[i].cpu_celsius = h->days[i].inlet_celsius = QUANTITY_UNKNOWN;
    return h;
}

static void note(struct host *h, msec at, enum sign sign)
{
    if (at < 0)
        return;
    ARRAY_APPEND(h->moments, h->n, h->cap, (struct moment){at, sign});
}

static void note_heat(struct day *day, milli *highest, milli celsius, milli limit)
{
    *highest = MAX(*highest, celsius); /* unknown is the lowest of all */
    day->at_limit = day->at_limit || (limit > 0 && celsius >= limit);
}

static void note_power(struct host *h, msec at, const json_t *host, bool awake)
{
    const json_t *idle = json_array_get(json_at(host, "power.curve_watts"), 0);
    milli watts = milli_at(host, "power.watts");
    if (json_is_number(idle) && canon_to_milli(idle) > 0 && at >= h->curve_at) {
        h->curve_watts = canon_to_milli(idle);
        h->curve_at = at;
    }
    if (awake && watts > 0 && (h->least_watts == QUANTITY_UNKNOWN || watts < h->least_watts))
        h->least_watts = watts;
}

void month_hosts_reading(struct month_hosts *m, msec at, const json_t *hosts)
{
    JSON_EACH (host, hosts) {
        if (text_at(host, "name") == NULL)
            continue;
        struct host *h = host_of(m, text_at(host, "name"));
        const char *state = text_or(host, "state", "");
        bool asleep = strcmp(state, "standby") == 0;
        bool awake = !asleep && strcmp(state, "offline") != 0; /* else its figures are old */
        note(h, at, asleep ? SEEN_ASLEEP : SEEN_AWAKE);
        note_power(h, at, host, awake);
        if (!month_has(&m->month, at))
            continue;
        int64_t d = (at - m->month.begin) / MONTH_DAY_MS;
        struct day *day = &h->days[d];
        const json_t *t = awake ? json_object_get(host, "temperature") : NULL;
        h->present = m->read[d] = true;
        note_heat(day, &day->cpu_celsius, milli_at(t, "cpu_celsius"),
                  milli_at(t, "cpu_max_celsius"));
        note_heat(day, &day->inlet_celsius, milli_at(t, "inlet_celsius"),
                  milli_at(t, "inlet_max_celsius"));
    }
}

void month_hosts_add_archived_day(struct month_hosts *m, const json_t *archived)
{
    msec at = time_at(archived, "at");
    if (text_at(archived, "host") == NULL || !month_has(&m->month, at))
        return;
    struct host *h = host_of(m, text_at(archived, "host"));
    int64_t index = (at - m->month.begin) / MONTH_DAY_MS;
    struct day *day = &h->days[index];
    h->present = m->read[index] = true;
    note_heat(day, &day->cpu_celsius, milli_at(archived, "cpu_celsius"), 0);
    note_heat(day, &day->inlet_celsius, milli_at(archived, "inlet_celsius"), 0);
    day->at_limit |= json_path_is_true(archived, "at_limit");
    day->is_archived = true;
    day->asleep = sat_mul(MAX(milli_at(archived, "standby_hours"), 0), MONTH_HOUR_MS / 1000);
    day->saved_wh = milli_at(archived, "saved_wh");
    if (milli_at(archived, "idle_watts") > 0) {
        h->curve_watts = milli_at(archived, "idle_watts");
        h->curve_at = at;
    }
}

void month_record_max_standby_hosts(struct month_hosts *m, msec at, int hosts)
{
    if (!month_has(&m->month, at))
        return;
    ARRAY_APPEND(m->bounds, m->n_bounds, m->cap_bounds, (struct bound){at, hosts});
}

void month_hosts_plan(struct month_hosts *m, const json_t *report)
{
    JSON_EACH (action, json_object_get(report, "moves")) {
        const char *type = text_or(action, "type", "");
        if (strcmp(text_or(action, "state", ""), "SUCCEEDED") != 0)
            continue;
        if (strcmp(type, "standby") == 0) { /* of these, "vm" is the host */
            note(host_of(m, text_or(action, "vm", "?")), time_at(action, "ended_at"),
                 SENT_TO_SLEEP);
        } else if (strcmp(type, "wake") == 0) { /* it draws power while it starts */
            struct host *h = host_of(m, text_or(action, "vm", "?"));
            note(h, time_at(action, "started_at"), WOKEN);
            note(h, time_at(action, "ended_at"), SEEN_AWAKE);
            h->wake_ups += month_has(&m->month, time_at(action, "started_at"));
        } else if (text_is_move(action) && text_at(action, "to") != NULL) {
            note(host_of(m, text_at(action, "to")), time_at(action, "ended_at"), SEEN_AWAKE);
        }
    }
}

json_t *month_hosts_essence(const json_t *hosts)
{
    json_t *list = json_array();
    JSON_EACH (host, hosts) {
        const json_t *t = json_object_get(host, "temperature"), *p = json_object_get(host, "power");
        json_array_append_new(
            list, json_pack("{s:O*, s:O*, s:{s:O*, s:O*, s:O*, s:O*}, s:{s:O*, s:[O*]}}", "name",
                            json_object_get(host, "name"), "state", json_object_get(host, "state"),
                            "temperature", "cpu_celsius", json_object_get(t, "cpu_celsius"),
                            "cpu_max_celsius", json_object_get(t, "cpu_max_celsius"),
                            "inlet_celsius", json_object_get(t, "inlet_celsius"),
                            "inlet_max_celsius", json_object_get(t, "inlet_max_celsius"), "power",
                            "watts", json_object_get(p, "watts"), "curve_watts",
                            json_array_get(json_object_get(p, "curve_watts"), 0)));
    }
    return list;
}

/* ---- sleep ---- */

static int by_time(const void *a, const void *b)
{
    const struct moment *x = a, *y = b;
    return x->at != y->at ? (x->at > y->at) - (x->at < y->at) : (int)x->sign - (int)y->sign;
}

static void add_sleep(const struct month *month, struct host *h, msec from, msec until)
{
    from = MAX(from, month->begin);
    until = MIN(until, month->end);
    while (from < until) {
        int64_t d = (from - month->begin) / MONTH_DAY_MS;
        msec end = MIN(until, month->begin + (d + 1) * MONTH_DAY_MS);
        if (!h->days[d].is_archived)
            h->days[d].asleep += end - from;
        h->present = true;
        from = end;
    }
}

static void find_sleep(const struct month *month, struct host *h)
{
    bool ordered = false; /* this sleep began with an action that is known */
    ARRAY_SORT(h->moments, h->n, by_time);
    for (size_t i = 0; i + 1 < h->n; i++) {
        struct moment now = h->moments[i], next = h->moments[i + 1];
        ordered = now.sign == SENT_TO_SLEEP || (ordered && now.sign == SEEN_ASLEEP);
        if (ordered && (next.sign == SEEN_ASLEEP || next.sign == WOKEN))
            add_sleep(month, h, now.at, next.at);
        else if (now.sign == SEEN_ASLEEP)
            add_sleep(month, h, now.at, MIN(next.at, now.at + READING_MS));
    }
}

/* ---- sums ---- */

static json_t *hours(msec time)
{
    return canon_milli((time + 1800) / 3600);
}

static int64_t watt_hours(milli watts, msec time)
{
    if (time == 0)
        return 0;
    return watts == QUANTITY_UNKNOWN ? watts : (sat_mul(watts, time) / MONTH_HOUR_MS + 500) / 1000;
}

/* Returns the saving of n days. Days without an archived saving are estimated from idle power. */
static int64_t saved_watt_hours(const struct day *days, int n, milli idle)
{
    msec estimated = 0;
    milli archived = 0;
    for (const struct day *d = days; d < days + n; d++) {
        if (d->is_archived && d->saved_wh != QUANTITY_UNKNOWN && idle != QUANTITY_UNKNOWN)
            archived = sat_add(archived, d->saved_wh);
        else
            estimated += d->asleep;
    }
    return sat_add(watt_hours(idle, estimated), sat_add(archived, 500) / 1000);
}

struct savings {
    msec asleep, without_watts;
    int64_t watt_hours;
    int wake_ups;
};

static json_t *host_json(const struct month *month, const struct host *h, struct savings *all)
{
    milli idle = h->curve_watts != QUANTITY_UNKNOWN ? h->curve_watts : h->least_watts;
    json_t *days = json_array();
    msec asleep = 0;
    for (int i = 0; i < month->days; i++) {
        const struct day *d = &h->days[i];
        asleep += d->asleep;
        json_array_append_new(days,
                              json_pack("{s:o, s:o, s:o, s:b, s:o, s:o}", "day",
                                        json_sprintf("%s-%02d", month->name, i + 1), "cpu_celsius",
                                        json_milli(d->cpu_celsius), "inlet_celsius",
                                        json_milli(d->inlet_celsius), "at_limit", d->at_limit,
                                        "standby_hours", hours(d->asleep), "saved_kwh",
                                        json_milli(saved_watt_hours(d, 1, idle))));
    }
    int64_t saved = saved_watt_hours(h->days, month->days, idle);
    all->asleep += asleep;
    all->wake_ups += h->wake_ups;
    if (idle == QUANTITY_UNKNOWN)
        all->without_watts += asleep;
    else
        all->watt_hours = sat_add(all->watt_hours, saved);
    return json_pack("{s:s, s:i, s:o, s:o, s:o, s:o}", "name", h->name, "wake_ups", h->wake_ups,
                     "idle_watts", json_milli(idle), "standby_hours", hours(asleep), "saved_kwh",
                     json_milli(saved), "days", days);
}

static json_t *saved_json(const struct savings *all, msec span)
{
    bool unknown = all->asleep > 0 && all->without_watts == all->asleep;
    return json_pack(
        "{s:i, s:o, s:o, s:o, s:o}", "wake_ups", all->wake_ups, "host_hours", hours(all->asleep),
        "kwh", unknown ? json_null() : canon_milli(all->watt_hours), "mean_watts",
        unknown || span <= 0 ? json_null()
                             : canon_milli(sat_mul(all->watt_hours, 1000 * MONTH_HOUR_MS) / span),
        "hours_without_watts", hours(all->without_watts));
}

DEFINE_NUMBER_ORDER(bound_by_time, struct bound, .at)

static void add_bound(struct month_hosts *m, json_t *saved)
{
    msec possible = 0, covered = 0;
    ARRAY_SORT(m->bounds, m->n_bounds, bound_by_time);
    for (size_t i = 0; i + 1 < m->n_bounds; i++) {
        msec lasts = MIN(m->bounds[i + 1].at - m->bounds[i].at, (msec)READING_MS);
        possible += lasts * m->bounds[i].hosts;
        covered += lasts;
    }
    json_object_set_new(saved, "bound_host_hours", covered > 0 ? hours(possible) : json_null());
    json_object_set_new(saved, "bound_covers_hours", hours(covered));
}

static int by_name(const void *a, const void *b)
{
    return strverscmp(((const struct host *)a)->name, ((const struct host *)b)->name);
}

void month_hosts_sum(struct month_hosts *m, msec now, json_t *doc)
{
    struct savings all = {0};
    json_t *hosts = json_array();
    int read = 0;
    json_object_clear(m->places);
    ARRAY_SORT(m->hosts, m->n, by_name);
    for (size_t i = 0; i < m->n; i++) {
        find_sleep(&m->month, &m->hosts[i]);
        if (m->hosts[i].present)
            json_array_append_new(hosts, host_json(&m->month, &m->hosts[i], &all));
    }
    for (int i = 0; i < m->month.days; i++)
        read += m->read[i];
    json_object_set_new(doc, "hosts", hosts);
    json_object_set_new(doc, "days_read", json_integer(read));
    json_object_set_new(doc, "saved", saved_json(&all, MIN(now, m->month.end) - m->month.begin));
    add_bound(m, json_object_get(doc, "saved"));
}
