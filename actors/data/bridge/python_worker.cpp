#include "actors/data/bridge/python_worker.h"

#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>

#include "actors/data/base/interruption.h"
#include "actors/data/bridge/python_files.h"
#include "actors/support/bridge/channel.h"
#include "core/os/process.h"
#include "troupe/errors.h"
#include "troupe/program.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

using Clock = std::chrono::steady_clock;
using nlohmann::ordered_json;

constexpr int kMaxPythonAttempts = 3;

void write_python_files(const std::filesystem::path& directory) {
  for (auto [name, content] : python_files()) {
    std::filesystem::path path = directory / name;
    std::filesystem::create_directories(path.parent_path());
    if (!(std::ofstream(path) << content).flush())
      throw_failure(system_error(errno, "cannot write " + path.string()));
  }
}

}  // namespace

class PythonWorker::Process {
 public:
  Process() {
    write_python_files(channel_.directory());
    std::string python = environment_value("TROUPE_PYTHON", "python3");
    try {
      program_.emplace(ProgramOptions{
          .command = {python, "-u", channel_.directory() + "/run_worker.py", channel_.directory()},
          .environment = {"TOKENIZERS_PARALLELISM=false"}});
    } catch (const NotFound&) {
      throw_failure(Error(
          ErrorKind::not_found,
          fmt::format("the Python interpreter {} was not found; install it, or set TROUPE_PYTHON", python)));
    }
    channel_.accept(watch("start"));
    channel_.remove_directory();
  }

  PythonReply call(std::string_view operation, const std::string& line, std::string_view payload) {
    auto on_idle = watch(operation);
    if (!channel_.send(line, on_idle) || !channel_.send(payload, on_idle)) await_exit(on_idle);
    std::optional<std::string> header = channel_.receive_line(on_idle);
    if (!header) await_exit(on_idle);
    ordered_json sizes = ordered_json::parse(*header);
    std::optional<std::string> fields = channel_.receive(sizes.at(0), on_idle);
    std::optional<std::string> body = fields ? channel_.receive(sizes.at(1), on_idle) : std::nullopt;
    if (!body) await_exit(on_idle);
    (void)runs();
    return {ordered_json::parse(*fields), std::move(*body)};
  }

  bool is_inherited() const { return creator_ != ::getpid(); }

 private:
  bool runs(std::chrono::milliseconds limit = {}) {
    return program_->runs(limit,
                          [](std::string_view text) { std::fwrite(text.data(), 1, text.size(), stderr); });
  }

  bridge::Channel::OnIdle watch(std::string_view operation) {
    return [this, operation, deadline = Clock::now() + timeout_] {
      throw_if_interrupted();
      if (!runs()) throw_failure(Error(ErrorKind::actor_died, "the Python process " + program_->ending()));
      if (Clock::now() < deadline) return;
      throw_failure(Error(ErrorKind::deadline_exceeded,
                          fmt::format("the Python operation {} timed out after {} (TROUPE_DATA_TIMEOUT)",
                                      operation, text::format_limit(timeout_))));
    };
  }

  [[noreturn]] void await_exit(const bridge::Channel::OnIdle& on_idle) {
    for (;;) {
      (void)runs(bridge::Channel::kIdleInterval);
      on_idle();
    }
  }

  const std::chrono::nanoseconds timeout_ =
      text::parse_duration(environment_value("TROUPE_DATA_TIMEOUT", "1h"));
  const pid_t creator_ = ::getpid();
  bridge::Channel channel_;
  std::optional<ChildProgram> program_;
};

PythonWorker::PythonWorker() = default;

void PythonWorker::stop() {
  std::lock_guard lock(mutex_);
  process_.reset();
}

PythonWorker::~PythonWorker() = default;

PythonWorker& PythonWorker::shared() {
  // It is never destroyed, because other threads may use it at exit. Python exits when its socket closes.
  static auto* worker = new PythonWorker;
  return *worker;
}

PythonReply PythonWorker::call(std::string_view operation, ordered_json request, std::string_view payload) {
  request["operation"] = operation;
  request["size"] = payload.size();
  std::string line = request.dump(-1, ' ', true, ordered_json::error_handler_t::replace) + "\n";
  std::lock_guard lock(mutex_);
  if (process_ && process_->is_inherited()) {
    // The parent of this forked process still uses the Python process.
    [[maybe_unused]] static Process* volatile inherited = nullptr;
    inherited = process_.release();
  }
  std::optional<PythonReply> reply;
  for (int attempt = 1; !reply; ++attempt) {
    try {
      if (!process_) process_ = std::make_unique<Process>();
      reply = process_->call(operation, line, payload);
    } catch (const ActorDied& death) {
      process_.reset();
      if (attempt == kMaxPythonAttempts)
        throw_failure(
            Error(ErrorKind::actor_died, fmt::format("{} in the operation {}, in each of {} attempts",
                                                     death.error().message, operation, attempt)));
      fmt::print(stderr, "data: {}; restarting it\n", death.error().message);
    } catch (...) {
      process_.reset();
      throw;
    }
  }
  if (reply->fields.contains("error"))
    throw_failure(
        Error(reply->fields.value("is_missing", false) ? ErrorKind::not_found : ErrorKind::invalid_argument,
              reply->fields["error"].get<std::string>()));
  return std::move(*reply);
}

}  // namespace troupe::data
