#pragma once

#include <string>
#include <string_view>

#include "init/io/stream.h"

// The machine service asks the agent of the same image through a Unix socket that only root can reach. A connection
// carries one request and one answer, and each ends where its direction is shut down.
//
//   status           gives lines "name TEXT", "ui URL", "cluster TEXT" and "problem TEXT", and "joined" while it is so
//   server ADDRESS   checks that server and uses it
//   token            gives a new administrator's token
//   recovery-plan    says what `recover` would do
//   recover          makes this server the cluster's only one
namespace steppe::console {

// The machine service makes this directory in /run/steppe. An agent that finds it listens there.
inline constexpr std::string_view kDirectory = "console";
inline constexpr std::string_view kSocketName = "agent.sock";
// Holds a server's API address for the agent's next start. A second line may have its RPC address.
inline constexpr std::string_view kNamedServerFile = "server";

io::Task<Result<std::string>> read_message(io::Stream& stream, io::Deadline deadline);
std::string encode_answer(const Result<std::string>& answer);

// kNotFound means that no agent listens, and kDenied carries the agent's own error.
io::Task<Result<std::string>> ask_agent(io::Network& network, std::string directory, std::string request,
                                        io::Deadline deadline);

}  // namespace steppe::console
