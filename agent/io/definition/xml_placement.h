/* xml_placement.h - a domain's XML as a placement request. Pure. */
#ifndef SKEIN_AGENT_IO_DEFINITION_XML_PLACEMENT_H
#define SKEIN_AGENT_IO_DEFINITION_XML_PLACEMENT_H

#include <jansson.h>

#include "proto/base/err.h"

/* Returns {"request", "definition", "host_devices", "warning"}: the body of POST /v1/placements,
 * the XML with `uuid` added if the XML had no UUID, the types of the devices that belong to one
 * host, and the problems with Skein's metadata. */
typedef int xml_placement_reader(const char *text, const char *uuid, json_t **ret, struct err *err);
xml_placement_reader xml_placement_read;

#endif
