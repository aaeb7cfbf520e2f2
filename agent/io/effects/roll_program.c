#include "agent/io/effects/roll_program.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "agent/io/host/departure_hook.h"
#include "agent/io/host/own_work.h"
#include "agent/io/host/storage/served_health.h"
#include "agent/io/host/storage/served_storage.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

#define ANSWER(name) SKEIN__ROLL_ANSWER__ANSWER_##name
#define NOTHING_TO_DO 77 /* as test harnesses have it: no shell's accident ends so */
#define SIGNALLED 128    /* a shell's status of what a signal ended is above */
#define PATIENCE_MS 10000
#define KEEP_S (62 * 86400) /* twice a signature's longest life: no run is forgotten before */
#define TAIL 240            /* bytes of a log's last line */
#define SMALL 4096          /* bytes of the other files */

/* sh -c RUNNER PROGRAM BASE BOOT_ID HOST ROLL
 *
 * An orderly shutdown sends SIGTERM to all processes. The runner outlives that signal and records
 * it after the exit status, which is the only difference between a reboot and a crash. */
#define TERMINATED "terminated"
static const char runner[] =
    "exec </dev/null >/dev/null 2>&1; "
    "(set -C; cat \"$2\" >\"$1.begun\") || exit 0; sync \"$1.begun\" \"$(dirname \"$1\")\"; "
    "signal=; trap 'signal=" TERMINATED "' TERM; "
    "(umask 077; : >\"$1.log\"); " /* the program's output can contain secrets */
    "umask 022; cd /; SKEIN_HOST=\"$3\" SKEIN_ROLL=\"$4\" \"$0\" >\"$1.log\" 2>&1; "
    "status=$?; trap '' TERM; echo $status $signal >\"$1.new\"; sync \"$1.new\"; "
    "mv \"$1.new\" \"$1.status\"; sync \"$(dirname \"$1\")\"";

struct program {
    const struct roll_program_conf *conf;
    const struct roll_task *task;
    char path[2 * HV_PATH_MAX], folder[HV_PATH_MAX + 8], base[2 * HV_PATH_MAX];
};

struct progress {
    bool begun, rebooted; /* ... since */
    bool terminated;      /* by a SIGTERM to all its processes; it then has no status */
    int status;           /* negative: it has none */
};

struct roll_program_conf roll_program_conf_from_agent_config(const struct config *config)
{
    struct roll_program_conf conf = {.boot_id = ROLL_PROGRAM_BOOT_ID,
                                     .systemd = getenv("NOTIFY_SOCKET") != NULL && geteuid() == 0};
    conf.root = starts_with(config->hypervisor, "sim:") ? NULL : "";
    snprintf(conf.hooks, sizeof conf.hooks, "%s", config->gates_hooks);
    snprintf(conf.state_dir, sizeof conf.state_dir, "%s", config->host_dir);
    snprintf(conf.host, sizeof conf.host, "%s", config->host);
    return conf;
}

static void program_init(struct program *p, const struct roll_program_conf *conf,
                         const struct roll_task *task, const char *step)
{
    bool main_one = strcmp(step, "run") == 0;
    *p = (struct program){.conf = conf, .task = task};
    snprintf(p->path, sizeof p->path, "%s/roll/%s%s%s", conf->hooks, task->program,
             main_one ? "" : ".", main_one ? "" : step);
    snprintf(p->folder, sizeof p->folder, "%s/roll", conf->state_dir);
    snprintf(p->base, sizeof p->base, "%s/roll/%s.%s", conf->state_dir, task->run, step);
}

/* To be freed; NULL: there is none. */
static char *read_part(const struct program *p, const char *suffix)
{
    _cleanup_(freep) char *path = xasprintf("%s.%s", p->base, suffix);
    char *text = NULL;
    file_read(path, SMALL, &text, NULL, NULL);
    return text;
}

