#include "agent/catalog/node_copy.h"

#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/backoff.h"

namespace steppe::catalog {
namespace {

constexpr Duration kWatchLimit = std::chrono::minutes(6), kPageLimit = std::chrono::seconds(30);
constexpr io::Backoff::Steps kFollowBackoff{std::chrono::milliseconds(100), std::chrono::seconds(3)};

}  // namespace

const Catalog* NodeCopy::get() {
  if (!wanted_.is_set()) wanted_.set();
  return catalog_ ? &*catalog_ : nullptr;
}

io::Task<Result<>> NodeCopy::wait_ready(io::Deadline deadline) {
  while (get() == nullptr) {
    const Result<> changed = co_await changed_.wait(deadline);
    if (!changed.ok())
      co_return Error(Code::kUnavailable, "No cluster leader: this node has no copy of the catalogue yet");
  }
  co_return Result<>();
}

io::Task<void> NodeCopy::wait_past(uint64_t seen, std::function<uint64_t(const Catalog&)> index_of,
                                   io::Deadline deadline) {
  // An index from the future is of another history.
  while (catalog_ && seen != 0 && seen <= catalog_->index() && index_of(*catalog_) <= seen) {
    const Result<> changed = co_await changed_.wait(deadline);
    if (!changed.ok()) co_return;
  }
}

io::Task<Result<NodeCopy::Reply>> NodeCopy::ask(uint64_t since, std::string after, std::stop_token stop) {
  schema::CatalogWatchRequest request;
  request.mutable_query()->set_region(settings_.region);
  request.mutable_query()->set_min_query_index(since);
  request.set_history(history_);
  request.set_node_id(settings_.node().id());
  request.set_secret_id(settings_.node().secret_id());
  request.set_after(std::move(after));
  if (catalog_) request.set_intentions_index(catalog_->intentions.index());
  endpoint::CallContext context{
      .home = &loop_,
      .token = Secret(request.secret_id()),
      .peer = {.role = endpoint::CertificateRole::kClient},
      .deadline = io::Deadline::in(loop_, since == 0 ? kPageLimit : kWatchLimit, std::move(stop))};
  auto reply = co_await servers_.call<endpoint::Method::kCatalogWatch>(request, std::move(context));
  if (!reply.ok()) co_return Error(reply.error());
  co_return *std::move(reply);
}

// Later pages may be newer than the first. The changes since the first one then repeat what is there already.
io::Task<Result<>> NodeCopy::read_whole(Reply page, std::stop_token stop) {
  const std::string history = page->history();
  const uint64_t index = page->meta().index();
  Catalog whole;
  whole.raise_index(index);
  whole.servers.assign(page->servers().begin(), page->servers().end());
  // Older servers send them with the next answer only.
  whole.intentions = page->has_intentions() || !catalog_ ? page->intentions() : catalog_->intentions;
  for (;;) {
    for (schema::ServiceSet& set : *page->mutable_sets()) whole.put(std::move(set), index);
    if (!page->more() || whole.sets().empty()) break;
    STEPPE_CO_TRY(page, co_await ask(0, whole.sets().rbegin()->first, stop));
    if (page->history() != history) co_return Error(Code::kUnavailable, "the catalogue was replaced while it was read");
  }
  if (settings_.vouch) STEPPE_CO_TRY_VOID(co_await settings_.vouch());
  catalog_ = std::move(whole);
  history_ = history;
  index_ = index;
  settings_.on_whole();
  co_return Result<>();
}

io::Task<Result<>> NodeCopy::follow_once(std::stop_token stop) {
  STEPPE_CO_TRY(Reply reply, co_await ask(index_, "", stop));
  if (reply->whole() || !catalog_) co_return co_await read_whole(std::move(reply), stop);
  index_ = reply->meta().index();
  for (schema::ServiceSet& set : *reply->mutable_sets()) catalog_->put(std::move(set), index_);
  for (const std::string& id : reply->removed()) catalog_->remove(id, index_);
  catalog_->servers.assign(reply->servers().begin(), reply->servers().end());
  if (reply->has_intentions()) {
    catalog_->intentions = reply->intentions();
    catalog_->raise_index(index_);
  }
  co_return Result<>();
}

io::Task<void> NodeCopy::run(std::stop_token stop) {
  (void)co_await wanted_.wait({.stop = stop});

  io::Backoff backoff(loop_, rng_, kFollowBackoff);
  while (!stop.stop_requested()) {
    const uint64_t before = catalog_ ? catalog_->index() : 0;
    const Result<> done = co_await follow_once(stop);
    in_touch_ = done.ok();
    if (done.ok()) {
      backoff.reset();
      changed_.pulse();
      if (settings_.on_change && catalog_->index() != before) settings_.on_change();
      continue;
    }

    if (backoff.failures() == 8)
      logger_.warn("the copy of the service catalogue is not kept up to date", {{"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
}

}  // namespace steppe::catalog
