/* backup.c - the difference that the restore of a backup would make. */
#include "agent/ctl/common/backup_image.h"
#include "agent/ctl/config/cmd_config_file.h"
#include "agent/ctl/config/difference.h"
#include "proto/base/shell.h"
#include "proto/json_write.h"

static json_t *parse_bytes(const ProtobufCBinaryData *bytes)
{
    return json_loadb((const char *)bytes->data, bytes->len, 0, NULL);
}

static void add_settings(struct configuration *c, const Skein__Settings *settings)
{
    for (size_t i = 0; settings != NULL && i < settings->n_commands; i++) {
        for (size_t k = 0; k < settings->commands[i]->n_values; k++) {
            const Skein__Setting *v = settings->commands[i]->values[k];
            enum config_kind kind =
                starts_with(or_empty(v->key), "tag.") ? CONFIG_TAG : CONFIG_SETTING;
            json_put_string(c->items[kind], v->key, v->setting);
        }
    }
}

static json_t *version_json(const Skein__PolicyVersion *v)
{
    if (v == NULL)
        return NULL;
    return json_pack("{s:s, s:s%}", "digest", v->digest, "source", v->source.data, v->source.len);
}

/* The current standing orders stay, unless they were lost with the state. */
static void add_policies(struct configuration *c, const Skein__StateImage *image,
                         const json_t *current_orders, bool is_lost)
{
    _cleanup_json_ json_t *orders = json_deep_copy(current_orders);
    JSON_EACH (order, orders) /* an order can cover the restored version again */
        json_object_del(order, "problem");
    for (size_t i = 0; is_lost && json_array_size(current_orders) == 0 && i < image->n_orders; i++)
        json_array_append_new(orders, parse_bytes(&image->orders[i]->command));
    for (size_t i = 0; i < image->n_policies; i++) {
        const Skein__PolicyRecord *p = image->policies[i];
        _cleanup_json_ json_t *record =
            json_pack("{s:s, s:o*, s:o*, s:s*, s:o*}", "name", p->name, "active",
                      version_json(p->active), "shadow", version_json(p->shadow), "mode",
                      p->switched_to, "switched", p->switched_to != NULL ? json_object() : NULL);
        configuration_add_policy_record(c, record, orders);
    }
}

/* Gives the configuration that agent/core/state/restore.c would produce. */
static int read_backup(const json_t *file, const struct live_cluster *live, bool is_lost,
                       struct configuration *c, struct err *err)
{
    Skein__StateImage *image = NULL;
    if (!json_path_equals(file, "backup.cluster_uuid", text_of(live->status, "cluster_uuid")))
        return err_set(err, ERR_DENIED, "the backup belongs to another cluster");
    int rc = backup_image_decode(file, &image, err);
    if (image == NULL)
        return rc;
    add_settings(c, image->settings);
    for (size_t i = 0; i < image->n_rules; i++) {
        const Skein__Rule *r = image->rules[i];
        _cleanup_json_ json_t *rule = parse_bytes(&r->rule);
        configuration_add_rule(c, or_empty(r->name), rule,
                               r->has_suspended_until_ms ? NULL : r->suspended_to);
    }
    add_policies(c, image, live->orders, is_lost);
    json_object_update(c->items[CONFIG_HA], live->config.items[CONFIG_HA]);
    if (!json_path_is_true(c->items[CONFIG_HA], CONFIG_HA_ITEM ".enabled") &&
        image->inventory != NULL && image->inventory->consent != NULL) {
        _cleanup_json_ json_t *options = parse_bytes(&image->inventory->consent->command);
        configuration_set_ha(c, options);
    }
    skein__state_image__free_unpacked(image, NULL);
    return 0;
}

/* Returns a new list of the policies whose automation the restore stops, and warns of them. */
static json_t *list_stopped_policies(const struct difference *d)
{
    json_t *names = json_array();
    JSON_EACH_MEMBER (name, after, d->changes[CONFIG_POLICY]) {
        const json_t *before = json_object_get(d->live->config.items[CONFIG_POLICY], name);
        if (!json_path_equals(before, "mode", "auto") || json_path_equals(after, "mode", "auto"))
            continue;
        json_array_append_new(names, json_string(name));
        fprintf(
            stderr,
            "warning: the restore stops the automation of %s; to resume it, run afterwards: %s\n",
            name, SHELL("skein policy auto %s", name));
    }
    return names;
}

json_t *config_show_restore_difference(const struct cli *cli, const json_t *file, FILE *to)
{
    _cleanup_(live_cluster_done) struct live_cluster live = {0};
    _cleanup_(configuration_done) struct configuration restored;
    _cleanup_(difference_done) struct difference d = {
        .live = &live, .wanted = &restored, .prunes = true};
    _cleanup_json_ json_t *cluster = NULL;
    struct err err;
    configuration_init(&restored);
    fflush(to);
    if (cli_call(cli, "/v1/cluster", NULL, &cluster, &err) < 0 ||
        live_cluster_fetch(cli, &live, &err) < 0 ||
        read_backup(file, &live, text_at(cluster, "state_lost_at") != NULL, &restored, &err) < 0 ||
        difference_compute(cli, &d, &err) < 0) {
        fprintf(stderr, "warning: cannot compare the backup with the cluster: %s\n", err.msg);
        return NULL;
    }
    json_t *result = difference_to_json(&d);
    fprintf(to, "\n%s\n",
            d.n_changes > 0 ? text_of(result, "diff") : "The configuration is unchanged.");
    fflush(to);
    json_object_set_new(result, "stopped_policies", list_stopped_policies(&d));
    return result;
}
