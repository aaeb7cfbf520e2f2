#include "agent/io/managers/kubevirt/api.h"

#include <ctype.h>
#include <strings.h>

#include "agent/io/integrations/rest.h"
#include "proto/base/clock.h"
#include "tls/pki/file.h"

#define TOKEN_MAX 16384
#define PAGE_ITEMS 250         /* some 4 MB of instances */
#define REQUEST_MS 12000       /* the longest operation makes six requests within MANAGER_CALL_MS */
#define AROUND " \t\r\n\"'"    /* a token in its file */
#define TOKEN_IN_BASE64 "ZXlK" /* "eyJ", as every JWT begins */
#define METADATA_ONLY                                                                              \
    "Accept: application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

int kube_api_init(struct kube_api *api, const struct manager_conf *conf, struct err *err)
{
    size_t n = strlen(conf->url), scheme = strlen("https://");
    while (n > 0 && conf->url[n - 1] == '/')
        n--;
    if (n <= scheme || strncasecmp(conf->url, "https://", scheme) != 0)
        return err_set(err, ERR_INVALID,
                       "manager.url must be the URL of KubeVirt's API server, such as "
                       "https://HOST:6443 (see kubectl cluster-info)");
    if (conf->credentials[0] == '\0')
        return err_set(err, ERR_INVALID,
                       "manager.credentials must name a file with the token of Skein's service "
                       "account in KubeVirt's cluster");
    *api = (struct kube_api){xasprintf("%.*s", (int)n, conf->url), xstrdup(conf->ca),
                             xstrdup(conf->credentials)};
    return 0;
}

void kube_api_done(struct kube_api *api)
{
    free(api->url);
    free(api->ca);
    free(api->token_file);
}

static int read_authorization(const char *path, char **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    if (file_read_text(path, TOKEN_MAX, &text, NULL, err) < 0)
        return err_set(err, ERR_UNAUTHENTICATED, "cannot read the KubeVirt token: %s", err->msg);
    const char *token = text + strspn(text, AROUND);
    size_t n = 0;
    while (isgraph((unsigned char)token[n]) && strchr(AROUND, token[n]) == NULL)
        n++;
    const char *wrong = NULL;
    if (token[n + strspn(token + n, AROUND)] != '\0')
        wrong = "must contain only the token, not a kubeconfig";
    else if (n == 0)
        wrong = "is empty";
    else if (strncmp(token, TOKEN_IN_BASE64, strlen(TOKEN_IN_BASE64)) == 0)
        wrong = "is still base64-encoded, as in a Secret: decode it with base64 -d";
    if (wrong != NULL)
        return err_set(err, ERR_UNAUTHENTICATED, "invalid KubeVirt token: %s %s", path, wrong);
    *ret = xasprintf("Authorization: Bearer %.*s", (int)n, token);
    return 0;
}

/* body: the server's Status object, or NULL. */
static int refusal(const struct kube_api *api, long status, const json_t *body, struct err *err)
{
    const char *said = text_of(body, "message");
    enum err_code code = ERR_INVALID;
    if (status == 401)
        return err_set(err, ERR_UNAUTHENTICATED,
                       "KubeVirt's API rejected the token in %s: the token has expired or was "
                       "revoked; write a new token to that file",
                       api->token_file);
    if (status == 403)
        return err_set(err, ERR_DENIED,
                       "KubeVirt's API denied access: %s (apply Skein's manifest, skein.yaml)",
                       said);
    if (status == 404)
        code = ERR_NOT_FOUND;
    else if (status == 409)
        code = json_path_equals(body, "reason", "AlreadyExists") ? ERR_EXISTS : ERR_CONFLICT;
    else if (status == 410)
        code = ERR_EXPIRED;
    else if (status == 429 || strstr(said, "failed calling webhook") != NULL)
        code = ERR_UNAVAILABLE; /* both come before anything is stored */
    else if (status >= 500)
        code = ERR_UNKNOWN;
    return err_set(err, code, "KubeVirt's API returned status %ld%s%s", status,
                   said[0] != '\0' ? ": " : "", said);
}

