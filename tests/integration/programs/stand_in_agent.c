// Stands in for the agent where compiling and emulating it for arm64 costs too much. It reports ready, and answers one
// line for each connection to port 4646:
//   slots WORDS...   the output of `steppe-node slots WORDS...`
//   note WORD        appends WORD to a file on /state, and prints that file
//   reboot
#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

static void report_ready(void) {
  const char* path = getenv("NOTIFY_SOCKET");
  struct sockaddr_un parent = {.sun_family = AF_UNIX};
  if (!path) return;
  snprintf(parent.sun_path, sizeof parent.sun_path, "%s", path);
  if (path[0] == '@') parent.sun_path[0] = 0;
  const int out = socket(AF_UNIX, SOCK_DGRAM, 0);
  sendto(out, "READY=1\nWATCHDOG=1", 18, 0, (struct sockaddr*)&parent, sizeof parent.sun_family + strlen(path));
  close(out);
}

static void answer(int client) {
  char line[256] = "";
  char* words[16] = {"steppe-node"};
  if (!fgets(line, sizeof line, fdopen(client, "r"))) return;
  for (int i = 1; i < 15; ++i) words[i] = strtok(i == 1 ? line : NULL, " \n");
  if (!words[1]) return;
  dup2(client, 1);
  if (strcmp(words[1], "slots") == 0) execv("/usr/bin/steppe-node", words);
  if (strcmp(words[1], "reboot") == 0) kill(1, SIGINT);
  FILE* notes = words[2] ? fopen("/state/notes", "a+") : NULL;
  if (!notes) return;
  fprintf(notes, "%s ", words[2]);
  if (fseek(notes, 0, SEEK_SET) != 0) return;
  if (fgets(line, sizeof line, notes)) puts(line);
}

int main(int count, char** words) {
  // `steppe-node machine` also runs the agent to have its settings checked.
  if (count < 2 || strcmp(words[1], "agent") != 0) return 0;
  const struct sockaddr_in any = {.sin_family = AF_INET, .sin_port = htons(4646)};
  const struct timeval patience = {.tv_sec = 2};
  const int server = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  if (bind(server, (const struct sockaddr*)&any, sizeof any) != 0 || listen(server, 4) != 0) return 1;
  for (;;) {
    report_ready();
    const int client = accept(server, NULL, NULL);
    if (client >= 0 && fork() == 0) {
      answer(client);
      return 0;
    }
    close(client);
    while (waitpid(-1, NULL, WNOHANG) > 0) continue;
  }
}
