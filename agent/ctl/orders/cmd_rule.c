/* skein rule: the rules that hold for every plan: which VMs go together, apart, where. */

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/consequences.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/finding.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/orders/force.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/tag_list.h"
#include "proto/base/names.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define SUSPEND_MAX_S (365 * 86400)
#define CHECK_MS 3000 /* until the leader has checked a changed rule */

/* ---- list ---- */

/* "web1, web2", "role=web", and where */
static char *about(const json_t *one)
{
    struct buf b = {0};
    const json_t *rule = json_object_get(one, "rule");
    JSON_EACH_AT (i, item, json_object_get(one, "vms")) {
        const char *name = json_string_value(item);
        const json_t *uuid = json_array_get(json_object_get(rule, "vms"), i);
        buf_addf(&b, "%s%s", i > 0 ? ", " : "", name != NULL ? name : json_string_value(uuid));
    }
    JSON_EACH_MEMBER (key, item, json_object_get(rule, "select"))
        buf_addf(&b, "%s%s=%s", b.len > 0 ? " and " : "", key, json_string_value(item));
    JSON_EACH (item, json_object_get(rule, "without_tags"))
        buf_addf(&b, "%sno tag %s", b.len > 0 ? " and " : "", json_string_value(item));
    if (json_is_string(json_object_get(rule, "each")))
        buf_addf(&b, "%sfor each %s", b.len > 0 ? ", " : "", text_or(rule, "each", ""));
    size_t start = b.len;
    JSON_EACH_MEMBER (key, item, json_object_get(rule, "apart_from"))
        buf_addf(&b, "%s%s=%s", b.len > start ? " and " : " apart from ", key,
                 json_string_value(item));
    JSON_EACH_AT (i, item, json_object_get(rule, "hosts"))
        buf_addf(&b, "%s%s", i > 0 ? ", " : " : ", json_string_value(item));
    start = b.len;
    JSON_EACH_MEMBER (key, item, json_object_get(rule, "select_hosts"))
        buf_addf(&b, "%s%s=%s", b.len > start ? " and " : " : ", key, json_string_value(item));
    JSON_EACH (item, json_object_get(rule, "hosts_without_tags"))
        buf_addf(&b, "%sno tag %s", b.len > start ? " and " : " : ", json_string_value(item));
    return b.data != NULL ? buf_take(&b) : xstrdup("-");
}

/* Formats the rule's mode for the table, such as "must" or "off until TIME". */
static char *mode_cell(const json_t *one)
{
    const char *mode = text_or(one, "mode", text_or(one, "rule.enforcement", "must"));
    if (text_at(one, "until") == NULL)
        return xstrdup(mode);
    return xasprintf("%s until %.19sZ", mode, text_at(one, "until"));
}

static const struct table_column columns[] = {
    {"NAME", .path = "name", .absent = "?"},
    {"TYPE", .path = "rule.type", .absent = "?"},
    {"ENFORCEMENT", .cell = mode_cell},
    {"VMS", .cell = about, .wrap = true},
    {"SINCE", .path = "since", .absent = "?"},
    {"BY", .path = "person", .absent = "?"},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "unknown"},
    {"DETAIL", .path = "message", .wide = true},
    {"REASON", .path = "reason", .wide = true},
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
    return listing_print_all(cli, &rule_listing);
}

static CLI_PLAIN_COMMAND(cmd_rule_show,
                         (.name = "rule show", .formats = CLI_JSON, .min = 1, .max = 1),
                         "usage: skein rule show [-o json] NAME\n\n"
                         "Show a placement rule, whether it holds, and the VMs that violate it.\n",
                         EXAMPLES("  skein rule show db-apart\n"))
{
    return listing_print_one(cli, &rule_listing, "rule");
}

static const struct wait_loop check_loop = {.limit = CHECK_MS, .interval = WAIT_SHORT_INTERVAL_MS};

static const json_t *find_rule(const json_t *doc, const char *name)
{
    return json_find_object_by_string(json_at(doc, "rules"), "name", name);
}

static bool is_rule_checked(const json_t *doc, const void *name)
{
    return !json_path_equals(find_rule(doc, name), "state", "unknown");
}

