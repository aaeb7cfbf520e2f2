#include "agent/core/ha/signed.h"

#include <stdatomic.h>
#include <zstd.h>

#include "proto/codec.h"

#define COMPRESSION_LEVEL 3
#define SIGNATURE_MAX (32u << 10) /* includes the host's certificate chain */
#define SAMPLE_MAX (16u << 10)    /* the part of a sample message that a dictionary contains */
#define OPEN_DICTIONARIES_MAX 256

struct open_dictionary {
    struct buf packed, text;
};

static const struct buf no_dictionary;
/* Creating a context takes longer than decompressing a definition, so the last one is reused. */
static ZSTD_DCtx *_Atomic spare_context;

static ProtobufCBinaryData compress(const void *data, size_t len, const struct buf *dictionary)
{
    size_t capacity = ZSTD_compressBound(len);
    _cleanup_(freep) uint8_t *packed = xmalloc(capacity);
    ZSTD_CCtx *context = ZSTD_createCCtx();
    REQUIRE(context != NULL);
    size_t size = ZSTD_compress_usingDict(context, packed, capacity, data, len, dictionary->data,
                                          dictionary->len, COMPRESSION_LEVEL);
    ZSTD_freeCCtx(context);
    REQUIRE(!ZSTD_isError(size));
    return (ProtobufCBinaryData){size, xmemdup(packed, size)};
}

/* NULL if the data is malformed or larger than max. */
static uint8_t *decompress(const ProtobufCBinaryData *packed, const struct buf *dictionary,
                           size_t max, size_t *ret_len)
{
    unsigned long long len = ZSTD_getFrameContentSize(packed->data, packed->len);
    if (len > max)
        return NULL;
    _cleanup_(freep) uint8_t *data = xcalloc((size_t)len + 1, 1);
    ZSTD_DCtx *context = atomic_exchange(&spare_context, NULL);
    if (context == NULL)
        context = ZSTD_createDCtx();
    REQUIRE(context != NULL);
    size_t size = ZSTD_decompress_usingDict(context, data, (size_t)len, packed->data, packed->len,
                                            dictionary->data, dictionary->len);
    ZSTD_freeDCtx(atomic_exchange(&spare_context, context));
    if (size != (size_t)len)
        return NULL;
    *ret_len = size;
    return TAKE_PTR(data);
}

/* False if the dictionary is malformed. A message without a dictionary leaves *ret empty. */
static bool read_dictionary(const Skein__HostSigned *m, struct buf *ret)
{
    size_t len = 0;
    if (m->dictionary.len == 0)
        return true;
    _cleanup_(freep) uint8_t *text =
        decompress(&m->dictionary, &no_dictionary, SAMPLE_MAX + SIGNATURE_MAX, &len);
    if (text != NULL)
        buf_add(ret, text, len);
    return text != NULL;
}

/* A signature repeats the digest that it covers, so the digest is added to its dictionary. */
static void add_digest(struct buf *dictionary, const uint8_t digest[HASH_SIZE])
{
    char hex[HASH_HEX_SIZE];
    hash_hex(digest, hex);
    if (dictionary->len > 0)
        buf_adds(dictionary, hex);
}

void host_signed_digest(const Skein__HostSigned *m, const char *domain, uint8_t ret[HASH_SIZE])
{
    uint8_t parts[2 * HASH_SIZE];
    if (m->dictionary.len == 0) {
        hash_domain(domain, m->payload.data, m->payload.len, ret);
        return;
    }
    _cleanup_(freep) char *both = xasprintf("%s with dictionary", domain);
    hash_domain(domain, m->dictionary.data, m->dictionary.len, parts);
    hash_domain(domain, m->payload.data, m->payload.len, parts + HASH_SIZE);
    hash_domain(both, parts, sizeof parts, ret);
}

static void digest_of(const ProtobufCMessageDescriptor *type, const Skein__HostSigned *m,
                      uint8_t ret[HASH_SIZE])
{
    _cleanup_(freep) char *domain = xasprintf("skein.host-signed/1 %s", type->name);
    host_signed_digest(m, domain, ret);
}

static int sign(const struct trust *trust, const char *host, const uint8_t digest[HASH_SIZE],
                msec wall, char **ret, struct err *err)
{
    if (trust->sign_as_host == NULL)
        return err_set(err, ERR_UNSUPPORTED, "%s has no key to sign with", host);
    return trust->sign_as_host(trust, host, digest, wall, ret, err);
}

int host_signed_dictionary(const struct trust *trust, const char *host,
                           const ProtobufCMessage *sample, msec wall, ProtobufCBinaryData *ret,
                           struct err *err)
{
    size_t len;
    uint8_t digest[HASH_SIZE];
    _cleanup_(freep) char *document = NULL;
    _cleanup_(freep) uint8_t *bytes = codec_pack(sample, &len);
    _cleanup_(buf_done) struct buf text = {0};
    hash_domain("skein.host-signed-sample/1", "", 0, digest);
    int rc = sign(trust, host, digest, wall, &document, err);
    if (rc < 0)
        return rc;
    buf_add(&text, bytes, MIN(len, (size_t)SAMPLE_MAX));
    buf_add(&text, document, MIN(strlen(document), (size_t)SIGNATURE_MAX));
    *ret = compress(text.data, text.len, &no_dictionary);
    return 0;
}

