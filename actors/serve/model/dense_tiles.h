// Rows of a batch in tiles: a few rows that share each load of a weight, without the inputs that are zero in
// all of them. Rows with their zeros in the same places are put together: behind a ReLU that saves a third.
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

inline constexpr std::size_t kPanel = 16;  // outputs whose weights for an input lie together: a cache line
inline constexpr std::size_t kMaxTileRows = 3;
inline constexpr std::size_t kMaxTiles = 16;  // at a time: each row is compared with all others

// For each input that counts, in their order: where its weights are in a panel, and what each row has there.
union TileWord {
  std::uint32_t offset;  // bytes
  float value;
};

struct Tile {
  std::uint8_t count = 0;
  std::array<std::uint8_t, kMaxTileRows> rows{};
};

class Tiles {
 public:
  struct Rules {
    std::size_t rows;  // of a tile at most
    bool keeps_zeros;
  };
  // From 1 to kMostTiles * rules.rows rows.
  Tiles(const float* rows, std::size_t count, std::size_t inputs, Rules rules);
  std::span<const Tile> all() const { return {tiles_.data(), count_}; }  // the last is the largest

  // Inputs are taken in blocks, whose weights stay in the nearest cache from the first tile to the last.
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
