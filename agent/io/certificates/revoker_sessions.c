/* revoker_sessions.c - libvirtd's TLS files and sessions, by a process of its own: both of
 * libvirt's libraries do not live in one. */
#include <stdio.h>

#include "agent/io/base/command_run.h"
#include "agent/io/base/module.h"
#include "agent/io/certificates/revoker.h"
#include "proto/base/log.h"
#include "proto/base/util.h"

#define ASKED "--libvirt-sessions"
#define PATIENCE 8000
#define SAID_MAX (64u << 10)
#define LINE_SIZE (2 * SERIAL_BYTES + 16)

/* "anybody", or a marked serial number a line. */
static char *names_text(const struct revoked *revoked)
{
    struct buf text = {0};
    if (revoked->unmarked)
        buf_adds(&text, "anybody\n");
    for (size_t i = 0; i < revoked->n; i++) {
        char serial[2 * SERIAL_BYTES + 1];
        hex_encode(revoked->serials[i], SERIAL_BYTES, serial);
        buf_addf(&text, "%s\n", serial);
    }
    return text.data != NULL ? buf_take(&text) : xstrdup("");
}

static void read_names(FILE *from, struct revoked *ret)
{
    char line[LINE_SIZE];
    while (fgets(line, sizeof line, from) != NULL) {
        uint8_t serial[SERIAL_BYTES];
        size_t n = 0;
        ret->unmarked = ret->unmarked || strncmp(line, "anybody", 7) == 0;
        while (n < SERIAL_BYTES && sscanf(line + 2 * n, "%2hhx", &serial[n]) == 1)
            n++;
        if (n < SERIAL_BYTES)
            continue;
        ARRAY_RESERVE(ret->serials, ret->cap, ret->n + 1);
        memcpy(ret->serials[ret->n++], serial, SERIAL_BYTES);
    }
}

void revoker_main_if_asked(int argc, char **argv)
{
    struct revoked revoked = {0};
    struct err err = {0};
    if (argc != 2 || strcmp(argv[1], ASKED) != 0)
        return;
    read_names(stdin, &revoked);
    void *reload = NULL;
    int rc = module_symbol(LIBVIRT_MODULE, "libvirt_admin_reload", &reload, &err);
    if (rc == 0)
        rc = ((revoker_sessions *)reload)(&revoked, &err);
    if (rc < 0)
        printf("%s\n", err.msg);
    revoked_done(&revoked);
    exit(rc < 0 ? 1 : 0);
}

int revoker_reload_libvirt(const struct revoked *revoked, unsigned *ret_ended, struct err *err)
{
    static const char *const self[] = {"/proc/self/exe", ASKED, NULL};
    _cleanup_(freep) char *names = names_text(revoked), *said = xmalloc(SAID_MAX);
    int status;
    int rc = command_run(self, names, PATIENCE, said, SAID_MAX, &status, err);
    if (rc == -ERR_TIMEOUT)
        return err_set(err, ERR_TIMEOUT, "libvirtd's admin interface did not respond within %d s",
                       (int)(PATIENCE / 1000));
    if (rc < 0)
        return rc;
    char *rest = said;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (strncmp(line, REVOKER_ENDED, sizeof REVOKER_ENDED - 1) == 0) {
            log_info("closed the libvirtd session of %s, whose certificate is revoked",
                     line + sizeof REVOKER_ENDED - 1);
            ++*ret_ended;
        } else if (status != 0 && line[0] != '\0') {
            return err_set(err, ERR_HYPERVISOR, "%s", line);
        }
    }
    return status == 0
               ? 0
               : err_set(err, ERR_HYPERVISOR, "the call to libvirtd's admin interface failed");
}
