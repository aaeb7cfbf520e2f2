/* Which sensor tells what: machines as the kernel's drivers show them. */
#include "agent/core/sensors/sensor.h"

#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

#define NONE QUANTITY_UNKNOWN
#define SENSOR(of, called, at, unit, reads, high, critical)                                        \
    {                                                                                              \
        .chip = of, .label = called, .name_at = at, .kind = unit, .value = reads, .max = high,     \
        .crit = critical                                                                           \
    }
#define C(chip, label, value, max, crit) SENSOR(chip, label, 0, SENSOR_CELSIUS, value, max, crit)
#define W(chip, label, value) SENSOR(chip, label, 0, SENSOR_WATTS, value, NONE, NONE)
/* A BMC's, with what it is on. */
#define C_ON(entity, name, value)                                                                  \
    SENSOR("bmc", entity " " name, sizeof entity, SENSOR_CELSIUS, value, NONE, NONE)
#define W_ON(entity, name, value)                                                                  \
    SENSOR("bmc", entity " " name, sizeof entity, SENSOR_WATTS, value, NONE, NONE)

static struct sensors_reading judged;

#define JUDGE(names, ...)                                                                          \
    do {                                                                                           \
        struct sensor all_[] = {__VA_ARGS__};                                                      \
        sensors_judge(all_, ARRAY_SIZE(all_), names, &judged);                                     \
        for (size_t i_ = 0; i_ < ARRAY_SIZE(all_); i_++)                                           \
            assert_non_null(all_[i_].why);                                                         \
    } while (0)

static void the_hottest_of_all_sockets_counts_with_its_limit(void **state)
{
    (void)state;
    JUDGE(NULL, C("coretemp-isa-0000", "Package id 0", 51000, 80000, 90000),
          C("coretemp-isa-0001", "Package id 1", 62000, 84000, 94000),
          C("coretemp-isa-0001", "Core 3", 60000, 84000, 94000),
          C("pch_lewisburg-virtual-0", "temp1", 71000, NONE, NONE));
    assert_int_equal(judged.cpu, 62000);
    assert_int_equal(judged.cpu_max, 84000);
    assert_true(judged.inlet == NONE && judged.watts == NONE);
    JUDGE(NULL, C("cpu_thermal-virtual-0", "temp1", 44000, NONE, 110000));
    assert_int_equal(judged.cpu_max, 110000);
}

static void zen_is_read_by_its_die_and_has_no_limit_of_old_processors(void **state)
{
    (void)state;
    JUDGE(NULL, C("k10temp-pci-00c3", "Tctl", 83000, NONE, NONE),
          C("k10temp-pci-00c3", "Tdie", 56000, 70000, NONE));
    assert_int_equal(judged.cpu, 56000);
    assert_true(judged.cpu_max == NONE);
    JUDGE(NULL, C("k10temp-pci-00c3", "Tccd1", 93000, NONE, NONE),
          C("k10temp-pci-00c3", "Tctl", 92000, NONE, NONE));
    assert_int_equal(judged.cpu, 92000);
    JUDGE(NULL, C("nct6687-isa-0a20", "CPU", 58000, 61000, NONE));
    assert_int_equal(judged.cpu, 58000);
    assert_int_equal(judged.cpu_max, QUANTITY_UNKNOWN);
    JUDGE(NULL, C("k10temp-pci-00c3", "temp1", 41000, 70000, 90000)); /* an Opteron */
    assert_int_equal(judged.cpu_max, 70000);
}

static void labels_are_not_mistaken(void **state)
{
    (void)state;
    JUDGE(NULL, C("zenpower-pci-00c3", "cpu0 Tdie", 86000, 85000, NONE), /* two sockets */
          C("zenpower-pci-00cb", "cpu1 Tctl", 96000, NONE, NONE));
    assert_int_equal(judged.cpu, 86000);
    JUDGE(NULL, C("lm75-i2c-0-48", "Outside", 12000, NONE, NONE),
          C("bmc", "32-P/S 1 Inlet", 33000, NONE, NONE), W("power_meter-acpi-0", "power1", 1000));
    assert_true(judged.cpu == NONE && judged.inlet == NONE && judged.watts == NONE);
    JUDGE(NULL, C("nct6798-isa-0290", "TSI0_TEMP", 48000, NONE, NONE),
          C_ON("External Environment", "Temp 1", 16000));
    assert_true(judged.cpu == 48000 && judged.inlet == 16000);
}

