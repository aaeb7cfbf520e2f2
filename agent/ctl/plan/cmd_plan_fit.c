/* skein plan fit: how many more VMs of a size a snapshot's hosts take. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/plan/cmd_plan_offline.h"
#include "agent/ctl/plan/whatif.h"
#include "planner/core/constraints/headroom.h"
#include "proto/canon.h"

#define MOST_DEFAULT 10000

static int choose_size(const struct plan_args *a, const struct model *m, struct model_vm *ret,
                       struct err *err)
{
    *ret = (struct model_vm){.vcpus = QUANTITY_UNKNOWN,
                             .memory_mib = QUANTITY_UNKNOWN,
                             .cpu_used_cores = 0,
                             .local_disk_mib = QUANTITY_UNKNOWN,
                             .hugepages_kib = QUANTITY_UNKNOWN,
                             .numa_nodes = QUANTITY_UNKNOWN,
                             .dirty_mib_s = QUANTITY_UNKNOWN,
                             .last_move = QUANTITY_UNKNOWN,
                             .hold_until = QUANTITY_UNKNOWN};
    if (a->like != NULL) {
        int v = model_find_vm(m, a->like);
        if (v == MODEL_NONE)
            return err_set(err, ERR_NOT_FOUND, "the snapshot has no VM \"%.64s\"", a->like);
        *ret = m->vms[v];
    }
    ret->vcpus = a->vcpus != QUANTITY_UNKNOWN ? a->vcpus : ret->vcpus;
    ret->memory_mib = a->memory_mib != QUANTITY_UNKNOWN ? a->memory_mib : ret->memory_mib;
    if (ret->vcpus == QUANTITY_UNKNOWN || ret->memory_mib == QUANTITY_UNKNOWN)
        return err_set(
            err, ERR_INVALID,
            "the vCPU count or memory size of %s is unknown; specify --vcpus and --memory-mib",
            vm_label(ret));
    return 0;
}

static json_t *hosts_json(const struct model *m, const struct headroom_answer *r)
{
    json_t *list = json_array();
    for (int h = 0; h < m->n_hosts; h++)
        json_array_append_new(list, json_pack("{s:s, s:I, s:s}", "host", m->hosts[h].name, "more",
                                              (json_int_t)r->on[h], "short", r->full[h]));
    return list;
}

static int print_json(const struct headroom_ask *ask, const struct headroom_answer *r,
                      struct err *err)
{
    _cleanup_json_ json_t *doc =
        json_pack("{s:I, s:I, s:I, s:I, s:I, s:b, s:o}", "vcpus", (json_int_t)ask->like->vcpus,
                  "memory_mib", (json_int_t)ask->like->memory_mib, "fits", (json_int_t)r->fits,
                  "fits_anyhow", (json_int_t)r->fits_anyhow, "n_plus", (json_int_t)ask->n_plus,
                  "n_plus_holds", r->n_plus_holds, "hosts", hosts_json(ask->model, r));
    return print_canonical_json(doc, err);
}

static void print_text(const struct headroom_ask *ask, const struct headroom_answer *r)
{
    const struct model *m = ask->model;
    printf("%" PRId64 " more VMs of %" PRId64 " vCPUs and %" PRId64 " MiB fit", r->fits,
           ask->like->vcpus, ask->like->memory_mib);
    if (ask->n_plus == 0)
        printf("\n");
    else if (!r->n_plus_holds)
        printf(": the cluster already cannot tolerate the failure of %" PRId64 " host%s (%" PRId64
               " fit without spare capacity)\n",
               ask->n_plus, ask->n_plus == 1 ? "" : "s", r->fits_anyhow);
    else
        printf(", with spare capacity for the failure of any %" PRId64 " host%s (%" PRId64
               " without spare capacity)\n",
               ask->n_plus, ask->n_plus == 1 ? "" : "s", r->fits_anyhow);
    for (int h = 0; h < m->n_hosts; h++)
        if (r->on[h] > 0)
            printf("  %s: %" PRId64 "\n", m->hosts[h].name, r->on[h]);
        else if (r->full[h][0] != '\0')
            printf("  %s: none, not enough %s\n", m->hosts[h].name, r->full[h]);
}

static int fit(const struct plan_args *a, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    _cleanup_(model_freep) struct model *m = NULL;
    struct model_vm like;
    size_t len;
    int rc = whatif_snapshot(a, &snapshot, &len, err);
    if (rc == 0)
        rc = model_parse(snapshot, len, &m, err);
    if (rc == 0)
        rc = choose_size(a, m, &like, err);
    if (rc < 0)
        return rc;
    struct headroom_ask ask = {.model = m,
                               .like = &like,
                               .n_plus =
                                   a->n_plus == QUANTITY_UNKNOWN ? m->limits.n_plus : a->n_plus,
                               .most = a->most == QUANTITY_UNKNOWN ? MOST_DEFAULT : a->most};
    struct headroom_answer answer;
    rc = headroom_count(&ask, &answer, err);
    if (rc < 0)
        return rc;
    if (a->json)
        rc = print_json(&ask, &answer, err);
    else
        print_text(&ask, &answer);
    headroom_answer_done(&answer);
    return rc;
}

CLI_COMMAND(
    cmd_plan_fit, struct plan_args, given,
    (.name = "plan fit", .formats = CLI_JSON, .max = INT_MAX, .column = 22),
    "usage: skein plan fit --snapshot FILE --vcpus N --memory-mib N [--n-plus K] [-o json]\n"
    "       skein plan fit --snapshot FILE --like VM [--n-plus K] [-o json]\n\n"
    "Calculate how many more VMs of a given size fit on the hosts that are up. With --n-plus K,\n"
    "the existing and the new VMs must still fit after any K hosts fail. Placement rules are\n"
    "ignored.\n\n",
    OPTION("--snapshot FILE", given.snapshot,
           "the cluster snapshot (JSON, schema skein.snapshot/1)"),
    OPTION("--vcpus N", given.texts.vcpus, "the number of vCPUs of each new VM"),
    OPTION("--memory-mib N", given.texts.memory, "the memory of each new VM"),
    OPTION("--like VM", given.like,
           "copy the size and requirements of this VM; the two options above\n"
           "override its size"),
    OPTION("--n-plus K", given.texts.n_plus,
           "the number of host failures to tolerate (default: from the snapshot)"),
    OPTION("--most N", given.texts.most, "stop counting at N (default: 10000)"),
    HELP_TEXT("  --fail HOST, --add-host FILE, --remove-rule NAME\n"
              "                      change the snapshot first; see skein plan make --help\n"),
    HELP_ENTRY("-o json", "{fits, fits_anyhow, n_plus, n_plus_holds, hosts: [{host, more,\n"
                          "short}]}"),
    OPTION("--fail HOST", given.texts.fail, NULL), OPTION("--add-host FILE", given.texts.add, NULL),
    OPTION("--remove-rule NAME", given.texts.rules, NULL),
    EXAMPLES("  skein plan fit --snapshot now.json --vcpus 4 --memory-mib 8192 --n-plus 1\n"
             "  skein plan fit --snapshot now.json --like web1 --add-host hv9.json -o json\n"))
{
    _cleanup_(plan_args_done) struct plan_args a = given;
    int rc = plan_args_validate_and_convert(&a, cli);
    if (rc != 0)
        return rc;
    if (a.cli.n_operands > 0)
        return cli_usage(&a.cli, "unexpected argument \"%s\"", a.cli.operands[0]);
    if (a.like == NULL && (a.vcpus == QUANTITY_UNKNOWN || a.memory_mib == QUANTITY_UNKNOWN))
        return cli_usage(&a.cli,
                         "the size is missing: specify --vcpus and --memory-mib, or --like");
    return fit(&a, err) < 0 ? cli_failed(err) : 0;
}
