/* qemu_process.h - what the kernel reports about the QEMU process of a running VM.
 *
 * The descriptors of another user's process are visible only with CAP_SYS_PTRACE. */
#ifndef SKEIN_AGENT_IO_HOST_QEMU_PROCESS_H
#define SKEIN_AGENT_IO_HOST_QEMU_PROCESS_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

#define QEMU_RUN_DIRECTORY "/run/libvirt/qemu" /* libvirt's PID and status files */
#define QEMU_DRIVER_PID_FILE QEMU_RUN_DIRECTORY "/driver.pid"

/* libvirt escapes the name as in XML (virPidFileBuildPath). The caller frees the path. */
char *qemu_process_get_pid_file(const char *name);

/* Finds the process by libvirt's PID file, and verifies that it runs the VM with this UUID. */
int qemu_process_find(const char *name, const char *uuid, pid_t *ret, struct err *err);

/* Returns the arguments, one on each line, or NULL. The caller frees them. */
char *qemu_process_read_arguments(pid_t pid);
/* Leaves the results unchanged if the process has ended. */
void qemu_process_read_account(pid_t pid, uid_t *ret_user, gid_t *ret_group);

struct file_identity {
    bool is_device;
    dev_t device; /* of the file system, or the block device itself */
    ino_t inode;  /* 0 for a block device */
};

struct open_file {
    int fd;
    struct file_identity identity;
};

struct open_files {
    struct open_file *items; /* owned */
    size_t n, cap;
};

/* Lists the regular files and block devices that the process has open. Contacts no file server. */
int qemu_process_list_files(pid_t pid, struct open_files *ret, struct err *err);
void open_files_done(struct open_files *files);

#endif
