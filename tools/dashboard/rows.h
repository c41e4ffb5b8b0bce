// Filters, sorts and paginates the lists of the dashboard. Pure.
#pragma once

#include <cstddef>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::tools {

class Rows {
 public:
  explicit Rows(const nlohmann::json& list);  // Takes a list of objects.

  // In the query, "q" is a case-insensitive substring of any value, "sort" names a field ("-age" sorts in
  // descending order), and "page" starts at 1. Any other key must match the row's field. The result is:
  // {"total": 1234, "pages": 13, "page": 1, "rows": […]}
  nlohmann::json select(const std::map<std::string, std::string>& query) const;
  // Returns the matching rows of all pages, in order. They point into this object.
  std::vector<const nlohmann::json*> matching(const std::map<std::string, std::string>& query) const;

  static constexpr std::size_t kOnAPage = 100;

 private:
  std::vector<nlohmann::json> rows_;
  std::vector<std::string> words_;  // The searchable text of each row, in lowercase.
};

// Parses a form-encoded query such as "q=a%20b&page=2".
std::map<std::string, std::string> parse_query(std::string_view text);

}  // namespace troupe::tools
