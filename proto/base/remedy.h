/* remedy.h - finds the command in the text of a remedy. */
#ifndef SKEIN_PROTO_BASE_REMEDY_H
#define SKEIN_PROTO_BASE_REMEDY_H

/* Returns a copy of the complete skein command that the text contains, or NULL. */
char *remedy_find_command(const char *remedy);

#endif
