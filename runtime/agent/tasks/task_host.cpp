#include "runtime/agent/tasks/task_host.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sched.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/control/periods.h"
#include "core/os/job_cgroup.h"
#include "core/os/network_interface.h"
#include "core/os/port.h"
#include "runtime/agent/gpu_devices.h"
#include "runtime/agent/health_checks.h"
#include "runtime/agent/machine.h"
#include "runtime/agent/tasks/forwarded_port.h"
#include "runtime/agent/tasks/launch_plan.h"
#include "runtime/agent/tasks/lost_task.h"

namespace troupe::node_tasks {
namespace {

// A process that hangs in a driver or a file system survives SIGKILL.
constexpr auto kUnkillableTimeout = 30 * kj::SECONDS;

std::vector<unsigned> gpu_slots(wire::Task::Reader task) {
  std::vector<unsigned> slots;
  for (unsigned slot : task.getGpus()) slots.push_back(slot);
  return slots;
}

void adapt_to_node(Launch& launch, const NodeSettings& node) {
  set_tls_variables(launch.environment);
  if (node.owner) set_owner_variables(launch.environment, *node.owner);
}

}  // namespace

TaskHost::TaskHost(ControlLoop& loop, std::unique_ptr<TaskStore> store, Options options, CpuSlots& cpus,
                   const GpuTopology& gpus)
    : loop_(loop),
      options_(std::move(options)),
      cpus_(cpus),
      gpus_(gpus),
      network_interface_(interface_of_host(options_.host)),
      store_(std::move(store)),
      reporter_(loop, background_, [this](const TaskId& id) { store_->retire(id); }),
      starter_(loop.io()) {
  std::signal(SIGPIPE, SIG_IGN);  // Writes to a pipe have no MSG_NOSIGNAL.
  for (const TaskId& id : store_->recover()) adopt(id);
  ticking_ = tick().eagerlyEvaluate(nullptr);
}

kj::Promise<void> TaskHost::tick() {
  return after_period(loop_.timer(), 1 * kj::SECONDS).then([this] {
    reporter_.tick();
    starter_.reap_orphans();
    sessions_.tick();
    check_shutdown();
    return tick();
  });
}

Result<NodeSettings> TaskHost::settings_for(wire::Task::Reader task, std::uint16_t reserved_port) const {
  NodeSettings node{options_.node_name(), options_.head ? options_.head() : "", options_.token.text(),
                    network_interface_};
  if (options_.has_gpus) node.devices = devices_of(gpu_slots(task), std::getenv("CUDA_VISIBLE_DEVICES"));
  node.machine = machine_variables();
  node.master_port = reserved_port != 0 ? reserved_port : task.getMasterPort();
  if (task.getSpec().getOwner().size() == 0) return node;
  auto owner = prepare_job_owner(task.getOwner(), options_.token, options_.users_directory);
  if (!owner) return owner.error();
  node.token = owner->token;
  if (owner->account) {
    GpuAccess gpus = plan_gpu_access(node.devices.value_or(""));
    // The numbers would name the GPUs of other jobs if a runtime took the container out of the cgroup.
    if (node.devices && !gpus.numbers.empty() && JobCgroup::can_deny_devices())
      node.devices = task.getSpec().getImage().size() > 0 ? gpus.visible : gpus.numbers;
    node.denied_devices = gpus.denied;
  }
  node.owner = std::move(*owner);
  return node;
}

void TaskHost::run(wire::Task::Reader task) {
  TaskId id = TaskId::read(task.getKey());
  if (reporter_.has(id) || is_detached_) return;
  std::string directory = store_->directory_of(id);
  // The task has run before, and this head does not know its result.
  if (::access(directory.c_str(), F_OK) == 0) return adopt(id);
  TaskDescription description{.id = id, .grace_ms = task.getSpec().getGraceMs(), .gpus = gpu_slots(task)};
  TaskResult result{wire::AttemptCause::NOT_STARTED, -1, "the node was shutting down"};
  if (!is_closed_) {
    auto node = settings_for(task, 0);
    auto started = node ? start(task, description, *node) : node.error();
    if (started) return;
    if (node) {
      result.message = started.error().message;
      options_.on_start_failure(result.message);
    } else {
      result = {
          wire::AttemptCause::EXITED, kCannotRunStatus,
          fmt::format("could not be started on node {}: {}", options_.node_name(), node.error().message)};
      (void)::mkdir(directory.c_str(), 0700);
    }
    log(Level::warning, fmt::format("job {} did not start: {}", id.job, result.message));
    (void)write_result(directory, result);
  }
  reporter_.add(id, directory, 0);
  reporter_.ended(id, std::move(result));
}

Result<void> TaskHost::start(wire::Task::Reader task, TaskDescription& description, NodeSettings node) {
  std::string directory = store_->directory_of(description.id);
  if (auto full = find_full_disk(directory.substr(0, directory.rfind('/'))))
    return Error(ErrorKind::resource_exhausted, *full);
  if (::mkdir(directory.c_str(), 0700) != 0)
    return system_error(errno, "cannot create directory " + directory);
  UniqueFd port_lock;
  if (task.getSpec().getLaunch() != wire::JobLaunch::ONCE && task.getMasterPort() == 0) {
    auto claim = claim_free_port();
    if (!claim) return claim.error();
    node.master_port = description.port = claim->number;
    port_lock = std::move(claim->lock);
  }
  choose_cpus(task, description);
  if (auto written = write_description(directory, description); !written) return written;
  std::string fifo = directory + kControlFile;
  if (::mkfifo(fifo.c_str(), 0600) != 0) return system_error(errno, "cannot create the FIFO " + fifo);
  std::vector<UniqueFd> descriptors;
  descriptors.emplace_back(::open(fifo.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC));
  if (!descriptors.back()) return system_error(errno, "cannot open " + fifo);
  UniqueFd control = open_control(directory);
  if (!control) return system_error(errno, "cannot open " + fifo);
  if (port_lock) descriptors.push_back(std::move(port_lock));
  if (description.gpus.size() > 1 && node.devices.value_or("").find("MIG-") != std::string::npos)
    log(Level::warning,
        fmt::format("job {} holds several GPUs including a MIG instance, and CUDA may expose only "
                    "that instance to each process; request one GPU per job",
                    description.id.job));
  Launch launch = plan_task(task, node, directory);
  adapt_to_node(launch, node);
  launch.cpus = description.cpus;
  if (auto started = starter_.start(launch, std::move(descriptors)); !started) return started;
  watch(std::move(description), std::move(control));
  return {};
}

// The CPUs count as used only from watch() on.
void TaskHost::choose_cpus(wire::Task::Reader task, TaskDescription& description) {
  std::int64_t units = bundle_resources(task.getSpec()).units("cpu");
  std::vector<int> near = gpus_.cpus_near(description.gpus);
  // This keeps the agents of one machine from all beginning with its first CPU.
  if (near.empty()) near = {::sched_getcpu()};
  description.cpu_share = std::min(units, Resources::kOne);
  auto count = static_cast<std::size_t>((units + Resources::kOne - 1) / Resources::kOne);
  description.cpus = cpus_.take(count, near, description.cpu_share);
  cpus_.give_back(description.cpus, description.cpu_share);
}

void TaskHost::adopt(const TaskId& id) {
  std::string directory = store_->directory_of(id);
  TaskDescription description = read_description(directory).value_or(TaskDescription());
  description.id = id;
  UniqueFd control = open_control(directory);
  if (control) {
    log(Level::info, fmt::format("adopted the running job {}", id.job));
  } else if (!has_reserved_result(directory)) {
    (void)write_result(directory,
                       {wire::AttemptCause::NOT_STARTED, -1, "its agent exited before starting it"});
  }
  watch(std::move(description), std::move(control));
}

void TaskHost::watch(TaskDescription description, UniqueFd control) {
  TaskId id = description.id;
  cpus_.adopt(description.cpus, description.cpu_share);
  reporter_.add(id, store_->directory_of(id), description.port, description.gpus);
  auto added =
      running_.emplace(id, Running{std::move(description), asio::posix::stream_descriptor(loop_.io())});
  if (!control) return supervisor_exited(id);
  added.first->second.control.assign(control.release());
  await_supervisor(id);
}

void TaskHost::await_supervisor(const TaskId& id) {
  auto on_event = [this, id, alive = std::weak_ptr(alive_)](const std::error_code& error) {
    if (error || alive.expired()) return;
    // Asio can deliver an event of a descriptor that was closed in the meantime.
    if (is_hung_up(running_.at(id).control.native_handle()))
      supervisor_exited(id);
    else
      await_supervisor(id);
  };
  running_.at(id).control.async_wait(asio::posix::descriptor_base::wait_error, std::move(on_event));
}

void TaskHost::supervisor_exited(const TaskId& id) {
  running_.at(id).control.close();
  std::string directory = store_->directory_of(id);
  auto stored = read_result(directory);
  if (stored) return ended(id, std::move(*stored));
  TaskResult result{
      wire::AttemptCause::NODE_LOST, -1,
      stored.error().kind == ErrorKind::not_found
          ? "its supervisor process left no result: it was killed, the machine was restarted, or "
            "the disk is full"
          : stored.error().message};
  log(Level::warning, fmt::format("job {} was lost: {}", id.job, result.message));
  auto cleaned = background_.run<TaskResult>([id, directory, users = options_.users_directory, result] {
    clean_up_lost_task(id, directory, users, result);
    return result;
  });
  loop_.spawn("cleaning up a lost job",
              cleaned.then([this, id, alive = std::weak_ptr(alive_)](TaskResult lost) {
                if (!alive.expired()) ended(id, std::move(lost));
              }));
}

void TaskHost::ended(const TaskId& id, TaskResult result) {
  const TaskDescription& description = running_.at(id).description;
  cpus_.give_back(description.cpus, description.cpu_share);
  running_.erase(id);
  reporter_.ended(id, std::move(result));
  check_shutdown();
}

void TaskHost::stop(const TaskId& id, std::int64_t grace_ms) { request(id, kStopRequest, grace_ms); }

void TaskHost::request(const TaskId& id, std::string_view verb, std::int64_t number) {
  auto task = running_.find(id);
  if (task == running_.end() || !task->second.control.is_open()) return;
  send_request(task->second.control.native_handle(), verb, number);
}

kj::Promise<Result<LogChunk>> TaskHost::read_log(const TaskId& id, std::uint64_t position,
                                                 std::uint32_t last_lines) {
  return background_.run<Result<LogChunk>>([directory = store_->directory_of(id), position, last_lines] {
    return node_tasks::read_log(directory, position, last_lines);
  });
}

Result<wire::AttachedProcess::Client> TaskHost::exec(wire::Task::Reader task,
                                                     wire::ExecRequest::Reader request) {
  TaskId id = TaskId::read(task.getKey());
  std::string session = request.getSession();
  if (auto resumed = sessions_.resume(id.job, session, reporter_.connection())) return kj::mv(*resumed);
  if (request.getResumes())
    return Error(ErrorKind::not_found, fmt::format("node {} has ended the session", options_.node_name()));
  auto found = running_.find(id);
  if (found == running_.end() || !found->second.control.is_open())
    return Error(ErrorKind::not_found,
                 fmt::format("job {} is not running on node {}", id.job, options_.node_name()));
  auto node = settings_for(task, found->second.description.port);
  if (!node) return node.error();
  if (request.getPort() != 0) {
    auto is_running = [this, id, alive = std::weak_ptr(alive_)] {
      return !alive.expired() && running_.contains(id);
    };
    return forward_port(loop_.io(), {request.getPort(), options_.host,
                                     node->owner ? node->owner->account : std::nullopt, is_running});
  }
  Launch launch = plan_attached_command(task, request, *node, store_->directory_of(id));
  adapt_to_node(launch, *node);
  launch.cpus = found->second.description.cpus;
  auto command = AttachedCommand::start(loop_.io(), starter_, launch, request);
  if (!command) return command.error();
  return sessions_.add(id.job, session, std::move(*command), reporter_.connection());
}

std::map<unsigned, std::uint64_t> TaskHost::gpu_holders() const {
  std::map<unsigned, std::uint64_t> holders;
  for (const auto& [id, task] : running_) {
    for (unsigned slot : task.description.gpus) holders[slot] = id.job;
  }
  return holders;
}

kj::Promise<void> TaskHost::shut_down(std::chrono::milliseconds max_grace) {
  is_closed_ = true;
  reporter_.close();
  auto all_ended = kj::newPromiseAndFulfiller<void>();
  all_ended_ = kj::mv(all_ended.fulfiller);
  request_shutdown(max_grace);
  check_shutdown();
  return shutdown_canceler_.wrap(all_ended.promise.then([this] { return reporter_.drain(); }));
}

void TaskHost::kill_all() {
  if (all_ended_.get() != nullptr) request_shutdown(std::chrono::milliseconds(0));
}

void TaskHost::request_shutdown(std::chrono::milliseconds max_grace) {
  std::int64_t limit_ms = std::min<std::chrono::milliseconds>(max_grace, kEver).count();
  std::int64_t longest_ms = 0;
  for (auto& [id, task] : running_) {
    if (task.control.is_open()) send_request(task.control.native_handle(), kShutdownRequest, limit_ms);
    longest_ms = std::max(longest_ms, std::min(task.description.grace_ms, limit_ms));
  }
  shutdown_deadline_ = loop_.timer().now() + longest_ms * kj::MILLISECONDS + kUnkillableTimeout;
  if (running_.empty() || longest_ms == 0) return;
  log(Level::info,
      fmt::format("stopping {} job(s) with a grace period of up to {:g} s; a repeated SIGTERM or "
                  "SIGINT kills them now",
                  running_.size(), static_cast<double>(longest_ms) / 1000));
}

void TaskHost::check_shutdown() {
  if (all_ended_.get() == nullptr || (!running_.empty() && loop_.timer().now() < shutdown_deadline_)) return;
  for (const auto& [id, task] : running_)
    log(Level::error, fmt::format("job {} did not exit after SIGKILL and may still hold its GPUs", id.job));
  all_ended_->fulfill();
  all_ended_ = nullptr;
}

void TaskHost::detach() {
  is_detached_ = true;
  reporter_.disconnect();
  store_->unlock();  // A successor may start while this agent still waits for its workers.
}

std::vector<pid_t> TaskHost::surviving_processes() const {
  return is_detached_ ? starter_.processes() : std::vector<pid_t>();
}

}  // namespace troupe::node_tasks
