// Runs generated task graphs, and compares each with a serial computation. Each line of its input has the
// seeds of one round, which run together. It prints "stage" after each stage, a line for each wrong graph,
// and "done".
#include <troupe/troupe.h>

#include <cmath>
#include <cstdio>
#include <iostream>
#include <numeric>
#include <random>
#include <sstream>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Word = std::uint64_t;
using Block = troupe::ObjectRef<std::vector<Word>>;
using Blocks = std::vector<Block>;
using Slices = std::vector<troupe::ObjectSlice<Word>>;

constexpr std::size_t kHalfAStore = (4 << 20) / sizeof(Word);

struct Recipe {
  Word salt = 0;
  std::vector<std::size_t> sizes;  // Of its results, in words.
  bool pauses = false;             // It waits while it reads its first input.
};
struct Labeled {
  std::string label;
  std::pair<Block, Blocks> blocks;
};

Word mix(Word state, Word value) { return (state ^ value) * 0x9e3779b97f4a7c15U + (state >> 29); }
Word sum_of(std::span<const Word> words) { return std::accumulate(words.begin(), words.end(), Word{0}); }
Word sum_of_block(Word first, std::size_t size) { return first * size + size * (size - 1) / 2; }

std::vector<Word> make_words(Word first, std::size_t size) {
  std::vector<Word> words(size);
  std::iota(words.begin(), words.end(), first);
  return words;
}
Block make_block(Word first, std::size_t size) { return troupe::put(make_words(first, size)); }

Blocks plain(const Recipe& recipe, const Blocks& inputs) {
  Word state = recipe.salt;
  std::vector<troupe::Object<std::vector<Word>>> pinned;
  for (const Block& input : inputs) {
    state = mix(state, sum_of(*pinned.emplace_back(input.get())));
    if (recipe.pauses && pinned.size() == 1) troupe::sleep_for(30ms).get();
  }
  Blocks results;
  for (std::size_t size : recipe.sizes) results.push_back(make_block(mix(state, results.size()), size));
  return results;
}

Labeled in_struct(const Recipe& recipe, const Blocks& inputs) {
  Blocks results = plain(recipe, inputs);
  return {"results", {results.front(), {results.begin() + 1, results.end()}}};
}

Blocks nested(const Recipe& recipe, const Blocks& inputs) {
  return troupe::submit<&plain>(recipe, inputs).get();
}

std::vector<std::vector<Word>> make_parts(const Recipe& recipe, Word input_sum) {
  std::vector<std::vector<Word>> parts;
  parts.reserve(recipe.sizes.size());
  for (std::size_t size : recipe.sizes)
    parts.push_back(make_words(mix(recipe.salt + input_sum, parts.size()), size));
  return parts;
}

Slices to_slices(const Recipe& recipe, const Block& input) {
  return troupe::put_slices(make_parts(recipe, sum_of(*input.get())));
}

Block from_slices(const Slices& inputs, std::size_t size) {
  std::vector<Word> words = troupe::read_slices(inputs);
  return make_block(std::accumulate(words.begin(), words.end(), Word{0}, mix), size);
}

struct Value {
  Block block;
  Word sum = 0;  // What the serial computation gives.
};
using Values = std::vector<Value>;

class Graph {
 public:
  explicit Graph(unsigned seed) : random_(seed) {}

  // Earlier stages are released, so only lineage can bring them back.
  void run() {
    Values values = start();
    for (std::size_t stages = between(2, 5); stages > 0; --stages) {
      std::size_t shape = between(0, 3);
      values = shape == 0   ? combine(std::move(values), 1)
               : shape == 1 ? combine(std::move(values), 2)
               : shape == 2 ? shuffle(std::move(values))
                            : shuffle_slices(std::move(values));
      std::puts("stage");
    }
    for (const Value& value : values) {
      if (sum_of(*value.block.get()) != value.sum) throw std::runtime_error("a result is wrong");
    }
  }

 private:
  struct Task {
    Values inputs;
    std::vector<std::size_t> sizes;
  };

  std::size_t between(std::size_t low, std::size_t high) { return low + random_() % (high - low + 1); }
  // A third of the sizes are near the limit, and the others are of any magnitude.
  std::size_t size_up_to(std::size_t limit) {
    if (between(0, 2) == 0) return between(limit / 2, limit);
    return static_cast<std::size_t>(std::pow(limit, std::uniform_real_distribution()(random_)));
  }

  Values start() {
    std::vector<Task> tasks(between(1, 5));
    for (Task& task : tasks) {
      task.sizes = {size_up_to(kHalfAStore / 2)};
      if (between(0, 3) != 0) continue;
      std::size_t size = size_up_to(kHalfAStore);
      task.inputs = {{make_block(size, size), sum_of_block(size, size)}};
    }
    return run_stage(std::move(tasks));
  }

