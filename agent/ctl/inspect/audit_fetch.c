#include "agent/ctl/inspect/audit_fetch.h"

#include <inttypes.h>

#include "agent/ctl/inspect/audit_check.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define PAGE_RECORDS 500
#define PROGRESS_MS 5000

char *audit_path(const char *host, const char *suffix)
{
    struct buf path = {0};
    buf_addf(&path, "/v1/audit%s", suffix);
    if (host != NULL) {
        buf_adds(&path, strchr(suffix, '?') != NULL ? "&host=" : "?host=");
        buf_add_url_encoded(&path, host, "-._");
    }
    return buf_take(&path);
}

static void show_progress(msec *shown_at, const char *verb, int64_t done, int64_t total)
{
    if (clock_mono() - *shown_at < PROGRESS_MS || done >= total)
        return;
    *shown_at = clock_mono();
    fprintf(stderr, "%s %" PRId64 " of %" PRId64 " records\n", verb, done, total);
}

int audit_fetch_verdict(const struct cli *cli, const char *host, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *last = NULL;
    msec shown_at = clock_mono();
    int64_t done = 0, total;
    do {
        _cleanup_json_ json_t *part = NULL;
        _cleanup_(freep) char *query = xasprintf("/verify?after=%" PRId64, done);
        _cleanup_(freep) char *path = audit_path(host, query);
        if (cli_get(cli, path, &part, err) < 0)
            return -(int)err->code;
        if (last != NULL && json_path_is_true(part, "intact") &&
            !json_path_equals(part, "previous_root", text_of(last, "root")))
            return err_set(
                err, ERR_CONFLICT,
                "the first %" PRId64
                " records were changed or archived during the verification; run it again",
                done);
        json_decref(last);
        last = TAKE_PTR(part);
        done = json_integer_at_path(last, "entries");
        total = json_integer_at_path(last, "total");
        show_progress(&shown_at, "verified", done, total);
    } while (json_path_is_true(last, "intact") && done < total);
    json_object_del(last, "previous_root");
    *ret = TAKE_PTR(last);
    return 0;
}

void audit_export_done(struct audit_export *e)
{
    if (e->records != NULL)
        fclose(e->records);
    json_decref(e->head);
}

static int keep_block(void *arg, unsigned level, uint64_t index _unused_,
                      const uint8_t hash[HASH_SIZE], struct err *err _unused_)
{
    const struct audit_export *e = arg;
    char hex[HASH_HEX_SIZE];
    if (level == AUDIT_BLOCK_LEVEL) {
        hash_hex(hash, hex);
        json_array_append_new(json_object_get(e->head, "blocks"), json_string(hex));
    }
    return 0;
}

static int add_record(struct audit_export *e, const char *text, msec at, struct err *err)
{
    uint8_t leaf[HASH_SIZE];
    merkle_leaf(text, strlen(text), leaf);
    if (fprintf(e->records, "%s\n", text) < 0)
        return err_set(err, ERR_IO, "cannot write a temporary file: %m");
    if (e->n_old == e->tree.size && at != QUANTITY_UNKNOWN && at < e->cutoff) {
        if (merkle_append(&e->old_tree, leaf, NULL, NULL, err) < 0)
            return -(int)err->code;
        e->n_old++;
    }
    return merkle_append(&e->tree, leaf, keep_block, e, err);
}

/* Records beyond `size` are newer than the checkpoint, and are left out. */
static int fetch_page(const struct cli *cli, struct audit_export *e, uint64_t size, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    uint64_t before = e->tree.size;
    _cleanup_(freep) char *query =
        xasprintf("?from=%" PRIu64 "&limit=%d", before + 1, PAGE_RECORDS);
    _cleanup_(freep) char *path = audit_path(e->host, query);
    if (cli_call(cli, path, NULL, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (entry, json_object_get(doc, "entries")) {
        const char *text = text_at(entry, "text");
        if (number_at(entry, "seq") != (int64_t)e->tree.size + 1 || text == NULL ||
            e->tree.size == size)
            break;
        if (add_record(e, text, time_at(entry, "at"), err) < 0)
            return -(int)err->code;
    }
    if (e->tree.size == before)
        return err_set(err, ERR_INTERNAL, "the agent has no record %" PRIu64, before + 1);
    return 0;
}

int audit_export_fetch(const struct cli *cli, struct audit_export *e, struct err *err)
{
    _cleanup_(freep) char *path = audit_path(e->host, "/export");
    if (cli_call(cli, path, NULL, &e->head, err) < 0)
        return -(int)err->code;
    int64_t size = number_at(e->head, "checkpoint.body.size");
    if (size < 0 || size > INT32_MAX)
        return err_set(err, ERR_INTERNAL, "the agent's checkpoint has no size");
    if (audit_read_archived_tree(e->head, &e->tree, err) < 0)
        return -(int)err->code;
    e->n_old = e->n_archived = e->tree.size;
    e->old_tree = e->tree;
    json_object_set_new(e->head, "blocks", json_array());
    e->records = tmpfile();
    if (e->records == NULL)
        return err_set(err, ERR_IO, "cannot create a temporary file: %m");
    for (msec shown_at = clock_mono(); e->tree.size < (uint64_t)size;) {
        if (fetch_page(cli, e, (uint64_t)size, err) < 0)
            return -(int)err->code;
        show_progress(&shown_at, "exported", (int64_t)e->tree.size, size);
    }
    return 0;
}

int audit_export_write(const struct audit_export *e, FILE *to, const char *name, struct err *err)
{
    char chunk[16384];
    if (fflush(e->records) != 0 || fseek(e->records, 0, SEEK_SET) != 0)
        return err_set(err, ERR_IO, "cannot write a temporary file: %m");
    json_dumpf(e->head, to, JSON_COMPACT | JSON_SORT_KEYS);
    fputc('\n', to);
    for (size_t n; (n = fread(chunk, 1, sizeof chunk, e->records)) > 0;)
        fwrite(chunk, 1, n, to);
    if (ferror(e->records) != 0)
        return err_set(err, ERR_IO, "cannot read a temporary file: %m");
    if (fflush(to) != 0 || ferror(to) != 0)
        return err_set(err, ERR_IO, "cannot write to %s: %m", name);
    return 0;
}
