#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "agent/endpoint/failure.h"
#include "agent/os/images/neighbour_link.h"
#include "agent/os/images/neighbours.h"
#include "agent/schema/content.pb.h"

namespace steppe::images {

// Finds the neighbour from which one download is to come, and reads from it. The leader chooses
// (agent/content/tracker/file_tracker.h). No failure of a neighbour or of the leader is an error here: without a source,
// the file comes from its origin. Loop thread only.
class NeighbourSource {
 public:
  static constexpr Duration kReportPeriod = std::chrono::seconds(2);

  // Calls Content.Share as this node.
  using AskLeader =
      std::function<io::Task<endpoint::Outcome<schema::ContentShareReply>>(schema::ContentShareRequest, io::Deadline)>;
  struct Parts {
    io::Loop& loop;
    io::Network& network;
    log::Logger logger;
    Neighbours& neighbours;
    AskLeader ask_leader;
  };
  NeighbourSource(const Parts& parts, schema::SharedFile file);

  // Tells the leader how much has arrived, if that is due, and takes the source that it names.
  io::Task<void> report(uint64_t arrived, std::stop_token stop);
  bool has_source() const { return !source_.source_node_id().empty(); }
  // Is 0 while neither the caller nor a neighbour knows it. A neighbour's word is good only for showing progress.
  uint64_t size() const { return download_.file().size() != 0 ? download_.file().size() : source_.size(); }

  void set_size(uint64_t size) { download_.mutable_file()->set_size(size); }

  // Returns the piece at `offset`, which may have no bytes, or nothing if the origin is to be asked.
  io::Task<std::optional<Piece>> next(uint64_t offset, size_t most, std::stop_token stop);
  // Says that all that has arrived is discarded, because its digest is wrong.
  void reject();
  // Takes no neighbour as a source any more. The node still is one for others.
  void give_up();

 private:
  io::Task<Result<Piece>> read(uint64_t offset, size_t most, std::stop_token stop);
  void leave_source();

  const Parts parts_;
  schema::SharedDownload download_;
  schema::ContentShareReply source_;
  NeighbourLink link_;
  MonoTime report_due_, reported_at_, delivered_at_;
  bool has_delivered_ = false;  // since the last report
  int fruitless_ = 0;  // sources in a row that have sent nothing
  int rejections_ = 0;
  // Where the bytes so far have come from: node ids, and "" for all else.
  std::set<std::string> senders_;
  uint64_t next_offset_ = 0;
};

}  // namespace steppe::images
