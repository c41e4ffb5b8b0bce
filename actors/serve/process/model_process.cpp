#include "actors/serve/process/model_process.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <condition_variable>
#include <mutex>
#include <nlohmann/json.hpp>
#include <thread>

#include "actors/serve/model/probe.h"
#include "actors/serve/process/shared_memory.h"
#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/plain.h"
#include "actors/support/bridge/channel.h"
#include "troupe/errors.h"
#include "troupe/metrics.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;
using nlohmann::ordered_json;
using Clock = std::chrono::steady_clock;

constexpr auto kExiting = 3s;  // For its atexit handlers and destructors.
// The process's output is read at this interval, so that it does not block on a full pipe.
constexpr auto kOutputPollInterval = bridge::Channel::kIdleInterval;
constexpr auto kBusyOutputInterval = 2ms;
constexpr auto kIdleOutputInterval = 100ms;

[[noreturn]] void fail(const std::string& why) { throw_failure(Error(ErrorKind::actor_error, why)); }

std::vector<Port> read_ports(const ordered_json& from) {
  std::vector<Port> out;
  for (const auto& [name, port] : from.items()) out.push_back({name, port.at(0), port.at(1)});
  return out;
}

}  // namespace

struct ModelProcess::State {
  bridge::Channel channel;  // Its directory also has the shared memory.
  std::string title;
  bool has_begun = false;
  std::unique_ptr<SharedMemory> memory;
  std::unique_ptr<ReplicaProgram> program;
  bool generates = false;
  bool is_linked = false;
  std::mutex program_mutex;
  std::jthread output_reader;  // Only a linked process prints while no call waits for it.
  Signature signature;
  ProcessLimits limits;
  // For each route, the number of successful calls that remain until the process counts as warm.
  std::array<std::size_t, 3> cold_calls{};
  std::chrono::milliseconds timeout{0};  // The limit of the current step, and its key in the deployment file.
  const char* timeout_key = "load_timeout";
  std::stop_token unwanted;  // It applies while the model loads.
  bool has_ended = false;

  ~State() {
    output_reader = {};
    program.reset();
  }

  bool runs(std::chrono::milliseconds limit = 0ms) {
    std::lock_guard lock(program_mutex);
    return program->runs(limit);
  }

  void read_output(const std::stop_token& stop) {
    std::condition_variable_any pause;
    std::unique_lock lock(program_mutex);
    while (!stop.stop_requested() && program->runs()) {
      bool is_busy = Clock::now() - program->last_output_time() < kIdleOutputInterval;
      pause.wait_for(lock, stop, is_busy ? kBusyOutputInterval : kIdleOutputInterval, [] { return false; });
    }
  }
  // The process's output may contain other clients' requests, so only a failed load includes it.
  [[noreturn]] void ended(const std::string& what) {
    has_ended = true;
    output_reader = {};
    if (has_begun) telemetry::tell_end("a replica of " + title, what, true);
    const std::string& output = program->last_output();
    bool shows_output = !has_begun && !output.empty();
    throw_failure(Error(ErrorKind::actor_died, what + (shows_output ? ":\n" + output : "")));
  }

  bridge::Channel::OnIdle watch_until(Clock::time_point limit) {
    return [this, limit] {
      if (!runs()) ended("the model's process " + program->ending());
      if (unwanted.stop_requested()) fail("the replica is no longer needed");
      if (Clock::now() > limit) {
        output_reader = {};
        program->terminate();
        ended(fmt::format("the model's process timed out after {} ({})", text::format_limit(timeout),
                          timeout_key));
      }
    };
  }

  static std::string dump(const ordered_json& json) {
    return json.dump(-1, ' ', true, ordered_json::error_handler_t::replace);
  }
  void send(const std::string& message) {
    if (channel.send(message + "\n", watch_until(Clock::now() + timeout))) return;
    (void)runs();
    ended("the model's process closed its connection");
  }
  ordered_json answer() {
    ordered_json out = receive(Clock::now() + timeout);
    if (!out.contains("error")) return out;
    std::string why = out["error"];
    if (out.value("is_input", false)) throw BadRequest(why);
    if (out.value("is_bug", false)) throw ProgrammingError(why);
    fail(why);
  }
  ordered_json ask(Route route, const ordered_json& question) {
    std::size_t& cold = cold_calls.at(static_cast<std::size_t>(route));
    timeout = cold > 0 ? limits.warmup : limits.hang;
    timeout_key = cold > 0 ? "warmup_timeout" : "hang_timeout";
    send(dump(question));
    ordered_json out = answer();
    cold -= cold > 0 ? 1 : 0;
    return out;
  }

