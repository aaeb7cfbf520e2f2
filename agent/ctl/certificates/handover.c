#include "agent/ctl/certificates/handover.h"

#include "agent/ctl/common/backup_image.h"
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/cert_args.h"
#include "planner/core/model/tag_key.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

int handover_high_availability(const struct cli *cli, const struct signer *signer,
                               const json_t *entries, struct err *err)
{
    static const char *const options[] = {"tags", "fencers", "fence_timeout_s", "fences_per_hour",
                                          "power_on"};
    json_t *command = json_pack("{s:s, s:b}", "type", "ha-enable", "until_revoked", true);
    JSON_COPY_MEMBERS(command, json_array_get(entries, 0), options);
    _cleanup_json_ json_t *response = NULL;
    return sign_post(cli, signer, command, "/v1/ha", &response, err);
}

static int hand_over_order(const struct cli *cli, const struct signer *signer, const json_t *order,
                           struct err *err)
{
    static const char *const members[] = {"name",     "policy",      "policy_digest",  "classes",
                                          "hosts",    "max_actions", "moves_per_hour", "windows",
                                          "rollback", "alerts_from", "until_revoked"};
    json_t *command = json_pack("{s:s}", "type", "order");
    JSON_COPY_MEMBERS(command, order, members);
    _cleanup_json_ json_t *steps = json_array();
    batch_add(steps, "/v1/orders", command);
    /* Such an order replaces the policy's previous one. */
    if (json_path_is_true(order, "until_revoked"))
        return batch_post(cli, signer, 0, steps, NULL, err);
    batch_add_order_removal(steps, order);
    return batch_post(cli, signer, time_at(order, "expires_at") - args_now(), steps, NULL, err);
}

int handover_orders(const struct cli *cli, const struct signer *signer, const json_t *entries,
                    struct err *err)
{
    JSON_EACH (order, entries)
        if (hand_over_order(cli, signer, order, err) < 0)
            return err_wrap(err, "order %s", text_of(order, "name"));
    return 0;
}

/* Takes command, and lets it end with the entry. An entry that has expired meanwhile is skipped. */
static int post_until(const struct cli *cli, const struct signer *signer, const json_t *entry,
                      json_t *command, const char *route, struct err *err)
{
    json_int_t seconds = (time_at(entry, "until") - args_now()) / 1000;
    if (seconds <= 0) {
        json_decref(command);
        return 0;
    }
    json_object_set_new(command, "seconds", json_integer(seconds));
    _cleanup_json_ json_t *response = NULL;
    return sign_post(cli, signer, command, route, &response, err);
}

int handover_holds(const struct cli *cli, const struct signer *signer, const json_t *entries,
                   struct err *err)
{
    JSON_EACH (hold, entries) {
        json_t *command = json_pack("{s:s, s:s, s:s}", "type", "hold", "vm", text_of(hold, "vm"),
                                    "uuid", text_of(hold, "uuid"));
        if (post_until(cli, signer, hold, command, "/v1/holds", err) < 0)
            return err_wrap(err, "the hold of %s", text_of(hold, "vm"));
    }
    return 0;
}

int handover_freezes(const struct cli *cli, const struct signer *signer, const json_t *entries,
                     struct err *err)
{
    JSON_EACH (freeze, entries) {
        json_t *command = json_pack("{s:s}", "type", "freeze");
        if (!json_path_is_true(freeze, "suspends_ha"))
            json_object_set_new(command, "keep_ha", json_true());
        if (post_until(cli, signer, freeze, command, "/v1/freezes", err) < 0)
            return err_wrap(err, "freeze %.12s", text_of(freeze, "id"));
    }
    return 0;
}

static int set_values(const struct cli *cli, const struct signer *signer, const json_t *values,
                      struct err *err)
{
    _cleanup_json_ json_t *steps = json_array();
    batch_add_values(steps, values);
    return batch_post(cli, signer, 0, steps, NULL, err);
}

/* Adds all settings to `values`. Only a backup reveals the secrets. */
static int fetch_stored_values(const struct cli *cli, const struct signer *signer, json_t *values,
                               struct err *err)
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
            json_put_string(values, value->key, value->setting);
        }
    }
    skein__state_image__free_unpacked(image, NULL);
    return 0;
}

int handover_settings(const struct cli *cli, const struct signer *signer, const json_t *entries,
                      struct err *err)
{
    _cleanup_json_ json_t *stored = json_object(), *values = json_object();
    if (fetch_stored_values(cli, signer, stored, err) < 0)
        return -(int)err->code;
    JSON_EACH (setting, entries) {
        json_t *value = json_object_get(stored, text_of(setting, "key"));
        if (json_is_string(value)) /* it may have been removed meanwhile */
            json_object_set(values, text_of(setting, "key"), value);
    }
    return set_values(cli, signer, values, err);
}

int handover_tags(const struct cli *cli, const struct signer *signer, const json_t *entries,
                  struct err *err)
{
    _cleanup_json_ json_t *values = json_object();
    JSON_EACH (tag, entries) {
        bool is_host = json_path_equals(tag, "kind", tag_kind_name(TAG_HOST));
        _cleanup_(freep) char *key =
            tag_setting(is_host ? TAG_HOST : TAG_VM, text_of(tag, "id"), text_of(tag, "key"));
        json_object_set(values, key, json_at(tag, "value"));
    }
    return set_values(cli, signer, values, err);
}
