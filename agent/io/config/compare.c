#include "agent/io/config/compare.h"

#include "proto/json_write.h"

/* Enough for the repeated diffs of a deployment that changes the secret. */
#define GUESSES_MAX 10
#define GUESSES_PERIOD_MS 600000

static json_t *index_cluster_settings(const struct effective *e)
{
    json_t *index = json_object();
    JSON_EACH (setting, effective_shown(e))
        if (json_path_equals(setting, "source", "cluster"))
            json_object_set(index, text_of(setting, "key"), setting);
    return index;
}

static void compare_secret(const struct setting_comparison *c, const char *key, const json_t *value,
                           json_t *result)
{
    struct secret_guesses *guesses = c->guesses;
    json_object_set_new(result, "changed", json_null());
    if (guesses == NULL) {
        json_put_string(result, "reason", "this requires the admin role");
        return;
    }
    if (guesses->counts == NULL || c->now - guesses->since >= GUESSES_PERIOD_MS) {
        json_decref(guesses->counts);
        *guesses = (struct secret_guesses){json_object(), c->now};
    }
    if (json_integer_value(json_object_get(guesses->counts, key)) >= GUESSES_MAX) {
        json_put_string(result, "reason", "it differed in too many comparisons; wait ten minutes");
        return;
    }
    bool differs = !json_equal(value, json_object_get(c->stored, key));
    if (differs)
        json_count_up(guesses->counts, key);
    json_put_flag(result, "changed", differs);
}

json_t *settings_compare(const struct setting_comparison *c, const json_t *changes)
{
    _cleanup_json_ json_t *before = index_cluster_settings(c->before),
                          *after = index_cluster_settings(c->after);
    json_t *results = json_object();
    JSON_EACH_MEMBER (key, value, changes) {
        const char *was = text_at(json_object_get(before, key), "value");
        const char *is = text_at(json_object_get(after, key), "value");
        bool differs =
            json_is_null(value) ? json_object_get(c->stored, key) != NULL : !text_is(was, is);
        json_t *result = json_pack("{s:s?, s:b}", "value", is, "changed", differs);
        if (!differs && strstr(or_empty(is), "(hidden)") != NULL)
            compare_secret(c, key, value, result);
        json_object_set_new(results, key, result);
    }
    return results;
}

const char *settings_find_invalid_key(const struct config *file, const json_t *changes,
                                      const struct err *problem)
{
    const char *named = NULL;
    JSON_EACH_MEMBER (key, value, changes) {
        _cleanup_json_ json_t *alone = json_pack("{s:O}", key, value);
        struct err err;
        if (effective_check(file, alone, &err) < 0 && strcmp(err.msg, problem->msg) == 0)
            return key;
        if (strstr(problem->msg, key) != NULL && strlen(key) > strlen(or_empty(named)))
            named = key;
    }
    return named;
}
