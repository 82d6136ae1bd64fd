// steppe-gpu SOCKET ADDRESS: makes the calls for one card that may never return, so that the agent does not.
//
// A packet from the agent holds commands, and the answer holds one reply for each; every command and reply ends in a
// NUL. The words of a command are separated by tabs. A reply is "CODE" or "CODE TEXT", where 0 is success.
//
//   read PATH            the first 2 KiB of a file. CODE is an errno
//   head PATH            its first 8 bytes as a signed number
//   write PATH TEXT      CODE is an errno
//   open PATH            opens and closes a device node. CODE is an errno
//   attach LIBRARY       loads NVML and opens the card. CODE is NVML's, here and below
//   call SYMBOL ARG...   an NVML function. ARG is an integer, "card", or room for a result, which TEXT then holds:
//                        "int", "int2" (two of 32 bits), "long3" (three of 64 bits) or "text"
//   xids                 the critical Xid errors since the last time
//   undo [COMMAND]       adds a command to run when the agent is gone or silent for a minute; alone, forgets them
//
// A second process, steppe-fan, runs the undo commands if this one is killed, crashes or hangs in the driver.
//
// No heap and no C++ runtime: the program has to start with the C library of any host.
#include <dlfcn.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <initializer_list>

namespace {

constexpr size_t kPacketSize = 65536, kReplySize = 2048, kMostArguments = 5;
constexpr int kSilenceMs = 60'000;
// nvmlReturn_t of nvml.h.
constexpr int kUninitialized = 1, kInvalidArgument = 2, kLibraryNotFound = 12, kFunctionNotFound = 13;

struct Nvml {
  void* library = nullptr;
  void* card = nullptr;
  void* events = nullptr;

  // Every function that is called here takes at most five integers or pointers, which are passed in registers.
  int call(const char* symbol, uintptr_t a = 0, uintptr_t b = 0, uintptr_t c = 0, uintptr_t d = 0,
           uintptr_t e = 0) const {
    if (library == nullptr) return kUninitialized;
    using Function = int (*)(uintptr_t, uintptr_t, uintptr_t, uintptr_t, uintptr_t);
    const auto function = reinterpret_cast<Function>(dlsym(library, symbol));
    return function == nullptr ? kFunctionNotFound : function(a, b, c, d, e);
  }
};

struct Reply {
  char text[kReplySize] = {};
  size_t size = 0;

  void add(int64_t number) {
    if (size + 24 > sizeof text) return;
    if (size > 0) text[size++] = ' ';
    size = static_cast<size_t>(std::to_chars(text + size, text + sizeof text, number).ptr - text);
  }
  void add(const char* more) { size += strlen(strncpy(text + size, more, sizeof text - size - 1)); }
};

template <class T>
uintptr_t word_of(T* pointer) {
  return reinterpret_cast<uintptr_t>(pointer);
}
bool is(const char* word, const char* name) { return strcmp(word, name) == 0; }

int64_t number_of(const char* word) {
  int64_t number = 0;
  std::from_chars(word, word + strlen(word), number);
  return number;
}

int read_file(const char* path, void* into, size_t size) {
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0) return errno;
  const int code = read(file, into, size) < 0 ? errno : 0;
  close(file);
  return code;
}

int read_head(const char* path, Reply& reply) {
  int64_t head = 0;
  const int code = read_file(path, &head, sizeof head);
  reply.add(head);
  return code;
}

int write_file(const char* path, const char* text) {
  const int file = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
  if (file < 0) return errno;
  const int code = write(file, text, strlen(text)) < 0 ? errno : 0;
  close(file);
  return code;
}

int open_node(const char* path) {
  const int file = open(path, O_RDONLY | O_CLOEXEC);
  return file < 0 ? errno : close(file);
}

int attach(Nvml& nvml, const char* library, const char* address, Reply& reply) {
  nvml.library = dlopen(library, RTLD_NOW);
  if (nvml.library == nullptr) {
    reply.add(dlerror());
    return kLibraryNotFound;
  }
  constexpr uintptr_t kNoAttach = 2;  // NVML_INIT_FLAG_NO_ATTACH: the other cards are left alone
  int code = nvml.call("nvmlInitWithFlags", kNoAttach);
  if (code == 0) code = nvml.call("nvmlDeviceGetHandleByPciBusId_v2", word_of(address), word_of(&nvml.card));
  if (code != 0) return code;
  constexpr uintptr_t kXidCritical = 8;  // nvmlEventTypeXidCriticalError
  if (nvml.call("nvmlEventSetCreate", word_of(&nvml.events)) != 0 ||
      nvml.call("nvmlDeviceRegisterEvents", word_of(nvml.card), kXidCritical, word_of(nvml.events)) != 0) {
    nvml.events = nullptr;
  }
  return 0;
}

int take_xids(const Nvml& nvml, Reply& reply) {
  uint64_t event[4] = {};  // nvmlEventData_t: the Xid is its third word
  for (int i = 0; i < 32 && nvml.events != nullptr; ++i) {
    if (nvml.call("nvmlEventSetWait_v2", word_of(nvml.events), word_of(event), 0) != 0) break;
    reply.add(static_cast<int64_t>(event[2]));
  }
  return 0;
}

