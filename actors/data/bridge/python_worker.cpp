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

constinit PythonWorker::Interpreter own_interpreter = nullptr;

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

  PythonParts call(std::string_view operation, const std::string& line, std::span<const Buffer> parts) {
    auto on_idle = watch(operation);
    if (!channel_.send(line, on_idle)) await_exit(on_idle);
    for (const Buffer& part : parts)
      if (!channel_.send(part.bytes, on_idle)) await_exit(on_idle);
    std::optional<std::string> header = channel_.receive_line(on_idle);
    if (!header) await_exit(on_idle);
    std::vector<Buffer> received;
    for (std::size_t size : ordered_json::parse(*header)) {
      std::optional<std::string> bytes = channel_.receive(size, on_idle);
      if (!bytes) await_exit(on_idle);
      received.push_back(Buffer::of(std::move(*bytes)));
    }
    (void)runs();
    return {ordered_json::parse(received.at(0).bytes), {received.begin() + 1, received.end()}};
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

void PythonWorker::use_own_interpreter(Interpreter interpreter) { own_interpreter = interpreter; }

PythonParts PythonWorker::ask_process(std::string_view operation, const std::string& line,
                                      std::span<const Buffer> parts) {
  std::lock_guard lock(mutex_);
  if (process_ && process_->is_inherited()) {
    // The parent of this forked process still uses the Python process.
    [[maybe_unused]] static Process* volatile inherited = nullptr;
    inherited = process_.release();
  }
  for (int attempt = 1;; ++attempt) {
    try {
      if (!process_) process_ = std::make_unique<Process>();
      return process_->call(operation, line, parts);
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
}

PythonParts PythonWorker::exchange(std::string_view operation, ordered_json request,
                                   std::span<const Buffer> parts, const PythonCode* code) {
  request["operation"] = operation;
  request["sizes"] = ordered_json::array();
  for (const Buffer& part : parts) request["sizes"].push_back(part.bytes.size());
  std::string line = request.dump(-1, ' ', true, ordered_json::error_handler_t::replace) + "\n";
  PythonParts reply =
      own_interpreter != nullptr ? own_interpreter(line, parts, code) : ask_process(operation, line, parts);
  if (reply.fields.contains("error"))
    throw_failure(
        Error(reply.fields.value("is_missing", false) ? ErrorKind::not_found : ErrorKind::invalid_argument,
              reply.fields["error"].get<std::string>()));
  return reply;
}

PythonReply PythonWorker::call(std::string_view operation, ordered_json request, std::string_view payload) {
  const Buffer part{payload};
  PythonParts reply = exchange(operation, std::move(request), {&part, 1});
  return {std::move(reply.fields), std::string(reply.parts.at(0).bytes)};
}

}  // namespace troupe::data
