/* place_job.c - a placement request, checked and turned into a model that contains its VMs. */

#include "planner/core/constraints/processor.h"
#include "planner/core/model/prefetch.h"
#include "planner/core/place_priv.h"
#include "proto/base/order.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define ANONYMOUS "the new VM"
/* The expected use of one vCPU in thousandths of a core, if no running VM has been measured. */
#define VCPU_USE_DEFAULT 500
/* An idle cluster is no evidence that a new VM will be idle, too. */
#define VCPU_USE_LEAST 100

/* The fields that have the same meaning in a request and in a snapshot's VM. */
static const char *const vm_fields[] = {"name",          "uuid",     "owner",     "vcpus",
                                        "memory_mib",    "machine",  "cpu_model", "cpu_features",
                                        "hugepages_kib", "networks", "needs"};

static int64_t number_or(const json_t *object, const char *key, int64_t fallback)
{
    const json_t *value = json_object_get(object, key);
    return value != NULL ? json_integer_value(value) : fallback;
}

static int find_vm(const struct model *m, const char *name, int *ret, struct err *err)
{
    *ret = model_find_vm(m, name);
    if (*ret != MODEL_NONE && m->vms[*ret].host != MODEL_NONE)
        return 0;
    for (int v = 0; v < m->n_vms; v++)
        if (m->vms[v].n_namesakes > 0 && strcmp(m->vms[v].name, name) == 0)
            return err_set(err, ERR_INVALID, "several VMs are named %s; specify the UUID", name);
    return err_set(err, ERR_NOT_FOUND, "the cluster has no VM \"%s\"; try: skein vm list", name);
}

/* ---- the VM's description ---- */

static milli use_of_one_vcpu(const struct model *m)
{
    int64_t used = 0, vcpus = 0;
    for (int v = 0; v < m->n_vms; v++) {
        const struct model_vm *vm = &m->vms[v];
        PREFETCH_FIELD(m, v, state);
        PREFETCH_FIELD(m, v, cpu_used_cores);
        PREFETCH_FIELD(m, v, vcpus);
        if (vm->state == VM_RUNNING && vm->cpu_used_cores != QUANTITY_UNKNOWN && vm->vcpus > 0) {
            used = sat_add(used, vm->cpu_used_cores);
            vcpus = sat_add(vcpus, vm->vcpus);
        }
    }
    return vcpus > 0 ? MAX(used / vcpus, (milli)VCPU_USE_LEAST) : VCPU_USE_DEFAULT;
}

static void describe_like(const struct model_vm *like, json_t *vm)
{
    json_t *tags = json_object_get(vm, "tags");
    for (int i = 0; i < like->tags.n; i++)
        json_object_set_new(tags, like->tags.items[i].key, json_string(like->tags.items[i].value));
    if (like->owner != NULL)
        json_object_set_new(vm, "owner", json_string(like->owner));
    json_object_set_new(vm, "priority", json_integer(like->priority));
    if (like->vcpus > 0)
        json_object_set_new(vm, "vcpus", json_integer(like->vcpus));
    if (like->memory_mib > 0)
        json_object_set_new(vm, "memory_mib", json_integer(like->memory_mib));
    if (like->hugepages_kib > 0)
        json_object_set_new(vm, "hugepages_kib", json_integer(like->hugepages_kib));
}

/* The shared storage whose mount point contains the path. A mount is "TYPE SOURCE on TARGET". */
static const char *storage_of(const struct model *m, const char *path)
{
    const char *best = NULL;
    size_t longest = 0;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        for (const struct model_storage *s = h->storage; s < h->storage + h->n_storage; s++) {
            const char *target = s->mount != NULL ? strstr(s->mount, " on /") : NULL;
            target = target != NULL ? target + strlen(" on ") : s->name;
            size_t n = target != NULL && target[0] == '/' ? strlen(target) : 0;
            if (s->shared == TRI_YES && n > longest && strncmp(path, target, n) == 0 &&
                path[n] == '/') {
                best = s->name;
                longest = n;
            }
        }
    return best;
}

