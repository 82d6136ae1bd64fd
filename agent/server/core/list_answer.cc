#include "agent/server/core/list_answer.h"

#include <algorithm>
#include <array>
#include <format>
#include <span>

#include "agent/schema/rpc.pb.h"
#include "agent/server/core/core.h"
#include "agent/state/digest.h"

namespace steppe::server {
namespace {

constexpr size_t kUsualRun = 32, kLongestRun = 96;  // rows
constexpr size_t kShortestListing = 4;
// What the loop does itself: some hundred microseconds of each.
constexpr size_t kVisitedOnLoop = 2048, kDecodedOnLoop = 32;

void append_numbers(std::string& name, const std::array<uint64_t, 3>& numbers) {
  name.append(as_text(std::as_bytes(std::span(numbers))));
}

// Each appends the row's id and version to a run's name, and returns a hash of the id. The id stands there whole: a
// digest alone could be forged to be that of somebody else's row.
uint64_t name_row(const state::AllocView& alloc, std::string& name) {
  const AllocId id = alloc.id();
  append_numbers(name, {alloc.create_index(), alloc.modify_index(), alloc.digest()});
  name.append(as_text(id.bytes));
  return std::hash<Uuid>()(id);
}

uint64_t name_row(const state::JobView& job, std::string& name) {
  const std::string_view space = job.ns(), id = job.id();
  append_numbers(name, {uint64_t{space.size()} << 32 | id.size(), job.modify_index(), job.digest()});
  name.append(space).append(id);
  return job.create_index();
}

// Without the digest, which changes with every report of the node's allocs.
uint64_t name_row(const state::NodeView& node, std::string& name) {
  const NodeId id = node.id();
  append_numbers(name, {node.create_index(), node.modify_index(), 0});
  name.append(as_text(id.bytes));
  return std::hash<Uuid>()(id);
}

template <class Shown, class View, class Show>
endpoint::Listing listing_of(const state::Snapshot& snapshot, std::string_view form, std::vector<View> rows,
                             Show show) {
  // A restored state may have other rows under the same indexes.
  const std::string head = std::format("{} {}:", form, snapshot.restored_index());
  endpoint::Listing listing;
  std::string name;
  for (size_t row = 0; row < rows.size();) {
    const size_t begin = row;
    state::Digest place = state::Digest(0).add(form);
    name = head;
    for (bool ends = false; !ends;) {
      const uint64_t id = name_row(rows[row++], name);
      place.add(id);
      ends = row == rows.size() || row - begin == kLongestRun || state::Digest(id).value() % kUsualRun == 0;
    }
    listing.runs.push_back({begin, row, place.value(), name});
  }
  // The snapshot keeps the views valid.
  listing.make = [snapshot, rows = std::move(rows), show](size_t row) -> std::unique_ptr<endpoint::Message> {
    auto shown = std::make_unique<Shown>();
    show(rows[row], shown.get());
    return shown;
  };
  return listing;
}

// The snapshot keeps them valid. That of a removed node is empty.
std::vector<std::string_view> node_names_of(const state::Snapshot& snapshot,
                                            const std::vector<state::AllocView>& allocs) {
  std::vector<std::string_view> names;
  names.reserve(allocs.size());
  for (const state::AllocView& alloc : allocs) {
    const std::optional<state::NodeView> node = snapshot.node(alloc.node_id());
    names.push_back(node ? node->name() : "");
  }
  return names;
}

// An allocation stores the name that its node had. Commands choose one by the name that it has now.
void use_node_names(std::vector<std::string_view> names, endpoint::Listing& stubs) {
  for (endpoint::Listing::Run& run : stubs.runs) {
    for (size_t row = run.begin; row < run.end; ++row) run.name.append(1, '\0').append(names[row]);
  }

  stubs.make = [make = std::move(stubs.make), names = std::move(names)](size_t row) {
    std::unique_ptr<endpoint::Message> stub = make(row);
    if (!names[row].empty()) static_cast<schema::AllocListStub&>(*stub).set_node_name(std::string(names[row]));
    return stub;
  };
}

io::Task<endpoint::Outcome<>> beside_loop(Core& core, const endpoint::Call& call,
                                          std::function<endpoint::Outcome<>()> work) {
  STEPPE_CO_TRY(const io::Permits::Held turn, co_await core.long_lists.take(call.deadline()));
  co_return co_await io::run_blocking(core.loop, std::move(work));
}

schema::QueryMeta* meta_of_list(endpoint::Message& reply) {
  const google::protobuf::Descriptor& type = *reply.GetDescriptor();
  STEPPE_ASSERT(type.field(0)->message_type() == schema::QueryMeta::descriptor() && type.field(1)->is_repeated());
  return static_cast<schema::QueryMeta*>(reply.GetReflection()->MutableMessage(&reply, type.field(0)));
}

io::Task<endpoint::Outcome<>> list_now(Core& core, const schema::QueryOptions& options, const endpoint::Call& call,
                                       endpoint::Message& reply, const ListQuery& query) {
  const state::Snapshot snapshot = core.store.snapshot();
  std::vector<state::WatchKey> keys;
  STEPPE_CO_TRY(const uint64_t index, query.look(snapshot, keys));
  set_meta(core, std::max(index, snapshot.restored_index()), meta_of_list(reply));

  endpoint::Listing listing;
  const auto choose = [&]() -> endpoint::Outcome<> {
    STEPPE_TRY(listing, query.choose(snapshot));
    return {};
  };
  const size_t visits = query.visits != nullptr ? (snapshot.*query.visits)() : 0;
  if (visits > (options.filter().empty() ? kVisitedOnLoop : kDecodedOnLoop)) {
    STEPPE_CO_TRY_VOID(co_await beside_loop(core, call, choose));
  } else {
    STEPPE_CO_TRY_VOID(choose());
  }

  const size_t rows = listing.runs.empty() ? 0 : listing.runs.back().end;
  if (call.listing() != nullptr && rows >= kShortestListing) {
    *call.listing() = std::move(listing);
    co_return endpoint::Outcome<>();
  }
  const auto fill = [&]() -> endpoint::Outcome<> {
    for (size_t row = 0; row < rows; ++row)
      reply.GetReflection()->AddAllocatedMessage(&reply, reply.GetDescriptor()->field(1), listing.make(row).release());
    return {};
  };
  if (rows <= kDecodedOnLoop) co_return fill();
  co_return co_await beside_loop(core, call, fill);
}

}  // namespace

endpoint::Listing alloc_stubs(const state::Snapshot& snapshot, std::vector<state::AllocView> allocs,
                              AllocStubParts parts) {
  const auto show = [parts](const state::AllocView& alloc, schema::AllocListStub* out) {
    alloc_stub(alloc, parts, out);
  };
  const std::string form = std::format("alloc stub {:d}{:d}", parts.resources, parts.task_states);
  std::vector<std::string_view> names = node_names_of(snapshot, allocs);
  endpoint::Listing listing = listing_of<schema::AllocListStub>(snapshot, form, std::move(allocs), show);
  use_node_names(std::move(names), listing);
  return listing;
}

endpoint::Listing whole_allocs(const state::Snapshot& snapshot, std::vector<state::AllocView> allocs) {
  const auto show = [](const state::AllocView& alloc, schema::Allocation* out) {
    *out = alloc.decode(state::WithJob::kYes);
    show_alloc(out);
  };
  return listing_of<schema::Allocation>(snapshot, "alloc", std::move(allocs), show);
}

endpoint::Listing job_stubs(const state::Snapshot& snapshot, std::vector<state::JobView> jobs, bool with_meta) {
  const auto show = [with_meta](const state::JobView& job, schema::JobListStub* out) { job_stub(job, with_meta, out); };
  return listing_of<schema::JobListStub>(snapshot, std::format("job stub {:d}", with_meta), std::move(jobs), show);
}

endpoint::Listing node_stubs(const state::Snapshot& snapshot, std::vector<state::NodeView> nodes, bool resources,
                             bool os) {
  const auto show = [resources, os](const state::NodeView& node, schema::NodeListStub* out) {
    node_stub(node.decode(), resources, os, out);
  };
  const std::string form = std::format("node stub {:d}{:d}", resources, os);
  return listing_of<schema::NodeListStub>(snapshot, form, std::move(nodes), show);
}

io::Task<endpoint::Outcome<>> answer_list(Core& core, const schema::QueryOptions& options, const endpoint::Call& call,
                                          endpoint::Message& reply, ListQuery query) {
  if (options.min_query_index() > 0) {
    endpoint::Outcome<> waited = co_await answer(core, options, call, meta_of_list(reply), std::cref(query.look));
    if (!waited.ok()) co_return waited;
  }
  co_return co_await list_now(core, options, call, reply, query);
}

uint64_t index_of_allocs(const state::Snapshot& snapshot, const std::vector<state::AllocView>& allocs) {
  if (allocs.empty()) return snapshot.table_index(state::Table::kAllocs);
  return std::ranges::max(allocs, {}, &state::AllocView::modify_index).modify_index();
}

bool ShownSpaces::contains(std::string_view space) {
  if (last_ == space) return shown_;
  last_ = space;
  shown_ = (call_.space() == "*" || call_.space() == space) && call_.allows(space);
  return shown_;
}

}  // namespace steppe::server
