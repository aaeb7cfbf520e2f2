/* The BMC's answers, and BMCs that give none: in their place stand small scripts. */
#include "agent/io/host/sensors/bmc.h"

#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

static char program[] = "/tmp/bmc.XXXXXX";

static struct bmc *bmc_that(const char *script)
{
    FILE *f = fopen(program, "we");
    assert_non_null(f);
    fprintf(f, "#!/bin/sh\n%s\n", script);
    fclose(f);
    assert_int_equal(chmod(program, 0700), 0);
    return bmc_new(&(struct bmc_conf){
        .bmc = "127.0.0.1", .user = "u", .password_file = "/p", .program = program});
}

static void lines_are_sensors(void **state)
{
    (void)state;
    char text[] = "C\t23.5\tInlet Temp\nW\t180\tPwr Consumption\nskein-bmc: a warning\nC\tnan\tX\n"
                  "C\t\tY\nC\t1e99\tZ\nV\t1\tVolts\nC\t40";
    struct sensor_list list = {0};
    struct sensors_reading r;
    bmc_parse(text, &list);
    assert_int_equal(list.n, 2);
    sensors_judge(list.items, list.n, NULL, &r);
    assert_int_equal(r.inlet, 23500);
    assert_int_equal(r.watts, 180000);
    sensor_list_done(&list);
}

static void a_line_may_have_name_and_thresholds(void **state)
{
    (void)state;
    char text[] = "C\t22\tAir Inlet Temp 1\tTemp 1\t41\t45\nC\t50\tProcessor Temp\tTemp\t\t90\n"
                  "W\t80\tPower Supply 1\tPower Supply 1\nC\t9\tA\tlonger than it\tx\nC\t9\t\t\n";
    struct sensor_list list = {0};
    struct sensors_reading r;
    bmc_parse(text, &list);
    assert_int_equal(list.n, 5);
    sensors_judge(list.items, list.n, NULL, &r);
    assert_true(r.inlet == 22000 && r.inlet_max == 41000);
    assert_true(r.cpu == 50000 && r.cpu_max == 90000);
    assert_int_equal(r.watts, 80000);
    sensor_list_done(&list);
}

static void assert_one_reading(const char *script, int value)
{
    struct sensor_list list = {0};
    struct bmc *b = bmc_that(script);
    bmc_wait(b, 20000);
    bmc_read(b, &list);
    assert_int_equal(list.n, 1);
    assert_int_equal(list.items[0].value, value);
    sensor_list_done(&list);
    bmc_free(b);
}

static void an_answer_is_there_a_little_later(void **state)
{
    (void)state;
    assert_one_reading("printf 'C\\t21\\tInlet Temp\\n'", 21000);
}

static void a_part_is_better_than_nothing(void **state)
{
    (void)state;
    assert_one_reading("printf 'W\\t230\\tdcmi\\nskein-bmc: node busy\\n'; exit 3", 230000);
}

static void others_hold_up_nothing(void **state)
{
    (void)state;
    static const char *const scripts[] = {"exec sleep 1000", "echo why not; exit 1",
                                          "yes | head -c 1000000", "kill -SEGV $$"};
    for (size_t i = 0; i < ARRAY_SIZE(scripts); i++) {
        struct sensor_list list = {0};
        struct bmc *b = bmc_that(scripts[i]);
        for (int k = 0; k < 20; k++) {
            bmc_read(b, &list);
            poll(NULL, 0, 10);
        }
        assert_int_equal(list.n, 0);
        bmc_free(b);
    }
    assert_null(bmc_new(&(struct bmc_conf){.bmc = "off"}));
    bmc_read(NULL, NULL);
}

static int make_program(void **state)
{
    (void)state;
    int fd = mkstemp(program); /* a program that somebody may write does not run */
    return fd < 0 ? -1 : close(fd);
}

static int remove_program(void **state)
{
    (void)state;
    return remove(program);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_sensors),
        cmocka_unit_test(a_line_may_have_name_and_thresholds),
        cmocka_unit_test(an_answer_is_there_a_little_later),
        cmocka_unit_test(a_part_is_better_than_nothing),
        cmocka_unit_test(others_hold_up_nothing),
    };
    return cmocka_run_group_tests(tests, make_program, remove_program);
}
