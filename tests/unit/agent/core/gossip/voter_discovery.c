/* Groups of voters, one after the other, and how an agent learns of them. */
#include "tests/lib/test.h"

#include <string.h>

#include "agent/core/gossip/voter_discovery.h"
#include "proto/codec.h"

static const char *const first_hosts[] = {"c", "a", "b"};

static struct voter_group first_group(void)
{
    struct voter_group g;
    struct err err = {0};
    assert_ok(group_first(first_hosts, 3, &g, &err), &err);
    return g;
}

static struct voter_group follow(const struct voter_group *g, const char *add, uint64_t store,
                                 const char *remove)
{
    struct voter_group next;
    struct err err = {0};
    assert_ok(group_next(g, add, store, remove, "why", &next, &err), &err);
    next.index = 10 * next.number;
    next.term = next.number;
    return next;
}

/* ---- groups ---- */

static void one_voter_is_replaced_at_a_time(void **state _unused_)
{
    struct voter_group g = first_group(), next = follow(&g, "d", 4, "b");
    struct err err = {0};
    assert_int_equal(next.number, 2);
    assert_string_equal(next.voters[0].host, "a");
    assert_string_equal(next.voters[1].host, "c");
    assert_string_equal(next.voters[2].host, "d");
    assert_true(group_has(&next, "d", 4, false));
    assert_false(group_has(&next, "d", 5, true)); /* another store: another voter */
    assert_false(group_has(&next, "b", 0, true));
    assert_ok(group_check_next(&g, &next, &err), &err);
    struct voter_group two = follow(&next, "e", 5, "a");
    assert_err(group_check_next(&g, &two, &err), &err, ERR_CONFLICT,
               "not the successor of group 1");
    two.number = 2;
    memcpy(two.previous, next.previous, sizeof two.previous);
    assert_err(group_check_next(&g, &two, &err), &err, ERR_INVALID, "removes 2 voters and adds 2");
    assert_err(group_next(&g, NULL, 0, NULL, "", &two, &err), &err, ERR_INVALID,
               "removes 0 voters and adds 0");
    struct voter_group again = follow(&next, "d", 9, "d"); /* it lost its store */
    assert_true(group_has(&again, "d", 9, false) && !group_has(&again, "d", 4, false) &&
                again.n == 3);
}

/* With two voters or one of three, a single host would be a majority. */
static void three_voters_stay_three(void **state _unused_)
{
    struct voter_group g = first_group(), next;
    struct err err = {0};
    assert_err(group_next(&g, NULL, 0, "b", "", &next, &err), &err, ERR_INVALID, "2 of 3 voters");
    next = follow(&g, "d", 4, NULL);
    g = follow(&next, NULL, 0, "b");
    assert_int_equal(g.n, 3);
}

/* Known stores of all, where some were not: one change, and no other voters. */
static void seats_get_their_stores(void **state _unused_)
{
    struct voter_group g = first_group(), next, other;
    struct err err = {0};
    assert_ok(group_fill(&g, (const uint64_t[GROUP_VOTERS_MAX]){1, 2, 3}, &next, &err), &err);
    assert_true(group_has(&next, "b", 2, false) && !group_has(&next, "b", 7, true));
    assert_true(group_has(&g, "b", 7, true)); /* who held it keeps it, nobody else has it */
    assert_false(group_has(&g, "b", 7, false));
    assert_err(group_fill(&next, (const uint64_t[GROUP_VOTERS_MAX]){7, 8, 9}, &other, &err), &err,
               ERR_INVALID, "removes 0 voters and adds 0");
    assert_err(group_next(&next, "d", 0, "a", "", &other, &err), &err, ERR_INVALID,
               "store ID of voter d is unknown");
    other = next;
    other.voters[0].store = 0; /* what is known stays known */
    assert_true(group_check_next(&g, &other, &err) >= 0);
    other.number = 3;
    group_digest(&next, other.previous);
    assert_err(group_check_next(&next, &other, &err), &err, ERR_INVALID, "store ID of voter a");
}

/* ---- an agent ---- */

