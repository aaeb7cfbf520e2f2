/* placement_tags.c - the option --tag of skein vm place and skein vm start. */
#include "agent/ctl/plan/placement.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/tag_list.h"
#include "proto/canon.h"

int placement_add_tags_to_request(json_t *request, const char *const *lists, struct err *err)
{
    _cleanup_json_ json_t *tags = json_object();
    if (*lists == NULL)
        return 0;
    for (; *lists != NULL; lists++)
        if (tag_list_parse_into_object(*lists, tags, err) < 0)
            return err_wrap(err, "--tag");
    JSON_EACH_MEMBER (key, value, tags)
        if (tag_check(key, json_string_value(value), err) < 0)
            return err_wrap(err, "--tag");
    json_object_update_missing(tags, json_object_get(request, "tags"));
    return json_object_set(request, "tags", tags);
}
