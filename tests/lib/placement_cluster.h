/* placement_cluster.h - the leader of a generated cluster, with the real API and policy worker.
 * A program that includes this file must call worker_main_if_asked() first. */
#ifndef SKEIN_TESTS_LIB_PLACEMENT_CLUSTER_H
#define SKEIN_TESTS_LIB_PLACEMENT_CLUSTER_H

#include <stdio.h>

#include "agent/core/api/api.h"
#include "agent/core/planning/placement.h"
#include "planner/core/model/shipped.h"
#include "planner/worker/fork_server.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "tests/lib/cluster_version.h"

#define CLUSTER_VMS_MAX 64 /* on one host */
#define CLUSTER_POLICIES_MAX 8
#define CLUSTER_FEATURES 80 /* of a host's CPU */

struct cluster_host {
    unsigned vms[CLUSTER_VMS_MAX]; /* their numbers, which decide their names, sizes and tags */
    size_t n_vms, n_stopped;       /* the first VMs are shut off */
    int celsius;
    int max_celsius; /* 0 means 95 */
    bool closed;
};

struct cluster {
    struct node_conf conf;
    struct node_policy sources[CLUSTER_POLICIES_MAX];
    const char *names[CLUSTER_POLICIES_MAX];
    struct step step;
    struct effects out;
    uint64_t rng, token, sequence;
    struct view *view;
    struct state *state;
    struct leader *leader;
    struct api *api;
    struct api_context context;
    struct fork_server *fork_server;
    struct cluster_host *hosts;
    size_t n_hosts;
    unsigned partial_runs, whole_runs; /* of the policy worker */
};

struct cluster_vm {
    Skein__VmDetail detail;
    Skein__Tag tag, *tags[1];
    char uuid[UUID_SIZE], name[16], service[16];
};

/* Every third VM is a replica of a service with three replicas. */
static inline void cluster_describe_vm(struct cluster *c, unsigned number, bool runs,
                                       struct cluster_vm *ret)
{
    static char *storage[] = {(char *)"ceph"}, *networks[] = {(char *)"br0"};
    Skein__VmDetail *vm = &ret->detail;
    unsigned mixed = number * 2654435761U;
    skein__vm_detail__init(vm);
    skein__tag__init(ret->tags[0] = &ret->tag);
    snprintf(vm->uuid = ret->uuid, UUID_SIZE, "%08x-0000-4000-8000-%012x", mixed, number);
    snprintf(vm->name = ret->name, sizeof ret->name, "vm%u", number);
    snprintf(ret->tag.value = ret->service, sizeof ret->service, "s%u", number / 9);
    ret->tag.key = (char *)"ha";
    vm->tags = ret->tags;
    vm->n_tags = number % 3 == 0;
    vm->has_state = vm->has_vcpus = vm->has_memory_mib = vm->has_memory_used_mib = 1;
    vm->has_cpu_used_millicores = vm->has_persistent = vm->persistent = vm->has_local_disk_mib = 1;
    vm->state = runs ? SKEIN__VM_STATE__VM_RUNNING : SKEIN__VM_STATE__VM_STOPPED;
    vm->vcpus = 1U << (mixed >> 30);
    vm->memory_mib = vm->memory_used_mib = (uint64_t)vm->vcpus * (1024U << (mixed >> 20) % 3);
    vm->cpu_used_millicores = runs ? vm->vcpus * (uint32_t)(300 + step_random(&c->step) % 100) : 0;
    vm->storage = storage;
    vm->networks = networks;
    vm->n_storage = vm->n_networks = 1;
    vm->machine = (char *)"pc-q35-7.2";
    vm->cpu_model = (char *)"EPYC-Milan";
}

