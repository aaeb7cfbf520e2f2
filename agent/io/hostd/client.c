#include "agent/io/hostd/client.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "agent/io/hostd/fit_answer.h"
#include "agent/io/hostd/job_codec.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/file_read.h"
#include "proto/base/log.h"
#include "proto/codec.h"

#define CONNECT_MS 15000 /* connect timeout; systemd restarts skein-hostd much sooner */
#define CONNECT_AGAIN_US 20000
/* How long the main loop waits in all, once skein-hostd has stopped responding. */
#define PERIODIC_WAIT_MS 300 /* well below the voters' election timeout */
#define RARE_WAIT_MS 2000    /* for a call that should not fail on a host that is merely busy */

static struct {
    int fd; /* the long-lived connection to skein-hostd; -1 if skein-hostd is not used */
    char migration_ports[16];
    pthread_mutex_t lock; /* protects the members below */
    hypervisor_changed changed;
    void *changed_arg;
} session = {.fd = -1, .lock = PTHREAD_MUTEX_INITIALIZER};

/* Only the thread of the main loop sets these. */
static _Thread_local struct {
    bool is_protected;
    int overdue; /* the connection of a query that has no reply yet, or -1 */
    msec asked_at;
} loop = {.overdue = -1};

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

/* Sends the message of one operation, and returns its connection. */
static int send_request(ProtobufCMessage *arguments)
{
    const Skein__Hostd__Request request = hostd_request_wrap(arguments);
    int fd = dial();
    if (fd < 0 || !hostd_send(fd, &request.base, -1))
        exit_without_hostd();
    return fd;
}

static Skein__Hostd__Reply *await_reply(int fd, int *ret_file)
{
    Skein__Hostd__Reply *reply = hostd_await_reply(fd, ret_file);
    if (reply == NULL)
        exit_without_hostd();
    return reply;
}

/* Waits as long as the operation takes. */
static Skein__Hostd__Reply *call(ProtobufCMessage *arguments, int *ret_file)
{
    _cleanup_(closep) int fd = send_request(arguments);
    return await_reply(fd, ret_file);
}

static bool has_reply_within(msec limit)
{
    struct pollfd watched = {.fd = loop.overdue, .events = POLLIN};
    int rc;
    do
        rc = poll(&watched, 1, (int)MAX(loop.asked_at + limit - clock_mono(), (msec)0));
    while (rc < 0 && errno == EINTR);
    return rc > 0;
}

/* For an operation that changes nothing. On the main loop, returns NULL if its reply, or that to an
 * earlier query, takes longer than the limit. ret_file may be NULL. */
static Skein__Hostd__Reply *query(ProtobufCMessage *arguments, msec limit, int *ret_file)
{
    if (!loop.is_protected)
        return call(arguments, ret_file);
    if (loop.overdue >= 0 && !has_reply_within(limit))
        return NULL;
    closep(&loop.overdue);
    loop.overdue = send_request(arguments);
    loop.asked_at = clock_mono();
    if (!has_reply_within(limit))
        return NULL;
    _cleanup_(closep) int fd = loop.overdue;
    loop.overdue = -1;
    return await_reply(fd, ret_file);
}

/* A change cannot be abandoned, so the main loop sends one only after a reply to a query. */
static int check_response(struct err *err)
{
    Skein__Hostd__GetHungMount request = SKEIN__HOSTD__GET_HUNG_MOUNT__INIT;
    if (!loop.is_protected)
        return 0;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply =
        query(&request.base, RARE_WAIT_MS, NULL);
    if (reply == NULL)
        return err_set(err, ERR_UNAVAILABLE, "skein-hostd does not respond");
    return 0;
}

void hostd_protect_main_loop(void)
{
    loop.is_protected = true;
}

static int call_for_status(ProtobufCMessage *arguments, struct err *err)
{
    if (check_response(err) < 0)
        return -(int)err->code;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(arguments, NULL);
    return hostd_decode_error(reply->error, err);
}

static ProtobufCBinaryData borrow_text(const char *text)
{
    return (ProtobufCBinaryData){strlen(or_empty(text)), (uint8_t *)or_empty(text)};
}

