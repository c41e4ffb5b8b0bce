// Specifies which of the observer's records a caller may read. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace troupe::gcs {

// The job that a record is about. Job 0 stands for the head and the nodes, which everybody may read.
struct Author {
  std::string owner = {};
  std::uint64_t job = 0;
};

struct Visibility {
  std::string reader = {};                           // The caller, as an owner.
  std::function<bool(const Author&)> can_read = {};  // Null shows everything.

  bool shows(const Author& author) const { return author.job == 0 || !can_read || can_read(author); }
};

}  // namespace troupe::gcs
