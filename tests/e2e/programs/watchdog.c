/* watchdog.c - preloaded into wdmd, it makes an ordinary file answer like a watchdog device. The
 * device never fires: a test cuts the host's power itself. */
#include <dlfcn.h>
#include <linux/watchdog.h>
#include <stdarg.h>
#include <sys/ioctl.h>

int ioctl(int fd, unsigned long request, ...)
{
    va_list arguments;
    va_start(arguments, request);
    void *argument = va_arg(arguments, void *);
    va_end(arguments);
    if (request == WDIOC_GETTIMEOUT)
        *(int *)argument = 60;
    if (_IOC_TYPE(request) == WATCHDOG_IOCTL_BASE)
        return 0;
    int (*real)(int, unsigned long, ...) = dlsym(RTLD_NEXT, "ioctl");
    return real(fd, request, argument);
}
