// Rewrites the encoded values of one build for another build, whose structs have more or fewer fields.
//
// A conversion is immutable and lives as long as the process. Thread-safe.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "core/base/error.h"
#include "core/codec/buffer.h"

namespace troupe {

class ValueConversion {
 public:
  struct Subject {
    bool is_parameter_list = false;                    // Each parameter is encoded on its own.
    std::string from, to;                              // The names of the writer and the reader in messages.
    auto operator<=>(const Subject&) const = default;  // NOLINT(modernize-use-nullptr): a false positive
  };

  // Takes two schemas (core/codec/schema.h). Fails with mismatch if they differ in more than their fields.
  static Result<const ValueConversion*> between(const std::string& from, const std::string& to,
                                                const Subject& subject);

  // A field that the reader lacks is left out if it has its default value. Otherwise, the conversion fails
  // with mismatch, unless `may_drop` is set. Bytes that follow the value are copied.
  virtual Result<std::vector<std::byte>> convert(std::span<const std::byte> value, bool may_drop,
                                                 const Attachments* attachments = nullptr) const = 0;

 protected:
  ~ValueConversion() = default;
};

}  // namespace troupe
