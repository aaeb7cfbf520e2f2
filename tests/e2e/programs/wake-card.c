/* wake-card.c - preloaded, it gives eth0 the wake-on-LAN setting that a veth device lacks. The card
 * is armed while the file /run/wake-card.armed exists. */
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define ARMED "/run/wake-card.armed"

int ioctl(int fd, unsigned long request, ...)
{
    va_list arguments;
    va_start(arguments, request);
    struct ifreq *device = va_arg(arguments, struct ifreq *);
    va_end(arguments);
    if (request == SIOCETHTOOL && strcmp(device->ifr_name, "eth0") == 0) {
        struct ethtool_wolinfo *settings = (void *)device->ifr_data;
        if (settings->cmd == ETHTOOL_GWOL) {
            settings->supported = WAKE_PHY | WAKE_MAGIC;
            settings->wolopts = access(ARMED, F_OK) == 0 ? WAKE_MAGIC : 0;
            return 0;
        }
        if (settings->cmd == ETHTOOL_SWOL && settings->wolopts == WAKE_MAGIC)
            return close(open(ARMED, O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
    }
    int (*real)(int, unsigned long, ...) = dlsym(RTLD_NEXT, "ioctl");
    return real(fd, request, device);
}
