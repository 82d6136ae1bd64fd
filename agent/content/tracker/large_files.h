#pragma once

#include <map>
#include <memory>
#include <string>

#include "agent/scheduler/holders/file_holders.h"
#include "agent/schema/content.pb.h"

namespace steppe::content {

// The large files and images that nodes have reported, as the scheduler reads them. A copy shares its lists, and does
// not see later changes.
class LargeFiles final : public scheduler::FileHolders {
 public:
  void replace(const NodeId& node, const schema::HeldFiles& before, const schema::HeldFiles& after);
  bool empty() const { return holders_.empty(); }

  std::map<NodeId, uint64_t> bytes_held(const schema::Job& job, const schema::TaskGroup& group) const override;

 private:
  using Holders = std::map<NodeId, uint64_t>;
  Holders& writable(const std::string& name);

  std::map<std::string, std::shared_ptr<Holders>> holders_;
};

}  // namespace steppe::content
