#include "agent/services/catalog/node_copy.h"

#include <algorithm>
#include <format>

#include "agent/schema/node.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/io/backoff.h"

namespace steppe::catalog {
namespace {

constexpr Duration kWatchLimit = std::chrono::minutes(6), kPageLimit = std::chrono::seconds(30);
constexpr io::Backoff::Steps kFollowBackoff{std::chrono::milliseconds(100), std::chrono::seconds(3)};
constexpr Duration kPatienceForServers = std::chrono::seconds(3), kTimeToReportAgain = std::chrono::seconds(6);

bool loses_healthy_instance(const Catalog& before, const Catalog& after) {
  const auto healthy = [](const schema::ServiceSet& set) {
    return std::ranges::count_if(set.services(), [&](const schema::ServiceInstance& service) {
      return Endpoint{&set, &service}.status() != kCritical;
    });
  };
  return std::ranges::any_of(before.sets(), [&](const auto& entry) {
    const schema::ServiceSet* now = after.find(entry.first);
    return healthy(entry.second) > (now == nullptr ? 0 : healthy(*now));
  });
}

// As the servers see the node once `changes` are applied.
OwnSets::Link link_of(const std::string& node_id, const Catalog& before, const schema::CatalogWatchReply& changes) {
  const std::string id = std::string(kNodePrefix) + node_id;
  const auto changed = std::ranges::find(changes.sets(), id, &schema::ServiceSet::id);
  const schema::ServiceSet* node = changed == changes.sets().end() ? before.find(id) : &*changed;

  const bool cut_off = node == nullptr || node->disconnected() || std::ranges::contains(changes.removed(), id);
  return cut_off ? OwnSets::Link::kCutOff : OwnSets::Link::kConnected;
}

}  // namespace

const Catalog* NodeCopy::get() {
  const Catalog* known = last_known();
  return confirmed_ ? known : nullptr;
}

const Catalog* NodeCopy::last_known() {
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

void NodeCopy::recall(Catalog kept) {
  catalog_ = std::move(kept);
  catalog_->here = {settings_.node().id(), settings_.bridge_subnets};
  recalled_at_ = loop_.now();
  for (const std::string& name : catalog_->topics) {
    if (name != topic::kEverything) want(name);
  }
}

void NodeCopy::want(const std::string& name) {
  if (settings_.on_demand && wanted_topics_.use(name, loop_.now())) watching_.request_stop();
}

io::Task<Result<>> NodeCopy::fetch(std::string name, io::Deadline deadline) {
  if (!settings_.on_demand) co_return Result<>();

  want(name);
  while (last_known() == nullptr || !topic::covers(last_known()->topics, name)) {
    const Result<> changed = co_await changed_.wait(deadline);
    if (changed.ok()) continue;

    // Tasks of one node find each other without the servers.
    if (catalog_ && name.starts_with(topic::kServicePrefix) &&
        !catalog_->named(name.substr(topic::kServicePrefix.size())).empty())
      break;
    co_return Error(
        Code::kUnavailable,
        std::format("no server answers, and this edge node has not yet copied \"{}\" of the catalogue", to_utf8(name)));
  }
  co_return Result<>();
}

io::Task<Result<>> NodeCopy::wait_known(io::Deadline deadline) {
  if (catalog_) deadline.at = std::min(deadline.at, recalled_at_ + kPatienceForServers);
  const Result<> ready = co_await wait_ready(std::move(deadline));
  co_return catalog_ ? Result<>() : ready;
}

uint64_t NodeCopy::next_index(uint64_t of_servers) const {
  return std::max(of_servers, catalog_ ? catalog_->index() + 1 : 0);
}

void NodeCopy::announce(const Change& change) {
  changed_.pulse();
  if (settings_.on_change) settings_.on_change(change);
}

void NodeCopy::offer_own(schema::ServiceSet set) {
  const Change change{.sets = {set.id()}};
  if (own_.offer(std::move(set), catalog_ ? &*catalog_ : nullptr, next_index(0))) announce(change);
}

io::Task<void> NodeCopy::wait_past(uint64_t seen, std::function<uint64_t(const Catalog&)> index_of,
                                   io::Deadline deadline) {
  // An index from the future is of another history.
  while (catalog_ && seen != 0 && seen <= catalog_->index() && index_of(*catalog_) <= seen) {
    const Result<> changed = co_await changed_.wait(deadline);
    if (!changed.ok()) co_return;
  }
}

void NodeCopy::add_selection(schema::CatalogWatchRequest& request) {
  if (in_touch_) wanted_topics_.expire(loop_.now());
  asked_topics_ = wanted_topics_.topics();
  if (asked_topics_.contains(topic::kEverything)) return;

  schema::CatalogSelection& selection = *request.mutable_selection();
  selection.mutable_topics()->Add(asked_topics_.begin(), asked_topics_.end());
  selection.set_waits(in_touch_ && catalog_ && catalog_->topics == asked_topics_);
  held_.describe(selection);
}

topic::Set NodeCopy::topics_after(const schema::CatalogWatchReply& reply) const {
  if (!reply.has_selected()) return topic::Set{topic::kEverything};
  if (!reply.selected().cut_short()) return asked_topics_;
  return reply.whole() || !catalog_ ? topic::Set() : catalog_->topics;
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
  request.set_name_rules_digest(catalog_ ? catalog_->name_rules.digest() : 0);
  if (settings_.on_demand && request.after().empty()) add_selection(request);

  const bool waits = since != 0 || request.selection().waits();
  watching_ = std::stop_source();
  const std::stop_callback relay(stop, [this] { watching_.request_stop(); });
  endpoint::CallContext context{.home = &loop_,
                                .token = Secret(request.secret_id()),
                                .peer = {.role = endpoint::CertificateRole::kClient},
                                .deadline = waits ? io::Deadline::in(loop_, kWatchLimit, watching_.get_token())
                                                  : io::Deadline::in(loop_, kPageLimit, stop)};
  auto reply = co_await servers_.call<endpoint::Method::kCatalogWatch>(request, std::move(context));
  if (!reply.ok()) co_return Error(reply.error());
  co_return *std::move(reply);
}

// Later pages may be newer than the first. The changes since the first one then repeat what is there already.
io::Task<Result<>> NodeCopy::read_whole(Reply page, std::stop_token stop) {
  const std::string history = page->history();
  const uint64_t index = page->meta().index();
  HeldSets held;
  held.take(*page);

  Catalog whole;
  whole.topics = topics_after(*page);
  whole.servers.assign(page->servers().begin(), page->servers().end());
  // A page without them leaves them as they are.
  whole.intentions = page->has_intentions() || !catalog_ ? page->intentions() : catalog_->intentions;
  whole.name_rules = page->has_name_rules() || !catalog_ ? page->name_rules() : catalog_->name_rules;
  whole.here = {settings_.node().id(), settings_.bridge_subnets};
  for (;;) {
    for (schema::ServiceSet& set : *page->mutable_sets()) whole.put(std::move(set), index);
    if (!page->more() || whole.sets().empty()) break;
    STEPPE_CO_TRY(page, co_await ask(0, whole.sets().rbegin()->first, stop));
    if (page->history() != history) co_return Error(Code::kUnavailable, "the catalogue was replaced while it was read");
  }
  if (settings_.vouch) STEPPE_CO_TRY_VOID(co_await settings_.vouch());

  // Restored servers have each node's services as they were at the snapshot, until that node has reported again.
  const bool restored = confirmed_ && history != history_ && history != awaited_history_;
  if (restored && loses_healthy_instance(*catalog_, whole)) {
    awaited_history_ = history;
    settings_.on_whole();
    co_return co_await io::sleep_for(loop_, kTimeToReportAgain, stop);
  }

  // A reader that has found its topic in the old copy must not see it empty in the new one.
  const auto would_lose = [&](const std::string& name) {
    return catalog_ && topic::covers(catalog_->topics, name) && !asked_topics_.contains(name);
  };
  if (page->has_selected() && std::ranges::any_of(wanted_topics_.topics(), would_lose)) co_return Result<>();

  whole.mark_all_changed(next_index(index));
  own_.lay_over(whole);
  catalog_ = std::move(whole);
  history_ = history;
  index_ = page->has_selected() ? 0 : index;
  held_ = std::move(held);
  confirmed_ = true;

  settings_.on_whole();
  announce({.whole = true});
  co_return Result<>();
}

void NodeCopy::take_changes(schema::CatalogWatchReply& changes) {
  bool has_news = false;
  if (changes.has_selected()) {
    held_.take(changes);
    const topic::Set topics = topics_after(changes);
    has_news = std::exchange(catalog_->topics, topics) != topics;
  } else {
    has_news = std::exchange(index_, changes.meta().index()) != changes.meta().index();
  }

  const uint64_t index = next_index(changes.meta().index());
  const OwnSets::Link link = link_of(settings_.node().id(), *catalog_, changes);

  Change change;
  for (schema::ServiceSet& set : *changes.mutable_sets()) {
    if (!own_.takes(set.id(), &set, link)) continue;
    change.sets.push_back(set.id());
    catalog_->put(std::move(set), index);
  }
  for (const std::string& id : changes.removed()) {
    if (!own_.takes(id, nullptr, link)) continue;
    change.sets.push_back(id);
    catalog_->remove(id, index);
  }

  catalog_->servers.assign(changes.servers().begin(), changes.servers().end());
  if (changes.has_intentions()) catalog_->set_intentions(changes.intentions(), index);
  if (changes.has_name_rules()) {
    catalog_->name_rules = changes.name_rules();
    catalog_->mark_all_changed(index);
    change.name_rules = true;
  }
  if (has_news || catalog_->index() == index) announce(change);
}

io::Task<Result<>> NodeCopy::follow_once(std::stop_token stop) {
  STEPPE_CO_TRY(Reply reply, co_await ask(index_, "", stop));
  if (reply->whole() || !confirmed_) co_return co_await read_whole(std::move(reply), stop);

  take_changes(*reply);
  co_return Result<>();
}

io::Task<void> NodeCopy::run(std::stop_token stop) {
  (void)co_await wanted_.wait({.stop = stop});

  io::Backoff backoff(loop_, rng_, kFollowBackoff);
  while (!stop.stop_requested()) {
    const Result<> done = co_await follow_once(stop);
    if (!done.ok() && watching_.stop_requested()) continue;

    in_touch_ = done.ok();
    if (done.ok()) {
      backoff.reset();
      continue;
    }

    if (backoff.failures() == 8)
      logger_.warn("the copy of the service catalogue is not kept up to date", {{"error", done.error()}});
    (void)co_await backoff.wait(stop);
  }
}

}  // namespace steppe::catalog
