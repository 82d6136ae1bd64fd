#include "agent/server/rights/denial_reporter.h"

#include <map>

#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/rights/denial_rows.h"
#include "agent/state/tables/tables.h"

namespace steppe::rights {
namespace {

constexpr Duration kReportPeriod = std::chrono::seconds(1), kReportLimit = std::chrono::seconds(10);
constexpr uint64_t kPeriodsToRepeat = 30;
constexpr int kMostInOneEntry = 64;

}  // namespace

DenialReporter::DenialReporter(server::Core& core, endpoint::Caller& servers) : core_(core), servers_(servers) {
  core_.denials = std::make_shared<acl::DenialLog>();
}

void DenialReporter::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kServerReportDenials>(&DenialReporter::store);
}

io::Task<endpoint::Outcome<>> DenialReporter::store(const schema::DenialReport& report, const endpoint::Call& call,
                                                    schema::GenericReply& reply) {
  std::map<std::string, std::vector<schema::TaskDenial>> by_job;
  for (const schema::TaskDenial& row : report.denials())
    by_job[row.task().namespace_() + "/" + row.task().job_id()].push_back(row);

  STEPPE_CO_TRY(const io::Permits::Held turn, co_await writing_.take(call.deadline()));
  server::ItemBatch batch;
  for (const auto& [id, fresh] : by_job) {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto before = snapshot.item(tables::kJobDenials, id);
    const schema::JobDenials all = with_denials(snapshot, fresh, core_.loop.wall());
    if (!all.denials().empty() && (!before || before->value() != all.SerializeAsString()))
      batch.put(tables::kJobDenials, id, all);
  }

  if (batch.empty()) co_return endpoint::Outcome<>();
  co_return co_await batch.commit(core_, *reply.mutable_meta());
}

// A report that is lost is made again when the task asks again.
io::Task<void> DenialReporter::send(std::stop_token stop) {
  schema::DenialReport report;
  for (const acl::Denial& denial : core_.denials->take(kMostInOneEntry)) *report.add_denials() = to_row(denial);
  if (report.denials().empty()) co_return;

  const endpoint::CallContext context{.home = &core_.loop,
                                      .peer = {.role = endpoint::CertificateRole::kServer},
                                      .deadline = io::Deadline::in(core_.loop, kReportLimit, std::move(stop))};
  const auto sent = co_await servers_.call<endpoint::Method::kServerReportDenials>(report, context);
  if (!sent.ok()) core_.log.debug("denials were not reported", {{"error", sent.error().message()}});
}

io::Task<endpoint::Outcome<>> DenialReporter::erase_closed(server::DutyPass&) {
  server::ItemBatch batch;
  const state::Snapshot snapshot = core_.store.snapshot();
  snapshot.each_item(tables::kJobDenials, {}, state::Order::kForward, [&](const state::ItemView& item) {
    const std::string id(item.id());
    const size_t slash = id.find('/');
    if (open_denials(snapshot, id.substr(0, slash), id.substr(slash + 1), core_.loop.wall()).denials().empty())
      batch.erase(tables::kJobDenials, id).if_index(item.modify_index());
    return batch.size() < kMostInOneEntry;
  });

  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return endpoint::Outcome<>();
}

io::Task<void> DenialReporter::run(std::stop_token stop) {
  if (!core_.settings.acl.enabled) co_return;

  io::Scope beside(core_.loop);
  beside.spawn(core_.duties.run(server::Duty::kDenials, std::bind_front(&DenialReporter::erase_closed, this), stop));

  for (uint64_t period = 1; (co_await io::sleep_for(core_.loop, kReportPeriod, stop)).ok(); ++period) {
    co_await send(stop);
    if (period % kPeriodsToRepeat == 0) core_.denials->forget();
  }
  co_await beside.join();
}

}  // namespace steppe::rights
