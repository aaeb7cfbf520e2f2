#include "planner/core/model/write_budget.h"

#include <stdlib.h>
#include <strings.h>

#include "proto/base/util.h"

#define HOUR_MS ((msec)3600000)
#define HOURS_PER_DAY 24
#define BUDGET_MAX_GIB 1000000

static bool parse(const char *text, int64_t *ret)
{
    char *end;
    long long gib = strtoll(text, &end, 10);
    if (end == text || gib < 0 || gib > BUDGET_MAX_GIB)
        return false;
    end += strspn(end, " ");
    *ret = gib;
    return *end == '\0' || strcasecmp(end, "GiB") == 0 || strcasecmp(end, "G") == 0;
}

int write_budget_validate_setting(const char *key, const char *text, struct err *err)
{
    if (parse(text, &(int64_t){0}))
        return 0;
    return err_set(err, ERR_INVALID, "%s: expected a whole number of GiB from 0 to %d", key,
                   BUDGET_MAX_GIB);
}

int64_t write_budget_parse_setting(const char *text)
{
    int64_t gib = WRITE_BUDGET_DEFAULT_GIB;
    if (text != NULL && !parse(text, &gib))
        return 0;
    return gib;
}

int64_t write_budget_get_unpaid_mib(struct write_charge charge, int64_t budget_gib, msec now)
{
    int64_t hours = MAX(now / HOUR_MS - charge.at / HOUR_MS, (int64_t)0);
    int64_t paid = sat_mul(sat_mul(budget_gib, 1024), hours) / HOURS_PER_DAY;
    return MAX(charge.mib - paid, (int64_t)0);
}

void write_budget_charge(struct write_charge *charge, int64_t budget_gib, int64_t mib, msec now)
{
    charge->mib = sat_add(write_budget_get_unpaid_mib(*charge, budget_gib, now), mib);
    charge->at = MAX(charge->at, now);
}

int64_t write_budget_get_room_mib(int64_t budget_gib, int64_t unpaid_mib)
{
    return sat_mul(budget_gib, (int64_t)WRITE_BUDGET_DAYS * 1024) - MAX(unpaid_mib, (int64_t)0);
}
