#include "agent/io/http/doctor.h"

#include <stdio.h>

#include "agent/core/fleet/reports.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/http/doctor_storage.h"
#include "agent/io/http/json.h"
#include "agent/io/http/query.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/rekey.h"
#include "proto/base/clock.h"
#include "proto/base/util.h"

#define JOB_BIT (UINT64_C(1) << 63) /* no token of the core has it: effects count from 1 */
#define ASKED_MAX 16

struct asked {
    uint64_t job, token;  /* job 0: free */
    char uuid[UUID_SIZE]; /* the VM to check; "" to check the host */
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
    if (d->conf.hung_mount == NULL)
        d->conf.hung_mount = mounts_hung;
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
    return clock_wall() / 1000 * 1000;
}

/* ---- answers ---- */

static json_t *describe_findings(const struct doctor *d, const struct hv_findings *f)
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
    return json_pack("{s:s, s:o}", "host", d->conf.host, "findings", list);
}

static void answer_findings(const struct doctor *d, uint64_t token, const struct hv_findings *f)
{
    http_json_answer(d->conf.http, token, 200, describe_findings(d, f));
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
    const Skein__VmDetail *vm;
    reports_recall_vm(view_find(node_view(d->conf.node), d->conf.host), uuid, &vm);
    return vm;
}

static bool is_unlocked(const struct doctor *d, const char *uuid)
{
    return d->conf.node != NULL &&
           storage_allows_migration_without_locks(node_get_settings(d->conf.node),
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

static bool is_too_large_for_one_connection(const Skein__VmDetail *vm)
{
    const struct rekey_vm size = {
        .memory_mib = (int64_t)vm->memory_mib, .machine = vm->machine, .qemu = vm->qemu};
    return rekey_assess(&(struct migration_choice){0}, &size) == REKEY_LIKELY;
}

static bool needs_action(enum defect_id id, Skein__VmDetail *const *vms, size_t n_vms)
{
    for (size_t i = 0; i < n_vms; i++) {
        /* Skein's workaround for the key update does not protect users of virsh. */
        if (id == QEMU_TLS_KEY_UPDATE && is_too_large_for_one_connection(vms[i]))
            return true;
        if (id == LIBVIRT_POSTCOPY_RECOVERY && vms[i]->postcopy_allowed)
            return true;
    }
    return defect_get(id)->needs_upgrade;
}

void doctor_defects(const struct defect_host *host, Skein__VmDetail *const *vms, size_t n_vms,
                    struct hv_findings *f)
{
    for (enum defect_id id = 0; id < DEFECT_COUNT; id++) {
        if (!defect_affects(id, host) || !needs_action(id, vms, n_vms))
            continue;
        const struct defect *defect = defect_get(id);
        _cleanup_(freep) char *effect = defect_describe(id, host);
        finding_advise(f, defect->program == DEFECT_IN_LIBVIRT ? "LIBVIRT_DEFECT" : "QEMU_DEFECT",
                       defect->response, "%s (%s)", effect, defect->reference);
    }
}

static void add_wake_card(const Skein__HostCapability *capability, json_t *answer)
{
    const Skein__WakeCard *card = capability->wake_card;
    if (card == NULL || !text_is(capability->power, "suspend"))
        return;
    json_object_set_new(answer, "wake_card",
                        json_pack("{s:s*, s:s*, s:s*, s:s*}", "name", card->name, "mac", card->mac,
                                  "network", card->network, "obstacle", card->obstacle));
}

/* What its files say, and what its hypervisor does; a silent one is a finding, too. */
static void answer_host(const struct doctor *d, uint64_t token, const struct hv_result *result)
{
    struct hv_findings all;
    const struct view_host *own = own_host(d);
    doctor_host(&d->conf, wall_now(), &all);
    if (own != NULL && own->capability != NULL) {
        doctor_manager(own->capability->managed, &all);
        if (d->conf.libvirt_directory != NULL)
            doctor_defects(DEFECT_REPORTED_HOST(own->capability), own->vms, own->n_vms, &all);
    } else if (d->conf.node != NULL) { /* a KubeVirt node is not observed until KubeVirt responds */
        _cleanup_(freep) char *problem = node_manager_problem(d->conf.node, clock_mono());
        Skein__Managed managed = SKEIN__MANAGED__INIT;
        managed.problem = problem;
        doctor_manager(&managed, &all);
    }
    char mount[HV_NAME_MAX];
    for (size_t i = 0; d->conf.hung_mount(i, mount, sizeof mount); i++)
        finding_add(&all, "STORAGE_HUNG", NULL, "shared mount %s does not respond", mount);
    if (result->err.code != ERR_OK)
        finding_add(
            &all, "HYPERVISOR_SILENT",
            d->conf.libvirt_directory != NULL
                ? "check that libvirtd (or virtqemud) and skein-hostd run, and read their logs"
                : "read the agent's log",
            "%s", result->err.msg);
    for (size_t i = 0; result->findings != NULL && i < result->findings->n; i++)
        if (all.n < HV_FINDINGS_MAX)
            all.items[all.n++] = result->findings->items[i];
    if (own != NULL)
        doctor_report_missing_storage_settings(node_get_settings(d->conf.node),
                                               state_admin(node_state(d->conf.node)), own,
                                               wall_now(), &all);
    json_t *answer = describe_findings(d, &all);
    if (own != NULL && own->capability != NULL)
        add_wake_card(own->capability, answer);
    http_json_answer(d->conf.http, token, 200, answer);
}

static void answer_vm(const struct doctor *d, const struct asked *asked,
                      const struct hv_findings *found)
{
    struct hv_findings all = *found;
    if (d->conf.node != NULL)
        doctor_adjust_local_disk_findings(node_get_settings(d->conf.node), own_vm(d, asked->uuid),
                                          &all);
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
