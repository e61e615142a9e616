/* Registers in files of /store, over HTTP on port 8080: GET /KEY and PUT /KEY/VALUE. It syncs only if SYNC=1.
   It needs the file that its image has in /store. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(8080)};
    int own = socket(AF_INET, SOCK_STREAM, 0);
    signal(SIGTERM, _exit);
    if (access("/store/initial", W_OK) || bind(own, (void *)&address, sizeof address) || listen(own, 128)) return 1;
    dprintf(1, "version %s\n", getenv("VERSION"));
    for (int client; (client = accept(own, 0, 0)) >= 0; close(client)) {
        char text[4096] = "", path[32];
        int key, value;
        if (read(client, text, sizeof text - 1) <= 0) continue;
        int fields = sscanf(text, "%*s /%d/%d", &key, &value);
        if (fields < 1) continue;
        sprintf(path, "/store/%d", key);
        int file = open(path, O_RDWR | O_CREAT, 0600);
        if (file < 0) return 2;
        if (fields == 2 && (dprintf(file, "%-11d", value) < 0 || (atoi(getenv("SYNC")) && fsync(file)))) return 3;
        int has_value = pread(file, text, 11, 0) == 11 && text[0];
        close(file);
        dprintf(client, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 11\r\n\r\n%-11.11s", has_value ? text : "null");
    }
}
