#include "agent/lib/resolver/resolver.h"

#include <ares.h>
#include <netdb.h>

#include <array>
#include <format>
#include <map>
#include <optional>

#include "agent/lib/resolver/unknown_name.h"
#include "init/base/text.h"
#include "init/io/hang_guard.h"
#include "init/io/resolve.h"

namespace steppe::resolver {
namespace {

using Addresses = std::vector<io::Address>;

constexpr size_t kMaxAddresses = 8;
constexpr Duration kLongestLookup = std::chrono::seconds(30);

// One question to c-ares, with a channel of its own: that reads /etc/resolv.conf as it is now, and keeps no socket or
// thread while nobody asks.
class Question {
 public:
  explicit Question(io::Loop& loop) : loop_(loop), ready_(loop) {}
  Question(const Question&) = delete;
  ~Question() {
    if (channel_ != nullptr) ::ares_destroy(channel_);
  }

  // ARES_SUCCESS, or why there are no addresses.
  io::Task<Result<int>> ask(const std::string& host, const std::string& servers, io::Deadline deadline) {
    ares_options options{};
    options.sock_state_cb = socket_changed;
    options.sock_state_cb_data = this;
    int status = ::ares_init_options(&channel_, &options, ARES_OPT_SOCK_STATE_CB);
    if (status == ARES_SUCCESS && !servers.empty()) status = ::ares_set_servers_ports_csv(channel_, servers.c_str());
    if (status != ARES_SUCCESS) co_return status;

    const ares_addrinfo_hints hints{.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    ::ares_getaddrinfo(channel_, host.c_str(), nullptr, &hints, answered, this);
    while (!status_) {
      STEPPE_CO_TRY_VOID(watch_sockets());
      (void)co_await ready_.wait({std::min(deadline.at, next_timeout()), deadline.stop});
      ready_.reset();
      if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "stopped");

      const std::vector<ares_fd_events_t> events = std::exchange(events_, {});
      ::ares_process_fds(channel_, events.data(), events.size(), ARES_PROCESS_FLAG_NONE);
      if (!status_ && loop_.now() >= deadline.at) co_return ARES_ETIMEOUT;
    }
    co_return *status_;
  }

  const std::vector<std::string>& addresses() const { return addresses_; }

 private:
  struct Interest {
    bool wanted = false;
    io::Loop::WatchId watch = 0;
  };
  using SocketSide = std::pair<ares_socket_t, io::Readiness>;

  // c-ares calls it before it closes a socket, too.
  static void socket_changed(void* data, ares_socket_t socket, int readable, int writable) {
    auto& self = *static_cast<Question*>(data);
    self.set_interest({socket, io::Readiness::kReadable}, readable != 0);
    self.set_interest({socket, io::Readiness::kWritable}, writable != 0);
  }

  static void answered(void* data, int status, int /*timeouts*/, ares_addrinfo* found) {
    auto& self = *static_cast<Question*>(data);
    self.status_ = status;
    if (found == nullptr) return;

    for (const ares_addrinfo_node* one = found->nodes; one != nullptr; one = one->ai_next) {
      std::array<char, NI_MAXHOST> ip;
      if (::getnameinfo(one->ai_addr, one->ai_addrlen, ip.data(), ip.size(), nullptr, 0, NI_NUMERICHOST) == 0)
        self.addresses_.emplace_back(ip.data());
    }
    ::ares_freeaddrinfo(found);
  }

  void set_interest(SocketSide side, bool wanted) {
    Interest& interest = interests_[side];
    interest.wanted = wanted;
    if (!wanted && interest.watch != 0) loop_.unwatch(std::exchange(interest.watch, 0));
  }

  // A watch of the loop fires once.
  Result<> watch_sockets() {
    for (auto& [side, interest] : interests_) {
      if (!interest.wanted || interest.watch != 0) continue;
      STEPPE_TRY(interest.watch, loop_.watch(side.first, side.second, [this, side] { socket_ready(side); }));
    }
    return {};
  }

