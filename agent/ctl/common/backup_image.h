/* backup_image.h - reads the replicated state from a backup. */
#ifndef SKEIN_AGENT_CTL_COMMON_BACKUP_IMAGE_H
#define SKEIN_AGENT_CTL_COMMON_BACKUP_IMAGE_H

#include <jansson.h>

#include "proto/codec.h"

/* `file` is the document of skein cluster backup. Its signature is not verified. */
int backup_image_decode(const json_t *file, Skein__StateImage **ret, struct err *err);

#endif