struct violation {
    const struct cli *cli;
    const char *rule;
};

/* Returns true if the user can act on the rule's next step at once. */
static bool has_repair_command(const json_t *step, const struct violation *v)
{
    if (json_path_equals(step, "code", "NO_POLICY"))
        return true;
    if (!json_path_equals(step, "code", "AWAITING_APPROVAL"))
        return false;
    /* A plan that was already waiting may be for other rules. */
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s", text_of(step, "plan"));
    _cleanup_json_ json_t *plan = fetch_optional(v->cli, path);
    const json_t *change =
        json_find_object_by_string(json_at(plan, "body.predicted.rules"), "rule", v->rule);
    return list_has_word("repairs improves", ' ', text_or(change, "effect", "none"));
}

static bool is_repair_decided(const json_t *doc, const void *violation)
{
    const struct violation *v = violation;
    const json_t *step = json_at(find_rule(doc, v->rule), "next_step");
    /* No policy can plan now, or its plan needs no user. */
    if (text_at(step, "policy") == NULL || json_path_equals(step, "code", "PLAN_APPROVED"))
        return true;
    return has_repair_command(step, v);
}

/* Returns the command that leads to the repair of a violated rule. The caller frees it. */
static char *repair_command(const struct cli *cli, const char *name)
{
    const struct violation violation = {cli, name};
    _cleanup_json_ json_t *doc = NULL;
    struct err ignored;
    wait_for_response(check_loop, cli, "/v1/rules", is_repair_decided, &violation, &doc, &ignored);
    const json_t *step = json_at(find_rule(doc, name), "next_step");
    if (has_repair_command(step, &violation))
        return xstrdup(text_of(step, "command"));
    return xstrdup(SHELL("skein why rule/%s", name));
}

/* Warns if a rule that was just changed is violated, selects nothing or blocks drains. */
static void warn_of_state(const struct cli *cli, const char *name)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err ignored;
    wait_for_response(check_loop, cli, "/v1/rules", is_rule_checked, name, &doc, &ignored);
    if (doc == NULL)
        return;
    text_tidy_json(&doc);
    const json_t *rule = find_rule(doc, name);
    if (json_path_equals(rule, "state", "violated")) {
        _cleanup_(freep) char *repair = repair_command(cli, name);
        fprintf(stderr, "warning: rule %s is violated now: %s; to repair it, try: %s\n", name,
                text_of(rule, "message"), repair);
    }
    finding_warn(cli, "SKEIN_PLACEMENT_RULE_UNMATCHED", name);
    finding_warn(cli, "SKEIN_RULE_BLOCKS_DRAINS", name);
}

/* ---- add ---- */

struct rule_args {
    struct sign_args sign;
    const char *type, *vms, *select, *hosts, *select_hosts;
    const char *without, *hosts_without, *each, *apart_from;
    const char *weight, *scope, *level, *minimum, *maximum;
    const char *time;
    bool should, must, off, on, force;
};

/* Names as the agent knows them now, into UUIDs. */
static int set_vms(const struct cli *cli, json_t *rule, const char *text, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *words = names_split(text, NAMES_COMMAS),
                          *uuids = json_array();
    const json_t *vm;
    int rc = cli_call(cli, "/v1/vms", NULL, &doc, err);
    if (rc < 0)
        return rc;
    JSON_EACH (word, words) {
        if ((rc = vm_find_in(doc, json_string_value(word), &vm, err)) < 0)
            return rc;
        if (!json_list_contains(uuids, text_of(vm, "uuid")))
            json_array_append(uuids, json_object_get(vm, "uuid"));
    }
    json_object_set(rule, "vms", uuids);
    return 0;
}

