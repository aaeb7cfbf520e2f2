/* failure_domain.h - reads a failure domain, which is a path such as "dc1/room2/rack3". Pure. */
#ifndef SKEIN_PROTO_BASE_FAILURE_DOMAIN_H
#define SKEIN_PROTO_BASE_FAILURE_DOMAIN_H

#include <stdbool.h>

/* Returns a normalised copy, such as "dc1/rack1" for "dc1 / rack1/". The caller frees it. */
char *failure_domain_normalize(const char *text);

/* Returns true if domain equals parent or is below it, after trimming. domain can be NULL. */
bool failure_domain_is_within(const char *domain, const char *parent);

#endif