/* The host sends its current state to the leader. */
static inline void cluster_report(struct cluster *c, size_t index)
{
    static char *networks[] = {(char *)"br0"}, *machines[] = {(char *)"pc-q35-7.2"};
    static char *models[] = {(char *)"EPYC-Milan"}, *features[CLUSTER_FEATURES];
    static char feature_names[CLUSTER_FEATURES][16];
    const struct cluster_host *h = &c->hosts[index];
    struct cluster_vm vms[CLUSTER_VMS_MAX];
    Skein__VmDetail *list[CLUSTER_VMS_MAX];
    char name[32], rack[32];
    for (unsigned i = 0; i < CLUSTER_FEATURES && features[CLUSTER_FEATURES - 1] == NULL; i++)
        snprintf(features[i] = feature_names[i], sizeof feature_names[i], "feature%02u", i);
    snprintf(name, sizeof name, "hv%04zu", index);
    snprintf(rack, sizeof rack, "rack%zu", index / 20);
    Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
    s.host = name;
    s.has_incarnation = s.has_sequence = s.has_state = s.has_cores = s.has_used_millicores = 1;
    s.has_memory_total_mib = s.has_memory_used_mib = s.has_cpu_overcommit_milli = s.has_closed = 1;
    s.has_cpu_millicelsius = s.has_cpu_max_millicelsius = s.has_inlet_millicelsius = 1;
    s.has_pressure_cpu_milli = s.has_pressure_memory_milli = s.has_pressure_io_milli = 1;
    s.incarnation = 1;
    s.sequence = ++c->sequence;
    s.state = SKEIN__HOST_STATE__HOST_UP;
    s.closed = h->closed;
    s.cores = 64;
    s.cpu_overcommit_milli = 4000;
    s.memory_total_mib = 262144;
    s.cpu_millicelsius = h->celsius * 1000 + (int32_t)(step_random(&c->step) % 100);
    s.cpu_max_millicelsius = (h->max_celsius > 0 ? h->max_celsius : 95) * 1000;
    s.inlet_millicelsius = 22000;
    for (size_t i = 0; i < h->n_vms; i++) {
        cluster_describe_vm(c, h->vms[i], i >= h->n_stopped, &vms[i]);
        list[i] = &vms[i].detail;
        s.used_millicores += list[i]->cpu_used_millicores;
        s.memory_used_mib += i >= h->n_stopped ? list[i]->memory_mib : 0;
    }
    s.memory_used_mib = MIN(s.memory_used_mib, s.memory_total_mib);
    Skein__Pool pool = SKEIN__POOL__INIT, *pools[] = {&pool};
    pool.name = (char *)"ceph";
    pool.has_shared = pool.shared = pool.has_free_mib = 1;
    pool.free_mib = 100000000 - c->sequence;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__Tag disk = SKEIN__TAG__INIT, *tags[] = {&disk};
    disk.key = (char *)"disk";
    disk.value = (char *)(index % 7 == 3 ? "nvme" : "sata");
    capability.tags = tags;
    capability.n_tags = index % 10 != 0;
    capability.host = name;
    capability.failure_domain = rack;
    capability.arch = (char *)"x86_64";
    capability.qemu = (char *)"7.2.22";
    capability.libvirt = (char *)"9.0.0";
    capability.cpu_model = models[0];
    capability.usable_models = models;
    capability.cpu_features = features;
    capability.n_cpu_features = CLUSTER_FEATURES;
    capability.storage = pools;
    capability.networks = networks;
    capability.machines = machines;
    capability.n_usable_models = capability.n_storage = 1;
    capability.n_networks = capability.n_machines = 1;
    capability.has_migration_mbps = 1;
    capability.migration_mbps = 10000;
    capability.has_speaks = 1;
    capability.speaks = VIEW_SPEAKS;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    detail.summary = &s;
    detail.capability = &capability;
    detail.vms = list;
    detail.n_vms = h->n_vms;
    view_peer(c->view, name, true, c->step.now);
    view_detail(c->view, &detail, c->step.now, false);
}

static inline void cluster_wait(struct cluster *c, msec time)
{
    c->step.now.mono += time;
    c->step.now.wall += time;
}

