/* skein bmc list, check and remove, and the command that runs their jobs on a host. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/power/bmc_certificate.h"
#include "agent/ctl/power/bmc_jobs.h"
#include "agent/ctl/power/commands.h"
#include "agent/ctl/show/table.h"
#include "agent/setup/fence_devices.h"
#include "proto/base/file_read.h"
#include "proto/base/sorted.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/machine.h"

static char *use_cell(const json_t *row)
{
    return xstrdup(json_path_is_true(row, "fencing") ? "power,fencing" : "power");
}

static const struct table_column columns[] = {
    {"HOST", .path = "host"},
    {"STORED ON", .path = "holder"},
    {"PROTOCOL", .path = "protocol"},
    {"ADDRESS", .path = "address"},
    {"USE", .cell = use_cell},
    {"IDENTITY", .path = "identity", .wide = true},
    {"CERTIFICATE", .path = "fingerprint", .wide = true},
    {"STATUS", .path = "error", .other = "power", .wrap = true},
};

/* Returns a new {HOST: {HOLDER: RECORD}} for the hosts that the operands name, or for all. */
static int select_records(struct bmc_session *s, json_t **ret, struct err *err)
{
    const struct cli *cli = s->cli;
    _cleanup_json_ json_t *selected = json_object();
    if (bmc_session_open(s, err) < 0)
        return -(int)err->code;
    JSON_EACH_MEMBER (holder, records, s->stored)
        JSON_EACH_MEMBER (host, record, records)
            if (cli->n_operands == 0 || texts_contain_n(cli->operands, cli->n_operands, host))
                json_object_set(json_put_object(selected, host), holder, record);
    for (int i = 0; i < cli->n_operands; i++)
        if (json_object_get(selected, cli->operands[i]) == NULL)
            return err_set(err, ERR_NOT_FOUND, "no BMC is stored for %s; see: skein bmc add --help",
                           cli->operands[i]);
    *ret = TAKE_PTR(selected);
    return 0;
}

static bool is_selected(const char *operation, const char *host, const char *holder,
                        const json_t *record)
{
    if (strcmp(operation, "remove") == 0)
        return true;
    /* A host that shares a network port with its BMC usually cannot reach it. */
    return strcmp(host, holder) != 0 && text_at(record, "error") == NULL;
}

/* Runs the operation for each record, and adds the result to the record. */
static void run_on_records(const struct bmc_session *s, const char *operation,
                           const json_t *selected)
{
    _cleanup_json_ json_t *jobs = json_object();
    JSON_EACH_MEMBER (host, copies, selected)
        JSON_EACH_MEMBER (holder, record, copies)
            if (is_selected(operation, host, holder, record))
                json_put_object(json_put_object(jobs, holder), host);
    _cleanup_json_ json_t *results = bmc_session_run(s, operation, jobs);
    JSON_EACH_MEMBER (host, copies, selected)
        JSON_EACH_MEMBER (holder, record, copies) {
            json_t *result = json_object_get(json_object_get(results, holder), host);
            if (!bmc_result_is_unsupported(result))
                json_object_update(record, result);
        }
}

/* Returns false if the identity of a working record cannot be checked. */
static bool check_identity(const json_t *machine, json_t *record)
{
    _cleanup_(machine_freep) Skein__Machine *host = machine_from_json(machine);
    _cleanup_(machine_freep) Skein__Machine *bmc = machine_from_json(json_at(record, "machine"));
    struct err why;
    enum machine_match match =
        machine_check_record(host, bmc, json_path_is_true(record, "ambiguous"), &why);
    if (match == MACHINE_DIFFERENT)
        json_put_string(record, "error", why.msg);
    else
        json_put_string(record, "identity", match == MACHINE_SAME ? "verified" : "unchecked");
    return match != MACHINE_UNKNOWN;
}

static void check_records(const struct bmc_session *s, const json_t *selected)
{
    _cleanup_json_ json_t *machines = bmc_session_fetch_machines(s);
    run_on_records(s, "status", selected);
    run_on_records(s, "query", selected);
    JSON_EACH_MEMBER (host, copies, selected) {
        bool is_checked = true;
        JSON_EACH_MEMBER (holder, record, copies)
            if (text_at(record, "power") != NULL)
                is_checked &= check_identity(json_object_get(machines, host), record);
        if (!is_checked && s->cli->format != CLI_JSON)
            fprintf(stderr, "note: the identity of the BMC of %s cannot be checked\n", host);
    }
}

