#include "agent/ctl/common/hosts_file.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/ctl/common/run.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

#define LIST_MAX (16u << 20)

static void warn_of_variables(const char *path)
{
    static const char *const folders[] = {"group_vars", "host_vars"};
    const char *slash = strrchr(path, '/');
    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        _cleanup_(freep) char *folder =
            xasprintf("%.*s%s", slash != NULL ? (int)(slash + 1 - path) : 0, path, folders[i]);
        if (file_exists(folder))
            fprintf(stderr, "warning: ignoring %s: reading it requires ansible-inventory\n",
                    folder);
    }
}

/* Ansible itself knows its inventories best; folders and programs among them it knows alone.
 * *ret stays NULL where the file has to be read without it. */
static int ask_ansible(const char *path, char **ret, struct err *err)
{
    struct stat st;
    struct err why = {0};
    _cleanup_(freep) char *text = NULL;
    const char *const ansible[] = {"ansible-inventory", "-i", path, "--list", NULL};
    if (stat(path, &st) < 0 || S_ISFIFO(st.st_mode))
        return 0;
    if (run_program(ansible, NULL, ret, &why) == 0) {
        if (strstr(*ret, "\"hosts\"") == NULL && !S_ISDIR(st.st_mode)) /* it only warns of errors */
            free(TAKE_PTR(*ret));
        return 0;
    }
    /* Files from other systems are often marked as programs, and are none. */
    if (S_ISDIR(st.st_mode) || (file_read(path, LIST_MAX, &text, NULL, &(struct err){0}) == 0 &&
                                (st.st_mode & S_IXUSR) != 0 && strncmp(text, "#!", 2) == 0))
        return err_set(err, ERR_UNSUPPORTED,
                       "%s: this kind of inventory requires ansible-inventory on this machine: %s",
                       path, why.msg);
    warn_of_variables(path);
    return 0;
}

int hosts_file_read(const char *list, const char *inventory, const char *limit,
                    struct inventory *ret, struct err *err)
{
    const char *path = inventory != NULL ? inventory : list;
    _cleanup_(freep) char *text = NULL;
    if (inventory != NULL && ask_ansible(path, &text, err) < 0)
        return -(int)err->code;
    if (text == NULL && file_read_text(strcmp(path, "-") == 0 ? "/dev/stdin" : path, LIST_MAX,
                                       &text, NULL, err) < 0)
        return -(int)err->code;
    return inventory_read(text, path, limit, ret, err);
}
