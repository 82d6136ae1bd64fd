#include "agent/content/store/copies.h"

#include <algorithm>
#include <format>

#include "agent/lib/content_names/content_names.h"
#include "agent/server/content/collection.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/sys/bulk/priority.h"

namespace steppe::content {
namespace {

using namespace std::chrono_literals;
using endpoint::Failure;
using endpoint::Method;
using endpoint::Outcome;

constexpr Duration kPieceLimit = 1min, kCensusLimit = 10s, kCatchUpLimit = 5s;
constexpr Duration kUnlistedKept = 1h;
constexpr Duration kGatherRows = 250ms, kLookWhileLacking = 10s, kLookAtRest = 10min;
constexpr int kMaxCensusBlobs = 8192;  // in one request

// Returns one row for each file, which says `pushed` if any namespace has pushed it. It has no names.
std::map<std::string, schema::ContentBlob> files_of_rows(const state::Snapshot& snapshot) {
  std::map<std::string, schema::ContentBlob> files;
  tables::kContentBlobs.each(snapshot, "", [&](const state::ItemView&, const schema::ContentBlob& row) {
    if (!is_digest(row.digest())) return;
    schema::ContentBlob& file = files[row.digest()];
    file.set_digest(row.digest());
    file.set_size(row.size());
    file.set_pushed(file.pushed() || row.pushed());
    file.set_stored_at(std::max(file.stored_at(), row.stored_at()));
  });
  return files;
}

// (blocks) The oldest go first. Their rows stay, since other servers may have the files.
void drop_kept_pulls(const state::Snapshot& snapshot, ServerFiles& files, uint64_t wanted_room,
                     const std::set<std::string>& spared) {
  std::vector<schema::ContentBlob> pulls;
  for (auto& [digest, file] : files_of_rows(snapshot)) {
    if (!file.pushed() && !spared.contains(digest) && files.store().find(digits_of(digest)).ok())
      pulls.push_back(std::move(file));
  }
  uint64_t possible = files.room().value_or(0);
  for (const schema::ContentBlob& pull : pulls) possible += pull.size();
  if (possible < wanted_room) return;

  std::ranges::sort(pulls, {}, &schema::ContentBlob::stored_at);
  for (const schema::ContentBlob& pull : pulls) {
    if (files.room().value_or(0) >= wanted_room) return;
    files.store().remove(digits_of(pull.digest()));
  }
}

}  // namespace

struct Copies::Tally {
  io::Event changed;
  size_t held = 0, waiting = 0;
  bool lacks_room = false;
  std::vector<std::string> faults = {};
};

void Copies::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto copy = [](Copies* self, const schema::ContentReadRequest& request, const endpoint::Call&,
                       schema::ContentReadReply& reply) -> Done {
    STEPPE_CO_TRY(*reply.mutable_data(), co_await self->read_here(request.digest(), request.offset(), request.most()));
    co_return Outcome<>();
  };
  dispatcher.add<Method::kContentCopy>(core_.loop, std::bind_front(+copy, this));
  dispatcher.add<Method::kContentHold>(core_.loop, [this](const auto& request, const auto& call, auto& reply) {
    return hold(request, call.deadline().stop, reply);
  });
}

// ---- Room ----

Copies::Done Copies::make_room(uint64_t bytes, For purpose) {
  const auto measure = [this] { return files_.room(); };
  STEPPE_CO_TRY(uint64_t room, co_await io::run_blocking(core_.loop, measure));
  if (room < bytes && purpose == For::kPush) {
    STEPPE_CO_TRY(const io::Permits::Held turn, co_await removals_.take());
    std::set<std::string> spared;  // These are becoming pushed files.
    for (const auto& [digest, since] : unlisted_since_) spared.insert(digest);

    const auto drop = [&, snapshot = core_.store.snapshot()] {
      drop_kept_pulls(snapshot, files_, bytes, spared);
      return files_.room();
    };
    STEPPE_CO_TRY(room, co_await io::run_blocking(core_.loop, drop));
  }

  if (room >= bytes) co_return Outcome<>();
  co_return Failure(507, Code::kExhausted,
                    std::format("the content store of server {} is full: it needs {} bytes and has {} beside its "
                                "reserve. `steppe content remove` makes room",
                                core_.settings.name, bytes, room));
}

