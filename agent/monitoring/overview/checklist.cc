#include "agent/monitoring/overview/checklist.h"

#include <algorithm>
#include <format>

#include "agent/ingress/ingress_job.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/monitoring/notifications/courier.h"
#include "agent/schema/ingress.pb.h"
#include "agent/server/backups/backup_rules.h"
#include "agent/state/addresses/address_rows.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"

namespace steppe::overview {
namespace {

namespace steps = conditions::steps;

struct ClusterFacts {
  const state::Snapshot& snapshot;
  const std::vector<server::MemberHealth>& members;
  WallTime now;
};

struct Verdict {
  std::string detail;
  std::optional<conditions::Advice> next = {};  // absent if the item is done
};

Verdict judge_servers(const ClusterFacts& facts) {
  const auto voters =
      std::ranges::count_if(facts.members, [](const auto& one) { return one.voter && !one.unreachable_for; });
  if (voters >= 3) return {std::format("{} servers vote.", voters)};
  if (facts.members.size() >= 3) {
    return {std::format("Only {} of the {} servers can vote now.", voters, facts.members.size()),
            steps::server_health()};
  }

  const std::string detail = std::format("The cluster has {}, and needs three to survive the loss of one.",
                                         facts.members.size() == 2 ? "two" : "one");
  const bool takes_tokens =
      std::ranges::any_of(facts.members, [](const auto& one) { return !one.server.member_id.empty(); }) ||
      facts.snapshot.item_index(tables::kClusterAuthority) != 0;
  if (takes_tokens) return {detail, steps::add_server()};
  return {detail + " Start another server, and give its address.", steps::join_server()};
}

Verdict judge_paused_backups(const state::Snapshot& snapshot) {
  if (server::target_may_be_foreign(snapshot)) {
    return {"They are paused, and the target may have another cluster's. To bring that one back, use a blank host.",
            steps::rebuild_from_backups()};
  }

  const auto awaits_data = [&](const schema::Home& home) {
    return !home.copies().empty() && volumes::wants_backups(snapshot, home) &&
           (home.copies(0).status() == volumes::kUnconfirmed || volumes::lacks_its_data(snapshot, home));
  };
  if (snapshot.restored_index() != 0 && std::ranges::any_of(tables::kHomes.list(snapshot), awaits_data)) {
    return {"They are paused, and some data is missing. Unless its node returns, restore it before you resume them.",
            steps::restore_all()};
  }
  return {"They are paused. Resume them, unless another cluster writes to the target.", steps::resume_backups()};
}

Verdict judge_backups(const ClusterFacts& facts) {
  const auto settings = tables::kBackupSettings.find(facts.snapshot, server::kBackupSettingsRow);
  if (!settings) {
    return {"None are set up. Their target is s3://BUCKET/PREFIX, or a directory that all servers share.",
            steps::set_up_backups()};
  }
  if (server::backups_are_paused(facts.snapshot)) return judge_paused_backups(facts.snapshot);
  if (!settings->owner_has_secret()) {
    return {
        "Their secret is not known to have left the cluster, and no backup can be read without it. Keep it elsewhere.",
        steps::show_backup_secret()};
  }
  if (settings->on_server_disk() && facts.members.size() == 1) {
    return {"They are on the only server's own disk, and would be lost with it. Name a share or s3://BUCKET/PREFIX.",
            steps::set_up_backups()};
  }

  bool is_absent = false, is_failing = false;
  for (const auto& [path, wanted] : server::wanted_repositories(facts.snapshot)) {
    const schema::BackupRepository row = tables::kBackupRepositories.find_or_new(facts.snapshot, path).row;
    const auto job = facts.snapshot.job(wanted.namespace_(), wanted.job_id());
    const bool is_stale = !(job && job->stop()) && server::backup_stale_at(*settings, row) < facts.now;
    is_absent = is_absent || !row.has_latest() || is_stale;
    is_failing = is_failing || !row.error().empty() || !row.check_error().empty() || !row.trial().error().empty() ||
                 row.latest().partial();
  }

  if (is_failing) return {"They are set up, but one has failed.", steps::show_backups()};
  if (is_absent) return {"They are set up, but some data has no recent backup.", steps::run_backups()};

  const auto awaits_choice = [&](const schema::Home& home) {
    return volumes::awaits_edge_choice(facts.snapshot, home);
  };
  if (std::ranges::any_of(tables::kHomes.list(facts.snapshot), awaits_choice)) {
    return {"Choose whether the volumes of edge nodes are backed up over their links.", steps::back_up_edge_nodes()};
  }
  if (settings->has_edge() && !settings->edge())
    return {"The cluster and its data have recent backups, except for the volumes of edge nodes."};
  return {"The cluster and its data have recent backups."};
}

Verdict judge_notification(const ClusterFacts& facts) {
  Verdict verdict{"Nobody is told when something fails. The types are ntfy, slack, discord, telegram and webhook.",
                  steps::add_notification_target()};

  for (const schema::NotificationTarget& target : tables::kNotificationTargets.list(facts.snapshot)) {
    const bool fails = facts.snapshot.item(tables::kFailingTargets, target.name()).has_value();
    if (!fails && notifications::was_reached(facts.snapshot, target.name()))
      return {std::format("Messages reach {}.", target.name())};

    verdict = {fails ? std::format("Messages to {} fail.", target.name())
                     : std::format("No message is known to have reached {}.", target.name()),
               steps::test_target(target.name())};
  }
  return verdict;
}

// The addresses belong to namespaces, which the caller may not see. So none is named.
Verdict judge_address(const ClusterFacts& facts) {
  const std::vector<schema::FloatingAddress> all = tables::kFloatingAddresses.list(facts.snapshot);
  if (all.empty()) {
    return {"No floating address follows a job to another node. It takes a free one of the nodes' network.",
            steps::add_address("default")};
  }

  const auto is_held = [&](const auto& one) { return addresses::holder_of(facts.snapshot, one.address()).has_value(); };
  if (std::ranges::any_of(all, is_held)) return {"A node holds a floating address."};
  return {"One is declared, but no node holds it. A group asks for it by the meta key steppe_address.",
          steps::list_addresses()};
}

// Is listed only while the leader sees a certificate from that root.
Verdict judge_root(const ClusterFacts& facts) {
  const auto has_caddys_root = [](const schema::IngressRoute& route) {
    return route.host().contains('.') && route.probe().issuer().contains(ingress::kCaddysOwnIssuer);
  };
  for (const schema::IngressRoutes& row : tables::kIngressRoutes.list(facts.snapshot)) {
    if (std::ranges::none_of(row.routes(), has_caddys_root)) continue;
    return {"The ingress's root can certify any name to the browsers that trust it. They must then import the new one.",
            steps::rotate_ingress_root()};
  }
  return {};
}

struct ItemRule {
  std::string_view name, title;
  Verdict (*judge)(const ClusterFacts&);
};
constexpr ItemRule kItems[] = {{"servers", "Three servers", judge_servers},
                               {"backups", "Backups", judge_backups},
                               {"notification", "A notification", judge_notification},
                               {"address", "An address", judge_address},
                               {"root", "A root for private names", judge_root}};

// Each item has its own empty row of tables::kClusterFacts, so two dismissals cannot conflict.
std::string dismissal_row(std::string_view item) { return std::format("dismissed/{}", item); }

}  // namespace

schema::ChecklistReply checklist_of(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members,
                                    WallTime now) {
  schema::ChecklistReply reply;
  for (const ItemRule& rule : kItems) {
    const Verdict verdict = rule.judge({snapshot, members, now});
    if (verdict.detail.empty()) continue;

    schema::ChecklistItem& item = *reply.add_items();
    item.set_name(std::string(rule.name));
    item.set_title(std::string(rule.title));
    item.set_detail(verdict.detail);
    item.set_state("done");
    if (!verdict.next) continue;

    item.set_state(snapshot.item(tables::kClusterFacts, dismissal_row(rule.name)) ? "dismissed" : "missing");
    item.set_command(verdict.next->only_step().text());
    *item.mutable_step() = verdict.next->only_step().command();
  }
  return reply;
}

Result<schema::ItemWrite> dismissal_write(const schema::ChecklistRequest& request) {
  if (!std::ranges::contains(kItems, std::string_view(request.name()), &ItemRule::name))
    return Error(Code::kInvalid,
                 "the checklist has no such item: name servers, backups, notification, address or root");
  if (!request.has_dismissed()) return Error(Code::kInvalid, "set Dismissed to true or false");

  const std::string id = dismissal_row(request.name());
  return request.dismissed() ? tables::kClusterFacts.put(id, "") : tables::kClusterFacts.erase(id);
}

}  // namespace steppe::overview
