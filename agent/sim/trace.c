#include "agent/sim/trace.h"

#include "proto/base/fd.h"

#define PERIOD_MS 300000
#define NUMBERS_MAX 1000000

static int is_file(const struct dirent *e)
{
    return e->d_name[0] != '.';
}

static int load_one(const char *path, struct world *w, size_t guest, struct err *err)
{
    _cleanup_(buf_done) struct buf percent = {0};
    _cleanup_(fclosep) FILE *f = fopen(path, "re");
    if (f == NULL)
        return err_set(err, ERR_IO, "%s: %m", path);
    char line[64];
    for (size_t number = 1; fgets(line, sizeof line, f) != NULL; number++) {
        char *end;
        long v = strtol(line, &end, 10);
        if (end == line || (*end != '\n' && *end != '\r' && *end != '\0') || v < 0 || v > 100)
            return err_set(err, ERR_INVALID, "%s:%zu: expected a whole number from 0 to 100", path,
                           number);
        if (percent.len == NUMBERS_MAX)
            return err_set(err, ERR_LIMIT, "%s: more than %d lines", path, NUMBERS_MAX);
        buf_add(&percent, &(uint8_t){(uint8_t)v}, 1);
    }
    if (percent.len == 0)
        return err_set(err, ERR_INVALID, "%s: empty", path);
    world_trace(w, guest, (const uint8_t *)percent.data, percent.len, PERIOD_MS);
    return 0;
}

int trace_load(const char *directory, struct world *w, struct err *err)
{
    struct dirent **files = NULL;
    int n = scandir(directory, &files, is_file, alphasort), rc = 0;
    if (n < 0)
        return err_set(err, ERR_IO, "%s: %m", directory);
    if (n == 0)
        rc = err_set(err, ERR_INVALID, "%s: the directory contains no trace files", directory);
    for (size_t i = 0; rc == 0 && i < world_guests(w); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, files[i % (size_t)n]->d_name);
        rc = load_one(path, w, i, err);
    }
    for (int i = 0; i < n; i++)
        free(files[i]);
    free(files);
    return rc;
}
