#include "agent/core/fleet/history.h"

#include <string.h>

#include "planner/core/model/model.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define UNKNOWN INT32_MIN

/* Of one quantity. Its minute is the one that is being measured. */
struct series {
    int64_t minute, sum;
    uint32_t count;
    int32_t *means; /* ring, by minute; within its track */
};

static const char *const host_names[] = {"cpu.util", HOST_METRICS(METRIC_SERIES)};
static const char *const vm_names[] = {"cpu.used"};

/* Of one host or VM. */
struct track {
    char *key; /* owned */
    msec heard;
    msec idle_since;       /* of a VM: the end of its last busy minute; 0: it has no measurement */
    bool is_idle_exact;    /* see struct idle_time */
    struct series *series; /* [n_series of its table]; owned */
    int32_t *ring;         /* of all of them; owned */
};

struct table {
    const char *const *names;
    size_t n_series;
    int64_t size;         /* samples of a series */
    struct track *tracks; /* sorted by key */
    size_t n, cap;
};

struct history {
    struct table hosts, vms;
    int64_t newest; /* no series has reached a later minute */
};

struct history *history_new(void)
{
    struct history *h = xcalloc(1, sizeof *h);
    h->hosts = (struct table){
        .names = host_names, .n_series = ARRAY_SIZE(host_names), .size = HISTORY_OF_HOST};
    h->vms = (struct table){.names = vm_names, .n_series = 1, .size = HISTORY_OF_VM};
    return h;
}

static void track_done(struct track *t)
{
    free(t->key);
    free(t->series);
    free(t->ring);
}

static void table_done(struct table *t)
{
    for (size_t i = 0; i < t->n; i++)
        track_done(&t->tracks[i]);
    free(t->tracks);
}

void history_free(struct history *h)
{
    if (h == NULL)
        return;
    table_done(&h->hosts);
    table_done(&h->vms);
    free(h);
}

/* ---- one series */

static int32_t mean_of(const struct series *s)
{
    int64_t mean = s->count > 0 ? s->sum / s->count : UNKNOWN;
    return (int32_t)MAX(MIN(mean, (int64_t)INT32_MAX), (int64_t)UNKNOWN);
}

/* The minute under way ends; those up to the next one had no measurement. */
static void series_turn(struct series *s, int64_t size, int64_t minute)
{
    s->means[s->minute % size] = mean_of(s);
    int64_t missed = MIN(minute - s->minute - 1, size);
    for (int64_t i = 1; i <= missed; i++)
        s->means[(s->minute + i) % size] = UNKNOWN;
    s->minute = minute;
    s->sum = s->count = 0;
}

static void series_reset(struct series *s, int64_t size, int64_t minute)
{
    for (int64_t i = 0; i < size; i++)
        s->means[i] = UNKNOWN;
    s->minute = minute;
    s->sum = s->count = 0;
}

/* Renumbers the minutes, so that the minute under way is not later than `minute`. */
static void series_rewind(struct series *s, int64_t size, int64_t minute)
{
    if (s->minute <= minute)
        return;
    int32_t means[HISTORY_OF_HOST];
    memcpy(means, s->means, (size_t)size * sizeof *means);
    for (int64_t i = 0; i < size; i++)
        s->means[(minute + i) % size] = means[(s->minute + i) % size];
    s->minute = minute;
}

/* A clock that was set back by more than the whole history begins anew; by less, its measurements
 * count to the minute under way. */
static void series_add(struct series *s, int64_t size, int64_t minute, int64_t value)
{
    if (minute < s->minute - size)
        series_reset(s, size, minute);
    else if (minute > s->minute)
        series_turn(s, size, minute);
    s->sum = sat_add(s->sum, value);
    s->count++;
}

/* The means of the minutes before `until`, from the first known one. Returns their number. */
static size_t series_values(struct series *s, int64_t size, int64_t until,
                            int32_t ret[HISTORY_OF_HOST])
{
    size_t n = 0;
    if (until > s->minute)
        series_turn(s, size, until);
    int64_t first = MAX(until - size, (int64_t)0), slot = first % size;
    for (int64_t m = first; m < until; m++) {
        bool held = m < s->minute && m >= s->minute - size;
        int32_t mean = held ? s->means[slot] : UNKNOWN;
        slot = slot + 1 < size ? slot + 1 : 0; /* much faster than m % size */
        if (mean != UNKNOWN || n > 0)
            ret[n++] = mean;
    }
    return n;
}

