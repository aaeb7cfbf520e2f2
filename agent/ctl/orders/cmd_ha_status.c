/* skein ha status: which VMs are protected, and what stands in the way of a restart. */
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/orders/ha.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/ha_options.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define SHORTFALL_LINES 10
#define PENDING_MS 5000 /* for the leader's check of newly protected VMs */
#define PENDING_INTERVAL_MS 200

int ha_fetch(const struct cli *cli, const char *host, json_t **ret, struct err *err)
{
    if (host != NULL && !consists_of(host, LETTERS DIGITS "-._", SIZE_MAX))
        return err_set(err, ERR_INVALID, "\"%.64s\" is not a host name; try: skein host list",
                       host);
    return cli_http_get_json(cli, ret, err, "/v1/ha%s%s", host != NULL ? "?host=" : "",
                             or_empty(host));
}

static void print_consent(const json_t *ha)
{
    const json_t *tags = json_at(ha, "consent.tags");
    if (!json_path_is_true(ha, "enabled")) {
        puts("High availability is disabled. To enable it, run: skein ha enable");
        return;
    }
    _cleanup_(freep) char *names = text_join_names(tags, NULL, TEXT_NAMES_SHOWN);
    printf("High availability is enabled for %s%s (by %s at %s).\n",
           json_array_size(tags) > 0 ? "VMs tagged " : "all VMs", names,
           text_or(ha, "consent.person", "?"), LOCAL_TIMESTAMP(time_at(ha, "consent.at")));
    _cleanup_(freep) char *options = ha_options_text(json_at(ha, "consent"));
    printf("Options: %s\n", options);
    if (text_at(ha, "consent.problem") == NULL)
        return;
    _cleanup_(freep) char *command = ha_options_build_command(json_at(ha, "consent"));
    printf("No VM is restarted: %s. As an admin, run: %s\n", text_at(ha, "consent.problem"),
           command);
}

/* Prints the label and the hosts on one line, or nothing if the list is empty. */
static void print_hosts_line(const char *label, const json_t *hosts)
{
    _cleanup_(freep) char *names = text_join_names(hosts, NULL, TEXT_NAMES_SHOWN);
    if (json_array_size(hosts) > 0)
        printf("%s%s\n", label, names);
}

static void print_cluster(const json_t *ha)
{
    if (number_at(ha, "voters") < 3)
        printf("High availability needs three voters, but this cluster has %lld. Add a host or a "
               "witness.\n",
               (long long)number_at(ha, "voters"));
}

static bool holds_protected_vms(const json_t *ha, const char *host)
{
    JSON_EACH (vm, json_object_get(ha, "vms"))
        if (json_path_is_true(vm, "protected") && json_path_equals(vm, "host", host))
            return true;
    return false;
}

char *ha_lost_since_text(const json_t *host)
{
    if (text_at(host, "last_seen_at") != NULL)
        return xasprintf("%.19sZ", text_at(host, "last_seen_at"));
    return xasprintf("%.19sZ or earlier", text_or(host, "lost_at", "?"));
}

static void print_fencing(const json_t *ha)
{
    _cleanup_json_ json_t *automatic = json_array(), *manual = json_array();
    if (!json_path_is_true(ha, "enabled"))
        return;
    JSON_EACH (h, json_object_get(ha, "fencing"))
        json_array_append(json_array_size(json_object_get(h, "fencers")) > 0 ? automatic : manual,
                          json_object_get(h, "host"));
    print_hosts_line(number_at(ha, "consent.fences_per_hour") > 0
                         ? "Fenced automatically: "
                         : "Fenced automatically, but only if already powered off: ",
                     automatic);
    print_hosts_line("Not fenced automatically: ", manual);
    if (json_array_size(manual) > 0)
        puts("  If one of these hosts fails, VMs without a storage lease wait for skein ha "
             "confirm.\n  To set up a fence device, see: skein fence add --help");
}

static void print_losses(const json_t *ha)
{
    JSON_EACH (h, json_object_get(ha, "hosts")) {
        const char *host = text_or(h, "host", "?");
        if (!json_is_integer(json_object_get(h, "loss")))
            continue;
        _cleanup_(freep) char *since = ha_lost_since_text(h);
        local_time_printf(stdout, "Host %s is lost, and was last seen at %s. ", host, since);
        if (json_path_is_true(h, "proven"))
            printf("It is proven to be off (%s by %s).\n",
                   json_path_equals(h, "last_proof.kind", "fence") ? "fence device queried"
                                                                   : "confirmed",
                   text_or(h, "last_proof.by", "?"));
        else if (holds_protected_vms(ha, host))
            printf("If it is powered off, run: %s\n", SHELL("skein ha confirm %s", host));
        else
            puts("It has no protected VMs.");
    }
}

