/* skein-bmc - asks this machine's BMC for temperatures and power, prints them, and ends.
 *
 * usage: skein-bmc CACHE [ADDRESS USER PASSWORD-FILE | DIRECTORY HOST]
 *
 * A program of its own: a BMC that hangs holds nobody else, and its libraries weigh on no agent.
 * CACHE is a folder for what the BMC's sensors are called, whose reading takes long ("": none is
 * kept). DIRECTORY and HOST name a BMC record, for IPMI or Redfish. The default is /dev/ipmi0.
 *
 * A line has these fields, with tabs between them: C (degrees) or W (watts), the value, the label
 * ("Power Supply 1 Temp"); then, where the BMC's records say them, the sensor's own name ("Temp")
 * and its upper non-critical and critical thresholds. F is a fan with its speed in percent, and X
 * is a failed fan or power supply. agent/io/host/sensors/bmc.c reads them.
 *
 * Exit status: 0 all was read, 3 a part, 1 nothing. */
#include <freeipmi/freeipmi.h>
#include <ipmi_monitoring.h>
#include <ipmi_monitoring_bitmasks.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/bmc/field.h"
#include "agent/io/bmc/redfish.h"
#include "agent/io/host/device_files.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

#define SESSION_MS 6000    /* of silence: the BMC is gone */
#define AGAIN_MS 700       /* a packet is lost */
#define RECORDS "records." /* in the cache, before the BMC's address */
#define LONGEST 100        /* seconds; the agent gives up earlier */

struct bmc {
    const char *address, *user;
    char password[64]; /* IPMI allows 20 */
    size_t way;        /* index of ways */
};

/* Over the network: 2.0, 2.0 as some controllers want it, what old ones speak, and 2.0 with SHA-256
 * (cipher suite 17), which is all that new ones take. */
static const struct {
    enum ipmi_monitoring_protocol_version version;
    unsigned workaround;
    uint8_t ciphers;
} ways[] = {
    {IPMI_MONITORING_PROTOCOL_VERSION_2_0, 0, 3},
    {IPMI_MONITORING_PROTOCOL_VERSION_2_0,
     IPMI_MONITORING_WORKAROUND_FLAGS_PROTOCOL_VERSION_2_0_OPEN_SESSION_PRIVILEGE, 3},
    {IPMI_MONITORING_PROTOCOL_VERSION_1_5, 0, 3},
    {IPMI_MONITORING_PROTOCOL_VERSION_2_0, 0, 17},
};

static int open_way(ipmi_ctx_t ctx, const struct bmc *b, size_t way)
{
    if (ways[way].version == IPMI_MONITORING_PROTOCOL_VERSION_2_0)
        return ipmi_ctx_open_outofband_2_0(ctx, b->address, b->user, b->password, NULL, 0,
                                           IPMI_PRIVILEGE_LEVEL_USER, ways[way].ciphers, SESSION_MS,
                                           AGAIN_MS, ways[way].workaround, IPMI_FLAGS_DEFAULT);
    return ipmi_ctx_open_outofband(ctx, b->address, b->user, b->password,
                                   IPMI_AUTHENTICATION_TYPE_MD5, IPMI_PRIVILEGE_LEVEL_USER,
                                   SESSION_MS, AGAIN_MS, ways[way].workaround, IPMI_FLAGS_DEFAULT);
}

/* Which way worked the last time: each that does not leaves a session behind for a while, and a BMC
 * has few. */
static size_t last_way(const char *cache)
{
    unsigned way = 0;
    _cleanup_(freep) char *path = cache[0] != '\0' ? xasprintf("%s/way", cache) : NULL;
    _cleanup_(fclosep) FILE *f = path != NULL ? fopen(path, "re") : NULL;
    char line[16];
    if (f != NULL && fgets(line, sizeof line, f) != NULL)
        way = (unsigned)strtoul(line, NULL, 10);
    if (way >= ARRAY_SIZE(ways))
        way = 0;
    return way;
}

