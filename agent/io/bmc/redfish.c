/* redfish.c - reads the resources Thermal and Power of the server's chassis (DMTF DSP0268).
 *
 * A poll takes five or more requests, and a BMC's TLS handshake is slow. They therefore share one
 * connection, which integrations/rest.h deliberately never does. */
#include "agent/io/bmc/redfish.h"

#include <curl/curl.h>

#include "agent/io/bmc/field.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/key_pin.h"

#define REQUEST_SECONDS 20L
#define RESPONSE_MAX (4 << 20)
#define CHASSIS_MAX 16 /* backplanes and enclosures are listed as chassis too */

struct session {
    CURL *curl;
    const char *endpoint;
};

/* ---- HTTPS ---- */

static size_t collect(char *bytes, size_t size, size_t n, void *response)
{
    if (((struct buf *)response)->len > RESPONSE_MAX)
        return 0;
    buf_add(response, bytes, size * n);
    return size * n;
}

static int configure(CURL *curl, const struct bmc_record *bmc, struct err *err)
{
    if (bmc->certificate != NULL) {
        _cleanup_(freep) char *pin = key_pin_from_certificate(bmc->certificate);
        if (pin == NULL || curl_easy_setopt(curl, CURLOPT_PINNEDPUBLICKEY, pin) != CURLE_OK)
            return err_set(err, ERR_INVALID, "cannot use the stored certificate of the BMC");
    }
    if (bmc->certificate != NULL || bmc->insecure) {
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    curl_easy_setopt(curl, CURLOPT_USERNAME, bmc->user);
    curl_easy_setopt(curl, CURLOPT_PASSWORD, bmc->password);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_SECONDS);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, collect);
    return 0;
}

static int get(const struct session *s, const char *path, json_t **ret, struct err *err)
{
    /* Any other link could send the credentials to another server. */
    if (path == NULL || path[0] != '/')
        return err_set(err, ERR_INVALID, "%s: a Redfish link is missing or invalid", s->endpoint);
    _cleanup_(freep) char *url = xasprintf("https://%s%s", s->endpoint, path);
    _cleanup_(buf_done) struct buf response = {0};
    long status = 0;
    curl_easy_setopt(s->curl, CURLOPT_URL, url);
    curl_easy_setopt(s->curl, CURLOPT_WRITEDATA, &response);
    CURLcode code = curl_easy_perform(s->curl);
    if (code != CURLE_OK)
        return err_set(err, ERR_UNAVAILABLE, "%s: %s", url, curl_easy_strerror(code));
    curl_easy_getinfo(s->curl, CURLINFO_RESPONSE_CODE, &status);
    if (status != 200)
        return err_set(err, ERR_UNAVAILABLE, "%s: HTTP status %ld", url, status);
    *ret = json_loadb(response.data, response.len, 0, NULL);
    return *ret != NULL ? 0 : err_set(err, ERR_INVALID, "%s: the response is not JSON", url);
}

static int follow(const struct session *s, const json_t *link, json_t **ret, struct err *err)
{
    return get(s, json_string_value(json_object_get(link, "@odata.id")), ret, err);
}

/* ---- sensors ---- */

static void print_number(const json_t *number)
{
    putchar('\t');
    if (json_is_number(number))
        printf("%.3f", json_number_value(number));
}

static bool is_absent(const json_t *part)
{
    return json_path_equals(part, "Status.State", "Absent");
}

static void print_temperature(const json_t *sensor)
{
    const json_t *reading = json_object_get(sensor, "ReadingCelsius");
    if (is_absent(sensor) || !json_is_number(reading))
        return;
    /* The label begins with the IPMI entity, so that one table classifies both kinds of sensors. */
    const char *entity = "", *name = text_or(sensor, "Name", "Temperature");
    if (json_path_equals(sensor, "PhysicalContext", "Intake"))
        entity = "Air Inlet ";
    else if (json_path_equals(sensor, "PhysicalContext", "CPU"))
        entity = "Processor ";
    else if (json_path_equals(sensor, "PhysicalContext", "PowerSupply"))
        entity = "Power Supply ";
    _cleanup_(freep) char *label = xasprintf("%s%s", entity, name);
    putchar('C');
    print_number(reading);
    print_text(label);
    print_text(name);
    print_number(json_object_get(sensor, "UpperThresholdNonCritical"));
    print_number(json_object_get(sensor, "UpperThresholdCritical"));
    putchar('\n');
}

