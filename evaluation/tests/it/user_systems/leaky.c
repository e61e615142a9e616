/* Logs its secrets, and quotes them in each answer on port 8080. It connects to nothing.
   It exits after as many answers as ANSWERS says. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv) {
    static char text[4096], key[64], secrets[256];
    read(open("/run/secrets/key", O_RDONLY), key, sizeof key - 1);
    int length = sprintf(secrets, "ERROR with %s %s %s", getenv("CHAT_TOKEN"), argv[argc - 1], key);
    dprintf(1, "%s\n", secrets);
    int left = atoi(getenv("ANSWERS")), own = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8080)};
    if (!left || bind(own, (void *)&address, sizeof address) || listen(own, 128)) return 1;
    while (left) {
        int client = accept(own, 0, 0);
        if (read(client, text, sizeof text) > 0)
            dprintf(client, "HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", --left % 2 ? 200 : 500, length, secrets);
        close(client);
    }
    dprintf(1, "%s\n", secrets);
    return 1;
}
