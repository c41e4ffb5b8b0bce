// Divides the rows of a stream among the tasks of the next stage. This moves only references. Threads and
// errors: as RecordStream.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "actors/data/records/record_stream.h"

namespace troupe::data {

class PieceSource {
 public:
  struct Next {
    Piece piece;
    std::string digest;  // It identifies the piece's rows in the cache.
    bool ends_file = false;
  };

  virtual ~PieceSource() = default;
  PieceSource() = default;
  PieceSource(const PieceSource&) = delete;
  virtual std::optional<Next> next() = 0;
};

struct GroupRule {
  enum class Boundary : std::uint8_t {
    none,
    // A new file then does not shift the groups of other files, which are their cache keys. Only very small
    // files share a group.
    file,
    block,  // A group has a share of one block, and reaches into the next only to fill its last batch.
  };

  Boundary boundary = Boundary::none;
  double max_bytes = std::numeric_limits<double>::infinity();
  std::uint64_t max_rows = UINT32_MAX;
  std::uint64_t batch_size = 1;
  std::uint64_t shares = 1;  // Of each block.
};

std::unique_ptr<PieceSource> group_rows(StreamPointer input, const GroupRule& rule);

}  // namespace troupe::data