io::Task<void> Copies::expect_row(std::string digest) {
  const Result<io::Permits::Held> turn = co_await removals_.take();
  listed_.erase(digest);
  unlisted_since_[digest] = core_.loop.now();
}

// ---- Reading ----

io::Task<Outcome<std::string>> Copies::read_here(std::string digest, uint64_t offset, size_t most) {
  if (!is_digest(digest)) co_return endpoint::bad_request("a file is named by its SHA-256 digest");
  const auto read = [&] { return files_.store().read(digits_of(digest), offset, std::min(most, kPieceBytes)); };
  co_return co_await bulk::run(core_.loop, read);
}

io::Task<Outcome<std::string>> Copies::read_elsewhere(std::string digest, uint64_t offset, size_t most,
                                                      std::stop_token stop) {
  schema::ContentReadRequest request;
  request.set_digest(digest);
  request.set_offset(offset);
  request.set_most(most);

  // The leader has a new file first.
  std::vector<std::shared_ptr<endpoint::Caller>> others = reach_.other_servers();
  if (const auto leader = reach_.leads() ? nullptr : reach_.leader()) others.insert(others.begin(), leader);
  for (const std::shared_ptr<endpoint::Caller>& other : others) {
    const endpoint::CallContext context{.home = &core_.loop,
                                        .deadline = io::Deadline::in(core_.loop, kPieceLimit, stop)};
    const auto reply = co_await other->call<Method::kContentCopy>(request, context);
    if (reply.ok()) co_return std::move(*(*reply)->mutable_data());
  }
  co_return Failure(404, Code::kNotFound, std::format("no server that is up has the file {}", digest));
}

io::Task<Outcome<std::string>> Copies::read(std::string digest, uint64_t offset, size_t most, std::stop_token stop) {
  Outcome<std::string> here = co_await read_here(digest, offset, most);
  if (here.ok()) co_return here;
  co_return co_await read_elsewhere(std::move(digest), offset, most, std::move(stop));
}

io::Task<std::set<std::string>> Copies::held_here(const std::vector<std::string>& digests) {
  const auto look = [&] {
    std::set<std::string> held;
    for (const std::string& digest : digests) {
      if (is_digest(digest) && files_.store().find(digits_of(digest)).ok()) held.insert(digest);
    }
    return held;
  };
  co_return co_await io::run_blocking(core_.loop, look);
}

io::Task<Copies::Census> Copies::take_census(std::vector<std::string> digests, std::stop_token stop) {
  Census census;
  census.by_server[core_.settings.name] = co_await held_here(digests);

  const std::vector<std::shared_ptr<endpoint::Caller>> others = reach_.other_servers();
  census.all_answered = others.size() + 1 >= core_.servers.size();
  do {
    schema::ContentHoldRequest request;
    for (; !digests.empty() && request.blobs_size() < kMaxCensusBlobs; digests.pop_back())
      request.add_blobs()->set_digest(digests.back());

    for (const std::shared_ptr<endpoint::Caller>& other : others) {
      const auto reply = co_await other->call<Method::kContentHold>(
          request, {.home = &core_.loop, .deadline = io::Deadline::in(core_.loop, kCensusLimit, stop)});
      if (reply.ok())
        census.by_server[(*reply)->server_name()].insert((*reply)->held().begin(), (*reply)->held().end());
      else census.all_answered = false;
    }
  } while (!digests.empty());

  for (const auto& [name, held] : census.by_server) census.held.insert(held.begin(), held.end());
  co_return census;
}

// ---- Copying ----

Copies::Done Copies::fetch_in_turn(const schema::ContentBlob& blob, std::stop_token stop) {
  const std::vector<std::string> wanted{blob.digest()};
  if (const std::set<std::string> held = co_await held_here(wanted); !held.empty()) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await make_room(blob.size(), blob.pushed() ? For::kPush : For::kPull));
  if (blob.size() == 0) {
    STEPPE_CO_TRY_VOID(co_await io::run_blocking(core_.loop, [this] { return files_.put({}); }));
    co_return Outcome<>();
  }

  std::string piece;
  for (uint64_t offset = 0;;) {
    const auto write = [&] {
      return files_.store().write(digits_of(blob.digest()), offset, blob.size(), as_bytes(piece));
    };
    STEPPE_CO_TRY(offset, co_await bulk::run(core_.loop, write));
    if (offset == blob.size()) co_return Outcome<>();

    STEPPE_CO_TRY(piece, co_await read_elsewhere(blob.digest(), offset, kPieceBytes, stop));
    if (piece.empty()) co_return Error(Code::kCorrupt, "another server's copy is too short");
  }
}

