#include "agent/core/orders/fallbacks.h"

#include <stdio.h>

#include "proto/codec.h"
#include "proto/json_read.h"

/* In a command, or in what it says of one VM. */
static int read_fallback(const json_t *o, char *ret, size_t size, struct err *err)
{
    static const char *const known[] = {"wait", "skip", "restart", "shutdown", "suspend"};
    if (command_text(o, "fallback", false, ret, size, err) < 0)
        return -(int)err->code;
    if (ret[0] == '\0')
        snprintf(ret, size, "wait");
    if (texts_contain_n(known, ARRAY_SIZE(known), ret))
        return 0;
    return err_set(
        err, ERR_UNSUPPORTED,
        "command: \"fallback\" is \"%s\": expected wait, skip, restart, shutdown or suspend", ret);
}

int drain_fallbacks_parse(const json_t *command, struct fallbacks *ret, struct err *err)
{
    const json_t *list = json_object_get(command, "fallbacks");
    if (read_fallback(command, ret->all, sizeof ret->all, err) < 0)
        return -(int)err->code;
    if (list != NULL && !json_is_array(list))
        return err_set(err, ERR_INVALID, "command: \"fallbacks\" is not a list of VMs");
    if (json_array_size(list) > FALLBACKS_MAX)
        return err_set(err, ERR_LIMIT, "command: %zu VMs have a fallback, but the limit is %d",
                       json_array_size(list), FALLBACKS_MAX);
    JSON_EACH_AT (i, item, list) {
        struct vm_fallback *f = &ret->vms[i];
        if (command_item(item, "drain", "fallbacks", err) < 0 ||
            command_text(item, "vm", true, f->vm, sizeof f->vm, err) < 0 ||
            command_text(item, "uuid", true, f->uuid, sizeof f->uuid, err) < 0 ||
            read_fallback(item, f->what, sizeof f->what, err) < 0)
            return -(int)err->code;
        if (!uuid_is_valid(f->uuid))
            return err_set(err, ERR_INVALID, "command: fallbacks[%zu]: \"uuid\" is not a UUID", i);
        if (FIND_BY_TEXT(ret->vms, i, uuid, f->uuid) != NULL)
            return err_set(err, ERR_INVALID, "command: VM %s has two fallbacks", f->vm);
        ret->n++;
    }
    return 0;
}

bool drain_fallbacks_contain(const struct fallbacks *f, const char *what)
{
    return FIND_BY_TEXT(f->vms, f->n, what, what) != NULL || strcmp(f->all, what) == 0;
}

bool drain_fallbacks_shut_down(const struct fallbacks *f)
{
    return drain_fallbacks_contain(f, "shutdown") || drain_fallbacks_contain(f, "restart");
}

void drain_fallbacks_store_in_host_record(const struct fallbacks *f, Skein__HostAdmin *r)
{
    codec_free_message_list(TAKE_PTR(r->fallbacks), r->n_fallbacks);
    free(TAKE_PTR(r->fallback));
    r->n_fallbacks = 0;
    if (f == NULL)
        return;
    r->fallback = xstrdup(f->all);
    if (f->n > 0)
        r->fallbacks = xcalloc(f->n, sizeof *r->fallbacks);
    for (const struct vm_fallback *from = f->vms; from < f->vms + f->n; from++) {
        Skein__VmFallback one = SKEIN__VM_FALLBACK__INIT;
        one.uuid = (char *)from->uuid;
        one.vm = (char *)from->vm;
        one.fallback = (char *)from->what;
        r->fallbacks[r->n_fallbacks++] = (Skein__VmFallback *)codec_copy(&one.base);
    }
}
