#include "runtime/agent/tasks/supervisor_starter.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <cerrno>

#include "core/base/log.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "core/os/socket_message.h"
#include "runtime/agent/tasks/task_files.h"

namespace troupe::node_tasks {
namespace {

// Returns 0 or an error number.
int send_descriptors(int socket, const std::vector<UniqueFd>& descriptors) {
  std::vector<int> numbers;
  numbers.reserve(descriptors.size());
  for (const UniqueFd& descriptor : descriptors) numbers.push_back(descriptor.get());
  std::byte byte{};
  return send_with_descriptors(socket, {&byte, 1}, numbers, MSG_DONTWAIT) < 0 ? errno : 0;
}

}  // namespace

Result<void> SupervisorStarter::start(const Launch& launch, std::vector<UniqueFd> descriptors) {
  auto file = store_launch(launch);
  if (!file) return file.error();
  if (parent_ == 0) {
    if (auto started = start_parent(); !started) return started;
  }
  descriptors.insert(descriptors.begin(), std::move(*file));
  pending_.push_back(std::move(descriptors));
  send_pending();
  return {};
}

Result<void> SupervisorStarter::start_parent() {
  UniqueFd null(::open("/dev/null", O_RDWR | O_CLOEXEC));
  int pair[2];
  if (!null || ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0)
    return system_error(errno, "cannot start the job's supervisor");
  UniqueFd ours(pair[0]);
  UniqueFd theirs(pair[1]);
  SpawnOptions options;
  options.executable = "/proc/self/exe";  // This is the same program even after an upgrade has replaced it.
  options.arguments = {"troupe", kSuperviseArgument};
  options.environment = overlay_environment({}, {"TROUPE_TOKEN"});  // Each request has its own.
  options.fds = {{null.get(), 0}, {null.get(), 1}, {null.get(), 2}, {theirs.get(), kRequestSocket}};
  auto pid = spawn_process(options);
  if (!pid) return pid.error();
  parent_ = *pid;
  connection_ = std::make_shared<int>();
  socket_.assign(ours.release());
  await_parent();
  return {};
}

// The other side never writes, so the socket becomes readable only when it is closed.
void SupervisorStarter::await_parent() {
  auto on_event = [this, connection = std::weak_ptr(connection_)](const std::error_code& error) {
    if (error || connection.expired()) return;
    if (is_hung_up(socket_.native_handle()))
      parent_exited();
    else
      await_parent();
  };
  socket_.async_wait(asio::posix::descriptor_base::wait_read, std::move(on_event));
}

void SupervisorStarter::parent_exited() {
  connection_ = nullptr;
  is_waiting_to_send_ = false;
  socket_.close();
  int status = 0;
  if (::waitpid(std::exchange(parent_, 0), &status, 0) < 0) return;  // The node has killed it to shut down.
  log(Level::warning, fmt::format("the process that starts job supervisors {}", describe_exit(status)));
  orphans_.clear();
  for (pid_t child : children_of_this_process()) {
    auto name = read_file(fmt::format("/proc/{}/comm", child));
    if (name && *name == fmt::format("{}\n", kSupervisorProcessName)) orphans_.push_back(child);
  }
  if (pending_.empty()) return;
  if (start_parent())
    send_pending();
  else
    pending_.clear();
}

void SupervisorStarter::send_pending() {
  while (!pending_.empty() && !is_waiting_to_send_) {
    int number = send_descriptors(socket_.native_handle(), pending_.front());
    if (number == EPIPE || number == ECONNRESET) return;  // parent_exited() sends it to the next process.
    if (number != EAGAIN) {
      if (number != 0) log(Level::warning, system_error(number, "cannot start a job's supervisor").message);
      pending_.pop_front();
      continue;
    }
    is_waiting_to_send_ = true;
    socket_.async_wait(asio::posix::descriptor_base::wait_write,
                       [this, connection = std::weak_ptr(connection_)](const std::error_code&) {
                         if (connection.expired()) return;
                         is_waiting_to_send_ = false;
                         send_pending();
                       });
  }
}

std::vector<pid_t> SupervisorStarter::processes() const {
  std::vector<pid_t> all = orphans_;
  if (parent_ != 0) all.push_back(parent_);
  return all;
}

void SupervisorStarter::reap_orphans() {
  std::erase_if(orphans_, [](pid_t pid) { return reap_child(pid).has_value(); });
}

}  // namespace troupe::node_tasks
