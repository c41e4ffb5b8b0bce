#include "actors/data/read/dataset_card.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "actors/data/read/dataset_names.h"
#include "actors/data/read/records.h"
#include "actors/support/checked.h"
#include "actors/support/settings/section.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::data {
namespace {

using settings::Section;
using settings::YamlNode;

// The result has the line numbers of the file.
std::string front_matter_of(std::string_view readme) {
  std::string yaml;
  bool has_begun = false;
  for (std::size_t at = 0; at < readme.size(); yaml += '\n') {
    std::string_view line = next_line(readme, at);
    if (line.starts_with("---") && is_blank(line.substr(3))) {
      if (std::exchange(has_begun, true)) return yaml;
    } else if (has_begun) {
      yaml += line;
    } else if (!is_blank(line)) {
      break;
    }
  }
  return {};
}

// A split becomes the name of a directory.
std::string split_name_of(const Section& entry) {
  std::string name = entry.text("split");
  if (name.empty() || name.starts_with('.') || name.find('/') != name.npos)
    entry.fail(fmt::format("split must be a name without slashes, got \"{}\"", name));
  return name;
}

CardConfig read_card_config(const Section& section) {
  CardConfig config{section.text("config_name"), section.text("data_dir")};
  if (config.name.empty()) section.fail("each configuration requires the key config_name");
  config.is_default = config.name == "default" || section.boolean("default", false);
  auto add = [&](const std::string& split, const std::string& pattern) {
    config.files.push_back({split, (std::filesystem::path(config.directory) / pattern).lexically_normal()});
  };
  const YamlNode& files = section.node("data_files");
  if (files.kind == YamlNode::Kind::map) section.fail("data_files must be a pattern or a list", files);
  if (files.kind == YamlNode::Kind::scalar) add("train", files.text);
  for (const YamlNode& item : files.items) {
    if (item.kind == YamlNode::Kind::scalar) {
      add("train", item.text);
      continue;
    }
    Section entry(item, section.file(), "an item of data_files");
    entry.expect({"split", "path"});
    if (entry.texts("path").empty()) entry.fail("each item of data_files requires the key path");
    for (const std::string& pattern : entry.texts("path")) add(split_name_of(entry), pattern);
  }
  for (const auto& [key, value] : section.all().pairs)
    if (!text::is_one_of(key.text,
                         {"config_name", "data_dir", "data_files", "default", "description", "version"}))
      config.other_keys.push_back(key.text);
  return config;
}

}  // namespace

std::vector<CardConfig> parse_dataset_card(const std::string& text, const std::string& path) {
  std::string yaml = front_matter_of(text::to_utf8(text, path));
  if (yaml.find("configs") == yaml.npos) return {};
  YamlNode tree = settings::parse_yaml(yaml, path);
  const YamlNode* list = tree.find("configs");
  if (list == nullptr || list->kind == YamlNode::Kind::null) return {};
  if (list->kind != YamlNode::Kind::list) throw_invalid("{}:{}: configs must be a list", path, list->line);
  std::vector<CardConfig> configs;
  // Older cards list only the names.
  for (const YamlNode& item : list->items)
    if (item.kind != YamlNode::Kind::scalar)
      configs.push_back(read_card_config({item, path, "a configuration"}));
  if (configs.size() == 1) configs[0].is_default = true;
  return configs;
}

std::string card_for_splits(const std::vector<std::string>& splits) {
  if (std::ranges::all_of(splits, [](const std::string& name) { return split_of_keyword(name) == name; }))
    return {};
  std::string card = "---\nconfigs:\n- config_name: default\n  data_files:\n";
  for (const std::string& split : splits)
    card += fmt::format("  - {{split: {}, path: {}}}\n", text::quote_json(split),
                        text::quote_json(split + "/part-*"));
  return card + "---\n";
}

const CardConfig& select_config(const std::vector<CardConfig>& configs, const std::string& name,
                                const std::string& dataset) {
  auto is_wanted = [&](const CardConfig& config) {
    return name.empty() ? config.is_default : config.name == name;
  };
  if (std::ranges::count_if(configs, is_wanted) == 1) return *std::ranges::find_if(configs, is_wanted);
  std::vector<std::string> names;
  names.reserve(configs.size());
  for (const CardConfig& config : configs) names.push_back(config.name);
  if (name.empty())
    throw_invalid(fmt::format("{} has several configurations ({}); set the option config to one of them",
                              dataset, fmt::join(names, ", ")));
  throw_invalid(fmt::format("config must be one that the dataset card of {} declares ({}{}), got \"{}\"",
                            dataset, fmt::join(names, ", "), names.empty() ? "none" : "", name));
}

}  // namespace troupe::data
