#include "agent/io/config/host_security.h"

#include <sys/xattr.h>

#include "agent/io/base/command_run.h"
#include "agent/io/config/libvirt_conf.h"
#include "agent/io/host/storage/sanlock.h"
#include "proto/base/shell.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define BUSCTL_TIMEOUT 2000 /* ms; the doctor's whole query has 10 s */
#define REPLY_MAX (256u << 10)

static int run_busctl(const char *const argv[], char **ret, struct err *err)
{
    _cleanup_(freep) char *out = xmalloc(REPLY_MAX);
    int status, rc = command_run(argv, NULL, BUSCTL_TIMEOUT, out, REPLY_MAX, &status, err);
    if (rc < 0)
        return rc;
    if (status != 0)
        return err_set(err, ERR_IO, "%.200s", out);
    *ret = TAKE_PTR(out);
    return 0;
}

void host_security_check_firewalld(firewalld_run *run, const char *libvirt_directory,
                                   struct hv_findings *f)
{
    if (run == NULL && !file_exists(FIREWALLD_RUNNING))
        return;
    run = run != NULL ? run : run_busctl;
    _cleanup_(freep) char *migration = libvirt_migration_ports(libvirt_directory);
    _cleanup_json_ json_t *closed = json_pack("[s, s]", LIBVIRT_TLS_PORT, migration);
    _cleanup_json_ json_t *zones = json_object();
    _cleanup_(buf_done) struct buf ports = {0};
    struct err err = {0};
    if (firewalld_zones_in_use(run, zones, &err) < 0)
        return;
    JSON_EACH_MEMBER (zone, unused, zones) {
        _cleanup_json_ json_t *wanted = TAKE_PTR(closed);
        if (firewalld_closed(run, zone, false, NULL, wanted, &closed, &err) < 0)
            return;
    }
    JSON_EACH_AT (i, item, closed)
        buf_addf(&ports, "%s%s", i > 0 ? ", " : "", json_string_value(item));
    if (ports.len > 0)
        finding_advise(
            f, "FIREWALL_CLOSED", NULL,
            "no firewalld zone in use opens TCP port %s, so migrations to this host fail",
            ports.data);
}

/* A file keeps such a type when it is moved from a home or temporary directory. */
static bool is_foreign_label(const char *label)
{
    static const char *const types[] = {"_home_t:", "tmp_t:", ":default_t:", ":unlabeled_t:"};
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (strstr(label, types[i]) != NULL)
            return true;
    return false;
}

static bool selinux_file_starts_with(const char *root, const char *name, const char *value)
{
    _cleanup_(freep) char *path = xasprintf("%s/sys/fs/selinux/%s", root, name), *text = NULL;
    return file_read(path, 16, &text, NULL, NULL) == 0 && starts_with(text, value);
}

int host_security_check_hooks(const char *root, struct err *err)
{
    /* A boolean's file has its current and its pending value. Not every policy has this boolean. */
    if (!selinux_file_starts_with(root, "enforce", "1") ||
        !selinux_file_starts_with(root, "booleans/virt_hooks_unconfined", "0"))
        return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "SELinux would keep libvirt from running the start gate; on that host, run: "
                   "setsebool -P virt_hooks_unconfined on");
}

void host_security_check_labels(const char *root, const char *directory, struct hv_findings *f)
{
    static const char *const names[] = {".",
                                        "ca-cert.pem",
                                        "dh-params.pem",
                                        "server-cert.pem",
                                        "server-key.pem",
                                        "client-cert.pem",
                                        "client-key.pem"};
    if (!selinux_file_starts_with(root, "enforce", "1"))
        return;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, names[i]);
        char label[256] = "";
        if (getxattr(path, FILE_SELINUX_LABEL, label, sizeof label - 1) < 0 ||
            !is_foreign_label(label))
            continue;
        _cleanup_(freep) char *remedy = xstrdup(SHELL("restorecon -R %s/", directory));
        finding_add(
            f, "NO_CERTIFICATE", remedy,
            "%s has the SELinux label %s, which QEMU may not read, so every migration fails", path,
            label);
        return;
    }
}

void host_security_check_watchdog(const char *root, struct hv_findings *f)
{
    if (sanlock_may_use_softdog(root))
        finding_advise(f, "SOFTWARE_WATCHDOG", NULL,
                       "sanlock runs with the kernel module softdog, which cannot reset a stalled "
                       "kernel, so Skein accepts no lease of this host as proof");
}
