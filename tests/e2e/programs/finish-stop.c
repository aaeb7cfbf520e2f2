/* finish-stop.c - stops a libvirtd exactly where it is to let a guest run that has arrived.
 *
 * usage: LD_PRELOAD=finish-stop.so libvirtd ...; then make /run/finish-stop.
 *
 * The source has sent all of the guest, paused it, and asks the destination to finish. The
 * destination's libvirtd has that request and stops itself (SIGSTOP) before it does anything of it;
 * when it goes on (SIGCONT) it does what it was told, whatever happened meanwhile. One wish is used
 * up by one stop. */
#include <dlfcn.h>
#include <signal.h>
#include <unistd.h>

#define WISH "/run/finish-stop"

/* As libvirt has it for its own daemons, with pointers that are only passed on. */
void *virDomainMigrateFinish3Params(void *conn, void *params, int n, const char *cookie, int len,
                                    char **ret_cookie, int *ret_len, unsigned flags, int cancelled);

void *virDomainMigrateFinish3Params(void *conn, void *params, int n, const char *cookie, int len,
                                    char **ret_cookie, int *ret_len, unsigned flags, int cancelled)
{
    typeof(virDomainMigrateFinish3Params) *real = dlsym(RTLD_NEXT, __func__);
    if (unlink(WISH) == 0)
        kill(getpid(), SIGSTOP);
    return real(conn, params, n, cookie, len, ret_cookie, ret_len, flags, cancelled);
}
