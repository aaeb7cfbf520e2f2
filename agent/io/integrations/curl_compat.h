/* curl_compat.h - supports libcurl 7.76 of Enterprise Linux 9. Include it after curl.h.
 * The portable packages can run with an older libcurl than that of their headers. */
#ifndef SKEIN_AGENT_IO_INTEGRATIONS_CURL_COMPAT_H
#define SKEIN_AGENT_IO_INTEGRATIONS_CURL_COMPAT_H

/* Restricts a transfer to the protocols, which are given both by name and as a CURLPROTO_ mask. */
static inline void allow_protocols(CURL *easy, const char *names, long mask)
{
#if CURL_AT_LEAST_VERSION(7, 85, 0)
    if (curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, names) == CURLE_OK)
        return;
#else
    (void)names;
#endif
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS, mask);
#pragma GCC diagnostic pop
}

#define HAVE_CURL_PREREQ CURL_AT_LEAST_VERSION(7, 80, 0)

#endif
