#include "agent/ctl/console/tunnel.h"

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/wait_loop.h"
#include "proto/base/fd.h"
#include "proto/base/process.h"
#include "proto/base/util.h"
#include "proto/frame.h"

#define CONNECT_INTERVAL_MS 20
#define PAUSE_MAX_S 30u /* between two tries */

/* These are static because signal handlers use them. Only the owner may enter the directory. */
static char folder[] = "/tmp/skein-console-XXXXXX";
static char here[sizeof folder + sizeof "/agent.sock"];

static const char *destination, *there; /* the host, and the agent's socket on it */
static pid_t running;                   /* ssh */

static void remove_files(void)
{
    unlink(here);
    rmdir(folder);
}

static void on_signal(int number)
{
    remove_files();
    signal(number, SIG_DFL);
    raise(number);
}

/* A connection of its own: a shared one would keep the forwarding when we have gone. again: it asks
 * for no password, as the terminal is read for other things by then. */
static pid_t start_ssh(bool again)
{
    _cleanup_(freep) char *forward = xasprintf("%s:%s", here, there);
    _cleanup_(freep) char *address = xasprintf("ssh://%s", destination);
    pid_t ssh = process_fork(SIGTERM, (const int[]){PROCESS_NULL}, 1);
    if (ssh != 0)
        return ssh;
    execlp("ssh", "ssh", again ? "-NoBatchMode=yes" : "-N", "-S", "none",
           "-oExitOnForwardFailure=yes", "-oServerAliveInterval=15", "-L", forward, "--", address,
           NULL);
    perror("ssh");
    _exit(1);
}

/* Laptops sleep, and networks change. */
static void *keep_open(void *unused _unused_)
{
    for (unsigned pause_s = 1;; pause_s = MIN(2 * pause_s, PAUSE_MAX_S)) {
        if (running > 0)
            process_wait(running);
        if (unlink(here) == 0) { /* it had got there */
            pause_s = 1;
            fprintf(stderr, "skein: the connection to %s was lost; reconnecting\n", destination);
        }
        sleep(pause_s);
        running = start_ssh(true);
    }
    return NULL;
}

/* The socket file appears before ssh listens on it, so only a connection proves readiness. */
static int look_for_socket(struct wait_loop *loop _unused_, struct err *err)
{
    struct err refusal;
    _cleanup_(closep) int fd = frame_connect(here, &refusal);
    if (fd >= 0)
        return WAIT_DONE;
    if (process_ended(running, NULL))
        return wait_failed(err, ERR_UNAVAILABLE, "cannot connect to %.100s with ssh", destination);
    return WAIT_PENDING;
}

int tunnel_open(const char *host, const char **socket, struct err *err)
{
    pthread_t keeper;
    if (mkdtemp(folder) == NULL)
        return err_set(err, ERR_IO, "%s: %m", folder);
    snprintf(here, sizeof here, "%s/agent.sock", folder);
    atexit(remove_files);
    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    signal(SIGHUP, on_signal);
    destination = host;
    there = *socket;
    running = start_ssh(false);
    if (running < 0)
        return err_set(err, ERR_IO, "cannot start ssh: %m");
    if (wait_run(&(struct wait_loop){.interval = CONNECT_INTERVAL_MS}, look_for_socket, err) < 0)
        return -(int)err->code;
    if (pthread_create(&keeper, NULL, keep_open, NULL) != 0)
        return err_set(err, ERR_IO, "cannot create a thread to monitor ssh");
    *socket = here;
    return 0;
}
