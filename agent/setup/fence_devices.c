#include "agent/setup/fence_devices.h"

#include <stdio.h>

#include "proto/base/hash.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define WORD_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
#define AGENT_DIRECTORY "/usr/sbin"
#define MESSAGE_MAX 200
#define IPMI_KEY_OPTION "hexadecimal_kg"

static bool contains_any(const char *text, const char *const *parts)
{
    for (; *parts != NULL; parts++)
        if (strstr(text, *parts) != NULL)
            return true;
    return false;
}

bool fence_option_is_secret(const char *key)
{
    static const char *const secrets[] = {"pass", "secret",    "token", "key",
                                          "_kg",  "community", NULL};
    static const char *const paths[] = {"script", "file", "path", NULL};
    return contains_any(key, secrets) && !contains_any(key, paths);
}

static bool is_skein_option(const char *key)
{
    return strcmp(key, FENCE_OPTION_FENCING) == 0 || strcmp(key, FENCE_OPTION_CERTIFICATE) == 0 ||
           strcmp(key, FENCE_OPTION_VERIFY) == 0;
}

bool fence_name_is_valid(const char *name)
{
    return consists_of(name, WORD_CHARACTERS ".", FENCE_NAME_MAX) && strchr(".-", name[0]) == NULL;
}

bool fence_section_name_is_valid(const char *name)
{
    _cleanup_(freep) char *device = xstrdup(name);
    char *slash = strchr(device, '/');
    if (slash == NULL)
        return fence_name_is_valid(device);
    *slash = '\0';
    return fence_name_is_valid(device) && fence_name_is_valid(slash + 1);
}

/* ---- devices ---- */

static void device_done(struct fence_device *device)
{
    for (size_t i = 0; i < device->n_options; i++) {
        free(device->options[i].key);
        free(device->options[i].value);
    }
    free(device->name);
    free(device->agent);
    *device = (struct fence_device){0};
}

void fence_devices_done(struct fence_devices *devices)
{
    for (size_t i = 0; i < devices->n; i++)
        device_done(&devices->items[i]);
    devices->n = 0;
}

static bool is_same_device(const char *section, const char *other)
{
    size_t len = strcspn(section, "/");
    return len == strcspn(other, "/") && strncmp(section, other, len) == 0;
}

size_t fence_group_config_sections_by_device(const struct fence_devices *devices,
                                             struct fence_group ret[FENCE_DEVICES_MAX])
{
    size_t n = 0;
    for (size_t i = 0; i < devices->n; i++) {
        const char *name = devices->items[i].name;
        size_t k = 0;
        while (k < n && !is_same_device(ret[k].name, name))
            k++;
        if (k == n) {
            REQUIRE(n < FENCE_DEVICES_MAX);
            ret[n++] = (struct fence_group){0};
            snprintf(ret[k].name, sizeof ret[k].name, "%.*s", (int)strcspn(name, "/"), name);
        }
        ret[k].parts[ret[k].n_parts++] = &devices->items[i];
    }
    return n;
}

static int check_new_section(const struct fence_devices *devices, const char *name, struct err *err)
{
    struct fence_group groups[FENCE_DEVICES_MAX];
    size_t n = fence_group_config_sections_by_device(devices, groups), k = 0;
    while (k < n && !is_same_device(groups[k].name, name))
        k++;
    if (k == FENCE_DEVICES_MAX)
        return err_set(err, ERR_LIMIT, "a host can have at most %d fence devices",
                       FENCE_DEVICES_MAX);
    if (devices->n == FENCE_SECTIONS_MAX)
        return err_set(err, ERR_LIMIT, "the fence devices of a host can have at most %d parts",
                       FENCE_SECTIONS_MAX);
    if (k < n && (strchr(name, '/') == NULL || strchr(groups[k].parts[0]->name, '/') == NULL))
        return err_set(err, ERR_CONFLICT,
                       "%s conflicts with %s; name every part of the device, as in %s/a and %s/b",
                       name, groups[k].parts[0]->name, groups[k].name, groups[k].name);
    return 0;
}

int fence_devices_put(struct fence_devices *devices, const char *name, struct fence_device **ret,
                      struct err *err)
{
    size_t i = FIND_INDEX_BY_TEXT(devices->items, devices->n, name, name);
    if (!fence_section_name_is_valid(name))
        return err_set(err, ERR_INVALID, FENCE_NAME_RULE);
    if (i == devices->n && check_new_section(devices, name, err) < 0)
        return -(int)err->code;
    if (i < devices->n)
        device_done(&devices->items[i]);
    else
        devices->n++;
    devices->items[i] = (struct fence_device){.name = xstrdup(name)};
    *ret = &devices->items[i];
    return 0;
}

