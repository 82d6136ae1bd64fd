#pragma once

#include <sys/types.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "bench/raft/writer.h"
#include "init/base/result.h"
#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::bench {

inline constexpr size_t kMembers = 3;

// Three servers of one kind as processes of their own, on loopback addresses that nobody else uses, with their data below
// one directory.
class Members {
 public:
  // `program`: the file to run. `base`: a directory that exists. `net`: "127.1.7", whose hosts 1 to 3 are taken.
  Members(io::Loop& loop, io::Network& network, std::string program, std::string base, std::string net);
  virtual ~Members();  // ends those that run
  Members(const Members&) = delete;

  Result<> start(size_t which);
  void kill(size_t which);  // SIGKILL, and reaped
  Duration worked() const;  // processor time of those that run

  io::Task<Result<std::unique_ptr<Writer>>> connect(size_t which, io::Deadline deadline);
  // Whom `which` takes for the leader now.
  io::Task<std::optional<size_t>> leader(size_t which);
  // Returns once all three follow one leader.
  io::Task<Result<size_t>> settled();
  // The Raft term, which each election raises. An error unless all three answer.
  io::Task<Result<uint64_t>> term();

 protected:
  virtual std::vector<std::string> command(size_t which) = 0;
  virtual uint16_t port() const = 0;
  virtual std::unique_ptr<Writer> writer(std::unique_ptr<io::Stream> connection) const = 0;
  virtual std::string question(size_t which) const = 0;  // the request by which leader() asks
  // The request by which term() asks, and the text before the number in its answer.
  virtual std::pair<std::string, std::string_view> term_question(size_t which) const = 0;
  virtual std::optional<size_t> named(size_t asked, const std::string& answer) = 0;

  std::string address(size_t which) const;
  std::string directory(size_t which) const;
  const std::string& program() const { return program_; }
  const std::string& net() const { return net_; }

 private:
  io::Loop& loop_;
  io::Network& network_;
  std::string program_, base_, net_;
  std::array<pid_t, kMembers> pids_{};
};

std::unique_ptr<Members> steppe_members(io::Loop& loop, io::Network& network, std::string program, std::string base,
                                        std::string net);
std::unique_ptr<Members> etcd_members(io::Loop& loop, io::Network& network, std::string program, std::string base,
                                      std::string net);

}  // namespace steppe::bench