static json_t *series_json(struct series *s, int64_t size, int64_t until)
{
    int32_t means[HISTORY_OF_HOST];
    json_t *list = json_array();
    for (size_t i = 0, n = series_values(s, size, until, means); i < n; i++)
        json_array_append_new(list, means[i] != UNKNOWN ? canon_milli(means[i]) : json_null());
    return list;
}

/* ---- tables */

static struct track *track_get(struct table *t, const char *key, int64_t minute)
{
    size_t lo = LOWER_BOUND(i, t->n, strcmp(t->tracks[i].key, key) < 0);
    if (lo < t->n && strcmp(t->tracks[lo].key, key) == 0)
        return &t->tracks[lo];
    struct track *track =
        ARRAY_INSERT(t->tracks, t->n, t->cap, lo, (struct track){.key = xstrdup(key)});
    track->series = xcalloc(t->n_series, sizeof *track->series);
    track->ring = xcalloc(t->n_series * (size_t)t->size, sizeof *track->ring);
    for (size_t i = 0; i < t->n_series; i++) {
        track->series[i].means = track->ring + i * (size_t)t->size;
        series_reset(&track->series[i], t->size, minute);
    }
    return track;
}

static int64_t minute_of(msec wall)
{
    return MAX(wall, (msec)0) / HISTORY_EVERY;
}

/* Reading a series advances it, as adding to it does. */
static int64_t reach_minute(struct history *h, msec wall)
{
    h->newest = MAX(h->newest, minute_of(wall));
    return minute_of(wall);
}

static void table_rewind(struct table *t, msec wall)
{
    for (size_t i = 0; i < t->n; i++) {
        struct track *track = &t->tracks[i];
        track->heard = MIN(track->heard, wall);
        track->idle_since = MIN(track->idle_since, wall);
        for (size_t k = 0; k < t->n_series; k++)
            series_rewind(&track->series[k], t->size, minute_of(wall));
    }
}

void history_follow_clock(struct history *h, msec wall)
{
    /* A small correction across the start of a minute only lengthens that minute. */
    if (minute_of(wall) >= h->newest - 1)
        return;
    table_rewind(&h->hosts, wall);
    table_rewind(&h->vms, wall);
    h->newest = minute_of(wall);
}

static void add(struct table *t, struct track *track, size_t which, bool known, int64_t value,
                msec wall)
{
    track->heard = wall;
    if (known)
        series_add(&track->series[which], t->size, minute_of(wall), value);
}

static void add_metric(struct table *t, struct track *track, size_t which, int64_t value, int scale,
                       msec wall)
{
    add(t, track, which, value != QUANTITY_UNKNOWN, sat_mul(value, 1000 / scale), wall);
}

