#include "agent/io/archive/restore.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "proto/base/clock.h"
#include "proto/base/log.h"

#define UNCHANGED_SECONDS 5 /* a newer file may still be growing */

/* Returns 1 if there was nothing left to merge, and 0 after some progress. */
static int merge_backup(struct archive *archive, const char *path, const char *peer, msec budget,
                        struct err *err)
{
    struct archive_db *backup = archive_db_new(path);
    int64_t start = archive_get_peer_position(archive, peer), position = start;
    msec deadline = clock_mono() + budget;
    for (bool more = true; more;) {
        Skein__ArchiveSync *changes = archive_db_read_changes(backup, position);
        more = archive_apply_changes(archive, peer, changes) && changes->more &&
               clock_mono() < deadline;
        position = changes->last;
        skein__archive_sync__free_unpacked(changes, NULL);
    }
    int rc = archive_db_check(backup, err);
    archive_db_free(backup);
    if (rc < 0)
        return rc;
    if (position == 0)
        return err_set(err, ERR_INVALID, "%s contains no measurements or events", path);
    return position == start;
}

void archive_restore_continue(struct archive *archive, const char *state_dir, msec wall,
                              msec budget)
{
    _cleanup_(freep) char *path = xasprintf("%s/" ARCHIVE_RESTORE_FILE, state_dir);
    struct err err = {0}, own_failure = {0};
    struct stat file;
    if (stat(path, &file) < 0 || llabs(wall / 1000 - file.st_ctime) < UNCHANGED_SECONDS)
        return;
    /* Each file has its own position. */
    _cleanup_(freep) char *peer =
        xasprintf("backup %lld.%ld", (long long)file.st_ctime, file.st_ctim.tv_nsec);
    int rc = merge_backup(archive, path, peer, budget, &err);
    if (rc == 0 || archive_db_check(archive->db, &own_failure) < 0 ||
        archive_db_commit(archive->db, &own_failure) < 0)
        return;
    if (rc < 0)
        log_warn("cannot restore the archive: %s", err.msg);
    else
        log_info("restored the measurements and events of %s", path);
    _cleanup_(freep) char *renamed = xasprintf("%s.%s", path, rc < 0 ? "failed" : "done");
    if (rename(path, renamed) < 0)
        log_warn("cannot rename %s: %s", path, strerror(errno));
}
