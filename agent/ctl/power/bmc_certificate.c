#include "agent/ctl/power/bmc_certificate.h"

#include <curl/curl.h>

#include "proto/base/base64.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"

#define CONNECT_TIMEOUT_S 15L
#define PEM_FIELD "Cert:-----BEGIN CERTIFICATE-----"

static char *extract_leaf(const struct curl_certinfo *chain)
{
    if (chain == NULL || chain->num_of_certs < 1)
        return NULL;
    const struct curl_slist *field = chain->certinfo[0];
    while (field != NULL && !starts_with(field->data, PEM_FIELD))
        field = field->next;
    if (field == NULL)
        return NULL;
    struct buf text = {0};
    for (const char *c = field->data + strlen(PEM_FIELD); *c != '\0' && *c != '-'; c++)
        if (*c != '\n' && *c != '\r')
            buf_add(&text, c, 1);
    return buf_take(&text);
}

/* Verifies the certificate if ret_certificate is NULL, and otherwise returns it unverified. */
static CURLcode shake_hands(const char *url, char **ret_certificate)
{
    struct curl_certinfo *chain = NULL;
    CURL *curl = curl_easy_init();
    if (curl == NULL)
        return CURLE_FAILED_INIT;
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_TIMEOUT_S);
    if (ret_certificate != NULL) {
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
        curl_easy_setopt(curl, CURLOPT_CERTINFO, 1L);
    }
    CURLcode code = curl_easy_perform(curl);
    if (code == CURLE_OK && ret_certificate != NULL &&
        curl_easy_getinfo(curl, CURLINFO_CERTINFO, &chain) == CURLE_OK)
        *ret_certificate = extract_leaf(chain);
    curl_easy_cleanup(curl);
    return code;
}

int bmc_certificate_fetch(const char *endpoint, char **ret, struct err *err)
{
    _cleanup_(freep) char *url = xasprintf("https://%s/", endpoint), *certificate = NULL;
    CURLcode code = shake_hands(url, &certificate);
    if (code != CURLE_OK)
        return err_set(err, ERR_UNAVAILABLE, "cannot connect to %s: %s", url,
                       curl_easy_strerror(code));
    if (certificate == NULL)
        return err_set(err, ERR_IO, "cannot read the certificate of %s", url);
    *ret = shake_hands(url, NULL) == CURLE_OK ? NULL : TAKE_PTR(certificate);
    return 0;
}

char *bmc_certificate_fingerprint(const char *certificate)
{
    _cleanup_(buf_done) struct buf der = {0};
    struct buf text = {0};
    uint8_t hash[HASH_SIZE];
    if (!base64_decode(certificate, &der) || der.len == 0)
        return xstrdup("invalid");
    hash_sha256(der.data, der.len, hash);
    for (size_t i = 0; i < HASH_SIZE; i++)
        buf_addf(&text, "%s%02X", i > 0 ? ":" : "", hash[i]);
    return buf_take(&text);
}