/* Parses a tag selector. Refuses "role=db,web", because a selector takes one value per key. */
static int set_tags(json_t *rule, const char *field, const char *option, const char *text,
                    struct err *err)
{
    if (text == NULL)
        return 0;
    _cleanup_json_ json_t *tags = json_object();
    if (tag_list_parse_into_object(text, tags, err) < 0)
        return err_wrap(err, "%s", option);
    JSON_EACH_MEMBER (key, value, tags) {
        const char *comma = strchr(json_string_value(value), ',');
        if (comma != NULL)
            return err_set(err, ERR_INVALID, "%s \"%.64s\" is not KEY=VALUE", option, comma + 1);
    }
    json_object_set(rule, field, tags);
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

/* Builds the rule's JSON members from the options, except for "enforcement". */
static int members_of(const struct cli *cli, const struct rule_args *a, json_t **ret,
                      struct err *err)
{
    _cleanup_json_ json_t *rule = json_pack("{s:s, s:s*, s:s*, s:s*}", "name", cli->operands[0],
                                            "type", a->type, "scope", a->scope, "each", a->each);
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
        (a->vms != NULL && (rc = set_vms(cli, rule, a->vms, err)) < 0))
        return rc;
    if (a->hosts != NULL)
        json_object_set_new(rule, "hosts", host_list_parse(a->hosts));
    *ret = TAKE_PTR(rule);
    return 0;
}

/* The agents accept these options for any type of rule, but ignore them. */
static int check_bounds(const struct rule_args *a, const char *type, struct err *err)
{
    if (a->minimum != NULL && strcmp(type, "spread") != 0)
        return err_set(err, ERR_INVALID, "--minimum applies only to a spread rule");
    if (a->maximum != NULL && strcmp(type, "at-most") != 0)
        return err_set(err, ERR_INVALID, "--maximum applies only to an at-most rule");
    return 0;
}

static void print_consequences_of_pin(const struct cli *cli, const struct rule_args *args)
{
    _cleanup_json_ json_t *hosts = host_list_parse(args->hosts);
    if (args->should)
        return;
    if (strcmp(args->type, "keep") == 0)
        consequences_print(cli, RESTRICTION_KEEP);
    else if (strcmp(args->type, "run-on") == 0 && json_array_size(hosts) == 1)
        consequences_print(cli, RESTRICTION_RUN_ON);
}

