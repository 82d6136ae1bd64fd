#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/client/network/attachment.h"
#include "init/io/child.h"

// Networks that CNI plugins make (the CNI specification, 0.3.0 to 1.1.0).
namespace steppe::network {

// The configurations of a directory by network name, each as a list of plugins. A file that is none is named in
// `problems`. Blocks.
std::map<std::string, std::string> read_cni_configs(const std::string& directory, std::vector<std::string>& problems);

// What each plugin of attachment.cni_config is given, with attachment.cni_result as the result before it. Pure.
struct CniCall {
  std::string type, input;
};
Result<std::vector<CniCall>> cni_calls(const Attachment& attachment);

// ADD sets the attachment's result and addresses. `search_path` is directories separated by colons.
io::Task<Result<>> cni_add(io::Loop& loop, io::Processes& processes, std::string search_path, Attachment& attachment);
// Calls every plugin, the last first, also after one has failed. The namespace may be gone.
io::Task<Result<>> cni_delete(io::Loop& loop, io::Processes& processes, std::string search_path,
                              const Attachment& attachment);

}  // namespace steppe::network
