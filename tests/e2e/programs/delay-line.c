/* delay-line.c - forwards Ethernet frames between two tap devices after a constant delay.
 *
 * usage: delay-line TAP TAP MILLISECONDS
 *
 * Not every kernel has the queueing discipline netem. The program loses no frames if it has to wait
 * for the CPU, provided that the devices' queues (txqueuelen) are long enough. */
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define FRAMES 8192 /* about one second at 100 Mbit/s */

static struct frame {
    int64_t due_us;
    int to;
    size_t size;
    char data[1518];
} frames[FRAMES];

static size_t first, count; /* of the waiting frames, which form a ring */

static int64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static int open_tap(const char *name)
{
    struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI};
    int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    if (fd < 0 || ioctl(fd, TUNSETIFF, &request) < 0)
        err(1, "cannot open %s", name);
    return fd;
}

static void receive(int from, int to, int64_t due_us)
{
    for (; count < FRAMES; count++) {
        struct frame *f = &frames[(first + count) % FRAMES];
        ssize_t size = read(from, f->data, sizeof f->data);
        if (size <= 0)
            return;
        f->due_us = due_us;
        f->to = to;
        f->size = (size_t)size;
    }
}

static void send_due(int64_t now)
{
    for (; count > 0 && frames[first].due_us <= now; first = (first + 1) % FRAMES, count--)
        if (write(frames[first].to, frames[first].data, frames[first].size) < 0)
            continue; /* the device is down, as on a link that is cut */
}

int main(int argc, char **argv)
{
    if (argc != 4)
        errx(2, "usage: delay-line TAP TAP MILLISECONDS");
    struct pollfd taps[] = {{open_tap(argv[1]), POLLIN, 0}, {open_tap(argv[2]), POLLIN, 0}};
    int64_t delay_us = strtol(argv[3], NULL, 10) * 1000;
    for (;;) {
        /* The pause collects frames, and keeps the loop from spinning while the ring is full. */
        usleep(250);
        poll(taps, 2, count > 0 ? 1 : -1);
        int64_t now = now_us();
        receive(taps[0].fd, taps[1].fd, now + delay_us);
        receive(taps[1].fd, taps[0].fd, now + delay_us);
        send_due(now);
    }
}
