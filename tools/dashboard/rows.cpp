#include "tools/dashboard/rows.h"

#include <algorithm>
#include <cstdlib>

#include "core/http/message.h"
#include "core/text/strings.h"

namespace troupe::tools {
namespace {

using nlohmann::json;

std::string as_text(const json& value) {
  return value.is_string() ? value.get<std::string>() : text::dump_json(value);
}

std::string words_of(const json& row) {
  std::string out;
  for (const auto& value : row) out += as_text(value) + '\n';
  return text::lowercase(out);
}

const json& at(const json& row, const std::string& name) {
  static const json nothing;
  auto found = row.find(name);
  return found == row.end() ? nothing : *found;
}

void sort_by(std::vector<const json*>& rows, std::string name) {
  bool falls = !name.empty() && name[0] == '-';
  if (falls) name.erase(0, 1);
  if (name.empty()) return;
  std::stable_sort(rows.begin(), rows.end(), [&](const json* a, const json* b) {
    return falls ? at(*b, name) < at(*a, name) : at(*a, name) < at(*b, name);
  });
}

}  // namespace

Rows::Rows(const json& list) : rows_(list.begin(), list.end()) {
  words_.reserve(rows_.size());
  for (const json& row : rows_) words_.push_back(words_of(row));
}

std::vector<const json*> Rows::matching(const std::map<std::string, std::string>& query) const {
  std::string wanted, sort;
  std::vector<std::pair<std::string, std::string>> values;
  for (const auto& [name, value] : query) {
    if (name == "q")
      wanted = text::lowercase(value);
    else if (name == "sort")
      sort = value;
    else if (name != "page" && !value.empty())
      values.emplace_back(name, value);
  }
  std::vector<const json*> found;
  for (std::size_t i = 0; i < rows_.size(); ++i) {
    auto has = [&](const auto& one) { return as_text(at(rows_[i], one.first)) == one.second; };
    if (words_[i].find(wanted) != std::string::npos && std::all_of(values.begin(), values.end(), has))
      found.push_back(&rows_[i]);
  }
  sort_by(found, sort);
  return found;
}

json Rows::select(const std::map<std::string, std::string>& query) const {
  std::vector<const json*> found = matching(query);
  std::size_t page = query.contains("page") ? std::strtoul(query.at("page").c_str(), nullptr, 10) : 1;
  std::size_t pages = std::max<std::size_t>((found.size() + kOnAPage - 1) / kOnAPage, 1);
  page = std::clamp<std::size_t>(page, 1, pages);
  json rows = json::array();
  for (std::size_t i = (page - 1) * kOnAPage; i < std::min(page * kOnAPage, found.size()); ++i)
    rows.push_back(*found[i]);
  return {{"total", found.size()}, {"pages", pages}, {"page", page}, {"rows", std::move(rows)}};
}

std::map<std::string, std::string> parse_query(std::string_view text) {
  std::map<std::string, std::string> out;
  while (!text.empty()) {
    std::string_view one = text.substr(0, text.find('&'));
    text.remove_prefix(std::min(one.size() + 1, text.size()));
    std::size_t equals = std::min(one.find('='), one.size());
    std::string value(one.substr(std::min(equals + 1, one.size())));
    std::replace(value.begin(), value.end(), '+', ' ');
    if (equals > 0) out[decode_url(one.substr(0, equals))] = decode_url(value);
  }
  return out;
}

}  // namespace troupe::tools
