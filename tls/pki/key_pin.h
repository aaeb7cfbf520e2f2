/* key_pin.h - identifies a server by its public key instead of by a CA. */
#ifndef SKEIN_TLS_PKI_KEY_PIN_H
#define SKEIN_TLS_PKI_KEY_PIN_H

/* Takes a DER certificate in base64, and returns "sha256//DIGEST" for CURLOPT_PINNEDPUBLICKEY, or
 * NULL if the certificate is invalid. The caller frees the result. */
char *key_pin_from_certificate(const char *certificate);

#endif
