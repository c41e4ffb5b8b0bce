// Deep Q-learning on CartPole with rollout actors, a replay buffer and a learner. It stops when the mean
// return reaches 195, but not before ROUNDS rounds. Usage: reinforcement [ROUNDS [LEARNER]]
//
// LEARNER is the name of a running learner, such as the PyTorch actor of learner.py, which replaces the one
// below.
//
// Training continues if an actor, a node or the head is lost: the actors restart, each call is retried, the
// driver has the latest weights, and the buffer fills again.
#include <troupe/troupe.h>

#include <cstdio>

#include "network.h"

using Transitions = std::vector<Transition>;

class Rollout {
 public:
  Transitions play(const Network& policy, double exploration) {
    Transitions all;
    while (all.size() < CartPole::kMaxSteps) play_episode(policy, exploration, all);
    return all;
  }
  double evaluate(const Network& policy) {
    constexpr int kEpisodes = 20;
    Transitions all;
    for (int i = 0; i < kEpisodes; ++i) play_episode(policy, 0, all);
    return static_cast<double>(all.size()) / kEpisodes;
  }

 private:
  void play_episode(const Network& policy, double exploration, Transitions& to) {
    CartPole pole(random_);
    for (int step = 0; step < CartPole::kMaxSteps; ++step) {
      bool explores = std::bernoulli_distribution(exploration)(random_);
      to.push_back(pole.step(explores ? static_cast<int>(random_() % 2) : policy.best_action(pole.state())));
      if (to.back().has_fallen) break;
    }
  }

  std::mt19937 random_{std::random_device()()};
};

class ReplayBuffer {
 public:
  void add(const Transitions& transitions) {
    constexpr std::size_t kCapacity = 50'000;
    stored_.insert(stored_.end(), transitions.begin(), transitions.end());
    while (stored_.size() > kCapacity) stored_.pop_front();
  }
  Transitions sample(std::size_t count) {
    Transitions sample;
    while (!stored_.empty() && sample.size() < count) sample.push_back(stored_[random_() % stored_.size()]);
    return sample;
  }

 private:
  std::deque<Transition> stored_;
  std::mt19937 random_;
};

class Learner {
 public:
  static constexpr std::size_t kBatch = 32;

  // Takes a step of RMSProp for each batch. The weights that it was given serve as the target network.
  Network train(const Network& target, const Transitions& sample) {
    constexpr float kDiscount = 0.98F, kRate = 0.001F;
    Network network = target;
    for (std::size_t begin = 0; begin + kBatch <= sample.size(); begin += kBatch) {
      std::vector<float> gradient(network.weights.size());
      for (const Transition& one : std::span(sample).subspan(begin, kBatch)) {
        float future = one.has_fallen ? 0 : std::ranges::max(target.values(one.after));
        float error = network.values(one.before)[one.action] - (0.1F + kDiscount * future);
        network.add_gradient(one.before, one.action, error / kBatch, gradient);
      }
      for (std::size_t i = 0; i < gradient.size(); ++i) {
        squares_[i] = 0.99F * squares_[i] + 0.01F * gradient[i] * gradient[i];
        network.weights[i] -= kRate * gradient[i] / (std::sqrt(squares_[i]) + 1e-6F);
      }
    }
    return network;
  }

 private:
  std::vector<float> squares_ = std::vector<float>(Network().weights.size(), 1e-3F);
};

template <>
inline constexpr auto troupe::actor<Rollout> =
    troupe::describe<Rollout>("Rollout").methods<&Rollout::play, &Rollout::evaluate>();
template <>
inline constexpr auto troupe::actor<ReplayBuffer> =
    troupe::describe<ReplayBuffer>("ReplayBuffer").methods<&ReplayBuffer::add, &ReplayBuffer::sample>();
template <>
inline constexpr auto troupe::actor<Learner> =
    troupe::describe<Learner>("Learner").methods<&Learner::train>();

int main(int argc, char** argv) {
  troupe::Runtime runtime(argc, argv, troupe::classes<Rollout, ReplayBuffer, Learner>);
  long min_rounds = argc > 1 ? std::stol(argv[1]) : 0;
  auto restarting = troupe::ActorOptions().cpus(0.25).max_restarts(-1);
  auto retried = troupe::CallOptions().retries(-1);
  std::vector rollouts{troupe::spawn<Rollout>(restarting), troupe::spawn<Rollout>(restarting)};
  auto buffer = troupe::spawn<ReplayBuffer>(restarting);
  auto learner = argc > 2 ? troupe::find<Learner>(argv[2]) : troupe::spawn<Learner>(restarting);

  Network policy = Network::random(1);
  for (long round = 1;; ++round) {
    // The learner trains while the rollouts play with the previous weights.
    auto sample = buffer.with(retried).call<&ReplayBuffer::sample>(100 * Learner::kBatch);
    auto trained = learner.with(retried).call<&Learner::train>(policy, std::move(sample));
    double exploration = std::max(0.1, 1 - static_cast<double>(round) / 50);
    std::vector<troupe::Future<void>> added;
    for (const auto& rollout : rollouts) {
      auto played = rollout.with(retried).call<&Rollout::play>(policy, exploration);
      added.push_back(buffer.with(retried).call<&ReplayBuffer::add>(std::move(played)));
    }
    troupe::when_all(std::move(added)).get();
    policy = trained.get();
    if (round % 10 != 0) continue;
    double score = rollouts[0].with(retried).call<&Rollout::evaluate>(policy).get();
    std::printf("round %ld: mean return %.1f%s\n", round, score, score >= 195 ? ", solved" : "");
    std::fflush(stdout);
    if (score >= 195 && round >= min_rounds) return 0;
  }
}
