#include "agent/io/host/bmc_poll.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/process.h"
#include "proto/base/tidy.h"

#define RUN_TIMEOUT_MS 175000 /* skein-bmc ends itself earlier, unless it hangs in the kernel */
#define REAP_TIMEOUT_MS 200
#define RETRY_MS 20000
#define LASTING_MS 60000 /* a BMC is often busy or restarts, which needs no operator */
/* Refused logins can lock the account, which fencing needs too. The pause doubles three times. */
#define REFUSED_PAUSE_MS 300000
#define REFUSED_DOUBLINGS 3u
#define OUTPUT_MAX 65536
#define ERROR_MAX 200
#define ERROR_PREFIX "skein-bmc: "

static void note_result(struct bmc_poll *poll, enum bmc_result result, const char *error, msec now)
{
    poll->pid = 0;
    poll->result = result;
    poll->ended_at = now;
    poll->refusals = result == BMC_LOGIN_REFUSED ? poll->refusals + 1 : 0;
    free(TAKE_PTR(poll->error));
    if (result == BMC_OK) {
        poll->failures = 0;
        return;
    }
    poll->error = text_label(error, ERROR_MAX);
    if (poll->failures++ == 0)
        poll->failing_since = poll->started_at;
    poll->due_at = poll->started_at + RETRY_MS;
    if (poll->refusals > 0)
        poll->due_at = now + ((msec)REFUSED_PAUSE_MS << MIN(poll->refusals - 1, REFUSED_DOUBLINGS));
}

bool bmc_poll_is_due(const struct bmc_poll *poll, msec now)
{
    return poll->pid == 0 && now >= poll->due_at;
}

void bmc_poll_start(struct bmc_poll *poll, const char *const *argv, msec now)
{
    int ends[2];
    buf_done(&poll->output);
    poll->started_at = now;
    if (pipe2(ends, O_CLOEXEC | O_NONBLOCK) < 0) {
        note_result(poll, BMC_FAILED, strerror(errno), now);
        return;
    }
    const int files[] = {PROCESS_NULL, ends[1], ends[1]};
    const struct process_conf conf = {
        .argv = argv,
        .path = argv[0],
        .env = (const char *const[]){"PATH=/usr/sbin:/usr/bin:/sbin:/bin", NULL},
        .files = files,
        .n_files = ARRAY_SIZE(files),
        .close_others = true,
        .signals = PROCESS_SIGNALS_RESET_ALL};
    int rc = process_spawn(&conf, &poll->pid);
    close(ends[1]);
    poll->pipe = ends[0];
    if (rc != 0) {
        _cleanup_(freep) char *error = xasprintf("cannot run %s: %s", argv[0], strerror(rc));
        close(ends[0]);
        note_result(poll, BMC_FAILED, error, now);
    }
}

static void read_output(struct bmc_poll *poll)
{
    char bytes[4096];
    ssize_t n;
    while ((n = read(poll->pipe, bytes, sizeof bytes)) > 0 && poll->output.len < OUTPUT_MAX)
        buf_add(&poll->output, bytes, (size_t)n);
}

bool bmc_poll_collect(struct bmc_poll *poll, msec interval, msec now)
{
    int status = 0;
    if (poll->pid == 0)
        return false;
    bool has_ended = process_ended(poll->pid, &status);
    read_output(poll);
    if (!has_ended) {
        /* A process that hangs in the kernel survives this, and no other run starts meanwhile. */
        if (now - poll->started_at > RUN_TIMEOUT_MS)
            kill(poll->pid, SIGKILL);
        return false;
    }
    close(poll->pipe);
    _cleanup_(freep) char *text = xstrdup(or_empty(poll->output.data));
    const char *error = process_last_line(text);
    if (starts_with(error, ERROR_PREFIX))
        error += strlen(ERROR_PREFIX);
    poll->due_at = poll->started_at + interval;
    if (WIFEXITED(status))
        note_result(poll, (enum bmc_result)WEXITSTATUS(status), error, now);
    else
        note_result(poll, BMC_FAILED, "the query did not finish", now);
    return true;
}

Skein__BmcStatus *bmc_poll_get_status(const struct bmc_poll *poll)
{
    Skein__BmcStatus *status = codec_new_message(&skein__bmc_status__descriptor);
    CODEC_SET(status, result, poll->ended_at != 0 ? poll->result : BMC_PENDING);
    status->message = copy_or_null(poll->error);
    bool needs_operator = poll->result == BMC_LOGIN_REFUSED || poll->result == BMC_CERTIFICATE ||
                          poll->result == BMC_MISMATCH;
    bool has_lasted = poll->failures > 0 && poll->ended_at - poll->failing_since >= LASTING_MS;
    if (needs_operator || has_lasted)
        CODEC_SET(status, lasting, 1);
    return status;
}

void bmc_poll_reset(struct bmc_poll *poll)
{
    if (poll->pid != 0) {
        kill(poll->pid, SIGKILL);
        for (int ms = 0; ms < REAP_TIMEOUT_MS && !process_ended(poll->pid, NULL); ms++)
            usleep(1000);
        close(poll->pipe);
    }
    buf_done(&poll->output);
    free(poll->error);
    *poll = (struct bmc_poll){0};
}