bool fence_devices_remove(struct fence_devices *devices, const char *name)
{
    bool all_parts = strchr(name, '/') == NULL;
    size_t before = devices->n;
    devices->n = 0;
    for (size_t i = 0; i < before; i++) {
        struct fence_device *device = &devices->items[i];
        if (strcmp(device->name, name) == 0 || (all_parts && is_same_device(device->name, name)))
            device_done(device);
        else
            devices->items[devices->n++] = *device;
    }
    return devices->n < before;
}

const char *fence_device_get(const struct fence_device *device, const char *key)
{
    const struct fence_option *o = FIND_BY_TEXT(device->options, device->n_options, key, key);
    return o != NULL ? o->value : NULL;
}

static int set_agent(struct fence_device *device, const char *agent, struct err *err)
{
    bool standard = strncmp(agent, "fence_", strlen("fence_")) == 0 && fence_name_is_valid(agent);
    if (device->agent != NULL)
        return err_set(err, ERR_INVALID, "the agent is set twice");
    if (!standard && (agent[0] != '/' || strlen(agent) > FENCE_NAME_MAX))
        return err_set(err, ERR_INVALID,
                       "the agent must be a name such as fence_ipmilan, or an absolute path");
    device->agent = xstrdup(agent);
    return 0;
}

int fence_device_set(struct fence_device *device, const char *key, const char *value,
                     struct err *err)
{
    if (key[0] == '\0' || strspn(key, WORD_CHARACTERS) != strlen(key))
        return err_set(err, ERR_INVALID, "expected OPTION=VALUE, such as ip=192.0.2.13");
    _cleanup_(freep) char *name = xstrdup(key);
    for (char *dash = name; (dash = strchr(dash, '-')) != NULL;)
        *dash = '_';
    if (strpbrk(value, "\r\n") != NULL)
        return err_set(err, ERR_INVALID, "the value of %s contains a line break", name);
    if (strcmp(name, "agent") == 0)
        return set_agent(device, value, err);
    if (strcmp(name, "action") == 0 || strcmp(name, "option") == 0)
        return err_set(err, ERR_INVALID, "remove the option %s: Skein chooses the action", name);
    if (strcmp(name, "missing_as_off") == 0)
        return err_set(err, ERR_INVALID,
                       "remove the option %s: a missing plug does not prove that a host is off",
                       name);
    /* Without one of its parts, a device would report a running host as off. */
    if (strcmp(name, FENCE_OPTION_FENCING) == 0 && strchr(device->name, '/') != NULL)
        return err_set(err, ERR_INVALID, "a part of a device cannot have the option %s", name);
    if (fence_device_get(device, name) != NULL)
        return err_set(err, ERR_INVALID, "the option %s is set twice", name);
    if (device->n_options == FENCE_OPTIONS_MAX)
        return err_set(err, ERR_LIMIT, "a device can have at most %d options", FENCE_OPTIONS_MAX);
    device->options[device->n_options++] = (struct fence_option){TAKE_PTR(name), xstrdup(value)};
    return 0;
}

/* ---- the file ---- */

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static bool is_comment(const char *text)
{
    return text[0] == '#' || text[0] == ';';
}

/* Returns true if a trailing comment starts at value[at]. The comment character usually needs a
 * space on both sides, so that "Outlet #3" is a value. After a secret, two spaces must precede
 * it. */
static bool starts_comment(const char *key, const char *value, size_t at)
{
    static const char *const single_words[] = {"agent", "ip", "ipaddr", "ipport", NULL};
    if (at == 0 || !is_comment(value + at) || !is_blank(value[at - 1]))
        return false;
    if (fence_option_is_secret(key))
        return at > 1 && is_blank(value[at - 2]);
    return texts_contain(single_words, key) || is_blank(value[at + 1]) || value[at + 1] == '\0';
}

