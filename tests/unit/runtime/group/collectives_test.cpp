// Every collective, for 1 to 8 ranks, against a result that is computed one after the other: all dtypes and
// operations, sizes that travel with the check and sizes that do not, uneven sizes, nothing, views with gaps.
#include <gtest/gtest.h>
#include <sys/mman.h>

#include <cmath>
#include <cstring>
#include <numeric>
#include <random>

#include "tests/unit/runtime/group/world.h"

namespace troupe::test {
namespace {

constexpr int kSizes[] = {1, 2, 3, 4, 8};
constexpr std::int64_t kLarge = 40'000;  // elements; above what travels with the check, for every dtype
constexpr std::int64_t kCounts[] = {0, 1, 13, 1000, kLarge};

double value_of(int rank, std::int64_t i, DType dtype, ReduceOp op) {
  if (dtype == DType::boolean) return (rank + i) % 3 == 0 ? 1 : 0;
  if (op == ReduceOp::product) return (rank + i) % 2 == 0 ? 1 : 2;
  return static_cast<double>((rank * 7 + i * 3) % 11 + 1);
}

// Exact: the sums and products fit, or wrap around as integers of that size do.
double reference(int ranks, std::int64_t i, DType dtype, ReduceOp op) {
  double result = value_of(0, i, dtype, op);
  for (int r = 1; r < ranks; ++r) {
    double v = value_of(r, i, dtype, op);
    switch (op) {
      case ReduceOp::sum:
      case ReduceOp::average:
        result += v;
        break;
      case ReduceOp::product:
        result *= v;
        break;
      case ReduceOp::min:
        result = std::min(result, v);
        break;
      case ReduceOp::max:
        result = std::max(result, v);
        break;
    }
  }
  if (op == ReduceOp::average)
    result = dtype == DType::f64 ? result / ranks : static_cast<float>(result) / static_cast<float>(ranks);
  return rounded(dtype, result);
}

void fill(const Tensor& tensor, int rank, ReduceOp op, std::int64_t first = 0) {
  for (std::int64_t i = 0; i < tensor.numel(); ++i)
    set(tensor, i, value_of(rank, first + i, tensor.dtype(), op));
}

// How many elements of which `first..` of the reference differ.
std::int64_t wrong_elements(const Tensor& tensor, int ranks, ReduceOp op, std::int64_t first = 0) {
  // NCCL divides before it adds, which is exact only for a power of two.
  bool is_inexact = tests_run_on_gpus() && op == ReduceOp::average && ranks == 3;
  double tolerance = !is_inexact ? 0 : size_of(tensor.dtype()) == 2 ? 0.1 : 1e-5;
  std::int64_t wrong = 0;
  for (std::int64_t i = 0; i < tensor.numel(); ++i)
    wrong += std::abs(get(tensor, i) - reference(ranks, first + i, tensor.dtype(), op)) <= tolerance ? 0 : 1;
  return wrong;
}
std::int64_t differing(const Tensor& tensor, int rank, std::int64_t first = 0) {
  std::int64_t wrong = 0;
  for (std::int64_t i = 0; i < tensor.numel(); ++i) {
    double expected = rounded(tensor.dtype(), value_of(rank, first + i, tensor.dtype(), ReduceOp::sum));
    wrong += get(tensor, i) == expected ? 0 : 1;
  }
  return wrong;
}

// Of rank r: none, few, or many.
std::int64_t uneven(int r, std::int64_t unit) { return (r * 2 + 1) % 4 * unit; }
std::int64_t uneven_before(int r, std::int64_t unit) {
  std::int64_t sum = 0;
  for (int i = 0; i < r; ++i) sum += uneven(i, unit);
  return sum;
}

Tensor make(DType dtype, std::int64_t count, bool gaps) {
  return gaps ? with_gaps(dtype, count) : Tensor::zeros(dtype, {1, count});
}

// In memory that ends the process when it is written into, as an object's does.
Tensor read_only(std::int64_t count, int rank, bool gaps) {
  std::int64_t step = gaps ? 3 : 1;
  std::size_t bytes = static_cast<std::size_t>(count * step) * sizeof(float);
  void* memory = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  std::shared_ptr<void> owner(memory, [bytes](void* at) { ::munmap(at, bytes); });
  Tensor tensor = Tensor::over(memory, DType::f32, {count}, {step}, Device::cpu(), owner);
  fill(tensor, rank, ReduceOp::sum);
  ::mprotect(memory, bytes, PROT_READ);
  return tensor;
}

class Collectives : public testing::TestWithParam<int> {};
INSTANTIATE_TEST_SUITE_P(Ranks, Collectives, testing::ValuesIn(kSizes));

TEST_P(Collectives, AllReduceOfEveryTypeAndOperation) {
  run_ranks(GetParam(), [](Rank group) {
    for (int d = 0; d < kDTypes; ++d) {
      for (int o = 0; o < kReduceOps; ++o) {
        auto dtype = static_cast<DType>(d);
        auto op = static_cast<ReduceOp>(o);
        if (!is_defined(op, dtype)) continue;
        for (std::int64_t count : kCounts) {
          bool gaps = count == 13 || (count == kLarge && d % 3 == 0);
          Tensor tensor = make(dtype, count, gaps);
          fill(tensor, group.rank(), op);
          auto result = group.all_reduce(tensor, op).wait();
          if (tests_run_on_gpus() && (dtype == DType::i16 || dtype == DType::u16)) {
            ASSERT_TRUE(contains(text_of(result), "NCCL cannot reduce")) << text_of(result);
            continue;
          }
          ASSERT_TRUE(result) << text_of(result);
          ASSERT_EQ(wrong_elements(tensor, group.size(), op), 0)
              << to_string(dtype) << " " << to_string(op) << " " << count;
        }
      }
    }
  });
}

// Element i is NaN at rank i % (ranks + 1), the last of each round at none.
TEST_P(Collectives, ANanOfAnyRankWins) {
  run_ranks(GetParam(), [](Rank group) {
    std::int64_t round = group.size() + 1;
    for (DType dtype : {DType::f16, DType::bf16, DType::f32, DType::f64}) {
      for (ReduceOp op : {ReduceOp::min, ReduceOp::max, ReduceOp::sum, ReduceOp::average}) {
        if (tests_run_on_gpus() && (op == ReduceOp::min || op == ReduceOp::max))
          continue;  // NCCL ignores NaN.
        for (std::int64_t count : {std::int64_t{100}, kLarge}) {
          Tensor tensor = make(dtype, count, false);
          for (std::int64_t i = 0; i < count; ++i) set(tensor, i, i % round == group.rank() ? NAN : 1);
          auto result = group.all_reduce(tensor, op).wait();
          ASSERT_TRUE(result) << text_of(result);
          std::int64_t wrong = 0;
          for (std::int64_t i = 0; i < count; ++i)
            wrong += std::isnan(get(tensor, i)) == (i % round < group.size()) ? 0 : 1;
          EXPECT_EQ(wrong, 0) << to_string(dtype) << " " << to_string(op) << " " << count;
        }
      }
    }
  });
}

// 16-bit floats: what is beyond the type on the way, or would be rounded away there, does not show in the
// result, however large the tensor is.
TEST_P(Collectives, ShortFloatsAreRoundedOnce) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size();
    auto all = [&](DType dtype, ReduceOp op, double mine, double expected) {
      for (std::int64_t count : {std::int64_t{100}, kLarge + 1}) {
        Tensor in = Tensor::empty(dtype, {count * size}), part = Tensor::zeros(dtype, {count});
        for (std::int64_t i = 0; i < in.numel(); ++i) set(in, i, mine);
        Tensor out = in.clone(), one = in.clone();
        std::vector<Work> works{group.all_reduce(in, out, op), group.reduce(in, one, op, 0),
                                group.reduce_scatter(in, part, op)};
        for (Work& work : works) ASSERT_TRUE(work.wait()) << text_of(work.wait());
        std::vector<Tensor> results{out, part};
        if (group.rank() == 0) results.push_back(one);
        for (const Tensor& result : results) {
          std::int64_t wrong = 0;
          for (std::int64_t i = 0; i < result.numel(); ++i) wrong += get(result, i) == expected ? 0 : 1;
          EXPECT_EQ(wrong, 0) << to_string(dtype) << " " << to_string(op) << " " << count << ": "
                              << get(result, 0) << " instead of " << expected;
        }
      }
    };
    all(DType::f16, ReduceOp::average, 40'000, 40'000);
    // A large one and many that are too small to change it one by one.
    bool first = group.rank() == 0;
    all(DType::f16, ReduceOp::sum, first ? 2048 : 1, rounded(DType::f16, 2048 + size - 1));
    all(DType::bf16, ReduceOp::sum, first ? 256 : 1, rounded(DType::bf16, 256 + size - 1));
    // Beyond the type, and back.
    if (size > 2) all(DType::f16, ReduceOp::product, first ? 1.0 / 1024 : group.rank() < 3 ? 1024 : 1, 1024);
  });
}

