#include "proto/restrictions.h"

#include <string.h>

#include "proto/base/texts.h"
#include "proto/base/util.h"

#define LINE_WIDTH 100
#define LABEL_WIDTH 13

static const struct {
    const char *title, *scope;
} restrictions[RESTRICTION_COUNT] = {
    [RESTRICTION_HOLD] = {"Hold", "For a held VM"},
    [RESTRICTION_KEEP] = {"`keep` rule", "For a VM with a keep rule"},
    [RESTRICTION_RUN_ON] = {"`run-on` rule with one host",
                            "For a VM that runs on the rule's only host"},
    [RESTRICTION_CORDON] = {"Cordon", "For a cordoned host (its VMs can still leave it)"},
    [RESTRICTION_POLICY_PAUSE] = {"Policy pause", "While the policies are paused"},
    [RESTRICTION_POWER_PAUSE] = {"Power pause", "While power saving is paused"},
    [RESTRICTION_FREEZE_KEEP_HA] = {"Freeze with `--keep-ha`", "During this freeze"},
    [RESTRICTION_FREEZE] = {"Freeze", "During this freeze"},
};

#define STOPS true
#define RUNS false

// clang-format off
static const struct {
    const char *title;
    bool is_stopped_by[RESTRICTION_COUNT];
} activities[ACTIVITY_COUNT] = {
    /*                                                            hold   keep   run-on cordon policy power  freeze freeze
     *                                                                                        pause  pause  with HA */
    [ACTIVITY_BALANCE] =           {"load balancing",            {STOPS, STOPS, STOPS, STOPS, STOPS, RUNS,  STOPS, STOPS}},
    [ACTIVITY_EVACUATION] =        {"relief of hot hosts",       {STOPS, STOPS, STOPS, STOPS, STOPS, RUNS,  STOPS, STOPS}},
    [ACTIVITY_STANDBY] =           {"power saving",              {STOPS, STOPS, STOPS, STOPS, STOPS, STOPS, STOPS, STOPS}},
    [ACTIVITY_DRAIN] =             {"drains",                    {RUNS,  STOPS, STOPS, STOPS, RUNS,  RUNS,  STOPS, STOPS}},
    [ACTIVITY_SPREAD] =            {"skein vm spread",           {STOPS, STOPS, STOPS, STOPS, RUNS,  RUNS,  STOPS, STOPS}},
    [ACTIVITY_MIGRATE] =           {"skein migrate",             {RUNS,  STOPS, STOPS, STOPS, RUNS,  RUNS,  STOPS, STOPS}},
    [ACTIVITY_RESTART_ELSEWHERE] = {"restarts on another host",  {RUNS,  RUNS,  STOPS, STOPS, RUNS,  RUNS,  RUNS,  STOPS}},
    [ACTIVITY_RESTART_IN_PLACE] =  {"restarts after a crash",    {RUNS,  RUNS,  RUNS,  RUNS,  RUNS,  RUNS,  RUNS,  STOPS}},
    [ACTIVITY_WAKE_FOR_LOAD] =     {"wake-ups for load",         {RUNS,  RUNS,  RUNS,  STOPS, RUNS,  RUNS,  STOPS, STOPS}},
    [ACTIVITY_WAKE_BY_USER] =      {"skein host wake",           {RUNS,  RUNS,  RUNS,  RUNS,  RUNS,  RUNS,  STOPS, STOPS}},
};

// clang-format on

bool restriction_stops(enum restriction restriction, enum activity activity)
{
    return activities[activity].is_stopped_by[restriction];
}

const char *restriction_get_title(enum restriction restriction)
{
    return restrictions[restriction].title;
}

const char *activity_get_title(enum activity activity)
{
    return activities[activity].title;
}

/* Adds the activities that are or are not stopped, wrapped below the label. */
static void add_list(struct buf *text, const char *label, enum restriction restriction, bool stops)
{
    size_t column = 0;
    for (unsigned activity = 0; activity < ACTIVITY_COUNT; activity++) {
        const char *title = activities[activity].title;
        if (restriction_stops(restriction, activity) != stops)
            continue;
        if (column == 0) {
            buf_addf(text, "  %-*s", LABEL_WIDTH - 2, label);
            column = LABEL_WIDTH;
        } else if (column + strlen(title) + 3 > LINE_WIDTH) {
            buf_addf(text, ",\n%*s", LABEL_WIDTH, "");
            column = LABEL_WIDTH;
        } else {
            buf_adds(text, ", ");
            column += 2;
        }
        buf_adds(text, title);
        column += strlen(title);
    }
    if (column > 0)
        buf_adds(text, "\n");
}

char *restriction_describe(enum restriction restriction)
{
    struct buf text = {0};
    buf_addf(&text, "%s:\n", restrictions[restriction].scope);
    add_list(&text, "stopped:", restriction, true);
    add_list(&text, "possible:", restriction, false);
    return buf_take(&text);
}

static void add_row_title(struct buf *text, const char *title)
{
    if (starts_with(title, "skein "))
        buf_addf(text, "| `%s` |", title);
    else
        buf_addf(text, "| %c%s |", title[0] - 'a' + 'A', title + 1);
}

char *restriction_format_table(void)
{
    struct buf text = {0};
    buf_adds(&text, "| |");
    for (unsigned restriction = 0; restriction < RESTRICTION_COUNT; restriction++)
        buf_addf(&text, " %s |", restrictions[restriction].title);
    buf_adds(&text, "\n|---|");
    for (unsigned restriction = 0; restriction < RESTRICTION_COUNT; restriction++)
        buf_adds(&text, "---|");
    for (unsigned activity = 0; activity < ACTIVITY_COUNT; activity++) {
        buf_adds(&text, "\n");
        add_row_title(&text, activities[activity].title);
        for (unsigned restriction = 0; restriction < RESTRICTION_COUNT; restriction++)
            buf_adds(&text, restriction_stops(restriction, activity) ? " **stops** |" : " runs |");
    }
    buf_adds(&text, "\n");
    return buf_take(&text);
}