void history_host(struct history *h, const Skein__HostSummary *s, msec wall)
{
    struct table *t = &h->hosts;
    struct track *track = track_get(t, s->host, reach_minute(h, wall));
    bool util = s->has_used_millicores && s->has_cores && s->cores > 0;
    size_t series = 0;
    add(t, track, series++, util, util ? 100 * (int64_t)s->used_millicores / s->cores : 0, wall);
#define X(member, wire, type, group, key, part, field, unit, help, source, history, ...)           \
    METRIC_HISTORY_##history(                                                                      \
        add_metric(t, track, series++, METRIC_GET(s, wire), METRIC_SCALE_##type, wall);)
    HOST_METRICS(X)
#undef X
}

void history_vm(struct history *h, const char *uuid, int64_t used_millicores, msec wall)
{
    struct track *track = track_get(&h->vms, uuid, reach_minute(h, wall));
    struct table *t = &h->vms;
    int64_t last = minute_of(track->heard);
    bool has_gap = wall - track->heard >= (t->size - 1) * HISTORY_EVERY;
    add(t, track, 0, true, used_millicores, wall);
    if (has_gap || track->idle_since == 0) {
        track->idle_since = wall;
        track->is_idle_exact = !has_gap;
    } else if (last < minute_of(wall) &&
               track->series->means[last % t->size] >= MODEL_IDLE_MILLICORES) {
        track->idle_since = minute_of(wall) * HISTORY_EVERY;
        track->is_idle_exact = true;
    }
}

static struct track *find_track(const struct table *t, const char *key)
{
    size_t at = LOWER_BOUND(i, t->n, strcmp(t->tracks[i].key, key) < 0);
    return at < t->n && strcmp(t->tracks[at].key, key) == 0 ? &t->tracks[at] : NULL;
}

void history_note_stopped_vm(struct history *h, const char *uuid)
{
    struct track *track = find_track(&h->vms, uuid);
    if (track != NULL)
        track->idle_since = 0;
}

struct idle_time history_get_idle_time(const struct history *h, const char *uuid, msec wall)
{
    const struct track *track = find_track(&h->vms, uuid);
    if (track == NULL || track->idle_since == 0)
        return (struct idle_time){0};
    /* Nothing is known about the time since the last measurement. */
    msec length = MIN(track->heard, wall) - track->idle_since;
    return (struct idle_time){MAX(length, (msec)0), track->is_idle_exact};
}

void history_merge_idle_time(struct history *h, const char *uuid, struct idle_time reported,
                             msec wall)
{
    struct track *track = find_track(&h->vms, uuid);
    msec since = MAX(wall - reported.length, (msec)1);
    if (track == NULL)
        return;
    /* The host has seen every measurement, but the leader may have watched the VM for longer. */
    if (reported.is_exact || since < track->idle_since) {
        track->idle_since = since;
        track->is_idle_exact = reported.is_exact;
    }
}

msec history_get_idle_since(const struct history *h, const char *uuid)
{
    const struct track *track = find_track(&h->vms, uuid);
    if (track == NULL || track->idle_since == 0)
        return QUANTITY_UNKNOWN;
    if (!track->is_idle_exact && track->heard - track->idle_since < h->vms.size * HISTORY_EVERY)
        return QUANTITY_UNKNOWN;
    return track->idle_since;
}

size_t history_read_host(struct history *h, const char *host, const char *name, msec wall,
                         int32_t ret[HISTORY_OF_HOST])
{
    struct table *t = &h->hosts;
    struct track *track = find_track(t, host);
    if (track == NULL)
        return 0;
    for (size_t k = 0; k < t->n_series; k++)
        if (strcmp(t->names[k], name) == 0)
            return series_values(&track->series[k], t->size, reach_minute(h, wall), ret);
    return 0;
}

static void copy_track(struct table *to, const struct table *from, const char *key)
{
    const struct track *source = find_track(from, key);
    if (source == NULL)
        return;
    struct track *copy = track_get(to, key, 0);
    copy->heard = source->heard;
    copy->idle_since = source->idle_since;
    copy->is_idle_exact = source->is_idle_exact;
    memcpy(copy->ring, source->ring, to->n_series * (size_t)to->size * sizeof *copy->ring);
    for (size_t i = 0; i < to->n_series; i++) {
        copy->series[i] = source->series[i];
        copy->series[i].means = copy->ring + i * (size_t)to->size;
    }
}

void history_copy_host(struct history *to, const struct history *from, const char *name)
{
    copy_track(&to->hosts, &from->hosts, name);
}

void history_copy_vm(struct history *to, const struct history *from, const char *uuid)
{
    copy_track(&to->vms, &from->vms, uuid);
}

/* ---- telling */

static void table_forget(struct table *t, msec wall)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->n; i++) {
        if (t->tracks[i].heard < wall - t->size * HISTORY_EVERY)
            track_done(&t->tracks[i]);
        else
            t->tracks[kept++] = t->tracks[i];
    }
    t->n = kept;
}

void history_expire(struct history *h, msec wall)
{
    table_forget(&h->hosts, wall);
    table_forget(&h->vms, wall);
}

static json_t *table_json(struct table *t, int64_t until)
{
    json_t *all = json_object();
    for (size_t i = 0; i < t->n; i++) {
        json_t *one = json_object();
        for (size_t k = 0; k < t->n_series; k++) {
            json_t *list = series_json(&t->tracks[i].series[k], t->size, until);
            if (json_array_size(list) > 0)
                json_object_set(one, t->names[k], list);
            json_decref(list);
        }
        if (json_object_size(one) > 0)
            json_object_set(all, t->tracks[i].key, one);
        json_decref(one);
    }
    return all;
}

