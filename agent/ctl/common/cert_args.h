/* cert_args.h - what options name: passphrases, certificates, numbers, lists. */
#ifndef SKEIN_AGENT_CTL_COMMON_CERT_ARGS_H
#define SKEIN_AGENT_CTL_COMMON_CERT_ARGS_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/quantity.h"
#include "proto/base/units.h"

/* First line of a file, to be wiped and freed; ERR_INVALID when it is empty. */
int args_passphrase(const char *path, char **ret, struct err *err);
/* Can the file be used, if one is named? Whoever asks for the passphrase later says less. */
int args_check_passphrase(const char *path, struct err *err);
/* False for a pipe or the standard input, which a later command cannot read again. */
bool args_is_regular_file(const char *path);
void args_wipep(char **p);

/* An identity_passphrase: from the file that user names, else asked at the terminal, if there is
 * one. */
char *args_ask_passphrase(void *user, const char *path);

/* The certificate beside a key: anna.key -> anna.pem; in a PKCS#11 token, of the same object. */
char *args_certificate(const char *key);

/* A whole number from 1 to max; ERR_INVALID names what. */
int args_number(const char *what, const char *text, int max, int *ret, struct err *err);
/* A duration or size from 1 to max units. A NULL text leaves *ret unchanged. */
int args_quantity(const char *what, const char *text, enum quantity_unit unit, int max, int *ret,
                  struct err *err);

/* Are these, as far as they are texts, classes that plans have? What is signed about others would
 * silently concern nothing. */
int args_classes(const json_t *classes, const char *where, struct err *err);

msec args_now(void); /* the wall clock */

#endif
