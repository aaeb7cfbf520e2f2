/* fence_priv.h - what the files of this directory share. */
#ifndef SKEIN_AGENT_CORE_FENCE_FENCE_PRIV_H
#define SKEIN_AGENT_CORE_FENCE_FENCE_PRIV_H

#include <stdio.h>

#include "agent/core/fence/fence.h"
#include "proto/codec.h"

#define FENCE_HOST_DEVICES_MAX 4
#define FENCE_REPORT_DEVICES_MAX 5000 /* of one fencer: its report must fit into a frame */
#define FENCE_MESSAGE_SIZE 512
#define FENCE_ASK_EVERY_MS 250
#define FENCE_NOTE_EVERY_MS 1000
#define FENCE_FRESH_MS 1500  /* an answer counts for this long after the question was sent */
#define FENCE_FORGET_MS 5000 /* a case without messages for this long is dropped */

/* ---- fence.c ---- */

#define FENCE_SEND(s, to, KIND, member, message)                                                   \
    fence_send(s, to,                                                                              \
               &(Skein__FenceFrame){PROTOBUF_C_MESSAGE_INIT(&skein__fence_frame__descriptor),      \
                                    SKEIN__FENCE_FRAME__KIND_##KIND,                               \
                                    {.member = (message)}})

void fence_send(struct step *s, const char *to, const Skein__FenceFrame *frame);
void fence_ping(struct step *s, const char *host);
/* Starts HV_FENCE. A power-off that waits in the queue for too long is not started. */
struct hv_job fence_build_fence_agent_job(const struct step *s, const char *host,
                                          const struct fence_call *call);
