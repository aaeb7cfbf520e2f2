/* version.c - the version in tests and benchmarks, which has no commit.
 * The shipped programs link the library skein_version, whose definition replaces this one.
 * A new commit therefore links only those programs again. */
#include "proto/base/version.h"

__attribute__((weak)) const char skein_version[] = SKEIN_VERSION;
