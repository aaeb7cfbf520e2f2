/* skein vm place: choose hosts for VMs. */

#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/libvirt_uri.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/placement.h"
#include "agent/ctl/plan/reservations.h"
#include "agent/ctl/show/text.h"
#include "planner/core/place.h"
#include "proto/base/file_read.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define QUERY_MAX ((size_t)1 << 20) /* bytes of a Terraform query */

struct place_args {
    const char *vcpus, *memory, *like, *xml, *name, *count, *n_plus, *reserve, *snapshot, *uri;
    const char *tags[CLI_MANY_MAX + 1], *networks[CLI_MANY_MAX + 1], *pools[CLI_MANY_MAX + 1];
    const char *policies[CLI_MANY_MAX + 1], *owner, *release, *at;
    bool list, dry_run, ignore_policies, terraform, force;
};

/* ---- the request ---- */

static int put_number(json_t *request, const char *key, const char *option, const char *text,
                      long long least, long long most, struct err *err)
{
    int64_t n;
    if (text == NULL)
        return 0;
    if (!quantity_parse_count(text, least, most, &n))
        return err_set(err, ERR_INVALID, "%s: \"%.64s\" is not a whole number from %lld to %lld",
                       option, text, least, most);
    return json_object_set_new(request, key, json_integer(n));
}

static int put_memory(json_t *request, const char *text, struct err *err)
{
    int mib = 0, rc = args_quantity("--memory-mib", text, UNIT_MIB, 1 << 30, &mib, err);
    return mib > 0 ? json_object_set_new(request, "memory_mib", json_integer(mib)) : rc;
}

static int put_text(json_t *request, const char *key, const char *text, struct err *err)
{
    if (text != NULL && json_object_set_new(request, key, json_string(text)) < 0)
        return err_set(err, ERR_INVALID, "the value of %s is not valid UTF-8", key);
    return 0;
}

static int put_list(json_t *request, const char *key, const char *const *items, struct err *err)
{
    for (; *items != NULL; items++)
        if (json_array_append_new(json_put_array(request, key), json_string(*items)) < 0)
            return err_set(err, ERR_INVALID, "a name in %s is not valid UTF-8", key);
    return 0;
}

/* Adds the options to the request, which holds what the XML says. */
static int put_options(const struct place_args *a, const char *vm, json_t *r, struct err *err)
{
    _cleanup_(freep) char *owner = a->owner != NULL ? text_trim(xstrdup(a->owner)) : NULL;
    int64_t seconds = 0;
    if (a->reserve != NULL && strcmp(a->reserve, "0") != 0 &&
        duration_parse("--reserve", a->reserve, PLACE_RESERVE_MAX_S, &seconds, err) < 0)
        return -(int)err->code;
    if (a->dry_run || a->reserve != NULL)
        json_object_set_new(r, "reserve_seconds", json_integer(a->dry_run ? 0 : seconds));
    if (a->force && a->snapshot == NULL)
        json_object_set_new(r, "force", json_true());
    if (a->ignore_policies)
        json_object_set_new(r, "ignore_policies", json_true());
    if (a->name != NULL) /* the XML is only a template then */
        json_object_del(r, "uuid");
    if (put_number(r, "vcpus", "--vcpus", a->vcpus, 1, 65536, err) < 0 ||
        put_memory(r, a->memory, err) < 0 ||
        put_number(r, "count", "--count", a->count, 1, PLACE_COUNT_MAX, err) < 0 ||
        put_number(r, "n_plus", "--n-plus", a->n_plus, 0, 4, err) < 0 ||
        put_text(r, "vm", vm, err) < 0 || put_text(r, "like", a->like, err) < 0 ||
        put_text(r, "name", a->name, err) < 0 || put_text(r, "owner", owner, err) < 0 ||
        placement_add_tags_to_request(r, a->tags, err) < 0 ||
        put_list(r, "networks", a->networks, err) < 0 || put_list(r, "storage", a->pools, err) < 0)
        return -(int)err->code;
    return 0;
}

static const char *find_conflict(const struct place_args *a, const char *vm)
{
    if ((vm != NULL) + (a->like != NULL) + (a->xml != NULL) > 1)
        return "specify only one of --like, --xml and an existing VM";
    bool by_size = vm == NULL && a->like == NULL && a->xml == NULL;
    if (by_size && a->vcpus == NULL && a->memory == NULL)
        return "the VM is missing: specify --vcpus and --memory-mib, or --like, or --xml";
    if (by_size && (a->vcpus == NULL || a->memory == NULL))
        return a->vcpus == NULL ? "--vcpus is missing" : "--memory-mib is missing";
    if (a->policies[0] != NULL && a->snapshot == NULL)
        return "--policy requires --snapshot; a running cluster uses its active policies";
    if (a->at != NULL && a->snapshot == NULL)
        return "--at requires --snapshot";
    return NULL;
}