static void remember_way(const char *cache, size_t way)
{
    _cleanup_(freep) char *path = cache[0] != '\0' ? xasprintf("%s/way", cache) : NULL;
    FILE *f = path != NULL ? fopen(path, "we") : NULL;
    if (f == NULL)
        return;
    fprintf(f, "%zu\n", way);
    fclose(f);
}

static ipmi_ctx_t open_bmc(struct bmc *b, const char *cache)
{
    ipmi_ctx_t ctx = ipmi_ctx_create();
    if (ctx == NULL)
        return NULL;
    if (b->address == NULL) {
        if (ipmi_ctx_open_inband(ctx, IPMI_DEVICE_OPENIPMI, 1, 0, 0, NULL, 0, 0) == 0)
            return ctx;
        fprintf(stderr, "skein-bmc: /dev/ipmi0: %s\n", ipmi_ctx_errormsg(ctx));
        ipmi_ctx_destroy(ctx);
        return NULL;
    }
    for (size_t i = 0, first = last_way(cache); i < ARRAY_SIZE(ways); i++) {
        size_t way = (first + i) % ARRAY_SIZE(ways);
        if (open_way(ctx, b, way) == 0) {
            b->way = way;
            if (way != first)
                remember_way(cache, way);
            return ctx;
        }
        int why = ipmi_ctx_errnum(ctx);
        if (why == IPMI_ERR_CONNECTION_TIMEOUT || why == IPMI_ERR_HOSTNAME_INVALID)
            break;
    }
    fprintf(stderr, "skein-bmc: %s: %s\n", b->address, ipmi_ctx_errormsg(ctx));
    ipmi_ctx_destroy(ctx);
    return NULL;
}

/* What the whole machine draws, as DCMI has it; many controllers name no sensor for that. */
static bool print_dcmi(ipmi_ctx_t ctx)
{
    uint64_t watts, active;
    fiid_obj_t answer = fiid_obj_create(tmpl_cmd_dcmi_get_power_reading_rs);
    bool told = answer != NULL &&
                ipmi_cmd_dcmi_get_power_reading(
                    ctx, IPMI_DCMI_POWER_READING_MODE_SYSTEM_POWER_STATISTICS, 0, answer) == 0 &&
                fiid_obj_get(answer, "power_reading_state.power_measurement", &active) == 1 &&
                active == IPMI_DCMI_POWER_READING_STATE_POWER_MEASUREMENT_ACTIVE &&
                fiid_obj_get(answer, "current_power", &watts) == 1;
    if (told)
        printf("W\t%u\tdcmi\n", (unsigned)watts);
    fiid_obj_destroy(answer);
    return told;
}

static double in_our_unit(double value, int units)
{
    return units == IPMI_MONITORING_SENSOR_UNITS_FAHRENHEIT ? (value - 32) / 1.8 : value;
}

/* Of the record at which records stands. */
static void print_thresholds(ipmi_sdr_ctx_t records, int units)
{
    uint8_t has[2];
    double *upper[2] = {NULL, NULL};
    if (ipmi_sdr_parse_threshold_readable(records, NULL, 0, NULL, NULL, NULL, &has[0], &has[1],
                                          NULL) < 0 ||
        ipmi_sdr_parse_thresholds(records, NULL, 0, NULL, NULL, NULL, &upper[0], &upper[1], NULL) <
            0)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(upper); i++) {
        putchar('\t');
        if (has[i] != 0 && upper[i] != NULL)
            printf("%.3f", in_our_unit(*upper[i], units));
        free(upper[i]);
    }
}

