#include "planner/core/plan/decision.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

static const struct {
    const char *name;
    bool may_come_from_trigger;
} codes[] = {[DECISION_UNKNOWN] = {"UNKNOWN", false},

#define X(code, may_be_returned) [DECISION_##code] = {#code, may_be_returned},
             DECISION_CODES(X)
#undef X
};

const char *decision_code_to_string(enum decision_code code)
{
    return codes[code].name;
}

enum decision_code decision_parse_code(const char *text)
{
    for (size_t i = 0; i < ARRAY_SIZE(codes); i++)
        if (text_is(text, codes[i].name))
            return (enum decision_code)i;
    return DECISION_UNKNOWN;
}

bool decision_may_come_from_trigger(enum decision_code code)
{
    return codes[code].may_come_from_trigger;
}

const char *decision_find_purpose(const json_t *manifest)
{
    const json_t *hooks = json_at(manifest, "hooks");
    if (json_path_equals(manifest, "class", "thermal"))
        return PURPOSE_HEAT;
    if (json_path_equals(manifest, "goal", "consolidate"))
        return PURPOSE_POWER;
    /* Such a policy enforces its own rules, on the hosts that violate them. */
    if (json_list_contains(hooks, "rules") && json_list_contains(hooks, "sources"))
        return NULL;
    if (json_path_equals(manifest, "goal", "enforce"))
        return PURPOSE_RULES;
    return NULL;
}