/* Asks skein-hostd to open the file. `flags` is ignored, as skein-hostd chooses the access mode. */
static int open_file(const char *path, int flags _unused_)
{
    Skein__Hostd__OpenFile request = SKEIN__HOSTD__OPEN_FILE__INIT;
    int file = -1;
    request.path = (char *)path;
    Skein__Hostd__Reply *reply = query(&request.base, RARE_WAIT_MS, &file);
    if (reply == NULL) {
        errno = ETIMEDOUT;
        return -1;
    }
    int error = reply->error == NULL ? reply->open_errno : EACCES;
    hostd_reply_free(reply);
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

/* Sends Hello. Returns NULL if skein-hostd has not started yet or is still exiting. */
static Skein__Hostd__Reply *greet(void)
{
    Skein__Hostd__Hello hello = SKEIN__HOSTD__HELLO__INIT;
    hello.protocol = (char *)HOSTD_PROTOCOL;
    const Skein__Hostd__Request request = hostd_request_wrap(&hello.base);
    Skein__Hostd__Reply *reply = NULL;
    session.fd = dial();
    if (session.fd >= 0 && hostd_send(session.fd, &request.base, -1))
        reply = hostd_receive_reply(session.fd, NULL);
    if (reply == NULL)
        closep(&session.fd);
    return reply;
}

int hostd_connect(struct err *err)
{
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = NULL;
    pthread_t thread;
    for (msec end = clock_mono() + CONNECT_MS; (reply = greet()) == NULL; usleep(CONNECT_AGAIN_US))
        if (clock_mono() >= end)
            return err_set(err, ERR_UNAVAILABLE,
                           "skein-hostd does not respond at " HOSTD_SOCKET
                           "; see: journalctl -u skein-hostd");
    if (hostd_decode_error(reply->error, err) < 0)
        return -(int)err->code;
    snprintf(session.migration_ports, sizeof session.migration_ports, "%s", reply->migration_ports);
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
    _cleanup_(hostd_request_freep) Skein__Hostd__Request *request = hostd_encode_job(job);
    if (request == NULL) {
        err_set(&ret->err, ERR_INVALID, "skein-hostd has no operation for this job");
        return;
    }
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply =
        call(hostd_request_get_arguments(request), NULL);
    if (hostd_decode_error(reply->error, &ret->err) == 0)
        hostd_decode_result(reply->result, ret);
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
    Skein__Hostd__SaveRoots request = SKEIN__HOSTD__SAVE_ROOTS__INIT;
    request.machines = borrow_text(roots->machines);
    request.people = borrow_text(roots->people);
    request.crl = borrow_text(roots->crl);
    request.roster = borrow_text(roots->roster);
    /* Nothing would repeat a revocation that has failed here, so even the main loop waits. */
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(&request.base, NULL);
    return hostd_decode_error(reply->error, err);
}

int hostd_apply_crls(struct revoked *ret, unsigned *ret_ended, struct err *err)
{
    Skein__Hostd__ApplyCrls request = SKEIN__HOSTD__APPLY_CRLS__INIT;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(&request.base, NULL);
    Skein__Hostd__Revocations *found = reply->revocations;
    if (found == NULL)
        return hostd_decode_error(reply->error, err);
    *ret_ended = found->ended_sessions;
    ret->list = xstrdup(found->list);
    ret->unmarked = found->unmarked;
    ret->n = ret->cap = found->serials.len / SERIAL_BYTES;
    ret->serials = (void *)TAKE_PTR(found->serials.data);
    return 0;
}

int hostd_renew_certs(const struct renewal *renewal, struct err *err)
{
    Skein__Hostd__Renew request = SKEIN__HOSTD__RENEW__INIT;
    request.issuer = borrow_text(renewal->from);
    return call_for_status(&request.base, err);
}

int hostd_sign_certs(const struct issuer_order *order, json_t **ret, struct err *err)
{
    Skein__Hostd__Sign request = SKEIN__HOSTD__SIGN__INIT;
    _cleanup_(freep) char *spent = order->spent != NULL ? json_dumps(order->spent, 0) : NULL;
    request.reloads = order->reloads;
    if (order->request != NULL)
        CODEC_SET(&request, request, (ProtobufCBinaryData){order->len, (uint8_t *)order->request});
    if (spent != NULL)
        CODEC_SET(&request, spent, borrow_text(spent));
    if (order->peer != NULL)
        CODEC_SET(&request, peer, borrow_text(order->peer));
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(&request.base, NULL);
    if (reply->error == NULL && order->request != NULL)
        *ret = json_loads(reply->json, 0, NULL);
    return hostd_decode_error(reply->error, err);
}

struct hostd_certificates hostd_get_certificate_status(void)
{
    static _Thread_local struct hostd_certificates last;
    Skein__Hostd__CheckCertificates request = SKEIN__HOSTD__CHECK_CERTIFICATES__INIT;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply =
        query(&request.base, RARE_WAIT_MS, NULL);
    if (reply != NULL && reply->certificates != NULL) {
        snprintf(last.ending, sizeof last.ending, "%s", reply->certificates->ending);
        last.ends_at = reply->certificates->ends_at;
        last.superseded = reply->certificates->superseded;
    }
    return last;
}

int hostd_write_cluster_membership_file(struct err *err)
{
    Skein__Hostd__MarkMember request = SKEIN__HOSTD__MARK_MEMBER__INIT;
    return call_for_status(&request.base, err);
}

/* ---- other privileged operations ---- */

int hostd_send_settings(const Skein__Settings *settings, struct err *err)
{
    Skein__Hostd__SaveSettings request = SKEIN__HOSTD__SAVE_SETTINGS__INIT;
    request.settings = (Skein__Settings *)settings;
    return call_for_status(&request.base, err);
}

int hostd_record_ha_enable_command(const Skein__Vote *vote, struct err *err)
{
    Skein__Hostd__RecordConsent request = SKEIN__HOSTD__RECORD_CONSENT__INIT;
    request.command = (Skein__Vote *)vote;
    return call_for_status(&request.base, err);
}

Skein__RollAnswer hostd_run_rolling_update_task(const void *ask, size_t len,
                                                const struct roll_task *task,
                                                const struct hv_findings *findings,
                                                struct err *ret_words)
{
    Skein__Hostd__Roll request = SKEIN__HOSTD__ROLL__INIT;
    request.ask = (ProtobufCBinaryData){len, (uint8_t *)ask};
    request.findings = hostd_encode_findings(findings);
    if (task->not_now.code != ERR_OK)
        CODEC_SET(&request, reason_to_wait, borrow_text(task->not_now.msg));
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(&request.base, NULL);
    skein__hostd__findings__free_unpacked(request.findings, NULL);
    if (hostd_decode_error(reply->error, ret_words) < 0)
        return SKEIN__ROLL_ANSWER__ANSWER_FAILED;
    hostd_decode_error(reply->roll_message, ret_words);
    return reply->roll_answer;
}

void hostd_run_doctor_checks(const struct doctor_conf *conf, struct hv_findings *ret)
{
    Skein__Hostd__Doctor request = SKEIN__HOSTD__DOCTOR__INIT;
    struct rlimit files = {0};
    struct err err;
    getrlimit(RLIMIT_NOFILE, &files);
    request.inflow = conf->inflow;
    request.files_limit = files.rlim_cur;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(&request.base, NULL);
    if (reply->findings != NULL)
        hostd_decode_findings(reply->findings, ret, &err);
}

bool hostd_get_hung_mount(size_t index, char *ret, size_t size)
{
    static _Thread_local char first[HV_NAME_MAX]; /* of the last answer */
    Skein__Hostd__GetHungMount request = SKEIN__HOSTD__GET_HUNG_MOUNT__INIT;
    request.index = (uint32_t)index;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply =
        query(&request.base, PERIODIC_WAIT_MS, NULL);
    if (reply != NULL && index == 0)
        snprintf(first, sizeof first, "%s", or_empty(reply->hung_mount));
    /* Without an answer, a mount that was hung still counts as hung. */
    const char *mount = reply != NULL ? or_empty(reply->hung_mount) : "";
    if (reply == NULL && index == 0)
        mount = first;
    snprintf(ret, size, "%s", mount);
    return mount[0] != '\0';
}

json_t *hostd_take_start_gate_events(void)
{
    Skein__Hostd__TakeGateEvents request = SKEIN__HOSTD__TAKE_GATE_EVENTS__INIT;
    if (check_response(&(struct err){0}) < 0)
        return NULL;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply = call(&request.base, NULL);
    return reply->json != NULL ? json_loads(reply->json, 0, NULL) : NULL;
}

Skein__HostChecks *hostd_list_unapplied_vm_xml_edits(void)
{
    static Skein__HostChecks *last;
    Skein__Hostd__ListEdits request = SKEIN__HOSTD__LIST_EDITS__INIT;
    _cleanup_(hostd_reply_freep) Skein__Hostd__Reply *reply =
        query(&request.base, PERIODIC_WAIT_MS, NULL);
    if (reply != NULL) {
        REQUIRE(reply->checks != NULL);
        skein__host_checks__free_unpacked(last, NULL);
        last = TAKE_PTR(reply->checks);
    }
    return last != NULL ? CODEC_COPY(last) : codec_new_message(&skein__host_checks__descriptor);
}
