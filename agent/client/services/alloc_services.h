#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/context/task_env.h"
#include "agent/client/lifecycle/task_machine.h"
#include "drivers/api/driver.h"
#include "init/io/scope.h"

namespace steppe::schema {
class AllocChecksReply;
class Service;
}  // namespace steppe::schema

namespace steppe::client {

class ServiceHost;
struct CheckSpec;
struct ProbeResult;
struct ServiceSpec;

// What an allocation's services need of its runner. A task is named; "" is the group.
class ServiceOwner {
 public:
  virtual ~ServiceOwner() = default;
  virtual const schema::Allocation& alloc() const = 0;
  virtual const TaskSnapshot& snapshot_of(const std::string& task) const = 0;
  virtual TaskEnv environment_of(const std::string& task) const = 0;
  virtual io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec_in(std::string task,
                                                                          drivers::ExecRequest request) = 0;
  // It counts against the restart policy.
  virtual void restart_unhealthy(const std::string& task, std::string reason) = 0;
  virtual void tell(const std::string& task, std::string message) = 0;  // a task event
  virtual void checks_changed() = 0;
};

// One allocation's services and their checks. Loop thread only.
//
//   a group's service   is offered from the allocation's start until it is told to stop, before shutdown_delay
//   a task's service    is offered while the task runs and has not been told to stop
//   a check             runs while its service is offered; its first run is at once
//
// After an agent's restart nothing is reported until each check has run, so that a healthy service is not withdrawn.
class AllocServices {
 public:
  // Its coroutines live in `scope`, which the owner joins before it destroys this.
  AllocServices(ServiceHost& host, ServiceOwner& owner, io::Scope& scope);
  ~AllocServices();

  enum class Life : uint8_t { kRecovered, kRunning, kStopping, kFinished };
  // Brings all up to date with the owner.
  void step(Life life);
  void job_changed() { version_ += 1; }  // also when a canary was promoted

  // For a deployment: all that should be offered is, and its checks pass as on_update asks. Otherwise, why not.
  std::optional<std::string> unhealthy() const;
  const schema::Allocation& alloc() const { return owner_.alloc(); }
  void show_checks(schema::AllocChecksReply& reply) const;

 private:
  struct Check;
  // The services of the group or of one task.
  struct Offer {
    std::pair<uint64_t, uint64_t> made_for;  // the job's version, the task's attempt
    std::vector<ServiceSpec> services;
    std::string problem;
  };
  template <class Services>
  bool offer(const std::string& task, const Services& services, bool wanted);
  void adjust_checks(bool resumed);
  io::Task<void> run_check(std::shared_ptr<Check> check);
  io::Task<ProbeResult> probe(const CheckSpec& spec, std::stop_token stop);
  void take_result(Check& check, ProbeResult result);
  void publish();

  ServiceHost& host_;
  ServiceOwner& owner_;
  io::Scope& scope_;
  const std::string id_;
  std::map<std::string, Offer> offers_;
  std::map<std::string, std::shared_ptr<Check>> checks_;
  uint64_t version_ = 1;
  bool waits_for_network_ = false, published_ = false;
};

}  // namespace steppe::client
