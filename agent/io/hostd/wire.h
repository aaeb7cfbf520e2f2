/* wire.h - the messages on the socket between skein-agent and skein-hostd.
 *
 * Each connection carries one request and its reply. A message is a header and up to HOSTD_PARTS
 * byte strings. Both programs come from one build, so a plain struct is sent as its bytes.
 * skein-hostd treats a request as hostile, and the agent trusts a reply. */
#ifndef SKEIN_AGENT_IO_HOSTD_WIRE_H
#define SKEIN_AGENT_IO_HOSTD_WIRE_H

#include "agent/core/base/hv.h"

#define HOSTD_USER "skein" /* of the agent */
#define HOSTD_DIRECTORY "/run/skein-hostd"
#define HOSTD_SOCKET HOSTD_DIRECTORY "/hostd.sock"
#define HOSTD_PARTS 8

/* The parts of the request -> those of the reply. */
enum hostd_call {
    /* hostd_layout() -> the migration ports. The connection then stays open for the agent's life.
     * A byte to the agent means that a VM has changed, and a byte from it asks for a reset. */
    HOSTD_HELLO,
    HOSTD_JOB,          /* hostd_put_job() -> hostd_put_result() */
    HOSTD_OPEN,         /* path -> errno, and a descriptor */
    HOSTD_MARK_MEMBER,  /* no parts */
    HOSTD_ROOTS,        /* machines.pem, people.pem, crl.pem, roster.json */
    HOSTD_SETTINGS,     /* Skein__Settings */
    HOSTD_REVOKE,       /* -> if a list is new: ended sessions, list, unmarked, serial numbers */
    HOSTD_RENEW,        /* the issuer's address */
    HOSTD_SIGN,         /* the members of struct issuer_order -> JSON */
    HOSTD_CERTIFICATES, /* -> struct hostd_certificates */
    HOSTD_ROLL,         /* Skein__RollAsk, findings, reason to wait -> answer, struct err */
    HOSTD_GATE_FILES,   /* -> JSON */
    HOSTD_DOCTOR,       /* the agent's inflow limit, its limit of open files -> findings */
    HOSTD_CHECKS,       /* -> Skein__HostChecks */
    HOSTD_HUNG_MOUNT,   /* index -> path, if there is one */
    HOSTD_CONSENT,      /* Skein__Vote; absent if high availability is disabled */
    HOSTD_CALLS,
    HOSTD_DONE,  /* a reply */
    HOSTD_FAILED /* a reply with a struct err */
};

struct hostd_message {
    uint32_t call;
    ProtobufCBinaryData parts[HOSTD_PARTS]; /* owned, and followed by a NUL; data NULL: absent */
};

struct hostd_certificates {
    char ending[32]; /* whose certificate expires soon; "": none */
    msec ends_at;
    bool superseded; /* one of them is not below the newest root CA */
};

void hostd_message_done(struct hostd_message *m);
/* Differs between builds that cannot exchange their structs. */
uint64_t hostd_layout(void);

/* These copy their argument. NULL leaves the part absent. */
void hostd_put(struct hostd_message *m, size_t part, const void *data, size_t len);
void hostd_put_text(struct hostd_message *m, size_t part, const char *text);
void hostd_put_message(struct hostd_message *m, size_t part, const void *message);
/* False unless the part has exactly this size. */
bool hostd_get(const struct hostd_message *m, size_t part, void *ret, size_t size);
const char *hostd_text(const struct hostd_message *m, size_t part); /* NULL if it is absent */
/* Validates and unpacks a message of a request. ret points to a pointer, which an absent part
 * leaves unchanged. */
int hostd_get_message(const struct hostd_message *m, size_t part,
                      const ProtobufCMessageDescriptor *type, void *ret, struct err *err);
/* The same for a reply, without validation. NULL if it is absent. */
void *hostd_reply_message(const struct hostd_message *m, size_t part,
                          const ProtobufCMessageDescriptor *type);

/* Both block, and return false if the connection has ended or the message is malformed.
 * file is a descriptor to pass, or -1. With ret_file NULL, no descriptor is accepted. */
bool hostd_send(int fd, const struct hostd_message *m, int file);
bool hostd_receive(int fd, struct hostd_message *ret, int *ret_file);

void hostd_put_job(struct hostd_message *m, const struct hv_job *job);
/* End *ret with hv_job_done(), also after a failure. */
int hostd_get_job(const struct hostd_message *m, struct hv_job *ret, struct err *err);
/* Terminates the texts and normalises the flags. False if an enum is out of range. */
bool hostd_clean_move(struct hv_move *move);
bool hostd_get_findings(const struct hostd_message *m, size_t part, struct hv_findings *ret);
void hostd_put_result(struct hostd_message *m, const struct hv_result *result);
void hostd_get_result(const struct hostd_message *m, struct hv_result *ret);

#endif
