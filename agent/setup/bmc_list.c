#include "agent/setup/bmc_list.h"

#include "proto/base/endpoint.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define BLANKS " \t"
#define SEPARATORS BLANKS ",;"
#define ADDRESS_FORMS "ipmi://192.0.2.13 or redfish://192.0.2.13"

static const struct scheme {
    const char *prefix, *agent;
} schemes[] = {
    {"ipmi://", "fence_ipmilan"},
    {"redfish://", "fence_redfish"},
    {"redfish+https://", "fence_redfish"},
    {"https://", "fence_redfish"},
};

/* Cuts the next word off *rest. The word is empty at the end of the line. */
static char *take_word(char **rest, const char *separators)
{
    char *word = *rest;
    size_t len = strcspn(word, separators);
    *rest += len + strspn(word + len, separators);
    word[len] = '\0';
    return word;
}

static int parse_endpoint(char *text, bool is_redfish, json_t *options, struct err *err)
{
    if (!address_is_ip(text) && address_is_host_port(text)) {
        char *colon = strrchr(text, ':');
        *colon = '\0';
        json_put_string(options, "ipport", colon + 1);
    }
    if (text[0] == '[' && ends_with(text, "]")) {
        text[strlen(text) - 1] = '\0';
        text++;
    }
    if (!address_is_ip_or_dns_name(text))
        return err_set(err, ERR_INVALID,
                       "the address or port is not valid; expected " ADDRESS_FORMS);
    /* fence_redfish puts the address into a URL as it is. */
    if (is_redfish && strchr(text, ':') != NULL)
        json_object_set_new(options, "ip", json_sprintf("[%s]", text));
    else
        json_put_string(options, "ip", text);
    return 0;
}

static int parse_address(char *text, json_t *bmc, struct err *err)
{
    json_t *options = json_put_object(bmc, "options");
    size_t i = 0;
    while (i < ARRAY_SIZE(schemes) && !starts_with_nocase(text, schemes[i].prefix))
        i++;
    if (i == ARRAY_SIZE(schemes))
        return err_set(err, ERR_INVALID,
                       "expected an address with its protocol, such as " ADDRESS_FORMS);
    bool is_redfish = strcmp(schemes[i].agent, "fence_redfish") == 0;
    json_put_string(bmc, "agent", schemes[i].agent);
    text += strlen(schemes[i].prefix);
    char *at = strrchr(text, '@');
    if (at != NULL) {
        *at = '\0';
        if (strchr(text, ':') != NULL)
            return err_set(err, ERR_INVALID,
                           "the address must not contain a password; use --password-file");
        json_put_text(options, "username", text);
        text = at + 1;
    }
    char *path = text + strcspn(text, "/");
    if (is_redfish && strstr(path, "/Systems/") != NULL && !ends_with(path, "/Systems/"))
        json_put_string(options, "systems_uri", path);
    *path = '\0';
    return parse_endpoint(text, is_redfish, options, err);
}

static int parse_option(char **rest, json_t *options, struct err *err)
{
    char *key = *rest, *value = key + strcspn(key, "=" BLANKS);
    if (*value != '=')
        return err_set(err, ERR_INVALID,
                       "expected OPTION=VALUE after the address, such as username=admin");
    *value++ = '\0';
    *rest = value;
    if (*value == '"' || *value == '\'') {
        char *end = strchr(value + 1, *value);
        if (end == NULL)
            return err_set(err, ERR_INVALID, "a quote is not closed");
        value++;
        *end = '\0';
        *rest = end + 1 + strspn(end + 1, BLANKS);
    } else {
        take_word(rest, BLANKS);
    }
    if (json_put_string(options, strcmp(key, "user") == 0 ? "username" : key, value) < 0)
        return err_set(err, ERR_INVALID, "an option is not UTF-8 text");
    return 0;
}

int bmc_list_put_device(const json_t *bmc, const char *name, struct fence_devices *devices,
                        struct err *err)
{
    struct fence_device *device;
    if (fence_devices_put(devices, name, &device, err) < 0 ||
        fence_device_set(device, "agent", text_of(bmc, "agent"), err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (key, value, json_at(bmc, "options"))
        if (fence_device_set(device, key, or_empty(json_string_value(value)), err) < 0)
            return -(int)err->code;
    return 0;
}

int bmc_list_parse_line(const char *line, json_t *bmcs, struct err *err)
{
    _cleanup_(freep) char *copy = xstrdup(line);
    _cleanup_(fence_devices_done) struct fence_devices checked = {0};
    _cleanup_json_ json_t *bmc = json_object();
    char *rest = text_trim(copy);
    if (rest[0] == '\0' || rest[0] == '#')
        return 0;
    const char *host = take_word(&rest, SEPARATORS "=");
    if (!fence_name_is_valid(host))
        return err_set(err, ERR_INVALID,
                       "expected a host and its BMC, such as hv3=ipmi://192.0.2.13");
    if (json_object_get(bmcs, host) != NULL)
        return err_set(err, ERR_INVALID, "%s is listed twice", host);
    int rc = parse_address(take_word(&rest, SEPARATORS), bmc, err);
    while (rc == 0 && rest[0] != '\0' && rest[0] != '#')
        rc = parse_option(&rest, json_at(bmc, "options"), err);
    if (rc < 0 || bmc_list_put_device(bmc, "bmc", &checked, err) < 0)
        return err_wrap(err, "%s", host);
    json_object_set(bmcs, host, bmc);
    return 0;
}

int bmc_list_parse(const char *text, json_t *bmcs, struct err *err)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    const char *line_end = strchr(text, '\n') != NULL ? "\n" : "\r";
    unsigned number = 1;
    for (char *rest = copy, *line; (line = strsep(&rest, line_end)) != NULL; number++)
        if (bmc_list_parse_line(line, bmcs, err) < 0)
            return err_wrap(err, "line %u", number);
    return 0;
}
