/* replay_text.c - writes the snapshot of a replay. Most facts about a VM stay the same for hours,
 * so their text is kept, and only its measurements are written for each sample. */
#include "planner/trace/replay_parts.h"
#include "proto/canon.h"
#include "proto/canon_number.h"

/* A measurement in a group, such as pressure.cpu, stays in the VM's doc. */
static const struct {
    const char *group, *key, *prefix;
} values[N_VM_VALUES] = {

#define X(member, wire, type, group, key, ...) {#group, #key, "\"" #key "\":"},
    VM_METRICS(X)
#undef X
};

static bool is_in_doc(size_t value)
{
    return strcmp(values[value].group, "top") != 0;
}

void fleet_take_vm_values(struct fleet_vm *vm)
{
    for (size_t i = 0; i < N_VM_VALUES; i++) {
        vm->values[i] = QUANTITY_UNKNOWN;
        if (is_in_doc(i))
            continue;
        const json_t *number = json_object_get(vm->doc, values[i].key);
        if (json_is_number(number))
            vm->values[i] = canon_to_milli(number);
        json_object_del(vm->doc, values[i].key);
    }
}

json_t *fleet_edit_vm(struct fleet_vm *vm)
{
    vm->text.len = 0;
    return vm->doc;
}

static int write_vm(struct fleet_vm *vm, struct buf *out, struct err *err)
{
    if (vm->text.len == 0 && canon_append(vm->doc, &vm->text, err) < 0)
        return -(int)err->code;
    buf_add(out, "{", 1);
    for (size_t i = 0; i < N_VM_VALUES; i++) {
        if (vm->values[i] == QUANTITY_UNKNOWN || is_in_doc(i))
            continue;
        buf_adds(out, values[i].prefix);
        canon_add_milli(vm->values[i], out);
        buf_add(out, ",", 1);
    }
    buf_add(out, vm->text.data + 1, vm->text.len - 1); /* a VM has at least its name or UUID */
    return 0;
}

/* Appends the object's members and its closing brace. `out` ends with a comma or a brace. */
static int write_rest(const json_t *object, struct buf *out, struct err *err)
{
    _cleanup_(buf_done) struct buf text = {0};
    if (canon_append(object, &text, err) < 0)
        return -(int)err->code;
    buf_add(out, text.data + 1, text.len - 1);
    return 0;
}

int replay_write_text(struct replay *r, struct buf *out, struct err *err)
{
    _cleanup_json_ json_t *rest = json_copy(r->doc);
    const char *separator = "";
    buf_adds(out, "{\"history\":{"); /* in this place, the worker need not parse it */
    if (write_rest(json_object_get(r->doc, "history"), out, err) < 0)
        return -(int)err->code;
    out->len--; /* the VMs come last, so that a search for another member need not skip them */
    past_write_vms(r, out);
    buf_adds(out, "},\"vms\":[");
    for (struct fleet_vm *vm = r->vms; vm < r->vms + r->t->n_vms; vm++) {
        if (vm->gone)
            continue;
        buf_adds(out, separator);
        separator = ",";
        if (write_vm(vm, out, err) < 0)
            return -(int)err->code;
    }
    buf_adds(out, "],");
    json_object_del(rest, "vms");
    json_object_del(rest, "history");
    return write_rest(rest, out, err);
}
