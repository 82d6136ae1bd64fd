// What a client does when the servers' history is not the one that it knew (decision 0062). It compares after it has
// registered, and before it destroys anything that the servers do not list.
//
//   the servers                                     tasks that they do not know     their directories
//   have the same history                           are stopped                     are deleted: the servers collected them
//   were restored or recovered, or went back        are stopped                     are kept, as orphans
//   are another cluster, and nothing runs here                                      are kept, as orphans
//   are another cluster, and tasks run here         run on until rejoin()           are kept
//
// Servers that know one of this node's allocs have its history, whatever their cluster id: a snapshot was restored into a new
// cluster. So do servers that name this node's cluster as one that they replace.
#include <algorithm>
#include <format>

#include "agent/client/client.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "init/io/posix_disk.h"

namespace steppe::client {
namespace {

constexpr const char* kHistoryFile = "history";

}  // namespace

io::Task<void> Client::read_history() {
  const auto files = io::open_posix_directory(loop_, config_.state_dir, io::DiskCalls::kOnPool);
  if (!files.ok()) co_return;
  const Result<std::string> bytes = co_await io::read_file(**files, kHistoryFile, Bytes::mib(4));
  if (!bytes.ok() && bytes.error().code() == Code::kNotFound) co_return;
  schema::NodeHistoryFile file;
  if (!bytes.ok() || !file.ParseFromString(*bytes) || file.cluster_id().empty()) {
    // No cluster has this id, so whatever the servers do not know is kept.
    logger_.error(
        "the file \"history\" cannot be read: the servers count as another cluster unless they know an alloc");
    history_.cluster_id = "unknown";
    co_return;
  }
  history_ = {file.cluster_id(), file.restored_index(), {file.orphans().begin(), file.orphans().end()}};
}

io::Task<Result<>> Client::keep_history() {
  std::erase_if(history_.orphans, [this](const std::string& id) { return !allocs_.contains(id); });
  schema::NodeHistoryFile file;
  file.set_cluster_id(history_.cluster_id);
  file.set_restored_index(history_.restored_index);
  for (const std::string& id : history_.orphans) file.add_orphans(id);
  STEPPE_CO_TRY(const std::unique_ptr<io::Directory> files,
                io::open_posix_directory(loop_, config_.state_dir, io::DiskCalls::kOnPool));
  co_return co_await io::replace_file(*files, kHistoryFile, file.SerializeAsString());
}

// The servers show the reason with the node.
void Client::set_waiting(std::string why) {
  if (why == waiting_) return;
  waiting_ = std::move(why);
  if (!waiting_.empty()) logger_.error("this node takes no work", {{"why", waiting_}});
  auto node = std::make_shared<schema::Node>(*context_->node);
  node->set_status_description(waiting_);
  context_->node = std::move(node);
  node_changed_.set();
  for (const auto& [id, alloc] : allocs_) mark(id);
}

void Client::adopt_history(const ServerLink::History& theirs, const std::set<std::string>& unknown) {
  logger_.warn(theirs.cluster_id == history_.cluster_id
                   ? "the servers' state was restored or went back in time: this node synchronises with it"
                   : "the servers are another cluster than before: this node joins it",
               {{"cluster", theirs.cluster_id}, {"unknown_allocs", unknown.size()}});
  for (const std::string& id : unknown) {
    AllocRunner& alloc = *find(id);
    logger_.warn("the servers do not know this alloc: it is stopped, and its directory is kept (`steppe node orphans`)",
                 {{"alloc_id", id}, {"name", alloc.alloc().name()}});
    alloc.request_stop(TaskMachine::KillMode::kOrderly);
    history_.orphans.insert(id);
  }
  seen_.clear();
  node_changed_.set();  // The servers may have forgotten its volumes.
  for (const auto& [id, alloc] : allocs_) mark(id);
}

// Returns the allocs that the servers have collected.
io::Task<Result<std::set<std::string>>> Client::compare_history() {
  const io::Deadline deadline = io::Deadline::in(loop_, kCallLimit, scope_.token());
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await comparing_.take(deadline));
  std::vector<std::string> asked;
  asked.reserve(allocs_.size());
  for (const auto& [id, alloc] : allocs_) asked.push_back(id);
  const Result<ServerLink::History> theirs = co_await servers_.history(identity_.id, identity_.secret, asked, deadline);
  if (!theirs.ok()) co_return Error(theirs.error());
  std::set<std::string> unknown;
  bool went_back = false, runs = false;
  for (const std::string& id : asked) {
    const AllocRunner* alloc = find(id);
    if (alloc == nullptr || theirs->known.contains(id) || history_.orphans.contains(id)) continue;
    unknown.insert(id);
    went_back = went_back || alloc->alloc().create_index() > theirs->index;
    runs = runs || !alloc->finished();
  }
  const bool first = history_.cluster_id.empty();
  const bool same_cluster = theirs->cluster_id == history_.cluster_id;
  const bool changed = went_back || (!first && (!same_cluster || theirs->restored_index != history_.restored_index));
  const bool related =
      first || same_cluster || !theirs->known.empty() || std::ranges::contains(theirs->replaces, history_.cluster_id);
  if (!related && runs && !config_.rejoins_unasked && accepted_cluster_ != theirs->cluster_id) {
    offered_cluster_ = theirs->cluster_id;
    set_waiting(
        std::format("The servers are cluster {}, but this node's tasks belong to cluster {}. They keep running. "
                    "Restore a snapshot of that cluster, or stop them and join this one: steppe node rejoin {}",
                    theirs->cluster_id, history_.cluster_id, identity_.id.substr(0, 8)));
    co_return std::set<std::string>();
  }
  set_waiting({});
  const size_t found_again =
      std::erase_if(history_.orphans, [&](const auto& id) { return theirs->known.contains(id); });
  if (changed) adopt_history(*theirs, std::exchange(unknown, {}));
  if (changed || first || found_again != 0) {
    history_.cluster_id = theirs->cluster_id;
    history_.restored_index = theirs->restored_index;
    // With the file as it was, the next agent comes to the same verdict.
    const Result<> kept = co_await keep_history();
    if (!kept.ok()) logger_.warn("the servers' history is not written down", {{"error", kept.error()}});
  }
  co_return unknown;
}

io::Task<Result<>> Client::rejoin() {
  if (waiting_.empty()) co_return Result<>();
  accepted_cluster_ = offered_cluster_;
  STEPPE_CO_TRY_VOID(co_await compare_history());
  if (!waiting_.empty()) co_return Error(Code::kUnavailable, waiting_);
  co_return Result<>();
}

io::Task<Result<>> Client::delete_orphans() {
  for (const std::string& id : std::set(history_.orphans)) {
    if (collecting_.insert(id).second) co_await destroy(id);
  }
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await comparing_.take({.stop = scope_.token()}));
  co_return co_await keep_history();
}

}  // namespace steppe::client
