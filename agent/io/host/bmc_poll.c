#include "agent/io/host/bmc_poll.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/process.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define RUN_TIMEOUT_MS 175000 /* skein-bmc ends itself earlier, unless it hangs in the kernel */
#define REAP_TIMEOUT_MS 200
#define RETRY_MS 20000
#define LASTING_MS 60000 /* a BMC is often busy or restarts, which needs no operator */
#define ERROR_MAX 200
#define ERROR_PREFIX "skein-bmc: "

static void remember_refusals(const struct bmc_poll *poll)
{
    if (poll->memory == NULL)
        return;
    if (poll->refusals == 0) {
        unlink(poll->memory);
        return;
    }
    _cleanup_(freep) char *text =
        xasprintf("{\"version\": %llu, \"refusals\": %u, \"refused_ms\": %lld}\n",
                  (unsigned long long)poll->version, poll->refusals, (long long)poll->refused_wall);
    file_write(poll->memory, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, &(struct err){0});
}

static void pause_after_refusal(struct bmc_poll *poll, msec remaining, msec now)
{
    poll->due_at = poll->refusals >= BMC_REFUSALS_MAX ? INT64_MAX : now + remaining;
}

void bmc_poll_set_credentials(struct bmc_poll *poll, uint64_t version, const char *memory, msec now)
{
    bmc_poll_reset(poll);
    poll->version = version;
    poll->memory = copy_or_null(memory);
    _cleanup_json_ json_t *kept = memory != NULL ? json_load_file(memory, 0, NULL) : NULL;
    if (kept == NULL || (uint64_t)json_integer_at_path(kept, "version") != version)
        return;
    poll->refusals = poll->failures = (unsigned)json_integer_at_path(kept, "refusals");
    poll->refused_wall = json_integer_at_path(kept, "refused_ms");
    poll->result = BMC_LOGIN_REFUSED;
    poll->error = xstrdup("the login was refused; check the user name and the password");
    poll->failing_since = poll->ended_at = MAX(now, (msec)1);
    msec age = MAX(clock_wall() - poll->refused_wall, (msec)0);
    pause_after_refusal(poll, BMC_REFUSED_PAUSE_MS - age, now);
}

/* A BMC counts refusals until a login succeeds, so an outage in between does not clear them. */
static void count_refusals(struct bmc_poll *poll, enum bmc_result result)
{
    bool has_logged_in = result == BMC_OK || result == BMC_PARTIAL || result == BMC_MISMATCH;
    if (result == BMC_LOGIN_REFUSED) {
        poll->refusals++;
        poll->refused_wall = clock_wall();
        remember_refusals(poll);
    } else if (has_logged_in && poll->refusals > 0) {
        poll->refusals = 0;
        remember_refusals(poll);
    }
}

static void note_result(struct bmc_poll *poll, enum bmc_result result, const char *error, msec now)
{
    poll->pid = 0;
    poll->result = result;
    poll->ended_at = now;
    count_refusals(poll, result);
    free(TAKE_PTR(poll->error));
    if (result == BMC_OK) {
        poll->failures = 0;
        return;
    }
    poll->error = text_label(error, ERROR_MAX);
    if (poll->failures++ == 0)
        poll->failing_since = poll->started_at;
    poll->due_at = poll->started_at + RETRY_MS;
    if (result == BMC_LOGIN_REFUSED)
        pause_after_refusal(poll, BMC_REFUSED_PAUSE_MS, now);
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
    if (pipe2(ends, O_CLOEXEC) < 0) {
        note_result(poll, BMC_FAILED, strerror(errno), now);
        return;
    }
    /* The program waits at a full pipe. A large pipe saves it from waiting for several polls. */
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    fcntl(ends[0], F_SETPIPE_SZ, BMC_OUTPUT_MAX);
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
    while (poll->output.len <= BMC_OUTPUT_MAX) {
        ssize_t n = read(poll->pipe, bytes, sizeof bytes);
        if (n <= 0)
            break;
        buf_add(&poll->output, bytes, (size_t)n);
    }
}

bool bmc_poll_collect(struct bmc_poll *poll, msec interval, msec now)
{
    int status = 0;
    if (poll->pid == 0)
        return false;
    bool has_ended = process_ended(poll->pid, &status);
    read_output(poll);
    bool is_too_large = poll->output.len > BMC_OUTPUT_MAX;
    if (!has_ended) {
        /* A process that hangs in the kernel survives this, and no other run starts meanwhile. */
        if (is_too_large || now - poll->started_at > RUN_TIMEOUT_MS)
            kill(poll->pid, SIGKILL);
        return false;
    }
    close(poll->pipe);
    _cleanup_(freep) char *text = xstrdup(or_empty(poll->output.data));
    const char *error = process_last_line(text);
    if (starts_with(error, ERROR_PREFIX))
        error += strlen(ERROR_PREFIX);
    poll->due_at = poll->started_at + interval;
    if (is_too_large)
        note_result(poll, BMC_FAILED, "the BMC's answer is larger than 1 MiB", now);
    else if (WIFEXITED(status))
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
    if (poll->refusals > 0) {
        CODEC_SET(status, refusals, poll->refusals);
        CODEC_SET(status, refused_ms, (uint64_t)poll->refused_wall);
    }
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
    free(poll->memory);
    *poll = (struct bmc_poll){0};
}
