#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "agent/state/items.h"
#include "agent/state/tables/row_keys.h"
#include "init/base/clock.h"

// What a table of items declares about its rows, apart from their type. tables.h has the declarations.
namespace steppe::state {

// Says how the rows of a table end. It has no default, so a table without one does not compile.
struct RowEnd {
  enum class Cause : uint8_t {
    kCluster,  // The table has a fixed number of rows, which last as long as the cluster.
    kOwner,  // Only a person deletes a row.
    kDuty,  // The leader duty `name` ends a row as a step of its protocol.

    // The sweeper (agent/server/sweeper) erases a row when this has happened:
    kNode,  // Its node is removed.
    kAgent,  // Neither a node nor a server has its id.
    kMember,  // Its member is removed.
    kJob,  // Its job is purged or collected.
    kNamespace,  // Its namespace is deleted.
    kParentRow,  // Its row of the table `name` is erased.
    kExpiry,  // Its time is over.
  };

  // Returns the key of what the row belongs to, or "" if this row belongs to nothing.
  using OwnerKey = std::string (*)(const ItemView& item);
  // Returns nothing for a row that never expires.
  using Expiry = std::optional<WallTime> (*)(const ItemView& item);

  constexpr explicit RowEnd(Cause cause, std::string_view name = {}, OwnerKey owner = nullptr, Expiry expiry = nullptr)
      : cause(cause), name(name), owner(owner), expiry(expiry) {}

  constexpr bool is_swept() const { return cause >= Cause::kNode; }

  Cause cause;
  std::string_view name;
  OwnerKey owner;
  Expiry expiry;
};

namespace ends {

inline constexpr RowEnd kWithCluster{RowEnd::Cause::kCluster};
inline constexpr RowEnd kByOwner{RowEnd::Cause::kOwner};
inline constexpr RowEnd kWithNode{RowEnd::Cause::kNode};
inline constexpr RowEnd kWithAgent{RowEnd::Cause::kAgent};
inline constexpr RowEnd kWithMember{RowEnd::Cause::kMember};
inline constexpr RowEnd kWithJob{RowEnd::Cause::kJob};

constexpr RowEnd by_duty(std::string_view duty) { return RowEnd(RowEnd::Cause::kDuty, duty); }
constexpr RowEnd with_namespace(RowEnd::OwnerKey space) { return RowEnd(RowEnd::Cause::kNamespace, {}, space); }
constexpr RowEnd with_row(std::string_view table, RowEnd::OwnerKey id) {
  return RowEnd(RowEnd::Cause::kParentRow, table, id);
}
constexpr RowEnd at(RowEnd::Expiry expiry) { return RowEnd(RowEnd::Cause::kExpiry, {}, nullptr, expiry); }

}  // namespace ends

// Says what the restore of a snapshot does to a table. Servers apply a restore from the log, so the value of a released
// table may change only with a new cluster version.
enum class OnRestore : uint8_t {
  kRestored,  // The snapshot's rows replace the present ones.
  // Likewise, but a drill gets none: it would act on the living cluster's members, receivers, backups or machines.
  kNotInDrill,
  // A cluster that restores its own snapshot keeps its present rows, so that what was revoked stays so. Others treat
  // the table as kNotInDrill.
  kKeptInOwnCluster,
  kKept,  // The present rows stay.
  kDropped,  // The table is empty afterwards.
};

// kBookkeeping: the cluster writes such rows by itself, and nothing is lost with them.
enum class Holds : uint8_t { kUserData, kBookkeeping };

// kSealed: each row is a SealedItem. A full rotation encrypts it anew, and its root key is not removed.
enum class Storage : uint8_t { kPlain, kSealed };

struct ItemKind {
  std::string_view name;  // on disk: never used for something else
  std::string_view title;  // in `snapshot inspect`; several tables may share one
  Holds holds;
  RowEnd end;
  OnRestore restore;
  Storage storage;
  RowOwners (*owners)(const Snapshot& snapshot, const ItemView& item) = nullptr;  // set for a KeyedTable
  bool (*is_intact)(const ItemView& item) = nullptr;  // set in tables::all()
};

}  // namespace steppe::state
