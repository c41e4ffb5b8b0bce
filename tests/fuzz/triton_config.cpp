// The config.pbtxt of a Triton model.
#include "actors/serve/registry/triton_config.h"

#include <nlohmann/json.hpp>

#include "tests/fuzz/target.h"
#include "troupe/errors.h"

namespace troupe::fuzz::triton_config_target {

void run(std::span<const std::uint8_t> input) {
  try {
    std::vector<std::string> skipped;
    nlohmann::json config = serve::read_triton_config(text_of(input), "config.pbtxt", skipped);
    mark_accepted();
    require(config["name"].is_string() && config["max_batch_size"].is_number_integer(),
            "the fields have their types");
    for (const auto& port : config["input"]) require(port.is_object(), "an input is a message");
  } catch (const InvalidArgument& error) {
    require(error.error().message.starts_with("config.pbtxt"), "an error names the file");
  }
}

std::vector<Input> seeds() {
  return {
      input_of(R"(name: "a\x41\101" 'b' # comment
max_batch_size: 8; input [{name: "x", data_type: TYPE_FP32 dims: [-1, 3] reshape <shape: []> optional: true}]
parameters: {key: "k" value: {string_value: "v"}} version_policy {specific {versions: [1, 2]}})"),
      input_of(R"(platform: "ensemble" optimization {a {b: 1.5}} model_transaction_policy {decoupled: false}
ensemble_scheduling {step [{model_name: "m" model_version: -1 input_map {key: "a" value: "b"}}]})")};
}

const bool kIsRegistered = register_target({"triton_config", run, seeds});

}  // namespace troupe::fuzz::triton_config_target
