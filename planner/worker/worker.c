#include "planner/worker/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "planner/worker/fork_server.h"
#include "planner/worker/request.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"

/* The worker's own clock ticks no faster: to look at it more often shows nothing. */
#define LOOK_MS 10
/* A policy that its tests run has a clock of its own, which is looked at so often. */
#define LOOK_MAX_MS 50
/* What one worker_read() takes at most, so that a flood does not hold up the caller's loop. */
#define READ_BUDGET 64
/* What one call copies of the snapshot, for the same reason. A MiB takes about a millisecond. */
#define SNAPSHOT_PART ((size_t)8 << 20)

struct text {
    const char *data;
    size_t len;
};

struct worker {
    struct fork_server *stem, *own_stem; /* whose run it is; the one that nobody gave */
    int fd;
    int their_fd, request_fd, clock_fd; /* for the process; -1 once it has them */
    struct text unwritten;              /* the end of the snapshot, which the request still lacks */
    struct err start_failure;           /* of a start that worker_tick() has continued */
    struct sandbox_clock *clock;        /* shared with the worker; believed for Lua's time only */
    struct worker_limits limits;
    enum worker_task task;
    msec began, run_until; /* CLOCK_MONOTONIC; the first is that of the process */
    struct buf reply;
    bool ended;
    char killed[256]; /* why it was ended, or empty */
    bool is_stuck;    /* it exceeded its time in code that Lua cannot interrupt */
    bool told;        /* that is in its own words, which name the place */
    char name[64];    /* of the policy's file */
};

void worker_limits_default(struct worker_limits *l)
{
    l->lua_ms = l->lua_ms > 0 ? l->lua_ms : 500;
    l->search_ms = l->search_ms > 0 ? l->search_ms : l->lua_ms;
    l->run_ms = l->run_ms > 0 ? l->run_ms : 30000;
    l->pairs = l->pairs > 0 ? l->pairs : 300000;
    l->lua_mib = l->lua_mib > 0 ? l->lua_mib : 256;
    l->process_mib = l->process_mib > 0 ? l->process_mib : 2048;
    l->reply_bytes = l->reply_bytes > 0 ? l->reply_bytes : (size_t)8 << 20;
}

void worker_limits_scale(struct worker_limits *l, size_t snapshot_len)
{
    int64_t more = (int64_t)(snapshot_len >> 22);
    l->search_ms = (1 + more) * l->lua_ms;
    /* Keep the CPU limit far above what a correct policy needs, because CPU time varies with load,
     * and a snapshot without optional fields holds four times as many VMs per MiB. */
    l->lua_ms += (msec)(snapshot_len >> 20) * l->lua_ms;
    l->run_ms += more * l->run_ms / 4;
    l->lua_mib += (size_t)more * l->lua_mib / 8;
}

static int memory_file(const char *name)
{
    return memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);
}

/* Lua shortens longer names of sources (LUA_IDSIZE), and messages would not name the file. */
static const char *display_name(const char *name)
{
    enum { NAME_MAX_SHOWN = 55 };

    if (name == NULL)
        return "policy.lua";
    if (strlen(name) <= NAME_MAX_SHOWN)
        return name;
    const char *slash = strrchr(name, '/');
    name = slash != NULL ? slash + 1 : name;
    size_t len = strlen(name);
    return len <= NAME_MAX_SHOWN ? name : name + len - NAME_MAX_SHOWN;
}

static struct text text_from_string(const char *s)
{
    return (struct text){s, s != NULL ? strlen(s) : 0};
}

/* Leaves a gap for the snapshot, and the file's position at the start of that gap. */
static int write_texts(int fd, const struct text *texts)
{
    off_t gap = 0;
    for (int i = 0; i < N_TEXTS; i++) {
        if (texts[i].data == NULL)
            continue;
        if (i == TEXT_SNAPSHOT)
            gap = lseek(fd, (off_t)texts[i].len, SEEK_CUR) - (off_t)texts[i].len;
        else if (write_all(fd, texts[i].data, texts[i].len) < 0)
            return -1;
        if (write_all(fd, "", 1) < 0)
            return -1;
    }
    return lseek(fd, gap, SEEK_SET) < 0 ? -1 : 0;
}

