#include "agent/io/http/doctor.h"

#include <errno.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "agent/io/config/host_security.h"
#include "agent/io/config/libvirt_check.h"
#include "agent/io/host/listener.h"
#include "agent/io/host/mounts.h"
#include "agent/io/http/doctor_storage.h"
#include "agent/io/http/json.h"
#include "agent/io/http/query.h"
#include "planner/core/model/blocker.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"
#include "tls/pki/anchor.h"
#include "tls/pki/pki.h"

#define JOB_BIT (UINT64_C(1) << 63) /* no token of the core has it: effects count from 1 */
#define ASKED_MAX 16
#define FILES_LEAST 4096
#define STATE_FREE_MIB 256
#define PORT_TLS 16514
#define PORT_TCP 16509
#define SOON                                                                                       \
    (2 * 24 * 3600000LL) /* of a list of revoked certificates: it is renewed every week            \
                          */

struct asked {
    uint64_t job, token;  /* job 0: free */
    char uuid[UUID_SIZE]; /* of the VM; "" for the host */
};

struct doctor {
    struct doctor_conf conf; /* its http: NULL when it is gone */
    uint64_t jobs;
    struct asked asked[ASKED_MAX];
};

struct doctor *doctor_new(const struct doctor_conf *conf)
{
    struct doctor *d = xcalloc(1, sizeof *d);
    d->conf = *conf;
    return d;
}

void doctor_stop(struct doctor *d)
{
    d->conf.http = NULL;
}

void doctor_free(struct doctor *d)
{
    free(d);
}

static msec wall_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (msec)now.tv_sec * 1000;
}

/* ---- answers ---- */

static void answer_findings(const struct doctor *d, uint64_t token, const struct hv_findings *f)
{
    json_t *list = json_array();
    for (size_t i = 0; i < f->n; i++) {
        struct err line; /* makes it one line of UTF-8 */
        err_set(&line, ERR_UNKNOWN, "%s", f->items[i].evidence);
        const char *former = refusal_former(fit_code_from_name(f->items[i].code));
        json_array_append_new(list,
                              json_pack("{s:s, s:s, s:s, s:b, s:s*}", "code", f->items[i].code,
                                        "evidence", line.msg, "remedy", f->items[i].remedy,
                                        "advice", f->items[i].advice, "formerly", former));
    }
    http_json_answer(d->conf.http, token, 200,
                     json_pack("{s:s, s:o}", "host", d->conf.host, "findings", list));
}

/* ---- a VM ---- */

/* "to=HOST" */
static bool read_to(const char *query, char *ret, size_t size)
{
    const char *value = query_find(query, "to");
    size_t n = value != NULL ? strcspn(value, "&") : 0;
    if (n == 0 || n >= size)
        return false;
    snprintf(ret, size, "%.*s", (int)n, value);
    return true;
}

static const Skein__VmDetail *own_vm(const struct doctor *d, const char *uuid)
{
    return view_vm_on(node_view(d->conf.node), d->conf.host, uuid);
}

static bool is_unlocked(const struct doctor *d, const char *uuid)
{
    return d->conf.node != NULL && storage_allows_unlocked(node_settings(d->conf.node),
                                                           state_admin(node_state(d->conf.node)),
                                                           own_vm(d, uuid), wall_now());
}

/* The hypervisor's part; the answer follows. */
static void submit(struct doctor *d, uint64_t token, struct hv_job *job)
{
    struct err err;
    for (size_t i = 0; i < ASKED_MAX; i++)
        if (d->asked[i].job == 0) {
            job->id = JOB_BIT | ++d->jobs;
            d->asked[i] = (struct asked){.job = job->id, .token = token};
            memcpy(d->asked[i].uuid, job->move.uuid, UUID_SIZE);
            jobs_submit(d->conf.jobs, job);
            return;
        }
    err_set(&err, ERR_LIMIT, "%d VMs are already being examined; try again in a moment", ASKED_MAX);
    http_json_err(d->conf.http, token, &err, 503);
}

static const struct view_host *own_host(const struct doctor *d)
{
    return d->conf.node != NULL ? node_own_host(d->conf.node) : NULL;
}

/* Of a VM whose manager is asked for its moves, the manager's reasons are all that is known here.
 * False: it is no such VM. */
static bool answer_carried(const struct doctor *d, uint64_t token, const char *uuid)
{
    const struct view_host *own = own_host(d);
    const Skein__VmDetail *vm = NULL;
    struct hv_findings all = {0};
    struct blocker b;
    for (size_t i = 0; own != NULL && i < own->n_vms; i++)
        if (own->vms[i]->carried && strcmp(own->vms[i]->uuid, uuid) == 0)
            vm = own->vms[i];
    if (vm == NULL)
        return false;
    for (size_t i = 0; i < vm->n_blockers; i++) {
        blocker_read_vm(vm->blockers[i], vm->name != NULL ? vm->name : uuid, uuid, &b);
        finding_add(&all, b.code, b.remedy, "%s", b.said);
    }
    answer_findings(d, token, &all);
    return true;
}

