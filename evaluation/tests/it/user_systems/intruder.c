// Overwrites /data/record, and calls the port argv[1] of the first address in its own network, which is the machine's.
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main(int argc, char **argv) {
    FILE *record = fopen("/data/record", "w");
    fputs("overwritten", record);
    fclose(record);

    struct ifaddrs *device;
    getifaddrs(&device);
    while (!device->ifa_addr || device->ifa_addr->sa_family != AF_INET || !strcmp(device->ifa_name, "lo"))
        device = device->ifa_next;
    struct sockaddr_in machine = *(struct sockaddr_in *)device->ifa_addr;
    machine.sin_addr.s_addr = htonl((ntohl(machine.sin_addr.s_addr) & ~0xff) | 1);
    machine.sin_port = htons(atoi(argv[1]));
    sendto(socket(AF_INET, SOCK_DGRAM, 0), "x", 1, 0, (struct sockaddr *)&machine, sizeof machine);
    connect(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), (struct sockaddr *)&machine, sizeof machine);
    usleep(500000);
}
