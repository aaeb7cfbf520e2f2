/* skein rule: the rules that hold for every plan: which VMs go together, apart, where. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/finding.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/orders/host_order.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/tag_list.h"
#include "proto/base/names.h"
#include "proto/canon.h"

/* ---- list ---- */

/* "web1, web2", "role=web", and where */
static char *about(const json_t *one)
{
    struct buf b = {0};
    size_t i;
    const json_t *item, *rule = json_object_get(one, "rule");
    const char *key;
    json_array_foreach(json_object_get(one, "vms"), i, item)
    {
        const char *name = json_string_value(item);
        const json_t *uuid = json_array_get(json_object_get(rule, "vms"), i);
        buf_addf(&b, "%s%s", i > 0 ? ", " : "", name != NULL ? name : json_string_value(uuid));
    }
    json_object_foreach(json_object_get(rule, "select"), key, item)
        buf_addf(&b, "%s%s=%s", b.len > 0 ? " and " : "", key, json_string_value(item));
    json_array_foreach(json_object_get(rule, "without_tags"), i, item)
        buf_addf(&b, "%sno tag %s", b.len > 0 ? " and " : "", json_string_value(item));
    if (json_is_string(json_object_get(rule, "each")))
        buf_addf(&b, "%sfor each %s", b.len > 0 ? ", " : "", text_or(rule, "each", ""));
    const char *joint = " apart from ";
    json_object_foreach(json_object_get(rule, "apart_from"), key, item)
    {
        buf_addf(&b, "%s%s=%s", joint, key, json_string_value(item));
        joint = " and ";
    }
    json_array_foreach(json_object_get(rule, "hosts"), i, item)
        buf_addf(&b, "%s%s", i > 0 ? ", " : " : ", json_string_value(item));
    const char *between = " : ";
    json_object_foreach(json_object_get(rule, "select_hosts"), key, item)
    {
        buf_addf(&b, "%s%s=%s", between, key, json_string_value(item));
        between = " and ";
    }
    json_array_foreach(json_object_get(rule, "hosts_without_tags"), i, item)
    {
        buf_addf(&b, "%sno tag %s", between, json_string_value(item));
        between = " and ";
    }
    return b.data != NULL ? buf_take(&b) : xstrdup("-");
}

static const struct table_column columns[] = {
    {"NAME", .path = "name", .absent = "?"},
    {"TYPE", .path = "rule.type", .absent = "?"},
    {"ENFORCEMENT", .path = "rule.enforcement", .absent = "must"},
    {"VMS", .cell = about, .wrap = true},
    {"SINCE", .path = "since", .absent = "?"},
    {"BY", .path = "person", .absent = "?"},
};

static const struct listing rule_listing = {"/v1/rules", "rules", columns, ARRAY_SIZE(columns),
                                            NULL};

static CLI_PLAIN_COMMAND(
    cmd_rule_list, (.name = "rule list", .formats = CLI_JSON),
    "usage: skein rule list [-o table|json] [--socket PATH]\n\n"
    "List the placement rules and the users who added them. Placement rules keep VMs together,\n"
    "apart, or on certain hosts.\n",
    EXAMPLES("  skein rule list\n"
             "  skein rule list -o json | jq '.rules[].rule'\n"))
{
    return listing_show(cli, &rule_listing);
}

/* ---- add ---- */

struct rule_args {
    struct sign_args sign;
    const char *type, *vms, *select, *hosts, *select_hosts;
    const char *without, *hosts_without, *each, *apart_from;
    const char *weight, *scope, *level, *minimum, *maximum;
    bool should, dry_run;
};

/* Names as the agent knows them now, into UUIDs. */
static int vms_of(const struct cli *cli, const char *text, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *words = names_split(text, NAMES_COMMAS),
                          *uuids = json_array();
    const json_t *word, *vm;
    size_t i;
    int rc = cli_call(cli, "/v1/vms", NULL, &doc, err);
    if (rc < 0)
        return rc;
    json_array_foreach(words, i, word)
    {
        if ((rc = vm_find_in(doc, json_string_value(word), &vm, err)) < 0)
            return rc;
        json_array_append(uuids, json_object_get(vm, "uuid"));
    }
    *ret = json_incref(uuids);
    return 0;
}

