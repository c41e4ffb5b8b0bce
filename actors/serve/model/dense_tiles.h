// Splits a batch into tiles: a few rows that share each load of a weight, and skip the inputs that are zero
// in all of them. Rows with zeros at the same positions are grouped, which saves a third after a ReLU.
//
// Pure; owner: one multiplication.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

namespace troupe::serve {

inline constexpr std::size_t kPanel = 16;  // The outputs whose weights for one input fill a cache line.
inline constexpr std::size_t kMaxTileRows = 3;
inline constexpr std::size_t kMaxTiles = 16;  // It is small because each row is compared with all others.

// For each input that is not skipped, a tile has the offset of its weights in a panel, then each row's value.
union TileWord {
  std::uint32_t offset;  // In bytes.
  float value;
};

struct Tile {
  std::uint8_t count = 0;
  std::array<std::uint8_t, kMaxTileRows> rows{};
};

class Tiles {
 public:
  struct Rules {
    std::size_t rows;  // The maximum number of rows in a tile.
    bool keeps_zeros;
  };
  // `count` must be between 1 and kMaxTiles * rules.rows.
  Tiles(const float* rows, std::size_t count, std::size_t inputs, Rules rules);
  std::span<const Tile> all() const { return {tiles_.data(), count_}; }  // The last tile is the largest.

  // Inputs are processed in blocks, whose weights stay in the L1 cache from the first tile to the last.
  std::size_t block_size() const { return block_size_; }
  std::span<const TileWord> words(std::size_t block, std::size_t tile) const {
    return {begins_[block * count_ + tile], begins_[block * count_ + tile + 1]};
  }

 private:
  class Counting;
  void choose(Counting& counting, std::size_t count);

  std::size_t count_, block_size_;
  std::array<Tile, kMaxTiles> tiles_;
  std::unique_ptr<TileWord[]> words_;
  std::vector<TileWord*> begins_;
};

}  // namespace troupe::serve
