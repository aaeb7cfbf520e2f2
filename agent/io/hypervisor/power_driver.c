#include "agent/io/hypervisor/power_driver.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include "agent/io/host/network/wake_card.h"
#include "agent/io/hypervisor/fence_driver.h"
#include "proto/base/fd.h"
#include "proto/base/process.h"
#include "proto/base/texts.h"

#define COMMAND_PATIENCE 120000 /* ms that a command may take, then it is killed */
#define WAKE_PORT 9             /* discard: nobody listens, cards do */
#define WAKE_PACKETS 3          /* one may be lost */
#define SYSTEMCTL "/usr/bin/systemctl"

struct power_driver {
    char *driver, *command, *mac, *broadcast, *mesh, *devices;
};

/* These two drivers use both BMCs and wake-on-LAN. */
static bool is_built_in(const struct power_driver *p)
{
    return p != NULL && (strcmp(p->driver, "bmc") == 0 || strcmp(p->driver, "suspend") == 0);
}

struct power_driver *power_driver_new(const struct power_driver_conf *conf)
{
    struct power_driver *p = xcalloc(1, sizeof *p);
    p->driver = xstrdup(conf->driver);
    p->command = xstrdup(conf->command);
    p->broadcast = xstrdup(conf->broadcast);
    p->mesh = xstrdup(conf->mesh);
    p->mac = xstrdup(or_empty(conf->mac));
    if (is_built_in(p))
        p->devices = copy_or_null(conf->devices);
    return p;
}

void power_driver_free(struct power_driver *p)
{
    if (p == NULL)
        return;
    free(p->driver);
    free(p->command);
    free(p->mac);
    free(p->broadcast);
    free(p->mesh);
    free(p->devices);
    free(p);
}

const char *power_driver_get_device_directory(const struct power_driver *p)
{
    return p != NULL ? p->devices : NULL;
}

/* ---- commands ---- */

/* Runs "program action [host [mac]]". The program has its own session, so that it continues if this
 * agent stops, and can be killed with its children. An error contains its last line of stderr. */
static int run(const char *program, const char *action, const char *host, const char *mac,
               struct err *err)
{
    int said[2], status = 0;
    pid_t pid;
    char text[512] = "";
    if (pipe2(said, O_CLOEXEC | O_NONBLOCK) < 0)
        return err_set(err, ERR_IO, "no pipe: %m");
    _cleanup_(closep) int output = said[0];
    const int files[] = {PROCESS_NULL, PROCESS_NULL, said[1]};
    const struct process_conf conf = {.argv = (const char *[]){program, action, host, mac, NULL},
                                      .path = program,
                                      .files = files,
                                      .n_files = ARRAY_SIZE(files),
                                      .close_others = true,
                                      .group = PROCESS_NEW_SESSION,
                                      .signals = PROCESS_SIGNALS_RESET_PIPE};
    int error = process_spawn(&conf, &pid);
    close(said[1]);
    if (error != 0)
        return err_set(err, ERR_IO, "%s: %s", program, strerror(error));
    if (!process_wait_within(pid, COMMAND_PATIENCE, &status))
        return err_set(err, ERR_TIMEOUT, "%s %s did not finish within %d s", program, action,
                       COMMAND_PATIENCE / 1000);
    if (WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return 0;
    const char *line = read(output, text, sizeof text - 1) > 0 ? process_last_line(text) : "";
    return err_set(err, ERR_HYPERVISOR, "%s %s failed%s%.199s", program, action,
                   line[0] != '\0' ? ": " : "", line);
}

/* ---- wake-on-LAN ---- */

int power_driver_mac(const char *text, unsigned char ret[6], struct err *err)
{
    unsigned char mac[6];
    int end = 0;
    bool good = strspn(text, "0123456789abcdefABCDEF:") == strlen(text) && strlen(text) == 17 &&
                /* NOLINTNEXTLINE(cert-err34-c): two hexadecimal digits cannot overflow */
                sscanf(text, "%2hhx:%2hhx:%2hhx:%2hhx:%2hhx:%2hhx%n", &mac[0], &mac[1], &mac[2],
                       &mac[3], &mac[4], &mac[5], &end) == 6 &&
                end == 17;
    if (!good)
        return err_set(err, ERR_INVALID, "\"%s\" is not a MAC address such as 52:54:00:12:34:56",
                       text);
    if (ret != NULL)
        memcpy(ret, mac, sizeof mac);
    return 0;
}

void power_driver_packet(const unsigned char mac[6], unsigned char ret[POWER_DRIVER_PACKET])
{
    memset(ret, 0xff, 6);
    for (size_t i = 0; i < 16; i++)
        memcpy(ret + 6 + 6 * i, mac, 6);
}

/* 255.255.255.255 is on every network: the sender's address says on which one it is meant. Without
 * it the default route would, which leads elsewhere or is not there. */
static void send_on_mesh(const struct power_driver *p, int fd)
{
    struct lan lan;
    struct err ignored; /* the routing table then decides */
    if (lan_find(p->mesh, &lan, &ignored) < 0)
        return;
    const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = lan.address};
    (void)bind(fd, (const struct sockaddr *)&from, sizeof from);
}

