#include "agent/core/ha/signed.h"

#include <zstd.h>

#include "proto/codec.h"

#define COMPRESSION_LEVEL 3
#define SIGNATURE_MAX (32u << 10) /* includes the host's certificate chain */

static ProtobufCBinaryData compress(const void *data, size_t len)
{
    size_t capacity = ZSTD_compressBound(len);
    uint8_t *packed = xmalloc(capacity);
    size_t size = ZSTD_compress(packed, capacity, data, len, COMPRESSION_LEVEL);
    REQUIRE(!ZSTD_isError(size));
    return (ProtobufCBinaryData){size, packed};
}

/* NULL if the data is malformed or larger than max. */
static uint8_t *decompress(const ProtobufCBinaryData *packed, size_t max, size_t *ret_len)
{
    unsigned long long len = ZSTD_getFrameContentSize(packed->data, packed->len);
    if (len > max)
        return NULL;
    _cleanup_(freep) uint8_t *data = xcalloc((size_t)len + 1, 1);
    if (ZSTD_decompress(data, (size_t)len, packed->data, packed->len) != (size_t)len)
        return NULL;
    *ret_len = (size_t)len;
    return TAKE_PTR(data);
}

static void digest_of(const ProtobufCMessageDescriptor *type, const ProtobufCBinaryData *payload,
                      uint8_t ret[HASH_SIZE])
{
    _cleanup_(freep) char *domain = xasprintf("skein.host-signed/1 %s", type->name);
    hash_domain(domain, payload->data, payload->len, ret);
}

int host_signed_make(const struct trust *trust, const char *host, const ProtobufCMessage *message,
                     msec wall, Skein__HostSigned **ret, struct err *err)
{
    size_t len;
    uint8_t digest[HASH_SIZE];
    _cleanup_(freep) char *document = NULL;
    _cleanup_(freep) uint8_t *bytes = codec_pack(message, &len);
    if (trust->sign_as_host == NULL)
        return err_set(err, ERR_UNSUPPORTED, "%s has no key to sign with", host);
    if (len > HOST_SIGNED_PAYLOAD_MAX)
        return err_set(err, ERR_LIMIT, "a message of %zu bytes is too large to sign", len);
    _cleanup_(host_signed_freep) Skein__HostSigned *m = xmalloc(sizeof *m);
    skein__host_signed__init(m);
    m->host = xstrdup(host);
    m->has_payload = m->has_signature = 1;
    m->payload = compress(bytes, len);
    digest_of(message->descriptor, &m->payload, digest);
    int rc = trust->sign_as_host(trust, host, digest, wall, &document, err);
    if (rc < 0)
        return rc;
    m->signature = compress(document, strlen(document));
    *ret = TAKE_PTR(m);
    return 0;
}

int host_signed_peek(const Skein__HostSigned *m, const ProtobufCMessageDescriptor *type,
                     ProtobufCMessage **ret, struct err *err)
{
    size_t len = 0;
    _cleanup_(freep) uint8_t *bytes =
        m != NULL ? decompress(&m->payload, HOST_SIGNED_PAYLOAD_MAX, &len) : NULL;
    if (bytes == NULL)
        return err_set(err, ERR_INVALID, "the signed %s is missing or malformed", type->short_name);
    return codec_unpack(type, type->short_name, bytes, len, ret, err);
}

int host_signed_open(const struct trust *trust, const Skein__HostSigned *m,
                     const ProtobufCMessageDescriptor *type, msec wall, ProtobufCMessage **ret,
                     struct err *err)
{
    size_t len = 0;
    uint8_t digest[HASH_SIZE];
    if (trust->verify_host == NULL)
        return err_set(err, ERR_UNSUPPORTED, "this agent cannot verify the signatures of hosts");
    _cleanup_(freep) uint8_t *document =
        m != NULL && m->host != NULL ? decompress(&m->signature, SIGNATURE_MAX, &len) : NULL;
    if (document == NULL)
        return err_set(err, ERR_INVALID, "the signature of the %s is missing or malformed",
                       type->short_name);
    digest_of(type, &m->payload, digest);
    if (trust->verify_host(trust, m->host, digest, (const char *)document, len, wall, err) < 0)
        return err_wrap(err, "the signature of %s is not accepted", m->host);
    return host_signed_peek(m, type, ret, err);
}

size_t host_signed_size(const Skein__HostSigned *m)
{
    return m != NULL ? m->payload.len + m->signature.len : 0;
}
