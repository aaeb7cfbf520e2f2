#include "planner/core/model/policy_traits.h"

#include "planner/core/model/policy_text.h"
#include "proto/canon.h"

static bool mentions(const char *source, size_t len, const char *word)
{
    return memmem(source, len, word, strlen(word)) != NULL;
}

static bool follows_objective(const char *source, const char *at)
{
    static const char prefix[] = "objective.";
    size_t len = strlen(prefix);
    return (size_t)(at - source) >= len && memcmp(at - len, prefix, len) == 0;
}

/* Returns true if the word may name a field of the policy: .word, :word, "word" or word =. */
static bool mentions_field(const char *source, size_t len, const char *word)
{
    const char *end = source + len;
    size_t word_len = strlen(word);
    for (const char *at = source; (at = memmem(at, (size_t)(end - at), word, word_len)) != NULL;
         at += word_len) {
        if (follows_objective(source, at))
            continue;
        const char *next = at + word_len;
        while (next < end && strchr(" \t\r\n", *next) != NULL)
            next++;
        if ((at > source && strchr(".:\"'[", at[-1]) != NULL) ||
            (next < end && strchr("=(", *next) != NULL))
            return true;
    }
    return false;
}

static void add_hook(struct policy_traits *traits, const char *hook)
{
    static const char *const shared[] = {"allow", "prefer", "limits", NULL};
    if (text_is(hook, "trigger"))
        traits->has_trigger = true;
    else if (text_is(hook, "plan"))
        traits->has_plan = true;
    else if (texts_contain(shared, hook))
        traits->has_shared_hooks = true;
}

struct policy_traits policy_traits_from_hooks(char *const *hooks, size_t n_hooks, bool guards)
{
    struct policy_traits traits = {.guards = guards};
    for (size_t i = 0; i < n_hooks; i++)
        add_hook(&traits, hooks[i]);
    return traits;
}

struct policy_traits policy_traits_from_source(const char *source, size_t len)
{
    static const char *const hooks[] = {"trigger", "allow", "prefer"};
    struct policy_traits traits = {.guards = mentions(source, len, "guards")};
    if (!policy_text_has_api_2(source, len)) {
        traits.has_trigger = true;
        return traits;
    }
    for (size_t i = 0; i < ARRAY_SIZE(hooks); i++)
        if (mentions(source, len, hooks[i]))
            add_hook(&traits, hooks[i]);
    /* These words are common elsewhere, and a drain policy may wait long for its first run. */
    traits.has_plan = mentions_field(source, len, "plan");
    traits.has_shared_hooks |= mentions_field(source, len, "limits");
    return traits;
}

struct policy_traits policy_traits_from_json(const json_t *item)
{
    const json_t *hooks = json_object_get(item, "hooks");
    const char *source = text_of(item, "source");
    if (json_array_size(hooks) == 0)
        return policy_traits_from_source(source, strlen(source));
    struct policy_traits traits = {.guards = json_path_is_true(item, "guards")};
    JSON_EACH (hook, hooks)
        add_hook(&traits, or_empty(json_string_value(hook)));
    return traits;
}
