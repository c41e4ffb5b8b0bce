#include "gcs/providers/slurm.h"

#include <utility>

#include "core/control/kj_error.h"
#include "gcs/providers/command.h"

namespace troupe::gcs {
namespace {

// A user's SQUEUE_* and SCANCEL_* variables would hide jobs or prevent their cancellation. They are removed
// for sbatch too, because the batch script inherits its environment and runs squeue. With TROUPE_SLURM,
// Troupe's own commands of these names would receive the calls.
Result<std::string> run_slurm(const std::vector<std::string>& command, const std::string& input = {}) {
  CommandOptions how;
  how.input = input;
  how.unset_prefixes = {"SQUEUE_", "SCANCEL_", "TROUPE_SLURM="};
  // With --clusters, squeue can exit with status 0 although a controller is unreachable.
  how.failure_text = "slurm_load_jobs error";
  return run_command(command, how);
}

Result<std::vector<SlurmJob>> list_slurm_jobs(const std::set<std::string>& clusters,
                                              const std::string& prefix) {
  std::vector<SlurmJob> all;
  for (const std::string& cluster : clusters) {
    auto text = run_slurm(squeue_command(cluster));
    if (!text) return text.error();
    auto jobs = read_jobs(*text, prefix);
    if (!jobs) return jobs.error();
    for (SlurmJob& job : *jobs) {
      job.cluster = cluster;
      all.push_back(std::move(job));
    }
  }
  return all;
}

}  // namespace

kj::Promise<void> SlurmProvider::launch(const std::string& name, const NodeType& type) {
  SlurmNode node = all_;
  node.name = name;
  auto work = [command = sbatch_command(node, type), script = batch_script(node, type)] {
    return run_slurm(command, script);
  };
  return background_.run<Result<std::string>>(work).then(
      [this, name](Result<std::string> answer) -> kj::Promise<void> {
        if (!answer) return kj_exception(answer.error());
        std::string line = answer->substr(0, answer->find('\n'));  // "17" or "17;cluster"
        std::size_t separator = line.find(';');
        std::string id = line.substr(0, separator);
        std::string cluster = separator == std::string::npos ? std::string() : line.substr(separator + 1);
        clusters_.insert(cluster);  // A wrapper of sbatch may have chosen it.
        jobs_[name] = {id, cluster, {name, Machine::State::queued, "Slurm job " + id}};
        return kj::READY_NOW;
      });
}

kj::Promise<void> SlurmProvider::end(const std::string& name) {
  auto at = jobs_.find(name);
  if (at == jobs_.end()) return kj::READY_NOW;
  const SlurmJob& job = at->second;
  if (job.machine.state == Machine::State::ended) {
    over_.emplace(job.id, name);
    jobs_.erase(at);
    return kj::READY_NOW;
  }
  std::vector<std::string> command = {"scancel", job.id};
  if (!job.cluster.empty()) command.insert(command.begin() + 1, "--clusters=" + job.cluster);
  auto work = [command] { return run_slurm(command); };
  return background_.run<Result<std::string>>(work).then([](Result<std::string> answer) -> kj::Promise<void> {
    if (!answer) return kj_exception(answer.error());
    return kj::READY_NOW;
  });
}

kj::Promise<std::vector<Machine>> SlurmProvider::list() {
  auto work = [clusters = clusters_, prefix = all_.prefix] { return list_slurm_jobs(clusters, prefix); };
  return background_.run<Result<std::vector<SlurmJob>>>(work).then(
      [this](Result<std::vector<SlurmJob>> jobs) -> kj::Promise<std::vector<Machine>> {
        if (!jobs) return kj_exception(jobs.error());
        return take(std::move(*jobs));
      });
}

// A name can be listed twice: for an ended job and its replacement, or if the default cluster is also named.
std::vector<Machine> SlurmProvider::take(std::vector<SlurmJob> jobs) {
  std::set<std::pair<std::string, std::string>> still_over;
  jobs_.clear();
  for (SlurmJob& job : jobs) {
    std::string name = job.machine.name;
    if (over_.contains(std::pair(job.id, name))) {
      still_over.emplace(job.id, name);
      continue;
    }
    auto known = jobs_.find(name);
    if (known == jobs_.end() || known->second.machine.state == Machine::State::ended)
      jobs_[name] = std::move(job);
  }
  over_ = std::move(still_over);
  std::vector<Machine> all;
  all.reserve(jobs_.size());
  for (const auto& [name, job] : jobs_) all.push_back(job.machine);
  return all;
}

}  // namespace troupe::gcs
