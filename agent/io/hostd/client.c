#include "agent/io/hostd/client.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/base/log.h"

#define CONNECT_MS 15000 /* connect timeout; systemd restarts skein-hostd much sooner */
#define CONNECT_AGAIN_US 20000

#define MESSAGE _cleanup_(hostd_message_done) struct hostd_message

static struct {
    int fd; /* the long-lived connection to skein-hostd; -1 if skein-hostd is not used */
    char migration_ports[16];
    pthread_mutex_t lock; /* protects the members below */
    hypervisor_changed changed;
    void *changed_arg;
} session = {.fd = -1, .lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- calls ---- */

static _Noreturn void exit_without_hostd(void)
{
    log_warn("exiting, because the connection to skein-hostd was lost");
    _exit(1);
}

static int dial(void)
{
    const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = HOSTD_SOCKET};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    while (fd >= 0 && connect(fd, (const struct sockaddr *)&address, sizeof address) < 0) {
        if (errno == EINTR)
            continue;
        close(fd);
        return -1;
    }
    return fd;
}

static int outcome(const struct hostd_message *reply, struct err *err)
{
    struct err failure;
    if (reply->call != HOSTD_FAILED)
        return 0;
    REQUIRE(hostd_message_get_bytes(reply, 0, &failure, sizeof failure));
    if (err != NULL)
        *err = failure;
    return -(int)failure.code;
}

/* Sends the request in *m, and replaces it with the reply. ret_file and err may be NULL. */
static int call(struct hostd_message *m, int *ret_file, struct err *err)
{
    _cleanup_(closep) int fd = dial();
    if (fd < 0 || !hostd_send(fd, m, -1))
        exit_without_hostd();
    hostd_message_done(m);
    if (!hostd_receive(fd, m, ret_file))
        exit_without_hostd();
    return outcome(m, err);
}

/* Asks skein-hostd to open the file. `flags` is ignored, as skein-hostd chooses the access mode. */
static int open_file(const char *path, int flags _unused_)
{
    MESSAGE m = {.call = HOSTD_OPEN};
    int file = -1, error = EACCES;
    hostd_message_set_string(&m, 0, path);
    if (call(&m, &file, NULL) == 0)
        hostd_message_get_bytes(&m, 0, &error, sizeof error);
    errno = error;
    return file;
}

/* ---- the long-lived connection ---- */

static void *watch_session(void *arg _unused_)
{
    char news[64];
    for (ssize_t n; (n = read(session.fd, news, sizeof news)) > 0 || (n < 0 && errno == EINTR);) {
        pthread_mutex_lock(&session.lock);
        if (session.changed != NULL)
            session.changed(session.changed_arg);
        pthread_mutex_unlock(&session.lock);
    }
    exit_without_hostd();
}

/* Sends HOSTD_HELLO. Returns false if skein-hostd has not started yet or is still exiting. */
static bool greet(struct hostd_message *ret)
{
    MESSAGE hello = {.call = HOSTD_HELLO};
    uint64_t layout = hostd_hash_struct_sizes();
    hostd_message_set_bytes(&hello, 0, &layout, sizeof layout);
    session.fd = dial();
    if (session.fd >= 0 && hostd_send(session.fd, &hello, -1) &&
        hostd_receive(session.fd, ret, NULL))
        return true;
    closep(&session.fd);
    hostd_message_done(ret);
    return false;
}

int hostd_connect(struct err *err)
{
    MESSAGE reply = {0};
    pthread_t thread;
    for (msec end = clock_mono() + CONNECT_MS; !greet(&reply); usleep(CONNECT_AGAIN_US))
        if (clock_mono() >= end)
            return err_set(err, ERR_UNAVAILABLE,
                           "skein-hostd does not respond at " HOSTD_SOCKET
                           "; see: journalctl -u skein-hostd");
    if (outcome(&reply, err) < 0)
        return -(int)err->code;
    snprintf(session.migration_ports, sizeof session.migration_ports, "%s",
             hostd_message_get_string(&reply, 0));
    file_set_open_fallback(open_file);
    int rc = pthread_create(&thread, NULL, watch_session, NULL);
    if (rc != 0)
        return err_set(err, ERR_LIMIT, "cannot start a thread: %s", strerror(rc));
    pthread_detach(thread);
    return 0;
}

