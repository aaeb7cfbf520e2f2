/* state_fixture.h - a replicated state with a plan, which checks its own invariants after every
 * entry. */
#ifndef SKEIN_TESTS_UNIT_AGENT_CORE_STATE_STATE_FIXTURE_H
#define SKEIN_TESTS_UNIT_AGENT_CORE_STATE_STATE_FIXTURE_H

#include "tests/lib/test.h"

#include "tests/lib/cluster_version.h"
#include "tests/lib/plans.h"

static const struct node_conf conf = {
    .cluster_uuid = "cluster", .host = "hv1", .trust = &test_trust};

struct fixture {
    const struct node_conf *conf;
    struct state *st;
    uint64_t index, term;
    msec now;
    int nonce;
    struct err err;
    struct plan *p; /* the plan of start() */
};

static inline void image_round_trips(const struct state *st, const struct node_conf *with);

static inline int apply(struct fixture *f, Skein__Entry *e)
{
    f->err = (struct err){0};
    int rc = state_apply(f->st, e, ++f->index, f->term, &f->err);
    skein_entry_free(e);
    struct plan *const *plans;
    struct err err = {0};
    size_t n = state_plans(f->st, &plans);
    for (size_t i = 0; i < n; i++)
        assert_ok(plan_invariant(plans[i], &err), &err);
    assert_int_equal(state_index(f->st), f->index);
    assert_int_equal(state_last(f->st)->kind == STATE_REFUSED, rc < 0);
    image_round_trips(f->st, f->conf);
    return rc;
}

static inline uint8_t *image_bytes(const struct state *st, size_t *ret_len)
{
    Skein__StateImage *image = state_image(st);
    uint8_t *bytes = codec_pack(&image->base, ret_len);
    skein__state_image__free_unpacked(image, NULL);
    return bytes;
}

static inline void image_round_trips(const struct state *st, const struct node_conf *with)
{
    struct err err = {0};
    size_t len, len2;
    _cleanup_(freep) uint8_t *bytes = image_bytes(st, &len);
    Skein__StateImage *image = NULL;
    assert_ok(codec_image(bytes, len, &image, &err), &err);
    _cleanup_(state_freep) struct state *other = state_new(with);
    assert_ok(state_restore(other, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    _cleanup_(freep) uint8_t *again = image_bytes(other, &len2);
    assert_int_equal(len, len2);
    assert_memory_equal(bytes, again, len);
    assert_int_equal(state_index(other), state_index(st));
    assert_int_equal(state_term(other), state_term(st));
}

static const struct test_move moves[] = {
    {0, 1, "hv1", "hv2"}, {0, 2, "hv1", "hv3"}, {1, 3, "hv2", "hv1"}};

static inline int put(struct fixture *f, const char *policy, uint64_t seed,
                      const struct test_move *m, size_t n)
{
    size_t len;
    _cleanup_(freep) char *body = test_body(policy, "safety", seed, NULL, m, n, &len);
    return apply(f, test_put(f->now, body, len, NULL, NULL));
}

static inline int said(struct fixture *f, const char *person, unsigned roles, json_t *command)
{
    return apply(f, test_said(f->now, test_envelope(person, roles, ++f->nonce, f->now + 10 * MINUTE,
                                                    command)));
}

static inline int approve(struct fixture *f)
{
    return said(f, "anna", TRUST_APPROVER, test_vote("approve", f->p->body->digest));
}

static inline int change(struct fixture *f, Skein__PlanState to)
{
    return apply(f, test_change(f->now, f->p->body->id, to));
}

static inline int permit(struct fixture *f, const char *action, uint32_t attempt)
{
    return apply(f, test_permit(f->now, f->p, action, f->term, attempt));
}

static inline int report(struct fixture *f, const char *action, Skein__ActionState state)
{
    return apply(f, test_report(f->now, f->p->body->id, action, state));
}

enum begin { BEGIN_PENDING, BEGIN_APPROVED, BEGIN_ONGOING };

static inline void put_the_plan(struct fixture *f)
{
    struct plan *const *plans;
    assert_ok(put(f, "p", 1, moves, 3), &f->err);
    assert_int_equal(state_plans(f->st, &plans), 1);
    f->p = plans[0];
}

static inline void start(struct fixture *f, enum begin how)
{
    *f = (struct fixture){.conf = &conf, .st = test_state_new(&conf), .term = 3, .now = NOW};
    put_the_plan(f);
    if (how >= BEGIN_APPROVED)
        assert_ok(approve(f), &f->err);
    if (how >= BEGIN_ONGOING)
        assert_ok(change(f, SKEIN__PLAN_STATE__PLAN_ONGOING), &f->err);
}

static inline void stop(struct fixture *f)
{
    state_free(f->st);
}

#define WITH_STATE(how)                                                                            \
    struct fixture f __attribute__((cleanup(stop)));                                               \
    start(&f, how)

#define S(x) SKEIN__PLAN_STATE__PLAN_##x
#define A(x) SKEIN__ACTION_STATE__ACTION_##x

#endif
