#include "tests/cluster/stated_loss.h"

#include <format>

#include "agent/volumes/sets/backup_payload.h"
#include "agent/volumes/sets/data_loss.h"
#include "init/base/text.h"

namespace steppe::cluster {

std::string understated_loss(const state::Snapshot& snapshot, const volumes::DataSet& set, const TwinVolumes& twins,
                             const std::string& copy_node, const SimRestic& restic) {
  // What a failover or a restore has given up is at stake no longer, and the twin learns that at its next start.
  const auto writer = std::ranges::find(set.homes, TwinVolumes::kWriter, &schema::Home::task_group);
  const std::string alloc_id = writer == set.homes.end() ? "" : writer->copies(0).alloc_id();
  if (set.state != set.home_state || alloc_id.empty() || !twins.last_task().starts_with(alloc_id)) return "";

  const auto compare = [&](const char* source, Duration stated, const TwinVolumes::State& saved) -> std::string {
    const std::optional<Duration> real = twins.writes_after(saved);
    if (real && *real <= stated) return "";
    return std::format("understated loss: the {} lacks {}, and is said to lack {}", source,
                       volumes::describe_loss(real), format_duration(stated));
  };

  const volumes::DataLoss stated = volumes::data_loss(snapshot, set, twins.clock());
  std::string fault = stated.by_failover ? compare("copy", *stated.by_failover, twins.copy_on(copy_node)) : "";
  if (!fault.empty() || !stated.by_restore) return fault;

  const schema::BackupRepository repository = volumes::latest_repository(snapshot, *writer).value();
  SimRestic::Files files = restic.files_of(repository.path(), repository.latest().id());
  return compare("backup", *stated.by_restore, {files["named-volume-left/pages"], files["named-volume-right/pages"]});
}

}  // namespace steppe::cluster
