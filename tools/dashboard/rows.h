// Lists as a page shows them: filtered, sorted, and no more than fit on it. Pure.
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
  explicit Rows(const nlohmann::json& list);  // of objects

  // By fields of the address: "q" occurs in one of a row's values, in small or capital letters; "sort" names
  // a value, "-age" from the greatest on; "page" counts from 1; all others are values that a row has.
  // {"total": 1234, "pages": 13, "page": 1, "rows": […]}
  nlohmann::json select(const std::map<std::string, std::string>& query) const;
  // Returns the matching rows of all pages, in order. They point into this object.
  std::vector<const nlohmann::json*> matching(const std::map<std::string, std::string>& query) const;

  static constexpr std::size_t kOnAPage = 100;

 private:
  std::vector<nlohmann::json> rows_;
  std::vector<std::string> words_;  // of each, in small letters
};

// "q=a%20b&page=2", as forms write it.
std::map<std::string, std::string> parse_query(std::string_view text);

}  // namespace troupe::tools
