#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/content/node/node_content.h"
#include "agent/content/sharing/node_sharing.h"
#include "agent/fetch/registry/image_store.h"
#include "agent/main/settings.h"

namespace steppe::agent {

// (blocks) Returns the IP address at which other machines of its network reach this one. It may be empty.
std::string address_for_neighbours(const Settings& settings);

// Ties together what a node needs to pass files to its neighbours, on the client's loop.
class NodeNeighbours {
 public:
  using Identity = std::function<content::NodeContent::Identity()>;

  // All references outlive it.
  NodeNeighbours(io::Loop& loop, const log::Logger& logger, endpoint::Caller& servers, const Settings& settings,
                 const registry::ImageStore& images, Identity identity);

  io::Task<void> run(std::stop_token stop);
  client::SharedDownloads& downloads() { return sharing_; }
  images::Neighbours& server() { return server_; }
  // Any thread.
  void offer_extension(std::string digest, std::string path);

 private:
  io::Task<endpoint::Outcome<schema::ContentShareReply>> ask_leader(schema::ContentShareRequest request,
                                                                    io::Deadline deadline);

  io::Loop& loop_;
  endpoint::Caller& servers_;
  const std::string region_;
  const Identity identity_;
  const std::unique_ptr<io::Network> network_;
  images::Neighbours server_;
  content::NodeSharing sharing_;
  io::Scope* running_ = nullptr;  // during run()
};

}  // namespace steppe::agent