TEST_P(Collectives, AllReduceIntoAnotherTensor) {
  run_ranks(GetParam(), [](Rank group) {
    for (std::int64_t count : kCounts) {
      Tensor in = make(DType::i32, count, true), out = make(DType::i32, count, count % 2 == 1);
      fill(in, group.rank(), ReduceOp::sum);
      auto result = group.all_reduce(in, out, ReduceOp::sum).wait();
      ASSERT_TRUE(result) << text_of(result);
      EXPECT_EQ(wrong_elements(out, group.size(), ReduceOp::sum), 0);
      EXPECT_EQ(differing(in, group.rank()), 0);
    }
  });
}

TEST_P(Collectives, ReduceToEveryRoot) {
  run_ranks(GetParam(), [](Rank group) {
    for (int root = 0; root < group.size(); ++root) {
      for (auto [dtype, op] : {std::pair(DType::f32, ReduceOp::average),
                               std::pair(tests_run_on_gpus() ? DType::u8 : DType::u16, ReduceOp::max),
                               std::pair(DType::f16, ReduceOp::sum)}) {
        for (std::int64_t count : kCounts) {
          Tensor in = make(dtype, count, root % 2 == 1), out;
          if (group.rank() == root) out = make(dtype, count, count == kLarge);
          fill(in, group.rank(), op);
          auto result = group.reduce(in, out, op, root).wait();
          ASSERT_TRUE(result) << text_of(result);
          if (group.rank() == root) {
            ASSERT_EQ(wrong_elements(out, group.size(), op), 0) << root << " " << count;
          }
          EXPECT_EQ(op == ReduceOp::product ? 0 : differing(in, group.rank()), 0);
        }
      }
    }
  });
}

