#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/changes/journal/journal.h"
#include "agent/cluster/connections/pool.h"
#include "agent/endpoint/caller.h"
#include "agent/schema/changes.pb.h"
#include "agent/server/core/core.h"

namespace steppe::changes {

// Each server copies all segments that any other has, also those of servers that are gone. So a new server gets the
// history, and any server answers from its own disk. A server waits at each other one for segments that have grown, and
// then asks for the bytes behind its own copy. Nothing is stored but the segments. Loop thread only.
class Mirror {
 public:
  // All outlive it.
  Mirror(server::Core& core, connections::Pool& pool, Journal& journal) : core_(core), pool_(pool), journal_(journal) {}

  // Requires an open journal.
  io::Task<void> run(std::stop_token stop);
  // The handler of Changes.Copy.
  io::Task<endpoint::Outcome<>> answer(const schema::ChangeCopyRequest& request, io::Deadline deadline,
                                       schema::ChangeCopyReply& reply);

  // A sentence for each server whose records are not being copied.
  std::vector<std::string> gaps() const;

 private:
  struct Source {
    uint64_t origin = 0, version = 0;
    std::string trouble = "they have not been copied yet";
  };

  bool is_member(const std::string& id) const;
  io::Task<void> follow(std::string id, std::stop_token stop);
  io::Task<Result<>> copy_news(const std::string& id, Source& source, std::stop_token stop);
  io::Task<Result<>> copy_segment(const std::string& id, const schema::ChangeSegment& segment, std::stop_token stop);
  io::Task<Result<schema::ChangeCopyReply>> ask(const std::string& id, const schema::ChangeCopyRequest& request,
                                                std::stop_token stop);

  server::Core& core_;
  connections::Pool& pool_;
  Journal& journal_;
  std::map<std::string, Source> sources_;  // by server id, while it is followed
};

}  // namespace steppe::changes
