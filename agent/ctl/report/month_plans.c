#include "agent/ctl/report/month_plans.h"

#include <stdlib.h>
#include <string.h>

#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/base/sorted.h"
#include "proto/canon.h"
#include "proto/json_write.h"

/* ---- counting ---- */

struct figures {
    int64_t *items;
    size_t n, cap;
};

static void add(struct figures *f, int64_t value)
{
    if (value == QUANTITY_UNKNOWN)
        return;
    ARRAY_APPEND(f->items, f->n, f->cap, value);
}

static json_t *median(struct figures *f)
{
    if (f->n == 0)
        return json_null();
    qsort(f->items, f->n, sizeof *f->items, compare_int64);
    return json_integer(f->items[(f->n - 1) / 2]);
}

static json_t *spread(struct figures *f)
{
    json_t *middle = median(f); /* sorts */
    return json_pack("{s:o, s:o}", "median", middle, "longest",
                     f->n > 0 ? json_integer(f->items[f->n - 1]) : json_null());
}

struct totals {
    json_t *states, *classes, *outcomes, *failures; /* owned by the answer */
    struct figures durations, downtimes, errors;
    int64_t mib, saved_mib, moves, ended, succeeded, stopped, started;
};

/* Returns true if the action has ended, including one that the leader cancelled as invalid. */
static bool has_ended(const json_t *move)
{
    return json_path_equals(move, "state", "SUCCEEDED") ||
           json_path_equals(move, "state", "FAILED") ||
           json_path_equals(move, "state", "NEEDS_OPERATOR") ||
           text_at(move, "failure.kind") != NULL;
}

static void add_error(struct figures *errors, int64_t measured, int64_t predicted)
{
    if (measured > 0 && predicted > 0)
        add(errors, sat_mul(llabs(measured - predicted), 100) / measured);
}

static void add_move(struct totals *m, const json_t *move)
{
    const char *state = text_or(move, "state", "?");
    int64_t ms = number_at(move, "duration_ms"),
            predicted = number_at(move, "predicted.duration_ms");
    bool succeeded = json_path_equals(move, "state", "SUCCEEDED");
    if (text_at(move, "failure.kind") != NULL)
        json_count_up(m->failures, text_at(move, "failure.kind"));
    if (number_at(move, "transferred_mib") != QUANTITY_UNKNOWN)
        m->mib = sat_add(m->mib, number_at(move, "transferred_mib"));
    if (number_at(move, "saved_mib") != QUANTITY_UNKNOWN)
        m->saved_mib = sat_add(m->saved_mib, number_at(move, "saved_mib"));
    if (succeeded) {
        m->stopped += json_path_equals(move, "type", "shutdown");
        m->stopped += json_path_equals(move, "type", "suspend");
        m->started += json_path_equals(move, "type", "start");
    }
    if (!text_is_move(move)) /* a boot or a shutdown would also distort the durations */
        return;
    m->moves++;
    m->ended += has_ended(move);
    m->succeeded += succeeded;
    json_count_up(m->outcomes, state);
    if (!succeeded)
        return;
    add(&m->durations, ms);
    add(&m->downtimes, number_at(move, "downtime_ms"));
    add_error(&m->errors, ms, predicted);
}

/* ---- lists ---- */

static int by_key(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(text_of(a, key), text_of(b, key));
}

static msec began(const json_t *action)
{
    return time_at(action, text_at(action, "started_at") != NULL ? "started_at" : "made_at");
}

static int oldest_first(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    int order = (began(x) > began(y)) - (began(x) < began(y));
    order = order != 0 ? order : by_key(x, y, "plan");
    return order != 0 ? order : by_key(x, y, "action");
}

static int most_first(const void *a, const void *b)
{
    const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
    int64_t m = number_at(x, "moves"), n = number_at(y, "moves");
    int order = (m < n) - (m > n);
    order = order != 0 ? order : by_key(x, y, "kind");
    order = order != 0 ? order : by_key(x, y, "class");
    return order != 0 ? order : by_key(x, y, "policy");
}

static json_t *actions_of(const json_t *reports)
{
    json_t *list = json_array();
    JSON_EACH (report, reports) {
        _cleanup_json_ json_t *of =
            json_pack("{s:s?, s:s?, s:s?, s:s?}", "plan", text_at(report, "id"), "class",
                      text_at(report, "class"), "policy", text_at(report, "policy"), "made_at",
                      text_at(report, "made_at"));
        JSON_EACH (move, json_object_get(report, "moves")) {
            json_t *action = json_copy(of);
            json_object_update_missing(action, move);
            json_object_del(action, "virsh");
            /* The plan has ended, for example as REJECTED, without starting this action. */
            if (json_path_equals(action, "state", "PENDING") &&
                plan_has_ended(text_of(report, "state")))
                json_object_set(action, "state", json_object_get(report, "state"));
            json_array_append_new(list, action);
        }
    }
    table_sort_rows(list, oldest_first);
    return list;
}