TEST_P(Collectives, ReduceScatterOfUnevenSizes) {
  run_ranks(GetParam(), [](Rank group) {
    for (auto [dtype, op] :
         {std::pair(DType::f64, ReduceOp::sum), std::pair(DType::bf16, ReduceOp::min),
          std::pair(DType::i8, ReduceOp::product), std::pair(DType::f32, ReduceOp::average)}) {
      for (std::int64_t unit : {0, 1, 100, 30'000}) {
        std::int64_t total = uneven_before(group.size(), unit), before = uneven_before(group.rank(), unit);
        Tensor in = make(dtype, total, unit == 100),
               out = make(dtype, uneven(group.rank(), unit), unit == 1 || unit == 30'000);
        fill(in, group.rank(), op);
        auto result = group.reduce_scatter(in, out, op).wait();
        ASSERT_TRUE(result) << text_of(result);
        ASSERT_EQ(wrong_elements(out, group.size(), op, before), 0) << to_string(dtype) << " " << unit;
      }
    }
  });
}

TEST_P(Collectives, BroadcastFromEveryRoot) {
  run_ranks(GetParam(), [](Rank group) {
    for (int root = 0; root < group.size(); ++root) {
      for (std::int64_t count : {std::int64_t{0}, std::int64_t{5}, kLarge, std::int64_t{900'000}}) {
        Tensor tensor = make(DType::f32, count, (root + group.rank()) % 2 == 0 && count < 900'000);
        if (group.rank() == root) fill(tensor, root, ReduceOp::sum);
        auto result = group.broadcast(tensor, root).wait();
        ASSERT_TRUE(result) << text_of(result);
        ASSERT_EQ(differing(tensor, root), 0) << root << " " << count;
      }
    }
  });
}

TEST_P(Collectives, WhatARankGivesIsOnlyRead) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank(), root = size - 1;
    for (std::int64_t each : {std::int64_t{10}, kLarge}) {
      for (bool gaps : {false, true}) {
        std::int64_t all = each * size;
        Tensor part = read_only(each, me, gaps), whole = read_only(all, me, gaps);
        Tensor one = make(DType::f32, each, gaps).reshape({each}), many = Tensor::zeros(DType::f32, {all});
        std::vector<Work> works;
        Tensor sent = me == root ? part : one.clone();
        works.push_back(group.broadcast(sent, root));
        works.push_back(group.all_reduce(whole, many, ReduceOp::sum));
        works.push_back(group.reduce(whole, many, ReduceOp::sum, root));
        works.push_back(group.reduce_scatter(whole, one, ReduceOp::sum));
        works.push_back(group.all_gather(part, many));
        works.push_back(group.gather(part, many, root));
        works.push_back(group.scatter(whole, one, root));
        works.push_back(group.all_to_all(whole, many));
        if (size > 1 && me < 2) works.push_back(me == 0 ? group.send(part, 1) : group.recv(one, 0));
        for (Work& work : works) ASSERT_TRUE(work.wait()) << text_of(work.wait());
        EXPECT_EQ(differing(sent, root), 0) << each << " " << gaps;
      }
    }
  });
}

TEST_P(Collectives, AllGatherOfUnevenSizes) {
  run_ranks(GetParam(), [](Rank group) {
    for (std::int64_t unit : {0, 1, 50, 20'000}) {
      Tensor in = make(DType::i16, uneven(group.rank(), unit), unit == 50 || group.rank() == 1);
      Tensor out = make(DType::i16, uneven_before(group.size(), unit), group.rank() % 2 == 1);
      fill(in, group.rank(), ReduceOp::sum);
      auto result = group.all_gather(in, out).wait();
      ASSERT_TRUE(result) << text_of(result);
      for (int r = 0; r < group.size(); ++r) {
        std::int64_t begin = uneven_before(r, unit);
        Tensor flat = out.contiguous().reshape({-1});
        ASSERT_EQ(differing(flat.slice(0, begin, begin + uneven(r, unit)), r), 0) << r << " " << unit;
      }
    }
  });
}

TEST_P(Collectives, GatherAndScatterWithEveryRoot) {
  run_ranks(GetParam(), [](Rank group) {
    for (int root = 0; root < group.size(); ++root) {
      for (std::int64_t unit : {0, 3, 20'000}) {
        std::int64_t total = uneven_before(group.size(), unit);
        Tensor part = make(DType::u32, uneven(group.rank(), unit), root == 0), whole;
        if (group.rank() == root) whole = make(DType::u32, total, unit == 3);
        fill(part, group.rank(), ReduceOp::sum);
        auto result = group.gather(part, whole, root).wait();
        ASSERT_TRUE(result) << text_of(result);
        for (int r = 0; group.rank() == root && r < group.size(); ++r) {
          std::int64_t begin = uneven_before(r, unit);
          Tensor flat = whole.contiguous().reshape({-1});
          ASSERT_EQ(differing(flat.slice(0, begin, begin + uneven(r, unit)), r), 0);
        }
        Tensor back = make(DType::u32, uneven(group.rank(), unit), root == 1);
        result = group.scatter(whole, back, root).wait();
        ASSERT_TRUE(result) << text_of(result);
        ASSERT_EQ(differing(back, group.rank()), 0);
      }
    }
  });
}

TEST_P(Collectives, AllToAll) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank();
    auto between = [&](int from, int to, std::int64_t unit) { return (from * 3 + to) % 4 * unit; };
    // The element k that `from` sends to `to`.
    auto element = [](int from, int to, std::int64_t k) {
      return static_cast<double>((from * 50 + to * 7 + k) % 101);
    };
    for (bool even : {true, false}) {
      for (std::int64_t unit : {0, 2, 9'000}) {
        std::vector<std::int64_t> gives, takes;
        for (int r = 0; r < size; ++r) {
          gives.push_back(even ? unit : between(me, r, unit));
          takes.push_back(even ? unit : between(r, me, unit));
        }
        Tensor in = make(DType::f64, std::accumulate(gives.begin(), gives.end(), std::int64_t{0}), unit == 2);
        Tensor out =
            even && unit > 2
                ? in
                : make(DType::f64, std::accumulate(takes.begin(), takes.end(), std::int64_t{0}), me == 0);
        std::int64_t at = 0;
        for (int r = 0; r < size; ++r)
          for (std::int64_t k = 0; k < gives[static_cast<std::size_t>(r)]; ++k)
            set(in, at++, element(me, r, k));
        auto result = group.all_to_all(in, out, even ? std::vector<std::int64_t>() : gives).wait();
        ASSERT_TRUE(result) << text_of(result);
        at = 0;
        std::int64_t wrong = 0;
        for (int r = 0; r < size; ++r)
          for (std::int64_t k = 0; k < takes[static_cast<std::size_t>(r)]; ++k)
            wrong += get(out, at++) == element(r, me, k) ? 0 : 1;
        ASSERT_EQ(wrong, 0) << even << " " << unit;
      }
    }
  });
}

// Input and output share memory, one a little behind the other.
TEST_P(Collectives, AllToAllWithinOneTensor) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank();
    for (std::int64_t each : {std::int64_t{10}, kLarge}) {
      for (std::int64_t shift : {0, 1, 7}) {
        for (bool back : {false, true}) {
          std::int64_t all = each * size;
          Tensor tensor = Tensor::zeros(DType::f32, {all + shift});
          Tensor in = tensor.slice(0, back ? shift : 0, all + (back ? shift : 0));
          Tensor out = tensor.slice(0, back ? 0 : shift, all + (back ? 0 : shift));
          fill(in, me, ReduceOp::sum);
          auto result = group.all_to_all(in, out).wait();
          ASSERT_TRUE(result) << text_of(result);
          for (int r = 0; r < size; ++r)
            ASSERT_EQ(differing(out.slice(0, r * each, (r + 1) * each), r, me * each), 0)
                << each << " " << shift;
        }
      }
    }
  });
}

