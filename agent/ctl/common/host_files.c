#include "agent/ctl/common/host_files.h"

#include "agent/ctl/common/batch.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/show/text.h"
#include "proto/batch_limits.h"
#include "proto/canon.h"

static bool has_value(const json_t *file, const char *key, const char *wanted)
{
    return wanted == NULL || strcmp(text_or(file, key, ""), wanted) == 0;
}

static json_t *select_files(const json_t *all, const struct file_selection *s)
{
    json_t *list = json_array();
    JSON_EACH (file, all)
        if (has_value(file, "site", s->site) && has_value(file, "host", s->host) &&
            (has_value(file, "vm", s->vm) || has_value(file, "uuid", s->vm)))
            json_array_append(list, file);
    return list;
}

/* Fails unless the route's list has an item with this name or UUID. */
static int check_name(const struct cli *cli, const char *route, const char *list, const char *noun,
                      const char *command, const char *name, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (name == NULL)
        return 0;
    if (cli_call(cli, route, NULL, &doc, err) < 0)
        return -(int)err->code;
    const json_t *items = json_object_get(doc, list);
    if (name[0] != '\0' && (json_find_object_by_string(items, "name", name) != NULL ||
                            json_find_object_by_string(items, "uuid", name) != NULL))
        return 0;
    return err_set(err, ERR_NOT_FOUND, "there is no %s \"%.64s\"; skein %s lists the %ss", noun,
                   name, command, noun);
}

int host_files_check_selection(const struct cli *cli, const struct file_selection *s,
                               struct err *err)
{
    if (check_name(cli, "/v1/status", "sites", "site", "status", s->site, err) < 0 ||
        check_name(cli, "/v1/hosts", "hosts", "host", "host list", s->host, err) < 0)
        return -(int)err->code;
    return check_name(cli, "/v1/vms", "vms", "VM", "vm list", s->vm, err);
}

int host_files_fetch(const struct cli *cli, const char *list, const struct file_selection *s,
                     json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_call(cli, "/v1/leftovers", NULL, &doc, err) < 0)
        return -(int)err->code;
    json_t *selected = json_pack("{s:o, s:b}", list, select_files(json_object_get(doc, list), s),
                                 "partial", json_is_true(json_object_get(doc, "partial")));
    *ret = selected;
    return json_array_size(json_object_get(selected, list)) == 0
               ? host_files_check_selection(cli, s, err)
               : 0;
}

/* A source disk names the host with its copy. A kept copy needs none. */
static json_t *make_release(const json_t *file)
{
    const json_t *release = json_at(file, "release") != NULL ? json_at(file, "release") : file;
    const char *host = text_of(file, "host");
    return json_pack("{s:s, s:s, s:s, s:s, s:I, s:s}", "type", "leftover-release", "host", host,
                     "path", text_of(file, "path"), "uuid", text_of(file, "uuid"), "since_ms",
                     (json_int_t)number_at(release, "since_ms"), "runs_on",
                     text_or(release, "runs_on", host));
}

static void post_release(const struct cli *cli, json_t *file, const json_t *envelope)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(freep) char *route =
        xasprintf("/v1/leftovers/release?host=%s", text_at(file, "host"));
    _cleanup_(freep) char *body = json_dumps(envelope, JSON_COMPACT);
    struct err err;
    bool deleted = sign_post_signed_command(cli, route, body, &answer, &err) == 0;
    json_object_set_new(file, "deleted", json_boolean(deleted));
    if (!deleted)
        json_object_set_new(file, "error", json_string(err.msg));
    /* The host continues after a timeout, and may still delete the file. */
    bool is_unknown = !deleted && (err.code == ERR_TIMEOUT || err.code == ERR_UNKNOWN);
    const char *failure =
        is_unknown ? "outcome unknown (see skein leftovers) for" : "cannot release";
    text_print_line(cli_text_stream(cli), "%s: %s %s%s%s", text_at(file, "host"),
                    deleted ? "deleted" : failure, text_or(file, "path", "?"), deleted ? "" : ": ",
                    deleted ? "" : err.msg);
}

/* Returns an envelope for each command. Up to `max` of them share a signature. */
static int seal_releases(const struct signer *signer, const json_t *commands, size_t max,
                         json_t *envelopes, struct err *err)
{
    _cleanup_json_ json_t *steps = json_array();
    JSON_EACH_AT (i, command, commands) {
        _cleanup_(freep) char *text = NULL;
        batch_add(steps, "", json_incref(command));
        if (json_array_size(steps) < max && i + 1 < json_array_size(commands))
            continue;
        bool is_alone = json_array_size(steps) == 1;
        if ((is_alone ? sign_seal(signer, json_incref(command), &text, err)
                      : sign_seal_batch(signer, steps, &text, err)) < 0)
            return -(int)err->code;
        _cleanup_json_ json_t *sealed = json_loads(text, 0, NULL);
        if (is_alone)
            json_array_append(envelopes, sealed);
        else
            json_array_extend(envelopes, sealed);
        json_array_clear(steps);
    }
    return 0;
}

int host_files_delete(const struct cli *cli, const struct sign_args *sign, json_t *files,
                      json_t *doc, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *commands = json_array(), *envelopes = json_array(), *previews = NULL;
    size_t n = json_array_size(files);
    JSON_EACH (file, files)
        json_array_append_new(commands, make_release(file));
    if (sign->dry_run)
        return dry_run_report(cli, sign, TAKE_PTR(commands), doc, err);
    if (n == 0)
        return 0;
    bool is_upgrading = cluster_is_upgrading(cli);
    if (sign_open(cli, sign, &signer, err) < 0)
        return -(int)err->code;
    int rc = is_upgrading ? 0 : command_list_previews(cli, signer, commands, NULL, &previews, err);
    /* Each host checks its own files, and needs no leader to delete them. */
    if (rc < 0 && rc != -ERR_NOT_LEADER)
        return err_wrap(err, "nothing was deleted");
    if (!sign->yes && !confirm("Delete %zu file%s with %s permanently?", n, n == 1 ? "" : "s",
                               MIB_TEXT(sum_at(files, "size_mib"))))
        return err_set(err, ERR_CANCELLED, "nothing was deleted");
    if (seal_releases(signer, commands, is_upgrading ? 1 : BATCH_COMMANDS_MAX, envelopes, err) < 0)
        return -(int)err->code;
    JSON_EACH_AT (i, file, files)
        post_release(cli, file, json_array_get(envelopes, i));
    return 0;
}
