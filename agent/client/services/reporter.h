#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "agent/endpoint/caller.h"
#include "agent/schema/services.pb.h"
#include "init/base/log.h"
#include "init/base/rng.h"

namespace steppe::schema {
class Node;
}

namespace steppe::client {

// Tells the servers of a node's services. What changes while one report is under way goes into the next. Loop thread only.
class Reporter {
 public:
  Reporter(io::Loop& loop, Rng& rng, endpoint::Caller& servers, log::Logger logger, std::string region)
      : loop_(loop), rng_(rng), servers_(servers), logger_(std::move(logger)), region_(std::move(region)) {}

  void set(const schema::ServiceSet& set);
  // Replaces a set that has been reported, without reporting it: the servers have changed it so.
  void amend(const schema::ServiceSet& set);
  void repeat_all();
  // Reports this set again, even if it is empty.
  void repeat(const std::string& id);
  // Returns when the servers have all that was set.
  io::Task<Result<>> flush(io::Deadline deadline);

  io::Task<void> run(std::function<const schema::Node&()> node, std::stop_token stop);

 private:
  void add_unsent(schema::CatalogReportRequest& request);

  io::Loop& loop_;
  Rng& rng_;
  endpoint::Caller& servers_;
  log::Logger logger_;
  const std::string region_;
  std::map<std::string, std::string> sets_;  // by id; encoded, which takes a quarter of the memory
  std::set<std::string> unsent_;
  bool sending_ = false;
  io::Event changed_{loop_}, sent_{loop_};
};

}  // namespace steppe::client
