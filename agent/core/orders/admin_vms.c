#include "agent/core/orders/admin_vms.h"

#include "agent/core/orders/admin_priv.h"
#include "proto/canon.h"
#include "proto/json_read.h"

json_t *admin_split_by_vm(const json_t *command)
{
    bool is_release = json_path_equals(command, "type", "release-all");
    if (!is_release && !json_path_equals(command, "type", "hold"))
        return json_pack("[O]", command);

    json_t *first = json_copy(json_unconst(command));
    json_t *parts = json_pack("[o]", first);
    json_object_del(first, "with");
    JSON_EACH (item, json_at(command, "with")) {
        json_t *part = json_copy(first);
        json_object_del(part, "vm");
        json_object_del(part, "uuid");
        json_object_del(part, "metadata_until");
        if (is_release) /* a hold has one duration for all its VMs */
            json_object_del(part, "seconds");
        json_object_update(part, item);
        json_array_append_new(parts, part);
    }
    return parts;
}

int admin_read_part(const struct trust_command *t, json_t *part, struct admin_command *ret,
                    struct err *err)
{
    struct trust_command single = *t;
    single.command = part;
    return admin_read(&single, ret, err);
}

static struct holds copy_holds(const struct holds *list)
{
    struct holds copy = {.cap = list->n};
    copy.items = messages_copy(list->items, list->n, &copy.n);
    return copy;
}

static void swap_holds(struct holds *a, struct holds *b)
{
    struct holds first = *a;
    *a = *b;
    *b = first;
}

int admin_apply_to_vms(struct admin *a, const struct trust_command *t,
                       const ProtobufCBinaryData *envelope, msec at, struct err *err)
{
    _cleanup_json_ json_t *parts = admin_split_by_vm(t->command);
    _cleanup_(freep) struct admin_command *c = xmalloc(sizeof *c);
    _cleanup_(admin_clear) struct admin draft = {.holds = copy_holds(&a->holds),
                                                 .releases = copy_holds(&a->releases)};
    JSON_EACH (part, parts) {
        if (admin_read_part(t, part, c, err) < 0)
            return -(int)err->code;
        if (admin_apply(&draft, c, envelope, at, false, err) < 0)
            return err_wrap(err, "no VM was changed");
    }
    swap_holds(&a->holds, &draft.holds);
    swap_holds(&a->releases, &draft.releases);
    return 0;
}
