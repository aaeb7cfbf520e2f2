/* bmc_inspection.h - shows the result of the job "inspect" (bmc_jobs.h) for an accepted BMC. */
#ifndef SKEIN_AGENT_CTL_POWER_BMC_INSPECTION_H
#define SKEIN_AGENT_CTL_POWER_BMC_INSPECTION_H

#include <jansson.h>
#include <stdio.h>

void bmc_inspection_print(FILE *out, const char *host, const json_t *bmc, const json_t *inspection);
void bmc_inspection_add_to_row(const json_t *inspection, json_t *row);

#endif
