/* path.h - one spelling for each path. Pure. */
#ifndef SKEIN_PROTO_BASE_PATH_H
#define SKEIN_PROTO_BASE_PATH_H

/* Replaces "//" and "/./" with "/" in place, and returns `path`, which may be NULL. ".." stays,
 * because its meaning depends on symbolic links. */
char *path_simplify(char *path);

#endif
