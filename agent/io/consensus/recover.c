#include "agent/io/consensus/recover.h"

#include <jansson.h>
#include <string.h>
#include <sys/stat.h>
#include <uv.h>

#include "agent/core/state/recovery.h"
#include "agent/io/consensus/voter_groups_seams.h"
#include "agent/io/store/store.h"
#include "proto/base/sorted.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

struct recover {
    const struct recover_conf *conf;
    uv_loop_t loop;
    struct store *store, *consensus; /* this host's */
    const char *voters[CONSENSUS_VOTERS_MAX];
    size_t n_voters;
    struct raft_configuration configuration;
    struct raft_buffer encoded; /* the new voters */
    struct store_raft_state log;
    Skein__VoterGroups *lineage; /* of voters; NULL: they were never replaced */
    char *before;                /* names of the voters that the log has now */
};

static const char warning[] =
    "\n"
    "Use this command only if the cluster has lost quorum and most voters will never return.\n"
    " - Run the recovery on the surviving host with the highest term. If several hosts have that\n"
    "   term, choose the one with the highest entry number.\n"
    " - This host's Raft log becomes the cluster's state, including uncommitted entries.\n"
    "   Entries that exist only on the failed voters are discarded.\n"
    " - The log may name the wrong host for a VM. With high availability, VMs therefore restart\n"
    "   only after every host has reported, or is confirmed to be off (skein ha confirm).\n"
    "   With several new voters, this requires that all old and new voters run 0.7.0 or later.\n"
    "   If they do not, power off every host whose agent you cannot start.\n"
    " - Never start a lost voter with its old state: remove its state directory first.\n"
    "   Otherwise, the old voters could elect a second leader (split brain).\n"
    " - Copy this host's log to the other new voters: use --out here, and --from on those hosts.\n"
    " - Then list the new voters in raft.voters on every host, and start the agents.\n";

/* ---- the new voters ---- */

static int read_voters(struct recover *r, struct err *err)
{
    const struct config *config = r->conf->config;
    bool self = false;
    if (config->n_raft_voters < 1 || config->n_raft_voters > CONSENSUS_VOTERS_MAX)
        return err_set(err, ERR_INVALID, "raft.voters lists %zu hosts: expected 1 to %d",
                       config->n_raft_voters, CONSENSUS_VOTERS_MAX);
    for (size_t i = 0; i < config->n_raft_voters; i++) {
        r->voters[r->n_voters++] = config->raft_voters[i];
        self |= strcmp(config->raft_voters[i], config->host) == 0;
    }
    if (!self)
        return err_set(err, ERR_INVALID, "raft.voters does not list this host (%s)", config->host);
    qsort(r->voters, r->n_voters, sizeof *r->voters, compare_texts);
    return raft_voters_encode(r->voters, r->n_voters, &r->configuration, &r->encoded, err);
}

/* libraft's form, version 1: a byte, a count, then of each voter its number, name and role. */
static char *voters_named(const void *encoded, size_t len)
{
    _cleanup_(buf_done) struct buf names = {0};
    const char *p = encoded, *end = p + len;
    uint64_t n;
    if (len < 1 + sizeof n)
        return NULL;
    memcpy(&n, p + 1, sizeof n);
    p += 1 + sizeof n;
    for (uint64_t i = 0; i < n; i++) {
        if ((size_t)(end - p) < sizeof n + 2)
            return NULL;
        p += sizeof n;
        size_t name = strnlen(p, (size_t)(end - p));
        if ((size_t)(end - p) < name + 2)
            return NULL;
        buf_addf(&names, "%s%s", i > 0 ? ", " : "", p);
        p += name + 2;
    }
    return buf_take(&names);
}

/* ---- the log ---- */

static uint64_t last_index(const struct store_raft_state *l)
{
    return l->n_entries > 0 ? l->entries[l->n_entries - 1].index : l->snapshot.index;
}

static bool is_of(const struct recover *r, const void *data, size_t len)
{
    return len == r->encoded.len && memcmp(data, r->encoded.base, len) == 0;
}

/* Whose log is it? All that names voters in it has to name the same. */
static int look_at_voters(struct recover *r, bool *ret_new, struct err *err)
{
    const struct store_raft_state *l = &r->log;
    const void *names = l->snapshot.index > 0 ? l->snapshot.config : NULL;
    size_t len = l->snapshot.index > 0 ? l->snapshot.config_len : 0;
    for (size_t i = 0; i < l->n_entries; i++)
        if (l->entries[i].type == RAFT_CHANGE && names == NULL) {
            names = l->entries[i].data;
            len = l->entries[i].len;
        }
    r->before = names != NULL ? voters_named(names, len) : NULL;
    if (r->before == NULL)
        return err_set(err, ERR_IO, "the Raft log is damaged: its voter list is missing");
    *ret_new = is_of(r, names, len);
    return 0;
}

