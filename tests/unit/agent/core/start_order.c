/* A VM waits for the VMs that its tag ha.after names, until they answer or its timeout ends. */
#include "tests/lib/test.h"

#include <stdio.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/planning/start_order.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define VMS 3
#define DB 0
#define APP 1
#define WEB 2

static int sign_as_host(const struct trust *trust _unused_, const char *host _unused_,
                        const uint8_t digest[HASH_SIZE] _unused_, msec wall _unused_, char **ret,
                        struct err *err _unused_)
{
    *ret = xstrdup("signed");
    return 0;
}

static const struct trust trust = {.sign_as_host = sign_as_host};

/* All VMs are protected, and were interrupted on hv1. */
struct site {
    struct node_conf conf;
    struct effects out;
    uint64_t rng, token;
    struct step step;
    struct view *view;
    struct state *state;
    struct start_order *order;
    Skein__VmDetail details[VMS];
    Skein__Tag tags[VMS][2], *tag_lists[VMS][2];
    char uuids[VMS][UUID_SIZE], *address;
    struct err why;
};

static struct ha *inventory(const struct site *t)
{
    return (struct ha *)(uintptr_t)state_ha(t->state);
}

static void add_tag(struct site *t, int vm, const char *key, const char *value)
{
    size_t n = t->details[vm].n_tags;
    if (value == NULL)
        return;
    skein__tag__init(&t->tags[vm][n]);
    t->tags[vm][n].key = (char *)key;
    t->tags[vm][n].value = (char *)value;
    t->tag_lists[vm][n] = &t->tags[vm][n];
    t->details[vm].tags = t->tag_lists[vm];
    t->details[vm].n_tags++;
}

static void site_init(struct site *t, const char *const after[VMS], const char *timeout)
{
    static const char *const names[] = {"db", "app", "web"};
    *t = (struct site){.conf = {.host = "hv1", .trust = &trust, .stale_after = 15000},
                       .address = (char *)"192.0.2.7:5432"};
    t->step = (struct step){.now = {.mono = 1000, .wall = 1000},
                            .conf = &t->conf,
                            .out = &t->out,
                            .rng = &t->rng,
                            .next_token = &t->token};
    t->view = view_new();
    t->state = state_new(&t->conf);
    t->order = start_order_new();
    for (int i = 0; i < VMS; i++) {
        Skein__VmDefinition definition = SKEIN__VM_DEFINITION__INIT;
        snprintf(t->uuids[i], UUID_SIZE, "00000000-0000-4000-8000-00000000000%d", i);
        skein__vm_detail__init(&t->details[i]);
        t->details[i].uuid = t->uuids[i];
        t->details[i].answers = &t->address;
        t->details[i].n_answers = i == DB;
        add_tag(t, i, START_ORDER_TAG, after[i]);
        add_tag(t, i, START_ORDER_TIMEOUT_TAG, timeout);
        definition.vm = &t->details[i];
        Skein__VmRecord *vm =
            ha_edit(inventory(t), t->uuids[i], "hv1", (struct ha_time){.index = 1, .at = 1});
        replace_copy(&vm->name, names[i]);
        ha_set_state(vm, HA_RECORD(INTERRUPTED), 1);
        vm->protect = true;
        assert_ok(host_signed_make(&trust, "hv1", &definition.base, 1, &vm->definition, &t->why),
                  &t->why);
        ha_commit(inventory(t), vm, (struct ha_time){.index = 1, .at = 1});
    }
}

static void site_done(struct site *t)
{
    effects_clear(&t->out);
    start_order_free(t->order);
    state_free(t->state);
    view_free(t->view);
}

static void record_as(struct site *t, int i, Skein__RecordState state)
{
    Skein__VmRecord *vm =
        ha_edit(inventory(t), t->uuids[i], "hv1", (struct ha_time){.index = 2, .at = 2});
    ha_set_state(vm, state, 2);
    ha_commit(inventory(t), vm, (struct ha_time){.index = 2, .at = 2});
}

