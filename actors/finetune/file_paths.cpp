#include "actors/finetune/file_paths.h"

#include <cstdlib>
#include <span>

namespace troupe::finetune {
namespace {

namespace fs = std::filesystem;
using settings::Section;
using settings::YamlNode;

// Returns null unless the node is a mapping with the key.
YamlNode* member_of(YamlNode* node, const char* key) {
  return node == nullptr || node->find(key) == nullptr ? nullptr : &node->at(key);
}

// A single value counts as a list of one.
std::span<YamlNode> items_of(YamlNode* node) {
  if (node == nullptr) return {};
  return node->kind == YamlNode::Kind::list ? std::span(node->items) : std::span(node, 1);
}

void resolve_items(const Section& top, YamlNode* node) {
  for (YamlNode& item : items_of(node))
    if (item.kind == YamlNode::Kind::scalar && !item.text.empty()) item.text = resolve_path(top, item);
}

// `source` is the section `data`, an input of its mix, or a reference of its decontaminate.
void resolve_source(const Section& top, YamlNode* source) {
  for (const char* key : {"files", "validation_files", "input", "depends_on"})
    resolve_items(top, member_of(source, key));
  resolve_items(top, member_of(member_of(source, "read"), "bad_records_path"));
  for (YamlNode& step : items_of(member_of(source, "steps"))) {
    for (auto& [verb, value] : step.pairs) {
      YamlNode* function = value.find("python") == nullptr ? &value : &value.at("python");
      if (function->text.find(".py:") != std::string::npos) resolve_items(top, function);
    }
  }
  for (YamlNode& input : items_of(member_of(member_of(source, "mix"), "inputs"))) resolve_source(top, &input);
  for (YamlNode& reference : items_of(member_of(member_of(source, "decontaminate"), "against"))) {
    resolve_source(top, &reference);
    // A plain word is the name of a split.
    if (reference.text.find_first_of("/.*~") != std::string::npos) resolve_items(top, &reference);
  }
}

}  // namespace

fs::path resolve_path(const Section& section, const YamlNode& node) {
  if (node.text.find("://") != std::string::npos) return node.text;
  fs::path base =
      node.line == kOverrideLine ? fs::current_path() : fs::absolute(section.file()).parent_path();
  return (base / settings::expand_home(node.text)).lexically_normal();
}

void resolve_paths(YamlNode& tree, const std::string& file) {
  Section top(tree, file, "the training file");
  YamlNode* checkpoints = member_of(&tree, "checkpoint_dir");
  // Trials cannot share checkpoints.
  if (checkpoints != nullptr && checkpoints->line != kOverrideLine &&
      std::getenv("TROUPE_TRIAL_DIR") != nullptr)
    *checkpoints = {};
  resolve_items(top, checkpoints);
  resolve_source(top, member_of(&tree, "data"));
}

}  // namespace troupe::finetune
