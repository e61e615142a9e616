/* Answers HTTP on port 8080, and sends a datagram to each argument every 2 ms.
   Logs its start and the sender of each datagram that arrives, with the time in milliseconds. */
#include <arpa/inet.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static void note(const char *what) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    dprintf(1, "%s %ld\n", what, now.tv_sec * 1000 + now.tv_nsec / 1000000);
}

int main(int argc, char **argv) {
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_port = htons(8080)};
    socklen_t size = sizeof address;
    char text[4096];
    int is_http = fork() == 0;
    int own = socket(AF_INET6, is_http ? SOCK_STREAM : SOCK_DGRAM | SOCK_NONBLOCK, 0);
    if (bind(own, (void *)&address, size)) return 1;
    while (is_http && listen(own, 128) == 0) {
        int client = accept(own, 0, 0);
        if (read(client, text, sizeof text) > 0)
            dprintf(client, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 4\r\n\r\nnull");
        close(client);
    }
    for (note("start");; usleep(2000)) {
        for (int i = 1; i < argc; i++) {
            inet_pton(AF_INET6, argv[i], &address.sin6_addr);
            sendto(own, "x", 1, 0, (void *)&address, size);
        }
        while (recvfrom(own, text, 1, 0, (void *)&address, &size) > 0)
            note(inet_ntop(AF_INET6, &address.sin6_addr, text, sizeof text));
    }
}