static int request_failed(struct err *err)
{
    return err_set(err, ERR_IO, "cannot create the request for the policy worker: %s",
                   strerror(errno));
}

struct encoded_request {
    struct request_header header;
    struct text texts[N_TEXTS];
};

static struct encoded_request encode_request(const struct worker_request *req,
                                             const struct worker_limits *limits)
{
    const struct text texts[N_TEXTS] = {
        [TEXT_SNAPSHOT] = {req->snapshot, req->snapshot_len},
        [TEXT_POLICY] = {req->policy, req->policy_len},
        [TEXT_POLICY_NAME] = text_from_string(display_name(req->policy_name)),
        [TEXT_PARAMS] = text_from_string(req->params),
        [TEXT_TEST] = {req->test, req->test_len},
        [TEXT_TEST_NAME] = text_from_string(display_name(req->test_name)),
        [TEXT_MOVES] = text_from_string(req->moves),
        [TEXT_EXPLAIN_VM] = text_from_string(req->explain_vm),
        [TEXT_EXPLAIN_HOST] = text_from_string(req->explain_host)};
    struct request_header h = {.magic = WORKER_MAGIC,
                               .seed = req->seed,
                               .effort = req->effort,
                               .at = req->at,
                               .task = (int32_t)req->task,
                               .has_seed = req->has_seed,
                               .has_at = req->has_at,
                               .power = req->power,
                               .is_simulated = req->is_simulated,
                               .limits = *limits};
    for (int i = 0; i < N_TEXTS; i++)
        h.len[i] = texts[i].data != NULL ? texts[i].len : TEXT_ABSENT;
    struct encoded_request encoded = {.header = h};
    memcpy(encoded.texts, texts, sizeof texts);
    return encoded;
}

/* Writes the request to a memory file. The caller closes *ret_fd, even after a failure. */
static int write_request(const struct worker_request *req, const struct worker_limits *limits,
                         int *ret_fd, struct err *err)
{
    const struct encoded_request e = encode_request(req, limits);
    int fd = *ret_fd = memory_file("skein-policy-request");
    if (fd < 0 || write_all(fd, &e.header, sizeof e.header) < 0 || write_texts(fd, e.texts) < 0)
        return request_failed(err);
    return 0;
}