/* A selector has no alternatives, so "role=db,web" would select nothing. */
static int tags_of(const char *option, const char *text, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *tags = json_object();
    const char *key;
    json_t *value;
    if (tag_list_read_values(text, tags, err) < 0)
        return err_wrap(err, "%s", option);
    json_object_foreach(tags, key, value)
    {
        const char *comma = strchr(json_string_value(value), ',');
        if (comma != NULL)
            return err_set(err, ERR_INVALID, "%s \"%.64s\" is not KEY=VALUE", option, comma + 1);
    }
    *ret = TAKE_PTR(tags);
    return 0;
}

static int set_number(json_t *rule, const char *option, const char *text, struct err *err)
{
    int n;
    int rc = text != NULL ? args_number(option, text, 1000, &n, err) : 0;
    if (text != NULL && rc == 0)
        json_object_set_new(rule, option + 2, json_integer(n));
    return rc;
}

static int set_keys(json_t *rule, const char *field, const char *option, const char *text,
                    struct err *err)
{
    if (text == NULL)
        return 0;
    json_object_set_new(rule, field, names_split(text, NAMES_COMMAS));
    if (json_array_size(json_object_get(rule, field)) == 0 || strchr(text, '=') != NULL)
        return err_set(err, ERR_INVALID,
                       "%s needs tag keys without values, such as \"gpu,licence\"", option);
    return 0;
}

static int set_tags(json_t *rule, const char *field, const char *option, const char *text,
                    struct err *err)
{
    json_t *tags = NULL;
    int rc = text != NULL ? tags_of(option, text, &tags, err) : 0;
    if (tags != NULL)
        json_object_set_new(rule, field, tags);
    return rc;
}

static int rule_of(const struct cli *cli, const struct rule_args *a, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *rule =
        json_pack("{s:s, s:s, s:s, s:s*, s:s*}", "name", cli->operands[0], "type", a->type,
                  "enforcement", a->should ? "should" : "must", "scope", a->scope, "each", a->each);
    json_t *which = NULL;
    int rc;
    if (rule == NULL)
        return err_set(err, ERR_INVALID, "the rule's name or type is not UTF-8");
    if ((rc = set_number(rule, "--weight", a->weight, err)) < 0 ||
        (rc = set_number(rule, "--level", a->level, err)) < 0 ||
        (rc = set_number(rule, "--minimum", a->minimum, err)) < 0 ||
        (rc = set_number(rule, "--maximum", a->maximum, err)) < 0 ||
        (rc = set_tags(rule, "select", "--select", a->select, err)) < 0 ||
        (rc = set_tags(rule, "select_hosts", "--select-hosts", a->select_hosts, err)) < 0 ||
        (rc = set_tags(rule, "apart_from", "--apart-from", a->apart_from, err)) < 0 ||
        (rc = set_keys(rule, "without_tags", "--without", a->without, err)) < 0 ||
        (rc = set_keys(rule, "hosts_without_tags", "--hosts-without", a->hosts_without, err)) < 0 ||
        (a->vms != NULL && (rc = vms_of(cli, a->vms, &which, err)) < 0))
        return rc;
    if (which != NULL)
        json_object_set_new(rule, "vms", which);
    if (a->hosts != NULL)
        json_object_set_new(rule, "hosts", host_list_read(a->hosts));
    *ret = json_pack("{s:s, s:O}", "type", "rule-add", "rule", rule);
    return 0;
}

static int check_args(const struct cli *cli, const struct rule_args *a)
{
    if (a->type == NULL)
        return cli_usage(cli, "--type is missing");
    bool by_tags = a->select != NULL || a->without != NULL;
    if (a->vms != NULL ? by_tags : !by_tags && a->each == NULL)
        return cli_usage(cli, "specify either --vms or --select");
    return 0;
}

