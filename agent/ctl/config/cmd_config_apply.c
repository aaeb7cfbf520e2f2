/* skein config diff and apply: compare the cluster with a file, and make the cluster match it. */
#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/storage_needs.h"
#include "agent/ctl/config/bmcs.h"
#include "agent/ctl/config/cmd_config_file.h"
#include "agent/ctl/config/difference.h"
#include "agent/ctl/orders/force.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/json_write.h"

#define RULES_MAX 500 /* the limits of the voters, which a check of one command cannot see */
#define POLICIES_MAX 64
#define PREVIEW_BYTES (160u << 10) /* the leader judges a larger change only once it is signed */

/* As for diff(1) and kubectl diff. */
enum { DIFF_SAME = 0, DIFF_DRIFT = 1, DIFF_ERROR = 2 };

struct apply_args {
    struct sign_args sign;
    const char *file;
    bool prune, force;
};

struct comparison {
    char *path;
    struct live_cluster live;
    struct configuration wanted;
    struct difference difference;
    struct bmc_session bmcs; /* open only if the file has that section */
    json_t *steps;
};

static void comparison_done(struct comparison *c)
{
    json_decref(c->steps);
    bmc_session_close(&c->bmcs);
    difference_done(&c->difference);
    configuration_done(&c->wanted);
    live_cluster_done(&c->live);
    free(c->path);
}

static int check_count(const json_t *stored, const json_t *wanted, size_t max, const char *noun,
                       struct err *err)
{
    size_t n = json_object_size(stored);
    JSON_EACH_MEMBER (name, item, wanted)
        n += json_object_get(stored, name) == NULL;
    if (n > max)
        return err_set(err, ERR_LIMIT,
                       "the cluster and the file have %zu %s together, but the limit is %zu", n,
                       noun, max);
    return 0;
}

static int compare_bmcs(const struct cli *cli, struct comparison *c, struct err *err)
{
    if (!json_list_contains(c->wanted.sections, "bmcs"))
        return 0;
    int rc = config_bmcs_fetch(cli, &c->bmcs, &c->live.config, err);
    if (rc == 0)
        return config_bmcs_compare(&c->bmcs, &c->live.config, &c->wanted, err);
    if (rc != -ERR_UNAVAILABLE || c->difference.secrets != SECRETS_SKIP)
        return err_wrap(err, "%s: bmcs", c->wanted.path);
    /* A viewer can still compare everything else. */
    fputs("warning: the BMCs were not compared, because SSH reaches no host\n", stderr);
    json_object_clear(c->wanted.items[CONFIG_BMC]);
    return 0;
}

static int compare(const struct cli *cli, const struct apply_args *a, enum secret_handling secrets,
                   struct comparison *c, struct err *err)
{
    c->path = configuration_find_file(a->file != NULL ? a->file : cli->operands[0]);
    c->difference = (struct difference){
        .live = &c->live, .wanted = &c->wanted, .prunes = a->prune, .secrets = secrets};
    if (live_cluster_fetch(cli, &c->live, err) < 0 ||
        configuration_read(c->path, &c->live, a->prune, &c->wanted, err) < 0 ||
        check_count(c->live.config.items[CONFIG_RULE], c->wanted.items[CONFIG_RULE], RULES_MAX,
                    "rules", err) < 0 ||
        check_count(c->live.policies, c->wanted.items[CONFIG_POLICY], POLICIES_MAX, "policies",
                    err) < 0 ||
        compare_bmcs(cli, c, err) < 0 || difference_compute(cli, &c->difference, err) < 0)
        return -(int)err->code;
    c->steps = difference_list_steps(&c->difference);
    return 0;
}

static int locate_step_error(const struct comparison *c, const json_t *step, struct err *err)
{
    return configuration_locate_error(&c->wanted,
                                      (enum config_kind)json_integer_at_path(step, "kind"),
                                      text_of(step, "item"), err);
}

static int check_order_removal(const struct comparison *c, const json_t *command, struct err *err)
{
    if (!json_path_equals(command, "type", "order-remove"))
        return 0;
    const json_t *order =
        json_find_object_by_string(c->live.orders, "digest", text_of(command, "order"));
    if (order_check_removal(order, err) == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "without automatic drains, a host's shutdown stops its VMs; add \"%s: auto\" to "
                   "the policies, or first run: %s",
                   text_of(order, "policy"),
                   SHELL("skein policy manual --force %s", text_of(order, "policy")));
}