// NCCL works in place only at the rank's own offset.
TEST_P(Collectives, InputAndOutputOverlapAnywhere) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank();
    for (std::int64_t each : {std::int64_t{10}, kLarge}) {
      for (std::int64_t offset : {std::int64_t{0}, std::int64_t{3}, me * each, (size - 1) * each}) {
        Tensor memory = Tensor::zeros(DType::f32, {each * size + 3});
        Tensor whole = memory.slice(0, 0, each * size), part = memory.slice(0, offset, offset + each);
        fill(whole, me, ReduceOp::sum);
        ASSERT_TRUE(group.reduce_scatter(whole, part, ReduceOp::sum).wait());
        ASSERT_EQ(wrong_elements(part, size, ReduceOp::sum, me * each), 0) << each << " " << offset;
        for (bool to_all : {true, false}) {
          fill(part, me, ReduceOp::sum);
          ASSERT_TRUE((to_all ? group.all_gather(part, whole) : group.gather(part, whole, size - 1)).wait());
          for (int r = 0; r < size && (to_all || me == size - 1); ++r)
            ASSERT_EQ(differing(whole.slice(0, r * each, (r + 1) * each), r), 0) << each << " " << offset;
        }
        fill(whole, 0, ReduceOp::sum);
        ASSERT_TRUE(group.scatter(whole, part, 0).wait());
        ASSERT_EQ(differing(part, 0, me * each), 0) << each << " " << offset;
        fill(memory.slice(0, 0, each), me, ReduceOp::sum);
        ASSERT_TRUE(group.all_reduce(memory.slice(0, 0, each), part, ReduceOp::sum).wait());
        ASSERT_EQ(wrong_elements(part, size, ReduceOp::sum), 0) << each << " " << offset;
      }
    }
  });
}