static void inputs_that_float_tell_nothing(void **state)
{
    (void)state;
    static const milli floating[] = {127000, 127500, -128000, -62500, 0,
                                     216000, 105000, 91000,   NONE};
    for (size_t i = 0; i < ARRAY_SIZE(floating); i++) {
        JUDGE(NULL, C("nct6779-isa-0290", "CPUTIN", floating[i], 80000, NONE));
        assert_true(judged.cpu == NONE && judged.cpu_max == NONE);
    }
    JUDGE(NULL, C("nct6779-isa-0290", "CPUTIN", 47000, 80000, NONE));
    assert_int_equal(judged.cpu, 47000);
    JUDGE(NULL, C("nct6779-isa-0290", "CPUTIN", 47000, 80000, NONE),
          C("nct6779-isa-0290", "PECI Agent 0", 39000, 0, 99000));
    assert_int_equal(judged.cpu, 39000);
    assert_int_equal(judged.cpu_max, 99000);
    JUDGE(NULL, C("atk0110-acpi-0", "CPU Temperature", 68000, 65000, 90000)); /* hot, not afloat */
    assert_true(judged.cpu == 68000 && judged.cpu_max == 65000);
    struct sensor faulty = C("coretemp-isa-0000", "Core 0", 50000, NONE, NONE);
    faulty.fault = true;
    JUDGE(NULL, faulty);
    assert_true(judged.cpu == NONE);
}

static void air_inside_the_case_is_no_inlet(void **state)
{
    (void)state;
    JUDGE(NULL, C("it8665-isa-0290", "Ambient", 35000, 43000, NONE),
          C("dell_smm-isa-0000", "Ambient", 36000, NONE, NONE),
          C("asusec-isa-0000", "Water_In", 30000, NONE, NONE),
          C("bmc", "DIMM_Inlet_TEMP", 33000, NONE, NONE));
    assert_true(judged.inlet == NONE);
    JUDGE(NULL, C("bmc", "Ambient Temp", 23000, 42000, 47000),
          C("bmc", "Exhaust Temp", 34000, 70000, 75000));
    assert_int_equal(judged.inlet, 23000);
    assert_int_equal(judged.inlet_max, 42000);
    assert_int_equal(judged.outlet, 34000);
    JUDGE(NULL, C("bmc", "01-Inlet Ambient", 21000, 42000, NONE),
          C("bmc", "PS1 Ambient Temp", 31000, NONE, NONE));
    assert_int_equal(judged.inlet, 21000);
    JUDGE(NULL, C("bmc", "BB Inlet Temp", 29000, NONE, NONE),
          C("bmc", "Front Panel Temp", 22000, NONE, NONE));
    assert_int_equal(judged.inlet, 22000);
}

static void power_is_that_of_the_whole_machine(void **state)
{
    (void)state;
    JUDGE(NULL, W("amdgpu-pci-0008", "PPT", 12000), W("fam15h_power-pci-00c4", "power1", 23000),
          W("power_meter-acpi-0", "power1", 4290000000),
          W("apm_xgene-isa-0000", "CPU power", 11000));
    assert_true(judged.watts == NONE);
    JUDGE(NULL, W("rapl", "package-0", 80000), W("rapl", "package-1", 70000));
    assert_int_equal(judged.watts, 150000);
    JUDGE(NULL, W("rapl", "package-0", 80000), W("power_meter-acpi-0", "power1", 212000));
    assert_int_equal(judged.watts, 212000);
    JUDGE(NULL, W("power_meter-acpi-0", "power1", 212000), W("bmc", "PS1 Input Power", 110000),
          W("bmc", "PS2 Input Power", 120000), W("bmc", "PS2 Output Power", 109000));
    assert_int_equal(judged.watts, 230000);
    JUDGE(NULL, W("bmc", "PS1 Input Power", 110000), W("bmc", "Pwr Consumption", 224000),
          W("bmc", "dcmi", 226000));
    assert_int_equal(judged.watts, 226000);
    JUDGE(NULL, W("bmc", "Power Supply 1", 150000), W("bmc", "PS 1 Input", 160000),
          W("bmc", "Power Supply 2", 140000), W("bmc", "PS 2 Input", 150000)); /* each once */
    assert_int_equal(judged.watts, 310000);
    JUDGE(NULL, W_ON("Power Supply 1", "PSU1 Power", 90000),
          W_ON("Power Supply 2", "PSU2 Power", 85000),
          W_ON("Power Supply 3", "Total Power", 170000));
    assert_int_equal(judged.watts, 170000);
}

