/* wire.h - the messages on the socket between skein-agent and skein-hostd.
 *
 * Each connection carries one request and its reply. A message is a header and up to HOSTD_PARTS
 * byte strings. Both programs come from one build, so a plain struct is sent as its bytes.
 * skein-hostd treats a request as hostile, and the agent trusts a reply. */
#ifndef SKEIN_AGENT_IO_HOSTD_WIRE_H
#define SKEIN_AGENT_IO_HOSTD_WIRE_H

#include "agent/core/base/hv.h"

#define HOSTD_USER "skein" /* the user as which the agent runs */
#define HOSTD_DIRECTORY "/run/skein-hostd"
#define HOSTD_SOCKET HOSTD_DIRECTORY "/hostd.sock"
#define HOSTD_PARTS 8

/* The request types. Each comment gives the request's parts and, after "->", the reply's parts. */
enum hostd_call {
    /* hostd_hash_struct_sizes() -> the migration ports. The connection then stays open. skein-hostd
     * sends a byte when a VM changes, and the agent sends a byte to reset the hypervisor. */
    HOSTD_HELLO,
    HOSTD_JOB,         /* hostd_message_pack_job() -> hostd_message_pack_job_result() */
    HOSTD_OPEN,        /* path -> errno, and a descriptor */
    HOSTD_MARK_MEMBER, /* no parts */
    HOSTD_ROOTS,       /* machines.pem, people.pem, crl.pem, roster.json */
    HOSTD_SETTINGS,    /* Skein__Settings */
    /* If a CRL is new, the reply has the number of ended sessions, the CRL, a flag, and the newly
     * revoked serial numbers that identify a host. The flag is set if another revoked serial number
     * identifies no host, in which case any host may be affected. */
    HOSTD_REVOKE,
    HOSTD_RENEW,        /* the issuer's address */
    HOSTD_SIGN,         /* the members of struct issuer_order -> JSON */
    HOSTD_CERTIFICATES, /* -> struct hostd_certificates */
    HOSTD_ROLL,         /* Skein__RollAsk, findings, reason to wait -> answer, struct err */
    HOSTD_GATE_FILES,   /* -> JSON */
    HOSTD_DOCTOR,       /* the agent's inflow limit, its limit of open files -> findings */
    HOSTD_CHECKS,       /* -> Skein__HostChecks */
    HOSTD_HUNG_MOUNT,   /* an index into the hung mounts -> that mount's path, if any */
    HOSTD_CONSENT,      /* the Skein__Vote that enables HA; absent if HA is disabled */
    HOSTD_CALLS,
    HOSTD_DONE,  /* the reply to a successful request */
    HOSTD_FAILED /* the reply to a failed request: a struct err */
};

struct hostd_message {
    uint32_t call;
    ProtobufCBinaryData parts[HOSTD_PARTS]; /* owned, NUL-terminated; NULL data: absent */
};

struct hostd_certificates {
    char ending[32]; /* the certificate that expires soon; "" if none does */
    msec ends_at;
    bool superseded; /* a certificate does not chain to the newest root CA */
};

void hostd_message_done(struct hostd_message *m);
/* Returns a hash of the struct sizes, which differs between incompatible builds. */
uint64_t hostd_hash_struct_sizes(void);

/* Each function copies its argument into a part of the message. NULL leaves the part absent. */
void hostd_message_set_bytes(struct hostd_message *m, size_t part, const void *data, size_t len);
void hostd_message_set_string(struct hostd_message *m, size_t part, const char *text);
void hostd_message_pack_protobuf(struct hostd_message *m, size_t part, const void *message);
/* Copies a part to ret. Returns false if the part is absent or has a different size. */
bool hostd_message_get_bytes(const struct hostd_message *m, size_t part, void *ret, size_t size);
const char *hostd_message_get_string(const struct hostd_message *m,
                                     size_t part); /* NULL if absent */
/* Validates and unpacks the protobuf message in a part of a request. `ret` is the address of a
 * message pointer, which stays unchanged if the part is absent. */
int hostd_request_unpack_protobuf(const struct hostd_message *m, size_t part,
                                  const ProtobufCMessageDescriptor *type, void *ret,
                                  struct err *err);
/* Unpacks the protobuf message in a part of a reply, without validation. NULL if it is absent. */
void *hostd_reply_unpack_protobuf(const struct hostd_message *m, size_t part,
                                  const ProtobufCMessageDescriptor *type);

/* Both functions block, and return false if the connection has closed or the message is malformed.
 * `file` is a descriptor to send, or -1. If ret_file is NULL, no descriptor is accepted. */
bool hostd_send(int fd, const struct hostd_message *m, int file);
bool hostd_receive(int fd, struct hostd_message *ret, int *ret_file);

void hostd_message_pack_job(struct hostd_message *m, const struct hv_job *job);
/* Validates and unpacks a job. Free *ret with hv_job_done(), even after a failure. */
int hostd_message_unpack_job(const struct hostd_message *m, struct hv_job *ret, struct err *err);
/* NUL-terminates the strings and normalises the flags. Returns false if an enum is out of range. */
bool hostd_sanitize_migration_params(struct hv_move *move);
bool hostd_message_unpack_findings(const struct hostd_message *m, size_t part,
                                   struct hv_findings *ret);
void hostd_message_pack_job_result(struct hostd_message *m, const struct hv_result *result);
void hostd_message_unpack_job_result(const struct hostd_message *m, struct hv_result *ret);

#endif
