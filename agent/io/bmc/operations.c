#include "agent/io/bmc/operations.h"

#include "agent/io/bmc/ipmi.h"
#include "agent/io/bmc/redfish_https.h"
#include "agent/io/host/sensors/bmc.h"
#include "agent/io/hypervisor/fence_driver.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/thermal_assess.h"
#include "proto/base/clock.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"

/* A later run continues with the members that a slow BMC has not delivered within this time. */
#define MEMBERS_MS 35000
/* A BMC that is starting lists only some of its sensors, so the layout expires. */
#define LAYOUT_MS 900000

/* ---- sensors ---- */

/* The name covers all that the layout depends on, including the period in which it was read. */
static char *name_layout(const struct bmc_record *record)
{
    return xasprintf("%s %s %lld", record->endpoint, or_empty(record->system),
                     (long long)(clock_wall() / LAYOUT_MS));
}

static void save_layout(const char *path, const char *name, json_t *layout)
{
    _cleanup_json_ json_t *file = json_pack("{s:O}", name, layout);
    _cleanup_(freep) char *text = json_dumps(file, JSON_COMPACT);
    struct err ignored; /* the next run is only slower */
    if (text != NULL)
        file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, &ignored);
}

static int print_redfish(const struct bmc_target *t, FILE *out, json_t *found, struct err *err)
{
    _cleanup_(redfish_https_close) struct redfish r = {0};
    _cleanup_(freep) char *path = xasprintf("%s/redfish.json", t->cache);
    _cleanup_(freep) char *name = name_layout(&t->record);
    _cleanup_json_ json_t *file = json_load_file(path, JSON_ALLOW_NUL, NULL);
    struct redfish_system system = {0};
    if (redfish_https_open(&t->record, t->timeout, &r, err) < 0)
        return -(int)err->code;
    r.layout = json_incref(json_object_get(file, name));
    size_t n_known = json_object_size(r.layout);
    /* A service that lists no systems can still have a chassis with sensors. */
    if (redfish_select_system(&r, t->record.system, t->host, &system, err) < 0 &&
        (err->code != ERR_NOT_FOUND || t->record.system != NULL))
        return -(int)err->code;
    _cleanup_(machine_freep) Skein__Machine *machine = redfish_identify(system.resource);
    json_put_flag(found, "verified", machine_compare(t->host, machine, err) == MACHINE_SAME);
    if (system.n_systems != 1)
        json_put_string(found, "system", system.path);
    r.deadline = clock_mono() + MEMBERS_MS;
    redfish_print_sensors(&r, &system, out);
    if (json_object_size(r.layout) > n_known)
        save_layout(path, name, r.layout);
    *err = r.failure;
    return -(int)err->code;
}

static int print_ipmi(const struct bmc_target *t, FILE *out, json_t *found, struct err *err)
{
    _cleanup_(ipmi_session_close) struct ipmi_session s = {0};
    if (ipmi_session_open(&t->record, t->cache, &s, err) < 0)
        return -(int)err->code;
    _cleanup_(machine_freep) Skein__Machine *machine =
        t->host != NULL ? ipmi_identify(s.ctx) : NULL;
    enum machine_match match = machine_compare(t->host, machine, err);
    if (match == MACHINE_DIFFERENT)
        return -(int)err->code;
    json_put_flag(found, "verified", match == MACHINE_SAME);
    return ipmi_print_sensors(&s, t->cache, out, err);
}

/* A login without the record's special options would be refused, and could lock the account. */
static int check_direct_access(const struct bmc_target *t, struct err *err)
{
    if (t->record.agent_option == NULL)
        return 0;
    return err_set(err, ERR_UNSUPPORTED, "only the fence agent supports the record's option %s",
                   t->record.agent_option);
}

int bmc_print_sensors(const struct bmc_target *t, FILE *out, json_t *found, struct err *err)
{
    if (check_direct_access(t, err) < 0)
        return -(int)err->code;
    if (t->record.protocol == BMC_REDFISH)
        return print_redfish(t, out, found, err);
    return print_ipmi(t, out, found, err);
}

static json_t *describe_inlet(char *lines, const json_t *tags)
{
    const struct sensor_names names = {
        .of[PLACE_INLET] = null_if_empty(json_string_by_key(tags, TAG_SENSOR_INLET)),
        .ignored = null_if_empty(json_string_by_key(tags, TAG_SENSORS_IGNORE)),
    };
    _cleanup_(sensor_list_done) struct sensor_list list = {0};
    struct sensors_reading reading;
    bmc_parse(lines, &list);
    sensors_judge(list.items, list.n, &names, &reading);
    struct thermal_limits limits = thermal_inlet_limits(reading.inlet_max, reading.inlet_critical,
                                                        text_at(tags, TAG_INLET_LIMIT));
    for (size_t i = 0; i < list.n; i++) {
        const struct sensor *s = &list.items[i];
        if (s->place != PLACE_INLET || !s->counts)
            continue;
        return json_pack("{s:s+, s:o, s:o, s:o}", "sensor", "bmc/", s->label, "celsius",
                         json_milli(s->value), "warning_celsius", json_milli(limits.warning),
                         "critical_celsius", json_milli(limits.critical));
    }
    return NULL;
}

