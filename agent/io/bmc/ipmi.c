#include "agent/io/bmc/ipmi.h"

#include <ipmi_monitoring.h>
#include <ipmi_monitoring_bitmasks.h>

#include "agent/io/bmc/field.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

#define SESSION_MS 6000    /* of silence: the BMC is gone */
#define AGAIN_MS 700       /* a packet is lost */
#define RECORDS "records." /* in the cache, before the BMC's address */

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

enum { WAY_STANDARD, WAY_WORKAROUND, WAY_OLD, WAY_SHA256 }; /* indexes of ways */

static int open_way(ipmi_ctx_t ctx, const struct ipmi_session *b, size_t way)
{
    if (ways[way].version == IPMI_MONITORING_PROTOCOL_VERSION_2_0)
        return ipmi_ctx_open_outofband_2_0(ctx, b->record->endpoint, b->record->user,
                                           b->record->password, NULL, 0, IPMI_PRIVILEGE_LEVEL_USER,
                                           ways[way].ciphers, SESSION_MS, AGAIN_MS,
                                           ways[way].workaround, IPMI_FLAGS_DEFAULT);
    return ipmi_ctx_open_outofband(ctx, b->record->endpoint, b->record->user, b->record->password,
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

static size_t first_way(const struct bmc_record *record, const char *cache)
{
    size_t way = last_way(cache);
    if (way == WAY_STANDARD && record->cipher == ways[WAY_SHA256].ciphers)
        return WAY_SHA256;
    /* The workaround only names the privilege level earlier, which the standard allows. Without a
     * cache, starting there avoids a failed login in each check of a BMC that needs it. */
    return cache[0] == '\0' ? WAY_WORKAROUND : way;
}

static enum err_code classify_failure(ipmi_ctx_t ctx)
{
    switch (ipmi_ctx_errnum(ctx)) {
    case IPMI_ERR_USERNAME_INVALID:
    case IPMI_ERR_PASSWORD_INVALID:
    case IPMI_ERR_PASSWORD_VERIFICATION_TIMEOUT: /* IPMI 1.5 ignores a wrong password */
        return ERR_UNAUTHENTICATED;
    case IPMI_ERR_CONNECTION_TIMEOUT:
    case IPMI_ERR_HOSTNAME_INVALID:
    case IPMI_ERR_BMC_BUSY:
        return ERR_UNAVAILABLE;
    default:
        return ERR_UNSUPPORTED;
    }
}

int ipmi_session_open(const struct bmc_record *record, const char *cache, struct ipmi_session *ret,
                      struct err *err)
{
    ipmi_ctx_t ctx = ipmi_ctx_create();
    *ret = (struct ipmi_session){.ctx = ctx, .record = record};
    if (ctx == NULL)
        return err_set(err, ERR_NO_MEMORY, "cannot initialise FreeIPMI");
    if (record->endpoint == NULL) {
        if (ipmi_ctx_open_inband(ctx, IPMI_DEVICE_OPENIPMI, 1, 0, 0, NULL, 0, 0) == 0)
            return 0;
        return err_set(err, ERR_UNAVAILABLE, "/dev/ipmi0: %s", ipmi_ctx_errormsg(ctx));
    }
    for (size_t i = 0, first = first_way(record, cache); i < ARRAY_SIZE(ways); i++) {
        ret->way = (first + i) % ARRAY_SIZE(ways);
        if (open_way(ctx, ret, ret->way) == 0) {
            if (ret->way != first)
                remember_way(cache, ret->way);
            return 0;
        }
        /* BMCs that need the workaround report a wrong password without it. Any further refused
         * login would only help to lock the account. */
        bool may_need_workaround =
            ret->way == WAY_STANDARD && ipmi_ctx_errnum(ctx) == IPMI_ERR_PASSWORD_INVALID;
        if (classify_failure(ctx) != ERR_UNSUPPORTED && !may_need_workaround)
            break;
    }
    return err_set(err, classify_failure(ctx), "%s: %s", record->endpoint, ipmi_ctx_errormsg(ctx));
}

void ipmi_session_close(struct ipmi_session *session)
{
    if (session->ctx == NULL)
        return;
    ipmi_ctx_close(session->ctx);
    ipmi_ctx_destroy(TAKE_PTR(session->ctx));
}

/* What the whole machine draws, as DCMI has it; many controllers name no sensor for that. */
static void print_dcmi(FILE *out, ipmi_ctx_t ctx)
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
        fprintf(out, "W\t%u\tdcmi\n", (unsigned)watts);
    fiid_obj_destroy(answer);
}

static double in_our_unit(double value, int units)
{
    return units == IPMI_MONITORING_SENSOR_UNITS_FAHRENHEIT ? (value - 32) / 1.8 : value;
}

/* Of the record at which records stands. */
static void print_thresholds(FILE *out, ipmi_sdr_ctx_t records, int units)
{
    uint8_t has[2];
    double *upper[2] = {NULL, NULL};
    if (ipmi_sdr_parse_threshold_readable(records, NULL, 0, NULL, NULL, NULL, &has[0], &has[1],
                                          NULL) < 0 ||
        ipmi_sdr_parse_thresholds(records, NULL, 0, NULL, NULL, NULL, &upper[0], &upper[1], NULL) <
            0)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(upper); i++) {
        fputc('\t', out);
        if (has[i] != 0 && upper[i] != NULL)
            fprintf(out, "%.3f", in_our_unit(*upper[i], units));
        free(upper[i]);
    }
}

