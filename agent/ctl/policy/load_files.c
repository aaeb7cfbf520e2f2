#include "agent/ctl/policy/load_files.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>

#include "planner/worker/api/tzdata.h"
#include "planner/worker/api/zone.h"
#include "proto/base/file_read.h"
#include "proto/base/sorted.h"
#include "proto/base/texts.h"

void load_files_done(struct load_files *files)
{
    texts_free(files->items, files->n);
}

static bool has_ending(const char *name, const char *ending)
{
    return strlen(name) >= strlen(ending) &&
           strcasecmp(name + strlen(name) - strlen(ending), ending) == 0;
}

int load_files_list(const char *dir, const char *ending, struct load_files *files, struct err *err)
{
    DIR *d = opendir(dir);
    if (d == NULL && errno == ENOTDIR)
        return err_set(err, ERR_INVALID,
                       "%s is not a directory; if it is a table, add --format csv", dir);
    if (d == NULL)
        return err_set(err, ERR_NOT_FOUND, "%s: %m", dir);
    for (const struct dirent *e; (e = readdir(d)) != NULL;)
        if (e->d_name[0] != '.' && has_ending(e->d_name, ending))
            ARRAY_APPEND(files->items, files->n, files->cap, xasprintf("%s/%s", dir, e->d_name));
    closedir(d);
    if (files->n == 0)
        return err_set(err, ERR_NOT_FOUND, "%s contains no file named NAME%s", dir, ending);
    qsort(files->items, files->n, sizeof *files->items, compare_texts);
    return 0;
}

static int list_tables(const char *dir, struct load_files *files, struct err *err)
{
    load_files_list(dir, ".tsv", files, &(struct err){0});
    return load_files_list(dir, ".csv", files, err);
}

bool load_files_are_tables(const char *path)
{
    _cleanup_(load_files_done) struct load_files tables = {0}, snapshots = {0};
    struct err ignored;
    if (has_ending(path, ".csv") || has_ending(path, ".tsv"))
        return true;
    return list_tables(path, &tables, &ignored) == 0 &&
           load_files_list(path, ".json", &snapshots, &ignored) < 0;
}

bool load_files_has_column_options(const struct csv_options *o)
{
    const char *const values[] = {o->time_column, o->vm_column, o->load_column, o->memory_column,
                                  o->time_format, o->time_zone, o->memory_unit};
    for (size_t i = 0; i < ARRAY_SIZE(values); i++)
        if (values[i] != NULL)
            return true;
    return false;
}

int load_files_prepare_options(struct csv_options *options, struct err *err)
{
    tzdata_refresh();
    options->zone_offset = zone_offset;
    return csv_check_options(options, err);
}

int load_files_import(struct import *im, const char *path, const struct csv_options *options,
                      struct err *err)
{
    _cleanup_(csv_import_done) struct csv_import csv = {.import = im, .options = options};
    _cleanup_(load_files_done) struct load_files files = {0};
    struct stat status;
    if (stat(path, &status) < 0 || !S_ISDIR(status.st_mode))
        ARRAY_APPEND(files.items, files.n, files.cap, xstrdup(path));
    else if (list_tables(path, &files, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < files.n; i++) {
        _cleanup_(freep) char *text = NULL;
        size_t len;
        if (file_read_text(files.items[i], SNAPSHOT_MAX, &text, &len, err) < 0)
            return -(int)err->code;
        if (strlen(text) < len)
            return err_set(err, ERR_INVALID, "%s is not a text file; save it as CSV in UTF-8",
                           files.items[i]);
        if (csv_add_table(&csv, files.items[i], text, err) < 0)
            return -(int)err->code;
    }
    return csv_finish(&csv, err) < 0 ? err_wrap(err, "%s", path) : 0;
}