static void other_architectures_name_things_their_own_way(void **state)
{
    (void)state;
    static const char *const chips[] = {"cpu-virtual-0", "ap_thermal_cpu1-virtual-0",
                                        "core_cluster-virtual-0", "pvt@1000-isa-0000",
                                        "scpi_sensors-isa-0000"};
    for (size_t i = 0; i < ARRAY_SIZE(chips); i++) {
        JUDGE(NULL, C(chips[i], "", 51000, NONE, NONE),
              C("gpu-virtual-0", "temp1", 60000, NONE, NONE));
        assert_int_equal(judged.cpu, 51000);
    }
    JUDGE(NULL, C("scmi_sensors-hwmon0", "gpu_core", 70000, NONE, NONE),
          C("scmi_sensors-hwmon0", "PMIC", 65000, NONE, NONE),
          C("scmi_sensors-hwmon0", "tsens", 48000, NONE, NONE));
    assert_int_equal(judged.cpu, 48000);
    JUDGE(NULL, C("scmi_sensors-hwmon0", "tsens", 48000, NONE, NONE),
          C("scmi_sensors-hwmon0", "cpu0", 45000, NONE, NONE));
    assert_int_equal(judged.cpu, 45000);
}

static void meters_of_parts_and_caps_are_not_the_machine(void **state)
{
    (void)state;
    JUDGE(NULL, W("aem2-isa-0001", "power1", 250000), W("aem2-isa-0001", "power2", 310000),
          W("aem2-isa-0001", "power4", 700000));
    assert_int_equal(judged.watts, 310000);
    JUDGE(NULL, W("ibmpowernv-isa-0000", "power1", 200000));
    assert_int_equal(judged.watts, 200000);
    JUDGE(NULL, W("power_meter-acpi-0", "Grace Power Socket 0", 90000),
          W("power_meter-acpi-0", "CPU Power Socket 0", 70000),
          W("power_meter-acpi-0", "Grace Power Socket 1", 80000));
    assert_int_equal(judged.watts, 170000);
}

static void what_a_sensor_is_on_is_not_its_name(void **state)
{
    (void)state;
    JUDGE(NULL, C_ON("Air Inlet 1", "01-Inlet Ambient", 21000),
          C_ON("Air Inlet 2", "12-Front Ambient", 33000));
    assert_int_equal(judged.inlet, 21000);
    JUDGE(NULL, C_ON("Air Inlet 1", "Temp_BP", 28000),
          C_ON("Air Inlet 2", "Temp_Ambient_FP", 24000),
          C_ON("System Board", "Temp_Inlet_MB", 31000));
    assert_int_equal(judged.inlet, 24000);
    JUDGE(NULL, C_ON("System Board", "Ambient Temp", 22000),
          C_ON("System Board", "HBA Inlet", 40000), C_ON("Power Supply 1", "Inlet Temp", 35000));
    assert_int_equal(judged.inlet, 22000);
    JUDGE(NULL, C_ON("Air Inlet", "Temp 1", 19000), C_ON("Processor 2", "Temp 3", 44000),
          C_ON("Processor Module 1", "Temp 9", 70000));
    assert_true(judged.inlet == 19000 && judged.cpu == 44000);
    JUDGE(NULL, W_ON("System Board", "P12V_AUX_PWR", 30000),
          W_ON("Add-in Card", "Total Power", 250000));
    assert_true(judged.watts == NONE);
    JUDGE(NULL, W_ON("Power Supply 1", "Input Power", 120000),
          W_ON("Power Supply 2", "Input Power", 110000),
          W_ON("Power Supply 2", "Output Power", 100000), W_ON("System Board", "MB_Power", 90000));
    assert_int_equal(judged.watts, 230000);
}

