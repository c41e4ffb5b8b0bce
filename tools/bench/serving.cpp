// Serves a small network over HTTP, and compares it with nginx returning "ok". It also measures batching and
// overload. wrk generates the load on the same CPUs.
#include <fmt/core.h>
#include <signal.h>
#include <troupe/http.h>
#include <troupe/program.h>
#include <troupe/serve.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <future>
#include <memory>
#include <optional>
#include <random>
#include <sstream>
#include <stdexcept>
#include <thread>

#include "actors/serve/gateway/listening.h"
#include "actors/serve/registry/registry.h"
#include "core/os/process.h"
#include "core/os/process_tree.h"
#include "tools/bench/harness.h"
#include "tools/bench/serving_support.h"

extern "C" const char kDigitsFile[];

namespace troupe::bench {
namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr int kSeconds = 3;
constexpr int kSaturating = 128;  // Connections. With fewer than a few batches, the model is idle.

serve::DenseNetwork network(std::vector<std::size_t> sizes) {
  std::minstd_rand random(1);
  std::uniform_real_distribution<float> any(-0.1F, 0.1F);
  serve::DenseNetwork out;
  for (std::size_t i = 1; i < sizes.size(); ++i) {
    serve::DenseLayer layer{
        sizes[i - 1], sizes[i], serve::Activation::relu, {}, std::vector<float>(sizes[i])};
    for (std::size_t n = 0; n < sizes[i - 1] * sizes[i]; ++n) layer.weights.push_back(any(random));
    out.layers.push_back(std::move(layer));
  }
  return out;
}

std::string picture() {
  std::string numbers = "0.5";
  for (int i = 1; i < 64; ++i) numbers += ",0.5";
  return R"({"name":"input","datatype":"FP32","shape":[1,64],"data":[)" + numbers + "]}";
}

// Returns real images, a different one per request. A batch of equal rows would be unrealistically cheap.
std::vector<std::string> pictures() {
  std::vector<std::string> out;
  std::istringstream lines(output_of({"gzip", "-dc", kDigitsFile}));
  for (std::string line; std::getline(lines, line);)
    out.push_back(R"({"name":"input","datatype":"FP32","shape":[1,64],"data":[)" +
                  line.substr(0, line.rfind(',')) + "]}");
  if (out.size() < 2) throw std::runtime_error(std::string("cannot read the images in ") + kDigitsFile);
  return out;
}

// `pause` is the time in milliseconds between a response and the next request.
Answers ask(const ServeDirectory& place, const std::string& address, int connections, int pause = 0,
            const std::vector<std::string>& inputs = {picture()}, int seconds = kSeconds) {
  std::ofstream script(place.path("ask.lua"));
  script << "wrk.method='POST'\nlocal all, at = {\n";
  for (const std::string& input : inputs) script << "'{\"inputs\":[" << input << "]}',\n";
  script << "}, 0\nwrk.body=all[1]\n";
  if (inputs.size() > 1)
    script
        << "function init() for i, body in ipairs(all) do all[i] = wrk.format(nil, nil, nil, body) end end\n"
           "function request() at = at % #all + 1 return all[at] end\n";
  if (pause > 0) script << "function delay() return " << pause << " end\n";
  script.close();
  return run_wrk(place.path("ask.lua"), address, connections, seconds);
}

Answers served(std::vector<std::size_t> sizes, serve::Deployment deployment, int connections) {
  ServeDirectory place;
  network(std::move(sizes)).save(place.path("network"));
  Blobs blobs;
  auto version = serve::Registry(blobs).push("bench", place.path("network"), {});
  deployment.name = "bench";
  deployment.versions = {{version.record, 1, 100}};
  return ask(place, Served(deployment).address("bench"), connections, 0,
             deployment.batch_rows > 0 ? pictures() : std::vector{picture()});
}

// Kills a model process that this process has started. Returns false if none is running.
bool kill_a_model() {
  for (pid_t supervisor : children_of_this_process()) {
    pid_t child = 0;
    std::ifstream(fmt::format("/proc/{0}/task/{0}/children", supervisor)) >> child;
    std::error_code none;
    fs::path program = fs::read_symlink("/proc/" + std::to_string(child) + "/exe", none);
    if (program.filename() == ".program" && ::kill(child, SIGKILL) == 0) return true;
  }
  return false;
}

// Kills one model process after another while clients send requests.
Answers serve_while_killing_models() {
  static constexpr int kKills = 20, kMaxTries = 100;
  static constexpr auto kBetween = 120ms;
  ServeDirectory place;
  Blobs blobs;
  fs::path program = fs::read_symlink("/proc/self/exe").parent_path() / "snippet_model";
  auto version = serve::Registry(blobs).push("bench", program.string(), {});
  serve::Deployment deployment;
  deployment.name = "bench";
  deployment.replicas = 2;
  deployment.versions = {{version.record, 1, 100}};
  Served gateway(deployment);
  int kills = 0;
  std::thread killer([&] {
    for (int tries = 0; tries < kMaxTries && kills < kKills; ++tries, std::this_thread::sleep_for(kBetween))
      kills += kill_a_model() ? 1 : 0;
  });
  Answers out;
  try {
    out = ask(place, gateway.address("bench"), 8, 0,
              {R"({"name":"x","datatype":"FP32","shape":[1,4],"data":[1,2,3,4]})"});
  } catch (...) {
    killer.join();
    throw;
  }
  killer.join();
  if (kills < kKills) throw std::runtime_error("only " + std::to_string(kills) + " models were killed");
  return out;
}

Answers nginx(int connections) {
  ServeDirectory place;
  constexpr int kPort = 18127;
  std::ofstream(place.path("conf")) << "worker_processes "
                                    << serve::http_threads("127.0.0.1", std::thread::hardware_concurrency())
                                    << "; daemon off; error_log /dev/null; pid " << place.path("pid")
                                    << ";\nevents {}\nhttp { access_log off; keepalive_requests 1000000000;\n"
                                       "server { listen 127.0.0.1:"
                                    << kPort << "; location / { return 200 \"ok\"; } } }\n";
  ChildProgram server({.command = {"/usr/sbin/nginx", "-c", place.path("conf")}});
  if (!server.runs(500ms, [](std::string_view text) { std::fwrite(text.data(), 1, text.size(), stderr); }))
    throw std::runtime_error("nginx did not start");
  return ask(place, "http://127.0.0.1:" + std::to_string(kPort) + "/", connections);
}

const std::vector<std::size_t> kDigits = {64, 64, 10}, kLarge = {64, 1024, 1024, 10};

serve::Deployment batches(std::int64_t rows) {
  serve::Deployment out;
  out.batch_rows = rows;
  out.batch_delay_us = rows > 1 ? 1000 : 0;
  return out;
}

constexpr const char* kLargeInNumPy = R"(import numpy

INPUTS, OUTPUTS = {"input": ("FP32", [-1, 64])}, {"output": ("FP32", [-1, 10])}

def load(directory):
    random = numpy.random.default_rng(1)
    return [random.uniform(-0.1, 0.1, shape).astype("float32") for shape in ((64, 1024), (1024, 1024), (1024, 10))]

def predict(layers, inputs):
    rows = inputs["input"]
    for weights in layers:
        rows = numpy.maximum(rows @ weights, 0)
    return rows
)";

