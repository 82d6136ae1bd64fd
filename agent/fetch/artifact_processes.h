#pragma once

#include "agent/fetch/artifact_fetcher.h"
#include "agent/fetch/artifact_report.h"
#include "agent/fetch/partial_downloads.h"

namespace steppe::client {

// Runs the confined processes of artifact_child.h: at most kMaxConcurrent at once, while the others wait. Loop thread
// only.
class ArtifactProcesses {
 public:
  static constexpr size_t kMaxConcurrent = 8;

  // All references outlive it.
  ArtifactProcesses(io::Loop& loop, io::Processes& processes, std::string program, std::vector<std::string> arguments,
                    const ArtifactSettings& settings)
      : loop_(loop),
        processes_(processes),
        program_(std::move(program)),
        arguments_(std::move(arguments)),
        settings_(settings),
        places_(loop, kMaxConcurrent) {}

  // Returns the order for the whole artifact, within the limits of the node and of the request.
  ArtifactOrder order_for(const ArtifactFetcher::Request& request, const ArtifactPlan& plan) const;

  // They outlive the run.
  struct Files {
    const kernel::Beneath* directory = nullptr;  // the only place where the process can write
    ArtifactReport* report = nullptr;
    const kernel::Fd* input = nullptr;  // may be null
    const PartialDownload* partial = nullptr;  // may be null
  };
  io::Task<Result<ArtifactFetcher::Notes>> run(ArtifactOrder order, Files files, io::Deadline deadline);

 private:
  io::Loop& loop_;
  io::Processes& processes_;
  const std::string program_;
  const std::vector<std::string> arguments_;
  const ArtifactSettings& settings_;
  io::Permits places_;
};

}  // namespace steppe::client
