#include "planner/core/model/way.h"

#include <stdio.h>

#include "proto/base/quantity.h"
#include "proto/base/util.h"

#define BETWEEN ", \t\r\n"
#define WORD_SIZE 32

static int read_amount(const char *word, uint32_t max, uint32_t *ret, struct err *err)
{
    int64_t n;
    if (!quantity_parse_count(strchr(word, '=') + 1, 1, max, &n))
        return err_set(err, ERR_INVALID, "\"%s\": expected a number from 1 to %u", word, max);
    *ret = (uint32_t)n;
    return 0;
}

static int read_word(const char *word, struct migration_choice *c, bool *has_mode, struct err *err)
{
    enum migrate_mode mode;
    if (strncmp(word, "parallel=", strlen("parallel=")) == 0)
        return read_amount(word, 255, &c->parallel, err);
    if (strncmp(word, "bandwidth=", strlen("bandwidth=")) == 0)
        return read_amount(word, WAY_BANDWIDTH_MAX, &c->bandwidth_mib_s, err);
    if (strncmp(word, "zstd=", strlen("zstd=")) == 0)
        return read_amount(word, MIGRATION_ZSTD_LEVEL_MAX, &c->zstd_level, err);
    if (strcmp(word, "zstd") == 0) {
        c->zstd_level = 1;
    } else if (strcmp(word, "xbzrle") == 0) {
        c->xbzrle = true;
    } else if (strcmp(word, "no-auto-converge") == 0) {
        c->auto_converge = false;
    } else if (migrate_mode_find(word, &mode) &&
               (mode == MIGRATE_PRECOPY || migrate_is_postcopy(mode))) {
        if (*has_mode && mode != c->mode)
            return err_set(err, ERR_INVALID, "\"%s\": a migration can use only one mode", word);
        *has_mode = true;
        c->mode = mode;
    } else {
        return err_set(
            err, ERR_INVALID,
            "unknown migration option \"%s\": expected precopy, postcopy, postcopy-after-precopy, "
            "no-auto-converge, xbzrle, zstd, zstd=LEVEL, parallel=N or bandwidth=MIB",
            word);
    }
    return 0;
}

int way_read(const char *text, struct migration_choice *ret, struct err *err)
{
    struct migration_choice c = {.auto_converge = true};
    bool has_mode = false;
    const char *at = text + strspn(text, BETWEEN);
    if (*at == '\0')
        return err_set(err, ERR_INVALID, "no migration mode is given; the default is precopy");
    while (*at != '\0') {
        char word[WORD_SIZE] = "";
        size_t len = strcspn(at, BETWEEN);
        if (len >= WORD_SIZE)
            return err_set(err, ERR_INVALID, "a migration option of %zu bytes is too long", len);
        for (size_t i = 0; i < len; i++)
            word[i] = at[i] >= 'A' && at[i] <= 'Z' ? (char)(at[i] - 'A' + 'a') : at[i];
        if (read_word(word, &c, &has_mode, err) < 0)
            return -(int)err->code;
        at += len + strspn(at + len, BETWEEN);
    }
    c.auto_converge = c.auto_converge && c.mode != MIGRATE_POSTCOPY_AFTER_PRECOPY;
    c.parallel = c.parallel > 1 ? c.parallel : 0;
    if (migration_check(&c, err) < 0)
        return -(int)err->code;
    *ret = c;
    return 0;
}

int way_check_tag(const char *key, const char *value, struct err *err)
{
    bool valid = way_read(value, &(struct migration_choice){0}, err) == 0;
    if (strcmp(key, WAY_TAG) == 0)
        return valid ? 0 : err_wrap(err, "the tag " WAY_TAG " is ignored");
    /* Users may choose any key, so one sign of a mistake is not enough. */
    int signs = valid + (strcasestr(key, "skein") != NULL) +
                (strcasestr(key, "migr") != NULL || strcasestr(key, "compress") != NULL);
    if (signs < 2 || strlen(key) >= WORD_SIZE)
        return 0;
    return err_set(err, ERR_INVALID,
                   "the tag %s is not a migration setting; write, for example, " WAY_TAG
                   "=zstd,parallel=4",
                   key);
}

void way_write(const struct migration_choice *way, char ret[WAY_SIZE])
{
    _cleanup_(buf_done) struct buf words = {0}; /* a comma before each */
    if (way->mode != MIGRATE_PRECOPY)
        buf_addf(&words, ",%s", migrate_mode_name(way->mode));
    if (!way->auto_converge && way->mode != MIGRATE_POSTCOPY_AFTER_PRECOPY)
        buf_adds(&words, ",no-auto-converge");
    if (way->xbzrle)
        buf_adds(&words, ",xbzrle");
    if (way->zstd_level > 0)
        buf_addf(&words, ",zstd=%u", way->zstd_level);
    if (way->parallel > 1)
        buf_addf(&words, ",parallel=%u", way->parallel);
    if (way->bandwidth_mib_s > 0)
        buf_addf(&words, ",bandwidth=%u", way->bandwidth_mib_s);
    snprintf(ret, WAY_SIZE, "%s", words.len > 0 ? words.data + 1 : "precopy");
}
