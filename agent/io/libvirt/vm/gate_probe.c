#include "agent/io/libvirt/vm/gate_probe.h"

#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/hypervisor/start_gate.h"
#include "proto/base/clock.h"
#include "proto/base/hash.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

/* libvirt logs an error for each probe, so an unchanged gate is probed only this often. */
#define PROOF_LIFETIME_MS ((msec)6 * 3600000)
/* libvirt may still be loading a new hook, so the first failures are retried at once. */
#define FAILURES_TOLERATED 1
#define RETRY_MS 30000
#define FOR_BOOTS " for boots" /* marks a probe that the gate may have passed without running */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static struct {
    unsigned failures; /* in a row */
    msec failed_at;    /* monotonic */
    bool protects_vms;
    struct err why;
} last;

/* The probes share a marker file, so this lock lets one run at a time. */
static pthread_mutex_t probe_lock = PTHREAD_MUTEX_INITIALIZER;
static char *has_run_in; /* the circumstances in which libvirt has last run the gate, or NULL */

/* Identifies all that the proof depends on. Policies are loaded from the two directories. */
static char *describe_circumstances(bool protects_vms)
{
    static const char *const paths[] = {START_GATE_HOOK,     "/bin/sh",
                                        "/usr/bin/env",      "/proc/self/exe",
                                        "/run/libvirtd.pid", "/run/virtqemud.pid",
                                        "/etc/apparmor.d",   "/etc/selinux/targeted/policy"};
    struct buf text = {0};
    buf_addf(&text, "%lld%s", (long long)(clock_wall() / PROOF_LIFETIME_MS),
             protects_vms ? "" : FOR_BOOTS);
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        struct stat st = {0};
        stat(paths[i], &st);
        buf_addf(&text, " %llu:%lld.%ld", (unsigned long long)st.st_ino,
                 (long long)st.st_ctim.tv_sec, st.st_ctim.tv_nsec);
    }
    return buf_take(&text);
}

static void request_start(virConnectPtr conn, const char *type)
{
    _cleanup_(freep) char *xml =
        xasprintf("<domain type='%s'><name>" START_GATE_PROBE_NAME "</name>"
                  "<uuid>" START_GATE_PROBE_UUID "</uuid><memory unit='MiB'>16</memory>"
                  "<os><type>hvm</type></os><devices><disk type='file'><driver type='raw'/>"
                  "<source file='/dev/null/absent'/><target dev='vda' bus='virtio'/></disk>"
                  "</devices></domain>",
                  type);
    _cleanup_dom_ virDomainPtr dom =
        virDomainCreateXML(conn, xml, VIR_DOMAIN_START_PAUSED | VIR_DOMAIN_START_AUTODESTROY);
    if (dom != NULL)
        virDomainDestroy(dom);
}

static int run_probe(struct libvirt *lv, bool protects_vms, struct err *err)
{
    static const char *const types[] = {"qemu", "kvm"}; /* a build of QEMU may lack one of them */
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(freep) char *marker = start_gate_path(lv->state_dir, "", START_GATE_PROBED);
    if (libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *now = describe_circumstances(true);
    free(TAKE_PTR(has_run_in));
    unlink(marker);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        request_start(call.conn, types[i]);
        if (unlink(marker) == 0) {
            has_run_in = TAKE_PTR(now);
            return 0;
        }
        if (virGetLastErrorCode() == VIR_ERR_HOOK_SCRIPT_FAILED)
            break;
    }
    bool has_run = virGetLastErrorCode() == VIR_ERR_HOOK_SCRIPT_FAILED;
    _cleanup_(freep) char *message = xstrdup(virGetLastErrorMessage());
    if (virConnectIsAlive(call.conn) != 1)
        return err_set(err, ERR_UNAVAILABLE, "the connection to libvirt was lost");
    /* The end of libvirt's message is the hook's own output. */
    const char *status = strstr(message, "unexpected ");
    if (has_run)
        return err_set(err, ERR_INCOMPATIBLE,
                       "libvirt cannot run the start gate (%.100s); check the audit log for a "
                       "denial by AppArmor or SELinux",
                       status != NULL ? status : message);
    if (!protects_vms)
        return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "libvirt does not run the start gate; restart libvirt, and check the audit log "
                   "for a denial (%.100s)",
                   message);
}

