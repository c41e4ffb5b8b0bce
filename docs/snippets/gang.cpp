// Code examples for the placement group sections of docs/concepts/placement.md.
#include <troupe/troupe.h>

#include <cstdio>

struct Trainer {
  explicit Trainer(int rank) : rank(rank) {}
  int where() const { return rank; }
  int rank;
};

template <>
inline constexpr auto troupe::actor<Trainer> =
    troupe::describe<Trainer>("Trainer").constructor<int>().methods<&Trainer::where>();

void save_checkpoint() {}

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Trainer>);
  troupe::PlacementGroup placement_group(4, troupe::Bundle().cpus(0.25),
                                         troupe::PlacementGroupOptions().pack());
  std::vector<troupe::Handle<Trainer>> trainers;
  trainers.reserve(4);
  for (int i = 0; i < 4; ++i) trainers.push_back(troupe::spawn<Trainer>(placement_group.bundle(i), i));

  troupe::on_preempt([](std::chrono::milliseconds left) {
    std::printf("%lld ms left\n", static_cast<long long>(left.count()));
    save_checkpoint();
  });
  for (auto& trainer : trainers) std::printf("rank %d\n", trainer.call<&Trainer::where>().get());
}
