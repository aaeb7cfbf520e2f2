/* curl_compat.h - supports libcurl 7.76 of Enterprise Linux 9. Include it after curl.h. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_CURL_COMPAT_H
#define SKEIN_AGENT_IO_INTEGRATIONS_CURL_COMPAT_H

/* Restricts a transfer to the protocols, which are given both by name and as a CURLPROTO_ mask. */
#if CURL_AT_LEAST_VERSION(7, 85, 0)
#define ALLOW_PROTOCOLS(easy, names, mask) curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, names)
#else
#define ALLOW_PROTOCOLS(easy, names, mask) curl_easy_setopt(easy, CURLOPT_PROTOCOLS, (long)(mask))
#endif

#define HAVE_CURL_PREREQ CURL_AT_LEAST_VERSION(7, 80, 0)

#endif
