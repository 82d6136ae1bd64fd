#pragma once

#include <string>

#include "agent/cluster/enrollment/enrollment.h"
#include "agent/cluster/server_files/server_files.h"
#include "init/machine/join_token.h"

// The console and the set-up page leave orders for work that needs a stopped agent. The agent carries them out before
// it opens its data. Each may be cut off at any point. All calls block.
namespace steppe::rescue {

// Only a machine has this directory (init/machine/console/agent_socket.h).
inline constexpr const char* kConsoleDirectory = "/run/steppe/console";
inline constexpr std::string_view kRecoveryOrder = "recover";

// Recovers the quorum if that was ordered, or if a recovery was cut off.
Result<> recover_if_ordered(server_files::MakeServerFiles files, const std::string& console_directory,
                            const std::string& data_dir);

// Adds the server that was named to the enrollment, if there are both.
Result<> remember_named_server(const std::string& console_directory, const std::string& data_dir);
// Returns the token with the server that was named as its first address.
machine::JoinToken with_named_server(const std::string& console_directory, machine::JoinToken token);

// Restores the snapshot in the directory `config` beside `data_dir`, if it was left for this token
// (init/machine/restore_order.h). The token becomes an administrator's. An earlier server directory is set aside.
Result<> restore_if_ordered(server_files::MakeServerFiles files, const std::string& data_dir,
                            const enrollment::Applicant& who, const Secret& first_token);

}  // namespace steppe::rescue
