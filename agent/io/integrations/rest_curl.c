/* rest.h by libcurl: a part of its module. Every request has a connection of its own: on one that
 * was used before, libcurl sends a request again when no answer comes. */
#include <curl/curl.h>
#include <strings.h>

#include "agent/io/integrations/curl_compat.h"
#include "agent/io/integrations/rest.h"

#define HEADERS_MAX (64u << 10)
#define CONNECT_MS 5000L

/* "HOST:PORT", to be freed. */
static char *server_of(const char *url)
{
    CURLU *parts = curl_url();
    char *host = NULL, *port = NULL;
    if (curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK) {
        curl_url_get(parts, CURLUPART_HOST, &host, 0);
        curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT);
    }
    char *server =
        host != NULL && port != NULL ? xasprintf("%s:%s", host, port) : xstrdup("a malformed URL");
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(parts);
    return server;
}

static struct curl_slist *add_default(struct curl_slist *list, const char *header)
{
    for (const struct curl_slist *h = list; h != NULL; h = h->next)
        if (strncasecmp(h->data, header, strcspn(header, ":") + 1) == 0)
            return list;
    return curl_slist_append(list, header);
}

static struct curl_slist *headers_of(const struct rest_request *request)
{
    struct curl_slist *list = curl_slist_append(NULL, "Expect:");
    for (const char *const *h = request->headers; h != NULL && *h != NULL; h++)
        list = curl_slist_append(list, *h);
    if (request->body != NULL)
        list = add_default(list, "Content-Type: application/json");
    return add_default(list, "Accept: application/json");
}

#if HAVE_CURL_PREREQ
/* Called when the connection stands, right before the request goes out. */
static int on_connected(void *arg, char *to _unused_, char *from _unused_, int to_port _unused_,
                        int from_port _unused_)
{
    *(bool *)arg = true;
    return CURL_PREREQFUNC_OK;
}
#endif

static int failed(const char *url, CURLcode rc, bool sent, struct err *err)
{
    _cleanup_(freep) char *server = server_of(url);
    bool tls = rc == CURLE_PEER_FAILED_VERIFICATION || rc == CURLE_SSL_CACERT_BADFILE ||
               rc == CURLE_SSL_CERTPROBLEM;
    const char *why = rc == CURLE_WRITE_ERROR          ? "the response is too large"
                      : rc == CURLE_OPERATION_TIMEDOUT ? "the request timed out"
                                                       : curl_easy_strerror(rc);
    return err_set(err,
                   sent  ? ERR_UNKNOWN
                   : tls ? ERR_TLS
                         : ERR_UNAVAILABLE,
                   "%s: %s", server, why);
}

int rest_curl(const struct rest_request *request, struct rest_answer *ret, struct err *err)
{
    bool sent = false;
    struct buf_sink head = {&ret->headers, HEADERS_MAX};
    struct buf_sink body = {&ret->body,
                            request->answer_max != 0 ? request->answer_max : REST_ANSWER_MAX};
    CURL *easy = curl_easy_init();
    if (easy == NULL)
        return err_set(err, ERR_UNAVAILABLE, "cannot initialise libcurl");
    struct curl_slist *headers = headers_of(request);
    curl_easy_setopt(easy, CURLOPT_URL, request->url);
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L); /* this is no main thread */
    allow_protocols(easy, "http,https", CURLPROTO_HTTP | CURLPROTO_HTTPS);
    curl_easy_setopt(easy, CURLOPT_PROXY, "");
    curl_easy_setopt(easy, CURLOPT_USERAGENT, "skein");
    curl_easy_setopt(easy, CURLOPT_ACCEPT_ENCODING, "gzip");
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS,
                     request->timeout_ms != 0 ? request->timeout_ms : (long)REST_TIMEOUT_MS);
    if (request->body != NULL)
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS, request->body);
    if (request->ca != NULL && request->ca[0] != '\0') {
        curl_easy_setopt(easy, CURLOPT_CAINFO, request->ca);
        curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    }
    bool reports_connection = false;
#if HAVE_CURL_PREREQ
    reports_connection = curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_connected) == CURLE_OK;
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, &sent);
#endif
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, buf_sink_write);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, &head);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, buf_sink_write);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, &body);
    CURLcode rc = curl_easy_perform(easy);
    if (!reports_connection) {
        long request_size = 0;
        curl_easy_getinfo(easy, CURLINFO_REQUEST_SIZE, &request_size);
        sent = request_size > 0;
    }
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &ret->status);
    curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
    return rc == CURLE_OK ? 0 : failed(request->url, rc, sent, err);
}