static json_t *make_row(const char *host, const char *holder, const json_t *record)
{
    static const char *const copied[] = {"protocol", "address",  "fencing",
                                         "power",    "identity", "error"};
    const char *certificate = text_at(record, "certificate");
    _cleanup_(freep) char *fingerprint =
        certificate != NULL ? bmc_certificate_fingerprint(certificate) : NULL;
    json_t *row =
        json_pack("{s:s, s:s, s:s?}", "host", host, "holder", holder, "fingerprint", fingerprint);
    JSON_COPY_MEMBERS(row, record, copied);
    return row;
}

/* Returns the exit status, which is 1 if a record has an error. */
static int print_records(const struct cli *cli, const json_t *selected)
{
    _cleanup_json_ json_t *doc = json_object();
    _cleanup_(freep) const char **hosts = xcalloc(json_object_size(selected) + 1, sizeof *hosts);
    json_t *rows = json_put_array(doc, "bmcs");
    size_t n = 0;
    int status = 0;
    JSON_EACH_MEMBER (host, copies, selected)
        hosts[n++] = host;
    ARRAY_SORT(hosts, n, compare_texts);
    for (size_t i = 0; i < n; i++)
        JSON_EACH_MEMBER (holder, record, json_object_get(selected, hosts[i])) {
            json_array_append_new(rows, make_row(hosts[i], holder, record));
            if (text_at(record, "error") != NULL)
                status = 1;
        }
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (n == 0)
        puts("no BMC is stored; see: skein bmc add --help");
    else
        table_print_all(stdout, columns, ARRAY_SIZE(columns), rows, cli->format == CLI_WIDE);
    return status;
}

static int show(const struct cli *cli, struct bmc_place place, bool queries, struct err *err)
{
    _cleanup_(bmc_session_close) struct bmc_session s = {.cli = cli, .place = place};
    _cleanup_json_ json_t *selected = NULL;
    if (select_records(&s, &selected, err) < 0)
        return cli_failed(err);
    if (queries)
        check_records(&s, selected);
    return print_records(cli, selected);
}

static CLI_COMMAND(
    cmd_bmc_list, struct bmc_place, place,
    (.name = "bmc list", .formats = CLI_JSON | CLI_WIDE, .max = INVENTORY_HOSTS_MAX),
    "usage: skein bmc list [-o table|wide|json] [HOST]...\n\n"
    "List the BMCs and the hosts that store them. Requires SSH access to the hosts.\n\n",
    BMC_PLACE_OPTIONS(place), EXAMPLES("  skein bmc list -o wide\n"))
{
    return show(cli, place, false, err);
}

static CLI_COMMAND(
    cmd_bmc_check, struct bmc_place, place,
    (.name = "bmc check", .formats = CLI_JSON | CLI_WIDE, .max = INVENTORY_HOSTS_MAX),
    "usage: skein bmc check [-o table|wide|json] [HOST]...\n\n"
    "Query each BMC from the other hosts that store it, and check that it belongs to its host.\n"
    "The exit status is 1 if a check fails. Requires SSH access to the hosts.\n\n",
    BMC_PLACE_OPTIONS(place), EXAMPLES("  skein bmc check hv4\n"))
{
    return show(cli, place, true, err);
}

