#include "agent/ctl/report/bundle_logs.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/ctl/report/bundle_qemu_log.h"
#include "proto/base/fd.h"
#include "proto/base/process.h"
#include "proto/base/shell.h"
#include "proto/base/units.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define MARGIN_MS (5 * 60000LL) /* before and after the plan, of the journal */
#define TAIL ((long)256 << 10)  /* bytes of a log file's end */
#define LIBVIRT_LOGS "/var/log/libvirt"

/* Its exit status. to: where its standard output goes; NULL: where ours does. */
static int run(const char *const *argv, const char *to)
{
    int out =
        to != NULL ? open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : PROCESS_INHERIT;
    if (to != NULL && out < 0)
        return 126;
    const int files[] = {PROCESS_INHERIT, out};
    const struct process_conf conf = {.argv = argv, .files = files, .n_files = ARRAY_SIZE(files)};
    pid_t pid;
    fflush(NULL);
    int rc = process_spawn(&conf, &pid);
    if (to != NULL)
        close(out);
    return rc == 0 ? process_exit_code(process_wait(pid)) : 127;
}

/* ---- this host ---- */

static unsigned journal(const char *directory, const char *host, const json_t *report)
{
    char since[32], until[32];
    msec begin = time_at(report, "started_at"), end = time_at(report, "ended_at");
    _cleanup_(freep) char *path = xasprintf("%s/%s-journal.txt", directory, host);
    if (begin == QUANTITY_UNKNOWN)
        begin = time_at(report, "made_at");
    if (begin == QUANTITY_UNKNOWN)
        return 0;
    if (end == QUANTITY_UNKNOWN)
        end = begin + 24 * 3600000LL;
    snprintf(since, sizeof since, "@%lld", (long long)(begin - MARGIN_MS) / 1000);
    snprintf(until, sizeof until, "@%lld", (long long)(end + MARGIN_MS) / 1000);
    const char *const argv[] = {"journalctl",  "--no-pager", "-q",          "--utc", "-u",
                                "skein-agent", "-u",         "skein-hostd", "-u",    "libvirtd",
                                "-u",          "virtqemud",  "--since",     since,   "--until",
                                until,         NULL};
    struct stat st;
    if (run(argv, path) == 0 && stat(path, &st) == 0 && st.st_size > 0)
        return 0;
    fprintf(stderr, "skipping %s-journal.txt: journalctl returned no entries\n", host);
    unlink(path);
    return 1;
}

static void copy_log(FILE *in, FILE *out)
{
    char bytes[4096];
    size_t n;
    while ((n = fread(bytes, 1, sizeof bytes, in)) > 0)
        fwrite(bytes, 1, n, out);
}

/* The end of a log; one that is not there is not missed. */
static void tail(const char *from, const char *directory, const char *name,
                 void (*copy)(FILE *in, FILE *out))
{
    _cleanup_(fclosep) FILE *in = fopen(from, "re");
    if (in == NULL)
        return;
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    _cleanup_(fclosep) FILE *out = fopen(path, "we");
    if (fseek(in, -TAIL, SEEK_END) < 0)
        rewind(in);
    if (out != NULL)
        copy(in, out);
}

unsigned bundle_logs(const char *directory, const char *host, const json_t *report)
{
    _cleanup_(freep) char *libvirtd = xasprintf("%s-libvirtd.txt", host);
    tail(LIBVIRT_LOGS "/libvirtd.log", directory, libvirtd, copy_log);
    JSON_EACH (move, json_object_get(report, "moves")) {
        const char *vm = text_or(move, "vm", "");
        if (vm[0] == '\0' || vm[0] == '.' || strchr(vm, '/') != NULL)
            continue;
        _cleanup_(freep) char *from = xasprintf(LIBVIRT_LOGS "/qemu/%s.log", vm);
        _cleanup_(freep) char *name = xasprintf("%s-qemu-%s.txt", host, vm);
        tail(from, directory, name, bundle_copy_qemu_log);
    }
    return journal(directory, host, report);
}

/* ---- the others ---- */

static unsigned fetch(const char *directory, const char *host, const char *plan)
{
    /* The files' names begin with their host's; what is the same everywhere is here already. */
    const struct shell_line there =
        shell_format_command("d=$(mktemp -d) && skein support-bundle --to \"$d\" %s >/dev/null; "
                             "tar -C \"$d\" -c . && rm -r \"$d\"",
                             plan);
    const char *const argv[] = {"bash",
                                "-c",
                                "set -o pipefail; ssh -o BatchMode=yes -- \"$1\" \"$2\" | "
                                "tar -C \"$3\" -x --skip-old-files --no-same-owner",
                                "-",
                                host,
                                there.text,
                                directory,
                                NULL};
    if (run(argv, NULL) == 0)
        return 0;
    fprintf(stderr, "skipping the files from %s: the ssh command on %s failed\n", host, host);
    return 1;
}

unsigned bundle_others(const char *directory, const char *host, const char *plan,
                       const json_t *report)
{
    static const char *const ends[] = {"from", "to"};
    _cleanup_json_ json_t *seen = json_object();
    unsigned missing = 0;
    json_object_set_new(seen, host, json_true());
    JSON_EACH (move, json_object_get(report, "moves")) {
        for (size_t k = 0; k < ARRAY_SIZE(ends); k++) {
            const char *name = text_or(move, ends[k], "");
            if (name[0] == '\0' || name[0] == '-' || json_object_get(seen, name) != NULL)
                continue;
            json_object_set_new(seen, name, json_true());
            missing += fetch(directory, name, plan);
        }
    }
    return missing;
}