static void report_running(struct site *t, int i)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail *vm = &t->details[i];
    summary.host = (char *)"hv1";
    reports_put_hypervisor_state(&summary, true);
    CODEC_SET(vm, state, SKEIN__VM_STATE__VM_RUNNING);
    detail.summary = &summary;
    detail.vms = &vm;
    detail.n_vms = 1;
    view_detail(t->view, &detail, t->step.now, true);
}

static bool may_start(struct site *t, int i, msec later)
{
    const struct start_order_context c = {t->order, &t->step, t->view, t->state, NULL};
    t->step.now.mono += later;
    effects_clear(&t->out);
    return start_order_check_dependencies_ready(&c, ha_vm(inventory(t), t->uuids[i]),
                                                &t->details[i], &t->why) == 0;
}

static void answer_probe(struct site *t, enum err_code code)
{
    assert_int_equal(t->out.n, 1);
    const struct hv_job *job = t->out.items[0].job;
    assert_int_equal(job->kind, HV_REACH);
    assert_string_equal(job->definition, t->address);
    const struct hv_result result = {.job = job->id, .kind = HV_REACH, .err.code = code};
    assert_int_equal(start_order_on_probe_result(t->order, &t->step, &result), code == ERR_OK);
}

static void a_vm_waits_until_the_other_one_runs_and_answers(void **state _unused_)
{
    _cleanup_(site_done) struct site t;
    site_init(&t, (const char *[]){NULL, " db ,", NULL}, NULL);
    assert_true(may_start(&t, DB, 0));
    assert_false(may_start(&t, APP, 0));
    assert_non_null(strstr(t.why.msg, "db does not run yet"));
    record_as(&t, DB, HA_RECORD(RUNNING)); /* as before its host has reported a reboot */
    assert_false(may_start(&t, APP, 1000));
    assert_int_equal(t.out.n, 0);
    report_running(&t, DB);
    assert_false(may_start(&t, APP, 1000));
    answer_probe(&t, ERR_UNAVAILABLE);
    assert_false(may_start(&t, APP, 1000));
    assert_non_null(strstr(t.why.msg, "db does not answer at 192.0.2.7:5432"));
    answer_probe(&t, ERR_OK);
    assert_true(may_start(&t, APP, 0));
}

static void each_vm_of_a_chain_has_its_whole_timeout(void **state _unused_)
{
    _cleanup_(site_done) struct site t;
    site_init(&t, (const char *[]){NULL, "db", "app"}, "1min");
    for (int second = 0; second < 60; second++) {
        assert_false(may_start(&t, WEB, second > 0 ? 1000 : 0));
        assert_false(may_start(&t, APP, 0));
    }
    assert_true(may_start(&t, APP, 1000));
    assert_false(may_start(&t, WEB, 0));
    assert_false(may_start(&t, WEB, 58000));
    assert_true(may_start(&t, WEB, 1000));
}

static void nothing_waits_for_a_vm_that_will_not_come(void **state _unused_)
{
    _cleanup_(site_done) struct site stopped, wrong;
    site_init(&stopped, (const char *[]){NULL, "db", NULL}, NULL);
    record_as(&stopped, DB, HA_RECORD(STOPPED));
    assert_true(may_start(&stopped, APP, 0));

    static const char *const problems[] = {"cycle through VM app", "cycle through VM db",
                                           "\"dB\", which is not a VM"};
    site_init(&wrong, (const char *[]){"app", "db", "dB"}, NULL);
    for (int i = 0; i < VMS; i++) {
        _cleanup_json_ json_t *o =
            start_order_describe(wrong.order, wrong.state, &wrong.details[i]);
        assert_non_null(strstr(text_of(o, "problem"), problems[i]));
        assert_true(may_start(&wrong, i, 0));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_vm_waits_until_the_other_one_runs_and_answers),
        cmocka_unit_test(each_vm_of_a_chain_has_its_whole_timeout),
        cmocka_unit_test(nothing_waits_for_a_vm_that_will_not_come),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
