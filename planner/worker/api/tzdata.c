/* tzdata.c - reads the TZif files (RFC 8536) of the system. */
#include "planner/worker/api/tzdata.h"

#include <ftw.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>

#include "planner/core/model/arena.h"
#include "proto/base/fd.h"
#include "proto/base/util.h"

#define DIRECTORY "/usr/share/zoneinfo"
#define INDEX DIRECTORY "/tzdata.zi"
#define FILE_MAX 16384 /* the largest zone has 4 KiB */
#define HEADER_SIZE 44
#define TYPE_SIZE 6
#define SINCE 1262304000 /* 2010: earlier transitions are dropped to save memory */

static struct {
    struct tz_zone *zones; /* sorted by name */
    size_t n, capacity;
    struct arena arena; /* owns the zones' members */
    struct stat index;  /* a package upgrade replaces this file */
    char version[16];
    bool is_loaded, is_used;
} db;

static uint64_t big_endian(const uint8_t *p, size_t size)
{
    uint64_t value = 0;
    for (size_t i = 0; i < size; i++)
        value = value << 8 | p[i];
    return value;
}

struct block {
    const uint8_t *times, *type_of, *types;
    size_t n_times, n_types, end;
};

/* Locates the header and data block at data[start], whose times have time_size bytes. */
static bool read_block(const uint8_t *data, size_t len, size_t start, size_t time_size,
                       struct block *ret)
{
    enum { UT_FLAGS, STANDARD_FLAGS, LEAP_SECONDS, TIMES, TYPES, CHARACTERS, N_COUNTS };

    size_t n[N_COUNTS];
    if (start + HEADER_SIZE > len || memcmp(data + start, "TZif", 4) != 0)
        return false;
    for (size_t i = 0; i < N_COUNTS; i++)
        n[i] = MIN((size_t)big_endian(data + start + 20 + 4 * i, 4), (size_t)FILE_MAX);
    size_t end = start + HEADER_SIZE + n[TIMES] * (time_size + 1) + n[TYPES] * TYPE_SIZE +
                 n[CHARACTERS] + n[LEAP_SECONDS] * (time_size + 4) + n[STANDARD_FLAGS] +
                 n[UT_FLAGS];
    if (end > len)
        return false;
    *ret = (struct block){
        .times = data + start + HEADER_SIZE, .n_times = n[TIMES], .n_types = n[TYPES], .end = end};
    ret->type_of = ret->times + n[TIMES] * time_size;
    ret->types = ret->type_of + n[TIMES];
    return true;
}

static bool same_transitions(const struct tz_zone *a, const struct tz_zone *b)
{
    bool same = a->n_transitions == b->n_transitions;
    for (size_t i = 0; same && i < a->n_transitions; i++)
        same = a->transitions[i].at == b->transitions[i].at &&
               a->transitions[i].offset == b->transitions[i].offset;
    return same;
}

/* Many zones have the same transitions, which are stored once. */
static struct tz_transition *store_transitions(const struct tz_zone *z)
{
    for (size_t i = 0; i < db.n; i++)
        if (same_transitions(&db.zones[i], z))
            return db.zones[i].transitions;
    size_t size = (z->n_transitions + 1) * sizeof *z->transitions;
    return memcpy(arena_array(&db.arena, size, 1), z->transitions, size);
}

/* data has a NUL at data[len]. */
static void add_zone(const char *name, const uint8_t *data, size_t len)
{
    struct block old, b;
    if (!read_block(data, len, 0, 4, &old) || !read_block(data, len, old.end, 8, &b) ||
        data[b.end] != '\n')
        return;
    size_t first = 0;
    for (size_t i = 0; i < b.n_times; i++) {
        if (b.type_of[i] >= b.n_types)
            return;
        if ((int64_t)big_endian(b.times + 8 * i, 8) <= SINCE)
            first = i;
    }
    const char *rule = (const char *)data + b.end + 1;
    _cleanup_(freep) struct tz_transition *all = xcalloc(b.n_times - first + 1, sizeof *all);
    struct tz_zone z = {.name = arena_copy(&db.arena, name, strlen(name)),
                        .rule = arena_copy(&db.arena, rule, strcspn(rule, "\n")),
                        .transitions = all};
    for (size_t i = first; i < b.n_times; i++)
        z.transitions[z.n_transitions++] = (struct tz_transition){
            .at = (int64_t)big_endian(b.times + 8 * i, 8),
            .offset = (int32_t)big_endian(b.types + (size_t)TYPE_SIZE * b.type_of[i], 4)};
    z.transitions = store_transitions(&z);
    ARRAY_APPEND(db.zones, db.n, db.capacity, z);
}

/* Only names of the form AREA/PLACE are zones, because abbreviations such as EST are ambiguous. */
static int visit(const char *path, const struct stat *st _unused_, int type, struct FTW *where)
{
    const char *name = where->level > 0 ? path + sizeof DIRECTORY : "";
    if (strcmp(name, "posix") == 0 || strcmp(name, "right") == 0)
        return type == FTW_D ? FTW_SKIP_SUBTREE : FTW_CONTINUE;
    FILE *file = type != FTW_D && where->level > 1 ? fopen(path, "rbe") : NULL;
    if (file != NULL) {
        uint8_t data[FILE_MAX + 1];
        size_t len = fread(data, 1, FILE_MAX, file);
        fclose(file);
        data[len] = '\0';
        add_zone(name, data, len);
    }
    return FTW_CONTINUE;
}

static int by_name(const void *a, const void *b)
{
    return strcasecmp(((const struct tz_zone *)a)->name, ((const struct tz_zone *)b)->name);
}

static void read_version(void)
{
    _cleanup_(fclosep) FILE *file = fopen(INDEX, "re");
    if (file == NULL || fscanf(file, "# version %15[0-9a-z]", db.version) != 1)
        snprintf(db.version, sizeof db.version, "unknown");
}

void tzdata_refresh(void)
{
    struct stat index = {0};
    (void)stat(INDEX, &index);
    if (db.is_loaded && index.st_ino == db.index.st_ino && index.st_ctime == db.index.st_ctime)
        return;
    db.n = 0;
    arena_done(&db.arena);
    db.index = index;
    db.is_loaded = true;
    read_version();
    nftw(DIRECTORY, visit, 8, FTW_PHYS | FTW_ACTIONRETVAL);
    ARRAY_SORT(db.zones, db.n, by_name);
}

const struct tz_zone *tzdata_find(const char *name)
{
    if (!db.is_loaded)
        tzdata_refresh();
    const struct tz_zone key = {.name = (char *)name};
    const struct tz_zone *z = db.n > 0 ? bsearch(&key, db.zones, db.n, sizeof key, by_name) : NULL;
    db.is_used |= z != NULL;
    return z;
}

const char *tzdata_version_used(void)
{
    return db.is_used ? db.version : NULL;
}

void tzdata_forget_use(void)
{
    db.is_used = false;
}