/* Creates the shared page in which the worker reports Lua's CPU time. Caller closes *ret_fd. */
static int make_clock(struct sandbox_clock **ret, int *ret_fd, struct err *err)
{
    int fd = *ret_fd = memory_file("skein-policy-clock");
    if (fd < 0 || ftruncate(fd, sizeof(struct sandbox_clock)) < 0 ||
        fcntl(fd, F_ADD_SEALS, F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) < 0)
        return err_set(err, ERR_IO, "cannot create the shared clock for the policy worker: %s",
                       strerror(errno));
    void *p = mmap(NULL, sizeof **ret, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (p == MAP_FAILED)
        return err_set(err, ERR_IO, "cannot create the shared clock for the policy worker: %s",
                       strerror(errno));
    *ret = p;
    return 0;
}

static void close_files_of_process(struct worker *w)
{
    closep(&w->their_fd);
    closep(&w->request_fd);
    closep(&w->clock_fd);
    w->their_fd = w->request_fd = w->clock_fd = -1;
}

static bool has_process(const struct worker *w)
{
    return w->request_fd < 0;
}

/* Writes the next part of the snapshot, and starts the process after the last one. */
static int continue_start(struct worker *w, struct err *err)
{
    size_t len = MIN(w->unwritten.len, SNAPSHOT_PART);
    if (len > 0 && write_all(w->request_fd, w->unwritten.data, len) < 0)
        return request_failed(err);
    w->unwritten.len -= len;
    if (w->unwritten.len > 0) {
        w->unwritten.data += len;
        return 0;
    }
    if (fcntl(w->request_fd, F_ADD_SEALS,
              F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK | F_SEAL_SEAL) < 0)
        return request_failed(err);
    w->began = clock_mono();
    w->run_until = w->began + w->limits.run_ms;
    const int files[FORK_SERVER_FILES] = {w->their_fd, w->request_fd, w->clock_fd};
    int rc = fork_server_begin(w->stem, files, err);
    if (rc >= 0)
        close_files_of_process(w);
    return rc;
}

static void worker_free(struct worker *w)
{
    close_files_of_process(w);
    fork_server_free(w->own_stem);
    if (w->fd >= 0)
        close(w->fd);
    if (w->clock != NULL)
        munmap(w->clock, sizeof *w->clock);
    buf_done(&w->reply);
    free(w);
}

DEFINE_CLEANUP(struct worker, worker_free)

static struct worker *worker_new(const struct worker_request *req)
{
    struct worker *w = xcalloc(1, sizeof *w);
    w->fd = w->their_fd = w->request_fd = w->clock_fd = -1;
    w->task = req->task;
    snprintf(w->name, sizeof w->name, "%s", display_name(req->policy_name));
    w->limits = req->limits;
    worker_limits_default(&w->limits);
    bool scales =
        req->task == WORKER_PLAN || req->task == WORKER_PLACE || req->task == WORKER_REQUEST;
    worker_limits_scale(&w->limits, scales ? req->snapshot_len : 0);
    if (req->task == WORKER_PLACE) /* all active policies share this time */
        w->limits.lua_ms *= 8;
    return w;
}

int worker_start(const struct worker_request *req, struct worker **ret, struct err *err)
{
    if (req->policy_len > SANDBOX_SOURCE_MAX)
        return err_set(err, ERR_POLICY, "%s: larger than 1 MiB", display_name(req->policy_name));
    _cleanup_(worker_freep) struct worker *w = worker_new(req);
    int rc = write_request(req, &w->limits, &w->request_fd, err);
    if (rc == 0)
        rc = make_clock(&w->clock, &w->clock_fd, err);
    if (rc < 0)
        return rc;
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return err_set(err, ERR_IO, "socket pair: %s", strerror(errno));
    w->fd = pair[0];
    w->their_fd = pair[1];
    if (fcntl(w->fd, F_SETFL, O_NONBLOCK) < 0)
        return err_set(err, ERR_IO, "socket pair: %s", strerror(errno));
    if (req->snapshot != NULL)
        w->unwritten = (struct text){req->snapshot, req->snapshot_len};
    w->stem = req->stem != NULL ? req->stem : (w->own_stem = fork_server_new());
    rc = continue_start(w, err);
    if (rc < 0)
        return rc;
    *ret = TAKE_PTR(w);
    return 0;
}

int worker_fd(const struct worker *w)
{
    return w->fd;
}

pid_t worker_pid(const struct worker *w)
{
    return fork_server_run_pid(w->stem);
}

void worker_kill(struct worker *w, const char *why)
{
    if (w->ended)
        return;
    snprintf(w->killed, sizeof w->killed, "%s", why);
    w->ended = true;
}

static bool reply_is_whole(const struct worker *w)
{
    uint64_t len;
    if (w->reply.len < sizeof len)
        return false;
    memcpy(&len, w->reply.data, sizeof len);
    return len == w->reply.len - sizeof len;
}

enum worker_progress worker_read(struct worker *w)
{
    char chunk[16384];
    for (int i = 0; i < READ_BUDGET && !w->ended; i++) {
        ssize_t n = recv(w->fd, chunk, sizeof chunk, MSG_DONTWAIT);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            break;
        if (n <= 0) {
            w->ended = true;
            break;
        }
        buf_add(&w->reply, chunk, (size_t)n);
        if (w->reply.len > w->limits.reply_bytes)
            worker_kill(w, "its response is too large");
    }
    return w->ended ? WORKER_ENDED : WORKER_RUNS;
}

/* What is left of Lua's time, with the grace. The page is the worker's to write: any value in it
 * leads at worst to the end of the run's own time. */
static msec lua_left(const struct worker *w)
{
    return sat_sub(w->limits.lua_ms + SANDBOX_GRACE_MS,
                   MAX(w->clock->used_ns, (int64_t)0) / 1000000);
}

/* A process takes no more of the processor's time than passes, so that before then Lua's cannot be
 * over. */
msec worker_deadline(const struct worker *w)
{
    if (!has_process(w))
        return clock_mono();
    return MIN(w->run_until, sat_add(clock_mono(), MAX(lua_left(w), (msec)LOOK_MS)));
}

/* No hook could end what runs: the worker says where that is, if it can. */
static void end_stuck(struct worker *w)
{
    const char *why = w->clock->why;
    sandbox_copy_text(w->killed, sizeof w->killed, why, strnlen(why, sizeof w->clock->why - 1));
    w->is_stuck = true;
    w->told = w->killed[0] != '\0';
    if (!w->told)
        snprintf(w->killed, sizeof w->killed,
                 "over the time limit of %lld ms, in a library function",
                 (long long)w->limits.lua_ms);
    w->ended = true;
}

enum worker_progress worker_tick(struct worker *w, msec now)
{
    char why[sizeof w->killed];
    if (w->ended)
        return WORKER_ENDED;
    if (!has_process(w)) {
        w->ended = continue_start(w, &w->start_failure) < 0;
    } else if (now >= w->run_until) {
        snprintf(why, sizeof why, "it ran longer than %lld ms", (long long)w->limits.run_ms);
        worker_kill(w, why);
    } else if (w->clock->stuck || (w->clock->in_lua && lua_left(w) <= 0)) {
        end_stuck(w);
    }
    return w->ended ? WORKER_ENDED : WORKER_RUNS;
}

/* Why it ended without an answer. */
static int blame(const struct worker *w, int status, struct err *err)
{
    const char *policy = w->name;
    const char *cause = w->is_stuck ? CAUSE_DEADLINE : "";
    if (w->told)
        return err_set_cause(err, ERR_POLICY, cause, "%s", w->killed);
    if (w->killed[0] != '\0')
        return err_set_cause(err, ERR_POLICY, cause, "%s: %s", policy, w->killed);
    if (status < 0)
        return err_set(err, ERR_IO, "%s: the policy worker did not start", policy);
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
        return err_set(err, ERR_POLICY,
                       "%s: the policy worker was stopped because it made a forbidden system call",
                       policy);
    if (WIFSIGNALED(status))
        return err_set(err, ERR_POLICY, "%s: the worker was ended by signal %d (%s)", policy,
                       WTERMSIG(status), strsignal(WTERMSIG(status)));
    return err_set(err, ERR_POLICY,
                   "%s: the policy worker exited with status %d without a response", policy,
                   WEXITSTATUS(status));
}

int worker_finish(struct worker *worker, struct worker_result *ret, struct err *err)
{
    _cleanup_(worker_freep) struct worker *w = worker;
    if (w->start_failure.code != ERR_OK)
        return err_set(err, w->start_failure.code, "%s", w->start_failure.msg);
    bool whole = reply_is_whole(w);
    if (!w->ended)
        worker_kill(w, "it was ended");
    else if (!whole && w->killed[0] == '\0' && w->clock->stuck)
        end_stuck(w); /* it ended by itself */
    int status = has_process(w) ? fork_server_end(w->stem) : -1;
    if (!whole || w->killed[0] != '\0')
        return blame(w, status, err);
    return reply_parse(w->reply.data + sizeof(uint64_t), w->reply.len - sizeof(uint64_t), w->task,
                       ret, err);
}

/* ---- waiting for a worker ---- */

/* Reads what has arrived, if asked to. Ends the worker if one of its clocks has run out. */
static void await_socket(struct worker *w, short events)
{
    struct pollfd pfd = {.fd = w->fd, .events = events};
    msec wait = worker_deadline(w) - clock_mono();
    bool is_ready = poll(&pfd, 1, (int)MIN(MAX(wait, (msec)1), (msec)LOOK_MAX_MS)) > 0;
    if (is_ready && events == POLLIN)
        worker_read(w);
    worker_tick(w, clock_mono());
}

static int await_end(struct worker *w, struct worker_result *ret, struct err *err)
{
    while (!w->ended)
        await_socket(w, POLLIN);
    return worker_finish(w, ret, err);
}

/* ---- simulations ---- */

void worker_keep_freed_memory(void)
{
    mallopt(M_MMAP_THRESHOLD, 32 << 20); /* the highest that glibc accepts */
    mallopt(M_TRIM_THRESHOLD, 128 << 20);
}

/* A worker that does not read its request runs out of time. */
static void send_bytes(struct worker *w, const char *data, size_t len)
{
    while (len > 0 && !w->ended) {
        ssize_t n = send(w->fd, data, len, MSG_NOSIGNAL);
        if (n >= 0) {
            data += n;
            len -= (size_t)n;
        } else if (errno == EAGAIN || errno == EINTR) {
            await_socket(w, POLLOUT);
        } else {
            w->ended = true;
        }
    }
}

static void send_request(struct worker *w, const struct worker_request *req)
{
    const struct encoded_request e = encode_request(req, &w->limits);
    _cleanup_(buf_done) struct buf message = {0};
    uint64_t len = 0;
    buf_add(&message, &len, sizeof len);
    buf_add(&message, &e.header, sizeof e.header);
    for (int i = 0; i < N_TEXTS; i++) {
        if (e.texts[i].data == NULL)
            continue;
        buf_add(&message, e.texts[i].data, e.texts[i].len);
        buf_add(&message, "", 1);
    }
    len = message.len - sizeof len;
    memcpy(message.data, &len, sizeof len);
    send_bytes(w, message.data, message.len);
}

static struct worker *resume(const struct worker_request *req, const struct waiting_run *run)
{
    struct worker *w = worker_new(req);
    w->stem = req->stem;
    w->fd = run->fd;
    w->clock = run->clock;
    w->began = run->began;
    w->run_until = clock_mono() + w->limits.run_ms;
    w->clock->used_ns = 0;
    send_request(w, req);
    return w;
}

/* A process serves further requests only as long as it answers each one without an error. */
static int run_simulated(const struct worker_request *req, struct worker_result *ret,
                         struct err *err)
{
    struct waiting_run run;
    struct worker *w = NULL;
    if (fork_server_take_run(req->stem, &run))
        w = resume(req, &run);
    else if (worker_start(req, &w, err) < 0)
        return -(int)err->code;
    while (!w->ended && !reply_is_whole(w))
        await_socket(w, POLLIN);

    bool may_stay = !w->ended && clock_mono() - w->began < WORKER_REUSE_MS;
    if (may_stay && reply_parse(w->reply.data + sizeof(uint64_t), w->reply.len - sizeof(uint64_t),
                                w->task, ret, err) == 0) {
        fork_server_keep_run(w->stem, (struct waiting_run){w->fd, TAKE_PTR(w->clock), w->began});
        w->fd = -1;
        worker_free(w);
        return 0;
    }
    shutdown(w->fd, SHUT_WR);
    return await_end(w, ret, err);
}

int worker_run(const struct worker_request *req, struct worker_result *ret, struct err *err)
{
    struct worker *w;
    if (req->is_simulated)
        return run_simulated(req, ret, err);
    int rc = worker_start(req, &w, err);
    return rc < 0 ? rc : await_end(w, ret, err);
}

void worker_result_done(struct worker_result *r)
{
    json_decref(r->body);
    json_decref(r->health);
    json_decref(r->warnings);
    json_decref(r->notes);
    json_decref(r->manifest);
    json_decref(r->pairs);
    json_decref(r->log);
    json_decref(r->tests);
    *r = (struct worker_result){0};
}
