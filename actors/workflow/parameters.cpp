#include "actors/workflow/parameters.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "actors/support/checked.h"
#include "actors/workflow/command_text.h"
#include "actors/workflow/plan.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::workflow {
namespace {

using settings::YamlNode;

bool is_scalar(const YamlNode& node) {
  return node.kind == YamlNode::Kind::scalar && node.text.find('\0') == std::string::npos;
}

bool is_item_value(const YamlNode& node) { return is_scalar(node) || node.kind == YamlNode::Kind::map; }

bool is_parameter_value(const YamlNode& node) {
  return node.kind == YamlNode::Kind::list ? std::ranges::all_of(node.items, is_item_value) : is_scalar(node);
}

YamlNode read_override(const std::string& name, const std::string& value, const YamlNode& usual) {
  if (!text::is_utf8(value) || value.find('\0') != std::string::npos)
    throw_invalid("--set {}: expected UTF-8 without null characters, got {}", name, text::quote_json(value));
  if (usual.kind != YamlNode::Kind::list) return {YamlNode::Kind::scalar, value};
  YamlNode list = settings::parse_yaml(value.starts_with('[') ? value : "[" + value + "]", "--set " + name);
  if (list.kind != YamlNode::Kind::list || !is_parameter_value(list))
    throw_invalid("--set {}: expected a list of values, such as 1,2,3, got \"{}\"", name, value);
  return list;
}

}  // namespace

Scope read_parameters(const settings::Section& top, const Values& overrides) {
  Scope scope;
  std::vector<std::string> names;
  if (top.has("parameters")) {
    settings::Section declared = top.section("parameters", "parameters");
    for (const auto& [key, value] : declared.all().pairs) {
      if (!is_variable_name(key.text) || key.text == kItem || key.text == kItemStem)
        top.fail(
            fmt::format("the name of a parameter must have letters, digits or \"_\", must not start with "
                        "a digit, and must not be item or item_stem, got \"{}\"",
                        key.text),
            key);
      if (value.kind != YamlNode::Kind::null && !is_parameter_value(value))
        top.fail(fmt::format("the parameter {} must be a value or a list of values", key.text), value);
      if (value.kind == YamlNode::Kind::null && !overrides.contains(key.text))
        top.fail(fmt::format("the parameter {0} has no default, so it requires --set {0}=VALUE", key.text),
                 key);
      scope[key.text] = value;
      names.push_back(key.text);
    }
  }
  for (const auto& [name, value] : overrides) {
    if (!scope.contains(name))
      throw_invalid("--set: expected a name under `parameters` in {}, got \"{}\"{}", top.file(), name,
                    settings::suggestion(name, names));
    scope[name] = read_override(name, value, scope[name]);
  }
  return scope;
}

std::string joined_text(const YamlNode& node) {
  std::string joined = node.text;
  for (const YamlNode& item : node.items)
    joined += (&item == node.items.data() ? "" : " ") + joined_text(item);
  for (const auto& pair : node.pairs)
    joined += (&pair == node.pairs.data() ? "" : "-") + joined_text(pair.second);
  return joined;
}

Values values_of(const Scope& scope) {
  Values values;
  for (const auto& [name, node] : scope) values[name] = joined_text(node);
  return values;
}

Values variables_of_item(const std::string& item) {
  return {{kItem, item}, {kItemStem, std::filesystem::path(item).stem()}};
}

std::string name_of_member(const std::string& group, const std::string& item) {
  constexpr std::size_t kMaxLength = 48;
  std::string safe = item.substr(item.size() - std::min(item.size(), kMaxLength));
  std::ranges::replace_if(
      safe, [](unsigned char letter) { return std::isalnum(letter) == 0 && letter != '.' && letter != '-'; },
      '_');
  return fmt::format("{}@{}{}", group, safe, safe == item ? "" : "-" + digest_of_text(item).substr(0, 8));
}

void Substitution::set_item(const Values& item) {
  item_.clear();
  for (const auto& [name, value] : item) item_[name] = {YamlNode::Kind::scalar, value};
}

void Substitution::count(std::size_t bytes) {
  constexpr std::size_t kMaxBytes = 256 << 20;
  if ((bytes_ += bytes) > kMaxBytes)
    top_.fail("the steps must have at most 256MiB after their parameters and items are inserted");
}

const YamlNode* Substitution::find(const std::string& name) const {
  return item_.contains(name) ? &item_.at(name) : scope_.contains(name) ? &scope_.at(name) : nullptr;
}

const YamlNode* Substitution::find_whole(const YamlNode& node) const {
  std::string_view name = node.text;
  if (!name.starts_with('$')) return nullptr;
  name = name.starts_with("${") && name.ends_with('}') ? name.substr(2, name.size() - 3) : name.substr(1);
  return find(std::string(name));
}

YamlNode Substitution::applied_to(YamlNode node) {
  count(sizeof node + node.text.size());
  if (find_whole(node) != nullptr) node.quoted = false;  // It may be a number.
  node.text = expand_variables(node.text, [this](const std::string& name) -> std::optional<std::string> {
    if (!has(name)) return std::nullopt;
    std::string value = joined_text(*find(name));
    count(value.size());
    return value;
  });
  for (settings::YamlPair& pair : node.pairs) pair.second = applied_to(std::move(pair.second));
  for (YamlNode& item : std::exchange(node.items, {})) {
    const YamlNode* whole = find_whole(item);
    if (whole == nullptr || whole->kind != YamlNode::Kind::list) {
      node.items.push_back(applied_to(std::move(item)));
      continue;
    }
    for (const YamlNode& value : whole->items) {
      count(sizeof value + joined_text(value).size());
      node.items.push_back({value.kind, value.text, true, item.line, {}, value.pairs});
    }
  }
  return node;
}

std::vector<YamlNode> Substitution::items_of(const settings::Section& section, const char* key,
                                             bool allows_records) {
  const YamlNode& node = section.node(key);
  bool takes_all =
      allows_records && node.kind == YamlNode::Kind::list && std::ranges::all_of(node.items, is_item_value);
  return applied_to({.kind = YamlNode::Kind::list, .items = takes_all ? node.items : section.items(key)})
      .items;
}

}  // namespace troupe::workflow