struct one {
    struct node_conf conf;
    const char *voters[GROUP_VOTERS_MAX];
    struct effects out;
    uint64_t rng, next_token, tokens[3];
    struct voter_discovery *e;
    msec now;
    Skein__VoterGroups *lineage, *told; /* what it knows; what it handed on last, or NULL */
    bool anew;
    unsigned audited;
    bool planner_known;
};

static const char *const order[] = {"a", "b", "c"};

static void perform(struct one *o)
{
    struct err err = {0};
    for (size_t i = 0; i < o->out.n; i++) {
        struct effect *x = &o->out.items[i];
        Skein__Frame *f = NULL;
        if (x->kind == EFFECT_VOTERS && x->data == NULL) {
            o->anew = true;
        } else if (x->kind == EFFECT_VOTERS) {
            voter_history_free(TAKE_PTR(o->told));
            assert_ok(voter_history_unpack(x->data, x->len, &o->told, &err), &err);
        }
        o->audited += x->kind == EFFECT_AUDIT;
        if (x->kind != EFFECT_SEND)
            continue;
        assert_ok(codec_frame(x->data, x->len, &f, &err), &err);
        for (int k = 0; k < 3; k++)
            if (strcmp(order[k], x->key) == 0)
                o->tokens[k] = f->request->id;
        skein_frame_free(f);
    }
    effects_clear(&o->out);
}

static struct step step_of(struct one *o)
{
    return (struct step){.now = {.mono = o->now, .wall = o->now},
                         .conf = &o->conf,
                         .out = &o->out,
                         .rng = &o->rng,
                         .next_token = &o->next_token};
}

/* What the shell does: the voters, and the event. Takes lineage. */
static void tell(struct one *o, Skein__VoterGroups *lineage)
{
    voter_history_free(o->lineage);
    o->conf.lineage = o->lineage = lineage;
    voter_history_newest(lineage, &o->conf.group);
    for (size_t i = 0; i < o->conf.group.n; i++)
        o->voters[i] = o->conf.group.voters[i].host;
    o->conf.voters = o->voters;
    o->conf.n_voters = o->conf.group.n;
    struct step s = step_of(o);
    voter_discovery_changed(o->e, &s);
    perform(o);
}

static void begin(struct one *o, const char *host, bool begins)
{
    struct voter_group first = first_group();
    *o = (struct one){.conf = {.host = host, .store = 7, .begins = begins, .vouched = true},
                      .e = voter_discovery_new(),
                      .now = 1000};
    tell(o, voter_history_new(&first));
}

static void end(struct one *o)
{
    voter_discovery_free(o->e);
    voter_history_free(o->lineage);
    voter_history_free(o->told);
}

static void tick(struct one *o)
{
    o->now += 1000;
    memset(o->tokens, 0, sizeof o->tokens);
    struct step s = step_of(o);
    voter_discovery_tick(o->e, &s, o->planner_known);
    perform(o);
}

static void answer(struct one *o, int who, const struct voter_group *knows, bool begins,
                   uint64_t store)
{
    Skein__VotersSaid said = SKEIN__VOTERS_SAID__INIT;
    Skein__Reply reply = SKEIN__REPLY__INIT;
    struct step s = step_of(o);
    said.groups = voter_history_new(knows);
    said.has_begins = said.has_store = 1;
    said.begins = begins;
    said.store = store;
    reply.id = o->tokens[who];
    reply.kind_case = SKEIN__REPLY__KIND_VOTERS;
    reply.voters = &said;
    voter_history_free(TAKE_PTR(o->told));
    voter_discovery_reply(o->e, &s, order[who], &reply);
    voter_history_free(said.groups);
    perform(o);
}

static bool asks(const struct one *o)
{
    return o->tokens[0] != 0 || o->tokens[1] != 0 || o->tokens[2] != 0;
}

