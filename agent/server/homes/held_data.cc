#include "agent/server/homes/held_data.h"

#include <format>
#include <map>
#include <set>

#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/sets/backup_payload.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

// Of the instances that share a volume, the one that needs it most counts.
enum class HeldRole : uint8_t { kOld, kDiverged, kCurrent };

struct HeldPiece {
  HeldRole role = HeldRole::kOld;
  std::set<std::string> jobs;
  std::string newer_on;  // a node's name
  bool has_backup = false;
};

HeldRole role_of_copy(const schema::Home& home, const schema::HomeCopy& copy, const schema::HomeData& data) {
  if (copy.released() || !data.moved_to().empty()) return HeldRole::kOld;
  return &copy == &home.copies(0) ? HeldRole::kCurrent : HeldRole::kDiverged;
}

void describe_held_piece(const HeldPiece& piece, schema::HeldData& out) {
  out.mutable_jobs()->Assign(piece.jobs.begin(), piece.jobs.end());
  const std::string title(trim(out.kind() + " " + out.name()));
  const std::string jobs = join({piece.jobs.begin(), piece.jobs.end()}, " and ");
  const std::string owner = jobs.empty() ? "" : " of job " + jobs;

  switch (piece.role) {
    case HeldRole::kCurrent:
      out.set_role("current");
      out.set_text(
          std::format("The {} has the current data{}. It has {} backup.", title, owner, piece.has_backup ? "a" : "no"));
      return;
    case HeldRole::kDiverged:
      out.set_role("diverged");
      out.set_text(
          std::format("The {}{} may have newer data than the copy in use on node {}. Those writes exist only here.",
                      title, owner, piece.newer_on));
      return;
    case HeldRole::kOld:
      out.set_role("old");
      out.set_text(std::format("The {}{} is an old copy.{}", title, owner,
                               piece.newer_on.empty() ? "" : " The current data is on node " + piece.newer_on + "."));
      return;
  }
}

}  // namespace

void set_held_data(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes, std::string_view node_id,
                   schema::HomeListReply& reply) {
  std::map<std::array<std::string, 3>, HeldPiece> pieces;  // by namespace, kind and name
  for (const schema::Home& home : homes) {
    const schema::HomeCopy* copy = volumes::copy_on(home, node_id);
    if (copy == nullptr) continue;
    const std::vector<volumes::GroupOfJob> users = volumes::groups_using(snapshot, home);
    const auto repository = volumes::latest_repository(snapshot, home);

    for (const schema::HomeData& data : copy->data()) {
      if (volumes::is_unchanged(data) || volumes::was_deleted(snapshot, home.namespace_(), *copy, data)) continue;

      HeldPiece& piece = pieces[{home.namespace_(), data.kind(), data.name()}];
      piece.role = std::max(piece.role, role_of_copy(home, *copy, data));
      piece.has_backup = piece.has_backup || (repository && repository->has_latest());
      if (copy != &home.copies(0)) piece.newer_on = home.copies(0).node_name();
      for (const volumes::GroupOfJob& user : users) {
        if (data.name().empty() || volumes::mounts(user.job, user.group(), data, volumes::Access::kAny))
          piece.jobs.insert(user.job.id());
      }
    }
  }

  reply.clear_held();
  for (const auto& [key, piece] : pieces) {
    schema::HeldData& out = *reply.add_held();
    out.set_namespace_(key[0]);
    out.set_kind(key[1]);
    out.set_name(key[2]);
    describe_held_piece(piece, out);
  }
}

}  // namespace steppe::server