static int send_packets(const struct power_driver *p, const unsigned char *packet, struct err *err)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(WAKE_PORT)};
    int on = 1;
    if (inet_pton(AF_INET, p->broadcast, &to.sin_addr) != 1)
        return err_set(err, ERR_INVALID, "power.broadcast: \"%s\" is not an IP address",
                       p->broadcast);
    _cleanup_(closep) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot open a socket for wake-on-LAN: %m");
    setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on);
    if (to.sin_addr.s_addr == htonl(INADDR_BROADCAST))
        send_on_mesh(p, fd);
    for (int i = 0; i < WAKE_PACKETS; i++)
        if (sendto(fd, packet, POWER_DRIVER_PACKET, 0, (struct sockaddr *)&to, sizeof to) < 0)
            return err_set(err, ERR_IO, "wake-on-LAN to %s: %m", p->broadcast);
    return 0;
}

char *power_driver_find_broadcast_network(const struct power_driver *p)
{
    struct lan lan;
    struct err ignored;
    if (!is_built_in(p) || strcmp(p->broadcast, "255.255.255.255") != 0)
        return NULL;
    return lan_find(p->mesh, &lan, &ignored) == 0 ? xstrdup(lan.network) : NULL;
}

Skein__WakeCard *power_driver_find_card(const struct power_driver *p)
{
    unsigned char mac[LINK_ADDRESS_SIZE];
    struct err unset;
    if (!is_built_in(p))
        return NULL;
    return wake_card_find(p->mesh, power_driver_mac(p->mac, mac, &unset) == 0 ? mac : NULL);
}

/* The other hosts will send their packets to `mac`, so it must still be the address of the card. */
static int arm_card(const struct power_driver *p, const char *mac, struct err *err)
{
    unsigned char binary[LINK_ADDRESS_SIZE];
    Skein__WakeCard *card = power_driver_find_card(p);
    int rc = 0;
    if (card->obstacle != NULL)
        rc = err_set(err, ERR_CONFLICT, "%s", card->obstacle);
    else if (strcasecmp(card->mac, mac) != 0)
        rc = err_set(err, ERR_CONFLICT, "its card has changed from %s to %s", mac, card->mac);
    skein__wake_card__free_unpacked(card, NULL);
    if (rc < 0 || power_driver_mac(mac, binary, err) < 0)
        return -(int)err->code;
    return wake_card_arm(binary, err);
}

/* ---- both ---- */

static int no_driver(struct err *err)
{
    return err_set_cause(err, ERR_UNSUPPORTED, CAUSE_NO_POWER_DRIVER,
                         "power.driver is off in this host's configuration");
}

/* `option` is passed to systemctl, and may be NULL. */
static int run_poweroff(bool owns_machine, const char *option, struct err *err)
{
    if (!owns_machine)
        return err_set(
            err, ERR_UNSUPPORTED,
            "this host runs no libvirt, so it can power off only if power.driver is \"command\"");
    return run(SYSTEMCTL, "poweroff", option, NULL, err);
}

int power_driver_standby(const struct power_driver *p, const char *host, const char *mac,
                         bool owns_machine, struct err *err)
{
    if (strcmp(p->driver, "off") == 0)
        return no_driver(err);
    bool uses_card = owns_machine && is_built_in(p) && mac[0] != '\0';
    if (uses_card && arm_card(p, mac, err) < 0)
        return err_wrap(err, "%s must stay up, because no packet could wake it", host);
    if (p->command[0] != '\0')
        return run(p->command, "standby", host, NULL, err);
    if (strcmp(p->driver, "bmc") == 0 && !uses_card)
        return run_poweroff(owns_machine, NULL, err);
    return run(SYSTEMCTL, "suspend", NULL, NULL, err);
}

int power_driver_power_off(const struct power_driver *p, const char *host, bool owns_machine,
                           struct err *err)
{
    if (strcmp(p->driver, "command") == 0)
        return run(p->command, "off", host, NULL, err);
    /* From systemd 257 on, an inhibitor also blocks root. Unlike a standby, this cannot wait. */
    return run_poweroff(owns_machine, "--ignore-inhibitors", err);
}

int power_driver_wake(const struct power_driver *p, const char *host, const char *mac,
                      struct err *err)
{
    unsigned char binary[6], packet[POWER_DRIVER_PACKET];
    if (strcmp(p->driver, "command") == 0)
        return run(p->command, "wake", host, mac, err);
    if (p->devices != NULL && mac[0] == '\0')
        return fence_driver_wake(p->devices, host, err);
    if (!is_built_in(p))
        return no_driver(err);
    if (power_driver_mac(mac, binary, err) < 0)
        return err_wrap(err, "%s cannot be woken", host);
    power_driver_packet(binary, packet);
    return send_packets(p, packet, err);
}
