/* witness.c - the guest records its boot ID and a counter on its disk, so that a test can tell
 * whether two copies of the guest ever wrote at the same time.
 *
 * The first 4 KiB of the disk hold lines of the form "BOOT_ID COUNT\n", both hexadecimal. At each
 * heartbeat, the guest reads them. It updates the last line if that line is the one that it wrote
 * last, and appends a line otherwise. A boot ID therefore appears twice only if another copy wrote
 * in between. The driver uses the legacy interface of virtio-blk (Virtio 1.1, section 4.1.4.8). */
#include "guest.h"

#define DISK 0x10011AF4U
#define PAGE 4096U
#define QUEUE_MAX 1024U
#define LINE 16U

/* The device's registers. */
#define FEATURES 0x04
#define QUEUE_PAGE 0x08
#define QUEUE_SIZE 0x0C
#define QUEUE_SELECT 0x0E
#define QUEUE_NOTIFY 0x10
#define STATUS 0x12

#define STATUS_DRIVER 3
#define STATUS_READY 7
#define HAS_NEXT 1
#define DEVICE_WRITES 2
#define NO_INTERRUPT 1
#define CAN_DISCARD (1U << 13)
#define CAN_ZERO (1U << 14)
#define SPINS 20000U /* before a request waits for the next tick */

struct descriptor {
    uint32_t address, address_high, len;
    uint16_t flags, next;
};

struct ring {
    uint16_t flags, index;
};

/* The descriptors, followed by the available ring and, on a new page, the used ring. The device
 * sets the number of entries, which is 256 in QEMU 7.2 and 1024 in Debian 13's QEMU 10. */
static volatile struct descriptor queue[2 * QUEUE_MAX] __attribute__((aligned(PAGE)));
static volatile struct ring *available, *used;

static volatile uint32_t header[4]; /* type, reserved, sector */
static volatile char lines[PAGE] __attribute__((aligned(PAGE)));
static volatile uint8_t status;
static uint16_t port;
static uint32_t written; /* the count in this guest's last successful write */

void disk_start(void)
{
    const uint16_t found = pci_find(DISK);
    if (!found)
        return;
    outb((uint16_t)(found + STATUS), 0);
    outb((uint16_t)(found + STATUS), STATUS_DRIVER);
    outl((uint16_t)(found + FEATURES), CAN_DISCARD | CAN_ZERO);
    outw((uint16_t)(found + QUEUE_SELECT), 0);
    const uint32_t size = inw((uint16_t)(found + QUEUE_SIZE));
    if (size > QUEUE_MAX)
        return;
    available = (volatile struct ring *)(queue + size);
    used = (volatile struct ring *)(((uint32_t)available + 6 + 2 * size + PAGE - 1) & ~(PAGE - 1));
    available->flags = NO_INTERRUPT;
    outl((uint16_t)(found + QUEUE_PAGE), (uint32_t)queue / PAGE);
    outb((uint16_t)(found + STATUS), STATUS_READY);
    port = found;
}

int disk_request(enum disk_request_type type, uint32_t sector, volatile void *data, uint32_t len)
{
    const uint16_t data_flags = type == DISK_READ ? HAS_NEXT | DEVICE_WRITES : HAS_NEXT;
    header[0] = type;
    header[2] = sector;
    queue[0] = (struct descriptor){(uint32_t)header, 0, sizeof header, HAS_NEXT, 1};
    queue[1] = (struct descriptor){(uint32_t)data, 0, len, data_flags, 2};
    queue[2] = (struct descriptor){(uint32_t)&status, 0, 1, DEVICE_WRITES, 0};
    available->index++; /* every entry of the ring is 0, the first descriptor */
    outw((uint16_t)(port + QUEUE_NOTIFY), 0);
    for (uint32_t i = 0; i < SPINS && used->index != available->index; i++)
        ;
    while (used->index != available->index)
        __asm__ volatile("hlt");
    forget_pages();
    return status == 0;
}

static void format_line(char *line, uint32_t boot_id, uint32_t count)
{
    for (uint32_t i = 0; i < 8; i++)
        line[7 - i] = "0123456789abcdef"[boot_id >> 4 * i & 15];
    for (uint32_t i = 0; i < 6; i++)
        line[14 - i] = "0123456789abcdef"[count >> 4 * i & 15];
    line[8] = ' ';
    line[15] = '\n';
}

void witness_write(uint32_t boot_id)
{
    char line[LINE];
    uint32_t at = 0, same = 0;
    if (!port || !disk_request(DISK_READ, 0, lines, PAGE))
        return;
    while (at < PAGE && lines[at])
        at += LINE;
    format_line(line, boot_id, written);
    while (at > 0 && same < LINE && lines[at - LINE + same] == line[same])
        same++;
    if (same == LINE || at == PAGE)
        at -= LINE;
    format_line(line, boot_id, written + 1);
    for (uint32_t i = 0; i < LINE; i++)
        lines[at + i] = line[i];
    written += (uint32_t)disk_request(DISK_WRITE, 0, lines, PAGE);
}
