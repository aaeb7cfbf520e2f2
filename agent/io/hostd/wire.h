/* wire.h - the socket between skein-agent and skein-hostd.
 *
 * Each connection carries one request and its reply (proto/hostd.proto), each after its length.
 * Before the reply, a job may ask the agent whether a VM fits a host (FitQuestion).
 * skein-hostd treats a request as hostile, and the agent trusts a reply. All calls block. */
#ifndef SKEIN_AGENT_IO_HOSTD_WIRE_H
#define SKEIN_AGENT_IO_HOSTD_WIRE_H

#include "agent/core/base/hv.h"
#include "proto/hostd.pb-c.h"

#define HOSTD_USER "skein" /* the user as which the agent runs */
#define HOSTD_DIRECTORY "/run/skein-hostd"
#define HOSTD_SOCKET HOSTD_DIRECTORY "/hostd.sock"
/* Both programs must have the same text. It is longer than the header that skein-hostd 0.4.0 waits
 * for, so that this version fails and is restarted, instead of hanging during an upgrade. */
#define HOSTD_PROTOCOL "requests of skein-agent to skein-hostd, revision 1"

/* An operation is identified by its field number in Request. */
#define HOSTD_OP(name) SKEIN__HOSTD__REQUEST__OPERATION_##name

struct hostd_certificates {
    char ending[32]; /* the certificate that expires soon; "" if none does */
    msec ends_at;
    bool superseded; /* a certificate does not chain to the newest root CA */
};

void hostd_request_free(Skein__Hostd__Request *request);
DEFINE_CLEANUP(Skein__Hostd__Request, hostd_request_free)
void hostd_reply_free(Skein__Hostd__Reply *reply);
DEFINE_CLEANUP(Skein__Hostd__Reply, hostd_reply_free)

/* Returns a request that points to `arguments`, whose type determines the operation. */
Skein__Hostd__Request hostd_request_wrap(ProtobufCMessage *arguments);
/* Returns the message of the request's operation, or NULL if the request has no operation. */
ProtobufCMessage *hostd_request_get_arguments(const Skein__Hostd__Request *request);

/* Returns false if the connection has closed. `file` is a descriptor to attach, or -1. */
bool hostd_send(int fd, const ProtobufCMessage *message, int file);
/* Receives and validates a message of the agent. */
int hostd_receive_checked(int fd, const ProtobufCMessageDescriptor *type, ProtobufCMessage **ret,
                          struct err *err);
/* Validates the request. Returns ERR_UNAVAILABLE if the connection has closed. */
int hostd_receive_request(int fd, Skein__Hostd__Request **ret, struct err *err);
/* Returns NULL if the connection has closed. If ret_file is NULL, no descriptor is accepted. */
Skein__Hostd__Reply *hostd_receive_reply(int fd, int *ret_file);

#endif
