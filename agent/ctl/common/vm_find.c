#include "agent/ctl/common/vm_find.h"

#include "agent/ctl/show/text.h"
#include "proto/base/suggest.h"
#include "proto/canon.h"

static int not_found(const json_t *list, const char *word, struct err *err)
{
    size_t n = 0;
    _cleanup_(freep) const char **names = xcalloc(json_array_size(list) + 1, sizeof *names);
    JSON_EACH (vm, list)
        if (text_at(vm, "name") != NULL)
            names[n++] = text_at(vm, "name");
    return err_set(err, ERR_NOT_FOUND, "there is no VM \"%.64s\"%s; try: skein vm list", word,
                   SUGGEST(word, names, ""));
}

int vm_find(const json_t *list, const char *word, const json_t **ret, struct err *err)
{
    size_t n = 0;
    _cleanup_(freep) char *wanted = text_escape(word); /* typed as it is, or as it is shown */
    _cleanup_(buf_done) struct buf uuids = {0};
    JSON_EACH (vm, list) {
        const char *uuid = text_or(vm, "uuid", "");
        _cleanup_(freep) char *name = text_escape(text_or(vm, "name", ""));
        if (strcmp(uuid, word) != 0 && strcmp(name, wanted) != 0)
            continue;
        *ret = vm;
        n++;
        buf_addf(&uuids, " %s (%s on %s)", uuid, text_or(vm, "state", "defined"),
                 text_or(vm, "host", "no host"));
    }
    if (n == 0)
        return not_found(list, word, err);
    if (n > 1)
        return err_set(err, ERR_CONFLICT, "%zu VMs are named %.64s; specify one by its UUID:%s", n,
                       word, uuids.data);
    return 0;
}

int vm_find_in(const json_t *response, const char *word, const json_t **ret, struct err *err)
{
    int rc = vm_find(json_object_get(response, "vms"), word, ret, err);
    if (rc == -ERR_NOT_FOUND && json_is_true(json_object_get(response, "partial")))
        return err_set(err, ERR_UNAVAILABLE,
                       "cannot look up VM \"%.64s\", because no leader is available and this agent "
                       "knows only its own VMs; try again, or see: skein status",
                       word);
    return rc;
}
