#include "planner/check/check.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "planner/check/site_pairs.h"
#include "planner/check/version_pairs.h"
#include "planner/check/world.h"
#include "proto/base/format.h"
#include "proto/base/texts.h"
#include "proto/base/time_of_day.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/refusals.h"

#define FINDINGS_MAX 1000

struct checker {
    struct world w;
    struct check_report *report;
    size_t cap;
    const json_t *body;
    msec now;
    bool override;    /* the class goes over holds */
    bool asks_n_plus; /* asked for, and kept at the start */
    bool n_plus_with_rules;
    bool promises_n_plus; /* the plan must keep N+k; false for a wake test or a manual standby */
    int step;
    int *to;               /* [vm] where this step takes it, -1: nowhere */
    int *movers, n_movers; /* VMs of this step */
    int n_concurrent;      /* number of this step's migrations that queue for a concurrency slot */
    bool *copies;          /* [vm] with its disk */
    bool *standby, *woken; /* [host] */
};

static void find(struct checker *c, const char *action, enum fit_code code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

static void find(struct checker *c, const char *action, enum fit_code code, const char *fmt, ...)
{
    struct check_report *r = c->report;
    r->ok = false;
    if (r->n_findings >= FINDINGS_MAX)
        return;
    struct check_finding *f =
        ARRAY_APPEND(r->findings, r->n_findings, c->cap, (struct check_finding){.step = c->step});
    snprintf(f->action, sizeof f->action, "%s", action);
    snprintf(f->code, sizeof f->code, "%s", fit_code_name(code));
    FORMAT_ARGS(f->message, sizeof f->message, fmt);
}

/* ---- documents ---- */

static int check_digests(struct checker *c, const json_t *plan, const struct check_options *options,
                         struct err *err)
{
    char digest[HASH_HEX_SIZE];
    int rc = canon_digest("skein.plan/1", c->body, digest, err);
    if (rc < 0)
        return rc;
    if (c->body != plan) {
        if (!json_path_equals(plan, "schema", "skein.plan/1"))
            find(c, "", FIT_SCHEMA, "the plan's schema is not skein.plan/1");
        if (strcmp(text_of(plan, "digest"), digest) != 0)
            find(c, "", FIT_DIGEST, "the plan's digest does not match the plan's body");
        const char *id = text_of(plan, "id");
        if (strlen(id) < 8 || strncmp(id, digest, strlen(id)) != 0)
            find(c, "", FIT_DIGEST, "the plan's id is not the prefix of its digest");
    }
    if (strcmp(text_of(c->body, "snapshot_digest"), c->w.digest) != 0)
        find(c, "", FIT_DIGEST, "the plan was made for another snapshot");
    const char *policy = text_of(json_object_get(c->body, "policy"), "digest");
    if (options->policy_digest != NULL && strcmp(policy, options->policy_digest) != 0)
        find(c, "", FIT_DIGEST, "the plan was made by another policy");
    return 0;
}

/* ---- may the VM move? ---- */

static bool held(const struct checker *c, const json_t *vm)
{
    msec until;
    const char *s = text_of(vm, "hold_until");
    if (json_path_is_true(vm, "hold_after_move") && json_path_equals(c->body, "class", "thermal"))
        return false;
    return s[0] != '\0' && !c->override && time_parse_spaced(s, &until, NULL) == 0 &&
           until > c->now;
}

static bool has_fixed_device(const json_t *vm)
{
    JSON_EACH (d, json_object_get(vm, "devices"))
        if (!json_path_is_true(d, "migratable"))
            return true;
    return false;
}

static bool in_flight(const struct checker *c, int vm)
{
    JSON_EACH (f, json_object_get(c->w.doc, "in_flight"))
        if (world_vm(&c->w, text_of(f, "vm"), text_of(f, "vm")) == vm)
            return true;
    return false;
}

static const char *why_fixed(const struct checker *c, int v, bool offline)
{
    const struct w_vm *vm = &c->w.vms[v];
    const char *state = vm->at < 0 ? NULL : c->w.hosts[vm->at].state;
    bool paused = json_path_equals(vm->json, "state", "paused") &&
                  json_path_is_true(vm->json, "paused_by_user");
    if (strcmp(paused ? "running" : text_of(vm->json, "state"), offline ? "stopped" : "running") !=
        0)
        return offline ? "the VM is not shut off" : "the VM is not running";
    if (!offline && (vm->memory < 0 || vm->vcpus < 0))
        return "the VM's memory size or vCPU count is not known";
    if (state == NULL || strcmp(state, "standby") == 0 || strcmp(state, "offline") == 0 ||
        strcmp(state, "unknown") == 0)
        return "the VM's host is not available";
    if (text_of(vm->json, "manager")[0] != '\0')
        return "another manager controls the VM";
    if (world_is_blocked(vm))
        return "the VM has a device or setting that prevents migration";
    if (!offline && has_fixed_device(vm->json))
        return "the VM has a device that cannot be migrated";
    if (in_flight(c, v))
        return "the VM is already being migrated";
    return held(c, vm->json) ? "the VM is held on its host (skein vm hold)" : NULL;
}

/* ---- one action ---- */

static void check_placement_rules(struct checker *c, const char *id, int v, int to)
{
    for (int i = 0; i < c->w.n_rules; i++) {
        const struct w_rule *r = &c->w.rules[i];
        if (!rule_has_member(r, v) || !r->must)
            continue;
        if (strcmp(r->type, "keep") == 0 && c->w.vms[v].counts)
            find(c, id, FIT_RULE, "rule %s keeps the VM on its current host", r->name);
        if ((strcmp(r->type, "run-on") == 0 && !r->hosts[to]) ||
            (strcmp(r->type, "not-on") == 0 && r->hosts[to]))
            find(c, id, FIT_RULE, "rule %s forbids the VM on %s", r->name, c->w.hosts[to].name);
    }
}

/* Only a user's request crosses sites. A drain without a policy is a wave of a site drain. */
static void check_site(struct checker *c, const char *id, int from, int to, bool restart,
                       bool copies_disks)
{
    const char *class = text_of(c->body, "class");
    bool is_requested = text_of(json_object_get(c->body, "policy"), "name")[0] == '\0' &&
                        (strcmp(class, "user") == 0 || strcmp(class, "rollback") == 0 ||
                         strcmp(class, "restore") == 0 || strcmp(class, "drain") == 0);
    const char *policy = text_of(json_object_get(c->body, "policy"), "name");
    if (!restart && !copies_disks && site_pairs_allow_policy(&c->w, policy, from, to))
        return;
    if (!is_requested && !world_site_allows(&c->w, from, to, restart))
        find(c, id, FIT_SITE, "%s and %s are in different sites", c->w.hosts[from].name,
             c->w.hosts[to].name);
}

static void check_migration(struct checker *c, const char *id, const json_t *a)
{
    const char *name = text_of(a, "vm"), *uuid = text_at(a, "uuid");
    int v = world_vm(&c->w, name, uuid);
    int from = world_host(&c->w, text_of(a, "from")), to = world_host(&c->w, text_of(a, "to"));
    const json_t *parameters = json_object_get(a, "parameters");
    const char *copy = text_of(parameters, "copy_storage");
    bool offline = json_path_equals(parameters, "mode", "offline");
    if (v < 0 ||
        (uuid != NULL && c->w.vms[v].uuid != NULL && strcmp(uuid, c->w.vms[v].uuid) != 0)) {
        find(c, id, FIT_PLACE, "no such VM: %s", name);
        return;
    }
    if (from < 0 || to < 0 || from == to) {
        find(c, id, FIT_PLACE, "\"from\" and \"to\" must be two different hosts in the snapshot");
        return;
    }
    struct w_vm *vm = &c->w.vms[v];
    if (vm->at != from)
        find(c, id, FIT_PLACE, "%s is not on %s at this step of the plan", name,
             c->w.hosts[from].name);
    if (vm->at < 0)
        return;
    vm->accepted = json_object_get(parameters, "accept_loss");
    const char *fixed = why_fixed(c, v, offline);
    if (fixed != NULL)
        find(c, id, FIT_MOVABLE, "%s: %s", name, fixed);
    if (c->to[v] >= 0)
        find(c, id, FIT_PLACE, "%s moves twice in one step", name);
    if (c->standby[to])
        find(c, id, FIT_ORDER, "%s is in standby", c->w.hosts[to].name);
    const char *problem = world_incompatible(&c->w, v, vm->at, to, copy[0] != '\0');
    if (problem == NULL)
        problem = version_pairs_problem(&c->w, v, vm->at, to);
    /* A copy of only read-only files does not involve QEMU. */
    bool mirrors = copy[0] != '\0' && json_number_value(json_at(vm->json, "local_disk_mib")) > 0;
    if (problem == NULL && mirrors)
        problem = version_pairs_copy_problem(&c->w, v, vm->at);
    if (problem != NULL)
        find(c, id, FIT_COMPATIBILITY, "%s on %s: %s", name, c->w.hosts[to].name, problem);
    check_site(c, id, vm->at, to, false, copy[0] != '\0');
    check_placement_rules(c, id, v, to);
    if (c->to[v] < 0)
        c->movers[c->n_movers++] = v;
    c->to[v] = to;
    c->copies[v] = copy[0] != '\0';
    json_int_t concurrent = json_integer_value(json_object_get(parameters, "concurrent"));
    const json_t *most = json_object_get(json_object_get(c->w.doc, "limits"), "drain_concurrency");
    c->n_concurrent += concurrent > 0 && concurrent <= json_integer_value(most);
}

/* A VM that does not run starts on a host: it needs the host as a migration does, and nobody's
 * leave. */
static void check_start(struct checker *c, const char *id, const json_t *a)
{
    const char *name = text_of(a, "vm"), *uuid = text_at(a, "uuid");
    int v = world_vm(&c->w, name, uuid), to = world_host(&c->w, text_of(a, "to"));
    if (v < 0 || to < 0) {
        find(c, id, FIT_PLACE, "VM %s or host %s is not in the snapshot", name, text_of(a, "to"));
        return;
    }
    struct w_vm *vm = &c->w.vms[v];
    const char *state = text_of(vm->json, "state");
    if (vm->counts || (strcmp(state, "stopped") != 0 && strcmp(state, "crashed") != 0))
        find(c, id, FIT_PLACE, "the snapshot does not confirm that %s has stopped", name);
    if (vm->counts || c->to[v] >= 0)
        return;
    if (c->standby[to])
        find(c, id, FIT_ORDER, "%s is in standby", c->w.hosts[to].name);
    if (vm->memory < 0 || vm->vcpus < 0)
        find(c, id, FIT_MOVABLE, "the memory size or vCPU count of %s is not known", name);
    /* The check of an earlier migration has made sure that the VM's local disks come along. */
    bool has_arrived = vm->at == to && to != vm->home;
    /* A cordon blocks only arrivals. */
    bool passes_cordon = to == vm->home && text_is(c->w.hosts[to].state, "cordoned");
    if (passes_cordon)
        world_set_host_state(&c->w, to, "up");
    const char *problem = vm->home < 0 ? "the VM's previous host is not known"
                                       : world_incompatible(&c->w, v, vm->home, to, has_arrived);
    if (passes_cordon)
        world_set_host_state(&c->w, to, "cordoned");
    if (problem != NULL)
        find(c, id, FIT_COMPATIBILITY, "%s on %s: %s", name, c->w.hosts[to].name, problem);
    if (vm->home >= 0)
        check_site(c, id, vm->home, to, true, false);
    check_placement_rules(c, id, v, to);
    /* Which rules count for the reserve depends on how many VMs run, and a restart changes that. */
    c->n_plus_with_rules = c->n_plus_with_rules && strcmp(state, "crashed") != 0;
    if (strcmp(state, "crashed") == 0 && !c->promises_n_plus) /* a restart may use the reserve */
        c->asks_n_plus = false;
    vm->at = -1;
    vm->counts = vm->started = true;
    c->movers[c->n_movers++] = v;
    c->to[v] = to;
}

static bool is_emergency(const struct checker *c)
{
    return json_path_equals(c->body, "class", "thermal") && json_path_is_true(c->body, "emergency");
}

static bool may_switch_vms(const struct checker *c)
{
    if (json_path_equals(c->body, "class", "optimise"))
        return json_path_is_true(c->body, "vm_power");
    return json_path_equals(c->body, "class", "safety");
}

/* Returns true if a list such as "a, b" has this item. */
static bool lists_policy(const char *list, const char *policy)
{
    while (*list != '\0') {
        size_t len = strcspn(list, ", ");
        if (len == strlen(policy) && strncmp(list, policy, len) == 0)
            return true;
        list += MAX(len, (size_t)1);
    }
    return false;
}

/* Does the VM's tag allow the plan's policy to shut the VM down? */
static bool policy_may_stop(const struct checker *c, const json_t *vm)
{
    const char *policy = text_of(json_object_get(c->body, "policy"), "name");
    if (policy[0] == '\0' || !(may_switch_vms(c) || is_emergency(c)))
        return false;
    return lists_policy(text_of(json_object_get(vm, "tags"), "power_policy"), policy);
}

/* A VM that cannot leave is stopped where it is: only a drain's own order says so. It goes on
 * taking its room: nothing may rest on its being gone. */
static void check_in_place(struct checker *c, const char *id, const json_t *a, const char *type)
{
    const char *name = text_of(a, "vm"), *uuid = text_at(a, "uuid");
    int v = world_vm(&c->w, name, uuid);
    int from = world_host(&c->w, text_of(a, "from")), to = world_host(&c->w, text_of(a, "to"));
    if (v < 0 || from < 0 || from != to || c->w.vms[v].at != from) {
        find(c, id, FIT_PLACE,
             "the action names VM %s on host %s, but the snapshot has no such VM on that host",
             name, text_of(a, "from"));
        return;
    }
    const char *state = c->w.hosts[from].state, *own = text_of(c->w.vms[v].json, "drain_fallback");
    const char *ordered = own[0] != '\0' ? own : text_of(c->w.hosts[from].json, "drain_fallback");
    if (strcmp(ordered, "restart") == 0) /* the start is not part of this plan */
        ordered = "shutdown";
    if (!json_path_equals(c->w.vms[v].json, "state", "running") || in_flight(c, v))
        find(c, id, FIT_MOVABLE, "%s is not running, or is being migrated", name);
    if (text_of(c->w.vms[v].json, "manager")[0] != '\0' ||
        text_of(c->w.vms[v].json, "carrier")[0] != '\0')
        find(c, id, FIT_MOVABLE, "%s belongs to another manager", name);
    if (c->to[v] >= 0)
        find(c, id, FIT_PLACE, "%s is also migrated in the same step", name);
    if (strcmp(type, "shutdown") == 0 && policy_may_stop(c, c->w.vms[v].json))
        return;
    if (!json_path_equals(c->body, "class", "drain") || state == NULL ||
        strcmp(state, "draining") != 0 || strcmp(ordered, type) != 0)
        find(c, id, FIT_ORDER, "no drain of %s allows this VM to be stopped",
             c->w.hosts[from].name);
}

/* A disk goes to another pool of its host: the VM stays, and only a person asks for that. */
static void check_copy(struct checker *c, const char *id, const json_t *a)
{
    const char *name = text_of(a, "vm"), *uuid = text_at(a, "uuid");
    const json_t *parameters = json_object_get(a, "parameters");
    int v = world_vm(&c->w, name, uuid), at = world_host(&c->w, text_of(a, "from"));
    if (v < 0 || at < 0 || at != world_host(&c->w, text_of(a, "to")) || c->w.vms[v].at != at) {
        find(c, id, FIT_PLACE,
             "the action names VM %s on host %s, but the snapshot has no such VM on that host",
             name, text_of(a, "from"));
        return;
    }
    bool found = false;
    JSON_EACH (pool, json_object_get(c->w.hosts[at].json, "storage"))
        found = found || json_path_equals(pool, "name", text_of(parameters, "pool"));
    if (!found)
        find(c, id, FIT_COMPATIBILITY, "%s has no pool \"%s\"", text_of(a, "from"),
             text_of(parameters, "pool"));
    if (!json_path_equals(c->w.vms[v].json, "state", "running") || in_flight(c, v))
        find(c, id, FIT_MOVABLE, "%s is not running, or is being migrated", name);
    if (c->to[v] >= 0)
        find(c, id, FIT_PLACE, "%s is also migrated in the same step", name);
    if (!json_path_equals(c->body, "class", "user"))
        find(c, id, FIT_ORDER, "no user requested that a disk of %s move to another pool", name);
}

/* A prepared copy changes no placement. */
static void check_preparation(struct checker *c, const char *id, const json_t *a)
{
    const char *name = text_of(a, "vm");
    int v = world_vm(&c->w, name, text_at(a, "uuid"));
    int from = world_host(&c->w, text_of(a, "from")), to = world_host(&c->w, text_of(a, "to"));
    if (v < 0 || from < 0 || c->w.vms[v].at != from)
        find(c, id, FIT_PLACE, "%s is not on %s", name, text_of(a, "from"));
    if (to < 0 || to == from)
        find(c, id, FIT_PLACE, "%s is not another host", text_of(a, "to"));
    if (!json_path_equals(c->body, "class", "user"))
        find(c, id, FIT_ORDER, "no user requested a copy of %s", name);
}

static bool is_empty(const struct checker *c, int host)
{
    for (int v = 0; v < c->w.n_vms; v++)
        if (c->w.vms[v].counts && (c->w.vms[v].at == host || c->to[v] == host))
            return false;
    return true;
}

/* One voter may sleep with the reserve. The leader checks that the others can wake it. */
static void check_voter_standby(struct checker *c, const char *id, int host)
{
    const struct w_host *hosts = c->w.hosts;
    if (!c->w.reserve_may_sleep) {
        find(c, id, FIT_ORDER, "%s is a voter", hosts[host].name);
        return;
    }
    for (int h = 0; h < c->w.n_hosts; h++) {
        bool is_away = c->standby[h] || text_is(hosts[h].state, "standby") ||
                       text_is(hosts[h].state, "offline");
        if (h != host && is_away && json_path_is_true(hosts[h].json, "voter"))
            find(c, id, FIT_ORDER, "%s is a voter, and voter %s is not running", hosts[host].name,
                 hosts[h].name);
    }
}

static void check_power(struct checker *c, const char *id, const json_t *a, bool wake)
{
    int h = world_host(&c->w, text_of(a, "host"));
    if (h < 0) {
        find(c, id, FIT_PLACE, "no such host: %s", text_of(a, "host"));
        return;
    }
    const char *state = c->w.hosts[h].state == NULL ? "unknown" : c->w.hosts[h].state;
    if (wake) {
        /* Only a user's own request may power on an offline host. */
        bool is_requested =
            json_path_equals(c->body, "class", "user") && strcmp(state, "offline") == 0;
        if (strcmp(state, "standby") != 0 && !c->standby[h] && !is_requested)
            find(c, id, FIT_ORDER, "%s is not in standby", c->w.hosts[h].name);
        c->woken[h] = true;
    } else {
        if (!is_empty(c, h))
            find(c, id, FIT_ORDER, "%s is not empty before this step", c->w.hosts[h].name);
        if (json_path_is_true(c->w.hosts[h].json, "voter"))
            check_voter_standby(c, id, h);
        c->standby[h] = true;
    }
}

static void check_action(struct checker *c, const json_t *a)
{
    const char *id = text_of(a, "id"), *type = text_of(a, "type");
    if (strcmp(type, "migrate") == 0)
        check_migration(c, id, a);
    else if (strcmp(type, "start") == 0)
        check_start(c, id, a);
    else if (strcmp(type, "shutdown") == 0 || strcmp(type, "suspend") == 0)
        check_in_place(c, id, a, type);
    else if (strcmp(type, "copy-storage") == 0)
        check_copy(c, id, a);
    else if (strcmp(type, "prepare-copy") == 0)
        check_preparation(c, id, a);
    else if (strcmp(type, "standby") == 0 || strcmp(type, "wake") == 0)
        check_power(c, id, a, type[0] == 'w');
    else
        find(c, id, FIT_TYPE, "actions of type \"%s\" cannot be checked", type);
}

/* ---- what a step's moves need together ---- */

static int64_t reserved(const struct checker *c, int host, const char *what)
{
    int64_t sum = 0;
    JSON_EACH (r, json_object_get(c->w.doc, "reservations")) {
        int v = world_vm(&c->w, text_of(r, "vm"), text_of(r, "vm"));
        if (strcmp(text_of(r, "host"), c->w.hosts[host].name) == 0 && (v < 0 || !in_flight(c, v)))
            sum += json_integer_value(json_object_get(r, what));
    }
    return sum;
}

/* Room promised to VMs that were under way to h when the snapshot was taken. */
static void add_flights(const struct checker *c, int h, int64_t *memory, int64_t *vcpus)
{
    JSON_EACH (f, json_object_get(c->w.doc, "in_flight")) {
        int v = world_vm(&c->w, text_of(f, "vm"), text_of(f, "vm"));
        if (v < 0 || !c->w.vms[v].counts || world_host(&c->w, text_of(f, "to")) != h ||
            c->w.vms[v].at == h)
            continue;
        *memory += c->w.vms[v].pages > 0 ? 0 : MAX(c->w.vms[v].memory, 0);
        *vcpus += MAX(c->w.vms[v].vcpus, 0);
    }
}

static void check_plain(struct checker *c, int h)
{
    const struct world *w = &c->w;
    int64_t memory = reserved(c, h, "memory_mib"), vcpus = reserved(c, h, "vcpus");
    int64_t new_memory = 0, new_vcpus = 0; /* a host too full already is not this plan's fault */
    for (int v = 0; v < w->n_vms; v++) {
        if (!w->vms[v].counts || (w->vms[v].at != h && c->to[v] != h))
            continue;
        memory += w->vms[v].pages > 0 ? 0 : MAX(w->vms[v].memory, 0);
        vcpus += MAX(w->vms[v].vcpus, 0);
        new_memory += w->vms[v].at != h && w->vms[v].pages == 0 ? w->vms[v].memory : 0;
        new_vcpus += w->vms[v].at != h ? w->vms[v].vcpus : 0;
    }
    add_flights(c, h, &memory, &vcpus);
    if (new_memory > 0 && memory > w->hosts[h].memory)
        find(c, "", FIT_CAPACITY, "%s would hold %" PRId64 " MiB of %" PRId64, w->hosts[h].name,
             memory, w->hosts[h].memory);
    if (new_vcpus > 0 && vcpus > w->hosts[h].vcpus)
        find(c, "", FIT_CAPACITY, "%s would hold %" PRId64 " vCPUs of %" PRId64, w->hosts[h].name,
             vcpus, w->hosts[h].vcpus);
}

/* Checks host h's physical memory. A VM that leaves in the same step still occupies its memory. */
static void check_physical(struct checker *c, int h)
{
    const struct world *w = &c->w;
    int64_t resident = 0, arriving = 0;
    for (int v = 0; v < w->n_vms && w->hosts[h].physical >= 0; v++) {
        if (w->vms[v].counts && w->vms[v].at == h)
            resident += w->vms[v].resident;
        else if (w->vms[v].counts && c->to[v] == h)
            arriving += w->vms[v].resident;
    }
    if (arriving > 0 && resident + arriving > w->hosts[h].physical)
        find(c, "", FIT_CAPACITY,
             "the VMs on %s would use %" PRId64 " MiB, but the host has %" PRId64
             " MiB of physical memory for VMs",
             w->hosts[h].name, resident + arriving, w->hosts[h].physical);
}

/* Pages of one size: those free in the snapshot, less who came, plus who left in earlier steps. */
static void check_pages(struct checker *c, int h, const json_t *pool)
{
    const struct world *w = &c->w;
    int64_t size = json_integer_at_path(pool, "size_kib");
    int64_t left = json_integer_at_path(pool, "free");
    for (int v = 0; v < w->n_vms; v++) {
        const struct w_vm *vm = &w->vms[v];
        if (!vm->counts || vm->page_kib != size)
            continue;
        bool was_there = vm->home == h && !vm->started;
        left += was_there && vm->at != h ? vm->pages : 0;
        left -= (!was_there && vm->at == h) || (c->to[v] == h && vm->at != h) ? vm->pages : 0;
    }
    if (left < 0)
        find(c, "", FIT_CAPACITY, "%s lacks %" PRId64 " pages of %" PRId64 " KiB", w->hosts[h].name,
             -left, size);
}

/* Adds mib to the usage of the host's storage i (-1: none). Returns false if that does not fit. */
static bool take_space(struct w_host *host, int i, double mib)
{
    const json_t *storages = json_object_get(host->json, "storage");
    const json_t *room = json_object_get(json_array_get(storages, (size_t)MAX(i, 0)), "free_mib");
    if (i < 0 || !json_is_number(room))
        return false;
    if (host->copied_in == NULL)
        host->copied_in = xcalloc(json_array_size(storages) + 1, sizeof *host->copied_in);
    host->copied_in[i] += mib;
    /* A copy leaves 5 % of the pool free, and at most 50 GiB. */
    const json_t *total = json_object_get(json_array_get(storages, (size_t)i), "total_mib");
    int64_t reserve = (int64_t)MIN(MAX(json_number_value(total), 0.0) / 20, 51200.0);
    return mib == 0 || host->copied_in[i] <= json_number_value(room) - (double)reserve;
}

/* Reserves space for the VM's disk copies on host h. Returns false if they do not fit. */
static bool take_vm_space(struct checker *c, int v, int h, double mib)
{
    struct w_host *host = &c->w.hosts[h];
    const json_t *vm = c->w.vms[v].json, *files = json_object_get(vm, "files");
    json_t *translated = site_pairs_translate(&c->w, vm, c->w.vms[v].at, h);
    bool is_mapped = json_array_size(json_object_get(translated, "mapped_pools")) > 0;
    int target = world_copy_target(translated != NULL ? translated : vm,
                                   json_object_get(host->json, "storage"));
    bool has_pool = false, fits = true;
    json_decref(translated);
    for (size_t i = 0; i < json_array_size(files) && !is_mapped; i++) {
        const json_t *file = json_array_get(files, i);
        int pool = world_find_target_pool(file, host->json);
        has_pool = has_pool || pool >= 0;
        if (pool >= 0 && !take_space(host, pool, json_number_value(json_object_get(file, "mib"))))
            fits = false;
    }
    return has_pool ? fits : take_space(host, target, mib);
}

static void check_disk(struct checker *c, int h)
{
    for (int v = 0; v < c->w.n_vms; v++) {
        if (c->to[v] != h || !c->copies[v])
            continue;
        const struct w_vm *vm = &c->w.vms[v];
        double mib = json_number_value(json_object_get(vm->json, "local_disk_mib"));
        if (mib > 0 && !take_vm_space(c, v, h, mib))
            find(c, "", FIT_CAPACITY, "%s does not have enough free storage for the disk of %s",
                 c->w.hosts[h].name, vm->name != NULL ? vm->name : vm->uuid);
    }
}

static bool receives(const struct checker *c, int h)
{
    for (int i = 0; i < c->n_movers; i++)
        if (c->to[c->movers[i]] == h)
            return true;
    return false;
}

static void check_capacity(struct checker *c)
{
    for (int h = 0; h < c->w.n_hosts; h++) {
        if (!receives(c, h))
            continue;
        check_plain(c, h);
        check_physical(c, h);
        JSON_EACH (pool, json_object_get(c->w.hosts[h].json, "hugepages"))
            check_pages(c, h, pool);
        check_disk(c, h);
    }
}

/* ---- limits ---- */

static int group_of(int *group, int v)
{
    while (group[v] != v)
        v = group[v];
    return v;
}

static bool move_alike(const struct checker *c, int a, int b)
{
    return c->to[a] >= 0 && c->to[a] == c->to[b] && c->w.vms[a].at == c->w.vms[b].at;
}

/* The first VM of a depends-on rule needs only one of the others. */
static void join_dependent_vm(const struct checker *c, const struct w_rule *r, int *group)
{
    for (int k = 1; k < r->n_vms; k++) {
        if (move_alike(c, r->vms[0], r->vms[k])) {
            group[group_of(group, r->vms[0])] = group_of(group, r->vms[k]);
            return;
        }
    }
}

/* VMs of a must-affinity group that move between the same hosts count as one: all are numbered by
 * one of them. */
static void find_groups(const struct checker *c, int *group)
{
    const struct world *w = &c->w;
    for (int v = 0; v < w->n_vms; v++)
        group[v] = v;
    for (int i = 0; i < w->n_rules; i++) {
        const struct w_rule *r = &w->rules[i];
        if (r->must && strcmp(r->type, "depends-on") == 0)
            join_dependent_vm(c, r, group);
        if (!world_moves_as_one(r))
            continue;
        for (int k = 0; k < r->n_vms; k++)
            for (int j = 0; j < k; j++) {
                int a = r->vms[k], b = r->vms[j];
                if (move_alike(c, a, b))
                    group[group_of(group, a)] = group_of(group, b);
            }
    }
}

static void check_limit(struct checker *c, int64_t n, int64_t most, const char *what)
{
    if (n > most)
        find(c, "", FIT_LIMIT, "%" PRId64 " moves %s, %" PRId64 " allowed", n, what, most);
}

static void check_limits(struct checker *c)
{
    const struct world *w = &c->w;
    _cleanup_(freep) int64_t *in = xcalloc((size_t)w->n_hosts + 1, sizeof *in);
    _cleanup_(freep) int64_t *out = xcalloc((size_t)w->n_hosts + 1, sizeof *out);
    _cleanup_(freep) int *group = xcalloc((size_t)w->n_vms + 1, sizeof *group);
    int64_t total = 0;
    /* If all migrations queue for slots, the limits are enforced at run time instead. */
    if (c->n_concurrent == c->n_movers)
        return;
    find_groups(c, group);
    for (int i = 0; i < c->n_movers; i++) {
        int v = c->movers[i];
        if (w->vms[v].at < 0 || group_of(group, v) != v)
            continue; /* it starts; or it is one of a group */
        if (world_link_has_budget(w, w->vms[v].at, c->to[v]))
            continue; /* such migrations take turns, and the leader applies the limits */
        total++;
        in[c->to[v]]++;
        out[w->vms[v].at]++;
    }
    for (int h = 0; h < w->n_hosts; h++) {
        char what[160];
        snprintf(what, sizeof what, "into %s", w->hosts[h].name);
        check_limit(c, in[h], w->inflow, what);
        snprintf(what, sizeof what, "out of %s", w->hosts[h].name);
        check_limit(c, out[h], w->outflow, what);
    }
    check_limit(c, total, w->total, "in one step");
}

/* ---- rules ---- */

/* Rules of which no VM moves are as they were; any VM may be a stranger to an exclusive one. */
static bool is_touched(const struct checker *c, const struct w_rule *r)
{
    for (int k = 0; k < r->n_vms; k++)
        if (c->to[r->vms[k]] >= 0)
            return true;
    return strcmp(r->type, "exclusive") == 0 && c->n_movers > 0;
}

static void check_rules_during(struct checker *c)
{
    for (int i = 0; i < c->w.n_rules; i++) {
        const struct w_rule *r = &c->w.rules[i];
        if (!r->must || !is_touched(c, r))
            continue;
        bool both_ends = strcmp(r->type, "anti-affinity") == 0 ||
                         strcmp(r->type, "exclusive") == 0 || strcmp(r->type, "separate") == 0;
        if (both_ends && world_violations(&c->w, r, c->to) > r->before &&
            !world_evens_out(&c->w, r, c->to))
            find(c, "", FIT_RULE, "rule %s is broken while the step's migrations are running",
                 r->name);
        bool in_any_order = strcmp(r->type, "spread") == 0 ||
                            (strcmp(r->type, "at-most") == 0 && !world_moves_as_one(r));
        if (in_any_order && world_violations_between(&c->w, r, c->to) > r->before)
            find(c, "", FIT_RULE,
                 "rule %s is broken if only some of the step's migrations have finished", r->name);
    }
}

static void check_rules_after(struct checker *c, const bool *touched)
{
    for (int i = 0; i < c->w.n_rules; i++) {
        struct w_rule *r = &c->w.rules[i];
        if (!touched[i])
            continue;
        int64_t now = r->must ? world_violations(&c->w, r, NULL) : 0;
        if (now > r->before)
            find(c, "", FIT_RULE, "rule %s has %" PRId64 " violations, %" PRId64 " before", r->name,
                 now, r->before);
        r->before = now;
    }
}

/* ---- steps ---- */

static void end_step(struct checker *c)
{
    for (int i = 0; i < c->n_movers; i++) {
        int v = c->movers[i];
        c->w.vms[v].at = c->to[v];
        c->to[v] = -1;
        c->copies[v] = false;
    }
    c->n_movers = c->n_concurrent = 0;
    for (int h = 0; h < c->w.n_hosts; h++)
        if (c->woken[h]) {
            world_set_host_state(&c->w, h, "up");
            c->woken[h] = c->standby[h] = false;
        } else if (c->standby[h] && c->promises_n_plus) {
            world_set_host_state(&c->w, h, "standby");
        }
}

static void check_step(struct checker *c, const json_t *step)
{
    const json_t *actions = json_object_get(step, "actions");
    if (json_array_size(actions) == 0)
        find(c, "", FIT_ORDER, "the plan has a step without actions");
    JSON_EACH (a, actions)
        check_action(c, a);
    check_capacity(c);
    check_limits(c);
    check_rules_during(c);
    _cleanup_(freep) bool *touched = xcalloc((size_t)c->w.n_rules + 1, sizeof *touched);
    for (int k = 0; k < c->w.n_rules; k++)
        touched[k] = is_touched(c, &c->w.rules[k]);
    end_step(c);
    check_rules_after(c, touched);
    if (c->asks_n_plus && !world_survives(&c->w, c->w.n_plus, c->n_plus_with_rules))
        find(c, "", FIT_N_PLUS,
             "after the step, the cluster would not have its N+%" PRId64 " reserve", c->w.n_plus);
}

static void check_ids(struct checker *c, const json_t *steps)
{
    _cleanup_json_ json_t *seen = json_object();
    JSON_EACH (step, steps) {
        JSON_EACH (a, json_object_get(step, "actions")) {
            const char *id = text_of(a, "id");
            if (id[0] == '\0' || json_object_get(seen, id) != NULL)
                find(c, id, FIT_ID, "an action's ID is missing or not unique");
            json_object_set_new(seen, id, json_true());
        }
    }
}

/* A rollback too: what holds a VM after a move that a person asked for is that very move. Holds
 * that people ordered are kept by the voters, who know them. */
static bool goes_over_holds(const char *class)
{
    return strcmp(class, "safety") == 0 || strcmp(class, "drain") == 0 ||
           strcmp(class, "user") == 0 || strcmp(class, "rollback") == 0;
}

/* Finds the N+k reserve that exists before the plan, which every step must keep. A plan may exclude
 * VMs that no other host can run ("tied"), but the checker decides which those are. */
static void find_reserve(struct checker *c)
{
    const json_t *reserve = json_object_get(json_object_get(c->body, "predicted"), "n_plus");
    const json_t *for_others = json_object_get(reserve, "kept_without_tied");
    int64_t k = c->w.n_plus;
    /* Restarts and evacuations may use the reserve. */
    if (k <= 0 || json_path_equals(c->body, "class", "recovery") || is_emergency(c))
        return;
    /* So may the VMs that Skein has stopped, which only take their capacity back. */
    if (json_path_equals(c->body, "class", "start") || json_path_is_true(c->body, "vm_power"))
        return;
    c->promises_n_plus = json_integer_at_path(reserve, "asked") >= k;
    c->n_plus_with_rules = world_survives(&c->w, k, true);
    if (!c->n_plus_with_rules && c->promises_n_plus && json_is_integer(for_others)) {
        world_exclude_unmovable_vms_from_n_plus_k(&c->w, k);
        c->n_plus_with_rules =
            json_integer_value(for_others) >= k && world_survives(&c->w, k, true);
    }
    c->asks_n_plus = c->n_plus_with_rules || world_survives(&c->w, k, false);
}

static void check_steps(struct checker *c, const struct check_options *options)
{
    const json_t *steps = json_object_get(c->body, "steps");
    c->now = options->now;
    if (c->now == QUANTITY_UNKNOWN)
        time_parse_spaced(text_of(c->w.doc, "taken_at"), &c->now, NULL);
    c->override = goes_over_holds(text_of(c->body, "class"));
    for (int k = 0; k < c->w.n_rules; k++)
        c->w.rules[k].before = world_violations(&c->w, &c->w.rules[k], NULL);
    /* A policy's own parameter can differ from the snapshot, as in a preview. The leader repeats
     * the check with the cluster's setting before each action. */
    if (json_path_equals(c->body, "predicted.reserve", "standby"))
        c->w.reserve_may_sleep = true;
    find_reserve(c);
    if (!json_is_array(steps))
        find(c, "", FIT_SCHEMA, "the plan's body has no list of steps");
    check_ids(c, steps);
    JSON_EACH_AT (i, step, steps) {
        c->step = (int)i;
        check_step(c, step);
    }
}

int plan_check(const char *snapshot, size_t snapshot_len, const char *plan, size_t plan_len,
               const struct check_options *options, struct check_report **ret, struct err *err)
{
    static const struct check_options defaults = {.now = QUANTITY_UNKNOWN};
    struct checker c = {.step = -1};
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(check_report_freep) struct check_report *report = xcalloc(1, sizeof *report);
    options = options == NULL ? &defaults : options;
    int rc = canon_check_size(plan, plan_len, "the plan", err);
    if (rc == 0)
        rc = canon_parse(plan, plan_len, "plan", &doc, err);
    if (rc == 0)
        rc = world_read(snapshot, snapshot_len, &c.w, err);
    if (rc < 0)
        return rc;
    report->ok = true;
    c.report = report;
    const json_t *body = json_object_get(doc, "body");
    c.body = body != NULL ? body : doc;
    c.to = xcalloc((size_t)c.w.n_vms + 1, sizeof *c.to);
    memset(c.to, 0xff, ((size_t)c.w.n_vms + 1) * sizeof *c.to);
    c.movers = xcalloc((size_t)c.w.n_vms + 1, sizeof *c.movers);
    c.copies = xcalloc((size_t)c.w.n_vms + 1, sizeof *c.copies);
    c.standby = xcalloc((size_t)c.w.n_hosts + 1, sizeof *c.standby);
    c.woken = xcalloc((size_t)c.w.n_hosts + 1, sizeof *c.woken);
    rc = check_digests(&c, doc, options, err);
    if (rc == 0)
        check_steps(&c, options);
    free(c.to);
    free(c.movers);
    free(c.copies);
    free(c.standby);
    free(c.woken);
    world_done(&c.w);
    if (rc == 0)
        *ret = TAKE_PTR(report);
    return rc;
}

void check_report_free(struct check_report *r)
{
    if (r == NULL)
        return;
    free(r->findings);
    free(r);
}
