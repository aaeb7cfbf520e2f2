/* api/tags.c - GET /v1/tags: the signed tags, and who set them. */
#include "agent/core/orders/tags.h"
#include "agent/core/api/api_priv.h"
#include "proto/canon.h"

json_t *api_show_tags(const struct api_context *c)
{
    const Skein__Settings *settings = settings_message(state_settings(c->state));
    json_t *list = json_array();
    for (size_t i = 0; i < settings->n_commands; i++) {
        const Skein__SettingsCommand *command = settings->commands[i];
        for (size_t k = 0; k < command->n_values; k++) {
            struct tag_key tag;
            if (tag_setting_parse(command->values[k]->key, &tag))
                json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:o}", "kind",
                                                      tag_kind_name(tag.kind), "id", tag.id, "key",
                                                      tag.key, "value", command->values[k]->setting,
                                                      "person", command->vote->person, "since",
                                                      canon_time(command->vote->at_ms)));
        }
    }
    return json_pack("{s:o}", "tags", list);
}
