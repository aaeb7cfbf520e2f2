/* console_password.h - closes the consoles of a stored VM definition.
 *
 * Passwords are not replicated, and a console that had one must not be left open. */
#ifndef SKEIN_PROTO_BASE_CONSOLE_PASSWORD_H
#define SKEIN_PROTO_BASE_CONSOLE_PASSWORD_H

/* Returns the domain XML with a random password for each <graphics> device, or NULL if there is no
 * randomness. The caller frees it. */
char *console_password_add(const char *definition);

#endif
