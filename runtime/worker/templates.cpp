#include "runtime/worker/templates.h"

#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <thread>

#include "core/base/clock.h"
#include "core/os/affinity.h"
#include "core/os/socket_message.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/interpreter.h"

namespace troupe::zygote {
namespace {

constexpr const char* kTemplateVariable = "TROUPE_TEMPLATE";  // Its modules.
constexpr const char* kTemplateCpusVariable = "TROUPE_TEMPLATE_CPUS";
constexpr int kTemplateSocket = 3;
constexpr std::size_t kMaxIdleTemplates = 4;
constexpr std::int64_t kLoadTimeoutNs = 30'000'000'000;  // The agent waits twice as long for a worker.

// The verified libraries read these only when they are used, so the ranks of a training run share a template.
constexpr std::array kVariablesReadLater = {kDevicesVariable,   "RANK",        "LOCAL_RANK", "WORLD_SIZE",
                                            "LOCAL_WORLD_SIZE", "MASTER_ADDR", "MASTER_PORT"};

// OpenBLAS starts threads when it loads, but stops them before each fork and starts them again on demand.
int threads_after_fork_handlers() {
  if (threads_of_this_process() == 1) return 1;
  pid_t child = ::fork();
  if (child == 0) ::_exit(0);
  if (child > 0) ::waitpid(child, nullptr, 0);
  // A thread is still listed for a moment after it has been joined.
  for (int tries = 0; tries < 200 && threads_of_this_process() > 1; ++tries)
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  return threads_of_this_process();
}

}  // namespace

std::optional<std::string> prepare_template() {
  std::string modules = environment_value(kTemplateVariable), cpus = environment_value(kTemplateCpusVariable);
  if (modules.empty() || interpreter() == nullptr) return std::nullopt;
  for (const char* name : {kTemplateVariable, kTemplateCpusVariable}) ::unsetenv(name);
  if (!cpus.empty()) run_on_cpus(parse_cpu_list(cpus));  // Each worker reports a failure.
  std::string refusal = interpreter()->preload(modules);
  std::fflush(nullptr);
  if (refusal.empty() && threads_after_fork_handlers() > 1) refusal = "the import starts threads";
  return refusal;
}

std::optional<Templates::Key> Templates::key_of(const WorkerStart& start) {
  const char* named = std::getenv(kNamedPreloadVariable);
  Key key{named != nullptr ? named : find_variable(start.variables, kPreloadVariable).value_or("")};
  if (key.modules.empty() || start.isolation != 0) return std::nullopt;
  if (start.set_devices) replace_variable(key.variables, kDevicesVariable, start.devices);
  if (start.threads > 0 && std::getenv("OMP_NUM_THREADS") == nullptr)
    replace_variable(key.variables, "OMP_NUM_THREADS", std::to_string(start.threads));
  else
    key.cpus = start.cpus;  // They limit the number of threads.
  for (std::string_view entry : start.variables)
    replace_variable(key.variables, entry.substr(0, entry.find('=')), entry.substr(entry.find('=') + 1));
  erase_variable(key.variables, kPreloadVariable);
  if (named == nullptr) {
    for (const char* name : kVariablesReadLater) erase_variable(key.variables, name);
  }
  return key;
}

bool Templates::take(std::uint64_t token, std::string_view text, std::vector<UniqueFd>& fds) {
  if (interpreter() == nullptr || fds.size() < kFds) return false;
  auto start = WorkerStart::decode(text);
  std::optional<Key> key = start ? key_of(*start) : std::nullopt;
  if (!key || refused_.contains(key->modules)) return false;
  auto [entry, is_new] = templates_.try_emplace(*key);
  Template& chosen = entry->second;
  if (is_new && !launch(*key, chosen)) {
    templates_.erase(entry);
    return false;
  }
  if (!chosen.is_ready && steady_ns() - chosen.launched_at > kLoadTimeoutNs) return false;
  chosen.used_at = steady_ns();
  chosen.outbox.push_back({token, std::string(text), std::move(fds)});
  flush(chosen);
  return true;
}

bool Templates::launch(const Key& key, Template& to) {
  std::array<int, 2> pair{};
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair.data()) != 0) return false;
  to.socket = UniqueFd(pair[0]);
  UniqueFd theirs(pair[1]);
  std::vector<std::string> variables = key.variables;
  replace_variable(variables, kRoleVariable, "zygote");
  replace_variable(variables, kZygoteVariable, std::to_string(kTemplateSocket));
  replace_variable(variables, kTemplateVariable, key.modules);
  replace_variable(variables, kTemplateCpusVariable, key.cpus);
  SpawnOptions options = new_process_();
  options.environment = overlay_environment(variables, {"TROUPE_PROCESS"});
  options.fds = {{theirs.get(), kTemplateSocket}};
  auto pid = spawn_process(options);
  to.pid = pid ? *pid : 0;
  to.launched_at = steady_ns();
  return to.pid != 0;
}

std::optional<Templates::Message> Templates::take_returned() {
  if (returned_.empty()) return std::nullopt;
  Message first = std::move(returned_.front());
  returned_.pop_front();
  return first;
}

