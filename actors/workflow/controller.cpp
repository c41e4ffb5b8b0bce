#include "actors/workflow/controller.h"

#include <fmt/core.h>
#include <fmt/ranges.h>

#include <chrono>
#include <cstdlib>
#include <random>
#include <set>
#include <thread>

#include "actors/jobs/request.h"
#include "actors/support/checked.h"
#include "actors/workflow/cluster_jobs.h"
#include "actors/workflow/dependencies.h"
#include "actors/workflow/request.h"
#include "core/base/backoff.h"
#include "core/os/process.h"

namespace troupe::workflow {
namespace {

constexpr const char* kControllerPrefix = "workflow-";  // Of the job's name.
constexpr std::uint32_t kControllerRetries = 10;
constexpr std::chrono::milliseconds kFirstPollInterval{5};
constexpr std::chrono::milliseconds kMaxPollInterval{100};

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

std::filesystem::path request_path(const Workflow& workflow, const std::string& digest) {
  return definition_path(workflow, digest + ".request");
}

// Only a controller that has not finished needs its definition, and that is among the latest.
void remove_old_definitions(const Workflow& workflow) {
  constexpr std::size_t kKeptFiles = 20;
  std::set<std::pair<std::filesystem::file_time_type, std::filesystem::path>> by_age;
  std::error_code ignored;
  for (const auto& file : std::filesystem::directory_iterator(definition_path(workflow, ""), ignored))
    by_age.emplace(file.last_write_time(ignored), file.path());
  for (; by_age.size() > kKeptFiles; by_age.erase(by_age.begin()))
    std::filesystem::remove(by_age.begin()->second, ignored);
}

// It starts in a directory that every node has, so that it can report a node without the workflow's.
JobSpec controller_spec(const Workflow& workflow, const Controller& controller, const std::string& program) {
  return jobs::make_job_spec({.name = kControllerPrefix + controller.run,
                              .command = {program, std::string(kControllerArgument), workflow.file,
                                          controller.run, controller.definition},
                              .workdir = "/",
                              .cpus = 0,
                              .queue = workflow.queue,
                              .retries = kControllerRetries});
}

std::string name_of_successor(const Controller& controller) {
  return fmt::format("{}{}-after-{}", kControllerPrefix, controller.run, controller.job);
}

std::string describe_blind_nodes(const Workflow& workflow, const std::vector<std::string>& nodes) {
  return fmt::format("{} must have the same path on the nodes, but is missing on {}", workflow.directory(),
                     fmt::join(nodes, ", "));
}

// It avoids the nodes that cannot reach the workflow's files. A job that fits no other node would wait
// forever, as would one that does not fit a temporary cluster.
class ControllersJobs : public ClusterJobs {
 public:
  ControllersJobs(jobs::JobSession& session, const Workflow& workflow, const jobs::BatchJob& own)
      : ClusterJobs(&session, workflow),
        own_session_(session),
        own_workflow_(workflow),
        own_nodes_(jobs::current_nodes(own)),
        is_temporary_(is_temporary_cluster(session)) {
    excluded_nodes() = own.spec->excluded_nodes;
  }

  std::optional<JobView> find(const std::string& name) override {
    std::optional<JobView> job = ClusterJobs::find(name);
    if (!job) return job;
    if (const std::string& node = job->blind_node;
        !node.empty() && std::ranges::count(own_nodes_, node) == 0) {
      if (std::ranges::count(excluded_nodes(), node) == 0) excluded_nodes().push_back(node);
      job->state = StepState::pending;
      job->message = fmt::format("it needs another node: {}", job->message);
    }
    if (!job->is_infeasible || (!is_temporary_ && excluded_nodes().empty())) return job;
    own_session_.retry([&](HeadClient& client) { return jobs::stop_jobs(client, {.name = name}); });
    job->state = StepState::failed;
    if (!excluded_nodes().empty())
      job->message += "; " + describe_blind_nodes(own_workflow_, excluded_nodes());
    return job;
  }

