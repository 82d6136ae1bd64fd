// A service that answers each connection to its port `http` with the id of its allocation. Static, no arguments.
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

int main(void) {
  const char* alloc = getenv("NOMAD_ALLOC_ID");
  const char* port = getenv("NOMAD_PORT_http");
  if (alloc == NULL || port == NULL) return 2;
  signal(SIGPIPE, SIG_IGN);
  const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(listener, (const struct sockaddr*)&address, sizeof address) != 0 || listen(listener, 128) != 0) {
    perror("port http");
    return 1;
  }
  for (;;) {
    const int connection = accept(listener, NULL, NULL);
    if (connection < 0) continue;
    dprintf(connection, "%s\n", alloc);
    close(connection);
  }
}