Answers served_by_python(serve::Deployment deployment) {
  ServeDirectory place;
  fs::create_directory(place.path("model"));
  std::ofstream(place.path("model/model.py")) << kLargeInNumPy;
  ::setenv("OPENBLAS_NUM_THREADS", "1", 1);  // The built-in network also uses one thread.
  Blobs blobs;
  auto version = serve::Registry(blobs).push("bench", place.path("model"), {});
  deployment.name = "bench";
  deployment.python = "/usr/bin/python3";
  deployment.versions = {{version.record, 1, 100}};
  return ask(place, Served(deployment).address("bench"), kSaturating, 0, pictures());
}

double failures_while_it_changes() {
  ServeDirectory place;
  Blobs blobs;
  auto push = [&] {
    auto version = serve::Registry(blobs).push("bench", place.path("network"), {});
    return serve::VersionShare{version.record, version.number, 100};
  };
  std::vector<serve::VersionShare> versions;
  for (std::size_t width : {500, 501}) {
    network({64, width, 10}).save(place.path("network"));
    versions.push_back(push());
  }
  fs::resize_file(place.path("network"), 1000);
  serve::VersionShare broken = push();
  serve::Deployment deployment = batches(8);
  deployment.name = "bench";
  deployment.versions = {versions[0]};
  Served gateway(deployment);
  auto change = [&](std::vector<serve::VersionShare> to) {
    std::this_thread::sleep_for(50ms);
    deployment.versions = std::move(to);
    if (gateway.change(deployment).empty() == (deployment.versions[0] == broken))
      throw std::runtime_error("a deployment update had an unexpected outcome");
  };
  auto changes = std::async(std::launch::async, [&] {
    for (std::uint32_t n = 1; n <= 20; ++n) {
      change({versions[n % 2]});
      if (n % 2 != 0) continue;
      deployment.replicas = 1 + n % 3;
      change(deployment.versions);
      change(n % 4 == 0 ? std::vector{broken}
                        : std::vector<serve::VersionShare>{{versions[0].record, 1, 100 - n},
                                                           {versions[1].record, 2, n}});
    }
  });
  double failures = 0;
  while (changes.wait_for(0s) != std::future_status::ready) {
    Answers answers = ask(place, gateway.address("bench"), 32);
    failures += answers.lost + answers.refused;
  }
  changes.get();
  return failures;
}

