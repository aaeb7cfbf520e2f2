#include "agent/io/host/own_work.h"

#include <fcntl.h>

#include "agent/io/base/command_run.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define LOGIND_TIMEOUT_MS 3000
#define REPLY_MAX (64u << 10)

/* The members of a lock in the reply to ListInhibitors; see org.freedesktop.login1(5). */
enum { LOCK_WHAT, LOCK_WHO, LOCK_WHY, LOCK_MODE };

/* A lock shows a running transaction, whereas a process name also matches idle update daemons. */
static const char *const package_locks[] = {
    "/var/lib/dpkg/lock-frontend",
    "/var/lib/dpkg/lock",
    "/var/lib/rpm/.rpm.lock",
    "/usr/lib/sysimage/rpm/.rpm.lock",
};

static int check_package_lock(const char *root, const char *name, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s%s", root, name);
    _cleanup_(closep) int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct flock lock = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    if (fd < 0 || fcntl(fd, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK)
        return 0;
    /* A holder outside this PID namespace would survive the power-off. */
    if (lock.l_pid == 0)
        return 0;
    return err_set(err, ERR_CONFLICT, "a package manager is running, and has locked %s", name);
}

/* systemd-logind keeps a file for each lock, in a private format. */
static bool has_inhibitors(const char *root)
{
    _cleanup_(freep) char *path = xasprintf("%s/run/systemd/inhibit", root);
    FOR_EACH_DIR_ENTRY (entry, dir, path)
        if (entry->d_name[0] != '.')
            return true;
    return false;
}

/* Returns busctl's reply, or NULL. */
static json_t *ask_logind(const char *root)
{
    _cleanup_(freep) char *busctl = xasprintf("%s/usr/bin/busctl", root);
    _cleanup_(freep) char *reply = xcalloc(REPLY_MAX, 1);
    const char *const argv[] = {busctl,
                                "--json=short",
                                "call",
                                "org.freedesktop.login1",
                                "/org/freedesktop/login1",
                                "org.freedesktop.login1.Manager",
                                "ListInhibitors",
                                NULL};
    struct err ignored;
    int status = 0;
    if (command_run(argv, NULL, LOGIND_TIMEOUT_MS, reply, REPLY_MAX, &status, &ignored) < 0 ||
        status != 0)
        return NULL;
    return json_loads(reply, 0, NULL);
}

static const char *lock_text(const json_t *lock, size_t member)
{
    return or_empty(json_string_value(json_array_get(lock, member)));
}

static int check_inhibitors(const char *root, struct err *err)
{
    _cleanup_json_ json_t *reply = ask_logind(root);
    const json_t *locks = json_array_get(json_object_get(reply, "data"), 0);
    if (!json_is_array(locks))
        return err_set(err, ERR_CONFLICT,
                       "its shutdown locks are unknown; on that host, try: systemd-inhibit --list");
    JSON_EACH (lock, locks) {
        const char *what = lock_text(lock, LOCK_WHAT);
        bool concerns_power = strstr(what, "shutdown") != NULL || strstr(what, "sleep") != NULL;
        /* libvirt and others hold "delay" locks all the time. */
        if (concerns_power && starts_with(lock_text(lock, LOCK_MODE), "block"))
            return err_set(err, ERR_CONFLICT, "\"%s\" holds a systemd lock on %s: %s",
                           lock_text(lock, LOCK_WHO), what, lock_text(lock, LOCK_WHY));
    }
    return 0;
}

int own_work_check(const char *root, struct err *err)
{
    for (size_t i = 0; i < ARRAY_SIZE(package_locks); i++)
        if (check_package_lock(root, package_locks[i], err) < 0)
            return -(int)err->code;
    return has_inhibitors(root) ? check_inhibitors(root, err) : 0;
}
