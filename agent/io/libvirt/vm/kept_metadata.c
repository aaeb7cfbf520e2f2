#include "agent/io/libvirt/vm/kept_metadata.h"

#include <stdio.h>

#include "agent/io/host/storage/file_records.h"
#include "proto/base/log.h"
#include "proto/base/shell.h"
#include "tls/pki/file.h"

#define HASH_DOMAIN "skein.metadata/1"

/* A snapshot that fails does not keep the script from restoring the others. */
static const char script_start[] = "status=0\n"
                                   "validate=--redefine-validate\n"
                                   "[ \"${1-}\" != --no-validate ] || validate=\n"
                                   "refused=\n";

/* A crash leaves unusable bitmaps in the image, whose names a new checkpoint cannot take. libvirt
 * removes a bitmap only together with its checkpoint, which must be redefined for that. */
static const char script_end[] =
    "[ -z \"$refused\" ] || {\n"
    "    status=1\n"
    "    echo 'If the bitmaps are broken, as after a crash, the next backup must be a full one.'\n"
    "    echo 'Remove the old bitmaps first: run this script with --no-validate, and then'\n"
    "    echo 'virsh checkpoint-delete for each checkpoint (with --metadata if it has no "
    "bitmap).'\n"
    "} >&2\n"
    "exit $status\n";

/* The delimiter is the hash of the XML, so that no text in the XML can end the here-document. */
static void add_standard_input(struct buf *script, const char *xml, const char *on_failure)
{
    char delimiter[HASH_HEX_SIZE];
    hash_domain_hex(HASH_DOMAIN, xml, strlen(xml), delimiter);
    buf_addf(script, " <<'%s' || %s\n%s\n%s\n", delimiter, on_failure, xml, delimiter);
}

static int add_snapshots(struct buf *script, virDomainPtr dom, const char *uuid, struct err *err)
{
    LIBVIRT_LIST(virDomainSnapshot, list, virDomainListAllSnapshots, dom,
                 VIR_DOMAIN_SNAPSHOT_LIST_TOPOLOGICAL);
    if (list.n < 0)
        return libvirt_error(err, "cannot list the snapshots");
    for (int i = 0; i < list.n; i++) {
        _cleanup_(freep) char *xml =
            virDomainSnapshotGetXMLDesc(list.items[i], VIR_DOMAIN_SNAPSHOT_XML_SECURE);
        if (xml == NULL)
            return libvirt_error(err, "cannot read a snapshot");
        shell_append_quoted_printf(script, "virsh snapshot-create %s /dev/stdin --redefine", uuid);
        if (virDomainSnapshotIsCurrent(list.items[i], 0) == 1)
            buf_adds(script, " --current");
        add_standard_input(script, xml, "status=1");
    }
    return 0;
}

/* A host's failure can damage the bitmaps of checkpoints, so libvirt must validate them. */
static int add_checkpoints(struct buf *script, virDomainPtr dom, const char *uuid, struct err *err)
{
    LIBVIRT_LIST(virDomainCheckpoint, list, virDomainListAllCheckpoints, dom,
                 VIR_DOMAIN_CHECKPOINT_LIST_TOPOLOGICAL);
    if (list.n < 0)
        return libvirt_error(err, "cannot list the checkpoints");
    for (int i = 0; i < list.n; i++) {
        _cleanup_(freep) char *xml =
            virDomainCheckpointGetXMLDesc(list.items[i], VIR_DOMAIN_CHECKPOINT_XML_SECURE);
        if (xml == NULL)
            return libvirt_error(err, "cannot read a checkpoint");
        shell_append_quoted_printf(
            script, "virsh checkpoint-create %s /dev/stdin --redefine $validate", uuid);
        add_standard_input(script, xml, "refused=1");
    }
    return 0;
}

/* The file is named by its content, so a retry adds no file and a later failure replaces none.
 * Only root can read it, because the XML may contain passwords. */
static int store_script(const char *state_dir, const struct hv_move *move, const struct buf *script,
                        struct err *err)
{
    char digest[HASH_HEX_SIZE];
    struct file_record record;
    hash_domain_hex(HASH_DOMAIN, script->data, script->len, digest);
    _cleanup_(freep) char *directory = xasprintf("%s/kept-metadata", state_dir);
    _cleanup_(freep) char *path = xasprintf("%s/%.16s.sh", directory, digest);
    if (file_make_directory(directory, 0700, err) < 0 ||
        file_write(path, script->data, script->len, FILE_KEY_MODE, FILE_ANY_GROUP, err) < 0 ||
        file_record_init(path, move->uuid, move->vm, FILE_KIND_METADATA, &record, err) < 0)
        return -(int)err->code;
    record.in_progress = false;
    snprintf(record.keep, sizeof record.keep,
             "it is the only record of the snapshots and checkpoints from before a restart; to "
             "restore them, run the file with sh on the VM's host");
    file_record_seal(&record);
    log_info("VM %s: saved the metadata of its snapshots and checkpoints in %s", move->vm, path);
    return file_record_put(&record, err);
}

int kept_metadata_save(const struct libvirt *lv, virDomainPtr dom, const struct hv_move *move,
                       struct err *err)
{
    _cleanup_(buf_done) struct buf script = {0};
    buf_adds(&script, script_start);
    if (add_snapshots(&script, dom, move->uuid, err) < 0 ||
        add_checkpoints(&script, dom, move->uuid, err) < 0)
        return -(int)err->code;
    if (script.len == strlen(script_start))
        return 0;
    buf_adds(&script, script_end);
    if (lv->state_dir == NULL)
        return err_set(err, ERR_UNSUPPORTED, "the agent has no state directory");
    return store_script(lv->state_dir, move, &script, err);
}
