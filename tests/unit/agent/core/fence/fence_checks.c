/* A fencer checks a device of hv2 that has no turns, such as the host's second IPMI device. */
#include "agent/core/fence/fence_priv.h"

#include "tests/lib/test.h"

#define HOUR_MS 3600000
#define TICK_MS 10000

struct fencer {
    struct fence_checks checks;
    uint64_t file_version;
    uint64_t account; /* not 0: hv3 has an outlet of the same PDU, which does not name refusals */
    enum err_code answer; /* of the device */
    msec now;
    uint64_t next_token;
};

/* Returns true if the job has logged in to the device. */
static bool run_job(struct fencer *f, const struct fence_context *c, uint64_t token,
                    enum fence_op op)
{
    Skein__FenceDevice device = SKEIN__FENCE_DEVICE__INIT, other, *devices[] = {&device, &other};
    Skein__FenceReport report = SKEIN__FENCE_REPORT__INIT;
    device.host = (char *)"hv2";
    device.id = device.name = (char *)"second";
    CODEC_SET(&device, version, f->file_version);
    CODEC_SET(&device, account, f->account);
    other = device;
    other.host = (char *)"hv3";
    report.devices = devices;
    report.n_devices = f->account != 0 ? 2 : 1;
    struct hv_result result = {.job = token, .fence.on = true};
    if (op == FENCE_OP_LIST)
        result.fence.devices = &report;
    else if (f->answer != ERR_OK)
        err_set(&result.err, f->answer, "it failed");
    fence_checks_hv(&f->checks, c, &result);
    return op == FENCE_OP_STATUS;
}

static unsigned count_logins_in_an_hour(struct fencer *f)
{
    const char *const voters[] = {"hv1"};
    const struct node_conf conf = {.host = "hv1", .voters = voters, .n_voters = 1, .fences = true};
    struct view *view = view_new();
    unsigned logins = 0;
    for (msec end = f->now + HOUR_MS; f->now < end; f->now += TICK_MS) {
        struct effects out = {0};
        struct step s = {.now = {.mono = f->now, .wall = f->now},
                         .conf = &conf,
                         .out = &out,
                         .next_token = &f->next_token};
        const struct fence_context c = {.step = &s, .view = view, .leader = ""};
        fence_checks_tick(&f->checks, &c);
        for (size_t i = 0; i < out.n; i++)
            if (out.items[i].kind == EFFECT_JOB)
                logins += run_job(f, &c, out.items[i].token, out.items[i].job->fence->op);
        effects_clear(&out);
    }
    view_free(view);
    return logins;
}

static void only_a_refused_login_stops_the_checks(void **state _unused_)
{
    struct fencer f = {.file_version = 1, .answer = ERR_IO, .now = HOUR_MS, .next_token = 1};
    assert_int_equal(count_logins_in_an_hour(&f), 60);
    f.answer = ERR_UNAUTHENTICATED;
    assert_int_equal(count_logins_in_an_hour(&f), 1);
    assert_non_null(strstr(f.checks.report->devices[0]->message, "until you add the device again"));

    f.file_version++;
    f.answer = ERR_OK;
    assert_int_equal(count_logins_in_an_hour(&f), 6);
    assert_null(f.checks.report->devices[0]->message);
    skein__fence_report__free_unpacked(f.checks.report, NULL);
}

static void unexplained_failures_pause_the_whole_account(void **state _unused_)
{
    struct fencer f = {
        .file_version = 1, .account = 7, .answer = ERR_IO, .now = HOUR_MS, .next_token = 1};
    assert_int_equal(count_logins_in_an_hour(&f), 2);
    assert_non_null(strstr(f.checks.report->devices[0]->message, "checks pause until"));
    unsigned later = 0;
    for (int hour = 1; hour < 24; hour++)
        later += count_logins_in_an_hour(&f);
    assert_int_equal(later, 1);

    f.file_version++;
    f.answer = ERR_OK;
    assert_int_equal(count_logins_in_an_hour(&f), 12);
    assert_null(f.checks.report->devices[1]->message);
    skein__fence_report__free_unpacked(f.checks.report, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_refused_login_stops_the_checks),
        cmocka_unit_test(unexplained_failures_pause_the_whole_account),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
