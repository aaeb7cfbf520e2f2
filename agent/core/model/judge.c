#include "agent/core/model/judge.h"

#include "agent/core/model/snapshot_files.h"
#include "agent/core/model/snapshot_priv.h"
#include "planner/core/constraints/fit.h"
#include "planner/core/constraints/processor.h"
#include "planner/core/model/qemu_defects.h"
#include "proto/base/texts.h"

/* Rooms are not looked at: only that there are some. */
static json_t *host_object(const char *name, const Skein__HostCapability *c)
{
    json_t *o = json_pack("{s:s, s:s}", "name", name, "state", "up");
    json_object_set_new(o, "cpu", snapshot_cpu(NULL, c, NULL));
    snapshot_put_capability(o, c, NULL);
    return o;
}

/* Of a host that does not say what it has (an older agent), nothing is held against the other.
 * Which pools are a host's own it has alike. */
static json_t *source_object(const struct judge_pair *pair)
{
    if (pair->from != NULL)
        return host_object("(source)", pair->from);
    _cleanup_json_ json_t *to = host_object(pair->to_name, pair->to);
    json_t *o = json_pack("{s:s, s:s}", "name", "(source)", "state", "up");
    json_object_set(o, "storage", json_object_get(to, "storage"));
    return o;
}

static json_t *vm_object(const struct judge_pair *pair)
{
    const Skein__VmDetail *vm = pair->vm;
    json_t *o = json_pack("{s:s, s:s, s:s}", "uuid", vm->uuid != NULL ? vm->uuid : "?", "host",
                          "(source)", "state", pair->offline ? "stopped" : "running");
    put_text(o, "name", vm->name);
    put_number(o, "vcpus", vm->has_vcpus, vm->vcpus);
    put_number(o, "memory_mib", vm->has_memory_mib, vm->memory_mib);
    snapshot_put_needs(o, vm, NULL);
    snapshot_add_read_only_files(vm, NULL, o); /* disk_check.h checks the writable disks */
    if (pair->from == NULL && processor_is_hosts(vm->cpu_model))
        json_object_del(o, "cpu_model"); /* the planner has compared the two */
    return o;
}

/* The map becomes the rules of a link between the two hosts. */
static void add_map(json_t *doc, const struct site_map *map)
{
    json_t *hosts = json_object_get(doc, "hosts");
    json_object_set_new(json_array_get(hosts, 0), "site", json_string("source"));
    json_object_set_new(json_array_get(hosts, 1), "site", json_string("destination"));
    json_object_set_new(doc, "site_links",
                        json_pack("[{s:s, s:s, s:s, s:s, s:s}]", "a", "source", "b", "destination",
                                  "networks", map->networks, "pools", map->pools, "replicated",
                                  map->replicated));
}

int judge_pair(const struct judge_pair *pair, judge_found found, void *arg, struct err *err)
{
    struct fit_refusal why;
    struct fit_at at = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:[o, o], s:[o]}", "schema", "skein.snapshot/1", "hosts", source_object(pair),
        host_object(pair->to_name, pair->to), "vms", vm_object(pair));
    if (pair->map != NULL && !site_map_is_empty(pair->map))
        add_map(doc, pair->map);
    _cleanup_(freep) char *text = doc != NULL ? json_dumps(doc, JSON_COMPACT) : NULL;
    if (text == NULL)
        return err_set(err, ERR_INVALID, "cannot encode the hosts' capabilities as JSON");
    int rc = model_parse(text, strlen(text), &m, err);
    if (rc < 0)
        return rc;
    int from = model_find_host(m, "(source)"), to = model_find_host(m, pair->to_name);
    for (enum fit_code c; (c = fit_next(m, 0, from, to, pair->copy_storage, &at, &why)) != FIT_OK;)
        if (!inventory_lifts(pair->accepted, c))
            found(arg, fit_code_name(c), why.message, why.relax);
    return 0;
}

int judge_rdma(const char *name, const Skein__HostCapability *host, const char *address,
               struct err *err)
{
    const char *lack;
    if (!is_nonempty(host->qemu) || qemu_has_defect(host->qemu, QEMU_RDMA_RETURN_PATH))
        lack = "QEMU 8.0 or later";
    else if (!texts_contain_n(host->offers, host->n_offers, JUDGE_RDMA_OFFER))
        lack = "the kernel module rdma_ucm (modprobe rdma_ucm)";
    else if (text_is(address, ""))
        lack = "the RDMA interface's address in migration.address";
    else
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "NO_RDMA", "NO_RDMA: RDMA requires %s on %s", lack,
                         name);
}
