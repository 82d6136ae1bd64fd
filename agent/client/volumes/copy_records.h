#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "agent/client/volumes/path_uses.h"
#include "agent/volumes/moves.h"

namespace steppe::client {

// Keeps a record on disk for each volume of this node that a move has touched, and keeps tasks off by it. Loop thread of
// the client.
class CopyRecords {
 public:
  CopyRecords(NodeLink& node, const PathUses& uses) : node_(node), uses_(uses) {}

  // It is called before any task starts.
  io::Task<void> load();
  void describe(schema::Node& node) const;

  // The key of the volume's record, also if it has none yet. Callers hold the turn of volumes::copy_attribute().
  std::string key_of(const schema::VolumeMove& move) const;
  // Callers change one key at a time.
  const std::map<std::string, schema::CopyRecord>& all() const { return records_; }
  // Data must be able to leave a full or read-only disk, so a source's record that cannot be written counts from memory.
  // If it is lost, the leader freezes and verifies the copy again, or has recorded the move's end itself.
  io::Task<Result<>> store(schema::CopyRecord record);
  io::Task<Result<>> forget(std::string key);
  // Writes the record if it is only in memory.
  io::Task<void> save_again(std::string key);

  // Keeps tasks off a volume for as long as it lives, before there is a record.
  using Reservation = std::shared_ptr<const schema::CopyRecord>;
  Reservation reserve(const schema::CopyRecord& record);

  // kUnavailable while a reservation has a volume in or above the directory.
  Result<> check_not_reserved(const std::string& path) const;
  // Keeps tasks, moves and imports off a volume whose files the caller replaces. kUnavailable while a move has it.
  Result<Reservation> reserve_to_replace(const std::string& name, const std::string& path);
  // Returns the key of the record that says that a move has left this directory behind, if there is one.
  std::optional<std::string> retired_copy_at(const std::string& path) const;

  std::vector<VolumeHold> holds() const;
  // kExists if a move holds a volume in or above the directory.
  Result<> check_not_held(const std::string& path) const;

 private:
  std::string directory() const { return node_.settings.records_dir + "_copies"; }

  NodeLink& node_;
  const PathUses& uses_;
  std::map<std::string, schema::CopyRecord> records_;
  std::set<std::string> unsaved_;
  std::vector<Reservation::weak_type> reserved_;
};

}  // namespace steppe::client
