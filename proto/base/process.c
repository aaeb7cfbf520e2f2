#include "proto/base/process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/clock.h"
#include "proto/base/err.h"
#include "proto/base/util.h"

#define POLL_MS 20 /* short beside the timeouts of commands, which are seconds or minutes */

/* If the parent program left SIGCHLD ignored, the kernel would discard every exit status. */
static void keep_exit_statuses(void)
{
    struct sigaction current;
    if (sigaction(SIGCHLD, NULL, &current) == 0 && current.sa_handler == SIG_IGN)
        signal(SIGCHLD, SIG_DFL);
}

static int null_mode(int fd)
{
    return fd == STDIN_FILENO ? O_RDONLY : O_WRONLY;
}

static int add_files(const struct process_conf *conf, posix_spawn_file_actions_t *actions)
{
    int rc = 0, n = (int)conf->n_files;
    for (int fd = 0; rc == 0 && fd < n; fd++) {
        if (conf->files[fd] == PROCESS_NULL)
            rc = posix_spawn_file_actions_addopen(actions, fd, "/dev/null", null_mode(fd), 0);
        else if (conf->files[fd] != PROCESS_INHERIT)
            rc = posix_spawn_file_actions_adddup2(actions, conf->files[fd], fd);
    }
    if (rc == 0 && conf->close_others)
        rc = posix_spawn_file_actions_addclosefrom_np(actions, n);
    return rc;
}

static void set_attributes(const struct process_conf *conf, posix_spawnattr_t *attr)
{
    int flags = POSIX_SPAWN_SETSIGDEF;
    sigset_t none, restored;
    sigemptyset(&none);
    sigemptyset(&restored);
    if (conf->signals == PROCESS_SIGNALS_RESET_PIPE)
        sigaddset(&restored, SIGPIPE);
    if (conf->signals == PROCESS_SIGNALS_RESET_ALL) {
        sigfillset(&restored);
        posix_spawnattr_setsigmask(attr, &none);
        flags |= POSIX_SPAWN_SETSIGMASK;
    }
    posix_spawnattr_setsigdefault(attr, &restored);
    if (conf->group == PROCESS_NEW_GROUP)
        flags |= POSIX_SPAWN_SETPGROUP;
    if (conf->group == PROCESS_NEW_SESSION)
        flags |= POSIX_SPAWN_SETSID;
    posix_spawnattr_setflags(attr, (short)flags);
}

int process_spawn(const struct process_conf *conf, pid_t *ret)
{
    char *const *argv = (char *const *)(uintptr_t)conf->argv;
    char *const *env = conf->env != NULL ? (char *const *)(uintptr_t)conf->env : environ;
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    pid_t pid = 0;
    keep_exit_statuses();
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attr);
    set_attributes(conf, &attr);
    int rc = add_files(conf, &actions);
    if (rc == 0)
        rc = conf->path != NULL ? posix_spawn(&pid, conf->path, &actions, &attr, argv, env)
                                : posix_spawnp(&pid, argv[0], &actions, &attr, argv, env);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    if (rc == 0)
        *ret = pid;
    return rc;
}

pid_t process_fork(int death_signal, const int *files, size_t n_files)
{
    keep_exit_statuses();
    pid_t parent = getpid(), pid = fork();
    if (pid != 0)
        return pid;
    prctl(PR_SET_PDEATHSIG, death_signal);
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null < 0 || getppid() != parent) /* the parent can have ended before prctl() */
        _exit(1);
    for (int fd = 0; fd < (int)n_files; fd++)
        if (files[fd] != PROCESS_INHERIT &&
            dup2(files[fd] == PROCESS_NULL ? null : files[fd], fd) < 0)
            _exit(1);
    return 0;
}

int process_wait(pid_t pid)
{
    int status = 0;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return -1;
    return status;
}

bool process_ended(pid_t pid, int *ret_status)
{
    int status = -1;
    if (waitpid(pid, &status, WNOHANG) == 0)
        return false;
    if (ret_status != NULL)
        *ret_status = status;
    return true;
}

void process_kill_group(pid_t pid)
{
    REQUIRE(pid > 1); /* kill() gives 0 and -1 other meanings */
    kill(-pid, SIGKILL);
    process_wait(pid);
}

bool process_wait_within(pid_t pid, msec timeout, int *ret_status)
{
    msec until = clock_mono() + timeout;
    while (!process_ended(pid, ret_status)) {
        if (clock_mono() >= until) {
            process_kill_group(pid);
            return false;
        }
        nanosleep(&(struct timespec){.tv_nsec = POLL_MS * 1000000L}, NULL);
    }
    return true;
}

int process_exit_code(int status)
{
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

const char *process_last_line(char *output)
{
    size_t n = strlen(output);
    while (n > 0 && strchr("\r\n \t", output[n - 1]) != NULL)
        output[--n] = '\0';
    const char *line = strrchr(output, '\n');
    return line != NULL ? line + 1 : output;
}
