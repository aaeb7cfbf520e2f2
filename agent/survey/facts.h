/* facts.h - what a host's kernel says of it to anybody who has a shell there, and libvirt does not
 * say: mounts, memory that is to be had, pressure, bridges, sensors. Pure: facts_script is what the
 * shell is told, and its answer is read here. The script runs one grep and writes nothing. */
#ifndef SKEIN_AGENT_SURVEY_FACTS_H
#define SKEIN_AGENT_SURVEY_FACTS_H

#include "proto/skein.pb-c.h"

extern const char facts_script[];

/* The text of one file of the answer, "" where it is not there; the caller frees it. */
char *facts_file(const char *answer, const char *path);

/* The next line of a path that begins so: what follows these letters, to the line's end. NULL:
 * there is none. */
const char *facts_next(const char *answer, const char *start, size_t *ret_len);

/* Adds them to what libvirt said. */
void facts_add(const char *answer, Skein__HostDetail *detail);

#endif
