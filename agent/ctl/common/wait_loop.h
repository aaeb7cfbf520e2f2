/* wait_loop.h - the only loop in which the CLI waits. It calls a function that looks at the work,
 * and applies one rule to timeouts, outages and Ctrl-C (docs/reference/waiting.md). */
#ifndef SKEIN_AGENT_CTL_COMMON_WAIT_LOOP_H
#define SKEIN_AGENT_CTL_COMMON_WAIT_LOOP_H

#include "agent/ctl/common/cli.h"

#define WAIT_INTERVAL_MS 1000
#define WAIT_SHORT_INTERVAL_MS 100 /* for what usually takes less than a second */
#define WAIT_PROMPT_INTERVAL_MS                                                                    \
    40                       /* a command ends this much, and a few requests, after its work */
#define WAIT_OUTAGE_MS 60000 /* outlasts an election or an agent's restart */

/* A set of error codes. */
#define WAIT_CODE(code) (1U << (code))
/* The errors of a leader change and of an unreachable agent. */
#define WAIT_OUTAGE_CODES                                                                          \
    (WAIT_CODE(ERR_UNAVAILABLE) | WAIT_CODE(ERR_TIMEOUT) | WAIT_CODE(ERR_IO) |                     \
     WAIT_CODE(ERR_NOT_LEADER))

/* The result of one look. A negative result is a failed request, which the loop may repeat. */
enum wait_result {
    WAIT_DONE,    /* the wait has succeeded */
    WAIT_PENDING, /* look again; if err is set, it is the error for a timeout */
    WAIT_FAILED,  /* the wait ends with err, whatever its code is */
};

struct wait_clock {
    msec (*now)(void);
    void (*sleep)(msec duration);
};

/* Every member has a default. A look may change `limit` and `interval`. */
struct wait_loop {
    void *arg;     /* for the look */
    msec limit;    /* of the whole wait; 0: none */
    msec interval; /* between two looks; 0: WAIT_INTERVAL_MS */
    /* Looks at WAIT_PROMPT_INTERVAL_MS instead, while the agent answers quickly. */
    bool is_prompt;
    msec outage;      /* how long requests may fail in a row; 0: WAIT_OUTAGE_MS */
    unsigned retried; /* the errors that are an outage; 0: WAIT_OUTAGE_CODES */
    FILE *notices;    /* receives a line for each cause of an outage; NULL: nothing is printed */
    /* For work that continues without this command: says so, and how to follow it again. The text
     * is printed after Ctrl-C, and ends the error of a timeout or an outage. */
    const char *continuation;
    const struct wait_clock *clock; /* NULL: the monotonic clock */

    /* Set by the loop. */
    msec elapsed;   /* at the beginning of the current look */
    unsigned looks; /* before the current one */
};

typedef int wait_look(struct wait_loop *loop, struct err *err);

/* Looks at once, then at every interval, and for the last time when the limit is reached.
 * Returns 0 after WAIT_DONE, and otherwise a negative code with err set. */
int wait_run(struct wait_loop *loop, wait_look *look, struct err *err);

/* Returns WAIT_PENDING. The text is the present state, such as "2 VMs are left". If the limit is
 * reached, the loop returns ERR_TIMEOUT with "timed out after 60 s: TEXT; CONTINUATION". */
int wait_pending(struct err *err, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Sets err, and returns WAIT_FAILED. */
int wait_failed(struct err *err, enum err_code code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* For waits in a row that share one limit. Both functions return 0 for 0, which means no limit. */
msec wait_deadline(msec limit);
msec wait_time_left(msec deadline);

/* Returns true for one of WAIT_OUTAGE_CODES. */
bool wait_is_outage(const struct err *err);

/* ---- common looks; they do not use loop.arg ---- */

/* Like cli_call(), but repeats the request during an outage. */
int wait_call(struct wait_loop loop, const struct cli *cli, const char *path, const char *body,
              json_t **ret, struct err *err);

/* Reads `path` until is_ready() accepts the response. If `ret` is not NULL, it receives the last
 * response or NULL, also after an error. */
int wait_for_response(struct wait_loop loop, const struct cli *cli, const char *path,
                      bool (*is_ready)(const json_t *response, const void *arg), const void *arg,
                      json_t **ret, struct err *err);

#endif
