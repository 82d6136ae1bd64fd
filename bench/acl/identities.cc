#include "bench/acl/identities.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <format>

#include "agent/schema/tenancy.pb.h"
#include "agent/server/access/acl_records.h"
#include "agent/server/keyring/workload_endpoint.h"
#include "agent/state/sample_test.h"
#include "bench/acl/fill.h"
#include "init/io/epoll_loop.h"
#include "init/io/scope.h"

namespace steppe::bench {
namespace {

// OpenSSL renews a key's blinding after 32 signatures, so a round has a multiple of that.
constexpr size_t kRounds = 21, kInRound = 256, kPoolThreads = 4;

double cpu_us() { return static_cast<double>(std::clock()) * 1e6 / CLOCKS_PER_SEC; }

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

// As `openssl speed` does it: one prepared context, and a digest that is given.
class BareSigner {
 public:
  BareSigner() { STEPPE_ASSERT(EVP_PKEY_sign_init(context_.get()) == 1); }

  void sign() const {
    const std::array<unsigned char, 32> digest{};
    std::array<unsigned char, kBits / 8> signature{};
    size_t size = signature.size();
    STEPPE_ASSERT(EVP_PKEY_sign(context_.get(), signature.data(), &size, digest.data(), digest.size()) == 1);
  }

 private:
  static constexpr size_t kBits = 2048;

  std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key_{EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", kBits),
                                                           EVP_PKEY_free};
  std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context_{EVP_PKEY_CTX_new(key_.get(), nullptr),
                                                                       EVP_PKEY_CTX_free};
};

// A leader with one job. Its task "web" is handed an RS256 identity; that of "templates" is an HS256 one.
class Issuer {
 public:
  explicit Issuer(io::Loop& loop) : loop_(loop) {
    core_.keyring = &keyring_;
    core_.leader = true;
    make_keys(core_);
    const server::RsaPair pair = server::make_rsa_pair().value();
    server::ItemBatch batch;
    apply(core_, batch.add(keyring_.with_rsa_half(*keyring_.active(), pair.modulus, pair.private_key).value()));

    place();
    resolver_.attach(dispatcher_, &records_);
    endpoint_.add_methods(dispatcher_);
  }

  enum class Pace : uint8_t { kAtOnce, kInTurn };
  struct Cost {
    double issue_us = 0, first_use_us = 0;
  };
  io::Task<Cost> round(size_t number, std::string task, Pace pace) {
    const double began = cpu_us();
    std::vector<std::string> tokens(kInRound);
    io::Scope nodes(loop_);
    for (size_t i = 0; i < kInRound; ++i) {
      nodes.spawn(ask(allocs_[number * kInRound + i], task, tokens[i]));
      if (pace == Pace::kInTurn) co_await nodes.join();
    }
    co_await nodes.join();

    const double issued = cpu_us();
    const schema::VariableWatchRequest request;
    for (const std::string& token : tokens) {
      const endpoint::CallContext context{.home = &loop_, .token = Secret(token), .peer = {}};
      const auto who = resolver_.known({endpoint::row(endpoint::Method::kVariablesWatch), request, context});
      STEPPE_ASSERT(who.ok() && (*who)->workload() != nullptr && server::is_rsa_token(token) == (task == "web"));
    }
    co_return Cost{(issued - began) / kInRound, (cpu_us() - issued) / kInRound};
  }

 private:
  void place() {
    schema::LogNodeRegister node;
    *node.mutable_node() = state::sample::node(state::sample::uuid(rng_), "node");
    node.mutable_node()->set_secret_id(secret_);
    apply(core_, schema::LOG_NODE_REGISTER, node);

    schema::LogJobRegister job;
    *job.mutable_job() = state::sample::job("shop");
    schema::TaskGroup& group = *job.mutable_job()->mutable_task_groups(0);
    group.add_tasks()->set_name("templates");
    group.mutable_tasks(0)->mutable_identity()->set_env(true);
    apply(core_, schema::LOG_JOB_REGISTER, job);

    schema::LogPlanApply plan;
    *plan.mutable_job() = core_.store.snapshot().job("default", "shop")->decode();
    const std::string eval = state::sample::uuid(rng_);
    for (size_t i = 0; i < kRounds * kInRound; ++i) {
      *plan.add_allocs_updated() = state::sample::alloc(rng_, "shop", group.name(), i, node.node().id(), eval);
      allocs_.push_back(plan.allocs_updated().rbegin()->id());
    }
    apply(core_, schema::LOG_PLAN_APPLY, plan);
  }

