#include "agent/io/host/other_guests.h"

#include <stdio.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/qemu_process.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"

#define LXC_MONITOR "[lxc monitor] " /* the title of the process is "[lxc monitor] PATH NAME" */
#define NAME_SHOWN_MAX 60

/* Each of these programs runs one guest. Application containers are services, and do not count. */
static const struct monitor {
    const char *prefix;      /* of the program's name */
    const char *name_option; /* which names the guest, or NULL */
} monitors[] = {
    {"qemu-system-", "-name"},     {"qemu-kvm", "-name"},         {"cloud-hypervisor", NULL},
    {"firecracker", "--id"},       {"crosvm", "--name"},          {"lkvm", "--name"},
    {"VBoxHeadless", "--comment"}, {"VirtualBoxVM", "--comment"}, {"vmware-vmx", NULL},
    {"libvirt_lxc", "--name"},     {"lxc-start", "-n"},           {"systemd-nspawn", "--machine"},
};

struct arguments {
    char **items;
    size_t n;
};

static void arguments_done(struct arguments *arguments)
{
    texts_free(arguments->items, arguments->n);
}

/* A kernel thread, and a process that has ended, have none. */
static struct arguments read_arguments(const char *root, const char *pid)
{
    struct arguments arguments = {0};
    _cleanup_(freep) char *path = xasprintf("%s/proc/%s/cmdline", root, pid), *item = NULL;
    _cleanup_(fclosep) FILE *file = fopen(path, "re");
    size_t size = 0;
    while (file != NULL && getdelim(&item, &size, '\0', file) > 0)
        ARRAY_PUSH(arguments.items, arguments.n, xstrdup(item));
    return arguments;
}

/* Returns the value of "OPTION VALUE" or "OPTION=VALUE", or "". option may be NULL. */
static const char *get_option(const struct arguments *arguments, const char *option)
{
    for (size_t i = 1; option != NULL && i < arguments->n; i++) {
        if (!starts_with(arguments->items[i], option))
            continue;
        const char *rest = arguments->items[i] + strlen(option);
        if (rest[0] == '=')
            return rest + 1;
        if (rest[0] == '\0' && i + 1 < arguments->n)
            return arguments->items[i + 1];
    }
    return "";
}

static const struct monitor *find_monitor(const char *program)
{
    if (strcmp(program, "kvm") == 0) /* Debian's and Proxmox's name for QEMU */
        return &monitors[0];
    for (size_t i = 0; i < ARRAY_SIZE(monitors); i++)
        if (starts_with(program, monitors[i].prefix))
            return &monitors[i];
    return NULL;
}

/* Returns "NAME (PROGRAM, process PID)" for a process that runs a guest, or NULL. To be freed. */
static char *describe_guest(const char *root, const char *pid)
{
    _cleanup_(arguments_done) struct arguments arguments = read_arguments(root, pid);
    if (arguments.n == 0)
        return NULL;
    const char *command = arguments.items[0], *slash = strrchr(command, '/');
    if (starts_with(command, LXC_MONITOR))
        return xasprintf("%.*s (LXC, process %s)", NAME_SHOWN_MAX, strrchr(command, ' ') + 1, pid);
    const char *program = slash != NULL ? slash + 1 : command;
    const struct monitor *monitor = find_monitor(program);
    if (monitor == NULL)
        return NULL;
    /* libvirt starts QEMU without a machine to read its capabilities. */
    if (starts_with(get_option(&arguments, "-machine"), "none"))
        return NULL;
    const char *name = get_option(&arguments, monitor->name_option);
    if (starts_with(name, "guest="))
        name += strlen("guest=");
    if (name[0] == '\0')
        name = "unnamed";
    return xasprintf("%.*s (%.*s, process %s)",
                     (int)MIN(strcspn(name, ","), (size_t)NAME_SHOWN_MAX), name, NAME_SHOWN_MAX,
                     program, pid);
}

static void add_libvirt_pids(const char *root, json_t *pids)
{
    _cleanup_(freep) char *directory = xasprintf("%s" QEMU_RUN_DIRECTORY, root);
    FOR_EACH_DIR_ENTRY (entry, dir, directory) {
        if (!ends_with(entry->d_name, ".pid"))
            continue;
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, entry->d_name);
        _cleanup_(freep) char *text = probe_read_text(path);
        if (text != NULL)
            json_object_set_new(pids, text_trim(text), json_true());
    }
}

int other_guests_check(const char *root, struct err *err)
{
    _cleanup_(freep) char *processes = xasprintf("%s/proc", root);
    _cleanup_json_ json_t *known = json_object();
    add_libvirt_pids(root, known);
    FOR_EACH_DIR_ENTRY (entry, dir, processes) {
        const char *pid = entry->d_name;
        if (!consists_of(pid, DIGITS, SIZE_MAX) || json_object_get(known, pid) != NULL)
            continue;
        _cleanup_(freep) char *guest = describe_guest(root, pid);
        if (guest == NULL)
            continue;
        add_libvirt_pids(root, known); /* libvirt may have just started it */
        if (json_object_get(known, pid) != NULL)
            continue;
        _cleanup_(freep) char *text = text_label(guest, ERR_MSG_MAX);
        return err_set(err, ERR_CONFLICT,
                       "it runs a guest outside libvirt's system daemon: %s; stop that guest",
                       text);
    }
    return 0;
}