int call_nvml(const Nvml& nvml, const char* symbol, char* const* words, size_t count, Reply& reply) {
  union Room {
    char text[128];
    int32_t ints[2];
    int64_t longs[3];
  } rooms[kMostArguments] = {};
  uintptr_t arguments[kMostArguments] = {};
  for (size_t i = 0; i < count; ++i) {
    const bool number = words[i][0] == '-' || (words[i][0] >= '0' && words[i][0] <= '9');
    if (is(words[i], "card") && nvml.card == nullptr) return kUninitialized;
    arguments[i] = number                 ? static_cast<uintptr_t>(number_of(words[i]))
                   : is(words[i], "card") ? word_of(nvml.card)
                                          : word_of(&rooms[i]);
  }
  const int code = nvml.call(symbol, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4]);
  for (size_t i = 0; i < count && code == 0; ++i) {
    if (is(words[i], "text")) reply.add(rooms[i].text);
    if (is(words[i], "int") || is(words[i], "int2")) reply.add(rooms[i].ints[0]);
    if (is(words[i], "int2")) reply.add(rooms[i].ints[1]);
    for (size_t j = 0; j < 3 && is(words[i], "long3"); ++j) reply.add(rooms[i].longs[j]);
  }
  return code;
}

// In memory that both processes share.
struct Undo {
  char library[4096];  // of `attach`
  char commands[8192];
  size_t size;
};

class Session {
 public:
  Session(const char* address, Undo& undo) : address_(address), undo_(undo) {}

  // Runs the commands in `packet`, which it cuts into words. Returns the size of answer().
  size_t run_all(char* packet, size_t size) {
    size_t answered = 0;
    for (char* command = packet; command < packet + size && answered + kReplySize + 16 < kPacketSize;) {
      char* next = command + strlen(command) + 1;
      Reply reply;
      const int code = run(command, reply);
      answered += static_cast<size_t>(snprintf(answer_ + answered, kReplySize + 16, "%d %s", code, reply.text)) + 1;
      command = next;
    }
    return answered;
  }
  const char* answer() const { return answer_; }
  void undo() {
    Undo own = undo_;
    Reply ignored;
    if (own.size > 0 && own.library[0] != '\0' && nvml_.library == nullptr)
      attach(nvml_, own.library, address_, ignored);
    run_all(own.commands, own.size);
    undo_.size = 0;
  }

 private:
  int run(char* command, Reply& reply) {
    if (is(command, "undo")) {
      undo_.size = 0;
      return 0;
    }
    if (strncmp(command, "undo\t", 5) == 0) return remember(command + 5);
    char* words[kMostArguments + 2] = {};
    size_t count = 0;
    while (command != nullptr && count < kMostArguments + 2) words[count++] = strsep(&command, "\t");
    if (count == 2 && is(words[0], "read")) return read_file(words[1], reply.text, sizeof reply.text - 1);
    if (count == 2 && is(words[0], "head")) return read_head(words[1], reply);
    if (count == 2 && is(words[0], "open")) return open_node(words[1]);
    if (count == 3 && is(words[0], "write")) return write_file(words[1], words[2]);
    if (count == 2 && is(words[0], "attach")) {
      snprintf(undo_.library, sizeof undo_.library, "%s", words[1]);
      return attach(nvml_, words[1], address_, reply);
    }
    if (count == 1 && is(words[0], "xids")) return take_xids(nvml_, reply);
    if (count >= 2 && is(words[0], "call")) return call_nvml(nvml_, words[1], words + 2, count - 2, reply);
    return kInvalidArgument;
  }

  int remember(const char* command) {
    const size_t size = strlen(command) + 1;
    if (undo_.size + size > sizeof undo_.commands) return ENOSPC;
    memcpy(undo_.commands + undo_.size, command, size);
    undo_.size += size;
    return 0;
  }

  const char* address_;
  Nvml nvml_;
  char answer_[kPacketSize];
  Undo& undo_;
};

// Starts steppe-fan. Returns the pipe on which it expects signs of life, or -1.
int start_guard(int agent, Session& session, char* title) {
  int life[2];
  if (pipe2(life, O_CLOEXEC | O_NONBLOCK) != 0) return -1;
  const pid_t child = fork();
  close(life[child == 0 ? 1 : 0]);
  if (child != 0) return child > 0 ? life[1] : -1;

  close(agent);
  setsid();
  prctl(PR_SET_NAME, "steppe-fan");
  snprintf(title, strlen(title) + 1, "steppe-fan");
  char sign = 0;
  for (pollfd waiting = {life[0], POLLIN, 0};
       poll(&waiting, 1, kSilenceMs + 5'000) > 0 && read(life[0], &sign, 1) == 1;) {
  }

  alarm(kSilenceMs / 1000);
  session.undo();
  _exit(0);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const int agent = static_cast<int>(number_of(argv[1]));
  prctl(PR_SET_NAME, "steppe-gpu");
  // A service manager signals every process of the agent. This one has to outlive the agent for a moment.
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGPIPE}) signal(number, SIG_IGN);

  void* shared = mmap(nullptr, sizeof(Undo), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) return 1;
  Session session(argv[2], *static_cast<Undo*>(shared));
  const int guard = start_guard(agent, session, argv[0]);

  static char packet[kPacketSize + 1];
  for (pollfd waiting = {agent, POLLIN, 0};;) {
    const int ready = poll(&waiting, 1, kSilenceMs);
    if (ready < 0 && errno == EINTR) continue;
    const ssize_t size = ready > 0 ? read(agent, packet, kPacketSize) : 0;
    if (size <= 0 || write(guard, "", 1) != 1) break;  // without its guard, the agent starts both anew
    packet[size] = '\0';
    if (write(agent, session.answer(), session.run_all(packet, static_cast<size_t>(size))) < 0) break;
  }
  session.undo();
  _exit(0);  // NVML's exit handlers can hang on a lost card
}
