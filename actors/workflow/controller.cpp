#include "actors/workflow/controller.h"

#include <fmt/core.h>

#include <chrono>
#include <cstdlib>
#include <random>
#include <thread>

#include "actors/jobs/request.h"
#include "actors/workflow/cluster_jobs.h"
#include "actors/workflow/step_files.h"
#include "core/os/process.h"

namespace troupe::workflow {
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

std::filesystem::path definition_path(const Workflow& workflow, const std::string& digest) {
  return workflow.state_directory() / "definitions" / digest;
}

JobSpec controller_spec(const Workflow& workflow, const Controller& controller, const std::string& program) {
  return jobs::make_job_spec({.name = kControllerPrefix + controller.run,
                              .command = {program, std::string(kControllerArgument), workflow.file,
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
  ControllersJobs(jobs::JobSession& session, const Workflow& workflow)
      : ClusterJobs(&session, workflow),
        own_session_(session),
        is_temporary_(is_temporary_cluster(session)) {}

  std::optional<JobView> find(const std::string& name) override {
    std::optional<JobView> job = ClusterJobs::find(name);
    if (!is_temporary_ || !job || !job->is_infeasible) return job;
    own_session_.retry([&](HeadClient& client) { return jobs::stop_jobs(client, {.name = name}); });
    job->state = StepState::failed;
    return job;
  }

 private:
  jobs::JobSession& own_session_;
  bool is_temporary_;
};

// Returns false if the job has reached half of the time limit that its queue imposes.
bool execute_while_allowed(jobs::JobSession& session, const Workflow& workflow,
                           const Controller& controller) {
  using Clock = std::chrono::steady_clock;
  jobs::BatchJob own =
      session.retry([&](HeadClient& client) { return jobs::get_batch_job(client, controller.job); });
  auto end = Clock::now() + std::chrono::milliseconds(own.spec->time_limit / 2 - own.run_ms);
  ControllersJobs jobs(session, workflow);
  Executor executor(workflow, controller.run, jobs, [](const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
  });
  while (executor.advance()) {
    if (own.spec->time_limit > 0 && Clock::now() >= end) return false;
    std::this_thread::sleep_for(kControllerPollInterval);
  }
  return true;
}

void execute_workflow(const std::string& file, const Controller& controller) {
  Workflow workflow = parse_workflow(read_definition(definition_path({file}, controller.definition)), file);
  jobs::JobSession session(std::nullopt);
  if (execute_while_allowed(session, workflow, controller)) return;
  JobSpec successor = controller_spec(workflow, controller, own_executable());
  successor.name = name_of_successor(controller);
  successor.after = {JobId{controller.job}};
  jobs::submit_once(session, successor);
}

}  // namespace

bool is_temporary_cluster(jobs::JobSession& session) {
  return session.retry([](HeadClient& client) {
    return client.wait(client.admin().statusRequest().send()).getCluster().getTemporary();
  });
}

std::vector<Controller> find_controllers(jobs::JobSession& session, const Workflow& workflow) {
  jobs::JobFilter filter{.states = {JobState::waiting, JobState::running}, .words = kControllerPrefix};
  std::vector<Controller> controllers;
  for (const jobs::BatchJob& job :
       session.retry([&](HeadClient& client) { return jobs::list_batch_jobs(client, filter); })) {
    const std::vector<std::string>& words = job.spec->command;
    std::error_code ignored;
    if (words.size() == kWordCount && words[kRoleWord] == kControllerArgument &&
        std::filesystem::equivalent(words[kFileWord], workflow.file, ignored))
      controllers.push_back({job.id, words[kRunWord], words[kDefinitionWord],
                             job.state == JobState::waiting && job.starts > 0});
  }
  return controllers;
}

Controller submit_controller(jobs::JobSession& session, const Workflow& workflow, const std::string& text,
                             const std::string& program) {
  std::random_device random;
  Controller controller{0, fmt::format("{:06x}{:06x}", random() & 0xffffff, random() & 0xffffff),
                        digest_of_text(text)};
  write_definition(definition_path(workflow, controller.definition), text);
  controller.job = jobs::submit_once(session, controller_spec(workflow, controller, program));
  return controller;
}

std::uint64_t find_successor(jobs::JobSession& session, const Controller& controller) {
  std::vector<jobs::BatchJob> jobs = session.retry([&](HeadClient& client) {
    return jobs::list_batch_jobs(client, {.name = name_of_successor(controller)});
  });
  return jobs.empty() ? 0 : jobs.front().id;
}

// The job fails, and is retried, only if another attempt could help. The journal has the workflow's result.
int control_workflow(const std::vector<std::string>& arguments) {
  const char* job = std::getenv("TROUPE_JOB");
  if (job == nullptr || arguments.size() != kWordCount - kFileWord) return 2;
  try {
    execute_workflow(arguments[0], {std::strtoull(job, nullptr, 10), arguments[1], arguments[2]});
    return EXIT_SUCCESS;
  } catch (const AlreadyExists&) {
    fmt::print(stderr, "another controller is running {}\n", arguments[0]);
    return EXIT_FAILURE;
  } catch (const InvalidArgument& failure) {
    fmt::print(stderr, "the workflow cannot continue: {}\n", failure.what());
    return EXIT_SUCCESS;
  } catch (const std::exception& error) {
    fmt::print(stderr, "the controller has failed: {}\n", error.what());
    return EXIT_FAILURE;
  }
}

}  // namespace troupe::workflow
