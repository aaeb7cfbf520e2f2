/* The fencer hv1 works on the loss of hv2, whose device fails every query. */
#include "agent/core/fence/fence_priv.h"

#include "tests/lib/test.h"

#define MINUTE_MS 60000
#define TICK_MS 500

static const char *const voters[] = {"hv1", "hv2", "hv3"};
static const struct node_conf conf = {.host = "hv1", .voters = voters, .n_voters = 3};

static void confirm_loss(struct fence_loss *loss, const struct step *s, char *device)
{
    Skein__FenceAnswer answer = SKEIN__FENCE_ANSWER__INIT;
    CODEC_SET(&answer, asked_at, (uint64_t)s->now.mono);
    CODEC_SET(&answer, open, true);
    answer.verified = &device;
    answer.n_verified = 1;
    fence_loss_ordered(loss, s, 0);
    fence_poll_answer(fence_loss_poll(loss), s, "hv1", &answer);
    fence_poll_answer(fence_loss_poll(loss), s, "hv3", &answer);
}

/* Returns the number of status queries. An account of 0 means that the agent names refusals. */
static unsigned count_queries(uint64_t account, enum err_code failure, msec duration)
{
    Skein__FenceDevice device = SKEIN__FENCE_DEVICE__INIT, *devices[] = {&device};
    Skein__FenceReport report = SKEIN__FENCE_REPORT__INIT;
    Skein__FenceCase about = SKEIN__FENCE_CASE__INIT;
    device.host = about.host = (char *)"hv2";
    device.id = device.name = device.agent = (char *)"pdu";
    CODEC_SET(&device, account, account);
    CODEC_SET(&about, loss, 1);
    report.devices = devices;
    report.n_devices = 1;

    struct fence_checks checks = {.report = &report};
    const struct ha_consent consent = {.fence_timeout = 2 * (msec)MINUTE_MS};
    struct effects out = {0};
    uint64_t next_token = 1;
    struct step s = {.now.mono = TICK_MS, .conf = &conf, .out = &out, .next_token = &next_token};
    const struct fence_context c = {.step = &s, .consent = &consent, .leader = ""};
    struct fence_loss *loss = fence_loss_new(&s, &about);
    unsigned queries = 0;
    for (; s.now.mono < duration; s.now.mono += TICK_MS) {
        confirm_loss(loss, &s, device.id);
        assert_true(fence_loss_step(loss, &c, &checks));
        for (size_t i = 0; i < out.n; i++) {
            if (out.items[i].kind != EFFECT_JOB)
                continue;
            struct hv_result result = {.job = out.items[i].token};
            if (out.items[i].job->fence->op == FENCE_OP_STATUS) {
                err_set(&result.err, failure, "it failed");
                queries++;
            }
            fence_loss_hv(loss, &c, &checks, &result);
        }
        effects_clear(&out);
    }
    fence_loss_free(loss);
    return queries;
}

static void a_named_refusal_pauses_the_queries_but_an_outage_does_not(void **state _unused_)
{
    assert_int_equal(count_queries(0, ERR_UNAUTHENTICATED, 15 * (msec)MINUTE_MS), 2);
    assert_true(count_queries(0, ERR_IO, 15 * (msec)MINUTE_MS) > 20);
}

static void unexplained_failures_get_one_query_after_an_outage(void **state _unused_)
{
    assert_int_equal(count_queries(7, ERR_IO, 90000), 2);
    assert_int_equal(count_queries(7, ERR_IO, 2 * (msec)MINUTE_MS), 3);
    assert_int_equal(count_queries(7, ERR_IO, 15 * (msec)MINUTE_MS), 3);
    assert_int_equal(count_queries(7, ERR_IO, 20 * (msec)MINUTE_MS), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_named_refusal_pauses_the_queries_but_an_outage_does_not),
        cmocka_unit_test(unexplained_failures_get_one_query_after_an_outage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
