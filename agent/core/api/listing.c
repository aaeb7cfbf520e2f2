#include "agent/core/api/listing.h"

#include "agent/core/api/handover.h"
#include "agent/core/api/parts.h"
#include "proto/canon.h"

struct listing_input {
    const struct api_context *context;
    const struct api_request *request;
    api_get *get;
    api_show *show;
    const struct caller *caller;
};

struct listing {
    struct api *api;
    struct caller caller;
};

static int write_response(void *input, struct buf *result, struct err *err)
{
    const struct listing_input *in = input;
    _cleanup_json_ json_t *body = NULL;
    if (in->get != NULL)
        body = in->get(in->context);
    else if (in->show(in->context, in->request, &body, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    REQUIRE(text != NULL);
    if (in->caller->remote)
        return api_pack_response(in->context->step, in->caller, text, strlen(text), result, err);
    buf_adds(result, text);
    return 0;
}

static void send_response(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct listing *listing = context;
    const struct caller *to = &listing->caller;
    size_t len = result->len;
    listing->api->n_listings--;
    api_drop_request(listing->api, to);
    if (err->code != ERR_OK)
        api_answer_err(&(struct api_context){.step = s}, to, err);
    else if (to->remote)
        api_send_packed(s, to, 200, result);
    else
        effect_answer_text(s, to->token, 200, buf_take(result), len);
}

static size_t api_listing_size(const struct api_context *c)
{
    return MAX(view_count_vms(c->view), ha_count_vms(state_ha(c->state)));
}

void api_start_listing(struct api *api, struct api_context *c, const struct caller *caller,
                       const struct api_request *r, api_get *get, api_show *show)
{
    struct listing_input input = {c, r, get, show, caller};
    struct listing *listing = xmemdup(&(struct listing){api, *caller}, sizeof *listing);
    api->n_listings++;
    task_run(c->step, TASK_ORDINARY, api_listing_size(c), write_response, &input,
             &(struct task){send_response, free, listing});
}
