// Text files are UTF-8, with or without a byte order mark (BOM). Data files can name another encoding, which
// iconv converts. The functions are pure.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe::text {

// Returns the text without a leading BOM.
std::string_view without_bom(std::string_view text);

// Returns the text of a whole file without its BOM. Fails with invalid_argument, which names the file and the
// line, if the bytes are not UTF-8 or contain NUL, as UTF-16 does.
Result<std::string> try_to_utf8(std::string_view bytes, std::string_view file);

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
