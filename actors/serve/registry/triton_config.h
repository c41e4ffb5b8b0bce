// Reads the config.pbtxt of one Triton model. Each field is applied, reported as affecting only speed, or
// refused.
//
// Pure; any thread. Errors: InvalidArgument with the file.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/errors.h"

namespace troupe::serve {

// A model needs a feature of Triton that Troupe lacks.
struct UnsupportedByTroupe : InvalidArgument {
  explicit UnsupportedByTroupe(const std::string& why)
      : InvalidArgument(Error(ErrorKind::invalid_argument, why)) {}
};

// Returns the JSON that Triton gives to a Python model. It always has `name`, `max_batch_size`, `input`,
// `output`, `instance_group` and `parameters`, and each field has the type of Triton's schema. The names of
// the fields that affect only speed and are not applied are added to `skipped`.
nlohmann::json read_triton_config(std::string_view text, const std::string& file,
                                  std::vector<std::string>& skipped);

}  // namespace troupe::serve
