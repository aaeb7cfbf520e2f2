#include "agent/core/api/selection.h"

#include "agent/core/orders/tags.h"
#include "planner/core/model/tag_list.h"
#include "proto/canon.h"

struct tagged_vm {
    const struct settings *settings;
    const Skein__VmDetail *vm;
};

static const char *get_tag(const void *subject, const char *key)
{
    const struct tagged_vm *tagged = subject;
    return tags_get_for_vm(tagged->settings, tagged->vm, key);
}

json_t *selection_list_vms(const struct api_context *c, const json_t *selectors, size_t limit)
{
    json_t *list = json_array();
    FOR_EACH_VIEW_HOST (host, c->view) {
        for (size_t i = 0; i < host->n_vms && json_array_size(list) < limit; i++) {
            const Skein__VmDetail *vm = host->vms[i];
            const struct tagged_vm tagged = {state_settings(c->state), vm};
            /* A migrating VM is on two hosts, and counts once. */
            if (tag_list_matches(selectors, get_tag, &tagged) &&
                view_vm(c->view, vm->uuid, NULL) == vm)
                json_array_append_new(list, json_pack("{s:s?, s:s, s:s}", "name", vm->name, "uuid",
                                                      vm->uuid, "host", host->name));
        }
    }
    return list;
}

int api_show_selection(const struct api_context *c, const struct api_request *r, json_t **ret,
                       struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(r->query, "tags");
    _cleanup_json_ json_t *selectors = json_array(), *tags = json_object();
    if (text == NULL)
        return err_set(err, ERR_INVALID, "the parameter \"tags\" is missing; try: tags=role=db");
    if (tag_list_parse(text, selectors, err) < 0)
        return -(int)err->code;
    /* A bare key selects VMs, but cannot be set as a tag. */
    struct err problem = {0};
    bool are_tags = tag_list_parse_into_object(text, tags, &problem) == 0;
    *ret = json_pack("{s:O, s:O?, s:s?, s:o}", "selectors", selectors, "tags",
                     are_tags ? tags : NULL, "problem", are_tags ? NULL : problem.msg, "vms",
                     selection_list_vms(c, selectors, SIZE_MAX));
    return 0;
}
