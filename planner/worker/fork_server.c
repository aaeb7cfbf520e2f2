#include "planner/worker/fork_server.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "planner/worker/request.h"
#include "proto/base/process.h"

/* Above the numbers that the process's own files get, so that dup2 does not meet them. */
#define FD_FROM 32

struct fork_server {
    pid_t pid;   /* 0: no process */
    int control; /* runs' files go out here, their pids come back; -1 without a process */
    bool busy;   /* a run was begun and is not ended */
    pid_t run;   /* its process; 0: not told yet */
    bool is_waiting;
    struct waiting_run waiting;
};

struct fork_server *fork_server_new(void)
{
    struct fork_server *s = xcalloc(1, sizeof *s);
    s->control = -1;
    return s;
}

void fork_server_keep_run(struct fork_server *s, struct waiting_run run)
{
    REQUIRE(s->busy && !s->is_waiting);
    s->waiting = run;
    s->is_waiting = true;
}

bool fork_server_take_run(struct fork_server *s, struct waiting_run *ret)
{
    if (!s->is_waiting)
        return false;
    *ret = s->waiting;
    s->is_waiting = false;
    return true;
}

static void end_waiting_run(struct fork_server *s)
{
    struct waiting_run run;
    if (!fork_server_take_run(s, &run))
        return;
    close(run.fd);
    munmap(run.clock, sizeof *run.clock);
    fork_server_end(s);
}

void fork_server_rest(struct fork_server *s)
{
    end_waiting_run(s);
    REQUIRE(!s->busy);
    if (s->pid == 0)
        return;
    close(s->control); /* which ends it */
    process_wait(s->pid);
    s->control = -1;
    s->pid = 0;
}

void fork_server_free(struct fork_server *s)
{
    if (s == NULL)
        return;
    end_waiting_run(s);
    if (s->busy)
        fork_server_end(s);
    fork_server_rest(s);
    free(s);
}

pid_t fork_server_pid(const struct fork_server *s)
{
    return s->pid;
}

/* ---- its process */

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define WORKER_STDERR PROCESS_INHERIT /* keeps the sanitizer's report */
#else
#define WORKER_STDERR PROCESS_NULL
#endif

/* No environment, no blocked or handled signals, no files but one. What the linker looks up later
 * it would look up again in each copy. */
static int spawn(int control, pid_t *ret)
{
    const char *const argv[] = {"skein-policy-worker", WORKER_ARGUMENT, NULL};
    const char *const env[] = {"LD_BIND_NOW=1", "ASAN_OPTIONS=detect_leaks=0", NULL};
    const int files[] = {PROCESS_NULL, PROCESS_NULL, WORKER_STDERR, [WORKER_FD_CONTROL] = control};
    const struct process_conf conf = {.argv = argv,
                                      .path = "/proc/self/exe",
                                      .env = env,
                                      .files = files,
                                      .n_files = ARRAY_SIZE(files),
                                      .close_others = true,
                                      .group = PROCESS_NEW_GROUP, /* the parent handles Ctrl-C */
                                      .signals = PROCESS_SIGNALS_RESET_ALL};
    return process_spawn(&conf, ret);
}

static int start(struct fork_server *s, struct err *err)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0)
        return err_set(err, ERR_IO, "cannot start the policy worker: %s", strerror(errno));
    int theirs = fcntl(pair[1], F_DUPFD_CLOEXEC, FD_FROM);
    int rc = theirs < 0 ? errno : spawn(theirs, &s->pid);
    close(pair[1]);
    if (theirs >= 0)
        close(theirs);
    if (rc != 0) {
        close(pair[0]);
        s->pid = 0;
        return err_set(err, ERR_IO, "cannot start the policy worker: %s", strerror(rc));
    }
    s->control = pair[0];
    return 0;
}

/* ---- its runs */

static int send_files(int control, const int files[FORK_SERVER_FILES])
{
    union {
        struct cmsghdr head;
        char space[CMSG_SPACE(sizeof(int) * FORK_SERVER_FILES)];
    } extra = {0};

    char byte = 0;
    struct iovec iov = {&byte, 1};
    struct msghdr m = {.msg_iov = &iov,
                       .msg_iovlen = 1,
                       .msg_control = &extra,
                       .msg_controllen = sizeof extra.space};
    struct cmsghdr *c = CMSG_FIRSTHDR(&m);
    c->cmsg_level = SOL_SOCKET;
    c->cmsg_type = SCM_RIGHTS;
    c->cmsg_len = CMSG_LEN(sizeof(int) * FORK_SERVER_FILES);
    memcpy(CMSG_DATA(c), files, sizeof(int) * FORK_SERVER_FILES);
    return sendmsg(control, &m, MSG_NOSIGNAL) == 1 ? 0 : -1;
}

int fork_server_begin(struct fork_server *s, const int files[FORK_SERVER_FILES], struct err *err)
{
    end_waiting_run(s);
    REQUIRE(!s->busy);
    if (s->pid != 0 && send_files(s->control, files) < 0)
        fork_server_rest(s); /* somebody has ended it meanwhile */
    if (s->pid == 0) {
        if (start(s, err) < 0)
            return -(int)err->code;
        if (send_files(s->control, files) < 0)
            return err_set(err, ERR_IO, "cannot start the policy worker: %s", strerror(errno));
    }
    s->busy = true;
    s->run = 0;
    return 0;
}

pid_t fork_server_run_pid(struct fork_server *s)
{
    REQUIRE(s->busy);
    while (s->run == 0 && recv(s->control, &s->run, sizeof s->run, 0) < 0 && errno == EINTR)
        ;
    return s->run;
}

int fork_server_end(struct fork_server *s)
{
    pid_t run = fork_server_run_pid(s);
    int status = -1;
    if (run > 0) {
        kill(run, SIGKILL); /* not yet reaped, so the pid is still its own */
        status = process_wait(run);
    }
    s->busy = false;
    if (status != 0)
        fork_server_rest(s);
    return status;
}
