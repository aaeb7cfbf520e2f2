#include "agent/ctl/show/text.h"

#include <math.h>
#include <string.h>

#include "proto/canon.h"

/* ---- reaching in ---- */

bool plan_has_ended(const char *state)
{
    static const char *const ended[] = {"SUCCEEDED",   "PARTIAL",    "FAILED",  "CANCELLED",
                                        "ROLLED_BACK", "SUPERSEDED", "EXPIRED", "REJECTED"};
    return texts_contain_n(ended, ARRAY_SIZE(ended), state);
}

bool text_is_move(const json_t *action)
{
    return strcmp(text_or(action, "type", "migrate"), "migrate") == 0;
}

json_t *plan_list_actions(const json_t *body)
{
    json_t *actions = json_array();
    JSON_EACH (step, json_at(body, "steps"))
        json_array_extend(actions, json_at(step, "actions"));
    return actions;
}

const char *text_to(const json_t *action, const char *fallback)
{
    static const char *const in_place[][2] = {{"shutdown", "(shutdown)"},
                                              {"suspend", "(suspend)"},
                                              {"standby", "(standby)"},
                                              {"wake", "(wake)"}};

    const char *type = text_or(action, "type", "");
    for (size_t i = 0; i < ARRAY_SIZE(in_place); i++)
        if (strcmp(type, in_place[i][0]) == 0)
            return in_place[i][1];
    if (strcmp(type, "copy-storage") == 0) /* a plan's action, or a report's */
        return text_or(action, "parameters.pool", text_or(action, "pool", fallback));
    return text_or(action, "to", fallback);
}

char *text_to_cell(const json_t *action)
{
    return xstrdup(text_to(action, "?"));
}

char *text_route(const char *from, const char *to)
{
    return strcmp(from, to) == 0 ? xasprintf("on %s", to) : xasprintf("%s -> %s", from, to);
}

char *text_action(const json_t *action, int width)
{
    if (json_path_equals(action, "type", "standby") || json_path_equals(action, "type", "wake"))
        return xasprintf("%s %s", text_or(action, "type", "?"), text_or(action, "host", "?"));
    _cleanup_(freep) char *route = text_route(text_or(action, "from", "?"), text_to(action, "?"));
    return xasprintf("%-*s  %s", width, text_or(action, "vm", "?"), route);
}

char *text_state_of(const json_t *plan)
{
    const char *state = text_or(plan, "state", "?"), *reason = text_or(plan, "state_reason", "");
    if (reason[0] == '\0' || strncmp(reason, state, strlen(state)) == 0)
        return xstrdup(reason[0] != '\0' ? reason : state);
    return xasprintf("%s: %s", state, reason);
}

const char *text_verdict(const json_t *vote)
{
    static const char *const deeds[][2] = {{"approve", "approved"}, {"reject", "rejected"},
                                           {"cancel", "cancelled"}, {"pause", "paused"},
                                           {"resume", "resumed"},   {"order", "standing order"},
                                           {"migrate", "requested"}};

    const char *verdict = text_or(vote, "verdict", "?");
    for (size_t i = 0; i < ARRAY_SIZE(deeds); i++)
        if (strcmp(deeds[i][0], verdict) == 0)
            return deeds[i][1];
    return verdict;
}

int64_t sum_at(const json_t *list, const char *path)
{
    int64_t sum = 0;
    JSON_EACH (item, list)
        sum = sat_add(sum, MAX(number_at(item, path), 0));
    return sum;
}

/* ---- safe to print ---- */

void text_print_line(FILE *to, const char *fmt, ...)
{
    _cleanup_(freep) char *line = NULL;
    va_list args;
    va_start(args, fmt);
    int len = vasprintf(&line, fmt, args);
    va_end(args);
    REQUIRE(len >= 0);
    _cleanup_(freep) char *escaped = text_escape(line);
    fprintf(to, "%s\n", escaped);
    fflush(to);
}

static json_t *tidy_object(const json_t *doc)
{
    json_t *copy = json_object();
    JSON_EACH_MEMBER (key, value, doc) {
        _cleanup_(freep) char *name = text_escape(key);
        json_object_set_new(copy, name, text_sanitize_json_copy(value));
    }
    return copy;
}

static json_t *tidy_string(const json_t *doc)
{
    size_t len = json_string_length(doc);
    _cleanup_(freep) char *text = xmemdup(json_string_value(doc), len + 1);
    for (size_t i = 0; i < len; i++)
        if (text[i] == '\0')
            text[i] = '\x01'; /* a NUL inside ends nothing */
    _cleanup_(freep) char *escaped = text_escape(text);
    return json_string(escaped);
}

json_t *text_sanitize_json_copy(const json_t *doc)
{
    if (json_is_string(doc))
        return tidy_string(doc);
    if (json_is_object(doc))
        return tidy_object(doc);
    if (!json_is_array(doc))
        return json_deep_copy(doc);
    json_t *copy = json_array();
    JSON_EACH (item, doc)
        json_array_append_new(copy, text_sanitize_json_copy(item));
    return copy;
}

void text_tidy_json(json_t **doc)
{
    json_t *copy = text_sanitize_json_copy(*doc);
    json_decref(*doc);
    *doc = copy;
}

