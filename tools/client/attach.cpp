#include "tools/client/attach.h"

#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdlib>

#include "actors/support/checked.h"
#include "core/auth/token.h"
#include "core/os/process.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"

namespace troupe::tools {
namespace {

// The standard streams are polled, because they may be regular files, and because making them non-blocking
// would affect the other processes that share them.
constexpr auto kInputInterval = 10 * kj::MILLISECONDS;
constexpr int kOutputWaitMs = 20;
constexpr auto kTerminalInterval = 50 * kj::MILLISECONDS;
constexpr auto kKeepAliveInterval = 1 * kj::SECONDS;
constexpr auto kTerminateTimeout = 3 * kj::SECONDS;
constexpr std::size_t kInputChunk = 65'536;

wire::AttachedProcess::Client attach(HeadClient& client, const AttachRequest& wanted, bool has_terminal,
                                     bool resumes) {
  auto request = jobs::jobs_admin(client).execInJobRequest();
  request.setJob(wanted.job);
  request.setRank(wanted.rank);
  std::vector<std::string> command = wanted.command;
  if (command.empty()) command.emplace_back(environment_value("SHELL", "sh"));
  auto exec = request.initRequest();
  auto words = exec.initCommand(static_cast<unsigned>(command.size()));
  for (unsigned i = 0; i < words.size(); ++i) words.set(i, data_of(command[i]));
  TerminalSize size = terminal_size();
  exec.setTerminal(has_terminal);
  exec.setRows(size.rows);
  exec.setColumns(size.columns);
  exec.setTerm(environment_value("TERM", "dumb"));
  exec.setSession(wanted.session);
  exec.setResumes(resumes);
  wire::AttachedProcess::Client process = client.wait(request.send()).getProcess();
  client.wait(process.keepAliveRequest().send());
  return process;
}

// What the next connection of a session must know.
struct StreamPositions {
  std::uint64_t outputs = 0;     // The number of results of read() that have arrived.
  std::string unwritten_output;  // Of the latest result.
  bool is_error_output = false;
  std::uint64_t input_bytes = 0;  // Those that the node has confirmed.
  std::string unconfirmed_input;
  bool has_input_ended = false;
};

// Relays the streams over one connection. Its promises refer to it, so it must outlive them.
class StreamRelay {
 public:
  StreamRelay(ControlLoop& loop, wire::AttachedProcess::Client process, StreamPositions& positions)
      : loop_(loop), process_(kj::mv(process)), positions_(positions) {}

  // Returns the exit status, or nothing after an interruption. Throws kj::Exception.
  std::optional<int> run(bool has_terminal, const Interruption& interruption) {
    std::optional<RawTerminal> raw;
    if (has_terminal) raw.emplace();
    // A process may close its input at any time. A broken connection also fails copy_output().
    auto ignore = [](kj::Exception&&) {};
    kj::Promise<void> input = copy_input().eagerlyEvaluate(ignore);
    kj::Promise<void> pings = keep_alive().eagerlyEvaluate(ignore);
    kj::Promise<void> resizing = kj::READY_NOW;
    // The size may have changed while there was no connection.
    if (has_terminal) resizing = copy_size({0, 0}).eagerlyEvaluate(ignore);
    return copy_output().exclusiveJoin(on_interruption(interruption)).wait(loop_.scope());
  }

 private:
  kj::Promise<std::optional<int>> copy_output() {
    if (!write_unwritten_output())
      return loop_.timer().afterDelay(1 * kj::MILLISECONDS).then([this] { return copy_output(); });
    auto request = process_.readRequest();
    request.setReceived(positions_.outputs);
    return request.send().then([this](capnp::Response<wire::AttachedProcess::ReadResults>&& response)
                                   -> kj::Promise<std::optional<int>> {
      if (response.getStatus() >= 0) return std::optional<int>(response.getStatus());
      ++positions_.outputs;
      positions_.unwritten_output = bytes_of(response.getBytes());
      positions_.is_error_output = response.getIsError();
      return copy_output();
    });
  }

