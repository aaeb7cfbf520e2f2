/* xml.h - what libvirt's XML says, without libvirt: pure and bounded.
 * The texts are outside input: at most LIBVIRT_XML_MAX bytes, no entities, no network; strings that
 * may not stand in a message are dropped or, where they identify, refused. Messages that are filled
 * here are freed with their free_unpacked(m, NULL). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_XML_H
#define SKEIN_AGENT_IO_LIBVIRT_XML_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/base/baseline.h"
#include "agent/io/host/storage/device.h"
#include "proto/base/err.h"
#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define LIBVIRT_XML_MAX (4u << 20)

/* The namespace of what Skein keeps in a domain's <metadata>:
 *   <skein:vm xmlns:skein="https://skein.dev/domain/1">
 *     <skein:owner>shop</skein:owner> <skein:priority>50</skein:priority>
 *     <skein:tag name="tier" value="gold"/>
 *     <skein:hold_until>2026-12-01T00:00:00Z</skein:hold_until>
 *     <skein:max_downtime_ms>500</skein:max_downtime_ms>
 *     <skein:postcopy_allowed>no</skein:postcopy_allowed>
 *     <skein:answers>192.0.2.7:22</skein:answers>
 *   </skein:vm> */
#define LIBVIRT_METADATA_URI "https://skein.dev/domain/1"

enum disk_kind { DISK_FILE, DISK_BLOCK, DISK_VOLUME, DISK_NETWORK, DISK_OTHER };

struct domain_disk {
    enum disk_kind kind;
    char *target; /* "vda" */
    char *path;   /* FILE, BLOCK; or NULL */
    char *pool;   /* VOLUME: the pool's name */
    char *volume; /* VOLUME: its name in the pool. NETWORK: the rest of the name, or NULL */
    char *source; /* NETWORK: protocol and the name's first part: "rbd:vms", "nbd:disk1" */
    bool readonly, shareable, transient, cdrom;
    bool medium; /* in a drive, or a file that is only read: it is never copied */
    char *real;  /* FILE: where its path leads on this host (libvirt_describe); or NULL */
    /* Of a block device, by host_find_devices(): */
    struct device *device; /* owned; NULL: it is none */
    uint64_t bytes;        /* as libvirt says, of another host's (host_size_disks); 0: not asked */
    bool device_locked;    /* libvirt's lock manager keeps other hosts from it */
};

struct domain_xml {
    Skein__VmDetail *vm; /* what does not change while it runs; storage and local disks excepted */
    struct domain_disk *disks;
    size_t n_disks;
    char **answers; /* addresses at which its guest accepts connections; of our metadata */
    size_t n_answers;
    char **later; /* what would be in its way once it runs, as vm->blockers */
    size_t n_later;
    char **doubted; /* of vm->blockers, those that hold unless its QEMU says that it moves */
    size_t n_doubted;
    char **folders; /* of its host's, that libvirt shares with it by virtiofs */
    size_t n_folders;
    char *tpm;            /* where the state of its emulated TPM is kept; NULL: it has none */
    bool active;          /* of a VM that runs, not of a definition alone */
    bool ask_qemu;        /* of some part only QEMU knows whether it moves */
    char *cpu;            /* its <cpu>, where that names a model; NULL */
    char *type;           /* "kvm", "qemu"; or NULL */
    char *emulator;       /* likewise */
    bool locked_by_lease; /* a <lease>: a lock manager guards it */
    bool has_cpu_option;  /* "-cpu" goes to QEMU past libvirt */
    bool of_cloudstack;   /* CloudStack has made it, and may still run it */
    char warning[256];    /* the problems with Skein's metadata, or "" */
};

/* Adds to ret what a live definition says, in lines (agent/core/base/baseline.h). */
int baseline_xml_read(const char *text, struct baseline *ret, struct err *err);

int domain_xml_parse(const char *text, struct domain_xml *ret, struct err *err);
void domain_xml_drop_disk(struct domain_xml *d, const char *target);
void domain_xml_done(struct domain_xml *d);

/* One disk, as a definition has it. */
struct disk_xml {
    char *path;   /* a file's or a device's; NULL: it is neither, or cannot be named */
    char *format; /* "raw" where none is said */
    char *mirror; /* where a copy of it is being made; NULL: none is */
    bool mirror_ready;
};

/* ERR_NOT_FOUND: there is no such disk. */
int disk_xml_parse(const char *text, const char *target, struct disk_xml *ret, struct err *err);
void disk_xml_done(struct disk_xml *d);

/* ---- the host ---- */

/* Adds to cap: arch, cpu_model, machines, huge pages (total) and NUMA nodes (cores, memory). The
 * guest that is read is that of the host's own architecture. */
struct caps_xml {
    char *arch;
    char *emulator; /* or NULL */
    char *cpu;      /* the host's own <cpu>, or NULL */
    bool kvm;       /* hardware virtualization is there for that guest */
};

int caps_xml_parse(const char *text, uint32_t page_kib, Skein__HostCapability *cap,
                   struct caps_xml *ret, struct err *err);
void caps_xml_done(struct caps_xml *c);

/* Do hosts of that architecture run such VMs? Either may be NULL: not known, and then they do not.
 */
bool caps_run(const char *host_arch, const char *vm_arch);

/* Adds usable_models to cap. *ret_host_cpu: the <cpu> that host-model stands for, as XML to expand,
 * or NULL; the caller frees it. */
int domcaps_xml_parse(const char *text, Skein__HostCapability *cap, char **ret_host_cpu,
                      struct err *err);

/* Adds the features that <cpu> requires to cap->cpu_features, sorted, and its vendor to what cap
 * offers. */
int cpu_xml_parse(const char *text, Skein__HostCapability *cap, struct err *err);

struct pool_xml {
    char *name;
    char *type;   /* "dir", "netfs", "rbd", ... */
    char *path;   /* target, "" when there is none */
    char *source; /* its name at the source: rbd's and gluster's pool; "" */
};

int pool_xml_parse(const char *text, struct pool_xml *ret, struct err *err);
void pool_xml_done(struct pool_xml *p);

/* ---- repeated strings of messages ---- */

void strings_add(char ***items, size_t *n, const char *text); /* copies; equal ones only once */
void strings_remove(char **items, size_t *n, size_t at);      /* frees it, and keeps the order */
void strings_sort(char **items, size_t n);

#endif
