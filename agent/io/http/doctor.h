/* doctor.h - what is wrong with this host, or in the way of one VM's leaving it, for people:
 *   GET /v1/doctor                     this host: its libvirt, its certificates, its limits
 *   GET /v1/doctor/UUID?to=HOST        a VM of this host, and a move of it
 * Both answer {"host", "findings": [{"code", "evidence", "remedy", "advice"}]}. Belongs to the loop
 * thread.
 */
#ifndef SKEIN_AGENT_IO_HTTP_DOCTOR_H
#define SKEIN_AGENT_IO_HTTP_DOCTOR_H

#include "agent/core/node.h"
#include "agent/io/config/config.h"
#include "agent/io/effects/jobs.h"
#include "agent/io/http/http.h"
#include "planner/core/model/defects.h"

struct doctor; /* opaque */

/* Borrows all but conf itself. */
struct doctor_conf {
    const char *host, *state_dir, *tls_directory;
    const char *libvirt_directory; /* "/etc/libvirt"; NULL: the hypervisor is not libvirt */
    const char *pki_directory;     /* "/etc/pki": of libvirt's and QEMU's certificates */
    const char *root;            /* NULL: "/"; a folder that stands for it, of units and sockets */
    const char *migration_ports; /* "49152-49215": as the agent has them; NULL: not known */
    unsigned inflow;             /* moves that may arrive at once */
    uint64_t files_limit;        /* the agent's limit of open files; 0: that of this process */
    /* If set, these replace doctor_host() and mounts_hung(), for files that only root can read. */
    void (*host_findings)(const struct doctor_conf *conf, struct hv_findings *ret);
    bool (*hung_mount)(size_t index, char *ret, size_t size);
    struct jobs *jobs;
    struct http *http;
    const struct node *node; /* whose state has the exceptions of VMs; NULL: there are none */
};

struct doctor_conf
doctor_conf_from_agent_config(const struct config *config); /* sets the paths and ports */
struct doctor *doctor_new(const struct doctor_conf *conf);
void doctor_stop(struct doctor *d); /* before http and jobs close */
void doctor_free(struct doctor *d);

/* True when the call was the doctor's; its answer follows. */
bool doctor_call(struct doctor *d, uint64_t token, const Skein__ApiCall *call);
/* True when the result was the doctor's; it stays the caller's. */
bool doctor_result(struct doctor *d, const struct hv_result *result);

/* What the files and limits of this host say. wall: now. */
void doctor_host(const struct doctor_conf *conf, msec wall, struct hv_findings *ret);

/* Adds how the host stands with another manager; NULL: it has none. */
void doctor_manager(const Skein__Managed *managed, struct hv_findings *f);

/* Reports the known defects of QEMU and libvirt that require an action of the operator. */
void doctor_defects(const struct defect_host *host, Skein__VmDetail *const *vms, size_t n_vms,
                    struct hv_findings *f);

#endif
