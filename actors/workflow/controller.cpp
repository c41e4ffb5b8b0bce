#include "actors/workflow/controller.h"

#include <fmt/core.h>

#include <chrono>
#include <cstdlib>
#include <random>
#include <thread>

#include "actors/workflow/step_files.h"
#include "tools/troupe/cli/own_program.h"
#include "actors/jobs/request.h"
#include "tools/config/queue_file.h"
#include "actors/workflow/cluster_jobs.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

constexpr const char* kControllerPrefix = "workflow-";  // Of the job's name.
constexpr std::uint32_t kControllerRetries = 10;
constexpr std::chrono::milliseconds kControllerPollInterval{100};

// The words of the controller's command.
enum ControllerWord : std::uint8_t {
  kProgramWord,
  kRoleWord,
  kFileWord,
  kRunWord,
  kDefinitionWord,
  kWordCount
};

std::filesystem::path definition_path(const workflow::Workflow& workflow, const std::string& digest) {
  return workflow.state_directory() / "definitions" / digest;
}

JobSpec controller_spec(const workflow::Workflow& workflow, const Controller& controller) {
  return make_job_spec({.name = kControllerPrefix + controller.run,
                        .command = {own_program(), std::string(kControllerArgument), workflow.file,
                                    controller.run, controller.definition},
                        .workdir = workflow.file.parent_path(),
                        .cpus = 0,
                        .queue = workflow.queue,
                        .retries = kControllerRetries});
}

std::string name_of_successor(const Controller& controller) {
  return fmt::format("{}{}-after-{}", kControllerPrefix, controller.run, controller.job);
}

// No node ever joins a temporary cluster, so a job that does not fit there would wait forever.
class ControllersJobs : public ClusterJobs {
 public:
  ControllersJobs(JobSession& session, const workflow::Workflow& workflow)
      : ClusterJobs(&session, workflow),
        own_session_(session),
        is_temporary_(std::filesystem::exists(temporary_mark(workflow))) {}

  std::optional<workflow::JobView> find(const std::string& name) override {
    std::optional<workflow::JobView> job = ClusterJobs::find(name);
    bool is_waiting = job && job->state == workflow::StepState::running;
    if (!is_temporary_ || !is_waiting || job->message.find("can ever fit") == std::string::npos) return job;
    own_session_.retry([&](HeadClient& client) { return stop_jobs(client, {.name = name}); });
    job->state = workflow::StepState::failed;
    return job;
  }

 private:
  JobSession& own_session_;
  bool is_temporary_;
};

// Returns false if the job has reached half of the time limit that its queue imposes.
bool execute_while_allowed(JobSession& session, const workflow::Workflow& workflow,
                           const Controller& controller) {
  using Clock = std::chrono::steady_clock;
  BatchJob own = session.retry([&](HeadClient& client) { return get_batch_job(client, controller.job); });
  auto end = Clock::now() + std::chrono::milliseconds(own.spec->time_limit_ms / 2 - own.run_ms);
  ControllersJobs jobs(session, workflow);
  workflow::Executor executor(workflow, controller.run, jobs, [](const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
  });
  while (executor.advance()) {
    if (own.spec->time_limit_ms > 0 && Clock::now() >= end) return false;
    std::this_thread::sleep_for(kControllerPollInterval);
  }
  return true;
}

void execute_workflow(const std::string& file, const Controller& controller) {
  workflow::Workflow workflow =
      workflow::parse_workflow(read_text(definition_path({file}, controller.definition)), file);
  JobSession session(std::nullopt);
  if (execute_while_allowed(session, workflow, controller)) return;
  JobSpec successor = controller_spec(workflow, controller);
  successor.name = name_of_successor(controller);
  successor.after = {controller.job};
  submit_once(session, successor);
}

}  // namespace

std::vector<Controller> find_controllers(JobSession& session, const workflow::Workflow& workflow) {
  JobFilter filter{.states = {JobState::WAITING, JobState::RUNNING}, .words = kControllerPrefix};
  std::vector<Controller> controllers;
  for (const BatchJob& job :
       session.retry([&](HeadClient& client) { return list_batch_jobs(client, filter); })) {
    const std::vector<std::string>& words = job.spec->command;
    std::error_code ignored;
    if (words.size() == kWordCount && words[kRoleWord] == kControllerArgument &&
        std::filesystem::equivalent(words[kFileWord], workflow.file, ignored))
      controllers.push_back({job.id, words[kRunWord], words[kDefinitionWord],
                             job.state == JobState::WAITING && job.starts > 0});
  }
  return controllers;
}

Controller submit_controller(JobSession& session, const workflow::Workflow& workflow,
                             const std::string& text) {
  std::random_device random;
  Controller controller{0, fmt::format("{:06x}{:06x}", random() & 0xffffff, random() & 0xffffff),
                        workflow::digest_of_text(text)};
  workflow::write_definition(definition_path(workflow, controller.definition), text);
  controller.job = submit_once(session, controller_spec(workflow, controller));
  return controller;
}

std::uint64_t find_successor(JobSession& session, const Controller& controller) {
  std::vector<BatchJob> jobs = session.retry(
      [&](HeadClient& client) { return list_batch_jobs(client, {.name = name_of_successor(controller)}); });
  return jobs.empty() ? 0 : jobs.front().id;
}

// The job fails, and is retried, only if another attempt could help. The journal has the workflow's result.
int control_workflow(const std::vector<std::string>& arguments) {
  const char* job = std::getenv("TROUPE_JOB");
  if (job == nullptr || arguments.size() != kWordCount - kFileWord) return kUsage;
  try {
    execute_workflow(arguments[0], {std::strtoull(job, nullptr, 10), arguments[1], arguments[2]});
    return kOk;
  } catch (const AlreadyExists&) {
    fmt::print(stderr, "another controller is running {}\n", arguments[0]);
    return kFailed;
  } catch (const InvalidArgument& failure) {
    fmt::print(stderr, "the workflow cannot continue: {}\n", failure.what());
    return kOk;
  } catch (const std::exception& error) {
    fmt::print(stderr, "the controller has failed: {}\n", error.what());
    return kFailed;
  }
}

}  // namespace troupe::tools