/* Whom it hears of it over a link is asked first; what that one says is handed on, to be judged. */
static void who_knows_of_later_voters_is_asked(void **state _unused_)
{
    struct one o;
    struct voter_group g1 = first_group(), g2 = follow(&g1, "d", 4, "a");
    begin(&o, "z", false);
    tick(&o);
    assert_false(asks(&o)); /* nobody knows of others */
    voter_discovery_heard(o.e, "b", 2);
    tick(&o);
    assert_true(o.tokens[1] != 0 && o.tokens[0] == 0 && o.tokens[2] == 0);
    answer(&o, 1, &g2, false, 0);
    assert_non_null(o.told);
    assert_int_equal(o.told->groups[0]->number, 2);
    tick(&o);
    assert_true(o.tokens[0] != 0 && o.tokens[2] != 0); /* it was not believed: the voters too */
    Skein__VoterGroups *now = voter_history_new(&g1);
    voter_history_add(now, &g2);
    tell(&o, now);
    assert_int_equal(o.audited, 2); /* a went, d came */
    tick(&o);
    assert_false(asks(&o));
    answer(&o, 1, &g2, false, 0); /* late, and twice */
    assert_null(o.told);
    end(&o);
}

/* All say that they begin, with which stores: the first by name proposes it, the others do not. */
static void the_first_voters_begin_together(void **state _unused_)
{
    struct one o;
    struct voter_group g1 = first_group(), said;
    begin(&o, "a", true);
    tick(&o);
    answer(&o, 1, &g1, true, 2);
    voter_history_newest(o.told, &said);
    assert_int_equal(said.voters[0].store, 0); /* c is not heard of */
    answer(&o, 2, &g1, true, 3);
    voter_history_newest(o.told, &said);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(said.voters[i].store, i == 0 ? 7 : 1 + i);
    assert_false(o.anew);
    end(&o);

    begin(&o, "b", true);
    tick(&o);
    answer(&o, 0, &g1, true, 1);
    answer(&o, 2, &g1, true, 3);
    voter_history_newest(o.told, &said);
    assert_int_equal(said.voters[0].store, 0);
    end(&o);
}

/* b vouched for a group with a store of c that is gone: that word is void, and nothing new is
 * proposed while anybody still holds to it. */
static void one_that_is_installed_anew_meanwhile(void **state _unused_)
{
    struct one o;
    struct voter_group g1 = first_group(), old = g1, said;
    for (size_t i = 0; i < 3; i++)
        old.voters[i].store = i == 1 ? 7 : 1 + i;
    begin(&o, "b", true);
    voter_history_free(o.lineage);
    o.conf.lineage = o.lineage = voter_history_new(&old);
    tick(&o);
    answer(&o, 0, &old, true, 1);
    answer(&o, 2, &old, true, 3);
    assert_false(o.anew);
    for (int i = 0; i < 4; i++) { /* what was under way may arrive yet */
        assert_false(o.anew);
        tick(&o);
        answer(&o, 0, &old, true, 1);
        answer(&o, 2, &g1, true, 33);
    }
    assert_true(o.anew);
    end(&o);

    begin(&o, "a", true);
    tick(&o);
    answer(&o, 1, &old, true, 2);
    answer(&o, 2, &g1, true, 33);
    voter_history_newest(o.told, &said);
    assert_int_equal(said.voters[0].store, 0); /* b has promised still */
    tick(&o);
    answer(&o, 1, &g1, true, 22);
    answer(&o, 2, &g1, true, 33);
    voter_history_newest(o.told, &said);
    assert_int_equal(said.voters[1].store, 22);
    end(&o);
}

/* All who voted first were installed anew, and others vote by now: they found nothing. */
static void nobody_begins_beside_a_later_group(void **state _unused_)
{
    struct one o;
    struct voter_group g1 = first_group(), said;
    begin(&o, "a", true);
    voter_discovery_heard(o.e, NULL, 7);
    tick(&o);
    answer(&o, 1, &g1, true, 1);
    answer(&o, 2, &g1, true, 3);
    voter_history_newest(o.told, &said);
    assert_int_equal(said.voters[0].store, 0);
    end(&o);
}

