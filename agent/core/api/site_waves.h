/* site_waves.h - GET /v1/waves: what the stored plans of a site drain have migrated. Pure. */
#ifndef SKEIN_AGENT_CORE_API_SITE_WAVES_H
#define SKEIN_AGENT_CORE_API_SITE_WAVES_H

#include "agent/core/api/api_priv.h"

api_show api_show_site_waves;

#endif
