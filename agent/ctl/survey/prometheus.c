#include "agent/ctl/survey/prometheus.h"

#include <curl/curl.h>
#include <unistd.h>

#include "proto/base/file_read.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define PART_SECONDS 86400
#define PART_POINTS_MAX 1440 /* Prometheus allows 11,000 */
#define ANSWER_MAX ((size_t)64 << 20)
#define SECRET_MAX 65536
#define CONNECT_SECONDS 15L
#define ANSWER_SECONDS 150L /* Prometheus itself gives up after two minutes */
#define RETRIES 4
#define PAUSE_MAX_SECONDS 120
#define NAME_CHARACTERS LETTERS DIGITS "_:"

struct prometheus {
    CURL *curl;
    struct curl_slist *headers;
    char *url;
    struct buf answer;
    json_t *warnings;
    char detail[CURL_ERROR_SIZE];
};

void prometheus_free(struct prometheus *p)
{
    if (p == NULL)
        return;
    curl_easy_cleanup(p->curl);
    curl_slist_free_all(p->headers);
    free(p->url);
    buf_done(&p->answer);
    json_decref(p->warnings);
    free(p);
}

const char *prometheus_get_url(const struct prometheus *p)
{
    return p->url;
}

const json_t *prometheus_get_warnings(const struct prometheus *p)
{
    return p->warnings;
}

/* ---- access ---- */

char *prometheus_hide_password(const char *argument)
{
    if (argument == NULL)
        return NULL;
    char *copy = xstrdup(argument);
    const char *scheme_end = strstr(argument, "://");
    const char *user = scheme_end != NULL ? scheme_end + strlen("://") : argument;
    const char *at = memrchr(user, '@', strcspn(user, "/?#"));
    const char *colon = at != NULL ? memchr(user, ':', (size_t)(at - user)) : NULL;
    if (colon == NULL)
        return copy;
    memset((char *)(uintptr_t)(colon + 1), 'x', (size_t)(at - colon - 1));
    fputs("warning: a password in the URL of --prometheus is visible in the shell's history, and "
          "briefly in the process list; use --prometheus-user and --prometheus-password-file\n",
          stderr);
    return copy;
}

static void move_credential(struct prometheus *p, CURLU *url, CURLUPart part, CURLoption option)
{
    char *value = NULL;
    if (curl_url_get(url, part, &value, CURLU_URLDECODE) == CURLUE_OK)
        curl_easy_setopt(p->curl, option, value);
    curl_free(value);
    curl_url_set(url, part, NULL, 0);
}

/* Accepts an address from the browser, and keeps its credentials out of messages and the page. */
static int set_url(struct prometheus *p, const char *typed, struct err *err)
{
    static const char *const endings[] = {"/", "/graph", "/query", "/query_range", "/api/v1"};
    CURLU *url = curl_url();
    char *clean = NULL;
    if (curl_url_set(url, CURLUPART_URL, typed, CURLU_GUESS_SCHEME) == CURLUE_OK) {
        move_credential(p, url, CURLUPART_USER, CURLOPT_USERNAME);
        move_credential(p, url, CURLUPART_PASSWORD, CURLOPT_PASSWORD);
        curl_url_set(url, CURLUPART_QUERY, NULL, 0);
        curl_url_set(url, CURLUPART_FRAGMENT, NULL, 0);
        curl_url_get(url, CURLUPART_URL, &clean, 0);
    }
    p->url = xstrdup(or_empty(clean));
    curl_free(clean);
    curl_url_cleanup(url);
    for (size_t i = 0; i < ARRAY_SIZE(endings); i++)
        if (ends_with(p->url, endings[i]))
            p->url[strlen(p->url) - strlen(endings[i])] = '\0';
    if (!starts_with(p->url, "http://") && !starts_with(p->url, "https://"))
        return err_set(err, ERR_INVALID,
                       "--prometheus must be a URL such as http://prometheus:9090");
    return 0;
}

static int set_secret(struct prometheus *p, const char *path, CURLoption option, struct err *err)
{
    _cleanup_(freep) char *secret = NULL;
    if (path == NULL)
        return 0;
    if (file_read_text(path, SECRET_MAX, &secret, NULL, err) < 0)
        return -(int)err->code;
    secret[strcspn(secret, "\r\n")] = '\0';
    curl_easy_setopt(p->curl, option, secret);
    return 0;
}

