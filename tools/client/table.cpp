#include "tools/client/table.h"

#include <algorithm>
#include <cstdio>
#include <ctime>

#include "core/base/labels.h"
#include "core/base/resources.h"
#include "core/text/units.h"
#include "core/text/width.h"

namespace troupe::tools {
namespace {

std::string show(const std::string& name, std::int64_t units) {
  if (name == "memory") return text::format_size(static_cast<double>(units) / Resources::kOne);
  char text[32];
  std::snprintf(text, sizeof text, "%.10g", static_cast<double>(units) / Resources::kOne);
  return text;
}

}  // namespace

Table::Table(const std::vector<std::string>& titles) { add(titles); }

void Table::add_cell(std::size_t column, std::string_view cell) {
  if (column == columns_.size()) columns_.emplace_back();
  if (auto& [width, last_cell] = columns_[column]; cell != last_cell) {
    last_cell = cell;
    width = std::max(width, text::display_width(cell));
    cells_ += ' ';
    cells_ += one_line(last_cell, std::string::npos);
  }
  cells_ += '\t';
}

void Table::add(const std::vector<std::string>& row) {
  for (std::size_t i = 0; i < row.size(); ++i) add_cell(i, row[i]);
  cells_ += '\n';
}

void Table::add_cells(std::initializer_list<std::string_view> row) {
  for (std::size_t i = 0; i < row.size(); ++i) add_cell(i, row.begin()[i]);
  cells_ += '\n';
}

void Table::write(const std::function<void(std::string_view)>& write_part) const {
  constexpr std::size_t kPartBytes = 60'000;  // It fits into a pipe.
  std::vector<std::string> padded;
  for (const Column& column : columns_) padded.emplace_back(column.width + 2, ' ');
  std::string out;
  for (std::string_view rest = cells_; !rest.empty(); rest.remove_prefix(1)) {
    for (std::size_t column = 0; rest.front() != '\n'; ++column, rest.remove_prefix(1)) {
      if (rest.front() != '\t') {
        std::string_view cell = rest.substr(1, rest.find('\t') - 1);
        rest.remove_prefix(1 + cell.size());
        padded[column] = cell;
        if (column + 1 < columns_.size())  // The last column may have one long cell.
          padded[column].append(columns_[column].width - text::display_width(cell) + 2, ' ');
      }
      out += padded[column];
    }
    out.resize(out.find_last_not_of(' ') + 1);
    out += '\n';
    if (out.size() < kPartBytes) continue;
    write_part(out);
    out.clear();
  }
  write_part(out);
}

std::string Table::text() const {
  std::string out;
  write([&](std::string_view part) { out += part; });
  return out;
}

std::string show_amounts(capnp::List<wire::Amount>::Reader amounts) {
  std::string out;
  for (auto one : amounts) {
    if (!out.empty()) out += ", ";
    std::string name = one.getName().cStr();
    out += is_label(name) ? name : name + " " + show(name, one.getUnits());
  }
  return out;
}

std::string show_amounts(const Resources& amounts) { return amounts.empty() ? "" : amounts.describe(); }

std::string show_free(capnp::List<wire::Amount>::Reader free, capnp::List<wire::Amount>::Reader total) {
  std::string out;
  for (auto one : total) {
    std::int64_t left = 0;
    for (auto other : free) {
      if (other.getName() == one.getName()) left = other.getUnits();
    }
    if (!out.empty()) out += ", ";
    std::string name = one.getName().cStr();
    out += is_label(name) ? name : name + " " + show(name, left) + "/" + show(name, one.getUnits());
  }
  return out;
}

std::string show_age(std::int64_t since_unix) {
  return since_unix <= 0 ? "-" : text::format_duration(static_cast<double>(std::time(nullptr) - since_unix));
}

}  // namespace troupe::tools
