#include "planner/core/model/tag_values.h"

#include <ctype.h>

#include "planner/core/model/power_policies.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/model/thermal_assess.h"
#include "planner/core/model/way.h"
#include "proto/base/failure_domain.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define DAY_S 86400

static int check_standby(const char *key, const char *value, struct err *err)
{
    if (strcmp(value, "never") == 0 || strcmp(value, "keep") == 0 || strcmp(value, "prefer") == 0)
        return 0;
    return err_set(
        err, ERR_INVALID,
        "the tag %s=%.40s would have no effect; use standby=never to keep the host "
        "awake, standby=prefer to let it sleep first, or standby=keep to leave it in standby",
        key, value);
}

static int check_voter(const char *key, const char *value, struct err *err)
{
    if (strcmp(value, TAG_VOTER_PREFERRED) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the tag %s=%.40s would have no effect; use %s=" TAG_VOTER_PREFERRED
                   " to move a vote to the host",
                   key, value, key);
}

static int check_other_guests(const char *key, const char *value, struct err *err)
{
    if (strcmp(value, "ignore") == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the tag %s=%.40s would have no effect; use %s=ignore if a rolling update may "
                   "stop the guests outside libvirt",
                   key, value, key);
}

static int check_served(const char *key, const char *value, struct err *err)
{
    if (strcmp(value, "ignore") == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the tag %s=%.40s would have no effect; use %s=ignore if nothing depends on the "
                   "host's storage",
                   key, value, key);
}

static int check_wake_on_lan(const char *key, const char *value, struct err *err)
{
    if (strcmp(value, TAG_WAKE_ON_LAN_ON) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the tag %s=%.40s would have no effect; see: skein power wake-on-lan --help",
                   key, value);
}

static int check_flag(const char *key, const char *value, struct err *err)
{
    static const char *const words[] = {"yes", "no", "true", "false"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcasecmp(value, words[i]) == 0)
            return 0;
    return err_set(err, ERR_INVALID, "the tag %s must be yes or no", key);
}

static int check_timeout(const char *key, const char *value, struct err *err)
{
    int64_t seconds;
    if (quantity_parse_whole(value, UNIT_SECONDS, 0, DAY_S, &seconds, err) < 0)
        return err_wrap(err, "the tag %s", key);
    return 0;
}

static int check_policy(const char *key, const char *value, struct err *err)
{
    struct power_policies policies;
    bool is_valid = power_policies_parse(value, &policies);
    for (size_t i = 0; i < policies.n; i++)
        if (!consists_of(policies.names[i], LETTERS DIGITS "_-", TAG_VALUE_MAX))
            is_valid = false;
    if (is_valid)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the tag %s must name 1 to %d policies, separated by commas; try: skein policy "
                   "list",
                   key, POWER_POLICIES_MAX);
}

static int check_migration(const char *key _unused_, const char *value, struct err *err)
{
    return way_read(value, &(struct migration_choice){0}, err);
}

static int check_sensor(const char *key, const char *value, struct err *err)
{
    if (strcasecmp(value, TAG_NO_SENSOR) == 0 || strchr(value, '/') != NULL)
        return 0;
    return err_set(
        err, ERR_INVALID,
        "the tag %s must be none or CHIP/LABEL; to list a host's sensors, run on it: skein sensors",
        key);
}

static int check_inlet_limit(const char *key, const char *value, struct err *err)
{
    if (thermal_parse_inlet_limit(value) != QUANTITY_UNKNOWN)
        return 0;
    return err_set(err, ERR_INVALID, "the tag %s must be a temperature from 27 to 70", key);
}

static int check_failure_domain(const char *key, const char *value, struct err *err)
{
    _cleanup_(freep) char *path = failure_domain_normalize(value);
    if (path[0] != '\0')
        return 0;
    return err_set(err, ERR_INVALID, "the tag %s must be a path such as dc1/room2/rack3", key);
}

