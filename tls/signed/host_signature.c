/* host_signature.c - signs a document with a host's key, and verifies such a signature. */

#include "tls/pki/handles.h"
#include "tls/signed/checkpoint.h"

#define CERTIFICATE_MAX 16384

int host_signature_make(json_t *body, const char *schema, const struct identity *identity,
                        json_t **ret, struct err *err)
{
    _cleanup_(freep) char *signature = NULL;
    int rc = signature_make(identity, schema, body, &signature, err);
    if (rc == 0)
        *ret = json_pack("{s:O, s:s, s:s}", "body", body, "certificate",
                         identity_certificate(identity), "signature", signature);
    return rc;
}

int host_signature_check(const json_t *doc, const char *schema, enum identity_use use,
                         const struct anchor *machines, const struct cluster *cluster, msec at,
                         struct subject *ret, struct err *err)
{
    _cleanup_(chain_done) struct chain chain = {0};
    _cleanup_(freep) char *as_made = NULL;
    const char *pem = json_string_value(json_object_get(doc, "certificate"));
    const char *signature = json_string_value(json_object_get(doc, "signature"));
    const json_t *body = json_object_get(doc, "body");
    if (pem == NULL || signature == NULL || !json_is_object(body) || strlen(pem) > CERTIFICATE_MAX)
        return err_set(err, ERR_INVALID, "expected the fields body, certificate and signature");
    int rc;
    if ((rc = chain_read(pem, &chain, err)) < 0 || (rc = chain_pem(&chain, &as_made, err)) < 0)
        return rc;
    if (strcmp(pem, as_made) != 0)
        return err_set(err, ERR_INVALID, "the text of the signer's certificate was altered");
    if ((rc = anchor_verify(machines, chain.crts, chain.n, cluster->name, use, at, ret, err)) < 0)
        return rc;
    return signature_check(chain.crts[0], schema, body, signature, err);
}
