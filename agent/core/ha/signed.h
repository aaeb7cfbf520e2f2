/* signed.h - messages that a host signs with its own key. Pure: struct trust does the cryptography.
 * The signature covers the message type, so a message cannot be taken for one of another type.
 *
 * The VM definitions of one host are similar, and each signature contains the host's certificate.
 * A host therefore compresses its definitions against a dictionary, which voters store only once.
 * Each message still carries its dictionary, and the signature covers the dictionary. */
#ifndef SKEIN_AGENT_CORE_HA_SIGNED_H
#define SKEIN_AGENT_CORE_HA_SIGNED_H

#include "agent/core/base/trust.h"
#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define HOST_SIGNED_PAYLOAD_MAX (1u << 20) /* bytes before compression */

int host_signed_make(const struct trust *trust, const char *host, const ProtobufCMessage *message,
                     msec wall, Skein__HostSigned **ret, struct err *err);
/* Makes a dictionary for messages that resemble the sample. The caller frees ret->data. */
int host_signed_dictionary(const struct trust *trust, const char *host,
                           const ProtobufCMessage *sample, msec wall, ProtobufCBinaryData *ret,
                           struct err *err);
int host_signed_make_with(const struct trust *trust, const char *host,
                          const ProtobufCMessage *message, ProtobufCBinaryData dictionary,
                          msec wall, Skein__HostSigned **ret, struct err *err);
/* Verifies that m->host signed the message, and decodes it. m may be NULL, which is an error. */
int host_signed_open(const struct trust *trust, const Skein__HostSigned *m,
                     const ProtobufCMessageDescriptor *type, msec wall, ProtobufCMessage **ret,
                     struct err *err);
/* Decodes the message without verifying it, for display and planning. */
int host_signed_peek(const Skein__HostSigned *m, const ProtobufCMessageDescriptor *type,
                     ProtobufCMessage **ret, struct err *err);

/* Keeps decompressed dictionaries, which cost more than the messages that use them. Begins zeroed.
 */
struct host_signed_reader {
    struct open_dictionary *dictionaries;
    size_t n, cap;
};

/* Like host_signed_peek(), but faster for many messages of the same hosts. */
int host_signed_reader_peek(struct host_signed_reader *reader, const Skein__HostSigned *m,
                            const ProtobufCMessageDescriptor *type, ProtobufCMessage **ret,
                            struct err *err);
void host_signed_reader_done(struct host_signed_reader *reader);

/* Identifies the content, whatever its signature is. */
void host_signed_digest(const Skein__HostSigned *m, const char *domain, uint8_t ret[HASH_SIZE]);
size_t host_signed_size(const Skein__HostSigned *m); /* with its dictionary; 0 for NULL */

static inline void host_signed_free(Skein__HostSigned *m)
{
    skein__host_signed__free_unpacked(m, NULL);
}
DEFINE_CLEANUP(Skein__HostSigned, host_signed_free)

static inline void decoded_free(ProtobufCMessage *m)
{
    protobuf_c_message_free_unpacked(m, NULL);
}
DEFINE_CLEANUP(ProtobufCMessage, decoded_free)

#endif
