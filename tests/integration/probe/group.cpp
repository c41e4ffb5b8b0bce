#include "group.h"

#include <signal.h>
#include <unistd.h>

#include <cstdlib>
#include <set>
#include <stdexcept>

#include "check.h"

namespace probe {

using troupe::ActorOptions;
using troupe::Handle;
using troupe::Tensor;

namespace {

// With PROBE_GPU_GROUPS, the members get a GPU each and are spread over the nodes.
bool uses_gpus() { return std::getenv("PROBE_GPU_GROUPS") != nullptr; }

troupe::GroupOptions group_options() { return troupe::GroupOptions().gpu(uses_gpus()); }

Handle<Member> spawn_member(ActorOptions options, std::size_t index) {
  auto nodes = troupe::nodes();
  if (uses_gpus()) options.gpus(1).node(nodes[index % nodes.size()].name);
  return troupe::spawn<Member>(options);
}

Tensor full(const troupe::Group& group, int size, float value) {
  return troupe::to_device(Tensor::from(std::vector<float>(static_cast<std::size_t>(size), value)),
                           group.device());
}

std::vector<float> values_of(const Tensor& tensor) {
  Tensor cpu = troupe::to_cpu(tensor);
  return {cpu.span<float>().begin(), cpu.span<float>().end()};
}

std::string place_in(const troupe::Group& group) {
  return "rank " + std::to_string(group.rank()) + " of " + std::to_string(group.size()) + ", generation " +
         std::to_string(group.generation());
}

}  // namespace

std::string Member::where() const { return place_in(group_); }

std::string Member::join(troupe::Group group) {
  group_ = std::move(group);
  group_.join().get();
  return where();
}

std::string Member::join_with_a_copy(troupe::Group group) {
  group_ = group;
  group.join().get();
  return place_in(group);
}

std::string Member::reform() {
  group_.reform().get();
  return where();
}

float Member::sum(float value, int size) {
  auto tensor = full(group_, size, value);
  group_.all_reduce(tensor).get();
  auto all = values_of(tensor);
  for (float one : all) {
    if (one != all[0]) throw std::runtime_error("elements differ");
  }
  return all.empty() ? 0 : all[0];
}

std::vector<float> Member::gather(float value, int count) {
  auto mine = full(group_, count, value);
  // Rank r gives r + 1 elements.
  int all = group_.size() * (group_.size() + 1) / 2;
  auto out = full(group_, all, 0);
  group_.all_gather(mine, out).get();
  return values_of(out);
}

float Member::ring(float value) {
  int size = group_.size(), rank = group_.rank();
  auto mine = full(group_, 1, value), got = full(group_, 1, 0);
  int right = (rank + 1) % size, left = (rank + size - 1) % size;
  auto sent = group_.send(mine, right);
  group_.recv(got, left).get();
  sent.get();
  // Back again; the first and the last have nobody beyond them, and keep theirs.
  using troupe::Group;
  auto back = full(group_, 1, 0);
  group_.send_recv(got, rank == 0 ? Group::nobody : left, back, right == 0 ? Group::nobody : right).get();
  if (right != 0 && values_of(back)[0] != value) throw std::runtime_error("something else came back");
  return values_of(got)[0];
}

float Member::sum_once(troupe::Group group, float value, int size) {
  group.join().get();
  auto tensor = full(group, size, value);
  group.all_reduce(tensor).get();
  return values_of(tensor)[0];
}

float Member::sum_once_in_part(troupe::Group group, float value, int size) {
  group.join().get();
  auto tensor = full(group, size, value);
  int color = group.rank() % 2;
  auto part = group.split(color).get();
  group.leave();
  for (int i = color * 20; i >= 0; --i) part.all_reduce(tensor, troupe::ReduceOp::max).get();
  return values_of(tensor)[0];
}

float Member::sum_of_size(int size) { return sum(1, size); }
std::vector<float> Member::join_second(troupe::Group group, float value) {
  second_ = std::move(group);
  second_.join().get();
  auto a = full(group_, 100'000, value), b = full(second_, 10, value);
  auto first = group_.all_reduce(a), other = second_.all_reduce(b);
  other.get();
  first.get();
  return {values_of(a)[0], values_of(b)[0]};
}

std::string Member::split(float value) {
  part_ = group_.split(group_.rank() % 2, -group_.rank()).get();
  auto a = full(group_, 1, value), b = full(group_, 1, value);
  auto in_part = part_.all_reduce(a), in_all = group_.all_reduce(b);
  in_part.get();
  in_all.get();
  if (part_.ranks().at(static_cast<std::size_t>(part_.rank())) != troupe::context().id())
    throw std::runtime_error("the part's rank is not this actor");
  group_.split(-1).get();  // in none
  return std::to_string(part_.rank()) + " of " + std::to_string(part_.size()) + ": " +
         std::to_string(static_cast<int>(values_of(a)[0])) + ", " +
         std::to_string(static_cast<int>(values_of(b)[0]));
}

int Member::pid() const { return ::getpid(); }

namespace {

template <class T>
std::vector<troupe::Error> failures_of(std::vector<troupe::Future<T>>& futures) {
  std::vector<troupe::Error> out;
  for (auto& future : futures) {
    try {
      future.get();
    } catch (const troupe::Failure& e) {
      out.push_back(e.error());
    }
  }
  return out;
}

struct WorkerPool {
  std::vector<Handle<Member>> members;
  troupe::Group group;
  std::map<int, int> rank_of;  // by index

  // A death that a case brings about is seen in its calls, if the machine is slow a while later.
  WorkerPool(int size, ActorOptions options) {
    options.on_failure([](const troupe::ActorFailure&) {});
    for (int i = 0; i < size; ++i) members.push_back(spawn_member(options, members.size()));
  }
  ~WorkerPool() {
    for (auto& member : members)
      if (uses_gpus()) (void)member.kill();  // The next crew needs the GPUs.
  }
  void note(const std::vector<std::string>& told, std::size_t size, std::uint64_t generation) {
    rank_of.clear();
    std::set<int> ranks;
    for (std::size_t i = 0; i < told.size(); ++i) {
      int rank = std::stoi(told[i].substr(5));
      check(told[i] == "rank " + std::to_string(rank) + " of " + std::to_string(size) + ", generation " +
                           std::to_string(generation),
            "a rank says " + told[i]);
      rank_of[static_cast<int>(i)] = rank;
      ranks.insert(rank);
    }
    check(ranks.size() == size, "ranks are distinct");
  }
  void join(const troupe::GroupOptions& options = group_options()) {
    group = troupe::make_group(members, options);
    std::vector<troupe::Future<std::string>> joined;
    for (auto& member : members) joined.push_back(member.call<&Member::join>(group));
    std::vector<std::string> told;
    for (auto& one : joined) told.push_back(one.get());
    note(told, members.size(), 1);
  }
  void reform(std::uint64_t generation) {
    std::vector<troupe::Future<std::string>> formed;
    for (auto& member : members) formed.push_back(member.call<&Member::reform>());
    std::vector<std::string> told;
    for (auto& one : formed) told.push_back(one.get());
    note(told, members.size(), generation);
  }
  void expect_sum(float value, int size, float sum) {
    std::vector<troupe::Future<float>> sums;
    for (auto& member : members) sums.push_back(member.call<&Member::sum>(value, size));
    for (auto& one : sums) check(one.get() == sum, "the sum is right at every rank");
  }
};

void collectives(int size, const ActorOptions& options) {
  WorkerPool crew(size, options);
  crew.join();
  auto n = static_cast<float>(size);
  for (int elements : {1, 0, 1000, 1 << 20}) crew.expect_sum(2, elements, elements == 0 ? 0 : 2 * n);
  std::vector<troupe::Future<std::vector<float>>> gathered;
  std::vector<troupe::Future<float>> passed;
  for (int i = 0; i < size; ++i) {
    int rank = crew.rank_of[i];
    auto& member = crew.members[static_cast<std::size_t>(i)];
    gathered.push_back(member.call<&Member::gather>(static_cast<float>(rank), rank + 1));
    if (size > 1) passed.push_back(member.call<&Member::ring>(static_cast<float>(rank)));
  }
  std::vector<float> expected;
  for (int rank = 0; rank < size; ++rank)
    expected.insert(expected.end(), static_cast<std::size_t>(rank + 1), rank);
  for (auto& one : gathered) check(one.get() == expected, "all_gather of uneven sizes");
  for (int i = 0; i < static_cast<int>(passed.size()); ++i) {
    float from = static_cast<float>((crew.rank_of[i] + size - 1) % size);
    check(passed[static_cast<std::size_t>(i)].get() == from, "send and recv around the ring");
  }
}

void group() {
  for (int size : {1, 2, 4}) collectives(size, ActorOptions());
  if (uses_gpus()) return collectives(8, ActorOptions());
  collectives(3, ActorOptions().light());
}

// The copy that joined goes; the one that was made before is the same rank.
void group_copy() {
  WorkerPool crew(2, ActorOptions());
  auto group = troupe::make_group(crew.members, group_options());
  std::vector<troupe::Future<std::string>> joined;
  for (auto& member : crew.members) joined.push_back(member.call<&Member::join_with_a_copy>(group));
  std::vector<std::string> told;
  for (auto& one : joined) told.push_back(one.get());
  crew.note(told, 2, 1);
  crew.expect_sum(1, 100, 2);
}

// Ranks that disagree all hear of it, and go on.
void group_mismatch() {
  WorkerPool crew(3, ActorOptions());
  crew.join();
  std::vector<troupe::Future<float>> sums;
  for (int i = 0; i < 3; ++i)
    sums.push_back(crew.members[static_cast<std::size_t>(i)].call<&Member::sum_of_size>(i == 1 ? 5 : 4));
  auto errors = failures_of(sums);
  check(errors.size() == 3, "each of them fails");
  for (const auto& error : errors) {
    check(error.message.find("rank " + std::to_string(crew.rank_of[1])) != std::string::npos,
          "the rank is named: " + error.describe());
  }
  crew.expect_sum(1, 4, 3);
}

// One is killed while the others wait for it; they hear which, and go on without it, or with its next life.
void group_loss(int restarts) {
  WorkerPool crew(4, ActorOptions().max_restarts(restarts));
  crew.join();
  crew.expect_sum(1, 100, 4);
  int lost = crew.rank_of[2];
  int pid = crew.members[2].call<&Member::pid>().get();
  std::vector<troupe::Future<float>> sums;
  for (int i : {0, 1, 3})
    sums.push_back(crew.members[static_cast<std::size_t>(i)].call<&Member::sum>(1.f, 1 << 20));
  ::kill(pid, SIGKILL);
  auto errors = failures_of(sums);
  check(errors.size() == 3, "each survivor gets an error");
  for (const auto& error : errors) {
    check(error.describe().find("rank " + std::to_string(lost)) != std::string::npos,
          "the lost rank is named: " + error.describe());
  }
  if (restarts == 0) {
    crew.members.erase(crew.members.begin() + 2);
    crew.reform(2);
    crew.expect_sum(1, 100, 3);
    return;
  }
  // The new life is told of the group again, and joins what the survivors form anew.
  std::vector<troupe::Future<std::string>> formed;
  for (std::size_t i = 0; i < 4; ++i) {
    formed.push_back(i == 2 ? crew.members[i].call<&Member::join>(crew.group)
                            : crew.members[i].call<&Member::reform>());
  }
  std::vector<std::string> told;
  for (auto& one : formed) told.push_back(one.get());
  crew.note(told, 4, 2);
  crew.expect_sum(1, 100, 4);
}

// Who never comes is named.
void group_missing() {
  WorkerPool crew(3, ActorOptions());
  auto group =
      troupe::make_group(crew.members, group_options().join_timeout(std::chrono::milliseconds(1500)));
  std::vector<troupe::Future<std::string>> joined;
  for (int i : {0, 1}) joined.push_back(crew.members[static_cast<std::size_t>(i)].call<&Member::join>(group));
  auto errors = failures_of(joined);
  check(errors.size() == 2 && errors[0].message.find("rank 2") != std::string::npos,
        "who is missing is named: " + (errors.empty() ? "nobody failed" : errors[0].describe()));
}

// An actor in two groups, of which one leaves out a member.
void group_two() {
  WorkerPool crew(3, ActorOptions());
  crew.join();
  std::vector<Handle<Member>> pair(crew.members.begin(), crew.members.begin() + 2);
  auto second = troupe::make_group(pair, group_options());
  std::vector<troupe::Future<std::vector<float>>> sums;
  for (auto& member : pair) sums.push_back(member.call<&Member::join_second>(second, 1.f));
  auto third = crew.members[2].call<&Member::sum>(1.f, 100'000);
  for (auto& one : sums) check(one.get() == std::vector<float>({3, 2}), "the sums of both groups");
  check(third.get() == 3, "who is in one group only");
}

// Parts of a group, before and after it has lost a rank.
void group_split() {
  WorkerPool crew(4, ActorOptions().max_restarts(0));
  crew.join();
  auto split = [&](std::size_t size) {
    std::vector<troupe::Future<std::string>> told;
    for (std::size_t i = 0; i < size; ++i)
      told.push_back(
          crew.members[i].call<&Member::split>(static_cast<float>(1 << crew.rank_of[static_cast<int>(i)])));
    for (std::size_t i = 0; i < size; ++i) {
      int rank = crew.rank_of[static_cast<int>(i)], parts = 0, sum = 0, before = 0;
      for (int r = 0; r < static_cast<int>(size); ++r) {
        if (r % 2 != rank % 2) continue;
        ++parts;
        sum += 1 << r;
        before += r > rank;
      }
      std::string expected = std::to_string(before) + " of " + std::to_string(parts) + ": " +
                             std::to_string(sum) + ", " + std::to_string((1 << size) - 1);
      std::string got = told[i].get();
      check(got == expected, "a rank says " + got + " instead of " + expected);
    }
  };
  split(4);
  split(4);
  int pid = crew.members[3].call<&Member::pid>().get();
  std::vector<troupe::Future<float>> sums;
  for (std::size_t i = 0; i < 3; ++i) sums.push_back(crew.members[i].call<&Member::sum>(1.f, 1));
  ::kill(pid, SIGKILL);
  check(failures_of(sums).size() == 3, "each survivor gets an error");
  crew.members.pop_back();
  crew.reform(2);
  split(3);
}

// What leaves breaks the group for the others.
void group_leave() {
  WorkerPool crew(2, ActorOptions());
  crew.join();
  crew.members[0].call<&Member::leave>().get();
  std::vector<troupe::Future<float>> sums;
  sums.push_back(crew.members[1].call<&Member::sum>(1.f, 10));
  auto errors = failures_of(sums);
  check(errors.size() == 1, "the other one hears of it");
  check(errors[0].describe().find("left the group") != std::string::npos, "and why: " + errors[0].describe());
}

// The program is a rank like the others, whose operations it takes part in, and which hear that it leaves.
void group_program() {
  WorkerPool crew(3, ActorOptions());
  auto group = troupe::make_group(crew.members, group_options().with_program());
  std::vector<troupe::Future<std::string>> joined;
  for (auto& member : crew.members) joined.push_back(member.call<&Member::join>(group));
  group.join().get();
  check(place_in(group) == "rank 0 of 4, generation 1", "the program is " + place_in(group));
  for (auto& one : joined) check(one.get().find(" of 4, generation 1") != std::string::npos, "all are in it");
  for (int size : {1, 1 << 20}) {
    std::vector<troupe::Future<float>> sums;
    for (auto& member : crew.members) sums.push_back(member.call<&Member::sum>(1.f, size));
    auto mine = full(group, size, 4);
    group.all_reduce(mine).get();
    check(values_of(mine)[0] == 7, "the program's sum");
    for (auto& one : sums) check(one.get() == 7, "and that of the actors");
  }
  std::vector<troupe::Future<float>> passed;
  for (auto& member : crew.members) passed.push_back(member.call<&Member::ring>(1.f));
  auto mine = full(group, 1, 1), got = full(group, 1, 1);
  group.send_recv(mine, 1, got, 3).get();
  group.send_recv(got, troupe::Group::nobody, got, 1).get();
  for (auto& one : passed) one.get();
  check(!group.ranks().empty() && group.ranks().size() == 4, "all have a number");

  std::vector<troupe::Future<float>> sums;
  for (auto& member : crew.members) sums.push_back(member.call<&Member::sum>(1.f, 1));
  group.leave();
  auto errors = failures_of(sums);
  check(errors.size() == 3, "each of the others hears of it");
  for (const auto& error : errors)
    check(error.describe().find("rank 0 of the group (the program) was lost: it has left the group") !=
              std::string::npos,
          "and why: " + error.describe());
}

constexpr const char* kNames[] = {"left by a program 0", "left by a program 1"};

// Ends without a word while its actors, which live on, wait for it.
void group_program_ends() {
  std::vector<Handle<Member>> members;
  for (const char* name : kNames)
    members.push_back(spawn_member(ActorOptions().name(name).detached(), members.size()));
  auto group = troupe::make_group(members, group_options().with_program());
  std::vector<troupe::Future<std::string>> joined;
  for (auto& member : members) joined.push_back(member.call<&Member::join>(group));
  group.join().get();
  for (auto& one : joined) one.get();
  ::kill(::getpid(), SIGKILL);
}

void group_program_killed() {
  check(std::system("exec \"$(readlink /proc/$PPID/exe)\" group_program_ends") != 0,
        "the other program was killed");
  std::vector<Handle<Member>> members;
  std::vector<troupe::Future<float>> sums;
  for (const char* name : kNames) {
    members.push_back(troupe::find<Member>(name));
    sums.push_back(members.back().call<&Member::sum>(1.f, 1));
  }
  auto errors = failures_of(sums);
  check(errors.size() == 2, "both hear of it");
  for (const auto& error : errors) {
    check(error.describe().find("ActorDied: rank 0 of the group (the program) was lost") != std::string::npos,
          "it is named: " + error.describe());
  }
  // They go on without it.
  std::vector<troupe::Future<std::string>> formed;
  for (auto& member : members) formed.push_back(member.call<&Member::reform>());
  for (auto& one : formed)
    check(one.get().find(" of 2, generation 2") != std::string::npos, "they form anew");
  sums.clear();
  for (auto& member : members) sums.push_back(member.call<&Member::sum>(1.f, 1));
  for (auto& one : sums) check(one.get() == 2, "the sum of the two");
  for (auto& member : members) member.kill().get();
}

// What all of them gave is this; else the case fails with what each said.
void expect_all(std::vector<troupe::Future<float>>& results, float value) {
  std::string wrong;
  for (auto& one : results) {
    try {
      if (float got = one.get(); got != value) wrong += "\n" + std::to_string(got);
    } catch (const troupe::Failure& e) {
      wrong += "\n" + e.error().describe();
    }
  }
  check(wrong.empty(), "each rank gets " + std::to_string(value) + ", not" + wrong);
}

// Who leaves after its last operation, or is killed after it, disturbs nobody.
void group_farewell() {
  for (int size : {2, 4}) {
    WorkerPool crew(size, ActorOptions());
    for (int round = 0; round < 50; ++round) {
      auto group = troupe::make_group(crew.members, group_options());
      std::vector<troupe::Future<float>> sums, in_parts;
      for (auto& member : crew.members)
        sums.push_back(member.call<&Member::sum_once>(group, 1.f, round % 2 == 0 ? 10 : 100'000));
      expect_all(sums, static_cast<float>(size));
      // The same group once more, and parts of it.
      for (auto& member : crew.members)
        in_parts.push_back(member.call<&Member::sum_once_in_part>(group, 1.f, 10));
      expect_all(in_parts, 1);
    }
  }
  for (int round = 0; round < 10; ++round) {
    WorkerPool crew(4, ActorOptions());
    crew.join();
    int pid = crew.members[0].call<&Member::pid>().get();
    std::vector<troupe::Future<float>> sums;
    for (auto& member : crew.members) sums.push_back(member.call<&Member::sum>(1.f, 1 << 20));
    check(sums[0].get() == 4, "the sum of who is killed then");
    ::kill(pid, SIGKILL);
    sums.erase(sums.begin());
    expect_all(sums, 4);
  }
}

}  // namespace

const std::map<std::string, std::function<void()>>& group_cases() {
  static const std::map<std::string, std::function<void()>> cases = {
      {"group", group},
      {"group_copy", group_copy},
      {"group_mismatch", group_mismatch},
      {"group_loss", [] { group_loss(0); }},
      {"group_replacement", [] { group_loss(1); }},
      {"group_missing", group_missing},
      {"group_two", group_two},
      {"group_split", group_split},
      {"group_leave", group_leave},
      {"group_farewell", group_farewell},
      {"group_program", group_program},
      {"group_program_ends", group_program_ends},
      {"group_program_killed", group_program_killed},
  };
  return cases;
}

}  // namespace probe