/* What vendors call things, each alone: of which place it is. */
static void vendors_have_many_names(void **state)
{
    (void)state;

    static const struct {
        const char *label;
        enum sensor_kind kind;
        enum sensor_place place;
    } names[] = {
        {"/SYS/T_AMB", SENSOR_CELSIUS, PLACE_INLET},
        {"Ambient", SENSOR_CELSIUS, PLACE_INLET},
        {"Front Panel Temp", SENSOR_CELSIUS, PLACE_INLET},
        {"Exit Air Temp", SENSOR_CELSIUS, PLACE_OUTLET},
        {"02-CPU 1", SENSOR_CELSIUS, PLACE_CPU},
        {"Power Supply 1 Ambient Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"HDD Inlet Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"P1 Therm Margin", SENSOR_CELSIUS, PLACE_NONE},
        {"CPU1 VRM Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"System Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"CPU0 Tjmax", SENSOR_CELSIUS, PLACE_NONE},
        {"CPU1 VRD Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"CPU1_DTS", SENSOR_CELSIUS, PLACE_NONE},
        {"CPU Ambient", SENSOR_CELSIUS, PLACE_NONE},
        {"CPU2 VDDQ Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"PS 2 Inlet", SENSOR_CELSIUS, PLACE_NONE},
        {"NIC0_Inlet_Temp", SENSOR_CELSIUS, PLACE_NONE},
        {"FP_TEMP_SENSOR", SENSOR_CELSIUS, PLACE_INLET},
        {"MB_Inlet_TEMP", SENSOR_CELSIUS, PLACE_INLET},
        {"PS 1 Input", SENSOR_WATTS, PLACE_WATTS},
        {"PS 1 Output", SENSOR_WATTS, PLACE_NONE},
        {"Peak Power", SENSOR_WATTS, PLACE_NONE},
        {"Processor 1 Total Power", SENSOR_WATTS, PLACE_NONE},
        {"System Level", SENSOR_WATTS, PLACE_WATTS},
        {"POWER_USAGE", SENSOR_WATTS, PLACE_WATTS},
        {"PS1 Power In", SENSOR_WATTS, PLACE_WATTS},
        {"PSU1_POUT", SENSOR_WATTS, PLACE_NONE},
        {"CPU Power", SENSOR_WATTS, PLACE_NONE},
    };

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        struct sensor s = {.chip = "bmc",
                           .label = names[i].label,
                           .kind = names[i].kind,
                           .value = names[i].kind == SENSOR_WATTS ? 200000 : 30000};
        sensors_judge(&s, 1, NULL, &judged);
        if (s.place != names[i].place || s.counts != (s.place != PLACE_NONE))
            fail_msg("%s: %s", names[i].label, s.why);
    }
}

static void people_know_better(void **state)
{
    (void)state;
    const struct sensor_names names = {
        .of = {[PLACE_INLET] = "it87*/ambient", [PLACE_CPU] = "nct*/CPUTIN"}};
    JUDGE(&names, C("it8728-isa-0290", "Inlet", 20000, NONE, NONE),
          C("it8728-isa-0290", "Ambient", 25000, NONE, NONE),
          C("nct6776-isa-0290", "CPUTIN", 85000, 80000, NONE),
          C("coretemp-isa-0000", "Package id 0", 50000, 80000, NONE));
    assert_int_equal(judged.inlet, 25000);
    assert_int_equal(judged.cpu, 85000);
    const struct sensor_names gone = {.of = {[PLACE_CPU] = "k10temp*/*"}};
    JUDGE(&gone, C("coretemp-isa-0000", "Package id 0", 50000, 80000, NONE));
    assert_true(judged.cpu == NONE);
}

static void the_throttling_temperature_is_the_critical_limit(void **state)
{
    (void)state;
    JUDGE(NULL, C("coretemp-isa-0000", "Package id 0", 51000, 87000, 97000));
    assert_int_equal(judged.cpu_throttle, 97000);
    JUDGE(NULL, C("k10temp-pci-00c3", "Tctl", 83000, NONE, NONE),
          C("bmc", "CPU1 Temp", 80000, NONE, 100000));
    assert_int_equal(judged.cpu_throttle, 100000);
    JUDGE(NULL, C("k10temp-pci-00c3", "Tctl", 83000, NONE, NONE),
          C("bmc", "02-CPU 1", 40000, NONE, 70000));
    assert_true(judged.cpu_throttle == NONE);
}

static void the_inlet_keeps_both_thresholds(void **state _unused_)
{
    JUDGE(NULL, C("bmc", "Inlet Temp", 22000, 38000, 42000));
    assert_int_equal(judged.inlet_max, 38000);
    assert_int_equal(judged.inlet_critical, 42000);
    JUDGE(NULL, C("bmc", "Inlet Temp", 22000, 38000, 255000));
    assert_true(judged.inlet_critical == NONE);
}

static void ignored_sensors_and_parts_do_not_count(void **state _unused_)
{
    const struct sensor_names names = {.ignored = "bmc/inlet*, PSU [2],Fan 1"};
    JUDGE(&names, C("bmc", "Inlet Temp", 45000, NONE, NONE),
          C("bmc", "Ambient Temp", 22000, NONE, NONE),
          {.chip = "bmc", .label = "PSU [2]", .kind = SENSOR_PART, .fault = true},
          {.chip = "bmc", .label = "Fan 10", .kind = SENSOR_PART, .fault = true});
    assert_int_equal(judged.inlet, 22000);
    assert_string_equal(judged.failed_parts, "Fan 10");
}

static void the_listed_failed_parts_can_be_ignored(void **state _unused_)
{
    static const char *const labels[] = {"Fan 5, rear", "System Board Redundant Fan Module 10",
                                         "System Board Redundant Fan Module 11",
                                         "System Board Fan 12"};
    struct sensor parts[ARRAY_SIZE(labels)];
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
        parts[i] =
            (struct sensor){.chip = "bmc", .label = labels[i], .kind = SENSOR_PART, .fault = true};
    struct sensors_reading first;
    sensors_judge(parts, ARRAY_SIZE(parts), NULL, &first);
    assert_true(ends_with(first.failed_parts, "Module 11"));
    const struct sensor_names names = {.ignored = first.failed_parts};
    sensors_judge(parts, ARRAY_SIZE(parts), &names, &judged);
    assert_string_equal(judged.failed_parts, "System Board Fan 12");
}

static void an_unselected_sensor_says_why(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"bmc/Front", "another sensor"}, {"bmc/Frnot", "does not exist"}, {"none", "disables"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct sensor all[] = {C("bmc", "Inlet Temp", 22000, NONE, NONE),
                               C("bmc", "Front", 21000, NONE, NONE)};
        const struct sensor_names names = {.of[PLACE_INLET] = cases[i][0]};
        sensors_judge(all, ARRAY_SIZE(all), &names, &judged);
        assert_non_null(strstr(all[0].why, cases[i][1]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_hottest_of_all_sockets_counts_with_its_limit),
        cmocka_unit_test(zen_is_read_by_its_die_and_has_no_limit_of_old_processors),
        cmocka_unit_test(the_throttling_temperature_is_the_critical_limit),
        cmocka_unit_test(the_inlet_keeps_both_thresholds),
        cmocka_unit_test(ignored_sensors_and_parts_do_not_count),
        cmocka_unit_test(the_listed_failed_parts_can_be_ignored),
        cmocka_unit_test(an_unselected_sensor_says_why),
        cmocka_unit_test(labels_are_not_mistaken),
        cmocka_unit_test(inputs_that_float_tell_nothing),
        cmocka_unit_test(air_inside_the_case_is_no_inlet),
        cmocka_unit_test(power_is_that_of_the_whole_machine),
        cmocka_unit_test(other_architectures_name_things_their_own_way),
        cmocka_unit_test(meters_of_parts_and_caps_are_not_the_machine),
        cmocka_unit_test(what_a_sensor_is_on_is_not_its_name),
        cmocka_unit_test(vendors_have_many_names),
        cmocka_unit_test(people_know_better),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
