#include "agent/io/bmc/redfish.h"

#define REQUESTS_MAX 4000 /* a GPU server has about 1,000 resources; links could be endless */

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

static void request_once(struct redfish *r, const char *path)
{
    json_t *resource = NULL;
    struct err err;
    if (r->responses == NULL)
        r->responses = json_object();
    if (r->is_broken || json_object_get(r->responses, path) != NULL ||
        json_object_size(r->responses) >= REQUESTS_MAX)
        return;
    if (r->request(r->context, path, NULL, &resource, &err) < 0 && err.code != ERR_NOT_FOUND) {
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