static int request(const struct kube_api *api, const char *method, const char *path,
                   const char *accept, const json_t *body, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *authorization = NULL;
    _cleanup_(rest_answer_done) struct rest_answer answer = {0};
    int rc = read_authorization(api->token_file, &authorization, err);
    if (rc < 0)
        return rc;
    _cleanup_(freep) char *url = xasprintf("%s%s", api->url, path);
    _cleanup_(freep) char *text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    const char *headers[] = {authorization, accept, NULL};
    const struct rest_request r = {.method = method,
                                   .url = url,
                                   .headers = headers,
                                   .body = text,
                                   .ca = api->ca,
                                   .timeout_ms = REQUEST_MS};
    if (rest_call(&r, &answer, err) < 0)
        return err_wrap(err, "KubeVirt's API");
    json_auto_t *json = rest_json(&answer);
    if (answer.status < 200 || answer.status > 299)
        return refusal(api, answer.status, json, err);
    if (!json_is_object(json))
        return err_set(err, ERR_UNKNOWN,
                       "the response from %s does not look like a Kubernetes API response",
                       api->url);
    if (ret != NULL)
        *ret = TAKE_PTR(json);
    return 0;
}

int kube_call(const struct kube_api *api, const char *method, const char *path, const json_t *body,
              json_t **ret, struct err *err)
{
    int rc = request(api, method, path, NULL, body, ret, err);
    return strcmp(method, "POST") == 0 ? rc : rest_harmless(rc, err);
}

int kube_find(const struct kube_api *api, const char *path, json_t **ret, struct err *err)
{
    struct err own;
    *ret = NULL;
    int rc = kube_call(api, "GET", path, NULL, ret, &own);
    /* Only this is the server's word on the object: a proxy before it may answer 404, too. */
    if (rc == 0 || (own.code == ERR_NOT_FOUND && strstr(own.msg, "\" not found") != NULL))
        return 0;
    return err_set(err, own.code == ERR_NOT_FOUND ? ERR_UNAVAILABLE : own.code, "%s", own.msg);
}

static char *page_path(const struct kube_list *list, const char *next)
{
    struct buf b = {0};
    buf_addf(&b, "%s?limit=%d", list->path, PAGE_ITEMS);
    if (list->label != NULL) {
        buf_adds(&b, "&labelSelector=");
        buf_add_url_encoded(&b, list->label, "");
        buf_add_url_encoded(&b, "=", "");
        buf_add_url_encoded(&b, list->value, "");
    }
    if (next[0] != '\0') {
        buf_adds(&b, "&continue=");
        buf_add_url_encoded(&b, next, "");
    }
    return buf_take(&b);
}

int kube_list(const struct kube_api *api, const struct kube_list *list, struct err *err)
{
    _cleanup_(freep) char *next = xstrdup("");
    do {
        json_auto_t *page = NULL;
        _cleanup_(freep) char *path = page_path(list, next);
        if (clock_mono() > list->deadline_mono)
            return err_set(err, ERR_UNAVAILABLE, "KubeVirt's API took too long to list %s",
                           list->path);
        int rc = request(api, "GET", path, list->metadata ? METADATA_ONLY : NULL, NULL, &page, err);
        if (rc == -(int)ERR_NOT_FOUND)
            return err_set(err, ERR_UNAVAILABLE,
                           "the API server %s has no resource %s; check that KubeVirt is installed "
                           "in that cluster",
                           api->url, list->path);
        if (rc < 0)
            return rest_harmless(rc, err);
        const json_t *items = json_at(page, "items");
        if (items == NULL) /* null where there are none */
            return err_set(err, ERR_UNAVAILABLE, "KubeVirt's API did not return a list for %s",
                           list->path);
        JSON_EACH (item, items)
            list->each(list->arg, item);
        free(next);
        next = xstrdup(text_of(page, "metadata.continue"));
    } while (next[0] != '\0');
    return 0;
}
