/* skein console: the fleet as a web page, for the person at this machine. */
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/console/server.h"
#include "agent/ctl/console/tunnel.h"
#include "proto/base/process.h"
#include "proto/canon.h"

static const char help[] =
    "usage: skein console [--ssh HOST] [--port N] [--no-browser] [--key FILE ...]\n\n"
    "Serve the web console on localhost. The console shows hosts, VMs and plans, and lets you\n"
    "approve plans with your key. Press Ctrl-C to stop it.\n\n"
    "  --ssh HOST              connect to the agent on [user@]host[:port] through ssh; the remote\n"
    "                          account needs access to the agent's socket\n"
    "  --port N                listen on this port (default: any free port)\n"
    "  --no-browser            print the URL without opening a browser\n" SIGN_HELP "\n"
    "Without a key, the console is read-only. Passkeys that were registered at an agent's address\n"
    "do not work on localhost. Each printed URL can be used once; press Enter to get another.\n\n"
    "Examples:\n"
    "  skein console --key anna.key\n"
    "  skein console --ssh root@hv1 --key anna.key     # the key stays on your workstation\n";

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
    const char *there = cli->socket;
    int rc = ssh != NULL ? tunnel_open(ssh, &cli->socket, err) : 0;
    if (rc < 0)
        return rc;
    rc = cli_call(cli, "/v1/status", NULL, &status, err);
    if (rc < 0 && ssh != NULL)
        return err_set(err, ERR_UNAVAILABLE,
                       "%.100s: no agent answers at %.200s; check that the agent is running and "
                       "that the ssh account can open the socket",
                       ssh, there);
    return rc;
}

int cmd_console(int argc, char **argv)
{
    const char *port_text = NULL, *ssh = NULL;
    bool no_browser = false;
    struct sign_args sign = {0};
    const struct cli_option options[] = {{"port", '\0', NULL, &port_text},
                                         {"ssh", '\0', NULL, &ssh},
                                         {"no-browser", '\0', &no_browser, NULL},
                                         SIGN_OPTIONS(sign),
                                         {0}};
    struct cli cli = {.command = "console", .help = help};
    _cleanup_(sign_closep) struct signer *signer = NULL;
    struct console_server *server = NULL;
    struct err err = {0};
    int port = 0, rc = cli_parse(&cli, argc, argv, options, 0, 0);
    if (rc != CLI_GO)
        return rc;
    if (ssh != NULL && cli.fails_over) /* the URL is only the context's default */
        cli.url = NULL;
    if (ssh != NULL && cli.url != NULL)
        return cli_usage(&cli, "--ssh cannot be used with --url");
    sign_defaults(&cli, &sign);
    if (sign.key != NULL && (rc = sign_check(&cli, &sign)) != 0)
        return rc;
    signal(SIGPIPE, SIG_IGN); /* browsers go as they please */
    if ((port_text != NULL && args_number("--port", port_text, 65535, &port, &err) < 0) ||
        reach_agent(&cli, ssh, &err) < 0 ||
        (sign.key != NULL && sign_open(&cli, &sign, &signer, &err) < 0) ||
        console_server_open(&cli, signer, (unsigned)port, &server, &err) < 0)
        return cli_failed(&err);
    serve(server, !no_browser);
    return 0;
}
