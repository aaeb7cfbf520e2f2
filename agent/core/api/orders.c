/* orders.c - lists the standing orders. */
#include "agent/core/api/api_priv.h"
#include "agent/core/plan/plan.h"
#include "agent/core/state/scheduled_drains.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Returns the ID of the passkey that signed the command, or JSON's null. */
static json_t *passkey_of(const Skein__Vote *v)
{
    _cleanup_json_ json_t *envelope =
        json_loadb((const char *)v->envelope.data, v->envelope.len, 0, NULL);
    return json_pack("s?", text_at(envelope, "passkey.id"));
}

json_t *api_put_signer(json_t *object, const Skein__Vote *v)
{
    json_object_set_new(object, "certificate", plan_signer(v));
    json_object_set_new(object, "passkey", passkey_of(v));
    return object;
}

json_t *api_order_json(const Skein__Vote *v, uint64_t since)
{
    return json_pack("{s:s, s:s, s:o, s:o}", "person", v->person, "reason", v->reason, "since",
                     canon_time(since), "passkey", passkey_of(v));
}

static json_t *standing_json(const struct state *state, const Skein__Vote *v)
{
    json_t *command = json_loadb((const char *)v->command.data, v->command.len, 0, NULL);
    struct order order;
    struct err err;
    json_t *o = state_read_order(v, &order, &err) < 0 /* a roll does not spell these out */
                    ? json_object()
                    : json_pack("{s:s, s:s, s:i}", "name", order.name, "policy", order.policy,
                                "moves_per_hour", (int)order.moves_per_hour);
    static const char *const keys[] = {"name",     "policy",      "policy_digest",  "classes",
                                       "hosts",    "max_actions", "moves_per_hour", "windows",
                                       "rollback", "alerts_from", "until_revoked",  "site",
                                       "to_site",  "wave_size",   "together",       "start_at"};
    JSON_COPY_MEMBERS(o, command, keys);
    if (json_object_get(o, "start_at") != NULL)
        json_object_set_new(o, "started",
                            json_boolean(state_scheduled_drain_has_started(state, v)));
    api_put_signer(o, v);
    json_object_set_new(o, "id", json_stringn(v->key, MIN(strlen(v->key), (size_t)12)));
    json_object_set_new(o, "digest", json_string(v->key));
    json_object_set_new(o, "person", json_string(v->person));
    json_object_set_new(o, "reason", json_string(v->reason));
    json_object_set_new(o, "since", canon_time(v->at_ms));
    json_object_set_new(o, "expires_at", canon_time(v->expires_at_ms));
    json_decref(command);
    return o;
}

json_t *api_show_orders(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__Vote *const *orders = NULL;
    size_t n_orders = state_orders(c->state, &orders);
    for (size_t i = 0; i < n_orders; i++)
        if ((msec)orders[i]->expires_at_ms > c->step->now.wall)
            json_array_append_new(list, standing_json(c->state, orders[i]));
    api_mark_orders(c, list);
    return json_pack("{s:o}", "orders", list);
}
