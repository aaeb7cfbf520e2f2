/* domain_file.h - read domain XML with the agent's parser, which is in the libvirt module. */
#ifndef SKEIN_AGENT_SURVEY_DOMAIN_FILE_H
#define SKEIN_AGENT_SURVEY_DOMAIN_FILE_H

#include <jansson.h>

#include "proto/base/err.h"

/* The path "-" means standard input. *ret is as agent/io/definition/xml_placement.h describes. */
int domain_file_read(const char *path, json_t **ret, struct err *err);
/* Appends the elements that can give the VM access to its host to the array `found`. */
int domain_list_host_access(const char *definition, json_t *found, struct err *err);

#endif
