#include "bench/nomad/connection.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <format>
#include <thread>

namespace steppe::bench {

void give_up(std::string_view why) {
  std::fputs(std::format("bench-nomad: {}\n", why).c_str(), stderr);
  std::_Exit(1);
}

uint64_t number_after(const std::string& text, std::string_view key) {
  const size_t at = text.find(key);
  return at == std::string::npos ? 0 : std::strtoull(text.c_str() + at + key.size(), nullptr, 10);
}

Connection::Connection(uint16_t port) {
  const sockaddr_in to{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  const timeval patience{.tv_sec = 90};
  for (int attempt = 0; attempt < 6000; ++attempt) {
    fd_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd_ < 0) give_up("no more sockets: raise the limit of open files");
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    if (::connect(fd_, reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0) return;
    ::close(fd_);
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  give_up(std::format("nobody listens on port {}: see the agents' logs", port));
}

Connection::~Connection() { ::close(fd_); }

void Connection::send(std::string_view line, std::string_view headers, std::string_view body) const {
  const std::string length = body.empty() ? "" : std::format("Content-Length: {}\r\n", body.size());
  const std::string request = std::format("{} HTTP/1.1\r\nHost: 127.0.0.1\r\n{}{}\r\n{}", line, headers, length, body);
  if (::send(fd_, request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request))
    give_up(std::format("cannot send {}", line));
}

size_t Connection::read_some(char* into, size_t most) const {
  const ssize_t count = ::recv(fd_, into, most, 0);
  if (count <= 0) give_up("an agent does not answer: see its log");
  return static_cast<size_t>(count);
}

std::string Connection::read_through(std::string_view end) {
  std::array<char, 16 << 10> bytes;
  while (!unread_.contains(end)) unread_.append(bytes.data(), read_some(bytes.data(), bytes.size()));
  std::string text = unread_.substr(0, unread_.find(end) + end.size());
  unread_.erase(0, text.size());
  return text;
}

void Connection::read_body(size_t size) {
  const size_t end = body_.size() + size;
  body_.append(unread_, 0, size);
  unread_.erase(0, size);
  body_.resize_and_overwrite(end, [this, end, at = body_.size()](char* bytes, size_t) mutable {
    while (at < end) at += read_some(bytes + at, end - at);
    return end;
  });
}

const std::string& Connection::receive() {
  const std::string head = read_through("\r\n\r\n");
  index_ = number_after(head, "X-Nomad-Index:");
  body_.clear();
  read_body(number_after(head, "Content-Length:"));
  for (bool more = head.contains("Transfer-Encoding: chunked"); more;) {
    const size_t size = std::strtoull(read_through("\r\n").c_str(), nullptr, 16);
    read_body(size);
    read_through("\r\n");
    more = size > 0;
  }
  if (!head.starts_with("HTTP/1.1 200")) give_up(head + body_);
  return body_;
}

const std::string& Connection::ask(std::string_view line, std::string_view headers, std::string_view body) {
  send(line, headers, body);
  return receive();
}

bool Connection::answer_waits() const {
  char byte = 0;
  return ::recv(fd_, &byte, 1, MSG_PEEK | MSG_DONTWAIT) >= 0;
}

}  // namespace steppe::bench
