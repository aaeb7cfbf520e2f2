/* skein host tag and skein vm tag: list, set and remove the tags of hosts and VMs. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/storage_needs.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/tag_catalog.h"
#include "agent/ctl/orders/cmd_cluster.h"
#include "agent/ctl/orders/force.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/tag_key.h"
#include "planner/core/model/tag_list.h"
#include "planner/core/model/tag_values.h"
#include "planner/core/model/way.h"
#include "proto/canon.h"

#define OPERANDS_MAX 100000

/* ---- the list ---- */

static int compare_rows(const void *a, const void *b)
{
    static const char *const keys[] = {"kind", "name", "id", "key"};
    int order = 0;
    for (size_t i = 0; order == 0 && i < ARRAY_SIZE(keys); i++)
        order = strcmp(text_or(*(json_t *const *)a, keys[i], ""),
                       text_or(*(json_t *const *)b, keys[i], ""));
    return order;
}

static bool is_of_kind(const json_t *row, const char *kind)
{
    return strncmp(text_of(row, "kind"), kind, strcspn(kind, "/")) == 0;
}

static char *source_cell(const json_t *row)
{
    if (text_at(row, "person") == NULL)
        return xstrdup(text_of(row, "source"));
    return xasprintf("signed by %s", text_at(row, "person"));
}

static const struct table_column columns[] = {
    {"KIND", .path = "kind", .absent = ""}, {"NAME", .path = "name", .absent = ""},
    {"KEY", .path = "key", .absent = ""},   {"VALUE", .path = "value", .absent = ""},
    {"SOURCE", .cell = source_cell},
};

/* Prints the tags of the subjects, or all tags. `kind` is "vm/" or "host/".
 * changed is a JSON boolean after a command that sets tags, and otherwise NULL. */
static int list_tags(const struct cli *cli, struct tag_catalog *catalog, const char *kind,
                     const json_t *subjects, json_t *changed, struct err *err)
{
    _cleanup_json_ json_t *ids = json_object(), *list = json_array();
    const json_t *rows = catalog->rows;
    if (tag_catalog_add_signed(cli, catalog, subjects, err) < 0)
        return -(int)err->code;
    JSON_EACH (subject, subjects)
        json_object_set_new(ids, text_of(subject, "id"), json_true());
    JSON_EACH_MEMBER (setting, row, rows) {
        if (is_of_kind(row, kind) &&
            (json_array_size(subjects) == 0 || json_object_get(ids, text_of(row, "id")) != NULL))
            json_array_append(list, row);
    }
    table_sort_rows(list, compare_rows);
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc = json_pack("{s:O, s:O*}", "tags", list, "changed", changed);
        cli_print_json(doc);
    } else {
        text_tidy_json(&list);
        table_print_all(stdout, columns, ARRAY_SIZE(columns), list, false);
        if (json_is_false(changed))
            puts("The tags are unchanged.");
        if (json_array_size(list) == 0)
            puts("no tags; to set one, run skein vm tag or skein host tag with NAME KEY=VALUE");
    }
    return 0;
}

/* ---- the operands ---- */

static int check_assignment(const char *key, const char *value, struct err *err)
{
    struct migration_choice way;
    if (value[0] == '\0')
        return err_set(err, ERR_INVALID, "the tag %.64s has no value; to remove it, use --remove",
                       key);
    int rc = tag_check(key, value, err);
    return rc == 0 && strcmp(key, WAY_TAG) == 0 ? way_read(value, &way, err) : rc;
}

