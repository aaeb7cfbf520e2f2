/* api/reservations.c - list and release the reservations of placements, and answer a request once
 * the voters have stored its changes to the reservations. */
#include "agent/core/api/api_priv.h"
#include "agent/core/planning/placement.h"
#include "proto/canon.h"

#define RELEASE_MAX 4096 /* bytes of a request */

void api_answer_reserved(struct api *api, struct api_context *c, const struct caller *caller,
                         json_t *answer)
{
    uint64_t token =
        planning_replicate_reservations(leader_get_planning(c->duty), c->step, c->view, OWNER_API);
    if (token == 0)
        api_answer(c, caller, 200, answer);
    else
        api_add_call(api, &(struct call){.stage = CALL_PROPOSED,
                                         .caller = *caller,
                                         .answer = answer,
                                         .key = token,
                                         .is_reservation = true});
}

json_t *api_show_reservations(const struct api_context *c)
{
    planning_load_reservations(leader_get_planning(c->duty), c->step, c->state);
    return json_pack("{s:o}", "reservations",
                     reservations_describe(planning_reservations(leader_get_planning(c->duty)),
                                           c->view, c->step->now));
}

int api_release(struct api *api, struct api_context *c, const struct caller *caller,
                const struct api_request *r, struct err *err)
{
    _cleanup_json_ json_t *request = NULL, *released = NULL;
    if (!api_leads(c))
        return api_hand_on(api, c, caller, r, false, err);
    if (!api_can_wait(api, err))
        return -(int)err->code;
    if (strcmp(r->query, API_READ_ONLY) == 0)
        return err_set(err, ERR_DENIED,
                       "releasing a reservation requires the operator or admin role");
    if (r->body_len > 0 && r->body_len <= RELEASE_MAX)
        request = json_loadb((const char *)r->body, r->body_len, JSON_REJECT_DUPLICATES, NULL);
    const char *name = json_string_value(json_object_get(request, "reservation"));
    if (name == NULL || json_object_size(request) != 1)
        return err_set(err, ERR_INVALID,
                       "the request must be {\"reservation\": the ID, or a VM's name or UUID}");
    planning_load_reservations(leader_get_planning(c->duty), c->step, c->state);
    int rc = reservations_release(planning_reservations(leader_get_planning(c->duty)), c->view,
                                  c->step->now, name, &released, err);
    if (rc == 0)
        api_answer_reserved(api, c, caller, json_pack("{s:O}", "released", released));
    return rc;
}
