#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "agent/client/floating/address_holder.h"

namespace steppe::endpoint {
class Caller;
class Dispatcher;
}  // namespace steppe::endpoint
namespace steppe::schema {
class AddressReport;
}

namespace steppe::client {

// The floating addresses of a node's allocations. An allocation contends for its address only with the servers' grant,
// which is kept in a file for a boot without them. A node without such allocations does nothing. Loop thread only.
class FloatingAddresses {
 public:
  // All references outlive this object.
  struct Parts {
    io::Loop& loop;
    log::Logger logger;
    endpoint::Caller& servers;
    const ContainerHost& containers;
    std::string state_dir;
  };
  struct Node {
    std::string id, secret;
    std::function<std::string()> cluster_id;
    std::function<bool()> trusts_servers;  // They are of its own cluster, and it has their list of allocations.
  };
  struct Applicant {
    std::string address;
    std::shared_ptr<const schema::Allocation> alloc;
    std::function<floating::Progress()> progress;
  };
  // How an address stands for an allocation that is to stop. That need not have the address itself.
  struct Handover {
    bool has_address = false;  // the node
    bool takes_connections = false;  // New ones go to this node, and not to a successor on it.
    bool has_successor_here = false, has_successor_elsewhere = false;
    bool successor_runs_here = false;  // as a canary does, whether or not the two may overlap otherwise
  };

  explicit FloatingAddresses(Parts parts) : parts_(std::move(parts)) {}

  void serve(endpoint::Dispatcher& dispatcher);
  io::Task<void> run(Node node, std::stop_token stop);

  // Is repeated after each change of the allocation.
  void apply(Applicant applicant);
  void withdraw(const std::string& alloc_id);
  Handover handover_of(const std::string& address, const schema::Allocation& alloc) const;

 private:
  struct Grant {
    std::string address;
    bool awaits_recovery = false;  // It is from the file, and its allocation has not been restored yet.
    std::optional<MonoTime> confirmed_at = {};
    std::vector<floating::Card> former_cards = {};
  };

  io::Task<Result<>> load_grants();
  io::Task<Result<>> store_grants();
  io::Task<void> keep_reporting(std::stop_token stop);
  io::Task<Result<>> report(const schema::AddressReport& observed, std::stop_token stop);
  io::Task<void> hold(std::string address, std::stop_token stop);
  void start_holder(const std::string& address, io::Scope& scope);
  std::vector<floating::Contender> contenders_for(const std::string& address) const;
  schema::AddressReport observations() const;
  bool is_recovering() const;

  Parts parts_;
  Node node_;
  std::map<std::string, Applicant> applicants_;  // by allocation
  std::map<std::string, Grant> grants_;  // likewise
  std::map<std::string, std::unique_ptr<floating::AddressHolder>> holders_;  // by address
  std::string stored_;  // the file's content
  io::Event changed_{parts_.loop}, observed_{parts_.loop};
};

}  // namespace steppe::client
