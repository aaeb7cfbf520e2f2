/* skein sensors: what this machine measures, what counts as what, and why. skein-agent reads it,
 * without running as one. */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/agent_program.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/show/table.h"
#include "proto/base/process.h"
#include "proto/canon.h"

/* What skein-agent says of the sensors; NULL: it has said why not. */
static json_t *ask(const char *config)
{
    _cleanup_(freep) char *program = agent_program();
    const char *const args[] = {program, "--sensors", config != NULL ? "-c" : NULL, config, NULL};
    int ends[2];
    pid_t pid;
    if (program == NULL || pipe2(ends, O_CLOEXEC) < 0)
        return NULL;
    fflush(NULL);
    const int files[] = {PROCESS_INHERIT, ends[1]};
    const struct process_conf conf = {
        .argv = args, .path = program, .files = files, .n_files = ARRAY_SIZE(files)};
    int rc = process_spawn(&conf, &pid);
    if (rc != 0)
        fprintf(stderr, "error: skein-agent: %s\n", strerror(rc));
    close(ends[1]);
    FILE *answer = fdopen(ends[0], "r");
    json_t *doc = answer != NULL ? json_loadf(answer, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    if (answer != NULL)
        fclose(answer);
    if (rc != 0 || process_wait(pid) != 0) {
        json_decref(doc);
        return NULL;
    }
    return doc;
}

/* ---- for people ---- */

static char *quantity(milli value, const char *unit)
{
    return value == QUANTITY_UNKNOWN ? xstrdup("unknown")
                                     : xasprintf("%.1f %s", (double)value / 1000, unit);
}

static void print_summary(const json_t *doc)
{
    static const struct {
        const char *name, *key, *max, *unit, *unknown;
    } lines[] = {
        {"processor", "cpu_celsius", "cpu_max_celsius", "°C",
         "load the sensor driver: modprobe coretemp (Intel) or k10temp (AMD)"},
        {"inlet air", "inlet_celsius", "inlet_max_celsius", "°C", NULL},
        {"outlet air", "outlet_celsius", "", "°C", NULL},
        {"power", "watts", "", "W", NULL},
    };

    for (size_t i = 0; i < ARRAY_SIZE(lines); i++) {
        milli value = milli_at(doc, lines[i].key), max = milli_at(doc, lines[i].max);
        _cleanup_(freep) char *text = quantity(value, lines[i].unit);
        printf("%-11s %s", lines[i].name, text);
        if (max != QUANTITY_UNKNOWN)
            printf(" (limit %.0f)", (double)max / 1000);
        if (value == QUANTITY_UNKNOWN && lines[i].unknown != NULL)
            printf(" - %s", lines[i].unknown);
        putchar('\n');
    }
    if (json_is_number(json_at(doc, "inlet_critical_celsius")))
        printf("%-11s inlet air of %.0f °C\n", "critical",
               json_number_value(json_at(doc, "inlet_critical_celsius")));
    if (json_is_number(json_at(doc, "cpu_throttle_celsius")))
        printf("%-11s at %.0f °C\n", "throttling",
               json_number_value(json_at(doc, "cpu_throttle_celsius")));
    if (json_is_number(json_at(doc, "fan_percent")))
        printf("%-11s %.0f %%\n", "fans", json_number_value(json_at(doc, "fan_percent")));
    if (text_at(doc, "failed_parts") != NULL)
        printf("%-11s %s\n", "failed", text_at(doc, "failed_parts"));
    if (text_at(doc, "bmc_error") != NULL)
        printf("%-11s cannot be read: %s\n", "BMC", text_at(doc, "bmc_error"));
}

/* What counts comes first, then what could, then the rest. */
static int order_of(const json_t *sensor)
{
    if (json_is_true(json_object_get(sensor, "counts")))
        return 0;
    return text_at(sensor, "of") != NULL ? 1 : 2;
}

static char *name_cell(const json_t *sensor)
{
    return xasprintf("%s/%s", text_or(sensor, "chip", "?"), text_or(sensor, "label", "?"));
}

static char *reading_cell(const json_t *sensor)
{
    if (json_at(sensor, "watts") != NULL)
        return quantity(milli_at(sensor, "watts"), "W");
    if (json_at(sensor, "percent") != NULL)
        return quantity(milli_at(sensor, "percent"), "%");
    return quantity(milli_at(sensor, "celsius"), "°C");
}

static char *role_cell(const json_t *sensor)
{
    return xstrdup(json_path_is_true(sensor, "counts") ? text_or(sensor, "of", "-") : "-");
}

static void print_sensors(const json_t *sensors)
{
    static const struct table_column columns[] = {{"SENSOR", .cell = name_cell},
                                                  {"READS", .cell = reading_cell, .right = true},
                                                  {"COUNTS AS", .cell = role_cell},
                                                  {"WHY", .path = "why", .absent = ""}};
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    for (int order = 0; order < 3; order++)
        JSON_EACH (sensor, sensors)
            if (order_of(sensor) == order)
                table_add_row(t, sensor);
    table_print(t, stdout);
}

CLI_COMMAND(
    cmd_sensors, const char *, config, (.name = "sensors", .formats = CLI_JSON, .column = 22),
    "usage: skein sensors [-o table|json] [--config FILE]\n\n"
    "Show this machine's sensors, and which ones Skein uses for the CPU temperature, the air\n"
    "temperatures and the power draw. The agent does not have to be running.\n\n"
    "If several sensors are equally suitable, Skein uses the hottest. Implausible readings are\n"
    "ignored. To choose another sensor, set the host's tag sensors.cpu, sensors.inlet,\n"
    "sensors.outlet or sensors.watts to its name. The tag sensors.ignore lists the sensors,\n"
    "fans and power supplies that do not count.\n\n",
    OPTION("-c, --config FILE", config,
           "the agent's configuration (default: /etc/skein/agent.conf, if\n"
           "readable)"),
    HELP_TEXT("\n"
              "The JSON output has all sensors and the fields cpu_celsius, cpu_max_celsius, "
              "inlet_celsius,\n"
              "inlet_max_celsius, inlet_critical_celsius, outlet_celsius, cpu_throttle_celsius,\n"
              "fan_percent, failed_parts and watts.\n"
              "A field is null if there is no sensor "
              "for it. bmc_error says why the BMC cannot be read.\n"),
    EXAMPLES("  skein sensors\n"
             "  skein sensors -o json | jq .cpu_celsius\n"
             "  skein host tag hv1 'sensors.inlet=bmc/Front Panel Temp'\n"))
{
    _cleanup_json_ json_t *doc = ask(config);
    if (doc == NULL)
        return 1;
    if (cli_print_or_tidy(cli, &doc))
        return 0;
    print_summary(doc);
    if (json_array_size(json_object_get(doc, "sensors")) > 0)
        putchar('\n');
    print_sensors(json_object_get(doc, "sensors"));
    return 0;
}
