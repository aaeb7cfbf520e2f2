/* power_preview.h - POST /v1/power/preview: what it takes to switch power saving on.
 *
 * The leader first previews the drains of the untested hosts, one after another, for as long as the
 * caller can wait. A task then makes the proposal (saving/proposal.h). */
#ifndef SKEIN_AGENT_CORE_API_POWER_PREVIEW_H
#define SKEIN_AGENT_CORE_API_POWER_PREVIEW_H

#include "agent/core/api/api_priv.h"

api_post api_preview_power_saving;

#endif
