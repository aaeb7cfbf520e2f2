/* skein config export: writes the cluster's configuration as YAML, with Lua files beside it. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/common/shipped.h"
#include "agent/ctl/config/bmcs.h"
#include "agent/ctl/config/cmd_config_file.h"
#include "agent/ctl/config/configuration.h"
#include "agent/setup/yaml_write.h"
#include "proto/json_write.h"
#include "tls/pki/file.h"

/* A bundle is compared with the Lua file and its modules, so that the user's own files stay. */
static bool is_up_to_date(const char *path, const char *text)
{
    _cleanup_(freep) char *stored = NULL, *bundled = NULL;
    struct err err;
    size_t len;
    if (file_read(path, strlen(text), &stored, &len, &err) == 0 && strcmp(stored, text) == 0)
        return true;
    return ends_with(path, ".lua") && policy_source_read(path, &bundled, &len, &err) == 0 &&
           strcmp(bundled, text) == 0;
}

/* files maps names to contents. Appends the paths that were written to the list `written`. */
static int write_files(const char *directory, const json_t *files, bool force, json_t *written,
                       struct err *err)
{
    _cleanup_json_ json_t *outdated = json_object();
    JSON_EACH_MEMBER (name, text, files) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, name);
        if (is_up_to_date(path, json_string_value(text)))
            continue;
        if (!force && file_exists(path))
            return err_set(err, ERR_EXISTS, "%s exists and differs; to replace it, use --force",
                           path);
        json_object_set_nocheck(outdated, path, text);
    }
    JSON_EACH_MEMBER (path, text, outdated) {
        _cleanup_(freep) char *parent = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
        if (file_make_directory(parent, 0755, err) < 0 ||
            output_write(path, json_string_value(text), json_string_length(text), err) < 0)
            return -(int)err->code;
        json_array_append_new(written, json_string(path));
    }
    return 0;
}

struct export_args {
    bool force, bmcs;
};

CLI_COMMAND(
    cmd_config_export, struct export_args, a,
    (.name = "config export", .formats = CLI_JSON, .max = 1),
    "usage: skein config export [--force] [--bmcs] [FILE]\n\n"
    "Write the cluster's settings, sites, tags, rules, policies and high availability options as\n"
    "YAML, for skein config apply. Policies other than the shipped ones become Lua files beside\n"
    "FILE. Without FILE, everything goes to standard output. Each secret becomes a reference to "
    "an\n"
    "environment variable. Any role can export.\n\n",
    OPTION("--force", a.force, "replace existing files"),
    OPTION("--bmcs", a.bmcs, "also export the BMCs, which requires SSH access to the hosts"),
    EXAMPLES("  skein config export\n"
             "  skein config export cluster/skein.yaml\n"))
{
    _cleanup_(live_cluster_done) struct live_cluster live = {0};
    _cleanup_(bmc_session_close) struct bmc_session bmcs = {0};
    _cleanup_(freep) char *path =
        configuration_find_file(cli->n_operands > 0 ? cli->operands[0] : "-");
    if (live_cluster_fetch(cli, &live, err) < 0 ||
        (a.bmcs && config_bmcs_fetch(cli, &bmcs, &live.config, err) < 0))
        return cli_failed(err);
    _cleanup_json_ json_t *files = strcmp(path, "-") != 0 ? json_object() : NULL;
    _cleanup_json_ json_t *document = configuration_export(&live, files), *written = json_array();
    _cleanup_(freep) char *text = yaml_write(document);
    if (files == NULL)
        return cli_print_result(cli, document, "%s", text);

    const char *slash = strrchr(path, '/');
    _cleanup_(freep) char *directory =
        slash != NULL ? xasprintf("%.*s", (int)(slash - path), path) : xstrdup(".");
    json_object_set_new_nocheck(files, slash != NULL ? slash + 1 : path, json_string(text));
    if (write_files(directory, files, a.force, written, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *result =
        json_pack("{s:b, s:O}", "changed", json_array_size(written) > 0, "files", written);
    if (json_array_size(written) == 0)
        return cli_print_result(cli, result, "%s is unchanged.\n", path);
    _cleanup_(freep) char *names = json_join(written, ", ");
    return cli_print_result(cli, result, "Wrote %s\n", names);
}
