#include "agent/core/api/progress.h"

#include "agent/core/progress/drains.h"
#include "agent/core/state/hosts.h"

/* A kind has either `of_host` or `of_cluster`, except for plans, which have neither. */
static const struct kind {
    const char *name;
    void (*of_host)(const struct progress_context *c, const char *host, struct progress *ret);
    void (*add_warnings)(const struct progress_context *c, const char *host, json_t *list);
    void (*of_cluster)(const struct leader *d, const struct progress_context *c,
                       struct progress *ret);
} kinds[] = {
    {.name = "plan"},
    {"drain", .of_host = progress_of_drain, .add_warnings = progress_add_drain_warnings},
    {"restore", .of_host = progress_of_restore},
    {"wake", .of_host = progress_of_wake},
    {"maintenance", .of_host = progress_of_maintenance,
     .add_warnings = progress_add_maintenance_warnings},
    {"removal", .of_host = progress_of_removal},
    {"roll", .of_cluster = leader_get_roll_progress},
    {"shutdown", .of_cluster = leader_get_shutdown_progress},
    {"start", .of_cluster = leader_get_start_progress},
};

struct progress_context api_get_progress_context(const struct api_context *c)
{
    return leader_get_progress_context(c->duty, c->step, c->view, c->state);
}

json_t *api_get_progress(const struct api_context *c, const char *kind, const char *name)
{
    const struct progress_context context = api_get_progress_context(c);
    const struct kind *found = FIND_BY_TEXT(kinds, ARRAY_SIZE(kinds), name, kind);
    struct progress progress;
    REQUIRE(found != NULL);
    if (found->of_host != NULL)
        found->of_host(&context, name, &progress);
    else
        found->of_cluster(c->duty, &context, &progress);
    return progress_to_json(&progress);
}

json_t *api_get_plan_progress(const struct api_context *c, const struct plan *p)
{
    const struct progress_context context = api_get_progress_context(c);
    struct progress progress;
    progress_of_plan(&context, p, &progress);
    return progress_to_json(&progress);
}

/* ---- the route ---- */

/* A misspelt name must not look like a host that has been restored. */
static int check_host(const struct api_context *c, const struct kind *kind, const char *host,
                      struct err *err)
{
    if (!admin_is_host_name(host))
        return err_set(err, ERR_INVALID, "\"%.64s\" is not a host name", host);
    bool is_known = view_find(c->view, host) != NULL || state_power(c->state, host) != NULL ||
                    admin_host(state_admin(c->state), host) != NULL;
    if (is_known || kind->of_host == progress_of_removal)
        return 0;
    return err_set(err, ERR_NOT_FOUND, "there is no host \"%s\"; try: skein host list", host);
}

static int describe_one(const struct api_context *c, const struct kind *kind, const char *name,
                        struct progress *ret, json_t *warnings, struct err *err)
{
    const struct progress_context context = api_get_progress_context(c);
    if (kind->of_host == NULL) {
        struct plan *plan;
        if (api_find_plan(c, name, &plan, err) < 0)
            return -(int)err->code;
        progress_of_plan(&context, plan, ret);
        return 0;
    }
    if (check_host(c, kind, name, err) < 0)
        return -(int)err->code;
    kind->of_host(&context, name, ret);
    if (kind->add_warnings != NULL)
        kind->add_warnings(&context, name, warnings);
    return 0;
}

/* Splits `names` in place. */
static int describe_all(const struct api_context *c, const struct kind *kind, char *names,
                        struct progress *ret, json_t *warnings, struct err *err)
{
    struct progress_names all = {0};
    while (names != NULL) {
        const char *name = strsep(&names, ",");
        struct progress one;
        if (name[0] == '\0')
            return err_set(err, ERR_INVALID, "the parameter name has an empty item");
        if (describe_one(c, kind, name, &one, warnings, err) < 0)
            return -(int)err->code;
        if (all.n == 0 || progress_precedes(&one, ret))
            *ret = one;
        progress_add_name(&all, name);
    }
    if (all.n > 1 && ret->code == PROGRESS_DONE)
        progress_set(ret, PROGRESS_DONE, NULL, "the %s is complete for %s", kind->name, all.text);
    return 0;
}

static int refuse_kind(struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        buf_addf(&names, "%s%s", i > 0 ? ", " : "", kinds[i].name);
    return err_set(err, ERR_INVALID, "the parameter kind must be one of: %s", names.data);
}

int api_show_progress(const struct api_context *c, const struct api_request *r, json_t **ret,
                      struct err *err)
{
    _cleanup_(freep) char *kind_name = api_query_text(r->query, "kind");
    _cleanup_(freep) char *names = api_query_text(r->query, "name");
    _cleanup_json_ json_t *warnings = json_array();
    const struct kind *kind = FIND_BY_TEXT(kinds, ARRAY_SIZE(kinds), name, or_empty(kind_name));
    if (kind == NULL)
        return refuse_kind(err);
    if (kind->of_cluster != NULL) {
        *ret = json_pack("{s:o, s:O}", "progress", api_get_progress(c, kind->name, NULL),
                         "warnings", warnings);
        return 0;
    }
    if (names == NULL)
        return err_set(err, ERR_INVALID, "the kind %s requires the parameter name", kind->name);

    struct progress progress;
    /* Browsers and HTTP libraries escape the commas. */
    for (char *comma; (comma = strcasestr(names, "%2c")) != NULL;) {
        *comma = ',';
        memmove(comma + 1, comma + 3, strlen(comma + 3) + 1);
    }
    if (describe_all(c, kind, names, &progress, warnings, err) < 0)
        return -(int)err->code;
    *ret = json_pack("{s:o, s:O}", "progress", progress_to_json(&progress), "warnings", warnings);
    return 0;
}
