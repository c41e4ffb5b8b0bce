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

Table::Table(std::vector<std::string> titles) { add(std::move(titles)); }

void Table::add(std::vector<std::string> row) {
  for (auto& cell : row) cell = one_line(std::move(cell), std::string::npos);
  rows_.push_back(std::move(row));
}

std::string Table::text() const {
  std::vector<std::size_t> widths;
  for (const auto& row : rows_) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], text::display_width(row[i]));
  }
  std::string out;
  constexpr std::size_t kMaxReservedRow = 200;  // The last column is not padded, and may have one long cell.
  out.reserve(rows_.size() *
              std::min(std::accumulate(widths.begin(), widths.end(), 2 * widths.size()), kMaxReservedRow));
  for (const auto& row : rows_) {
    std::size_t start = out.size();
    for (std::size_t i = 0; i < row.size(); ++i) {
      out += row[i];
      if (i + 1 < row.size()) out.append(widths[i] - text::display_width(row[i]) + 2, ' ');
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
