/* fleet_report.c - what people are told of many hosts: who failed, and how the cluster is. */
#include <stdio.h>

#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/canon.h"

#define SETTLE_MS 90000  /* in which agents find each other and elect a leader */
#define HEALTHY_MS 20000 /* in which the findings of a new cluster clear */

int fleet_failures(struct ssh_task *tasks, size_t n, struct err *err)
{
    struct ssh_task *last = NULL;
    for (size_t i = 0; i < n; i++) {
        if (tasks[i].status == 0)
            continue;
        if (last != NULL)
            fprintf(stderr, "error: %s: %s\n", last->host->name, ssh_complaint(last));
        last = &tasks[i];
    }
    return last == NULL ? 0
                        : err_set(err, last->status == 255 ? ERR_UNAVAILABLE : ERR_IO, "%s: %s",
                                  last->host->name, ssh_complaint(last));
}

/* The same as the handbook's; a disk of a pool has its device's path there, too. */
#define COUNT_BLOCK_DISKS                                                                          \
    "virsh -r -c qemu:///system domstats --block --list-active | "                                 \
    "awk '/^Domain:/ { vm = $0 } /path=\\/dev\\// && !/dev\\/sr/ && !seen[vm]++ { n++ } END { "    \
    "print n + 0 }'"

void fleet_show_block_disks(const struct ssh *ssh, const struct fleet *f)
{
    _cleanup_(freep) struct ssh_task *tasks = xcalloc(f->n, sizeof *tasks);
    _cleanup_(buf_done) struct buf where = {0};
    size_t n = 0;
    for (size_t i = 0; i < f->n; i++)
        if (!json_is_object(json_object_get(f->hosts[i].facts, "member")))
            tasks[n++].host = f->hosts[i].to;
    ssh_all(ssh, COUNT_BLOCK_DISKS, tasks, n);
    for (size_t i = 0; i < n; i++) {
        long vms = tasks[i].status == 0 ? strtol(tasks[i].out, NULL, 10) : 0;
        if (vms > 0)
            buf_addf(&where, "%s %ld on %s", where.len > 0 ? "," : "", vms, tasks[i].host->name);
        ssh_task_done(&tasks[i]);
    }
    if (where.len > 0)
        printf("running VMs with disks on block devices:%s\n"
               "If a device is shared, its VM takes a disk lock only when it starts. Restart each "
               "such\n"
               "VM, or set storage.unlocked to allow; see docs/how-to/san-storage.md.\n\n",
               where.data);
}

static json_t *answer_of(const struct ssh_task *t)
{
    return t->out != NULL ? json_loads(t->out, 0, NULL) : NULL;
}

struct settling {
    const struct ssh *ssh;
    size_t hosts;
    struct ssh_task *task;
};

static int look_at_cluster(struct wait_loop *loop, struct err *err _unused_)
{
    const struct settling *s = loop->arg;
    ssh_all(s->ssh, "skein status -o json " HOST_SOCKET, s->task, 1);
    _cleanup_json_ json_t *status = answer_of(s->task);
    json_int_t there = 0;
    JSON_EACH_MEMBER (state, count, json_object_get(status, "hosts"))
        there += strcmp(state, "offline") != 0 ? json_integer_value(count) : 0;
    if (there < (json_int_t)s->hosts || !json_is_object(json_object_get(status, "planner")))
        return WAIT_PENDING;
    bool well = json_array_size(json_object_get(status, "health")) == 0 &&
                json_array_size(json_object_get(status, "expected")) == 0;
    return well || loop->elapsed >= HEALTHY_MS ? WAIT_DONE : WAIT_PENDING;
}

/* A planner that knows all of them; health, where it comes in time. */
static bool settles(const struct ssh *ssh, const struct fleet *f, struct ssh_task *one)
{
    struct settling s = {.ssh = ssh, .hosts = f->n, .task = one};
    struct wait_loop loop = {.arg = &s, .limit = SETTLE_MS};
    return wait_run(&loop, look_at_cluster, &(struct err){0}) == 0;
}

/* A setting takes a moment to reach every host, so a host may still advise to make it. */
static bool advises_applied_setting(const json_t *finding, const json_t *applied)
{
    JSON_EACH_MEMBER (key, value, applied) {
        _cleanup_(freep) char *command = xasprintf("config set %s ", key);
        if (strstr(text_of(finding, "remedy"), command) != NULL)
            return true;
    }
    return false;
}

/* Each finding once, with the hosts that have it. */
static void show_findings(const struct fleet *f, const struct ssh_task *tasks,
                          const json_t *applied)
{
    _cleanup_json_ json_t *found = json_object();
    for (size_t i = 0; i < f->n; i++) {
        _cleanup_json_ json_t *answer = answer_of(&tasks[i]);
        if (answer == NULL)
            printf("doctor on %s: no response\n", f->hosts[i].name);
        JSON_EACH (finding, json_object_get(answer, "findings")) {
            if (advises_applied_setting(finding, applied))
                continue;
            _cleanup_(freep) char *line =
                xasprintf("%s\n  %s\n  to do: %s", text_of(finding, "code"),
                          text_of(finding, "evidence"), text_of(finding, "remedy"));
            json_object_set_new(
                found, line,
                json_sprintf("%s %s", json_string_by_key(found, line), f->hosts[i].name));
        }
    }
    JSON_EACH_MEMBER (text, hosts, found)
        printf("doctor on%s: %s\n", json_string_value(hosts), text);
}

/* Makes the settings and approvals that need a running cluster. */
static int configure(const struct ssh *ssh, const struct fleet *f, struct ssh_task *one,
                     json_t *applied, struct err *err)
{
    if (fleet_apply_storage_settings(ssh, f, applied, err) < 0 ||
        fleet_offer_orders(ssh, f, err) < 0)
        return -(int)err->code;
    int rc = fleet_offer_ha(ssh, f, err);
    if (rc > 0) /* the hosts now install their start gates */
        settles(ssh, f, one);
    return MIN(rc, 0);
}

static bool has_added_hypervisor(const struct fleet *f)
{
    for (size_t i = 0; i < f->n && !f->is_new; i++) {
        const struct fleet_host *h = &f->hosts[i];
        bool is_witness = text_is(f->options->witness, h->to->name);
        if (!is_witness && !json_is_object(json_object_get(h->facts, "member")))
            return true;
    }
    return false;
}

int fleet_report(const struct ssh *ssh, const struct fleet *f, struct ssh_task *tasks,
                 struct err *err)
{
    bool all = settles(ssh, f, &tasks[0]);
    _cleanup_json_ json_t *applied = json_object();
    int rc = all ? configure(ssh, f, &tasks[0], applied, err) : 0;
    if (f->options->leaving == NULL && f->options->issuer == NULL) {
        ssh_all(ssh, "skein doctor -o json " HOST_SOCKET, tasks, f->n);
        show_findings(f, tasks, applied);
        ssh_all(ssh, "skein status " HOST_SOCKET, tasks, 1);
        fputs(tasks[0].out != NULL ? tasks[0].out : "", stdout);
        if (all && has_added_hypervisor(f))
            puts("\nTo give each new host its share of the VMs, run: skein vm spread");
    }
    return all ? rc
               : err_set(err, ERR_UNAVAILABLE,
                         "the hosts are set up, but did not connect to each other within %d s; "
                         "check that port 7440 is open between them",
                         SETTLE_MS / 1000);
}
