/* net.c - the guest accepts TCP connections, on every port, and says nothing on them: enough to be
 * seen to live on the network of the host that it runs on. An RTL8139, which is looked at in each
 * tick; ARP, and the answer to a connection's first packet. Without it, or without an address,
 * nothing is done. */
#include "guest.h"

#define CARD 0x813910ECU
#define RING 8192U
#define FRAME_MAX 1536U
#define SEND_SLOTS 4U

/* The card's registers. */
#define SEND_STATUS 0x10
#define SEND_ADDRESS 0x20
#define RECEIVE_ADDRESS 0x30
#define COMMAND 0x37
#define READ_UP_TO 0x38
#define INTERRUPTS 0x3C
#define RECEIVE_CONFIG 0x44
#define POWER 0x52

#define COMMAND_RESET 0x10
#define COMMAND_RECEIVE_SEND 0x0C
#define COMMAND_RING_EMPTY 0x01
#define TO_ME_AND_ALL 0x8A /* our own address, broadcasts; a frame may pass the ring's end */

#define ETHER 14 /* where what is carried begins */
#define TYPE_ARP 0x0806
#define TYPE_IP 0x0800
#define TCP_SYN 0x02
#define TCP_RST 0x04
#define TCP_ACK 0x10

static uint8_t ring[RING + 16 + FRAME_MAX] __attribute__((aligned(4)));
static uint8_t frames[SEND_SLOTS][FRAME_MAX] __attribute__((aligned(4)));
static uint16_t card; /* its first port; 0: none */
static uint32_t read_at, slot;
static uint8_t mac[6], ip[4];

static void copy(uint8_t *to, const uint8_t *from, uint32_t n)
{
    while (n--)
        *to++ = *from++;
}

static uint32_t equal(const uint8_t *a, const uint8_t *b, uint32_t n)
{
    while (n && *a == *b)
        a++, b++, n--;
    return !n;
}

static uint32_t get16(const uint8_t *p)
{
    return (uint32_t)p[0] << 8 | p[1];
}

static void put16(uint8_t *p, uint32_t v)
{
    p[0] = (uint8_t)(v >> 8);
    p[1] = (uint8_t)v;
}

/* ---- the card ---- */

static uint32_t pci(uint32_t device, uint32_t reg)
{
    outl(0xCF8, 0x80000000U | device << 11 | reg);
    return inl(0xCFC);
}

uint16_t pci_find(uint32_t id)
{
    for (uint32_t device = 0; device < 32; device++) {
        if (pci(device, 0) != id)
            continue;
        const uint32_t command = pci(device, 4);
        outl(0xCFC, command | 5); /* its ports, and memory that it reads and writes itself */
        return (uint16_t)(pci(device, 0x10) & 0xFFFC);
    }
    return 0;
}

static void send(uint32_t len)
{
    while (len < 60)
        frames[slot][len++] = 0;
    outl((uint16_t)(card + SEND_ADDRESS + 4 * slot), (uint32_t)frames[slot]);
    outl((uint16_t)(card + SEND_STATUS + 4 * slot), len);
    slot = (slot + 1) % SEND_SLOTS;
}

/* ---- what is answered ---- */

static uint8_t *reply_to(const uint8_t *frame, uint32_t type)
{
    uint8_t *reply = frames[slot];
    copy(reply, frame + 6, 6);
    copy(reply + 6, mac, 6);
    put16(reply + 12, type);
    return reply + ETHER;
}

static void answer_arp(const uint8_t *frame)
{
    const uint8_t *asked = frame + ETHER;
    if (get16(asked + 6) != 1 || !equal(asked + 24, ip, 4))
        return;
    uint8_t *arp = reply_to(frame, TYPE_ARP);
    copy(arp, asked, 6);
    put16(arp + 6, 2);
    copy(arp + 8, mac, 6);
    copy(arp + 14, ip, 4);
    copy(arp + 18, asked + 8, 10); /* who asked */
    send(ETHER + 28);
}

static uint32_t sum(const uint8_t *p, uint32_t n, uint32_t start)
{
    for (; n > 1; n -= 2, p += 2)
        start += get16(p);
    while (start >> 16)
        start = (start & 0xFFFF) + (start >> 16);
    return start;
}

/* Numbers of ours begin at 0: nothing of a connection is kept here. */
static void answer_tcp(const uint8_t *frame)
{
    const uint8_t *in = frame + ETHER, *tcp_in = in + 4 * (in[0] & 15);
    if (in[9] != 6 || !equal(in + 16, ip, 4) ||
        (tcp_in[13] & (TCP_SYN | TCP_ACK | TCP_RST)) != TCP_SYN)
        return;
    uint8_t *out = reply_to(frame, TYPE_IP), *tcp = out + 20;
    for (uint32_t i = 0; i < 40; i++)
        out[i] = 0;
    out[0] = 0x45;
    put16(out + 2, 40);
    out[8] = 64;
    out[9] = 6;
    copy(out + 12, ip, 4);
    copy(out + 16, in + 12, 4);
    put16(out + 10, ~sum(out, 20, 0));
    copy(tcp, tcp_in + 2, 2);
    copy(tcp + 2, tcp_in, 2);
    copy(tcp + 8, tcp_in + 4, 4);
    for (uint32_t i = 11; ++tcp[i] == 0 && i > 8; i--)
        ;
    tcp[12] = 5 << 4;
    tcp[13] = TCP_SYN | TCP_ACK;
    put16(tcp + 14, 1024);
    put16(tcp + 16, ~sum(tcp, 20, sum(out + 12, 8, 6 + 20)));
    send(ETHER + 40);
}

void net_start(const char *address)
{
    card = address ? pci_find(CARD) : 0;
    if (!card)
        return;
    for (uint32_t i = 0; i < 4; i++, address++)
        for (; *address >= '0' && *address <= '9'; address++)
            ip[i] = (uint8_t)(ip[i] * 10 + *address - '0');
    for (uint16_t i = 0; i < 6; i++)
        mac[i] = inb((uint16_t)(card + i));
    outb((uint16_t)(card + POWER), 0);
    outb((uint16_t)(card + COMMAND), COMMAND_RESET);
    while (inb((uint16_t)(card + COMMAND)) & COMMAND_RESET)
        ;
    outl((uint16_t)(card + RECEIVE_ADDRESS), (uint32_t)ring);
    outw((uint16_t)(card + INTERRUPTS), 0);
    outb((uint16_t)(card + COMMAND), COMMAND_RECEIVE_SEND);
    outl((uint16_t)(card + RECEIVE_CONFIG), TO_ME_AND_ALL);
}

void net_answer(void)
{
    while (card && !(inb((uint16_t)(card + COMMAND)) & COMMAND_RING_EMPTY)) {
        const volatile uint8_t *head = ring + read_at; /* status, length with a checksum of 4 */
        const uint32_t len = head[2] | (uint32_t)head[3] << 8;
        const uint8_t *frame = (const uint8_t *)head + 4;

        if (get16(frame + 12) == TYPE_ARP)
            answer_arp(frame);
        else if (get16(frame + 12) == TYPE_IP)
            answer_tcp(frame);
        read_at = ((read_at + 4 + len + 3) & ~3U) % RING;
        outw((uint16_t)(card + READ_UP_TO), (uint16_t)(read_at - 16));
    }
}
