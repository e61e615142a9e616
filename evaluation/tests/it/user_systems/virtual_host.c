/* A proxy on the port PORT. It serves only the host localhost:1, and its upstream is down for the first 3 requests. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int main() {
    struct sockaddr_in at = {AF_INET, htons(atoi(getenv("PORT"))), {inet_addr(getenv("BIND"))}};
    int server = socket(AF_INET, SOCK_STREAM, 0), requests = 0;
    if (bind(server, (void *)&at, sizeof at) || listen(server, 128)) return 1;
    for (int client; (client = accept(server, 0, 0)) >= 0; close(client)) {
        char text[4096] = "";
        if (read(client, text, sizeof text - 1) <= 0) continue;
        const char *status = !strcasestr(text, "\nhost: localhost:1\r") ? "400 Bad Request"
            : strstr(text, "GET /health ") ? "200 OK"
            : ++requests <= 3 ? "502 Bad Gateway"
            : strstr(text, "GET / ") ? "302 Found\r\nSet-Cookie: a=b; Domain=localhost\r\nLocation: http://localhost:1/home"
            : strstr(text, "GET /back ") && strcasestr(text, "\nreferer: http://localhost:1/home\r") ? "200 OK"
            : strstr(text, "GET /home ") && strstr(text, "a=b") ? "200 OK" : "404 Not Found";
        dprintf(client, "HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", status);
    }
}
