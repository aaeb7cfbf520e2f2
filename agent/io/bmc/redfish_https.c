#include "agent/io/bmc/redfish_https.h"

#include <curl/curl.h>

#include "proto/base/clock.h"
#include "tls/pki/key_pin.h"

#define CONNECT_MS 20000L
#define REQUEST_MS 45000 /* busy BMCs take 30 s, but a wake-up must fail within a minute */
#define RESPONSE_MAX (4 << 20)
#define REDIRECTS_MAX 4

struct session {
    CURL *curl;
    struct curl_slist *headers;
    const struct bmc_record *bmc;
    msec deadline; /* monotonic */
};

static size_t collect(char *bytes, size_t size, size_t n, void *response)
{
    if (((struct buf *)response)->len > RESPONSE_MAX)
        return 0;
    buf_add(response, bytes, size * n);
    return size * n;
}

static int perform(const struct session *s, const char *url, struct buf *response, struct err *err)
{
    msec timeout = MAX(MIN(s->deadline - clock_mono(), (msec)REQUEST_MS), (msec)1);
    buf_done(response);
    curl_easy_setopt(s->curl, CURLOPT_URL, url);
    curl_easy_setopt(s->curl, CURLOPT_WRITEDATA, response);
    curl_easy_setopt(s->curl, CURLOPT_TIMEOUT_MS, (long)timeout);
    CURLcode code = curl_easy_perform(s->curl);
    if (code == CURLE_SSL_PINNEDPUBKEYNOTMATCH)
        return err_set(err, ERR_TLS, BMC_CERTIFICATE_CHANGED);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        return err_set(err, ERR_TLS, BMC_CERTIFICATE_UNTRUSTED);
    if (code != CURLE_OK)
        return err_set(err, ERR_UNAVAILABLE, "no response from %s: %s", url,
                       curl_easy_strerror(code));
    return 0;
}

/* Returns the scheme, the host and the port. */
static char *get_origin(const char *text)
{
    static const CURLUPart parts[] = {CURLUPART_SCHEME, CURLUPART_HOST, CURLUPART_PORT};
    struct buf origin = {0};
    CURLU *url = curl_url();
    curl_url_set(url, CURLUPART_URL, text, 0);
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        char *part = NULL;
        curl_url_get(url, parts[i], &part, CURLU_DEFAULT_PORT);
        buf_addf(&origin, "%s ", or_empty(part));
        curl_free(part);
    }
    curl_url_cleanup(url);
    return buf_take(&origin);
}

static int perform_with_redirects(const struct session *s, const char *path, struct buf *response,
                                  struct err *err)
{
    _cleanup_(freep) char *url = xasprintf("https://%s%s", s->bmc->endpoint, path);
    _cleanup_(freep) char *origin = get_origin(url);
    for (int i = 0; i <= REDIRECTS_MAX; i++) {
        char *location = NULL;
        if (perform(s, url, response, err) < 0)
            return -(int)err->code;
        curl_easy_getinfo(s->curl, CURLINFO_REDIRECT_URL, &location);
        if (location == NULL)
            return 0;
        _cleanup_(freep) char *next_origin = get_origin(location);
        if (strcasecmp(origin, next_origin) != 0)
            return err_set(err, ERR_IO,
                           "%s redirects to another server, which Skein does not follow", path);
        replace_copy(&url, location);
    }
    return err_set(err, ERR_IO, "%s redirects too often", path);
}

static int fail_with_status(const struct session *s, const char *path, long status,
                            const json_t *response, struct err *err)
{
    const json_t *details = json_object_get(json_at(response, "error"), "@Message.ExtendedInfo");
    const char *message = text_or(json_array_get(details, 0), "Message",
                                  text_or(response, "error.message", "no message"));
    /* Every user of the cluster can read this text. */
    if (is_nonempty(s->bmc->password) && strstr(message, s->bmc->password) != NULL)
        message = "the message is hidden, because it contains the password";
    if (status == 401)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the login was refused (HTTP 401); check the user name and the password");
    if (status == 429 || status == 503)
        return err_set(err, ERR_UNAVAILABLE, "the BMC is busy (HTTP %ld): %.120s", status, message);
    return err_set(err, status == 404 ? ERR_NOT_FOUND : ERR_IO, "HTTP %ld (%.120s) for %s", status,
                   message, path);
}

static int request(void *context, const char *path, const json_t *body, json_t **ret,
                   struct err *err)
{
    const struct session *s = context;
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_(freep) char *data = json_dumps(body, JSON_COMPACT);
    long status = 0;
    REQUIRE(path[0] == '/');
    if (data != NULL)
        curl_easy_setopt(s->curl, CURLOPT_COPYPOSTFIELDS, data);
    else
        curl_easy_setopt(s->curl, CURLOPT_HTTPGET, 1L);
    /* Only a POST gets the first header, Content-Type. */
    curl_easy_setopt(s->curl, CURLOPT_HTTPHEADER, data != NULL ? s->headers : s->headers->next);
    if (perform_with_redirects(s, path, &text, err) < 0)
        return -(int)err->code;
    curl_easy_getinfo(s->curl, CURLINFO_RESPONSE_CODE, &status);
    _cleanup_json_ json_t *response =
        json_loadb(or_empty(text.data), text.len, JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, NULL);
    if (status / 100 != 2)
        return fail_with_status(s, path, status, response, err);
    if (body == NULL && !json_is_object(response))
        return err_set(err, ERR_IO, "the response for %s is not a JSON object", path);
    *ret = TAKE_PTR(response);
    return 0;
}

int redfish_https_open(const struct bmc_record *bmc, msec timeout, struct redfish *ret,
                       struct err *err)
{
    struct session *s = xcalloc(1, sizeof *s);
    *s = (struct session){.curl = curl_easy_init(), .bmc = bmc, .deadline = clock_mono() + timeout};
    *ret = (struct redfish){.request = request, .context = s};
    s->headers = curl_slist_append(NULL, "Content-Type: application/json");
    s->headers = curl_slist_append(s->headers, "Accept: application/json");
    s->headers = curl_slist_append(s->headers, "OData-Version: 4.0");
    if (s->curl == NULL || s->headers == NULL)
        return err_set(err, ERR_INTERNAL, "cannot initialise libcurl");
    if (bmc->certificate != NULL) {
        _cleanup_(freep) char *pin = key_pin_from_certificate(bmc->certificate);
        if (pin == NULL || curl_easy_setopt(s->curl, CURLOPT_PINNEDPUBLICKEY, pin) != CURLE_OK)
            return err_set(err, ERR_TLS, "cannot use the stored certificate of the BMC");
    }
    if (bmc->certificate != NULL || bmc->insecure) {
        curl_easy_setopt(s->curl, CURLOPT_SSL_VERIFYPEER, 0L);
        curl_easy_setopt(s->curl, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    curl_easy_setopt(s->curl, CURLOPT_USERNAME, bmc->user);
    curl_easy_setopt(s->curl, CURLOPT_PASSWORD, bmc->password);
    curl_easy_setopt(s->curl, CURLOPT_PROXY, "");
    curl_easy_setopt(s->curl, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
    curl_easy_setopt(s->curl, CURLOPT_WRITEFUNCTION, collect);
    return 0;
}

void redfish_https_close(struct redfish *r)
{
    struct session *s = r->context;
    if (s == NULL)
        return;
    curl_easy_cleanup(s->curl);
    curl_slist_free_all(s->headers);
    free(s);
    redfish_done(r);
}
