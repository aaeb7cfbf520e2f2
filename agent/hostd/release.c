#include "agent/hostd/release.h"

#include "agent/io/base/module.h"
#include "agent/io/host/storage/file_records.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

#define LIBVIRT_SCHEME "libvirt:"

static int restore_autostart(const char *uri, FILE *out, struct err *err)
{
    _cleanup_(buf_done) struct buf stopped = {0};
    int (*resume_all)(const char *, struct buf *, struct err *);
    void *symbol;
    if (module_symbol(LIBVIRT_MODULE, "autostart_resume_all", &symbol, err) < 0)
        return -(int)err->code;
    memcpy(&resume_all, &symbol, sizeof resume_all);
    int rc = resume_all(uri, &stopped, err);
    if (stopped.len > 0)
        fprintf(out, "these VMs stay off until you start them or the host boots:\n%s",
                stopped.data);
    return rc;
}

static int check_no_overlay(const char *host_dir, FILE *out, struct err *err)
{
    size_t n;
    int rc = 0;
    file_records_open(host_dir);
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (const struct file_record *r = records; r < records + n; r++) {
        if (r->kind != FILE_KIND_OVERLAY || file_record_state(r, NULL) == FILE_GONE)
            continue;
        fprintf(out, "the latest writes of VM %s to %s may be only in the overlay %s\n", r->vm,
                r->copy, r->path);
        rc = err_set(err, ERR_CONFLICT,
                     "VM %s must not start without its overlay %s; see \"An overlay remains\" in "
                     "the manual",
                     r->vm, r->path);
    }
    return rc;
}

int hostd_release_vms(const char *hypervisor, const char *host_dir, FILE *out, struct err *err)
{
    if (!starts_with(hypervisor, LIBVIRT_SCHEME))
        return 0;
    int rc = restore_autostart(hypervisor + strlen(LIBVIRT_SCHEME), out, err);
    return check_no_overlay(host_dir, out, err) < 0 ? -(int)err->code : rc;
}