static const struct known_tag {
    const char *key;
    enum tag_kind kind;
    int (*check)(const char *key, const char *value, struct err *err); /* or NULL */
} known[] = {
    {"standby", TAG_HOST, check_standby},
    {"storage.served", TAG_HOST, check_served},
    {"update.other_guests", TAG_HOST, check_other_guests},
    {TAG_STANDBY_IGNORE, TAG_HOST, NULL},
    {TAG_WAKE_ON_LAN, TAG_HOST, check_wake_on_lan},
    {TAG_VOTER, TAG_HOST, check_voter},
    {TAG_COOLING_ZONE, TAG_HOST, check_failure_domain},
    {TAG_CPU_LIMIT, TAG_HOST, NULL}, /* tag_check() checks the value */
    {TAG_FAILURE_DOMAIN, TAG_HOST, check_failure_domain},
    {TAG_INLET_LIMIT, TAG_HOST, check_inlet_limit},
    {TAG_SENSOR_CPU, TAG_HOST, check_sensor},
    {TAG_SENSOR_INLET, TAG_HOST, check_sensor},
    {TAG_SENSOR_OUTLET, TAG_HOST, check_sensor},
    {TAG_SENSOR_WATTS, TAG_HOST, check_sensor},
    {TAG_SENSORS_IGNORE, TAG_HOST, NULL},
    {STORAGE_KEEP_COPIES_KEY, TAG_VM, storage_validate_setting_value},
    {STORAGE_LOCAL_KEY, TAG_VM, storage_validate_setting_value},
    {STORAGE_UNLOCKED_KEY, TAG_VM, storage_validate_setting_value},
    {WAY_TAG, TAG_VM, check_migration},
    {TAG_POWER_POLICY, TAG_VM, check_policy},
    {"ha.after", TAG_VM, NULL},
    {"ha.after-timeout", TAG_VM, check_timeout},
    {"ha.fresh-nvram", TAG_VM, check_flag},
    {"ha.local-disks", TAG_VM, check_flag},
    {TAG_WEAKER_CONFINEMENT, TAG_VM, check_flag},
    {TAG_ANY_CPU_REVISION, TAG_VM, check_flag},
};

bool tag_value_is_yes(const char *value)
{
    return value != NULL && (strcasecmp(value, "yes") == 0 || strcasecmp(value, "true") == 0);
}

int tag_value_check(enum tag_kind kind, const char *key, const char *value, struct err *err)
{
    const struct known_tag *tag = FIND_BY_TEXT(known, ARRAY_SIZE(known), key, key);
    if (kind != TAG_VM && storage_is_setting_key(key))
        return err_set(err, ERR_INVALID, "the tag %s applies to VMs, not to hosts", key);
    if (tag == NULL || tag->kind != kind || tag->check == NULL)
        return 0;
    return tag->check(key, value, err);
}

static bool differs_only_in_case_or_separators(const char *a, const char *b)
{
    for (;; a++, b++) {
        a += strspn(a, "._-");
        b += strspn(b, "._-");
        if (*a == '\0' || tolower((unsigned char)*a) != *b)
            return *a == *b;
    }
}

/* Returns the host tag that `key` resembles, even without its unit; or NULL. */
static const char *find_similar_host_key(const char *key)
{
    _cleanup_(freep) char *with_unit = xasprintf("%s_celsius", key);
    const char *keys[ARRAY_SIZE(known) + 1] = {0};
    size_t n = 0;
    for (const struct known_tag *tag = known; tag < known + ARRAY_SIZE(known); tag++) {
        if (tag->kind != TAG_HOST)
            continue;
        if (differs_only_in_case_or_separators(with_unit, tag->key))
            return tag->key;
        keys[n++] = tag->key;
    }
    return nearest_word(key, keys);
}

int tag_key_check_spelling(enum tag_kind kind, const char *key, struct err *err)
{
    const char *meant = kind == TAG_HOST ? find_similar_host_key(key) : NULL;
    for (const struct known_tag *tag = known; tag < known + ARRAY_SIZE(known); tag++) {
        if (!differs_only_in_case_or_separators(key, tag->key))
            continue;
        if (tag->kind != kind)
            return err_set(err, ERR_INVALID, "the tag %s has an effect only on a %s", tag->key,
                           kind == TAG_HOST ? "VM, not on a host" : "host, not on a VM");
        meant = tag->key;
    }
    if (meant != NULL && strcmp(key, meant) != 0)
        return err_set(err, ERR_INVALID, "Skein does not interpret the tag %s; did you mean %s?",
                       key, meant);
    return 0;
}
