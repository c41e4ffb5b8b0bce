#include "tools/config/fleet_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>

#include "core/base/labels.h"
#include "core/config/amounts.h"
#include "gcs/providers/node_command.h"
#include "gcs/providers/slurm_options.h"
#include "tools/config/fleet_kubernetes.h"
#include "tools/config/queue_file.h"

namespace troupe::tools {
namespace {

using settings::Section;

constexpr std::int64_t kMaxNodes = 10'000;
constexpr std::size_t kLongestName = 40;
constexpr int kEarlySignal = 30;  // Slurm checks time limits at this interval, in seconds.

bool is_name(const std::string& text) {
  auto fits = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-'; };
  return !text.empty() && text.size() <= kLongestName && text.front() != '-' &&
         std::all_of(text.begin(), text.end(), fits);
}

gcs::Time milliseconds(const Section& section, const char* key, gcs::Time otherwise) {
  return section.has(key) ? std::llround(section.seconds(key) * 1000) : otherwise;
}

[[noreturn]] void reject(const Section& section, const char* key, const char* allowed) {
  section.fail(fmt::format("{} must be {}, got \"{}\"", key, allowed, section.text(key)), section.node(key));
}

template <class... Keys>
void expect_type(const Section& section, Keys... of_provider) {
  section.expect({"provider", "cpus", "gpus", "memory", "resources", "labels", "cost", "price", "min", "max",
                  "startup_timeout", "options", of_provider...});
}

void read_notice(const Section& section, gcs::NodeType& type) {
  constexpr double kLongest = 65'535;  // The limit of sbatch, in seconds.
  const char* key = "grace_period";
  if (!section.has(key)) return;
  double seconds = section.seconds(key);
  if (seconds < 1 || seconds > kLongest) reject(section, key, "from 1s to 65535s");
  type.settings["notice"] = std::to_string(std::lround(seconds));
}

void read_slurm(const Section& section, gcs::NodeType& type) {
  expect_type(section, "grace_period", "partition", "time");
  read_notice(section, type);
  if (section.has("partition")) type.settings["partition"] = section.text("partition");
  if (!section.has("time")) return;
  long minutes = std::lround(std::ceil(section.seconds("time") / 60));  // sbatch rounds in the same way.
  if (minutes * 60 <= gcs::notice_of(type) + kEarlySignal)
    section.fail(fmt::format("time must be more than {}s longer than the grace period of {}s, got \"{}\"; "
                             "set a longer time with its unit, such as 30m, or a shorter grace_period",
                             kEarlySignal, gcs::notice_of(type), section.text("time")),
                 section.node("time"));
  type.settings["time"] = std::to_string(minutes);
}

// The options can override `time`, so they must have been read.
void apply_slurm_options(const Section& section, gcs::NodeType& type) {
  const settings::YamlNode& options = section.node("options");
  if (gcs::slurm_clusters({type}, "").contains("all"))
    section.fail("--clusters in options must list the clusters by name, got \"all\"", options);
  Result<std::int64_t> limit = gcs::slurm_time_limit(type);
  if (!limit) section.fail("options: " + limit.error().message, options);
  if (*limit == 0) return;
  int notice = gcs::notice_of(type);
  if (*limit <= notice + kEarlySignal)
    section.fail(
        fmt::format("--time in options must be more than {}s longer than the grace period of {}s, got {}s",
                    kEarlySignal, notice, *limit),
        options);
  type.lifetime = (*limit - notice) * 1000;
}

void read_pod(const Section& section, gcs::NodeType& type) {
  expect_type(section, "grace_period", "image", "metadata", "pod", "container");
  read_notice(section, type);
  if (!section.has("image"))
    section.fail("image is required: the container image with the troupe command, as in \"image: troupe:1\"");
  type.settings["image"] = section.text("image");
  for (const char* part : {"metadata", "pod", "container"}) {
    if (section.has(part))
      type.settings[part] = settings::to_json(settings::to_value(section.section(part, part).all()));
  }
  type.join = 600'000;  // A machine may have to start first, and then pull the image.
}

std::vector<std::string> read_options(const Section& section) {
  using Kind = settings::YamlNode::Kind;
  const settings::YamlNode& list = section.node("options");
  std::vector<std::string> words;
  for (const auto& word : list.items) {
    if (word.kind == Kind::scalar) words.push_back(word.text);
  }
  if (words.size() != list.items.size() || (list.kind != Kind::list && list.kind != Kind::null))
    section.fail("options must be a list of arguments, as in \"options: [--object-memory, 2GiB]\"", list);
  return words;
}

// Resources that `troupe node` would reject, or that are implausible, fail now rather than on the first node.
Resources read_resources(const Section& section) {
  Resources all = read_amounts(section);
  if (all.units("cpu") == 0)
    section.fail("cpus is required and must be > 0: the number of CPUs per node, as in \"cpus: 4\"");
  if (all.units("gpu") % Resources::kOne != 0) reject(section, "gpus", "an integer");
  if (section.has("memory") && all.amount("memory") < (1 << 20))
    reject(section, "memory", "at least 1MiB, with a unit as in 8GiB");
  for (const auto& [name, amount] : section.node("resources").pairs) {
    if (!parse_resource(name.text + "=1"))
      section.fail(fmt::format("a custom resource name must consist of letters, digits and _-./ and differ "
                               "from cpu, gpu and memory, got \"{}\"",
                               name.text),
                   name);
  }
  for (const std::string& label : section.labels()) all = with_label(std::move(all), label);
  return all;
}

gcs::NodeType read_type(const std::string& name, const Section& section) {
  gcs::NodeType type;
  type.name = name;
  type.engine = section.choice("provider", {"local", "slurm", "kubernetes"});
  if (type.engine == "slurm")
    read_slurm(section, type);
  else if (type.engine == "kubernetes")
    read_pod(section, type);
  else
    expect_type(section);
  type.resources = read_resources(section);
  if (!section.has("max")) section.fail("max is required: the maximum number of nodes, as in \"max: 10\"");
  type.max = static_cast<std::uint32_t>(section.integer("max", 0, 0, kMaxNodes));
  type.min = static_cast<std::uint32_t>(section.integer("min", 0, 0, type.max));
  type.join = milliseconds(section, "startup_timeout", type.join);
  if (type.join == 0) reject(section, "startup_timeout", "a duration > 0, such as 2m");
  constexpr double kGpu = 20;  // The cost of one GPU, in CPUs.
  type.cost = section.number("cost", type.resources.amount("cpu") + kGpu * type.resources.amount("gpu"));
  if (!(section.number("price", 0) >= 0)) reject(section, "price", "an hourly price >= 0");
  if (section.has("price")) type.settings["price"] = std::to_string(section.number("price", 0));
  if (!(type.cost > 0)) reject(section, "cost", "a number > 0");
  type.options = read_options(section);
  if (type.engine == "slurm") apply_slurm_options(section, type);
  return type;
}

}  // namespace

FleetFile read_fleet(const std::string& path) {
  settings::YamlNode tree = settings::read_yaml_file(path);
  Section all(tree, path, "the file");
  all.expect({"idle_timeout", "types", "kubernetes"});
  FleetFile file;
  file.rules.idle = milliseconds(all, "idle_timeout", file.rules.idle);
  file.rules.young = std::min(file.rules.young, file.rules.idle);
  if (all.has("types")) (void)all.section("types", "types");  // It must be a map with unique names.
  for (const auto& [name, settings] : all.node("types").pairs) {
    if (!is_name(name.text))
      all.fail(fmt::format("a node type's name must be 1 to {} lowercase letters, digits and dashes, and "
                           "not start with a dash, got \"{}\"",
                           kLongestName, name.text),
               name);
    file.types.push_back(read_type(name.text, Section(settings, path, "type " + name.text)));
  }
  if (file.types.empty())
    all.fail("types must define at least one node type, as in \"types: {small: {cpus: 4, max: 10}}\"");
  auto is_pod = [](const gcs::NodeType& type) { return type.engine == "kubernetes"; };
  if (all.has("kubernetes") || std::any_of(file.types.begin(), file.types.end(), is_pod))
    read_kubernetes(all, file);
  return file;
}

}  // namespace troupe::tools
