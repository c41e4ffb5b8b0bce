// Counts failed requests while replicas that the cluster has placed are updated or moved.
#include <fmt/core.h>
#include <troupe/program.h>

#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <nlohmann/json.hpp>
#include <stdexcept>

#include "tools/bench/serving_support.h"

namespace troupe::bench {
namespace {

// No machine has as many CPUs, so the replicas fit only on the nodes of the benchmark.
constexpr int kNodeCpus = 2000;

std::string beside_bench(const char* program) {
  return std::filesystem::read_symlink("/proc/self/exe").parent_path() / program;
}

std::string run_troupe(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), beside_bench("troupe"));
  return output_of(std::move(arguments));
}

class ExtraNode {
 public:
  explicit ExtraNode(const std::string& name)
      : agent_({.command = {beside_bench("troupe"), "node", "--name", name, "--cpus",
                            std::to_string(kNodeCpus), "--object-memory", "64MiB"}}) {
    std::string output;
    while (output.find("joined") == std::string::npos) {
      if (!agent_.runs(std::chrono::seconds(1), [&](std::string_view text) { output += text; }))
        throw std::runtime_error("a node did not start:\n" + output);
    }
  }
  ~ExtraNode() {
    agent_.terminate();
    while (agent_.runs(std::chrono::seconds(1), nullptr)) {
    }
  }
  ExtraNode(const ExtraNode&) = delete;
  ExtraNode& operator=(const ExtraNode&) = delete;

 private:
  ChildProgram agent_;
};

// Two versions of a small program, served by a gateway on the cluster's first node.
class PlacedModel {
 public:
  PlacedModel() {
    for (const char* fact : {"build=1", "build=2"})
      run_troupe({"model", "push", "bench", beside_bench("snippet_model"), "--metadata", fact});
    std::ofstream(place_.path("ask.lua"))
        << "wrk.method='POST'\n"
        << R"(wrk.body='{"inputs":[{"name":"x","datatype":"FP32","shape":[1,4],"data":[1,2,3,4]}]}')"
        << "\n";
  }

  // The replicas together take all CPUs of one node.
  void deploy(int version, int replicas) {
    std::ofstream(place_.path("plan.yaml"))
        << fmt::format("model: bench@{}\nreplicas: {}\ncpus: {}\n", version, replicas, kNodeCpus / replicas);
    std::string output = run_troupe({"serve", "deploy", place_.path("plan.yaml"), "--port", "0", "--json"});
    if (address_.empty()) address_ = nlohmann::json::parse(output.substr(output.find("{\""))).at("address");
  }

  double failures_during(const std::function<void()>& changes) const {
    auto running = std::async(std::launch::async, changes);
    double failures = 0;
    while (running.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
      Answers answers = run_wrk(place_.path("ask.lua"), address_ + "/infer", 32, 3);
      failures += answers.lost + answers.refused;
    }
    running.get();
    run_troupe({"serve", "delete", "bench"});
    return failures;
  }

 private:
  ServeDirectory place_;
  std::string address_;
};

std::string unique_node_name() {
  static int count = 0;
  return fmt::format("serve-{}", ++count);
}

}  // namespace

double failures_on_a_full_cluster() {
  PlacedModel model;
  ExtraNode node(unique_node_name());
  model.deploy(1, 2);
  return model.failures_during([&] {
    for (int update = 1; update <= 20; ++update) model.deploy(1 + update % 2, update % 10 < 5 ? 2 : 1);
  });
}

double failures_during_drains() {
  PlacedModel model;
  const std::string names[] = {unique_node_name(), unique_node_name()};
  ExtraNode first(names[0]);
  model.deploy(1, 2);
  ExtraNode second(names[1]);
  return model.failures_during([&] {
    for (int drain = 0; drain < 6; ++drain) {
      run_troupe({"drain", names[drain % 2], "--in", "10s"});
      run_troupe({"drain", names[drain % 2], "--undo"});
    }
  });
}

}  // namespace troupe::bench
