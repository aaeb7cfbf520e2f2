/* version.h - the version of the running program. */
#ifndef SKEIN_PROTO_BASE_VERSION_H
#define SKEIN_PROTO_BASE_VERSION_H

/* The version from deploy/version: "0.4.0" for a release. Other builds include the commit ID. */
extern const char skein_version[];

#endif
