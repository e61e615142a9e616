/* fragile [DATABASE]: answers HTTP on port 8080, and as PID 1 ignores SIGTERM. It exits if it cannot connect to the
   database's address, when that connection ends, and after $REQUESTS requests. With $ONCE, it only starts once.
   With the argument "-", it completes at once, and with $JOB after $DELAY seconds. A server also listens only after
   that delay. The argument "?" asks whether it does. It logs $GREETING when it starts. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

static int listen_at(int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    int own = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(own, (void *)&address, sizeof address) || listen(own, 128)) exit(1);
    return own;
}

int main(int count, char **words) {
    int database = -1, left = getenv("REQUESTS") ? atoi(getenv("REQUESTS")) : -1;
    if (count > 1 && *words[1] == '-') return 0;
    if (count > 1 && *words[1] == '?') {
        struct sockaddr_in own = {AF_INET, htons(5432), {htonl(INADDR_LOOPBACK)}};
        return connect(socket(AF_INET, SOCK_STREAM, 0), (void *)&own, sizeof own) != 0;
    }
    dprintf(1, "%s\n", getenv("GREETING") ? getenv("GREETING") : "start");
    if (getenv("DELAY")) sleep(atoi(getenv("DELAY")));
    if (getenv("JOB")) return 0;
    if (getenv("ONCE") && open("/started", O_CREAT | O_EXCL, 0600) < 0) return 2;
    if (count > 1) {
        struct sockaddr_in address = {AF_INET, htons(5432), {inet_addr(words[1])}};
        struct timeval timeout = {.tv_usec = 300000};
        database = socket(AF_INET, SOCK_STREAM, 0);
        setsockopt(database, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
        if (connect(database, (void *)&address, sizeof address)) return 3;
    }
    listen_at(5432);
    struct pollfd sockets[] = {{listen_at(8080), POLLIN}, {database, POLLIN}};
    int journal = open("/store/journal", O_WRONLY | O_CREAT | O_APPEND, 0600);
    while (left--) {
        char text[4096];
        poll(sockets, 2, -1);
        if (sockets[1].revents) return 4;
        int client = accept(sockets[0].fd, 0, 0);
        if (journal >= 0 && (write(journal, ".", 1) < 0 || fsync(journal))) return sleep(4), 5;
        if (read(client, text, sizeof text) > 0) dprintf(client, "HTTP/1.1 204 OK\r\nConnection: close\r\n\r\n");
        close(client);
    }
    return 6;
}
