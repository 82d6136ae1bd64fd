#include "agent/cli/data/commands.h"

#include "agent/cli/core/shared_flags.h"

namespace steppe::cli {
namespace {

std::vector<Command> log_rows() {
  const Spec job{"job", kText, "only this job, with its periodic and dispatched runs"};
  const Spec alloc{"alloc", kText, "only this allocation"};
  const Spec since{"since", kText, "from a duration ago, such as 15m, or from an RFC 3339 time"};
  const Spec until{"until", kText, "up to a duration ago, or up to an RFC 3339 time"};
  const std::vector<Spec> changes{
      {"actor", kText, "only those with this in the token's name, its accessor or the address"},
      {"object", kText, "only those with this in the object or the action"},
      {"kind", kText, "only change, shell, secret, refusal or condition"},
      since,
      until,
      kTail,
      kJson,
  };
  const std::vector<Spec> search{
      job,
      alloc,
      kTask,
      {"node", kText, "only this node, by name or id"},
      since,
      until,
      {"stdout", kSwitch, "only standard output"},
      {"stderr", kSwitch, "only standard error"},
      {"i", kSwitch, "ignore case"},
      {"f", kSwitch, "keep printing new lines"},
      {"json", kSwitch, "print each line as a JSON object"},
      kTail,
  };

  return {
      {"log", "", "the output of tasks across the cluster, and who did what"},
      {"log changes", "", "show who did what, and the conditions that began and ended", changes, log_changes},
      {"log failures", "", "show the last lines of failed tasks", {job, alloc, kJson}, log_failures},
      {"log search", "[pattern]", "find lines by a regular expression, merged by time", search, log_search},
  };
}

std::vector<Command> schedule_rows() {
  const std::vector<Spec> set{
      {"interval", kText, "time between snapshots (default 1h)"},
      {"retain", kText, "how many to keep (default 48)"},
      {"s3-endpoint", kText, "URL of the S3 server (default: Amazon's)"},
      {"s3-region", kText, "the bucket's region (default us-east-1)"},
      {"s3-ca-file", kText, "certificate authority of the S3 server"},
      kConsent,
  };

  return {
      {"operator snapshot schedule", "", "snapshots that the leader saves regularly"},
      {"operator snapshot schedule delete", "", "stop saving snapshots; saved ones stay", {}, schedule_delete},
      {"operator snapshot schedule run", "", "save a scheduled snapshot now", {kJson}, schedule_run},
      {"operator snapshot schedule set", "<target>", "save to a directory or s3://BUCKET/PREFIX", set, schedule_set},
      {"operator snapshot schedule status", "", "show the schedule and its last snapshot", {kJson}, schedule_status},
  };
}

std::vector<Command> transfer_rows() {
  const Spec node{"node", kText, "the node that has the volume, by name or id"};
  const Spec kind{"kind", kText,
                  "host or named, where the name does not tell; import makes a new named volume only so"};
  const Spec replace{"replace", kSwitch, "replace the volume's files, which stay for a week if the node has room"};
  const std::vector<Spec> move{
      node,
      kind,
      {"delete-source", kSwitch, "delete the old copy once the new one is verified"},
      {"detach", kSwitch, "return once the move has begun"},
      {"cancel", kSwitch, "end a move and use the old copy again"},
  };

  return {
      {"volume export", "<volume> <file>", "save a volume or host path as a tar archive", {node, kind}, volume_export},
      {"volume import",
       "<volume> <file>",
       "fill a volume or host path from a tar archive",
       {node, kind, replace},
       volume_import},
      {"volume move", "<volume> [node]", "move a volume or host path to a node, or follow its move", move, volume_move},
  };
}

}  // namespace

void add_data_commands(std::vector<Command>& all) {
  add_rows(all, log_rows());
  add_rows(all, schedule_rows());
  add_rows(all, transfer_rows());
}

}  // namespace steppe::cli