static int load_from(struct recover *r, struct store *from, struct err *err)
{
    _cleanup_(freep) void *value = NULL;
    size_t len = 0;
    int rc = store_raft_load(from, &r->log, err);
    if (rc < 0)
        return rc;
    rc = store_kv_get(from, VOTER_GROUPS_KEY_GROUP, &value, &len, err);
    if (rc == -ERR_NOT_FOUND)
        return 0;
    return rc < 0 ? rc : voter_history_unpack(value, len, &r->lineage, err);
}

static int load(struct recover *r, struct err *err)
{
    struct store_conf conf = {.path = r->conf->from, .kind = STORE_OF_CONSENSUS, .loop = &r->loop};
    struct store *other = NULL;
    struct stat st;
    if (conf.path == NULL)
        return load_from(r, r->consensus, err);
    if (stat(conf.path, &st) < 0)
        return err_set(err, ERR_NOT_FOUND, "%s: %m", conf.path);
    int rc = store_open(&conf, &other, err);
    if (rc < 0)
        return rc;
    rc = load_from(r, other, err);
    store_close(other, NULL, NULL);
    return rc;
}

/* Where voters are replaced, those that recover are a group of their own, after all that were. */
static void write_group(const struct recover *r, struct store_batch *b)
{
    struct voter_group last, next = {.n = r->n_voters};
    size_t len;
    if (r->lineage == NULL)
        return;
    _cleanup_(voter_history_freep) Skein__VoterGroups *lineage = voter_history_copy(r->lineage);
    if (r->conf->from == NULL) { /* else it was named by who handed the log out */
        voter_history_newest(lineage, &last);
        next.number = last.number + 1;
        group_digest(&last, next.previous);
        for (size_t i = 0; i < r->n_voters; i++)
            snprintf(next.voters[i].host, sizeof next.voters[i].host, "%s", r->voters[i]);
        snprintf(next.reason, sizeof next.reason, "recovered");
        voter_history_add(lineage, &next);
    }
    lineage->has_seated = lineage->seated = 1; /* with this log, each new voter holds its seat */
    _cleanup_(freep) uint8_t *bytes = voter_history_pack(lineage, &len);
    store_kv_put(b, VOTER_GROUPS_KEY_GROUP, bytes, len);
}

static void write_log(const struct recover *r, struct store_batch *b, uint64_t term)
{
    write_group(r, b);
    const struct store_raft_state *l = &r->log;
    const struct store_raft_snapshot *s = &l->snapshot;
    store_raft_truncate(b, 1);
    store_raft_set(b, term, 0);
    if (s->index > 0)
        store_raft_snapshot_put(b, s->index, s->term, r->encoded.base, r->encoded.len, s->data,
                                s->len, s->index + 1);
    for (size_t i = 0; i < l->n_entries; i++) {
        const struct store_raft_entry *e = &l->entries[i];
        bool names = e->type == RAFT_CHANGE;
        store_raft_append(b, e->index, e->term, e->type, names ? r->encoded.base : e->data,
                          names ? r->encoded.len : e->len);
    }
}

/* ---- doing it ---- */

static int write_audit(struct recover *r, uint64_t term, struct err *err)
{
    const struct recover_conf *conf = r->conf;
    const char *at = TIME_TEXT(conf->wall);
    _cleanup_(freep) char *after = voters_named(r->encoded.base, r->encoded.len);
    _cleanup_json_ json_t *record =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s, s:I, s:I, s:b}", "event", "voters.recovered",
                  "at", at, "host", conf->config->host, "who", conf->who, "reason", conf->reason,
                  "before", r->before, "voters", after, "entry", (json_int_t)last_index(&r->log),
                  "term", (json_int_t)term, "own_log", conf->from == NULL);
    if (record == NULL)
        return err_set(err, ERR_IO, "the Raft log is damaged: its voter names are not valid text");
    _cleanup_(freep) char *text = json_dumps(record, JSON_COMPACT | JSON_SORT_KEYS);
    struct store_batch *b = store_batch_new();
    store_audit_append(b, conf->wall, text);
    return store_submit_wait(r->store, b, err);
}

static int hand_out(struct recover *r, uint64_t term, struct err *err)
{
    struct store_conf conf = {.path = r->conf->out, .kind = STORE_OF_CONSENSUS, .loop = &r->loop};
    struct store *other = NULL;
    struct stat st;
    if (conf.path == NULL)
        return 0;
    if (stat(conf.path, &st) == 0)
        return err_set(err, ERR_CONFLICT, "%s already exists", conf.path);
    int rc = store_open(&conf, &other, err);
    if (rc < 0)
        return rc;
    struct store_batch *b = store_batch_new();
    write_log(r, b, term);
    rc = store_submit_wait(other, b, err);
    store_close(other, NULL, NULL);
    return rc;
}

/* Changes only the log in memory. The other new voters receive the entry with the log. */
static void append_recovery_entry(struct recover *r, uint64_t term)
{
    struct store_raft_entry e = {
        .index = last_index(&r->log) + 1, .term = term, .type = RAFT_COMMAND};
    e.data = recovery_pack_entry(r->n_voters, r->conf->wall, &e.len);
    ARRAY_PUSH(r->log.entries, r->log.n_entries, e);
}

