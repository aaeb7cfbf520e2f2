#include "agent/io/managers/ovirt/session.h"

#include <errno.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/managers/ovirt/access.h"
#include "proto/base/log.h"
#include "tls/pki/file.h"

#define CREDENTIALS_MAX 16384
#define REQUEST_MS 30000L
#define RETRY_LOGIN_MS 3000L /* threads that waited for a failed login do not each repeat it */
/* Engines lock an account after a few failed logins, so a rejected password is rarely repeated. */
#define RETRY_REJECTED_MS (5 * 60000L)

struct ovirt_session {
    struct ovirt_io io;
    char *file, *url, *ca;

    pthread_mutex_t lock; /* guards the remaining fields; held during a login */
    char *token;          /* NULL: not logged in */
    char *failed_form;    /* the last login request, if it failed */
    struct err failure;
    msec retry_at; /* for the same request */
};

static int read_login_form(const char *file, char **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    if (file_read_text(file, CREDENTIALS_MAX, &text, NULL, err) < 0)
        return err_wrap(err, "cannot read the oVirt credentials");
    if (ovirt_login_form(text, ret, err) < 0)
        return err_wrap(err, "invalid oVirt credentials in %s", file);
    return 0;
}

/* libcurl has one text for an unknown CA, a wrong host name and an expired certificate. */
static int explain_tls_failure(const struct ovirt_session *s, struct err *err)
{
    if (s->ca[0] == '\0')
        return err_set(err, ERR_TLS,
                       "the system's CAs do not verify the certificate of %s; set manager.ca to a "
                       "copy of the engine's /etc/pki/ovirt-engine/ca.pem",
                       s->url);
    if (access(s->ca, R_OK) < 0)
        return err_set(err, ERR_TLS, "cannot read the oVirt engine's CA file %s (manager.ca): %s",
                       s->ca, strerror(errno));
    return err_set(err, ERR_TLS,
                   "cannot verify the oVirt engine's certificate; check its expiry date, that "
                   "manager.url has the certificate's host name, and that %s is the engine's CA",
                   s->ca);
}

static int call_engine(const struct ovirt_session *s, const struct rest_request *request,
                       const char *context, struct rest_answer *ret, struct err *err)
{
    if (s->io.call(request, ret, err) >= 0)
        return 0;
    return err->code == ERR_TLS ? explain_tls_failure(s, err) : err_wrap(err, "%s", context);
}

static int request_token(struct ovirt_session *s, const char *form, struct err *err)
{
    _cleanup_(freep) char *url = xasprintf("%s/sso/oauth/token", s->url);
    const char *const headers[] = {"Content-Type: application/x-www-form-urlencoded", NULL};
    const struct rest_request request = {
        .method = "POST", .url = url, .headers = headers, .body = form, .ca = s->ca};
    _cleanup_(rest_answer_done) struct rest_answer answer = {0};
    if (call_engine(s, &request, "cannot log in to the oVirt engine", &answer, err) < 0)
        return rest_harmless(-(int)err->code, err); /* the caller's own request has not been sent */
    _cleanup_json_ json_t *body = rest_json(&answer);
    int rc = ovirt_token_read(answer.status, body, &s->token, err);
    if (rc != -ERR_UNAUTHENTICATED)
        return rc;
    return err_set(err, err->code,
                   "%s; correct the username, its login profile or the password in %s", err->msg,
                   s->file);
}

static int log_in(struct ovirt_session *s, struct err *err)
{
    _cleanup_(freep) char *form = NULL;
    int rc = read_login_form(s->file, &form, err);
    if (rc < 0 || form == NULL)
        return rc;
    bool repeated = s->failed_form != NULL && strcmp(form, s->failed_form) == 0;
    if (!repeated || s->io.now() >= s->retry_at) {
        free(TAKE_PTR(s->failed_form));
        rc = request_token(s, form, &s->failure);
        if (rc == 0)
            return 0;
        s->failed_form = TAKE_PTR(form);
        s->retry_at =
            s->io.now() + (rc == -ERR_UNAUTHENTICATED ? RETRY_REJECTED_MS : RETRY_LOGIN_MS);
    }
    return err_set(err, s->failure.code, "%s", s->failure.msg);
}

/* Returns a copy of the token, or NULL with err set. `expired` is a rejected token, or NULL. */
static char *get_token(struct ovirt_session *s, const char *expired, struct err *err)
{
    pthread_mutex_lock(&s->lock);
    if (expired != NULL && s->token != NULL && strcmp(expired, s->token) == 0)
        free(TAKE_PTR(s->token));
    if (s->token == NULL)
        log_in(s, err);
    char *token = s->token != NULL ? xstrdup(s->token) : NULL;
    pthread_mutex_unlock(&s->lock);
    return token;
}

struct api_request {
    const char *path;
    const char *body;        /* NULL: a GET request */
    const char *correlation; /* a header line, or NULL */
};

