#include "agent/ctl/show/vm_outcomes.h"

#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* If a VM has several actions, the outcome that comes last in this list counts. */
enum outcome {
    OUTCOME_LEFT_BEHIND,
    OUTCOME_SKIPPED, /* the VM had already left, or was no longer running */
    OUTCOME_IN_PROGRESS,
    OUTCOME_UNKNOWN,
    OUTCOME_STOPPED,
    OUTCOME_MOVED,
};

static bool stops_vm(const json_t *action)
{
    return json_path_equals(action, "type", "shutdown") ||
           json_path_equals(action, "type", "suspend");
}

static enum outcome get_outcome(const json_t *action)
{
    const char *state = text_of(action, "state");
    if (strcmp(state, "SUCCEEDED") == 0)
        return stops_vm(action) ? OUTCOME_STOPPED : OUTCOME_MOVED;
    if (strcmp(state, "SKIPPED") == 0)
        return OUTCOME_SKIPPED;
    if (strcmp(state, "PERMITTED") == 0 || strcmp(state, "RUNNING") == 0)
        return OUTCOME_IN_PROGRESS;
    if (strcmp(state, "UNKNOWN") == 0 || strcmp(state, "NEEDS_OPERATOR") == 0)
        return OUTCOME_UNKNOWN;
    return OUTCOME_LEFT_BEHIND;
}

char *vm_outcomes_describe(const json_t *actions)
{
    static const struct {
        enum outcome outcome;
        const char *label;
    } others[] = {{OUTCOME_STOPPED, "stopped"},
                  {OUTCOME_SKIPPED, "skipped"},
                  {OUTCOME_IN_PROGRESS, "in progress"},
                  {OUTCOME_LEFT_BEHIND, "left behind"},
                  {OUTCOME_UNKNOWN, "unknown"}};

    _cleanup_json_ json_t *by_vm = json_object();
    JSON_EACH (action, actions) {
        if (!text_is_move(action) && !stops_vm(action))
            continue;
        const char *vm = text_or(action, "uuid", text_of(action, "vm"));
        json_int_t earlier = json_integer_value(json_object_get(by_vm, vm));
        json_put_integer(by_vm, vm, MAX(earlier, (json_int_t)get_outcome(action)));
    }
    if (json_object_size(by_vm) == 0)
        return NULL;

    size_t counts[OUTCOME_MOVED + 1] = {0};
    JSON_EACH_MEMBER (vm, outcome, by_vm)
        counts[json_integer_value(outcome)]++;
    struct buf text = {0};
    buf_addf(&text, "%zu of %zu moved", counts[OUTCOME_MOVED], json_object_size(by_vm));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        if (counts[others[i].outcome] > 0)
            buf_addf(&text, ", %zu %s", counts[others[i].outcome], others[i].label);
    return buf_take(&text);
}
