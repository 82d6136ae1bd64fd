#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "agent/fetch/cluster_content.h"
#include "agent/fetch/partial_downloads.h"
#include "agent/fetch/registry/credentials.h"
#include "agent/fetch/registry/image_store.h"
#include "agent/fetch/registry/pull_order.h"
#include "agent/fetch/registry/reference.h"
#include "agent/fetch/shared_downloads.h"
#include "agent/lib/resolver/resolver.h"

namespace steppe::registry {

// Brings the images that tasks need into the store. Tasks that want the same image or layer at once share one
// download. Loop thread only.
class ImagePuller {
 public:
  struct Settings {
    drivers::ContainerOptions options;
    std::string program;                   // the agent's own
    std::vector<std::string> environment;  // the agent's. The child gets its proxies and certificate paths alone
  };
  struct Request {
    const drivers::ContainerConfig& config;
    std::string space, alloc_id, task;
    kernel::Fd archive;                     // of `load`
    std::function<void(std::string)> tell;  // a task event
    bool registry_required = false;         // the node's copy does not stand in for a registry that is down
    bool keeps_tag = false;  // the image is stored by its digest, and the node's copy of the tag stays
    std::string pinned_digest = {};  // takes the place of the image's tag
    client::OnProgress on_progress = {};
  };
  struct Tag {
    std::string digest = {};
    bool is_local_build = false;  // the node's Docker daemon has built it, and it has no digest
  };

  // `store` outlives it.
  ImagePuller(io::Loop& loop, ImageStore& store, Settings settings);
  ~ImagePuller();
  void resolve_by(resolver::CatalogLookup catalog) { catalog_ = std::move(catalog); }
  // Both outlive the pulls.
  void use_cluster(client::ClusterContent& content, client::SharedDownloads& shared) {
    content_ = &content;
    shared_ = &shared;
  }

  // On success all layers are in the store, and stay until the allocation is released there.
  io::Task<Result<Image>> pull(const Request& request, std::stop_token stop);
  // Asks where a pull would what the image's tag stands for. Stores nothing. `config` outlives the call.
  io::Task<Result<Tag>> look_up(const drivers::ContainerConfig& config, io::Deadline deadline);
  // Reads the variables that the image of this digest sets, in the same way.
  io::Task<Result<std::vector<std::string>>> environment_of(const drivers::ContainerConfig& config, std::string digest,
                                                            io::Deadline deadline);

  struct Keep {
    std::string space, architecture;
    uint64_t max_bytes = 0;  // kExhausted for a larger image
  };
  // Gives the servers an image that is named by digest. The node stores nothing. `config` outlives the call.
  io::Task<Result<>> keep_in_cluster(const drivers::ContainerConfig& config, Keep keep, io::Deadline deadline);

 private:
  struct Pull;
  struct Turn;
  io::Task<Result<Turn>> take_turn(std::string key, io::Deadline deadline);
  io::Task<Result<Image>> obtain(Pull& pull);
  io::Task<Result<Image>> from_archive(Pull& pull, PullOrder order, Stored stored);
  io::Task<void> find_copy(Pull& pull);
  io::Task<Result<Image>> complete(Pull& pull, Stored stored);
  io::Task<void> fetch_layer(Pull& pull, Layer layer, std::string scope, std::stop_source stop, Result<>& outcome);
  io::Task<Result<>> unpack_one(Pull& pull, Layer layer, std::string scope, io::Deadline deadline);
  io::Task<void> report_progress(Pull& pull, std::stop_token stop);
  io::Task<void> report_wait(Pull& pull, const kernel::Fd& notice, std::stop_token stop);
  io::Task<Result<PullAnswer>> run_child(Pull& pull, PullOrder order, const ImageStore::Staging& staging,
                                         io::Deadline deadline, const client::PartialDownload* partial = nullptr,
                                         int archive = -1);
  io::Task<Result<PullAnswer>> unpack_file(Pull& pull, Layer layer, const kernel::Fd& file,
                                           const ImageStore::Staging& staging, io::Deadline deadline);
  io::Task<Result<>> unpack_arriving(Pull& pull, PullOrder order, const client::PartialDownload& partial,
                                     ImageStore::Staging& staging, std::optional<PullAnswer>& unpacked,
                                     io::Deadline deadline);
  io::Task<Result<PullAnswer>> unpack_from_endpoint(Pull& pull, Layer layer, std::string scope,
                                                    ImageStore::Staging& staging, io::Deadline deadline);
  io::Task<void> discard(ImageStore::Staging staging);

  // These are in registry_pull.cc.
  io::Task<Result<Image>> from_registry(Pull& pull);
  io::Task<Result<Image>> fall_back(Pull& pull, Error failure);
  io::Task<Result<Image>> from_any_endpoint(Pull& pull);
  io::Task<Result<Image>> from_endpoint(Pull& pull, Endpoint endpoint);
  io::Task<Result<PullAnswer>> ask_for_manifest(Pull& pull, Endpoint endpoint);
  io::Task<Result<std::vector<Endpoint>>> endpoints(Pull& pull);
  io::Task<bool> is_local_build(Pull& pull);
  bool has_failed_lately(const Endpoint& place) const;

  // These are in cluster_pull.cc.
  io::Task<Result<Image>> from_cluster(Pull& pull);
  io::Task<Result<Image>> resolve_in_cluster(Pull& pull, std::string digest);
  io::Task<Result<std::string>> cluster_document(Pull& pull, std::string digest, bool is_manifest);
  io::Task<Result<PullAnswer>> unpack_from_cluster(Pull& pull, Layer layer, const ImageStore::Staging& staging,
                                                   io::Deadline deadline);
  io::Task<Result<>> reach_registry(Pull& pull, io::Deadline deadline);
  io::Task<Result<>> download_document(Pull& pull, std::string digest, const client::PartialDownload& into,
                                       io::Deadline deadline);
  io::Task<Result<>> download_layer(Pull& pull, Layer layer, const client::PartialDownload& into,
                                    io::Deadline deadline);

  io::Loop& loop_;
  ImageStore& store_;
  const Settings settings_;
  std::unique_ptr<io::Processes> processes_;
  io::Permits downloads_;
  std::set<std::string> busy_;  // images and layers that somebody is getting
  io::Event freed_;
  std::map<std::string, MonoTime> resolved_;  // by namespace and name: when a registry last said what it is
  std::map<std::string, MonoTime> failed_mirrors_;  // by host: when it last could not be reached or could not serve
  resolver::CatalogLookup catalog_;
  client::ClusterContent* content_ = nullptr;
  client::SharedDownloads* shared_ = nullptr;
};

}  // namespace steppe::registry
