/* Temperatures: configuration, and a machine without or with whatever sensors; what readings mean
 * is proved on made-up chips by tests/e2e/hosts/20-hypervisor.sh. */
#include "tests/lib/test.h"

#include <semaphore.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/host/sensors/patient.h"
#include "agent/io/host/sensors/rapl.h"
#include "agent/io/host/sensors/sensors.h"
#include "agent/io/host/sensors/throttle.h"
#include "proto/base/util.h"

static void configuration_is_checked(void **state)
{
    (void)state;
    struct err err = {0};
    struct sensors *s = NULL;
    struct sensors_conf conf = {.source = "ipmi"};
    assert_err(sensors_open(&conf, &s, &err), &err, ERR_INVALID, "neither \"hwmon\" nor \"none\"");
    conf = (struct sensors_conf){.source = "hwmon", .inlet = "Inlet Temp"};
    assert_err(sensors_open(&conf, &s, &err), &err, ERR_INVALID, "CHIP/LABEL");
    assert_null(s);
    sensors_close(NULL);
}

static void none_is_unknown(void **state)
{
    (void)state;
    struct err err = {0};
    struct sensors *s;
    struct sensors_reading r;
    struct sensors_conf conf = {.source = "none", .inlet = ""};
    assert_ok(sensors_open(&conf, &s, &err), &err);
    sensors_read(s, &r);
    assert_true(r.inlet == QUANTITY_UNKNOWN && r.inlet_max == QUANTITY_UNKNOWN);
    assert_true(r.cpu == QUANTITY_UNKNOWN && r.outlet == QUANTITY_UNKNOWN);
    sensors_close(s);
}

static void readings_are_plausible(void **state)
{
    (void)state;
    struct err err = {0};
    struct sensors *one, *two;
    struct sensors_conf conf = {.source = "hwmon"};
    assert_ok(sensors_open(&conf, &one, &err), &err);
    assert_ok(sensors_open(&conf, &two, &err), &err);
    for (int i = 0; i < 3; i++) {
        struct sensors_reading r;
        sensors_read(i % 2 == 0 ? one : two, &r);
        const milli all[] = {r.inlet, r.inlet_max, r.outlet, r.cpu, r.cpu_max};
        for (size_t k = 0; k < ARRAY_SIZE(all); k++)
            assert_true(all[k] == QUANTITY_UNKNOWN || (all[k] > 0 && all[k] < 150000));
    }
    sensors_close(one);
    struct sensors_reading r;
    sensors_read(two, &r); /* the other's end does not take the library away */
    sensors_close(two);
}

static bool knows_the_first(const char *path)
{
    return strstr(path, "hwmon0") != NULL;
}

static void put(const char *folder, const char *name, const char *text)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", folder, name);
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static void chips_of_other_buses_are_read(void **state)
{
    (void)state;
    char root[] = "/tmp/hwmon.XXXXXX";
    struct sensor_list list = {0};
    struct sensors_reading r;
    assert_non_null(mkdtemp(root));
    for (int i = 0; i < 3; i++) {
        _cleanup_(freep) char *folder = xasprintf("%s/hwmon%d", root, i);
        assert_int_equal(mkdir(folder, 0700), 0);
        put(folder, "name", i < 2 ? "scmi_sensors\n" : "drivetemp\n"); /* a disk is left in peace */
        put(folder, "temp1_input", i == 0 ? "90000\n" : "61000\n");
        put(folder, "temp1_label", "cpu_temp\n");
        put(folder, "temp2_input", "nonsense\n");
        put(folder, "power1_input", "7000000\n");
    }
    hwmon_read_others(root, knows_the_first, &list);
    assert_int_equal(list.n, 2);
    assert_string_equal(list.items[0].chip, "scmi_sensors-hwmon1");
    assert_int_equal(list.items[1].value, 7000);
    sensors_judge(list.items, list.n, NULL, &r);
    assert_int_equal(r.cpu, 61000);
    assert_true(r.watts == QUANTITY_UNKNOWN);
    sensor_list_done(&list);
    _cleanup_(freep) char *remove = xasprintf("rm -r %s", root);
    assert_int_equal(system(remove), 0);
}

