// Serves real ONNX models, and runs them in a bare loop of ONNX Runtime on the same cores.
#include <cstdlib>
#include <map>
#include <nlohmann/json.hpp>

#include "actors/serve/registry/registry.h"
#include "tools/bench/serving_support.h"

extern "C" const char kRealModelsScript[];

namespace troupe::bench {
namespace {

constexpr int kConnections = 32;
constexpr int kMeasuredSeconds = 10;

// Returns the JSON on the last line of the script's output.
nlohmann::json run_script(const std::vector<std::string>& arguments) {
  std::vector<std::string> command = {"python3", kRealModelsScript};
  command.insert(command.end(), arguments.begin(), arguments.end());
  std::string output = output_of(command);
  return nlohmann::json::parse(output.substr(output.rfind("{\"")));
}

// Returns the model's file, the script for wrk and the best batch size.
const nlohmann::json& prepared(const std::string& model) {
  static std::map<std::string, nlohmann::json> known;
  if (!known.contains(model)) known[model] = run_script({"prepare", model});
  return known[model];
}

}  // namespace

double served_rate(const std::string& model) {
  const nlohmann::json& files = prepared(model);
  ServeDirectory place;
  Blobs blobs;
  auto version = serve::Registry(blobs).push("bench", files.at("model"), {});
  serve::Deployment deployment;
  deployment.name = "bench";
  deployment.python = "python3";
  deployment.batch_rows = files.at("batch");
  deployment.batch_delay_us = 1000;
  deployment.versions = {{version.record, 1, 100}};
  Served gateway(deployment);
  run_wrk(files.at("script"), gateway.address("bench"), static_cast<int>(deployment.batch_rows), 1);
  Answers answers = run_wrk(files.at("script"), gateway.address("bench"), kConnections, kMeasuredSeconds,
                            /*timeout_seconds=*/30);
  return answers.per_second;
}

double bare_rate(const std::string& model) {
  std::string batch = prepared(model).at("batch").dump();
  return run_script({"loop", model, "--batch", batch, "--seconds", std::to_string(kMeasuredSeconds)})
      .at("rate");
}

}  // namespace troupe::bench
