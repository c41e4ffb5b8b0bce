#include "tools/troupe/job/plan_file.h"

#include <filesystem>

#include "actors/support/settings/section.h"
#include "tools/troupe/command.h"
#include "tools/troupe/queue/queue_file.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

constexpr std::int64_t kMost = 1'000'000;

std::vector<std::string> read_command(const Section& all) {
  const YamlNode& command = all.node("command");
  if (command.kind == YamlNode::Kind::scalar) return {"sh", "-c", command.text};
  std::vector<std::string> words;
  words.reserve(command.items.size());
  for (const YamlNode& word : command.items) {
    if (word.kind != YamlNode::Kind::scalar) all.fail("command: each word is a text", word);
    words.push_back(word.text);
  }
  if (words.empty()) all.fail("what is to be run? \"command: python3 train.py\"", command);
  return words;
}

std::vector<std::string> read_environment(const Section& all) {
  std::vector<std::string> out;
  if (!all.has("env")) return out;
  const YamlNode& env = all.node("env");
  if (env.kind != YamlNode::Kind::map) all.fail("env has names and values: \"env: {LR: 0.1}\"", env);
  for (const auto& [name, value] : env.pairs) {
    if (name.text.empty() || name.text.find('=') != name.text.npos)
      all.fail("\"" + name.text + "\" is no name of a variable", name);
    if (!value.items.empty() || !value.pairs.empty()) all.fail(name.text + " is a text", value);
    out.push_back(name.text + "=" + value.text);
  }
  return out;
}

double read_amount(const Section& all, const char* key, double otherwise) {
  double amount = all.number(key, otherwise);
  if (!(amount >= 0 && amount <= kMost)) all.fail(std::string(key) + " is a number from 0 on", all.node(key));
  return amount;
}

JobFile read(const Section& all, const fs::path& path) {
  all.expect({"command", "folder", "ship", "env", "name", "cpus", "gpus", "memory", "nodes", "node", "labels",
              "retries", "queue", "priority", "time", "preemptible", "notice"});
  JobFile out;
  jobs::JobPlan& plan = out.plan;
  plan.command = read_command(all);
  plan.folder = (fs::absolute(path).parent_path() / all.text("folder", ".")).lexically_normal().string();
  out.ships = all.truth("ship", false);
  plan.environment = read_environment(all);
  plan.name = all.text("name", path.stem().string());
  plan.cpus = read_amount(all, "cpus", plan.cpus);
  plan.gpus = read_amount(all, "gpus", plan.gpus);
  plan.memory = all.bytes("memory");
  plan.nodes = static_cast<std::uint32_t>(all.integer("nodes", plan.nodes, 1, kMost));
  plan.node = all.text("node");
  plan.labels = read_labels(all);
  plan.retries = static_cast<std::uint32_t>(all.integer("retries", plan.retries, 0, kMost));
  plan.queue = all.text("queue");
  plan.priority = static_cast<std::int32_t>(all.integer("priority", 0, -kMost, kMost));
  plan.estimate_ms = static_cast<std::int64_t>(all.seconds("time") * 1000);
  plan.preemptible = all.truth("preemptible", false);
  if (all.has("notice")) plan.notice_ms = static_cast<std::int64_t>(all.seconds("notice") * 1000);
  return out;
}

}  // namespace

bool is_job_file(const std::string& path) {
  std::string end = fs::path(path).extension().string();
  return end == ".yaml" || end == ".yml";
}

JobFile read_job(const std::string& path) {
  try {
    YamlNode tree = settings::parse_yaml(read_text(path), path);
    return read(Section(tree, path, "the file"), path);
  } catch (const Failure& failure) {
    throw Failed(failure.error());
  }
}

}  // namespace troupe::tools
