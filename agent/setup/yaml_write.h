/* yaml_write.h - writes JSON values as YAML with libyaml. Pure. */
#ifndef SKEIN_AGENT_SETUP_YAML_WRITE_H
#define SKEIN_AGENT_SETUP_YAML_WRITE_H

#include <jansson.h>

/* Returns the document, to be freed. Keys keep their order. */
char *yaml_write(const json_t *value);

#endif
