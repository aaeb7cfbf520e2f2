/* bmc_jobs.h - the work of skein bmc on the hosts. Credentials travel over SSH, and never through
 * the cluster.
 *
 * A job maps hosts to BMCs (agent/setup/bmc_list.h), and runs on a holder, which is a host that
 * stores BMC records. The result maps the same hosts to {"error": TEXT} or to the following:
 *
 *   install      {}; installs the fence agent if it is missing
 *   certificate  {"certificate"}, unless a CA of the system has signed the BMC's certificate
 *   query        {"power": "on" or "off"}; an empty BMC means the stored record
 *   inspect      the result of skein-bmc --inspect, which compares the BMC with its "machine"
 *   status, dump the results of skein-bmc --status and --dump (agent/io/bmc/operations.h)
 *   store        {}
 *   remove       {}
 *   forget       {"deleted": BOOLEAN}; deletes the BMC and all other fence devices of the host
 *   list         {"protocol", "address", "target", "fencing", "certificate", "options"} of all BMCs
 *   devices      {"devices": {ID: NAME}} of all hosts, with fence devices of every kind
 *   preview      the {"options"} that "store" would leave, with BMC_SECRET_NEW for a changed secret
 *
 * A BMC's "options" are laid over a stored record of the same machine, or else over "defaults". */
#ifndef SKEIN_AGENT_CTL_POWER_BMC_JOBS_H
#define SKEIN_AGENT_CTL_POWER_BMC_JOBS_H

#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/ssh.h"

#define BMC_LOCAL_HOLDER "this host"
#define BMC_INPUT_MAX (32u << 20)
#define BMC_SECRET_HIDDEN "(hidden)"
#define BMC_SECRET_NEW "(changed)"

/* Runs a job on this host, and returns a new object. */
json_t *bmc_job_run_here(const char *directory, const char *operation, const json_t *bmcs);

struct bmc_place {
    const char *directory;
    bool local; /* the only holder is BMC_LOCAL_HOLDER, and no agent is required */
};

#define BMC_PLACE_OPTIONS(p)                                                                       \
    OPTION("--local", (p).local, "work only on this host, as root, without SSH or an agent"),      \
        OPTION_OR("--directory DIR", (p).directory, FENCE_DIRECTORY,                               \
                  "the agents' fence.directory (default: " FENCE_DIRECTORY ")")

struct bmc_session {
    const struct cli *cli;
    struct bmc_place place;
    struct ssh ssh;
    json_t *hosts;  /* each host's row of GET /v1/hosts, by name */
    json_t *stored; /* the result of "list" from each host that SSH reaches */
};

/* Reads the records of all hosts that are up, and warns about those that SSH does not reach. */
int bmc_session_open(struct bmc_session *s, struct err *err);
void bmc_session_close(struct bmc_session *s);

/* Returns a new {HOST: MACHINE} (proto/machine.h), which is empty if no leader responds. */
json_t *bmc_session_fetch_machines(const struct bmc_session *s);
/* Returns true if the holder's version or build lacks the operation. */
bool bmc_result_is_unsupported(const json_t *result);

/* Runs {HOLDER: JOB} in parallel, and returns a new {HOLDER: RESULT} that is safe to print. */
json_t *bmc_session_run(const struct bmc_session *s, const char *operation, const json_t *jobs);

/* Does the work of skein bmc add --yes, and fails unless every BMC is usable. A dry run adds the
 * certificates that it shows to `bmcs`, so that the real run accepts only those. */
int bmc_add_list(const struct bmc_session *s, json_t *bmcs, bool dry_run, struct err *err);

#endif
