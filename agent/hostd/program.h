/* program.h - the hypervisors that skein-hostd opens, and the work that it leaves to the agent. */
#ifndef SKEIN_AGENT_HOSTD_PROGRAM_H
#define SKEIN_AGENT_HOSTD_PROGRAM_H

#include "agent/io/hypervisor/hypervisor.h"

extern const struct hypervisor_program hypervisor_in_hostd;

/* Sets the connection on which this thread's job asks the agent whether a VM fits a host. */
void hostd_set_job_connection(int fd);

#endif