Copies::Done Copies::fetch(schema::ContentBlob blob, std::stop_token stop) {
  while (!fetching_.insert(blob.digest()).second) STEPPE_CO_TRY_VOID(co_await turn_ended_.wait({.stop = stop}));
  const Outcome<> fetched = co_await fetch_in_turn(blob, stop);
  fetching_.erase(blob.digest());
  turn_ended_.pulse();
  co_return fetched;
}

io::Task<bool> Copies::fetch_for_a_while(schema::ContentBlob blob, std::stop_token stop) {
  const bool is_in_memory = co_await io::run_blocking(core_.loop, [this] { return files_.is_in_memory(); });
  if (is_in_memory && !blob.pushed()) co_return false;

  std::stop_source enough;
  const std::stop_callback forward(stop, [&enough] { enough.request_stop(); });
  const auto timer =
      core_.loop.start_timer(core_.loop.now() + kPieceLimit, [enough]() mutable { enough.request_stop(); });
  const Outcome<> fetched = co_await fetch(std::move(blob), enough.get_token());
  core_.loop.cancel_timer(timer);
  co_return !fetched.ok() && enough.stop_requested();
}

Copies::Done Copies::hold(const schema::ContentHoldRequest& request, std::stop_token stop,
                          schema::ContentHoldReply& reply) {
  std::vector<std::string> digests;
  for (const schema::ContentBlob& blob : request.blobs()) {
    if (!is_digest(blob.digest())) co_return endpoint::bad_request("a file is named by its SHA-256 digest");
    if (request.fetch()) {
      co_await expect_row(blob.digest());
      STEPPE_CO_TRY_VOID(co_await fetch(blob, stop));
    }
    digests.push_back(blob.digest());
  }

  for (const std::string& digest : co_await held_here(digests)) reply.add_held(digest);
  reply.set_server_name(core_.settings.name);
  co_return Outcome<>();
}

io::Task<void> Copies::ask_to_fetch(std::shared_ptr<endpoint::Caller> other, const schema::ContentHoldRequest& request,
                                    io::Deadline deadline, Tally& tally) {
  const auto reply = co_await other->call<Method::kContentHold>(request, {.home = &core_.loop, .deadline = deadline});
  if (reply.ok() && !(*reply)->held().empty()) ++tally.held;
  else if (!reply.ok()) tally.faults.push_back(reply.error().message());
  if (!reply.ok() && reply.error().http_status() == 507) tally.lacks_room = true;

  --tally.waiting;
  tally.changed.pulse();
}

Copies::Done Copies::store_on_majority(schema::ContentBlob blob, io::Deadline deadline) {
  co_await expect_row(blob.digest());
  const Outcome<> here = co_await fetch(blob, deadline.stop);
  if (!here.ok() && here.error().http_status() == 404) co_return here;

  schema::ContentHoldRequest request;
  request.set_fetch(true);
  *request.add_blobs() = blob;
  const size_t servers = std::max<size_t>(core_.servers.size(), 1), majority = servers / 2 + 1;
  Tally tally{.changed = io::Event(core_.loop), .held = here.ok() ? 1U : 0U};
  if (!here.ok()) tally.faults.push_back(here.error().message());

  // The servers that are still copying at the end go on when they see the row.
  io::Scope asking(core_.loop);
  for (std::shared_ptr<endpoint::Caller>& other : reach_.other_servers()) {
    ++tally.waiting;
    asking.spawn(ask_to_fetch(std::move(other), request, {deadline.at, asking.token()}, tally));
  }
  while (tally.held < majority && tally.waiting > 0) {
    if (const Result<> changed = co_await tally.changed.wait(deadline); !changed.ok()) break;
  }
  asking.request_stop();
  co_await asking.join();

  if (tally.held >= majority) co_return Outcome<>();
  co_return Failure(tally.lacks_room ? 507 : 503, Code::kUnavailable,
                    std::format("only {} of {} servers could store it: {}", tally.held, servers,
                                tally.faults.empty() ? "the others are not reached" : join(tally.faults, "; ")));
}

