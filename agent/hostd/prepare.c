#include "agent/hostd/prepare.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/base/state_file.h"
#include "proto/base/fd.h"
#include "proto/base/log.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

#define RECORDED "recorded"
#define WALK_FILES 8 /* directories that nftw() keeps open */

static const struct passwd *owner; /* global, as nftw() passes no user data */

static int io_error(const char *path, struct err *err)
{
    return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
}

/* Returns true if the file belongs to the agent. Prefixes also match SQLite's auxiliary files. */
static bool is_agents(const char *name)
{
    static const char *const prefixes[] = {
        "skein.db",   "consensus.db",  "history.db",       STATE_FILE_WEEK, STATE_FILE_HOSTS,
        "users.json", "exported.json", "cluster-settings", RECORDED,        "reserve"};
    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (starts_with(name, prefixes[i]))
            return true;
    return false;
}

/* Moves the agent's files to its directory. If interrupted, this continues at the next start. */
static int move_files(const char *from, const char *to, struct err *err)
{
    struct stat st;
    FOR_EACH_DIR_ENTRY (e, dir, from) {
        if (!is_agents(e->d_name) || fstatat(dirfd(dir), e->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
            continue;
        if (S_ISLNK(st.st_mode) && strcmp(e->d_name, RECORDED) == 0)
            continue;
        _cleanup_(freep) char *target = xasprintf("%s/%s", to, e->d_name);
        if (renameat(dirfd(dir), e->d_name, AT_FDCWD, target) < 0)
            return io_error(target, err);
    }
    return 0;
}

/* Gives a file to the agent's user. Skips hard links, which could point to root's files. */
static int give(const char *path, const struct stat *st, int type _unused_,
                struct FTW *where _unused_)
{
    if (st->st_uid == owner->pw_uid || (!S_ISDIR(st->st_mode) && st->st_nlink != 1))
        return 0;
    return lchown(path, owner->pw_uid, owner->pw_gid);
}

static int give_directory(const char *path, struct err *err)
{
    if (file_make_directory(path, 0750, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *itself = xasprintf("%s/.", path); /* "/." follows a symlink */
    return nftw(itself, give, WALK_FILES, FTW_PHYS) == 0 ? 0 : io_error(path, err);
}

/* Makes a CA file readable by the agent's group, because libcurl opens the file itself. */
static void share_ca(const char *path)
{
    struct stat st;
    if (stat(path, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & S_IROTH) == 0 &&
        (chown(path, (uid_t)-1, owner->pw_gid) < 0 ||
         chmod(path, (st.st_mode & 0700) | S_IRGRP) < 0))
        log_warn("the agent cannot read %s: %m", path);
}

static void hide_from_others(const char *path)
{
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) || (st.st_mode & S_IROTH) == 0)
        return;
    if (chmod(path, st.st_mode & (S_IRWXU | S_IRWXG)) < 0)
        log_warn("%s contains a secret, and every user can read it: %m", path);
    else
        log_info("%s contains a secret, so other users can no longer read it", path);
}

/* The URL of a receiver or an anchor is itself a secret. */
static bool has_secret(const struct config *config)
{
    if (config->notices.n_to > 0 || config->n_report_export > 0 || config->n_audit_anchors > 0)
        return true;
    return strchr(config->notices.proxy, '@') != NULL || strchr(config->notices.smtp, '@') != NULL;
}

void hostd_protect_secrets(const struct config *config, const char *config_path)
{
    if (has_secret(config))
        hide_from_others(config_path);
    hide_from_others(config->manager_credentials);
    hide_from_others(config->notices.smtp_password_file);
    hide_from_others(config->sensors_bmc_password_file);
}

int hostd_prepare_directories(const struct config *config, const struct passwd *user,
                              struct err *err)
{
    const char *top = config->host_dir;
    _cleanup_(freep) char *own = xasprintf("%s/" STATE_AGENT_DIRECTORY, top);
    _cleanup_(freep) char *backups = state_file_get_backup_dir(top);
    _cleanup_(freep) char *link = xasprintf("%s/" RECORDED, top);
    owner = user;
    share_ca(config->manager_ca);
    share_ca(config->notices.smtp_ca_file);
    if (file_make_directory(own, 0750, err) < 0 || move_files(top, own, err) < 0)
        return -(int)err->code;
    if (chown(top, 0, user->pw_gid) < 0 || chmod(top, 0750) < 0)
        return io_error(top, err);
    /* Keep the old path as a symlink, as commands look for the recorded load there by default. */
    if (symlink(STATE_AGENT_DIRECTORY "/" RECORDED, link) < 0 && errno != EEXIST)
        return io_error(link, err);
    return give_directory(own, err) < 0 ? -(int)err->code : give_directory(backups, err);
}
