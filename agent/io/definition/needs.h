/* needs.h - what a VM's definition asks of the hosts that it leaves and arrives at: pure. The VM's
 * size, disks and devices are domain_xml's (definition/xml.h). What the other host must have
 * becomes lines that the planner's judge understands (planner/core/constraints/needs.h). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_NEEDS_H
#define SKEIN_AGENT_IO_LIBVIRT_NEEDS_H

#include "agent/core/base/hv.h"
#include "agent/io/definition/xml.h"

#define NEEDS_MTU_ANY 65535u /* of a bridge that takes that of its guests */
/* The ports that hosts tell of: below are their own services, above what the kernel gives away. */
#define NEEDS_PORT_FIRST 1024
#define NEEDS_PORT_LAST 32767

/* A network or a bridge. */
struct host_net {
    char *name;
    uint32_t mtu;      /* 0: not said */
    char *virtualport; /* "openvswitch", "802.1Qbh", ...; "" */
    char **portgroups;
    size_t n_portgroups;
};

/* <network>. *ret is one that is to be freed. */
int net_xml_parse(const char *text, struct host_net *ret, struct err *err);
void net_xml_done(struct host_net *net);

struct need_disk {
    char *target, *path; /* path: of files and block devices; or NULL */
    char *cache;         /* "none", "writeback", ...; "" */
    bool block, readonly;
};

struct need_nic {
    char *source; /* network or bridge */
    uint32_t mtu; /* 0: not said */
};

#define NEED_PLACE "present" /* a kind of need_file: whatever is at that path will do */

struct need_file {
    char *kind, *of, *path; /* "file/cd", "hdc"; a path, or "POOL/VOLUME" */
    char *below;            /* the disk whose lower layer it is; or NULL */
};

struct vm_needs {
    struct need_disk *disks;
    size_t n_disks;
    struct need_nic *nics;
    size_t n_nics;
    struct need_file *files; /* that this host must know, to tell them from others */
    size_t n_files;
    char **lines; /* all that can be said without looking at a host */
    size_t n_lines;
    bool active; /* of a VM that runs: its host has all that it needs */
};

int needs_xml_parse(const char *text, struct vm_needs *ret, struct err *err);
void needs_done(struct vm_needs *n);
void needs_drop_files_of(struct vm_needs *n, const char *target);

/* Forgets the addresses, ports and devices that are not in `travels` too, the definition as another
 * host would get it: libvirt has chosen those at this host, and will choose anew. */
bool needs_may_be_chosen(const struct vm_needs *n);
void needs_drop_chosen(struct vm_needs *n, const struct vm_needs *travels);

/* Returns false for a name that libvirt generates again on each host, such as vnet0. */
bool needs_is_fixed_tap_name(const char *name);

/* Cuts name to how hosts list their own: "HV1.example.org" is "hv1". */
char *needs_host_name(char *name);

/* Says a file's name and size as hosts list them. In place of the size stands "-" for what is no
 * plain file or was removed, and "?" for what this agent does not see. False: it is not a need
 * (there is none, or it is on storage that is one by itself). */
typedef bool (*needs_file)(const void *arg, const char *path, char *ret, size_t size);

/* Adds to vm what it needs, as home, where it runs, has it: what home itself does not list is no
 * need by that name. */
void needs_tell(const struct vm_needs *n, const Skein__HostCapability *home, needs_file file,
                const void *arg, Skein__VmDetail *vm);

/* Of a VM that runs: what its definition leaves open is as home has it. */
void needs_as_at_home(const Skein__HostCapability *home, struct domain_xml *d);

/* In the way at its own host: how its disks are cached. qemu: the version, as libvirt counts; 0:
 * not known. */
void needs_check_cache(const struct vm_needs *n, uint64_t qemu, Skein__VmDetail *vm);
/* Advice: disks whose names a kernel gives. */
void needs_check_names(const struct vm_needs *n, struct hv_findings *f);

/* Advice: the other host's libvirt is older, or confines no VM. */
void needs_advise(const Skein__HostCapability *here, const char *to,
                  const Skein__HostCapability *there, struct hv_findings *f);

/* "0-3,8" -> the highest number; false: no such list. */
bool needs_highest(const char *text, int *ret);

#endif
