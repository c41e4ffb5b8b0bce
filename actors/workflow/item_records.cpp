#include "actors/workflow/item_records.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>

namespace troupe::workflow {
namespace {

using settings::YamlNode;

std::string variable_of_field(const std::string& field) {
  std::string name;
  for (unsigned char letter : field)
    name +=
        letter == '.' ? "__" : std::string(1, std::isalnum(letter) != 0 ? static_cast<char>(letter) : '_');
  return name;
}

void add_fields(const YamlNode& node, const std::string& field, Values& item) {
  item[variable_of_field(field)] = joined_text(node);
  for (const auto& [key, value] : node.pairs) add_fields(value, field + "." + key.text, item);
}

Values variables_of_record(const YamlNode& record, const std::string& name) {
  Values item;
  add_fields(record, kItem, item);
  item[kItem] = name;
  item[kItemStem] = name;
  item[kItemKey] = name;
  return item;
}

}  // namespace

void rename_fields(YamlNode& node, Values& used) {
  const std::string start = fmt::format("${{{}.", kItem);
  for (std::size_t at = 0; (at = node.text.find(start, at)) != std::string::npos; ++at) {
    std::size_t end = node.text.find('}', at);
    if (end == std::string::npos) break;
    std::string field = node.text.substr(at + 2, end - at - 2);
    used[variable_of_field(field)] = field;
    node.text.replace(at + 2, field.size(), variable_of_field(field));
  }
  for (YamlNode& item : node.items) rename_fields(item, used);
  for (settings::YamlPair& pair : node.pairs) rename_fields(pair.second, used);
}

std::vector<Values> items_of_list(const std::vector<YamlNode>& list) {
  std::set<std::string> names;
  for (const YamlNode& item : list) {
    if (const YamlNode* name = item.find("name"); name != nullptr && !name->text.empty())
      names.insert(name->text);
  }
  std::vector<Values> items;
  for (const YamlNode& item : list) {
    if (item.kind != YamlNode::Kind::map) {
      items.push_back(variables_of_item(item.text));
    } else {
      items.push_back(variables_of_record(
          item, names.size() == list.size() ? item.find("name")->text : joined_text(item)));
    }
  }
  return items;
}

std::vector<Values> items_of_texts(const std::vector<std::string>& texts, const std::string& file) {
  std::vector<YamlNode> list;
  list.reserve(texts.size());
  for (const std::string& text : texts)
    list.push_back(text.starts_with(kRecordMark) ? settings::parse_yaml(text.substr(1), file)
                                                 : YamlNode{YamlNode::Kind::scalar, text});
  return items_of_list(list);
}

std::vector<Values> items_of_mapping(const YamlNode& mapping) {
  std::vector<Values> items;
  items.reserve(mapping.pairs.size());
  for (const auto& [key, record] : mapping.pairs) items.push_back(variables_of_record(record, key.text));
  return items;
}

std::vector<Values> items_of_matrix(const settings::Section& matrix, Substitution& variables,
                                    std::size_t max_items) {
  if (matrix.all().pairs.empty()) matrix.fail("matrix must map names to lists, as in {seed: [1, 2]}");
  std::vector<YamlNode> records = {{YamlNode::Kind::map}};
  for (const auto& [key, written] : matrix.all().pairs) {
    std::vector<YamlNode> values = variables.items_of(matrix, key.text.c_str(), true);
    if (written.kind != YamlNode::Kind::list &&
        (values.size() == 1 ? values.front().text == written.text : !written.text.starts_with('$')))
      matrix.fail(fmt::format("matrix: {} must be a list or a parameter, got \"{}\"", key.text, written.text),
                  key);
    if (records.size() * values.size() > max_items)
      matrix.fail(fmt::format("matrix must have at most {} combinations, got at least {}", max_items,
                              records.size() * values.size()));
    for (const YamlNode& start : std::exchange(records, {})) {
      for (const YamlNode& value : values) records.emplace_back(start).pairs.push_back({key, value});
    }
  }
  std::vector<Values> items;
  items.reserve(records.size());
  for (const YamlNode& record : records) items.push_back(variables_of_record(record, joined_text(record)));
  return items;
}

}  // namespace troupe::workflow