/* The record first: nothing is changed without one. Where it ends between the two, the log is as it
 * was, and the next try leaves a second record. */
static int apply(struct recover *r, FILE *to, struct err *err)
{
    /* The same for all that take it from here: what was voted in the old term does not count. */
    uint64_t term = r->conf->from == NULL ? r->log.term + 1 : r->log.term;
    if (r->conf->from == NULL)
        append_recovery_entry(r, term);
    int rc = hand_out(r, term, err);
    if (rc < 0 || (rc = write_audit(r, term, err)) < 0)
        return rc;
    struct store_batch *b = store_batch_new();
    write_log(r, b, term);
    if ((rc = store_submit_wait(r->consensus, b, err)) < 0)
        return rc;
    fprintf(to,
            "the recovery is done and recorded in this host's audit log (term %llu, entry %llu)\n",
            (unsigned long long)term, (unsigned long long)last_index(&r->log));
    if (r->conf->out != NULL)
        fprintf(to, "copy this file to the other new voters: %s\n", r->conf->out);
    return 0;
}

static void describe(const struct recover *r, FILE *to)
{
    _cleanup_(freep) char *after = voters_named(r->encoded.base, r->encoded.len);
    fprintf(to, "log        %s\n",
            r->conf->from != NULL ? r->conf->from : "in this host's state directory");
    fprintf(to, "term       %llu\nentry      %llu\n", (unsigned long long)r->log.term,
            (unsigned long long)last_index(&r->log));
    fprintf(to, "voters     %s\nnew voters %s (read from raft.voters in the configuration)\n",
            r->before, after);
}

static int check_reason(const struct recover_conf *conf, struct err *err)
{
    if (conf->reason == NULL || conf->reason[0] == '\0')
        return err_set(err, ERR_INVALID, "a reason is required for the audit log: --reason TEXT");
    _cleanup_json_ json_t *text = json_string(conf->reason);
    return text != NULL ? 0 : err_set(err, ERR_INVALID, "the reason is not valid UTF-8");
}

static int work(struct recover *r, FILE *to, struct err *err)
{
    bool is_new = false;
    int rc = load(r, err);
    if (rc < 0)
        return rc;
    if (r->log.term == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no Raft log was found; try another voter. If no host has a log, see: "
                       "skein recover --help");
    if ((rc = look_at_voters(r, &is_new, err)) < 0)
        return rc;
    describe(r, to);
    if (!r->conf->apply) {
        fprintf(to,
                "%s\n"
                "Nothing was done. To run the recovery, add: --yes --reason TEXT\n",
                warning);
        return 0;
    }
    /* With an unchanged voter list, recovery is needed only if the other voters lost their logs. */
    if (r->conf->from == NULL && is_new && r->conf->out == NULL)
        return err_set(err, ERR_CONFLICT,
                       "the Raft log already belongs to the voters in raft.voters; list the new "
                       "voters in raft.voters, or use --out to give the log to the same voters");
    if (r->conf->from != NULL && !is_new)
        return err_set(err, ERR_CONFLICT,
                       "%s belongs to different voters than those in raft.voters", r->conf->from);
    rc = check_reason(r->conf, err);
    return rc < 0 ? rc : apply(r, to, err);
}

static int open_stores(struct recover *r, struct err *err)
{
    const char *directory = r->conf->config->state_dir;
    _cleanup_(freep) char *host = xasprintf("%s/" STORE_FILE, directory);
    _cleanup_(freep) char *consensus = xasprintf("%s/" STORE_CONSENSUS_FILE, directory);
    struct store_conf conf = {.path = host, .loop = &r->loop};
    int rc = file_make_directory(directory, 0700, err);
    if (rc < 0)
        return rc;
    if ((rc = store_open(&conf, &r->store, err)) >= 0) {
        conf.path = consensus;
        conf.kind = STORE_OF_CONSENSUS;
        rc = store_open(&conf, &r->consensus, err);
    }
    return rc == -ERR_CONFLICT ? err_wrap(err, "stop this host's agent first") : rc;
}

int recover_run(const struct recover_conf *conf, FILE *to, struct err *err)
{
    struct recover r = {.conf = conf};
    uv_loop_init(&r.loop);
    int rc = read_voters(&r, err);
    if (rc >= 0)
        rc = open_stores(&r, err);
    if (rc >= 0)
        rc = work(&r, to, err);
    if (r.store != NULL)
        store_close(r.store, NULL, NULL);
    if (r.consensus != NULL)
        store_close(r.consensus, NULL, NULL);
    uv_run(&r.loop, UV_RUN_DEFAULT);
    uv_loop_close(&r.loop);
    store_raft_state_done(&r.log);
    raft_configuration_close(&r.configuration);
    raft_free(r.encoded.base);
    free(r.before);
    voter_history_free(r.lineage);
    return rc;
}
