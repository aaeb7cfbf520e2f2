/* site_drain.h - skein drain --site: the forecast, the signed order, the progress and the report.
 */
#ifndef SKEIN_AGENT_CTL_ORDERS_SITE_DRAIN_H
#define SKEIN_AGENT_CTL_ORDERS_SITE_DRAIN_H

#include <stdio.h>

#include "agent/ctl/common/sign.h"
#include "agent/ctl/plan/wait.h"

struct site_drain_args {
    const char *site, *to_site, *wave_size, *together, *page;
    bool follow, pause, report, include_shut_off;
};

/* Returns the exit status. */
int site_drain_run(const struct cli *cli, const struct site_drain_args *a, struct sign_args *sign,
                   const struct wait_args *wait);

/* The forecast and the report are documents of the same form:
 *   {"kind": "forecast" or "report", "site", "to_site", "at", "link": {"mbps", "windows"} or null,
 *    "waves": [{"plan", "state", "starts_at", "moves": [{"vm", "from", "to", "state", "message",
 *               "predicted": FIGURES, "measured": FIGURES}]}],
 *    "blocked": [{"vm", "host", "code", "message", "remedy", "temporary"}],
 *    "vms", "predicted": FIGURES, "measured": FIGURES}
 * FIGURES is {"mib", "ms", "downtime_ms"}; the totals have the longest downtime. A forecast also
 * has "ends_at", and lacks "plan", "state", "message" and "measured". A report also has "vms_left",
 * and "signed_forecast" while the order exists. With --include-shut-off, a forecast has "shut_off"
 * (drain_shut_off.h).
 * Only a forecast has "mappings": [{"kind", "from", "to", "vms": a number, or null if unknown}].
 * Only a report has "migrations", and in its moves "uuid" and, after a rollback, "rolled_back_by".
 */

void site_print(FILE *to, const json_t *doc);
void site_write_page(FILE *to, const json_t *doc);

#endif
