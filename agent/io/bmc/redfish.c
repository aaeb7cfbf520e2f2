#include "agent/io/bmc/redfish.h"

#define REQUESTS_MAX 4000 /* a GPU server has about 1,000 resources; links could be endless */
#define PAGES_MAX 200     /* of one list */
#define NEXT_LINK "@odata.nextLink"

void redfish_done(struct redfish *r)
{
    json_decref(r->layout);
    json_decref(r->responses);
}

const char *redfish_path(const json_t *link)
{
    return json_string_value(json_object_get(link, "@odata.id"));
}

bool redfish_same_path(const char *a, const char *b)
{
    if (a == NULL || b == NULL)
        return false;
    size_t len = strlen(a) - ends_with(a, "/");
    return len == strlen(b) - ends_with(b, "/") && strncasecmp(a, b, len) == 0;
}

/* Returns the path of a page. A server's name is dropped, so the credentials go nowhere else. */
static char *resolve_page(const char *path, const char *link)
{
    const char *authority = strstr(link, "://");
    if (link[0] == '?')
        return xasprintf("%.*s%s", (int)strcspn(path, "?"), path, link);
    if (link[0] != '/' && authority != NULL)
        link = strchrnul(authority + strlen("://"), '/');
    return link[0] == '/' ? xstrdup(link) : NULL;
}

/* Appends the further pages of the list `name`, such as "Members". */
static int merge_pages(struct redfish *r, const char *path, json_t *resource, const char *name,
                       struct err *err)
{
    _cleanup_(freep) char *key = xasprintf("%s" NEXT_LINK, name);
    _cleanup_(freep) char *link = xstrdup(json_string_by_key(resource, key));
    for (int pages = 1; link[0] != '\0'; pages++) {
        _cleanup_json_ json_t *page = NULL;
        _cleanup_(freep) char *next = resolve_page(path, link);
        if (next == NULL || pages == PAGES_MAX)
            return err_set(err, ERR_IO, "cannot follow the pages of %s", path);
        if (r->request(r->context, next, NULL, &page, err) < 0)
            return err->code == ERR_NOT_FOUND ? err_set(err, ERR_IO, "the page %s is missing", next)
                                              : -(int)err->code;
        /* Some BMCs link to another page for ever, and leave the pages after the last one empty. */
        if (json_array_size(json_object_get(page, name)) == 0)
            break;
        if (json_array_size(json_object_get(resource, name)) > REQUESTS_MAX)
            return err_set(err, ERR_IO, "the list %s is too long", path);
        json_array_extend(json_object_get(resource, name), json_object_get(page, name));
        replace_copy(&link, json_string_by_key(page, key));
    }
    return 0;
}

/* A list with a missing page would silently lack sensors, so it fails as a whole. */
static int request_whole(struct redfish *r, const char *path, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *resource = NULL;
    if (r->request(r->context, path, NULL, &resource, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (name, value, resource)
        if (json_is_array(value) && merge_pages(r, path, resource, name, err) < 0)
            return -(int)err->code;
    *ret = TAKE_PTR(resource);
    return 0;
}

static void request_once(struct redfish *r, const char *path)
{
    json_t *resource = NULL;
    struct err err;
    if (r->responses == NULL)
        r->responses = json_object();
    if (r->is_broken || json_object_get(r->responses, path) != NULL ||
        json_object_size(r->responses) >= REQUESTS_MAX)
        return;
    if (request_whole(r, path, &resource, &err) < 0 && err.code != ERR_NOT_FOUND) {
        r->failure = err;
        r->is_broken = err.code != ERR_IO;
    }
    json_object_set_new(r->responses, path, resource != NULL ? resource : json_null());
}

const json_t *redfish_get(struct redfish *r, const char *path)
{
    /* Any other link could send the credentials to another server. */
    if (path == NULL || path[0] != '/')
        return NULL;
    request_once(r, path);
    const json_t *resource = json_object_get(r->responses, path);
    return json_is_object(resource) ? resource : NULL;
}

const json_t *redfish_get_layout(struct redfish *r, const char *path)
{
    if (r->layout == NULL)
        r->layout = json_object();
    if (json_object_get(r->layout, path) == NULL)
        json_object_set(r->layout, path, json_unconst(redfish_get(r, path)));
    return json_object_get(r->layout, path);
}
