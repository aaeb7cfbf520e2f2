/* morning.h - the subject and the layout of the morning summary. Pure. */
#ifndef SKEIN_AGENT_CORE_NOTICES_MORNING_H
#define SKEIN_AGENT_CORE_NOTICES_MORNING_H

#include <jansson.h>

/* summary is a response of GET /v1/summary. The subject is ASCII, without any user's text. */
char *morning_make_subject(const json_t *summary);
/* Returns a new list of paragraphs, each of which is a list of lines. */
json_t *morning_make_paragraphs(const json_t *summary);

#endif
