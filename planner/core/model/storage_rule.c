#include "planner/core/model/storage_rule.h"

#include <strings.h>

#include "proto/base/units.h"
#include "proto/base/util.h"

/* 15 % or 150 GiB, which leaves an operator room to move a disk before the pool is full. */
#define RESERVES_OF_HEADROOM 3

static const char *const local_names[] = {[STORAGE_LOCAL_STAY] = "stay",
                                          [STORAGE_LOCAL_DRAIN] = "drain",
                                          [STORAGE_LOCAL_POWER] = "power",
                                          [STORAGE_LOCAL_ALWAYS] = "always"};

static const char *const on_words[] = {"on", "yes", "true", NULL};
static const char *const off_words[] = {"off", "no", "false", NULL};

static enum storage_local find_local(const char *text)
{
    for (size_t i = STORAGE_LOCAL_STAY; i < ARRAY_SIZE(local_names); i++)
        if (strcasecmp(text, local_names[i]) == 0)
            return (enum storage_local)i;
    return STORAGE_LOCAL_UNSET;
}

enum storage_local storage_parse_local_disk_rule(const char *text)
{
    if (text == NULL)
        return STORAGE_LOCAL_UNSET;
    enum storage_local rule = find_local(text);
    return rule == STORAGE_LOCAL_UNSET ? STORAGE_LOCAL_STAY : rule;
}

bool storage_unlocked_setting_is_allow(const char *text)
{
    return text != NULL && strcasecmp(text, "allow") == 0;
}

static bool is_any_of(const char *text, const char *const *words)
{
    while (*words != NULL && strcasecmp(text, *words) != 0)
        words++;
    return *words != NULL;
}

bool storage_keep_copies_setting_is_on(const char *text)
{
    return text == NULL || is_any_of(text, on_words);
}

const char *storage_local_disk_rule_to_string(enum storage_local rule)
{
    return local_names[rule];
}

bool storage_is_setting_key(const char *key)
{
    return strcmp(key, STORAGE_LOCAL_KEY) == 0 || strcmp(key, STORAGE_UNLOCKED_KEY) == 0 ||
           strcmp(key, STORAGE_KEEP_COPIES_KEY) == 0;
}

int storage_validate_setting_value(const char *key, const char *text, struct err *err)
{
    if (strcmp(key, STORAGE_LOCAL_KEY) == 0) {
        if (find_local(text) == STORAGE_LOCAL_UNSET)
            return err_set(err, ERR_INVALID, "%s: expected stay, drain, power or always", key);
    } else if (strcmp(key, STORAGE_KEEP_COPIES_KEY) == 0) {
        if (!is_any_of(text, on_words) && !is_any_of(text, off_words))
            return err_set(err, ERR_INVALID, "%s: expected on or off", key);
    } else if (!storage_unlocked_setting_is_allow(text) && strcasecmp(text, "refuse") != 0) {
        return err_set(err, ERR_INVALID, "%s: expected refuse or allow", key);
    }
    return 0;
}

/* Returns true for a drain (also in a rolling update), a restore, urgent thermal relief, or
 * the move of a VM that would otherwise stay off. */
static bool empties_or_refills_host(const struct storage_job *job)
{
    if (job->starts_vm)
        return true;
    return strcmp(job->class, "drain") == 0 || strcmp(job->class, "restore") == 0 ||
           (strcmp(job->class, "thermal") == 0 && job->is_urgent);
}

bool storage_local_allows_copy(enum storage_local rule, const struct storage_job *job)
{
    switch (rule) {
    case STORAGE_LOCAL_UNSET:
        return job->asks_to_copy;
    case STORAGE_LOCAL_STAY:
        return false;
    case STORAGE_LOCAL_DRAIN:
        return empties_or_refills_host(job) || job->policy_copies;
    case STORAGE_LOCAL_POWER:
        return empties_or_refills_host(job) || job->policy_copies || job->saves_power;
    case STORAGE_LOCAL_ALWAYS:
        break;
    }
    return true;
}

int64_t storage_reserve_mib(int64_t total_mib)
{
    if (total_mib <= 0)
        return 0;
    return MIN(sat_mul(total_mib, STORAGE_RESERVE_PERCENT) / 100, STORAGE_RESERVE_MAX_MIB);
}

int64_t storage_headroom_mib(int64_t total_mib, int64_t growth_mib)
{
    int64_t reserve_mib = storage_reserve_mib(total_mib);
    return MIN(MAX(growth_mib, reserve_mib), RESERVES_OF_HEADROOM * reserve_mib);
}

int64_t storage_usable_mib(int64_t free_mib, int64_t total_mib)
{
    int64_t reserve_mib = storage_reserve_mib(total_mib);
    return free_mib > reserve_mib ? free_mib - reserve_mib : 0;
}
