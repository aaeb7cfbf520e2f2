#include "agent/ctl/certificates/handover.h"

#include "agent/ctl/common/backup_image.h"
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/cert_args.h"
#include "planner/core/model/tag_key.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

void handover_high_availability(json_t *steps, const json_t *entries)
{
    static const char *const options[] = {"tags", "fencers", "fence_timeout_s", "fences_per_hour",
                                          "power_on"};
    json_t *command = json_pack("{s:s, s:b}", "type", "ha-enable", "until_revoked", true);
    JSON_COPY_MEMBERS(command, json_array_get(entries, 0), options);
    batch_add(steps, "/v1/ha", command);
}

void handover_orders(json_t *steps, const json_t *entries)
{
    static const char *const members[] = {"name",     "policy",      "policy_digest",  "classes",
                                          "hosts",    "max_actions", "moves_per_hour", "windows",
                                          "rollback", "alerts_from", "until_revoked"};
    JSON_EACH (order, entries) {
        json_t *command = json_pack("{s:s}", "type", "order");
        JSON_COPY_MEMBERS(command, order, members);
        json_t *step = batch_add(steps, "/v1/orders", command);
        /* Such an order replaces the policy's previous one. */
        if (json_path_is_true(order, "until_revoked"))
            continue;
        json_put_integer(step, "needed_ms", time_at(order, "expires_at") - args_now());
        batch_add_order_removal(steps, order);
    }
}

/* Takes command, and lets it end with the entry. Returns false if that has expired meanwhile. */
static bool add_until(json_t *steps, const json_t *entry, const char *route, json_t *command)
{
    json_int_t seconds = (time_at(entry, "until") - args_now()) / 1000;
    json_put_integer(command, "seconds", seconds);
    if (text_of(entry, "reason")[0] != '\0')
        json_object_set(command, "reason", json_object_get(entry, "reason"));
    if (seconds > 0)
        batch_add(steps, route, command);
    else
        json_decref(command);
    return seconds > 0;
}

void handover_holds(json_t *steps, const json_t *entries)
{
    JSON_EACH (hold, entries)
        add_until(steps, hold, "/v1/holds",
                  json_pack("{s:s, s:s, s:s}", "type", "hold", "vm", text_of(hold, "vm"), "uuid",
                            text_of(hold, "uuid")));
}

void handover_freezes(json_t *steps, const json_t *entries)
{
    JSON_EACH (freeze, entries) {
        json_t *command = json_pack("{s:s}", "type", "freeze");
        if (!json_path_is_true(freeze, "suspends_ha"))
            json_object_set_new(command, "keep_ha", json_true());
        if (add_until(steps, freeze, "/v1/freezes", command))
            batch_add(steps, "/v1/freezes",
                      json_pack("{s:s, s:s}", "type", "unfreeze", "freeze", text_of(freeze, "id")));
    }
}

int handover_reveal_settings(const struct cli *cli, const struct signer *signer,
                             const json_t *entries, struct err *err)
{
    _cleanup_json_ json_t *file = NULL;
    Skein__StateImage *image = NULL;
    if (sign_post(cli, signer, json_pack("{s:s}", "type", "cluster-backup"), "/v1/cluster", &file,
                  err) < 0 ||
        backup_image_decode(file, &image, err) < 0)
        return -(int)err->code;
    const Skein__Settings *settings = image->settings;
    for (size_t i = 0; settings != NULL && i < settings->n_commands; i++) {
        for (size_t k = 0; k < settings->commands[i]->n_values; k++) {
            const Skein__Setting *value = settings->commands[i]->values[k];
            json_put_string(json_find_object_by_string(entries, "key", value->key), "stored",
                            value->setting);
        }
    }
    skein__state_image__free_unpacked(image, NULL);
    return 0;
}

void handover_settings(json_t *steps, const json_t *entries)
{
    _cleanup_json_ json_t *values = json_object();
    JSON_EACH (setting, entries)
        if (text_at(setting, "stored") != NULL) /* it may have been removed meanwhile */
            json_object_set(values, text_of(setting, "key"), json_at(setting, "stored"));
    batch_add_values(steps, values);
}

void handover_tags(json_t *steps, const json_t *entries)
{
    _cleanup_json_ json_t *values = json_object();
    JSON_EACH (tag, entries) {
        bool is_host = json_path_equals(tag, "kind", tag_kind_name(TAG_HOST));
        _cleanup_(freep) char *key =
            tag_setting(is_host ? TAG_HOST : TAG_VM, text_of(tag, "id"), text_of(tag, "key"));
        json_object_set(values, key, json_at(tag, "value"));
    }
    batch_add_values(steps, values);
}