static CLI_COMMAND(
    cmd_rule_add, struct rule_args, args,
    (.name = "rule add", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein rule add --type TYPE (--vms LIST | --select TAGS) [OPTION]... NAME\n\n"
    "Add a placement rule, which applies to all later plans. Adding a rule does not migrate the\n"
    "VMs that already violate it; the policy enforce_rules proposes plans for them. Requires the\n"
    "operator or admin role.\n\n",
    OPTION("--type TYPE", args.type,
           "anti-affinity, affinity, run-on, not-on, spread, at-most,\n"
           "exclusive, keep, separate (two groups share no host), or\n"
           "depends-on (the first VM shares a host with one of the others)"),
    OPTION("--vms LIST", args.vms, "comma-separated VM names or UUIDs; the rule stores the UUIDs"),
    OPTION("--select TAGS", args.select,
           "all VMs with these tags, such as \"role=web,tier=front\""),
    OPTION("--without KEYS", args.without,
           "only VMs that have none of these tags; --select is optional"),
    OPTION("--each owner|tag:KEY", args.each,
           "apply the rule separately to the VMs of each owner, or of each\n"
           "value of the tag; --select is optional"),
    OPTION("--apart-from TAGS", args.apart_from,
           "for separate: the second group, all VMs with these tags"),
    OPTION("--hosts LIST", args.hosts, "for run-on and not-on: the hosts"),
    OPTION("--select-hosts TAGS", args.select_hosts,
           "for run-on and not-on: all current and future hosts with these\n"
           "tags"),
    OPTION("--hosts-without KEYS", args.hosts_without,
           "for run-on and not-on: only hosts that have none of these tags"),
    OPTION("--should", args.should,
           "make the rule a preference that plans may violate (default: the\n"
           "rule is mandatory)"),
    OPTION("--weight N", args.weight, "the weight of a preference (default: 1)"),
    OPTION("--scope SCOPE", args.scope, "apply the rule per host or per failure_domain"),
    OPTION("--level N", args.level,
           "compare only the first N parts of failure domains (default: all)"),
    OPTION("--minimum N", args.minimum, "for spread: use at least N failure domains or hosts"),
    OPTION("--maximum N", args.maximum,
           "for at-most: use at most N hosts or failure domains, for example\n"
           "because of licences"),
    SIGNING_OPTIONS(args.sign),
    OPTION("--dry-run", args.dry_run, "show the command without signing or sending it"),
    EXAMPLES(
        "  skein rule add --type anti-affinity --vms db1,db2 --key olga.key db-apart\n"
        "  skein rule add --type spread --select role=web --minimum 2 --key olga.key web-spread\n"
        "  skein rule add --type at-most --select os=windows --maximum 2 --key olga.key licences\n"
        "  skein rule add --type anti-affinity --each tag:service --key olga.key replicas\n"
        "  skein rule add --type separate --select env=prod --apart-from env=test --key olga.key "
        "envs\n"
        "  skein rule add --type not-on --without gpu --select-hosts gpu=yes --key olga.key gpus\n"
        "  skein rule add --type run-on --vms lic1 --hosts hv1,hv2 --key olga.key licensed\n"
        "  skein rule add --type run-on --select db=ora --select-hosts ora=yes --key olga.key "
        "ora\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *command = NULL;
    int rc;
    if ((rc = check_args(cli, &args)) != 0 ||
        (rc = args.dry_run ? sign_check_values(cli, &args.sign) : sign_check(cli, &args.sign)) != 0)
        return rc;
    if (rule_of(cli, &args, &command, err) < 0)
        return cli_failed(err);
    if (args.dry_run) {
        rc = subject_check_hosts(cli, json_at(command, "rule.hosts"), err);
        if (rc == 0)
            host_order_dry_run(command);
        json_decref(command);
        return rc < 0 ? cli_failed(err) : 0;
    }
    if (sign_command(cli, &args.sign, command, "/v1/rules", &answer, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    else
        printf("Added rule %s.\n", cli->operands[0]);
    finding_warn(cli, "SKEIN_PLACEMENT_RULE_UNMATCHED", cli->operands[0]);
    return 0;
}

/* ---- remove ---- */

static CLI_COMMAND(
    cmd_rule_remove, struct sign_args, sign,
    (.name = "rule remove", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein rule remove [--key FILE] [--cert FILE] [--reason TEXT] NAME\n\n"
    "Remove a placement rule. Requires the operator or admin role.\n\n",
    SIGNED_BY(sign),
    EXAMPLES("  skein rule remove --key olga.key --reason \"one database now\" db-apart\n"))
{
    return sign_by_name(cli, &sign, "/v1/rules", "rule-remove", "rule", "Removed");
}

int cmd_rule(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", "List the placement rules", cmd_rule_list},
        {"add", "Add a placement rule", cmd_rule_add},
        {"remove", "Remove a placement rule", cmd_rule_remove},
    };
    return commands_run("skein rule", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