// A network so slow that wrk can request five times its capacity from the other CPU. Its speed depends on the
// memory bandwidth that the host leaves it, so both loads use the same replica, in short turns.
class Overload {
 public:
  Answers at_capacity() { return ask_with(8, 0); }

  Answers overloaded() {
    for (; connections_ <= 512; connections_ += connections_ / 4) {
      Answers out = ask_with(connections_, 10);
      if (out.refused >= 4 * out.per_second * kTurnSeconds) return out;
    }
    throw std::runtime_error("wrk cannot generate five times the server's capacity");
  }

 private:
  static constexpr int kTurnSeconds = 1;

  Answers ask_with(int connections, int pause) {
    if (!gateway_) {
      place_.emplace();
      network({64, 2048, 2048, 2048, 10}).save(place_->path("network"));
      Blobs blobs;
      serve::Deployment deployment = batches(1);
      deployment.name = "bench";
      deployment.queue = 8;
      deployment.versions = {
          {serve::Registry(blobs).push("bench", place_->path("network"), {}).record, 1, 100}};
      gateway_.emplace(deployment);
      inputs_ = pictures();
    }
    return ask(*place_, gateway_->address("bench"), connections, pause, inputs_, kTurnSeconds);
  }

  std::optional<ServeDirectory> place_;
  std::optional<Served> gateway_;
  std::vector<std::string> inputs_;
  int connections_ = 64;
};

}  // namespace

std::vector<Case> serve_cases() {
  auto each = [](const char* name, const char* unit, const char* what, std::function<double()> value,
                 std::function<double()> floor, int runs = 3) {
    return Case{name, unit, what, std::move(value), std::move(floor), nullptr, false, false, runs};
  };
  auto overload = std::make_shared<Overload>();
  return {
      each(
          "serve_digits", "1/s",
          "JSON inference on a 64-64-10 network, 32 connections; floor: static nginx response",
          [] { return served(kDigits, {}, 32).per_second; }, [] { return nginx(32).per_second; }),
      each(
          "serve_digits_128", "1/s", "as serve_digits, with 128 connections",
          [] { return served(kDigits, {}, 128).per_second; }, [] { return nginx(128).per_second; }),
      each(
          "serve_latency", "µs", "median latency with one connection; floor: nginx",
          [] { return served(kDigits, {}, 1).p50_us; }, [] { return nginx(1).p50_us; }),
      each(
          "serve_tail", "µs", "p99 latency with 128 connections; floor: nginx",
          [] { return served(kDigits, {}, 128).p99_us; }, [] { return nginx(128).p99_us; }),
      each(
          "serve_batching", "1/s", "a 64-1024-1024-10 network in batches of up to 32; floor: no batching",
          [] { return served(kLarge, batches(32), kSaturating).per_second; },
          [] { return served(kLarge, batches(1), kSaturating).per_second; }),
      each(
          "serve_batching_tail", "µs", "p99 latency of serve_batching",
          [] { return served(kLarge, batches(32), kSaturating).p99_us; },
          [] { return served(kLarge, batches(1), kSaturating).p99_us; }),
      each(
          "serve_batching_python", "1/s", "as serve_batching, with a NumPy model; floor: no batching",
          [] { return served_by_python(batches(32)).per_second; },
          [] { return served_by_python(batches(1)).per_second; }),
      each(
          "serve_overload", "1/s",
          "successful responses under 5x overload; floor: throughput without overload",
          [overload] { return overload->overloaded().per_second; },
          [overload] { return overload->at_capacity().per_second; }, 11),
      each(
          "serve_refusals", "µs", "median latency under 5x overload, where most requests are rejected",
          [overload] { return overload->overloaded().p50_us; }, nullptr),
      each("serve_rollout", "",
           "failed requests during 20 updates, 5 failed updates, 10 scaling changes and 5 canary changes",
           failures_while_it_changes, nullptr),
      each("serve_rollout_full", "",
           "failed requests during 20 updates of 2 and 1 replicas that hold all CPUs",
           failures_on_a_full_cluster, nullptr),
      each("serve_rollout_drain", "", "failed requests while the node of 2 replicas is drained 6 times",
           failures_during_drains, nullptr),
      each(
          "serve_onnx", "1/s",
          "MiniLM, 32 tokens, 32 connections, batching; floor: ONNX Runtime in a loop at its best batch size",
          [] { return served_rate("minilm"); }, [] { return bare_rate("minilm"); }),
      each(
          "serve_image", "1/s", "ResNet-50, binary 224x224 inputs; floor: as for serve_onnx",
          [] { return served_rate("resnet"); }, [] { return bare_rate("resnet"); }),
      each(
          "serve_kills", "", "requests without a response while 20 replicas are killed",
          [] { return serve_while_killing_models().lost; }, nullptr),
  };
}

}  // namespace troupe::bench
