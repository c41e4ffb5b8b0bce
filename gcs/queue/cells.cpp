#include "gcs/queue/cells.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cmath>

#include "core/text/strings.h"

namespace troupe::gcs::cells {

// Cells may be quoted, and a quote within a cell is doubled.
std::vector<std::string> split(const std::string& line, char separator) {
  std::vector<std::string> cells(1);
  bool quoted = false;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '"' && quoted && i + 1 < line.size() && line[i + 1] == '"') {
      cells.back() += '"';
      ++i;
    } else if (line[i] == '"') {
      quoted = !quoted;
    } else if (line[i] == separator && !quoted) {
      cells.emplace_back();
    } else {
      cells.back() += line[i];
    }
  }
  for (std::string& cell : cells) cell = std::string(text::trim(cell));
  return cells;
}

char separator_of(const std::string& line) {
  char best = ',';
  for (char each : {';', '\t', '|'}) {
    if (std::count(line.begin(), line.end(), each) > std::count(line.begin(), line.end(), best)) best = each;
  }
  return best;
}

std::string plain_name(std::string name) {
  for (char& c : name)
    c = c == ' ' || c == '-' ? '_' : static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return name;
}

Result<double> read_number(const std::string& text, char separator) {
  std::string plain = text.substr(text.starts_with('+') ? 1 : 0);
  // If semicolons separate the cells, a point may be a thousands separator.
  std::size_t mark = plain.find_first_of(separator == ';' ? ",." : ",");
  bool may_be_thousands = mark >= 1 && mark <= 3 && plain.size() == mark + 4 && plain[0] != '0';
  if (may_be_thousands && !(separator == ';' && plain[mark] == ','))
    return Error(
        ErrorKind::invalid_argument,
        fmt::format(
            "\"{}\" is ambiguous, because the separator may mark thousands or decimals: write {} or {}0",
            text, std::string(plain).erase(mark, 1), plain));
  std::size_t first = plain.find_first_of(",."), last = plain.find_last_of(",.");
  if (first != last && plain[first] != plain[last] && (last - first) % 4 == 0) {  // 3,600.5 or 3.600,5
    char thousands = plain[first];
    std::erase(plain, thousands);
  }
  std::replace(plain.begin(), plain.end(), ',', '.');
  double value = 0;
  auto [end, error] = std::from_chars(plain.data(), plain.data() + plain.size(), value);
  if (error != std::errc() || end != plain.data() + plain.size() || !std::isfinite(value))
    return Error(ErrorKind::invalid_argument, fmt::format("expected a number, got \"{}\"", text));
  return value;
}

}  // namespace troupe::gcs::cells
