// Aligned columns for people. Any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/resources.h"
#include "core/protocol/common.capnp.h"
#include "core/text/strings.h"

namespace troupe::tools {

class Table {
 public:
  explicit Table(const std::vector<std::string>& titles);
  void add(const std::vector<std::string>& row);
  void add_cells(std::initializer_list<std::string_view> row);  // It saves the copies in a long table.
  std::string text() const;
  void write(const std::function<void(std::string_view)>& write_part) const;  // The parts make up text().

 private:
  void add_cell(std::size_t column, std::string_view cell);

  // A tab follows each cell, and a newline each row. An empty cell repeats the one above it, and any other
  // starts with a space.
  std::string cells_;
  struct Column {
    std::size_t width = 0;
    std::string last_cell;
  };
  std::vector<Column> columns_;
};

// "cpu 4, gpu 0.5, memory 8.0GiB".
std::string show_amounts(capnp::List<wire::Amount>::Reader amounts);
std::string show_amounts(const Resources& amounts);
// As "free of total" for each of the totals.
std::string show_free(capnp::List<wire::Amount>::Reader free, capnp::List<wire::Amount>::Reader total);
std::string show_age(std::int64_t since_unix);  // "3m12s"
using text::count_of;
using text::one_line;  // Table applies it to its cells.

}  // namespace troupe::tools
