#include "agent/ctl/common/hosts_file.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/ctl/common/run.h"
#include "proto/base/util.h"
#include "proto/canon.h"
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

/* Only Ansible can read a directory or run a program. Files from other systems are often marked as
 * executable, but are not programs. */
static bool needs_ansible(const char *path, const struct stat *st)
{
    char start[4] = "";
    FILE *file = S_ISREG(st->st_mode) && (st->st_mode & S_IXUSR) != 0 ? fopen(path, "re") : NULL;
    if (file == NULL)
        return S_ISDIR(st->st_mode);
    bool is_program = fread(start, sizeof start, 1, file) == 1 &&
                      (memcmp(start, "#!", 2) == 0 || memcmp(start, "\177ELF", 4) == 0);
    fclose(file);
    return is_program;
}

/* Ansible has no limits of its own, and can take minutes and gigabytes for an oversized file.
 * Other errors are left to Ansible, which reads more formats than Skein does. */
static int check_limits(const char *path, const char *limit, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(inventory_done) struct inventory hosts = {0};
    _cleanup_json_ json_t *groups = NULL;
    struct err why = {0};
    int rc = file_read_text(path, LIST_MAX, &text, NULL, &why);
    if (rc == -ERR_INVALID)
        return err_set(err, ERR_INVALID, "%s", why.msg);
    if (rc == 0)
        inventory_read(text, path, limit, &hosts, &why);
    if (text != NULL && why.code != ERR_LIMIT)
        inventory_read_yaml(text, path, &groups, &why); /* Ansible tries any file as YAML */
    return why.code == ERR_LIMIT ? err_set(err, ERR_LIMIT, "%s", why.msg) : 0;
}

/* Ansible is the reference for its own formats. *ret stays NULL if Skein must read the file. */
static int ask_ansible(const char *path, const char *limit, char **ret, struct err *err)
{
    struct stat st;
    struct err why = {0};
    const char *const ansible[] = {"ansible-inventory", "-i", path, "--list", NULL};
    if (stat(path, &st) < 0 || (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
        return 0;
    bool only_ansible = needs_ansible(path, &st);
    if (!only_ansible && check_limits(path, limit, err) < 0)
        return -(int)err->code;
    if (run_program(ansible, NULL, ret, &why) == 0) {
        if (strstr(*ret, "\"hosts\"") == NULL && !S_ISDIR(st.st_mode)) /* it only warns of errors */
            free(TAKE_PTR(*ret));
        return 0;
    }
    if (only_ansible)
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
    if (inventory != NULL && ask_ansible(path, limit, &text, err) < 0)
        return -(int)err->code;
    if (text == NULL && file_read_text(path, LIST_MAX, &text, NULL, err) < 0)
        return -(int)err->code;
    return inventory_read(text, path, limit, ret, err);
}
