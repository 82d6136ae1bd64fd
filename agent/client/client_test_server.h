#pragma once

// A server in memory, for the tests of the client.

#include <functional>
#include <map>

#include "agent/client/link/server_link.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/node.pb.h"
#include "init/io/loop.h"

namespace steppe::client::test {

using namespace std::chrono_literals;

class FakeServer final : public ServerLink {
 public:
  HomeLink* home_link = nullptr;
  HomeLink* homes() override { return home_link; }

  explicit FakeServer(io::Loop& loop) : changed_(loop) {}

  void put(schema::Allocation alloc) {
    alloc.set_alloc_modify_index(++index_);
    std::string id = alloc.id();
    allocs_[id] = std::move(alloc);
    changed_.pulse();
  }
  void stop(const std::string& id) {
    schema::Allocation alloc = allocs_.at(id);
    alloc.set_desired_status("stop");
    put(alloc);
  }
  void remove(const std::string& id) {
    allocs_.erase(id);
    ++index_;
    changed_.pulse();
  }
  const schema::Allocation* reported(const std::string& id) {
    auto found = reports_.find(id);
    return found == reports_.end() ? nullptr : &found->second;
  }
  void forget_reports() { reports_.clear(); }
  std::string status(const std::string& id) {
    auto* alloc = reported(id);
    return alloc == nullptr ? "" : alloc->client_status();
  }
  int registrations = 0, failing_calls = 0, failing_updates = 0;
  bool forgot = false, silent = false;  // silent: nobody is answered
  std::shared_ptr<const schema::Node> node;
  std::vector<std::string> statuses;
  std::function<Result<Registered>()> judge;  // of registrations; none: all are taken
  std::map<std::string, std::string> disk_tokens;
  std::function<Result<>(const schema::DiskPieceRequest&, schema::DiskPieceReply&)> pieces;

  std::optional<History> told_history;  // none: one that never goes back

  io::Task<Result<History>> history(std::string, std::string, std::vector<std::string> ids, io::Deadline) override {
    History out = told_history.value_or(History());
    out.index = told_history ? index_ : UINT64_MAX;
    for (const std::string& id : ids) {
      if (allocs_.contains(id)) out.known.insert(id);
    }
    co_return out;
  }

  io::Task<Result<std::string>> next_job(std::string, std::string, std::string, io::Deadline) override { co_return ""; }

  io::Task<Result<>> disk_piece(const schema::DiskPieceRequest& request, schema::DiskPieceReply& reply,
                                io::Deadline) override {
    co_return pieces(request, reply);
  }

  io::Task<Result<Registered>> register_node(std::shared_ptr<const schema::Node> who, io::Deadline) override {
    if (silent || take_failure(failing_calls)) co_return Error(Code::kUnavailable, "No cluster leader");
    ++registrations;
    forgot = false;
    node = who;
    if (judge) co_return judge();
    co_return Registered{200ms};
  }
  io::Task<Result<Registered>> update_status(std::string, std::string, std::string status, io::Deadline) override {
    if (silent) co_return Error(Code::kUnavailable, "No cluster leader");
    if (forgot) co_return Error(Code::kNotFound, "node not found");
    statuses.push_back(status);
    co_return Registered{200ms};
  }
  io::Task<Result<AllocIndexes>> get_client_allocs(std::string, std::string, uint64_t min_index,
                                                   io::Deadline deadline) override {
    while (index_ <= min_index) STEPPE_CO_TRY_VOID(co_await changed_.wait(deadline));
    AllocIndexes out;
    out.index = index_;
    out.disk_tokens = disk_tokens;
    for (auto& [id, alloc] : allocs_) out.allocs[id] = alloc.alloc_modify_index();
    co_return out;
  }
  io::Task<Result<std::vector<std::unique_ptr<schema::Allocation>>>> get_allocs(std::string,
                                                                                std::vector<std::string> ids,
                                                                                io::Deadline) override {
    std::vector<std::unique_ptr<schema::Allocation>> out;
    for (const std::string& id : ids) {
      if (allocs_.contains(id)) out.push_back(std::make_unique<schema::Allocation>(allocs_.at(id)));
    }
    co_return out;
  }
  io::Task<Result<>> update_allocs(std::string, std::string, std::vector<std::unique_ptr<schema::Allocation>> allocs,
                                   io::Deadline) override {
    if (silent || take_failure(failing_updates)) co_return Error(Code::kUnavailable, "No cluster leader");
    for (auto& alloc : allocs) {
      reports_[alloc->id()] = *alloc;
      if (!allocs_.contains(alloc->id())) continue;
      schema::Allocation& own = allocs_[alloc->id()];
      own.set_client_status(alloc->client_status());
      *own.mutable_task_states() = alloc->task_states();
    }
    co_return Result<>();
  }

 private:
  static bool take_failure(int& left) {
    if (left <= 0) return false;
    --left;
    return true;
  }

  io::Event changed_;
  uint64_t index_ = 1;
  std::map<std::string, schema::Allocation> allocs_;
  std::map<std::string, schema::Allocation> reports_;
};

}  // namespace steppe::client::test
