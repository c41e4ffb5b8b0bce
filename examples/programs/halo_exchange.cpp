// Simulates heat diffusion in a square plate whose top edge is held at 100 degrees. Each of four actors owns
// a strip of rows. Every step sets each point to the mean of its four neighbors, so adjacent actors first
// exchange their boundary rows (a halo exchange).
//
// Usage: halo_exchange [ROWS [STEPS]]
#include <troupe/troupe.h>

#include <cstdio>
#include <cstdlib>
#include <numeric>

class Strip {
 public:
  // Returns the mean temperature of the whole plate after `steps` steps.
  double heat(troupe::Group group, int rows, int steps) {
    group.join().get();
    int rank = group.rank(), size = group.size();
    int above = rank > 0 ? rank - 1 : troupe::Group::nobody;
    int below = rank + 1 < size ? rank + 1 : troupe::Group::nobody;
    int mine = rows * (rank + 1) / size - rows * rank / size;

    // One halo row on each side holds the neighbor's boundary row or the edge of the plate.
    auto now = troupe::Tensor::zeros(troupe::DType::f64, {mine + 2, rows}), next = now.clone();
    for (auto& plate : {now, next})
      for (int j = 0; rank == 0 && j < rows; ++j) plate.view<double, 2>()(0, j) = 100;

    for (int step = 0; step < steps; ++step) {
      auto upwards = group.send_recv(now.select(0, 1), above, now.select(0, mine + 1), below);
      auto downwards = group.send_recv(now.select(0, mine), below, now.select(0, 0), above);
      upwards.get();
      downwards.get();
      auto from = now.view<double, 2>(), to = next.view<double, 2>();
      for (int i = 1; i <= mine; ++i)
        for (int j = 1; j + 1 < rows; ++j)
          to(i, j) = (from(i - 1, j) + from(i + 1, j) + from(i, j - 1) + from(i, j + 1)) / 4;
      std::swap(now, next);
    }

    auto inner = now.slice(0, 1, mine + 1).span<double>();
    auto sum = troupe::Tensor::from(std::vector{std::accumulate(inner.begin(), inner.end(), 0.0)});
    group.all_reduce(sum).get();
    return sum.span<double>()[0] / rows / rows;
  }
};

template <>
inline constexpr auto troupe::actor<Strip> = troupe::describe<Strip>("Strip").methods<&Strip::heat>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Strip>);
  int rows = argc > 1 ? std::atoi(argv[1]) : 1000, steps = argc > 2 ? std::atoi(argv[2]) : 1000;
  std::vector<troupe::Handle<Strip>> strips(4);
  for (auto& strip : strips) strip = troupe::spawn<Strip>();
  auto group = troupe::make_group(strips);
  std::vector<troupe::Future<double>> heat(strips.size());
  for (std::size_t i = 0; i < strips.size(); ++i) heat[i] = strips[i].call<&Strip::heat>(group, rows, steps);
  double mean = 0;
  for (auto& one : heat) mean = one.get();  // every rank returns the same value
  std::printf("%.6f degrees after %d steps\n", mean, steps);
}
