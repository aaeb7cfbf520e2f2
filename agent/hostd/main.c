/* skein-hostd: performs the operations that need root on behalf of one agent. It listens only on a
 * Unix socket, serves each connection in a thread, and exits when the agent exits (client.h). */
#include <errno.h>
#include <getopt.h>
#include <malloc.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "agent/hostd/hostd.h"
#include "agent/hostd/prepare.h"
#include "agent/hostd/release.h"
#include "agent/io/base/sd_notify.h"
#include "agent/io/certificates/revoker.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/kept_copies.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/storage/pool_records.h"
#include "agent/io/hypervisor/start_gate.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/version.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define STACK_SIZE (2u << 20) /* the same as for the agent's job threads */
#define LARGE_BLOCK (128 << 10)
#define TRIM_EVERY_MS 10000
#define SWEEP_EVERY_MS 86400000

static const char help[] =
    "skein-hostd - do the work of the Skein agent that needs root\n\n"
    "usage: skein-hostd [-c FILE] [--prepare | --accept-pool POOL | --delete-copies |\n"
    "                              --release-vms]\n\n"
    "  -c FILE        read this configuration file (default /etc/skein/agent.conf)\n"
    "  --prepare      give the agent's files to the user " HOSTD_USER ", then exit;\n"
    "                 run it before each start of the agent\n"
    "  --accept-pool POOL\n"
    "                 accept that a storage pool has another file system, or is gone,\n"
    "                 then exit; run it as root after a deliberate change\n"
    "  --delete-copies\n"
    "                 delete the kept copies of disks in all storage pools, then exit\n"
    "  --release-vms  restore the autostart flags that Skein has cleared, then exit;\n"
    "                 fail if the overlay of an interrupted move remains\n"
    "  -V, --version  print the version and exit\n"
    "  -h, --help     print this help and exit\n\n"
    "skein-hostd serves one agent on " HOSTD_SOCKET ", and exits when that agent exits.\n"
    "It verifies the signatures for each job that changes a VM or a host.\n"
    "skein-agent.service starts it.\n\n"
    "exit status: 0 success, 1 failure (the cause is printed), 2 usage error\n";

static struct hostd hostd = {.config_path = "/etc/skein/agent.conf"};

/* Creates the listening socket, to which only the agent's user may connect, not its group. */
static int listen_for(const struct passwd *user, struct err *err)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = HOSTD_SOCKET};
    if (file_make_directory(HOSTD_DIRECTORY, 0755, err) < 0)
        return -(int)err->code;
    unlink(HOSTD_SOCKET);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) < 0 ||
        chown(HOSTD_SOCKET, user->pw_uid, user->pw_gid) < 0 || listen(fd, SOMAXCONN) < 0)
        return err_set(err, ERR_IO, HOSTD_SOCKET ": %s", strerror(errno));
    return fd;
}

static void tell_changed(void *session)
{
    send((int)(intptr_t)session, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Accepts Hello and only then loads the configuration, so that skein-hostd reads the same
 * version of the file as the agent that has just started. */
static int begin_session(int fd, struct err *err)
{
    _cleanup_(hostd_request_freep) Skein__Hostd__Request *request = NULL;
    Skein__Hostd__Reply reply = SKEIN__HOSTD__REPLY__INIT;
    if (hostd_receive_request(fd, &request, err) < 0 || request->operation_case != HOSTD_OP(HELLO))
        return err_set(err, ERR_UNAVAILABLE, "skein-hostd was restarted");
    if (strcmp(request->hello->protocol, HOSTD_PROTOCOL) != 0)
        err_set(err, ERR_INCOMPATIBLE, "skein-hostd and the agent have different versions");
    else if (hostd_init_server(&hostd, err) == 0)
        reply.migration_ports = hostd.config->migration_ports;
    if (reply.migration_ports == NULL) {
        hostd_send_error(fd, err);
        return -(int)err->code;
    }
    hostd_send(fd, &reply.base, -1);
    hostd.guard.hv->ops->watch(hostd.guard.hv, tell_changed, (void *)(intptr_t)fd);
    return 0;
}

static void *serve_connection(void *arg)
{
    _cleanup_(closep) int fd = (int)(intptr_t)arg;
    hostd_serve_request(&hostd, fd);
    return NULL;
}

static void accept_call(int listener)
{
    pthread_attr_t attr;
    pthread_t thread;
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0)
        return;
    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK_SIZE);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    if (pthread_create(&thread, &attr, serve_connection, (void *)(intptr_t)fd) != 0)
        close(fd);
    pthread_attr_destroy(&attr);
}

