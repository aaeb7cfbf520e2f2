/* version.h - the version of the running program. */
#ifndef SKEIN_PROTO_BASE_VERSION_H
#define SKEIN_PROTO_BASE_VERSION_H

/* The output of deploy/version: "0.4.0" for a release, and a name with the commit otherwise. */
extern const char skein_version[];

#endif
