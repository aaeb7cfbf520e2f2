/* write_budget.h - how much disk data power saving may write to each host. Pure.
 *
 * Each copy of power saving is charged to its destination, and the daily budget pays that charge
 * off. The first copy of a disk is far larger than the later ones, so a host may be charged with
 * several days' budget at once. Drains and users' migrations are not charged. */
#ifndef SKEIN_PLANNER_CORE_MODEL_WRITE_BUDGET_H
#define SKEIN_PLANNER_CORE_MODEL_WRITE_BUDGET_H

#include "planner/core/model/model.h"

#define WRITE_BUDGET_KEY "power.write_budget_gib"
/* 78 TB a year. A consumer SSD of 1 TB is usually rated for 600 TB. */
#define WRITE_BUDGET_DEFAULT_GIB 200
#define WRITE_BUDGET_DEFAULT "200"
#define WRITE_BUDGET_DAYS 7

int write_budget_validate_setting(const char *key, const char *text, struct err *err);
/* Returns the default for NULL, and 0 for a text that is not valid. */
int64_t write_budget_parse_setting(const char *text);

/* A host's charge at a time. Begins as {0}. */
struct write_charge {
    int64_t mib;
    msec at;
};

/* Returns the part of the charge that is not yet paid off. It changes only on the hour. */
int64_t write_budget_get_unpaid_mib(struct write_charge charge, int64_t budget_gib, msec now);
void write_budget_charge(struct write_charge *charge, int64_t budget_gib, int64_t mib, msec now);

/* Returns how much more a host with this unpaid charge may receive. It is negative if reliefs,
 * which are never refused, have exceeded the budget. */
int64_t write_budget_get_room_mib(int64_t budget_gib, int64_t unpaid_mib);

#endif
