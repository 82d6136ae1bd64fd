#pragma once

#include <string>
#include <string_view>

#include "agent/client/volumes/node_link.h"
#include "agent/schema/homes.pb.h"

// Says where a home's data lies on this node, by the rules that a job's mount of it would meet.
namespace steppe::client {

// Returns where the named volume, host volume or host path lies, or would lie. Only the kind and name of `data` count.
// kNotFound: the node offers no such host volume. kDenied: this node would not let a job of the namespace write there.
// kInvalid: the name is none of that kind. The servers check the namespace of a dynamic volume. Loop thread.
Result<std::string> data_path(const NodeLink& node, std::string_view space, const schema::HomeData& data);

// (blocks) Follows the symbolic links in the path that data_path() has given for a host path, and applies the rules again.
// Call it before the path is read or written, and use what it returns. The path need not exist.
Result<std::string> resolve_host_path(const VolumeSettings& settings, const std::string& path);

// (blocks) Makes the directory of a named volume or a host path, unless it exists. A machine must have a data partition.
Result<> make_data_directory(const VolumeSettings& settings, std::string_view kind, const std::string& path);

}  // namespace steppe::client
