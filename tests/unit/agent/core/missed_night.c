/* Which nights count as missed, and which cause they name. */
#include "agent/core/planning/missed_night.h"

#include "proto/json_read.h"
#include "tests/lib/test.h"

#define MINUTE ((msec)60000)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define NIGHT (8 * HOUR)
#define ASLEEP AWAKE_N_CODES

struct fixture {
    struct missed_night *night;
    msec now; /* each day begins with its night */
    msec night_length;
    const char *host;
    json_t *cause;
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    *f = (struct fixture){missed_night_new(), DAY, NIGHT, "hv2", NULL};
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    missed_night_free(f->night);
    json_decref(f->cause);
    free(f);
    return 0;
}

static void spend(struct fixture *f, msec time, enum awake_code code)
{
    _cleanup_json_ json_t *reason =
        awake_reason_new(code == ASLEEP ? AWAKE_NOT_EVALUATED : code, "of some reason");
    for (msec end = f->now + time; f->now < end; f->now += MINUTE) {
        msec ends_at = f->now / DAY * DAY + f->night_length;
        const struct night_sample sample = {.at = f->now,
                                            .window_ends_at = f->now < ends_at ? ends_at : 0,
                                            .is_any_asleep = code == ASLEEP,
                                            .host = f->host,
                                            .reason = reason};
        missed_night_add_sample(f->night, &sample);
    }
}

/* Returns a member of the cause that the stored record would name. Valid until the next call. */
static const char *get_member(struct fixture *f, const char *key)
{
    Skein__NightRecord *record = missed_night_make_record(f->night);
    json_decref(f->cause);
    f->cause = missed_night_read_cause(record);
    skein__night_record__free_unpacked(record, NULL);
    return text_of(f->cause, key);
}

static const char *get_cause(struct fixture *f)
{
    return get_member(f, "code");
}

static void change_leader(struct fixture *f)
{
    Skein__NightRecord *record = missed_night_make_record(f->night);
    missed_night_free(f->night);
    f->night = missed_night_new();
    missed_night_resume(f->night, record, f->now);
    skein__night_record__free_unpacked(record, NULL);
}

static void a_new_leader_continues_the_night_and_keeps_the_finding(void **state)
{
    struct fixture *f = *state;
    spend(f, 11 * HOUR / 2, AWAKE_VM_HELD);
    change_leader(f);
    assert_string_equal(get_cause(f), "");
    spend(f, NIGHT - 11 * HOUR / 2, AWAKE_DECLINED);
    assert_string_equal(get_cause(f), "VM_HELD");
    change_leader(f);
    spend(f, HOUR, AWAKE_OUTSIDE_SCHEDULE);
    assert_string_equal(get_cause(f), "VM_HELD");
    spend(f, MINUTE, ASLEEP);
    assert_string_equal(get_cause(f), "");
}

static void the_longest_cause_is_named_before_the_night_ends(void **state)
{
    struct fixture *f = *state;
    spend(f, HOUR, AWAKE_RECENTLY_WOKEN);
    spend(f, 4 * HOUR, AWAKE_VM_HELD);
    spend(f, 50 * MINUTE, AWAKE_DECLINED);
    assert_string_equal(get_cause(f), "");
    spend(f, 20 * MINUTE, AWAKE_DECLINED);
    assert_string_equal(get_cause(f), "VM_HELD");
    assert_string_equal(get_member(f, "host"), "hv2");
}

static void each_night_has_its_own_cause(void **state)
{
    struct fixture *f = *state;
    spend(f, NIGHT, AWAKE_VM_HELD);
    spend(f, DAY - NIGHT, AWAKE_OUTSIDE_SCHEDULE);
    assert_string_equal(get_cause(f), "VM_HELD");
    spend(f, HOUR, AWAKE_CAPACITY);
    assert_string_equal(get_cause(f), "");
    spend(f, NIGHT - HOUR, AWAKE_CAPACITY);
    assert_string_equal(get_cause(f), "CAPACITY");
}

static void a_late_standby_saves_the_night(void **state)
{
    struct fixture *f = *state;
    spend(f, 5 * HOUR, AWAKE_VM_COOLDOWN);
    spend(f, 3 * HOUR, ASLEEP);
    spend(f, 10 * HOUR, AWAKE_OUTSIDE_SCHEDULE);
    assert_string_equal(get_cause(f), "");
}

static void a_few_minutes_of_standby_do_not(void **state)
{
    struct fixture *f = *state;
    spend(f, 10 * MINUTE, ASLEEP);
    spend(f, NIGHT, AWAKE_NEEDED);
    assert_string_equal(get_cause(f), "NEEDED");
    spend(f, MINUTE, ASLEEP);
    assert_string_equal(get_cause(f), "");
}

static void switching_power_saving_off_ends_the_finding(void **state)
{
    struct fixture *f = *state;
    spend(f, NIGHT, AWAKE_DUTY);
    assert_string_equal(get_cause(f), "DUTY");
    spend(f, MINUTE, AWAKE_NO_POLICY);
    assert_string_equal(get_cause(f), "");
}

static void nobody_expects_a_saving_from_these_nights(void **state)
{
    struct fixture *f = *state;
    spend(f, DAY, AWAKE_PAUSED);
    assert_string_equal(get_cause(f), "");
    spend(f, DAY, AWAKE_FROZEN);
    assert_string_equal(get_cause(f), "");
    f->night_length = HOUR;
    spend(f, DAY, AWAKE_DECLINED);
    assert_string_equal(get_cause(f), "");
    f->night_length = NIGHT;
    f->host = NULL;
    spend(f, DAY, AWAKE_UNTESTED);
    assert_string_equal(get_cause(f), "");
}

static void a_cause_without_a_remedy_gets_one_that_helps_by_day(void **state)
{
    struct fixture *f = *state;
    spend(f, NIGHT, AWAKE_NO_DATA);
    assert_string_equal(get_member(f, "command"), "skein power enable --dry-run");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_longest_cause_is_named_before_the_night_ends),
        TEST(a_new_leader_continues_the_night_and_keeps_the_finding),
        TEST(a_cause_without_a_remedy_gets_one_that_helps_by_day),
        TEST(each_night_has_its_own_cause),
        TEST(a_late_standby_saves_the_night),
        TEST(a_few_minutes_of_standby_do_not),
        TEST(switching_power_saving_off_ends_the_finding),
        TEST(nobody_expects_a_saving_from_these_nights),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
