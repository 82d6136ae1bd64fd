#pragma once

#include "agent/content/store/parts.h"
#include "agent/content/store/pin_keeper.h"

namespace steppe::content {

// The leader's duty: notes which servers have all files and which files none has, keeps pulls within their limit, and collects what nothing
// needs. Loop thread only.
class Upkeep {
 public:
  Upkeep(StoreParts& parts, PinKeeper& pins) : parts_(parts), core_(parts.core), pins_(pins) {}
  io::Task<endpoint::Outcome<>> pass(server::DutyPass& pass);

 private:
  io::Task<endpoint::Outcome<>> check_files(server::DutyPass& pass);
  Writes complete_servers_writes(const std::vector<schema::ContentBlob>& blobs, const Copies::Census& census,
                                 server::DutyPass& pass) const;
  io::Task<endpoint::Outcome<>> collect(bool all);

  StoreParts& parts_;
  server::Core& core_;
  PinKeeper& pins_;
  MonoTime collect_at_;
};

}  // namespace steppe::content
