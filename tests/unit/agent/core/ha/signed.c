/* Messages that a host signs, with and without a compression dictionary. */
#include "tests/lib/test.h"

#include "agent/core/base/arena_message.h"
#include "agent/core/ha/restart.h"
#include "agent/core/ha/signed.h"

#define CERTIFICATE_LINES 20

/* Like a real signature, the document has the digest, a value that depends on the digest, and a
 * certificate that compresses badly. */
static char *document_for(const uint8_t digest[HASH_SIZE])
{
    struct buf text = {0};
    char hex[HASH_HEX_SIZE];
    uint8_t line[HASH_SIZE];
    hash_hex(digest, hex);
    buf_adds(&text, hex);
    hash_sha256(digest, HASH_SIZE, line);
    hash_hex(line, hex);
    buf_adds(&text, hex);
    for (int i = 0; i < CERTIFICATE_LINES; i++) {
        hash_sha256(&i, sizeof i, line);
        hash_hex(line, hex);
        buf_adds(&text, hex);
    }
    return buf_take(&text);
}

static int sign_as_host(const struct trust *trust _unused_, const char *host _unused_,
                        const uint8_t digest[HASH_SIZE], msec wall _unused_, char **ret,
                        struct err *err _unused_)
{
    *ret = document_for(digest);
    return 0;
}

static int verify_host(const struct trust *trust _unused_, const char *host _unused_,
                       const uint8_t digest[HASH_SIZE], const char *document, size_t len,
                       msec wall _unused_, struct err *err)
{
    _cleanup_(freep) char *expected = document_for(digest);
    if (len != strlen(expected) || memcmp(document, expected, len) != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the signature is not valid");
    return 0;
}

static const struct trust trust = {.sign_as_host = sign_as_host, .verify_host = verify_host};

#define XML(name, disk)                                                                            \
    "<domain><name>" name "</name><devices><disk><source file='/var/lib/libvirt/images/" disk      \
    "'/></disk><interface type='bridge'/></devices></domain>"

static Skein__VmDefinition definition_of(const char *xml)
{
    Skein__VmDefinition d = SKEIN__VM_DEFINITION__INIT;
    d.has_xml = 1;
    d.xml = (ProtobufCBinaryData){strlen(xml), (uint8_t *)xml};
    return d;
}

/* sample may be NULL, which means no dictionary. */
static Skein__HostSigned *sign(const char *xml, const char *sample)
{
    struct err err;
    ProtobufCBinaryData dictionary = {0};
    Skein__HostSigned *m = NULL;
    Skein__VmDefinition d = definition_of(sample != NULL ? sample : "");
    if (sample != NULL)
        assert_ok(host_signed_dictionary(&trust, "hv1", &d.base, 1, &dictionary, &err), &err);
    d = definition_of(xml);
    assert_ok(host_signed_make_with(&trust, "hv1", &d.base, dictionary, 1, &m, &err), &err);
    free(dictionary.data);
    return m;
}

static int open_as(const Skein__HostSigned *m, const char *xml, struct err *err)
{
    _cleanup_(decoded_freep) ProtobufCMessage *opened = NULL;
    int rc = host_signed_open(&trust, m, &skein__vm_definition__descriptor, 1, &opened, err);
    if (rc == 0) {
        const Skein__VmDefinition *d = (const Skein__VmDefinition *)opened;
        assert_int_equal(d->xml.len, strlen(xml));
        assert_memory_equal(d->xml.data, xml, d->xml.len);
    }
    return rc;
}

static void a_dictionary_takes_the_repeated_parts(void **arg _unused_)
{
    struct err err;
    _cleanup_(host_signed_freep) Skein__HostSigned *alone = sign(XML("db2", "a"), NULL);
    _cleanup_(host_signed_freep) Skein__HostSigned *m = sign(XML("db2", "a"), XML("db1", "a"));
    assert_ok(open_as(alone, XML("db2", "a"), &err), &err);
    assert_ok(open_as(m, XML("db2", "a"), &err), &err);
    assert_true(4 * (m->payload.len + m->signature.len) < host_signed_size(alone));
}

/* With the other dictionary, the same payload would name another disk. */
static void the_signature_covers_the_dictionary(void **arg _unused_)
{
    struct err err;
    char digest[HASH_HEX_SIZE], changed_digest[HASH_HEX_SIZE];
    _cleanup_(host_signed_freep) Skein__HostSigned *m = sign(XML("db2", "a"), XML("db1", "a"));
    _cleanup_(host_signed_freep) Skein__HostSigned *other = sign(XML("db2", "b"), XML("db1", "b"));
    Skein__HostSigned changed = *m;
    changed.dictionary = other->dictionary;
    ha_definition_digest(m, digest);
    ha_definition_digest(&changed, changed_digest);
    assert_string_not_equal(digest, changed_digest);
    assert_err(open_as(&changed, "", &err), &err, ERR_UNAUTHENTICATED, "not accepted");
    changed.dictionary.len /= 2;
    assert_err(open_as(&changed, "", &err), &err, ERR_INVALID, "malformed");
    changed.dictionary.len = 0;
    assert_true(open_as(&changed, "", &err) < 0);
}

static void a_reader_opens_each_dictionary_once(void **state _unused_)
{
    const char *const xml[] = {XML("db1", "a"), XML("web2", "b")};
    _cleanup_(host_signed_freep) Skein__HostSigned *first = sign(xml[0], xml[0]);
    _cleanup_(host_signed_freep) Skein__HostSigned *second = sign(xml[1], xml[1]);
    _cleanup_(host_signed_reader_done) struct host_signed_reader reader = {0};
    _cleanup_(arena_done) struct arena arena = {0};
    for (size_t i = 0; i < 4; i++) {
        ProtobufCMessage *opened = NULL;
        struct err err;
        assert_ok(host_signed_reader_peek(&reader, i % 2 == 0 ? first : second,
                                          &skein__vm_definition__descriptor, &opened, &err),
                  &err);
        const Skein__VmDefinition *copy = arena_copy_message(&arena, opened);
        decoded_free(opened);
        assert_int_equal(copy->xml.len, strlen(xml[i % 2]));
        assert_memory_equal(copy->xml.data, xml[i % 2], copy->xml.len);
    }
    assert_int_equal(reader.n, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_reader_opens_each_dictionary_once),
        cmocka_unit_test(a_dictionary_takes_the_repeated_parts),
        cmocka_unit_test(the_signature_covers_the_dictionary),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
