/* api/fence.c - fencing in the API and in the health findings. */
#include "agent/core/api/api_priv.h"

#include "agent/core/api/ha.h"
#include "agent/core/fence/fence.h"
#include "proto/base/shell.h"

/* A BMC without power never answers, and a confirmation exists for that case. */
#define BMC_ANSWER_MS (API_TIMEOUT_MS / 2)

static struct fence_context fence_context_of(const struct api_context *c)
{
    return (struct fence_context){.step = c->step,
                                  .view = c->view,
                                  .state = c->state,
                                  .consent = ha_consent(state_ha(c->state)),
                                  .leader = c->leader};
}

int api_show_fence(const struct api_context *c, const struct api_request *r _unused_, json_t **ret,
                   struct err *err)
{
    struct fence_context context = fence_context_of(c);
    if (c->fence == NULL)
        return err_set(err, ERR_UNSUPPORTED, "this agent does not fence");
    *ret = fence_show(c->fence, &context);
    return 0;
}

json_t *api_fencing_json(const struct api_context *c, const char *only)
{
    struct fence_context context = fence_context_of(c);
    json_t *list = json_array();
    for (size_t i = 0; c->fence != NULL && i < view_count(c->view); i++) {
        const struct view_host *h = view_at(c->view, i);
        if ((only != NULL && strcmp(only, h->name) != 0) ||
            (h->summary != NULL && h->summary->witness))
            continue;
        json_array_append_new(list, json_pack("{s:s, s:o}", "host", h->name, "fencers",
                                              fence_show_fencers(c->fence, &context, h->name)));
    }
    return list;
}

int api_check_host_is_not_on(const struct api_context *c, const char *host, msec since,
                             struct err *err)
{
    if (c->fence == NULL)
        return 0;
    enum fence_reading reading = fence_read_power(c->fence, c->step, host, since);
    if (reading == FENCE_READS_PENDING && c->step->now.mono - since < BMC_ANSWER_MS)
        return err_set(err, ERR_STALE, "the BMC of %s has not answered yet", host);
    if (reading != FENCE_READS_ON)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "the BMC of %s reports that the power is on, so its VMs may still be running; "
                   "switch the host off and confirm again, or, if the BMC is wrong or the host "
                   "cannot reach its storage any more, run: %s",
                   host, SHELL("skein ha confirm --force %s", host));
}

void api_check_fencing(const struct api_context *c, json_t *health)
{
    struct fence_context context = fence_context_of(c);
    if (c->fence != NULL && api_leads(c))
        fence_health(c->fence, &context, health);
    if (view_count(c->view) == 2 && c->step->conf->n_voters < 3)
        api_add_finding(health, CHECK_NO_WITNESS, "hosts",
                        json_sprintf("%s and %s cannot tell a failed host from a failed link, "
                                     "so high availability needs a witness as a third voter",
                                     view_at(c->view, 0)->name, view_at(c->view, 1)->name));
}