  ordered_json receive(Clock::time_point limit) {
    std::optional<std::string> line = channel.receive_line(watch_until(limit));
    if (!line) {
      while (runs(kOutputPollInterval) && Clock::now() < limit) {
      }
      ended("the model's process " + program->ending());
    }
    auto out = ordered_json::parse(*line, nullptr, false);
    if (out.is_discarded()) ended("the model's process sent invalid JSON");
    return out;
  }
};

void ModelProcess::generate(const std::string& request, const OnChunk& on_piece) {
  State& now = *state_;
  ordered_json answer = now.ask(Route::generate, {{"generate", ordered_json::parse(request)}});
  while (answer.contains("piece")) {
    now.send(on_piece(State::dump(answer["piece"])) ? "more" : "stop");
    answer = now.answer();
  }
}

ModelProcess::ModelProcess(const ProcessOptions& options, const std::stop_token& unwanted,
                           ListFiles written_files)
    : state_(std::make_unique<State>()), written_files_(std::move(written_files)) {
  State& now = *state_;
  now.unwanted = unwanted;
  now.limits = options.limits;
  now.timeout = options.limits.load;
  now.cold_calls.fill(std::max<std::size_t>(options.warmup_requests, 1));
  now.title = options.title;
  now.memory = std::make_unique<SharedMemory>(now.channel.directory() + "/memory");
  ProcessOptions with_directory = options;
  with_directory.command.push_back(now.channel.directory());
  now.program = std::make_unique<ReplicaProgram>(with_directory);
  auto limit = Clock::now() + now.timeout;
  now.channel.accept(now.watch_until(limit));
  try {
    ordered_json begun = now.receive(limit);
    now.has_begun = true;
    now.unwanted = {};
    now.signature = {read_ports(begun.at("inputs")), read_ports(begun.at("outputs")),
                     begun.value("parameters", false), begun.value("informational", false)};
    now.generates = begun.value("generates", false);
    now.is_linked = begun.value("linked", false);
    if (now.is_linked)
      now.output_reader = std::jthread([&now](const std::stop_token& stop) { now.read_output(stop); });
  } catch (const nlohmann::json::exception& error) {
    fail(fmt::format(
        "the model's INPUTS and OUTPUTS must have the form {{\"name\": (\"FP32\", [-1, 64])}}: {}",
        error.what()));
  }
}

ModelProcess::~ModelProcess() {
  if (state_->has_ended) return;
  state_->channel.shut_down();
  for (auto end = Clock::now() + kExiting; Clock::now() < end && state_->runs(kOutputPollInterval);) {
  }
}

const Signature& ModelProcess::signature() const { return state_->signature; }
bool ModelProcess::generates() const { return state_->generates; }

OpenPipe ModelProcess::pipe() const {
  if (!state_->is_linked) return {};
  return std::bind_front(open_local_pipe, state_->channel.directory() + "/link");
}

bool ModelProcess::has_ended() {
  State& now = *state_;
  if (now.has_ended) return true;
  now.has_ended = !now.runs();
  if (now.has_ended)
    telemetry::tell_end("a replica of " + now.title, "its process " + now.program->ending(), true);
  return now.has_ended;
}

Values ModelProcess::predict(const Values& inputs) {
  State& now = *state_;
  ordered_json question = {{is_plain(inputs) ? "plain" : "inputs", now.memory->write(inputs, 0)}};
  question["end"] = now.memory->end();
  if (asks_for_description(inputs))
    ++now.cold_calls.at(static_cast<std::size_t>(Route::plain));  // It warms nothing up.
  return now.memory->read(now.ask(is_plain(inputs) ? Route::plain : Route::infer, question).at("outputs"));
}

}  // namespace troupe::serve
