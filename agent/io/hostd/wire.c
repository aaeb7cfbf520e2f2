#include "agent/io/hostd/wire.h"

#include <errno.h>
#include <sys/socket.h>

#include "proto/codec.h"

#define MESSAGE_MAX (128u << 20) /* the largest message is a full copy of the settings and tags */

union control {
    struct cmsghdr header;
    char bytes[CMSG_SPACE(sizeof(int))];
};

/* ---- messages ---- */

void hostd_request_free(Skein__Hostd__Request *request)
{
    skein__hostd__request__free_unpacked(request, NULL);
}

void hostd_reply_free(Skein__Hostd__Reply *reply)
{
    skein__hostd__reply__free_unpacked(reply, NULL);
}

Skein__Hostd__Request hostd_request_wrap(ProtobufCMessage *arguments)
{
    Skein__Hostd__Request request = SKEIN__HOSTD__REQUEST__INIT;
    const ProtobufCMessageDescriptor *type = request.base.descriptor;
    for (unsigned i = 0; i < type->n_fields; i++)
        if (type->fields[i].descriptor == arguments->descriptor)
            request.operation_case = type->fields[i].id;
    REQUIRE(request.operation_case != 0);
    request.hello = (void *)arguments; /* all operations share one union */
    return request;
}

ProtobufCMessage *hostd_request_get_arguments(const Skein__Hostd__Request *request)
{
    return (void *)request->hello;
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

bool hostd_send(int fd, const ProtobufCMessage *message, int file)
{
    uint32_t len = (uint32_t)protobuf_c_message_get_packed_size(message);
    _cleanup_(freep) uint8_t *bytes = xmalloc(sizeof len + len);
    memcpy(bytes, &len, sizeof len);
    protobuf_c_message_pack(message, bytes + sizeof len);
    return send_all(fd, bytes, sizeof len + len, file);
}

static uint8_t *receive_packed(int fd, uint32_t *ret_len, int *ret_file)
{
    if (!receive_all(fd, ret_len, sizeof *ret_len, ret_file) || *ret_len > MESSAGE_MAX)
        return NULL;
    _cleanup_(freep) uint8_t *bytes = xmalloc(*ret_len + 1);
    return receive_all(fd, bytes, *ret_len, NULL) ? TAKE_PTR(bytes) : NULL;
}

int hostd_receive_checked(int fd, const ProtobufCMessageDescriptor *type, ProtobufCMessage **ret,
                          struct err *err)
{
    uint32_t len = 0;
    _cleanup_(freep) uint8_t *bytes = receive_packed(fd, &len, NULL);
    if (bytes == NULL)
        return err_set(err, ERR_UNAVAILABLE, "the request to skein-hostd is incomplete");
    return codec_unpack(type, "request", bytes, len, ret, err);
}

int hostd_receive_request(int fd, Skein__Hostd__Request **ret, struct err *err)
{
    ProtobufCMessage *message = NULL;
    if (hostd_receive_checked(fd, &skein__hostd__request__descriptor, &message, err) < 0)
        return -(int)err->code;
    _cleanup_(hostd_request_freep) Skein__Hostd__Request *request = (void *)message;
    const ProtobufCMessage *arguments = hostd_request_get_arguments(request);
    if (arguments == NULL || arguments->n_unknown_fields > 0)
        return err_set(err, ERR_INVALID,
                       "the request has an operation or a field that skein-hostd does not know");
    *ret = TAKE_PTR(request);
    return 0;
}

Skein__Hostd__Reply *hostd_receive_reply(int fd, int *ret_file)
{
    uint32_t len = 0;
    _cleanup_(freep) uint8_t *bytes = receive_packed(fd, &len, ret_file);
    return bytes != NULL ? skein__hostd__reply__unpack(NULL, len, bytes) : NULL;
}