static void describe_storage(struct place_job *job, const json_t *request, json_t *vm)
{
    const json_t *disks = json_object_get(request, "disks");
    _cleanup_json_ json_t *storage = json_array();
    json_array_extend(storage, json_object_get(request, "storage"));
    JSON_EACH (disk, disks) {
        const char *path = json_string_value(disk);
        const char *name = storage_of(job->base, path);
        if (name != NULL)
            json_array_append_new(storage, json_string(name));
        else
            json_array_append_new(job->warnings,
                                  json_sprintf("disk %s is not on shared storage that Skein knows, "
                                               "so the disk must exist on the chosen host",
                                               path));
    }
    if (json_array_size(storage) > 0)
        json_object_set(vm, "storage", storage);
}

/* The VM in the snapshot's format. */
static int describe(struct place_job *job, const json_t *request, json_t *vm, struct err *err)
{
    const struct model_vm *like = job->like != MODEL_NONE ? &job->base->vms[job->like] : NULL;
    json_object_set_new(vm, "tags", json_object());
    if (like != NULL)
        describe_like(like, vm);
    json_object_update(json_object_get(vm, "tags"), json_object_get(request, "tags"));
    JSON_COPY_MEMBERS(vm, request, vm_fields);
    if (like != NULL && job->kind != PLACE_NEW) {
        json_object_set_new(vm, "name", json_string(vm_label(like)));
        json_object_set_new(vm, "uuid", json_string(like->id));
    }
    if (like != NULL && job->kind == PLACE_MIGRATE)
        json_object_set_new(vm, "host", json_string(job->base->hosts[like->host].name));
    int64_t vcpus = number_or(vm, "vcpus", 0);
    if (vcpus == 0 || number_or(vm, "memory_mib", 0) == 0)
        return err_set(err, ERR_INVALID,
                       "the VM's size is not known; specify its vCPUs and its memory");
    bool measured = like != NULL && like->state == VM_RUNNING && like->vcpus > 0 &&
                    like->cpu_used_cores != QUANTITY_UNKNOWN;
    milli each = measured ? like->cpu_used_cores / like->vcpus : use_of_one_vcpu(job->base);
    json_object_set_new(vm, "cpu_used_cores", canon_milli(sat_mul(each, vcpus)));
    describe_storage(job, request, vm);
    return 0;
}

/* The members of a group are named NAME-1, NAME-2 and so on. */
static void list_vms(struct place_job *job, json_t *vm)
{
    const char *name = text_at(vm, "name");
    for (int i = 1; i <= job->count; i++) {
        json_t *one = json_copy(vm);
        if (job->count > 1)
            json_object_del(one, "uuid");
        if (job->count > 1 && name != NULL)
            json_object_set_new(one, "name", json_sprintf("%s-%d", name, i));
        json_array_append_new(job->vms, one);
    }
}

bool place_same_vm(const json_t *a, const json_t *b)
{
    return json_equal(json_object_get(a, "uuid"), json_object_get(b, "uuid")) ||
           json_equal(json_object_get(a, "name"), json_object_get(b, "name"));
}

bool place_vm_migrates(const json_t *vm)
{
    return json_object_get(vm, "host") != NULL;
}

static void add_arrival(struct place_job *job, const char *uuid, int host)
{
    int v = uuid != NULL ? model_find_vm(job->base, uuid) : MODEL_NONE;
    const struct model_vm *vm = v != MODEL_NONE ? &job->base->vms[v] : NULL;
    if (vm != NULL && vm_takes_resources(vm) && vm->host != host && vm->in_flight_to != host)
        job->arrivals[job->n_arrivals++] = (struct place_arrival){v, host};
}

DEFINE_NUMBER_ORDER(by_vm, struct place_arrival, .vm)

int place_job_destination(const struct place_job *job, int vm)
{
    const struct place_arrival *arrival =
        bsearch(&(struct place_arrival){.vm = vm}, job->arrivals, (size_t)job->n_arrivals,
                sizeof *job->arrivals, by_vm);
    int in_flight_to = job->model->vms[vm].in_flight_to;
    return arrival != NULL && in_flight_to == MODEL_NONE ? arrival->host : in_flight_to;
}

