// Runs nodes as Slurm jobs with sbatch, squeue and scancel. Only the head's machine needs these commands.
//
// Owner: the head command. Thread: the control thread. The commands run on a background thread.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "core/control/background.h"
#include "gcs/providers/provider.h"
#include "gcs/providers/slurm_jobs.h"
#include "gcs/providers/slurm_queue.h"

namespace troupe::gcs {

class SlurmProvider final : public Provider {
 public:
  // `all` has the settings that all nodes share, including the prefix that identifies this cluster's jobs.
  // `clusters` are the Slurm clusters whose queues are listed (see slurm_clusters).
  SlurmProvider(SlurmNode all, std::set<std::string> clusters)
      : all_(std::move(all)), clusters_(std::move(clusters)) {}

  kj::Promise<void> launch(const std::string& name, const NodeType& type) override;
  kj::Promise<void> end(const std::string& name) override;
  kj::Promise<std::vector<Machine>> list() override;
  kj::Duration pause() const override { return 3 * kj::SECONDS; }

 private:
  std::vector<Machine> take(std::vector<SlurmJob> jobs);

  SlurmNode all_;
  std::set<std::string> clusters_;
  std::map<std::string, SlurmJob> jobs_;  // by the machine's name
  // The IDs and machine names of ended jobs that were already reported. Slurm lists them for some minutes.
  std::set<std::pair<std::string, std::string>> over_;
  Background background_;
};

}  // namespace troupe::gcs
