#include "tools/troupe/fleet/file.h"

#include <algorithm>
#include <cmath>

#include "core/base/labels.h"
#include "core/config/amounts.h"
#include "gcs/providers/node_command.h"
#include "tools/troupe/command.h"
#include "tools/troupe/fleet/kubernetes.h"
#include "tools/troupe/queue/queue_file.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

using settings::Section;

constexpr std::int64_t kMostNodes = 10'000;
constexpr std::size_t kLongestName = 40;

bool is_name(const std::string& text) {
  auto fits = [](char c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-'; };
  return !text.empty() && text.size() <= kLongestName && text.front() != '-' &&
         std::all_of(text.begin(), text.end(), fits);
}

gcs::Time milliseconds(const Section& section, const char* key, gcs::Time otherwise) {
  return section.has(key) ? static_cast<gcs::Time>(section.seconds(key) * 1000) : otherwise;
}

template <class... Keys>
void expect_type(const Section& section, Keys... of_engine) {
  section.expect({"engine", "cpus", "gpus", "memory", "resources", "labels", "cost", "price", "least", "most",
                  "join", "options", of_engine...});
}

void read_notice(const Section& section, gcs::NodeType& type) {
  constexpr double kLongest = 65'535;  // seconds, of sbatch
  if (!section.has("notice")) return;
  double seconds = section.seconds("notice");
  if (seconds < 1 || seconds > kLongest)
    section.fail("notice is a time from 1s to 18h", section.node("notice"));
  type.settings["notice"] = std::to_string(std::lround(seconds));
}

void read_slurm(const Section& section, gcs::NodeType& type) {
  constexpr int kEarly = 30;  // seconds between two looks of Slurm at time limits
  expect_type(section, "notice", "partition", "time");
  read_notice(section, type);
  if (section.has("partition")) type.settings["partition"] = section.text("partition");
  if (!section.has("time")) return;
  long minutes = std::lround(std::ceil(section.seconds("time") / 60));  // as sbatch has it
  if (minutes * 60 <= gcs::notice_of(type) + kEarly)
    section.fail("nodes would be told to leave as soon as they come, " +
                     std::to_string(gcs::notice_of(type)) +
                     " s before their time is over: give more time, with its unit (30m), or a shorter notice",
                 section.node("time"));
  type.settings["time"] = std::to_string(minutes);
}

void read_pod(const Section& section, gcs::NodeType& type) {
  expect_type(section, "notice", "image", "metadata", "pod", "container");
  read_notice(section, type);
  if (!section.has("image")) section.fail("which image has the troupe command? Write \"image: troupe:1\"");
  type.settings["image"] = section.text("image");
  for (const char* part : {"metadata", "pod", "container"}) {
    if (section.has(part))
      type.settings[part] = settings::to_json(settings::to_value(section.section(part, part).all()));
  }
  type.join = 600'000;  // a machine may have to come first, and then the image
}

std::vector<std::string> read_options(const Section& section) {
  using Kind = settings::YamlNode::Kind;
  const settings::YamlNode& list = section.node("options");
  std::vector<std::string> words;
  for (const auto& word : list.items) {
    if (word.kind == Kind::scalar) words.push_back(word.text);
  }
  if (words.size() != list.items.size() || (list.kind != Kind::list && list.kind != Kind::null))
    section.fail("options is a list of words: \"options: [--object-memory, 2GiB]\"", list);
  return words;
}

// What `troupe node` would refuse, or nobody means, is told now and not when the first node fails.
Resources read_resources(const Section& section) {
  Resources all = read_amounts(section);
  if (all.units("cpu") == 0) section.fail("how many CPUs has each node? Write \"cpus: 4\"");
  if (all.units("gpu") % Resources::kOne != 0) section.fail("a node has whole GPUs", section.node("gpus"));
  if (section.has("memory") && all.amount("memory") < (1 << 20))
    section.fail("memory needs its unit: \"memory: 8GiB\"", section.node("memory"));
  for (const auto& [name, amount] : section.node("resources").pairs) {
    if (!parse_resource(name.text + "=1"))
      section.fail(
          "a further resource has a name of its own, of letters, digits and _-./, not \"" + name.text + "\"",
          name);
  }
  for (const std::string& label : read_labels(section)) all = with_label(std::move(all), label);
  return all;
}

gcs::NodeType read_type(const std::string& name, const Section& section) {
  gcs::NodeType type;
  type.name = name;
  type.engine = section.choice("engine", {"local", "slurm", "kubernetes"});
  if (type.engine == "slurm")
    read_slurm(section, type);
  else if (type.engine == "kubernetes")
    read_pod(section, type);
  else
    expect_type(section);
  type.resources = read_resources(section);
  if (!section.has("most")) section.fail("how many nodes may there be at once? Write \"most: 10\"");
  type.most = static_cast<std::uint32_t>(section.integer("most", 0, 0, kMostNodes));
  type.least = static_cast<std::uint32_t>(section.integer("least", 0, 0, type.most));
  type.join = milliseconds(section, "join", type.join);
  if (type.join == 0) section.fail("join is a time above 0, such as 2m", section.node("join"));
  constexpr double kGpu = 20;  // CPUs that cost as much
  type.cost = section.number("cost", type.resources.amount("cpu") + kGpu * type.resources.amount("gpu"));
  if (!(section.number("price", 0) >= 0)) section.fail("price is what an hour costs", section.node("price"));
  if (section.has("price")) type.settings["price"] = std::to_string(section.number("price", 0));
  if (!(type.cost > 0)) section.fail("cost is a number above 0", section.node("cost"));
  type.options = read_options(section);
  return type;
}

}  // namespace

FleetFile read_fleet(const std::string& path) {
  try {
    settings::YamlNode tree = settings::parse_yaml(read_text(path), path);
    Section all(tree, path, "the file");
    all.expect({"idle", "types", "kubernetes"});
    FleetFile file;
    file.rules.idle = milliseconds(all, "idle", file.rules.idle);
    file.rules.young = std::min(file.rules.young, file.rules.idle);
    if (all.has("types")) (void)all.section("types", "types");  // a map, with no name twice
    for (const auto& [name, settings] : all.node("types").pairs) {
      if (!is_name(name.text))
        all.fail("a type's name has up to " + std::to_string(kLongestName) +
                     " small letters, digits and dashes, not \"" + name.text + "\"",
                 name);
      file.types.push_back(read_type(name.text, Section(settings, path, "type " + name.text)));
    }
    if (file.types.empty())
      all.fail("there are no types: name some, \"types: {small: {cpus: 4, most: 10}}\"");
    auto is_pod = [](const gcs::NodeType& type) { return type.engine == "kubernetes"; };
    if (all.has("kubernetes") || std::any_of(file.types.begin(), file.types.end(), is_pod))
      read_kubernetes(all, file);
    return file;
  } catch (const Failure& failure) {
    throw Failed(failure.error());
  }
}

}  // namespace troupe::tools
