/* Gives the tests access to the actions of an executor, sorted by plan and action. */
#ifndef SKEIN_TESTS_EXECUTION_INSPECT_H
#define SKEIN_TESTS_EXECUTION_INSPECT_H

#include "tests/lib/test.h"

#include "agent/core/execution/action.h"

struct exec_item {
    enum plan_action_type type;
    const char *plan, *action, *vm, *uuid, *from, *to; /* borrowed until the next change */
    enum exec_state state;
    bool active; /* not terminal */
    bool reported;
    enum err_code code;
    const char *message, *evidence; /* "" when there is none */
    uint64_t started_at_ms, ended_at_ms;
    struct hv_progress progress; /* the last seen */
};

static inline size_t exec_count(const struct exec *e)
{
    return e->n;
}

static inline void exec_item(const struct exec *e, size_t i, struct exec_item *ret)
{
    assert_true(i < e->n);
    const struct action *a = e->actions[i];
    const Skein__JournalRecord *r = a->record;
    const char *code = or_empty(r->code);
    *ret = (struct exec_item){.type = a->type,
                              .plan = r->plan,
                              .action = r->action,
                              .vm = r->vm,
                              .uuid = r->uuid,
                              .from = r->from,
                              .to = r->to,
                              .state = a->state,
                              .active = !action_is_terminal(a),
                              .reported = r->reported,
                              .code = code[0] != '\0' ? err_from_name(code) : ERR_OK,
                              .message = or_empty(r->message),
                              .evidence = or_empty(r->evidence),
                              .started_at_ms = r->started_at_ms,
                              .ended_at_ms = r->ended_at_ms,
                              .progress = a->progress};
}

#endif