static void examine(struct doctor *d, uint64_t token, const char *uuid, const char *query)
{
    struct err err = {0};
    struct hv_job job = {.kind = HV_EXAMINE};
    if (!uuid_is_valid(uuid))
        err_set(&err, ERR_INVALID, "\"%.64s\" is not a valid VM UUID", uuid);
    else if (!read_to(query, job.move.to, sizeof job.move.to))
        err_set(&err, ERR_INVALID, "the query parameter ?to=HOST is required");
    if (err.code != ERR_OK) {
        http_json_err(d->conf.http, token, &err, 503);
        return;
    }
    if (answer_carried(d, token, uuid))
        return;
    snprintf(job.move.uuid, sizeof job.move.uuid, "%s", uuid);
    snprintf(job.move.vm, sizeof job.move.vm, "%s", uuid);
    job.move.unlocked = is_unlocked(d, uuid);
    if (d->conf.node != NULL)
        node_find_way(d->conf.node, &job.move);
    submit(d, token, &job);
}

void doctor_manager(const Skein__Managed *managed, struct hv_findings *f)
{
    if (managed != NULL && managed->problem != NULL)
        finding_add(f, "MANAGER_SILENT",
                    "on a host listed in manager.holders, check that the manager is reachable and "
                    "accepts the credentials",
                    "%s", managed->problem);
    if (managed != NULL && managed->closed != NULL)
        finding_advise(f, "MANAGER_CLOSED", NULL, "%s does not schedule VMs on this host: %s",
                       managed->manager, managed->closed);
}

/* What its files say, and what its hypervisor does; a silent one is a finding, too. */
static void answer_host(const struct doctor *d, uint64_t token, const struct hv_result *result)
{
    struct hv_findings all;
    const struct view_host *own = own_host(d);
    doctor_host(&d->conf, wall_now(), &all);
    if (own != NULL && own->capability != NULL) {
        doctor_manager(own->capability->managed, &all);
    } else if (d->conf.node != NULL) { /* a KubeVirt node is not observed until KubeVirt responds */
        _cleanup_(freep) char *problem = node_manager_problem(d->conf.node, clock_mono());
        Skein__Managed managed = SKEIN__MANAGED__INIT;
        managed.problem = problem;
        doctor_manager(&managed, &all);
    }
    char mount[HV_NAME_MAX];
    for (size_t i = 0; mounts_hung(i, mount, sizeof mount); i++)
        finding_add(&all, "STORAGE_HUNG", NULL, "shared mount %s does not respond", mount);
    if (result->err.code != ERR_OK)
        finding_add(&all, "HYPERVISOR_SILENT",
                    d->conf.libvirt_directory != NULL
                        ? "check that libvirtd (or virtqemud) is running, and read its log"
                        : "read the agent's log",
                    "%s", result->err.msg);
    for (size_t i = 0; result->findings != NULL && i < result->findings->n; i++)
        if (all.n < HV_FINDINGS_MAX)
            all.items[all.n++] = result->findings->items[i];
    if (own != NULL)
        doctor_storage_of_host(node_settings(d->conf.node), state_admin(node_state(d->conf.node)),
                               own, wall_now(), &all);
    answer_findings(d, token, &all);
}

static void answer_vm(const struct doctor *d, const struct asked *asked,
                      const struct hv_findings *found)
{
    struct hv_findings all = *found;
    if (d->conf.node != NULL)
        doctor_storage_of_vm(node_settings(d->conf.node), own_vm(d, asked->uuid), &all);
    answer_findings(d, asked->token, &all);
}

bool doctor_result(struct doctor *d, const struct hv_result *result)
{
    for (size_t i = 0; i < ASKED_MAX; i++) {
        struct asked asked = d->asked[i];
        if (asked.job == 0 || asked.job != result->job)
            continue;
        d->asked[i] = (struct asked){0};
        if (asked.uuid[0] == '\0')
            answer_host(d, asked.token, result);
        else if (result->err.code != ERR_OK || result->findings == NULL)
            http_json_err(d->conf.http, asked.token, &result->err, 503);
        else
            answer_vm(d, &asked, result->findings);
        return true;
    }
    return false;
}

/* ---- the host ---- */

