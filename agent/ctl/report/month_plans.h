/* month_plans.h - statistics of a month's plans, from their reports. Pure. */
#ifndef SKEIN_AGENT_CTL_REPORT_MONTH_PLANS_H
#define SKEIN_AGENT_CTL_REPORT_MONTH_PLANS_H

#include <jansson.h>

/* reports: of the month's plans. A new reference; what nobody measured is null.
 *
 * Of all actions: {month, plans, states: {STATE: n}, classes: {CLASS: n}, moves, outcomes: {STATE:
 * n}, failures: {KIND: n}, success_pct, transferred_mib, saved_mib, duration_ms: {median, longest},
 * downtime_ms: {median, longest}, prediction_error_pct: median of |measured - predicted| over
 * measured durations, causes: [{kind, cause, remedy, moves, last: ACTION}], actions: [ACTION]}; an
 * ACTION is a move of a report with its plan, class, policy and made_at, the oldest first.
 *
 * Of migrations that came to an end: {reasons: [{class, policy, moves, succeeded}], predictions:
 * {duration_ms | downtime_ms | transferred_mib: {moves, predicted, measured, error_pct}}}, the last
 * three being medians. Causes and reasons: the most frequent first. */
json_t *month_plans(const char *month, const json_t *reports);

#endif
