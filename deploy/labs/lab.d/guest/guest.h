/* guest.h - what the parts of the lab's guest share: ports, and its network. */
#ifndef LAB_GUEST_H
#define LAB_GUEST_H

#include <stdint.h>

static inline void outb(uint16_t port, uint8_t v)
{
    __asm__ volatile("outb %0, %1" ::"a"(v), "Nd"(port));
}

static inline void outw(uint16_t port, uint16_t v)
{
    __asm__ volatile("outw %0, %1" ::"a"(v), "Nd"(port));
}

static inline void outl(uint16_t port, uint32_t v)
{
    __asm__ volatile("outl %0, %1" ::"a"(v), "Nd"(port));
}

static inline uint8_t inb(uint16_t port)
{
    uint8_t v;
    __asm__ volatile("inb %1, %0" : "=a"(v) : "Nd"(port));
    return v;
}

static inline uint16_t inw(uint16_t port)
{
    uint16_t v;
    __asm__ volatile("inw %1, %0" : "=a"(v) : "Nd"(port));
    return v;
}

static inline uint32_t inl(uint16_t port)
{
    uint32_t v;
    __asm__ volatile("inl %1, %0" : "=a"(v) : "Nd"(port));
    return v;
}

/* address: "10.79.0.101"; NULL: the guest answers nobody. */
void net_start(const char *address);
void net_answer(void); /* those who have asked since the last call */

/* Enables the PCI device with this device and vendor ID. Returns its first I/O port, or 0. */
uint16_t pci_find(uint32_t id);

/* Call after every wait, before the next write to memory; guest.c explains why. */
void forget_pages(void);

enum disk_request_type { DISK_READ = 0, DISK_WRITE = 1, DISK_DISCARD = 11, DISK_ZERO = 13 };

void disk_start(void);
/* Returns 1 if the request succeeded. It waits for as long as the storage takes. */
int disk_request(enum disk_request_type type, uint32_t sector, volatile void *data, uint32_t len);

void witness_write(uint32_t boot_id); /* does nothing without disk_start() */

uint32_t scribe_start(void);          /* returns the last step that the disk shows */
int scribe_write(uint32_t *ret_step); /* takes the next step; returns 0 if a write was lost */

#endif
