// The part of AgentState that runs the workers of users with no more than those users' rights.
#include <fmt/core.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "core/config/kept_files.h"
#include "core/config/written_files.h"
#include "core/control/kj_error.h"
#include "runtime/agent/agent_state.h"
#include "runtime/agent/gpu_devices.h"
#include "runtime/agent/machine.h"

namespace troupe {
namespace {

constexpr std::uint64_t kZygoteMemory = std::uint64_t{256} << 20;

}  // namespace

std::string AgentState::users_directory() const {
  return options_.users_directory.empty() ? options_.state + "/users" : options_.users_directory;
}

void AgentState::set_owner(JobDescription& job, wire::Owner::Reader owner) const {
  auto prepared = prepare_job_owner(owner, options_.token, users_directory());
  if (prepared)
    job.owner = std::move(*prepared);
  else
    job.refusal = prepared.error();
}

bool AgentState::runs_job_with(const std::string& claim) const {
  return std::ranges::any_of(jobs_, [&](const auto& entry) {
    const std::optional<JobOwner>& owner = entry.second->description().owner;
    return owner && owner->claim == claim;
  });
}

// Clusters that share a machine number their actors alike.
std::string AgentState::journals_of(const JobOwner& owner) const {
  return fmt::format("{}/journals-{}/{}", owner.directory,
                     options_.token.derive("cluster name").hex().substr(0, 16), name_);
}

// The nodes of one machine share a user's directory.
std::string AgentState::scratch_prefix(const JobOwner& owner) const {
  return owner.user.empty() ? options_.state + "/scratch/job-"
                            : fmt::format("{}/scratch/job-{}@", owner.directory, name_);
}

void AgentState::keep_journals_of(const JobOwner& owner) {
  std::string directory = journals_of(owner);
  auto runs_here = [this](std::uint64_t actor) { return actors_.contains(actor); };
  auto [entry, is_new] = user_journals_.try_emplace(directory, loop_, directory, runs_here, owner.account);
  KJ_IF_MAYBE (membership, membership_) {
    if (is_new) entry->second.watch(*membership);
  }
}

JournalTransfer::Location AgentState::locate_journal(wire::JournalOnNode::Reader journal) {
  JournalOwner of{journal.getOf().getActor(), journal.getKey(), journal.getOf().getIncarnation()};
  std::string shared = journal.getSharedDirectory();
  if (journal.getOwner().getUser().size() == 0)
    return {shared.empty() ? journals_.folder() : shared, of, std::nullopt};
  auto owner = prepare_job_owner(journal.getOwner(), options_.token, users_directory());
  if (!owner) kj::throwFatalException(kj_exception(owner.error()));
  keep_journals_of(*owner);
  return {shared.empty() ? journals_of(*owner) : shared, of, owner->account};
}

kj::Promise<std::vector<KeptDirectory>> AgentState::kept_files(wire::Owner::Reader owner, bool is_leaving) {
  auto found = owner.getUser().size() > 0 ? find_job_owner(owner, users_directory()) : JobOwner();
  if (!found) return std::vector<KeptDirectory>();  // Without an account, the user has run nothing here.
  auto parent = kept_files_directory(found->directory);
  if (!parent) return kj_exception(parent.error());
  if (!file_thread_) file_thread_ = std::make_shared<Background>();
  std::filesystem::path scratch = scratch_prefix(*found);
  auto settled = file_thread_->run<Result<void>>([scratch, user = *found, is_leaving] {
    retire_abandoned_directories();
    UploadScratch::wait_for_retirements();
    FileAccessAs as_owner(user.account);
    return is_leaving ? keep_written_files_below(scratch.parent_path(), user.directory, scratch.filename())
                      : Result<void>();
  });
  return settled.then([thread = file_thread_, parent = *parent, node = name_, account = found->account](
                          const Result<void>& outcome) -> kj::Promise<std::vector<KeptDirectory>> {
    if (!outcome) return kj_exception(outcome.error());
    return serve_directories(thread, parent, node, account);
  });
}

void AgentState::start_as_owner(const JobOwner& owner, WorkerStart& start) const {
  start.token_hex = owner.token;
  start.socket_dir = users_sockets_;
  start.journals = journals_of(owner);
  if (owner.account && start.set_devices) start.devices = plan_gpu_access(start.devices).visible;
}

// Actors may reserve no CPUs and may lend theirs, so CPUs are a weight and not a cap.
void AgentState::confine_job(std::uint64_t id) {
  auto job = jobs_.find(id);
  if (job == jobs_.end() || job->second->ended()) return;
  const std::optional<JobOwner>& owner = job->second->description().owner;
  if (!owner || !owner->account) return;
  CgroupLimits limits{.memory = options_.object_memory + kZygoteMemory};
  bool reserves_memory = true;
  std::vector<unsigned> gpus;
  for (const auto& [process, worker] : workers_) {
    if (worker->job != id) continue;
    limits.cpus += static_cast<double>(worker->cpu_units) / Resources::kOne;
    gpus.insert(gpus.end(), worker->gpus.begin(), worker->gpus.end());
    for (const auto& [actor, hosted] : worker->actors) {
      limits.memory += hosted.memory;
      reserves_memory = reserves_memory && worker->limits_memory && hosted.memory > 0;
    }
  }
  if (!reserves_memory) limits.memory = 0;
  limits.cpus = std::max(limits.cpus, 1.0);
  limits.denied_devices = plan_gpu_access(devices_of(gpus, std::getenv("CUDA_VISIBLE_DEVICES"))).denied;
  job->second->confine(limits);
}

// The head believes what a node reports, so a user's worker may report only on its own actors.
bool AgentState::may_report(const WorkerProcess& worker, wire::NodeEvent::Reader event) const {
  if (!event.isActorAlive() && !event.isActorFailed()) return false;
  auto place = actors_.find(
      (event.isActorAlive() ? event.getActorAlive().getOf() : event.getActorFailed().getOf()).getActor());
  if (place == actors_.end() || place->second.process != worker.process) return false;
  return event.isActorFailed() || event.getActorAlive().getEndpoint().getProcess() == worker.process;
}

}  // namespace troupe