static struct progress progress_of(const struct program *p)
{
    _cleanup_(freep) char *status = read_part(p, "status"), *then = read_part(p, "begun");
    _cleanup_(freep) char *now = NULL;
    file_read(p->conf->boot_id, SMALL, &now, NULL, NULL);
    struct progress progress = {.begun = then != NULL,
                                .rebooted =
                                    is_nonempty(then) && now != NULL && strcmp(then, now) != 0,
                                .status = is_nonempty(status) ? (int)strtol(status, NULL, 10) : -1};
    if (progress.status > SIGNALLED && strstr(status, TERMINATED) != NULL) {
        progress.terminated = true;
        progress.status = -1;
    }
    return progress;
}

static void forget(const struct program *p)
{
    _cleanup_(freep) char *status = xasprintf("%s.status", p->base),
                          *begun = xasprintf("%s.begun", p->base);
    unlink(status);
    unlink(begun);
}

/* The last line that it has printed, or "". */
static const char *last_line(const struct program *p, char ret[TAIL])
{
    _cleanup_(freep) char *path = xasprintf("%s.log", p->base);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    off_t end = fd >= 0 ? lseek(fd, 0, SEEK_END) : 0;
    ssize_t n = fd >= 0 ? pread(fd, ret, TAIL - 1, MAX(end - (TAIL - 1), (off_t)0)) : 0;
    if (fd >= 0)
        close(fd);
    for (n = MAX(n, (ssize_t)0); n > 0 && (unsigned char)ret[n - 1] <= ' ';)
        n--;
    ret[n] = '\0';
    while (n > 0 && ret[n - 1] != '\n' && ret[n - 1] != '\r')
        n--;
    return ret + n;
}

/* ---- beginning ---- */

static int check_program(const struct program *p, struct err *err)
{
    _cleanup_(freep) char *folder = xasprintf("%s/roll", p->conf->hooks);
    if (command_check_owner(p->path, err) < 0 || command_check_owner(folder, err) < 0)
        return -(int)err->code;
    return command_check_owner(p->conf->hooks, err);
}

static void sweep(const char *folder)
{
    struct stat st;
    FOR_EACH_DIR_ENTRY (e, dir, folder)
        if (fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
            st.st_mtime < time(NULL) - KEEP_S)
            unlinkat(dirfd(dir), e->d_name, 0);
}

static int launch(const struct program *p, struct err *err)
{
    _cleanup_(freep) char *title =
        xasprintf("--description=Skein roll %s: %s", p->task->roll, p->path);
#define RUN                                                                                        \
    "/bin/sh", "-c", runner, p->path, p->base, p->conf->boot_id, p->conf->host, p->task->roll
    const char *const unit[] = {"systemd-run", "--quiet", "--collect", title, "--", RUN, NULL};
    const char *const session[] = {"setsid", "--fork", RUN, NULL};
#undef RUN
    char said[TAIL];
    int status = 0;
    int rc = command_run(p->conf->systemd ? unit : session, NULL, PATIENCE_MS, said, sizeof said,
                         &status, err);
    return rc == 0 && status != 0 ? err_set(err, ERR_IO, "cannot start %s: %s", p->path, said) : rc;
}

/* A start that went wrong is tried again: it cannot begin twice. */
static Skein__RollAnswer begin(const struct program *p, struct err *words)
{
    if (check_program(p, words) < 0 || file_make_directory(p->folder, 0700, words) < 0)
        return ANSWER(FAILED);
    if (launch(p, words) == 0)
        err_set(words, ERR_UNAVAILABLE, "%s is starting", basename(p->path));
    return ANSWER(NOT_YET);
}

static Skein__RollAnswer runs(const struct program *p, struct err *words)
{
    char tail[TAIL];
    const char *line = last_line(p, tail);
    err_set(words, ERR_UNAVAILABLE, "%s is running%s%s", basename(p->path),
            line[0] != '\0' ? ": " : "", line);
    return ANSWER(NOT_YET);
}

static void ended(const struct program *p, int status, struct err *words)
{
    char tail[TAIL];
    const char *line = last_line(p, tail);
    err_set(words, ERR_UNKNOWN, "%s exited with status %d%s%s (see %s.log)", basename(p->path),
            status, line[0] != '\0' ? ": " : "", line, p->base);
}