int bmc_inspect(const struct bmc_target *t, json_t *result, struct err *err)
{
    _cleanup_(freep) char *lines = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&lines, &len);
    if (out == NULL)
        return err_set(err, ERR_NO_MEMORY, "out of memory");
    int rc = bmc_print_sensors(t, out, result, err);
    fclose(out);
    if (rc < 0) {
        /* A BMC whose sensors cannot be read can still switch the power. */
        bool is_usable = json_at(result, "verified") != NULL || err->code == ERR_UNSUPPORTED;
        if (!is_usable)
            return rc;
        json_put_string(result, "sensor_error", err->msg);
    }
    json_object_set_new(result, "inlet", describe_inlet(lines, t->tags));
    return 0;
}

/* ---- status ---- */

static int get_redfish_status(const struct bmc_target *t, json_t *result, struct err *err)
{
    _cleanup_(redfish_https_close) struct redfish r = {0};
    struct redfish_system system = {0};
    if (redfish_https_open(&t->record, t->timeout, &r, err) < 0 ||
        redfish_find_switched_system(&r, t->record.system, &system, err) < 0)
        return -(int)err->code;
    _cleanup_(machine_freep) Skein__Machine *machine = redfish_identify(system.resource);
    json_object_set_new(result, "machine", machine_to_json(machine));
    json_put_flag(result, "ambiguous", system.n_systems > 1);
    json_put_flag(result, "powered",
                  !starts_with(text_or(system.resource, "PowerState", "Off"), "Off"));
    return 0;
}

static int get_ipmi_status(const struct bmc_target *t, json_t *result, struct err *err)
{
    _cleanup_(ipmi_session_close) struct ipmi_session s = {0};
    if (ipmi_session_open(&t->record, "", &s, err) < 0)
        return -(int)err->code;
    _cleanup_(machine_freep) Skein__Machine *machine = ipmi_identify(s.ctx);
    json_object_set_new(result, "machine", machine_to_json(machine));
    json_put_flag(result, "powered", ipmi_reports_power_on(s.ctx));
    return 0;
}

static int get_direct_status(const struct bmc_target *t, json_t *result, struct err *err)
{
    if (check_direct_access(t, err) < 0)
        return -(int)err->code;
    int rc = t->record.protocol == BMC_REDFISH ? get_redfish_status(t, result, err)
                                               : get_ipmi_status(t, result, err);
    if (!t->record.verifies_identity)
        json_object_del(result, "machine");
    return rc;
}

int bmc_get_status(const struct bmc_target *t, json_t *result, struct err *err)
{
    int rc = get_direct_status(t, result, err);
    /* The fence agent wakes such a host, so its result counts. */
    return rc == -ERR_UNSUPPORTED ? fence_driver_query(t->device, err) : rc;
}

/* ---- wake and dump ---- */

int bmc_wake(const struct bmc_target *t, json_t *result, struct err *err)
{
    _cleanup_(redfish_https_close) struct redfish r = {0};
    struct redfish_system system = {0};
    if (t->record.protocol != BMC_REDFISH)
        return err_set(err, ERR_UNSUPPORTED, "the record does not use Redfish");
    if (redfish_https_open(&t->record, t->timeout, &r, err) < 0 ||
        redfish_find_switched_system(&r, t->record.system, &system, err) < 0)
        return -(int)err->code;
    json_put_string(result, "system", system.path);
    return redfish_power_on(&r, &system, err);
}

int bmc_dump(const struct bmc_target *t, json_t *result, struct err *err)
{
    _cleanup_(redfish_https_close) struct redfish r = {0};
    _cleanup_(ipmi_session_close) struct ipmi_session s = {0};
    if (check_direct_access(t, err) < 0)
        return -(int)err->code;
    if (t->record.protocol == BMC_IPMI) {
        if (ipmi_session_open(&t->record, t->cache, &s, err) < 0)
            return -(int)err->code;
        return ipmi_dump_sensors(s.ctx, t->cache, json_put_array(result, "ipmi"), err);
    }
    if (redfish_https_open(&t->record, t->timeout, &r, err) < 0)
        return -(int)err->code;
    json_object_set_new(result, "redfish", redfish_dump(&r));
    *err = r.failure;
    bool is_empty = json_object_size(json_object_get(result, "redfish")) == 0;
    if (is_empty && err->code == ERR_OK)
        return err_set(err, ERR_NOT_FOUND, "there is no Redfish service at this address");
    return r.is_broken || is_empty ? -(int)err->code : 0;
}
