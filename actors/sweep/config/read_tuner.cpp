#include "actors/sweep/config/read_tuner.h"

#include <fmt/core.h>

#include "actors/sweep/config/read_parameters.h"

namespace troupe::sweep {

void read_tuner(const settings::Section& tuner, Plan& to) {
  tuner.expect({"sequences"});
  to.is_tuner = true;
  for (const settings::YamlNode& item : tuner.node("sequences").items) {
    settings::Section from(item, tuner.file(), "a sequence");
    from.expect({"parameter", "indexes", "stride"});
    Sequence& sequence = to.sequences.emplace_back();
    sequence.parameter = find_parameter(from, from.node("parameter"), to.space);
    sequence.stride = static_cast<std::uint64_t>(from.integer("stride", 1, 1, INT64_MAX));
    std::size_t size = to.space.distribution(sequence.parameter).values.size();
    for (const settings::YamlNode& given : from.node("indexes").items) {
      double index = as_number(settings::to_value(given)).value_or(-1);
      if (!(index >= 0 && index < static_cast<double>(size)))
        from.fail(fmt::format("indexes must be >= 0 and < {}, got {}", size, given.text), given);
      sequence.indexes.push_back(static_cast<std::uint32_t>(index));
    }
    if (sequence.indexes.empty()) from.fail("indexes must be a list that is not empty");
  }
}

}  // namespace troupe::sweep