static void print_capacity(const json_t *capacity)
{
    const json_t *shortfalls = json_object_get(capacity, "shortfalls");
    if (json_is_null(json_object_get(capacity, "checked_at")))
        puts("Capacity: the leader has not finished its first check.");
    if (number_at(capacity, "hosts") <= 0)
        return;
    if (json_array_size(shortfalls) == 0)
        puts("Capacity: if any one host fails, its protected VMs fit on the other hosts.");
    else
        puts("Capacity: not sufficient. Some protected VMs would stay down.");
    if (text_at(capacity, "waits_for.host") != NULL) {
        _cleanup_(freep) char *delay = sleeping_reserve_describe_delay(
            text_at(capacity, "waits_for.host"), number_at(capacity, "waits_for.wake_seconds"));
        printf("  %s\n", delay);
    }
    JSON_EACH_AT (i, s, shortfalls) {
        if (i < SHORTFALL_LINES)
            printf("  If %s fails, no host can take %s: %s\n", text_or(s, "host", "?"),
                   text_or(s, "vm", "?"), text_or(s, "reason", "?"));
        if (i < SHORTFALL_LINES && text_of(s, "remedy")[0] != '\0')
            printf("    Remedy: %s\n", text_of(s, "remedy"));
    }
    if (json_array_size(shortfalls) > SHORTFALL_LINES)
        printf("  %zu more VMs are affected; see skein ha status -o json.\n",
               json_array_size(shortfalls) - SHORTFALL_LINES);
    if (number_at(capacity, "hosts_checked") < number_at(capacity, "hosts"))
        printf("  Only the %lld hosts with the most protected memory were checked.\n",
               (long long)number_at(capacity, "hosts_checked"));
}

static int by_name(const void *a, const void *b)
{
    return strcmp(text_of(*(const json_t *const *)a, "name"),
                  text_of(*(const json_t *const *)b, "name"));
}

static void add_start_order(struct buf *detail, const json_t *order)
{
    _cleanup_(freep) char *names = json_join(json_object_get(order, "vms"), ", ");
    buf_addf(detail, "%sstarts after %s", detail->len > 0 ? "; " : "", names);
    if (text_at(order, "problem") != NULL)
        buf_addf(detail, " (%s)", text_at(order, "problem"));
}

static const char *protection_word(const json_t *vm)
{
    if (text_at(vm, "obstacle.code") != NULL)
        return "no";
    return json_is_false(json_object_get(vm, "restartable")) ? "at risk" : "yes";
}

/* Collects the remedies and storage delays into notes, so that each is printed once. */
static void add_vm(struct table *t, const json_t *vm, json_t *notes)
{
    const char *code = text_of(vm, "obstacle.code");
    const json_t *delays = json_object_get(vm, "storage_delays");
    _cleanup_(buf_done) struct buf detail = {0};
    bool eligible = strcmp(code, "HA_DISABLED") == 0;
    if (eligible)
        buf_adds(&detail, "can be protected");
    else if (code[0] != '\0')
        buf_addf(&detail, "%s: %s", code, text_or(vm, "obstacle.reason", "?"));
    else if (json_path_equals(vm, "availability", "down"))
        buf_adds(&detail, text_or(vm, "waiting", "being restarted"));
    else if (text_at(vm, "shortfall.code") != NULL)
        buf_addf(&detail, "%s: no other host can take the VM", text_at(vm, "shortfall.code"));
    if (json_is_object(json_object_get(vm, "start_after")))
        add_start_order(&detail, json_object_get(vm, "start_after"));
    if (code[0] != '\0' && !eligible)
        json_put_string(notes, code, text_or(vm, "obstacle.remedy", "?"));
    if (code[0] != '\0' && json_path_equals(vm, "availability", "down"))
        json_put_string(notes, "down",
                        "if its host is up, start the VM with skein vm start VM; to accept that a "
                        "VM stays down, run: skein ha acknowledge VM");
    JSON_EACH (delay, delays) {
        const char *type = text_or(delay, "type", "?");
        buf_addf(&detail, "%sstorage delay: %s", detail.len > 0 ? "; " : "", type);
        json_put_string(notes, type, text_or(delay, "delay", "?"));
    }
    table_line(t);
    table_set(t, 0, text_or(vm, "name", "?"));
    table_set(t, 1, text_or(vm, "host", "?"));
    table_set_state(t, 2, text_or(vm, "availability", "?"));
    table_set(t, 3, protection_word(vm));
    table_set(t, 4, detail.len > 0 ? detail.data : "");
}