/* The leader judges the rules together with the tags, by which they may select VMs and hosts. With
 * `force`, marks these steps so that it accepts them. */
static int check_restarts(const struct cli *cli, const json_t *steps, bool force, struct err *err)
{
    _cleanup_json_ json_t *batch = json_array(), *first = NULL, *preview = NULL;
    JSON_EACH (step, steps) {
        json_t *command = json_at(step, "command");
        bool is_tag = json_integer_at_path(step, "kind") == CONFIG_TAG;
        if (json_at(command, "rule") != NULL || is_tag)
            json_array_append(batch, command);
        if (!json_is_object(json_at(command, "rule")) && !is_tag)
            continue;
        if (first == NULL)
            first = json_copy(command);
        force_prepare_step(cli, step, force);
    }
    if (first == NULL || json_dumpb(batch, NULL, 0, JSON_COMPACT) > PREVIEW_BYTES)
        return 0;
    if (force)
        json_put_flag(first, "force", true);
    if (command_check(cli, NULL, first, batch, &preview, err) < 0 && !force)
        return -(int)err->code;
    JSON_EACH (warning, json_at(preview, "warnings"))
        if (json_path_equals(warning, "code", "no-restart"))
            text_print_line(stderr, "warning: %s", text_of(warning, "message"));
    return 0;
}

/* Has the leader check every command, and makes each item's first command expect the state that
 * the leader has seen. Without a signer, the roles are not checked. */
static int check_steps(const struct cli *cli, const struct comparison *c,
                       const struct signer *signer, struct err *err)
{
    _cleanup_json_ json_t *user = NULL, *no_batch = json_array();
    if (signer != NULL && command_check_find_user(cli, signer, &user, err) < 0)
        return -(int)err->code;
    JSON_EACH_AT (i, step, c->steps) {
        _cleanup_json_ json_t *result = NULL;
        const json_t *previous = i > 0 ? json_array_get(c->steps, i - 1) : NULL;
        if (check_order_removal(c, json_at(step, "command"), err) < 0 ||
            command_check(cli, user, json_at(step, "command"), no_batch, &result, err) < 0)
            return locate_step_error(c, step, err);
        json_object_set(step, "preview", result);
        if (!json_equal(json_at(step, "kind"), json_at(previous, "kind")) ||
            !json_equal(json_at(step, "item"), json_at(previous, "item")))
            json_put_text(json_at(step, "command"), "expected", text_at(result, "expected"));
    }
    return 0;
}

/* The other warnings take no account of the earlier commands, and this user's own settings look
 * like another's without a signer. */
static void warn_of_steps(const json_t *steps, bool has_signer)
{
    const char *codes = has_signer ? "host-lost abandons-vms replaces" : "host-lost abandons-vms";
    _cleanup_json_ json_t *warnings = json_array();
    JSON_EACH (step, steps) {
        storage_warn_if_copies_are_allowed(json_at(step, "command.values"));
        JSON_EACH (warning, json_at(step, "preview.warnings"))
            if (list_has_word(codes, ' ', text_of(warning, "code")))
                json_array_append(warnings, warning);
    }
    command_print_warnings(warnings);
}

/* Prints the difference unless `to` is NULL, and returns it as JSON. */
static json_t *show(const struct comparison *c, bool has_signer, FILE *to)
{
    const struct difference *d = &c->difference;
    json_t *result = difference_to_json(d);
    if (to != NULL) {
        fputs(text_of(result, "diff"), to);
        fflush(to);
    }
    warn_of_steps(c->steps, has_signer);
    JSON_EACH_MEMBER (key, why, d->uncompared)
        fprintf(stderr, "warning: the secret %s was not compared: %s\n", key,
                json_string_value(why));
    if (d->n_kept > 0)
        fprintf(stderr,
                "note: the file omits %zu of the cluster's items; to include their removal, use "
                "--prune\n",
                d->n_kept);
    return result;
}

static bool names_one_file(const struct cli *cli, const struct apply_args *a)
{
    return (a->file != NULL) + cli->n_operands == 1;
}