/* libipmimonitoring cuts labels at 32 characters and tells no thresholds: the record has both. */
static bool print_record(ipmi_monitoring_ctx_t ctx, ipmi_sdr_ctx_t records, int units)
{
    char label[IPMI_SDR_MAX_SENSOR_NAME_LENGTH + 1] = "",
                                                 name[IPMI_SDR_MAX_ID_STRING_LENGTH + 1] = "";
    uint16_t id = (uint16_t)ipmi_monitoring_sensor_read_record_id(ctx);
    uint8_t number = (uint8_t)ipmi_monitoring_sensor_read_sensor_number(ctx);
    if (records == NULL || ipmi_sdr_cache_search_record_id(records, id) < 0 ||
        ipmi_sdr_parse_id_string(records, NULL, 0, name, sizeof name - 1) < 0 ||
        ipmi_sdr_parse_entity_sensor_name(records, NULL, 0, number,
                                          IPMI_SDR_SENSOR_NAME_FLAGS_IGNORE_SHARED_SENSORS, label,
                                          sizeof label - 1) < 0)
        return false;
    print_text(label);
    print_text(name);
    print_thresholds(records, units);
    return true;
}

/* Returns true if a fan's or power supply's sensor reports a failure. An empty slot does not. */
static bool has_failed(ipmi_monitoring_ctx_t ctx)
{
    int type = ipmi_monitoring_sensor_read_sensor_type(ctx);
    int bits = ipmi_monitoring_sensor_read_sensor_bitmask(ctx);
    bool is_fan = type == IPMI_MONITORING_SENSOR_TYPE_FAN;
    if (bits <= 0 || (!is_fan && type != IPMI_MONITORING_SENSOR_TYPE_POWER_SUPPLY))
        return false;
    switch (ipmi_monitoring_sensor_read_sensor_bitmask_type(ctx)) {
    case IPMI_MONITORING_SENSOR_BITMASK_TYPE_THRESHOLD:
        return is_fan &&
               (bits &
                IPMI_MONITORING_SENSOR_BITMASK_THRESHOLD_AT_OR_BELOW_LOWER_CRITICAL_THRESHOLD) != 0;
    case IPMI_MONITORING_SENSOR_BITMASK_TYPE_REDUNDANCY:
        return is_fan && (bits & IPMI_MONITORING_SENSOR_BITMASK_REDUNDANCY_LOST) != 0;
    case IPMI_MONITORING_SENSOR_BITMASK_TYPE_POWER_SUPPLY:
        return (bits &
                (IPMI_MONITORING_SENSOR_BITMASK_POWER_SUPPLY_POWER_SUPPLY_FAILURE_DETECTED |
                 IPMI_MONITORING_SENSOR_BITMASK_POWER_SUPPLY_POWER_SUPPLY_INPUT_LOST_AC_DC)) != 0;
    default:
        return false;
    }
}

static void print_part(ipmi_monitoring_ctx_t ctx)
{
    const double *value = ipmi_monitoring_sensor_read_sensor_reading(ctx);
    const char *label = ipmi_monitoring_sensor_read_sensor_name(ctx);
    bool is_fan_speed =
        value != NULL &&
        ipmi_monitoring_sensor_read_sensor_type(ctx) == IPMI_MONITORING_SENSOR_TYPE_FAN &&
        ipmi_monitoring_sensor_read_sensor_units(ctx) == IPMI_MONITORING_SENSOR_UNITS_PERCENT &&
        ipmi_monitoring_sensor_read_sensor_reading_type(ctx) ==
            IPMI_MONITORING_SENSOR_READING_TYPE_DOUBLE;
    if (has_failed(ctx))
        fputs("X\t1", stdout);
    else if (is_fan_speed)
        printf("F\t%.3f", *value);
    else
        return;
    print_text(label != NULL ? label : "unnamed part");
    putchar('\n');
}