/* libipmimonitoring cuts labels at 32 characters and tells no thresholds: the record has both. */
static bool print_record(FILE *out, ipmi_monitoring_ctx_t ctx, ipmi_sdr_ctx_t records, int units)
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
    print_text(out, label);
    print_text(out, name);
    print_thresholds(out, records, units);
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

static void print_part(FILE *out, ipmi_monitoring_ctx_t ctx)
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
        fputs("X\t1", out);
    else if (is_fan_speed)
        fprintf(out, "F\t%.3f", *value);
    else
        return;
    print_text(out, label != NULL ? label : "unnamed part");
    fputc('\n', out);
}

static void print_sensor(FILE *out, ipmi_monitoring_ctx_t ctx, ipmi_sdr_ctx_t records)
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
    fprintf(out, "%c\t%.3f", watts ? 'W' : 'C', in_our_unit(*value, units));
    if (!print_record(out, ctx, records, units))
        print_text(out, label);
    fputc('\n', out);
}

/* The BMC's records, as libipmimonitoring has left them in cache; NULL: they cannot be read. */
static ipmi_sdr_ctx_t open_records(const struct ipmi_session *b, const char *cache)
{
    _cleanup_(freep) char *path = xasprintf(
        "%s/" RECORDS "%s", cache, b->record->endpoint != NULL ? b->record->endpoint : "localhost");
    ipmi_sdr_ctx_t records = ipmi_sdr_ctx_create();
    /* Naming a sensor needs the statistics, and making them walks through all records. */
    if (records == NULL ||
        (ipmi_sdr_cache_open(records, NULL, path) == 0 && ipmi_sdr_stats_compile(records) == 0))
        return records;
    ipmi_sdr_ctx_destroy(records);
    return NULL;
}

