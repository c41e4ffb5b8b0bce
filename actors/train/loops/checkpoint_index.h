// The list of a run's checkpoints. A checkpoint exists only while the list in its storage has it. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace troupe::train {

struct CheckpointIndex {
  struct Entry {
    std::uint64_t report = 0;
    std::string name;
    std::string metrics;          // Those of rank 0, as JSON.
    std::optional<double> score;  // A higher one is better.
  };

  // Throws InvalidArgument for a damaged text or another version. `place` is for that message.
  static CheckpointIndex parse(const std::string& text, const std::string& place);
  std::string to_text() const;
  std::vector<std::string> names() const;
  // Keeps the latest entry and the `count` best ones, of which the newer wins a tie. Returns the other names.
  std::vector<std::string> keep(std::size_t count);

  std::vector<Entry> entries;  // The oldest is first.
};

}  // namespace troupe::train