// ---- Following the rows ----

io::Task<void> Copies::remove_unlisted(std::stop_token stop) {
  const auto list = [this] { return files_.store().list().value_or(std::vector<images::Store::File>()); };
  const std::vector<images::Store::File> on_disk = co_await io::run_blocking(core_.loop, list);
  if (on_disk.empty()) co_return;

  // A server that replays its log passes through states in which a row has ended that comes again.
  if (!core_.leader) {
    const Result<> caught_up = co_await reach_.catch_up(io::Deadline::in(core_.loop, kCatchUpLimit, stop));
    if (!caught_up.ok()) co_return;
  }
  const Result<io::Permits::Held> turn = co_await removals_.take();
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto rows = co_await io::run_blocking(core_.loop, [&] { return files_of_rows(snapshot); });
  if (std::exchange(restored_index_, snapshot.restored_index()) != snapshot.restored_index()) listed_.clear();

  const MonoTime now = core_.loop.now();
  const bool collects = may_collect(snapshot, core_.loop.wall());
  std::vector<std::string> going;
  std::set<std::string> listed;
  for (const images::Store::File& file : on_disk) {
    const std::string digest = "sha256:" + file.digest;
    const auto row = rows.find(digest);
    const auto since = unlisted_since_.find(digest);

    // A row from before expect_row() may be another namespace's, and end before the expected one comes.
    if (row != rows.end()) {
      const bool is_awaited = since != unlisted_since_.end() && now - since->second < kUnlistedKept &&
                              core_.loop.wall() - WallTime{row->second.stored_at()} > now - since->second + 1min;
      if (is_awaited) continue;
      listed.insert(digest);
      unlisted_since_.erase(digest);
    } else if (listed_.contains(digest) ||
               (collects && now - unlisted_since_.try_emplace(digest, now).first->second >= kUnlistedKept)) {
      going.push_back(file.digest);
      unlisted_since_.erase(digest);
    }
  }
  listed_ = std::move(listed);

  const auto remove = [&] {
    for (const std::string& digits : going) files_.store().remove(digits);
    return true;
  };
  (void)co_await bulk::run(core_.loop, remove);
}

// Returns whether this server has all pushed files.
io::Task<bool> Copies::fetch_lacking(std::stop_token stop) {
  const auto find_lacking = [this, snapshot = core_.store.snapshot()] {
    const bool keeps_pulls = !files_.is_in_memory();
    std::vector<schema::ContentBlob> lacking;
    for (auto& [digest, file] : files_of_rows(snapshot)) {
      if ((file.pushed() || keeps_pulls) && !files_.store().find(digits_of(digest)).ok())
        lacking.push_back(std::move(file));
    }
    std::ranges::stable_partition(lacking, &schema::ContentBlob::pushed);
    return lacking;
  };

  bool has_all = true;
  for (const schema::ContentBlob& blob : co_await io::run_blocking(core_.loop, find_lacking)) {
    if (stop.stop_requested()) break;
    const Outcome<> fetched = co_await fetch(blob, stop);
    if (fetched.ok()) listed_.insert(blob.digest());
    if (fetched.ok() || !blob.pushed()) continue;

    has_all = false;
    core_.log.debug("this server has no copy of a file yet", {{"digest", blob.digest()}, {"error", fetched.error()}});
  }
  co_return has_all;
}

io::Task<void> Copies::run(std::stop_token stop) {
  io::Event changed(core_.loop);
  while (!stop.stop_requested()) {
    changed.reset();
    const auto watch = core_.store.watches().wait({state::WatchKey::item(tables::kContentBlobs, "")},
                                                  [&](uint64_t) { changed.set(); });
    co_await remove_unlisted(stop);
    const auto expire = [this, now = core_.loop.wall()] { return files_.remove_old_uploads(now), true; };
    (void)co_await bulk::run(core_.loop, expire);
    const bool has_all = co_await fetch_lacking(stop);

    (void)co_await changed.wait(
        io::Deadline::in(core_.loop, has_all && watch.ok() ? kLookAtRest : kLookWhileLacking, stop));
    (void)co_await io::sleep_for(core_.loop, kGatherRows, stop);
  }
}

}  // namespace steppe::content