/* Serves requests until the agent exits. Periodic cleanup runs only when a request arrives. */
static void serve(int listener, int session)
{
    struct pollfd files[] = {{.fd = session, .events = POLLIN}, {.fd = listener, .events = POLLIN}};
    msec trim_at = 0, sweep_at = 0;
    for (char byte; poll(files, ARRAY_SIZE(files), -1) >= 0 || errno == EINTR;) {
        if (files[0].revents != 0 && read(session, &byte, 1) <= 0)
            return;
        if (files[0].revents != 0 && hostd.guard.hv->ops->reset != NULL)
            hostd.guard.hv->ops->reset(hostd.guard.hv);
        if (clock_mono() >= sweep_at) {
            ledger_delete_expired(hostd.guard.ledger);
            sweep_at = clock_mono() + SWEEP_EVERY_MS;
        }
        if (clock_mono() >= trim_at) {
            malloc_trim(0);
            trim_at = clock_mono() + TRIM_EVERY_MS;
        }
        if (files[1].revents != 0)
            accept_call(listener);
    }
}

static int accept_pool(const char *name, struct err *err)
{
    if (config_parse(hostd.config_path, &hostd.config, err) < 0 ||
        pool_records_accept(hostd.config->host_dir, name, err) < 0)
        return -(int)err->code;
    printf("Accepted the present state of storage pool %s.\n", name);
    return 0;
}

/* Needs neither the agent nor libvirt, because it runs when Skein leaves the host. */
static int delete_copies(struct err *err)
{
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "only root can delete the kept copies");
    if (config_parse(hostd.config_path, &hostd.config, err) < 0)
        return -(int)err->code;
    pool_records_open(hostd.config->host_dir);
    _cleanup_json_ json_t *directories = pool_records_list_directories();
    _cleanup_(freep) char *mounts = probe_mounts();
    int rc = 0;
    JSON_EACH (item, directories) {
        const char *directory = json_string_value(item);
        if (mounts_is_dead(mounts, directory))
            continue;
        int deleted = kept_copies_delete_all(directory, err);
        if (deleted > 0)
            printf("deleted the kept copies in %s/" KEPT_COPIES_DIRECTORY "\n", directory);
        rc = MIN(rc, deleted);
    }
    return rc;
}

static int release_vms(struct err *err)
{
    if (geteuid() != 0)
        return err_set(err, ERR_DENIED, "only root can release the VMs");
    if (config_parse(hostd.config_path, &hostd.config, err) < 0)
        return -(int)err->code;
    return hostd_release_vms(hostd.config->hypervisor, hostd.config->host_dir, stdout, err);
}

static int run(bool prepares, struct err *err)
{
    const struct passwd *user = getpwnam(HOSTD_USER);
    if (user == NULL)
        return err_set(err, ERR_NOT_FOUND,
                       "the user " HOSTD_USER " does not exist; run: systemd-sysusers");
    if (prepares) {
        if (config_parse(hostd.config_path, &hostd.config, err) < 0)
            return -(int)err->code;
        hostd_protect_secrets(hostd.config, hostd.config_path);
        return hostd_prepare_directories(hostd.config, user, err);
    }
    mallopt(M_ARENA_MAX, 1); /* one malloc arena saves memory */
    mallopt(M_MMAP_THRESHOLD, LARGE_BLOCK);
    signal(SIGPIPE, SIG_IGN);
    umask(0077);
    int listener = listen_for(user, err);
    if (listener < 0)
        return listener;
    sd_notify_tell("READY=1");
    int session = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (begin_session(session, err) < 0)
        return -(int)err->code;
    serve(listener, session);
    _exit(0); /* exit() would run library destructors while other threads still use them */
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"help", no_argument, NULL, 'h'},
                                            {"version", no_argument, NULL, 'V'},
                                            {"prepare", no_argument, NULL, 'p'},
                                            {"accept-pool", required_argument, NULL, 'a'},
                                            {"delete-copies", no_argument, NULL, 'd'},
                                            {"release-vms", no_argument, NULL, 'r'},
                                            {0}};
    struct err err = {0};
    bool prepares = false, deletes = false, releases = false;
    const char *pool = NULL;
    revoker_main_if_asked(argc, argv);
    start_gate_main_if_asked(argc, argv);
    int c;
    while ((c = getopt_long(argc, argv, "c:Vh", options, NULL)) > 0 && strchr("cpadr", c) != NULL) {
        deletes = deletes || c == 'd';
        releases = releases || c == 'r';
        prepares = prepares || c == 'p';
        if (c == 'c')
            hostd.config_path = optarg;
        if (c == 'a')
            pool = optarg;
    }
    if (c == 'V') {
        printf("skein-hostd %s\n", skein_version);
        return 0;
    }
    if (c == 'h') {
        fputs(help, stdout);
        return 0;
    }
    if (c != -1 || optind < argc) {
        fputs("try: skein-hostd --help\n", stderr);
        return 2;
    }
    log_init("skein-hostd", LOG_LEVEL_INFO);
    int rc;
    if (deletes)
        rc = delete_copies(&err);
    else if (releases)
        rc = release_vms(&err);
    else if (pool != NULL)
        rc = accept_pool(pool, &err);
    else
        rc = run(prepares, &err);
    if (rc == 0)
        return 0;
    fprintf(stderr, "error: %s: %s\n", err_name(err.code), err.msg);
    return 1;
}
