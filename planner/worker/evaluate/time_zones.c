/* time_zones.c - refuses a misspelt time zone when a policy is checked or activated. Otherwise, the
 * policy would fail only when a hook reaches the call that uses the zone. */
#include <stdio.h>

#include "planner/worker/api/zone.h"
#include "planner/worker/evaluate/effects.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

#define ADVICE "is not known; use a name such as Europe/Berlin, UTC or +02:00"

static bool is_known(const char *zone)
{
    return zone_offset(zone, 0, &(int64_t){0});
}

static bool has_area(const char *text)
{
    static const char *const areas[] = {"Africa/",    "America/", "Asia/",   "Atlantic/",
                                        "Australia/", "Europe/",  "Indian/", "Pacific/"};
    for (size_t i = 0; i < ARRAY_SIZE(areas); i++)
        if (starts_with(text, areas[i]))
            return true;
    return false;
}

struct scan {
    bool takes_zones; /* the policy calls a method that takes a zone */
    json_t *params;   /* {name: true} of the parameters that such a call gets directly */
    struct err failure;
};

/* Returns the first token of the second argument. `t` is the call's opening parenthesis. */
static const struct token *find_second_argument(const struct token *t)
{
    int depth = 1;
    for (t++; t->kind != TOKEN_END && depth > 0; t++) {
        if (depth == 1 && token_is(t, ","))
            return t + 1;
        depth += token_is(t, "(") + token_is(t, "{") - token_is(t, ")") - token_is(t, "}");
    }
    return NULL;
}

static void check_call(void *ctx, const char *file, const struct token *t)
{
    static const char *const methods[] = {"date", "during", "next_window", NULL};
    struct scan *s = ctx;
    if (!token_is(t - 1, ":") || !token_among(t, methods) || !token_is(t + 1, "("))
        return;
    s->takes_zones = true;
    const struct token *zone = token_is(t, "date") ? t + 2 : find_second_argument(t + 1);
    if (zone == NULL || zone->kind == TOKEN_END)
        return;
    if (token_is(zone + 2, "params") && zone[4].kind == TOKEN_NAME)
        json_object_setn_new(s->params, zone[4].at, (size_t)zone[4].len, json_true());
    if (zone->kind != TOKEN_TEXT || token_is(zone + 1, ".."))
        return;
    _cleanup_(freep) char *name = xasprintf("%.*s", zone->len, zone->at);
    if (!is_known(name) && s->failure.code == ERR_OK)
        err_set(&s->failure, ERR_POLICY, "%s:%d: the time zone '%.64s' " ADVICE, file, zone->line,
                name);
}

/* A parameter often reaches its call through a variable, so its default and its name count too. */
static bool is_zone_parameter(const struct scan *s, const char *name, const char *preset)
{
    static const char *const names[] = {"tz", "timezone", "time_zone", NULL};
    if (json_object_get(s->params, name) != NULL || texts_contain(names, name))
        return true;
    if (text_is(preset, "UTC") || has_area(preset))
        return true;
    return strchr(preset, ':') != NULL && is_known(preset); /* an offset */
}

int effects_check_time_zones(const struct policy *p, const json_t *manifest, struct err *err)
{
    _cleanup_json_ json_t *params = json_object();
    struct scan s = {.params = params};
    effects_visit_tokens(p, check_call, &s);
    if (s.failure.code != ERR_OK)
        return err_set(err, ERR_POLICY, "%s", s.failure.msg);
    if (!s.takes_zones)
        return 0;
    JSON_EACH_MEMBER (name, declared, json_at(manifest, "parameters")) {
        const char *value = json_string_by_key(json_at(manifest, "params"), name);
        if (!is_nonempty(value) || !is_zone_parameter(&s, name, text_of(declared, "default")))
            continue;
        if (!is_known(value))
            return err_set(err, ERR_POLICY, "%s: parameter '%s': the time zone '%.64s' " ADVICE,
                           p->file, name, value);
    }
    return 0;
}
