/* The queue of needs and the table of jobs. */
#include "tests/lib/test.h"

#include "agent/core/needs/queue.h"

/* A planner that takes one need in each tick. */
struct needs_pass {
    char planned;
    msec pause;
};

static msec plan_one(struct needs_pass *pass, const struct need *need)
{
    if (pass->planned != '-')
        return NEED_KEEPS_TURN;
    pass->planned = *(const char *)need->subject;
    return pass->pause;
}

/* Each letter is a scope. Capitals are drains, and the others are returns. */
static char serve(struct need_queue *queue, const char *scopes, msec now, msec pause)
{
    static const struct producer producer = {"test", plan_one};
    struct needs_pass pass = {'-', pause};
    const struct step s = {.now.mono = now, .conf = &(struct node_conf){0}};
    for (const char *c = scopes; *c != '\0'; c++)
        need_queue_state(queue, &producer, *c < 'a' ? WORK_DRAIN : WORK_RESTORE, (char[]){*c, '\0'},
                         c);
    need_queue_serve(queue, &(struct term){0}, &s, &pass);
    return pass.planned;
}

static void needs_are_served_by_priority_and_then_in_turns(void **state _unused_)
{
    _cleanup_(need_queue_clear) struct need_queue queue = {0};
    assert_int_equal(serve(&queue, "abD", 0, 100), 'D');
    assert_int_equal(serve(&queue, "abD", 1, 0), 'a');
    assert_int_equal(serve(&queue, "cabD", 2, 0), 'b');
    assert_int_equal(serve(&queue, "cab", 3, 0), 'a');
    assert_int_equal(serve(&queue, "cabD", 4, 0), 'c');
    assert_int_equal(serve(&queue, "cabD", 100, 0), 'D');
    assert_int_equal(serve(&queue, "", 101, 0), '-');
    assert_int_equal(queue.n_needs, 0);
}

static void record_reply(void *log, const struct job_reply *reply)
{
    buf_adds(log, task_was_lost(reply->err) ? "lost;" : "answer;");
}

static void a_job_finishes_once_and_only_in_its_term(void **state _unused_)
{
    _cleanup_(effects_clear) struct effects out = {0};
    _cleanup_(buf_done) struct buf log = {0};
    struct step s = {.out = &out, .next_token = &(uint64_t){1}, .conf = &(struct node_conf){0}};
    struct jobs jobs = {0};
    struct job_reply replies[3];
    for (size_t i = 0; i < ARRAY_SIZE(replies); i++) {
        static const struct err ok;
        static const struct evaluated answer;
        replies[i] = (struct job_reply){.s = &s, .err = &ok, .answer = &answer};
        replies[i].token =
            jobs_ask_worker(&jobs, &s, xcalloc(1, sizeof(struct evaluation)), 1000 * (msec)i,
                            (struct job_recipient){record_reply, &log});
    }
    jobs_expire(&jobs, &s, NULL, NULL);
    jobs_deliver(&jobs, replies[0]);
    jobs_deliver(&jobs, replies[1]);
    jobs_deliver(&jobs, replies[1]);
    assert_true(jobs_is_open(&jobs, replies[2].token));
    jobs_end_term(&jobs);
    jobs_deliver(&jobs, replies[2]);
    assert_string_equal(log.data, "lost;answer;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(needs_are_served_by_priority_and_then_in_turns),
        cmocka_unit_test(a_job_finishes_once_and_only_in_its_term),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
