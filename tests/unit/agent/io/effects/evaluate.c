/* Who waits for whom when policies are evaluated: real worker processes on a loop. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "agent/io/effects/evaluate.h"
#include "planner/worker/worker.h"

#define LUA_MS 1500 /* what a slow policy takes, to the end of its time */

static const char snapshot[] =
    "{\"schema\":\"skein.snapshot/"
    "1\",\"cluster\":\"t\",\"taken_at\":\"2026-11-22T01:30:00Z\",\"seed\":1,"
    "\"hosts\":[{\"name\":\"hv1\",\"state\":\"up\",\"cpu\":{\"cores\":8}}],\"vms\":[]}";

struct fixture {
    uv_loop_t loop;
    struct evaluator *ev;
    char order[64]; /* tokens as letters, in the order of their answers */
    size_t expected;
    char said[4096]; /* the last body, or why there is none */
};

static void done(void *arg, uint64_t token, const struct err *err,
                 const struct evaluated *evaluated)
{
    struct fixture *f = arg;
    const char *said = evaluated == NULL            ? err->msg
                       : evaluated->nothing != NULL ? evaluated->nothing
                                                    : evaluated->body;
    snprintf(f->said, sizeof f->said, "%s", said);
    f->order[strlen(f->order)] = (char)token;
    if (strlen(f->order) == f->expected)
        evaluator_close(f->ev);
}

static void begin(struct fixture *f, size_t expected)
{
    *f = (struct fixture){.expected = expected};
    assert_int_equal(uv_loop_init(&f->loop), 0);
    const struct evaluator_conf conf = {.loop = &f->loop, .lua_ms = LUA_MS, .arg = f, .done = done};
    f->ev = evaluator_open(&conf);
}

static void end(struct fixture *f)
{
    uv_run(&f->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&f->loop), 0);
}

static void ask_source(struct fixture *f, char token, const char *name, bool shadow, char *source)
{
    struct evaluation *e = xcalloc(1, sizeof *e);
    e->snapshot = xstrdup(snapshot);
    e->snapshot_len = strlen(snapshot);
    e->policy = xstrdup(name);
    e->shadow = shadow;
    e->source = source;
    e->source_len = strlen(e->source);
    evaluator_run(f->ev, (uint64_t)token, e);
}

static void ask(struct fixture *f, char token, const char *name, const char *class, bool slow,
                bool shadow)
{
    ask_source(f, token, name, shadow,
               xasprintf("local P = policy { name = '%s', api = 1, class = '%s' }\n"
                         "function P.trigger(c) while c.cluster == 't' and %s do end\n"
                         "return false end\n"
                         "function P.score(c, vm, host) return 1 end\n",
                         name, class, slow ? "true" : "false"));
}

static void the_urgent_do_not_wait_for_optimisers(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f, 5);
    ask(&f, 'a', "pack", "optimise", true, false);
    ask(&f, 'b', "spread", "optimise", false, false);
    ask(&f, 'c', "cool", "thermal", false, false);
    ask(&f, 'd', "save", "safety", false, false);
    ask(&f, 'e', "empty", "drain", false, false);
    end(&f);
    assert_string_equal(f.order, "cdeab");
}

/* A version is tried out because nobody knows yet what it is like. */
static void a_shadow_holds_up_nothing_urgent(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f, 2);
    ask(&f, 'a', "cool", "thermal", true, true);
    ask(&f, 'b', "cool", "thermal", false, false);
    end(&f);
    assert_string_equal(f.order, "ba");
}

static void a_question_asked_anew_replaces_the_one_that_waits(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f, 3);
    ask(&f, 'a', "try", "optimise", true, true);
    ask(&f, 'b', "pack", "optimise", false, true);
    ask(&f, 'c', "spread", "optimise", false, true);
    ask(&f, 'd', "pack", "optimise", false, true);
    end(&f);
    assert_string_equal(f.order, "adc");
}

