#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_base/kind.h"

// The requests to /v1/folder/, whose messages are in agent/schema/folders.proto.
namespace steppe::cli::declared {

using FolderObjects = std::vector<schema::FolderObject>;

schema::FolderKey key_on_wire(const Key& key);
Key key_of(const schema::FolderKey& key);

// What "wait" needs of a job of Session::sent.
schema::FolderObject awaited_job(const Session& session, const Key& key);

// Sends the objects to "plan", "apply" or "wait" with the session's options, in as few requests as their size allows.
// The reply has their verdicts in their order, without the values of secret inputs. After a refusal, "apply" has no
// more. kNotFound from a Nomad.
io::Task<Result<schema::FolderReply>> ask_servers(Session& session, std::string method, FolderObjects objects);

// Asks "apply", and prints each job that is submitted. A refusal is an error, unless it is for harms that the user
// then agrees to.
io::Task<Result<>> tell_servers(Session& session, FolderObjects objects);

std::string without_secrets(std::string text, const Inputs& secrets);

}  // namespace steppe::cli::declared