bool hostd_is_connected(void)
{
    return session.fd >= 0;
}

const char *hostd_get_migration_ports(void)
{
    return session.migration_ports;
}

/* ---- the hypervisor ---- */

static int hv_open(const struct hypervisor_conf *conf, const char *rest _unused_,
                   struct hypervisor **ret, struct err *err _unused_)
{
    *ret = xcalloc(1, sizeof **ret);
    (*ret)->ops = conf->ops;
    return 0;
}

static void hv_close(struct hypervisor *hv)
{
    free(hv);
}

static void hv_watch(struct hypervisor *hv _unused_, hypervisor_changed changed, void *arg)
{
    pthread_mutex_lock(&session.lock);
    session.changed = changed;
    session.changed_arg = arg;
    pthread_mutex_unlock(&session.lock);
}

static void hv_reset(struct hypervisor *hv _unused_)
{
    send(session.fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
}

static void hv_forward(const struct hv_job *job, struct hv_result *ret)
{
    MESSAGE m = {0};
    hostd_message_pack_job(&m, job);
    if (call(&m, NULL, &ret->err) == 0)
        hostd_message_unpack_job_result(&m, ret);
}

int hostd_open_hypervisor(const struct config *config, struct manager_driver *manager,
                          struct hypervisor **ret, struct err *err)
{
    static const struct hypervisor_ops ops = {.scheme = "hostd",
                                              .open = hv_open,
                                              .close = hv_close,
                                              .watch = hv_watch,
                                              .reset = hv_reset,
                                              .forward = hv_forward};
    const struct hypervisor_conf conf = {
        .ops = &ops, .host = config->host, .hooks = config->gates_hooks, .manager = manager};
    return hypervisor_open(&conf, ret, err);
}

/* ---- certificates ---- */

int hostd_save_root_cas_and_roster(const struct trust_roots *roots, struct err *err)
{
    MESSAGE m = {.call = HOSTD_ROOTS};
    hostd_message_set_string(&m, 0, roots->machines);
    hostd_message_set_string(&m, 1, roots->people);
    hostd_message_set_string(&m, 2, roots->crl);
    hostd_message_set_string(&m, 3, roots->roster);
    return call(&m, NULL, err);
}

int hostd_apply_crls(struct revoked *ret, unsigned *ret_ended, struct err *err)
{
    MESSAGE m = {.call = HOSTD_REVOKE};
    if (call(&m, NULL, err) < 0)
        return -(int)err->code;
    if (!hostd_message_get_bytes(&m, 0, ret_ended, sizeof *ret_ended))
        return 0;
    ret->list = xstrdup(hostd_message_get_string(&m, 1));
    hostd_message_get_bytes(&m, 2, &ret->unmarked, sizeof ret->unmarked);
    ret->n = ret->cap = m.parts[3].len / SERIAL_BYTES;
    ret->serials = (void *)TAKE_PTR(m.parts[3].data);
    return 0;
}

int hostd_renew_certs(const struct renewal *renewal, struct err *err)
{
    MESSAGE m = {.call = HOSTD_RENEW};
    hostd_message_set_string(&m, 0, renewal->from);
    return call(&m, NULL, err);
}

int hostd_sign_certs(const struct issuer_order *order, json_t **ret, struct err *err)
{
    MESSAGE m = {.call = HOSTD_SIGN};
    _cleanup_(freep) char *spent = order->spent != NULL ? json_dumps(order->spent, 0) : NULL;
    hostd_message_set_string(&m, 0, order->reloads ? "" : NULL);
    hostd_message_set_bytes(&m, 1, order->request, order->len);
    hostd_message_set_string(&m, 2, spent);
    hostd_message_set_string(&m, 3, order->peer);
    if (call(&m, NULL, err) < 0)
        return -(int)err->code;
    if (order->request != NULL)
        *ret = json_loads(hostd_message_get_string(&m, 0), 0, NULL);
    return 0;
}

struct hostd_certificates hostd_get_certificate_status(void)
{
    MESSAGE m = {.call = HOSTD_CERTIFICATES};
    struct hostd_certificates found = {0};
    call(&m, NULL, NULL);
    hostd_message_get_bytes(&m, 0, &found, sizeof found);
    return found;
}

int hostd_write_cluster_membership_file(struct err *err)
{
    MESSAGE m = {.call = HOSTD_MARK_MEMBER};
    return call(&m, NULL, err);
}

/* ---- other privileged operations ---- */

int hostd_send_settings(const Skein__Settings *settings)
{
    MESSAGE m = {.call = HOSTD_SETTINGS};
    struct err err;
    hostd_message_pack_protobuf(&m, 0, settings);
    int rc = call(&m, NULL, &err);
    if (rc < 0 && rc != -ERR_STALE) /* it has missed earlier changes, and needs a full copy */
        log_err(&err, "skein-hostd has not accepted all cluster settings");
    return rc;
}

int hostd_record_ha_enable_command(const Skein__Vote *vote, struct err *err)
{
    MESSAGE m = {.call = HOSTD_CONSENT};
    hostd_message_pack_protobuf(&m, 0, vote);
    return call(&m, NULL, err);
}

Skein__RollAnswer hostd_run_rolling_update_task(const void *ask, size_t len,
                                                const struct roll_task *task,
                                                const struct hv_findings *findings,
                                                struct err *ret_words)
{
    MESSAGE m = {.call = HOSTD_ROLL};
    Skein__RollAnswer answer = SKEIN__ROLL_ANSWER__ANSWER_FAILED;
    hostd_message_set_bytes(&m, 0, ask, len);
    hostd_message_set_bytes(&m, 1, findings, sizeof *findings);
    hostd_message_set_string(&m, 2, task->not_now.code != ERR_OK ? task->not_now.msg : NULL);
    if (call(&m, NULL, ret_words) == 0 && hostd_message_get_bytes(&m, 0, &answer, sizeof answer))
        hostd_message_get_bytes(&m, 1, ret_words, sizeof *ret_words);
    return answer;
}

void hostd_run_doctor_checks(const struct doctor_conf *conf, struct hv_findings *ret)
{
    MESSAGE m = {.call = HOSTD_DOCTOR};
    struct rlimit files = {0};
    getrlimit(RLIMIT_NOFILE, &files);
    uint64_t limit = files.rlim_cur;
    hostd_message_set_bytes(&m, 0, &conf->inflow, sizeof conf->inflow);
    hostd_message_set_bytes(&m, 1, &limit, sizeof limit);
    if (call(&m, NULL, NULL) == 0)
        hostd_message_unpack_findings(&m, 0, ret);
}

bool hostd_get_hung_mount(size_t index, char *ret, size_t size)
{
    MESSAGE m = {.call = HOSTD_HUNG_MOUNT};
    hostd_message_set_bytes(&m, 0, &index, sizeof index);
    if (call(&m, NULL, NULL) < 0 || hostd_message_get_string(&m, 0) == NULL)
        return false;
    snprintf(ret, size, "%s", hostd_message_get_string(&m, 0));
    return true;
}

json_t *hostd_take_start_gate_events(void)
{
    MESSAGE m = {.call = HOSTD_GATE_FILES};
    return call(&m, NULL, NULL) == 0 ? json_loads(hostd_message_get_string(&m, 0), 0, NULL) : NULL;
}

Skein__HostChecks *hostd_list_unapplied_vm_xml_edits(void)
{
    MESSAGE m = {.call = HOSTD_CHECKS};
    REQUIRE(call(&m, NULL, NULL) == 0);
    return hostd_reply_unpack_protobuf(&m, 0, &skein__host_checks__descriptor);
}