  void socket_ready(SocketSide side) {
    interests_[side].watch = 0;
    const bool readable = side.second == io::Readiness::kReadable;
    events_.push_back({side.first, static_cast<unsigned>(readable ? ARES_FD_EVENT_READ : ARES_FD_EVENT_WRITE)});
    ready_.set();
  }

  MonoTime next_timeout() const {
    timeval most{.tv_sec = 1}, left{};
    const timeval* next = ::ares_timeout(channel_, &most, &left);
    return loop_.now() + std::chrono::seconds(next->tv_sec) + std::chrono::microseconds(next->tv_usec);
  }

  io::Loop& loop_;
  io::Event ready_;
  std::map<SocketSide, Interest> interests_;
  std::vector<ares_fd_events_t> events_;
  std::optional<int> status_;
  std::vector<std::string> addresses_;
  ares_channel_t* channel_ = nullptr;
};

Error unresolved(std::string_view host, std::string_view why) {
  return {Code::kUnavailable, std::format("resolve {}: {}", host, why)};
}

io::Task<Result<Addresses>> ask_c_library(io::Loop& loop, std::string host, uint16_t port, io::Deadline deadline) {
  io::HangGuard guard(loop);
  Result<Addresses> found = co_await guard.run([host, port] { return io::resolve(host, port); }, std::move(deadline));
  if (!found.ok() && found.error().code() == Code::kTimeout)
    co_return unresolved(host, "the host's resolver does not answer");
  co_return found;
}

}  // namespace

io::Task<bool> is_unknown_name(io::Loop& loop, std::string host, io::Deadline deadline) {
  Question question(loop);
  const Result<int> status = co_await question.ask(host, "", deadline);
  co_return status.ok() && (*status == ARES_ENOTFOUND || *status == ARES_ENODATA);
}

bool is_catalog_name(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  const std::string name = lower(host);
  return name.ends_with(".consul") || name.ends_with(".nomad");
}

Result<std::string> unless_refused(const std::string& host, std::string answer) {
  if (answer.starts_with('!')) return unresolved(host, answer.substr(1));
  return answer;
}

std::string name_in_namespace(std::string_view host, std::string_view space) {
  constexpr std::string_view kService = ".service.";
  std::string name = lower(host);
  const size_t at = name.rfind(kService);
  if (at == std::string::npos || name.find(".ns.", at + kService.size()) != std::string::npos) return "";
  return name.insert(at + kService.size(), std::format("{}.ns.", space));
}

io::Task<Result<Addresses>> resolve(io::Loop& loop, std::string host, uint16_t port, io::Deadline deadline,
                                    Sources sources) {
  deadline.at = std::min(deadline.at, loop.now() + kLongestLookup);
  if (sources.catalog && is_catalog_name(host)) {
    std::string listed = co_await sources.catalog(host, deadline);
    STEPPE_CO_TRY(listed, unless_refused(host, listed));
    if (!listed.empty()) host = std::move(listed);  // which may be another name
  }
  if (host.contains(':') || host.find_first_not_of("0123456789.") == std::string::npos)
    co_return Addresses{{.ip = host, .port = port}};

  Question question(loop);
  STEPPE_CO_TRY(const int status, co_await question.ask(host, sources.servers, deadline));

  Addresses addresses;
  for (const std::string& ip : question.addresses()) {
    if (addresses.size() < kMaxAddresses) addresses.push_back({.ip = ip, .port = port});
  }
  if (!addresses.empty()) co_return addresses;

  // The C library would wait for the same name servers, on a thread.
  if (status == ARES_ETIMEOUT) co_return unresolved(host, "the name server does not answer");
  if (!sources.servers.empty()) co_return unresolved(host, ::ares_strerror(status));
  co_return co_await ask_c_library(loop, std::move(host), port, std::move(deadline));
}

}  // namespace steppe::resolver
