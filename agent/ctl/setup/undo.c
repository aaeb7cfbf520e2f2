#include "agent/ctl/setup/undo.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/ctl/common/run.h"
#include "agent/setup/settings.h"
#include "proto/base/hash.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"

#define NOTES "undo.json"
#define FILE_MAX (16u << 20)

static char *notes_path(const char *folder)
{
    return xasprintf("%s/" NOTES, folder);
}

bool undo_exists(const char *folder)
{
    _cleanup_(freep) char *path = notes_path(folder);
    return file_exists(path);
}

int undo_open(const char *folder, struct undo *ret, struct err *err)
{
    _cleanup_(freep) char *path = notes_path(folder), *text = NULL;
    int rc = file_exists(path) ? file_read(path, FILE_MAX, &text, NULL, err) : 0;
    if (rc < 0)
        return rc;
    _cleanup_json_ json_t *doc =
        text != NULL ? json_loads(text, 0, NULL)
                     : json_pack("{s:s, s:{}, s:{}}", "schema", "skein.undo/1", "files", "units");
    if (!json_is_object(json_object_get(doc, "files")))
        return err_set(err, ERR_INVALID, "%s is damaged or was not written by skein setup", path);
    *ret = (struct undo){.folder = xstrdup(folder), .doc = TAKE_PTR(doc)};
    return 0;
}

void undo_done(struct undo *u)
{
    free(u->folder);
    json_decref(u->doc);
    *u = (struct undo){0};
}

static int save(const struct undo *u, struct err *err)
{
    _cleanup_(freep) char *path = notes_path(u->folder), *text = json_dumps(u->doc, JSON_INDENT(1));
    int rc = file_make_directory(u->folder, 0700, err);
    return rc < 0 ? rc : file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, err);
}

/* ---- taking notes ---- */

static json_t *files_of(const struct undo *u)
{
    return json_object_get(u->doc, "files");
}

/* Copies a file to FOLDER/NAME, which only its owner can read. */
static int copy_file(const char *path, const char *folder, const char *name, struct err *err)
{
    _cleanup_(freep) char *text = NULL, *copy = xasprintf("%s/%s", folder, name);
    size_t len;
    int rc;
    if ((rc = file_make_directory(folder, 0700, err)) < 0 ||
        (rc = file_read(path, FILE_MAX, &text, &len, err)) < 0)
        return rc;
    return file_write(copy, text, len, 0600, FILE_ANY_GROUP, err);
}

/* The folders above it that are not there yet will be made for it. */
static int note_folders(struct undo *u, const char *path, struct err *err)
{
    _cleanup_(freep) char *folder = xstrdup(path);
    char *slash = strrchr(folder, '/');
    if (slash == NULL || slash == folder)
        return 0;
    *slash = '\0';
    return file_exists(folder) ? 0 : undo_file(u, folder, err);
}

int undo_file(struct undo *u, const char *path, struct err *err)
{
    struct stat st;
    if (json_object_get(files_of(u), path) != NULL)
        return 0;
    int rc = note_folders(u, path, err);
    if (rc < 0)
        return rc;
    if (stat(path, &st) < 0) {
        json_object_set_new(files_of(u), path, json_object());
        return save(u, err);
    }
    _cleanup_json_ json_t *note =
        json_pack("{s:i, s:I, s:I, s:[I, I]}", "mode", (int)(st.st_mode & 07777), "uid",
                  (json_int_t)st.st_uid, "gid", (json_int_t)st.st_gid, "changed",
                  (json_int_t)st.st_mtim.tv_sec, (json_int_t)st.st_mtim.tv_nsec);
    if (S_ISREG(st.st_mode)) {
        _cleanup_(freep) char *name = xasprintf("%zu", json_object_size(files_of(u)));
        if ((rc = copy_file(path, u->folder, name, err)) < 0)
            return rc;
        json_put_string(note, "copy", name);
    }
    json_object_set(files_of(u), path, note);
    return save(u, err);
}

bool undo_has_created(const struct undo *u, const char *path)
{
    const json_t *note = json_object_get(files_of(u), path);
    return note != NULL && json_object_get(note, "mode") == NULL;
}

int undo_unit(struct undo *u, const char *unit, struct err *err)
{
    json_t *units = json_object_get(u->doc, "units");
    if (json_object_get(units, unit) != NULL)
        return 0;
    bool enabled = run_succeeds((const char *const[]){"systemctl", "is-enabled", unit, NULL});
    bool runs = run_succeeds((const char *const[]){"systemctl", "is-active", unit, NULL});
    json_object_set_new(units, unit, json_pack("{s:b, s:b}", "enabled", enabled, "runs", runs));
    return save(u, err);
}

int undo_ports(struct undo *u, json_t *change, struct err *err)
{
    json_array_append(json_put_array(u->doc, "ports"), change);
    return save(u, err);
}

static bool digest_of(const char *path, char ret[HASH_HEX_SIZE])
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (file_read(path, FILE_MAX, &text, &len, NULL) < 0)
        return false;
    hash_sha256_hex(text, len, ret);
    return true;
}

