#include "tools/troupe/job/attach.h"

#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "core/os/process.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

// Standard input is polled, because it may be a regular file, and because making it non-blocking would affect
// the other processes that share it.
constexpr auto kInputInterval = 10 * kj::MILLISECONDS;
constexpr auto kTerminalInterval = 50 * kj::MILLISECONDS;
constexpr std::size_t kInputChunk = 65'536;

wire::AttachedProcess::Client start_attached(HeadClient& client, const AttachRequest& wanted,
                                             bool has_terminal, TerminalSize size) {
  auto request = jobs::jobs_admin(client).execInJobRequest();
  request.setJob(wanted.job);
  request.setRank(wanted.rank);
  std::vector<std::string> command = wanted.command;
  if (command.empty()) command.emplace_back(environment_value("SHELL", "sh"));
  auto exec = request.initRequest();
  auto words = exec.initCommand(static_cast<unsigned>(command.size()));
  for (unsigned i = 0; i < words.size(); ++i) words.set(i, data_of(command[i]));
  exec.setTerminal(has_terminal);
  exec.setRows(size.rows);
  exec.setColumns(size.columns);
  exec.setTerm(environment_value("TERM", "dumb"));
  return jobs::call_jobs_admin(client, request).getProcess();
}

// Its promises refer to it, so it must outlive them.
class StreamRelay {
 public:
  StreamRelay(ControlLoop& loop, wire::AttachedProcess::Client process)
      : loop_(loop), process_(kj::mv(process)) {}

  // Resolves to the exit status.
  kj::Promise<int> copy_output() {
    return process_.readRequest().send().then(
        [this](capnp::Response<wire::AttachedProcess::ReadResults>&& response) -> kj::Promise<int> {
          write_output(response.getIsError() ? stderr : stdout, bytes_of(response.getBytes()));
          if (response.getStatus() >= 0) return response.getStatus();
          return copy_output();
        });
  }

  kj::Promise<void> copy_input() {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (::poll(&input, 1, 0) <= 0) return copy_input_later();
    std::string bytes(kInputChunk, '\0');
    ssize_t count = ::read(STDIN_FILENO, bytes.data(), bytes.size());
    if (count < 0 && (errno == EINTR || errno == EAGAIN)) return copy_input_later();
    if (count <= 0) return process_.closeInputRequest().send().ignoreResult();
    bytes.resize(static_cast<std::size_t>(count));
    auto request = process_.writeRequest();
    request.setBytes(data_of(bytes));
    return request.send().ignoreResult().then([this] { return copy_input(); });
  }

  kj::Promise<void> copy_size(TerminalSize known) {
    return loop_.timer().afterDelay(kTerminalInterval).then([this, known]() -> kj::Promise<void> {
      TerminalSize size = terminal_size();
      if (size == known) return copy_size(size);
      auto request = process_.resizeRequest();
      request.setRows(size.rows);
      request.setColumns(size.columns);
      return request.send().ignoreResult().then([this, size] { return copy_size(size); });
    });
  }

  kj::Promise<int> on_interruption(const Interruption& interruption) {
    if (std::optional<int> status = interruption.status()) return *status;
    return loop_.timer().afterDelay(kTerminalInterval).then([this, &interruption] {
      return on_interruption(interruption);
    });
  }

 private:
  kj::Promise<void> copy_input_later() {
    return loop_.timer().afterDelay(kInputInterval).then([this] { return copy_input(); });
  }

  ControlLoop& loop_;
  wire::AttachedProcess::Client process_;
};

}  // namespace

int run_attached(HeadClient& client, const AttachRequest& request, const Interruption& interruption) {
  bool has_terminal = request.terminal || (request.command.empty() && ::isatty(STDIN_FILENO) != 0);
  TerminalSize size = terminal_size();
  StreamRelay relay(client.loop(), start_attached(client, request, has_terminal, size));
  std::optional<RawTerminal> raw;
  if (has_terminal) raw.emplace();
  // A process may close its input at any time. A broken connection also fails copy_output().
  auto ignore = [](kj::Exception&&) {};
  kj::Promise<void> input = relay.copy_input().eagerlyEvaluate(ignore);
  kj::Promise<void> resizing = kj::READY_NOW;
  if (has_terminal) resizing = relay.copy_size(size).eagerlyEvaluate(ignore);
  try {
    return relay.copy_output().exclusiveJoin(relay.on_interruption(interruption)).wait(client.loop().scope());
  } catch (const kj::Exception& failure) {
    throw Failed(fmt::format("lost the connection to the command in job {}: {}", request.job,
                             error_of(failure).message));
  }
}

}  // namespace troupe::tools