static void put_package(const char *root, const char *id, const char *throttled_ms)
{
    static const char *const directories[] = {"", "topology", "thermal_throttle"};
    _cleanup_(freep) char *cpu = xasprintf("%s/cpu%s", root, id);
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", cpu, directories[i]);
        mkdir(path, 0700);
    }
    put(cpu, "topology/physical_package_id", id);
    put(cpu, "thermal_throttle/package_throttle_total_time_ms", throttled_ms);
}

static void the_worst_package_counts_for_throttling(void **state _unused_)
{
    char root[] = "/tmp/throttle.XXXXXX";
    struct throttle throttle = {0};
    assert_non_null(mkdtemp(root));
    put_package(root, "0", "90000");
    put_package(root, "64", "0");
    assert_true(throttle_read_percent(&throttle, root, 1000) == QUANTITY_UNKNOWN);
    put_package(root, "64", "3000");
    assert_int_equal(throttle_read_percent(&throttle, root, 11000), 30000);
    _cleanup_(freep) char *remove = xasprintf("rm -r %s", root);
    assert_int_equal(system(remove), 0);
}

static sem_t answer;

/* Reads flags degrees; from 50 on, only when the test lets it. */
static void read_slowly(struct sensor_list *list, unsigned flags)
{
    if (flags >= 50)
        sem_wait(&answer);
    sensor_list_add(list, &(struct sensor){.chip = "chip", .label = "label", .value = flags});
}

static milli read_patiently(struct patient *p, unsigned flags)
{
    struct sensor_list list = {0};
    patient_read(p, read_slowly, flags, &list);
    milli value = list.n == 1 ? list.items[0].value : QUANTITY_UNKNOWN;
    sensor_list_done(&list);
    return value;
}

static void a_chip_that_hangs_holds_nobody(void **state)
{
    (void)state;
    struct patient p = {.patience = 60000, .fresh = 600000};
    sem_init(&answer, 0, 0);
    assert_int_equal(read_patiently(&p, 40), 40);
    p.patience = 1;
    assert_int_equal(read_patiently(&p, 50), 40);
    assert_int_equal(read_patiently(&p, 41), 40); /* no second one begins */
    p.fresh = -1;
    assert_int_equal(read_patiently(&p, 41), QUANTITY_UNKNOWN);
    p.fresh = p.patience = 600000;
    sem_post(&answer);
    while (read_patiently(&p, 42) != 42)
        usleep(1000);
    assert_true(patient_done(&p));
}

static void energy_counters_tell_power(void **state)
{
    (void)state;
    char root[] = "/tmp/rapl.XXXXXX";
    struct rapl rapl = {0};
    struct sensor_list list = {0};
    assert_non_null(mkdtemp(root));
    _cleanup_(freep) char *cpu = xasprintf("%s/intel-rapl:0", root);
    _cleanup_(freep) char *memory = xasprintf("%s/intel-rapl:0:1", root);
    assert_int_equal(mkdir(cpu, 0700) | mkdir(memory, 0700), 0);
    put(cpu, "name", "package-0\n");
    put(cpu, "max_energy_range_uj", "1000000000\n");
    put(cpu, "energy_uj", "950000000\n");
    put(memory, "name", "dram\n");
    put(memory, "energy_uj", "5\n");
    rapl_read(&rapl, root, 1000, &list);
    assert_int_equal(list.n, 0);
    put(cpu, "energy_uj", "50000000\n"); /* it has begun anew */
    put(memory, "energy_uj", "8000005\n");
    rapl_read(&rapl, root, 2000, &list);
    rapl_read(&rapl, root, 2010, &list); /* too soon for another */
    assert_int_equal(list.n, 4);
    assert_int_equal(list.items[0].value, 100000);
    assert_int_equal(list.items[1].value, 8000);
    assert_int_equal(list.items[2].value, 100000);
    sensor_list_done(&list);
    _cleanup_(freep) char *remove = xasprintf("rm -r %s", root);
    assert_int_equal(system(remove), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(configuration_is_checked),
        cmocka_unit_test(none_is_unknown),
        cmocka_unit_test(readings_are_plausible),
        cmocka_unit_test(chips_of_other_buses_are_read),
        cmocka_unit_test(a_chip_that_hangs_holds_nobody),
        cmocka_unit_test(the_worst_package_counts_for_throttling),
        cmocka_unit_test(energy_counters_tell_power),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