static void print_if_failed(const json_t *part, const char *name)
{
    const char *health = text_of(part, "Status.Health");
    if (is_absent(part) || (strcmp(health, "Critical") != 0 && strcmp(health, "Warning") != 0))
        return;
    fputs("X\t1", stdout);
    print_text(name);
    putchar('\n');
}

static void print_fan(const json_t *fan)
{
    const char *name = text_or(fan, "Name", text_or(fan, "FanName", "Fan"));
    const json_t *reading = json_object_get(fan, "Reading");
    print_if_failed(fan, name);
    /* A speed in RPM says nothing: MaxReadingRange is the sensor's range, and not the fan's. */
    if (is_absent(fan) || !json_is_number(reading) ||
        !json_path_equals(fan, "ReadingUnits", "Percent"))
        return;
    putchar('F');
    print_number(reading);
    print_text(name);
    putchar('\n');
}

static int print_chassis(const struct session *s, const json_t *chassis, struct err *err)
{
    _cleanup_json_ json_t *thermal = NULL, *power = NULL;
    if (follow(s, json_object_get(chassis, "Thermal"), &thermal, err) < 0)
        return -(int)err->code;
    JSON_EACH (sensor, json_object_get(thermal, "Temperatures"))
        print_temperature(sensor);
    JSON_EACH (fan, json_object_get(thermal, "Fans"))
        print_fan(fan);
    if (follow(s, json_object_get(chassis, "Power"), &power, err) < 0)
        return 0; /* the temperatures are useful without it */
    const json_t *watts = json_object_get(json_array_get(json_object_get(power, "PowerControl"), 0),
                                          "PowerConsumedWatts");
    if (json_is_number(watts))
        printf("W\t%.3f\tPower Consumed\n", json_number_value(watts));
    JSON_EACH_AT (i, supply, json_object_get(power, "PowerSupplies")) {
        /* Some BMCs give all power supplies the same name. */
        _cleanup_(freep) char *name =
            xasprintf("power supply %zu (%s)", i + 1, text_or(supply, "Name", "unnamed"));
        print_if_failed(supply, name);
    }
    return 0;
}

static int print_first_chassis(const struct session *s, struct err *err)
{
    _cleanup_json_ json_t *root = NULL, *list = NULL;
    if (get(s, "/redfish/v1/", &root, err) < 0 ||
        follow(s, json_object_get(root, "Chassis"), &list, err) < 0)
        return -(int)err->code;
    const json_t *members = json_object_get(list, "Members");
    for (size_t i = 0; i < MIN(json_array_size(members), (size_t)CHASSIS_MAX); i++) {
        _cleanup_json_ json_t *chassis = NULL;
        if (follow(s, json_array_get(members, i), &chassis, err) < 0)
            return -(int)err->code;
        if (json_object_get(chassis, "Thermal") != NULL)
            return print_chassis(s, chassis, err);
    }
    return err_set(err, ERR_UNSUPPORTED, "%s: no chassis has the resource Thermal", s->endpoint);
}

int redfish_print_sensors(const struct bmc_record *bmc, struct err *err)
{
    const struct session s = {curl_easy_init(), bmc->endpoint};
    if (s.curl == NULL)
        return err_set(err, ERR_INTERNAL, "cannot initialise libcurl");
    int rc = configure(s.curl, bmc, err);
    if (rc == 0)
        rc = print_first_chassis(&s, err);
    curl_easy_cleanup(s.curl);
    return rc;
}