/* A move that arrives takes one port, and one more where its disks are copied. */
static void check_range(unsigned first, unsigned last, unsigned inflow, struct hv_findings *f)
{
    struct listener other;
    if (last < first || last - first + 1 < 2 * inflow)
        finding_add(f, "FEW_PORTS", NULL,
                    "QEMU's migration ports are %u-%u, but %u concurrent incoming migrations need "
                    "two ports each",
                    first, last, inflow);
    if (listener_find(first, last, "qemu", &other))
        finding_advise(f, "PORT_TAKEN", NULL,
                       "%s listens on port %u, which is in the migration port range, so the "
                       "migration firewall rules also apply to that port",
                       other.program, other.port);
}

/* The firewall, ours or the network's, is told of the agent's; QEMU listens on libvirt's. */
static void check_ports(const struct doctor_conf *conf, struct hv_findings *f)
{
    _cleanup_(freep) char *ports = libvirt_migration_ports(conf->libvirt_directory);
    char *dash;
    unsigned first = (unsigned)strtoul(ports, &dash, 10);
    if (conf->migration_ports != NULL && strcmp(ports, conf->migration_ports) != 0)
        finding_add(f, "MIGRATION_PORTS", NULL,
                    "%s/qemu.conf sets the migration ports to %s, but the agent uses %s",
                    conf->libvirt_directory, ports, conf->migration_ports);
    check_range(first, (unsigned)strtoul(dash + 1, NULL, 10), conf->inflow, f);
}

static void check_certificate(const char *path, msec wall, struct hv_findings *f)
{
    struct err err = {0};
    msec end;
    if (pki_certificate_end(path, &end, &err) < 0)
        finding_add(f, "NO_CERTIFICATE", NULL, "%s", err.msg);
    else if (sat_sub(end, wall) < SOON)
        finding_add(f, "CERTIFICATE_OLD", NULL, "%s %s", path,
                    end < wall ? "has expired, so migrations fail" : "expires within two days");
}

static void check_certificate_in(const char *directory, const char *name, msec wall,
                                 struct hv_findings *f)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
    check_certificate(path, wall, f);
}

static void check_certificates(const struct doctor_conf *conf, const struct libvirt_host *host,
                               msec wall, struct hv_findings *f)
{
    char migration[256];
    _cleanup_(freep) char *server = libvirt_server_certificate(host);
    _cleanup_(freep) char *client = xasprintf("%s/libvirt/clientcert.pem", conf->pki_directory);
    libvirt_migration_pki(conf->libvirt_directory, conf->pki_directory, migration,
                          sizeof migration);
    check_certificate(server, wall, f);
    check_certificate(client, wall, f);
    check_certificate_in(migration, "server-cert.pem", wall, f);
    check_certificate_in(migration, "client-cert.pem", wall, f);
    host_security_check_labels(conf->root != NULL ? conf->root : "", migration, f);
}

static void check_crl(const char *directory, msec wall, struct hv_findings *f)
{
    _cleanup_(freep) char *root = xasprintf("%s/machines.pem", directory);
    _cleanup_(freep) char *crl = xasprintf("%s/crl.pem", directory);
    struct anchor *anchor = NULL;
    struct err err = {0};
    if (anchor_load(root, crl, &anchor, &err) < 0) {
        finding_add(f, "NO_TRUST", NULL, "%s", err.msg);
        return;
    }
    msec left = sat_sub(anchor_crl_next_update(anchor), wall);
    anchor_free(anchor);
    if (left < SOON)
        finding_add(f, "CRL_OLD", NULL, "%s/crl.pem %s", directory,
                    left < 0 ? "has expired, so no new migrations can start"
                             : "expires within two days");
}

/* Who reads it is this host. */
static void check_key(const char *directory, struct hv_findings *f)
{
    struct stat st;
    _cleanup_(freep) char *path = xasprintf("%s/host.key", directory);
    if (stat(path, &st) == 0 && (st.st_mode & (S_IRWXG | S_IRWXO)) != 0)
        finding_advise(f, "KEY_OPEN", NULL, "%s is accessible to users other than its owner", path);
}

/* To be freed. */
static char *more_files(const char *unit)
{
    return xasprintf("mkdir -p /etc/systemd/system/%s.service.d; printf "
                     "'[Service]\\nLimitNOFILE=65536\\n' >/etc/systemd/system/%s.service.d/"
                     "files.conf; systemctl daemon-reload; systemctl restart %s",
                     unit, unit, unit);
}

