/* access.h - the engine's URL, the credentials file, and the meaning of error responses. Pure. */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_ACCESS_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_ACCESS_H

#include "agent/io/managers/ovirt/object.h"

/* Converts the configured URL to "https://HOST/ovirt-engine". The caller frees *ret. */
int ovirt_base_url(const char *configured, char **ret, struct err *err);

/* Converts the text of a credentials file to the body of an SSO token request. The file has the
 * keys "username" and "password", or Ansible's OVIRT_USERNAME and OVIRT_PASSWORD. The caller frees
 * *ret. Errors never quote the text. */
int ovirt_login_form(const char *text, char **ret, struct err *err);

/* Reads the SSO service's response. ERR_UNAUTHENTICATED: the service rejected the user or the
 * password. The caller frees *ret. */
int ovirt_token_read(long status, const json_t *body, char **ret, struct err *err);

/* Converts an API error response. ERR_UNKNOWN (5xx) is the only code with which the engine may
 * have acted, because its reverse proxy also returns 5xx after forwarding a request. */
int ovirt_fault(long status, const json_t *body, struct err *err);

#endif
