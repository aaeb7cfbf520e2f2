#include "agent/survey/look.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "agent/io/base/module.h"
#include "agent/io/hypervisor/hypervisor.h"
#include "agent/survey/facts.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/base/process.h"
#include "proto/codec.h"

#define ANSWER_MAX (512u << 10)
#define SAID_MAX ((size_t)64 << 20)
#define MEASURE_MS 1000 /* between two looks at what VMs' processors have done */
#define SSH_FAILED 255  /* ssh(1): not what it ran there */

#define GRACE_MS 500 /* for the process to end ssh itself, which has a group of its own */

static int no_answer(msec patience, struct err *err)
{
    return err_set(err, ERR_TIMEOUT, "no answer within %lld s", (long long)(patience / 1000));
}

/* ---- in the process of its own ---- */

/* The last line that ssh said says why it failed. */
static int ssh_failed(char *said, struct err *err)
{
    size_t n = strlen(said);
    while (n > 0 && (said[n - 1] == '\n' || said[n - 1] == '\r'))
        said[--n] = '\0';
    const char *last = strrchr(said, '\n');
    last = last != NULL ? last + 1 : said;
    return err_set(err, ERR_UNAVAILABLE, "%s", *last != '\0' ? last : "ssh cannot connect");
}

/* The answer is "" where there is no shell. */
static int ask_shell(const struct target *t, msec patience, char *ret, struct err *err)
{
    int status = 0;
    ret[0] = '\0';
    if (t->ssh[0] == NULL)
        return 0;
    int rc = command_run((const char *const *)(const void *)t->ssh, facts_script, patience, ret,
                         ANSWER_MAX, &status, err);
    if (rc == -(int)ERR_TIMEOUT)
        return no_answer(patience, err);
    if (rc < 0)
        return rc;
    return status == SSH_FAILED ? ssh_failed(ret, err) : 0;
}

static int observe(const struct target *t, const char *facts, Skein__HostDetail **ret,
                   struct err *err)
{
    struct hypervisor *hv;
    struct hv_clock clock;
    Skein__HostDetail *first = NULL;
    _cleanup_(freep) char *uri = xasprintf("libvirt:%s", t->uri);
    _cleanup_(freep) char *mounts = facts_file(facts, "/proc/mounts");
    const struct hypervisor_conf conf = {.uri = uri, .host = "", .far_mounts = mounts};
    int rc = hypervisor_open(&conf, &hv, err);
    if (rc < 0)
        return rc;
    rc = hv->ops->observe(hv, &first, &clock, err);
    if (rc == 0) {
        if (first->n_vms > 0)
            nanosleep(&(struct timespec){.tv_sec = MEASURE_MS / 1000}, NULL);
        skein__host_detail__free_unpacked(first, NULL);
        rc = hv->ops->observe(hv, ret, &clock, err);
    }
    hypervisor_close(hv); /* who just vanishes leaves an error in libvirtd's log */
    return rc;
}

/* 'D' and the host, or 'E' and why not. The process ends, and all that it has with it. */
static _Noreturn void look(const struct target *t, msec patience, int to)
{
    struct err err = {0};
    struct buf out = {0};
    Skein__HostDetail *detail = NULL;
    char *facts = xmalloc(ANSWER_MAX);
    if (ask_shell(t, patience, facts, &err) == 0 && observe(t, facts, &detail, &err) == 0) {
        size_t len;
        facts_add(facts, detail);
        uint8_t *bytes = codec_pack(&detail->base, &len);
        buf_add(&out, "D", 1);
        buf_add(&out, bytes, len);
    } else {
        buf_addf(&out, "E%s", err.msg);
    }
    write_all(to, out.data, out.len);
    _exit(0);
}

/* ---- in the program ---- */

int look_prepare(struct err *err)
{
    void *module;
    if (module_symbol(LIBVIRT_MODULE, "hypervisor_libvirt_ops", &module, err) == 0)
        return 0;
    return err_set(err, ERR_UNSUPPORTED,
                   "cannot load the libvirt module: install the packages libvirt0 (libvirt's "
                   "client library) and skein");
}

int look_begin(const struct target *target, msec patience, struct look *ret, struct err *err)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_set(err, ERR_IO, "a pipe: %m");
    const int files[] = {PROCESS_NULL, PROCESS_NULL, PROCESS_NULL};
    pid_t pid = process_fork(SIGKILL, files, ARRAY_SIZE(files));
    if (pid == 0) {
        setpgid(0, 0);
        look(target, patience, ends[1]);
    }
    close(ends[1]);
    if (pid < 0) {
        close(ends[0]);
        return err_set(err, ERR_IO, "a process: %m");
    }
    setpgid(pid, pid);
    fcntl(ends[0], F_SETFL, O_NONBLOCK);
    *ret = (struct look){.pid = pid, .fd = ends[0], .until = clock_mono() + patience + GRACE_MS};
    return 0;
}

bool look_take(struct look *l)
{
    char bytes[65536];
    ssize_t n = 1;
    while (n > 0 && l->said.len < SAID_MAX)
        if ((n = read(l->fd, bytes, sizeof bytes)) > 0)
            buf_add(&l->said, bytes, (size_t)n);
    if (n != 0 && (errno == EAGAIN || errno == EINTR) && clock_mono() < l->until)
        return false;
    process_kill_group(l->pid);
    close(l->fd);
    l->pid = 0;
    return true;
}

int look_end(struct look *l, msec patience, Skein__HostDetail **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf said = l->said;
    ProtobufCMessage *m;
    l->said = (struct buf){0};
    if (said.len == 0)
        return no_answer(patience, err);
    if (said.data[0] != 'D')
        return err_set(err, ERR_UNAVAILABLE, "%s", said.data + 1);
    int rc = codec_unpack(&skein__host_detail__descriptor, "what it says",
                          (const uint8_t *)said.data + 1, said.len - 1, &m, err);
    if (rc == 0)
        *ret = (Skein__HostDetail *)m;
    return rc;
}