/* Each VM, connection and migration takes some of its daemon's. */
static void check_files_of(const char *daemon, struct hv_findings *f)
{
    char line[256];
    static const char row[] = "Max open files";
    unsigned long pid = 0;
    _cleanup_(freep) char *own = xasprintf("/run/%s.pid", daemon);
    _cleanup_(freep) char *remedy = more_files(daemon);
    FILE *file = fopen(own, "re");
    if (file != NULL && fgets(line, sizeof line, file) != NULL)
        pid = strtoul(line, NULL, 10);
    if (file != NULL)
        fclose(file);
    _cleanup_(freep) char *path = xasprintf("/proc/%lu/limits", pid);
    file = pid != 0 ? fopen(path, "re") : NULL;
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, row, strlen(row)) != 0)
            continue;
        unsigned long limit = strtoul(line + strlen(row), NULL, 10); /* 0 if "unlimited" */
        if (limit > 0 && limit < FILES_LEAST)
            finding_add(f, "FEW_FILES", remedy, "the open file limit of %s is only %lu", daemon,
                        limit);
    }
    if (file != NULL)
        fclose(file);
}

static void check_libvirt(const struct doctor_conf *conf, msec wall, struct hv_findings *f)
{
    const struct libvirt_host host = {
        .directory = conf->libvirt_directory,
        .pki = conf->pki_directory,
        .kind = libvirt_find_kind(conf->root != NULL ? conf->root : ""),
        .tls_listens = listener_is_on(PORT_TLS),
        .tcp_listens = listener_is_on(PORT_TCP),
    };
    const struct libvirt_daemons *d = libvirt_daemons(host.kind);
    libvirt_check(&host, f);
    check_ports(conf, f);
    check_certificates(conf, &host, wall, f);
    check_files_of(d->qemu,
                   f); /* virtproxyd holds no VM's files, so its default of 1024 suffices */
}

/* The running time daemon, found by the file that it keeps in /run; NULL: none. */
static const char *time_daemon(const char *root)
{
    static const char *const daemons[][2] = {
        {"chronyd", "chrony/chronyd.pid"},
        {"chronyd", "systemd/units/invocation:chrony.service"},
        {"systemd-timesyncd", "systemd/units/invocation:systemd-timesyncd.service"},
        {"ntpd", "ntpd.pid"}};
    for (size_t i = 0; i < ARRAY_SIZE(daemons); i++) {
        struct stat st;
        _cleanup_(freep) char *path = xasprintf("%s/run/%s", root, daemons[i][1]);
        if (lstat(path, &st) == 0)
            return daemons[i][0];
    }
    return NULL;
}

static void check_limits(const struct doctor_conf *conf, struct hv_findings *f)
{
    struct rlimit files;
    struct statvfs fs;
    struct timex clock = {0};
    _cleanup_(freep) char *remedy = more_files("skein-agent");
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < FILES_LEAST)
        finding_add(f, "FEW_FILES", remedy, "the agent's open file limit is only %llu",
                    (unsigned long long)files.rlim_cur);
    if (statvfs(conf->state_dir, &fs) == 0 &&
        ((uint64_t)fs.f_bavail * fs.f_frsize >> 20) < STATE_FREE_MIB)
        finding_add(f, "STATE_DISK_FULL", NULL, "%s has only %llu MiB of free space",
                    conf->state_dir,
                    (unsigned long long)((uint64_t)fs.f_bavail * fs.f_frsize >> 20));
    if (adjtimex(&clock) != TIME_ERROR)
        return;
    const char *daemon = time_daemon(conf->root != NULL ? conf->root : "");
    if (daemon != NULL)
        finding_add(f, "CLOCK_FREE",
                    "wait a few minutes after a boot or a wake from standby; if the finding stays, "
                    "check that the daemon reaches its time servers",
                    "%s is running, but has not synchronised this host's clock yet", daemon);
    else
        finding_add(f, "CLOCK_FREE", NULL,
                    "this host's clock is not synchronised; approvals are rejected if clocks "
                    "differ by more than 2 s");
}

void doctor_host(const struct doctor_conf *conf, msec wall, struct hv_findings *ret)
{
    *ret = (struct hv_findings){0};
    if (conf->libvirt_directory != NULL)
        check_libvirt(conf, wall, ret);
    check_certificate_in(conf->tls_directory, "host.pem", wall, ret);
    check_key(conf->tls_directory, ret);
    check_crl(conf->tls_directory, wall, ret);
    check_limits(conf, ret);
}

bool doctor_call(struct doctor *d, uint64_t token, const Skein__ApiCall *call)
{
    static const char path[] = "/v1/doctor";
    if (strcmp(call->method, "GET") != 0 || strncmp(call->path, path, sizeof path - 1) != 0)
        return false;
    const char *rest = call->path + sizeof path - 1;
    if (rest[0] == '/') {
        examine(d, token, rest + 1, call->query);
        return true;
    }
    if (rest[0] != '\0')
        return false;
    submit(d, token, &(struct hv_job){.kind = HV_EXAMINE});
    return true;
}