static CLI_COMMAND(
    cmd_bmc_dump, struct bmc_place, place,
    (.name = "bmc dump", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein bmc dump HOST\n\n"
    "Print the responses of a host's BMC about its sensors and power as JSON, for a bug report.\n"
    "Credentials, addresses, serial numbers and UUIDs are left out. Requires SSH access to the "
    "hosts.\n\n",
    BMC_PLACE_OPTIONS(place), EXAMPLES("  skein bmc dump hv4 >bmc.json\n"))
{
    _cleanup_(bmc_session_close) struct bmc_session s = {.cli = cli, .place = place};
    _cleanup_json_ json_t *selected = NULL;
    const char *host = cli->operands[0], *reader = host;
    if (select_records(&s, &selected, err) < 0)
        return cli_failed(err);
    JSON_EACH_MEMBER (holder, record, json_object_get(selected, host))
        if (is_selected("dump", host, holder, record))
            reader = holder;
    fprintf(stderr, "Reading the BMC of %s from %s, which can take minutes...\n", host, reader);
    _cleanup_json_ json_t *jobs = json_pack("{s:{s:{}}}", reader, host);
    _cleanup_json_ json_t *results = bmc_session_run(&s, "dump", jobs);
    const json_t *dump = json_object_get(json_object_get(results, reader), host);
    if (dump == NULL || text_at(dump, "error") != NULL) {
        err_set(err, ERR_IO, "the BMC of %s: %s", host,
                text_or(dump, "error", "the record is invalid"));
        return cli_failed(err);
    }
    cli_print_json(dump);
    return 0;
}

struct remove_args {
    struct bmc_place place;
    bool force;
};

static int check_unused(const struct bmc_session *s, const json_t *selected, struct err *err)
{
    JSON_EACH_MEMBER (host, copies, selected) {
        if (json_path_equals(json_object_get(s->hosts, host), "state", "standby"))
            return err_set(err, ERR_CONFLICT, "%s is in standby; wake it first, or add --force",
                           host);
        JSON_EACH_MEMBER (holder, record, copies)
            if (json_path_is_true(record, "fencing"))
                return err_set(err, ERR_CONFLICT,
                               "the BMC of %s is also a fence device; add --force to remove it",
                               host);
    }
    return 0;
}

static CLI_COMMAND(
    cmd_bmc_remove, struct remove_args, a,
    (.name = "bmc remove", .formats = CLI_JSON, .min = 1, .max = INVENTORY_HOSTS_MAX),
    "usage: skein bmc remove [--force] HOST...\n\n"
    "Remove the BMCs of these hosts from all hosts. Requires SSH access to the hosts.\n\n",
    OPTION("--force", a.force, "also remove a fence device, or the BMC of a host in standby"),
    BMC_PLACE_OPTIONS(a.place), EXAMPLES("  skein bmc remove hv4\n"))
{
    _cleanup_(bmc_session_close) struct bmc_session s = {.cli = cli, .place = a.place};
    _cleanup_json_ json_t *selected = NULL;
    if (select_records(&s, &selected, err) < 0 || (!a.force && check_unused(&s, selected, err) < 0))
        return cli_failed(err);
    run_on_records(&s, "remove", selected);
    int status = print_records(cli, selected);
    if (status == 0 && cli->format != CLI_JSON)
        puts("These records were removed.");
    return status;
}

static CLI_COMMAND(
    cmd_bmc_job, struct bmc_place, place, (.name = "bmc job", .local = true, .min = 1, .max = 1),
    "usage: skein bmc job [--directory DIR] OPERATION\n\n"
    "Run one step of another skein bmc command on this host. The formats are internal.\n\n",
    BMC_PLACE_OPTIONS(place), EXAMPLES("  skein bmc job list <job.json\n"))
{
    _cleanup_(freep) char *text = NULL;
    if (file_read_text("-", BMC_INPUT_MAX, &text, NULL, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *job = json_loads(text, 0, NULL);
    if (!json_is_object(job))
        return cli_usage(cli, "standard input is not a JSON object");
    _cleanup_json_ json_t *result = bmc_job_run_here(place.directory, cli->operands[0], job);
    cli_print_json(result);
    return 0;
}

int cmd_bmc(int argc, char **argv)
{
    static const struct command commands[] = {
        {"add", "Add or change the BMCs of hosts", cmd_bmc_add},
        {"list", "List the BMCs and the hosts that store them", cmd_bmc_list},
        {"check", "Check the login, identity and power status of each BMC", cmd_bmc_check},
        {"dump", "Print a BMC's responses for a bug report", cmd_bmc_dump},
        {"remove", "Remove the BMCs of hosts", cmd_bmc_remove},
        {"job", "Run a step of these commands on this host (internal)", cmd_bmc_job},
    };
    return commands_run("skein bmc", commands, ARRAY_SIZE(commands),
                        "Examples:\n  skein bmc add --user admin --file bmcs.txt\n", argc, argv);
}
