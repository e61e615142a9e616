/* Without arguments, a database that echoes bytes on port 8080.
   `pool ADDRESS MS` is an HTTP server that keeps one connection to it, with this timeout, or none for 0. It logs how
   many milliseconds each query took. */
#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

static long now_ms(void) {
    struct timeval now;
    gettimeofday(&now, NULL);
    return now.tv_sec * 1000 + now.tv_usec / 1000;
}

static int query(struct sockaddr_in6 *address, int timeout_ms) {
    static int db = -1;
    if (db < 0) {
        struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
        db = socket(AF_INET6, SOCK_STREAM, 0);
        setsockopt(db, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
        setsockopt(db, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
        connect(db, (struct sockaddr *)address, sizeof *address);
    }
    char byte = 0;
    long began = now_ms();
    if (write(db, &byte, 1) == 1 && read(db, &byte, 1) == 1) {
        dprintf(1, "%ld\n", now_ms() - began);
        return 200;
    }
    perror("query");
    close(db);
    db = -1;
    return 503;
}

int main(int argc, char **argv) {
    signal(SIGPIPE, SIG_IGN);
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_port = htons(8080)};
    int listener = socket(AF_INET6, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 512)) return 1;
    if (argc > 1) inet_pton(AF_INET6, argv[1], &address.sin6_addr);
    for (int client; (client = accept(listener, NULL, NULL)) >= 0; close(client)) {
        char request[4096];
        if (argc == 1 && fork() == 0) {
            while (read(client, request, 1) == 1) write(client, request, 1);
            return 0;
        }
        if (argc > 1 && read(client, request, sizeof request) > 0) {
            int status = query(&address, atoi(argv[2]));
            dprintf(client, "HTTP/1.1 %d \r\nConnection: close\r\nContent-Length: 0\r\n\r\n", status);
        }
    }
}