static inline void cluster_add_policy(struct cluster *c, const char *name, const char *source,
                                      size_t len)
{
    c->names[c->conf.n_policies++] = name;
    c->sources[c->conf.n_sources++] =
        (struct node_policy){.name = (char *)name, .source = (char *)source, .source_len = len};
}

/* Four shipped policies are active, and so is `extra` unless it is NULL.
 * The hosts have reported for `minutes`. */
static inline struct cluster *cluster_new(size_t n_hosts, size_t vms_per_host, int minutes,
                                          const char *extra)
{
    static const char *const voters[] = {"hv0000"};
    static const char *const shipped[] = {"thermal_relief", "balance", "spread_ha",
                                          "enforce_rules"};
    struct cluster *c = xcalloc(1, sizeof *c);
    c->conf = (struct node_conf){.cluster = "dc1",
                                 .cluster_uuid = "3c9c1f7a-1111-4222-8333-0123456789ab",
                                 .host = voters[0],
                                 .voters = voters,
                                 .n_voters = 1,
                                 .stale_after = 3600000, /* there is no gossip between reports */
                                 .limit_total = 5,
                                 .limit_inflow = 1,
                                 .limit_outflow = 2,
                                 .policies = c->names,
                                 .sources = c->sources};
    for (size_t i = 0, len; i < ARRAY_SIZE(shipped); i++) {
        const char *source = shipped_policy(shipped[i], &len);
        cluster_add_policy(c, shipped[i], source, len);
    }
    if (extra != NULL)
        cluster_add_policy(c, "extra", extra, strlen(extra));
    c->step = (struct step){.now = {.mono = 1000000, .wall = 1795000000000},
                            .conf = &c->conf,
                            .out = &c->out,
                            .rng = &c->rng,
                            .next_token = &c->token};
    c->view = view_new();
    c->state = test_state_new(&c->conf);
    c->leader = leader_new(&c->conf);
    c->api = api_new();
    c->fork_server = fork_server_new();
    c->context = (struct api_context){.step = &c->step,
                                      .view = c->view,
                                      .state = c->state,
                                      .duty = c->leader,
                                      .leader = voters[0],
                                      .term = 1};
    leader_role(c->leader, &c->step, c->view, 1, voters[0]);
    c->hosts = xcalloc(c->n_hosts = n_hosts, sizeof *c->hosts);
    for (size_t h = 0; h < n_hosts; h++) {
        c->hosts[h] = (struct cluster_host){.n_stopped = 1, .celsius = 50 + (int)(h * 7 % 13)};
        for (size_t i = 0; i < vms_per_host; i++)
            c->hosts[h].vms[c->hosts[h].n_vms++] = (unsigned)(i * n_hosts + h);
    }
    for (int minute = 0; minute < minutes; minute++) {
        cluster_wait(c, 60000);
        for (size_t h = 0; h < n_hosts; h++)
            cluster_report(c, h);
    }
    cluster_wait(c, 100);
    return c;
}

static inline void cluster_free(struct cluster *c)
{
    effects_clear(&c->out);
    fork_server_free(c->fork_server);
    api_free(c->api);
    leader_free(c->leader);
    state_free(c->state);
    view_free(c->view);
    free(c->hosts);
    free(c);
}

/* An envelope is the plain JSON of an admin's command. */
static inline int cluster_verify(void *arg _unused_, const uint8_t *bytes, size_t len, msec wall,
                                 struct trust_command *ret, struct err *err)
{
    uint8_t hash[HASH_SIZE];
    *ret = (struct trust_command){
        .person = "ada", .roles = TRUST_ADMIN, .issued_at = wall, .expires_at = wall + 60000};
    hash_sha256(bytes, len, hash);
    hash_hex(hash, ret->digest);
    hash_hex(hash, ret->key);
    snprintf(ret->nonce, sizeof ret->nonce, "%.32s", ret->digest);
    return canon_parse((const char *)bytes, len, "command", &ret->command, err);
}