static int probe(struct libvirt *lv, bool protects_vms, struct err *err)
{
    pthread_mutex_lock(&probe_lock);
    int rc = run_probe(lv, protects_vms, err);
    pthread_mutex_unlock(&probe_lock);
    return rc;
}

int gate_probe_check_runs(struct libvirt *lv, struct err *err)
{
    if (lv->state_dir == NULL)
        return err_set(err, ERR_INCOMPATIBLE, "this host has no start gate");
    _cleanup_(freep) char *now = describe_circumstances(true);
    pthread_mutex_lock(&probe_lock);
    int rc = has_run_in != NULL && strcmp(has_run_in, now) == 0 ? 0 : -ERR_UNKNOWN;
    for (unsigned i = 0; rc < 0 && i <= FAILURES_TOLERATED; i++)
        rc = run_probe(lv, true, err);
    pthread_mutex_unlock(&probe_lock);
    return rc;
}

/* Returns true and sets *err if a failure is too recent for another probe. */
static bool is_backing_off(struct err *err)
{
    pthread_mutex_lock(&lock);
    bool waits = last.failures > FAILURES_TOLERATED && clock_mono() - last.failed_at < RETRY_MS;
    if (waits)
        *err = last.why;
    pthread_mutex_unlock(&lock);
    return waits;
}

/* `why` is NULL after a success. Returns the number of failures in a row. */
static unsigned note_result(const struct err *why, bool protects_vms)
{
    pthread_mutex_lock(&lock);
    unsigned failures = last.failures = why != NULL ? last.failures + 1 : 0;
    last.failed_at = clock_mono();
    last.protects_vms = protects_vms;
    if (why != NULL)
        last.why = *why;
    pthread_mutex_unlock(&lock);
    return failures;
}

int gate_probe_check_not_denied(struct err *err)
{
    pthread_mutex_lock(&lock);
    bool has_failed = last.failures > FAILURES_TOLERATED && !last.protects_vms;
    bool is_denied = has_failed && clock_mono() - last.failed_at < PROOF_LIFETIME_MS;
    if (is_denied)
        *err = last.why;
    pthread_mutex_unlock(&lock);
    return is_denied ? -ERR_INCOMPATIBLE : 0;
}

int gate_probe_verify(struct libvirt *lv, bool protects_vms, struct err *err)
{
    _cleanup_(freep) char *path = start_gate_path(lv->state_dir, "", "proven");
    _cleanup_(freep) char *now = describe_circumstances(protects_vms), *proven = NULL;
    bool was_proven = file_read(path, 4096, &proven, NULL, NULL) == 0;
    struct err why = {0};
    if (was_proven && strcmp(proven, now) == 0)
        return 0;
    if (is_backing_off(err))
        return -(int)err->code;
    if (probe(lv, protects_vms, &why) == 0) {
        note_result(NULL, protects_vms);
        return file_write(path, now, strlen(now), FILE_KEY_MODE, FILE_ANY_GROUP, err);
    }
    if (why.code == ERR_INCOMPATIBLE && note_result(&why, protects_vms) > FAILURES_TOLERATED) {
        unlink(path);
        *err = why;
        return -(int)err->code;
    }
    /* An earlier proof holds until libvirt shows the opposite. A gate for boots has none. */
    bool holds = was_proven && protects_vms && strstr(proven, FOR_BOOTS) == NULL;
    return holds ? 0 : err_set(err, ERR_UNAVAILABLE, "%s", why.msg);
}

void gate_probe_forget(const struct libvirt *lv)
{
    _cleanup_(freep) char *path = start_gate_path(lv->state_dir, "", "proven");
    unlink(path);
    note_result(NULL, false);
}

char *gate_probe_describe_failure(void)
{
    pthread_mutex_lock(&lock);
    bool has_failed = last.failures > FAILURES_TOLERATED && last.protects_vms;
    char *text = has_failed ? text_label(last.why.msg, CODEC_NAME_MAX) : NULL;
    pthread_mutex_unlock(&lock);
    return text;
}
