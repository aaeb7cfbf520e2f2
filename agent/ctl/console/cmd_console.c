/* skein console: the fleet as a web page, for the person at this machine. */
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/console/assets.h"
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/context.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/console/server.h"
#include "agent/ctl/console/tunnel.h"
#include "proto/base/process.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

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

static int export_files(const char *directory, struct err *err)
{
    int rc = file_make_directory(directory, 0755, err);
    for (size_t i = 0; rc == 0 && asset_path_at(i) != NULL; i++) {
        _cleanup_(freep) char *path = xasprintf("%s%s", directory, asset_path_at(i));
        struct asset asset;
        REQUIRE(asset_find(asset_path_at(i), &asset));
        rc = file_write(path, asset.data, asset.len, FILE_PUBLIC_MODE, FILE_ANY_GROUP, err);
    }
    if (rc == 0)
        printf("wrote the console's files to %s; repeat this after each upgrade\n", directory);
    return rc;
}

struct console_args {
    const char *port_text, *ssh, *directory, *export_to;
    bool no_browser;
    struct sign_args sign;
};

CLI_COMMAND(
    cmd_console, struct console_args, a, (.name = "console"),
    "usage: skein console [--ssh HOST] [--port N] [--no-browser] [--key FILE ...]\n"
    "       skein console --export DIR\n\n"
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
    OPTION("--export DIR", a.export_to,
           "write the console's files to DIR for a reverse proxy, and exit"),
    KEY_OPTIONS(a.sign),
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
    if (a.export_to != NULL && a.export_to[0] == '\0')
        return cli_usage(cli, "--export needs a directory");
    if (a.export_to != NULL)
        return export_files(a.export_to, err) < 0 ? cli_failed(err) : 0;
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
