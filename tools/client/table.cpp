#include "tools/client/table.h"

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <numeric>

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
  if (column == widths_.size()) widths_.push_back(0);
  widths_[column] = std::max(widths_[column], text::display_width(cell));
  bool has_control = false;
  for (unsigned char byte : cell) has_control |= byte < 0x20 || byte == 0x7f;
  if (has_control)
    cells_ += one_line(std::string(cell), std::string::npos);
  else
    cells_ += cell;
  cells_ += '\t';
}

void Table::add(const std::vector<std::string>& row) {
  for (std::size_t i = 0; i < row.size(); ++i) add_cell(i, row[i]);
  cells_ += '\n';
  ++rows_;
}

void Table::add_cells(std::initializer_list<std::string_view> row) {
  for (std::size_t i = 0; i < row.size(); ++i) add_cell(i, row.begin()[i]);
  cells_ += '\n';
  ++rows_;
}

std::string Table::text() const {
  std::string out;
  constexpr std::size_t kMaxReservedRow = 200;  // The last column is not padded, and may have one long cell.
  out.reserve(rows_ *
              std::min(std::accumulate(widths_.begin(), widths_.end(), 2 * widths_.size()), kMaxReservedRow));
  for (std::string_view rest = cells_; !rest.empty(); rest.remove_prefix(1)) {
    std::size_t start = out.size();
    for (std::size_t column = 0; rest.front() != '\n'; ++column) {
      std::string_view cell = rest.substr(0, rest.find('\t'));
      rest.remove_prefix(cell.size() + 1);
      out += cell;
      if (rest.front() != '\n') out.append(widths_[column] - text::display_width(cell) + 2, ' ');
    }
    while (out.size() > start && out.back() == ' ') out.pop_back();
    out += '\n';
  }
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
