#pragma once

#include <map>
#include <set>
#include <string>

#include "agent/content/sharing/offered_files.h"
#include "agent/fetch/shared_downloads.h"
#include "agent/os/images/neighbour_source.h"

namespace steppe::content {

// Gives a node's downloads to its neighbours, while they arrive and afterwards, and tells the leader what the node has.
// Loop thread only.
class NodeSharing final : public client::SharedDownloads {
 public:
  struct Settings {
    std::string directory;
    double max_used_percent = 75;  // as in OfferedFiles
    bool is_edge = false;  // it reports only changes, since its link may be metered
    std::function<std::string()> own_ip;  // blocks; at which neighbours reach the node
    std::function<std::vector<schema::HeldImage>()> images;  // blocks
  };
  NodeSharing(images::NeighbourSource::Parts parts, Settings settings);

  io::Task<void> run(std::stop_token stop);

  io::Task<Result<>> download(Wanted wanted, const client::PartialDownload& partial, FromOrigin from_origin,
                              io::Deadline deadline) override;
  io::Task<void> offer(Wanted file, std::string path) override;
  io::Task<void> keep(Wanted file, const client::PartialDownload& partial) override;
  void look_again() override { changed_.set(); }

 private:
  struct Lingering {
    schema::SharedFile file;
    MonoTime until;
  };

  io::Task<endpoint::Outcome<schema::ContentShareReply>> ask_leader(schema::ContentShareRequest request,
                                                                    io::Deadline deadline);
  io::Task<void> follow_address();
  void share(const std::string& name, decltype(images::Neighbours::Share::read) read);
  io::Task<void> change_files(std::function<Result<>()> change);
  io::Task<schema::HeldFiles> find_held();
  io::Task<void> announce(schema::HeldFiles held, std::stop_token stop);

  const images::NeighbourSource::Parts parts_;
  const Settings settings_;
  const OfferedFiles files_;
  io::Permits files_turn_{parts_.loop, 1};
  io::Event changed_{parts_.loop};
  // These are by shared_name().
  std::multiset<std::string> downloading_;
  std::map<std::string, Lingering> lingering_;  // just downloaded, and served from an open file
  std::set<std::string> offered_;  // as files_ last had them

  std::string held_;  // encoded, as find_held() last gave it
  uint64_t held_version_ = 0;
  bool leader_lacks_held_ = false;
  MonoTime leader_silent_until_;
};

}  // namespace steppe::content