  io::Task<void> ask(std::string alloc, std::string task, std::string& token) {
    schema::SignIdentitiesRequest request;
    request.set_alloc_id(alloc);
    request.set_secret_id(secret_);
    request.set_task(task);
    request.add_names("default");

    endpoint::CallContext context{.home = &loop_, .peer = {.role = endpoint::CertificateRole::kClient}};
    const auto reply = co_await dispatcher_.call<endpoint::Method::kAllocSignIdentities>(request, std::move(context));
    STEPPE_ASSERT(reply.ok());
    token = (*reply)->tokens(0);
  }

  io::Loop& loop_;
  SeededRng rng_{1};
  telemetry::Registry metrics_{loop_};
  server::Core core_{loop_, rng_, {}, metrics_, {.rsa_identities = true}};
  server::Keyring keyring_{core_.store, rng_};
  server::AclRecords records_{core_};
  server::WorkloadEndpoint endpoint_{core_};
  acl::Resolver resolver_{loop_, {}};
  endpoint::Dispatcher dispatcher_{resolver_, loop_};
  const std::string secret_ = state::sample::uuid(rng_);
  std::vector<std::string> allocs_;
};

// The kinds take turns, so that each ratio is of figures that have met the same host.
io::Task<void> measure_identities(io::Loop& loop, std::vector<Goal>& goals) {
  Issuer issuer(loop);
  const BareSigner signer;
  std::vector<double> bare, issue, first_use, own, issue_ratio, alone_ratio, whole_ratio;
  for (size_t round = 0; round < kRounds; ++round) {
    const double began = cpu_us();
    for (size_t i = 0; i < kInRound; ++i) signer.sign();
    bare.push_back((cpu_us() - began) / kInRound);

    const Issuer::Cost rsa = co_await issuer.round(round, "web", Issuer::Pace::kAtOnce);
    const Issuer::Cost alone = co_await issuer.round(round, "web", Issuer::Pace::kInTurn);
    const Issuer::Cost hmac = co_await issuer.round(round, "templates", Issuer::Pace::kAtOnce);
    alone_ratio.push_back(alone.issue_us / bare.back());
    issue.push_back(rsa.issue_us);
    first_use.push_back(rsa.first_use_us);
    own.push_back(hmac.issue_us + hmac.first_use_us);
    issue_ratio.push_back(rsa.issue_us / bare.back());
    whole_ratio.push_back((rsa.issue_us + rsa.first_use_us - own.back()) / bare.back());
  }

  const auto time = [](const std::vector<double>& us) { return std::format("{:.0f} us", median(us)); };
  Goal issued = at_most("an RS256 identity over a bare signature", median(issue_ratio), 1.1);
  issued.ours = time(issue);
  issued.floor = time(bare);
  goals = {
      issued,
      {.name = "the same, if none waits for another", .ratio = std::format("{:.2f}", median(alone_ratio))},
      {.name = "its first use", .ours = time(first_use)},
      {.name = "an HS256 identity and its first use", .ours = time(own)},
      {.name = "what RS256 adds to that, over a bare signature", .ratio = std::format("{:.2f}", median(whole_ratio))}};
}

}  // namespace

std::vector<Goal> identity_goals() {
  const std::unique_ptr<io::EpollLoop> loop = io::EpollLoop::create(kPoolThreads).value();
  std::vector<Goal> goals;
  io::start_root(*loop, measure_identities(*loop, goals), [&loop] { loop->stop(); });
  loop->run();
  return goals;
}

}  // namespace steppe::bench