static int set_login(struct prometheus *p, const struct prometheus_access *a, struct err *err)
{
    for (const char *const *header = a->headers; *header != NULL; header++) {
        if (strchr(*header, ':') == NULL || strpbrk(*header, "\r\n") != NULL)
            return err_set(err, ERR_INVALID,
                           "--prometheus-header must be one line such as \"X-Scope-OrgID: ops\"");
        p->headers = curl_slist_append(p->headers, *header);
    }
    curl_easy_setopt(p->curl, CURLOPT_HTTPHEADER, p->headers);
    curl_easy_setopt(p->curl, CURLOPT_SSLCERT, a->cert);
    curl_easy_setopt(p->curl, CURLOPT_SSLKEY, a->key);
    if (a->ca != NULL)
        curl_easy_setopt(p->curl, CURLOPT_CAINFO, a->ca);
    if (a->user != NULL)
        curl_easy_setopt(p->curl, CURLOPT_USERNAME, a->user);
    if (a->token_file != NULL)
        curl_easy_setopt(p->curl, CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    if (set_secret(p, a->password_file, CURLOPT_PASSWORD, err) < 0)
        return -(int)err->code;
    return set_secret(p, a->token_file, CURLOPT_XOAUTH2_BEARER, err);
}

int prometheus_new(const struct prometheus_access *access, struct prometheus **ret, struct err *err)
{
    _cleanup_(prometheus_freep) struct prometheus *p = xcalloc(1, sizeof *p);
    p->warnings = json_array();
    p->curl = curl_easy_init();
    if (p->curl == NULL)
        return err_set(err, ERR_INTERNAL, "cannot initialise libcurl");
    if (set_url(p, access->url, err) < 0 || set_login(p, access, err) < 0)
        return -(int)err->code;
    curl_easy_setopt(p->curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(p->curl, CURLOPT_USERAGENT, "skein-survey");
    curl_easy_setopt(p->curl, CURLOPT_ERRORBUFFER, p->detail);
    curl_easy_setopt(p->curl, CURLOPT_CONNECTTIMEOUT, CONNECT_SECONDS);
    curl_easy_setopt(p->curl, CURLOPT_TIMEOUT, ANSWER_SECONDS);
    curl_easy_setopt(p->curl, CURLOPT_WRITEFUNCTION, buf_sink_write);
    *ret = TAKE_PTR(p);
    return 0;
}

/* ---- requests ---- */

static bool names_limit(const char *reason)
{
    static const char *const phrases[] = {"too many", "exceed", "limit", "timed out", "more than"};
    for (size_t i = 0; i < ARRAY_SIZE(phrases); i++)
        if (strcasestr(reason, phrases[i]) != NULL)
            return true;
    return false;
}

/* ERR_LIMIT means that a shorter period may work, and ERR_CAPACITY that a later attempt may. */
static int explain_status(struct prometheus *p, long status, struct err *err)
{
    _cleanup_json_ json_t *answer = json_loads(or_empty(p->answer.data), 0, NULL);
    _cleanup_(freep) char *reason = text_escape(text_or(answer, "error", "it gave no reason"));
    if (status == 401 || status == 403)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "the server refused the login (HTTP %ld); check --prometheus-user "
                       "and --prometheus-password-file, or --prometheus-token-file",
                       status);
    if (status == 404)
        return err_set(
            err, ERR_NOT_FOUND,
            "there is no Prometheus API at this URL (HTTP 404); check its port and path");
    if (status / 100 == 3)
        return err_set(err, ERR_INVALID,
                       "the server redirects the request (HTTP %ld); use the final URL, or "
                       "supply a login",
                       status);
    if (status == 504 || (status != 429 && names_limit(reason)))
        return err_set(err, ERR_LIMIT, "the query exceeds a limit of the server (HTTP %ld): %s",
                       status, reason);
    if (status == 429 || status == 502 || status == 503)
        return err_set(err, ERR_CAPACITY,
                       "the server is busy or unavailable (HTTP %ld); try again later", status);
    return err_set(err, ERR_INVALID, "the server refused the query (HTTP %ld): %s", status, reason);
}

static int get_once(struct prometheus *p, struct err *err)
{
    struct buf_sink sink = {&p->answer, ANSWER_MAX};
    long status = 0;
    p->answer.len = 0;
    buf_adds(&p->answer, "");
    curl_easy_setopt(p->curl, CURLOPT_WRITEDATA, &sink);
    CURLcode code = curl_easy_perform(p->curl);
    const char *detail = p->detail[0] != '\0' ? p->detail : curl_easy_strerror(code);
    if (code == CURLE_WRITE_ERROR)
        return err_set(err, ERR_LIMIT, "the answer is too large; select fewer series with --match");
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        return err_set(err, ERR_TLS, "%s; to trust your own CA, add --prometheus-ca", detail);
    if (code != CURLE_OK)
        return err_set(err, ERR_UNAVAILABLE, "%s", detail);
    curl_easy_getinfo(p->curl, CURLINFO_RESPONSE_CODE, &status);
    return status == 200 ? 0 : explain_status(p, status, err);
}

static int get(struct prometheus *p, const char *url, struct err *err)
{
    curl_easy_setopt(p->curl, CURLOPT_URL, url);
    int rc = get_once(p, err);
    for (int retry = 0; rc == -ERR_CAPACITY && retry < RETRIES; retry++) {
        curl_off_t requested = 0;
        curl_easy_getinfo(p->curl, CURLINFO_RETRY_AFTER, &requested);
        if (requested > PAUSE_MAX_SECONDS)
            break;
        sleep(requested > 0 ? (unsigned)requested : 1U << retry);
        rc = get_once(p, err);
    }
    return rc;
}

static int get_part(struct prometheus *p, const char *query, struct prometheus_grid part,
                    struct err *err)
{
    _cleanup_(buf_done) struct buf url = {0};
    int64_t end = part.first + (part.n - 1) * part.step;
    buf_addf(&url, "%s/api/v1/query_range?start=%lld&end=%lld&step=%lld&query=", p->url,
             (long long)part.first, (long long)end, (long long)part.step);
    buf_add_url_encoded(&url, query, "_");
    return get(p, url.data, err);
}

int prometheus_query(struct prometheus *p, const char *what, const char *query,
                     struct prometheus_reader *reader, struct err *err)
{
    const struct prometheus_grid *grid = &reader->grid;
    int size = (int)MIN(MAX(PART_SECONDS / grid->step, 1), PART_POINTS_MAX);
    for (int done = 0; done < grid->n;) {
        const struct prometheus_grid part = {grid->first + done * grid->step, grid->step,
                                             MIN(size, grid->n - done)};
        if (isatty(STDERR_FILENO))
            fprintf(stderr, "\r\033[KReading %s from Prometheus: %d %%", what,
                    100 * done / grid->n);
        int rc = get_part(p, query, part, err);
        if (rc == -ERR_LIMIT && part.n > 1) {
            size = part.n / 2;
            continue;
        }
        if (rc < 0 ||
            prometheus_read_answer(p->answer.data, p->answer.len, reader, p->warnings, err) < 0)
            return err_wrap(err, "cannot read %s from %s", what, p->url);
        done += part.n;
    }
    return 0;
}

char *prometheus_find_unknown_metric(struct prometheus *p, const char *query)
{
    _cleanup_(freep) char *url = xasprintf("%s/api/v1/label/__name__/values", p->url);
    if (get(p, url, &(struct err){0}) < 0)
        return NULL;
    _cleanup_json_ json_t *answer = json_loads(p->answer.data, 0, NULL);
    for (const char *at = query; *at != '\0';) {
        size_t len = *at == '{' ? strcspn(at, "}") : strspn(at, NAME_CHARACTERS);
        /* Functions, keywords and labels are never followed by a selector or a range. */
        bool is_metric =
            strspn(at, LETTERS) > 0 && (at[len] == '\0' || strchr("{[", at[len]) != NULL);
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)len, at);
        if (is_metric && !json_list_contains(json_at(answer, "data"), name))
            return TAKE_PTR(name);
        at += MAX(len, (size_t)1);
    }
    return NULL;
}