/* ---- does it need the program? ---- */

static Skein__RollAnswer look_needed(const struct program *work, struct err *words)
{
    struct program p;
    char tail[TAIL];
    if (check_program(work, words) < 0)
        return ANSWER(FAILED);
    program_init(&p, work->conf, work->task, "needed");
    if (!file_exists(p.path))
        return ANSWER(YES);
    struct progress now = progress_of(&p);
    if (now.rebooted && now.status < 0)
        forget(&p);
    if (!now.begun && p.task->not_now.code != ERR_OK)
        *words = p.task->not_now;
    else if (!now.begun)
        return begin(&p, words);
    if (now.status < 0)
        return now.begun ? runs(&p, words) : ANSWER(NOT_YET);
    if (now.status == NOTHING_TO_DO)
        err_set(words, ERR_UNKNOWN, "%s", last_line(&p, tail));
    else if (now.status != 0)
        ended(&p, now.status, words);
    return now.status == 0               ? ANSWER(YES)
           : now.status == NOTHING_TO_DO ? ANSWER(NOTHING)
                                         : ANSWER(FAILED);
}

/* ---- has it run, and is the host well? ---- */

/* A program that orders a reboot ends before that happens. */
static bool goes_down(const struct roll_program_conf *conf)
{
    const char *const argv[] = {"systemctl", "is-system-running", NULL};
    char said[32];
    int status;
    struct err err;
    return conf->systemd &&
           (file_exists("/run/systemd/shutdown/scheduled") ||
            command_run(argv, NULL, PATIENCE_MS, said, sizeof said, &status, &err) < 0 ||
            (!starts_with(said, "running") && !starts_with(said, "degraded") &&
             !starts_with(said, "starting")));
}

/* Of the whole roll: what a failed try has broken is not as it was before. */
static char *findings_path(const struct program *p)
{
    return xasprintf("%s/%s.findings", p->folder, p->task->roll);
}

/* Marks a line of the findings file that names storage which the host served before the script. */
#define SERVED_PREFIX "serves "

static void add_served_storage(const char *root, struct buf *lines)
{
    char **served;
    size_t n = served_storage_list(root, &served);
    for (size_t i = 0; i < n; i++)
        buf_addf(lines, SERVED_PREFIX "%s\n", served[i]);
    texts_free(served, n);
}

/* The next host may hold another replica, so this host is done only when its own are back. */
static int check_served_storage(const struct program *p, struct err *err)
{
    _cleanup_(freep) char *path = findings_path(p), *before = NULL;
    _cleanup_(freep) char *well = xasprintf("%s.well", p->path);
    file_read(path, SMALL, &before, NULL, NULL);
    for (char *rest = before, *line; (line = strsep(&rest, "\n")) != NULL;) {
        struct err why;
        if (!starts_with(line, SERVED_PREFIX) ||
            served_health_check(p->conf->root, line + strlen(SERVED_PREFIX), &why) == 0)
            continue;
        if (why.code != ERR_UNKNOWN)
            return err_set(err, ERR_UNAVAILABLE, "%s", why.msg);
        if (!file_exists(well))
            return err_set(err, ERR_UNAVAILABLE,
                           "the storage's health is unknown, so check it in %s; %s", well, why.msg);
    }
    return 0;
}

static int keep_findings(const struct program *p, const struct hv_findings *f, struct err *err)
{
    _cleanup_(freep) char *path = findings_path(p);
    _cleanup_(buf_done) struct buf codes = {0};
    if (file_exists(path))
        return 0;
    sweep(p->folder);
    buf_adds(&codes, "\n");
    for (size_t i = 0; i < f->n; i++)
        buf_addf(&codes, "%s\n", f->items[i].code);
    if (p->conf->root != NULL)
        add_served_storage(p->conf->root, &codes);
    int rc = file_make_directory(p->folder, 0700, err);
    return rc < 0 ? rc
                  : file_write(path, codes.data, codes.len, FILE_KEY_MODE, FILE_ANY_GROUP, err);
}