/* Settings alone: certificates are renewed all the time. */
static bool was_edited(const char *path, const json_t *note)
{
    const char *written = json_string_value(json_object_get(note, "written"));
    char digest[HASH_HEX_SIZE];
    if (written == NULL || strstr(path, "/pki/") != NULL || !digest_of(path, digest))
        return false;
    return json_is_true(json_object_get(note, "edited")) || strcmp(written, digest) != 0;
}

bool undo_keeps_edits(const char *path, const json_t *note)
{
    return strstr(path, "/skein/") == NULL && was_edited(path, note);
}

bool undo_is_unfinished(const struct undo *u)
{
    return json_is_true(json_object_get(u->doc, "unfinished"));
}

int undo_begin(struct undo *u, struct err *err)
{
    /* The digests that undo_settle() takes next would hide these edits. */
    JSON_EACH_MEMBER (path, note, files_of(u))
        if (!undo_is_unfinished(u) && was_edited(path, note))
            json_put_flag(note, "edited", true);
    json_object_set_new(u->doc, "unfinished", json_true());
    return save(u, err);
}

int undo_settle(struct undo *u, struct err *err)
{
    char digest[HASH_HEX_SIZE];
    JSON_EACH_MEMBER (path, note, files_of(u))
        if (digest_of(path, digest))
            json_object_set_new(note, "written", json_string(digest));
    json_object_del(u->doc, "unfinished");
    return save(u, err);
}

/* ---- putting it back ---- */

static int remove_whole(const char *path, struct err *err)
{
    return run_program((const char *const[]){"rm", "-rf", "--one-file-system", "--", path, NULL},
                       NULL, NULL, err);
}

/* A folder that was made goes with its last file: what others have put there since stays. */
static int remove_new(const struct undo *u, const char *path, struct err *err)
{
    _cleanup_(freep) char *at = xstrdup(path);
    if (strcmp(strrchr(path, '/'), "/skein") == 0)
        return remove_whole(path, err);
    if (remove(path) < 0 && errno != ENOENT && errno != ENOTEMPTY)
        return err_set(err, ERR_IO, "%s: %m", path);
    for (char *slash; (slash = strrchr(at, '/')) != NULL;) {
        *slash = '\0';
        if (undo_has_created(u, at))
            rmdir(at);
    }
    return 0;
}

static int put_back(const struct undo *u, const char *path, const json_t *note, struct err *err)
{
    const char *copy = json_string_value(json_object_get(note, "copy"));
    const json_t *changed = json_object_get(note, "changed");
    mode_t mode = (mode_t)json_integer_value(json_object_get(note, "mode"));
    uid_t uid = (uid_t)json_integer_value(json_object_get(note, "uid"));
    gid_t gid = (gid_t)json_integer_value(json_object_get(note, "gid"));
    const struct timespec times[] = {
        {.tv_nsec = UTIME_OMIT},
        {.tv_sec = (time_t)json_integer_value(json_array_get(changed, 0)),
         .tv_nsec = (long)json_integer_value(json_array_get(changed, 1))}};
    if (copy != NULL) {
        _cleanup_(freep) char *text = NULL, *from = xasprintf("%s/%s", u->folder, copy);
        size_t len;
        int rc = file_read(from, FILE_MAX, &text, &len, err);
        if (rc < 0 || (rc = file_write(path, text, len, mode, gid, err)) < 0)
            return rc;
    }
    return chown(path, uid, gid) < 0 || chmod(path, mode) < 0 ||
                   utimensat(AT_FDCWD, path, times, 0) < 0
               ? err_set(err, ERR_IO, "%s: %s", path, strerror(errno))
               : 0;
}

static int revert_settings(const struct undo *u, const char *path, const json_t *note,
                           struct err *err)
{
    const char *copy = json_string_value(json_object_get(note, "copy"));
    _cleanup_(freep) char *edited = NULL, *original = NULL;
    _cleanup_(freep) char *from = xasprintf("%s/%s", u->folder, or_empty(copy));
    struct stat st;
    if (file_read(path, FILE_MAX, &edited, NULL, err) < 0)
        return -(int)err->code;
    if (copy != NULL && file_read(from, FILE_MAX, &original, NULL, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text = settings_revert(edited, original);
    if (strcmp(text, edited) == 0)
        return 0;
    if (stat(path, &st) < 0)
        return err_set(err, ERR_IO, "%s: %m", path);
    return file_write(path, text, strlen(text), st.st_mode & 07777, st.st_gid, err);
}

int undo_files(const struct undo *u, const char *aside, unsigned *ret_kept, struct err *err)
{
    int rc = 0;
    *ret_kept = 0;
    JSON_EACH_MEMBER (path, note, files_of(u)) {
        if (rc == 0 && was_edited(path, note)) {
            rc = copy_file(path, aside, strrchr(path, '/') + 1, err);
            *ret_kept += rc == 0;
        }
        if (rc == 0 && undo_keeps_edits(path, note))
            rc = revert_settings(u, path, note, err);
        else if (rc == 0)
            rc = json_object_get(note, "mode") == NULL ? remove_new(u, path, err)
                                                       : put_back(u, path, note, err);
    }
    return rc;
}

int undo_forget(const struct undo *u, struct err *err)
{
    return remove_whole(u->folder, err);
}