static int send_once(const struct ovirt_operation *op, const struct api_request *r,
                     const char *token, json_t **ret, struct err *err)
{
    const struct ovirt_session *s = op->session;
    /* The reserve is for a login after the request. */
    long left = (long)(op->began + MANAGER_CALL_MS - s->io.now()) - REST_TIMEOUT_MS;
    if (left <= 0)
        return err_set(err, ERR_UNAVAILABLE, "the oVirt engine is responding too slowly");
    _cleanup_(freep) char *url = xasprintf("%s/api%s", s->url, r->path);
    _cleanup_(freep) char *authorization = xasprintf("Authorization: Bearer %s", token);
    /* With filtering, a user without an administrator role would silently get partial lists. */
    const char *const headers[] = {authorization, "Version: 4", "Filter: false", r->correlation,
                                   NULL};
    const struct rest_request request = {.method = r->body != NULL ? "POST" : "GET",
                                         .url = url,
                                         .headers = headers,
                                         .body = r->body,
                                         .ca = s->ca,
                                         .timeout_ms = MIN(left, REQUEST_MS)};
    _cleanup_(rest_answer_done) struct rest_answer answer = {0};
    if (call_engine(s, &request, "the oVirt engine", &answer, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *body = rest_json(&answer);
    if (answer.status / 100 != 2)
        return ovirt_fault(answer.status, body, err);
    if (!json_is_object(body))
        return err_set(err, ERR_UNKNOWN, "the response from %s is not an oVirt API response",
                       s->url);
    *ret = TAKE_PTR(body);
    return 0;
}

static int send_request(const struct ovirt_operation *op, const struct api_request *r, json_t **ret,
                        struct err *err)
{
    _cleanup_(freep) char *token = get_token(op->session, NULL, err);
    if (token == NULL)
        return -(int)err->code;
    int rc = send_once(op, r, token, ret, err);
    if (rc != -ERR_UNAUTHENTICATED)
        return rc;
    _cleanup_(freep) char *renewed = get_token(op->session, token, err);
    return renewed != NULL ? send_once(op, r, renewed, ret, err) : -(int)err->code;
}

int ovirt_get(const struct ovirt_operation *op, const char *path, json_t **ret, struct err *err)
{
    return rest_harmless(send_request(op, &(struct api_request){.path = path}, ret, err), err);
}

int ovirt_list(const struct ovirt_operation *op, const char *path, const char *item, json_t **ret,
               struct err *err)
{
    _cleanup_json_ json_t *body = NULL;
    int rc = ovirt_get(op, path, &body, err);
    if (rc == -ERR_NOT_FOUND) /* an engine that is starting has not deployed its API yet */
        return err_set(err, ERR_UNAVAILABLE,
                       "the oVirt engine has no resource %s; it may be starting", path);
    if (rc < 0)
        return rc;
    json_t *items = json_object_get(body, item);
    if (!json_is_array(items) && json_object_size(body) > 0)
        return err_set(err, ERR_UNAVAILABLE, "the oVirt engine did not return a list for %s", path);
    *ret = items != NULL ? json_incref(items) : json_array();
    return 0;
}

int ovirt_post(const struct ovirt_operation *op, const char *path, json_t *action,
               const char *correlation_id, struct err *err)
{
    _cleanup_(freep) char *body = action != NULL ? json_dumps(action, JSON_COMPACT) : NULL;
    _cleanup_(freep) char *correlation =
        correlation_id != NULL ? xasprintf("Correlation-Id: %s", correlation_id) : NULL;
    _cleanup_json_ json_t *answer = NULL;
    json_decref(action);
    if (body == NULL)
        return err_set(err, ERR_INVALID, "cannot encode the oVirt request for %s", path);
    return send_request(op, &(struct api_request){path, body, correlation}, &answer, err);
}

int ovirt_session_new(const struct manager_conf *conf, const struct ovirt_io *io,
                      struct ovirt_session **ret, struct err *err)
{
    _cleanup_(freep) char *url = NULL, *form = NULL;
    struct stat st;
    if (conf->credentials[0] == '\0')
        return err_set(err, ERR_INVALID,
                       "manager.credentials must name a file with the username and password of "
                       "Skein's oVirt user");
    if (ovirt_base_url(conf->url, &url, err) < 0 ||
        read_login_form(conf->credentials, &form, err) < 0)
        return -(int)err->code;
    if (stat(conf->credentials, &st) == 0 && (st.st_mode & S_IROTH) != 0)
        log_warn("%s contains a password and is readable by every user; run chmod o-r on the file",
                 conf->credentials);
    struct ovirt_session *s = xcalloc(1, sizeof *s);
    s->io = *io;
    s->file = xstrdup(conf->credentials);
    s->url = TAKE_PTR(url);
    s->ca = xstrdup(conf->ca);
    pthread_mutex_init(&s->lock, NULL);
    *ret = s;
    return 0;
}

void ovirt_session_free(struct ovirt_session *s)
{
    pthread_mutex_destroy(&s->lock);
    free(s->file);
    free(s->url);
    free(s->ca);
    free(s->token);
    free(s->failed_form);
    free(s);
}
