/* desired.h - shows the desired state of VMs (state/desired.h). */
#ifndef SKEIN_AGENT_CORE_API_DESIRED_H
#define SKEIN_AGENT_CORE_API_DESIRED_H

#include "agent/core/api/api_priv.h"

/* As from schedules_list(). Both are NULL unless this agent is the leader. */
struct api_schedules {
    json_t *stops, *starts;
};

struct api_schedules api_get_schedules(const struct api_context *c);
void api_schedules_done(struct api_schedules *schedules);

/* Adds the member "desired" to the VM's object, unless the VM simply runs, with nothing planned. */
void api_put_desired(const struct api_context *c, const struct api_schedules *schedules,
                     const Skein__VmRecord *vm, json_t *o);

/* The same for each object of a list that names its VM by "uuid". */
void api_add_desired(const struct api_context *c, json_t *vms);

#endif
