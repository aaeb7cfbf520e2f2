/* Five hosts store the record of hv6's BMC, whose password changes. */
#include "agent/core/fleet/bmc_turns.h"

#include "proto/codec.h"
#include "tests/lib/test.h"

#define HOLDERS 5
#define RECORD_MS 1000000

static const char *const names[HOLDERS + 1] = {"hv1", "hv2", "hv3", "hv4", "hv5", "hv6"};

struct cluster {
    Skein__BmcStatus status[HOLDERS + 1]; /* the last one is about hv6's own sensors */
    msec wall;
    uint64_t accepted_ms; /* the BMC refuses older records */
    unsigned logins, refusals;
    bool sensors_pause;
};

static struct cluster make_cluster(enum bmc_result result)
{
    struct cluster c = {.wall = 2 * (msec)RECORD_MS};
    for (size_t i = 0; i <= HOLDERS; i++) {
        skein__bmc_status__init(&c.status[i]);
        c.status[i].host = (char *)names[HOLDERS];
        CODEC_SET(&c.status[i], result, result);
        CODEC_SET(&c.status[i], record_ms, RECORD_MS + i);
    }
    return c;
}

static struct view *make_view(struct cluster *c)
{
    struct view *view = view_new();
    const struct moment now = {.mono = 1000, .wall = c->wall};
    for (size_t i = 0; i <= HOLDERS; i++) {
        Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
        Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
        Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
        Skein__BmcStatus *status = &c->status[i];
        summary.host = capability.host = (char *)names[i];
        capability.bmc_statuses = &status;
        capability.n_bmc_statuses = i < HOLDERS;
        capability.bmc_sensors = i == HOLDERS ? status : NULL;
        detail.summary = &summary;
        detail.capability = &capability;
        view_detail(view, &detail, now, i == 0);
        if (i > 0)
            view_peer(view, names[i], true, now);
    }
    return view;
}

static void log_in(struct cluster *c, Skein__BmcStatus *status, bool is_retry)
{
    c->logins++;
    if (status->record_ms < c->accepted_ms) {
        c->refusals++;
        status->result = BMC_LOGIN_REFUSED;
        CODEC_SET(status, refusals, status->refusals + 1);
        CODEC_SET(status, refused_ms, (uint64_t)c->wall);
        return;
    }
    status->result = BMC_OK;
    status->refusals = 0;
    if (is_retry)
        CODEC_SET(status, recovered_ms, (uint64_t)c->wall);
}

static void take_turns(void *arg, const char *host, const Skein__BmcTurns *turns)
{
    struct cluster *c = arg;
    c->sensors_pause = c->sensors_pause || turns->refused_record_ms > 0;
    if (turns->n_checks + turns->n_retries > 0)
        log_in(c, &c->status[host[2] - '1'], turns->n_retries > 0);
}

static void run(struct cluster *c, unsigned rounds, bool is_new_round)
{
    for (unsigned i = 0; i < rounds; i++) {
        struct view *view = make_view(c);
        unsigned before = c->logins;
        c->sensors_pause = false;
        bmc_turns_assign(view, c->wall, is_new_round, take_turns, c);
        assert_true(c->logins - before <= 1);
        view_free(view);
        c->wall += BMC_ROUND_MS;
    }
}

static enum bmc_result state_of(struct cluster *c)
{
    struct view *view = make_view(c);
    struct bmc_checkers checkers = bmc_checkers_list(view);
    enum bmc_result result = bmc_state_get(&checkers, "hv6", NULL).result;
    bmc_checkers_done(&checkers);
    view_free(view);
    return result;
}

static void a_new_record_is_checked_at_once_and_then_by_each_host(void **state _unused_)
{
    struct cluster c = make_cluster(BMC_PENDING);
    run(&c, 3, false);
    assert_int_equal(c.logins, 1);
    run(&c, HOLDERS, true);
    for (size_t i = 0; i < HOLDERS; i++)
        assert_int_equal(c.status[i].result, BMC_OK);
}

static void a_changed_password_costs_three_logins(void **state _unused_)
{
    struct cluster c = make_cluster(BMC_OK);
    c.accepted_ms = (uint64_t)c.wall;
    log_in(&c, &c.status[HOLDERS], false);
    run(&c, BMC_REFUSED_PAUSE_MS / BMC_ROUND_MS, true);
    assert_int_equal(c.refusals, 1);
    assert_true(c.sensors_pause);
    assert_int_equal(state_of(&c), BMC_LOGIN_REFUSED);
    run(&c, 360, true);
    assert_int_equal(c.refusals, 3);
}

static void a_brief_refusal_ends_with_the_retry(void **state _unused_)
{
    struct cluster c = make_cluster(BMC_OK);
    c.accepted_ms = (uint64_t)c.wall;
    run(&c, 1, true);
    c.accepted_ms = 0;
    run(&c, BMC_REFUSED_PAUSE_MS / BMC_ROUND_MS + 1, true);
    assert_int_equal(state_of(&c), BMC_OK);
    assert_false(c.sensors_pause);
}

static void an_outdated_record_does_not_stop_the_other_hosts(void **state _unused_)
{
    struct cluster c = make_cluster(BMC_OK);
    c.accepted_ms = (uint64_t)c.wall;
    for (size_t i = 1; i <= HOLDERS; i++)
        c.status[i].record_ms = c.accepted_ms;
    run(&c, 360, true);
    assert_int_equal(c.logins, 360);
    assert_int_equal(c.refusals, 3);
    assert_int_equal(state_of(&c), BMC_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_record_is_checked_at_once_and_then_by_each_host),
        cmocka_unit_test(a_changed_password_costs_three_logins),
        cmocka_unit_test(a_brief_refusal_ends_with_the_retry),
        cmocka_unit_test(an_outdated_record_does_not_stop_the_other_hosts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
