#include "agent/io/hostd/wire.h"

#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>

#include "proto/codec.h"
#include "proto/fence.pb-c.h"

#define ABSENT UINT32_MAX
#define MESSAGE_MAX (128u << 20) /* the largest message is a full copy of the settings and tags */

struct header {
    uint32_t call, len[HOSTD_PARTS];
};

union control {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

/* ---- messages ---- */

void hostd_message_done(struct hostd_message *m)
{
    for (size_t i = 0; i < HOSTD_PARTS; i++)
        free(m->parts[i].data);
    *m = (struct hostd_message){0};
}

uint64_t hostd_hash_struct_sizes(void)
{
    const size_t sizes[] = {sizeof(struct hv_job),
                            sizeof(struct hv_result),
                            sizeof(struct hv_findings),
                            sizeof(struct fence_call),
                            HV_KINDS,
                            HOSTD_CALLS};
    return hash_fnv(0, sizes, sizeof sizes);
}

void hostd_message_set_bytes(struct hostd_message *m, size_t part, const void *data, size_t len)
{
    if (data == NULL)
        return;
    m->parts[part] = (ProtobufCBinaryData){.data = xcalloc(1, len + 1), .len = len};
    memcpy(m->parts[part].data, data, len);
}

void hostd_message_set_string(struct hostd_message *m, size_t part, const char *text)
{
    hostd_message_set_bytes(m, part, text, text != NULL ? strlen(text) : 0);
}

void hostd_message_pack_protobuf(struct hostd_message *m, size_t part, const void *message)
{
    if (message == NULL)
        return;
    m->parts[part].data = xcalloc(1, protobuf_c_message_get_packed_size(message) + 1);
    m->parts[part].len = protobuf_c_message_pack(message, m->parts[part].data);
}

bool hostd_message_get_bytes(const struct hostd_message *m, size_t part, void *ret, size_t size)
{
    if (m->parts[part].data == NULL || m->parts[part].len != size)
        return false;
    memcpy(ret, m->parts[part].data, size);
    return true;
}

const char *hostd_message_get_string(const struct hostd_message *m, size_t part)
{
    return (const char *)m->parts[part].data;
}

int hostd_request_unpack_protobuf(const struct hostd_message *m, size_t part,
                                  const ProtobufCMessageDescriptor *type, void *ret,
                                  struct err *err)
{
    const ProtobufCBinaryData *p = &m->parts[part];
    return p->data != NULL ? codec_unpack(type, type->short_name, p->data, p->len, ret, err) : 0;
}

void *hostd_reply_unpack_protobuf(const struct hostd_message *m, size_t part,
                                  const ProtobufCMessageDescriptor *type)
{
    const ProtobufCBinaryData *p = &m->parts[part];
    return p->data != NULL ? protobuf_c_message_unpack(type, NULL, p->len, p->data) : NULL;
}

/* ---- the socket ---- */

static bool send_all(int fd, const void *data, size_t len, int file)
{
    union control control = {.header = {.cmsg_len = CMSG_LEN(sizeof file),
                                        .cmsg_level = SOL_SOCKET,
                                        .cmsg_type = SCM_RIGHTS}};
    memcpy(CMSG_DATA(&control.header), &file, sizeof file);
    for (struct iovec rest = {(void *)(uintptr_t)data, len}; rest.iov_len > 0;) {
        struct msghdr message = {.msg_iov = &rest, .msg_iovlen = 1};
        if (file >= 0 && rest.iov_len == len) {
            message.msg_control = &control;
            message.msg_controllen = sizeof control;
        }
        ssize_t n = sendmsg(fd, &message, MSG_NOSIGNAL);
        if (n < 0 && errno != EINTR)
            return false;
        rest.iov_base = (char *)rest.iov_base + MAX(n, (ssize_t)0);
        rest.iov_len -= (size_t)MAX(n, (ssize_t)0);
    }
    return true;
}

static bool receive_all(int fd, void *data, size_t len, int *ret_file)
{
    for (struct iovec rest = {data, len}; rest.iov_len > 0;) {
        union control control = {0};
        struct msghdr message = {.msg_iov = &rest, .msg_iovlen = 1};
        if (ret_file != NULL) {
            message.msg_control = &control;
            message.msg_controllen = sizeof control;
        }
        ssize_t n = recvmsg(fd, &message, MSG_CMSG_CLOEXEC);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return false;
        if (ret_file != NULL && control.header.cmsg_type == SCM_RIGHTS)
            memcpy(ret_file, CMSG_DATA(&control.header), sizeof *ret_file);
        rest.iov_base = (char *)rest.iov_base + n;
        rest.iov_len -= (size_t)n;
    }
    return true;
}

bool hostd_send(int fd, const struct hostd_message *m, int file)
{
    struct header header = {.call = m->call};
    for (size_t i = 0; i < HOSTD_PARTS; i++)
        header.len[i] = m->parts[i].data != NULL ? (uint32_t)m->parts[i].len : ABSENT;
    bool sent = send_all(fd, &header, sizeof header, file);
    for (size_t i = 0; sent && i < HOSTD_PARTS; i++)
        sent = send_all(fd, m->parts[i].data, m->parts[i].len, -1);
    return sent;
}

bool hostd_receive(int fd, struct hostd_message *ret, int *ret_file)
{
    struct header header;
    size_t left = MESSAGE_MAX;
    if (!receive_all(fd, &header, sizeof header, ret_file))
        return false;
    ret->call = header.call;
    for (size_t i = 0; i < HOSTD_PARTS; i++) {
        size_t len = header.len[i];
        if (len == ABSENT)
            continue;
        if (len > left)
            return false;
        left -= len;
        ret->parts[i] = (ProtobufCBinaryData){.data = xcalloc(1, len + 1), .len = len};
        if (!receive_all(fd, ret->parts[i].data, len, NULL))
            return false;
    }
    return true;
}

/* ---- jobs ---- */

enum { JOB, JOB_VM, JOB_DEFINITION, JOB_FENCE, JOB_FACTS, JOB_SOUGHT, JOB_ACTION, JOB_COMMAND };

#define TERMINATE(text) ((text)[sizeof(text) - 1] = '\0')

/* Sets a received bool to 0 or 1, because any other byte value is undefined behaviour. */
static void normalise(bool *flag)
{
    *flag = *(const unsigned char *)flag != 0;
}

bool hostd_sanitize_migration_params(struct hv_move *m)
{
    bool *const flags[] = {&m->persistent,       &m->unlocked,          &m->handover,
                           &m->discards,         &m->recover,           &m->starts,
                           &m->restarts,         &m->privileged,        &m->autostart,
                           &m->console_password, &m->arrived,           &m->how.auto_converge,
                           &m->how.xbzrle,       &m->how.between_sites, &m->how.plain,
                           &m->how.rdma,         &m->confirms,          &m->synchronous_writes};
    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        normalise(flags[i]);
    TERMINATE(m->uuid);
    TERMINATE(m->vm);
    TERMINATE(m->to);
    TERMINATE(m->migration_address);
    TERMINATE(m->migration_ports);
    TERMINATE(m->sources);
    TERMINATE(m->copy);
    TERMINATE(m->left);
    TERMINATE(m->how.disks);
    TERMINATE(m->how.pool);
    TERMINATE(m->how.answers);
    TERMINATE(m->map.networks);
    TERMINATE(m->map.pools);
    TERMINATE(m->map.directories);
    TERMINATE(m->map.replicated);
    return (unsigned)m->forget <= HV_FORGET_PANIC && (unsigned)m->how.mode < MIGRATE_MODE_COUNT &&
           (unsigned)m->how.storage < MIGRATE_STORAGE_COUNT;
}

static bool clean_fence(struct fence_call *call)
{
    TERMINATE(call->device);
    TERMINATE(call->lease);
    for (size_t i = 0; i < FENCE_ADDRESSES_MAX; i++)
        TERMINATE(call->addresses[i]);
    for (size_t i = 0; i < FENCE_GUESTS_MAX; i++)
        TERMINATE(call->guests[i]);
    return (unsigned)call->op <= FENCE_OP_LEASE && call->n_addresses <= FENCE_ADDRESSES_MAX &&
           call->n_guests <= FENCE_GUESTS_MAX && call->timeout >= 0 && call->timeout <= INT32_MAX;
}

bool hostd_message_unpack_findings(const struct hostd_message *m, size_t part,
                                   struct hv_findings *ret)
{
    if (!hostd_message_get_bytes(m, part, ret, sizeof *ret) || ret->n > HV_FINDINGS_MAX)
        return false;
    for (struct hv_finding *f = ret->items; f < ret->items + ret->n; f++) {
        TERMINATE(f->code);
        TERMINATE(f->evidence);
        TERMINATE(f->remedy);
        normalise(&f->advice);
    }
    return true;
}

void hostd_message_pack_job(struct hostd_message *m, const struct hv_job *job)
{
    m->call = HOSTD_JOB;
    hostd_message_set_bytes(m, JOB, job, sizeof *job);
    hostd_message_pack_protobuf(m, JOB_VM, job->vm);
    hostd_message_set_string(m, JOB_DEFINITION, job->definition);
    hostd_message_set_bytes(m, JOB_FENCE, job->fence, sizeof *job->fence);
    hostd_message_pack_protobuf(m, JOB_FACTS, job->facts);
    hostd_message_pack_protobuf(m, JOB_SOUGHT, job->sought);
    hostd_message_pack_protobuf(m, JOB_ACTION, job->action);
    hostd_message_pack_protobuf(m, JOB_COMMAND, job->command);
}

int hostd_message_unpack_job(const struct hostd_message *m, struct hv_job *ret, struct err *err)
{
    struct hv_job sent; /* the pointers in this copy are invalid in this process */
    *ret = (struct hv_job){0};
    if (!hostd_message_get_bytes(m, JOB, &sent, sizeof sent) || (unsigned)sent.kind >= HV_KINDS ||
        !hostd_sanitize_migration_params(&sent.move))
        return err_set(err, ERR_INVALID, "the job is malformed");
    normalise(&sent.power_off);
    TERMINATE(sent.mac);
    *ret = (struct hv_job){
        .id = sent.id, .kind = sent.kind, .move = sent.move, .power_off = sent.power_off};
    if (consists_of(sent.mac, DIGITS "abcdefABCDEF:", sizeof sent.mac)) /* passed to a command */
        memcpy(ret->mac, sent.mac, sizeof ret->mac);
    ret->definition = copy_or_null(hostd_message_get_string(m, JOB_DEFINITION));
    if (ret->kind == HV_FENCE) {
        ret->fence = xmalloc(sizeof *ret->fence);
        if (!hostd_message_get_bytes(m, JOB_FENCE, ret->fence, sizeof *ret->fence) ||
            !clean_fence(ret->fence))
            return err_set(err, ERR_INVALID, "the call to the fence device is malformed");
    }
    if (hostd_request_unpack_protobuf(m, JOB_VM, &skein__vm_detail__descriptor, &ret->vm, err) <
            0 ||
        hostd_request_unpack_protobuf(m, JOB_FACTS, &skein__manager_facts__descriptor, &ret->facts,
                                      err) < 0 ||
        hostd_request_unpack_protobuf(m, JOB_SOUGHT, &skein__sought__descriptor, &ret->sought,
                                      err) < 0 ||
        hostd_request_unpack_protobuf(m, JOB_ACTION, &skein__start_action__descriptor, &ret->action,
                                      err) < 0 ||
        hostd_request_unpack_protobuf(m, JOB_COMMAND, &skein__vote__descriptor, &ret->command,
                                      err) < 0)
        return -(int)err->code;
    if (ret->kind == HV_TELL && ret->facts == NULL)
        return err_set(err, ERR_INVALID, "the job lacks the manager's data");
    return 0;
}

/* ---- results ---- */

enum { RESULT, DETAIL, VM, FINDINGS, DEVICES, BASELINE, DEFINITION, OBSTACLE };

void hostd_message_pack_job_result(struct hostd_message *m, const struct hv_result *r)
{
    _cleanup_(buf_done) struct buf lines = {0};
    for (size_t i = 0; i < r->baseline.n; i++)
        buf_add(&lines, r->baseline.lines[i], strlen(r->baseline.lines[i]) + 1);
    struct hv_result plain = *r; /* clear the pointers, so that no addresses leak */
    plain.detail = NULL;
    plain.clock.past = NULL;
    plain.vm = NULL;
    plain.findings = NULL;
    plain.fence.devices = NULL;
    plain.baseline.lines = NULL;
    plain.definition = NULL;
    plain.obstacle = NULL;
    hostd_message_set_bytes(m, RESULT, &plain, sizeof plain);
    hostd_message_pack_protobuf(m, DETAIL, r->detail);
    hostd_message_pack_protobuf(m, VM, r->vm);
    hostd_message_set_bytes(m, FINDINGS, r->findings, sizeof *r->findings);
    hostd_message_pack_protobuf(m, DEVICES, r->fence.devices);
    hostd_message_set_bytes(m, BASELINE, lines.data, lines.len);
    hostd_message_pack_protobuf(m, DEFINITION, r->definition);
    hostd_message_set_string(m, OBSTACLE, r->obstacle);
}

/* Returns a shared copy of the text that is never freed. Only a few distinct texts occur. */
static const char *intern(const char *text)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static char **known;
    static size_t n, cap;
    pthread_mutex_lock(&lock);
    size_t i = INDEX_BY_TEXT(known, n, , text);
    const char *same = i < n ? known[i] : *ARRAY_APPEND(known, n, cap, xstrdup(text));
    pthread_mutex_unlock(&lock);
    return same;
}

