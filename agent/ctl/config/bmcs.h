/* bmcs.h - the section "bmcs" of a configuration file. BMC records are root's files on the hosts,
 * so they are read and written over SSH, as by skein bmc, and not with signed commands. */
#ifndef SKEIN_AGENT_CTL_CONFIG_BMCS_H
#define SKEIN_AGENT_CTL_CONFIG_BMCS_H

#include "agent/ctl/config/difference.h"
#include "agent/ctl/power/bmc_jobs.h"

/* Opens the session, which the caller closes, and adds the stored records to `live`. */
int config_bmcs_fetch(const struct cli *cli, struct bmc_session *s, struct configuration *live,
                      struct err *err);
/* Has the hosts compare their copies with the file, so that no secret leaves them. Afterwards, an
 * item of `live` equals that of `wanted` only if all copies are up to date. */
int config_bmcs_compare(const struct bmc_session *s, struct configuration *live,
                        struct configuration *wanted, struct err *err);
/* Checks the changes without logging in to a BMC, and shows the certificates to be pinned. */
int config_bmcs_check(const struct bmc_session *s, const struct difference *d, struct err *err);
int config_bmcs_apply(const struct bmc_session *s, const struct difference *d, struct err *err);

#endif