/* ---- Terraform's external data source: string values in, string values out ---- */

static void append(const char *item, const char **list)
{
    size_t n = 0;
    while (list[n] != NULL)
        n++;
    if (n < CLI_MANY_MAX)
        list[n] = item;
}

/* Splits "a, b" in place. */
static void split(char *text, const char **list)
{
    char *rest = NULL;
    for (char *item = strtok_r(text, ",", &rest); item != NULL; item = strtok_r(NULL, ",", &rest))
        append(item + strspn(item, " "), list);
}

/* The options borrow their values from `strings`. */
static int read_query(struct place_args *a, struct arena *strings, struct err *err)
{
    const struct {
        const char *key, **value, **list;
    } keys[] = {{"name", &a->name, NULL},         {"vcpus", &a->vcpus, NULL},
                {"memory_mib", &a->memory, NULL}, {"like", &a->like, NULL},
                {"xml", &a->xml, NULL},           {"count", &a->count, NULL},
                {"n_plus", &a->n_plus, NULL},     {"reserve", &a->reserve, NULL},
                {"tags", NULL, a->tags},          {"networks", NULL, a->networks},
                {"pools", NULL, a->pools},        {"owner", &a->owner, NULL}};

    _cleanup_(freep) char *input = NULL;
    if (file_read_text("-", QUERY_MAX, &input, NULL, err) < 0)
        return err_wrap(err, "--terraform");
    _cleanup_json_ json_t *query = json_loads(input, JSON_REJECT_DUPLICATES, NULL);
    if (!json_is_object(query))
        return err_set(err, ERR_INVALID, "--terraform: standard input is not a JSON object");
    JSON_EACH_MEMBER (key, value, query) {
        size_t i = FIND_INDEX_BY_TEXT(keys, ARRAY_SIZE(keys), key, key);
        if (i == ARRAY_SIZE(keys))
            return err_set(err, ERR_INVALID,
                           "the query has an unknown key \"%.64s\"; use name, vcpus, memory_mib, "
                           "like, xml, count, n_plus, reserve, owner, tags, networks or pools",
                           key);
        if (!json_is_string(value) && !json_is_null(value))
            return err_set(err, ERR_INVALID, "the query's \"%s\" must be a string", key);
        if (json_string_length(value) == 0)
            continue;
        char *text = arena_copy(strings, json_string_value(value), json_string_length(value));
        if (keys[i].list == a->tags)
            append(text, a->tags);
        else if (keys[i].list != NULL)
            split(text, keys[i].list);
        else
            *keys[i].value = text;
    }
    return 0;
}

/* ---- the response ---- */

static void print_summary(const json_t *answer, const char *name)
{
    _cleanup_json_ json_t *tidy = text_sanitize_json_copy(answer);
    _cleanup_(freep) char *hosts = json_join(json_at(tidy, "hosts"), ", ");
    size_t n = json_array_size(json_at(tidy, "hosts"));
    int64_t seconds = number_at(tidy, "reserved_seconds");
    if (strcmp(text_or(tidy, "kind", ""), "exists") == 0)
        printf("VM %s already exists on %s.\n", text_or(tidy, "vm.name", ""), hosts);
    else if (n > 1)
        printf("Hosts for the %zu VMs: %s. The ranking is for the first VM.\n", n, hosts);
    else
        printf("Best host: %s\n", hosts);
    for (size_t i = 0; name != NULL && n > 1 && i < n; i++)
        printf("  %s-%zu: %s\n", name, i + 1,
               json_string_value(json_array_get(json_at(tidy, "hosts"), i)));
    if (seconds > 0)
        printf("The capacity is reserved for %lld s. To release it: %s\n", (long long)seconds,
               SHELL("skein vm place --release %s", text_or(tidy, "reservation", "ID")));
}

static void print_for_scripts(const struct cli *cli, const struct place_args *a,
                              const json_t *answer)
{
    const json_t *hosts = json_at(answer, "hosts");
    if (a->terraform) {
        _cleanup_(freep) char *all = json_join(json_at(answer, "hosts"), ",");
        _cleanup_json_ json_t *result =
            json_pack("{s:s, s:s, s:s}", "host", text_at(answer, "host"), "uri",
                      text_at(answer, "uri"), "hosts", all);
        cli_print_json(result);
        return;
    }
    JSON_EACH (item, hosts) {
        const char *host = json_string_value(item);
        _cleanup_(freep) char *uri = libvirt_uri_format(a->uri, host);
        puts(cli->format == CLI_URI ? uri : host);
    }
}

