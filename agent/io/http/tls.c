#include "agent/io/http/tls.h"

#include "tls/pki/file.h"
#include "tls/pki/handles.h"
#include "tls/pki/roots.h"

#define PEM_MAX (64 << 10)

static void read_site_files(const char *directory, struct http_tls *tls)
{
    _cleanup_(freep) char *path = xasprintf("%s/" SITE_CERTIFICATE_FILE, directory);
    struct err of_key = {0};
    /* Only a read can tell whether a file exists, because skein-hostd opens it for an agent that
     * may not enter the directory. */
    file_read(path, PEM_MAX, &tls->site_certificate, NULL, &tls->site_failure);
    file_read_in_dir(directory, SITE_KEY_FILE, PEM_MAX, &tls->site_key, &of_key);
    bool is_absent = tls->site_failure.code == ERR_NOT_FOUND && of_key.code == ERR_NOT_FOUND;
    if (is_absent && !file_exists(path)) /* a dangling link is reported */
        tls->site_failure = (struct err){0};
    else if (tls->site_failure.code == ERR_OK)
        tls->site_failure = of_key;
}

int http_tls_read(const char *directory, struct http_tls *ret, struct err *err)
{
    struct http_tls tls = {0};
    int rc;
    if ((rc = file_read_in_dir(directory, "host.pem", PEM_MAX, &tls.certificate, err)) < 0 ||
        (rc = file_read_in_dir(directory, "host.key", PEM_MAX, &tls.key, err)) < 0 ||
        (rc = file_read_in_dir(directory, "people.pem", PEM_MAX, &tls.people, err)) < 0) {
        http_tls_done(&tls);
        return rc;
    }
    read_site_files(directory, &tls);
    *ret = tls;
    return 0;
}

int http_tls_read_hosts(const char *directory, struct http_tls *ret, struct err *err)
{
    struct http_tls tls = {0};
    _cleanup_(freep) char *own = NULL, *roots = NULL;
    int rc;
    if ((rc = file_read_in_dir(directory, "host.pem", PEM_MAX, &own, err)) < 0 ||
        (rc = file_read_in_dir(directory, "host.key", PEM_MAX, &tls.key, err)) < 0 ||
        (rc = file_read_in_dir(directory, "machines.pem", PEM_MAX, &tls.people, err)) < 0 ||
        (rc = roots_pem(tls.people, &roots, err)) < 0) {
        http_tls_done(&tls);
        return rc;
    }
    tls.certificate = xasprintf("%s%s", own, roots);
    *ret = tls;
    return 0;
}

void http_tls_done(struct http_tls *tls)
{
    free(tls->certificate);
    secret_freep(&tls->key);
    free(tls->site_certificate);
    secret_freep(&tls->site_key);
    free(tls->people);
    *tls = (struct http_tls){0};
}
