/* voter.c - the replicated state, from a consensus database or a backup. */
#include <raft.h>

#include "agent/core/ha/ha.h"
#include "agent/core/ha/signed.h"
#include "agent/core/state/backup.h"
#include "agent/core/state/desired.h"
#include "agent/core/voters/voter_history.h"
#include "agent/io/consensus/voter_groups_seams.h"
#include "tests/compat/describe/describe.h"

static struct node_conf voter_conf(const struct stored_host *host)
{
    return (struct node_conf){.cluster = trust_cluster(host->trust)->name,
                              .cluster_uuid = trust_cluster(host->trust)->uuid,
                              .host = host->name,
                              .trust = trust_of(host->trust)};
}

static json_t *describe_definitions(const struct stored_host *host, const struct state *state)
{
    json_t *result = json_object();
    Skein__VmRecord *const *vms = NULL;
    size_t n = ha_vms(state_ha(state), &vms);
    for (size_t i = 0; i < n; i++) {
        ProtobufCMessage *definition = NULL;
        struct err err = {0};
        if (vms[i]->definition == NULL)
            continue;
        require_success(host_signed_open(trust_of(host->trust), vms[i]->definition,
                                         &skein__vm_definition__descriptor, host->recorded_at,
                                         &definition, &err),
                        "a VM's definition", &err);
        json_object_set_new(result, vms[i]->uuid, describe_message(definition, NULL));
        protobuf_c_message_free_unpacked(definition, NULL);
    }
    return result;
}

static json_t *describe_state(const struct stored_host *host, const struct state *state)
{
    Skein__StateImage *image = state_image(state);
    json_t *checkpoints = json_array();
    for (size_t i = 0; i < image->n_heads; i++) {
        const ProtobufCBinaryData *document = &image->heads[i]->document;
        json_array_append_new(checkpoints,
                              describe_checkpoint(host, document->data, document->len));
    }
    json_t *result =
        json_pack("{s:o, s:o, s:o}", "image", describe_message(&image->base, trust_of(host->trust)),
                  "definitions", describe_definitions(host, state), "checkpoints", checkpoints);
    skein__state_image__free_unpacked(image, NULL);
    return result;
}

static void require_stop(const struct state *state, const char *uuid, Skein__ClusterTurn turn)
{
    struct err err = {0};
    const Skein__VmRecord *vm = ha_vm(state_ha(state), uuid);
    if (vm == NULL || vm->desired->target != DESIRED(OFF_UNTIL) || vm->desired->turn != turn)
        require_success(err_set(&err, ERR_INVALID, "its stop is lost"), uuid, &err);
}

/* The upgrade must give each parked or stopped VM of version 0.7 its desired state. */
static void check_upgrade(struct state *state)
{
    struct err err = {0};
    Skein__StateImage *old = state_image(state);
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    CODEC_SET(&entry, at_ms, 1);
    entry.kind_case = SKEIN__ENTRY__KIND_CLUSTER_VERSION;
    entry.cluster_version = CLUSTER_VERSION_NEWEST;
    require_success(state_apply(state, &entry, old->index + 1, old->term, &err), "the upgrade",
                    &err);
    for (size_t i = 0; old->inventory != NULL && i < old->inventory->n_vms; i++) {
        const Skein__VmRecord *vm = old->inventory->vms[i];
        if (vm->parking != CLUSTER_TURN(NONE))
            require_stop(state, vm->uuid, vm->parking);
    }
    for (size_t i = 0; old->stopped_vms != NULL && i < old->stopped_vms->n_vms; i++)
        require_stop(state, old->stopped_vms->vms[i]->uuid, CLUSTER_TURN(NONE));
    skein__state_image__free_unpacked(old, NULL);
}

static void restore_snapshot(struct state *state, const struct store_raft_snapshot *snapshot)
{
    Skein__StateImage *image = NULL;
    struct err err = {0};
    if (snapshot->index == 0)
        return;
    require_success(codec_image(snapshot->data, snapshot->len, &image, &err), "a snapshot", &err);
    require_success(state_restore(state, image, &err), "a snapshot", &err);
    skein__state_image__free_unpacked(image, NULL);
}

/* Returns the verdict on each entry. The log does not contain the verdicts, so a changed rule could
 * accept an entry that the voters once refused. */
static json_t *replay(struct state *state, const struct store_raft_state *log)
{
    json_t *verdicts = json_array();
    for (size_t i = 0; i < log->n_entries; i++) {
        const struct store_raft_entry *stored = &log->entries[i];
        _cleanup_(skein_entry_freep) Skein__Entry *entry = NULL;
        struct err err = {0};
        if (stored->index <= log->snapshot.index || stored->type != RAFT_COMMAND)
            continue;
        require_success(codec_entry(stored->data, stored->len, &entry, &err), "an entry", &err);
        bool is_accepted = state_apply(state, entry, stored->index, stored->term, &err) == 0;
        json_array_append_new(verdicts,
                              json_pack("{s:I, s:i, s:b}", "index", (json_int_t)stored->index,
                                        "kind", (int)entry->kind_case, "accepted", is_accepted));
    }
    return verdicts;
}

static json_t *describe_voters(struct store *store)
{
    _cleanup_(freep) void *bytes = NULL;
    size_t len = 0;
    Skein__VoterGroups *groups = NULL;
    struct err err = {0};
    if (store_kv_get(store, VOTER_GROUPS_KEY_GROUP, &bytes, &len, &err) < 0)
        return json_null(); /* the host has never voted */
    require_success(voter_history_unpack(bytes, len, &groups, &err), "the voters", &err);
    json_t *result = describe_message(&groups->base, NULL);
    voter_history_free(groups);
    return result;
}

json_t *describe_consensus(const struct stored_host *host, const char *path)
{
    struct store_raft_state log = {0};
    struct err err = {0};
    struct store *store = open_store(path, STORE_OF_CONSENSUS);
    require_success(store_raft_load(store, &log, &err), path, &err);
    json_t *voters = describe_voters(store);
    close_store(store);

    const struct node_conf conf = voter_conf(host);
    struct state *state = state_new(&conf);
    restore_snapshot(state, &log.snapshot);
    json_t *verdicts = replay(state, &log);
    json_t *result = json_pack("{s:o, s:I, s:o, s:o}", "voters", voters, "snapshot",
                               (json_int_t)log.snapshot.index, "entries", verdicts, "state",
                               describe_state(host, state));
    check_upgrade(state);
    state_free(state);
    store_raft_state_done(&log);
    return result;
}

json_t *describe_backup(const struct stored_host *host, const char *path)
{
    const struct node_conf conf = voter_conf(host);
    Skein__StateImage *image = NULL;
    struct err err = {0};
    json_t *file = json_load_file(path, 0, NULL);
    require_success(backup_verify_and_unpack(file, conf.cluster_uuid, conf.trust, &image, &err),
                    path, &err);
    json_decref(file);

    struct state *state = state_new(&conf);
    require_success(state_restore(state, image, &err), path, &err);
    skein__state_image__free_unpacked(image, NULL);
    json_t *result = describe_state(host, state);
    check_upgrade(state);
    state_free(state);
    return result;
}