static CLI_COMMAND(
    cmd_rule_add, struct rule_args, args,
    (.name = "rule add", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein rule add --type TYPE (--vms LIST | --select TAGS) [OPTION]... NAME\n\n"
    "Add a placement rule, which applies to all later plans. Adding a rule does not migrate the\n"
    "VMs that already violate it; the policy enforce_rules proposes a plan for them, which you\n"
    "approve. skein setup activates that policy. Requires the operator or admin role.\n\n",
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
    OPTION("--force", args.force, "continue even if protected VMs could then not be restarted"),
    SIGNING_OPTIONS(args.sign),
    EXAMPLES("  skein rule add --type anti-affinity --vms db1,db2 db-apart\n"
             "  skein rule add --type keep --vms dongle dongle-stays\n"
             "  skein rule add --type spread --select role=web --minimum 2 web-spread\n"
             "  skein rule add --type at-most --select os=windows --maximum 2 licences\n"
             "  skein rule add --type anti-affinity --each tag:service replicas\n"
             "  skein rule add --type separate --select env=prod --apart-from env=test envs\n"
             "  skein rule add --type not-on --without gpu --select-hosts gpu=yes gpus\n"
             "  skein rule add --type run-on --vms lic1 --hosts hv1,hv2 licensed\n"
             "  skein rule add --type run-on --select db=ora --select-hosts ora=yes ora\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    json_t *rule = NULL;
    bool by_tags = args.select != NULL || args.without != NULL;
    if (args.type == NULL)
        return cli_usage(cli, "--type is missing");
    if (args.vms != NULL ? by_tags : !by_tags && args.each == NULL)
        return cli_usage(cli, "specify either --vms or --select");
    int rc = sign_check(cli, &args.sign);
    if (rc != 0)
        return rc;
    if (check_bounds(&args, args.type, err) < 0) /* existing scripts may pass such an option */
        fprintf(stderr, "warning: %s, and has no effect here\n", err->msg);
    if (members_of(cli, &args, &rule, err) < 0)
        return cli_failed(err);
    json_object_set_new(rule, "enforcement", json_string(args.should ? "should" : "must"));
    _cleanup_json_ json_t *command = json_pack("{s:s, s:o}", "type", "rule-add", "rule", rule);
    _cleanup_(freep) char *path = force_prepare(cli, "/v1/rules", command, args.force);
    if (sign_command(cli, &args.sign, TAKE_PTR(command), path, &answer, err) < 0)
        return cli_failed(err);
    cli_print_result(cli, answer, "Added rule %s.\n", cli->operands[0]);
    print_consequences_of_pin(cli, &args);
    fflush(stdout);
    warn_of_state(cli, cli->operands[0]);
    return 0;
}

/* ---- set ---- */

/* Applies the changes to the rule. A new selection by name replaces one by tag, and vice versa. */
static void replace_members(json_t *rule, json_t *changes)
{
    static const char *const excludes[][2] = {{"vms", "select"},
                                              {"vms", "without_tags"},
                                              {"select", "vms"},
                                              {"hosts", "select_hosts"},
                                              {"select_hosts", "hosts"}};
    for (size_t i = 0; i < ARRAY_SIZE(excludes); i++)
        if (json_object_get(changes, excludes[i][0]) != NULL)
            json_object_del(rule, excludes[i][1]);
    json_object_update(rule, changes);
}

/* Builds the "rule-set" command. A suspended rule stays suspended unless an option changes that. */
static json_t *set_command(const struct rule_args *a, const json_t *current, json_t *changes,
                           int64_t seconds)
{
    json_t *rule = json_deep_copy(json_at(current, "rule"));
    const char *suspend = NULL, *mode = text_of(current, "mode");
    replace_members(rule, changes);
    if (a->off || seconds > 0) {
        suspend = a->off ? "off" : "should";
    } else if (a->must || a->should) {
        json_object_set_new(rule, "enforcement", json_string(a->must ? "must" : "should"));
    } else if (!a->on && strcmp(mode, text_or(rule, "enforcement", "must")) != 0) {
        suspend = mode;
        if (text_at(current, "until") != NULL)
            seconds = MAX((time_at(current, "until") - args_now()) / 1000, (msec)1);
    }
    json_t *command =
        json_pack("{s:s, s:o, s:s*}", "type", "rule-set", "rule", rule, "suspend", suspend);
    if (seconds > 0)
        json_object_set_new(command, "seconds", json_integer(seconds));
    return command;
}

/* Returns 1 if the rule has changed. */
static int set_rule(const struct cli *cli, const struct rule_args *a, json_t *changes,
                    int64_t seconds, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *answer = NULL;
    _cleanup_(sign_closep) struct signer *signer = NULL;
    const char *name = cli->operands[0];
    if (cli_call(cli, "/v1/rules", NULL, &doc, err) < 0)
        return -(int)err->code;
    const json_t *current = json_find_object_by_string(json_at(doc, "rules"), "name", name);
    if (current == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no rule \"%.64s\"; try: skein rule list",
                       name);
    if (check_bounds(a, text_of(current, "rule.type"), err) < 0 ||
        sign_open(cli, &a->sign, &signer, err) < 0)
        return -(int)err->code;
    _cleanup_json_ json_t *command = set_command(a, current, changes, seconds);
    _cleanup_(freep) char *path = force_prepare(cli, "/v1/rules", command, a->force);
    if (command_post_if_changed(cli, signer, TAKE_PTR(command), path, &answer, err) < 0 ||
        cli_get(cli, "/v1/rules", ret, err) < 0)
        return -(int)err->code;
    return json_path_is_true(answer, "changed");
}

static CLI_COMMAND(
    cmd_rule_set, struct rule_args, args,
    (.name = "rule set", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein rule set [--must | --should | --off | --on] [--for TIME] [OPTION]... NAME\n\n"
    "Change or suspend a placement rule. Everything that you do not name stays as it is. Requires\n"
    "the operator or admin role.\n\n",
    OPTION("--must", args.must, "make the rule mandatory"),
    OPTION("--should", args.should, "make the rule a preference that plans may violate"),
    OPTION("--off", args.off, "suspend the rule, so that plans ignore it"),
    OPTION("--on", args.on, "end a suspension"),
    OPTION("--for TIME", args.time,
           "with --off or --should: restore the rule after TIME, such as 2h"),
    OPTION("--vms LIST", args.vms, "replace the rule's VMs with these names or UUIDs"),
    OPTION("--select TAGS", args.select,
           "replace the rule's VMs with all VMs that have these tags"),
    OPTION("--apart-from TAGS", args.apart_from, "for separate: the tags of the second group"),
    OPTION("--hosts LIST", args.hosts, "replace the rule's hosts with these hosts"),
    OPTION("--select-hosts TAGS", args.select_hosts,
           "replace the rule's hosts with all hosts that have these tags"),
    OPTION("--weight N", args.weight, "the weight of a preference"),
    OPTION("--scope SCOPE", args.scope, "apply the rule per host or per failure_domain"),
    OPTION("--minimum N", args.minimum, "for spread: use at least N failure domains or hosts"),
    OPTION("--maximum N", args.maximum, "for at-most: use at most N hosts or failure domains"),
    OPTION("--force", args.force, "continue even if protected VMs could then not be restarted"),
    SIGNING_OPTIONS(args.sign),
    EXAMPLES("  skein rule set db-apart --off --for 2h\n"
             "  skein rule set db-apart --should\n"
             "  skein rule set db-apart --vms db1,db2,db3\n"))
{
    _cleanup_json_ json_t *changes = NULL, *doc = NULL;
    int modes = args.must + args.should + args.off + args.on;
    int64_t seconds = 0;
    if (modes > 1)
        return cli_usage(cli, "specify only one of --must, --should, --off and --on");
    if (args.time != NULL && !args.off && !args.should)
        return cli_usage(cli, "--for needs --off or --should");
    if (args.vms != NULL && args.select != NULL)
        return cli_usage(cli, "specify either --vms or --select");
    if (args.time != NULL && duration_parse("--for", args.time, SUSPEND_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (args.time != NULL && consists_of(args.time, DIGITS, 2))
        fprintf(stderr, "note: --for %s means seconds; for hours, write %sh\n", args.time,
                args.time);
    if (members_of(cli, &args, &changes, err) < 0)
        return cli_failed(err);
    if (modes == 0 && json_object_size(changes) == 1)
        return cli_usage(cli, "specify a change, such as --should or --off");
    if (sign_check(cli, &args.sign) != 0)
        return 2;
    int changed = set_rule(cli, &args, changes, seconds, &doc, err);
    if (changed < 0)
        return cli_failed(err);
    json_t *now = json_find_object_by_string(json_at(doc, "rules"), "name", cli->operands[0]);
    _cleanup_(freep) char *mode = mode_cell(now);
    json_object_set_new(now, "changed", json_boolean(changed));
    if (changed)
        cli_print_result(cli, now, "Changed rule %s, which is now %s.\n", cli->operands[0], mode);
    else
        cli_print_result(cli, now, "Rule %s is unchanged.\n", cli->operands[0]);
    fflush(stdout);
    warn_of_state(cli, cli->operands[0]);
    return 0;
}

/* ---- remove ---- */

static CLI_COMMAND(cmd_rule_remove, struct sign_args, sign,
                   (.name = "rule remove", .formats = CLI_JSON, .min = 1, .max = 1),
                   "usage: skein rule remove [--key FILE] [--cert FILE] [--reason TEXT] NAME\n\n"
                   "Remove a placement rule. Requires the operator or admin role.\n\n",
                   SIGNED_BY(sign),
                   EXAMPLES("  skein rule remove --reason \"one database now\" db-apart\n"))
{
    return sign_by_name(cli, &sign, "/v1/rules", "rule-remove", "rule", "Removed");
}

int cmd_rule(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", "List the placement rules, and whether they hold", cmd_rule_list},
        {"show", "Show a rule, and the VMs that violate it", cmd_rule_show},
        {"add", "Add a placement rule", cmd_rule_add},
        {"set", "Change or suspend a rule", cmd_rule_set},
        {"remove", "Remove a placement rule", cmd_rule_remove},
        {"why", UNLISTED, cmd_why},
    };
    return commands_run("skein rule", commands, ARRAY_SIZE(commands), "See also: skein why RULE\n",
                        argc, argv);
}