json_t *history_json(struct history *h, msec wall)
{
    int64_t until = reach_minute(h, wall);
    history_expire(h, wall);
    return json_pack("{s:i, s:s, s:o, s:o}", "every_s", HISTORY_EVERY / 1000, "until",
                     TIME_TEXT(until * HISTORY_EVERY), "hosts", table_json(&h->hosts, until), "vms",
                     table_json(&h->vms, until));
}

/* ---- the same as text */

static void write_json(const json_t *value, struct buf *out)
{
    struct err ignored; /* the history has no number that is out of range */
    canon_append(value != NULL ? value : json_null(), out, &ignored);
}

/* Writes backwards from `end`, and returns the beginning. */
static char *format_mean(int32_t mean, char *end)
{
    if (mean == UNKNOWN)
        return memcpy(end - 4, (const char[]){'n', 'u', 'l', 'l'}, 4);
    int32_t rest = abs(mean);
    char *at = end;
    for (int place = 0; place < 3; place++, rest /= 10)
        if (rest % 10 != 0 || at != end)
            *--at = (char)('0' + rest % 10);
    if (at != end)
        *--at = '.';
    do
        *--at = (char)('0' + rest % 10);
    while ((rest /= 10) > 0);
    if (mean < 0)
        *--at = '-';
    return at;
}

static void write_means(const int32_t *means, size_t n, struct buf *out)
{
    char text[HISTORY_OF_HOST * sizeof ",-2147483.647"], *end = text + sizeof text, *at = end;
    *--at = ']';
    for (size_t i = n; i-- > 0;) {
        at = format_mean(means[i], at);
        *--at = i > 0 ? ',' : '[';
    }
    buf_add(out, at, (size_t)(end - at));
}

/* order lists the series by their names. Returns false if the track has no values. */
static bool write_track(const struct table *t, struct track *track, const size_t *order,
                        int64_t until, bool is_first, struct buf *out)
{
    bool any = false;
    for (size_t k = 0; k < t->n_series; k++) {
        int32_t means[HISTORY_OF_HOST];
        size_t n = series_values(&track->series[order[k]], t->size, until, means);
        if (n == 0)
            continue;
        if (!any) {
            _cleanup_json_ json_t *key = json_string(track->key);
            buf_adds(out, is_first ? "" : ",");
            write_json(key, out);
        }
        buf_adds(out, any ? ",\"" : ":{\"");
        buf_adds(out, t->names[order[k]]);
        buf_adds(out, "\":");
        write_means(means, n, out);
        any = true;
    }
    buf_adds(out, any ? "}" : "");
    return any;
}

static void write_table(struct table *t, int64_t until, struct buf *out)
{
    size_t order[ARRAY_SIZE(host_names)] = {0};
    for (size_t k = 0; k < t->n_series; k++) {
        size_t rank = 0;
        for (size_t i = 0; i < t->n_series; i++)
            rank += strcmp(t->names[i], t->names[k]) < 0;
        order[rank] = k;
    }
    bool any = false;
    buf_adds(out, "{");
    for (size_t i = 0; i < t->n; i++)
        any = write_track(t, &t->tracks[i], order, until, !any, out) || any;
    buf_adds(out, "}");
}

void history_write(struct history *h, msec wall, const json_t *day, const json_t *week,
                   struct buf *out)
{
    int64_t until = reach_minute(h, wall);
    history_expire(h, wall);
    buf_adds(out, "{");
    if (day != NULL) {
        buf_adds(out, "\"day\":");
        write_json(day, out);
        buf_adds(out, ",");
    }
    buf_addf(out, "\"every_s\":%d,\"hosts\":", HISTORY_EVERY / 1000);
    write_table(&h->hosts, until, out);
    buf_addf(out, ",\"until\":\"%s\",\"vms\":", TIME_TEXT(until * HISTORY_EVERY));
    write_table(&h->vms, until, out);
    if (week != NULL) {
        buf_adds(out, ",\"week\":");
        write_json(week, out);
    }
    buf_adds(out, "}");
}