static int show(const struct cli *cli, const struct place_args *a, json_t *answer, struct err *err)
{
    bool for_scripts = a->terraform || cli->format == CLI_NAME || cli->format == CLI_URI;
    const char *host = text_at(answer, "host");
    _cleanup_(freep) char *uri = host != NULL ? libvirt_uri_format(a->uri, host) : NULL;
    json_object_set_new(answer, "uri", uri != NULL ? json_string(uri) : json_null());
    int rc = placement_check(answer, for_scripts, err);
    if (for_scripts && rc == 0) {
        print_for_scripts(cli, a, answer);
    } else if (!for_scripts && cli->format == CLI_JSON) {
        cli_print_json(answer);
    } else if (!for_scripts) {
        if (rc == 0)
            print_summary(answer, a->name);
        placement_print_hosts(answer, cli->format == CLI_WIDE, stdout);
        fflush(stdout);
    }
    return rc;
}

static int manage_reservations(const struct cli *cli, const struct place_args *a)
{
    if (cli->n_operands + cli->n_options + (cli->format == CLI_URI) > 1)
        return cli_usage(cli, "%s cannot be combined with a VM, another option or -o uri",
                         a->list ? "--list" : "--release");
    return a->list ? reservations_command_list(cli) : reservations_command_release(cli, a->release);
}

#define WAKE_INTERVAL_MS 2000
#define WAKE_PROPOSAL_MS 75000 /* until the policy's next evaluation */
#define WAKE_REPORT_MS 30000   /* a woken host may be about to send its first report */

struct placement_wait {
    const struct cli *cli;
    const json_t *request;
    json_t **ret;
    msec until; /* since the wait began; the last answer then stands */
};

static int ask_again(struct wait_loop *loop, struct err *err)
{
    struct placement_wait *w = loop->arg;
    if (placement_ask(w->cli, w->request, w->ret, err) < 0)
        return WAIT_FAILED;
    bool wakes = json_is_true(json_at(*w->ret, "wake.automatic"));
    if (text_at(*w->ret, "host") != NULL || (loop->looks == 0 && !wakes))
        return WAIT_DONE;
    const char *state = text_at(*w->ret, "wake.plan_state");
    if (text_is(state, "ONGOING"))
        w->until = loop->elapsed + WAKE_REPORT_MS;
    else if (state != NULL || !wakes)
        w->until = MIN(w->until, loop->elapsed + WAKE_REPORT_MS);
    if (loop->elapsed >= w->until)
        return WAIT_DONE;
    _cleanup_json_ json_t *answer = TAKE_PTR(*w->ret);
    text_tidy_json(&answer);
    _cleanup_(freep) char *hosts = json_join(json_at(answer, "wake.hosts"), ", ");
    const char *why = json_path_equals(answer, "kind", "exists")
                          ? "The VM's host is off"
                          : "No awake host has enough capacity";
    if (loop->looks == 0)
        fprintf(stderr, "%s. Waiting for %s to wake from standby.\n", why, hosts);
    return WAIT_PENDING;
}

/* Repeats the placement request while a policy automatically wakes the hosts that the VMs need. */
static int ask_until_awake(const struct cli *cli, const json_t *request, json_t **ret,
                           struct err *err)
{
    struct placement_wait w = {
        .cli = cli, .request = request, .ret = ret, .until = WAKE_PROPOSAL_MS};
    return wait_run(&(struct wait_loop){.arg = &w, .interval = WAKE_INTERVAL_MS}, ask_again, err);
}