static void list_reserved(struct place_job *job, const json_t *reserved, json_t *ret)
{
    job->reserved_host = xcalloc(json_array_size(reserved) + 1, sizeof *job->reserved_host);
    job->arrivals = xcalloc(json_array_size(reserved) + 1, sizeof *job->arrivals);
    job->previous_host = xcalloc((size_t)job->count, sizeof *job->previous_host);
    for (int k = 0; k < job->count; k++)
        job->previous_host[k] = MODEL_NONE;
    JSON_EACH (item, reserved) {
        json_t *vm = json_object_get(item, "vm");
        const char *name = text_at(item, "host");
        int host = name != NULL ? model_find_host(job->base, name) : MODEL_NONE;
        bool own = false;
        for (size_t k = 0; k < json_array_size(job->vms) && !own; k++) {
            own = place_same_vm(vm, json_array_get(job->vms, k));
            if (own)
                job->previous_host[k] = host;
        }
        if (host == MODEL_NONE || own || !json_is_object(vm))
            continue;
        if (place_vm_migrates(vm)) {
            add_arrival(job, text_at(vm, "uuid"), host);
            continue;
        }
        job->reserved_host[job->n_reserved++] = host;
        json_array_append(ret, vm);
    }
    qsort(job->arrivals, (size_t)job->n_arrivals, sizeof *job->arrivals, by_vm);
}

/* ---- the model ---- */

/* Needs of the kinds "stale" and "vacant" belong to one particular VM. */
static void inherit_needs(struct model *m, const struct model_vm *like, struct model_vm *vm)
{
    vm->needs = arena_array(&m->arena, (size_t)like->n_needs, sizeof *vm->needs);
    vm->n_needs = 0;
    for (int i = 0; i < like->n_needs; i++)
        if (strncmp(like->needs[i].kind, "stale", 5) != 0 &&
            strcmp(like->needs[i].kind, "vacant") != 0)
            vm->needs[vm->n_needs++] = like->needs[i];
}

static void inherit(struct model *m, const struct model_vm *like, struct model_vm *vm)
{
    if (!vm->storage.known) {
        vm->storage = like->storage;
        vm->local_disk_mib = like->local_disk_mib;
    }
    if (!vm->networks.known)
        vm->networks = like->networks;
    if (vm->machine == NULL)
        vm->machine = like->machine;
    if (vm->cpu_model == NULL) {
        vm->cpu_model = like->cpu_model;
        vm->cpu_features = like->cpu_features;
    }
    if (vm->n_needs == 0)
        inherit_needs(m, like, vm);
    vm->numa_nodes = like->numa_nodes;
}

/* A host's storage of that name, preferably a shared one; or NULL. */
static const struct model_storage *find_storage(const struct model *m, const char *name)
{
    const struct model_storage *local = NULL;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        for (int i = 0; i < h->n_storage; i++) {
            if (h->storage[i].name == name && h->storage[i].shared != TRI_NO)
                return &h->storage[i];
            local = h->storage[i].name == name ? &h->storage[i] : local;
        }
    return local;
}

/* The constraints compare a destination's storage with that of the VM's source, which is the
 * staging host. */
static void stage_storage(struct place_job *job, const struct model_vm *vm)
{
    struct model *m = job->model;
    struct model_host *staging = &m->hosts[m->n_hosts - 1];
    staging->storage = arena_array(&m->arena, (size_t)vm->storage.n, sizeof *staging->storage);
    for (int i = 0; i < vm->storage.n; i++) {
        const struct model_storage *s = find_storage(job->base, vm->storage.items[i]);
        if (s == NULL)
            continue;
        staging->storage[staging->n_storage++] = *s;
        if (s->shared == TRI_NO)
            json_array_append_new(job->warnings,
                                  json_sprintf("pool %s is local to each host, so the VM's volumes "
                                               "must exist on the chosen host",
                                               s->name));
    }
}