/* Others take it for a voter, or it did not know yet that it is none: nobody told it who plans. */
static void who_votes_no_more_asks_who_plans(void **state _unused_)
{
    struct one o;
    struct voter_group g1 = first_group(), g2 = follow(&g1, "d", 4, "b");
    begin(&o, "b", false);
    o.conf.seated = true;
    tell(&o, voter_history_new(&g1));
    o.conf.seated = false;
    tell(&o, voter_history_new(&g2));
    tick(&o);
    assert_true(asks(&o));
    tick(&o);
    assert_true(asks(&o)); /* again */
    o.planner_known = true;
    tick(&o);
    assert_false(voter_discovery_waits(o.e, &o.conf));
    end(&o);
}

/* Somebody says a number; nobody can show the group. */
static void invented_voters_are_forgotten(void **state _unused_)
{
    struct one o;
    struct voter_group g1 = first_group();
    begin(&o, "z", false);
    tell(&o, voter_history_new(&g1));
    o.planner_known = true;
    voter_discovery_heard(o.e, "y", UINT64_MAX);
    tick(&o);
    assert_true(voter_discovery_waits(o.e, &o.conf));
    for (int i = 0; i < 40; i++)
        tick(&o);
    assert_false(voter_discovery_waits(o.e, &o.conf));
    voter_discovery_heard(o.e, "y", 2); /* a true one is asked for as ever */
    assert_true(voter_discovery_waits(o.e, &o.conf));
    end(&o);
}

/* The groups that z is told of when it asks. */
static Skein__VoterGroups *say(struct one *o, uint64_t known)
{
    struct step s = step_of(o);
    Skein__Frame *frame;
    struct err err = {0};
    voter_discovery_asked(&s, "z", 5, known);
    assert_int_equal(o->out.n, 1);
    assert_ok(codec_frame(o->out.items[0].data, o->out.items[0].len, &frame, &err), &err);
    Skein__VoterGroups *said = voter_history_copy(frame->reply->voters->groups);
    skein_frame_free(frame);
    effects_clear(&o->out);
    return said;
}

/* All that is remembered may be more than a frame holds: who is far behind is led there in parts.
 */
static void a_long_history_is_told_in_parts(void **state _unused_)
{
    static uint8_t document[8000];
    struct one o;
    struct voter_group g = first_group();
    Skein__VoterGroups *lineage = voter_history_new(&g);
    unsigned first = 0, last = 0;
    begin(&o, "a", false);
    for (unsigned i = 2; i <= VOTER_HISTORY_MAX; i++) {
        g = follow(&g, i % 2 == 0 ? "d" : "b", i, i % 2 == 0 ? "b" : "d");
        voter_history_add(lineage, &g);
        for (size_t k = 0; k < g.n; k++)
            voter_history_vouch(lineage, g.voters[k].host, document, sizeof document);
    }
    tell(&o, lineage);
    effects_clear(&o.out);
    for (uint64_t known = 5; known < VOTER_HISTORY_MAX;) {
        Skein__VoterGroups *said = say(&o, known);
        assert_int_equal(said->groups[0]->number, known);
        assert_true(said->n_groups > 1);
        known = said->groups[said->n_groups - 1]->number;
        voter_history_free(said);
    }
    for (int i = 0; i < 20; i++) { /* to who may be configured as at first, or as of late */
        Skein__VoterGroups *said = say(&o, 1);
        first += said->groups[0]->number == 1;
        last += said->groups[said->n_groups - 1]->number == VOTER_HISTORY_MAX;
        voter_history_free(said);
    }
    assert_true(first > 0 && last > 0 && first + last == 20);
    end(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_voter_is_replaced_at_a_time),
        cmocka_unit_test(three_voters_stay_three),
        cmocka_unit_test(seats_get_their_stores),
        cmocka_unit_test(who_knows_of_later_voters_is_asked),
        cmocka_unit_test(the_first_voters_begin_together),
        cmocka_unit_test(one_that_is_installed_anew_meanwhile),
        cmocka_unit_test(nobody_begins_beside_a_later_group),
        cmocka_unit_test(who_votes_no_more_asks_who_plans),
        cmocka_unit_test(invented_voters_are_forgotten),
        cmocka_unit_test(a_long_history_is_told_in_parts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
