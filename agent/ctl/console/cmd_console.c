/* skein console: the fleet as a web page, for the person at this machine. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/context.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/console/server.h"
#include "proto/base/process.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define LOOK_EVERY_US 20000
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

/* Forwards the socket of the agent on `host` ("hv1", "anna@hv1:2222") through the user's ssh, so
 * the signing key stays on this machine. Waits for ssh, which may ask for a password. Replaces the
 * remote path in *socket with the local one. The process has one tunnel, which reconnects if it
 * breaks, and borrows both strings until the process ends. */
static int tunnel_open(const char *host, const char **socket, struct err *err)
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
    while (access(here, F_OK) < 0) {
        if (process_ended(running, NULL))
            return err_set(err, ERR_UNAVAILABLE, "cannot connect to %.100s with ssh", host);
        usleep(LOOK_EVERY_US);
    }
    if (pthread_create(&keeper, NULL, keep_open, NULL) != 0)
        return err_set(err, ERR_IO, "cannot create a thread to monitor ssh");
    *socket = here;
    return 0;
}

/* Only where somebody sits in front of a desktop, and not as root. */
static void open_browser(char *address)
{
    const char *const argv[] = {"xdg-open", address, NULL};
    pid_t pid;
    if (getuid() != 0 && (getenv("DISPLAY") != NULL || getenv("WAYLAND_DISPLAY") != NULL))
        process_spawn(&(struct process_conf){.argv = argv}, &pid);
}

static void serve(struct console_server *server, bool browser)
{
    char line[256];
    do {
        _cleanup_(freep) char *address = console_server_address(server);
        printf("%s\n", address);
        fflush(stdout);
        if (browser)
            open_browser(address);
    } while (fgets(line, sizeof line, stdin) != NULL);
    for (;;) /* no terminal to wait for */
        pause();
}

/* That it does not answer is said here, not only on the page. ssh: the host, or NULL. */
static int reach_agent(struct cli *cli, const char *ssh, struct err *err)
{
    _cleanup_json_ json_t *status = NULL;
    const char *remote = cli->socket;
    int rc = ssh != NULL ? tunnel_open(ssh, &cli->socket, err) : 0;
    if (rc < 0)
        return rc;
    rc = cli_call(cli, "/v1/status", NULL, &status, err);
    if (rc < 0 && ssh != NULL)
        return err_set(err, ERR_UNAVAILABLE,
                       "%.100s: no agent answers at %.200s; check that the agent is running and "
                       "that the ssh account can open the socket",
                       ssh, remote);
    return rc;
}

struct console_args {
    const char *port_text, *ssh, *directory;
    bool no_browser;
    struct sign_args sign;
};

CLI_COMMAND(
    cmd_console, struct console_args, a, (.name = "console"),
    "usage: skein console [--ssh HOST] [--port N] [--no-browser] [--key FILE ...]\n\n"
    "Serve the web console on localhost. The console shows the cluster, and signs your commands,\n"
    "such as approvals, migrations and drains, with your key. Press Ctrl-C to stop it.\n\n",
    OPTION("--ssh HOST", a.ssh,
           "connect to the agent on [user@]host[:port] through ssh; the remote\n"
           "account needs access to the agent's socket"),
    OPTION("--port N", a.port_text, "listen on this port (default: any free port)"),
    OPTION("--no-browser", a.no_browser, "print the URL without opening a browser"),
    OPTION("--directory DIR", a.directory,
           "the identity directory, with which an admin can change users\n"
           "(default: from the context)"),
    SIGNING_OPTIONS(a.sign),
    HELP_TEXT("\n"
              "Without a key, the console is read-only. Passkeys that were registered at an "
              "agent's address\n"
              "do not work on localhost. Each printed URL can be used once; press Enter to get "
              "another.\n"),
    EXAMPLES(
        "  skein console --key anna.key\n"
        "  skein console --ssh root@hv1 --key anna.key     # the key stays on your workstation\n"))
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    struct console_server *server = NULL;
    int port = 0;
    int rc;
    if (a.ssh != NULL && cli->fails_over) /* the URL is only the context's default */
        cli->url = NULL;
    if (a.ssh != NULL && cli->url != NULL)
        return cli_usage(cli, "--ssh cannot be used with --url");
    sign_defaults(cli, &a.sign);
    if (a.sign.key != NULL && (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if (a.directory == NULL && cli->context != NULL)
        a.directory = text_at(cli->context->doc, "identity_directory");
    signal(SIGPIPE, SIG_IGN); /* browsers go as they please */
    if ((a.port_text != NULL && args_number("--port", a.port_text, 65535, &port, err) < 0) ||
        reach_agent(cli, a.ssh, err) < 0 ||
        (a.sign.key != NULL && sign_open(cli, &a.sign, &signer, err) < 0) ||
        console_server_open(cli, &(struct console_user){signer, &a.sign, a.directory},
                            (unsigned)port, &server, err) < 0)
        return cli_failed(err);
    serve(server, !a.no_browser);
    return 0;
}
