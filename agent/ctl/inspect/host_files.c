#include "agent/ctl/inspect/host_files.h"

#include "agent/ctl/show/text.h"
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

void host_files_delete(const struct cli *cli, const struct signer *signer, json_t *file,
                       int64_t since_ms, const char *runs_on, FILE *to)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(freep) char *route =
        xasprintf("/v1/leftovers/release?host=%s", text_at(file, "host"));
    struct err err;
    json_t *command =
        json_pack("{s:s, s:s, s:s, s:s, s:I, s:s}", "type", "leftover-release", "host",
                  text_at(file, "host"), "path", text_or(file, "path", ""), "uuid",
                  text_or(file, "uuid", ""), "since_ms", (json_int_t)since_ms, "runs_on", runs_on);
    bool deleted = sign_post(cli, signer, command, route, &answer, &err) == 0;
    json_object_set_new(file, "deleted", json_boolean(deleted));
    if (!deleted)
        json_object_set_new(file, "error", json_string(err.msg));
    /* The host continues after a timeout, and may still delete the file. */
    bool is_unknown = !deleted && (err.code == ERR_TIMEOUT || err.code == ERR_UNKNOWN);
    const char *failure =
        is_unknown ? "outcome unknown (see skein leftovers) for" : "cannot release";
    text_print_line(to, "%s: %s %s%s%s", text_at(file, "host"), deleted ? "deleted" : failure,
                    text_or(file, "path", "?"), deleted ? "" : ": ", deleted ? "" : err.msg);
}
