// Runs the readers of the files that users pass to commands. The first byte of an input selects the reader,
// and the rest is the file. One thread at a time may use these functions. Errors abort.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "tests/fuzz/target.h"

namespace troupe::fuzz {

struct FileReader {
  char letter;
  // The file is in the current directory, which is temporary and also has the file data.jsonl. The function
  // may reject the file with Failure or tools::Failed. Any other exception is a finding.
  void (*read)(const std::string& file, const std::string& content);
  // Such a reader gets no content that could name a path outside the directory.
  bool follows_paths = false;
};

void run_file_reader(std::span<const FileReader> readers, std::span<const std::uint8_t> input);

inline Input file_input(char letter, std::string_view content) {
  return input_of(letter + std::string(content));
}

}  // namespace troupe::fuzz
