// Without an argument, a database that only holds connections. With one, a web service in front of it.
// If BROKEN is set, the service never reconnects, and answers with that status once it has lost its connection.
#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void quit(int signal) { _exit(0); }

static int dial(const struct addrinfo *to) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    struct timeval limit = {.tv_usec = 20000};
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    if (connect(fd, to->ai_addr, to->ai_addrlen) == 0) return fd;
    close(fd);
    return -1;
}

int main(int argc, char **argv) {
    signal(SIGTERM, quit);
    signal(SIGPIPE, SIG_IGN);
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *address;
    int database = -1;
    while (argc > 1 && (getaddrinfo(argv[1], "8080", &hints, &address) || (database = dial(address)) < 0)) usleep(50000);

    struct sockaddr_in own = {.sin_family = AF_INET, .sin_port = htons(8080)};
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&own, sizeof own) || listen(listener, 256)) return 1;
    int broken = getenv("BROKEN") ? atoi(getenv("BROKEN")) : 0;
    for (;;) {
        char buffer[2048];
        int client = accept(listener, NULL, NULL);
        if (argc == 1) continue;
        if (read(client, buffer, sizeof buffer) > 0) {
            if (recv(database, buffer, 1, MSG_DONTWAIT) >= 0 || errno != EAGAIN) {
                close(database);
                database = broken ? -1 : dial(address);
            }
            int status = database >= 0 ? 200 : broken ? broken : 503;
            dprintf(client, "HTTP/1.1 %d -\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", status);
        }
        close(client);
    }
}