static void print_sensor(ipmi_monitoring_ctx_t ctx, ipmi_sdr_ctx_t records)
{
    int units = ipmi_monitoring_sensor_read_sensor_units(ctx);
    const double *value = ipmi_monitoring_sensor_read_sensor_reading(ctx);
    const char *label = ipmi_monitoring_sensor_read_sensor_name(ctx);
    bool watts = units == IPMI_MONITORING_SENSOR_UNITS_WATTS;
    bool degrees = units == IPMI_MONITORING_SENSOR_UNITS_CELSIUS ||
                   units == IPMI_MONITORING_SENSOR_UNITS_FAHRENHEIT;
    /* HPE's power meters and supplies are discrete sensors that have a reading too. */
    bool discrete = ipmi_monitoring_sensor_read_event_reading_type_code(ctx) !=
                    IPMI_EVENT_READING_TYPE_CODE_THRESHOLD;
    if (value == NULL || label == NULL || !(watts || (degrees && !discrete)) ||
        ipmi_monitoring_sensor_read_sensor_reading_type(ctx) !=
            IPMI_MONITORING_SENSOR_READING_TYPE_DOUBLE)
        return;
    printf("%c\t%.3f", watts ? 'W' : 'C', in_our_unit(*value, units));
    if (!print_record(ctx, records, units))
        print_text(label);
    putchar('\n');
}

/* The BMC's records, as libipmimonitoring has left them in cache; NULL: they cannot be read. */
static ipmi_sdr_ctx_t open_records(const struct bmc *b, const char *cache)
{
    _cleanup_(freep) char *path =
        xasprintf("%s/" RECORDS "%s", cache, b->address != NULL ? b->address : "localhost");
    ipmi_sdr_ctx_t records = ipmi_sdr_ctx_create();
    /* Naming a sensor needs the statistics, and making them walks through all records. */
    if (records == NULL ||
        (ipmi_sdr_cache_open(records, NULL, path) == 0 && ipmi_sdr_stats_compile(records) == 0))
        return records;
    ipmi_sdr_ctx_destroy(records);
    return NULL;
}

static bool print_types(ipmi_monitoring_ctx_t ctx, struct bmc *b, const char *cache,
                        unsigned *types, unsigned n_types)
{
    struct ipmi_monitoring_ipmi_config conf = {
        .driver_type = IPMI_MONITORING_DRIVER_TYPE_OPENIPMI,
        .disable_auto_probe = 1,
        .protocol_version = (int)ways[b->way].version,
        .username = (char *)(uintptr_t)b->user,
        .password = b->password,
        .privilege_level = IPMI_MONITORING_PRIVILEGE_LEVEL_USER,
        .authentication_type = IPMI_MONITORING_AUTHENTICATION_TYPE_MD5,
        .cipher_suite_id = ways[b->way].ciphers,
        .session_timeout_len = SESSION_MS,
        .retransmission_timeout_len = AGAIN_MS,
        .workaround_flags = b->address != NULL ? ways[b->way].workaround : 0};
    int n = ipmi_monitoring_sensor_readings_by_sensor_type(
        ctx, b->address, &conf,
        IPMI_MONITORING_SENSOR_READING_FLAGS_DISCRETE_READING |
            IPMI_MONITORING_SENSOR_READING_FLAGS_ENTITY_SENSOR_NAMES |
            IPMI_MONITORING_SENSOR_READING_FLAGS_ASSUME_MAX_SDR_RECORD_COUNT,
        types, n_types, NULL, NULL);
    if (n < 0)
        fprintf(stderr, "skein-bmc: %s\n", ipmi_monitoring_ctx_errormsg(ctx));
    ipmi_sdr_ctx_t records = n > 0 ? open_records(b, cache) : NULL;
    for (int i = 0; i < n; i++, ipmi_monitoring_sensor_iterator_next(ctx)) {
        print_sensor(ctx, records);
        print_part(ctx);
    }
    ipmi_sdr_ctx_destroy(records);
    return n >= 0;
}

static bool is_silent(ipmi_monitoring_ctx_t ctx)
{
    int why = ipmi_monitoring_ctx_errnum(ctx);
    return why == IPMI_MONITORING_ERR_CONNECTION_TIMEOUT ||
           why == IPMI_MONITORING_ERR_SESSION_TIMEOUT;
}

/* libipmimonitoring gives up all readings when one sensor is busy: then each type is asked alone.
 * True: all were read. */