  // Returns false if the reader is slow. Blocking would make this client look disconnected to the node.
  bool write_unwritten_output() {
    std::FILE* stream = positions_.is_error_output ? stderr : stdout;
    std::string_view rest = positions_.unwritten_output;
    for (pollfd output{::fileno(stream), POLLOUT, 0};
         !rest.empty() && ::poll(&output, 1, kOutputWaitMs) > 0;) {
      std::string_view part = rest.substr(0, PIPE_BUF);
      write_output(stream, part);
      rest.remove_prefix(part.size());
    }
    positions_.unwritten_output.erase(0, positions_.unwritten_output.size() - rest.size());
    return positions_.unwritten_output.empty();
  }

  kj::Promise<void> copy_input() {
    if (positions_.unconfirmed_input.empty() && !positions_.has_input_ended) read_input();
    if (positions_.has_input_ended) return process_.closeInputRequest().send().ignoreResult();
    if (positions_.unconfirmed_input.empty())
      return loop_.timer().afterDelay(kInputInterval).then([this] { return copy_input(); });
    auto request = process_.writeRequest();
    request.setBytes(data_of(positions_.unconfirmed_input));
    request.setPosition(positions_.input_bytes);
    return request.send().ignoreResult().then([this] {
      positions_.input_bytes += std::exchange(positions_.unconfirmed_input, {}).size();
      return copy_input();
    });
  }

  void read_input() {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    if (::poll(&input, 1, 0) <= 0) return;
    std::string bytes(kInputChunk, '\0');
    ssize_t count = ::read(STDIN_FILENO, bytes.data(), bytes.size());
    if (count < 0 && (errno == EINTR || errno == EAGAIN)) return;
    positions_.has_input_ended = count <= 0;
    if (count > 0) positions_.unconfirmed_input.assign(bytes, 0, static_cast<std::size_t>(count));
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

  kj::Promise<void> keep_alive() {
    return loop_.timer().afterDelay(kKeepAliveInterval).then([this] {
      return process_.keepAliveRequest().send().ignoreResult().then([this] { return keep_alive(); });
    });
  }

  kj::Promise<std::optional<int>> on_interruption(const Interruption& interruption) {
    if (interruption.status()) return std::optional<int>();
    return loop_.timer().afterDelay(kTerminalInterval).then([this, &interruption] {
      return on_interruption(interruption);
    });
  }

  ControlLoop& loop_;
  wire::AttachedProcess::Client process_;
  StreamPositions& positions_;
};

void terminate_command(HeadClient& client, wire::AttachedProcess::Client& process) {
  try {
    client.wait(process.terminateRequest().send(), kTerminateTimeout);
  } catch (const HeadFailed&) {
    return;  // The node terminates the command when no client comes back.
  }
}

Unavailable lost_session(const AttachRequest& request, const std::string& reason) {
  return Unavailable(
      Error(ErrorKind::unavailable,
            fmt::format("lost the connection to the command in job {}: {}", request.job, reason)));
}

}  // namespace

std::string new_session_id() { return checked(Token::random()).hex(); }

int run_attached(jobs::JobSession& session, const AttachRequest& request, const Interruption& interruption) {
  bool has_terminal = request.terminal || (request.command.empty() && ::isatty(STDIN_FILENO) != 0);
  wire::AttachedProcess::Client process = attach(session.client(), request, has_terminal, false);
  for (StreamPositions positions;;) {
    try {
      StreamRelay relay(session.client().loop(), process, positions);
      if (std::optional<int> status = relay.run(has_terminal, interruption)) return *status;
      if (!request.stops_job) terminate_command(session.client(), process);
      return interruption.status().value_or(EXIT_FAILURE);
    } catch (const kj::Exception& failure) {
      if (!connection_lost(failure)) throw lost_session(request, error_of(failure).message);
    }
    process = nullptr;
    fmt::print(stderr, "troupe: the connection to job {} was interrupted\n", request.job);
    try {
      process =
          session.retry([&](HeadClient& client) { return attach(client, request, has_terminal, true); });
    } catch (const ThrowsError& failure) {
      if (std::optional<int> status = interruption.status()) return *status;
      throw lost_session(request, failure.error().message);
    }
    fmt::print(stderr, "troupe: reconnected to job {}\n", request.job);
  }
}

}  // namespace troupe::tools
