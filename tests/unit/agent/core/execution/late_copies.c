/* The checks of a VM that has started with its host although it runs elsewhere. The test plays the
 * reporter and both hypervisors. */
#include "tests/lib/test.h"

#include "agent/core/execution/late_copies.h"

#define SECOND ((msec)1000)

static Skein__VmRecord record = {.uuid = (char *)"00000001-0000-4000-8000-000000000000",
                                 .name = (char *)"wiki",
                                 .host = (char *)"hv2"};
static bool is_late;

const Skein__VmRecord *reporter_next_late_copy(const struct reporter *r _unused_,
                                               const char *host _unused_, size_t *cursor)
{
    return is_late && (*cursor)++ == 0 ? &record : NULL;
}

void reporter_end_late_copy(struct reporter *r _unused_, const char *uuid _unused_)
{
    is_late = false;
}

struct checks {
    unsigned n_looks, n_destroyed;
};

/* The other host gives the answer `first` for a time, and then runs the VM. */
static struct checks play(struct hv_result first, msec duration)
{
    static const struct hv_result runs = {
        .seen = {.present = true, .state = SKEIN__VM_STATE__VM_RUNNING}};
    const struct node_conf conf = {.host = "hv1"};
    struct effects out = {0};
    uint64_t token = 0;
    struct step s = {.conf = &conf, .out = &out, .next_token = &token};
    struct late_copies copies = {0};
    struct checks checks = {0};
    for (is_late = true; is_late; s.now.mono += SECOND) {
        assert_in_range(s.now.mono, 0, 3600 * SECOND);
        late_copies_tick(&copies, &s, NULL);
        for (size_t i = 0; i < out.n; i++) {
            if (out.items[i].kind != EFFECT_JOB)
                continue;
            enum hv_kind kind = out.items[i].job->kind;
            struct hv_result result =
                kind == HV_LOOK_REMOTE && s.now.mono < duration ? first : runs;
            result.kind = kind;
            result.job = out.items[i].token;
            checks.n_looks += kind == HV_LOOK_REMOTE;
            checks.n_destroyed += kind == HV_FORGET;
            assert_true(late_copies_hv(&copies, &s, NULL, &result));
        }
        effects_clear(&out);
    }
    free(copies.items);
    return checks;
}

static void an_unclear_answer_is_asked_for_again(void **state _unused_)
{
    static const struct hv_result answers[] = {
        {.err.code = ERR_TIMEOUT},
        {.seen = {.present = true, .state = SKEIN__VM_STATE__VM_PAUSED}},
        {.seen = {.present = true, .state = SKEIN__VM_STATE__VM_RUNNING, .job = true}},
    };
    for (size_t i = 0; i < ARRAY_SIZE(answers); i++) {
        struct checks checks = play(answers[i], 60 * SECOND);
        assert_int_equal(checks.n_looks, 7);
        assert_int_equal(checks.n_destroyed, 1);
    }
}

static void a_backup_or_a_users_pause_delays_nothing(void **state _unused_)
{
    static const struct hv_result answers[] = {
        {.seen = {.present = true,
                  .state = SKEIN__VM_STATE__VM_RUNNING,
                  .job = true,
                  .job_name = HV_JOB_BACKUP}},
        {.seen = {.present = true, .state = SKEIN__VM_STATE__VM_PAUSED, .reason = HV_REASON_USER}},
    };
    for (size_t i = 0; i < ARRAY_SIZE(answers); i++) {
        struct checks checks = play(answers[i], 901 * SECOND);
        assert_int_equal(checks.n_looks, 1);
        assert_int_equal(checks.n_destroyed, 1);
    }
}

static void the_only_copy_keeps_running(void **state _unused_)
{
    struct checks checks = play((struct hv_result){.seen.present = false}, 60 * SECOND);
    assert_int_equal(checks.n_looks, 1);
    assert_int_equal(checks.n_destroyed, 0);
}

static void the_other_copy_need_not_run(void **state _unused_)
{
    const struct hv_result off = {.seen = {.present = true, .state = SKEIN__VM_STATE__VM_STOPPED}};
    struct checks checks = play(off, 60 * SECOND);
    assert_int_equal(checks.n_looks, 1);
    assert_int_equal(checks.n_destroyed, 1);
}

static void the_check_has_no_time_limit(void **state _unused_)
{
    struct checks checks = play((struct hv_result){.err.code = ERR_TIMEOUT}, 3000 * SECOND);
    assert_int_equal(checks.n_looks, 301);
    assert_int_equal(checks.n_destroyed, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unclear_answer_is_asked_for_again),
        cmocka_unit_test(a_backup_or_a_users_pause_delays_nothing),
        cmocka_unit_test(the_only_copy_keeps_running),
        cmocka_unit_test(the_other_copy_need_not_run),
        cmocka_unit_test(the_check_has_no_time_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