static const struct hv_finding *find_new(const struct program *p, const struct hv_findings *f)
{
    _cleanup_(freep) char *path = findings_path(p), *before = NULL;
    file_read(path, SMALL, &before, NULL, NULL);
    for (size_t i = 0; i < f->n; i++) {
        _cleanup_(freep) char *line = xasprintf("\n%s\n", f->items[i].code);
        if (!f->items[i].advice && (before == NULL || strstr(before, line) == NULL))
            return &f->items[i];
    }
    return NULL;
}

/* It is asked until it says yes, in this boot. */
static Skein__RollAnswer look_well(const struct program *work, struct err *words)
{
    struct program p;
    program_init(&p, work->conf, work->task, "well");
    if (!file_exists(p.path))
        return ANSWER(YES);
    struct progress now = progress_of(&p);
    if (!now.begun)
        return begin(&p, words);
    if (!now.rebooted && now.status <= 0)
        return now.status == 0 ? ANSWER(YES) : runs(&p, words);
    if (!now.rebooted)
        ended(&p, now.status, words);
    forget(&p);
    return ANSWER(NOT_YET);
}

/* For a program that has begun. Only the status 0 or an orderly reboot proves its success. */
static Skein__RollAnswer judge_end(const struct program *p, const struct progress *now,
                                   struct err *words)
{
    bool has_ended = now->status >= 0 || now->terminated || now->rebooted;
    if (!has_ended)
        return runs(p, words);
    if (goes_down(p->conf)) {
        err_set(words, ERR_UNAVAILABLE, "the host is about to shut down or reboot");
        return ANSWER(NOT_YET);
    }
    if (now->status == 0)
        return ANSWER(YES);
    if (now->status > 0) {
        ended(p, now->status, words);
        return ANSWER(FAILED);
    }
    if (!now->terminated) {
        err_set(words, ERR_UNKNOWN,
                "the host crashed or lost power before %s had finished (see %s.log)",
                basename(p->path), p->base);
        return ANSWER(FAILED);
    }
    if (now->rebooted)
        return ANSWER(YES);
    err_set(words, ERR_UNKNOWN, "%s was terminated, and the host has not rebooted (see %s.log)",
            basename(p->path), p->base);
    /* Only systemd can tell that no reboot is under way. */
    return p->conf->systemd ? ANSWER(FAILED) : ANSWER(NOT_YET);
}

static Skein__RollAnswer look_work(const struct program *p, const struct hv_findings *findings,
                                   struct err *words)
{
    struct progress now = progress_of(p);
    if (!now.begun && p->task->not_now.code != ERR_OK) {
        *words = p->task->not_now;
        return ANSWER(NOT_YET);
    }
    if (!now.begun && p->conf->root != NULL && own_work_check(p->conf->root, words) < 0)
        return ANSWER(NOT_YET);
    if (!now.begun && departure_hook_run(p->conf->hooks, "update", p->conf->host, words) < 0)
        return ANSWER(NOT_YET);
    if (!now.begun)
        return keep_findings(p, findings, words) < 0 ? ANSWER(FAILED) : begin(p, words);
    Skein__RollAnswer end = judge_end(p, &now, words);
    if (end != ANSWER(YES))
        return end;
    if (p->conf->root != NULL && check_served_storage(p, words) < 0)
        return ANSWER(NOT_YET);
    const struct hv_finding *wrong = find_new(p, findings);
    if (wrong == NULL)
        return look_well(p, words);
    err_set(words, ERR_UNAVAILABLE, "skein doctor reports %s: %s", wrong->code, wrong->evidence);
    return ANSWER(NOT_YET);
}

Skein__RollAnswer roll_program_look(const struct roll_program_conf *conf,
                                    const struct roll_task *task,
                                    const struct hv_findings *findings, struct err *ret_words)
{
    struct program work;
    *ret_words = (struct err){0};
    program_init(&work, conf, task, "run");
    return task->works ? look_work(&work, findings, ret_words) : look_needed(&work, ret_words);
}
