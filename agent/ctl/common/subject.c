#include "agent/ctl/common/subject.h"

#include <stdio.h>

#include "agent/ctl/common/vm_find.h"
#include "proto/base/suggest.h"
#include "proto/canon.h"

void subject_ref_done(struct subject_ref *s)
{
    json_decref(TAKE_PTR(s->doc));
}

static int not_found(const json_t *hosts, const json_t *vms, const char *word, struct err *err)
{
    size_t n_hosts = json_array_size(hosts), n = n_hosts + json_array_size(vms);
    _cleanup_(freep) const char **names = xcalloc(n + 1, sizeof *names);
    for (size_t i = 0; i < n; i++)
        names[i] = text_or(
            i < n_hosts ? json_array_get(hosts, i) : json_array_get(vms, i - n_hosts), "name", "");
    return err_set(err, ERR_NOT_FOUND, "there is no host or VM \"%.64s\"%s", word,
                   SUGGEST(word, names, "; try: skein host list, or skein vm list"));
}

int subject_find(const struct cli *cli, const char *word, struct subject_ref *ret, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL, *vms = NULL;
    const json_t *vm = NULL;
    bool only_host = strncmp(word, "host/", 5) == 0, only_vm = strncmp(word, "vm/", 3) == 0;
    if (only_host || only_vm)
        word = strchr(word, '/') + 1;
    *ret = (struct subject_ref){.is_host = only_host, .name = word, .id = word};
    if ((!only_vm && cli_call(cli, "/v1/hosts?fields=name,tags", NULL, &hosts, err) < 0) ||
        (!only_host && cli_call(cli, "/v1/vms?fields=name,uuid,tags", NULL, &vms, err) < 0))
        return -(int)err->code;
    const json_t *host = json_find_object_by_string(json_object_get(hosts, "hosts"), "name", word);
    int rc = vm_find_in(vms, word, &vm, err);
    if (host != NULL && (rc == 0 || rc == -ERR_CONFLICT))
        return err_set(err, ERR_CONFLICT,
                       "both a host and a VM are named %.64s; specify host/%.64s or vm/%.64s", word,
                       word, word);
    if (host == NULL && rc == -ERR_NOT_FOUND)
        return not_found(json_object_get(hosts, "hosts"), json_object_get(vms, "vms"), word, err);
    if (host == NULL && rc < 0)
        return rc;
    ret->is_host = host != NULL;
    ret->doc = json_deep_copy(host != NULL ? host : vm);
    ret->name = text_or(ret->doc, "name", word);
    ret->id = host != NULL ? ret->name : text_or(ret->doc, "uuid", word);
    return 0;
}

int subject_check_host_exists(const struct cli *cli, const char *name, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_get(cli, "/v1/hosts", &doc, err) < 0)
        return -(int)err->code;
    if (json_find_object_by_string(json_at(doc, "hosts"), "name", name) == NULL)
        return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein host list",
                       name);
    return 0;
}
