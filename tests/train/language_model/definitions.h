// Extracts the training text from an English dictionary: one line per entry, "Word: Definition."
#pragma once

#include <optional>
#include <string>

namespace language_model {

// Converts one paragraph of GCIDE. Returns nullopt if the paragraph is not an entry, or if its definition is
// too short or too long.
std::optional<std::string> definition_of(const std::string& paragraph);

}  // namespace language_model
