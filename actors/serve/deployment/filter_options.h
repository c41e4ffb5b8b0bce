// The settings with which another deployment judges the texts of a language model. Plain data; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace troupe::serve {

struct FilterOptions {
  std::string judge;   // The name of a deployment. If it is empty, nothing is filtered.
  bool blocks = true;  // Otherwise, a flagged text is only recorded.
  bool checks_input = true;
  bool checks_output = true;
  // At most one of these lists is set. Without them, the judge has the output `flagged`.
  std::vector<std::string> labels;  // A classifier flags a text if one of them reaches the threshold.
  std::vector<std::string> allow;  // A language model flags a text unless it answers with one of these words.
  double threshold = 0.5;
  std::uint32_t window = 0;      // The most bytes that the judge gets as one text, or 0 for no limit.
  std::uint32_t interval = 100;  // The bytes of text that a stream collects for each call of the judge.

  bool operator==(const FilterOptions&) const = default;
};

}  // namespace troupe::serve
