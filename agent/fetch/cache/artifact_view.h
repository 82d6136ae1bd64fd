#pragma once

#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// Shows large artifacts in a directory of an allocation without copying them (decision 0583). It is an overlay on that
// directory, which is also its upper layer. So what a task writes lies where it would without the view.
//
//   .views/ALLOC/TASK/    the view on ALLOC/TASK/local
//   .views/ALLOC/.TASK/   the view that TASK has made on ALLOC/alloc
//     lower/              hard links to the cache's files
//     uses/               hard links to the cache's records, whose link count keeps those files from being evicted
//     work/               the overlay's own
//
// The layers lie outside the allocation, because whoever can write to a link can write to the cache. All calls block.
class ArtifactView {
 public:
  // A smaller artifact is copied.
  static constexpr Bytes kSmallest = Bytes::mib(32);

  static std::string id_of_local(std::string_view alloc_id, std::string_view task);
  static std::string id_of_shared(std::string_view alloc_id, std::string_view task);
  // `allocs` is the node's directory of allocations, and outlives this.
  ArtifactView(const kernel::Beneath& allocs, std::string id) : allocs_(&allocs), id_(std::move(id)) {}

  static std::vector<ArtifactView> all_of(const kernel::Beneath& allocs, std::string_view alloc_id);
  // Unmounts the allocation's views, and removes their layers. Its directory must be removed next.
  static Result<> remove_all(const kernel::Beneath& allocs, std::string_view alloc_id);
  // Removes the layers of allocations whose directory is gone.
  static Result<> remove_orphans(const kernel::Beneath& allocs);

  // Returns `allocs` without the allocation's views: what its tasks have written, on the file system that holds it.
  static Result<kernel::Beneath> look_beneath(const kernel::Beneath& allocs, std::string_view alloc_id);

  const std::string& id() const { return id_; }
  bool is_shared() const { return id_.contains("/."); }

  // Returns the directory for the links to an entry of the cache, whose record is `record`. `directory` is relative to
  // the task's directory, or to the shared one. Requires that the view is not mounted.
  Result<kernel::Beneath> add(const kernel::Fd& record, std::string_view directory) const;
  // Mounts what was added. Where no overlay can be mounted, it copies the files and ends the view.
  Result<> show(const std::stop_token& stop) const;
  // Mounts it again, as after a reboot. Does nothing if it is mounted, or if nothing was added.
  Result<> mount() const;

  // Both leave a plain directory, and require that no task uses it. It keeps the files whose content a task has
  // written. With dissolve() it also gets a copy of the others.
  Result<> discard() const;
  Result<> dissolve() const;

 private:
  std::string layers() const;
  std::string mount_point() const;
  bool exists() const { return allocs_->stat(layers()).ok(); }
  bool is_mounted() const;
  Result<> unmount() const;

  const kernel::Beneath* allocs_;
  std::string id_;
};

}  // namespace steppe::client
