#include "tls/signed/voucher.h"

#include <string.h>

#include "proto/canon.h"
#include "tls/signed/checkpoint.h"

int voucher_sign(const uint8_t group[HASH_SIZE], const struct cluster *cluster, const char *host,
                 const struct identity *identity, msec now, char **ret, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    hash_hex(group, digest);
    _cleanup_json_ json_t *doc = NULL,
                          *body = json_pack("{s:s, s:s, s:s, s:s}", "cluster", cluster->uuid,
                                            "group", digest, "host", host, "at", TIME_TEXT(now));
    int rc = host_signature_make(body, VOUCHER_SCHEMA, identity, &doc, err);
    return rc < 0 ? rc : canon_dump(doc, ret, NULL, err);
}

int voucher_verify(const char *bytes, size_t len, const uint8_t group[HASH_SIZE], const char *host,
                   const struct anchor *machines, const struct cluster *cluster, msec now,
                   struct err *err)
{
    char digest[HASH_HEX_SIZE];
    const char *uuid, *of, *name, *at;
    struct subject subject;
    msec when;
    _cleanup_json_ json_t *doc = NULL;
    hash_hex(group, digest);
    int rc = canon_parse(bytes, len, "voucher", &doc, err);
    if (rc < 0)
        return rc;
    if (json_unpack(json_object_get(doc, "body"), "{s:s, s:s, s:s, s:s !}", "cluster", &uuid,
                    "group", &of, "host", &name, "at", &at) < 0)
        return err_set(err, ERR_INVALID,
                       "voucher: body: expected only the fields cluster, group, host and at");
    if (strcmp(uuid, cluster->uuid) != 0 || strcmp(of, digest) != 0 || strcmp(name, host) != 0)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "voucher: issued for another voter group, host or cluster");
    /* A clock that is ahead must not keep the voters from agreeing on who they are. */
    if ((rc = time_parse(at, &when, err)) < 0 ||
        (rc = host_signature_check(doc, VOUCHER_SCHEMA, USE_AGENT, machines, cluster,
                                   MIN(when, now), &subject, err)) < 0)
        return err_wrap(err, "voucher of %s", host);
    if (strcmp(subject.name, host) != 0)
        return err_set(err, ERR_UNAUTHENTICATED, "voucher: signed by %s, but names %s as its host",
                       subject.name, host);
    return 0;
}