void Templates::kill(pid_t worker) {
  for (auto& [key, one] : templates_) {
    if (!one.workers.contains(worker)) continue;
    one.outbox.push_back({.to_kill = worker});
    flush(one);
  }
}

void Templates::on_reaped(pid_t pid, int wait_status) {
  bool is_worker = orphans_.erase(pid) > 0;
  for (auto& [key, one] : templates_) {
    if (one.pid == pid) one.pid = 0;
    is_worker |= one.workers.erase(pid) > 0;
  }
  if (!is_worker) return;
  ::kill(-pid, SIGKILL);
  say_({.what = Notice::ended, .pid = pid, .number = wait_status}, {});
}

void Templates::add_waits(std::vector<pollfd>& waits) const {
  for (const auto& [key, one] : templates_) {
    pollfd& wait = waits.emplace_back(pollfd{one.socket.get(), POLLIN, 0});
    if (one.is_ready && !one.outbox.empty()) wait.events |= POLLOUT;
  }
}

bool Templates::is_any_loading() const {
  return std::ranges::any_of(
      templates_, [](const auto& entry) { return !entry.second.is_ready && !entry.second.outbox.empty(); });
}

void Templates::serve() {
  for (auto at = templates_.begin(); at != templates_.end();) {
    auto& [key, one] = *at;
    if (!receive(key, one)) {
      if (!one.is_ready) refuse(key, "the process has exited during the import");
      bury(one);
      at = templates_.erase(at);
      continue;
    }
    if (!one.is_ready && steady_ns() - one.launched_at > kLoadTimeoutNs) return_requests(one);
    flush(one);
    ++at;
  }
  end_surplus();
}

bool Templates::receive(const Key& key, Template& from) {
  std::array<char, sizeof(Notice) + 1024> bytes{};
  for (;;) {
    ssize_t size = ::recv(from.socket.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return true;
    if (size < static_cast<ssize_t>(sizeof(Notice))) return false;
    Notice notice;
    std::memcpy(&notice, bytes.data(), sizeof notice);
    std::string_view text(bytes.data() + sizeof notice, static_cast<std::size_t>(size) - sizeof notice);
    if (notice.what == Notice::ready) {
      from.is_ready = true;
    } else if (notice.what == Notice::threads) {
      refuse(key, text);
    } else if (notice.what != Notice::ended || from.workers.erase(notice.pid) > 0) {
      if (notice.what == Notice::started) from.workers.insert(notice.pid);
      if (notice.what != Notice::ended) from.unanswered.erase(notice.token);
      say_(notice, text);
    }
  }
}

void Templates::flush(Template& to) {
  for (; to.is_ready && !to.outbox.empty(); to.outbox.pop_front()) {
    const Message& message = to.outbox.front();
    Request request{message.to_kill != 0 ? Request::kill : Request::start, message.to_kill, message.token};
    std::string bytes = std::string(reinterpret_cast<const char*>(&request), sizeof request) + message.text;
    std::vector<int> fds;
    for (const UniqueFd& fd : message.fds) fds.push_back(fd.get());
    if (send_with_descriptors(to.socket.get(), std::as_bytes(std::span(bytes)), fds,
                              MSG_DONTWAIT | MSG_NOSIGNAL) < 0)
      return;
    if (message.to_kill == 0) to.unanswered.insert(message.token);
  }
}

void Templates::refuse(const Key& key, std::string_view why) {
  if (!refused_.insert(key.modules).second) return;
  fmt::print(stderr, "troupe: each worker imports {} itself, because a preloaded copy cannot be shared: {}\n",
             key.modules, why);
}

void Templates::return_requests(Template& from) {
  for (Message& message : std::exchange(from.outbox, {})) {
    if (message.to_kill == 0) returned_.push_back(std::move(message));
  }
}

// Its workers get SIGKILL when it exits, and become children of the zygote.
void Templates::bury(Template& gone) {
  if (gone.pid != 0) {
    ::kill(-gone.pid, SIGKILL);
    ::waitpid(gone.pid, nullptr, 0);
  }
  return_requests(gone);
  for (std::uint64_t token : gone.unanswered) {
    say_({.what = Notice::failed,
          .token = token,
          .number = EAGAIN,
          .kind = static_cast<std::int32_t>(ErrorKind::resource_exhausted)},
         "the template process of a worker has exited");
  }
  for (pid_t worker : gone.workers) {
    siginfo_t child{};
    if (::waitid(P_PID, static_cast<id_t>(worker), &child, WEXITED | WNOHANG | WNOWAIT) == 0)
      orphans_.insert(worker);
    else
      say_({.what = Notice::ended, .pid = worker, .number = SIGKILL}, {});
  }
}

// A template exits when its socket is closed.
void Templates::end_surplus() {
  std::multimap<std::int64_t, Key> idle;
  for (const auto& [key, one] : templates_) {
    if (one.workers.empty() && one.unanswered.empty() && one.outbox.empty()) idle.emplace(one.used_at, key);
  }
  for (; idle.size() > kMaxIdleTemplates; idle.erase(idle.begin())) templates_.erase(idle.begin()->second);
}

}  // namespace troupe::zygote
