/* redfish_dump.c - records a BMC's responses for a bug report. Only listed properties are kept, so
 * accounts, addresses, host names and vendors' extensions cannot appear. */
#include "agent/io/bmc/redfish.h"

#include "proto/base/tidy.h"

#define IDENTIFIER_MIN 5 /* a shorter value, such as "N/A", would match unrelated text */

/* clang-format off */
static const char *const followed[] = {
    "Systems", "Chassis", "Members", "Thermal", "Power", "ThermalSubsystem", "PowerSubsystem",
    "Sensors", "EnvironmentMetrics", "ThermalMetrics", "Fans", "PowerSupplies", NULL};
static const char *const kept[] = {
    "@odata.id", "Id", "Name", "Manufacturer", "Model", "RedfishVersion", "SystemType", "ChassisType",
    "Links", "ComputerSystems", "Contains", "ContainedBy", "Status", "State", "Health",
    "PowerState", "Bios", "Boot", "Actions", "#ComputerSystem.Reset", "target",
    "ResetType@Redfish.AllowableValues",
    "Temperatures", "PhysicalContext", "ReadingCelsius", "CurrentReading", "FanName", "Units",
    "UpperThresholdNonCritical", "UpperThresholdCritical", "UpperThresholdFatal",
    "PowerControl", "PowerConsumedWatts",
    "Reading", "ReadingType", "ReadingUnits", "Thresholds", "UpperCaution", "UpperCritical",
    "UpperFatal", "SpeedPercent", "FanSpeedsPercent", "PowerWatts", "DeviceName", "DataSourceUri",
    "TemperatureCelsius", "TemperatureReadingsCelsius", "TemperatureSummaryCelsius",
    "Intake", "Exhaust", "Ambient", "Internal", NULL};
/* Vendors also use these values in paths and names. */
static const char *const identifying[] = {
    "SerialNumber", "UUID", "SKU", "AssetTag", "ServiceTag", "HostName", NULL};

/* clang-format on */

static void crawl(struct redfish *r)
{
    _cleanup_json_ json_t *queue = json_pack("[{s:s}]", "@odata.id", REDFISH_ROOT "/");
    JSON_EACH (link, queue) {
        if (json_object_get(r->responses, redfish_path(link)) != NULL)
            continue;
        JSON_EACH_MEMBER (key, value, redfish_get(r, redfish_path(link))) {
            if (strcmp(key, "Members") == 0)
                json_array_extend(queue, value);
            else if (texts_contain(followed, key))
                json_array_append(queue, value);
        }
    }
}

static void collect_identifiers(const json_t *value, json_t *identifiers)
{
    JSON_EACH (item, value)
        collect_identifiers(item, identifiers);
    JSON_EACH_MEMBER (key, member, value) {
        collect_identifiers(member, identifiers);
        if (!texts_contain(identifying, key))
            continue;
        _cleanup_(freep) char *text = text_trim(xstrdup(or_empty(json_string_value(member))));
        if (strlen(text) >= IDENTIFIER_MIN && !json_list_contains(identifiers, text))
            json_array_append_new(identifiers, json_string(text));
    }
}

/* Each identifier gets its own replacement, so that links stay distinct. */
static char *redact(const char *text, const json_t *identifiers)
{
    struct buf redacted = {0};
    while (*text != '\0') {
        size_t longest = 0, number = 0;
        JSON_EACH_AT (i, identifier, identifiers) {
            size_t len = json_string_length(identifier);
            if (len > longest && starts_with_nocase(text, json_string_value(identifier))) {
                longest = len;
                number = i + 1;
            }
        }
        if (longest > 0)
            buf_addf(&redacted, "REDACTED%zu", number);
        else
            buf_add(&redacted, text, 1);
        text += MAX(longest, (size_t)1);
    }
    return buf_take(&redacted);
}

static json_t *filter(json_t *value, const json_t *identifiers)
{
    if (json_is_string(value)) {
        _cleanup_(freep) char *text = redact(json_string_value(value), identifiers);
        return json_string(text);
    }
    if (!json_is_array(value) && !json_is_object(value))
        return json_incref(value);
    json_t *copy = json_is_array(value) ? json_array() : json_object();
    JSON_EACH (item, value)
        json_array_append_new(copy, filter(item, identifiers));
    JSON_EACH_MEMBER (key, member, value)
        if (texts_contain(kept, key) || texts_contain(followed, key))
            json_object_set_new(copy, key, filter(member, identifiers));
    /* Operators name systems and chassis, whereas the firmware names sensors. */
    if (json_at(copy, "SystemType") != NULL || json_at(copy, "ChassisType") != NULL)
        json_object_del(copy, "Name");
    return copy;
}

json_t *redfish_dump(struct redfish *r)
{
    _cleanup_json_ json_t *identifiers = json_array();
    json_t *dump = json_object();
    crawl(r);
    collect_identifiers(r->responses, identifiers);
    JSON_EACH_MEMBER (path, resource, r->responses) {
        _cleanup_(freep) char *key = redact(path, identifiers);
        if (ends_with(key, "/"))
            key[strlen(key) - 1] = '\0';
        if (json_is_object(resource))
            json_object_set_new(dump, key, filter(resource, identifiers));
    }
    return dump;
}
