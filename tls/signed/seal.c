#include "tls/signed/seal.h"

#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/signed/checkpoint.h"

#define SEAL_SCHEMA "skein.seal/1"
#define ADDRESS_SCHEMA "skein.migration-address/1"
#define ADDRESS_LIFETIME_MS 3600000 /* a former address may belong to another machine by now */

static json_t *body_new(const Skein__VmDefinition *d, const char *at)
{
    uint8_t hash[HASH_SIZE];
    char digest[HASH_HEX_SIZE];
    const uint8_t has_password = d->console_password != 0;
    struct hash_run *run = hash_begin(SEAL_SCHEMA);
    hash_more(run, &has_password, sizeof has_password);
    hash_more(run, d->xml.data, d->xml.len);
    hash_done(run, hash);
    hash_hex(hash, digest);
    return json_pack("{s:s, s:s}", "definition", digest, "at", at);
}

int seal_sign_definition(Skein__VmDefinition *definition, const struct identity *identity, msec now,
                         struct err *err)
{
    char *text;
    _cleanup_json_ json_t *doc = NULL, *body = body_new(definition, TIME_TEXT(now));
    if (host_signature_make(body, SEAL_SCHEMA, identity, &doc, err) < 0 ||
        canon_dump(doc, &text, NULL, err) < 0)
        return -(int)err->code;
    definition->has_seal = 1;
    definition->seal = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    return 0;
}

int seal_verify_definition(const Skein__VmDefinition *definition, const struct anchor *machines,
                           const struct cluster *cluster, msec now, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    struct subject subject;
    msec when;
    if (definition->seal.len == 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the definition has no seal");
    if (canon_parse((const char *)definition->seal.data, definition->seal.len, "seal", &doc, err) <
        0)
        return -(int)err->code;
    const json_t *body = json_object_get(doc, "body");
    const char *at = json_string_value(json_object_get(body, "at"));
    _cleanup_json_ json_t *expected = at != NULL ? body_new(definition, at) : NULL;
    if (!json_equal(body, expected) || time_parse(at, &when, err) < 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the seal belongs to another definition");
    return host_signature_check(doc, SEAL_SCHEMA, USE_LIBVIRT, machines, cluster, MIN(when, now),
                                &subject, err);
}

int seal_sign_address(const char *address, const struct identity *identity, msec now, char **ret,
                      struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_json_ json_t *body = json_pack("{s:s, s:s}", "address", address, "at", TIME_TEXT(now));
    if (body == NULL)
        return err_set(err, ERR_INVALID, "the migration address is not valid UTF-8");
    if (host_signature_make(body, ADDRESS_SCHEMA, identity, &doc, err) < 0)
        return -(int)err->code;
    return canon_dump(doc, ret, NULL, err);
}

int seal_open_address(const char *seal, const char *host, const struct anchor *machines,
                      const struct cluster *cluster, msec now, char **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    struct subject subject;
    msec when;
    if (canon_parse(seal, strlen(seal), "seal", &doc, err) < 0)
        return -(int)err->code;
    const json_t *body = json_object_get(doc, "body");
    const char *address = text_at(body, "address"), *at = text_at(body, "at");
    if (address == NULL || at == NULL || time_parse(at, &when, err) < 0)
        return err_set(err, ERR_INVALID, "the seal is malformed");
    if (host_signature_check(doc, ADDRESS_SCHEMA, USE_LIBVIRT, machines, cluster, now, &subject,
                             err) < 0)
        return -(int)err->code;
    if (strcmp(subject.name, host) != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "the seal was signed by %s", subject.name);
    if (llabs(now - when) > ADDRESS_LIFETIME_MS)
        return err_set(err, ERR_EXPIRED, "the seal has expired");
    *ret = xstrdup(address);
    return 0;
}
