/* skein policy record export: what a planner's agent recorded, as a folder for a backtest. */
#include <dirent.h>
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/recorded.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "planner/trace/ring.h"
#include "proto/base/fd.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define RING_DIRECTORY "/var/lib/skein/recorded"
#define FILE_MAX ((size_t)4 << 30)

struct exporter {
    const char *to;
    bool json, has_from, has_until;
    msec from, until;
    int written, twice;
    msec first, last;
};

static int taken_at(const char *text, size_t len, msec *ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = canon_parse(text, len, "snapshot", &doc, err);
    if (rc < 0)
        return rc;
    const char *at = json_string_value(json_object_get(doc, "taken_at"));
    return at != NULL ? time_parse(at, ret, err)
                      : err_set(err, ERR_INVALID, "snapshot: taken_at is missing");
}

static int export_one(struct exporter *x, const struct ring_reader *r, struct err *err)
{
    msec at;
    int rc = taken_at(r->text, r->text_len, &at, err);
    if (rc < 0 || (x->has_from && at < x->from) || (x->has_until && at >= x->until))
        return rc;
    char name[RECORDED_NAME_SIZE];
    recorded_name(at, name);
    _cleanup_(freep) char *path = xasprintf("%s/%s", x->to, name);
    if (file_exists(path)) { /* two planners at the same moment */
        x->twice++;
        return 0;
    }
    if ((rc = file_write(path, r->text, r->text_len, 0600, FILE_ANY_GROUP, err)) < 0)
        return rc;
    x->first = x->written == 0 ? at : MIN(x->first, at);
    x->last = x->written == 0 ? at : MAX(x->last, at);
    x->written++;
    return 0;
}

/* What is damaged costs the rest of its file only. */
static int export_file(struct exporter *x, const char *path, struct err *err)
{
    _cleanup_(freep) char *data = NULL;
    _cleanup_(ring_reader_done) struct ring_reader r = {0};
    struct err damage;
    int rc = file_read(path, FILE_MAX, &data, &r.len, err), more = 0;
    r.data = data;
    while (rc == 0 && (more = ring_next(&r, &damage)) > 0)
        rc = export_one(x, &r, err);
    if (rc == 0 && more < 0)
        fprintf(stderr, "warning: %s: %s; the rest of this file is skipped\n", path, damage.msg);
    return rc < 0 ? err_wrap(err, "%s", path) : 0;
}

static int export_folder(struct exporter *x, const char *folder, struct err *err)
{
    struct dirent **list;
    int n = scandir(folder, &list, ring_is_file, alphasort), rc = 0;
    if (n < 0)
        return err_set(err, ERR_NOT_FOUND, "%s: %m", folder);
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", folder, list[i]->d_name);
        if (rc == 0)
            rc = export_file(x, path, err);
        free(list[i]);
    }
    free(list);
    return rc;
}

/* Others' snapshots among them would be lived through, too. */
static int make_folder(const char *to, struct err *err)
{
    int rc = file_make_directory(to, 0700, err);
    if (rc < 0)
        return rc;
    _cleanup_(closedirp) DIR *dir = opendir(to);
    if (dir == NULL)
        return err_set(err, ERR_IO, "%s: %m", to);
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (strlen(e->d_name) > 5 && ends_with(e->d_name, ".json"))
            return err_set(err, ERR_EXISTS,
                           "%s already contains snapshots; choose an empty directory", to);
    return 0;
}

static int tell(const struct exporter *x, struct err *err)
{
    const char *first = TIME_TEXT(x->first), *last = TIME_TEXT(x->last);
    if (x->json) {
        _cleanup_json_ json_t *doc =
            json_pack("{s:i, s:s, s:s, s:s, s:i}", "snapshots", x->written, "first", first, "last",
                      last, "folder", x->to, "twice", x->twice);
        return print_canonical_json(doc, err);
    }
    printf("%d snapshots from %s to %s in %s\n", x->written, first, last, x->to);
    return 0;
}

static int run(struct exporter *x, char **folders, int n, struct err *err)
{
    int rc = make_folder(x->to, err);
    for (int i = 0; i < n && rc == 0; i++)
        rc = export_folder(x, folders[i], err);
    if (rc == 0 && n == 0)
        rc = export_folder(x, RING_DIRECTORY, err);
    if (rc == 0 && x->written == 0)
        rc = err_set(err, ERR_NOT_FOUND, "no snapshot was recorded in this time range");
    return rc < 0 ? rc : tell(x, err);
}

struct export_args {
    struct exporter x;
    const char *from, *until;
};

/* ---- arguments */

static CLI_COMMAND(
    cmd_export, struct export_args, a,
    (.name = "policy record export", .formats = CLI_JSON, .max = INT_MAX, .column = 17),
    "usage: skein policy record export --to DIR [--from TIME] [--until TIME] [-o json]\n"
    "                                  [DIRECTORY]...\n\n"
    "Export the snapshots that the leader recorded, as one NAME.json per snapshot in time order.\n"
    "Each voter records into its own DIRECTORY (default: " RING_DIRECTORY ").\n"
    "If the leader changed, copy the voters' directories to one host and name all of them.\n\n",
    OPTION("--to DIR", a.x.to,
           "Write to DIR, which is created if needed and must not contain snapshots"),
    OPTION("--from TIME", a.from, "Skip snapshots before TIME, such as 2026-11-28T00:00:00Z"),
    OPTION("--until TIME", a.until, "Skip snapshots at or after TIME"),
    HELP_ENTRY("-o json", "Print the number of snapshots and their time range as JSON"),
    EXAMPLES("  skein policy record export --from 2026-11-28T00:00:00Z --to day\n"
             "  skein policy backtest policies/balance.lua --trace day\n"))
{
    int rc;
    if ((rc = cli_time(cli, "--from", a.from, &a.x.has_from, &a.x.from)) != 0 ||
        (rc = cli_time(cli, "--until", a.until, &a.x.has_until, &a.x.until)) != 0)
        return rc;
    if (a.x.to == NULL)
        return cli_usage(cli, "--to is missing");
    a.x.json = cli->format == CLI_JSON;
    return run(&a.x, cli->operands, cli->n_operands, err) < 0 ? cli_failed(err) : 0;
}

int cmd_policy_record(int argc, char **argv)
{
    static const struct command commands[] = {{"export", NULL, cmd_export}};
    return commands_run("skein policy record", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
