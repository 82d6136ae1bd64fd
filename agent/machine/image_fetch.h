#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/machine/receiver.h"
#include "agent/os/images/neighbour_source.h"
#include "agent/schema/rollout.pb.h"

namespace steppe::machine_api {

// Brings images and extensions onto a machine. Each file goes through these steps:
//
//   asking   A server says whether it has a delta against a file on the machine.
//   delta    The delta is downloaded and applied, and the result must have the file's digest.
//   whole    The file itself is downloaded. This follows when there is no delta, and when a delta fails in any way but by
//            a broken link.
//
// An image and its delta come from the lease's neighbours where they can, a whole extension from the neighbour that the
// leader names, and the rest from the servers. Progress is in the files alone, so a download resumes after a reboot and
// under another lease. Loop thread only.
class ImageFetch {
 public:
  using Names = std::vector<std::string>;
  // True: all of it is here. False: call again, after a look at the lease.
  using Progress = io::Task<endpoint::Outcome<bool>>;

  struct Parts {
    io::Loop& loop;
    io::Network& network;
    log::Logger logger;
    Receiver& machine;
    images::Neighbours& neighbours;
    // The owner keeps these three up to date between calls.
    const schema::LeaseReply& told;
    const schema::MachineReportRequest& own;
    const std::stop_token& stop;
    std::function<io::Task<endpoint::Outcome<schema::ImageReadReply>>(schema::ImageReadRequest)> ask_servers;
    images::NeighbourSource::AskLeader ask_leader;
    std::function<void(std::string digest)> on_new_extension;
    std::function<bool()> on_metered_uplink;
  };
  explicit ImageFetch(Parts parts);

  void begin_lease();
  // Offers the rollout's image to neighbours at `ip`, and removes downloads that are of no more use.
  io::Task<void> follow_share(std::string ip);
  void stall() { *expects_more_ = false; }
  // Whether a download has failed for its metered uplink since the last call.
  bool take_awaits_uplink() { return std::exchange(awaits_uplink_, false); }
  // Withdraws what it offers to neighbours.
  void close();

  // Fetches the lease's image, with those of its extensions that the machine uses or that `also` names.
  Progress image(Names also = {});
  // Fetches such extensions of the running image.
  Progress extensions(Names also = {});
  // Fetches and mounts what the configuration asks for and the machine lacks. Gives when to call it again.
  io::Task<Duration> complete_running_image();

 private:
  using File = images::Downloads::File;
  using Kind = images::Downloads::Kind;
  enum class Step : uint8_t { kAsking, kDelta, kWhole };
  struct Transfer {
    std::string name;  // for messages
    File file;
    Names bases;
    Step step = Step::kAsking;
    schema::ImageDelta delta;
    int waits = 0;  // for a server that prepares the delta
    bool began_again = false;
  };

  bool has_time() const;
  io::Task<void> remove(Kind kind);
  io::Task<void> remove_unneeded();
  io::Task<endpoint::Outcome<uint64_t>> keep(const File& file, uint64_t offset, std::string piece);
  io::Task<std::optional<std::string>> piece_of_neighbours(const File& file, uint64_t offset, uint64_t most);
  io::Task<endpoint::Outcome<std::string>> piece_of_servers(uint64_t offset, uint64_t most);
  Progress download(File file);
  io::Task<void> wait_for_delta();
  Receiver::Done ask_for_delta(uint64_t missing);
  Receiver::Done apply_delta(const File& delta);
  Progress fetch_by_delta();
  Progress fetch(Transfer wanted);
  // extension_fetch.cc
  void share_extension(const File& file);
  void end_extension_share();
  io::Task<std::optional<std::string>> piece_of_extension(uint64_t offset, uint64_t most);
  io::Task<endpoint::Outcome<std::vector<Receiver::Extension>>> lacking(std::string image, const Names& also);
  Progress fetch_extensions(std::string image, const Names& also);

  Parts parts_;
  images::NeighbourLink image_link_;
  const std::shared_ptr<std::atomic<bool>> expects_more_ = std::make_shared<std::atomic<bool>>(false);  // of the image
  std::optional<images::NeighbourSource> extension_source_;
  std::string extension_share_;  // its name; empty without one
  Transfer transfer_;
  MonoTime called_at_, needed_at_;
  bool mount_due_ = false;
  bool awaits_uplink_ = false;
  std::string extension_error_;  // as it was logged last
  // These belong to the current lease.
  std::deque<std::string> sources_;  // that have not failed yet
  MonoTime leased_at_, grown_at_;
};

}  // namespace steppe::machine_api
