#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace steppe::bench {

// Says why, and ends the program; its agents end with it.
[[noreturn]] void give_up(std::string_view why);

// A blocking HTTP/1.1 connection to 127.0.0.1 that does as little as it can: it shares the processors with what it
// measures. Bodies are not unpacked. Gives up at any failure, and at any status but 200.
class Connection {
 public:
  static constexpr std::string_view kGzip = "Accept-Encoding: gzip\r\n";

  // Tries until somebody listens, for a minute at most.
  explicit Connection(uint16_t port);
  Connection(const Connection&) = delete;
  ~Connection();

  // `line`: "GET /v1/jobs".
  void send(std::string_view line, std::string_view headers = {}, std::string_view body = {}) const;
  // The body; valid until the next answer.
  const std::string& receive();
  const std::string& ask(std::string_view line, std::string_view headers = {}, std::string_view body = {});
  uint64_t index() const { return index_; }  // X-Nomad-Index of the last answer
  bool answer_waits() const;

 private:
  size_t read_some(char* into, size_t most) const;
  std::string read_through(std::string_view end);
  void read_body(size_t size);

  int fd_ = -1;
  std::string unread_, body_;
  uint64_t index_ = 0;
};

// The number that follows `key`; 0 where there is none.
uint64_t number_after(const std::string& text, std::string_view key);

}  // namespace steppe::bench