uint64_t fence_job(struct step *s, const char *host, const struct fence_call *call);
uint64_t fence_device_job(struct step *s, const char *host, enum fence_op op, const char *id);
void fence_text(char ret[FENCE_MESSAGE_SIZE], const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Sends a note to the leader. If verb is not 0, the note carries a signed change. */
void fence_note(const struct fence_context *c, Skein__FenceNote *note, Skein__FenceVerb verb,
                const char *device, const char *message);
void fence_note_change(const struct fence_context *c, Skein__FenceNote *note,
                       Skein__FenceChange *change);

/* ---- poll.c: a fencer's question to the voters ---- */

struct fence_poll {
    Skein__FenceCase *about; /* owned */

    struct fence_vote {
        char voter[HV_NAME_MAX];
        Skein__FenceAnswer *answer; /* owned */
    } * votes;

    size_t n, cap;
    msec asked_at, ask_at; /* of the last question, and of the next one */
};

/* Tests one answer. */
typedef bool fence_test(const Skein__FenceAnswer *answer, const void *arg);
fence_test fence_is_open, fence_is_verified; /* arg: none; the device's ID */

void fence_poll_init(struct fence_poll *p, const Skein__FenceCase *about);
void fence_poll_done(struct fence_poll *p);
void fence_poll_tick(struct fence_poll *p, struct step *s);
/* The answers are about to change, so the next question is sent sooner. */
void fence_poll_hurry(struct fence_poll *p);
void fence_poll_answer(struct fence_poll *p, const struct step *s, const char *from,
                       const Skein__FenceAnswer *answer);
/* Only fresh answers count, and the host in question has no vote. */
bool fence_poll_majority(const struct fence_poll *p, const struct step *s, fence_test *test,
                         const void *arg);
const struct fence_vote *fence_poll_find(const struct fence_poll *p, const struct step *s,
                                         fence_test *test, const void *arg); /* or NULL */

/* ---- leases.c: part of the work on a loss. Starts as all zeros. ---- */

struct fence_leases {
    uint64_t job;
    size_t next;
    msec act_at;
    char uuid[UUID_SIZE], lease[FENCE_LEASE_SIZE]; /* of the last attempt */
    bool acquired;
    char error[FENCE_MESSAGE_SIZE]; /* why the last attempt was not even possible */
};

bool fence_leases_exist(const struct fence_poll *poll, const struct step *s);
void fence_leases_hv(struct fence_leases *l, const struct step *s, const struct hv_result *result);
void fence_leases_step(struct fence_leases *l, const struct fence_context *c,
                       const struct fence_poll *poll);

/* ---- voter.c ---- */

#define FENCE_NEIGHBOURS 64

struct fence_voter {
    /* The last frame from each host, by the hash of its name. A collision only loses an entry. */
    struct fence_neighbour {
        uint64_t hash;
        msec heard_at;
    } neighbours[FENCE_NEIGHBOURS];

    struct watch *watches; /* owned */
    size_t n, cap;
    msec leaderless_since; /* 0: a leader is known, or none has been known yet */
    msec seen_after;       /* a host that was seen after this time needs no quiet time */
    msec quiet_until;      /* 0: there has never been a quorum */
};

void fence_voter_role(struct fence_voter *v, const struct fence_context *c);
void fence_voter_asked(struct fence_voter *v, const struct fence_context *c, const char *from,
                       const Skein__FenceAsk *ask);
void fence_voter_pong(struct fence_voter *v, const struct step *s, const char *from);
void fence_voter_tick(struct fence_voter *v, const struct step *s);

/* ---- checks.c ---- */

#define FENCE_CHECKS_AT_ONCE 2

struct fence_check {
    uint64_t job; /* 0: the slot is free, or waits for a pong */
    char host[HV_NAME_MAX], id[FENCE_ID_SIZE];
    uint64_t version, account;
    bool was_reachable;
    msec began_wall;
    msec off_at; /* when the device reported "off" for a reachable host; 0: it did not */
};

struct fence_checks {
    Skein__FenceReport *report; /* NULL: the files have not been read */
    uint64_t list_job;
    msec listed_at; /* the start of the last reading */
    msec list_at, list_began, report_at, reported_at;
    struct fence_check checks[FENCE_CHECKS_AT_ONCE];
};

/* The host's devices in this report, in order. report may be NULL. */
size_t fence_report_devices(const Skein__FenceReport *report, const char *host,
                            Skein__FenceDevice *const **ret);
const Skein__FenceDevice *fence_report_find(const Skein__FenceReport *report, const char *host,
                                            const char *id);
void fence_checks_send_report(struct fence_checks *k, const struct fence_context *c);
void fence_checks_hv(struct fence_checks *k, const struct fence_context *c,
                     const struct hv_result *result);
void fence_checks_pong(struct fence_checks *k, const struct fence_context *c, const char *from,
                       const Skein__FencePing *pong);
/* The device has reported "off" while its host was running. */
void fence_checks_miswired(struct fence_checks *k, const struct fence_context *c, const char *host,
                           const char *id);
void fence_checks_tick(struct fence_checks *k, const struct fence_context *c);

/* ---- loss.c and drill.c. A step function returns false when the object is to be freed. ---- */

struct fence_loss *fence_loss_new(const struct step *s, const Skein__FenceCase *about);
void fence_loss_free(struct fence_loss *l);
struct fence_poll *fence_loss_poll(struct fence_loss *l);
void fence_loss_ordered(struct fence_loss *l, const struct step *s, unsigned rank);
void fence_loss_hv(struct fence_loss *l, const struct fence_context *c, struct fence_checks *k,
                   const struct hv_result *result);
bool fence_loss_step(struct fence_loss *l, const struct fence_context *c,
                     const struct fence_checks *k);

struct fence_drill *fence_drill_new(const struct fence_context *c, const Skein__FenceOrder *order);
/* Judges the fencer's own record of the host's BMC. Fails with ERR_STALE until its first check. */
int fence_drill_check_identity(const struct view *view, const char *fencer, const char *host,
                               struct err *err);
void fence_drill_free(struct fence_drill *d);
struct fence_poll *fence_drill_poll(struct fence_drill *d);
void fence_drill_ordered(struct fence_drill *d, const struct step *s);
void fence_drill_hv(struct fence_drill *d, const struct fence_context *c,
                    const struct hv_result *result);
void fence_drill_pong(struct fence_drill *d, const char *from, const Skein__FencePing *pong);
bool fence_drill_step(struct fence_drill *d, const struct fence_context *c,
                      const struct fence_checks *k);

/* ---- power_query.c ---- */

void fence_power_query_hv(struct fence *f, const struct hv_result *result);

/* ---- dispatch.c ---- */

struct fence_dispatch {
    json_t *without_leases; /* {host: revision at which none of its VMs had a lease}; or NULL */

    struct fence_member {
        char name[HV_NAME_MAX];
        Skein__FenceReport *report; /* owned */
    } * fencers;

    size_t n_fencers, cap_fencers;

    struct fence_news {
        char fencer[HV_NAME_MAX];
        Skein__FenceNote *note; /* owned */
        msec at;
    } * news;

    size_t n_news, cap_news;
    msec leads_since, order_at;
    char driller[HV_NAME_MAX]; /* the fencer chosen for the drill with the number below */
    uint64_t drill;
};

void fence_dispatch_clear(struct fence_dispatch *d);
void fence_dispatch_role(struct fence_dispatch *d, const struct fence_context *c);
void fence_dispatch_report(struct fence_dispatch *d, const struct fence_context *c,
                           const char *from, const Skein__FenceReport *report);
void fence_dispatch_note(struct fence_dispatch *d, const struct fence_context *c, const char *from,
                         const Skein__FenceNote *note);
void fence_dispatch_tick(struct fence_dispatch *d, const struct fence_context *c);

bool fence_leads(const struct fence_context *c);
/* The fencers by the replicated consent; NULL beyond the last. */
const char *fence_fencer_at(const struct fence_context *c, size_t i);
bool fence_is_reachable(const struct fence_context *c, const char *host);
const Skein__FenceReport *fence_dispatch_report_of(const struct fence_dispatch *d,
                                                   const char *fencer); /* or NULL */
/* True if the fencer is reachable, is not the host, and has a verified device of the host that has
 * not failed its last check. */
bool fence_dispatch_can_fence(const struct fence_dispatch *d, const struct fence_context *c,
                              const char *fencer, const char *host);
/* A recent note about a loss or drill, preferably one that names an obstacle. */
const struct fence_news *fence_dispatch_news(const struct fence_dispatch *d,
                                             const Skein__FenceCase *about); /* or NULL */
/* The number of the host's devices on this fencer that have passed a drill, or have not. */
size_t fence_dispatch_count(const struct fence_dispatch *d, const struct fence_context *c,
                            const char *fencer, const char *host, bool verified);

struct fence {
    struct fence_voter voter;
    struct fence_checks checks;
    struct fence_dispatch dispatch;
    struct fence_loss **losses;
    size_t n_losses, cap_losses;
    struct fence_drill *drill;   /* NULL: none */
    struct power_query *queries; /* owned; the last one for each host */
    size_t n_queries, cap_queries;
};

#endif