static bool print_types(FILE *out, ipmi_monitoring_ctx_t ctx, struct ipmi_session *b,
                        const char *cache, unsigned *types, unsigned n_types)
{
    struct ipmi_monitoring_ipmi_config conf = {
        .driver_type = IPMI_MONITORING_DRIVER_TYPE_OPENIPMI,
        .disable_auto_probe = 1,
        .protocol_version = (int)ways[b->way].version,
        .username = b->record->user,
        .password = b->record->password,
        .privilege_level = IPMI_MONITORING_PRIVILEGE_LEVEL_USER,
        .authentication_type = IPMI_MONITORING_AUTHENTICATION_TYPE_MD5,
        .cipher_suite_id = ways[b->way].ciphers,
        .session_timeout_len = SESSION_MS,
        .retransmission_timeout_len = AGAIN_MS,
        .workaround_flags = b->record->endpoint != NULL ? ways[b->way].workaround : 0};
    int n = ipmi_monitoring_sensor_readings_by_sensor_type(
        ctx, b->record->endpoint, &conf,
        IPMI_MONITORING_SENSOR_READING_FLAGS_DISCRETE_READING |
            IPMI_MONITORING_SENSOR_READING_FLAGS_ENTITY_SENSOR_NAMES |
            IPMI_MONITORING_SENSOR_READING_FLAGS_ASSUME_MAX_SDR_RECORD_COUNT,
        types, n_types, NULL, NULL);
    ipmi_sdr_ctx_t records = n > 0 ? open_records(b, cache) : NULL;
    for (int i = 0; i < n; i++, ipmi_monitoring_sensor_iterator_next(ctx)) {
        print_sensor(out, ctx, records);
        print_part(out, ctx);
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

/* libipmimonitoring takes an empty repository for an error. Virtual BMCs have none at all. */
static bool lacks_sensors(ipmi_ctx_t ctx)
{
    uint64_t count = 1;
    fiid_obj_t answer = fiid_obj_create(tmpl_cmd_get_sdr_repository_info_rs);
    if (ipmi_cmd_get_sdr_repository_info(ctx, answer) == 0)
        fiid_obj_get(answer, "record_count", &count);
    else if (ipmi_ctx_errnum(ctx) == IPMI_ERR_COMMAND_INVALID_OR_UNSUPPORTED)
        count = 0;
    fiid_obj_destroy(answer);
    return count == 0;
}

/* libipmimonitoring gives up all readings when one sensor is busy: then each type is asked alone.
 */
int ipmi_print_sensors(struct ipmi_session *session, const char *cache, FILE *out, struct err *err)
{
    static unsigned types[] = {IPMI_MONITORING_SENSOR_TYPE_TEMPERATURE,
                               IPMI_MONITORING_SENSOR_TYPE_CURRENT,
                               IPMI_MONITORING_SENSOR_TYPE_POWER_SUPPLY,
                               IPMI_MONITORING_SENSOR_TYPE_POWER_UNIT,
                               IPMI_MONITORING_SENSOR_TYPE_OTHER_UNITS_BASED_SENSOR,
                               IPMI_MONITORING_SENSOR_TYPE_FAN};
    int why;
    print_dcmi(out, session->ctx);
    if (lacks_sensors(session->ctx))
        return 0;
    ipmi_session_close(session);
    ipmi_monitoring_ctx_t ctx =
        ipmi_monitoring_init(0, &why) == 0 ? ipmi_monitoring_ctx_create() : NULL;
    if (ctx == NULL)
        return err_set(err, ERR_NO_MEMORY, "cannot initialise FreeIPMI");
    bool ready = ipmi_monitoring_ctx_sdr_cache_directory(ctx, cache) == 0 &&
                 ipmi_monitoring_ctx_sdr_cache_filenames(ctx, RECORDS "%H") == 0;
    bool all = ready && print_types(out, ctx, session, cache, types, ARRAY_SIZE(types));
    if (!all)
        err_set(err, ERR_IO, "cannot read all sensors: %s", ipmi_monitoring_ctx_errormsg(ctx));
    for (size_t i = 0; ready && !all && i < ARRAY_SIZE(types) && !is_silent(ctx); i++)
        print_types(out, ctx, session, cache, &types[i], 1);
    ipmi_monitoring_ctx_destroy(ctx);
    return all ? 0 : -ERR_IO;
}
