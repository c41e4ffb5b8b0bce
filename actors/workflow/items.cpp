#include "actors/workflow/items.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/support/checked.h"
#include "actors/workflow/item_records.h"
#include "actors/workflow/output_store.h"
#include "core/os/files.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

// `aliases` are those of the orphan. It `is_split` if steps now produce only some paths inside it.
bool finds_orphan(const Workflow& workflow, const Step& step, const std::vector<std::string>& aliases,
                  bool is_split, FileView& files) {
  auto contains_it = [&](const std::string& input) {
    const std::string place = files.aliases_of(workflow.path_of(input)).back();
    return is_within(is_split ? aliases.back() : parent_of(aliases.back()), place);
  };
  auto matches_it = [&](const std::string& pattern) { return may_overlap(pattern, aliases.front()); };
  return std::ranges::any_of(step.inputs, contains_it) || std::ranges::any_of(step.patterns, matches_it);
}

}  // namespace

std::string read_small_file(const Workflow& workflow, const std::string& path) {
  constexpr std::uintmax_t kMaxSize = 16 << 20;
  std::string file = workflow.path_of(path);
  if (!std::filesystem::is_regular_file(file) || std::filesystem::file_size(file) > kMaxSize)
    throw_invalid(path + " must be a file of at most 16MiB");
  return checked(read_file(file));
}

std::vector<std::string> parse_items(const std::string& content, const std::string& file) {
  std::string text = text::to_utf8(content, file);
  std::vector<std::string> items;
  if (!file.ends_with(".json") && !text::trim(text).starts_with('[')) {
    for (const std::string& line : text::split(text, '\n')) {
      if (!text::trim(line).empty()) items.emplace_back(text::trim(line));
    }
    return items;
  }
  auto array = nlohmann::json::parse(text, nullptr, false);
  if (!array.is_array()) throw_invalid("{} must contain one JSON array", file);
  for (const nlohmann::json& item : array) {
    if (!item.is_string() && !item.is_number() && !item.is_object())
      throw_invalid("the items in {} must be strings or numbers, or records, got {}", file, item.type_name());
    items.push_back(item.is_string()   ? item.get<std::string>()
                    : item.is_object() ? kRecordMark + item.dump()
                                       : item.dump());
  }
  return items;
}

std::vector<std::string> find_items(const Workflow& workflow, const Step& group, const History& history) {
  if (!group.group) return {};
  const std::string& source = group.group->path;
  if (group.group->source == Group::Source::file)
    return parse_items(read_small_file(workflow, source), source);
  std::vector<std::string> items;
  FileView files;
  for (const std::string& match : files.matches_of(workflow.path_of(source))) {
    std::string path = workflow.shortened(match);
    // The pattern may also match what the group itself, or a step that needs it, has written.
    const auto* producer = workflow.producers.containing(match);
    const auto* writer = history.writers.containing(path);
    if (producer != nullptr ? std::ranges::count(group.needs, producer->second) > 0
                            : writer == nullptr || group_of(writer->second.step) != group.name)
      items.push_back(path);
  }
  return items;
}

std::vector<Orphan> find_orphans(const Workflow& workflow, const History& history) {
  std::set<std::string> names;
  for (const Step& step : workflow.steps) names.insert(step.name);
  std::vector<Orphan> orphans;
  FileView files;
  for (const auto& [output, writer] : history.writers.entries()) {
    std::string path = workflow.path_of(output);
    if (writer.origin == Origin::earlier_release || workflow.producers.containing(path) != nullptr ||
        !is_present(path))
      continue;
    std::vector<std::string> aliases = {path,
                                        join_path(files.aliases_of(parent_of(path)).back(), name_in(path))};
    Orphan orphan{output, {}};
    bool is_split = !workflow.producers.inside(path).empty();
    bool may_return = workflow.producers.containing(aliases.back()) != nullptr ||
                      (is_split && !workflow.request.adopt.empty());
    for (std::size_t index = 0; index < workflow.steps.size() && !may_return; ++index) {
      const Step& step = workflow.steps[index];
      bool is_own_group = step.group && step.name == group_of(writer.step) && !names.contains(writer.step);
      auto may_claim = [&](const std::string& pattern) { return may_overlap(pattern, path); };
      may_return = step.group && !step.group->size &&
                   (is_own_group || std::ranges::any_of(step.group->outputs, may_claim));
      if (step.is_selected && (is_own_group || finds_orphan(workflow, step, aliases, is_split, files)))
        orphan.users.push_back(index);
    }
    if (!may_return && !orphan.users.empty()) orphans.push_back(std::move(orphan));
  }
  return orphans;
}

}  // namespace troupe::workflow
