// Settings files: their encoding, the YAML tree, typed values, and the deployments and workflows that are
// built from them.
#include <cmath>
#include <nlohmann/json.hpp>
#include <string>

#include "actors/serve/deployment/config.h"
#include "actors/support/settings/section.h"
#include "actors/workflow/definition.h"
#include "tests/fuzz/target.h"
#include "troupe/errors.h"
#include "troupe/text.h"

namespace troupe::fuzz::settings_target {
namespace {

using settings::YamlNode;

constexpr const char* kFile = "/nonexistent/settings.yaml";
// Each rejected value costs an exception, and aliases can multiply the values of a small file.
constexpr int kMaxKeys = 12;

template <class Read>
void try_reading(Read read) {
  try {
    read();
  } catch (const InvalidArgument& error) {
    require(error.error().message.find("settings.yaml") != std::string::npos, "an error names the file");
  }
}

void read_key(const settings::Section& section, const char* key, std::size_t type) {
  switch (type % 6) {
    case 0:
      require(!std::isnan(section.number(key, 0)), "a number is not NaN");
      break;
    case 1:
      require(std::abs(section.integer(key, 0, -100, 100)) <= 100, "an integer is within its bounds");
      break;
    case 2:
      section.boolean(key, false);
      break;
    case 3:
      require(std::isfinite(section.seconds(key)) && section.seconds(key) >= 0,
              "a duration is finite and >= 0");
      break;
    case 4:
      require(section.bytes(key) >= 0, "a size is >= 0");
      break;
    default:
      section.choice(key, {"grid", "random"});
  }
}

void read_sections(const YamlNode& node, std::size_t type, int& keys_left) {
  for (const YamlNode& item : node.items) read_sections(item, type, keys_left);
  if (node.kind != YamlNode::Kind::map || keys_left <= 0) return;
  settings::Section section(node, kFile, "the section");
  try_reading([&] { section.expect({"name", "timeout", "memory"}, {"time"}); });
  for (const settings::YamlPair& pair : node.pairs) {
    if (keys_left-- <= 0) return;
    try_reading([&] { read_key(section, pair.first.text.c_str(), type + keys_left); });
    read_sections(pair.second, type, keys_left);
  }
}

void read_tree(const std::string& text) {
  YamlNode root = settings::parse_yaml(text, kFile);
  mark_accepted();
  require(nlohmann::json::accept(settings::to_json(settings::to_value(root))), "a value becomes valid JSON");
  settings::Parameters parameters;
  for (const auto& [key, value] : root.pairs) parameters.emplace_back(key.text, settings::to_value(value));
  require(nlohmann::json::accept(settings::to_json(parameters)), "parameters become valid JSON");
  try_reading([&] {
    if (root.find("model") != nullptr) serve::read_config(text, kFile);
    if (root.find("steps") != nullptr) workflow::parse_workflow(text, kFile);
  });
  int keys_left = kMaxKeys;
  read_sections(root, text.size(), keys_left);
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  try_reading([&] { read_tree(text::to_utf8(text_of(input), kFile)); });
}

std::vector<Input> seeds() {
  using namespace std::string_view_literals;
  return {input_of("name: 'a b'\ntimeout: 1h30m\ntime: 1-12:00:00\nmemory: 1.5GiB\nsize: 8KB\nwait: 500ms\n"),
          input_of("a: 1_000\na.b: -1e-3\nc.d: +.inf\nc.e: yes\nf: ~\ng: \"\\u00e9\\0\"\nmethod: gird\nh: "
                   "|\n  x\n  y\n"),
          input_of("base: &base {x: 1, y: [2, &s three]}\nmore: &more\n  <<: *base\n  z: *s\nall:\n  - <<: "
                   "[*more, *base]\n"),
          input_of(R"({"timeout": "30:00", "list": [1, 2.5, null, {"memory": "1T"}], "flag": false})"),
          input_of("\xFF\xFEn\0:\0 \0\xE9\0\r\0\n\0"sv),
          input_of("%YAML 1.1\n---\n? key\n: !!str caf\xE9 # comment\n...\n"),
          input_of(R"(model: m
traffic: {stable: 90, canary: 10}
shadow: {next: 5}
autoscaling: {min: 1, max: 4, target: 2.5, window: 30s}
batching: {size: 8, delay: 5ms}
rollback: {error_rate_increase: 0.1, min_errors: 3, window: 1m}
warmup: [{inputs: [{name: a, shape: [1], datatype: FP32, data: [1]}]}]
env: {A: b}
memory: 2Gi
hang_timeout: 1h
)"),
          input_of(R"(model: m@2
name: chat
engine: {command: [bin/serve, "--port=${port}"], args: ["${model}"], health: /ready}
adapters: [sql, support@2]
gpus: 0.5
)"),
          input_of("{a: +NaN, b: +NaN, c: +NaN, d: +NaN, e: +NaN, f: +NaN}"),  // One key for each type.
          input_of("model: m\nname: a/b\n"),
          input_of("model: m\nadapters: [a/b]\n"),
          input_of(R"(env: {A: b}
steps:
  prepare: {command: cd src && ./run.sh 'a b' > $PWD/x.py, outputs: [data/]}
  train: {command: [python3, train.py], inputs: data/a, outputs: ../m.json, env: {B: c}}
  check: {gate: {file: ../m.json, condition: loss <= 0.5}, after: [prepare]}
)"),
          input_of("steps: {a: {foreach: [1], command: x, after: [[b]]}}"),
          input_of(R"(parameters: {rate: 0.1, seeds: [1, 2]}
untracked: [$HOME, "*.log"]
keep_size: 1GiB
steps:
  fit: {foreach: $seeds, command: [fit, $rate, "${item}"], outputs: [out/$item], resume: true}
  score: {foreach: {files: out/*}, command: x, outputs: [$item_stem.txt], after: [fit@1], restore: true}
  list: {foreach: {from: l.json}, gate: {file: $item, condition: a < $rate}}
)")};
}

const bool kIsRegistered = register_target({"settings", run, seeds});

}  // namespace troupe::fuzz::settings_target
