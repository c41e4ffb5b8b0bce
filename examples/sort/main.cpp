// Sorts random records with map and reduce tasks. The data may be larger than the memory of all object
// stores, and the sort continues if a node is lost. Usage: sort_records [MEBIBYTES [PARTITIONS]]
#include <troupe/troupe.h>

#include <algorithm>
#include <cstdio>
#include <random>

struct Record {
  std::uint64_t key = 0;
  std::array<std::uint64_t, 11> payload{};
};
using Block = troupe::ObjectSlice<Record>;

// Generates one part of the input, and returns a block for each range of keys.
std::vector<Block> split(int part, std::size_t records, std::size_t ranges) {
  std::mt19937_64 random(part);
  std::vector<std::vector<Record>> buckets(ranges);
  for (auto& bucket : buckets) bucket.reserve(records / ranges * 5 / 4);
  for (std::size_t i = 0; i < records; ++i) {
    std::uint64_t key = random();
    buckets[(key >> 32) * ranges >> 32].push_back({key, {i}});
  }
  return troupe::put_slices(buckets);
}

// Sorts one range of keys.
troupe::ObjectRef<std::vector<Record>> merge(const std::vector<Block>& blocks) {
  std::vector<Record> records = troupe::read_slices(blocks);
  std::ranges::sort(records, {}, &Record::key);
  return troupe::put(records);
}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::size_t bytes = (argc > 1 ? std::stoul(argv[1]) : 128) << 20;
  // A task holds one partition in its own memory, so the default is at most 32 MiB for each.
  int parts = argc > 2 ? std::stoi(argv[2]) : std::max(32, static_cast<int>((bytes - 1) >> 25) + 1);
  std::size_t records = bytes / sizeof(Record) / parts;

  std::vector<std::vector<Block>> ranges(parts);
  for (const auto& blocks : troupe::results_of<&split>(troupe::numbers_from(0, parts), records, parts)) {
    for (int range = 0; range < parts; ++range) ranges[range].push_back(blocks[range]);
  }
  std::uint64_t count = 0;
  std::uint64_t previous = 0;
  for (const auto& sorted : troupe::results_of<&merge>(ranges)) {
    for (const Record& record : sorted.get()) {
      if (std::exchange(previous, record.key) > record.key) return 1;
      ++count;
    }
  }
  std::printf("sorted %llu records\n", static_cast<unsigned long long>(count));
  return count == records * parts ? 0 : 1;
}
