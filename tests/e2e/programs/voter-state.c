/* voter-state.c - prints a voter's replicated state as of one log entry, as a packed StateImage.
 *
 * usage: voter-state AGENT_CONF COPY_OF_CONSENSUS_DB INDEX
 *
 * The voters take their Raft snapshots at different entries. The program restores the voter's own
 * snapshot, and applies only the entries from there to INDEX, so that two voters can be compared.
 */
#include <raft.h>
#include <stdio.h>

#include "agent/core/state/state.h"
#include "agent/io/daemon/node_conf.h"
#include "agent/io/store/store.h"
#include "proto/base/clock.h"

static int load_log(const char *path, struct store_raft_state *ret, struct err *err)
{
    uv_loop_t loop;
    struct store *store;
    uv_loop_init(&loop);
    const struct store_conf conf = {.path = path, .kind = STORE_OF_CONSENSUS, .loop = &loop};
    int rc = store_open(&conf, &store, err);
    if (rc == 0) {
        rc = store_raft_load(store, ret, err);
        store_close(store, NULL, NULL);
    }
    uv_run(&loop, UV_RUN_DEFAULT);
    uv_loop_close(&loop);
    return rc;
}

static int restore_snapshot(struct state *state, const struct store_raft_snapshot *snapshot,
                            struct err *err)
{
    Skein__StateImage *image = NULL;
    if (codec_image(snapshot->data, snapshot->len, &image, err) < 0)
        return -(int)err->code;
    int rc = state_restore(state, image, err);
    skein__state_image__free_unpacked(image, NULL);
    return rc;
}

static int replay(struct state *state, const struct store_raft_state *log, uint64_t until,
                  struct err *err)
{
    uint64_t reached = log->snapshot.index;
    if (restore_snapshot(state, &log->snapshot, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < log->n_entries; i++) {
        const struct store_raft_entry *stored = &log->entries[i];
        _cleanup_(skein_entry_freep) Skein__Entry *entry = NULL;
        struct err refusal; /* a refusal is a result like any other */
        if (stored->index <= log->snapshot.index || stored->index > until)
            continue;
        reached = stored->index;
        if (stored->type != RAFT_COMMAND)
            continue;
        if (codec_entry(stored->data, stored->len, &entry, err) < 0)
            return -(int)err->code;
        state_apply(state, entry, stored->index, stored->term, &refusal);
    }
    if (reached != until)
        return err_set(err, ERR_NOT_FOUND, "the snapshot and the log lead to entry %llu instead",
                       (unsigned long long)reached);
    return 0;
}

static int print_state(const struct node_conf *conf, const struct store_raft_state *log,
                       uint64_t index, struct err *err)
{
    struct state *state = state_new(conf);
    int rc = replay(state, log, index, err);
    if (rc == 0) {
        size_t len;
        Skein__StateImage *image = state_image(state);
        _cleanup_(freep) uint8_t *bytes = codec_pack(&image->base, &len);
        skein__state_image__free_unpacked(image, NULL);
        if (fwrite(bytes, 1, len, stdout) != len)
            rc = err_set(err, ERR_IO, "cannot write the image");
    }
    state_free(state);
    return rc;
}

int main(int argc, char **argv)
{
    struct config *config = NULL;
    struct trust_store *trust = NULL;
    struct store_raft_state log = {0};
    struct err err = {0};
    if (argc != 4) {
        fputs("usage: voter-state AGENT_CONF COPY_OF_CONSENSUS_DB INDEX\n", stderr);
        return 2;
    }
    int rc = config_parse(argv[1], &config, &err);
    if (rc == 0)
        rc = trust_open(config->tls_directory, clock_wall(), &trust, &err);
    if (rc == 0)
        rc = load_log(argv[2], &log, &err);
    if (rc == 0) {
        struct node_conf *conf = node_conf_new(config, trust, 1);
        rc = print_state(conf, &log, strtoull(argv[3], NULL, 10), &err);
        node_conf_free(conf);
    }
    if (rc < 0)
        fprintf(stderr, "voter-state: %s\n", err.msg);
    store_raft_state_done(&log);
    trust_close(trust);
    config_free(config);
    return rc < 0;
}