static void stage(struct place_job *job, const struct model_vm *like)
{
    struct model *m = job->model;
    struct model_host *staging = &m->hosts[m->n_hosts - 1];
    for (int v = job->base->n_vms; v < m->n_vms; v++) {
        struct model_vm *vm = &m->vms[v];
        if (like != NULL && v >= job->first)
            inherit(m, like, vm);
        if (vm->name == NULL)
            vm->name = ANONYMOUS;
        if (processor_is_hosts(vm->cpu_model)) { /* the VM gets the CPU of its first host */
            vm->cpu_model = NULL;
            vm->cpu_features.n = 0;
        }
        /* A shut-off VM's local disks already exist. */
        if (vm->local_disk_mib == QUANTITY_UNKNOWN || job->kind == PLACE_START)
            vm->local_disk_mib = 0;
        vm->memory_used_mib = vm->memory_mib;
    }
    if (job->kind == PLACE_MIGRATE)
        return;
    if (like == NULL || m->vms[job->first].storage.items != like->storage.items) {
        stage_storage(job, &m->vms[job->first]);
    } else {
        staging->storage = m->hosts[like->host].storage;
        staging->n_storage = m->hosts[like->host].n_storage;
    }
    /* A cordon blocks only arrivals, but the VM stays only if the request names its host. */
    bool stays = like != NULL && job->kind == PLACE_START && job->only_host == like->host;
    if (stays && m->hosts[like->host].state == HOST_CORDONED)
        m->hosts[like->host].state = HOST_UP;
    if (like != NULL)
        staging->arch = m->hosts[like->host].arch;
    if (like != NULL && job->kind == PLACE_START) { /* its own saved state is not in its way */
        m->hosts[like->host].saved_images.n = 0;
        staging->carrier = m->hosts[like->host].carrier;
    }
}

/* A request for a new VM may be repeated after the VM was created. */
static int find_created(struct place_job *job, struct err *err)
{
    JSON_EACH (vm, job->vms) {
        const char *uuid = text_at(vm, "uuid"), *name = text_at(vm, "name");
        int v = uuid != NULL ? model_find_vm(job->base, uuid) : MODEL_NONE;
        if (v == MODEL_NONE && name != NULL) {
            int rc = find_vm(job->base, name, &v, err);
            if (rc == -ERR_INVALID)
                return rc;
        }
        if (v == MODEL_NONE || job->base->vms[v].host == MODEL_NONE)
            continue;
        const struct model_vm *found = &job->base->vms[v];
        if (uuid != NULL && strcmp(uuid, found->id) == 0 && name != NULL && found->name != NULL &&
            strcmp(name, found->name) != 0)
            return err_set(
                err, ERR_EXISTS,
                "VM %s already exists with the UUID of %s; remove <uuid> from a copied definition",
                found->name, name);
        if (job->count > 1)
            return err_set(err, ERR_EXISTS,
                           "VM %s already exists; choose another name for the group",
                           vm_label(&job->base->vms[v]));
        job->kind = PLACE_EXISTS;
        job->existing = v;
    }
    *err = (struct err){0};
    return 0;
}

static int take_existing(struct place_job *job, const json_t *request, struct err *err)
{
    static const char *const allowed[] = {
        "vm", "host", "n_plus", "reserve_seconds", "copy_storage", "ignore_policies"};
    size_t known = 0;
    for (size_t i = 0; i < ARRAY_SIZE(allowed); i++)
        known += json_object_get(request, allowed[i]) != NULL;
    if (known < json_object_size(request))
        return err_set(err, ERR_INVALID,
                       "an existing VM cannot be combined with a size, tags, a name or a count");
    int rc = find_vm(job->base, text_at(request, "vm"), &job->existing, err);
    if (rc < 0)
        return rc;
    job->kind = vm_takes_resources(&job->base->vms[job->existing]) ? PLACE_MIGRATE : PLACE_START;
    if (job->kind == PLACE_MIGRATE)
        job->reserve_s = number_or(request, "reserve_seconds", 0);
    return 0;
}

