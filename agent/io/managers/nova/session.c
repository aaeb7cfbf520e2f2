#include "agent/io/managers/nova/session.h"

#include <pthread.h>
#include <sys/stat.h>

#include "proto/base/log.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define ASK_MS 30000L /* a page of servers takes a busy cloud some seconds */
/* Keystone is left alone for so long after it failed: threads that waited meanwhile do not each
 * wait for it again. A token that still holds is used for ten times as long. */
#define PAUSE_MS 3000L

/* What a request needs; all owned. */
struct pass {
    char *token, *endpoint, *ca;
    char user[NOVA_ID_SIZE];
};

struct nova_session {
    struct nova_outside outside;
    char *file, *cloud, *url, *ca; /* as configured */

    pthread_mutex_t lock; /* of what follows; held while Keystone is asked */
    struct pass pass;     /* token NULL: there is none */
    msec renew_at;        /* without a token: before it, `failure` is the answer */
    struct err failure;
    int version; /* Nova's newest; 0: to be asked for */
};

static void pass_done(struct pass *p)
{
    free(p->token);
    free(p->endpoint);
    free(p->ca);
    *p = (struct pass){0};
}

static bool is_url(const char *url)
{
    return starts_with_nocase(url, "https://") || starts_with_nocase(url, "http://");
}

static int read_credentials(const struct nova_session *s, struct nova_credentials *c,
                            struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    if (file_read_text(s->file, NOVA_CREDENTIALS_MAX, &text, NULL, err) < 0)
        return err_wrap(err, "cannot read Nova's credentials");
    if (nova_credentials_read(text, s->cloud, c, err) < 0)
        return err_wrap(err, "Nova's credentials: %s", s->file);
    if (s->url[0] != '\0')
        replace_copy(&c->endpoint, s->url);
    if (s->ca[0] != '\0')
        replace_copy(&c->ca, s->ca);
    if (!is_url(c->auth_url) || (c->endpoint != NULL && !is_url(c->endpoint)))
        return err_set(err, ERR_INVALID,
                       "Nova's credentials: %s: URLs must begin with https:// or http://", s->file);
    return 0;
}

/* One exchange. ret_answer is set in any case, *ret_body where there is JSON. */
static int exchange(const struct nova_session *s, const char *who,
                    const struct rest_request *request, struct rest_answer *ret_answer,
                    json_t **ret_body, struct err *err)
{
    if (s->outside.call(request, ret_answer, err) < 0)
        return err_wrap(err, "%s", who);
    *ret_body = rest_json(ret_answer);
    return ret_answer->status / 100 == 2 ? 0
                                         : nova_refusal(who, ret_answer->status, *ret_body, err);
}

