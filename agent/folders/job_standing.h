#pragma once

#include <optional>
#include <string>

#include "agent/schema/folders.pb.h"
#include "agent/state/snapshot.h"

// Relates a stored job to the version that a folder has last submitted. Pure.
namespace steppe::folders {

// FolderEntry.spec.
std::string spec_of(schema::Job job);

bool has_same_inputs(const schema::FolderEntry& entry, const schema::FolderObject& object);

struct Standing {
  Standing(const state::Snapshot& snapshot, const schema::FolderEntry& entry, const schema::FolderObject& object);

  std::optional<schema::Job> stored;
  std::string spec;  // of `stored`
  bool was_submitted = false;  // The entry is of the object's inputs, and their version was registered.
  bool holds = false;  // The stored job is the entry's version, whatever the object's inputs are now.
  // Says why, if the version of the object's inputs has failed and is replaced, or was reverted by hand.
  std::string undone;
};

}  // namespace steppe::folders
