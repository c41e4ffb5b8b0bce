// SHA-256, as hexadecimal digits. Thread: one at a time.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "core/base/error.h"

namespace troupe {

class Hash {
 public:
  Hash();
  ~Hash();
  Hash(const Hash&) = delete;
  Hash& operator=(const Hash&) = delete;
  void add(std::string_view bytes);
  std::string digits();  // Call it only once.

 private:
  struct State;
  std::unique_ptr<State> state_;
};

std::string hash_of(std::string_view bytes);
Result<std::string> hash_of_file(const std::string& path);
Result<std::string> hash_of_file(int descriptor);  // It does not use the file position.
bool is_hash(std::string_view text);               // Accepts 64 lowercase digits.

}  // namespace troupe