static int authenticate(struct nova_session *s, struct err *err)
{
    _cleanup_(nova_credentials_done) struct nova_credentials c = {0};
    if (read_credentials(s, &c, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *question = nova_token_request(&c), *body = NULL;
    _cleanup_(freep) char *url = nova_token_url(c.auth_url), *text = json_dumps(question, 0);
    _cleanup_(rest_answer_done) struct rest_answer answer = {0};
    const struct rest_request request = {.method = "POST", .url = url, .body = text, .ca = c.ca};
    msec asked = s->outside.now();
    int rc = rest_harmless(exchange(s, "Keystone", &request, &answer, &body, err), err);
    if (rc == -ERR_NOT_FOUND) /* so it says of a credential that was deleted */
        return err_set(err, ERR_UNAUTHENTICATED, "%s (check auth_url and the credential's id)",
                       err->msg);
    if (rc < 0)
        return rc;
    _cleanup_(pass_done) struct pass pass = {.token = rest_header(&answer, "X-Subject-Token")};
    struct nova_grant grant;
    if (pass.token == NULL)
        return err_set(err, ERR_INVALID,
                       "auth_url returned no token; check that it is Keystone's URL");
    if (nova_grant_read(body, &c, &grant, err) < 0)
        return -(int)err->code;
    pass.endpoint = grant.endpoint;
    if (c.endpoint == NULL && starts_with_nocase(c.auth_url, "https:") &&
        !starts_with_nocase(pass.endpoint, "https:"))
        return err_set(
            err, ERR_INVALID,
            "Keystone's catalog lists Nova at %.200s, so the token would be sent unencrypted. "
            "Choose another interface, or set manager.url to that URL to allow unencrypted access",
            pass.endpoint);
    pass.ca = TAKE_PTR(c.ca);
    memcpy(pass.user, grant.user, sizeof pass.user);
    pass_done(&s->pass);
    s->pass = pass;
    pass = (struct pass){0};
    s->renew_at = asked + grant.renew_after;
    s->version = 0; /* Nova may have been upgraded */
    return 0;
}

/* A copy of the pass. refused: a token that Nova did not take, or NULL. */
static int get_pass(struct nova_session *s, const char *refused, struct pass *ret, struct err *err)
{
    pthread_mutex_lock(&s->lock);
    if (refused != NULL && s->pass.token != NULL && strcmp(refused, s->pass.token) == 0) {
        pass_done(&s->pass);
        s->renew_at = 0;
        s->outside.sleep(1); /* Keystone revokes all tokens up to the end of a second */
    }
    if (s->outside.now() >= s->renew_at && authenticate(s, &s->failure) < 0)
        s->renew_at = s->outside.now() + (s->pass.token != NULL ? 10 * PAUSE_MS : PAUSE_MS);
    int rc = 0;
    if (s->pass.token == NULL) {
        rc = err_set(err, s->failure.code, "%s", s->failure.msg);
    } else {
        *ret = s->pass;
        ret->token = xstrdup(ret->token);
        ret->endpoint = xstrdup(ret->endpoint);
        ret->ca = copy_or_null(ret->ca);
    }
    pthread_mutex_unlock(&s->lock);
    return rc;
}

static void set_version(struct nova_session *s, int version)
{
    pthread_mutex_lock(&s->lock);
    s->version = version;
    pthread_mutex_unlock(&s->lock);
}

/* path NULL: the document of versions. */
static int ask_once(struct nova_talk *t, const struct pass *pass, const char *method,
                    const char *path, const char *body, json_t **ret, struct err *err)
{
    long left = (long)(t->began + MANAGER_CALL_MS - t->session->outside.now());
    if (left < REST_TIMEOUT_MS) /* a new token may be needed after it */
        return err_set(err, ERR_UNAVAILABLE, "Nova is responding too slowly");
    _cleanup_(freep) char *url =
        path != NULL ? xasprintf("%s%s", pass->endpoint, path) : nova_versions_url(pass->endpoint);
    _cleanup_(freep) char *token = xasprintf("X-Auth-Token: %s", pass->token);
    _cleanup_(freep) char *version = xasprintf("OpenStack-API-Version: compute 2.%d", t->version);
    const char *const headers[] = {token, path != NULL ? version : NULL, NULL};
    const struct rest_request request = {.method = method,
                                         .url = url,
                                         .headers = headers,
                                         .body = body,
                                         .ca = pass->ca,
                                         .timeout_ms = MIN(left - REST_TIMEOUT_MS + 1, ASK_MS)};
    _cleanup_(rest_answer_done) struct rest_answer answer = {0};
    _cleanup_json_ json_t *doc = NULL;
    int rc = exchange(t->session, "Nova", &request, &answer, &doc, err);
    _cleanup_(freep) char *date = rest_header(&answer, "Date");
    t->date = nova_date(date);
    if (t->date == 0)
        t->date = t->session->outside.wall();
    if (rc == -ERR_UNSUPPORTED)
        set_version(t->session, 0);
    if (rc == 0 && ret != NULL)
        *ret = TAKE_PTR(doc);
    return rc;
}

static int ask(struct nova_talk *t, const char *method, const char *path, const char *body,
               json_t **ret, struct err *err)
{
    _cleanup_(pass_done) struct pass pass = {0}, renewed = {0};
    int rc = get_pass(t->session, NULL, &pass, err);
    if (rc < 0)
        return rc;
    rc = ask_once(t, &pass, method, path, body, ret, err);
    if (rc != -ERR_UNAUTHENTICATED)
        return rc;
    rc = get_pass(t->session, pass.token, &renewed, err);
    return rc < 0 ? rc : ask_once(t, &renewed, method, path, body, ret, err);
}

int nova_get(struct nova_talk *t, const char *path, json_t **ret, struct err *err)
{
    return rest_harmless(ask(t, "GET", path, NULL, ret, err), err);
}

int nova_get_member(struct nova_talk *t, const char *path, const char *name, json_t **ret,
                    struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    int rc = nova_get(t, path, &answer, err);
    if (rc < 0)
        return rc;
    json_t *member = json_object_get(answer, name);
    if (!json_is_array(member) && !json_is_object(member))
        return err_set(err, ERR_UNAVAILABLE, "Nova's response has no \"%s\" field", name);
    *ret = json_incref(member);
    return 0;
}

int nova_send(struct nova_talk *t, const char *method, const char *path, json_t *body,
              struct err *err)
{
    _cleanup_(freep) char *text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    json_decref(body);
    return ask(t, method, path, text, NULL, err);
}

int nova_talk_begin(struct nova_session *s, struct nova_talk *ret, struct err *err)
{
    _cleanup_(pass_done) struct pass pass = {0};
    _cleanup_json_ json_t *versions = NULL;
    struct nova_talk t = {.session = s, .began = s->outside.now()};
    int rc = get_pass(s, NULL, &pass, err);
    if (rc < 0)
        return rc;
    memcpy(t.user, pass.user, sizeof t.user);
    pthread_mutex_lock(&s->lock);
    t.newest = s->version;
    pthread_mutex_unlock(&s->lock);
    if (t.newest == 0) {
        if (nova_get(&t, NULL, &versions, err) < 0 ||
            (t.newest = nova_version_newest(versions, err)) < 0)
            return -(int)err->code;
        set_version(s, t.newest);
    }
    t.version = MIN(t.newest, (int)NOVA_NEWEST);
    *ret = t;
    return 0;
}

static void warn_of(const struct nova_session *s, const struct nova_credentials *c)
{
    struct stat st;
    if (stat(s->file, &st) == 0 && (st.st_mode & S_IROTH) != 0)
        log_warn("%s contains an admin credential and is readable by every user; run chmod o-r on "
                 "the file",
                 s->file);
    if (starts_with_nocase(c->auth_url, "http:") && !starts_with_nocase(c->auth_url, "http://127."))
        log_warn("%s: auth_url does not use https, so the credential is sent unencrypted", s->file);
}

int nova_session_new(const struct manager_conf *conf, const struct nova_outside *outside,
                     struct nova_session **ret, struct err *err)
{
    if (conf->credentials[0] == '\0')
        return err_set(err, ERR_INVALID,
                       "Nova needs manager.credentials: a clouds.yaml or an openrc with an "
                       "application credential");
    struct nova_session *s = xcalloc(1, sizeof *s);
    s->outside = *outside;
    s->file = xstrdup(conf->credentials);
    s->cloud = xstrdup(conf->cloud);
    s->url = xstrdup(conf->url);
    s->ca = xstrdup(conf->ca);
    pthread_mutex_init(&s->lock, NULL);
    _cleanup_(nova_credentials_done) struct nova_credentials c = {0};
    int rc = read_credentials(s, &c, err);
    if (rc < 0) {
        nova_session_free(s);
        return rc;
    }
    warn_of(s, &c);
    *ret = s;
    return 0;
}

void nova_session_free(struct nova_session *s)
{
    pthread_mutex_destroy(&s->lock);
    pass_done(&s->pass);
    free(s->file);
    free(s->cloud);
    free(s->url);
    free(s->ca);
    free(s);
}