void hostd_message_unpack_job_result(const struct hostd_message *m, struct hv_result *ret)
{
    REQUIRE(hostd_message_get_bytes(m, RESULT, ret, sizeof *ret));
    ret->detail = hostd_reply_unpack_protobuf(m, DETAIL, &skein__host_detail__descriptor);
    ret->vm = hostd_reply_unpack_protobuf(m, VM, &skein__vm_detail__descriptor);
    ret->fence.devices = hostd_reply_unpack_protobuf(m, DEVICES, &skein__fence_report__descriptor);
    ret->definition = hostd_reply_unpack_protobuf(m, DEFINITION, &skein__vm_definition__descriptor);
    if (m->parts[FINDINGS].data != NULL)
        ret->findings = xmemdup(m->parts[FINDINGS].data, sizeof *ret->findings);
    if (hostd_message_get_string(m, OBSTACLE) != NULL)
        ret->obstacle = intern(hostd_message_get_string(m, OBSTACLE));
    const char *line = hostd_message_get_string(m, BASELINE);
    if (line != NULL)
        ret->baseline.lines = xcalloc(ret->baseline.n, sizeof *ret->baseline.lines);
    for (size_t i = 0; line != NULL && i < ret->baseline.n; i++, line += strlen(line) + 1)
        ret->baseline.lines[i] = xstrdup(line);
}
