#include "agent/core/api/reception_health.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/woken_host.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Returns NULL for a host that is not expected to receive Skein's own migrations now. */
static const Skein__Reception *get_reception(const struct api_context *c,
                                             const struct view_host *host)
{
    if (host->capability == NULL || host->capability->managed != NULL)
        return NULL;
    if (!reports_are_recent(host, c->step))
        return NULL;
    if (admin_host_state(state_admin(c->state), host->name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return NULL;
    return host->capability->reception;
}

static void check_host(const char *host, const Skein__Reception *reception, json_t *health)
{
    if (reception->obstacle != NULL)
        api_add_finding(health, CHECK_CANNOT_RECEIVE, host,
                        json_sprintf("no VM can migrate to %s: %s", host, reception->obstacle));
    else if (reception->doubt != NULL)
        api_add_finding(health, CHECK_CANNOT_RECEIVE, host,
                        json_sprintf("migrations to %s may fail: %s", host, reception->doubt));
}

static void check_woken_host(const struct api_context *c, const struct view_host *host,
                             json_t *health)
{
    struct err change;
    if (admin_host_state(state_admin(c->state), host->name) == SKEIN__HOST_STATE__HOST_MAINTENANCE)
        return;
    if (woken_host_check(host, c->state, c->step, &change) == 0)
        return;
    _cleanup_(freep) char *remedy = woken_host_suggest_remedy(host, c->state, c->step);
    api_add_finding(health, CHECK_CANNOT_RECEIVE, host->name,
                    json_sprintf("no VM can migrate to %s: %s", host->name, change.msg));
    json_put_text(json_array_get(health, json_array_size(health) - 1), "remedy", remedy);
}

/* hooks maps the name of each hook to the set of hosts that have it. */
static void collect_hooks(const char *host, const Skein__Reception *reception, json_t *hooks)
{
    for (size_t i = 0; i < reception->n_hooks; i++) {
        const char *hook = reception->hooks[i], *digest = strrchr(hook, ' ');
        if (digest == NULL)
            continue;
        _cleanup_(freep) char *name = xasprintf("%.*s", (int)(digest - hook), hook);
        json_object_set_new(json_put_object(hooks, name), host, json_true());
    }
}

static void check_hook(const struct api_context *c, const char *name, json_t *owners,
                       json_t *health)
{
    const char *first = NULL;
    size_t n = 0;
    FOR_EACH_VIEW_HOST (host, c->view) {
        if (get_reception(c, host) == NULL || json_object_get(owners, host->name) != NULL)
            continue;
        if (first == NULL)
            first = host->name;
        n++;
    }
    if (first == NULL)
        return;
    _cleanup_(freep) char *more = n > 1 ? xasprintf(" and %zu more", n - 1) : xstrdup("");
    api_add_finding(
        health, CHECK_HOOK_MISSING, name,
        json_sprintf("the libvirt hook %s of %s is missing on %s%s, so VMs that may need it "
                     "cannot migrate there",
                     name, json_object_iter_key(json_object_iter(owners)), first, more));
}

void api_check_reception(const struct api_context *c, json_t *health)
{
    /* Only the leader has current reports, and a single host receives no migrations. */
    if (!api_leads(c) || view_count(c->view) < 2)
        return;
    _cleanup_json_ json_t *hooks = json_object();
    FOR_EACH_VIEW_HOST (host, c->view) {
        const Skein__Reception *reception = get_reception(c, host);
        /* A host has one such finding, and its own obstacle comes first. */
        if (reception == NULL || (reception->obstacle == NULL && reception->doubt == NULL))
            check_woken_host(c, host, health);
        if (reception == NULL)
            continue;
        check_host(host->name, reception, health);
        collect_hooks(host->name, reception, hooks);
    }
    JSON_EACH_MEMBER (name, owners, hooks)
        check_hook(c, name, owners, health);
}
