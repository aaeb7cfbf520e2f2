/* drain_fallback.c - what becomes of VMs that a drain cannot move: of all, and of single ones. */
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/orders/drain.h"
#include "proto/canon.h"

static const char *const known[] = {"wait", "skip", "restart", "shutdown", "suspend"};

int drain_fallbacks_check(const struct cli *cli, struct drain_fallbacks *f)
{
    for (const char **text = f->texts; *text != NULL; text++) {
        const char *equals = strrchr(*text, '='), *what = equals != NULL ? equals + 1 : *text;
        if (!texts_contain_n(known, ARRAY_SIZE(known), what) || equals == *text)
            return cli_usage(
                cli,
                "--fallback %.64s: must be wait, skip, restart, shutdown or suspend; for one "
                "VM, use the form web1=restart",
                *text);
        if (equals == NULL && f->all != NULL)
            return cli_usage(cli,
                             "--fallback %s conflicts with %s; to set the fallback of one VM, use "
                             "the form web1=%s",
                             f->all, what, what);
        if (equals == NULL)
            f->all = what;
    }
    return 0;
}

static int add(struct drain_fallbacks *f, const json_t *vms, const struct drain_hosts *hosts,
               const char *text, struct err *err)
{
    const char *equals = strrchr(text, '=');
    _cleanup_(freep) char *name = xasprintf("%.*s", (int)(equals - text), text);
    const json_t *vm;
    if (vm_find(vms, name, &vm, err) < 0)
        return err_wrap(err, "--fallback %.64s", text);
    const char *uuid = text_or(vm, "uuid", ""), *host = text_or(vm, "host", "?");
    if (hosts != NULL && !drain_names(hosts, host))
        return err_set(err, ERR_CONFLICT,
                       "--fallback %.64s: the VM is on %.64s, which is not being drained", text,
                       host);
    if (drain_fallback_of(f->vms, uuid) != NULL)
        return err_set(err, ERR_INVALID, "--fallback %.64s: this VM already has a fallback", text);
    json_array_append_new(f->vms, json_pack("{s:s, s:s, s:s}", "vm", text_or(vm, "name", uuid),
                                            "uuid", uuid, "fallback", equals + 1));
    return 0;
}

int drain_fallbacks_find(const struct cli *cli, const struct drain_hosts *hosts,
                         struct drain_fallbacks *f, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    f->vms = json_array();
    for (const char **text = f->texts; *text != NULL; text++) {
        int rc = 0;
        if (strchr(*text, '=') == NULL)
            continue;
        if ((doc == NULL && (rc = cli_call(cli, "/v1/vms", NULL, &doc, err)) < 0) ||
            (rc = add(f, json_object_get(doc, "vms"), hosts, *text, err)) < 0)
            return rc;
    }
    return 0;
}

const char *drain_fallback_of(const json_t *vms, const char *uuid)
{
    const json_t *vm = json_find_object_by_string(vms, "uuid", uuid);
    return vm != NULL ? text_or(vm, "fallback", "wait") : NULL;
}

void drain_fallbacks_done(struct drain_fallbacks *f)
{
    json_decref(f->vms);
}
