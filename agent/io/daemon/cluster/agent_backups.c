#include "agent/io/daemon/cluster/agent_backups.h"

#include <glob.h>
#include <unistd.h>

#include "agent/core/fleet/view.h"
#include "agent/core/state/backup.h"
#include "agent/core/state/cluster.h"
#include "agent/io/base/state_file.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/effects/child_tasks.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define BACKUP_EVERY_MS 3600000 /* interval between backups if no command triggers one */
#define KEEP_NEWEST 12
#define KEEP_DAYS 14 /* keep the last backup of each day for this many days */
/* The length of "THHMMSSZ.json" in a file name. The NUL that sizeof counts stands for the "T". */
#define TIME_OF_DAY_LEN sizeof "HHMMSSZ.json"

/* ---- the membership marker ---- */

void agent_read_cluster_membership_file(struct agent *a)
{
    _cleanup_(freep) char *path = xasprintf("%s/" MEMBER_FILE, a->config->tls_directory);
    _cleanup_(freep) char *uuid = NULL;
    a->backups.is_marked = file_read(path, UUID_SIZE, &uuid, NULL, NULL) == 0 &&
                           strcmp(uuid, a->node_conf->cluster_uuid) == 0;
    Skein__HostCapability *own = a->node_conf->own->capability;
    own->has_was_member = own->was_member = a->backups.is_marked;
}

void agent_write_cluster_membership_file(struct agent *a)
{
    if (a->backups.is_marked ||
        (state_roots(node_state(a->node)) == NULL && !node_vm_inventory_is_synced(a->node)))
        return;
    _cleanup_(freep) char *path = xasprintf("%s/" MEMBER_FILE, a->config->tls_directory);
    const char *uuid = a->node_conf->cluster_uuid;
    struct err err;
    a->backups.is_marked = true;
    int rc = hostd_is_connected()
                 ? hostd_write_cluster_membership_file(&err)
                 : file_write(path, uuid, strlen(uuid), FILE_PUBLIC_MODE, FILE_ANY_GROUP, &err);
    if (rc == -ERR_UNAVAILABLE) /* skein-hostd does not respond; try again with the next backup */
        a->backups.is_marked = false;
    else if (rc < 0)
        log_err(&err, "this host cannot detect a future loss of the cluster state");
}

/* ---- automatic backups ---- */

static bool same_day(const char *a, const char *b)
{
    return strncmp(a, b, strlen(a) - TIME_OF_DAY_LEN) == 0;
}

bool backup_should_be_kept(const char *const *names, size_t n, size_t index)
{
    size_t later_days = 0;
    if (n - index <= KEEP_NEWEST)
        return true;
    for (size_t i = index + 1; i < n; i++)
        later_days += !same_day(names[i - 1], names[i]);
    return later_days < KEEP_DAYS && !same_day(names[index], names[index + 1]);
}

/* Deletes expired backups. Keeps the file `written`, which looks old if the clock is behind. */
static void delete_old(const char *prefix, const char *written)
{
    glob_t found = {0};
    _cleanup_(freep) char *pattern = xasprintf("%s????????T??????Z.json", prefix);
    bool any = glob(pattern, 0, NULL, &found) == 0;
    for (size_t i = 0; any && i < found.gl_pathc; i++)
        if (!backup_should_be_kept((const char *const *)found.gl_pathv, found.gl_pathc, i) &&
            strcmp(found.gl_pathv[i], written) != 0)
            unlink(found.gl_pathv[i]);
    globfree(&found);
}

struct backup_job {
    const struct agent *agent;
    msec wall;
    char stamp[sizeof "YYYYmmddTHHMMSSZ"];
};

/* May run in a child process; see child_tasks.h. */
static int write_backup(void *input, struct buf *result _unused_, struct err *err)
{
    const struct backup_job *job = input;
    const struct agent *a = job->agent;
    _cleanup_(freep) char *directory = state_file_get_backup_dir(a->config->host_dir);
    _cleanup_(freep) char *prefix = xasprintf("%s/%s-", directory, a->config->cluster);
    _cleanup_(freep) char *path = xasprintf("%s%s.json", prefix, job->stamp);
    _cleanup_json_ json_t *hosts = view_list_host_names(node_view(a->node)), *file = NULL;
    if (file_make_directory(directory, 0700, err) < 0 ||
        backup_create_from_cluster_state(node_state(a->node), hosts, job->wall, &file, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text = json_dumps(file, JSON_INDENT(1));
    if (file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, err) < 0)
        return -(int)err->code;
    delete_old(prefix, path);
    return 0;
}

static void on_backup_ended(void *arg, const struct err *err, struct buf *result _unused_)
{
    struct agent *a = arg;
    if (a->stopping)
        return;
    if (err->code != ERR_OK) {
        a->backups.due = 0;
        if (strcmp(err->msg, a->backups.failure.msg) != 0)
            log_err(err, "cannot write the automatic backup");
    }
    a->backups.failure = *err;
}

/* Only the leader has the VMs themselves, but every voter has the hosts' summaries. */
static size_t count_reported_vms(const struct view *view)
{
    size_t n = 0;
    FOR_EACH_VIEW_HOST (host, view)
        n += host->summary != NULL ? host->summary->vms : 0;
    return n;
}

/* Makes no backup after a state loss, so that an empty state cannot replace the old backups. */
void agent_write_and_prune_state_backups(struct agent *a)
{
    const struct state *state = node_state(a->node);
    struct err err = {0};
    agent_write_cluster_membership_file(a);
    if (!step_votes(a->node_conf, a->config->host) || state_roots(state) == NULL ||
        state_get_state_loss_time(state) != 0 || clock_since_power() < a->backups.due)
        return;
    struct backup_job job = {.agent = a, .wall = clock_wall()};
    struct tm utc;
    strftime(job.stamp, sizeof job.stamp, "%Y%m%dT%H%M%SZ",
             gmtime_r(&(time_t){job.wall / 1000}, &utc));
    a->backups.due = clock_since_power() + BACKUP_EVERY_MS;
    if (count_reported_vms(node_view(a->node)) >= TASK_MIN_VMS &&
        child_tasks_start(a->children, TASK_TIMEOUT_MAX_MS, write_backup, &job, on_backup_ended, a,
                          &(struct err){0}) == 0)
        return;
    write_backup(&job, NULL, &err);
    on_backup_ended(a, &err, NULL);
}
