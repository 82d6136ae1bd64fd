#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "agent/fetch/artifact_child.h"
#include "agent/fetch/fetcher.h"
#include "agent/lib/resolver/resolver.h"
#include "init/io/child.h"

namespace steppe::client {

class ClusterContent;
class SharedDownloads;

// What the node's owner decides for all artifacts: `client { artifact { ... } }`.
struct ArtifactSettings {
  archive::Limits limits;
  Bytes max_download = Bytes::gib(100);
  int64_t time_limit_s = 1800;  // for a download without data, and for a whole Git checkout
  // For the process that fetches, which gets nothing else of the agent's: KEY=value. What SSL_CERT_FILE and SSL_CERT_DIR
  // name may be read there.
  std::vector<std::string> environment;
  // Where the node's allocs are: their files can be read by anybody who knows their names, and are still nobody else's.
  std::string alloc_dir;
  resolver::CatalogLookup catalog = {};
  std::vector<std::string> allowed_paths = {"/"};  // A local source must lie in one of these, or in its own allocation.
  // Both outlive the fetcher.
  ClusterContent* content = nullptr;  // null: uploads are refused
  SharedDownloads* shared = nullptr;  // null: each file comes from its origin
};

// Of the agent's environment: where OpenSSL finds whom to trust, and the variables that `names` lists, by commas.
std::vector<std::string> artifact_environment(const std::map<std::string, std::string, std::less<>>& environment, std::string_view names);

// The agent runs itself for each artifact: `program artifact-fetch`, whose main() calls run_artifact_command().
inline constexpr const char* kArtifactCommand = "artifact-fetch";
int run_artifact_command(const std::vector<std::string>& arguments);
// `loop` outlives it; `program` is the agent's own absolute path. With `arguments` it must end in artifact_fetch_main(3, 4, 5).
std::unique_ptr<ArtifactFetcher> make_artifact_fetcher(io::Loop& loop, const std::string& program, ArtifactSettings settings,
                                                       std::vector<std::string> arguments = {kArtifactCommand});

}  // namespace steppe::client
