/* A host's report reaches the leader whole, whatever its size. */
#include "tests/lib/test.h"

#include "agent/core/fleet/detail_parts.h"
#include "proto/codec.h"

#define NEED_BYTES 200

struct link {
    struct detail_parts sender, receiver;
    struct effects sent;
    Skein__HostDetail *report;
};

/* Each VM has 3 KB of random needs, which compress to about half. */
static void send_report(struct link *l, size_t vms)
{
    uint64_t rng = 1;
    struct step s = {.conf = &(struct node_conf){.host = "hv2"}, .out = &l->sent, .rng = &rng};
    l->report = codec_new_message(&skein__host_detail__descriptor);
    l->report->summary = codec_new_message(&skein__host_summary__descriptor);
    for (size_t i = 0; i < vms; i++) {
        Skein__VmDetail *vm = codec_new_message(&skein__vm_detail__descriptor);
        for (int k = 0; k < 15; k++) {
            char need[NEED_BYTES + 1];
            step_random_hex(&s, need, NEED_BYTES);
            ARRAY_PUSH(vm->needs, vm->n_needs, xstrdup(need));
        }
        ARRAY_PUSH(l->report->vms, l->report->n_vms, vm);
    }
    detail_parts_send(&l->sender, &s, "hv1", l->report);
}

/* Returns true if this part completes the report. */
static bool deliver(struct link *l, const char *from, size_t index)
{
    struct err err;
    Skein__Frame *frame;
    assert_ok(codec_frame(l->sent.items[index].data, l->sent.items[index].len, &frame, &err), &err);
    assert_null(frame->detail->summary); /* so that an older leader ignores it */
    Skein__HostDetail *whole = detail_parts_receive(&l->receiver, from, frame->detail->part);
    skein_frame_free(frame);
    if (whole == NULL)
        return false;
    assert_true(codec_equal(&whole->base, &l->report->base));
    skein__host_detail__free_unpacked(whole, NULL);
    return true;
}

static void link_done(struct link *l)
{
    detail_parts_done(&l->receiver);
    effects_clear(&l->sent);
    skein__host_detail__free_unpacked(l->report, NULL);
}

static void a_small_report_is_one_plain_frame(void **state _unused_)
{
    struct link l = {0};
    struct err err;
    Skein__Frame *frame;
    send_report(&l, 300);
    assert_int_equal(l.sent.n, 1);
    assert_ok(codec_frame(l.sent.items[0].data, l.sent.items[0].len, &frame, &err), &err);
    assert_int_equal(frame->detail->n_vms, 300);
    skein_frame_free(frame);
    link_done(&l);
}

static void parts_of_two_hosts_may_interleave_or_be_lost(void **state _unused_)
{
    struct link l = {0};
    send_report(&l, 1000);
    assert_int_equal(l.sent.n, 2);
    assert_false(deliver(&l, "hv2", 1));
    assert_false(deliver(&l, "hv2", 0));
    assert_false(deliver(&l, "hv2", 0));
    assert_false(deliver(&l, "hv3", 0));
    assert_true(deliver(&l, "hv2", 1));
    assert_true(deliver(&l, "hv3", 1));
    assert_int_equal(l.receiver.n, 0);
    link_done(&l);
}

static void a_report_beyond_the_limit_is_logged(void **state _unused_)
{
    struct link l = {0};
    send_report(&l, 2500);
    assert_int_equal(l.sent.n, 1);
    assert_int_equal(l.sent.items[0].kind, EFFECT_NOTICE);
    assert_non_null(strstr(l.sent.items[0].key, "2500 VMs"));
    link_done(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_report_is_one_plain_frame),
        cmocka_unit_test(parts_of_two_hosts_may_interleave_or_be_lost),
        cmocka_unit_test(a_report_beyond_the_limit_is_logged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