/* Nobody waits any more for the answer to the first question. */
static void asked_anew_before_its_class_is_known_the_newer_counts(void **state)
{
    (void)state;
    static const char *const classes[] = {"thermal", "optimise"};
    for (size_t i = 0; i < ARRAY_SIZE(classes); i++) {
        struct fixture f;
        begin(&f, 1);
        ask(&f, 'a', "cool", classes[i], false, false);
        uv_run(&f.loop, UV_RUN_NOWAIT); /* it is being asked for its class */
        ask(&f, 'b', "cool", classes[i], false, false);
        end(&f);
        assert_string_equal(f.order, "b");
    }
}

/* On the few hosts that it is shown first it fails: what it is shows when it runs. */
static void who_cannot_say_what_it_is_is_known_when_it_ran(void **state)
{
    (void)state;
    static const char fussy[] = "local P = policy { name = 'cool', api = 1, class = 'thermal' }\n"
                                "function P.trigger(c) return #c.hosts ~= 1 and c.nothing end\n"
                                "function P.score(c, vm, host) return 1 end\n";
    struct fixture f;
    begin(&f, 3);
    ask_source(&f, 'a', "cool", false, xstrdup(fussy));
    while (f.order[0] == '\0')
        uv_run(&f.loop, UV_RUN_ONCE);
    ask(&f, 'b', "pack", "optimise", true, false);
    ask_source(&f, 'c', "cool", false, xstrdup(fussy));
    end(&f);
    assert_string_equal(f.order, "acb");
}

static void what_waits_at_the_end_is_let_go(void **state)
{
    (void)state;
    struct fixture f;
    begin(&f, 1);
    ask(&f, 'a', "pack", "optimise", true, false);
    ask(&f, 'b', "cool", "thermal", false, false);
    ask(&f, 'c', "spread", "optimise", true, false);
    end(&f);
    assert_string_equal(f.order, "b");
}

#define HOST(name, state)                                                                          \
    "{\"name\":\"" name "\",\"state\":\"" state                                                    \
    "\",\"cpu\":{\"cores\":8},\"memory\":{\"total_mib\":8192},\"qemu\":\"7.2.22\"}"

/* A person asks for db1 to go to hv2 or hv3 by its definition alone. */
static void offline_goes_what_is_shut_off(void **state)
{
    (void)state;

    static const struct {
        const char *is, *to, *said;
    } cases[] = {{"stopped", "hv2", "\"mode\":\"offline\""},
                 {"running", "hv2", "db1 is not shut off"},
                 {"stopped", "hv3", "HOST_STATE: hv3 is cordoned"},
                 {"stopped", "hv1", "HOST_IS_SOURCE"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fixture f;
        begin(&f, 1);
        struct evaluation *e = xcalloc(1, sizeof *e);
        e->snapshot = xasprintf(
            "{\"schema\":\"skein.snapshot/"
            "1\",\"cluster\":\"t\",\"taken_at\":\"2026-11-22T01:30:00Z\","
            "\"hosts\":[" HOST("hv1", "up") "," HOST("hv2", "up") "," HOST(
                "hv3",
                "cordoned") "],\"vms\":[{\"name\":\"db1\",\"host\":\"hv1\",\"state\":\"%s\"}]}",
            cases[i].is);
        e->snapshot_len = strlen(e->snapshot);
        e->request = json_pack("{s:s, s:[{s:s, s:s}], s:{s:s}}", "kind", "moves", "moves", "vm",
                               "db1", "to", cases[i].to, "parameters", "mode", "offline");
        evaluator_run(f.ev, 'a', e);
        end(&f);
        if (strstr(f.said, cases[i].said) == NULL)
            fail_msg("%s wanted: %s", cases[i].said, f.said);
    }
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_urgent_do_not_wait_for_optimisers),
        cmocka_unit_test(a_shadow_holds_up_nothing_urgent),
        cmocka_unit_test(a_question_asked_anew_replaces_the_one_that_waits),
        cmocka_unit_test(asked_anew_before_its_class_is_known_the_newer_counts),
        cmocka_unit_test(who_cannot_say_what_it_is_is_known_when_it_ran),
        cmocka_unit_test(what_waits_at_the_end_is_let_go),
        cmocka_unit_test(offline_goes_what_is_shut_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
