/* The module that holds libcurl. */
#include <arpa/inet.h>
#include <curl/curl.h>

#include "agent/io/integrations/curl_compat.h"
#include "agent/io/integrations/webhook.h"

/* To be freed. */
static char *server_of(const char *url)
{
    CURLU *parts = curl_url();
    char *host = NULL;
    if (curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK)
        curl_url_get(parts, CURLUPART_HOST, &host, 0);
    char *server = xstrdup(host != NULL ? host : "a malformed URL");
    curl_free(host);
    curl_url_cleanup(parts);
    return server;
}

static int outcome(CURL *easy, const char *url, CURLcode rc, struct err *err)
{
    _cleanup_(freep) char *server = server_of(url);
    long status = 0, tunnel_status = 0;
    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_getinfo(easy, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
    if (tunnel_status > 299)
        return err_set(err, ERR_DENIED, "the proxy refused the connection to %s with status %ld",
                       server, tunnel_status);
    if (rc == CURLE_OPERATION_TIMEDOUT)
        return err_set(err, ERR_TIMEOUT, "%s did not answer in time", server);
    if (rc == CURLE_WRITE_ERROR)
        return err_set(err, ERR_LIMIT, "%s: the response is larger than %u KiB", server,
                       WEBHOOK_ANSWER_MAX >> 10);
    if (rc != CURLE_OK && status < 400) /* a mail server's refusal is an error and a status */
        return err_set(err, ERR_UNAVAILABLE, "%s: %s", server, curl_easy_strerror(rc));
    if (status < 200 || status > 299)
        return err_set(err, ERR_DENIED, "%s returned status %ld", server, status);
    return 0;
}

int webhook_curl(const struct proxy *proxy, const char *url, const char *body, long timeout_ms,
                 struct buf *answer, struct err *err)
{
    CURL *easy = curl_easy_init();
    if (easy == NULL)
        return err_set(err, ERR_INTERNAL, "cannot initialise libcurl");
    struct buf_sink sink = {answer, WEBHOOK_ANSWER_MAX};
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    headers = curl_slist_append(headers, "Expect:");
    curl_easy_setopt(easy, CURLOPT_URL, url);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L); /* this is no main thread */
    allow_protocols(easy, "http,https", CURLPROTO_HTTP | CURLPROTO_HTTPS);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, timeout_ms);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, buf_sink_write);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, &sink);
    bool has_proxy = proxy != NULL && proxy->url[0] != '\0';
    if (has_proxy)
        curl_easy_setopt(easy, CURLOPT_PROXY, proxy->url);
    if (has_proxy || (proxy != NULL && proxy->except[0] != '\0'))
        curl_easy_setopt(easy, CURLOPT_NOPROXY, proxy->except);
    int rc = outcome(easy, url, curl_easy_perform(easy), err);
    curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
    return rc;
}

static size_t on_read(char *to, size_t size, size_t n, void *arg)
{
    const char **rest = arg;
    size_t len = strnlen(*rest, size * n);
    memcpy(to, *rest, len);
    *rest += len;
    return len;
}

static long tls_for(const struct mail *mail)
{
    _cleanup_(freep) char *server = server_of(mail->server);
    struct in_addr address;
    bool here = strcmp(server, "localhost") == 0 || strcmp(server, "[::1]") == 0 ||
                (inet_pton(AF_INET, server, &address) == 1 && ntohl(address.s_addr) >> 24 == 127);
    return here ? CURLUSESSL_NONE : mail->user[0] != '\0' ? CURLUSESSL_ALL : CURLUSESSL_TRY;
}

/* libcurl takes the name for its greeting from the URL's path. To be freed. */
static char *url_with_own_name(const struct mail *mail)
{
    const char *server = strstr(mail->server, "://") + 3, *path = server + strcspn(server, "/");
    if (path[0] != '\0' && path[1] != '\0')
        return xstrdup(mail->server);
    return xasprintf("%.*s/%s", (int)(path - mail->server), mail->server, mail->own_name);
}

int webhook_curl_mail(const struct mail *mail, long timeout_ms, struct err *err)
{
    CURL *easy = curl_easy_init();
    if (easy == NULL)
        return err_set(err, ERR_INTERNAL, "cannot initialise libcurl");
    struct curl_slist *to = curl_slist_append(NULL, mail->to);
    const char *rest = mail->text;
    _cleanup_(freep) char *url = url_with_own_name(mail);
    curl_easy_setopt(easy, CURLOPT_URL, url);
    if (mail->ca_file[0] != '\0')
        curl_easy_setopt(easy, CURLOPT_CAINFO, mail->ca_file);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    allow_protocols(easy, "smtp,smtps", CURLPROTO_SMTP | CURLPROTO_SMTPS);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, timeout_ms);
    curl_easy_setopt(easy, CURLOPT_USE_SSL, tls_for(mail));
    if (mail->user[0] != '\0') {
        curl_easy_setopt(easy, CURLOPT_USERNAME, mail->user);
        curl_easy_setopt(easy, CURLOPT_PASSWORD, mail->password);
    }
    curl_easy_setopt(easy, CURLOPT_MAIL_FROM, mail->from);
    curl_easy_setopt(easy, CURLOPT_MAIL_RCPT, to);
    curl_easy_setopt(easy, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(easy, CURLOPT_READFUNCTION, on_read);
    curl_easy_setopt(easy, CURLOPT_READDATA, &rest);
    int rc = outcome(easy, mail->server, curl_easy_perform(easy), err);
    curl_easy_cleanup(easy);
    curl_slist_free_all(to);
    return rc;
}