 private:
  jobs::JobSession& own_session_;
  const Workflow& own_workflow_;
  std::vector<std::string> own_nodes_;
  bool is_temporary_;
};

// Returns false if the job has reached half of the time limit that its queue imposes.
bool execute_while_allowed(ControllersJobs& jobs, const Workflow& workflow, const std::string& run,
                           const jobs::BatchJob& own) {
  using Clock = std::chrono::steady_clock;
  auto end = Clock::now() + std::chrono::milliseconds(own.spec->time_limit / 2 - own.run_ms);
  Backoff poll_interval(kFirstPollInterval, kMaxPollInterval);
  Executor executor(workflow, run, jobs, [&poll_interval](const std::string& line) {
    fmt::print("{}\n", line);
    std::fflush(stdout);
    poll_interval.reset();
  });
  while (executor.advance()) {
    if (own.spec->time_limit > 0 && Clock::now() >= end) return false;
    std::this_thread::sleep_for(poll_interval.next());
  }
  return true;
}

// Submits a successor for another node, unless there is none.
void leave_blind_node(jobs::JobSession& session, const Workflow& workflow, const jobs::BatchJob& own,
                      JobSpec successor) {
  constexpr int kChecks = 20;
  std::ranges::copy(jobs::current_nodes(own), std::back_inserter(successor.excluded_nodes));
  std::uint64_t id = jobs::submit_once(session, successor);
  for (int check = 0; check < kChecks; ++check) {
    jobs::BatchJob job = session.retry([&](HeadClient& client) { return jobs::get_batch_job(client, id); });
    if (job.state != JobState::waiting) return;
    if (job.wait_reason == WaitReason::infeasible) {
      jobs::stop_and_wait(session, {id});
      throw_invalid(describe_blind_nodes(workflow, successor.excluded_nodes));
    }
    std::this_thread::sleep_for(kMaxPollInterval);
  }
}

void execute_workflow(const std::string& file, const Controller& controller) {
  jobs::JobSession session(std::nullopt);
  jobs::BatchJob own =
      session.retry([&](HeadClient& client) { return jobs::get_batch_job(client, controller.job); });
  Workflow workflow{.file = file, .queue = own.spec->queue};
  JobSpec successor = controller_spec(workflow, controller, own_executable());
  successor.name = name_of_successor(controller);
  successor.excluded_nodes = own.spec->excluded_nodes;
  std::filesystem::path definition = definition_path(workflow, controller.definition);
  if (std::error_code ignored; !std::filesystem::exists(definition, ignored))
    return leave_blind_node(session, workflow, own, successor);
  std::filesystem::current_path(workflow.directory());
  workflow = load_workflow(read_definition(definition), file, request_of(workflow, controller));
  ControllersJobs jobs(session, workflow, own);
  if (execute_while_allowed(jobs, workflow, controller.run, own)) return;
  successor.after = {JobId{controller.job}};
  successor.excluded_nodes = jobs.excluded_nodes();
  jobs::submit_once(session, successor);
}

}  // namespace

std::string definition_digest(const Workflow& workflow) {
  return digest_of_text(workflow.text + format_request(workflow.request));
}

Request request_of(const Workflow& workflow, const Controller& controller) {
  return read_request(request_path(workflow, controller.definition));
}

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

Controller submit_controller(jobs::JobSession& session, const Workflow& workflow,
                             const std::string& program) {
  std::random_device random;
  Controller controller{0, fmt::format("{:06x}{:06x}", random() & 0xffffff, random() & 0xffffff),
                        definition_digest(workflow)};
  remove_old_definitions(workflow);
  if (std::string request = format_request(workflow.request); !request.empty())
    write_definition(request_path(workflow, controller.definition), request);
  write_definition(definition_path(workflow, controller.definition), workflow.text);
  controller.job = jobs::submit_once(session, controller_spec(workflow, controller, program));
  controller.is_new = true;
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