  Values combine(Values values, std::size_t width) {
    std::vector<Task> tasks((values.size() + width - 1) / width);
    for (std::size_t i = 0; i < values.size(); ++i) tasks[i / width].inputs.push_back(std::move(values[i]));
    for (Task& task : tasks) task.sizes = {size_up_to(kHalfAStore / (tasks.size() > 1 ? 2 : 1))};
    return run_stage(std::move(tasks));
  }

  Values shuffle(Values values) {
    std::vector<Task> maps(values.size());
    std::vector<Task> reducers(between(2, 5));
    for (std::size_t i = 0; i < maps.size(); ++i) {
      maps[i].inputs = {std::move(values[i])};
      while (maps[i].sizes.size() < reducers.size())
        maps[i].sizes.push_back(size_up_to(kHalfAStore / std::max(values.size(), reducers.size())));
    }
    Values pieces = run_stage(std::move(maps));
    for (std::size_t i = 0; i < pieces.size(); ++i)
      reducers[i % reducers.size()].inputs.push_back(std::move(pieces[i]));
    for (Task& reducer : reducers) reducer.sizes = {size_up_to(kHalfAStore / 2)};
    return run_stage(std::move(reducers));
  }

  Values shuffle_slices(Values values) {
    std::size_t reducers = between(2, 5);
    std::vector<Word> states(reducers);
    std::vector<troupe::Future<Slices>> maps;
    for (Value& value : values) {
      Recipe recipe{random_(), std::vector<std::size_t>(reducers)};
      for (std::size_t& size : recipe.sizes)
        size = size_up_to(kHalfAStore / std::max(values.size(), reducers)) - 1;
      auto parts = make_parts(recipe, value.sum);
      for (std::size_t i = 0; i < reducers; ++i)
        states[i] = std::accumulate(parts[i].begin(), parts[i].end(), states[i], mix);
      maps.push_back(troupe::submit<&to_slices>(recipe, std::exchange(value.block, {})));
    }
    std::vector<Slices> inputs(reducers);
    for (auto& map : maps) {
      Slices slices = map.get(90s);
      for (std::size_t i = 0; i < reducers; ++i) inputs[i].push_back(slices[i]);
    }
    Values results(reducers);
    std::vector<troupe::Future<Block>> running;
    for (std::size_t i = 0; i < reducers; ++i) {
      std::size_t size = size_up_to(kHalfAStore / 2);
      results[i].sum = sum_of_block(states[i], size);
      running.push_back(troupe::submit<&from_slices>(std::exchange(inputs[i], {}), size));
    }
    for (std::size_t i = 0; i < reducers; ++i) results[i].block = running[i].get(90s);
    return results;
  }

  troupe::Future<Blocks> submit(const Recipe& recipe, const Blocks& inputs) {
    std::size_t form = between(0, 5);
    if (form == 0) return troupe::submit<&nested>(recipe, inputs);
    if (form > 2) return troupe::submit<&plain>(recipe, inputs);
    return troupe::submit<&in_struct>(recipe, inputs).then([](Labeled labeled) {
      Blocks rest = std::move(labeled.blocks.second);
      rest.insert(rest.begin(), labeled.blocks.first);
      return rest;
    });
  }

  Values run_stage(std::vector<Task> tasks) {
    std::vector<troupe::Future<Blocks>> running;
    Values results;
    for (Task& task : tasks) {
      Recipe recipe{random_(), task.sizes, between(0, 3) == 0};
      Word state = recipe.salt;
      Blocks inputs;
      for (const Value& input : std::exchange(task.inputs, {})) {
        state = mix(state, input.sum);
        inputs.push_back(input.block);
      }
      for (std::size_t i = 0; i < recipe.sizes.size(); ++i)
        results.push_back({{}, sum_of_block(mix(state, i), recipe.sizes[i])});
      running.push_back(submit(recipe, inputs));
    }
    auto result = results.begin();
    for (auto& future : running) {
      for (Block& block : future.get(90s)) (result++)->block = std::move(block);
    }
    return results;
  }

  std::mt19937_64 random_;
};

void run_seed(unsigned seed) try { Graph(seed).run(); } catch (const std::exception& failure) {
  std::printf("seed %u: %s\n", seed, failure.what());
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv);
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  (void)make_block(0, 1);  // The program uses the store of the node that runs now.
  std::puts("done");
  for (std::string line; std::getline(std::cin, line); std::puts("done")) {
    std::istringstream seeds(line);
    std::vector<std::jthread> graphs;
    for (unsigned seed = 0; seeds >> seed;) graphs.emplace_back(run_seed, seed);
  }
}