int place_job_init(struct model_base *base, const json_t *request, const json_t *reserved,
                   struct place_job *ret, struct err *err)
{
    int rc = place_request_check(request, err), like = MODEL_NONE;
    if (rc < 0)
        return rc;
    *ret = (struct place_job){
        .base = model_base_model(base),
        .existing = MODEL_NONE,
        .count = (int)number_or(request, "count", 1),
        .vms = json_array(),
        .warnings = json_array(),
        .arch = text_at(request, "arch"),
        .n_plus = number_or(request, "n_plus", QUANTITY_UNKNOWN),
        .reserve_s = number_or(request, "reserve_seconds", PLACE_RESERVE_DEFAULT_S),
        .copy_storage = json_is_true(json_object_get(request, "copy_storage")),
        .skip_policies = json_is_true(json_object_get(request, "ignore_policies")),
    };
    const char *host = text_at(request, "host");
    ret->only_host = host != NULL ? model_find_host(ret->base, host) : MODEL_NONE;
    if (host != NULL && ret->only_host == MODEL_NONE)
        return err_set(err, ERR_NOT_FOUND, "the cluster has no host \"%s\"; try: skein host list",
                       host);
    if (text_at(request, "vm") != NULL) {
        rc = take_existing(ret, request, err);
        like = ret->existing;
    } else if (text_at(request, "like") != NULL) {
        rc = find_vm(ret->base, text_at(request, "like"), &like, err);
    }
    ret->like = like;
    _cleanup_json_ json_t *vm = json_object(), *added = json_array();
    if (rc < 0 || (rc = describe(ret, request, vm, err)) < 0)
        return rc;
    list_vms(ret, vm);
    if (ret->kind == PLACE_NEW && (rc = find_created(ret, err)) < 0)
        return rc;
    if (ret->kind == PLACE_EXISTS) {
        ret->reserve_s = 0;
        return 0;
    }
    list_reserved(ret, reserved, added);
    if (ret->kind != PLACE_MIGRATE)
        json_array_extend(added, ret->vms);
    if ((rc = model_extend(base, added, &ret->model, err)) < 0)
        return rc;
    ret->first = ret->kind == PLACE_MIGRATE ? ret->existing : ret->base->n_vms + ret->n_reserved;
    stage(ret, ret->kind != PLACE_MIGRATE && like != MODEL_NONE ? &ret->base->vms[like] : NULL);
    return 0;
}

/* The VMs to place are on one host, as are the VMs that must migrate together with them. */
static bool *find_movers(struct place_job *job)
{
    struct model *m = job->model;
    bool *movers = arena_array(&m->arena, (size_t)m->n_vms, sizeof *movers);
    const struct model_host *h = &m->hosts[m->vms[job->first].host];
    for (int i = 0; i < h->n_vms; i++)
        movers[h->vms[i]] = true;
    return movers;
}

struct lower *place_job_lower(struct place_job *job)
{
    if (job->lowering != NULL)
        return job->lowering->l;
    struct place_lowering *w = job->lowering = xcalloc(1, sizeof *w);
    w->problem =
        (struct planner_problem){.model = job->model,
                                 .mode = PLANNER_MOVES,
                                 .places_new_vms = job->kind == PLACE_NEW,
                                 .candidate = find_movers(job),
                                 .now = job->model->taken_at,
                                 .override_holds = true,
                                 .copy_storage = job->kind != PLACE_MIGRATE || job->copy_storage,
                                 .should = PLANNER_SHOULD_WEIGH,
                                 .weights = {.soft_rule = 1000}};
    w->l = lower_new(&w->problem, NULL);
    for (int v = job->base->n_vms; v < job->model->n_vms; v++)
        w->l->in.initial[v] = MODEL_NONE;
    place_count_sizes(&w->l->in, &w->sizes);
    return w->l;
}

void place_job_drop_cache(struct place_job *job)
{
    if (job->lowering == NULL)
        return;
    lower_free(job->lowering->l);
    free(TAKE_PTR(job->lowering));
}

void place_job_done(struct place_job *job)
{
    place_job_drop_cache(job);
    model_free(job->model);
    free(job->reserved_host);
    free(job->previous_host);
    free(job->arrivals);
    json_decref(job->vms);
    json_decref(job->warnings);
    *job = (struct place_job){0};
}
