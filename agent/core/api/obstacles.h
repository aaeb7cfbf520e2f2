/* obstacles.h - GET /v1/obstacles: what the whole fleet's model adds to the doctor's findings about
 * one host, or about one VM's migration to it. Pure. */
#ifndef SKEIN_AGENT_CORE_API_OBSTACLES_H
#define SKEIN_AGENT_CORE_API_OBSTACLES_H

#include "agent/core/api/api_priv.h"

struct fleet_model;

api_show api_show_obstacles;

/* show.c: returns the fleet as a snapshot has it. `policy` may be NULL. */
struct fleet_model *api_build_fleet(const struct api_context *c, const char *policy);

#endif
