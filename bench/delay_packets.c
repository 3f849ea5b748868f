/* delay_packets DEVICE MICROSECONDS: creates a TUN device, and hands each packet that is routed to
 * it back to the kernel after that delay. Some kernels lack netem. Prints a line when it is ready.
 */
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { PACKETS_MAX = 1024, PACKET_BYTES_MAX = 1 << 16, SECOND_NS = 1000000000 };

struct packet {
    int64_t due_ns;
    ssize_t size;
    uint8_t bytes[PACKET_BYTES_MAX];
};

static struct packet ring[PACKETS_MAX];
static size_t head, tail;

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * SECOND_NS + now.tv_nsec;
}

/* The checksum offload spares both ends the checksums, as on loopback. */
static int open_device(const char *name)
{
    struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR};
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", name);
    int tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (tun < 0 || ioctl(tun, TUNSETIFF, &request) || ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM))
        err(1, "create the TUN device %s", name);
    return tun;
}

static void take_packets(int tun, int64_t delay_ns)
{
    for (; tail - head < PACKETS_MAX; tail++) {
        struct packet *packet = &ring[tail % PACKETS_MAX];
        packet->size = read(tun, packet->bytes, sizeof packet->bytes);
        if (packet->size < 0) return;
        packet->due_ns = now_ns() + delay_ns;
    }
}

static void release_packets(int tun)
{
    for (; head < tail && ring[head % PACKETS_MAX].due_ns <= now_ns(); head++) {
        const struct packet *packet = &ring[head % PACKETS_MAX];
        if (write(tun, packet->bytes, (size_t)packet->size) < 0) err(1, "return a packet");
    }
    if (head == tail) head = tail = 0;
}

static void wait_for_work(int tun)
{
    int64_t left_ns = head < tail ? ring[head % PACKETS_MAX].due_ns - now_ns() : SECOND_NS;
    struct timespec left = {left_ns / SECOND_NS, left_ns % SECOND_NS};
    struct pollfd input = {tun, tail - head < PACKETS_MAX ? POLLIN : 0, 0};
    if (left_ns > 0) ppoll(&input, 1, &left, NULL);
}

int main(int argc, char **argv)
{
    if (argc != 3) errx(2, "usage: delay_packets DEVICE MICROSECONDS");
    int64_t delay_ns = strtoll(argv[2], NULL, 10) * 1000;
    int tun = open_device(argv[1]);
    prctl(PR_SET_TIMERSLACK, 1);
    puts("ready");
    fflush(stdout);
    for (;;) {
        wait_for_work(tun);
        take_packets(tun, delay_ns);
        release_packets(tun);
    }
}
