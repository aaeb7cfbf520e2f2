/* history.h - the part of a survey that replays the fleet's past load. */
#ifndef SKEIN_AGENT_CTL_SURVEY_HISTORY_H
#define SKEIN_AGENT_CTL_SURVEY_HISTORY_H

#include "agent/ctl/policy/estimate.h"
#include "agent/ctl/policy/load_files.h"
#include "agent/ctl/survey/prometheus_load.h"
#include "agent/ctl/survey/survey_policy.h"
#include "proto/json_read.h"

/* As typed. */
struct history_args {
    struct prometheus_access access;
    struct prometheus_load load;
    struct csv_options csv;
    const char *trace, *since, *until, *step, *zone, *voters, *price, *standby_watts;
    const char *policies[CLI_MANY_MAX + 1], *params[CLI_MANY_MAX + 1];
};

struct history_options {
    const struct history_args *args;
    struct installation installation;
    struct estimate_request request; /* its stem is owned */
    struct energy_price price;
    json_t *params; /* owned, as is the next */
    char *local_zone;
};

/* Checks and completes the arguments. Returns 0, or the exit status after printing the error. */
int history_read_options(const struct cli *cli, struct history_args *args,
                         struct history_options *ret);
void history_options_done(struct history_options *o);
bool history_is_requested(const struct history_args *args);

/* *ret is the advice's member "history". stuck is its list of the VMs that cannot move. */
int history_replay(const struct history_options *o, const struct survey_input *in,
                   const json_t *stuck, json_t **ret, struct err *err);

/* Adds "other_reserve" to the result of estimate_history(), and "limit" if lifting one would gain
 * something. other_base is the trace's snapshot with the opposite setting of the reserve. */
int history_try_alternatives(const struct trace *t, const struct estimate_request *request,
                             const json_t *stuck, const json_t *other_base, json_t *history,
                             struct err *err);

/* These append sentences about the member "history" to a list. */
void history_say_verdict(const json_t *history, json_t *to);
void history_say_effects(const json_t *history, json_t *to);
void history_say_other_reserve(const json_t *history, json_t *to);
void history_say_limit(const json_t *history, json_t *to);
void history_say_power(const json_t *history, json_t *to);
void history_say_assumptions(const json_t *history, json_t *to);
/* Returns the price of this energy, such as "12.30 EUR". To be freed. */
char *history_format_money(const json_t *history, double kwh);

extern const char history_page_style[];
void history_put_page(FILE *to, const json_t *history);

static inline double history_number(const json_t *doc, const char *path)
{
    return json_number_value(json_at(doc, path));
}

#endif
