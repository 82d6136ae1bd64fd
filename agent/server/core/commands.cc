#include "agent/server/core/commands.h"

#include <google/protobuf/message.h>

#include <format>

#include "agent/schema/log.pb.h"
#include "agent/schema/options.pb.h"
#include "agent/schema/readable.h"
#include "agent/server/core/compressed_entry.h"
#include "agent/server/core/off_loop.h"
#include "init/base/assert.h"

namespace steppe::server {

using endpoint::Failure;
using telemetry::Metric;

Commands::Commands(io::Loop& loop, Rng& rng, state::Store& store, telemetry::Registry& metrics)
    : loop_(loop), store_(store), metrics_(metrics), progressed_(loop), next_proposal_(rng.next()) {}

std::string encode_entry(uint32_t log_type, uint64_t proposal, const google::protobuf::Message& command) {
  std::string entry(kEntryHeader, '\0');
  store_le<uint32_t>(entry.data(), kEntryFormat);
  store_le<uint32_t>(entry.data() + 4, log_type);
  store_le<uint64_t>(entry.data() + 8, proposal);
  // Once committed, an entry that does not read back would end every server at every start.
  return schema::append_readable(command, &entry) ? entry : std::string();
}

endpoint::Outcome<> Commands::allowed(const google::protobuf::Message& command) {
  const uint32_t since = command.GetDescriptor()->options().GetExtension(schema::log_since);
  const uint32_t version = store_.snapshot().cluster_version();
  if (since <= version) return {};
  return Failure(501, Code::kUnsupported,
                 std::format("this needs cluster version {}, and the cluster has {}: `steppe operator cluster finalize` "
                             "raises it once no server has an older program",
                             since, version));
}

io::Task<endpoint::Outcome<state::Outcome>> Commands::propose(uint32_t log_type, const google::protobuf::Message& command, Proposer::Patience patience) {
  if (proposer_ == nullptr) co_return endpoint::no_cluster_leader();
  STEPPE_CO_TRY_VOID(allowed(command));
  const uint64_t id = next_proposal_++;
  // Other commands keep their order with the checks that led to them; these two are judged when they are applied.
  const bool may_wait = log_type == schema::LOG_JOB_REGISTER || log_type == schema::LOG_EVAL_UPSERT;
  auto encode = [&] { return encode_entry(log_type, id, command); };
  std::string entry;
  if (may_wait && command.ByteSizeLong() > kMostOnLoop) entry = co_await io::run_blocking(loop_, encode);
  else entry = encode();
  if (proposer_ == nullptr) co_return endpoint::no_cluster_leader();
  if (entry.empty()) co_return Failure(Error(Code::kInvalid, "the change nests too deeply for the log"));
  if (entry.size() > kMaxCommand.count) {
    co_return endpoint::too_large(std::format("the change needs {} bytes of log, at most {} are allowed", entry.size(), kMaxCommand.count));
  }
  const bool of_allocs = log_type == schema::LOG_PLAN_APPLY || log_type == schema::LOG_ALLOC_CLIENT_UPDATE;
  if (of_allocs) entry = compress_entry(std::move(entry));
  const MonoTime began = loop_.now();
  Waiting waiting;
  waiting_.emplace(id, &waiting);
  Result<uint64_t> index = co_await proposer_->propose(std::move(entry), patience);
  if (index.ok()) {
    while (!waiting.outcome && applied_index() < *index + store_.snapshot().log_offset()) {
      Result<> moved = co_await progressed_.wait(io::Deadline::in(loop_, std::chrono::seconds(30)));
      if (!moved.ok()) break;
    }
  }
  waiting_.erase(id);
  metrics_.sample(Metric::kRaftPropose, loop_.now() - began);
  if (!index.ok()) {
    if (index.error().code() == Code::kUnavailable) co_return endpoint::no_cluster_leader();
    if (index.error().code() == Code::kUncertain) co_return Failure(500, Code::kUncertain, "leadership lost while committing log");
    if (patience == Proposer::Patience::kRefuse && index.error().code() == Code::kExhausted) co_return endpoint::rpc_error(index.error().message());
    co_return Failure(std::move(index).error());
  }
  if (!waiting.outcome) co_return Failure(Error(Code::kUncertain, "the change was committed but not applied in time"));
  if (const auto& refused = waiting.outcome->refused) {
    // kExists: the row was written after the caller had read it.
    co_return endpoint::Failure(500, refused->code() == Code::kExists ? Code::kExists : Code::kInvalid, refused->message());
  }
  co_return *std::move(waiting.outcome);
}

Result<> Commands::apply(uint64_t log_index, ByteView entry) {
  const uint64_t index = log_index + store_.snapshot().log_offset();
  STEPPE_ASSERT(index > applied_index());
  if (entry.empty()) {  // the engine's own: a new term's first entry
    applied_index_ = index;
    progressed_.pulse();
    return {};
  }
  const uint32_t format = entry.size() < kEntryHeader ? 0 : load_le<uint32_t>(entry.data());
  if (format != kEntryFormat && format != kCompressedEntryFormat) {
    return Error(Code::kCorrupt, std::format("log entry {}: unknown format", index));
  }
  Result<std::string> expanded = format == kEntryFormat ? Result<std::string>(std::string()) : command_of_compressed(entry);
  if (!expanded.ok()) return std::move(expanded).error().wrap(std::format("log entry {}", index));
  const auto log_type = load_le<uint32_t>(entry.data() + 4);
  const auto id = load_le<uint64_t>(entry.data() + 8);
  const MonoTime began = loop_.now();
  const state::Snapshot before = store_.snapshot();
  auto outcome = store_.apply(index, log_type, format == kEntryFormat ? entry.subspan(kEntryHeader) : as_bytes(*expanded));
  if (!outcome.ok()) return std::move(outcome).error().wrap(std::format("log entry {}", index));
  if (const uint32_t version = store_.snapshot().cluster_version(); version > state::newest_cluster_version()) {
    return Error(Code::kUnsupported, std::format("the cluster has version {}, this program knows {} at most: start a newer one", version, state::newest_cluster_version()));
  }
  applied_index_ = index;
  metrics_.sample(Metric::kFsmApply, loop_.now() - began);
  if (applied_ && !outcome->refused) applied_(before, store_.snapshot(), *outcome);
  if (const auto at = waiting_.find(id); at != waiting_.end()) at->second->outcome = *std::move(outcome);
  progressed_.pulse();
  return {};
}

io::Task<Result<>> Commands::wait_applied(uint64_t index, io::Deadline deadline) {
  while (applied_index() < index) STEPPE_CO_TRY_VOID(co_await progressed_.wait(deadline));
  co_return Result<>();
}

}  // namespace steppe::server
