/* arbiter_fixture.h - approved plans of any kind. */
#ifndef SKEIN_TESTS_UNIT_AGENT_CORE_ARBITER_ARBITER_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_CORE_ARBITER_ARBITER_FIXTURE_H

#include "tests/unit/agent/core/leader/leader_fixture.h"

#include "agent/core/arbiter/claims.h"
#include "agent/core/leader/leader_priv.h"

static inline char *body_of_kind(const char *policy, enum work_kind kind, const char *snapshot,
                                 const struct test_move *moves, size_t n, size_t *ret_len)
{
    static uint64_t seed;
    struct err err;
    char *text = test_body(policy, work_get(kind)->class, ++seed, snapshot, moves, n, ret_len);
    _cleanup_json_ json_t *body = json_loadb(text, *ret_len, 0, NULL);
    free(text);
    json_object_set_new(body, "emergency", json_boolean(kind == WORK_EMERGENCY));
    json_object_set_new(body, "urgent", json_boolean(kind == WORK_RELIEF));
    assert_ok(canon_dump(body, &text, ret_len, &err), &err);
    return text;
}

/* Returns the voters' answer to an entry. */
static inline enum err_code apply_entry(struct world *w, Skein__Entry *entry)
{
    commit(w, entry);
    catch_up(w, w->leader);
    return state_last(leaders_state(w))->err.code;
}

static inline struct plan *add_approved_plan(struct world *w, const char *policy,
                                             enum work_kind kind, const struct test_move *moves,
                                             size_t n)
{
    size_t len;
    _cleanup_(freep) char *body = body_of_kind(policy, kind, NULL, moves, n, &len);
    assert_int_equal(apply_entry(w, test_put(wall(w), body, len, NULL, NULL)), ERR_OK);
    approve(w);
    assert_int_equal(newest(w)->state, S(APPROVED));
    return newest(w);
}

static inline void start_plan(struct world *w, const struct plan *p)
{
    assert_int_equal(apply_entry(w, test_change(wall(w), p->body->id, S(ONGOING))), ERR_OK);
}

static inline void command_plan(struct world *w, const char *verb, const struct plan *p)
{
    say(w, "olga", TRUST_OPERATOR, test_vote(verb, p->body->digest));
    assert_int_equal(state_last(leaders_state(w))->err.code, ERR_OK);
}

#define RUN_UNTIL(w, limit, condition)                                                             \
    for (msec end_ = (w)->now + (limit); (w)->now < end_ && !(condition);)                         \
    world_tick(w)

#endif
