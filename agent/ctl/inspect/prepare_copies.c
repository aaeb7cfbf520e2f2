#include "agent/ctl/inspect/prepare_copies.h"

#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/inspect/host_files.h"
#include "agent/ctl/plan/placement.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/plan/reservations.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/migration.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/canon.h"

struct preparation {
    const struct cli *cli;
    const struct preparation_request *request;
    struct self_approval approval;
    json_t *rows;  /* one for each VM, as -o json prints them */
    json_t *plans; /* the verified documents, by ID */
    msec duration; /* of all copies in a row, which is how long the last one may have to wait */
    FILE *out;
};

static void preparation_done(struct preparation *p)
{
    json_decref(p->rows);
    json_decref(p->plans);
}

static bool has_failed(const json_t *row)
{
    return json_object_get(row, "error") != NULL;
}

static void note_error(json_t *row, const struct err *err)
{
    json_object_set_new(row, "error", json_string(err->msg));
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
        if (placement_destination(p->cli, vm, true, &to, &err) < 0) {
            note_error(row, &err);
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

/* ---- plans ---- */

/* The user confirms the table, so the plan must do exactly what its row says. */
static int check_plan(const json_t *doc, const json_t *row, struct err *err)
{
    const json_t *steps = json_at(doc, "body.steps");
    const json_t *actions = json_object_get(json_array_get(steps, 0), "actions");
    const json_t *action = json_array_get(actions, 0);
    bool is_one_copy = json_array_size(steps) == 1 && json_array_size(actions) == 1 &&
                       json_path_equals(action, "type", "prepare-copy");
    if (is_one_copy && json_path_equals(action, "uuid", text_of(row, "uuid")) &&
        json_path_equals(action, "to", text_of(row, "to")))
        return 0;
    return err_set(err, ERR_DENIED, "the plan has actions that you did not request");
}

static int request_plan(struct preparation *p, json_t *row, struct err *err)
{
    const struct migration_choice how = {.mode = MIGRATE_PREPARE,
                                         .bandwidth_mib_s = p->request->mib_s};
    _cleanup_json_ json_t *answer = NULL, *doc = NULL;
    char digest[HASH_HEX_SIZE];
    json_t *command = json_pack("{s:s, s:O, s:O, s:O, s:o}", "type", "migrate", "vm",
                                json_at(row, "vm"), "uuid", json_at(row, "uuid"), "to",
                                json_at(row, "to"), "parameters", migration_request(&how));
    if (sign_post_for(p->cli, p->approval.signer, lifetime_for_work(0, p->duration, 0), command,
                      "/v1/migrations", &answer, err) < 0)
        return -(int)err->code;
    const char *id = text_of(answer, "plan");
    if (!is_hex(id, PLAN_ID_SIZE - 1))
        return err_set(err, ERR_UNKNOWN, "the leader has made no plan yet; see: skein plan list");
    if (plan_fetch_verified(p->cli, id, &doc, digest, err) < 0 || check_plan(doc, row, err) < 0)
        return -(int)err->code;
    json_object_set_new(row, "plan", json_string(id));
    json_object_set(p->plans, id, doc);
    return 0;
}

static void vote_on_plans(struct preparation *p, bool approves)
{
    JSON_EACH (row, p->rows) {
        const json_t *doc = json_object_get(p->plans, text_of(row, "plan"));
        struct err err;
        if (doc != NULL && self_approval_vote(&p->approval, doc, text_of(doc, "digest"), approves,
                                              lifetime_for_work(0, p->duration, 0), &err) < 0)
            note_error(row, &err);
    }
}

static void follow_plans(struct preparation *p, msec limit)
{
    msec end = wait_deadline(limit);
    JSON_EACH (row, p->rows) {
        _cleanup_json_ json_t *doc = NULL;
        struct err err = {0};
        if (has_failed(row))
            continue;
        int rc = plan_follow(p->cli, text_of(row, "plan"), p->out, wait_time_left(end), &doc, &err);
        if (doc != NULL)
            json_object_set(row, "state", json_at(doc, "state"));
        if (rc == 0 && !json_path_equals(doc, "state", "SUCCEEDED"))
            err_set(&err, ERR_CONFLICT, "plan %s is %s", text_of(row, "plan"),
                    text_or(doc, "state", "?"));
        if (err.code != ERR_OK)
            note_error(row, &err);
    }
}

/* ---- output ---- */

static void print_plans(const struct preparation *p)
{
    static const struct table_column columns[] = {
        {"VM", .path = "vm"},     {"FROM", .path = "from"},
        {"TO", .path = "to"},     {"SIZE", .path = "size_mib", .unit = CELL_MIB},
        {"PLAN", .path = "plan"},
    };
    _cleanup_json_ json_t *planned = json_array();
    JSON_EACH (row, p->rows)
        if (!has_failed(row))
            json_array_append(planned, row);
    _cleanup_json_ json_t *shown = text_sanitize_json_copy(planned);
    table_print_all(p->out, columns, ARRAY_SIZE(columns), shown, false);
    fflush(p->out);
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

static int run_plans(struct preparation *p, const struct wait_args *wait, struct err *err)
{
    size_t n = json_object_size(p->plans);
    print_plans(p);
    if (p->approval.enabled && p->approval.ask &&
        !confirm("Prepare %zu %s at %u MiB/s?", n, n == 1 ? "copy" : "copies", p->request->mib_s)) {
        vote_on_plans(p, false);
        return err_set(err, ERR_CANCELLED, "the plans were cancelled, and nothing was copied");
    }
    if (p->approval.enabled)
        vote_on_plans(p, true);
    else if (p->approval.possible)
        fputs("hint: with --yes, this command also approves its plans\n", stderr);
    else
        fputs("hint: another user must approve each plan with skein plan approve\n", stderr);
    if (wait->given)
        follow_plans(p, wait_limit_ms(wait));
    else if (p->approval.enabled)
        fputs("The copies run in the background; skein status shows their progress.\n", p->out);
    return 0;
}

int prepare_copies(const struct cli *cli, const struct preparation_request *request,
                   const struct sign_args *sign, const struct wait_args *wait, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *vms = NULL;
    _cleanup_(preparation_done) struct preparation p = {
        cli, request, .rows = json_array(), .plans = json_object(),
        .out = cli->format == CLI_JSON ? stderr : stdout};
    if (cli_call(cli, "/v1/vms", NULL, &vms, err) < 0 || select_vms(&p, vms, err) < 0 ||
        sign_open(cli, sign, &signer, err) < 0)
        return cli_failed(err);
    /* The copies are meant to run in the background, so --yes approves them without --wait. */
    p.approval = self_approval_open(cli, signer, sign, &(struct wait_args){.given = true});
    JSON_EACH (row, p.rows) {
        struct err refusal;
        if (text_at(row, "to") == NULL && !has_failed(row))
            choose_destinations(&p, vms, text_of(row, "from"));
        if (!has_failed(row) && request_plan(&p, row, &refusal) < 0)
            note_error(row, &refusal);
    }
    if (json_array_size(p.rows) == 0)
        fputs("no running VM has a local disk to copy\n", p.out);
    int rc = json_object_size(p.plans) > 0 ? run_plans(&p, wait, err) : 0;
    size_t n_errors = print_errors(&p);
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc = json_pack("{s:O}", "preparations", p.rows);
        cli_print_json(doc);
    }
    return rc < 0 ? cli_failed(err) : n_errors > 0;
}
