/* wake.c - the network cards of hosts that sleep: hears magic packets on the lab's mesh network.
 *
 * usage: wake
 *
 * Prints "packet hvN" for each card that one is meant for; they have addresses like
 * 52:54:77:00:00:N (host.sh). */
#define _GNU_SOURCE /* memmem */
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#define PORT 9 /* discard */
#define MAX_HOSTS 99

int main(void)
{
    const struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    const int s = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    unsigned char packet[1500], magic[6 + 16 * 6];

    if (s < 0 || bind(s, (const struct sockaddr *)&at, sizeof(at)) < 0) {
        perror("wake: port 9");
        return 1;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    memset(magic, 0xff, 6);
    for (;;) {
        const ssize_t len = recv(s, packet, sizeof(packet), 0);

        for (unsigned char n = 1; len > 0 && n <= MAX_HOSTS; n++) {
            const unsigned char mac[6] = {0x52, 0x54, 0x77, 0, 0, n};

            for (int i = 0; i < 16; i++)
                memcpy(magic + 6 + 6 * i, mac, 6);
            if (memmem(packet, (size_t)len, magic, sizeof(magic)))
                printf("packet hv%u\n", n);
        }
    }
}
