// Converts text to UTF-8 from the encodings that Windows programs and spreadsheets write, using iconv.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe::text {

struct Encoding {
  std::string name;          // The name that iconv uses, or empty for UTF-8.
  std::size_t bom_size = 0;  // The size of the byte order mark (BOM), or 0 without one.
};
// Detects UTF-8, UTF-16 and UTF-32 by their BOM, and UTF-16 without one, from the start of a file. Pure.
Encoding detect_encoding(std::string_view start);

// Converts a whole file and removes its BOM. Text that is not in a detected encoding and is not valid UTF-8
// is read as Windows-1252. Thread-safe.
std::string to_utf8(std::string_view bytes);

// Converts a stream in chunks. Invalid input becomes the byte 0xFF, so UTF-8 validation of the output finds
// it. One thread at a time may use a converter.
class Converter {
 public:
  // Fails with invalid_argument if iconv does not know the encoding.
  static Result<std::unique_ptr<Converter>> open(const std::string& encoding);
  ~Converter();
  Converter(const Converter&) = delete;
  Converter& operator=(const Converter&) = delete;

  // Appends the converted characters to `to`. A character may span chunks.
  void add(std::string_view bytes, std::string& to);
  // Returns true, and appends 0xFF, if the input ended inside a character.
  bool finish(std::string& to);

 private:
  Converter(void* state, std::size_t unit) : state_(state), unit_(unit) {}

  void* state_;
  std::size_t unit_;  // The size of a code unit in bytes.
  std::string rest_;  // The start of an incomplete character.
};

}  // namespace troupe::text