TEST_P(Collectives, MessagesAndBarriers) {
  run_ranks(GetParam(), [](Rank group) {
    int size = group.size(), me = group.rank();
    for (std::int64_t count : {std::int64_t{0}, std::int64_t{7}, std::int64_t{30'000}}) {
      ASSERT_TRUE(group.barrier().wait());
      if (size == 1) continue;
      // Around the ring twice: even ranks send first. With two ranks, both ways between the same two.
      Tensor out = make(DType::i64, count, me % 2 == 0), in = make(DType::i64, count, me % 3 == 0);
      fill(out, me, ReduceOp::sum);
      int right = (me + 1) % size, left = (me - 1 + size) % size;
      for (int round = 0; round < 2; ++round) {
        Work first = me % 2 == 0 ? group.send(out, right) : group.recv(in, left);
        Work second = me % 2 == 0 ? group.recv(in, left) : group.send(out, right);
        ASSERT_TRUE(first.wait()) << text_of(first.wait());
        ASSERT_TRUE(second.wait()) << text_of(second.wait());
        ASSERT_EQ(differing(in, left), 0);
      }
    }
  });
}

TEST_P(Collectives, ManyAreCarriedOutInTheirOrder) {
  run_ranks(GetParam(), [](Rank group) {
    std::vector<Tensor> tensors;
    std::vector<Work> works;
    std::vector<int> ended;
    for (int i = 0; i < 200; ++i) {
      std::int64_t count = i % 3 == 0 ? 20'000 : 10;
      tensors.push_back(Tensor::zeros(DType::f32, {count}));
      fill(tensors.back(), group.rank(), ReduceOp::sum);
      works.push_back(group.all_reduce(tensors.back(), ReduceOp::sum));
      works.back().then([&ended, i](const Result<void>&) { ended.push_back(i); });
    }
    ASSERT_TRUE(works.back().wait());
    ASSERT_TRUE(group.barrier().wait());  // the last continuation has run
    ASSERT_EQ(ended.size(), 200u);
    EXPECT_TRUE(std::is_sorted(ended.begin(), ended.end()));
    for (Tensor& tensor : tensors) ASSERT_EQ(wrong_elements(tensor, group.size(), ReduceOp::sum), 0);
    // The quick way, between those that are queued.
    for (int i = 0; i < 50; ++i) {
      Operation operation;
      operation.kind = OpKind::all_reduce;
      operation.in = operation.out = Tensor::zeros(DType::i32, {i % 5 == 0 ? 20'000 : 3});
      Tensor tensor = operation.in;
      fill(tensor, group.rank(), ReduceOp::sum);
      Work queued;
      if (i % 2 == 0) queued = group.barrier();
      auto result = group.run(std::move(operation));
      ASSERT_TRUE(result) << text_of(result);
      ASSERT_EQ(wrong_elements(tensor, group.size(), ReduceOp::sum), 0);
    }
  });
}

TEST_P(Collectives, FloatsAreTheSameBitsInEveryRunAndOnEveryRank) {
  std::vector<std::vector<float>> results;
  std::mutex mutex;
  for (int run = 0; run < 2; ++run) {
    run_ranks(GetParam(), [&](Rank group) {
      std::vector<float> all;
      for (std::int64_t count : {std::int64_t{1000}, std::int64_t{300'001}}) {
        std::mt19937 random(static_cast<unsigned>(group.rank()));
        std::uniform_real_distribution<float> values(-1, 1);
        Tensor tensor = Tensor::empty(DType::f32, {count});
        for (float& x : tensor.span<float>()) x = values(random);
        auto result = group.all_reduce(tensor, ReduceOp::average).wait();
        ASSERT_TRUE(result) << text_of(result);
        all.insert(all.end(), tensor.span<float>().begin(), tensor.span<float>().end());
      }
      std::lock_guard lock(mutex);
      results.push_back(std::move(all));
    });
  }
  ASSERT_EQ(results.size(), static_cast<std::size_t>(2 * GetParam()));
  for (auto& result : results)
    EXPECT_EQ(std::memcmp(result.data(), results[0].data(), result.size() * sizeof(float)), 0);
}

}  // namespace
}  // namespace troupe::test