int host_signed_make_with(const struct trust *trust, const char *host,
                          const ProtobufCMessage *message, ProtobufCBinaryData dictionary,
                          msec wall, Skein__HostSigned **ret, struct err *err)
{
    size_t len;
    uint8_t digest[HASH_SIZE];
    _cleanup_(freep) char *document = NULL;
    _cleanup_(freep) uint8_t *bytes = codec_pack(message, &len);
    _cleanup_(buf_done) struct buf text = {0};
    if (len > HOST_SIGNED_PAYLOAD_MAX)
        return err_set(err, ERR_LIMIT, "a message of %zu bytes is too large to sign", len);
    _cleanup_(host_signed_freep) Skein__HostSigned *m =
        codec_new_message(&skein__host_signed__descriptor);
    m->host = xstrdup(host);
    m->has_payload = m->has_signature = 1;
    m->has_dictionary = dictionary.len > 0;
    if (m->has_dictionary)
        m->dictionary =
            (ProtobufCBinaryData){dictionary.len, xmemdup(dictionary.data, dictionary.len)};
    if (!read_dictionary(m, &text))
        return err_set(err, ERR_INVALID, "the compression dictionary is malformed");
    m->payload = compress(bytes, len, &text);
    digest_of(message->descriptor, m, digest);
    int rc = sign(trust, host, digest, wall, &document, err);
    if (rc < 0)
        return rc;
    add_digest(&text, digest);
    m->signature = compress(document, strlen(document), &text);
    *ret = TAKE_PTR(m);
    return 0;
}

int host_signed_make(const struct trust *trust, const char *host, const ProtobufCMessage *message,
                     msec wall, Skein__HostSigned **ret, struct err *err)
{
    return host_signed_make_with(trust, host, message, (ProtobufCBinaryData){0}, wall, ret, err);
}

void host_signed_reader_done(struct host_signed_reader *reader)
{
    for (size_t i = 0; i < reader->n; i++) {
        buf_done(&reader->dictionaries[i].packed);
        buf_done(&reader->dictionaries[i].text);
    }
    free(reader->dictionaries);
    *reader = (struct host_signed_reader){0};
}

/* Returns NULL if the dictionary is malformed. */
static const struct buf *open_dictionary(struct host_signed_reader *reader,
                                         const Skein__HostSigned *m)
{
    if (m->dictionary.len == 0)
        return &no_dictionary;
    for (size_t i = 0; i < reader->n; i++) {
        const struct buf *packed = &reader->dictionaries[i].packed;
        if (packed->len == m->dictionary.len &&
            memcmp(packed->data, m->dictionary.data, packed->len) == 0)
            return &reader->dictionaries[i].text;
    }
    struct open_dictionary opened = {0};
    if (!read_dictionary(m, &opened.text))
        return NULL;
    buf_add(&opened.packed, m->dictionary.data, m->dictionary.len);
    if (reader->n == OPEN_DICTIONARIES_MAX)
        host_signed_reader_done(reader);
    return &ARRAY_APPEND(reader->dictionaries, reader->n, reader->cap, opened)->text;
}

int host_signed_reader_peek(struct host_signed_reader *reader, const Skein__HostSigned *m,
                            const ProtobufCMessageDescriptor *type, ProtobufCMessage **ret,
                            struct err *err)
{
    size_t len = 0;
    const struct buf *dictionary = m != NULL ? open_dictionary(reader, m) : NULL;
    _cleanup_(freep) uint8_t *bytes = NULL;
    if (dictionary != NULL)
        bytes = decompress(&m->payload, dictionary, HOST_SIGNED_PAYLOAD_MAX, &len);
    if (bytes == NULL)
        return err_set(err, ERR_INVALID, "the signed %s is missing or malformed", type->short_name);
    return codec_unpack(type, type->short_name, bytes, len, ret, err);
}

int host_signed_peek(const Skein__HostSigned *m, const ProtobufCMessageDescriptor *type,
                     ProtobufCMessage **ret, struct err *err)
{
    _cleanup_(host_signed_reader_done) struct host_signed_reader reader = {0};
    return host_signed_reader_peek(&reader, m, type, ret, err);
}

int host_signed_open(const struct trust *trust, const Skein__HostSigned *m,
                     const ProtobufCMessageDescriptor *type, msec wall, ProtobufCMessage **ret,
                     struct err *err)
{
    size_t len = 0;
    uint8_t digest[HASH_SIZE];
    _cleanup_(buf_done) struct buf dictionary = {0};
    _cleanup_(freep) uint8_t *document = NULL;
    if (trust->verify_host == NULL)
        return err_set(err, ERR_UNSUPPORTED, "this agent cannot verify the signatures of hosts");
    if (m != NULL && m->host != NULL && read_dictionary(m, &dictionary)) {
        digest_of(type, m, digest);
        add_digest(&dictionary, digest);
        document = decompress(&m->signature, &dictionary, SIGNATURE_MAX, &len);
    }
    if (document == NULL)
        return err_set(err, ERR_INVALID, "the signature of the %s is missing or malformed",
                       type->short_name);
    if (trust->verify_host(trust, m->host, digest, (const char *)document, len, wall, err) < 0)
        return err_wrap(err, "the signature of %s is not accepted", m->host);
    return host_signed_peek(m, type, ret, err);
}

size_t host_signed_size(const Skein__HostSigned *m)
{
    return m != NULL ? m->payload.len + m->signature.len + m->dictionary.len : 0;
}