/* changes maps each key to its value, or to null for a removal. */
static int read_changes(const struct cli *cli, const char *const *removals, json_t *changes,
                        struct err *err)
{
    for (; *removals != NULL; removals++)
        if (json_object_set_new(changes, *removals, json_null()) < 0)
            return err_set(err, ERR_INVALID, "a tag is not valid UTF-8");
    for (int i = 0; i < cli->n_operands; i++)
        if (strchr(cli->operands[i], '=') != NULL &&
            tag_list_parse_into_object(cli->operands[i], changes, err) < 0)
            return -(int)err->code;
    JSON_EACH_MEMBER (key, value, changes) {
        if (json_is_string(value) && check_assignment(key, json_string_value(value), err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* The tags of a deleted VM or a removed host can still be removed, by its UUID or name. */
static bool find_gone(const json_t *rows, const char *kind, struct subject_ref *subject)
{
    JSON_EACH_MEMBER (setting, row, rows) {
        if (is_of_kind(row, kind) && strcmp(text_or(row, "id", ""), subject->id) == 0) {
            subject->is_host = strcmp(text_or(row, "kind", ""), "host") == 0;
            return true;
        }
    }
    return false;
}

/* Resolves the operands to hosts and VMs. `kind` is "vm/" or "host/". */
static int find_subjects(const struct cli *cli, const char *kind, struct tag_catalog *catalog,
                         json_t *subjects, struct err *err)
{
    bool has_all_tags = false;
    for (int i = 0; i < cli->n_operands; i++) {
        _cleanup_(subject_ref_done) struct subject_ref subject = {0};
        if (strchr(cli->operands[i], '=') != NULL)
            continue;
        bool has_kind = strncmp(cli->operands[i], kind, strlen(kind)) == 0;
        _cleanup_(freep) char *word = xasprintf("%s%s", has_kind ? "" : kind, cli->operands[i]);
        if (json_is_object(json_object_get(catalog->subjects, word))) {
            json_array_append(subjects, json_object_get(catalog->subjects, word));
            continue;
        }
        /* The name is escaped, ambiguous, misspelt or gone. */
        if (!has_all_tags && tag_catalog_add_signed(cli, catalog, NULL, err) < 0)
            return -(int)err->code;
        has_all_tags = true;
        int rc = subject_find(cli, word, &subject, err);
        if (rc == -ERR_NOT_FOUND && !find_gone(catalog->rows, kind, &subject))
            return cli->n_operands > 1 ? err_wrap(err, "expected NAME... KEY=VALUE...") : rc;
        if (rc < 0 && rc != -ERR_NOT_FOUND)
            return rc;
        json_array_append_new(subjects, json_pack("{s:s, s:s, s:b}", "id", subject.id, "name",
                                                  subject.name, "is_host", subject.is_host));
        if (rc < 0)
            continue;
        /* A new leader's list is incomplete at first, and each missing name costs a whole list. */
        if (tag_catalog_load(cli, catalog, err) < 0)
            return -(int)err->code;
        has_all_tags = false;
    }
    return 0;
}

/* ---- changes ---- */

struct tag_args {
    struct sign_args sign;
    const char *removals[CLI_MANY_MAX + 1];
    bool prune, force;
};

static int check_removal(const json_t *row, const json_t *subject, const char *key, struct err *err)
{
    const char *name = text_or(subject, "name", "?");
    if (row == NULL)
        return err_set(err, ERR_NOT_FOUND, "%.64s has no tag \"%.64s\"; try: %s", name, key,
                       json_path_is_true(subject, "is_host") ? "skein host tag" : "skein vm tag");
    if (text_at(row, "person") != NULL)
        return 0;
    return err_set(
        err, ERR_CONFLICT, "the tag %.64s of %.64s is set in %s; remove it there", key, name,
        json_path_is_true(subject, "is_host") ? "the host's agent.conf"
                                              : "the VM's libvirt metadata (virsh metadata)");
}

/* Signs and sends the values. Returns 1 if a tag has changed. */
static int send_changes(const struct cli *cli, const struct tag_args *a, json_t *values,
                        struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *steps = json_array();
    if (sign_open(cli, &a->sign, &signer, err) < 0)
        return -(int)err->code;
    batch_add_values(steps, values);
    JSON_EACH (step, steps)
        force_prepare_step(cli, step, a->force);
    return batch_post_changes(cli, signer, steps, err);
}

static int change_tags(const struct cli *cli, const struct tag_args *a, const json_t *rows,
                       const json_t *subjects, json_t *changes, struct err *err)
{
    _cleanup_json_ json_t *values = json_object();
    storage_warn_if_copies_are_allowed(changes);
    JSON_EACH (subject, subjects) {
        enum tag_kind kind = json_is_true(json_object_get(subject, "is_host")) ? TAG_HOST : TAG_VM;
        JSON_EACH_MEMBER (key, value, changes) {
            _cleanup_(freep) char *setting = tag_setting(kind, text_or(subject, "id", ""), key);
            if (json_is_null(value) &&
                check_removal(json_object_get(rows, setting), subject, key, err) < 0)
                return -(int)err->code;
            if (json_is_string(value) &&
                tag_value_check(kind, key, json_string_value(value), err) < 0)
                return -(int)err->code;
            json_object_set(values, setting, value);
        }
    }
    return send_changes(cli, a, values, err);
}

/* Removes the signed tags of VMs that are neither in the inventory nor on a host. Returns the exit
 * status. */
static int prune_tags(const struct cli *cli, const struct tag_args *a, struct err *err)
{
    _cleanup_(tag_catalog_done) struct tag_catalog catalog = {0};
    _cleanup_json_ json_t *values = json_object(), *removed = json_array();
    if (tag_catalog_load(cli, &catalog, err) < 0 ||
        tag_catalog_add_signed(cli, &catalog, NULL, err) < 0)
        return cli_failed(err);
    /* List the VMs after the tags, so that a VM that was created meanwhile keeps its tags. */
    _cleanup_json_ json_t *rows = TAKE_PTR(catalog.rows);
    if (tag_catalog_load(cli, &catalog, err) < 0)
        return cli_failed(err);
    JSON_EACH_MEMBER (setting, row, rows) {
        if (!json_path_is_true(row, "orphaned") ||
            json_object_get(catalog.subjects, text_of(row, "id")) != NULL)
            continue;
        json_object_set_new(values, setting, json_null());
        json_array_append(removed, row);
    }
    _cleanup_json_ json_t *result =
        json_pack("{s:O, s:b}", "removed", removed, "changed", json_array_size(removed) > 0);
    if (json_array_size(removed) == 0)
        return cli_print_result(cli, result, "No deleted VM has a tag.\n");
    if (cli->format != CLI_JSON) {
        text_tidy_json(&removed);
        table_print_all(stdout, columns, ARRAY_SIZE(columns), removed, false);
    }
    int rc = sign_prompt_for_confirmation(cli, &a->sign, "Remove the tags of the deleted VMs?");
    if (rc != 0)
        return rc;
    if (send_changes(cli, a, values, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, result, "The tags are removed.\n");
}

static int run(struct cli *cli, struct tag_args *a, const char *kind, struct err *err)
{
    _cleanup_json_ json_t *changes = json_object(), *subjects = json_array();
    _cleanup_(tag_catalog_done) struct tag_catalog catalog = {0};
    if (cli->n_operands == 1 && strcmp(cli->operands[0], "list") == 0)
        cli->n_operands = 0; /* as in skein rule list; a VM of that name is vm/list */
    if (read_changes(cli, a->removals, changes, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    bool changing = json_object_size(changes) > 0;
    if (changing && sign_check(cli, &a->sign) != 0)
        return 2;
    if (changing && cli->n_operands == 0)
        return cli_usage(cli, "specify the hosts or VMs to tag");
    if (tag_catalog_load(cli, &catalog, err) < 0 ||
        find_subjects(cli, kind, &catalog, subjects, err) < 0)
        return cli_failed(err);
    if (changing && json_array_size(subjects) == 0)
        return cli_usage(cli, "specify the hosts or VMs to tag");
    bool removes = a->removals[0] != NULL;
    if (removes && tag_catalog_add_signed(cli, &catalog, subjects, err) < 0)
        return cli_failed(err);
    int rc = changing ? change_tags(cli, a, catalog.rows, subjects, changes, err) : 0;
    if (rc < 0)
        return cli_failed(err);
    /* A removal can uncover a local tag with the same key. */
    if ((removes && tag_catalog_load(cli, &catalog, err) < 0) ||
        list_tags(cli, &catalog, kind, subjects, changing ? json_boolean(rc > 0) : NULL, err) < 0)
        return cli_failed(err);
    return 0;
}

#define TAG_HELP                                                                                   \
    "Placement rules, approval rules and policies select by tags. A change takes effect at "       \
    "once.\n"                                                                                      \
    "The cluster stores the tags, so they survive migrations and restarts.\n\n"                    \
    "A change requires the operator or admin role. Only an admin may change a tag that an\n"       \
    "approval rule uses.\n\n"                                                                      \
    "The list also has the tags from agent.conf and from VM metadata. A tag that you set with\n"   \
    "this command replaces such a tag with the same key.\n\n"
#define TAG_OPTIONS(a)                                                                             \
    OPTION("--remove KEY", (a).removals, "remove this tag (repeatable)"),                          \
        OPTION("--force", (a).force,                                                               \
               "continue even if protected VMs could then not be restarted"),                      \
        SIGNING_OPTIONS((a).sign)

CLI_COMMAND(cmd_vm_tag, struct tag_args, a,
            (.name = "vm tag", .formats = CLI_JSON, .max = OPERANDS_MAX),
            "usage: skein vm tag [--remove KEY]... [VM]... [KEY=VALUE]...\n"
            "       skein vm tag --prune\n\n"
            "List, set or remove the tags of VMs.\n" TAG_HELP START_ORDER_HELP "\n",
            OPTION("--prune", a.prune, "remove all tags of deleted VMs"), TAG_OPTIONS(a),
            EXAMPLES("  skein vm tag db1 db2 role=db\n"
                     "  skein vm tag db1 --remove role\n"
                     "  skein vm tag --prune\n"))
{
    if (!a.prune)
        return run(cli, &a, "vm/", err);
    if (cli->n_operands > 0 || a.removals[0] != NULL)
        return cli_usage(cli, "--prune cannot be used with VMs, tags or --remove");
    return sign_check(cli, &a.sign) != 0 ? 2 : prune_tags(cli, &a, err);
}

CLI_COMMAND(cmd_host_tag, struct tag_args, a,
            (.name = "host tag", .formats = CLI_JSON, .max = OPERANDS_MAX),
            "usage: skein host tag [--remove KEY]... [HOST]... [KEY=VALUE]...\n\n"
            "List, set or remove the tags of hosts.\n" TAG_HELP,
            TAG_OPTIONS(a),
            EXAMPLES("  skein host tag hv3 gpu=a100 room=b\n"
                     "  skein host tag hv3 --remove room\n"))
{
    return run(cli, &a, "host/", err);
}
