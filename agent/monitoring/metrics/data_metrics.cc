#include "agent/monitoring/metrics/data_metrics.h"

#include <algorithm>

#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/restic/repository.h"
#include "agent/volumes/sets/backup_payload.h"
#include "agent/volumes/sets/data_loss.h"

namespace steppe::server {
namespace {

void report_repository(const state::Snapshot& state, const std::string& path, telemetry::LabelPairs pairs,
                       telemetry::Report& out) {
  const auto row = tables::kBackupRepositories.find(state, path);
  if (!row) return;

  pairs.emplace_back("repository", path);
  out.gauge("steppe.backup.restored_timestamp_seconds", telemetry::make_labels(std::move(pairs)),
            std::chrono::duration<double>(Duration(row->restored_at())).count());
}

}  // namespace

void report_data_sets(const state::Snapshot& state, WallTime now, const telemetry::LabelPairs& labels,
                      telemetry::Report& out) {
  std::vector<schema::Home> homes = tables::kHomes.list(state);
  std::erase_if(homes, [&](const schema::Home& home) {
    return std::ranges::all_of(volumes::data_to_save(state, home), volumes::is_unchanged);
  });

  report_repository(state, restic::kClusterRepository, labels, out);
  for (const volumes::DataSet& set : volumes::data_sets(state, homes)) {
    // Several nodes may have a volume of one name.
    const std::string& name = set.instance.job_id().empty() ? set.instance.name() : set.name;
    telemetry::LabelPairs pairs{
        {"namespace", set.instance.namespace_()}, {"job", set.instance.job_id()}, {"data", name}};
    pairs.insert(pairs.end(), labels.begin(), labels.end());
    const telemetry::Labels own = telemetry::make_labels(std::move(pairs));

    const std::optional<Duration> loss = volumes::data_loss(state, set, now).least();
    out.gauge("steppe.data.unprotected", own, loss ? 0 : 1);
    if (loss) out.gauge("steppe.data.loss_seconds", own, std::chrono::duration<double>(*loss).count());

    for (const volumes::BackupPayload& payload : volumes::backup_payloads(state, set))
      report_repository(state, payload.repository().path(), labels, out);
  }
}

}  // namespace steppe::server