/* Removes a trailing comment and enclosing quotes from the value, in place. */
static char *read_value(const char *key, char *value)
{
    size_t len = strlen(value);
    char quote = value[0];
    bool is_quoted = len > 1 && (quote == '"' || quote == '\'');
    char *end = is_quoted ? strrchr(value + 1, quote) : NULL;
    if (end != NULL && (end[1] == '\0' || is_comment(end + 1 + strspn(end + 1, " \t")))) {
        *end = '\0';
        return value + 1;
    }
    for (size_t at = 0; value[at] != '\0'; at++)
        if (starts_comment(key, value, at)) {
            value[at] = '\0';
            break;
        }
    return text_trim(value);
}

static int parse_line(char *line, struct fence_devices *devices, struct err *err)
{
    struct fence_device *device;
    char *bracket = line[0] == '[' ? strchr(line, ']') : NULL;
    if (line[0] == '\0' || is_comment(line))
        return 0;
    if (bracket != NULL && (bracket[1] == '\0' || is_comment(text_trim(bracket + 1)))) {
        *bracket = '\0';
        const char *name = text_trim(line + 1);
        if (FIND_BY_TEXT(devices->items, devices->n, name, name) != NULL)
            return err_set(err, ERR_INVALID, "two devices have the name %s", name);
        return fence_devices_put(devices, name, &device, err);
    }
    char *equals = strchr(line, '=');
    if (equals == NULL || devices->n == 0)
        return err_set(err, ERR_INVALID, "expected a device name such as [bmc]%s",
                       devices->n > 0 ? ", or OPTION = VALUE" : "");
    *equals = '\0';
    const char *key = text_trim(line);
    return fence_device_set(&devices->items[devices->n - 1], key,
                            read_value(key, text_trim(equals + 1)), err);
}

int fence_devices_parse(const char *text, struct fence_devices *ret, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    _cleanup_(freep) char *copy = xstrdup(text);
    unsigned number = 1;
    for (char *rest = copy, *line; (line = strsep(&rest, "\n")) != NULL; number++)
        if (parse_line(text_trim(line), &devices, err) < 0)
            return err_wrap(err, "line %u", number);
    for (size_t i = 0; i < devices.n; i++)
        if (devices.items[i].agent == NULL)
            return err_set(err, ERR_INVALID,
                           "device %s has no agent; add a line such as: agent = fence_ipmilan",
                           devices.items[i].name);
    *ret = devices;
    devices.n = 0;
    return 0;
}

/* The agents strip one pair of quotes, like fence_devices_parse(). */
static void add_option(struct buf *to, const char *key, const char *separator, const char *value)
{
    _cleanup_(freep) char *copy = xstrdup(value);
    const char *quote = value[0] == '"' || strcmp(text_trim(copy), value) != 0 ? "\"" : "";
    buf_addf(to, "%s%s%s%s%s\n", key, separator, quote, value, quote);
}

char *fence_devices_format(const struct fence_devices *devices)
{
    struct buf text = {0};
    for (size_t i = 0; i < devices->n; i++) {
        const struct fence_device *device = &devices->items[i];
        buf_addf(&text, "%s[%s]\nagent = %s\n", i > 0 ? "\n" : "", device->name, device->agent);
        for (size_t k = 0; k < device->n_options; k++) {
            const struct fence_option *o = &device->options[k];
            if (o->value[0] == '\'' || strpbrk(o->value, "#;") != NULL)
                buf_addf(&text, "%s = \"%s\"\n", o->key, o->value);
            else
                add_option(&text, o->key, " = ", o->value);
        }
    }
    return buf_take(&text);
}

DEFINE_TEXT_ORDER(compare_options, struct fence_option, .key)

void fence_device_id(const struct fence_device *device, char *ret, size_t size)
{
    static const char *const ignored[] = {"user",  "login", "pass",  "identity", "timeout", "wait",
                                          "delay", "retry", "debug", "verbose",  NULL};
    struct fence_option sorted[FENCE_OPTIONS_MAX];
    _cleanup_(buf_done) struct buf text = {0};
    char hex[HASH_HEX_SIZE];
    memcpy(sorted, device->options, device->n_options * sizeof *sorted);
    qsort(sorted, device->n_options, sizeof *sorted, compare_options);
    buf_addf(&text, "%s\n", device->agent);
    for (size_t i = 0; i < device->n_options; i++)
        if (!fence_option_is_secret(sorted[i].key) && !contains_any(sorted[i].key, ignored) &&
            !is_skein_option(sorted[i].key))
            buf_addf(&text, "%s=%s\n", sorted[i].key, sorted[i].value);
    hash_domain_hex("skein.fence-device/1", text.data, text.len, hex);
    snprintf(ret, size, "%s", hex);
}