/* Applies an admin's command to the replicated state. */
static inline void cluster_command(struct cluster *c, const char *command)
{
    static const struct trust trust = {.verify = cluster_verify};
    Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    struct err err = {0};
    c->conf.trust = &trust;
    put.has_envelope = entry.has_at_ms = 1;
    put.envelope = (ProtobufCBinaryData){.data = (uint8_t *)command, .len = strlen(command)};
    entry.kind_case = SKEIN__ENTRY__KIND_ENVELOPE;
    entry.envelope = &put;
    entry.at_ms = (uint64_t)c->step.now.wall;
    if (state_apply(c->state, &entry, ++c->sequence, 1, &err) < 0)
        fprintf(stderr, "%s: %s\n", command, err.msg);
    REQUIRE(err.code == ERR_OK);
}

/* `members` are those of the rule's JSON object. */
static inline void cluster_add_rule(struct cluster *c, const char *members)
{
    _cleanup_(freep) char *command = xasprintf("{\"type\":\"rule-add\",\"rule\":{%s}}", members);
    cluster_command(c, command);
}

/* Runs the worker as agent/io/effects/evaluate.c does. */
static inline void cluster_evaluate(struct cluster *c, const struct effect *effect)
{
    const struct evaluation *e = effect->evaluation;
    const struct worker_request request = {.stem = c->fork_server,
                                           .task = WORKER_PLACE,
                                           .snapshot = e->snapshot,
                                           .snapshot_len = e->snapshot_len,
                                           .policy = "",
                                           .policy_name = "placement.lua",
                                           .moves = e->validate,
                                           .has_at = true,
                                           .at = e->at,
                                           .limits = {.lua_ms = 5000, .run_ms = 300000}};
    struct worker_result result = {0};
    struct evaluated evaluated = {0};
    struct err err = {0};
    uint64_t token = effect->token;
    ++*(strstr(e->validate, "\"partial\":true") != NULL ? &c->partial_runs : &c->whole_runs);
    if (worker_run(&request, &result, &err) == 0)
        canon_dump(result.notes, &evaluated.refusals, NULL, &err);
    effects_clear(&c->out);
    api_evaluated(c->api, &c->context, token, &err, &evaluated);
    worker_result_done(&result);
    free(evaluated.refusals);
}

/* Applies a proposed log entry, as the voters would. */
static inline void cluster_commit(struct cluster *c, const struct effect *effect)
{
    Skein__Entry *entry = skein__entry__unpack(NULL, effect->len, effect->data);
    uint64_t token = effect->token;
    struct err err = {0};
    REQUIRE(entry != NULL);
    state_apply(c->state, entry, ++c->sequence, c->context.term, &err);
    skein__entry__free_unpacked(entry, NULL);
    effects_clear(&c->out);
    api_proposed(c->api, &c->context, token, &err);
}

/* Returns the effect with the response, which is valid until the next call. */
static inline const struct effect *cluster_post(struct cluster *c, const char *path,
                                                const char *body)
{
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    call.guest = (char *)"root";
    call.method = (char *)"POST";
    call.path = (char *)path;
    call.has_body = 1;
    call.body = (ProtobufCBinaryData){.data = (uint8_t *)body, .len = strlen(body)};
    effects_clear(&c->out);
    api_call(c->api, &c->context, 1, &call);
    while (c->out.n == 1 && c->out.items[0].kind == EFFECT_EVALUATE)
        cluster_evaluate(c, &c->out.items[0]);
    if (c->out.n == 1 && c->out.items[0].kind == EFFECT_PROPOSE)
        cluster_commit(c, &c->out.items[0]);
    REQUIRE(c->out.n == 1 && c->out.items[0].kind == EFFECT_ANSWER);
    return &c->out.items[0];
}

static inline const struct effect *cluster_place(struct cluster *c, const char *body)
{
    return cluster_post(c, "/v1/placements", body);
}

#endif
