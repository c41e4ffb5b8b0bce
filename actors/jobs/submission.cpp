#include "actors/jobs/submission.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "actors/jobs/array_spec.h"
#include "actors/jobs/environment.h"
#include "actors/jobs/launcher_hints.h"
#include "actors/jobs/sbatch.h"
#include "actors/support/directories/tree.h"
#include "core/auth/random.h"
#include "core/blobs/cluster_blobs.h"
#include "core/cluster/wire.h"
#include "core/text/strings.h"
#include "runtime/supervisor/submitter.h"

namespace troupe::jobs {
namespace {

QueueNodes look_up_nodes(const JobRequest& job, const std::optional<std::string>& head) {
  JobSpec spec;
  inherit_environment(spec, job.environment);
  std::erase_if(spec.environment, [](const std::string& entry) {
    return !entry.starts_with("TROUPE_PARENT=") && !entry.starts_with("TROUPE_QUEUE=");
  });
  if (job.estimate) spec.estimate = job.estimate->count();
  if (job.time_limit) spec.time_limit = job.time_limit->count();
  try {
    HeadClient client(head);
    auto request = client.admin().nodesRequest();
    auto query = request.initForJob();
    query.setQueue(job.queue);
    write_texts(query.initEnvironment(spec.environment.size()), spec.environment);
    query.setDurationMs(job.preemptible ? 0 : spec.duration());
    auto response = client.wait(request.send());
    QueueNodes queue{{}, response.getIsBound(), response.getDefaultMemoryPerCpu()};
    for (auto node : response.getNodes())
      queue.nodes.push_back(
          {node.getName().cStr(), read_resources(node.getTotal()), node.getAlive() && !node.getClosed()});
    for (auto type : response.getLaunchable())
      queue.nodes.push_back({"", read_resources(type.getTotal()), true, type.getCount()});
    return queue;
  } catch (const HeadFailed& failure) {
    throw_failure(failure.error());
  }
}

JobSpec make_command_spec(JobRequest& request, const ResolvedCommand& command,
                          const std::optional<std::string>& head) {
  warn_about_slurm_use(command);
  JobSpec spec;
  if (command.sbatch_options || has_directives(command.script)) {
    spec = make_sbatch_spec(request, command, [&] { return look_up_nodes(request, head); });
    if (spec.is_slurm_script) return spec;
  } else {
    if (request.name.empty())
      request.name = std::filesystem::path(request.command.front()).filename().string();
    warn_about_script_arguments(command, absolute_workdir(request));
    spec = make_job_spec(request);
    spec.command = command.words;
  }
  std::string text = fmt::to_string(fmt::join(command.words, " ")) + "\n";
  if (!command.script_path.ends_with(".py")) text += command.script;
  std::fputs(launcher_warning(text, request).c_str(), stderr);
  if (double cpus = spec.resources.amount("cpu"), gpus = spec.resources.amount("gpu"); gpus > 2 && cpus <= 1)
    fmt::print(stderr, "note: the job's {} GPUs on each node share one CPU; reserve more with --cpus\n",
               gpus);
  if (command.script_path.empty() || request.uploads) return spec;
  if (auto entry = node_tasks::script_entry(command.script_path)) spec.environment.push_back(*entry);
  return spec;
}

void remove_upload(const JobSpec& spec, const std::optional<std::string>& head) {
  if (spec.upload_name.empty()) return;
  BlobDirectory local = checked(BlobDirectory::open(checked(blobs_path())));
  if (auto removed = ClusterBlobs(local, head).unshare(spec.upload_name); !removed)
    fmt::print(stderr, "warning: cannot remove the upload {} from the head: {}\n", spec.upload_name,
               removed.error().message);
}

void upload_workdir(JobSpec& spec, const std::optional<std::string>& head) {
  Blobs blobs;
  directories::Tree tree = directories::pack(blobs, spec.workdir);
  if (!tree.outside_links.empty())
    fmt::print(stderr,
               "warning: the upload has {} pointing outside the working directory, such as {}; their targets "
               "are not uploaded\n",
               text::count_of(tree.outside_links.size(), "symbolic link", "symbolic links"),
               text::one_line(tree.outside_links.front()));
  std::array<std::uint8_t, 16> name{};
  checked(random_bytes(name));
  spec.tree = tree.blob;
  spec.upload_name = fmt::format("jobs/{:02x}", fmt::join(name, ""));
  BlobDirectory local = checked(BlobDirectory::open(checked(blobs_path())));
  Result<void> shared = ClusterBlobs(local, head).share(spec.upload_name, tree.blobs);
  if (!shared) remove_upload(spec, head);
  checked(std::move(shared));
}

Submitted send_job(HeadClient& client, const PreparedJob& job) {
  auto request = jobs_admin(client).submitJobRequest();
  write_job_spec(request.initSpec(), job.spec);
  request.setArrayIndexes(kj::arrayPtr(job.array_indexes.data(), job.array_indexes.size()));
  request.setHeld(job.held);
  auto response = client.wait(request.send());
  return {response.getId(), response.getReason().cStr()};
}

}  // namespace

PreparedJob prepare_job(JobRequest request, const std::optional<std::string>& head) {
  if (request.command.empty() || request.command.front().empty())
    throw InvalidOption("command: expected a program, got nothing");
  auto has_nul = [](const std::string& text) { return text.find('\0') != std::string::npos; };
  if (std::ranges::any_of(request.command, has_nul) || std::ranges::any_of(request.environment, has_nul))
    throw InvalidOption("the command and the environment must not contain a NUL character");
  ResolvedCommand command = resolve_script(request, absolute_workdir(request));
  return prepare_job(std::move(request), command, head);
}

PreparedJob prepare_job(JobRequest request, const ResolvedCommand& command,
                        const std::optional<std::string>& head) {
  PreparedJob job{make_command_spec(request, command, head),
                  request.uploads,
                  request.hold,
                  parse_job_names(request.after, "--after"),
                  parse_job_names(request.after_any, "--after-any"),
                  parse_job_names(request.after_failure, "--after-failure")};
  if (!request.array.empty()) {
    Result<ArraySpec> array = parse_array_spec(request.array);
    if (!array) throw InvalidOption("--array: " + array.error().message);
    job.array_indexes = array->indexes;
    job.spec.array_limit = array->limit;
  }
  if (request.nodes > 1 && request.launch.empty())
    fmt::print(stderr,
               "note: the command runs once, in the first of {} bundles, which may share a node; to run it "
               "on each node or GPU, add --launch node or --launch gpu\n",
               request.nodes);
  return job;
}

Submitted submit_job(JobSession& session, PreparedJob job) {
  for (std::uint64_t id : resolve_jobs(session.client(), job.after)) job.spec.after.push_back({id});
  for (std::uint64_t id : resolve_jobs(session.client(), job.after_any)) job.spec.after_any.push_back({id});
  for (std::uint64_t id : resolve_jobs(session.client(), job.after_failure))
    job.spec.after_failure.push_back({id});
  if (job.uploads) upload_workdir(job.spec, session.head());
  try {
    return send_job(session.client(), job);
  } catch (const HeadFailed& failure) {
    if (failure.is_unreachable())
      throw_failure(
          ErrorKind::unavailable,
          fmt::format("the head did not confirm the submission ({}); the job may have been submitted, so "
                      "check `troupe job list` before you submit it again",
                      failure.what()));
    remove_upload(job.spec, session.head());
    throw;
  }
}

std::uint64_t submit_once(JobSession& session, const JobSpec& spec) {
  return session.retry([&](HeadClient& client) {
    std::vector<BatchJob> existing = list_batch_jobs(client, {.name = spec.name});
    return existing.empty() ? send_job(client, {spec}).id : existing.front().id;
  });
}

}  // namespace troupe::jobs
