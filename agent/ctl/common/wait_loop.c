#include "agent/ctl/common/wait_loop.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "agent/ctl/show/text.h"
#include "proto/base/clock.h"

_Static_assert(ERR_COUNT <= 32, "WAIT_CODE() has one bit for each error code");

/* ---- the clock ---- */

static void sleep_for(msec duration)
{
    struct timespec left = {.tv_sec = duration / 1000, .tv_nsec = duration % 1000 * 1000000};
    while (nanosleep(&left, &left) < 0 && errno == EINTR)
        continue;
}

static const struct wait_clock monotonic_clock = {.now = clock_mono, .sleep = sleep_for};

msec wait_deadline(msec limit)
{
    return limit > 0 ? clock_mono() + limit : 0;
}

msec wait_time_left(msec deadline)
{
    return deadline > 0 ? MAX(deadline - clock_mono(), (msec)1) : 0;
}

/* ---- Ctrl-C ---- */

static char interrupt_notice[ERR_MSG_MAX];

/* The process ends by the signal, so that a calling shell stops too. */
static void on_interrupt(int number)
{
    ssize_t written _unused_ = write(STDERR_FILENO, interrupt_notice, strlen(interrupt_notice));
    raise(number);
}

/* Returns false if the signal is ignored, or if the command or an outer wait handles it. */
static bool catch_interrupt(const char *continuation)
{
    struct sigaction before;
    if (sigaction(SIGINT, NULL, &before) < 0 || before.sa_handler != SIG_DFL)
        return false;
    _cleanup_(freep) char *shown = text_escape(continuation);
    snprintf(interrupt_notice, sizeof interrupt_notice, "\nstopped waiting; %.900s\n", shown);
    const struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = (int)SA_RESETHAND};
    return sigaction(SIGINT, &action, NULL) == 0;
}

/* ---- errors ---- */

int wait_pending(struct err *err, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    err_setv(err, ERR_TIMEOUT, fmt, ap);
    va_end(ap);
    return WAIT_PENDING;
}

int wait_failed(struct err *err, enum err_code code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    err_setv(err, code, fmt, ap);
    va_end(ap);
    return WAIT_FAILED;
}

bool wait_is_outage(const struct err *err)
{
    return (WAIT_OUTAGE_CODES & WAIT_CODE(err->code)) != 0;
}

static int add_continuation(const struct wait_loop *loop, struct err *err)
{
    const struct err before = *err;
    if (loop->continuation == NULL)
        return -(int)err->code;
    return err_set(err, before.code, "%.700s; %s", before.msg, loop->continuation);
}

/* result and err are those of the last look. */
static int time_out(const struct wait_loop *loop, int result, struct err *err)
{
    const struct err last = *err;
    long long seconds = (loop->limit + 999) / 1000;
    if (last.code == ERR_OK)
        err_set(err, ERR_TIMEOUT, "timed out after %lld s", seconds);
    else if (result == WAIT_PENDING && last.code == ERR_TIMEOUT)
        err_set(err, ERR_TIMEOUT, "timed out after %lld s: %.650s", seconds, last.msg);
    else if (result < 0 && loop->continuation != NULL)
        err_set(err, ERR_TIMEOUT, "timed out after %lld s: the progress is unknown (%.600s)",
                seconds, last.msg);
    return add_continuation(loop, err);
}

/* ---- the loop ---- */

static void print_outage(const struct wait_loop *loop, const struct err *err, struct err *printed)
{
    if (loop->notices == NULL || strcmp(err->msg, printed->msg) == 0)
        return;
    *printed = *err;
    text_print_line(loop->notices, "waiting: %s", err->msg);
}

/* A prompt wait takes about a fifth of the agent's time, however large the work is. */
static msec choose_pause(const struct wait_loop *loop, int result, msec look_time)
{
    if (loop->interval != 0)
        return loop->interval;
    if (!loop->is_prompt || result < 0)
        return WAIT_INTERVAL_MS;
    return MIN(MAX(4 * look_time, (msec)WAIT_PROMPT_INTERVAL_MS), (msec)WAIT_INTERVAL_MS);
}

static int repeat(struct wait_loop *loop, wait_look *look, struct err *err)
{
    const struct wait_clock *clock = loop->clock != NULL ? loop->clock : &monotonic_clock;
    const unsigned retried = loop->retried != 0 ? loop->retried : WAIT_OUTAGE_CODES;
    const msec outage = loop->outage != 0 ? loop->outage : WAIT_OUTAGE_MS;
    const msec began = clock->now();
    msec answered = began, previous_look = 0;
    struct err printed = {0};
    for (loop->looks = 0;; loop->looks++) {
        *err = (struct err){0};
        loop->elapsed = clock->now() - began;
        int result = look(loop, err);
        msec now = clock->now();
        if (result == WAIT_DONE) {
            *err = (struct err){0};
            return 0;
        }
        if (result == WAIT_FAILED)
            return -(int)err->code;
        /* A refusal does not pass, unlike an outage. */
        if (result < 0 && (retried & WAIT_CODE(err->code)) == 0)
            return result;
        if (result < 0 && now - answered >= outage)
            return add_continuation(loop, err);
        if (loop->limit > 0 && now - began >= loop->limit)
            return time_out(loop, result, err);
        if (result < 0) {
            print_outage(loop, err, &printed);
        } else {
            answered = now;
            printed = (struct err){0};
        }
        /* One slow look, such as the one that approves a plan, does not indicate a busy agent. */
        msec this_look = now - began - loop->elapsed;
        msec pause = choose_pause(loop, result, MIN(this_look, previous_look));
        previous_look = this_look;
        clock->sleep(loop->limit > 0 ? MIN(pause, began + loop->limit - now) : pause);
    }
}

int wait_run(struct wait_loop *loop, wait_look *look, struct err *err)
{
    bool catches = loop->continuation != NULL && catch_interrupt(loop->continuation);
    int rc = repeat(loop, look, err);
    if (catches)
        signal(SIGINT, SIG_DFL);
    return rc;
}

/* ---- common looks ---- */

struct request {
    const struct cli *cli;
    const char *path, *body;
    bool (*is_ready)(const json_t *response, const void *arg); /* NULL: any response will do */
    const void *arg;
    json_t *response; /* the last one; owned */
};

static int send_request(struct wait_loop *loop, struct err *err)
{
    struct request *r = loop->arg;
    json_t *response = NULL;
    int rc = cli_call(r->cli, r->path, r->body, &response, err);
    if (rc < 0)
        return rc;
    json_decref(r->response);
    r->response = response;
    return r->is_ready == NULL || r->is_ready(response, r->arg) ? WAIT_DONE : WAIT_PENDING;
}

int wait_call(struct wait_loop loop, const struct cli *cli, const char *path, const char *body,
              json_t **ret, struct err *err)
{
    struct request r = {.cli = cli, .path = path, .body = body};
    loop.arg = &r;
    int rc = wait_run(&loop, send_request, err);
    if (rc == 0)
        *ret = r.response;
    return rc;
}

int wait_for_response(struct wait_loop loop, const struct cli *cli, const char *path,
                      bool (*is_ready)(const json_t *response, const void *arg), const void *arg,
                      json_t **ret, struct err *err)
{
    struct request r = {.cli = cli, .path = path, .is_ready = is_ready, .arg = arg};
    loop.arg = &r;
    int rc = wait_run(&loop, send_request, err);
    if (ret != NULL)
        *ret = r.response;
    else
        json_decref(r.response);
    return rc;
}
