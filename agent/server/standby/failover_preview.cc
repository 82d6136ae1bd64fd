#include "agent/server/standby/failover_preview.h"

#include <format>

#include "agent/volumes/sets/data_loss.h"
#include "init/base/text.h"

namespace steppe::server {

void preview_failover(const state::Snapshot& snapshot, const volumes::DataSet& set, const schema::Failover& failover,
                      WallTime now, schema::StandbyReply& reply) {
  const schema::Standby& standby = set.standby;
  const auto age = std::chrono::floor<std::chrono::seconds>(std::max(Duration(), now - WallTime{standby.copied_at()}));
  reply.add_plan(std::format("{} starts on its standby copy on node {}, which was made {} ago.", set.name,
                             standby.node_name(), format_duration(age)));

  const volumes::DataLoss loss = volumes::data_loss(snapshot, set, now);
  const Duration lost = loss.by_failover.value_or(age);
  reply.add_losses(std::format("The failover loses {}. What was written since the copy stays on the old node.",
                               volumes::describe_loss(lost)));

  const bool has_newer_backup = loss.by_restore && *loss.by_restore < lost;
  if (has_newer_backup) {
    reply.add_losses(
        std::format("Its backup is newer than the copy: a restore loses {}.", volumes::describe_loss(loss.by_restore)));
  }
  if (volumes::restored_after_copy(set)) reply.add_losses("The copy is from before its last restore, and undoes that.");
  if (volumes::has_partial_copy(snapshot, set)) reply.add_losses("The copy lacks some of its volumes.");
  if (failover.replace())
    reply.add_losses(std::format("Any files in its volumes on node {} are replaced.", standby.node_name()));

  const std::string lasting =
      std::format("{} {} {} {} {} {}", reply.plan_id(), standby.node_id(), standby.moment().id(), name_of(set.state),
                  has_newer_backup, reply.losses_size());
  reply.set_plan_id(std::format("{:016x}", std::hash<std::string>()(lasting)));
}

}  // namespace steppe::server
