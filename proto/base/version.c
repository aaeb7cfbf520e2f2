/* version.c - the version string for tests and benchmarks, without a commit ID. The shipped
 * programs link the library skein_version, whose definition overrides this one. A new commit
 * therefore relinks only those programs. */
#include "proto/base/version.h"

__attribute__((weak)) const char skein_version[] = SKEIN_VERSION;
