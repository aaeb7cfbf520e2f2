/* ipmi_inventory.c - a machine's identity and its raw sensor records (IPMI 2.0, 22.14, 35.14, 43).
 */
#include "agent/io/bmc/ipmi.h"
#include "proto/base/hash.h"
#include "proto/json_write.h"

#define GUID_BYTES 16
#define RESPONSE_MAX 64
#define RESPONSE_DATA 2 /* after the command and the completion code */
#define CHASSIS_POWER_IS_ON 0x01
#define FRU_AREAS 3 /* chassis, board and product */

enum { SDR_TYPE = 3, SDR_OWNER = 5, SDR_LUN = 6, SDR_NUMBER = 7 };

enum { READING_UNAVAILABLE = 0x20, READING_SCANNED = 0x40, READING_STATES = 15 };

static char *format_hex(const uint8_t *bytes, int n)
{
    size_t len = (size_t)MAX(n, 0);
    char *text = xcalloc(2 * len + 1, 1);
    hex_encode(bytes, len, text);
    return text;
}

/* ---- identity ---- */

static char *read_guid(ipmi_ctx_t ctx)
{
    uint8_t request = IPMI_CMD_GET_SYSTEM_GUID, response[RESPONSE_MAX];
    int len = ipmi_cmd_raw(ctx, 0, IPMI_NET_FN_APP_RQ, &request, 1, response, sizeof response);
    if (len < RESPONSE_DATA + GUID_BYTES || response[1] != IPMI_COMP_CODE_COMMAND_SUCCESS)
        return NULL;
    return format_hex(response + RESPONSE_DATA, GUID_BYTES);
}

static void decode_field(ipmi_fru_ctx_t fru, const ipmi_fru_field_t *field, char **ret)
{
    char text[IPMI_FRU_AREA_STRING_MAX + 1] = "";
    unsigned len = sizeof text - 1;
    if (ipmi_fru_type_length_field_to_string(fru, field->type_length_field,
                                             field->type_length_field_length,
                                             IPMI_FRU_LANGUAGE_CODE_ENGLISH, text, &len) == 0)
        replace_copy(ret, text);
}

static void read_serial(ipmi_fru_ctx_t fru, char **ret_product, char **ret_board)
{
    _cleanup_(freep) uint8_t *area = xcalloc(IPMI_FRU_AREA_SIZE_MAX + 1, 1);
    ipmi_fru_field_t serial = {0};
    unsigned type = 0, len = 0;
    if (ipmi_fru_read_data_area(fru, &type, &len, area, IPMI_FRU_AREA_SIZE_MAX) < 0)
        return;
    if (type == IPMI_FRU_AREA_TYPE_BOARD_INFO_AREA) {
        ipmi_fru_board_info_area(fru, area, len, NULL, NULL, NULL, NULL, &serial, NULL, NULL, NULL,
                                 0);
        decode_field(fru, &serial, ret_board);
    } else if (type == IPMI_FRU_AREA_TYPE_PRODUCT_INFO_AREA) {
        ipmi_fru_product_info_area(fru, area, len, NULL, NULL, NULL, NULL, NULL, &serial, NULL,
                                   NULL, NULL, 0);
        decode_field(fru, &serial, ret_product);
    }
}

Skein__Machine *ipmi_identify(ipmi_ctx_t ctx)
{
    _cleanup_(freep) char *guid = read_guid(ctx), *product = NULL, *board = NULL;
    ipmi_fru_ctx_t fru = ipmi_fru_ctx_create(ctx);
    bool has_area = fru != NULL && ipmi_fru_open_device_id(fru, 0) == 0;
    for (int i = 0; has_area && i < FRU_AREAS; i++) {
        read_serial(fru, &product, &board);
        has_area = ipmi_fru_next(fru) == 1;
    }
    ipmi_fru_ctx_destroy(fru);
    return machine_new(guid, product, board);
}

/* See Get Chassis Status (IPMI 2.0, 28.2). */
bool ipmi_reports_power_on(ipmi_ctx_t ctx)
{
    uint8_t request = IPMI_CMD_GET_CHASSIS_STATUS, response[RESPONSE_MAX];
    int len = ipmi_cmd_raw(ctx, 0, IPMI_NET_FN_CHASSIS_RQ, &request, 1, response, sizeof response);
    if (len <= RESPONSE_DATA || response[1] != IPMI_COMP_CODE_COMMAND_SUCCESS)
        return false;
    return (response[RESPONSE_DATA] & CHASSIS_POWER_IS_ON) != 0;
}

/* ---- sensor records ---- */

static json_t *dump_sensor(ipmi_ctx_t ctx, const uint8_t *record, int record_len)
{
    _cleanup_(freep) char *hex = format_hex(record, record_len);
    json_t *sensor = json_pack("{s:s, s:n, s:[]}", "record", hex, "raw", "states");
    uint8_t request[] = {IPMI_CMD_GET_SENSOR_READING, record[SDR_NUMBER]};
    uint8_t response[RESPONSE_MAX] = {0};
    const uint8_t *data = response + RESPONSE_DATA;
    if (record[SDR_OWNER] != IPMI_SLAVE_ADDRESS_BMC) /* Skein reads no bridged sensors */
        return sensor;
    int len = ipmi_cmd_raw(ctx, record[SDR_LUN] & 3, IPMI_NET_FN_SENSOR_EVENT_RQ, request,
                           sizeof request, response, sizeof response);
    bool has_reading = len > RESPONSE_DATA && response[1] == IPMI_COMP_CODE_COMMAND_SUCCESS &&
                       (data[1] & (READING_SCANNED | READING_UNAVAILABLE)) == READING_SCANNED;
    if (!has_reading)
        return sensor;
    json_put_integer(sensor, "raw", data[0]);
    for (int bit = 0, states = data[2] | data[3] << 8; bit < READING_STATES; bit++)
        if ((states >> bit & 1) != 0)
            json_array_append_new(json_object_get(sensor, "states"), json_integer(bit));
    return sensor;
}

int ipmi_dump_sensors(ipmi_ctx_t ctx, const char *cache, json_t *sensors, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/dump", cache);
    ipmi_sdr_ctx_t records = ipmi_sdr_ctx_create();
    int rc = 0;
    if (ipmi_sdr_cache_create(records, ctx, path,
                              IPMI_SDR_CACHE_CREATE_FLAGS_ASSUME_MAX_SDR_RECORD_COUNT, NULL,
                              NULL) < 0 ||
        ipmi_sdr_cache_open(records, NULL, path) < 0)
        rc = err_set(err, ERR_IO, "cannot read the sensor records: %s",
                     ipmi_sdr_ctx_errormsg(records));
    for (bool more = rc == 0; more; more = ipmi_sdr_cache_next(records) == 1) {
        uint8_t record[IPMI_SDR_MAX_RECORD_LENGTH] = {0};
        int len = ipmi_sdr_cache_record_read(records, record, sizeof record);
        /* Other types of records can contain a GUID or a vendor's data. */
        if (record[SDR_TYPE] == IPMI_SDR_FORMAT_FULL_SENSOR_RECORD ||
            record[SDR_TYPE] == IPMI_SDR_FORMAT_COMPACT_SENSOR_RECORD)
            json_array_append_new(sensors, dump_sensor(ctx, record, len));
    }
    ipmi_sdr_ctx_destroy(records);
    return rc;
}