#define FILE_OPTION(a)                                                                             \
    OPTION("-f, --file FILE", (a).file, "another way to give FILE; - is standard input")

CLI_COMMAND(
    cmd_config_diff, struct apply_args, a, (.name = "config diff", .formats = CLI_JSON, .max = 1),
    "usage: skein config diff [--prune] [-o json] FILE\n\n"
    "Validate a configuration file, and show what skein config apply would change. Any role can\n"
    "run this command. The exit status is 0 without a difference, 1 with a difference, and 2 "
    "after\n"
    "an error.\n\n",
    FILE_OPTION(a),
    OPTION("--prune", a.prune, "also show what the cluster has and the file's sections omit"),
    EXAMPLES("  skein config diff skein.yaml\n"
             "  skein config diff --prune -o json skein.yaml\n"))
{
    _cleanup_(comparison_done) struct comparison c = {0};
    if (!names_one_file(cli, &a))
        return cli_usage(cli, "specify one configuration file");
    if (compare(cli, &a, SECRETS_SKIP, &c, err) < 0 || check_steps(cli, &c, NULL, err) < 0) {
        cli_failed(err);
        return DIFF_ERROR;
    }
    _cleanup_json_ json_t *result = show(&c, false, cli->format == CLI_JSON ? NULL : stdout);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    return c.difference.n_changes > 0 ? DIFF_DRIFT : DIFF_SAME;
}

CLI_COMMAND(
    cmd_config_apply, struct apply_args, a, (.name = "config apply", .formats = CLI_JSON, .max = 1),
    "usage: skein config apply [--prune] [--dry-run] [OPTION]... FILE\n\n"
    "Make the cluster match a file like that of skein config export. The command validates the\n"
    "whole file, shows the difference and asks once. One signature covers all that differs, and\n"
    "the cluster applies all of it or nothing. Each change requires the role of its own "
    "command.\n\n",
    FILE_OPTION(a), OPTION("--prune", a.prune, "also remove what the file's sections omit"),
    OPTION("--force", a.force, "continue even if protected VMs could then not be restarted"),
    OPTION("--dry-run", a.sign.dry_run, "only validate the file and show the difference"),
    KEY_OPTIONS(a.sign),
    EXAMPLES("  skein config apply skein.yaml\n"
             "  skein config apply --prune --yes --reason CHG-4711 skein.yaml\n"))
{
    _cleanup_(comparison_done) struct comparison c = {0};
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (!names_one_file(cli, &a))
        return cli_usage(cli, "specify one configuration file");
    int rc = a.sign.dry_run ? sign_check_values(cli, &a.sign) : sign_check(cli, &a.sign);
    if (rc != 0)
        return rc;
    if (compare(cli, &a, SECRETS_REPLACE, &c, err) < 0)
        return cli_failed(err);
    size_t n = c.difference.n_changes;
    bool signs = n > 0 && !a.sign.dry_run;
    if ((n > 0 && a.sign.key != NULL && sign_open(cli, &a.sign, &signer, err) < 0) ||
        check_steps(cli, &c, signer, err) < 0 || check_restarts(cli, c.steps, a.force, err) < 0 ||
        config_bmcs_check(&c.bmcs, &c.difference, err) < 0)
        return cli_failed(err);

    FILE *to = stdout;
    if (cli->format == CLI_JSON)
        to = signs && !a.sign.yes ? stderr : NULL;
    _cleanup_json_ json_t *result = show(&c, signer != NULL, to);
    if (n == 0)
        return cli_print_result(cli, result, "The configuration is unchanged.\n");
    if (a.sign.dry_run) {
        JSON_EACH (step, c.steps)
            json_array_append(json_put_array(result, "previews"), json_at(step, "preview"));
        return cli_print_result(cli, result, "Nothing was applied.\n");
    }
    _cleanup_(freep) char *question =
        xasprintf("Apply these changes to cluster %s?", sign_cluster(signer));
    if ((rc = sign_prompt_for_confirmation(cli, &a.sign, question)) != 0)
        return rc;
    if (config_bmcs_apply(&c.bmcs, &c.difference, err) < 0 ||
        batch_post(cli, signer, c.steps, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, result, "Applied %zu change%s.\n", n, n == 1 ? "" : "s");
}
