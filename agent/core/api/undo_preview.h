/* undo_preview.h - POST /v1/undo/preview: whether the other hosts can do without those from which
 * Skein is uninstalled. Pure.
 *
 * Each agent answers from its own view, because the leader may just have been uninstalled. */
#ifndef SKEIN_AGENT_CORE_API_UNDO_PREVIEW_H
#define SKEIN_AGENT_CORE_API_UNDO_PREVIEW_H

#include "agent/core/api/api_priv.h"

api_post api_preview_undo;

#endif
