#include "agent/io/config/settings_file.h"

#include <unistd.h>

#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

#define CHANGES_SUFFIX ".changes"
#define CHANGED_KEYS_MAX 2048 /* in the second file */

static int load_one(const char *path, struct settings *s, struct err *err)
{
    _cleanup_(freep) char *bytes = NULL;
    ProtobufCMessage *m = NULL;
    size_t len;
    if (file_read(path, SETTINGS_PACKED_MAX, &bytes, &len, err) < 0 ||
        codec_unpack(&skein__settings__descriptor, path, (uint8_t *)bytes, len, &m, err) < 0)
        return -(int)err->code;
    int rc = settings_restore(s, (const Skein__Settings *)m, err);
    protobuf_c_message_free_unpacked(m, NULL);
    return rc;
}

int settings_file_load(const char *path, struct settings *s, msec *base, struct err *err)
{
    _cleanup_(freep) char *changes_path = xasprintf("%s" CHANGES_SUFFIX, path);
    if (load_one(path, s, err) < 0)
        return -(int)err->code;
    *base = settings_changed_at(s);
    int rc = load_one(changes_path, s, err);
    /* A crash can leave changes behind that the main file already has. */
    return rc == -ERR_NOT_FOUND || rc == -ERR_STALE ? 0 : rc;
}

static int save_one(const char *path, const Skein__Settings *m, struct err *err)
{
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&m->base, &len);
    return file_write(path, bytes, len, FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

/* A changed setting rewrites the main file, so that no replaced secret stays on the disk. */
static bool main_file_can_stay(const struct settings *s, msec base)
{
    if (base == 0 || settings_count(s) <= SETTINGS_KEYS_MAX)
        return false;
    _cleanup_(json_decrefp) json_t *keys = settings_changed_keys(s, base);
    JSON_EACH_MEMBER (key, unused, keys)
        if (!starts_with(key, SETTINGS_TAG_PREFIX))
            return false;
    return keys != NULL && json_object_size(keys) <= CHANGED_KEYS_MAX;
}

int settings_file_save(const char *path, const struct settings *s, msec *base, struct err *err)
{
    _cleanup_(freep) char *changes_path = xasprintf("%s" CHANGES_SUFFIX, path);
    if (main_file_can_stay(s, *base)) {
        Skein__Settings *changes = settings_changes(s, *base);
        int rc = save_one(changes_path, changes, err);
        skein__settings__free_unpacked(changes, NULL);
        return rc;
    }
    if (save_one(path, settings_message(s), err) < 0)
        return -(int)err->code;
    *base = settings_changed_at(s);
    unlink(changes_path);
    return 0;
}