static int compare_ids(const void *a, const void *b)
{
    return strcmp(a, b);
}

void fence_group_compute_device_id(const struct fence_group *group, char *ret, size_t size)
{
    char ids[FENCE_SECTIONS_MAX][HASH_HEX_SIZE] = {0}, hex[HASH_HEX_SIZE];
    if (group->n_parts == 1) {
        fence_device_id(group->parts[0], ret, size);
        return;
    }
    for (size_t i = 0; i < group->n_parts; i++)
        fence_device_id(group->parts[i], ids[i], sizeof ids[i]);
    qsort(ids, group->n_parts, sizeof *ids, compare_ids);
    hash_domain_hex("skein.fence-parts/1", ids, group->n_parts * sizeof *ids, hex);
    snprintf(ret, size, "%s", hex);
}

/* ---- the agent ---- */

static const char *agent_name(const struct fence_device *device)
{
    const char *slash = strrchr(device->agent, '/');
    return slash != NULL ? slash + 1 : device->agent;
}

bool fence_device_uses_ipmi(const struct fence_device *device)
{
    static const char *const agents[] = {
        "fence_ipmilan", "fence_ipmilanplus", "fence_idrac", "fence_ilo3",
        "fence_ilo4",    "fence_ilo5",        "fence_imm",   NULL};
    return texts_contain(agents, agent_name(device));
}

bool fence_device_uses_redfish(const struct fence_device *device)
{
    return strcmp(agent_name(device), "fence_redfish") == 0;
}

bool fence_value_is_true(const char *value)
{
    return strcmp(value, "1") == 0 || strcasecmp(value, "yes") == 0 ||
           strcasecmp(value, "on") == 0 || strcasecmp(value, "true") == 0;
}

bool fence_device_may_fence(const struct fence_device *device)
{
    return fence_value_is_true(fence_device_get_or(device, FENCE_OPTION_FENCING, NULL, "yes"));
}

const char *fence_device_get_or(const struct fence_device *device, const char *key,
                                const char *alias, const char *fallback)
{
    const char *value = fence_device_get(device, key);
    if (value == NULL && alias != NULL)
        value = fence_device_get(device, alias);
    return value != NULL ? value : fallback;
}

/* A BMC's address names one machine, whatever the other options are. */
char *fence_device_identify_target(const struct fence_device *device)
{
    char id[HASH_HEX_SIZE];
    const char *ip = fence_device_get_or(device, "ip", "ipaddr", NULL);
    if (fence_device_uses_ipmi(device) && ip != NULL)
        return xasprintf("%s %s %s", ip, fence_device_get_or(device, "ipport", NULL, "623"),
                         fence_device_get_or(device, "target", NULL, ""));
    if (fence_device_uses_redfish(device) && ip != NULL)
        return xasprintf("%s %s %s", ip, fence_device_get_or(device, "ipport", NULL, "443"),
                         fence_device_get_or(device, "systems_uri", NULL, ""));
    fence_device_id(device, id, sizeof id);
    return xstrdup(id);
}

bool fence_device_same_target(const struct fence_device *a, const struct fence_device *b)
{
    _cleanup_(freep) char *x = fence_device_identify_target(a),
                          *y = fence_device_identify_target(b);
    return strcasecmp(x, y) == 0;
}

/* Fence agents whose behaviour differs from the fencing.py defaults, as of fence-agents 4.12. */
static const struct agent_traits {
    const char *agent;
    /* The SNMP values for on and off, for a fence agent that reports any other value as off. */
    const char *known_states;
    const char *power_timeout; /* the fence agent's default, if it exceeds 30 s */
} traits[] = {
    {"fence_aliyun", .power_timeout = "60"},    {"fence_apc_snmp", .known_states = "1,2"},
    {"fence_aws", .power_timeout = "60"},       {"fence_azure_arm", .power_timeout = "150"},
    {"fence_emerson", .known_states = "1,2"},   {"fence_gce", .power_timeout = "60"},
    {"fence_ibmblade", .known_states = "0,1"},  {"fence_intelmodular", .known_states = "0,2"},
    {"fence_ipdu", .known_states = "0,1"},      {"fence_kubevirt", .power_timeout = "40"},
    {"fence_openstack", .power_timeout = "60"}, {"fence_tripplite_snmp", .known_states = "1,2"},
};