CLI_COMMAND(
    cmd_place, struct place_args, a,
    (.name = "vm place", .formats = CLI_JSON | CLI_WIDE | CLI_NAME | CLI_URI, .max = 1),
    "usage: skein vm place --vcpus N --memory-mib N [--tag KEY=VALUE]... [OPTION]...\n"
    "       skein vm place --like VM [OPTION]...\n"
    "       skein vm place --xml FILE [OPTION]...\n"
    "       skein vm place VM\n"
    "       skein vm place --list | --release ID|VM\n\n"
    "Choose the best host for a new VM, or for the existing VM that you name. The choice obeys\n"
    "compatibility, capacity, placement rules, the N+1 reserve, temperatures and the active\n"
    "policies. The command changes no VM, but reserves the capacity until the VM starts or the\n"
    "reservation expires. A running VM gets a reservation only with --reserve. The exit status is\n"
    "1 if no host can take the VM.\n\n",
    OPTION("--vcpus N", a.vcpus, "the number of vCPUs"),
    OPTION("--memory-mib N", a.memory, "the memory in MiB"),
    OPTION("--tag KEY=VALUE", a.tags,
           "a tag that rules and policies see; may be repeated, or a list\n"
           "such as role=db,env=prod"),
    OPTION("--owner NAME", a.owner, "the VM's owner, which rules and policies see"),
    OPTION("--like VM", a.like, "copy the size, priority, tags and requirements of this VM"),
    OPTION("--xml FILE", a.xml, "read the VM from libvirt domain XML (-: standard input)"),
    OPTION("--name NAME", a.name,
           "the new VM's name. If that VM exists, its host is returned. If it is\n"
           "reserved, it keeps its reservation, and its host if it still fits.\n"
           "A group is named NAME-1, NAME-2 and so on"),
    OPTION("--network NAME", a.networks, "require this network or bridge; may be repeated"),
    OPTION("--pool NAME", a.pools, "require this storage pool; may be repeated"),
    OPTION("--count N", a.count, "place N identical VMs jointly: all or none (at most 256)"),
    OPTION("--n-plus K", a.n_plus,
           "keep capacity for K host failures (default: as the cluster requires)"),
    OPTION("--reserve TIME", a.reserve,
           "how long the capacity is reserved (default: 60s, at most 30m)"),
    OPTION("--force", a.force, "continue even if protected VMs could then not be restarted"),
    OPTION("--dry-run", a.dry_run, "reserve nothing"),
    OPTION("--list", a.list, "list the current reservations"),
    OPTION("--release ID|VM", a.release,
           "end a reservation early, by its ID or by the name of its VM or group"),
    OPTION("--ignore-policies", a.ignore_policies, "do not consult the policies"),
    OPTION("--snapshot FILE", a.snapshot,
           "use this snapshot instead of the running cluster (-: standard input);\n"
           "skein status --save FILE saves one"),
    OPTION("--policy FILE", a.policies,
           "with --snapshot: also consult this policy; may be repeated"),
    OPTION("--at TIME", a.at,
           "with --snapshot: consult the policies as of TIME, such as\n"
           "2026-11-22T01:30:00Z (default: the snapshot's time)"),
    LIBVIRT_URI_OPTION(a.uri),
    OPTION("--terraform", a.terraform,
           "act as a Terraform external data source: read the options as a JSON\n"
           "object from standard input, and print {host, hosts, uri}"),
    HELP_ENTRY("-o FORMAT", "name or uri: one line for each VM; wide: list all hosts;\n"
                            "json: {host, uri, hosts, reservation, ranking, rejected, warnings}"),
    HELP_TEXT("\n"
              "In the table, CPU and MEMORY are the host's expected load with the VM.\n"),
    EXAMPLES("  skein vm place --vcpus 4 --memory-mib 8192 --tag role=db --dry-run\n"
             "  skein vm place --like web1 --count 3 -o name\n"
             "  skein vm place --xml web9.xml -o uri\n"
             "  skein vm place --release web9\n"
             "  skein vm place --snapshot now.json --like db1 --policy thermal_relief -o json\n"))
{
    _cleanup_(arena_done) struct arena strings = {0};
    _cleanup_json_ json_t *xml = NULL, *answer = NULL;
    bool has_at = false;
    msec at = 0;
    int rc = cli_time(cli, "--at", a.at, &has_at, &at);
    if (rc != 0)
        return rc;
    if (a.list || a.release != NULL)
        return manage_reservations(cli, &a);
    const char *vm = cli->n_operands > 0 ? cli->operands[0] : NULL;
    if (libvirt_uri_choose_template(&a.uri, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.terraform && read_query(&a, &strings, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (find_conflict(&a, vm) != NULL)
        return cli_usage(cli, "%s", find_conflict(&a, vm));
    if (a.xml != NULL && placement_read_xml(a.xml, &xml, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *request =
        xml != NULL ? json_incref(json_object_get(xml, "request")) : json_object();
    if (put_options(&a, vm, request, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    rc = a.snapshot != NULL ? placement_ask_offline(a.snapshot, a.policies, has_at ? &at : NULL,
                                                    request, &answer, err)
                            : ask_until_awake(cli, request, &answer, err);
    return rc < 0 || show(cli, &a, answer, err) < 0 ? cli_failed(err) : 0;
}