/* The entry that is like this one (taken) under both keys; it is added where there is none. */
static json_t *entry_like(json_t *list, json_t *like, const char *key, const char *other)
{
    _cleanup_json_ json_t *owned = like;
    JSON_EACH (entry, list)
        if (by_key(entry, like, key) == 0 && by_key(entry, like, other) == 0)
            return entry;
    json_array_append(list, owned);
    return like;
}

static json_t *reasons_of(const json_t *actions)
{
    json_t *list = json_array();
    JSON_EACH (a, actions) {
        if (!text_is_move(a) || !has_ended(a))
            continue;
        json_t *like = json_pack("{s:s, s:s?, s:i}", "class", text_or(a, "class", "?"), "policy",
                                 text_at(a, "policy"), "succeeded", 0);
        json_t *reason = entry_like(list, like, "class", "policy");
        json_count_up(reason, "moves");
        if (json_path_equals(a, "state", "SUCCEEDED"))
            json_count_up(reason, "succeeded");
    }
    table_sort_rows(list, most_first);
    return list;
}

static json_t *causes_of(const json_t *actions)
{
    json_t *list = json_array();
    JSON_EACH (a, actions) {
        if (text_at(a, "failure.kind") == NULL)
            continue;
        json_t *cause = entry_like(list, json_copy(json_object_get(a, "failure")), "kind", "cause");
        json_count_up(cause, "moves");
        json_object_set(cause, "last", a);
    }
    table_sort_rows(list, most_first);
    return list;
}

/* Of the moves that succeeded, and of which both figures are known. */
static json_t *prediction_of(const json_t *actions, const char *key)
{
    struct figures predicted = {0}, measured = {0}, errors = {0};
    JSON_EACH (a, actions) {
        int64_t is = number_at(a, key), said = number_at(json_object_get(a, "predicted"), key);
        if (!text_is_move(a) || !json_path_equals(a, "state", "SUCCEEDED") || is < 0 || said <= 0)
            continue;
        add(&predicted, said);
        add(&measured, is);
        add_error(&errors, is, said);
    }
    json_t *o =
        json_pack("{s:I, s:o, s:o, s:o}", "moves", (json_int_t)measured.n, "predicted",
                  median(&predicted), "measured", median(&measured), "error_pct", median(&errors));
    free(predicted.items);
    free(measured.items);
    free(errors.items);
    return o;
}

/* Adds the actions and their statistics to the report. Takes ownership of `actions`. */
static void add_lists(json_t *o, json_t *actions)
{
    static const char *const keys[] = {"duration_ms", "downtime_ms", "transferred_mib"};
    json_t *predictions = json_object();
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        json_object_set_new(predictions, keys[i], prediction_of(actions, keys[i]));
    json_object_set_new(o, "predictions", predictions);
    json_object_set_new(o, "reasons", reasons_of(actions));
    json_object_set_new(o, "causes", causes_of(actions));
    json_object_set_new(o, "actions", actions);
}

json_t *month_plans(const char *month, const json_t *reports)
{
    struct totals m = {.states = json_object(),
                       .classes = json_object(),
                       .outcomes = json_object(),
                       .failures = json_object()};
    JSON_EACH (report, reports) {
        json_count_up(m.states, text_or(report, "state", "?"));
        json_count_up(m.classes, text_or(report, "class", "?"));
    }
    json_t *actions = actions_of(reports);
    JSON_EACH (action, actions)
        add_move(&m, action);
    json_t *o = json_pack(
        "{s:s, s:I, s:o, s:o, s:I, s:o, s:o, s:I, s:o, s:o, s:o, s:o}", "month", month, "plans",
        (json_int_t)json_array_size(reports), "states", m.states, "classes", m.classes, "moves",
        (json_int_t)m.moves, "outcomes", m.outcomes, "failures", m.failures, "transferred_mib",
        (json_int_t)m.mib, "duration_ms", spread(&m.durations), "downtime_ms", spread(&m.downtimes),
        "prediction_error_pct", median(&m.errors), "success_pct",
        m.ended > 0 ? json_integer((json_int_t)(m.succeeded * 100 / m.ended)) : json_null());
    if (m.saved_mib > 0)
        json_put_integer(o, "saved_mib", m.saved_mib);
    json_put_integer(o, "stopped", m.stopped);
    json_put_integer(o, "started", m.started);
    free(m.durations.items);
    free(m.downtimes.items);
    free(m.errors.items);
    add_lists(o, actions);
    return o;
}