static void print_vms(json_t *list, const char *host)
{
    static const struct table_column columns[] = {{.name = "VM"},
                                                  {.name = "HOST"},
                                                  {.name = "STATE"},
                                                  {.name = "PROTECTED"},
                                                  {.name = "DETAILS", .wrap = true}};
    _cleanup_json_ json_t *notes = json_object();
    table_sort_rows(list, by_name);
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH (vm, list)
        add_vm(t, vm, notes);
    if (json_array_size(list) == 0)
        printf("The inventory has no VMs%s%s.", host != NULL ? " of " : "", or_empty(host));
    puts("");
    table_print(t, stdout);
    if (json_object_size(notes) > 0)
        puts("");
    JSON_EACH_MEMBER (key, note, notes)
        printf("%s: %s\n", key, json_string_value(note));
}

struct status_request {
    const struct cli *cli;
    const char *host;
    json_t **ret;
};

static int request_status(struct wait_loop *loop, struct err *err)
{
    const struct status_request *r = loop->arg;
    json_decref(TAKE_PTR(*r->ret));
    if (ha_fetch(r->cli, r->host, r->ret, err) < 0)
        return WAIT_FAILED;
    bool is_pending = json_path_is_true(*r->ret, "capacity.pending");
    return is_pending && loop->elapsed < PENDING_MS ? WAIT_PENDING : WAIT_DONE;
}

static int fetch_checked(const struct cli *cli, const char *host, json_t **ret, struct err *err)
{
    struct status_request r = {.cli = cli, .host = host, .ret = ret};
    return wait_run(&(struct wait_loop){.arg = &r, .interval = PENDING_INTERVAL_MS}, request_status,
                    err);
}

/* A host without VMs may be missing from the inventory, and a removed host may still be in it. */
static int check_host(const struct cli *cli, const json_t *ha, const char *host, struct err *err)
{
    if (host == NULL || json_array_size(json_object_get(ha, "hosts")) > 0)
        return 0;
    return subject_check_host_exists(cli, host, err);
}

CLI_COMMAND(
    cmd_ha_status, const char *, host,
    (.name = "ha status", .formats = CLI_JSON, .max = 1, .column = 16),
    "usage: skein ha status [--host HOST] [-o json] [VM]\n\n"
    "Show whether high availability is enabled, which hosts are fenced automatically, which hosts\n"
    "are lost, and whether the protected VMs of a failed host would fit on the other hosts. For\n"
    "each VM, show whether it is protected, or the reason and the remedy if it is not. While high\n"
    "availability is disabled, the list shows which VMs could be protected. A VM is \"at risk\" "
    "if\n"
    "no other host could take it now.\n\n"
    "The state of a VM is running, stopped, down (it stopped without a shutdown), panicked,\n"
    "io-error or unknown (its host is unreachable).\n\n",
    OPTION("--host HOST", host, "show only the VMs of this host"),
    HELP_ENTRY("-o json", "print the same information as JSON"),
    EXAMPLES("  skein ha status\n"
             "  skein ha status db1\n"
             "  skein ha status -o json | jq -r '.vms[] | select(.protected | not) | .name'\n"))
{
    _cleanup_json_ json_t *ha = NULL;
    const json_t *vm = NULL;
    if (fetch_checked(cli, host, &ha, err) < 0 || check_host(cli, ha, host, err) < 0 ||
        (cli->n_operands > 0 &&
         vm_find(json_object_get(ha, "vms"), cli->operands[0], &vm, err) < 0))
        return cli_failed(err);
    if (vm != NULL)
        json_object_set_new(ha, "vms", json_pack("[O]", vm));
    if (cli_print_or_tidy(cli, &ha))
        return 0;
    print_consent(ha);
    print_cluster(ha);
    print_fencing(ha);
    print_losses(ha);
    print_capacity(json_object_get(ha, "capacity"));
    print_vms(json_object_get(ha, "vms"), host);
    return 0;
}