static struct agent_traits traits_of(const struct fence_device *device)
{
    const struct agent_traits *t =
        FIND_BY_TEXT(traits, ARRAY_SIZE(traits), agent, agent_name(device));
    return t != NULL ? *t : (struct agent_traits){0};
}

/* Reads a count or a number of seconds. The fence agent itself reports a malformed value. */
static msec number_or(const struct fence_device *device, const char *key, const char *fallback)
{
    long long number = strtoll(fence_device_get_or(device, key, NULL, fallback), NULL, 10);
    return MIN(MAX(number, 0), FENCE_AGENT_TIMEOUT_MAX_MS / 1000);
}

/* Returns the timeout for a fence agent call: a base value plus the waits that the options add. */
static msec timeout_of(const struct fence_device *device, const char *action)
{
    const char *usual = traits_of(device).power_timeout;
    const char *power_timeout = fence_device_get_or(device, "power_timeout", NULL, usual);
    if (power_timeout != NULL && strcmp(power_timeout, "0") == 0) /* 0 disables the timeout */
        return FENCE_AGENT_TIMEOUT_MAX_MS;
    /* Fence agents treat power_timeout as a number of polls, each a query plus a sleep. */
    msec poll = 1 + number_or(device, "stonith_status_sleep", "1");
    msec round = number_or(device, "power_wait", "0") +
                 number_or(device, "power_timeout", usual != NULL ? usual : "0") * poll;
    msec rounds = strcmp(action, "on") == 0 ? 1 + number_or(device, "retry_on", "1") : 1;
    msec seconds = number_or(device, "delay", "0") + number_or(device, "login_timeout", "0") +
                   number_or(device, "shell_timeout", "0") + rounds * round;
    return MIN(FENCE_AGENT_TIMEOUT_MS + seconds * 1000, (msec)FENCE_AGENT_TIMEOUT_MAX_MS);
}

static bool may_be_verbose(const struct fence_device *device, bool wraps)
{
    if (!fence_device_uses_ipmi(device) || fence_device_get(device, "verbose_level") != NULL)
        return false;
    /* A verbose agent logs ipmitool's command line, in which it masks only the password. */
    return wraps || fence_device_get(device, IPMI_KEY_OPTION) == NULL;
}

struct fence_command fence_command_make(const struct fence_device *device, const char *action,
                                        const char *wrappers)
{
    static const char *const passwords[] = {"password", "passwd", NULL};
    struct fence_command command = {
        .program = device->agent[0] == '/' ? xstrdup(device->agent)
                                           : xasprintf(AGENT_DIRECTORY "/%s", device->agent),
        .timeout = timeout_of(device, action),
    };
    struct buf input = {0};
    const char *known_states = traits_of(device).known_states;
    /* These agents would put the password on ipmitool's command line. */
    bool wraps = wrappers != NULL && fence_device_uses_ipmi(device) &&
                 fence_device_get(device, "ipmitool_path") == NULL;
    bool has_password = false;
    size_t n_variables = 0;
    const char *certificate = fence_device_get(device, FENCE_OPTION_CERTIFICATE);
    if (certificate != NULL && wrappers != NULL && fence_device_uses_redfish(device)) {
        command.wrapper = xasprintf("%s/fence-redfish", wrappers);
        /* The wrapper's comparison replaces the check of the CA and the name. */
        buf_addf(&input, "%s\n%s\nssl_insecure=1\n", command.program, certificate);
    }
    for (size_t i = 0; i < device->n_options; i++) {
        const struct fence_option *option = &device->options[i];
        if (is_skein_option(option->key))
            continue;
        if (wraps && !has_password && texts_contain(passwords, option->key)) {
            command.variables[n_variables++] = xasprintf("IPMI_PASSWORD=%s", option->value);
            has_password = true;
        } else if (wraps && strcmp(option->key, IPMI_KEY_OPTION) == 0) {
            command.variables[n_variables++] = xasprintf("SKEIN_IPMI_KG=%s", option->value);
        } else {
            add_option(&input, option->key, "=", option->value);
        }
    }
    if (n_variables > 0)
        buf_addf(&input, "ipmitool_path=%s/fence-ipmitool\n", wrappers);
    /* The agents poll the status after a command, and so does the fencer. Their fixed wait of 2 to
     * 4 s before the first poll would only delay the restart. */
    if (fence_device_uses_ipmi(device) && fence_device_get(device, "power_wait") == NULL)
        add_option(&input, "power_wait", "=", "0");
    /* Only ipmitool's verbose output tells a refused login from a BMC that does not respond. */
    if (strcmp(action, "status") == 0 && may_be_verbose(device, wraps))
        add_option(&input, "verbose_level", "=", "2");
    /* If an option is given twice, the fence agent uses the last value. */
    if (wrappers != NULL && known_states != NULL && strcmp(action, "status") == 0)
        buf_addf(&input, "snmpget_path=%s/fence-snmpget %s %s\n", wrappers, known_states,
                 fence_device_get_or(device, "snmpget_path", NULL, "snmpget"));
    add_option(&input, "action", "=", action);
    command.input = buf_take(&input);
    return command;
}