static bool print_sensors(struct bmc *b, const char *cache, bool *some)
{
    static unsigned types[] = {IPMI_MONITORING_SENSOR_TYPE_TEMPERATURE,
                               IPMI_MONITORING_SENSOR_TYPE_CURRENT,
                               IPMI_MONITORING_SENSOR_TYPE_POWER_SUPPLY,
                               IPMI_MONITORING_SENSOR_TYPE_POWER_UNIT,
                               IPMI_MONITORING_SENSOR_TYPE_OTHER_UNITS_BASED_SENSOR,
                               IPMI_MONITORING_SENSOR_TYPE_FAN};
    int why;
    ipmi_monitoring_ctx_t ctx =
        ipmi_monitoring_init(0, &why) == 0 ? ipmi_monitoring_ctx_create() : NULL;
    if (ctx == NULL)
        return false;
    bool ready = ipmi_monitoring_ctx_sdr_cache_directory(ctx, cache) == 0 &&
                 ipmi_monitoring_ctx_sdr_cache_filenames(ctx, RECORDS "%H") == 0;
    if (!ready)
        fprintf(stderr, "skein-bmc: %s: %s\n", cache, ipmi_monitoring_ctx_errormsg(ctx));
    bool all = ready && print_types(ctx, b, cache, types, ARRAY_SIZE(types));
    for (size_t i = 0; ready && !all && i < ARRAY_SIZE(types) && !is_silent(ctx); i++)
        *some |= print_types(ctx, b, cache, &types[i], 1);
    ipmi_monitoring_ctx_destroy(ctx);
    return all;
}

static void remove_folder(const char *path)
{
    FOR_EACH_DIR_ENTRY (e, dir, path)
        unlinkat(dirfd(dir), e->d_name, 0);
    rmdir(path);
}

static int read_password(struct bmc *b, const char *path)
{
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    bool good = f != NULL && fgets(b->password, sizeof b->password, f) != NULL;
    if (!good)
        fprintf(stderr, "skein-bmc: cannot read a password from %s\n", path);
    b->password[strcspn(b->password, "\r\n")] = '\0';
    return good ? 0 : -1;
}

int main(int argc, char **argv)
{
    char own[] = "/tmp/skein-bmc.XXXXXX";
    struct bmc b = {0};
    if (argc != 2 && argc != 4 && argc != 5) {
        fputs("usage: skein-bmc CACHE [ADDRESS USER PASSWORD-FILE | DIRECTORY HOST]\n", stderr);
        return 2;
    }
    if (argc == 5) {
        b.address = argv[2];
        b.user = argv[3];
        if (read_password(&b, argv[4]) < 0)
            return 1;
    }
    alarm(LONGEST);
    setlinebuf(stdout); /* it shares a pipe with the errors */
    _cleanup_(bmc_record_done) struct bmc_record record = {0};
    if (argc == 4) {
        struct err err;
        if (device_files_load_bmc(argv[2], argv[3], &record, &err) < 0 ||
            (record.protocol == BMC_REDFISH && redfish_print_sensors(&record, &err) < 0)) {
            fprintf(stderr, "skein-bmc: %s\n", err.msg);
            return 1;
        }
        if (record.protocol == BMC_REDFISH)
            return 0;
        b.address = record.endpoint;
        b.user = record.user;
        snprintf(b.password, sizeof b.password, "%s", record.password);
    }
    ipmi_ctx_t ctx = open_bmc(&b, argv[1]);
    if (ctx == NULL)
        return 1;
    bool told = print_dcmi(ctx);
    ipmi_ctx_close(ctx);
    ipmi_ctx_destroy(ctx);
    const char *cache = argv[1][0] != '\0' ? argv[1] : mkdtemp(own);
    bool all = cache != NULL && print_sensors(&b, cache, &told);
    if (cache == own)
        remove_folder(own);
    return all ? 0 : told ? 3 : 1;
}