/* ---- lines ---- */

size_t text_width(const char *text)
{
    size_t n = 0;
    for (; text != NULL && *text != '\0'; text++)
        n += ((unsigned char)*text & 0xc0) != 0x80;
    return n;
}

char *text_join_names(const json_t *list, const char *key, size_t limit)
{
    struct buf text = {0};
    JSON_EACH_AT (i, item, list)
        if (i < limit)
            buf_addf(&text, "%s%s", i > 0 ? ", " : "",
                     key != NULL ? text_of(item, key) : or_empty(json_string_value(item)));
    if (json_array_size(list) > limit)
        buf_addf(&text, " and %zu more", json_array_size(list) - limit);
    return buf_take(&text);
}

void text_break(char *text, size_t room)
{
    char *blank = NULL, *from = text;
    for (char *at = text; *at != '\0'; at++) {
        if (*at == ' ' && at > from)
            blank = at;
        if (blank != NULL && text_width(from) - text_width(at) >= room) { /* at is beyond it */
            *blank = '\n';
            from = blank + 1;
            blank = NULL;
        }
    }
}

/* ---- quantities ---- */

static const char *unknown(char ret[TEXT_SIZE])
{
    return strcpy(ret, "-");
}

/* One decimal below 10, none above; never "2.0". */
static void scaled(double value, const char *unit, char ret[TEXT_SIZE])
{
    double rounded = round(value * 10) / 10;
    bool whole = rounded >= 10 || rounded == floor(rounded);
    snprintf(ret, TEXT_SIZE, whole ? "%.0f %s" : "%.1f %s", whole ? round(value) : rounded, unit);
}

const char *text_mib(int64_t mib, char ret[TEXT_SIZE])
{
    if (mib == QUANTITY_UNKNOWN)
        return unknown(ret);
    double v = (double)mib;
    if (v < 1024)
        scaled(v, "MiB", ret);
    else if (v < 1024 * 1024)
        scaled(v / 1024, "GiB", ret);
    else
        scaled(v / 1024 / 1024, "TiB", ret);
    return ret;
}

const char *text_ms(int64_t ms, char ret[TEXT_SIZE])
{
    if (ms == QUANTITY_UNKNOWN)
        return unknown(ret);
    double v = (double)ms;
    if (ms < 1000)
        snprintf(ret, TEXT_SIZE, "%lld ms", (long long)ms);
    else if (v < 119500)
        scaled(v / 1000, "s", ret);
    else if (v < 119.5 * 60000)
        scaled(v / 60000, "min", ret);
    else if (v < 47.5 * 3600000)
        scaled(v / 3600000, "h", ret);
    else
        scaled(v / 86400000, "days", ret);
    return ret;
}

const char *text_span(int64_t ms, int64_t deadline_s, char ret[TEXT_SPAN_SIZE])
{
    bool limited = deadline_s != QUANTITY_UNKNOWN && deadline_s > 0;
    snprintf(ret, TEXT_SPAN_SIZE, "%s%s%s%s", ms > 0 || !limited ? MS_TEXT(ms) : "",
             ms > 0 && limited ? ", " : "", limited ? "at most " : "",
             limited ? MS_TEXT(sat_mul(deadline_s, 1000)) : "");
    return ret;
}

const char *text_milli(milli value, char ret[TEXT_SIZE])
{
    if (value == QUANTITY_UNKNOWN)
        return unknown(ret);
    double tenths = round((double)value / 100) / 10;
    snprintf(ret, TEXT_SIZE, tenths == floor(tenths) ? "%.0f" : "%.1f", tenths);
    return ret;
}

const char *text_number(int64_t value, char ret[TEXT_SIZE])
{
    if (value == QUANTITY_UNKNOWN)
        return unknown(ret);
    snprintf(ret, TEXT_SIZE, "%lld", (long long)value);
    return ret;
}

const char *text_age(msec age, char ret[TEXT_SIZE])
{
    if (age == QUANTITY_UNKNOWN)
        return unknown(ret);
    if (age < 1000)
        return strcpy(ret, "0 s");
    return text_ms(age / 1000 * 1000, ret);
}

const char *text_ago(msec at, msec now, char ret[TEXT_SIZE])
{
    if (at == QUANTITY_UNKNOWN)
        return unknown(ret);
    snprintf(ret, TEXT_SIZE, "%s ago", AGE_TEXT(sat_sub(now, at)));
    return ret;
}

const char *text_state_color(const char *state)
{
    static const struct {
        const char *color, *states;
    } colors[] = {
        {"green", " up running holds SUCCEEDED ROLLED_BACK "},
        {"red", " offline crashed panicked io-error violated quarantine FAILED PARTIAL "
                "NEEDS_OPERATOR REJECTED error "},
        {"yellow", " cordoned draining maintenance paused PENDING_APPROVAL APPROVED ONGOING "
                   "CANCELLING ROLLING_BACK PERMITTED RUNNING UNKNOWN warning "},
    };

    _cleanup_(freep) char *word = xasprintf(" %s ", state);
    for (size_t i = 0; i < ARRAY_SIZE(colors); i++)
        if (strstr(colors[i].states, word) != NULL)
            return colors[i].color;
    return NULL;
}
