#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/denial.h"

// Decides who may read, write or delete a piece of data (decision 0410). A method's row only admits a caller; each
// handler that touches data asks here. docs/reference/volumes.md has the same rules as a table. Pure.
namespace steppe::endpoint {

enum class DataKind : uint8_t {
  kNamedVolume,
  kDynamicVolume,
  kConfiguredVolume,
  kHostPath,
  kCsiVolume,
  kJobData,  // a job's homes, standby copies and backups, whichever volumes they hold
};

enum class DataUse : uint8_t {
  kList,
  kMountReadOnly,  // Mounts leave out the right to submit the job.
  kMount,
  kRead,  // an export
  kWrite,  // an import, a restore or a failover
  kCreate,  // of a dynamic volume
  kMove,
  kManage,  // making a backup or a copy, and choosing among homes; no volume's files change
  kDelete,
};

struct DataPiece {
  DataKind kind = DataKind::kJobData;
  std::string space;
  std::string name = {};
  bool of_former_namespace = false;  // It is older than the namespace that has this name now.
  bool outside_own_pools = false;  // It is on, or goes to, a node where the namespace may run no job.
};

// Empty if the use is allowed.
std::vector<Lack> data_lacks(const Identity& who, DataUse use, const DataPiece& piece);
// The same as a 403.
Outcome<> authorise_data(const Identity& who, DataUse use, const DataPiece& piece);

}  // namespace steppe::endpoint
