/* days.h - power management over several days (simulate --days): the real leader and the
 * shipped policies, with high availability, guards, load, heat, failed BMCs and leader changes.
 *
 * Each day has an evening, in which hosts enter standby, and an incident. Both run in real time
 * with the default intervals. To keep a seed cheap, the date jumps over the calm hours in between.
 *
 *   days_world.c     load, temperature and BMCs
 *   days_policies.c  the policies, their modes, and the worker
 *   days_checks.c    the invariants, which add to those of ha_checks.c
 *   days_run.c       one seed */
#ifndef SKEIN_TESTS_SIM_DAYS_H
#define SKEIN_TESTS_SIM_DAYS_H

#include "tests/sim/ha.h"

#define DAYS_HOUR_MS ((msec)3600000)
#define DAYS_CONDITIONS 3 /* a VM is down, overheated or starved */
#define DAYS_HOST_MILLICORES 8000
#define DAYS_POLICIES_MAX 6

enum days_bmc {
    DAYS_BMC_WORKS,
    DAYS_BMC_REFUSES, /* every command returns an error */
    DAYS_BMC_IGNORES, /* every command is accepted and has no effect */
};

enum days_mode {
    DAYS_MANUAL,
    DAYS_AUTOMATIC,
    DAYS_EXPIRING, /* its standing order ends soon after each evening */
};

struct days_host {
    enum days_bmc bmc;
    bool has_failed_today; /* its BMC has, so Skein may avoid the host */
    bool is_booting;
    bool refuses_second_wake; /* its power program fails for a host that is already on */
    bool is_small;            /* no VM fits */
    int extra_celsius;        /* because a fan has failed */
    msec neglected_ms;        /* invariant D1 */
    const char *due_finding;  /* invariant D3: its code, or NULL ... */
    msec finding_due_at;      /* ... and its deadline */
    unsigned n_boots;
};

struct days_sim {
    struct days_host hosts[SIM_HOSTS_MAX];
    milli demand[SIM_VMS_MAX];                      /* cores */
    msec suffered_ms[SIM_VMS_MAX][DAYS_CONDITIONS]; /* invariant D2 */
    msec wake_ms;

    /* The first policy consolidates. */
    const char *names[DAYS_POLICIES_MAX];
    struct node_policy policies[DAYS_POLICIES_MAX];
    enum days_mode modes[DAYS_POLICIES_MAX];
    size_t n_policies;
    bool has_strict_guard;    /* it rejects every relief */
    bool consolidation_fails; /* its worker times out */
};

/* ---- days_world.c ---- */

void days_make_world(struct sim *s);
milli days_get_demand(const struct sim *s, int host);
bool days_is_overheated(const struct sim *s, int host);
void days_add_measurements(const struct sim *s, int host, Skein__HostDetail *detail);
void days_boot(struct sim *s, int index); /* if the host is in standby */
/* Carries out a standby or wake command. Returns false for any other job. */
bool days_run_power_job(struct sim *s, struct sim_host *h, const struct hv_job *job);

/* ---- days_policies.c ---- */

/* Without a source, the name is that of a shipped policy. */
void days_add_policy(struct days_sim *days, const char *name, const char *source,
                     enum days_mode mode);
void days_make_policies(struct sim *s);
void days_sign_orders(struct sim *s, enum days_mode mode);
void days_evaluate(struct sim *s, const struct evaluation *e, struct evaluated *ret,
                   struct err *err);

/* ---- days_checks.c ---- */

json_t *days_get_status(struct sim *s); /* the leader's; a new reference, or NULL */
bool days_health_is_ok(struct sim *s);
/* Checks the invariants after `elapsed`. Returns true while a VM suffers. */
bool days_check(struct sim *s, msec elapsed);

/* ---- days_run.c ---- */

void days_skip_to_hour(struct sim *s, msec hour);
void days_set_idle(struct sim *s);
void days_start_vm(struct sim *s, int host, int vm);
void days_run(struct sim *s);

#endif
