#include "agent/ctl/orders/drain_copies.h"

#include "agent/ctl/common/host_files.h"
#include "agent/ctl/common/wait_loop.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

/* A host reports the copy of the last disk at once, but can do so after the end of its move. */
#define REPORT_MS 2000

struct deletion {
    const struct cli *cli;
    const struct signer *signer;
    const struct drain_hosts *hosts;
    json_t *deleted; /* [copy]; the leader may still list these for a moment */
};

static bool is_deleted(const struct deletion *d, const json_t *copy)
{
    JSON_EACH (deleted, d->deleted)
        if (json_path_equals(deleted, "host", text_of(copy, "host")) &&
            json_path_equals(deleted, "path", text_of(copy, "path")))
            return true;
    return false;
}

static int delete_listed_copies(struct wait_loop *loop, struct err *err)
{
    const struct deletion *d = loop->arg;
    _cleanup_json_ json_t *doc = NULL, *copies = json_array();
    if (cli_call(d->cli, "/v1/leftovers", NULL, &doc, err) < 0)
        return -(int)err->code;
    if (json_path_is_true(doc, "partial"))
        return err_set(err, ERR_UNAVAILABLE, "the leader does not list the kept copies");
    JSON_EACH (copy, json_at(doc, "kept_copies"))
        if (drain_names(d->hosts, text_at(copy, "host")) && !is_deleted(d, copy))
            json_array_append(copies, copy);
    if (json_array_size(copies) == 0)
        return loop->elapsed >= REPORT_MS ? WAIT_DONE : WAIT_PENDING;

    if (host_files_release(d->cli, d->signer, copies, err) < 0)
        return WAIT_FAILED;
    JSON_EACH (copy, copies) {
        if (json_path_is_true(copy, "deleted"))
            continue;
        err_set(
            err, ERR_CONFLICT, "the VMs have left, but %s still keeps a copy of a disk; try: %s",
            text_of(copy, "host"), SHELL("skein copies --delete --host %s", text_of(copy, "host")));
        return WAIT_FAILED;
    }
    json_array_extend(d->deleted, copies);
    return WAIT_PENDING;
}

int drain_copies_delete(const struct cli *cli, const struct signer *signer,
                        const struct drain_hosts *hosts, struct err *err)
{
    _cleanup_json_ json_t *deleted = json_array();
    struct deletion d = {cli, signer, hosts, deleted};
    return wait_run(&(struct wait_loop){.arg = &d}, delete_listed_copies, err);
}