void fence_command_done(struct fence_command *command)
{
    free(command->program);
    free(command->wrapper);
    free(command->input);
    for (size_t i = 0; i < ARRAY_SIZE(command->variables); i++)
        free(command->variables[i]);
    *command = (struct fence_command){0};
}

/* The last line that is not empty, with every secret masked. To be freed. */
static char *last_line(const struct fence_device *device, const char *output)
{
    _cleanup_(freep) char *copy = xstrdup(output);
    for (size_t i = 0; i < device->n_options; i++) {
        const struct fence_option *option = &device->options[i];
        size_t len = strlen(option->value);
        if (len == 0 || !fence_option_is_secret(option->key))
            continue;
        for (char *at = copy; (at = strstr(at, option->value)) != NULL; at += len)
            memset(at, '*', len);
    }
    char *text = text_trim(copy), *line = strrchr(text, '\n');
    line = line != NULL ? line + 1 : text;
    /* Usage errors end with a pointer to the agent's help, after the line that has the cause. */
    char *cause = strstr(text, "ERROR: ");
    if (cause != NULL) {
        line = cause + strlen("ERROR: ");
        line[strcspn(line, "\n")] = '\0';
    }
    return text_label(line, MESSAGE_MAX);
}

/* The messages of ipmitool 1.8 for IPMI 2.0 and 1.5. A BMC ignores a wrong password in IPMI 1.5, so
 * the activation of the session then fails. */
static bool shows_refused_ipmi_login(const char *output)
{
    static const char *const messages[] = {
        "RAKP 2 HMAC is invalid", "invalid integrity check value",   "unauthorized name",
        "Invalid user name",      "Activate Session command failed", NULL};
    return contains_any(output, messages);
}

uint64_t fence_group_find_blind_account(const struct fence_group *group)
{
    for (size_t i = 0; i < group->n_parts; i++) {
        const struct fence_device *part = group->parts[i];
        bool wraps = fence_device_get(part, "ipmitool_path") == NULL;
        if (fence_device_uses_redfish(part) || may_be_verbose(part, wraps))
            continue;
        _cleanup_(freep) char *account =
            xasprintf("%s %s", fence_device_get_or(part, "ip", "ipaddr", part->agent),
                      fence_device_get_or(part, "username", "login", ""));
        return hash_fnv(HASH_FNV_START, account, strlen(account)) | 1;
    }
    return 0;
}

int fence_command_result(const struct fence_device *device, int status, const char *output,
                         bool *ret_on, struct err *err)
{
    if (status == 0 && ret_on == NULL)
        return 0;
    /* Exit status 2 alone is no proof: interpreters and option parsers use it for errors. */
    bool off = status == 2 && strcasestr(output, "Status: OFF") != NULL;
    if (ret_on != NULL && (status == 0 || off)) {
        *ret_on = !off;
        return 0;
    }
    if (fence_device_uses_redfish(device) && strstr(output, "Fingerprints did not match") != NULL)
        return err_set(err, ERR_IO, BMC_CERTIFICATE_CHANGED);
    if (fence_device_uses_redfish(device) && strstr(output, "CERTIFICATE_VERIFY_FAILED") != NULL)
        return err_set(err, ERR_IO, BMC_CERTIFICATE_UNTRUSTED);
    /* fence_redfish ignores the HTTP status, and then fails to parse the error document. */
    if (fence_device_uses_redfish(device) && strstr(output, "KeyError: 'Members'") != NULL)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the BMC refuses to list its systems for this user and password");
    if (fence_device_uses_ipmi(device) && shows_refused_ipmi_login(output))
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the login was refused; check the user name and the password");
    _cleanup_(freep) char *line = last_line(device, output);
    return err_set(err, ERR_IO, "%s failed with exit status %d%s%s", device->agent, status,
                   line[0] != '\0' ? ": " : "", line);
}
