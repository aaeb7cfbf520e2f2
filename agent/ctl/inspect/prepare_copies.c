#include "agent/ctl/inspect/prepare_copies.h"

#include "agent/ctl/common/host_files.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/plan/placement.h"
#include "agent/ctl/plan/plan_requests.h"
#include "agent/ctl/plan/reservations.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"
#include "proto/json_write.h"

struct preparation {
    const struct cli *cli;
    const struct preparation_request *request;
    json_t *rows;  /* one for each VM, as -o json prints them */
    msec duration; /* of all copies in a row, which is how long the last one may have to wait */
    FILE *out;
};

static bool has_failed(const json_t *row)
{
    return json_object_get(row, "error") != NULL;
}

/* ---- choosing ---- */

static bool is_selected(const struct preparation_request *r, const json_t *vm)
{
    if (!json_path_equals(vm, "state", "running") || number_at(vm, "local_disk_mib") <= 0)
        return false;
    if (r->to != NULL && json_path_equals(vm, "host", r->to))
        return false;
    return r->from == NULL || json_path_equals(vm, "host", r->from);
}

static void add_row(struct preparation *p, const json_t *vm)
{
    int64_t mib = MAX(number_at(vm, "local_disk_mib"), (int64_t)0);
    json_array_append_new(p->rows,
                          json_pack("{s:s, s:s, s:s, s:s?, s:I}", "vm", text_of(vm, "name"), "uuid",
                                    text_of(vm, "uuid"), "from", text_of(vm, "host"), "to",
                                    p->request->to, "size_mib", (json_int_t)mib));
    p->duration = sat_add(p->duration, sat_mul(mib, 1000) / p->request->mib_s);
}

static int select_vms(struct preparation *p, const json_t *vms, struct err *err)
{
    const struct preparation_request *r = p->request;
    const json_t *named = NULL;
    if (host_files_check_selection(p->cli, &(struct file_selection){.host = r->from}, err) < 0 ||
        host_files_check_selection(p->cli, &(struct file_selection){.host = r->to}, err) < 0)
        return -(int)err->code;
    if (r->vm != NULL) { /* the leader says why it needs no copy */
        if (vm_find_in(vms, r->vm, &named, err) < 0)
            return -(int)err->code;
        add_row(p, named);
        return 0;
    }
    JSON_EACH (vm, json_object_get(vms, "vms"))
        if (is_selected(r, vm))
            add_row(p, vm);
    return 0;
}

/* The VMs of one host leave it together, so each choice reserves capacity until all are made. */
static void choose_destinations(struct preparation *p, const json_t *vms, const char *source)
{
    _cleanup_json_ json_t *reserved = json_array();
    JSON_EACH (row, p->rows) {
        if (!json_path_equals(row, "from", source))
            continue;
        _cleanup_(freep) char *to = NULL;
        struct err err;
        const json_t *vm =
            json_find_object_by_string(json_object_get(vms, "vms"), "uuid", text_of(row, "uuid"));
        if (placement_destination(p->cli, vm, true, true, &to, &err) < 0) {
            json_put_string(row, "error", err.msg);
            continue;
        }
        json_object_set_new(row, "to", json_string(to));
        json_array_append(reserved, row);
    }
    JSON_EACH (row, reserved) {
        _cleanup_json_ json_t *released = NULL;
        reservations_ask_release(p->cli, text_of(row, "uuid"), &released, &(struct err){0});
    }
}

/* ---- output ---- */

/* Returns the number of plans. */
static size_t print_plans(const struct preparation *p)
{
    static const struct table_column columns[] = {
        {"VM", .path = "vm"},
        {"FROM", .path = "from"},
        {"TO", .path = "to"},
        {"SIZE", .path = "size_mib", .unit = CELL_MIB},
        {"PLAN", .path = "plan", .optional = true},
    };
    _cleanup_json_ json_t *planned = json_array();
    JSON_EACH (row, p->rows)
        if (!has_failed(row))
            json_array_append(planned, row);
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(planned);
    table_print_all(p->out, columns, ARRAY_SIZE(columns), shown, false);
    fflush(p->out);
    return json_array_size(planned);
}

/* Returns the number of errors. */
static size_t print_errors(const struct preparation *p)
{
    size_t n = 0;
    JSON_EACH (row, p->rows) {
        if (!has_failed(row))
            continue;
        text_print_line(stderr, "error: %s: %s", text_of(row, "vm"), text_of(row, "error"));
        n++;
    }
    return n;
}

static int run_plans(const struct preparation *p, struct self_approval *approval,
                     const json_t *steps, const struct wait_args *wait, struct err *err)
{
    size_t n = json_array_size(steps);
    if (approval->enabled && approval->ask) {
        print_plans(p);
        if (!confirm("Prepare %zu %s at %u MiB/s?", n, n == 1 ? "copy" : "copies",
                     p->request->mib_s))
            return err_set(err, ERR_CANCELLED, "nothing was signed");
    }
    if (plan_requests_submit(approval, steps, err) < 0)
        return -(int)err->code;
    if (print_plans(p) == 0)
        return 0;
    if (!approval->enabled && approval->possible)
        fputs("hint: with --yes, this command also approves its plans\n", stderr);
    else if (!approval->enabled)
        fputs("hint: another user must approve each plan with skein plan approve\n", stderr);
    if (wait->given)
        return plan_requests_follow(p->cli, p->rows, p->out, wait_limit_ms(wait), err);
    if (approval->enabled)
        fputs("The copies run in the background; skein status shows their progress.\n", p->out);
    return 0;
}

int prepare_copies(const struct cli *cli, const struct preparation_request *request,
                   const struct sign_args *sign, const struct wait_args *wait, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *vms = NULL, *rows = json_array(), *steps = json_array();
    const struct migration_choice how = {.mode = MIGRATE_PREPARE,
                                         .bandwidth_mib_s = request->mib_s};
    struct preparation p = {cli, request, rows, .out = cli_text_stream(cli)};
    if (cli_call(cli, "/v1/vms", NULL, &vms, err) < 0 || select_vms(&p, vms, err) < 0 ||
        sign_open(cli, sign, &signer, err) < 0)
        return cli_failed(err);
    /* The copies are meant to run in the background, so --yes approves them without --wait. */
    struct self_approval approval =
        self_approval_open(cli, signer, sign, &(struct wait_args){.given = true});
    JSON_EACH (row, p.rows) {
        if (text_at(row, "to") == NULL && !has_failed(row))
            choose_destinations(&p, vms, text_of(row, "from"));
        if (!has_failed(row))
            plan_requests_add_migration(steps, row, &how, lifetime_for_work(0, p.duration, 0));
    }
    if (json_array_size(p.rows) == 0)
        fputs("no running VM has a local disk to copy\n", p.out);
    int rc = json_array_size(steps) > 0 ? run_plans(&p, &approval, steps, wait, err) : 0;
    size_t n_errors = print_errors(&p);
    if (cli->format == CLI_JSON && (rc == 0 || !sign->dry_run)) {
        _cleanup_json_ json_t *doc = json_pack("{s:O}", "preparations", p.rows);
        cli_print_json(doc);
    }
    return rc < 0 ? cli_failed(err) : n_errors > 0;
}
